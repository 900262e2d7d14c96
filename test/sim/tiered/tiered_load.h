// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "common/env/lifetime.h"
#include "test/sim/tiered/archive_checker.h"

namespace orbitmq::sim {

// The clients of one replica group with tiered storage: a producer, pull consumers that replay from random
// offsets and send messages back, a lagging pop consumer that lets messages time out, and seeks by time.
// They use raw requests, so that ArchiveChecker sees every response.
//
// Threads: see GroupCluster.
class TieredLoad final {
 public:
  static constexpr char kKeptTopic[] = "orders";  // The others expire early, or are deleted and purged.
  static constexpr std::chrono::hours kLongRetention{100};
  static constexpr std::chrono::hours kShortRetention{4};

  struct Counts {
    int64_t acked = 0;
    // Of messages that were not on the broker's disk.
    int64_t archive_pulls = 0;
    int64_t archive_pops = 0;
    int64_t seeks = 0;
    int64_t send_backs = 0;
  };

  // Creates the topics and starts the clients.
  TieredLoad(GroupCluster& cluster, ElectedGroup& group, Counts& counts);

  // Purges a topic, or deletes it and creates it again.
  void EmptyTopic();
  // Until then, a failed send is a violation.
  void ExpectSendsToSucceedUntil(MonoTime end) { sends_succeed_until_ = end; }
  void StopSending() { sending_ = false; }

  // These need a healthy cluster and bucket.
  // Reads every queue from offset 0. Returns the number of segments whose unexpired messages are missing.
  int64_t ReadAll(BrokerNode& replica);
  // Checks that the pop consumer processes every message and that every send-back arrives. Stops all clients.
  void Drain();

  ElectedGroup& group() { return group_; }
  ArchiveChecker& checker() { return checker_; }

 private:
  using Entry = ArchiveChecker::Entry;
  using Topic = ArchiveChecker::Topic;
  using Pull = ArchiveChecker::Pull;
  struct Pulled {
    std::vector<Entry*> entries;
    int64_t next = 0;
  };

  Random& random() { return cluster_.random(); }
  Topic& kept() { return topics_[0]; }
  void Repeat(void (TieredLoad::*action)(), int64_t pause_ms_max);
  // A random position; nullopt if its topic is being emptied.
  std::optional<Pull> AnyPosition();
  void Send();
  void StartPull(const Pull& pull, Completion<Pulled> done);
  Pulled AwaitProgress(const Pull& pull);
  void Replay();
  void Seek();
  void Pop();
  void OnPopped(const proto::Command& reply, int64_t local_min);
  const Entry* FirstUnprocessed();
  void CheckSendBacks();

  GroupCluster& cluster_;
  ElectedGroup& group_;
  Counts& counts_;
  ArchiveChecker checker_;
  std::array<Topic, 3> topics_{
      {{kKeptTopic, kLongRetention}, {"metrics", kShortRetention}, {"scratch", kLongRetention}}};
  const bool ordered_pops_;
  bool sending_ = true;
  MonoTime sends_succeed_until_{};
  std::optional<Pull> replay_;
  std::set<uint32_t> sent_back_;
  std::set<uint32_t> processed_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
