// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "test/sim/node.h"

namespace orbitmq::sim {

// A NameServer, a broker with the topic "T", and consumers: for the simulation of ordered consumption and for
// its directed tests. Threads: the simulation's only one. Methods that wait run the scheduler.
class OrderStage final {
 public:
  OrderStage(uint64_t seed, int32_t queue_count);
  ~OrderStage();

  // Of an ordered member of the group "G" that begins at the first message.
  PushConsumerOptions MemberOptions();
  // The member is not started.
  ConsumerNode& AddMember(PushConsumerOptions options, MessageListener listener);
  // The master becomes a slave and the slave, which the first call starts, becomes the master.
  void SwitchMaster();
  // Stores a message; tries until the master has confirmed it.
  void Send(int32_t queue_id);
  Result<proto::Command> Ask(const Endpoint& server, proto::Command request);
  // Also inside a listener, whose call then takes this long. Its process must stay alive meanwhile.
  void RunFor(Duration time);
  bool Await(Duration most, const std::function<bool()>& done);

  World& world() { return world_; }
  NamesrvNode& namesrv() { return namesrv_; }
  BrokerNode& master() { return *master_; }
  BrokerNode& slave() { return *slave_; }
  // For each queue, the offset after the last message.
  const std::map<MessageQueue, int64_t>& ends() const { return ends_; }

 private:
  std::unique_ptr<BrokerNode> MakeBroker(broker::BrokerRole role, const NodeSpec& spec);
  proto::Command Insist(BrokerNode& broker, const proto::Command& request);

  World world_;
  Probe probe_;
  NamesrvNode namesrv_;
  std::unique_ptr<BrokerNode> master_;
  std::unique_ptr<BrokerNode> slave_;
  std::vector<std::unique_ptr<ConsumerNode>> members_;
  std::map<MessageQueue, int64_t> ends_;
};

}  // namespace orbitmq::sim
