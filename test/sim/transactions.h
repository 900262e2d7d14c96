// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "remoting/protocol/headers/message.h"
#include "remoting/rpc/rpc_client.h"
#include "test/sim/cluster.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {

// An application that sends transactional messages. It sends a half message, commits or rolls back, usually
// notifies the broker, and responds to transaction checks with its decision. Some checks of unfinished work
// get a rollback, as from a careless checker. A rolled-back message must never be delivered. A committed one
// must reach every group and be in the log exactly once.
//
// The default scenario enables it on every fourth seed. It uses a separate random stream, so it does not
// change the runs of the other seeds.
//
// Threads: the simulator's, outside simulated tasks. `world` and the brokers must outlive this object.
class Transactions final {
 public:
  static bool EnabledFor(uint64_t seed) { return seed % 4 == 1; }

  // A slow local transaction takes up to `work_max`.
  Transactions(World& world, std::vector<BrokerNode*> brokers, Millis work_max);
  ~Transactions();
  Transactions(const Transactions&) = delete;
  Transactions& operator=(const Transactions&) = delete;

  void Start();
  void StopSending() { finishing_ = true; }
  // Stops starting transactions and decides all open ones.
  void Finish();
  // Checks that committed messages were stored exactly once, and other messages not at all.
  void CheckFinalState(const std::vector<StoreImage>& images) const;
  // Returns text such as " transactions 120 checks 30 late 4" for the seed's summary line.
  std::string Summary() const;

 private:
  enum class Decision : uint8_t { kNone, kCommit, kRollback };
  struct Sent {
    uint32_t number = 0;  // Index in RunHistory::messages.
    Decision decision = Decision::kNone;
    bool stored = false;                // The broker acknowledged the half message.
    bool rolled_back_by_check = false;  // Before the decision.
    Endpoint broker{};                  // Set with `stored`, as is `end`.
    proto::EndTransactionRequestHeader end{};
  };
  void ScheduleNextSend();
  void SendHalf();
  void OnSendResponse(const std::string& id, const Endpoint& broker, const Result<proto::Command>& reply);
  void Decide(Sent& sent);
  void CommitUntilAcknowledged(const Sent& sent);
  void OnCheck(const net::RpcClient::Incoming& check);
  void SendHeartbeats();

  World& world_;
  const std::vector<BrokerNode*> brokers_;
  const Millis work_max_;
  Random random_;
  VirtualTime time_;
  SimHost host_;
  SimEnv env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcClient> client_;
  std::map<std::string, Sent> sent_;  // By UNIQ_KEY.
  bool finishing_ = false;
  uint64_t check_count_ = 0;
  uint64_t late_commit_count_ = 0;
};

}  // namespace orbitmq::sim
