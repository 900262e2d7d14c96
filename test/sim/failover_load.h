// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <set>
#include <string>
#include <vector>

#include "test/sim/checkers/failover.h"
#include "test/sim/node.h"
#include "test/sim/pace.h"

namespace orbitmq::sim {

// Clients that ignore the routes: they send, pull, commit and query at every broker of a group all the time,
// so that a deposed master is asked, too. They also ask all servers who leads. Every answer goes to the
// checker.
class FailoverLoad final {
 public:
  static constexpr char kTopic[] = "T";
  static constexpr char kBrokerName[] = "b0";
  struct Parts {
    World& world;
    Pace& pace;
    Random& random;
    Probe& probe;
    FailoverChecker& checker;
    std::vector<Endpoint> brokers;
    std::vector<Endpoint> controllers;
  };
  explicit FailoverLoad(Parts parts) : parts_(std::move(parts)), readers_(parts_.brokers.size()) {}

  void Watch();
  // Makes the topic and the groups at the master, and begins.
  void Start(const Endpoint& master);
  void Stop() { running_ = false; }

  // What the leader of the controllers said last, and when that was asked for.
  const proto::ReplicasInfo& group() const { return group_; }
  MonoTime group_asked_at() const { return group_asked_at_; }
  const Endpoint& leader() const { return leader_; }
  // Since when the controller has said without a break that all vote and it is well; kNever = it does not.
  MonoTime well_since(size_t controller) const { return well_since_[controller]; }
  const std::vector<proto::EpochEntry>& epochs_of(size_t broker) const { return epochs_[broker]; }
  const std::set<uint32_t>& acked() const { return acked_; }
  std::string Summary() const;

 private:
  void WatchController(size_t index);
  void WatchBroker(size_t index);
  void Send(size_t broker);
  void Pull(size_t broker);
  void Commit();
  void Query();
  const Endpoint& AnyBroker() { return parts_.brokers[parts_.random.Below(parts_.brokers.size())]; }

  Parts parts_;
  bool running_ = false;
  proto::ReplicasInfo group_;
  MonoTime group_asked_at_;
  Endpoint leader_;
  std::vector<MonoTime> well_since_;
  std::vector<std::vector<proto::EpochEntry>> epochs_;
  std::set<uint32_t> acked_;
  std::vector<std::array<int64_t, 2>> readers_;  // By broker and queue: the next offset to pull.
  int64_t read_to_ = 0;                          // In queue 0.
  int committing_ = 0;                           // The number of the group.
  int64_t read_count_ = 0;
  int64_t commit_count_ = 0;
};

}  // namespace orbitmq::sim
