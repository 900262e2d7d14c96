// SPDX-License-Identifier: Apache-2.0
#include "store/archive/later_uploads.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "common/base/strings.h"
#include "store/archive/archive_uploader.h"

namespace orbitmq::store {
namespace {

// The later uploads may exceed the disk, so the copies must leave it as fast as they arrive.
constexpr int64_t kSegmentsAwaitingUploadMax = 3;
constexpr Duration kLaterAppendRetryDelay = std::chrono::milliseconds(200);

// The upload whose manifest has this key.
std::optional<SegmentRun> UploadOfManifest(const Catalog& catalog, std::string_view key) {
  const auto segment = catalog.SegmentOfKey(key);
  if (!segment) return std::nullopt;
  const std::string_view rest = key.substr(std::min(key.size(), catalog.PrefixOf(*segment).size()));
  uint64_t id = 0;
  (void)std::from_chars(rest.data(), rest.data() + rest.size(), id, 16);
  if (catalog.UploadOf(*segment, id).manifest_key() != key) return std::nullopt;
  return SegmentRun{*segment, *segment + catalog.segment_bytes, id};
}

ArchivedSegment LastSegmentOf(const Catalog& catalog, const SegmentRun& run) {
  return catalog.UploadOf(catalog.SegmentOf(run.end - 1), run.upload_id);
}

// A new master uploads a segment again if its predecessor's catalog was lost. Uploads with other messages
// come from an earlier restore of the same backup.
Async<bool> HaveSameMessages(const ArchiveContext& context, ArchivedSegment a, ArchivedSegment b) {
  Async<ManifestRef> download_a = context.bucket.GetManifest(std::move(a));
  const Result<ManifestRef> first = co_await download_a;
  Async<ManifestRef> download_b = context.bucket.GetManifest(std::move(b));
  const Result<ManifestRef> second = co_await download_b;
  if (first.ok() && second.ok()) co_return (*first)->newest == (*second)->newest;
  const Status error = first.ok() ? second.status() : first.status();
  if (IsMissingOrCorrupt(error)) co_return false;
  co_return error;
}

// Such a run belongs to a history that an earlier restore has left behind.
Async<bool> EndsBeforeTheBackup(const ArchiveContext& context, const Catalog& catalog,
                                const SegmentRun& run) {
  Async<ManifestRef> download = context.bucket.GetManifest(LastSegmentOf(catalog, run));
  const Result<ManifestRef> last = co_await download;
  if (IsMissingOrCorrupt(last.status())) co_return false;
  if (!last.ok()) co_return last.status();
  WallTime newest{};
  for (const ManifestQueue& queue : (*last)->queues) newest = std::max(newest, queue.newest);
  co_return std::ranges::any_of(catalog.queues,
                                [newest](const auto& queue) { return queue.newest > newest; });
}

Async<std::vector<SegmentRun>> ListRunsAfterTheBackup(const ArchiveContext& context, const Catalog& catalog) {
  std::vector<SegmentRun> runs;
  for (std::string after = catalog.PrefixOf(catalog.SegmentOf(catalog.restored_end));;) {
    const Pending<ObjectPage> listing = context.bucket.List(catalog.directory, after);
    const Result<ObjectPage> page = co_await listing.Wait();
    if (!page.ok()) co_return page.status();
    for (const ObjectEntry& object : page->objects) {
      const auto upload = UploadOfManifest(catalog, object.key);
      if (!upload) continue;
      // A replica that was only seeded from a backup has these in its own catalog.
      if (const auto own = catalog.SegmentFrom(upload->begin); own && own->begin == upload->begin) continue;
      if (!runs.empty() && runs.back().end == upload->end) {
        Async<bool> comparison =
            HaveSameMessages(context, LastSegmentOf(catalog, runs.back()), LastSegmentOf(catalog, *upload));
        const Result<bool> same = co_await comparison;
        if (!same.ok()) co_return same.status();
        if (*same) continue;
      }
      if (runs.empty() || runs.back().end != upload->begin || runs.back().upload_id != upload->upload_id)
        runs.push_back({std::max(upload->begin, catalog.restored_end), {}, upload->upload_id});
      runs.back().end = upload->end;
    }
    if (!page->truncated) co_return runs;
    after = page->objects.back().key;
  }
}

// In the order of their keys.
Result<std::vector<LaterQueue>> LaterQueuesOf(const ArchiveContext& context, const Catalog& catalog,
                                              const Manifest& newest) {
  std::map<QueueKey, LaterQueue> found;
  for (const ArchivedQueue& queue : catalog.queues) {
    if (newest.Find(queue) == nullptr)
      found[queue.key] = {.key = queue.key, .in_backup = true, .emptied = true};
  }
  for (const ManifestQueue& queue : newest.queues) {
    const Result<QueueOffset> restored = context.store.FirstOffsetFrom(queue.key, catalog.restored_end);
    if (!restored.ok()) return restored.status();
    const bool recreated = queue.id >= catalog.restored_end.value && queue.end <= *restored;
    const int64_t messages = recreated ? queue.end.value : queue.end - *restored;
    if (messages <= 0) continue;
    LaterQueue& later = found.try_emplace(queue.key, LaterQueue{queue.key}).first->second;
    later.messages = messages;
    later.in_backup = context.options.has_queue(queue.key);
  }
  std::vector<LaterQueue> queues;
  for (auto& [key, queue] : found) queues.push_back(std::move(queue));
  return queues;
}

}  // namespace

Async<std::vector<SegmentRun>> FindLaterUploads(const ArchiveContext& context, const Catalog& catalog) {
  std::vector<SegmentRun> later;
  if (catalog.restored_end.value == 0) co_return later;
  const Result<Done> checked = co_await CheckBucket(context);
  if (!checked.ok()) co_return checked.status();
  const Result<std::vector<SegmentRun>> runs = co_await ListRunsAfterTheBackup(context, catalog);
  if (!runs.ok()) co_return runs;
  for (const SegmentRun& run : *runs) {
    const Result<bool> outdated = co_await EndsBeforeTheBackup(context, catalog, run);
    if (!outdated.ok()) co_return outdated.status();
    if (!*outdated) later.push_back(run);
  }
  co_return later;
}

Async<Done> DescribeLaterUploads(const ArchiveContext& context, const Catalog& catalog,
                                 ArchiveVerification& step) {
  const Result<std::vector<SegmentRun>> runs = co_await FindLaterUploads(context, catalog);
  if (!runs.ok() || runs->empty()) co_return ToResult(runs.status());
  for (const SegmentRun& run : *runs)
    step.later_segments += (run.end - catalog.SegmentOf(run.begin)) / catalog.segment_bytes;
  step.problems.push_back(StrCat(
      step.later_segments, step.later_segments == 1 ? " segment" : " segments",
      " uploaded after the backup, from log offset ", runs->front().begin.value, " to ",
      runs->back().end.value, ", cannot be read until mqadmin archive --resume appends the messages again"));
  Async<ManifestRef> download = context.bucket.GetManifest(LastSegmentOf(catalog, runs->back()));
  const Result<ManifestRef> newest = co_await download;
  if (!newest.ok()) co_return ToResult(IsMissingOrCorrupt(newest.status()) ? Status() : newest.status());
  auto queues = LaterQueuesOf(context, catalog, **newest);
  if (!queues.ok()) co_return queues.status();
  step.later_queues = *std::move(queues);
  co_return Done{};
}

Async<Done> LaterUploadAppender::Run() {
  while (writer_.may_change_bucket()) {
    const auto catalog = context_.catalogs.newest();
    if (catalog->later_runs.empty()) break;
    if (context_.commit_log.appended() - catalog->end > kSegmentsAwaitingUploadMax * catalog->segment_bytes)
      co_return Done{};
    const Result<Done> appended = co_await AppendNextObject(*catalog);
    if (!appended.ok()) co_return appended;
  }
  manifests_.clear();
  co_return Done{};
}

Async<ManifestRef> LaterUploadAppender::ManifestOf(ArchivedSegment segment) {
  const std::string key = segment.manifest_key();
  if (const auto cached = manifests_.find(key); cached != manifests_.end()) co_return cached->second;
  Async<ManifestRef> download = context_.bucket.GetManifest(std::move(segment));
  const Result<ManifestRef> manifest = co_await download;
  if (manifest.ok()) manifests_[key] = *manifest;
  if (!IsMissingOrCorrupt(manifest.status())) co_return manifest;
  const Result<Done> checked = co_await CheckBucket(context_);
  if (!checked.ok()) co_return checked.status();
  co_return ManifestRef();
}

std::map<int64_t, LaterUploadAppender::Blocks> LaterUploadAppender::WantedBlocks(
    const Catalog& catalog, const Manifest& manifest, const Manifest& newest) const {
  std::map<int64_t, Blocks> wanted;
  for (const ManifestQueue& queue : manifest.queues) {
    const auto last = std::ranges::lower_bound(newest.queues, queue.key, {}, &ManifestQueue::key);
    if (queue.blocks.empty() || last == newest.queues.end() || last->key != queue.key ||
        !context_.options.has_queue(queue.key))
      continue;
    // The records before the queue's id were deleted or purged.
    const LogOffset from = std::max(catalog.later_runs.front().begin, LogOffset{last->id});
    const WallTime cutoff = context_.store.ExpiryTime() - writer_.RetentionOf(queue.key.topic);
    for (const BlockRef& block : queue.blocks) {
      if (block.object >= catalog.later_object && block.last_record >= from && block.newest >= cutoff)
        wanted[block.object].emplace_back(&queue.key, block);
    }
  }
  return wanted;
}

Async<Done> LaterUploadAppender::AppendNextObject(const Catalog& base) {
  generation_ = context_.store.replication().generation();
  lost_bytes_ = 0;
  const SegmentRun run = base.later_runs.front();
  const ArchivedSegment segment = base.UploadOf(base.SegmentOf(run.begin), run.upload_id);
  Async<ManifestRef> newest_download = ManifestOf(LastSegmentOf(base, base.later_runs.back()));
  const Result<ManifestRef> newest = co_await newest_download;
  if (!newest.ok()) co_return newest.status();
  Async<ManifestRef> download = ManifestOf(segment);
  const Result<ManifestRef> manifest = co_await download;
  if (!manifest.ok()) co_return manifest.status();
  std::map<int64_t, Blocks> wanted;
  if (*manifest == nullptr) {
    RecordLoss({StatusCode::kNotFound, segment.manifest_key() + " is missing or corrupt"},
               base.segment_bytes);
  } else {
    wanted = WantedBlocks(base, **manifest, *newest == nullptr ? **manifest : **newest);
  }
  if (!wanted.empty()) {
    const std::string key = segment.ObjectKey(wanted.begin()->first);
    const Result<Done> appended = co_await AppendObject(key, wanted.begin()->second, run.begin);
    if (!appended.ok()) co_return appended;
    wanted.erase(wanted.begin());
  }
  if (wanted.empty()) manifests_.erase(segment.manifest_key());
  const CatalogWriter::Edit edit = [&](Catalog& catalog) {
    if (catalog.later_runs != base.later_runs || catalog.later_object != base.later_object ||
        context_.store.replication().generation() != generation_)
      return CatalogWriter::Interrupted();
    catalog.gap_bytes += lost_bytes_;
    if (lost_bytes_ > 0) catalog.last_gap = context_.env.clock().Wall();
    catalog.later_object = wanted.empty() ? 0 : wanted.begin()->first;
    if (wanted.empty()) catalog.later_runs.front().begin = segment.begin + catalog.segment_bytes;
    std::erase_if(catalog.later_runs, [](const SegmentRun& left) { return left.begin >= left.end; });
    return Status();
  };
  // Returning after an error would append the object's messages again.
  for (;;) {
    const Result<Done> committed = co_await writer_.Commit(edit);
    const auto current = context_.catalogs.newest();
    if (current->later_runs != base.later_runs || current->later_object != base.later_object)
      co_return committed;
    const Result<Done> paused = co_await PauseBeforeRetry();
    if (!paused.ok()) co_return paused;
  }
}

Async<Done> LaterUploadAppender::AppendObject(const std::string& key, const Blocks& blocks, LogOffset from) {
  int64_t end = 0;
  for (const auto& [queue, block] : blocks) end = std::max(end, block.position + block.bytes);
  const Pending<Bytes> download = context_.bucket.Get(key, {0, end});
  const Result<Bytes> object = co_await download.Wait();
  if (!object.ok() && !IsMissingOrCorrupt(object.status())) co_return object.status();
  for (const auto& wanted : blocks) {
    const auto block =
        object.ok() ? DecodeBlock(*wanted.first, wanted.second, object->view(), 0) : object.status();
    const auto batches = block.ok() ? CopiesOf(*block, from) : block.status();
    if (!batches.ok()) {
      RecordLoss(batches.status().Annotate(wanted.first->topic), wanted.second.plain_bytes);
      continue;
    }
    for (const AppendRequest& copies : *batches) {
      const Result<Done> appended = co_await Append(copies);
      if (!appended.ok()) co_return appended;
    }
  }
  co_return Done{};
}

Result<std::vector<AppendRequest>> LaterUploadAppender::CopiesOf(const RecordBlock& block,
                                                                 LogOffset from) const {
  const int64_t batch_bytes_max = std::min(kArchiveBlockBytes, context_.commit_log.segment_bytes() / 8);
  std::vector<AppendRequest> batches;
  for (const auto& record : block.records) {
    if (record.log_offset < from) continue;
    const auto view = DecodeMessage(record.bytes, BodyCheck::kTrust);
    auto copy = view.ok() ? context_.options.make_copy(*view) : view.status();
    if (!copy.ok()) return copy.status();
    RecordDraft* const batch = batches.empty() ? nullptr : &batches.back().draft;
    if (batch == nullptr || batch->offsets_in_properties || copy->draft.offsets_in_properties ||
        std::ssize(batch->bytes) + std::ssize(copy->draft.bytes) > batch_bytes_max) {
      batches.push_back(*std::move(copy));
    } else {
      batch->bytes += copy->draft.bytes;
      ++batch->record_count;
    }
  }
  return batches;
}

// One append at a time, because the store may reject one and accept the next.
Async<Done> LaterUploadAppender::Append(const AppendRequest& copies) {
  for (;;) {
    if (context_.store.replication().generation() != generation_) co_return CatalogWriter::Interrupted();
    const Result<Done> appended = co_await Await<Done>([&](Completion<Done> done) {
      context_.store.Append({copies.queue, copies.draft, Durability::kAppended,
                             [done = std::move(done)](const AppendResult& result) mutable {
                               done(ToResult(result.unconfirmed() != nullptr ? Status() : result.status()));
                             }});
    });
    const bool impossible = appended.status().code() == StatusCode::kInvalidArgument;
    if (impossible)
      RecordLoss(appended.status().Annotate(copies.queue.topic), std::ssize(copies.draft.bytes));
    if (appended.ok() || impossible) co_return Done{};
    const Result<Done> paused = co_await PauseBeforeRetry();
    if (!paused.ok()) co_return paused;
  }
}

Async<Done> LaterUploadAppender::PauseBeforeRetry() {
  (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic() + kLaterAppendRetryDelay);
  if (writer_.leading() && context_.store.replication().generation() == generation_) co_return Done{};
  co_return CatalogWriter::Interrupted();
}

void LaterUploadAppender::RecordLoss(const Status& why, int64_t bytes) {
  if (std::exchange(lost_bytes_, lost_bytes_ + bytes) == 0)
    context_.env.log().Error("skipping messages that were uploaded after the backup",
                             {{"error", why.text()}});
}

}  // namespace orbitmq::store
