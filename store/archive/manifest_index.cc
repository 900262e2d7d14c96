// SPDX-License-Identifier: Apache-2.0
#include "store/archive/manifest_index.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

constexpr int kCorruptManifestsMax = 64;
// Sequential reads find their position in the same segment or in the next one.
constexpr int kLinearProbes = 2;

}  // namespace

Pending<ManifestRef> ManifestIndex::Get(const ArchivedSegment& segment) {
  const std::string& key = segment.prefix;
  if (const auto cached = cache_.entries().find(key); cached != cache_.entries().end())
    return cache_.Use(cached->second);
  const auto [download, added] = downloads_.try_emplace(key);
  if (!added) return download->second;
  auto finish = [this, key, done = download->second.completion()](Result<ManifestRef> manifest) mutable {
    const auto node = downloads_.extract(key);
    if (manifest.ok()) cache_.Put(key, node.mapped(), (*manifest)->MemoryBytes());
    cached_bytes_.store(cache_.bytes());
    done(std::move(manifest));
  };
  Spawn(executor_, lifetime_.token(), bucket_.GetManifest(segment),
        lifetime_.GuardOn(executor_, std::move(finish)));
  return download->second;
}

Async<ManifestRef> ManifestIndex::FirstIntact(const Catalog& catalog, LogOffset from, LogOffset to) {
  Status problem(StatusCode::kNotFound, "the catalog lists no segment for these messages");
  for (int count = 0; count < kCorruptManifestsMax; ++count) {
    const auto segment = catalog.SegmentFrom(from);
    if (!segment || segment->begin >= to) break;
    const Pending<ManifestRef> download = Get(*segment);
    const Result<ManifestRef> manifest = co_await download.Wait();
    if (!IsMissingOrCorrupt(manifest.status())) co_return manifest;
    if (count == 0) problem = manifest.status();
    from = segment->begin + catalog.segment_bytes;
  }
  co_return problem;
}

Async<ManifestRef> ManifestIndex::Locate(const Search& search) {
  const Catalog& catalog = *search.catalog;
  const auto reached = [&search](const Manifest& manifest) {
    const ManifestQueue* queue = manifest.Find(search.queue);
    return queue == nullptr || search.reached(*queue);
  };
  const LogOffset end = catalog.SegmentOf(search.queue.last) + catalog.segment_bytes;
  LogOffset low = std::max(search.queue.since, catalog.SegmentOf(search.from));
  LogOffset high = catalog.SegmentOf(search.queue.last);
  for (int probe = 0; low < high; ++probe) {
    const LogOffset middle = probe < kLinearProbes ? low : catalog.SegmentOf(low + (high - low) / 2);
    const Result<ManifestRef> manifest = co_await FirstIntact(catalog, middle, high);
    if (!manifest.ok() && !IsMissingOrCorrupt(manifest.status())) co_return manifest;
    if (manifest.ok() && !reached(**manifest)) {
      low = (*manifest)->begin + catalog.segment_bytes;
    } else {
      high = middle;
    }
  }
  const Result<ManifestRef> found = co_await FirstIntact(catalog, low, end);
  if (!found.ok()) co_return found;
  const ArchivedSegment first = *catalog.SegmentFrom(low);
  const ManifestQueue* queue = (*found)->Find(search.queue);
  if (queue != nullptr && !queue->blocks.empty() && search.reached(*queue) &&
      ((*found)->begin == first.begin || search.starts_before(queue->blocks.front()))) {
    co_return found;
  }
  co_return Status(StatusCode::kCorrupt, StrCat(first.manifest_key(), " is missing or corrupt"));
}

}  // namespace orbitmq::store
