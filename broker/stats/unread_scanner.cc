// SPDX-License-Identifier: Apache-2.0
#include "broker/stats/unread_scanner.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kBacklogsPerStep = 64;  // Each may cost a read from the disk.
constexpr size_t kUnreadHoldersMax = 20;
// The pause after a scan is at least this many times its duration, which bounds its share of the worker.
constexpr int kUnreadScanPauseFactor = 20;

}  // namespace

UnreadScanner::UnreadScanner(Dependencies deps)
    : deps_(std::move(deps)), task_(deps_.worker, [this] { return Step(); }) {}

// On a disk that is already short of space, the last third of the retention time is the operator's notice.
bool UnreadScanner::IsNearlyExpired(WallTime stored_at) const {
  const Millis retention = std::chrono::hours(deps_.options.Get()->file_reserved_time);
  return stored_at + retention * 2 / 3 <= deps_.store.ExpiryTime();
}

void UnreadScanner::Poll() {
  CHECK_ON(deps_.worker);
  CountLostDeadLetters();
  if (scanning_ || deps_.clock.Monotonic() < next_scan_) return;
  if (!KeepsUnread(*deps_.options.Get())) return deps_.store.SetUnreadHold({});
  const auto oldest = deps_.store.EarliestStoreTime();
  // An empty hold keeps the entire log.
  if (!oldest || !IsNearlyExpired(*oldest) || !deps_.tables_are_current())
    return deps_.store.SetUnreadHold({});
  scanning_ = true;
  scan_begin_ = deps_.clock.Monotonic();
  log_end_ = deps_.store.watermarks().dispatched;
  ListBacklogs();
  task_.Signal();
}

void UnreadScanner::AddBacklog(std::string_view group, QueueKey queue, int64_t from) {
  const auto range = deps_.store.Range(queue);
  if (range && std::max(from, range->min.value) < range->max.value)
    backlogs_.push_back({std::string(group), std::move(queue), {from}});
}

// A group that stopped before it got to a queue has read nothing in it.
void UnreadScanner::AddUnvisitedQueues(std::string_view group, const std::string& topic) {
  const TopicRef found = deps_.topics.Find(topic);
  for (QueueId id = 0; found != nullptr && id < found->config.read_queue_nums; ++id) {
    if (!deps_.offsets.Query({group, topic, id})) AddBacklog(group, {topic, id}, 0);
  }
}

void UnreadScanner::ListBacklogs() {
  deps_.offsets.table().ForEach(
      [this](std::string_view group, std::string_view name, const TopicPositions& at) {
        // The services protect their own topics, and the tools only look.
        if (IsSystemGroup(group) || group == names::kToolsConsumerGroup ||
            group == names::kScheduleConsumerGroup || IsDlqTopic(name) || !HasCommitted(at))
          return;
        const std::string topic(name);
        for (const QueuePosition& position : at.queues) {
          if (position.committed) AddBacklog(group, {topic, position.id}, *position.committed);
        }
        if (IsLightQueue(topic)) return;
        AddUnvisitedQueues(group, topic);
        if (IsRetryTopic(topic)) return;
        for (const std::string& retries :
             {RetryTopic(group), PopRetryTopic(topic, group), PopRetryTopicV2(topic, group)})
          AddUnvisitedQueues(group, retries);
      });
  for (const QueueKey& queue : DeadLetterQueues()) AddBacklog(GroupOfRetryOrDlqTopic(queue.topic), queue, 0);
}

std::vector<QueueKey> UnreadScanner::DeadLetterQueues() const {
  std::vector<QueueKey> queues;
  for (const TopicRef& topic : deps_.topics.List()) {
    const std::string& name = topic->config.topic_name;
    if (!IsDlqTopic(name)) continue;
    for (QueueId id = 0; id < std::max(topic->config.read_queue_nums, topic->config.write_queue_nums); ++id)
      queues.push_back({name, id});
  }
  return queues;
}

Progress UnreadScanner::Step() {
  if (!scanning_) return Progress::kIdle;
  for (const size_t end = std::min(next_ + kBacklogsPerStep, backlogs_.size()); next_ < end; ++next_) {
    Backlog& backlog = backlogs_[next_];
    backlog.from = std::max(backlog.from, deps_.store.archive().TiersOf(backlog.queue).local_min);
    const auto units = deps_.store.ReadUnits(backlog.queue, backlog.from, 1);
    const auto range = deps_.store.Range(backlog.queue);
    // After a read error, `begin` stays 0 and keeps the entire log until the next scan.
    if (!units.empty()) backlog.begin = units[0].log_offset;
    if (!range || backlog.from >= range->max) backlog.begin = LogOffset{INT64_MAX};
  }
  if (next_ < backlogs_.size()) return Progress::kMore;
  Finish();
  return Progress::kIdle;
}

void UnreadScanner::Finish() {
  std::vector<Backlog> backlogs = std::exchange(backlogs_, {});
  std::erase_if(backlogs, [](const Backlog& backlog) { return backlog.begin.value == INT64_MAX; });
  std::ranges::stable_sort(backlogs, {}, &Backlog::begin);
  store::UnreadHold hold{backlogs.empty() ? log_end_ : std::min(log_end_, backlogs.front().begin)};
  std::set<std::pair<std::string_view, std::string_view>> listed;
  for (const Backlog& backlog : backlogs) {
    const std::string_view topic = ParentOrSelf(backlog.queue.topic);
    if (!listed.emplace(backlog.group, topic).second) continue;
    const auto stored_at = deps_.store.StoreTimeAt(backlog.queue, backlog.from);
    if (listed.size() > kUnreadHoldersMax || (stored_at && !IsNearlyExpired(*stored_at))) break;
    if (stored_at) hold.holders.push_back({backlog.group, std::string(topic), backlog.begin, *stored_at});
  }
  deps_.store.SetUnreadHold(std::move(hold));
  scanning_ = false;
  next_ = 0;
  const MonoTime now = deps_.clock.Monotonic();
  next_scan_ = now + (now - scan_begin_) * kUnreadScanPauseFactor;
}

// No offset passes a dead letter, so the start of its queue shows every loss. A purge and a reserve.time are
// how operators dispose of dead letters, and do not count.
void UnreadScanner::CountLostDeadLetters() {
  const uint64_t count = deps_.store.topic_retention().expiry_count() + deps_.store.archive().change_count();
  if (count == expiry_count_ || deps_.store.archive().LacksUnarchivedSegments()) return;
  const auto options = deps_.options.Get();
  // A slave counts nothing, because its master may still have the messages.
  const bool counts = std::exchange(expiry_count_, count).has_value() && KeepsUnread(*options) &&
                      options->broker_role != BrokerRole::kSlave;
  std::map<std::string, int64_t> purged_at = deps_.store.ListTombstones().purged;
  std::map<QueueKey, QueueOffset> before = std::exchange(dead_letter_starts_, {});
  for (const QueueKey& queue : DeadLetterQueues()) {
    const QueueOffset start = dead_letter_starts_[queue] =
        deps_.store.Range(queue).value_or(store::OffsetRange{}).min;
    const TopicRef topic = deps_.topics.Find(queue.topic);
    if (!counts || topic == nullptr || proto::ReserveTimeOf(topic->config) ||
        purged_at[queue.topic] > deps_.store.watermarks().min.value)
      continue;
    deps_.offsets.gaps().Count({std::string(GroupOfRetryOrDlqTopic(queue.topic)), queue},
                               {before[queue], start}, GapLedger::Cause::kRetention);
  }
}

}  // namespace orbitmq::broker
