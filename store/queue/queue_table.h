// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/base/mutex.h"
#include "store/queue/clock_setbacks.h"
#include "store/queue/consume_queue.h"

namespace orbitmq::store {

// All ConsumeQueues of a store, found by topic and queue id.
//
// Threads: the const methods from any thread; AdvanceMin on the disk or the dispatch executor; the
// rest on the dispatch executor (recovery before that). Topics are sharded, with a lock per shard, so that
// readers of different topics rarely contend. Lite queues are in one sorted set instead, which needs less
// memory and can be visited in pages, by parent.
class QueueTable final {
 public:
  QueueTable(FileSystem& files, Logger& log, const CommitLog& commit_log, const StoreOptions& options);

  std::shared_ptr<ConsumeQueue> Find(std::string_view topic, QueueId id) const;
  // Sorted by key.
  std::vector<std::shared_ptr<ConsumeQueue>> All() const;
  // The queues of one topic, sorted by id.
  std::vector<std::shared_ptr<ConsumeQueue>> QueuesOf(std::string_view topic) const;
  // The unordered names of all topics that have queues, except lite queues.
  std::vector<std::shared_ptr<const std::string>> Topics() const;
  size_t TopicCount() const;  // Includes lite queues.
  // The first `count` lite queues whose names start with `prefix` and sort after `after`, in order.
  std::vector<std::shared_ptr<ConsumeQueue>> LiteQueues(std::string_view prefix, std::string_view after = {},
                                                        size_t count = SIZE_MAX) const;

  // Creates the queue if it is missing. kRejected if the topic is not a valid directory name.
  enum class Record : uint8_t { kSingle, kInnerBatch };
  ConsumeQueue::PutOutcome Put(std::string_view topic, QueueId id, BatchUnit record, Record kind,
                               std::span<const int64_t> tags_codes = {});

  // Creates an empty light queue if it is missing. It has no files; only the checkpoint lists it.
  void Reserve(std::string_view light_queue);

  // Creates an empty queue whose next offset is `end`, or advances one that has no records from `log_min` on.
  // `log_min` must be positive.
  void AddExpiredQueue(std::string_view topic, QueueId id, QueueOffset end, LogOffset log_min);

  // Writes the tails of up to `count` queues to their files. Returns true if none remain.
  Result<bool> WriteOutTails(size_t count, UnsyncedFiles& unsynced);
  // Whether any queue's tail is large enough to be written without waiting for the timer.
  bool wants_write_out() const { return large_tails_ > 0; }
  size_t dirty_count() const { return dirty_.size(); }

  // Drops the units of records at or above `log_end`, in memory and in the files.
  Status Truncate(const std::shared_ptr<ConsumeQueue>& queue, LogOffset log_end, UnsyncedFiles& unsynced);
  void AdvanceMin(const std::shared_ptr<ConsumeQueue>& queue, LogOffset log_min);
  void AdvanceMinOfTopic(std::string_view topic, LogOffset log_min);
  // Increases after the start of a queue has moved.
  uint64_t trim_count() const { return trim_count_.load(); }
  // Like AdvanceMinOfTopic, but includes the topic's lite queues.
  void Purge(std::string_view topic, LogOffset below);
  bool Has(std::string_view topic) const;
  // Removes the topic's queues that end at or below `below` and durably deletes their files, including files
  // of queues that are not in the table. Some files may remain after an error; the call may be retried.
  // It also removes the topic's lite queues, but leaves their files to DiscardNextFiles.
  Status Remove(const std::string& topic, LogOffset below = {INT64_MAX});
  // Removes a lite queue and its files if it ends at or below `below`.
  void Forget(const std::string& name, LogOffset below);
  bool has_files_to_discard() const { return !to_discard_.empty(); }
  void DiscardNextFiles(size_t count);

  // The changes since the last call, for an incremental checkpoint: topic removals first, then new queue
  // bounds. If they are not saved, the next checkpoint must contain All().
  struct Changes {
    std::vector<std::string> removed_topics;
    std::vector<QueueBounds> queues;
  };
  Changes TakeChanges();

  // --- recovery
  // Loads every queue that has a directory. Units of records below `synced_below` are known to be on the
  // disk.
  Status LoadFromFiles(LogOffset synced_below);
  // Finds the directories that an earlier process had left to DiscardNextFiles.
  Status FindFilesToDiscard();
  // Creates a batch queue if its directory exists under batchconsumequeue, otherwise an ordinary queue.
  std::shared_ptr<ConsumeQueue> GetOrCreate(std::string_view topic, QueueId id) {
    return GetOrCreate(FilesOf(topic, id), topic, id);
  }
  QueueFiles& FilesOf(std::string_view topic, QueueId id);
  const std::string& root() const { return ordinary_files_.root; }
  ClockSetbacks& clock_setbacks() { return clock_setbacks_; }

  // After a crash, any queue may have stale units of lost records past its end. Checking 80,000 files would
  // delay startup, so ClearStaleUnitsOfNextQueues clears a few queues at a time in the background, and a
  // queue is always cleared before new units are written to its files.
  void ScheduleStaleUnitClearing();
  // The store cannot close cleanly until this is true. Threads: any.
  bool stale_units_cleared() const { return stale_units_cleared_.load(std::memory_order_acquire); }
  Status ClearStaleUnitsOfNextQueues(size_t count, UnsyncedFiles& unsynced);

 private:
  static constexpr size_t kShards = 64;
  struct Topic {
    std::shared_ptr<const std::string> name;
    std::vector<std::shared_ptr<ConsumeQueue>> queues;  // Sorted by id.
  };
  struct Shard {
    mutable Mutex mutex;
    // The keys are views of Topic::name.
    std::unordered_map<std::string_view, Topic> topics ORBITMQ_GUARDED_BY(mutex);
  };
  Shard& ShardOf(std::string_view topic) { return shards_[std::hash<std::string_view>()(topic) % kShards]; }
  const Shard& ShardOf(std::string_view topic) const {
    return shards_[std::hash<std::string_view>()(topic) % kShards];
  }
  struct ByTopic {
    using is_transparent = void;
    static std::string_view Of(std::string_view topic) { return topic; }
    static std::string_view Of(const std::shared_ptr<ConsumeQueue>& queue) { return queue->topic(); }
    bool operator()(const auto& a, const auto& b) const { return Of(a) < Of(b); }
  };
  std::shared_ptr<ConsumeQueue> NewLiteQueue(std::string_view name);
  // Returns false, and does nothing, if the queue ends above `below`.
  bool ExtractLiteQueue(const std::shared_ptr<ConsumeQueue>& queue, LogOffset below);
  void DiscardFiles(ConsumeQueue& queue);
  struct Extracted {
    std::vector<std::shared_ptr<ConsumeQueue>> removed;
    std::vector<std::shared_ptr<ConsumeQueue>> remaining;
  };
  Extracted Extract(const std::string& topic, LogOffset below);
  std::shared_ptr<ConsumeQueue> GetOrCreate(QueueFiles& kind, std::string_view topic, QueueId id);
  std::shared_ptr<ConsumeQueue> CreateFor(Record first, std::string_view topic, QueueId id);
  Status Load(QueueFiles& kind, LogOffset synced_below);
  Status RemoveFiles(QueueFiles& kind, const std::string& topic,
                     std::vector<std::shared_ptr<ConsumeQueue>> removed);
  void TrackChange(const std::shared_ptr<ConsumeQueue>& queue);

  FileCache cache_;
  QueueFiles ordinary_files_;
  QueueFiles batch_files_;
  bool has_batch_queues_;  // Lets stores without batch queues skip the directory lookups.
  const std::function<bool(std::string_view)> is_batch_topic_;
  std::array<Shard, kShards> shards_;
  mutable Mutex lite_mutex_;
  std::set<std::shared_ptr<ConsumeQueue>, ByTopic> lite_queues_ ORBITMQ_GUARDED_BY(lite_mutex_);
  std::deque<std::shared_ptr<ConsumeQueue>> to_discard_;
  // Recently used queues, so that Put usually needs no lock. None of them has been removed.
  std::array<std::shared_ptr<ConsumeQueue>, 32> recent_queues_;
  std::atomic<uint32_t> next_number_{0};
  std::atomic<uint64_t> trim_count_{0};

  Mutex changes_mutex_;
  std::vector<std::shared_ptr<ConsumeQueue>> changed_ ORBITMQ_GUARDED_BY(changes_mutex_);
  std::vector<std::string> removed_topics_ ORBITMQ_GUARDED_BY(changes_mutex_);

  // Queues with a tail, oldest first. Dispatch executor.
  std::deque<std::shared_ptr<ConsumeQueue>> dirty_;
  size_t large_tails_ = 0;
  std::vector<std::shared_ptr<ConsumeQueue>> queues_to_clear_;
  std::atomic<bool> stale_units_cleared_{true};
  ClockSetbacks clock_setbacks_;
};

}  // namespace orbitmq::store
