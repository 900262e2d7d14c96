// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "common/env/coalesced_task.h"
#include "store/archive/catalog_writer.h"
#include "store/log/log_scanner.h"

namespace orbitmq::store {

// Scans a full segment before a catalog lets all replicas delete it. It finds what a SegmentPacker cannot: a
// message that a corrupt consume queue has left out of the manifest, and a wrong record CRC.
// Rules: docs/internals/store-format/archive.md "Checks".
//
// Threads: the context's executor. Blocks on the local disk.
// Invariant: the result is valid only if the segment is still in the log afterwards.
class SegmentChecker final {
 public:
  // The arguments must outlive it. The manifest of a segment that is not uploaded has no queues.
  SegmentChecker(const ArchiveContext& context, const CatalogWriter& writer, const Manifest& manifest);

  // Checks the next records; kIdle after the last one. kCorrupt names the record and the remedy.
  Result<Progress> Step();

 private:
  Status CheckIntegrity() const;  // Of the scanner's record.
  bool IsUploaded(const MessageView& record) const;
  Status CheckOmission(const MessageView& record) const;
  // Whether the consume queue has hidden or replaced the record, and has not lost it.
  Result<bool> WasDropped(const MessageView& record) const;
  // Whether `unit` points to another record with the same queue offset, as in a re-created topic.
  Result<bool> PointsToSuccessor(const QueueUnit& unit, const MessageView& record) const;

  const ArchiveContext& context_;
  const CatalogWriter& writer_;
  const Manifest& manifest_;
  const LogOffset end_;
  LogScanner scanner_;
};

// Reads the message like a consumer, so that the store rebuilds its queue entry if that is corrupt.
void ReportSuspectMessage(const ArchiveContext& context, const QueueKey& queue, QueueOffset at);

}  // namespace orbitmq::store
