// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/env/lifetime.h"
#include "store/archive/catalog_writer.h"
#include "store/archive/segment_packer.h"

namespace orbitmq::store {

enum class BucketState : uint8_t {
  kMarked,    // It has the archive's marker.
  kUnmarked,  // It lacks only the marker, as far as can be told. An archive without messages fits any bucket.
  kEmptied,   // Or it is another bucket.
};
Async<BucketState> InspectBucket(const ArchiveContext& context);
// Fails for kEmptied.
Async<Done> CheckBucket(const ArchiveContext& context);

// Uploads the master's full segments in order, and adds each one to the catalog.
//
// Threads: the context's executor.
// Invariant: an upload id is used for only one attempt at a segment, so no upload replaces another's objects.
class ArchiveUploader final {
 public:
  ArchiveUploader(const ArchiveContext& context, CatalogWriter& writer)
      : context_(context), writer_(writer), random_(context.env.NewRandom("archive-upload")) {}

  // Continues until no segment is left.
  Async<Done> Run();

 private:
  Async<Done> ArchiveSegment(std::shared_ptr<SegmentFile> segment);
  Async<Done> CheckAgainstLog(const Manifest& manifest);
  Async<Done> ReadBack(const ArchivedSegment& target);
  Async<Done> PrepareBucket(const Catalog& catalog);
  Async<Manifest> Upload(SegmentPacker& packer, const ArchivedSegment& target);
  Async<Done> Put(std::string key, Bytes content);

  const ArchiveContext& context_;
  CatalogWriter& writer_;
  Random random_;
  uint64_t upload_id_ = 0;
  bool has_read_back_ = false;
  LogOffset upload_id_continues_at_{-1};
  std::vector<std::string> abandoned_;  // The keys of an attempt that no catalog can refer to.
  Lifetime lifetime_;
};

}  // namespace orbitmq::store
