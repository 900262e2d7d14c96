// SPDX-License-Identifier: Apache-2.0
#include "broker/stats/deleted_unread_counter.h"

#include <functional>
#include <initializer_list>
#include <utility>

#include "common/message/names.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

// Maximum number of log lines per scan; the rest are summarized. An abandoned group loses messages with every
// deleted segment.
constexpr size_t kLinesMax = 20;

}  // namespace

DeletedUnreadCounter::DeletedUnreadCounter(Dependencies deps)
    : deps_(deps), ledger_(deps.offsets.gaps()), log_begin_(deps.store.watermarks().min) {
  ledger_.Watch(deps_.store,
                [&options = deps_.options] { return options.Get()->broker_role != BrokerRole::kSlave; });
  deps_.offsets.table().ForEach(
      [this](std::string_view group, std::string_view topic, const TopicPositions& at) {
        for (const QueuePosition& position : at.queues) {
          if (position.committed)
            ledger_.Inherit({std::string(group), {std::string(topic), position.id}}, *position.committed);
        }
      });
}

void DeletedUnreadCounter::CountAhead(std::string_view group, std::string_view topic,
                                      const TopicPositions& positions) const {
  GapLedger::Reader reader{std::string(group), {std::string(topic), 0}};
  for (const QueuePosition& position : positions.queues) {
    reader.queue.queue_id = position.id;
    if (position.committed) ledger_.CountAhead(reader, *position.committed);
  }
}

void DeletedUnreadCounter::Scan() {
  const uint64_t trim_count =
      deps_.store.topic_retention().expiry_count() + deps_.store.archive().change_count();
  // Until the gap in the archive is declared, nothing is lost and the starts of the queues are unknown.
  if (trim_count != trim_count_ && !deps_.store.archive().LacksUnarchivedSegments()) {
    trim_count_ = trim_count;
    ledger_.Prune([this](const GapLedger::Reader& reader) {
      return deps_.offsets.table()
          .Find({reader.group, reader.queue.topic, reader.queue.queue_id})
          .has_value();
    });
    deps_.offsets.table().ForEach(std::bind_front(&DeletedUnreadCounter::CountAhead, this),
                                  OffsetTable::LiteQueues::kSkip);
  }
  const LogOffset log_begin = deps_.store.watermarks().min;
  const bool moved = log_begin != std::exchange(log_begin_, log_begin);
  const bool segments_deleted = std::exchange(log_begin_moved_, moved) || moved;
  for (const auto& [cause, lost] : ledger_.TakeRecent()) LogLosses(lost, cause, segments_deleted);
}

std::map<std::string, int64_t> DeletedUnreadCounter::TotalsAfterScanOf(std::string_view group) const {
  deps_.offsets.table().ForEachOf(group, std::bind_front(&DeletedUnreadCounter::CountAhead, this),
                                  OffsetTable::LiteQueues::kSkip);
  return Totals();
}

void DeletedUnreadCounter::LogLosses(const GapLedger::Counts& lost, GapLedger::Cause cause,
                                     bool segments_deleted) const {
  const auto oldest = deps_.store.EarliestStoreTime();
  const auto kept = std::chrono::hours(deps_.options.Get()->file_reserved_time);
  const bool early = segments_deleted && oldest && deps_.env.clock().Wall() - *oldest < kept;
  const bool for_space = segments_deleted && KeepsUnread(*deps_.options.Get());
  Logger& log = deps_.env.log();
  size_t lines = 0;
  int64_t rest = 0;
  for (const auto& [key, count] : lost) {
    if (++lines > kLinesMax) {
      rest += count;
      continue;
    }
    const KeyParts key_parts = SplitKey(key);
    const std::initializer_list<LogField> fields = {
        {"group", key_parts.group}, {"topic", key_parts.topic}, {"messages", count}};
    if (cause == GapLedger::Cause::kPurge) {
      log.Info("messages were purged before a group had read them", fields);
    } else if (cause == GapLedger::Cause::kCorruption) {
      log.Warn("corrupt messages were removed before a group had read them", fields);
    } else if (early) {
      log.Warn("messages were deleted before they expired and before a group had read them", fields);
    } else if (for_space) {
      log.Warn("messages were deleted to free space before a group had read them", fields);
    } else {
      log.Info("messages expired before a group had read them", fields);
    }
  }
  if (rest > 0) {
    log.Warn("more groups lost unread messages, see rocketmq_consumer_deleted_unread_messages_total",
             {{"groups", static_cast<uint64_t>(lost.size() - kLinesMax)}, {"messages", rest}});
  }
}

void DeletedUnreadCounter::RemoveDeleted(DeletedNames& deleted) {
  ledger_.RemoveTotals([&deleted](const std::string& key) {
    // No table lists light queues or their groups, and a loss must not be forgotten while they exist.
    return key.find(names::kLmqPrefix) == std::string::npos && deleted.Contains(key);
  });
}

}  // namespace orbitmq::broker
