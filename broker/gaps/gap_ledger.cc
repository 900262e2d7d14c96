// SPDX-License-Identifier: Apache-2.0
#include "broker/gaps/gap_ledger.h"

#include <algorithm>
#include <iterator>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/gap_list.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"

namespace orbitmq::broker {
namespace {

// For how many queues a group's notices wait, such as expired lite topics. Further gaps are only counted.
constexpr size_t kNoticeQueuesMax = 1024;

// The broker's services keep their own progress as offsets, and the tools only look.
bool IsConsumerGroup(std::string_view group) {
  return !IsSystemGroup(group) && group != names::kToolsConsumerGroup;
}

GapLedger::Cause CauseOfGaps(const store::QueueSlice& slice) {
  return slice.skipped.empty() || slice.skipped_deleted ? GapLedger::Cause::kRetention
                                                        : GapLedger::Cause::kCorruption;
}

}  // namespace

int64_t GapLedger::OffsetSet::Add(store::OffsetRange range) {
  int64_t begin = range.min.value;
  int64_t end = range.max.value;
  int64_t known = 0;
  auto next = ranges_.upper_bound(begin);
  if (next != ranges_.begin() && std::prev(next)->second >= begin) --next;
  for (; next != ranges_.end() && next->first <= end; next = ranges_.erase(next)) {
    known += next->second - next->first;
    begin = std::min(begin, next->first);
    end = std::max(end, next->second);
  }
  ranges_.emplace(begin, end);
  return end - begin - known;
}

void GapLedger::Watch(store::QueueReader& queues, std::function<bool()> is_master) {
  queues_ = &queues;
  is_master_ = std::move(is_master);
}

store::OffsetRange GapLedger::RangeOf(const QueueKey& queue) const {
  return queues_ == nullptr ? store::OffsetRange{} : queues_->Range(queue).value_or(store::OffsetRange{});
}

void GapLedger::Count(const Reader& reader, store::OffsetRange gap, Cause cause) {
  if (gap.min >= gap.max || !IsConsumerGroup(reader.group)) return;
  const MutexLock lock(mutex_);
  const int64_t count = entries_[reader.queue][reader.group].settled.Add(gap);
  if (count == 0) return;
  const std::string key = StrCat(ParentOrSelf(reader.queue.topic), '@', reader.group);
  totals_[key] += count;
  recent_[cause][key] += count;
}

void GapLedger::CountPopped(const Reader& reader, store::OffsetRange gap, Cause cause) {
  if (gap.min >= gap.max) return;
  if (!BugInjected(Bug::kOvertakenUncounted)) Count(reader, gap, cause);
  const std::string topic(ParentOrSelf(proto::PoppedTopic(reader.queue.topic, reader.group)));
  const MutexLock lock(mutex_);
  Notices& notices = notices_[{reader.group, topic}];
  if (notices.size() < kNoticeQueuesMax || notices.contains(reader.queue)) notices[reader.queue].Add(gap);
}

std::optional<std::string> GapLedger::CountPull(const Reader& reader, const store::QueueSlice& slice,
                                                QueueOffset from, QueueOffset count_from) {
  std::optional<std::string> listed;
  for (const store::OffsetRange& gap : store::GapsOf(slice, from)) {
    if (!BugInjected(Bug::kOvertakenUncounted))
      Count(reader, {std::max(gap.min, count_from), gap.max}, CauseOfGaps(slice));
    proto::AppendGap(listed, {reader.queue.topic, reader.queue.queue_id, gap.min.value, gap.max - gap.min});
  }
  return listed;
}

void GapLedger::CountPop(const Reader& reader, const store::QueueSlice& slice, QueueOffset from) {
  for (const store::OffsetRange& gap : store::GapsOf(slice, from))
    CountPopped(reader, gap, CauseOfGaps(slice));
}

void GapLedger::OnMoved(std::string_view group, const QueueKey& queue, std::optional<int64_t> from,
                        int64_t to) {
  const QueueOffset start = RangeOf(queue).min;
  if (std::min(from.value_or(to), to) >= start.value || !IsConsumerGroup(group)) return;
  const Reader reader{std::string(group), queue};
  if (from && *from < to) {
    if (is_master_() && !BugInjected(Bug::kOvertakenUncounted))
      Count(reader, {{*from}, std::min(start, QueueOffset{to})}, Cause::kRetention);
    return;
  }
  if (!from && to > 0) return Inherit(reader, to);
  // The group has been past these messages, or it is new and takes 0 for the start of the queue.
  const MutexLock lock(mutex_);
  entries_[queue][reader.group].settled.Add({{to}, {std::min(from.value_or(start.value), start.value)}});
}

void GapLedger::CountAhead(const Reader& reader, int64_t committed) {
  const QueueOffset start = RangeOf(reader.queue).min;
  if (committed >= start.value || !IsConsumerGroup(reader.group)) return;
  if (!is_master_()) return Inherit(reader, committed);
  {
    const MutexLock lock(mutex_);
    committed = std::max(committed, entries_[reader.queue][reader.group].inherited_end);
  }
  Count(reader, {{committed}, start}, Cause::kRetention);
}

void GapLedger::Inherit(const Reader& reader, int64_t committed) {
  const int64_t start = RangeOf(reader.queue).min.value;
  if (committed >= start) return;
  const MutexLock lock(mutex_);
  entries_[reader.queue][reader.group].inherited_end = start;
}

std::optional<std::string> GapLedger::TakeNotices(const std::string& group, const std::string& topic) {
  std::optional<std::string> listed;
  const MutexLock lock(mutex_);
  if (notices_.empty()) return listed;
  const auto taken = notices_.extract({group, topic});
  if (taken.empty()) return listed;
  for (const auto& [queue, offsets] : taken.mapped()) {
    for (const auto& [begin, end] : offsets.ranges())
      proto::AppendGap(listed, {queue.topic, queue.queue_id, begin, end - begin});
  }
  return listed;
}

std::map<GapLedger::Cause, GapLedger::Counts> GapLedger::TakeRecent() {
  const MutexLock lock(mutex_);
  return std::exchange(recent_, {});
}

GapLedger::Counts GapLedger::Totals() const {
  const MutexLock lock(mutex_);
  return totals_;
}

void GapLedger::RemoveTotals(const std::function<bool(const std::string& key)>& is_obsolete) {
  for (const auto& [key, count] : Totals()) {
    if (!is_obsolete(key)) continue;
    const MutexLock lock(mutex_);
    totals_.erase(key);
  }
}

void GapLedger::ForgetTopic(std::string_view topic) {
  const auto first = [](std::string name) { return QueueKey{std::move(name), INT32_MIN}; };
  const MutexLock lock(mutex_);
  entries_.erase(entries_.lower_bound(first(std::string(topic))),
                 entries_.upper_bound({std::string(topic), INT32_MAX}));
  if (IsLightQueue(topic)) return;
  // Names are UTF-8, in which no byte is 0xff.
  entries_.erase(entries_.lower_bound(first(LiteQueueName(topic, ""))),
                 entries_.lower_bound(first(LiteQueueName(topic, "\xff"))));
  std::erase_if(notices_, [topic](const auto& notices) { return notices.first.second == topic; });
}

void GapLedger::ForgetGroup(std::string_view group) {
  const MutexLock lock(mutex_);
  for (auto& [queue, groups] : entries_) groups.erase(std::string(group));
  std::erase_if(entries_, [](const auto& entry) { return entry.second.empty(); });
  std::erase_if(notices_, [group](const auto& notices) { return notices.first.first == group; });
}

void GapLedger::Prune(const std::function<bool(const Reader&)>& exists) {
  std::vector<std::pair<Reader, int64_t>> ends;
  {
    const MutexLock lock(mutex_);
    for (const auto& [queue, groups] : entries_) {
      for (const auto& [group, entry] : groups) {
        const auto& ranges = entry.settled.ranges();
        ends.emplace_back(Reader{group, queue},
                          std::max(entry.inherited_end, ranges.empty() ? 0 : ranges.rbegin()->second));
      }
    }
  }
  for (const auto& [reader, end] : ends) {
    if (exists(reader) && end <= RangeOf(reader.queue).max.value) continue;
    const MutexLock lock(mutex_);
    const auto groups = entries_.find(reader.queue);
    if (groups == entries_.end()) continue;
    groups->second.erase(reader.group);
    if (groups->second.empty()) entries_.erase(groups);
  }
}

}  // namespace orbitmq::broker
