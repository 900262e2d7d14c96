// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "test/sim/lite/lite_consumers.h"

namespace orbitmq::sim {

// The lite topics of one replica group, with a producer and a shared, an exclusive and a wildcard group.
// Threads: the simulator's. Most methods advance virtual time, so call them outside simulated tasks.
class LiteLoad final {
 public:
  static constexpr std::chrono::minutes kExpiration{60};

  LiteLoad(LiteClientHost& host, ElectedGroup& replicas);

  void CreateParent();
  // Starts or stops the random sends and changes of subscriptions.
  void set_active(bool active) { active_ = active; }
  bool HasOpenRequests() const;
  // Sends messages until one is acknowledged.
  void SendAndWait(const std::string& name);
  // Reports a deliverable message that has waited too long. Returns whether subscribers have more to consume.
  bool CheckProgress();

  // The first subscribes with a random start offset, and the second checks where the subscriber starts. They
  // use a parent and a group of their own.
  void Seek();
  void CheckSeek();

  ElectedGroup& replicas() { return replicas_; }
  LiteMessages& messages() { return messages_; }
  std::deque<LiteConsumers>& groups() { return groups_; }

 private:
  void Tick();
  void Resubscribe(const proto::LiteOffsetOption& option);
  const LiteMessage& Send(const std::string& name);

  LiteClientHost& host_;
  GroupCluster& cluster_;
  ElectedGroup& replicas_;
  std::unique_ptr<net::RpcClient> producer_;
  LiteMessages messages_;
  std::deque<LiteConsumers> groups_;
  bool active_ = false;
  uint32_t send_count_ = 0;
  int open_sends_ = 0;
  int64_t seek_offset_ = 0;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
