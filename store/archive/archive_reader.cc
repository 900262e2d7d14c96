// SPDX-License-Identifier: Apache-2.0
#include "store/archive/archive_reader.h"

#include <algorithm>
#include <iterator>

#include "store/api/packed_batch.h"

namespace orbitmq::store {
namespace {

constexpr size_t kRunningJobsMax = 16;
// Further reads fail, and their clients retry.
constexpr size_t kWaitingJobsPerTopicMax = 2048;
constexpr size_t kWaitingJobsMax = 16'384;
constexpr Duration kJobWaitMax = std::chrono::seconds(30);
// With the interval of Poll, this stays below the shortest usual request timeout.
constexpr Duration kFetchWaitMax = std::chrono::milliseconds(1800);
constexpr Duration kFetchRetryDelay = std::chrono::milliseconds(500);
constexpr Duration kQueueActiveFor = std::chrono::seconds(30);
constexpr Duration kReadErrorShownFor = std::chrono::minutes(10);
constexpr int64_t kDownloadBytesMax = 8 << 20;
constexpr int64_t kSpanBytesMax = 2 << 20;
constexpr int64_t kSegmentsPerDownloadMax = 8;

Status ClientError(Blocked state) {
  return Status(StatusCode::kUnavailable, BlockedText(state)).WithRetriable(true);
}

// A copy, so that the caller does not keep the block alive. Empty if there is no such readable record.
Bytes CopyRecordAt(const RecordBlock& block, LogOffset at, const ArchivedQueue& queue) {
  const auto after = std::ranges::upper_bound(block.records, at, {}, &RecordBlock::Record::log_offset);
  if (after == block.records.begin() || std::prev(after)->end <= queue.min) return {};
  const Result<Bytes> message = MessageAt(Bytes::Static(std::prev(after)->bytes), at);
  return message.ok() ? Bytes::Copy(message->view()) : Bytes();
}

}  // namespace

ArchiveReader::ArchiveReader(Dependencies deps)
    : deps_(deps),
      manifests_(deps.executor, deps.bucket, deps.options.cache_bytes / 4),
      errors_(deps.env, "cannot read from tiered storage; clients will retry"),
      blocks_(deps.options.cache_bytes / 4 * 3) {}

ArchiveReader::Position ArchiveReader::PositionOf(const ArchivedQueue& queue, QueueOffset at) const {
  return {deps_.catalogs.generation(), queue.id, at};
}

ArchiveReader::BlockPointer ArchiveReader::Cached(const Position& at) {
  const auto found = blocks_.entries().upper_bound(at);
  if (found == blocks_.entries().end()) return nullptr;
  const auto& [end, entry] = *found;
  const bool covers = Position{end.generation, end.queue_id, entry.value->from} <= at;
  return covers ? blocks_.Use(entry) : nullptr;
}

void ArchiveReader::Cache(Position queue, const BlockPointer& block) {
  queue.offset = block->end();
  const RecordBlock& content = block->content;
  const size_t bytes = content.bytes.size() + content.records.size() * sizeof(RecordBlock::Record);
  const MutexLock lock(mutex_);
  blocks_.Put(queue, block, static_cast<int64_t>(bytes));
}

ArchiveReader::Lookup ArchiveReader::Find(const ArchivedQueue& queue, QueueOffset at,
                                          QueueOffset read_ahead_end) {
  StartFetch(queue, at);
  const Position position = PositionOf(queue, at);
  BlockPointer block;
  {
    const MutexLock lock(mutex_);
    active_queues_[queue.id] = deps_.env.clock().Monotonic();
    block = Cached(position);
    if (block == nullptr) {
      const auto fetch = fetches_.find(position);
      const bool running = fetch != fetches_.end() && !fetch->second.failed_until;
      return {.state = running ? Blocked::kDownloading : Blocked::kArchiveFailed};
    }
  }
  // If the cache is too small for the readers, reading ahead would evict blocks before they are read.
  if (block->download_end < read_ahead_end && !block->was_read.exchange(true) &&
      DownloadBytesMax() >= kArchiveBlockBytes / 2) {
    StartFetch(queue, block->download_end);
  }
  return {std::move(block)};
}

WallTime ArchiveReader::EstimateStoreTime(const ArchivedQueue& queue, QueueOffset at) {
  const MutexLock lock(mutex_);
  if (const BlockPointer block = Cached(PositionOf(queue, at)))
    return std::ranges::upper_bound(block->content.records, at, {}, &RecordBlock::Record::end)->store_time;
  if (at + 1 == queue.end) return queue.newest;
  const double share = static_cast<double>(at - queue.min) / static_cast<double>(queue.end - queue.min - 1);
  return queue.oldest + std::chrono::duration_cast<Millis>((queue.newest - queue.oldest) * share);
}

void ArchiveReader::StartFetch(const ArchivedQueue& queue, QueueOffset at) {
  const Position position = PositionOf(queue, at);
  {
    const MutexLock lock(mutex_);
    if (Cached(position) != nullptr || !fetches_.try_emplace(position).second) return;
  }
  Submit<Done>(queue.key.topic, FetchBlocks(queue, position),
               [this, position, topic = queue.key.topic](const Result<Done>& fetched) {
                 EndFetch(position, fetched.status());
                 deps_.executor.Post([this, topic] { deps_.options.on_fetched(topic); });
               });
}

void ArchiveReader::EndFetch(const Position& at, const Status& outcome) {
  Fetch fetch;
  {
    const MutexLock lock(mutex_);
    fetch = std::move(fetches_.extract(at).mapped());
    if (!outcome.ok() && fetches_.size() < 2 * kWaitingJobsMax)
      fetches_[at].failed_until = deps_.env.clock().Monotonic() + kFetchRetryDelay;
  }
  for (auto& [deadline, waiter] : fetch.waiters) waiter(ToResult(outcome));
}

void ArchiveReader::WhenFetched(const ArchivedQueue& queue, QueueOffset at, Completion<Done> done) {
  {
    const MutexLock lock(mutex_);
    const auto fetch = fetches_.find(PositionOf(queue, at));
    if (fetch != fetches_.end() && !fetch->second.failed_until) {
      fetch->second.waiters.emplace_back(deps_.env.clock().Monotonic() + kFetchWaitMax, std::move(done));
      return;
    }
  }
  done(Done{});
}

template <class T>
void ArchiveReader::Submit(const std::string& topic, Async<T> job, Completion<T> done) {
  // A job that is dropped delivers kCancelled here.
  Completion<T> reply = [done = std::move(done)](Result<T> result) mutable {
    done(result.ok() ? std::move(result) : Result<T>(ClientError(Blocked::kArchiveFailed)));
  };
  Task start = [this, topic, job = std::move(job), reply = std::move(reply)]() mutable {
    auto finish = [this, topic, reply = std::move(reply)](Result<T> result) mutable {
      if (!result.ok() && result.status().code() != StatusCode::kCancelled) errors_.Record(result.status());
      {
        const MutexLock lock(mutex_);
        --running_;
        --jobs_[topic].running;
      }
      reply(std::move(result));
      StartJobs();
    };
    Spawn(deps_.executor, lifetime_.token(), std::move(job), std::move(finish));
  };
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    std::list<Job>& waiting = jobs_[topic].waiting;
    // The second half is for short queues, so that a few topics cannot lock out the others.
    const size_t topic_max = waiting_ < kWaitingJobsMax / 2 ? kWaitingJobsPerTopicMax : kRunningJobsMax;
    if (waiting.size() < topic_max && waiting_ < kWaitingJobsMax) {
      waiting.push_back({deps_.env.clock().Monotonic() + kJobWaitMax, std::exchange(start, {})});
      ++waiting_;
    }
  }
  if (start) errors_.Record({StatusCode::kBusy, "too many reads are waiting for the bucket"});
  StartJobs();
}

void ArchiveReader::StartJobs() {
  const auto ready = [](const auto& topic) {
    return !topic.second.waiting.empty() && topic.second.running < kRunningJobsMax / 2;
  };
  for (;;) {
    Task start;
    {
      const MutexLock lock(mutex_);
      if (running_ == kRunningJobsMax || waiting_ == 0) return;
      auto next = std::find_if(jobs_.upper_bound(last_topic_), jobs_.end(), ready);
      if (next == jobs_.end()) next = std::ranges::find_if(jobs_, ready);
      if (next == jobs_.end()) return;
      last_topic_ = next->first;
      start = std::move(next->second.waiting.front().start);
      next->second.waiting.pop_front();
      --waiting_;
      ++next->second.running;
      ++running_;
    }
    deps_.executor.Post(std::move(start));
  }
}

void ArchiveReader::Poll() {
  const MonoTime now = deps_.env.clock().Monotonic();
  std::vector<Completion<Done>> overdue;
  std::list<Job> dropped;
  {
    const MutexLock lock(mutex_);
    std::erase_if(active_queues_, [now](const auto& queue) { return now - queue.second > kQueueActiveFor; });
    std::erase_if(fetches_,
                  [now](const auto& fetch) { return fetch.second.failed_until.value_or(kNever) <= now; });
    for (auto& [position, fetch] : fetches_) {
      auto waiter = fetch.waiters.begin();
      for (; waiter != fetch.waiters.end() && waiter->first <= now; ++waiter)
        overdue.push_back(std::move(waiter->second));
      fetch.waiters.erase(fetch.waiters.begin(), waiter);
    }
    for (auto& [topic, jobs] : jobs_) {
      while (!jobs.waiting.empty() && (stopped_ || jobs.waiting.front().deadline <= now))
        dropped.splice(dropped.end(), jobs.waiting, jobs.waiting.begin());
    }
    waiting_ -= dropped.size();
    std::erase_if(jobs_,
                  [](const auto& topic) { return topic.second.waiting.size() + topic.second.running == 0; });
    if (stopped_ && overdue.empty()) return;
  }
  if (!dropped.empty()) errors_.Record({StatusCode::kTimeout, "reads have waited too long for the bucket"});
  for (Completion<Done>& waiter : overdue) waiter(ClientError(Blocked::kDownloading));
}

void ArchiveReader::Stop() {
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
  }
  Poll();
}

void ArchiveReader::AddTo(ArchiveReport& report) const {
  report.read = errors_.Get(kReadErrorShownFor);
  const MutexLock lock(mutex_);
  report.cache_bytes = blocks_.bytes() + manifests_.cached_bytes();
}

// Each queue needs space for two downloads. All running jobs together download at most half of the cache.
int64_t ArchiveReader::DownloadBytesMax() {
  const MutexLock lock(mutex_);
  const size_t shares = std::max(2 * kRunningJobsMax, 6 * active_queues_.size());
  return std::min(kDownloadBytesMax, deps_.options.cache_bytes / static_cast<int64_t>(shares));
}

Async<Done> ArchiveReader::FetchBlocks(ArchivedQueue queue, Position at) {
  const QueueOffset from = at.offset;
  BlockPointer previous;
  {
    const MutexLock lock(mutex_);
    if (Cached(at) != nullptr) co_return Done{};
    previous = Cached({at.generation, at.queue_id, from - 1});
  }
  const int64_t bytes = previous == nullptr ? 0 : std::min(2 * previous->download_bytes, DownloadBytesMax());
  const ManifestIndex::Search search{
      .catalog = deps_.catalogs.newest(),
      .queue = queue,
      .from = previous == nullptr ? queue.since : previous->content.records.back().log_offset,
      .reached = [from](const ManifestQueue& listed) { return listed.end > from; },
      .starts_before = [from](const BlockRef& block) { return block.first <= from; }};
  // The topic may have been deleted or the log truncated since the job was submitted.
  const ArchivedQueue* current = search.catalog->Find(queue.key);
  if (current == nullptr || current->id != queue.id || from < current->min) co_return Done{};
  const Result<std::vector<Span>> spans = co_await PlanSpans(search, from, bytes);
  if (!spans.ok()) co_return spans.status();
  const Result<Blocks> blocks = co_await Download(queue.key, *spans);
  if (!blocks.ok()) co_return blocks.status();
  int64_t total = 0;
  for (const auto& block : *blocks) total += std::ssize(block->content.bytes);
  // In reverse, so that a small cache keeps the block that the reader is waiting for.
  for (size_t i = blocks->size(); i-- > 0;) {
    Block& block = *(*blocks)[i];
    block.from = i == 0 ? std::min(from, block.first) : (*blocks)[i - 1]->end();
    block.download_end = blocks->back()->end();
    // A download that the end of a segment has shortened must not shrink the next one.
    block.download_bytes = std::max(total, bytes);
    Cache(at, (*blocks)[i]);
  }
  co_return Done{};
}

// Yields at least one block.
Async<std::vector<ArchiveReader::Span>> ArchiveReader::PlanSpans(const ManifestIndex::Search& search,
                                                                 QueueOffset from, int64_t bytes) {
  const Catalog& catalog = *search.catalog;
  std::vector<Span> spans;
  // Returns the size of all of the queue's blocks in the segment.
  const auto add = [&](const Manifest& manifest) {
    const ArchivedSegment segment = *catalog.SegmentFrom(manifest.begin);
    int64_t total = 0;
    for (const BlockRef& block : manifest.Find(search.queue)->blocks) {
      total += block.plain_bytes;
      if (block.end <= from || (bytes <= 0 && !spans.empty())) continue;
      std::string key = segment.ObjectKey(block.object);
      if (spans.empty() || spans.back().key != key || block.position < spans.back().blocks.back().position ||
          block.position + block.bytes - spans.back().blocks.front().position > kSpanBytesMax) {
        spans.push_back({std::move(key), {}});
      }
      spans.back().blocks.push_back(block);
      bytes -= block.plain_bytes;
    }
    return total;
  };
  const Result<ManifestRef> first = co_await manifests_.Locate(search);
  if (!first.ok()) co_return first.status();
  const int64_t bytes_per_segment = std::max<int64_t>(1, add(**first));
  if (spans.empty()) co_return Status(StatusCode::kCorrupt, "a manifest lacks blocks that it counts");
  const int64_t count = std::min(
      {kSegmentsPerDownloadMax - 1, bytes / bytes_per_segment, DownloadBytesMax() / (*first)->MemoryBytes()});
  std::vector<Pending<ManifestRef>> later;
  for (LogOffset at = (*first)->begin; std::ssize(later) < count;) {
    const auto segment = catalog.SegmentFrom(at + catalog.segment_bytes);
    if (!segment || segment->begin > search.queue.last) break;
    later.push_back(manifests_.Get(*segment));
    at = segment->begin;
  }
  for (const Pending<ManifestRef>& download : later) {
    const Result<ManifestRef> manifest = co_await download.Wait();
    if (!manifest.ok() || (*manifest)->Find(search.queue) == nullptr) bytes = 0;
    if (bytes > 0) add(**manifest);
  }
  co_return spans;
}

Async<ArchiveReader::Blocks> ArchiveReader::Download(const QueueKey& queue, const std::vector<Span>& spans) {
  std::vector<Pending<Bytes>> downloads;
  for (const auto& [key, refs] : spans) {
    const int64_t begin = refs.front().position;
    downloads.push_back(deps_.bucket.Get(key, {begin, refs.back().position + refs.back().bytes - begin}));
  }
  Blocks blocks;
  Status failure;
  // Waits for all of them even after a failure, because the number of jobs is what bounds their memory.
  for (size_t i = 0; i < spans.size(); ++i) {
    const Pending<Bytes> download = std::move(downloads[i]);
    const Result<Bytes> bytes = co_await download.Wait();
    if (failure.ok()) failure = bytes.status();
    for (const BlockRef& ref : spans[i].blocks) {
      if (!failure.ok()) break;
      auto content = DecodeBlock(queue, ref, bytes->view(), spans[i].blocks.front().position);
      failure = content.status().Annotate(spans[i].key);
      if (!failure.ok()) break;
      Block& block = *blocks.emplace_back(std::make_shared<Block>());
      block.from = block.first = ref.first;
      block.content = *std::move(content);
      block.download_end = ref.end;
    }
  }
  if (blocks.empty()) co_return failure;
  co_return blocks;
}

Async<ArchiveReader::BlockPointer> ArchiveReader::GetBlock(const ArchivedQueue& queue,
                                                           const ArchivedSegment& segment, BlockRef block) {
  const Position position = PositionOf(queue, block.first);
  {
    const MutexLock lock(mutex_);
    if (BlockPointer cached = Cached(position)) co_return cached;
  }
  std::vector<Span> spans;
  spans.push_back({segment.ObjectKey(block.object), std::vector(1, block)});
  const Result<Blocks> blocks = co_await Download(queue.key, spans);
  if (!blocks.ok()) co_return blocks.status();
  Cache(position, blocks->front());
  co_return BlockPointer(blocks->front());
}

void ArchiveReader::FindTime(const ArchivedQueue& queue, WallTime time, Completion<QueueOffset> done) {
  auto finish = [this, queue, done = std::move(done)](Result<QueueOffset> offset) mutable {
    const auto current = deps_.catalogs.Find(queue.key);
    if (!current || current->id != queue.id) offset = ClientError(Blocked::kArchiveFailed);
    done(std::move(offset));
  };
  Submit<QueueOffset>(queue.key.topic, SearchTime(queue, time), std::move(finish));
}

Async<QueueOffset> ArchiveReader::SearchTime(ArchivedQueue queue, WallTime time) {
  const ManifestIndex::Search search{
      .catalog = deps_.catalogs.newest(),
      .queue = queue,
      .from = queue.since,
      .reached = [time](const ManifestQueue& listed) { return listed.newest >= time; },
      .starts_before = [time](const BlockRef& block) { return block.oldest < time; }};
  if (!search.catalog->exists()) co_return Status(StatusCode::kCancelled, "the archive is gone");
  const Result<ManifestRef> manifest = co_await manifests_.Locate(search);
  if (!manifest.ok()) co_return manifest.status();
  const std::vector<BlockRef>& refs = (*manifest)->Find(queue)->blocks;
  const auto ref = std::ranges::find_if(refs, [time](const BlockRef& block) { return block.newest >= time; });
  if (ref == refs.end()) co_return refs.front().first;  // After a setback of the clock.
  if (ref->oldest >= time) co_return ref->first;
  const ArchivedSegment segment = *search.catalog->SegmentFrom((*manifest)->begin);
  const Result<BlockPointer> block = co_await GetBlock(queue, segment, *ref);
  if (!block.ok()) co_return block.status();
  QueueOffset offset = ref->first;
  for (const RecordBlock::Record& record : (*block)->content.records) {
    if (record.store_time >= time) break;
    offset = record.end;
  }
  co_return offset;
}

void ArchiveReader::FindRecord(RecordSearch search, Completion<Bytes> done) {
  const std::string turn = "?" + search.requester;  // It differs from every topic.
  Submit<Bytes>(turn, SearchRecord(std::move(search)),
                [done = std::move(done)](Result<Bytes> record) mutable {
                  if (record.ok() && record->empty())
                    record = Status(StatusCode::kNotFound, "there is no such message");
                  done(std::move(record));
                });
}

Async<Bytes> ArchiveReader::SearchRecord(RecordSearch search) {
  const LogOffset at = search.at;
  const auto segment = deps_.catalogs.newest()->SegmentFrom(at);
  if (!segment || segment->begin > at) co_return Bytes();
  const Pending<ManifestRef> download = manifests_.Get(*segment);
  const Result<ManifestRef> manifest = co_await download.Wait();
  if (!manifest.ok()) co_return manifest.status();
  // A consumer usually sends back what it has just read, so the cached blocks come first.
  std::vector<std::pair<ArchivedQueue, BlockRef>> uncached;
  for (const ManifestQueue& listed : (*manifest)->queues) {
    const auto after = std::ranges::upper_bound(listed.blocks, at, {}, &BlockRef::first_record);
    if (after == listed.blocks.begin()) continue;
    const auto ref = std::prev(after);
    // The last record may be a packed batch.
    if (at - ref->last_record >= kPackedMessagesMax || !search.includes(listed.key.topic)) continue;
    const auto queue = deps_.catalogs.Find(listed.key);
    if (!queue || queue->id != listed.id || ref->end <= queue->min) continue;
    const MutexLock lock(mutex_);
    if (const BlockPointer block = Cached(PositionOf(*queue, ref->first))) {
      if (Bytes record = CopyRecordAt(block->content, at, *queue); !record.empty()) co_return record;
    } else {
      uncached.emplace_back(*queue, *ref);
    }
  }
  // An offset after the start of a block's last record is rarely in that block.
  std::stable_partition(uncached.begin(), uncached.end(),
                        [at](const auto& block) { return at <= block.second.last_record; });
  Result<Bytes> absent = Bytes();
  for (const auto& candidate : uncached) {
    const Result<BlockPointer> block = co_await GetBlock(candidate.first, *segment, candidate.second);
    if (!block.ok()) {
      absent = block.status();
      if (IsMissingOrCorrupt(block.status())) continue;
      break;
    }
    // The message may have been deleted during the download.
    const auto queue = deps_.catalogs.Find(candidate.first.key);
    if (!queue || queue->id != candidate.first.id) continue;
    if (Bytes record = CopyRecordAt((*block)->content, at, *queue); !record.empty()) co_return record;
  }
  co_return absent;
}

}  // namespace orbitmq::store
