// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/message/message_codec.h"
#include "orbitmq/time.h"

namespace orbitmq::store {

// The topics that have their own retention time. Each time is from 1 to 1,000,000 hours.
using TopicRetentionTimes = std::map<std::string, std::chrono::hours, std::less<>>;

struct TopicRetentionStatus {
  std::string topic;
  std::chrono::hours time{};
  std::optional<WallTime> oldest{};  // Store time of the oldest visible message, if there is one.
  // Size of the expired segments that the topic keeps. Several topics can keep the same segments.
  int64_t held_bytes = 0;
  bool tiered = false;  // The archive keeps its old messages instead. `oldest` covers only the local disk.
};

// The size of the log, and how far it can grow.
struct LogUsage {
  int64_t bytes = 0;
  Millis age{};                    // Of the oldest record.
  std::chrono::hours retention{};  // For topics without their own time.
  // The size of the log at which a limit overrides the topics' times, and the option that sets that limit.
  int64_t bytes_max = INT64_MAX;
  std::string_view limit_option{};
  int64_t expired_end = 0;  // The segments below this log offset are older than `retention`.
};

struct TopicRetentionReport {
  std::vector<TopicRetentionStatus> topics{};  // Sorted by name.
  LogUsage log{};
};

// The messages that outlive the retention time because they are unread or dead letters (decision 0190).
struct UnreadHold {
  struct Holder {
    std::string group;
    std::string topic;  // For dead letters, the group's dead-letter topic.
    LogOffset begin;    // Of its oldest message.
    WallTime stored_at{};
  };
  LogOffset begin{};  // No segment that ends at or below this offset has such a message.
  // Those whose oldest message has expired or soon will, oldest first. The list may be truncated.
  std::vector<Holder> holders{};
};
// For operators: "the dead letters of group G", or "the messages of topic T that group G has not read".
std::string Describe(const UnreadHold::Holder& holder);

// How far the wall clock is ahead of MessageStore::ExpiryTime.
struct ClockLead {
  Duration lead{};       // Zero normally.
  Duration wait_left{};  // Until expiry follows the clock.
  bool jumped = false;   // It changed in a running broker. Otherwise the lead may merely be downtime.
};

// A scan's finding that a topic's messages below `floor` are older than `time`.
struct ExpiredMessages {
  std::string topic;
  std::chrono::hours time{};
  LogOffset floor;
};

// Retention times of individual topics (decision 0136). The start of a topic's queues moves past the messages
// that are older than its time, and a segment that contains a newer message is not deleted for its age.
//
// Hiding cannot be undone, so with StoreOptions::needs_confirmation only a TopicCommand does it, and the
// leader's scans merely propose one. Otherwise a leader hides messages itself, and so does a follower after
// ConfirmTimes.
//
// Threads: any.
class TopicRetention {
 public:
  virtual ~TopicRetention() = default;

  // Sets the times, and scans the topics before it returns. Call it once, before SetTimes. Blocks.
  virtual void Start(TopicRetentionTimes times) = 0;
  // Replaces the times. Returns immediately. Messages that are already hidden stay hidden.
  virtual void SetTimes(TopicRetentionTimes times) = 0;
  // Declares that the times are up to date. See StoreOptions::await_topic_retention.
  virtual void ConfirmTimes() = 0;
  // Returns the proposals of the last scan, once. The caller must check that each time is still current.
  virtual std::vector<ExpiredMessages> TakeProposals() = 0;

  // A confirmed log offset below which all of the topic's messages were stored before `cutoff`; nullopt if it
  // has no such visible message, or after a read error. Blocks.
  virtual std::optional<LogOffset> FloorAt(const std::string& topic, WallTime cutoff) const = 0;

  // Whether the record has expired in its topic. For lookups by key or log offset, which bypass the queues.
  virtual bool Hides(const MessageView& record) const = 0;
  // The state of the topics at the last scan. Blocks.
  virtual TopicRetentionReport Report() const = 0;
  // Increases whenever the start of a queue may have moved, whatever the cause.
  virtual uint64_t expiry_count() const = 0;
  // The number of segments that a disk or size limit deleted although a topic still needed them.
  virtual int64_t override_count() const = 0;
};

}  // namespace orbitmq::store
