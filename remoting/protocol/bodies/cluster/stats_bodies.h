// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "orbitmq/message_queue.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"
#include "remoting/protocol/shared_tables.h"

namespace orbitmq::proto {

struct TopicOffset {
  int64_t last_update_timestamp = 0;
  int64_t max_offset = 0;
  int64_t min_offset = 0;
  ORBITMQ_FIELDS(TopicOffset, ORBITMQ_OPTIONAL(last_update_timestamp), ORBITMQ_OPTIONAL(max_offset),
                 ORBITMQ_OPTIONAL(min_offset))
};

// The response to GET_TOPIC_STATS_INFO (202).
struct TopicStatsTable {
  std::map<MessageQueue, TopicOffset> offset_table{};
  double topic_put_tps = 0;
  ORBITMQ_FIELDS(TopicStatsTable, ORBITMQ_OPTIONAL(offset_table), ORBITMQ_OPTIONAL(topic_put_tps))
};

// For a queue that is popped, consumer_offset is pull_offset minus the number of messages in flight, so that
// the differences between the offsets are the lag and the in-flight count, as tools expect.
struct OffsetWrapper {
  int64_t broker_offset = 0;
  // OrbitMQ extension: the oldest unacknowledged offset. Absent if it equals consumer_offset.
  std::optional<int64_t> committed_offset{};
  int64_t consumer_offset = 0;
  int64_t last_timestamp = 0;
  int64_t pull_offset = 0;
  // Where the group would resume. Every earlier message has been consumed.
  int64_t committed() const { return committed_offset.value_or(consumer_offset); }
  ORBITMQ_FIELDS(OffsetWrapper, ORBITMQ_OPTIONAL(broker_offset), ORBITMQ_OPTIONAL(committed_offset),
                 ORBITMQ_OPTIONAL(consumer_offset), ORBITMQ_OPTIONAL(last_timestamp),
                 ORBITMQ_OPTIONAL(pull_offset))
};

// The response to GET_CONSUME_STATS (208).
struct ConsumeStats {
  double consume_tps = 0;
  // OrbitMQ extension: the number of messages deleted, since the broker started, before the group committed
  // them. Absent if zero.
  std::optional<int64_t> deleted_unread{};
  // OrbitMQ extension: describes a consumer that access control has denied in the last five minutes, if any.
  std::optional<std::string> denied_consumer{};
  std::map<MessageQueue, OffsetWrapper> offset_table{};
  // OrbitMQ extension: the topics that the group has popped in the last 30 seconds. Absent if there are none.
  std::optional<std::set<std::string>> popped_topics{};
  ORBITMQ_FIELDS(ConsumeStats, ORBITMQ_OPTIONAL(consume_tps), ORBITMQ_OPTIONAL(deleted_unread),
                 ORBITMQ_OPTIONAL(denied_consumer), ORBITMQ_OPTIONAL(offset_table),
                 ORBITMQ_OPTIONAL(popped_topics))
};

// The response to GET_BROKER_CONSUME_STATS (317).
struct ConsumeStatsList {
  std::string broker_addr{};
  std::vector<std::map<std::string, std::vector<ConsumeStats>>> consume_stats_list{};
  int64_t total_diff = 0;
  int64_t total_inflight_diff = 0;
  ORBITMQ_FIELDS(ConsumeStatsList, ORBITMQ_OPTIONAL(broker_addr), ORBITMQ_OPTIONAL(consume_stats_list),
                 ORBITMQ_OPTIONAL(total_diff), ORBITMQ_OPTIONAL(total_inflight_diff))
};

struct QueueTimeSpan {
  int64_t consume_time_stamp = -1;
  int64_t delay_time = -1;
  int64_t max_time_stamp = -1;
  MessageQueue message_queue{};
  int64_t min_time_stamp = -1;
  ORBITMQ_FIELDS(QueueTimeSpan, ORBITMQ_OPTIONAL(consume_time_stamp), ORBITMQ_OPTIONAL(delay_time),
                 ORBITMQ_OPTIONAL(max_time_stamp), ORBITMQ_OPTIONAL(message_queue),
                 ORBITMQ_OPTIONAL(min_time_stamp))
};

// The response to QUERY_CONSUME_TIME_SPAN (303).
struct QueryConsumeTimeSpanBody {
  std::vector<QueueTimeSpan> consume_time_span_set{};
  ORBITMQ_FIELDS(QueryConsumeTimeSpanBody, ORBITMQ_OPTIONAL(consume_time_span_set))
};

struct BrokerStatsItem {
  double avgpt = 0;
  int64_t sum = 0;
  double tps = 0;
  ORBITMQ_FIELDS(BrokerStatsItem, ORBITMQ_OPTIONAL(avgpt), ORBITMQ_OPTIONAL(sum), ORBITMQ_OPTIONAL(tps))
};

// The response to VIEW_BROKER_STATS_DATA (315).
struct BrokerStatsData {
  BrokerStatsItem stats_day{};
  BrokerStatsItem stats_hour{};
  BrokerStatsItem stats_minute{};
  ORBITMQ_FIELDS(BrokerStatsData, ORBITMQ_OPTIONAL(stats_day), ORBITMQ_OPTIONAL(stats_hour),
                 ORBITMQ_OPTIONAL(stats_minute))
};

}  // namespace orbitmq::proto
