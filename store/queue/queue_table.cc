// SPDX-License-Identifier: Apache-2.0
#include "store/queue/queue_table.h"

#include <algorithm>
#include <bit>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "store/api/store_files.h"
#include "store/queue/unit_checker.h"

namespace orbitmq::store {
namespace {

constexpr size_t kOpenQueueFilesMax = 256;
constexpr size_t kFileNameBytesMax = 255;

constexpr auto BelowId = [](const std::shared_ptr<ConsumeQueue>& queue, QueueId id) {
  return queue->id() < id;
};

// Topic names come from peers and from untrusted files, and must not escape the store's directory.
bool IsDirectoryName(std::string_view topic) {
  return !topic.empty() && topic.size() <= kFileNameBytesMax && topic != "." && topic != ".." &&
         topic.find('/') == std::string_view::npos && topic.find('\0') == std::string_view::npos;
}

// A span is at least as long as the part of the log that is read from memory.
int SpanBitsOf(const StoreOptions& options) {
  return std::countr_zero(std::bit_ceil(static_cast<uint64_t>(options.reference_bytes)));
}

}  // namespace

QueueTable::QueueTable(FileSystem& files, Logger& log, const CommitLog& commit_log,
                       const StoreOptions& options)
    : cache_(files, kOpenQueueFilesMax),
      ordinary_files_{cache_,
                      log,
                      RecordLocator(commit_log),
                      PathOf(options.root, StoreFile::kConsumeQueues),
                      options.queue_file_units,
                      SpanBitsOf(options)},
      batch_files_{cache_,
                   log,
                   RecordLocator(commit_log),
                   PathOf(options.root, StoreFile::kBatchConsumeQueues),
                   options.batch_queue_file_units,
                   SpanBitsOf(options),
                   kBatchUnitBytes},
      has_batch_queues_(files.Exists(batch_files_.root)),
      is_batch_topic_(options.is_batch_topic) {}

std::shared_ptr<ConsumeQueue> QueueTable::Find(std::string_view topic, QueueId id) const {
  if (id == 0 && IsLiteQueue(topic)) {
    const MutexLock lock(lite_mutex_);
    const auto found = lite_queues_.find(topic);
    return found == lite_queues_.end() ? nullptr : *found;
  }
  const Shard& shard = ShardOf(topic);
  const MutexLock lock(shard.mutex);
  const auto it = shard.topics.find(topic);
  if (it == shard.topics.end()) return nullptr;
  const auto& queues = it->second.queues;
  // Queue n is nearly always at index n.
  if (id >= 0 && static_cast<size_t>(id) < queues.size()) {
    const auto& likely = queues[static_cast<size_t>(id)];
    if (likely->id() == id) return likely;
  }
  const auto at = std::lower_bound(queues.begin(), queues.end(), id, BelowId);
  return at == queues.end() || (*at)->id() != id ? nullptr : *at;
}

std::vector<std::shared_ptr<ConsumeQueue>> QueueTable::All() const {
  auto all = LiteQueues(kLiteQueuePrefix);
  const auto lite_count = std::ssize(all);
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [name, topic] : shard.topics)
      all.insert(all.end(), topic.queues.begin(), topic.queues.end());
  }
  std::stable_sort(all.begin() + lite_count, all.end(), ByTopic());
  std::inplace_merge(all.begin(), all.begin() + lite_count, all.end(), ByTopic());
  return all;
}

std::vector<std::shared_ptr<ConsumeQueue>> QueueTable::LiteQueues(std::string_view prefix,
                                                                  std::string_view after,
                                                                  size_t count) const {
  constexpr size_t kQueuesPerLock = 256;
  std::vector<std::shared_ptr<ConsumeQueue>> found;
  for (after = std::max(after, prefix);; after = found.back()->topic()) {
    const MutexLock lock(lite_mutex_);
    auto next = lite_queues_.upper_bound(after);
    for (size_t i = 0; i < kQueuesPerLock; ++i, ++next) {
      if (found.size() == count || next == lite_queues_.end() || !(*next)->topic().starts_with(prefix))
        return found;
      found.push_back(*next);
    }
  }
}

std::vector<std::shared_ptr<ConsumeQueue>> QueueTable::QueuesOf(std::string_view topic) const {
  if (auto lite = IsLiteQueue(topic) ? Find(topic, 0) : nullptr) return {std::move(lite)};
  const Shard& shard = ShardOf(topic);
  const MutexLock lock(shard.mutex);
  const auto it = shard.topics.find(topic);
  return it == shard.topics.end() ? std::vector<std::shared_ptr<ConsumeQueue>>() : it->second.queues;
}

std::vector<std::shared_ptr<const std::string>> QueueTable::Topics() const {
  std::vector<std::shared_ptr<const std::string>> names;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    for (const auto& [name, topic] : shard.topics) names.push_back(topic.name);
  }
  return names;
}

size_t QueueTable::TopicCount() const {
  size_t count = 0;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    count += shard.topics.size();
  }
  const MutexLock lock(lite_mutex_);
  return count + lite_queues_.size();
}

QueueFiles& QueueTable::FilesOf(std::string_view topic, QueueId id) {
  return has_batch_queues_ && cache_.files().Exists(StrCat(batch_files_.root, "/", topic, "/", id))
             ? batch_files_
             : ordinary_files_;
}

// An existing directory, such as one left by a crash, determines the kind, so that no queue ever has two.
std::shared_ptr<ConsumeQueue> QueueTable::CreateFor(Record first, std::string_view topic, QueueId id) {
  if (id == 0 && IsLiteQueue(topic)) {
    auto queue = GetOrCreate(ordinary_files_, topic, id);
    DiscardFiles(*queue);  // Those of a predecessor.
    return queue;
  }
  const bool batch = first == Record::kInnerBatch || (is_batch_topic_ && is_batch_topic_(topic));
  if (!batch || cache_.files().Exists(StrCat(ordinary_files_.root, "/", topic, "/", id)))
    return GetOrCreate(topic, id);
  has_batch_queues_ = true;
  return GetOrCreate(batch_files_, topic, id);
}

// No other queue shares the name, so one allocation holds both.
std::shared_ptr<ConsumeQueue> QueueTable::NewLiteQueue(std::string_view name) {
  struct Named {
    Named(QueueFiles& files, std::string_view text, uint32_t number)
        : topic(text), queue(files, {std::shared_ptr<void>(), &topic}, 0, number) {}
    const std::string topic;
    ConsumeQueue queue;
  };
  const auto named =
      std::make_shared<Named>(ordinary_files_, name, next_number_.fetch_add(1, std::memory_order_relaxed));
  return {named, &named->queue};
}

std::shared_ptr<ConsumeQueue> QueueTable::GetOrCreate(QueueFiles& kind, std::string_view topic, QueueId id) {
  if (id == 0 && IsLiteQueue(topic)) {
    const MutexLock lock(lite_mutex_);
    // A checkpoint lists the queues in order, so the hint is right during recovery.
    return *lite_queues_.insert(lite_queues_.end(), NewLiteQueue(topic));
  }
  Shard& shard = ShardOf(topic);
  const MutexLock lock(shard.mutex);
  auto it = shard.topics.find(topic);
  if (it == shard.topics.end()) {
    auto name = std::make_shared<const std::string>(topic);
    const std::string_view key = *name;
    it = shard.topics.emplace(key, Topic{std::move(name), {}}).first;
  }
  auto& queues = it->second.queues;
  const auto at = std::lower_bound(queues.begin(), queues.end(), id, BelowId);
  if (at != queues.end() && (*at)->id() == id) return *at;
  const uint32_t number = next_number_.fetch_add(1, std::memory_order_relaxed);
  return *queues.insert(at, std::make_shared<ConsumeQueue>(kind, it->second.name, id, number));
}

ConsumeQueue::PutOutcome QueueTable::Put(std::string_view topic, QueueId id, BatchUnit record, Record kind,
                                         std::span<const int64_t> tags_codes) {
  QueueUnit& unit = record.unit;
  std::shared_ptr<ConsumeQueue>& queue =
      recent_queues_[(static_cast<size_t>(id) + topic.size()) % recent_queues_.size()];
  if (queue == nullptr || queue->id() != id || queue->topic() != topic) queue = Find(topic, id);
  if (queue == nullptr) {
    if (!IsDirectoryName(topic) || id < 0) {
      ordinary_files_.log.Error(
          "record has an invalid topic or queue id",
          {{"topic", Printable(topic)}, {"queue_id", id}, {"log_offset", unit.log_offset.value}});
      return ConsumeQueue::PutOutcome::kRejected;
    }
    queue = CreateFor(kind, topic, id);
  }
  if (kind == Record::kInnerBatch && !queue->batched()) unit.tags_code = kTagsInRecord;
  const ConsumeQueue::PutResult result = queue->Put(record, tags_codes);
  if (result.outcome == ConsumeQueue::PutOutcome::kRejected) {
    ordinary_files_.log.Error(
        "record's queue offset is inconsistent with its queue; consumers will not see it",
        {{"topic", Printable(topic)},
         {"queue_id", id},
         {"queue_offset", record.first.value},
         {"queue_max", queue->range().max.value},
         {"log_offset", unit.log_offset.value}});
  }
  if (result.reached_write_threshold) ++large_tails_;
  if (result.bounds_became_dirty) TrackChange(queue);
  if (result.became_dirty) dirty_.push_back(queue);
  return result.outcome;
}

void QueueTable::Reserve(std::string_view light_queue) {
  if (Find(light_queue, 0) == nullptr) TrackChange(GetOrCreate(ordinary_files_, light_queue, 0));
}

// Adds a last unit that points below the log, as in any queue whose messages have expired, so that recovery
// and Apache's broker can find the queue's end in its files.
void QueueTable::AddExpiredQueue(std::string_view topic, QueueId id, QueueOffset end, LogOffset log_min) {
  const auto queue = Find(topic, id);
  if (end <= (queue == nullptr ? QueueOffset{0} : queue->range().max)) return;
  const LogOffset last = queue == nullptr ? LogOffset{0} : queue->bounds().end_log_offset;
  if (last >= log_min) return;
  const BatchUnit expired{.unit = {.log_offset = last, .record_bytes = 1, .tags_code = 0}, .first = end - 1};
  if (Put(topic, id, expired, Record::kSingle) == ConsumeQueue::PutOutcome::kStored)
    AdvanceMin(Find(topic, id), log_min);
}

void QueueTable::TrackChange(const std::shared_ptr<ConsumeQueue>& queue) {
  const MutexLock lock(changes_mutex_);
  changed_.push_back(queue);
}

Status QueueTable::Truncate(const std::shared_ptr<ConsumeQueue>& queue, LogOffset log_end,
                            UnsyncedFiles& unsynced) {
  if (queue->bounds().end_log_offset <= log_end) return {};
  if (Status s = queue->TruncateAbove(log_end, ConsumeQueue::EndFillers::kDrop); !s.ok()) return s;
  if (Status s = UnitChecker(*queue).CheckBatchEnd(); !s.ok()) return s;
  TrackChange(queue);
  return queue->ClearUnitsPastEnd(unsynced);
}

void QueueTable::AdvanceMin(const std::shared_ptr<ConsumeQueue>& queue, LogOffset log_min) {
  const QueueOffset before = queue->range().min;
  if (queue->AdvanceMin(log_min)) TrackChange(queue);
  if (queue->range().min != before) trim_count_.fetch_add(1);
}

void QueueTable::AdvanceMinOfTopic(std::string_view topic, LogOffset log_min) {
  for (const auto& queue : QueuesOf(topic)) AdvanceMin(queue, log_min);
}

void QueueTable::Purge(std::string_view topic, LogOffset below) {
  AdvanceMinOfTopic(topic, below);
  for (const auto& queue : LiteQueues(LiteQueueName(topic, ""))) AdvanceMin(queue, below);
}

QueueTable::Changes QueueTable::TakeChanges() {
  std::vector<std::shared_ptr<ConsumeQueue>> changed;
  Changes changes;
  {
    const MutexLock lock(changes_mutex_);
    changed.swap(changed_);
    changes.removed_topics.swap(removed_topics_);
  }
  changes.queues.reserve(changed.size());
  for (const auto& queue : changed) {
    if (auto bounds = queue->TakeDirtyBounds()) changes.queues.push_back(*std::move(bounds));
  }
  return changes;
}

Result<bool> QueueTable::WriteOutTails(size_t count, UnsyncedFiles& unsynced) {
  for (; count > 0 && !dirty_.empty(); --count) {
    if (Status s = dirty_.front()->WriteOut(unsynced); !s.ok()) return s.Annotate("write a consume queue");
    dirty_.pop_front();
  }
  if (dirty_.empty()) large_tails_ = 0;
  return dirty_.empty();
}

bool QueueTable::Has(std::string_view topic) const { return !QueuesOf(topic).empty(); }

bool QueueTable::ExtractLiteQueue(const std::shared_ptr<ConsumeQueue>& queue, LogOffset below) {
  if (queue->end_log_offset() > below) return false;
  recent_queues_[queue->topic().size() % recent_queues_.size()] = nullptr;
  {
    const MutexLock lock(lite_mutex_);
    lite_queues_.erase(queue);
  }
  queue->MarkRemoved();
  const MutexLock lock(changes_mutex_);
  removed_topics_.push_back(queue->topic());
  return true;
}

void QueueTable::Forget(const std::string& name, LogOffset below) {
  const auto queue = IsLiteQueue(name) ? Find(name, 0) : nullptr;
  if (queue != nullptr && ExtractLiteQueue(queue, below)) DiscardFiles(*queue);
}

void QueueTable::DiscardFiles(ConsumeQueue& queue) {
  if (!cache_.files().Exists(StrCat(root(), "/", queue.topic()))) return;
  if (Status s = queue.DiscardFiles(); !s.ok()) {
    ordinary_files_.log.Warn("cannot delete the files of a removed lite queue", {{"status", s.ToString()}});
    queue.MarkHasStaleUnits();
  }
}

void QueueTable::DiscardNextFiles(size_t count) {
  for (; count > 0 && !to_discard_.empty(); --count, to_discard_.pop_front()) {
    if (!Has(to_discard_.front()->topic())) DiscardFiles(*to_discard_.front());
  }
}

Status QueueTable::FindFilesToDiscard() {
  if (!cache_.files().Exists(root())) return {};
  const auto listed = cache_.files().List(root());
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    if (IsLiteQueue(entry.name) && !Has(entry.name)) to_discard_.push_back(NewLiteQueue(entry.name));
  }
  return {};
}

QueueTable::Extracted QueueTable::Extract(const std::string& topic, LogOffset below) {
  recent_queues_ = {};
  Extracted extracted;
  Shard& shard = ShardOf(topic);
  const MutexLock lock(shard.mutex);
  const auto it = shard.topics.find(topic);
  if (it == shard.topics.end()) return extracted;
  auto& queues = it->second.queues;
  const auto kept = std::stable_partition(queues.begin(), queues.end(), [below](const auto& queue) {
    return queue->bounds().end_log_offset > below;
  });
  extracted.removed.assign(std::make_move_iterator(kept), std::make_move_iterator(queues.end()));
  queues.erase(kept, queues.end());
  extracted.remaining = queues;
  if (queues.empty()) {
    // The key is a view of the topic's name, which must outlive the erase.
    const Topic last = std::move(it->second);
    shard.topics.erase(it);
  }
  return extracted;
}

Status QueueTable::Remove(const std::string& topic, LogOffset below) {
  for (auto& queue : LiteQueues(LiteQueueName(topic, ""))) {
    if (ExtractLiteQueue(queue, below)) to_discard_.push_back(std::move(queue));
  }
  if (const auto lite = IsLiteQueue(topic) ? Find(topic, 0) : nullptr) ExtractLiteQueue(lite, below);
  auto [removed, left] = Extract(topic, below);
  if (!removed.empty()) {
    const MutexLock lock(changes_mutex_);
    removed_topics_.push_back(topic);
    // Replaying a checkpoint removes the entire topic first, so the remaining queues must be saved again.
    changed_.insert(changed_.end(), left.begin(), left.end());
  }
  if (Status s = RemoveFiles(ordinary_files_, topic, removed); !s.ok()) return s;
  return has_batch_queues_ ? RemoveFiles(batch_files_, topic, std::move(removed)) : Status();
}

Status QueueTable::RemoveFiles(QueueFiles& kind, const std::string& topic,
                               std::vector<std::shared_ptr<ConsumeQueue>> removed) {
  FileSystem& files = cache_.files();
  const std::string directory = StrCat(kind.root, "/", topic);
  if (!IsDirectoryName(topic) || !files.Exists(directory)) {
    for (const auto& queue : removed) queue->MarkRemoved();
    return {};
  }
  auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    const auto id = ParseInt<QueueId>(entry.name);
    if (!entry.is_directory || !id || *id < 0 || Find(topic, *id) != nullptr) continue;
    const auto known =
        std::any_of(removed.begin(), removed.end(), [&id](const auto& queue) { return queue->id() == *id; });
    if (known) continue;
    // Left by an interrupted deletion, or created by another process.
    removed.push_back(std::make_shared<ConsumeQueue>(kind, std::make_shared<const std::string>(topic), *id,
                                                     next_number_.fetch_add(1, std::memory_order_relaxed)));
  }
  for (const auto& queue : removed) {
    if (Status s = queue->RemoveFiles(); !s.ok()) return s;
  }
  // An empty directory that reappeared after a power loss would determine the kind of a new queue.
  if (Status s = has_batch_queues_ ? files.SyncDirectory(directory) : Status(); !s.ok()) return s;
  (void)files.Remove(directory);
  return {};
}

void QueueTable::ScheduleStaleUnitClearing() {
  queues_to_clear_ = All();
  for (const auto& queue : queues_to_clear_) queue->MarkHasStaleUnits();
  stale_units_cleared_.store(queues_to_clear_.empty(), std::memory_order_release);
}

Status QueueTable::ClearStaleUnitsOfNextQueues(size_t count, UnsyncedFiles& unsynced) {
  for (; count > 0 && !queues_to_clear_.empty(); --count) {
    if (Status s = queues_to_clear_.back()->ClearStaleUnits(unsynced); !s.ok())
      return s.Annotate("clear a consume queue");
    queues_to_clear_.pop_back();
  }
  if (queues_to_clear_.empty()) {
    std::vector<std::shared_ptr<ConsumeQueue>>().swap(queues_to_clear_);
    stale_units_cleared_.store(true, std::memory_order_release);
  }
  return {};
}

Status QueueTable::LoadFromFiles(LogOffset synced_below) {
  if (Status s = has_batch_queues_ ? Load(batch_files_, synced_below) : Status(); !s.ok()) return s;
  return Load(ordinary_files_, synced_below);
}

Status QueueTable::Load(QueueFiles& kind, LogOffset synced_below) {
  FileSystem& files = cache_.files();
  if (!files.Exists(kind.root)) return {};
  auto topics = files.List(kind.root);
  if (!topics.ok()) return topics.status();
  for (const DirEntry& topic : *topics) {
    if (!topic.is_directory) continue;
    auto ids = files.List(StrCat(kind.root, "/", topic.name));
    if (!ids.ok()) return ids.status();
    for (const DirEntry& id : *ids) {
      const auto number = ParseInt<QueueId>(id.name);
      if (!id.is_directory || !number || *number < 0) continue;
      if (Status s = GetOrCreate(kind, topic.name, *number)->Load(synced_below); !s.ok()) return s;
    }
  }
  return {};
}

}  // namespace orbitmq::store
