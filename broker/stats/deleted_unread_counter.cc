// SPDX-License-Identifier: Apache-2.0
#include "broker/stats/deleted_unread_counter.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

// Maximum number of log lines per scan; the rest are summarized. An abandoned group loses messages with every
// deleted segment.
constexpr size_t kLinesMax = 20;

}  // namespace

void DeletedUnreadCounter::Scan() {
  // Until the gap is declared, nothing is lost and the starts of the queues are unknown.
  if (deps_.store.archive().LacksUnarchivedSegments()) return;
  const LogOffset log_begin = deps_.store.watermarks().min;
  const bool moved = log_begin != std::exchange(log_begin_, log_begin);
  const bool trimmed = std::exchange(rescan_, moved) || moved;
  const uint64_t expiry_count =
      deps_.store.topic_retention().expiry_count() + deps_.store.archive().change_count();
  const bool hidden = expiry_count != std::exchange(expiry_count_, expiry_count);
  if (!trimmed && !hidden) return;
  // A slave counts nothing, because its master may still have the messages.
  const bool is_master = deps_.options.Get()->broker_role != BrokerRole::kSlave;
  std::map<QueueKey, int64_t> queue_starts;
  std::map<std::string, int64_t> lost;
  const auto count_losses = [&](std::string_view group, std::string_view topic,
                                const TopicPositions& positions) {
    if (IsReviveGroup(group) || group == names::kUnknownGroups) return;
    for (const QueuePosition& position : positions.queues) {
      const QueueKey queue{std::string(topic), position.id};
      const auto range = deps_.store.Range(queue);
      if (!range || !position.committed) continue;
      queue_starts[queue] = range->min.value;
      const auto before = queue_starts_.find(queue);
      const int64_t from = std::max(*position.committed, before == queue_starts_.end() ? 0 : before->second);
      if (is_master && scanned_ && range->min.value > from)
        lost[StrCat(topic, '@', group)] += range->min.value - from;
    }
  };
  deps_.offsets.table().ForEach(count_losses, OffsetTable::LiteQueues::kSkip);
  queue_starts_ = std::move(queue_starts);
  scanned_ = true;
  Add(lost, trimmed ? Cause::kSegmentDeletion : Cause::kTopicExpiry);
}

void DeletedUnreadCounter::Add(const std::map<std::string, int64_t>& lost, Cause cause) {
  if (lost.empty()) return;
  {
    const MutexLock lock(mutex_);
    for (const auto& [key, count] : lost) totals_[key] += count;
  }
  LogLosses(lost, cause);
}

void DeletedUnreadCounter::LogLosses(const std::map<std::string, int64_t>& lost, Cause cause) const {
  const auto oldest = deps_.store.EarliestStoreTime();
  const auto kept = std::chrono::hours(deps_.options.Get()->file_reserved_time);
  const bool early = cause == Cause::kSegmentDeletion && oldest && deps_.env.clock().Wall() - *oldest < kept;
  const bool for_space = cause == Cause::kSegmentDeletion && KeepsUnread(*deps_.options.Get());
  Logger& log = deps_.env.log();
  size_t lines = 0;
  int64_t rest = 0;
  for (const auto& [key, count] : lost) {
    if (++lines > kLinesMax) {
      rest += count;
      continue;
    }
    const KeyParts key_parts = SplitKey(key);
    if (early) {
      log.Warn("messages were deleted before they expired and before a group had read them",
               {{"group", key_parts.group}, {"topic", key_parts.topic}, {"messages", count}});
    } else if (for_space) {
      log.Warn("messages were deleted to free space before a group had read them",
               {{"group", key_parts.group}, {"topic", key_parts.topic}, {"messages", count}});
    } else {
      log.Info("messages expired before a group had read them",
               {{"group", key_parts.group}, {"topic", key_parts.topic}, {"messages", count}});
    }
  }
  if (rest > 0) {
    log.Warn("more groups lost unread messages, see rocketmq_consumer_deleted_unread_messages_total",
             {{"groups", static_cast<uint64_t>(lost.size() - kLinesMax)}, {"messages", rest}});
  }
}

std::map<std::string, int64_t> DeletedUnreadCounter::Totals() const {
  const MutexLock lock(mutex_);
  return totals_;
}

void DeletedUnreadCounter::RemoveDeleted(DeletedNames& deleted) {
  const MutexLock lock(mutex_);
  std::erase_if(totals_, [&](const auto& entry) {
    // No table lists light queues or their groups, and a loss must not be forgotten while they exist.
    return entry.first.find(names::kLmqPrefix) == std::string::npos && deleted.Contains(entry.first);
  });
}

}  // namespace orbitmq::broker
