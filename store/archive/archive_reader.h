// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/archive/catalog_log.h"
#include "store/archive/manifest_index.h"

namespace orbitmq::store {

// Serves archived messages from a cache of blocks, which background jobs fill. A sequential reader's
// downloads double in size, and stay one ahead of it.
//
// Threads: any, without blocking. The jobs run on `executor`.
// Invariants:
//   1. A job outlives the request that started it.
//   2. Topics take turns, and one topic occupies at most half of the running jobs.
//   3. A reader skips offsets only if intact manifests show that they were never uploaded.
class ArchiveReader final {
 public:
  struct Dependencies {
    Env& env;
    Executor& executor;
    const CatalogLog& catalogs;
    ArchiveBucket& bucket;
    const ArchiveOptions& options;
  };
  explicit ArchiveReader(Dependencies deps);

  struct Block {
    QueueOffset from;   // The offsets from here to `first` are a gap.
    QueueOffset first;  // Of the first record.
    RecordBlock content;
    QueueOffset download_end{};  // These two describe the download that it was part of.
    int64_t download_bytes = 0;
    mutable std::atomic<bool> was_read{false};

    QueueOffset end() const { return content.records.back().end; }
  };
  struct Lookup {
    std::shared_ptr<const Block> block{};
    Blocked state = Blocked::kNo;  // Why there is no block.
  };
  // Finds the block for `at`, which must be within `queue`, or starts its download. Reads ahead below
  // `read_ahead_end`.
  Lookup Find(const ArchivedQueue& queue, QueueOffset at, QueueOffset read_ahead_end);
  // The store time if the message is cached, otherwise an interpolation.
  WallTime EstimateStoreTime(const ArchivedQueue& queue, QueueOffset at);

  // See Archive for these two.
  void WhenFetched(const ArchivedQueue& queue, QueueOffset at, Completion<Done> done);
  void FindRecord(RecordSearch search, Completion<Bytes> done);
  // The first offset whose message is not older than `time`, which must not exceed queue.newest.
  void FindTime(const ArchivedQueue& queue, WallTime time, Completion<QueueOffset> done);

  // Times out waiters and forgets failures. Call it every second.
  void Poll();
  // Fails the waiting jobs and rejects new ones. Call it after the executor has stopped.
  void Stop();
  void AddTo(ArchiveReport& report) const;

 private:
  using BlockPointer = std::shared_ptr<const Block>;
  using Blocks = std::vector<std::shared_ptr<Block>>;
  struct Position {
    uint64_t generation = 0;
    int64_t queue_id = 0;  // ArchivedQueue::id.
    QueueOffset offset{};
    auto operator<=>(const Position&) const = default;
  };
  struct Fetch {
    std::vector<std::pair<MonoTime, Completion<Done>>> waiters{};  // With their deadlines.
    std::optional<MonoTime> failed_until{};
  };
  struct Job {
    MonoTime deadline{};  // For its start.
    Task start{};
  };
  struct TopicJobs {
    std::list<Job> waiting{};
    size_t running = 0;
  };
  // Adjacent blocks of one object.
  struct Span {
    std::string key;
    std::vector<BlockRef> blocks;
  };

  Position PositionOf(const ArchivedQueue& queue, QueueOffset at) const;
  BlockPointer Cached(const Position& at) ORBITMQ_REQUIRES(mutex_);
  void Cache(Position queue, const BlockPointer& block);
  // Does nothing if the block is cached, is being downloaded or has just failed.
  void StartFetch(const ArchivedQueue& queue, QueueOffset at);
  void EndFetch(const Position& at, const Status& outcome);
  template <class T>
  void Submit(const std::string& topic, Async<T> job, Completion<T> done);
  void StartJobs();
  int64_t DownloadBytesMax();

  Async<Done> FetchBlocks(ArchivedQueue queue, Position at);
  Async<std::vector<Span>> PlanSpans(const ManifestIndex::Search& search, QueueOffset from, int64_t bytes);
  // Yields the blocks before the first failure, or that failure if there are none.
  Async<Blocks> Download(const QueueKey& queue, const std::vector<Span>& spans);
  Async<BlockPointer> GetBlock(const ArchivedQueue& queue, const ArchivedSegment& segment, BlockRef block);
  Async<QueueOffset> SearchTime(ArchivedQueue queue, WallTime time);
  // Yields no bytes if there is no such record.
  Async<Bytes> SearchRecord(RecordSearch search);

  Dependencies deps_;
  ManifestIndex manifests_;
  ArchiveErrorLog errors_;
  mutable Mutex mutex_;
  LruMap<Position, BlockPointer> blocks_ ORBITMQ_GUARDED_BY(mutex_);  // By their end offsets.
  std::map<Position, Fetch> fetches_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<int64_t, MonoTime> active_queues_ ORBITMQ_GUARDED_BY(mutex_);  // When each was last read.
  std::map<std::string, TopicJobs> jobs_ ORBITMQ_GUARDED_BY(mutex_);
  std::string last_topic_ ORBITMQ_GUARDED_BY(mutex_);
  size_t waiting_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  size_t running_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  bool stopped_ ORBITMQ_GUARDED_BY(mutex_) = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::store
