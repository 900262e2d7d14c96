// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "common/env/lifetime.h"
#include "store/archive/archive_bucket.h"
#include "store/archive/lru_map.h"

namespace orbitmq::store {

// Caches manifests, and searches them for a position in a queue.
// Threads: `executor`, except for cached_bytes.
class ManifestIndex final {
 public:
  ManifestIndex(Executor& executor, ArchiveBucket& bucket, int64_t cache_bytes)
      : executor_(executor), bucket_(bucket), cache_(cache_bytes) {}

  // Concurrent calls share one download.
  Pending<ManifestRef> Get(const ArchivedSegment& segment);

  struct Search {
    std::shared_ptr<const Catalog> catalog;
    ArchivedQueue queue;
    LogOffset from;  // The position is not in an earlier segment.
    // Whether the position is in this manifest's segment or in an earlier one.
    std::function<bool(const ManifestQueue&)> reached;
    // Whether the position cannot be before this block.
    std::function<bool(const BlockRef&)> starts_before;
  };
  // Yields the manifest of the segment that holds the position. It lists the queue, with blocks. A corrupt
  // manifest fails only the searches whose position may be in its segment.
  Async<ManifestRef> Locate(const Search& search);

  int64_t cached_bytes() const { return cached_bytes_.load(); }

 private:
  // The first intact manifest in [from, to), or else the first error. kNotFound if there is no segment.
  Async<ManifestRef> FirstIntact(const Catalog& catalog, LogOffset from, LogOffset to);

  Executor& executor_;
  ArchiveBucket& bucket_;
  LruMap<std::string, Pending<ManifestRef>> cache_;
  std::map<std::string, Pending<ManifestRef>> downloads_;
  std::atomic<int64_t> cached_bytes_{0};
  Lifetime lifetime_;
};

}  // namespace orbitmq::store
