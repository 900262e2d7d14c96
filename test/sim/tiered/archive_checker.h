// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/message/message_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// Knows the messages of one replica group, and checks responses against them. A message is *stored* once it
// has been acknowledged or read. It is then *required* until it expires, its topic is deleted or purged, or a
// full disk removes its segment before the upload.
//
// Threads: the simulator's. All brokers must have the same wall clock.
class ArchiveChecker final {
 public:
  static constexpr int32_t kQueues = 2;
  static constexpr int64_t kSegmentBytes = 72 << 10;

  struct Topic;
  struct Entry {
    uint32_t number = 0;
    Topic* topic = nullptr;
    Duration sent_at{};       // By the brokers' wall clock.
    int64_t log_offset = -1;  // Known once it is stored.
    std::optional<int64_t> store_ms{};
    bool removed = false;

    std::string_view tag() const { return number % 3 == 0 ? "red" : "blue"; }
    int64_t segment() const { return log_offset - log_offset % kSegmentBytes; }
  };
  struct Topic {
    std::string name;
    std::chrono::hours retention;
    // Odd during a deletion or a purge. A response says nothing if this has changed since its request.
    int version = 0;
    std::array<std::map<int64_t, Entry*>, kQueues> queues{};  // The stored messages, by queue offset.
  };
  struct Pull {
    BrokerNode* broker = nullptr;
    Topic* topic = nullptr;
    int32_t queue_id = 0;
    int64_t from = 0;
    std::string_view tag{};  // Empty for all messages.
  };

  ArchiveChecker(GroupCluster& cluster, ElectedGroup& group) : cluster_(cluster), group_(group) {}

  Entry& NewMessage(Topic& topic);
  void OnStored(Entry& entry, int32_t queue_id, QueueOffset offset, LogOffset log_offset);
  void OnEmptied(Topic& topic);
  void ExcuseSegment(int64_t segment) { excused_segments_.insert(segment); }
  bool any_excused() const { return !excused_segments_.empty(); }
  bool IsRequired(const Entry& entry) const;

  // Checks the content and the tags of a response's records.
  std::vector<std::pair<Entry*, MessageView>> Decode(std::string_view records, std::string_view tag);
  // Also checks their offsets, and that no required message below `next` is missing.
  std::vector<Entry*> CheckPull(const Pull& pull, std::string_view records, int64_t next);
  // A required message must be at least as old as the time of an upper boundary.
  void CheckSeek(const Topic& topic, const proto::SearchOffsetRequestHeader& seek, int64_t result);
  bool HasExpired(const Entry& entry) const { return entry.sent_at + entry.topic->retention <= WallClock(); }
  Duration WallClock() const { return cluster_.now().time_since_epoch() + group_.master->host().skew; }

 private:
  GroupCluster& cluster_;
  ElectedGroup& group_;
  std::deque<Entry> entries_;  // By number.
  std::set<int64_t> excused_segments_;
};

}  // namespace orbitmq::sim
