// SPDX-License-Identifier: Apache-2.0
#include "store/archive/catalog_log.h"

#include <algorithm>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "store/api/topic_command.h"
#include "store/queue/light_queues.h"
#include "store/queue/unit_checker.h"

namespace orbitmq::store {
namespace {

// A catalog forgets its oldest deletions beyond these bounds, because it must fit into a record.
constexpr int64_t kCatalogDeletionsMax = 16384;
constexpr int64_t kSegmentBytesPerDeletion = 2048;

}  // namespace

QueueKey CatalogQueue() { return {std::string(names::kMetadataTopic), kArchiveCatalogQueue}; }

bool IsArchivedTopic(std::string_view topic) {
  // The record of a discard must last as long as its dead letter.
  return (!IsSystemTopic(topic) && !IsLightQueue(topic)) || topic == names::kDiscardsTopic;
}

Status CatalogLog::Load() {
  const auto unreadable = [](const Status& why) {
    return Status(why.code(), StrCat("cannot read the catalog of tiered storage in the log: ", why.text(),
                                     "; replace this replica, or run mqstore repair"));
  };
  const auto queue = deps_.queues.Find(names::kMetadataTopic, kArchiveCatalogQueue);
  const OffsetRange range = queue == nullptr ? OffsetRange{} : queue->range();
  for (QueueOffset at = range.max - 1; at >= range.min; at -= 1) {
    const auto units = queue->Read(at, 1);
    if (units.empty() || units[0].record_bytes < 0)
      return unreadable({StatusCode::kIoError, "its consume queue is unreadable"});
    if (IsFiller(units[0])) continue;
    if (UnitChecker(*queue).IsBelow(at, deps_.commit_log.min())) break;
    const auto bytes = deps_.commit_log.Read(units[0].log_offset, static_cast<size_t>(units[0].record_bytes));
    const auto record = bytes.ok() ? DecodeMessage(bytes->view(), BodyCheck::kTrust) : bytes.status();
    if (!record.ok()) return unreadable(record.status());
    if (FirstOffsetIn(*record, queue->topic(), queue->id()) != at)
      return unreadable({StatusCode::kCorrupt, "its consume queue does not match the log"});
    if (!WrittenByBroker(*record)) continue;
    auto catalog = Catalog::Decode(record->body);
    if (!catalog.ok()) return unreadable(catalog.status());
    Publish(*std::move(catalog), record->log_offset);
    return {};
  }
  if (exists()) Publish({}, {});
  return {};
}

Status CatalogLog::Reload() {
  {
    const MutexLock lock(mutex_);
    const LogOffset end = deps_.commit_log.appended();
    std::erase_if(bounds_, [end](const Bounds& bounds) { return bounds.record >= end; });
    std::erase_if(floors_, [end](const auto& floor) { return floor.second.at > end; });
  }
  Status loaded = Load();
  generation_.fetch_add(1);
  return loaded;
}

void CatalogLog::Publish(Catalog catalog, LogOffset record) {
  (void)Durable();
  auto next = std::make_shared<const Catalog>(std::move(catalog));
  const MutexLock lock(mutex_);
  bounds_.push_back(next->exists() ? Bounds{record, next->end, next->as_of} : Bounds{record});
  // This catalog is newer than every floor that could have been set in a deleted segment.
  const LogOffset log_min = deps_.commit_log.min();
  std::erase_if(floors_, [&](const auto& floor) { return floor.second.at + next->segment_bytes < log_min; });
  newest_.swap(next);
  if (next->exists() && next->directory != newest_->directory) generation_.fetch_add(1);
  exists_.store(newest_->exists());
  any_in_light_queues_.store(std::ranges::any_of(newest_->queues, &ArchivedQueue::in_light_queues));
  change_count_.fetch_add(1);
}

void CatalogLog::Hide(const std::string& topic, LogOffset floor) {
  if (!exists()) return;
  Floor hidden{floor};
  for (const auto& queue : deps_.queues.QueuesOf(topic)) hidden.mins[queue->id()] = queue->range().min;
  // The local queues then begin above the floor. The master's next catalog has the right offsets.
  if (floor < deps_.commit_log.min()) return;
  const MutexLock lock(mutex_);
  floors_[topic] = std::move(hidden);
}

std::shared_ptr<const Catalog> CatalogLog::newest() const {
  const MutexLock lock(mutex_);
  return newest_;
}

std::optional<ArchivedQueue> CatalogLog::Find(const QueueKey& key) const {
  if (!exists()) return std::nullopt;
  const auto catalog = newest();
  const ArchivedQueue* queue = catalog->Find(key);
  return queue == nullptr ? std::nullopt : WithoutHidden(*queue);
}

std::optional<ArchivedQueue> CatalogLog::WithoutHidden(ArchivedQueue queue) const {
  if (deps_.emptied_at(queue.key.topic) > queue.last && !BugInjected(Bug::kArchiveIgnoresDeletion))
    return std::nullopt;
  const MutexLock lock(mutex_);
  // A floor at or below the queue's first record may be that of a predecessor.
  if (const auto floor = floors_.find(queue.key.topic);
      floor != floors_.end() && floor->second.at.value > queue.id) {
    const auto min = floor->second.mins.find(queue.key.queue_id);
    if (min != floor->second.mins.end()) queue.min = std::max(queue.min, min->second);
  }
  return queue.min < queue.end ? std::optional(std::move(queue)) : std::nullopt;
}

bool CatalogLog::InLightQueues(std::string_view topic) const {
  const auto catalog = newest();
  const auto topic_of = [](const ArchivedQueue& queue) { return std::string_view(queue.key.topic); };
  const auto end = catalog->queues.end();
  for (auto queue = std::ranges::lower_bound(catalog->queues, topic, {}, topic_of);
       queue != end && queue->key.topic == topic; ++queue) {
    if (queue->in_light_queues) return true;
  }
  return false;
}

bool CatalogLog::DeletedSince(std::string_view topic, LogOffset record) const {
  if (!exists()) return false;
  const auto catalog = newest();
  const auto found = std::ranges::lower_bound(catalog->deletions, topic, {}, &ArchivedDeletion::topic);
  return found != catalog->deletions.end() && found->topic == topic && record < found->at;
}

std::vector<ArchivedDeletion> CatalogLog::DeletionsFor(const Catalog& next) const {
  LogOffset dead_letters_from = next.end;  // Later uploads may add some.
  for (const ArchivedQueue& queue : next.queues) {
    if (IsDlqTopic(queue.key.topic)) dead_letters_from = std::min(dead_letters_from, queue.since);
  }
  std::map<std::string, LogOffset> last;
  for (const auto& [topic, at] : next.deletions) last[topic] = at;
  const DeletedTopics local = deps_.deleted_topics();
  for (const std::string& topic : local.Topics())
    last[topic] = std::max(last[topic], local.TombstoneOffset(topic));
  std::vector<ArchivedDeletion> kept;
  for (const auto& [topic, at] : last) {
    // Light queues are deleted in large numbers, and a dead letter names the topic of its record.
    if (at > dead_letters_from && !IsLightQueue(topic)) kept.push_back({topic, at});
  }
  const int64_t count_max = std::min(kCatalogDeletionsMax, next.segment_bytes / kSegmentBytesPerDeletion);
  if (std::ssize(kept) > count_max) {
    std::ranges::sort(kept, std::greater(), &ArchivedDeletion::at);
    kept.resize(static_cast<size_t>(count_max));
    std::ranges::sort(kept, {}, &ArchivedDeletion::topic);
  }
  return kept;
}

CatalogLog::Bounds CatalogLog::Durable() {
  const MutexLock lock(mutex_);
  const LogOffset durable = std::min(deps_.commit_log.flushed(), deps_.commit_log.confirmed());
  while (bounds_.size() > 1 && bounds_[1].record < durable) bounds_.pop_front();
  if (bounds_.empty()) return {};
  return bounds_[0].record < durable ? bounds_[0] : Bounds{.keep_from = bounds_[0].keep_from};
}

}  // namespace orbitmq::store
