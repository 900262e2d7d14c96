// SPDX-License-Identifier: Apache-2.0
#include "store/archive/archive_cleaner.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "store/archive/archive_uploader.h"

namespace orbitmq::store {
namespace {

constexpr int kSegmentsPerCleanup = 64;
constexpr Millis kOrphanSearchInterval = std::chrono::hours(1);

// No segment below it holds readable messages or garbage.
LogOffset FirstNeededSegment(const Catalog& catalog) {
  LogOffset first = catalog.end;
  for (const ArchivedQueue& queue : catalog.queues) first = std::min(first, queue.since);
  for (const ArchiveGarbage& garbage : catalog.garbage) first = std::min(first, garbage.begin);
  return first;
}

bool IsDue(const ArchiveGarbage& garbage) { return garbage.due == WallTime{}; }

// The first uploaded segment from `from` on that has due garbage.
std::optional<ArchivedSegment> NextWithGarbage(const Catalog& catalog, LogOffset from) {
  LogOffset first{INT64_MAX};
  for (const ArchiveGarbage& garbage : catalog.garbage) {
    if (IsDue(garbage) && garbage.end > from) first = std::min(first, std::max(from, garbage.begin));
  }
  return catalog.SegmentFrom(first);
}

// The topics that may have more due garbage than in `base`. It can merge into an entry without changing it.
std::set<std::string_view> TopicsWithNewGarbage(const Catalog& base, const Catalog& catalog) {
  std::set<std::string_view> topics;
  for (const ArchiveGarbage& garbage : base.garbage) {
    if (!std::ranges::binary_search(catalog.garbage, garbage)) topics.insert(garbage.topic);
  }
  for (const ArchivedQueue& old : base.queues) {
    const ArchivedQueue* queue = catalog.Find(old.key);
    if (queue == nullptr || queue->id != old.id || queue->since != old.since) topics.insert(old.key.topic);
  }
  return topics;
}

}  // namespace

Async<Done> ArchiveCleaner::Run() {
  while (writer_.leading() && context_.catalogs.exists()) {
    const Result<bool> expired = co_await Expire();
    if (!expired.ok()) co_return expired.status();
    if (*expired) continue;
    const Result<bool> collected = co_await Collect();
    if (!collected.ok()) co_return collected.status();
    if (!*collected) break;
  }
  co_return ToResult(writer_.CheckRetention());
}

Async<ManifestRef> ArchiveCleaner::NextManifest(const Catalog& catalog, LogOffset from) {
  for (;;) {
    const auto segment = catalog.SegmentFrom(from);
    if (!segment) co_return ManifestRef();
    Async<ManifestRef> download = context_.bucket.GetManifest(*segment);
    const Result<ManifestRef> manifest = co_await download;
    if (!IsMissingOrCorrupt(manifest.status())) co_return manifest;
    const Result<Done> checked = co_await CheckBucket(context_);
    if (!checked.ok()) co_return checked.status();
    from = segment->begin + catalog.segment_bytes;
  }
}

Async<bool> ArchiveCleaner::Expire() {
  const auto base = context_.catalogs.newest();
  const auto has_expired = [this](const ArchivedQueue& queue, WallTime time) {
    return time < context_.store.ExpiryTime() - writer_.RetentionOf(queue.key.topic);
  };
  std::map<LogOffset, std::vector<ArchivedQueue>> by_segment;
  for (const ArchivedQueue& queue : base->queues) {
    if (has_expired(queue, queue.oldest)) by_segment[queue.since].push_back(queue);
  }
  std::erase_if(segment_times_, [&](const auto& entry) { return !by_segment.contains(entry.first); });
  std::map<int64_t, ArchivedQueue> advanced;  // By id.
  for (int count = 0; count < kSegmentsPerCleanup && !by_segment.empty();) {
    auto node = by_segment.extract(by_segment.begin());
    std::vector<ArchivedQueue>& queues = node.mapped();
    if (const auto known = segment_times_.find(node.key()); known != segment_times_.end())
      std::erase_if(queues, [&](const ArchivedQueue& queue) { return !has_expired(queue, known->second); });
    if (queues.empty()) continue;
    ++count;
    const Result<ManifestRef> found = co_await NextManifest(*base, node.key());
    if (!found.ok()) co_return found.status();
    if (*found == nullptr) break;
    const Manifest& manifest = **found;
    segment_times_[node.key()] = manifest.newest;
    for (ArchivedQueue& queue : queues) {
      const ManifestQueue* listed = manifest.Find(queue);
      if (listed == nullptr || !has_expired(queue, std::max(manifest.newest, listed->newest))) continue;
      queue.min = listed->end;
      queue.since = manifest.begin + base->segment_bytes;
      queue.oldest = std::max(manifest.newest, listed->newest);
      queue.expired_bytes = listed->bytes;
      advanced[queue.id] = queue;
      if (queue.min < queue.end) by_segment[queue.since].push_back(queue);
    }
  }
  if (advanced.empty()) co_return false;
  const CatalogWriter::Edit edit = [&](Catalog& catalog) {
    for (ArchivedQueue& queue : catalog.queues) {
      const auto found = advanced.find(queue.id);
      if (found == advanced.end()) continue;
      const ArchivedQueue& next = found->second;
      // The topic's time may have been raised during the downloads.
      if (next.since <= queue.since || !has_expired(queue, next.oldest)) continue;
      queue.min = std::max(queue.min, next.min);
      queue.since = next.since;
      queue.oldest = next.oldest;
      queue.expired_bytes = next.expired_bytes;
    }
    return Status();
  };
  const Result<Done> committed = co_await writer_.Commit(edit);
  if (!committed.ok()) co_return committed.status();
  co_return true;
}

Async<bool> ArchiveCleaner::HasUnusedSegments(const Catalog& catalog) {
  const LogOffset first_needed = FirstNeededSegment(catalog);
  if (!catalog.runs.empty() && catalog.runs.front().begin < first_needed) co_return true;
  // An interrupted upload leaves objects that no catalog mentions, and its requests can arrive late.
  const WallTime now = context_.env.clock().Wall();
  if (first_needed.value == 0 || std::chrono::abs(now - orphans_searched_at_) < kOrphanSearchInterval)
    co_return false;
  const Pending<ObjectPage> listing = context_.bucket.List(catalog.directory, {});
  const Result<ObjectPage> page = co_await listing.Wait();
  if (!page.ok()) co_return page.status();
  orphans_searched_at_ = now;
  co_return std::ranges::any_of(page->objects, [&](const ObjectEntry& object) {
    return catalog.SegmentOfKey(object.key).value_or(first_needed) < first_needed;
  });
}

Async<bool> ArchiveCleaner::Collect() {
  const auto newest = context_.catalogs.newest();
  const WallTime now = context_.store.ExpiryTime();
  // The later uploads have the offsets of this log's segments, and would be deleted with those.
  if (!writer_.may_change_bucket() || !newest->later_runs.empty()) co_return false;
  const Result<bool> sweeps = co_await HasUnusedSegments(*newest);
  if (!sweeps.ok()) co_return sweeps;
  const bool any_due =
      std::ranges::any_of(newest->garbage, [now](const auto& entry) { return entry.due <= now; });
  if (!any_due && !*sweeps) co_return false;
  const Result<Done> checked = co_await CheckBucket(context_);
  if (!checked.ok()) co_return checked.status();
  // A deposed master does not get past this.
  const CatalogWriter::Edit unchanged = [](Catalog&) { return Status(); };
  const auto fenced = co_await writer_.CommitDurably(unchanged);
  if (!fenced.ok()) co_return fenced.status();
  const Catalog& base = **fenced;

  const LogOffset first_needed = *sweeps ? FirstNeededSegment(base) : LogOffset{};
  if (*sweeps) {
    const std::set<std::string> none;
    const Result<Done> deleted = co_await DeleteObjects(base, LogOffset{}, first_needed, none);
    if (!deleted.ok()) co_return deleted.status();
  }
  std::optional<ArchivedSegment> segment = NextWithGarbage(base, {});
  for (int count = 0; segment && count < kSegmentsPerCleanup; ++count) {
    const Result<Done> collected = co_await CollectSegment(base, *segment);
    if (!collected.ok()) co_return collected.status();
    segment = NextWithGarbage(base, segment->begin + base.segment_bytes);
  }
  const LogOffset collected_end = segment ? segment->begin : base.end;
  const CatalogWriter::Edit edit = [&](Catalog& catalog) {
    // New garbage may cover objects that this round had to keep.
    const std::set<std::string_view> grown = TopicsWithNewGarbage(base, catalog);
    for (ArchiveGarbage& garbage : catalog.garbage) {
      if (IsDue(garbage) && !grown.contains(garbage.topic))
        garbage.begin = std::max(garbage.begin, collected_end);
    }
    std::erase_if(catalog.garbage,
                  [](const ArchiveGarbage& garbage) { return garbage.begin >= garbage.end; });
    std::erase_if(catalog.runs, [&](const SegmentRun& run) { return run.end <= first_needed; });
    if (!catalog.runs.empty()) catalog.runs[0].begin = std::max(catalog.runs[0].begin, first_needed);
    return Status();
  };
  const Result<Done> committed = co_await writer_.Commit(edit);
  if (!committed.ok()) co_return committed.status();
  co_return true;
}

Async<Done> ArchiveCleaner::CollectSegment(const Catalog& catalog, const ArchivedSegment& segment) {
  Async<ManifestRef> download = context_.bucket.GetManifest(segment);
  const Result<ManifestRef> manifest = co_await download;
  // Without its manifest, a segment is deleted only as a whole.
  if (!manifest.ok())
    co_return ToResult(IsMissingOrCorrupt(manifest.status()) ? Status() : manifest.status());
  std::set<std::string_view> delayed;
  for (const ArchiveGarbage& garbage : catalog.garbage) {
    if (!IsDue(garbage) && garbage.begin <= segment.begin && segment.begin < garbage.end)
      delayed.insert(garbage.topic);
  }
  std::set<std::string> keep;
  keep.insert(segment.manifest_key());
  for (const ManifestQueue& queue : (*manifest)->queues) {
    if (!IsReadable(catalog, **manifest, queue) && !delayed.contains(queue.key.topic)) continue;
    for (const BlockRef& block : queue.blocks) keep.insert(segment.ObjectKey(block.object));
  }
  const LogOffset end = segment.begin + catalog.segment_bytes;
  const Result<Done> deleted = co_await DeleteObjects(catalog, segment.begin, end, keep);
  co_return deleted;
}

Async<Done> ArchiveCleaner::DeleteObjects(const Catalog& catalog, LogOffset begin, LogOffset end,
                                          const std::set<std::string>& keep) {
  const std::string prefix =
      end - begin == catalog.segment_bytes ? catalog.PrefixOf(begin) : catalog.directory;
  for (std::string after;;) {
    const Pending<ObjectPage> listing = context_.bucket.List(prefix, after);
    const Result<ObjectPage> page = co_await listing.Wait();
    if (!page.ok()) co_return page.status();
    for (const ObjectEntry& object : page->objects) {
      const auto segment = catalog.SegmentOfKey(object.key);
      if (!segment || *segment < begin || keep.contains(object.key)) continue;
      if (*segment >= end) co_return Done{};
      if (!writer_.may_change_bucket()) co_return CatalogWriter::Interrupted();
      const Pending<Done> deletion = context_.bucket.Delete(object.key);
      const Result<Done> deleted = co_await deletion.Wait();
      if (!deleted.ok()) co_return deleted;
    }
    if (!page->truncated) co_return Done{};
    after = page->objects.back().key;
  }
}

}  // namespace orbitmq::store
