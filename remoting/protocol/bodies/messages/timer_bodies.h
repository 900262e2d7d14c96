// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

// OrbitMQ extensions for timer messages. Apache has no equivalent requests. Times are epoch milliseconds.

inline constexpr int32_t kPendingTimersPageMax = 1000;

// The header of GET_PENDING_TIMERS (900227). Timers are ordered by due time and then by their offset in the
// timer queue. The page starts at the position (from_ms, from_offset).
struct PendingTimersRequestHeader {
  std::string topic{};  // Empty for all topics.
  int64_t from_ms = 0;
  int64_t from_offset = 0;
  int32_t max_count = kPendingTimersPageMax;
  // If set, selects instead the messages of `topic` that a recall of this id and `from_ms` would cancel.
  std::string msg_id{};
  ORBITMQ_FIELDS(PendingTimersRequestHeader, ORBITMQ_OPTIONAL(topic), ORBITMQ_OPTIONAL(from_ms),
                 ORBITMQ_OPTIONAL(from_offset), ORBITMQ_OPTIONAL(max_count), ORBITMQ_OPTIONAL(msg_id))
};

struct PendingTimer {
  int64_t body_crc = 0;
  int64_t born_ms = 0;
  int64_t commit_log_offset = 0;
  int64_t due_ms = 0;
  bool durable = false;  // Whether the record is on disk and on the replicas that a send waits for.
  std::string keys{};
  std::string msg_id{};
  int64_t queue_offset = 0;  // In the timer queue.
  std::string recall_handle{};
  std::string tags{};
  std::string topic{};
  ORBITMQ_FIELDS(PendingTimer, ORBITMQ_OPTIONAL(body_crc), ORBITMQ_OPTIONAL(born_ms),
                 ORBITMQ_OPTIONAL(commit_log_offset), ORBITMQ_OPTIONAL(due_ms), ORBITMQ_OPTIONAL(durable),
                 ORBITMQ_OPTIONAL(keys), ORBITMQ_OPTIONAL(msg_id), ORBITMQ_OPTIONAL(queue_offset),
                 ORBITMQ_OPTIONAL(recall_handle), ORBITMQ_OPTIONAL(tags), ORBITMQ_OPTIONAL(topic))
};

struct PendingTimerPage {
  // Whether to request another page from (next_ms, next_offset). A page that is not the last can be short or
  // empty, because recalled messages count towards its size.
  bool more = false;
  int64_t next_ms = 0;
  int64_t next_offset = 0;
  // The end of the timer queue, or -1 if the page may lack records that arrived just before or during the
  // request.
  int64_t queue_end = -1;
  bool recalled = false;  // With msg_id: the broker holds a recall, which would cancel a new copy too.
  std::vector<PendingTimer> timers{};
  bool writable = false;  // Whether brokerPermission allows writes, so the broker is not being drained.
  ORBITMQ_FIELDS(PendingTimerPage, ORBITMQ_OPTIONAL(more), ORBITMQ_OPTIONAL(next_ms),
                 ORBITMQ_OPTIONAL(next_offset), ORBITMQ_OPTIONAL(queue_end), ORBITMQ_OPTIONAL(recalled),
                 ORBITMQ_OPTIONAL(timers), ORBITMQ_OPTIONAL(writable))
};

// On the recall that completes a move: the name of the replica group that now has the message.
inline constexpr std::string_view kTimerMovedToProperty = "ORBITMQ_MOVED_TO";

// The header of MOVE_TIMERS (900228): a recall that also records which replica group now has the message.
struct MoveTimersRequestHeader {
  std::string topic{};
  std::string recall_handle{};
  std::string moved_to{};
  ORBITMQ_FIELDS(MoveTimersRequestHeader, ORBITMQ_REQUIRED(topic), ORBITMQ_REQUIRED(recall_handle),
                 ORBITMQ_REQUIRED(moved_to))
};
struct MoveTimersResult {
  bool recalled = false;  // An application recalled the message first, so the caller must recall its copy.
  ORBITMQ_FIELDS(MoveTimersResult, ORBITMQ_OPTIONAL(recalled))
};

}  // namespace orbitmq::proto
