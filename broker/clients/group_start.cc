// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/group_start.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "common/base/injected_bug.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

// The topics that a group begins to read within this time of its first read are its initial ones. Consumers
// need not announce their subscriptions, and may subscribe to one topic after the other.
constexpr Millis kInitialTopicsPeriod = std::chrono::minutes(10);
// Bounds the group's entry. Further topics count as initial only during that period.
constexpr size_t kInitialTopicsMax = 128;

bool IsChoosingTopics(const proto::GroupStart& start, WallTime now) {
  return !start.first_read_at || now - kInitialTopicsPeriod < FromEpochMillis(*start.first_read_at);
}

bool HasInitialTopic(const proto::GroupStart& start, std::string_view topic) {
  return std::ranges::find(start.topics, topic) != start.topics.end();
}

}  // namespace

bool ReplaysAnyHistory(std::string_view topic) {
  return IsRetryTopic(topic) || IsDlqTopic(topic) || IsLightQueue(topic);
}

store::OffsetRange DeletedBeforeFirstRead(store::MessageStore& store, const QueueKey& queue,
                                          const StartRule& rule) {
  // The range includes tiered storage, which may have what the local log has lost.
  const QueueOffset first = store.Range(queue).value_or(store::OffsetRange{}).min;
  if (!rule.since || first.value == 0) return {};
  if (const auto oldest = store.StoreTimeAt(queue, first); oldest && *oldest < *rule.since) return {};
  return {store.DeletedFrom(queue, rule.log_since).min, first};
}

std::optional<proto::GroupStart> StartAfterUpdate(const GroupRef& before,
                                                  const std::optional<proto::GroupStart>& requested,
                                                  WallTime now, LogOffset log_end) {
  std::optional<proto::GroupStart> start =
      before != nullptr ? before->orbitmq_start
                        : proto::GroupStart{.created_at = ToEpochMillis(now), .log_end = log_end.value};
  if (!requested || (!start && !requested->from_min)) return start;
  if (!start) start.emplace();
  start->from_min = requested->from_min;
  return start;
}

StartRule GroupStarts::RuleFor(const OffsetKey& key) const {
  if (BugInjected(Bug::kIgnoreGroupStart)) return {};
  if (offsets.MayHaveUnknownGroups(key) || topics.HasUnknownConsumers(key.topic, key.queue_id))
    return {.from_first = true};
  const proto::GroupStart start = groups.StartOf(key.group).value_or(proto::GroupStart{});
  if (start.from_min) return {.from_first = true};
  if (!start.created_at || !(IsChoosingTopics(start, clock.Wall()) || HasInitialTopic(start, key.topic)))
    return {};
  return {.since = FromEpochMillis(*start.created_at), .log_since = {start.log_end.value_or(0)}};
}

void GroupStarts::RecordFirstRead(const OffsetKey& key) const {
  if (ReplaysAnyHistory(key.topic)) return;
  const WallTime now = clock.Wall();
  groups.ChangeStart(key.group, [&](std::optional<proto::GroupStart>& start) {
    if (!start || !start->created_at || !IsChoosingTopics(*start, now)) return;
    if (!start->first_read_at) start->first_read_at = ToEpochMillis(now);
    if (start->topics.size() < kInitialTopicsMax && !HasInitialTopic(*start, key.topic))
      start->topics.emplace_back(key.topic);
  });
}

}  // namespace orbitmq::broker
