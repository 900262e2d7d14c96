// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/message_queue.h"
#include "orbitmq/result.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/data_version.h"
#include "remoting/protocol/field_table.h"
#include "remoting/protocol/shared_tables.h"

namespace orbitmq::proto {

// Offset tables for consumer groups, delay levels and offset resets.

// Queue id to offset.
using QueueOffsetMap = std::map<int32_t, int64_t>;

// The file consumerOffset.json and the response to GET_ALL_CONSUMER_OFFSET (43). Apache 5.5.0 writes every
// member except the OrbitMQ extensions; older brokers write only dataVersion and offsetTable.
// `begin_again_table` is an OrbitMQ extension, omitted when empty: the queues whose topic was deleted while
// the group had offsets in them.
struct ConsumerOffsetSerializeWrapper {
  std::optional<std::map<std::string, QueueOffsetMap>> begin_again_table{};
  std::optional<DataVersion> data_version{};
  // OrbitMQ extension: the offsets from which the master may have reused those of lost messages.
  std::optional<std::map<std::string, QueueOffsetMap>> fence_table{};
  std::optional<std::map<std::string, std::set<std::string>>> group_topic_map{};
  std::optional<std::map<std::string, int64_t>> lmq_offset_table{};
  std::map<std::string, QueueOffsetMap> offset_table{};  // The key is "topic@group".
  std::optional<std::map<std::string, QueueOffsetMap>> pull_offset_table{};
  // OrbitMQ extensions: the fences for groups without an offset, by topic, and their end in epoch
  // milliseconds.
  std::optional<std::map<std::string, QueueOffsetMap>> queue_fence_table{};
  std::optional<int64_t> queue_fences_until{};
  // OrbitMQ extension: administrative offset resets that the consumer has not been notified of yet.
  std::optional<std::map<std::string, QueueOffsetMap>> reset_table{};
  ORBITMQ_FIELDS(ConsumerOffsetSerializeWrapper, ORBITMQ_OPTIONAL(begin_again_table),
                 ORBITMQ_OPTIONAL(data_version), ORBITMQ_OPTIONAL(fence_table),
                 ORBITMQ_OPTIONAL(group_topic_map), ORBITMQ_OPTIONAL(lmq_offset_table),
                 ORBITMQ_OPTIONAL(offset_table), ORBITMQ_OPTIONAL(pull_offset_table),
                 ORBITMQ_OPTIONAL(queue_fence_table), ORBITMQ_OPTIONAL(queue_fences_until),
                 ORBITMQ_OPTIONAL(reset_table))
};

// Decodes entry by entry, so the number of offsets is not subject to limits::kJsonValuesMax.
template <>
Result<ConsumerOffsetSerializeWrapper> DecodeBody(std::string_view json);

// The file delayOffset.json and the response to GET_ALL_DELAY_OFFSET (45).
struct DelayOffsetSerializeWrapper {
  std::optional<DataVersion> data_version{};
  std::map<int32_t, int64_t> offset_table{};  // The key is the delay level.
  ORBITMQ_FIELDS(DelayOffsetSerializeWrapper, ORBITMQ_OPTIONAL(data_version), ORBITMQ_OPTIONAL(offset_table))
};

// The response to GET_TIMER_METRICS (61): the number of pending timer messages per topic. `late_ms` is an
// OrbitMQ extension: how late the topic's most recent message was delivered.
struct TimerMetric {
  int64_t count = 0;
  std::optional<int64_t> late_ms{};
  int64_t time_stamp = 0;
  ORBITMQ_FIELDS(TimerMetric, ORBITMQ_OPTIONAL(count), ORBITMQ_OPTIONAL(late_ms),
                 ORBITMQ_OPTIONAL(time_stamp))
};
struct TimerMetricsSerializeWrapper {
  DataVersion data_version{};  // Java slaves require a version.
  std::map<std::string, TimerMetric> timing_count{};
  ORBITMQ_FIELDS(TimerMetricsSerializeWrapper, ORBITMQ_OPTIONAL(data_version), ORBITMQ_OPTIONAL(timing_count))
};

// The response to GET_TIMER_CHECK_POINT (60) holds seven 8-byte numbers: the last timer read time, the
// flushed position of the timer log, the timer queue offsets on this broker and on the master, and a data
// version (state version, timestamp, counter).
inline constexpr size_t kTimerCheckpointBytes = 56;

// The body of RESET_CONSUMER_CLIENT_OFFSET (220) for all clients except C++, and the response to
// INVOKE_BROKER_TO_RESET_OFFSET (222). The decoder accepts all three encodings: a map with object keys, the
// C++ client's list (ResetOffsetBodyForC) and the Go client's list of pairs.
struct ResetOffsetBody {
  std::map<MessageQueue, int64_t> offset_table{};
  ORBITMQ_FIELDS(ResetOffsetBody, ORBITMQ_OPTIONAL(offset_table))
};

// The file of a broadcasting consumer.
struct OffsetFileBody {
  std::map<MessageQueue, int64_t> offset_table{};
  // OrbitMQ extension, in epoch milliseconds by "topic@broker@queue id". Java's client ignores it.
  std::optional<std::map<std::string, int64_t>> orbitmq_read_at{};
  ORBITMQ_FIELDS(OffsetFileBody, ORBITMQ_OPTIONAL(offset_table), ORBITMQ_OPTIONAL(orbitmq_read_at))
};

struct MessageQueueForC {
  std::string broker_name{};
  int64_t offset = 0;
  int32_t queue_id = 0;
  std::string topic{};
  ORBITMQ_FIELDS(MessageQueueForC, ORBITMQ_OPTIONAL(broker_name), ORBITMQ_OPTIONAL(offset),
                 ORBITMQ_OPTIONAL(queue_id), ORBITMQ_OPTIONAL(topic))
};

// The body of RESET_CONSUMER_CLIENT_OFFSET (220) for C++ clients.
struct ResetOffsetBodyForC {
  std::vector<MessageQueueForC> offset_table{};
  ORBITMQ_FIELDS(ResetOffsetBodyForC, ORBITMQ_OPTIONAL(offset_table))
};

// The responses to GET_CONSUMER_STATUS_FROM_CLIENT (221) and INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223).
struct GetConsumerStatusBody {
  std::map<std::string, std::map<MessageQueue, int64_t>> consumer_table{};  // The key is the client id.
  std::map<MessageQueue, int64_t> message_queue_table{};
  ORBITMQ_FIELDS(GetConsumerStatusBody, ORBITMQ_OPTIONAL(consumer_table),
                 ORBITMQ_OPTIONAL(message_queue_table))
};

// The response to QUERY_CORRECTION_OFFSET (308).
struct QueryCorrectionOffsetBody {
  QueueOffsetMap correction_offsets{};
  ORBITMQ_FIELDS(QueryCorrectionOffsetBody, ORBITMQ_OPTIONAL(correction_offsets))
};

}  // namespace orbitmq::proto
