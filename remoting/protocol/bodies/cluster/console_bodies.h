// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

// OrbitMQ extensions for the console: a broker's last hour, and the caller's own rights (decision 0168).
namespace orbitmq::proto {

// With this field, a request for statistics returns a StatsHistory of that many milliseconds instead, and
// needs the same right as without it. It applies to GET_BROKER_RUNTIME_INFO (28), GET_TOPIC_STATS_INFO (202)
// and GET_CONSUME_STATS (208).
inline constexpr std::string_view kHistorySpanField = "orbitmqHistoryMs";
inline constexpr int64_t kHistoryIntervalMs = 10'000;
inline constexpr int64_t kHistorySpanMsMax = 3'600'000;

// A metric is absent if it does not apply, is unknown, or the caller may not read it.
struct HistorySample {
  int64_t age_ms = 0;  // Not a time of day, so that the brokers' clocks need not agree.
  std::optional<double> in_per_second{};
  std::optional<int64_t> lag{};  // In messages.
  bool master = false;           // The broker's role at that time.
  std::optional<double> out_per_second{};
  std::map<std::string, int64_t> queues{};   // A group's largest lags, by "topic/broker name/queue id".
  std::optional<double> store_latency_ms{};  // The 99th percentile.
  ORBITMQ_FIELDS(HistorySample, ORBITMQ_OPTIONAL(age_ms), ORBITMQ_OPTIONAL(in_per_second),
                 ORBITMQ_OPTIONAL(lag), ORBITMQ_OPTIONAL(master), ORBITMQ_OPTIONAL(out_per_second),
                 ORBITMQ_OPTIONAL(queues), ORBITMQ_OPTIONAL(store_latency_ms))
};

// Apache's brokers ignore kHistorySpanField, and their response decodes as an empty history.
struct StatsHistory {
  std::vector<HistorySample> samples{};   // Oldest first.
  std::optional<int64_t> stored_bytes{};  // For a topic: an estimate of the size of its visible records.
  // For the broker: groups that lag in a queue in which they have pulled but never committed, as when a
  // listener hangs on its first message. Their offsets do not show this lag.
  std::set<std::string> uncommitted_groups{};
  ORBITMQ_FIELDS(StatsHistory, ORBITMQ_OPTIONAL(samples), ORBITMQ_OPTIONAL(stored_bytes),
                 ORBITMQ_OPTIONAL(uncommitted_groups))
};

// In a RightsQuestion, asks whether there is any such topic or group. Only one of the two may have it.
inline constexpr std::string_view kAnyName = "*";
inline constexpr size_t kRightsQuestionsMax = 32;
inline constexpr size_t kRightsQueryBytesMax = 32 * 1024;

// "May I send this request for this group and topic?" An empty name means that the request has none.
struct RightsQuestion {
  int32_t code = 0;
  std::string group{};
  std::string topic{};
  ORBITMQ_FIELDS(RightsQuestion, ORBITMQ_REQUIRED(code), ORBITMQ_OPTIONAL(group), ORBITMQ_OPTIONAL(topic))
};

// The optional body of CONSOLE_LOGIN (900237), which is then not audited. The response has the same type,
// and repeats the questions to which the answer is yes.
struct RightsQuery {
  std::vector<RightsQuestion> questions{};
  ORBITMQ_FIELDS(RightsQuery, ORBITMQ_REQUIRED(questions))
};

}  // namespace orbitmq::proto
