// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/retention_findings.h"

#include <algorithm>
#include <cstdint>
#include <functional>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

using RetentionEntry = proto::TopicRetentionEntry;

constexpr size_t kRetentionTopicsNamedMax = 5;

std::string RetentionSizeText(double bytes) {
  constexpr const char* kUnits[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  size_t unit = 0;
  for (; bytes >= 10 * 1024 && unit + 1 < std::size(kUnits); ++unit) bytes /= 1024;
  return StrCat(static_cast<int64_t>(std::clamp(bytes, 0.0, 1e15)), " ", kUnits[unit]);
}

// Keeps the topics with the largest `key`, and returns a note about the others.
std::string KeepLargestTopics(std::vector<RetentionEntry>& topics, int64_t RetentionEntry::*key) {
  std::ranges::stable_sort(topics, std::greater<>(), key);
  if (topics.size() <= kRetentionTopicsNamedMax) return {};
  const size_t omitted = topics.size() - kRetentionTopicsNamedMax;
  topics.resize(kRetentionTopicsNamedMax);
  return StrCat(" (and ", omitted, " more; see mqadmin topicRetention)");
}

}  // namespace

std::vector<RetentionFinding> ExamineTopicRetention(const proto::TopicRetentionBody& broker) {
  // A log that is younger than an hour counts as an hour old, so that a first burst is not extrapolated.
  const double log_hours = std::max(1.0, static_cast<double>(broker.log_age_ms) / 3'600'000);
  const double bytes_per_hour = static_cast<double>(broker.log_bytes) / log_hours;
  const auto bytes_max = static_cast<double>(broker.log_bytes_max);
  const auto needed_bytes = [bytes_per_hour](const RetentionEntry& topic) {
    return bytes_per_hour * static_cast<double>(topic.reserve_hours);
  };
  std::vector<RetentionEntry> at_risk;
  std::vector<RetentionEntry> holding;
  for (const RetentionEntry& topic : broker.topics) {
    const bool longer = !topic.tiered && topic.reserve_hours > broker.file_reserved_hours;
    if (longer && topic.oldest_age_ms && needed_bytes(topic) > bytes_max) at_risk.push_back(topic);
    if (topic.held_bytes > 0) holding.push_back(topic);
  }
  std::vector<RetentionFinding> findings;
  std::string more = KeepLargestTopics(at_risk, &RetentionEntry::reserve_hours);
  for (const RetentionEntry& topic : at_risk) {
    findings.push_back(
        {true,
         StrCat("topic ", Printable(topic.topic), " needs ", RetentionSizeText(needed_bytes(topic)),
                " of commit log for reserve.time=", topic.reserve_hours, " at ",
                RetentionSizeText(bytes_per_hour), " per hour, but ", Printable(broker.limit_option),
                " deletes its messages when the log reaches ", RetentionSizeText(bytes_max), "; it has ",
                RetentionSizeText(static_cast<double>(broker.log_bytes)),
                &topic == &at_risk.back() ? more : ""),
         "add disk space or raise that limit, lower reserve.time with mqadmin updateTopic, or move the topic "
         "to a broker with less traffic"});
  }
  more = KeepLargestTopics(holding, &RetentionEntry::held_bytes);
  for (const RetentionEntry& topic : holding) {
    findings.push_back(
        {false,
         StrCat("topic ", Printable(topic.topic), " holds ",
                RetentionSizeText(static_cast<double>(topic.held_bytes)),
                " of commit log beyond fileReservedTime, because of reserve.time=", topic.reserve_hours,
                &topic == &holding.back() ? more : ""),
         "none if this is intended; to free the space, lower reserve.time with mqadmin updateTopic"});
  }
  return findings;
}

}  // namespace orbitmq::tools
