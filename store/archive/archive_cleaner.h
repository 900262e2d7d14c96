// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>

#include "store/archive/catalog_writer.h"

namespace orbitmq::store {

// Hides the archive's expired messages by whole segments, and later deletes the objects that no readable
// message is in.
//
// Threads: the context's executor.
// Invariants:
//   1. It deletes only what a durable catalog no longer refers to. No later catalog can refer to it again, so
//      a request that arrives after an election does no harm.
//   2. Garbage leaves the catalog only after its objects are deleted.
class ArchiveCleaner final {
 public:
  ArchiveCleaner(const ArchiveContext& context, CatalogWriter& writer) : context_(context), writer_(writer) {}

  Async<Done> Run();

 private:
  // Each of these two does a bounded amount of work, and yields whether there was any.
  Async<bool> Expire();
  Async<bool> Collect();
  // Whether the bucket has objects below the first segment that the catalog needs.
  Async<bool> HasUnusedSegments(const Catalog& catalog);
  // The first intact manifest from that segment on; null if there is none.
  Async<ManifestRef> NextManifest(const Catalog& catalog, LogOffset from);
  Async<Done> CollectSegment(const Catalog& catalog, const ArchivedSegment& segment);
  // Deletes the objects of all uploads of the segments in [begin, end), except those to `keep`.
  Async<Done> DeleteObjects(const Catalog& catalog, LogOffset begin, LogOffset end,
                            const std::set<std::string>& keep);

  const ArchiveContext& context_;
  CatalogWriter& writer_;
  // Manifest::newest for each ArchivedQueue::since, so that an idle archive causes no requests.
  std::map<LogOffset, WallTime> segment_times_;
  WallTime orphans_searched_at_{};
};

}  // namespace orbitmq::store
