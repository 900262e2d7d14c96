// SPDX-License-Identifier: Apache-2.0
#include "store/archive/archive_uploader.h"

#include <algorithm>
#include <deque>
#include <map>
#include <ranges>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "store/api/self_repair.h"
#include "store/archive/segment_checker.h"

namespace orbitmq::store {
namespace {

constexpr size_t kConcurrentPutsMax = 3;
constexpr int kPutAttempts = 3;
constexpr int kCatalogAttempts = 30;
constexpr Duration kUploadRetryDelay = std::chrono::seconds(1);

void AddSegment(const Manifest& manifest, uint64_t upload_id, Catalog& catalog) {
  std::vector<SegmentRun>& runs = catalog.runs;
  if (runs.empty() || runs.back().end != manifest.begin || runs.back().upload_id != upload_id)
    runs.push_back({manifest.begin, manifest.begin, upload_id});
  runs.back().end += catalog.segment_bytes;
  // The manifest lists every queue that was readable when the upload began.
  std::vector<ArchivedQueue> queues;
  for (const ManifestQueue& listed : manifest.queues) {
    if (const ArchivedQueue* known = catalog.Find(listed.key); known != nullptr && known->id == listed.id) {
      queues.push_back(*known);
    } else if (!listed.blocks.empty()) {
      const BlockRef& first = listed.blocks.front();
      queues.push_back({.key = listed.key,
                        .id = listed.id,
                        .min = first.first,
                        .since = manifest.begin,
                        .oldest = first.oldest,
                        .expired_bytes = listed.bytes});
      for (const BlockRef& block : listed.blocks) queues.back().expired_bytes -= block.bytes;
    }
    if (listed.blocks.empty()) continue;
    ArchivedQueue& queue = queues.back();
    queue.end = listed.end;
    queue.last = listed.blocks.back().last_record;
    queue.newest = listed.newest;
    queue.bytes = listed.bytes;
    queue.in_light_queues |= listed.in_light_queues;
  }
  catalog.queues = std::move(queues);
}

// kCorrupt would start a check of the local log.
Status AsBucketFault(const Status& error) {
  return IsMissingOrCorrupt(error) ? Status(StatusCode::kUnavailable, error.text()) : error;
}

std::string NewestManifestKey(const Catalog& catalog) {
  return catalog.SegmentFrom(catalog.runs.back().end - 1)->manifest_key();
}

Status EmptiedBucketError(const Catalog& catalog) {
  if (catalog.runs.empty()) return CatalogWriter::Interrupted();
  int64_t messages = 0;
  for (const ArchivedQueue& queue : catalog.queues) messages += queue.end - queue.min;
  return {StatusCode::kFailedPrecondition, StrCat("the bucket lacks ", catalog.marker_key(),
                                                  " and the newest manifest; set tieredStoreUrl to the "
                                                  "bucket and prefix that hold the archive. If they "
                                                  "were emptied, mqadmin archive --resume gives up the ",
                                                  messages, " archived messages")};
}

}  // namespace

// The marker is the oldest object, so a lifecycle rule removes it long before any unexpired message.
Async<BucketState> InspectBucket(const ArchiveContext& context) {
  const auto catalog = context.catalogs.newest();
  if (!catalog->exists()) co_return BucketState::kUnmarked;
  const Pending<Bytes> marker_download = context.bucket.Get(catalog->marker_key(), {0, 1});
  const Result<Bytes> marker = co_await marker_download.Wait();
  if (marker.ok()) co_return BucketState::kMarked;
  if (marker.status().code() != StatusCode::kNotFound) co_return marker.status();
  if (catalog->runs.empty() || catalog->queues.empty()) co_return BucketState::kUnmarked;
  const Pending<Bytes> manifest_download = context.bucket.Get(NewestManifestKey(*catalog), {0, 1});
  const Result<Bytes> manifest = co_await manifest_download.Wait();
  if (manifest.ok()) co_return BucketState::kUnmarked;
  if (manifest.status().code() != StatusCode::kNotFound) co_return manifest.status();
  co_return BucketState::kEmptied;
}

Async<Done> CheckBucket(const ArchiveContext& context) {
  const Result<BucketState> state = co_await InspectBucket(context);
  if (state.ok() && *state == BucketState::kEmptied) co_return EmptiedBucketError(*context.catalogs.newest());
  co_return ToResult(state.status());
}

Async<Done> ArchiveUploader::Run() {
  while (writer_.leading() && context_.catalogs.exists()) {
    const auto segment = context_.commit_log.Find(context_.catalogs.newest()->end);
    const Watermarks marks = context_.store.watermarks();
    if (segment == nullptr || std::min(marks.dispatched, marks.confirmed) <= segment->end()) break;
    const Result<Done> archived = co_await ArchiveSegment(segment);
    if (archived.status().code() == StatusCode::kCorrupt)
      context_.store.self_repair().CheckLog(segment->begin(), segment->end());
    if (!archived.ok()) co_return archived;
  }
  co_return Done{};
}

Async<Done> ArchiveUploader::ArchiveSegment(std::shared_ptr<SegmentFile> segment) {
  const uint64_t generation = context_.store.replication().generation();
  const auto base = context_.catalogs.newest();
  std::vector<ArchivedQueue> readable;
  for (const ArchivedQueue& queue : base->queues) {
    if (context_.catalogs.WithoutHidden(queue)) readable.push_back(queue);
  }
  const auto retention_of = [this](const std::string& topic) { return writer_.RetentionOf(topic); };
  SegmentPacker packer(context_.queues, segment);
  if (Status planned = packer.Plan(readable, retention_of); !planned.ok()) co_return planned;
  const auto expired = [&] { return packer.AllExpired(retention_of, context_.store.ExpiryTime()); };
  // An expired segment needs no bucket, so it cannot fill the disk during an outage.
  bool skip = expired();
  if (skip) {
    const Manifest nothing{segment->begin()};
    const Result<Done> checked = co_await CheckAgainstLog(nothing);
    if (checked.status().code() == StatusCode::kCancelled) co_return checked;
    skip = checked.ok();
  }
  std::optional<Manifest> manifest;
  if (!skip) {
    const Result<Done> prepared = co_await PrepareBucket(*base);
    if (!prepared.ok()) co_return prepared;
    if (std::exchange(upload_id_continues_at_, segment->end()) != segment->begin())
      upload_id_ = random_.Next();
    const ArchivedSegment target = base->UploadOf(segment->begin(), upload_id_);
    Result<Manifest> uploaded = co_await Upload(packer, target);
    if (!uploaded.ok()) co_return uploaded.status();
    manifest = *std::move(uploaded);
    const Result<Done> read = co_await ReadBack(target);
    if (!read.ok()) co_return read.status().Annotate("the upload cannot be read back");
    const Result<Done> checked = co_await CheckAgainstLog(*manifest);
    if (!checked.ok()) co_return checked;
  }
  const CatalogWriter::Edit edit = [&](Catalog& catalog) {
    if (catalog.directory != base->directory || catalog.end != segment->begin() ||
        context_.commit_log.min() > segment->begin() ||
        context_.store.replication().generation() != generation || (!manifest && !expired())) {
      return CatalogWriter::Interrupted();
    }
    catalog.end = segment->end();
    if (!manifest) return Status();
    abandoned_.clear();
    AddSegment(*manifest, upload_id_, catalog);
    return Status();
  };
  for (int attempt = 1;; ++attempt) {
    const Result<Done> committed = co_await writer_.Commit(edit);
    if (committed.ok() || committed.status().code() == StatusCode::kCancelled || attempt == kCatalogAttempts)
      co_return committed;
    (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic() + kUploadRetryDelay);
  }
}

Async<Done> ArchiveUploader::CheckAgainstLog(const Manifest& manifest) {
  const uint64_t generation = context_.store.replication().generation();
  SegmentChecker checker(context_, writer_, manifest);
  for (;;) {
    const Result<Progress> step = checker.Step();
    if (context_.commit_log.min() > manifest.begin || context_.store.replication().generation() != generation)
      co_return CatalogWriter::Interrupted();
    if (!step.ok() || *step == Progress::kIdle) co_return ToResult(step.status());
    (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic());
  }
}

// A segment in the catalog may leave the disk, so first prove that this bucket serves the requests of a
// reader.
Async<Done> ArchiveUploader::ReadBack(const ArchivedSegment& target) {
  if (has_read_back_) co_return Done{};
  Async<ManifestRef> download = context_.bucket.GetManifest(target);
  const Result<ManifestRef> manifest = co_await download;
  if (!manifest.ok()) co_return AsBucketFault(manifest.status());
  for (const ManifestQueue& queue : (*manifest)->queues | std::views::reverse) {
    if (queue.blocks.empty()) continue;
    const BlockRef& block = queue.blocks.back();
    const Pending<Bytes> range =
        context_.bucket.Get(target.ObjectKey(block.object), {block.position, block.bytes});
    const Result<Bytes> bytes = co_await range.Wait();
    const Status decoded =
        bytes.ok() ? DecodeBlock(queue.key, block, bytes->view(), block.position).status() : bytes.status();
    if (!decoded.ok()) co_return AsBucketFault(decoded);
    has_read_back_ = true;
    break;
  }
  co_return Done{};
}

Async<Done> ArchiveUploader::PrepareBucket(const Catalog& catalog) {
  if (!writer_.may_change_bucket()) co_return CatalogWriter::Interrupted();
  Result<BucketState> state = BucketState::kUnmarked;
  if (!catalog.runs.empty()) state = co_await InspectBucket(context_);
  if (!state.ok()) co_return state.status();
  if (*state == BucketState::kEmptied) co_return EmptiedBucketError(catalog);
  if (*state == BucketState::kUnmarked) {
    Async<Done> put = Put(catalog.marker_key(), Bytes::Static("OrbitMQ archive\n"));
    const Result<Done> marked = co_await put;
    if (!marked.ok()) co_return marked;
  }
  if (abandoned_.empty()) co_return Done{};
  const CatalogWriter::Edit unchanged = [](Catalog&) { return Status(); };
  const Result<Done> fenced = co_await writer_.Commit(unchanged);
  if (!fenced.ok()) co_return fenced;
  // Repeated attempts must not fill the bucket. What remains is deleted when the segment expires.
  const std::vector<std::string> keys = std::exchange(abandoned_, {});
  for (const std::string& key : keys) {
    const Pending<Done> deletion = context_.bucket.Delete(key);
    const Result<Done> deleted = co_await deletion.Wait();
    if (!deleted.ok()) break;
  }
  co_return Done{};
}

Async<Manifest> ArchiveUploader::Upload(SegmentPacker& packer, const ArchivedSegment& target) {
  std::deque<Pending<Done>> puts;
  Status failure;
  bool more = true;
  for (int64_t number = 0; more || !puts.empty();) {
    if (more && puts.size() < kConcurrentPutsMax) {
      Result<std::string> object = packer.NextObject();
      failure = object.status();
      if (const auto& suspect = packer.suspect())
        ReportSuspectMessage(context_, suspect->first, suspect->second);
      more = object.ok() && !object->empty();
      if (!more) continue;
      const std::string& key = abandoned_.emplace_back(target.ObjectKey(number++));
      Spawn(context_.executor, lifetime_.token(), Put(key, Bytes(*std::move(object))),
            puts.emplace_back().completion());
      continue;
    }
    const Result<Done> put = co_await puts.front().Wait();
    puts.pop_front();
    if (failure.ok()) failure = put.status();
    more &= failure.ok();
  }
  if (!failure.ok()) co_return failure;
  Manifest manifest = packer.TakeManifest();
  Result<std::string> encoded = manifest.Encode();
  if (!encoded.ok()) co_return encoded.status();
  Async<Done> last = Put(abandoned_.emplace_back(target.manifest_key()), Bytes(*std::move(encoded)));
  const Result<Done> put = co_await last;
  if (!put.ok()) co_return put.status();
  co_return manifest;
}

Async<Done> ArchiveUploader::Put(std::string key, Bytes content) {
  for (int attempt = 1;; ++attempt) {
    if (!writer_.may_change_bucket()) co_return CatalogWriter::Interrupted();
    const Pending<Done> upload = context_.bucket.Put(key, content);
    const Result<Done> put = co_await upload.Wait();
    if (put.ok() || BugInjected(Bug::kArchiveIgnoresFailedPut)) co_return Done{};
    if (attempt == kPutAttempts) co_return put;
    (void)co_await SleepUntil(context_.executor, context_.env.clock().Monotonic() + kUploadRetryDelay);
  }
}

}  // namespace orbitmq::store
