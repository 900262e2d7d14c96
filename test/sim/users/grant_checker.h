// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// A password, cluster key, ACL entry or quota. Each is given once and revoked at most once, so that no later
// change can hide the loss of an earlier one.
struct Grant {
  std::string name;
  // The grant is in effect if `query` succeeds and the response's body contains `evidence`. Grants without
  // evidence are credentials, which NameServers and controllers know too.
  proto::Command query;
  std::string evidence{};
  // When the changes were acknowledged.
  MonoTime given_at = MonoTime::max();
  MonoTime revoked_at = MonoTime::max();
  bool revocation_sent = false;
};

// Keeps asking every broker, NameServer and controller which grants are in effect.
//
// Threads: the simulator's.
// Invariants that it checks:
//   1. A server that could reach the controllers' leader for kBound has all changes from before that period.
//   2. It never loses such a revocation, even if it is cut off, restarts or loses its disk.
class GrantChecker final {
 public:
  static constexpr std::chrono::seconds kBound{10};

  explicit GrantChecker(GroupCluster& cluster);

  // The references stay valid. The caller records the changes in them.
  Grant& Add(Grant grant) { return grants_.emplace_back(std::move(grant)); }
  Grant& AddPassword(const std::string& user, const std::string& password);
  Grant& AddKey(const std::string& key);

  // Adds new brokers, which count as disconnected.
  void Watch(const ElectedGroup& group);
  // Whether the node may be unable to reach the leader. Repeating a call has no effect.
  void Disconnect(const Node& node);
  void Connect(const Node& node);
  // Exempts a disconnected node from invariant 2 until it has had time to catch up.
  void ExcuseOldCopy(const Node& node);

  // Waits until the bound has passed for every server, and then checks every grant on each. All must be
  // connected.
  void CheckAll();
  int64_t check_count() const { return check_count_; }

 private:
  struct Server {
    const Node* node;
    Endpoint address;
    MonoTime connected_at = MonoTime::max();
    MonoTime informed_until{};  // It must know the revocations up to this time.
  };
  bool HasCaughtUp(const Server& server) const { return server.connected_at <= cluster_.now() - kBound; }
  void Sample();
  void Check(const Server& server, const Grant& grant);

  GroupCluster& cluster_;
  Probe probe_;
  std::deque<Grant> grants_;
  std::deque<Server> servers_;
  int64_t awaited_count_ = 0;  // Outstanding queries to servers that have caught up.
  int64_t check_count_ = 0;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
