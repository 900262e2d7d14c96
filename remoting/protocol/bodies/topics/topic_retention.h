// SPDX-License-Identifier: Apache-2.0
// The topic attribute reserve.time, and the OrbitMQ extensions GET_TOPIC_RETENTION (900229) and
// GET_RETENTION_TABLE (900254).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/data_version.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::proto {

// Parses a value of reserve.time. Returns nullopt if the broker's retention time applies: for -1, for 0 and
// for text that is not a number. Values above 1,000,000 hours are treated as that value.
std::optional<std::chrono::hours> ParseReserveTime(std::string_view value);
// Like ParseReserveTime; also nullopt if the topic does not have the attribute.
std::optional<std::chrono::hours> ReserveTimeOf(const TopicConfig& topic);

struct GetTopicRetentionRequestHeader {
  std::string after_topic{};  // The last topic of the previous page.
  ORBITMQ_FIELDS(GetTopicRetentionRequestHeader, ORBITMQ_OPTIONAL(after_topic))
};

struct TopicRetentionEntry {
  int64_t held_bytes = 0;  // Of the log segments that are older than fileReservedTime and kept for the topic.
  std::optional<int64_t> oldest_age_ms{};  // Absent if the topic has no visible message.
  int64_t reserve_hours = 0;
  bool tiered = false;  // The archive keeps the topic's old messages, so its time needs no disk space.
  std::string topic{};
  ORBITMQ_FIELDS(TopicRetentionEntry, ORBITMQ_OPTIONAL(held_bytes), ORBITMQ_OPTIONAL(oldest_age_ms),
                 ORBITMQ_OPTIONAL(reserve_hours), ORBITMQ_OPTIONAL(tiered), ORBITMQ_OPTIONAL(topic))
};

struct TopicRetentionBody {
  int64_t file_reserved_hours = 0;
  // The option that determines log_bytes_max. cleanFileForciblyEnable: the broker rejects sends instead.
  std::string limit_option{};
  int64_t log_age_ms = 0;
  int64_t log_bytes = 0;
  int64_t log_bytes_max = 0;  // The size of the log at which the broker overrides reserve.time.
  bool more = false;          // Whether another page follows.
  std::vector<TopicRetentionEntry> topics{};  // Sorted by name.
  ORBITMQ_FIELDS(TopicRetentionBody, ORBITMQ_OPTIONAL(file_reserved_hours), ORBITMQ_OPTIONAL(limit_option),
                 ORBITMQ_OPTIONAL(log_age_ms), ORBITMQ_OPTIONAL(log_bytes), ORBITMQ_OPTIONAL(log_bytes_max),
                 ORBITMQ_OPTIONAL(more), ORBITMQ_OPTIONAL(topics))
};

// The broker options that decide which messages a replica group keeps.
inline constexpr std::string_view kRetentionOptions[] = {
    "fileReservedTime", "retentionBytes", "tieredStoreFileReservedTime", "cleanFileForciblyEnable"};
inline bool IsRetentionOption(std::string_view key) { return std::ranges::count(kRetentionOptions, key) > 0; }
// While the replica group's value of such an option is in effect, GET_BROKER_CONFIG reports the broker's own
// under the option's name with this suffix.
inline constexpr std::string_view kConfiguredSuffix = ".configured";

// The file config/orbitmqRetention.json, the response to GET_RETENTION_TABLE, and a metadata record. The maps
// have the values of kRetentionOptions, as in a configuration file.
struct StoredRetention {
  DataVersion data_version{};                       // Not used in a record.
  std::map<std::string, std::string> superseded{};  // Used only in the file.
  std::map<std::string, std::string> values{};
  ORBITMQ_FIELDS(StoredRetention, ORBITMQ_OPTIONAL(data_version), ORBITMQ_OPTIONAL(superseded),
                 ORBITMQ_REQUIRED(values))
};

}  // namespace orbitmq::proto
