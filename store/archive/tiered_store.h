// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/archive/catalog_log.h"

namespace orbitmq::store {

// Implements Archive, and joins the local and the archived part of each queue. Without a bucket it has no
// threads, and without an archive it only forwards to the local reader.
//
// Threads: see Archive and QueueReader. The disk executor must stop before this object is destroyed.
// Invariant: a read consults the catalog after the local queue, because a catalog precedes the local deletion
// that it allows.
class TieredStore final : public Archive {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk_executor;
    MessageStore& store;
    const CommitLog& commit_log;
    const QueueTable& queues;
    const StoreReader& local;
    CatalogLog& catalogs;
    const StoreOptions& options;
  };
  explicit TieredStore(Dependencies deps);
  ~TieredStore() override;

  // See StoreReader and MessageStore for these three.
  std::optional<QueueSlice> Read(const StoreReader::ReadParams& params);
  std::optional<OffsetRange> Range(const QueueKey& queue) const;
  std::optional<WallTime> StoreTimeAt(const QueueKey& queue, QueueOffset offset);

  void Start(ArchiveOptions options) override;
  void Poll() override;
  void Stop() override;
  bool LacksUnarchivedSegments() const override;
  UploadHealth upload_health() const override;
  QueueTiers TiersOf(const QueueKey& queue) const override;
  void WhenFetched(const QueueKey& queue, QueueOffset from, Completion<Done> done) override;
  void OffsetAtTime(const QueueKey& queue, WallTime time, TimeBoundary boundary,
                    Completion<QueueOffset> done) override;
  bool MayHoldRecord(LogOffset at) const override;
  void FindRecord(RecordSearch search, Completion<Bytes> done) override;
  ArchiveReport Report() const override;
  uint64_t change_count() const override { return deps_.catalogs.change_count(); }
  void Change(ArchiveChange change, Completion<Done> done) override;
  void Verify(std::string cursor, VerifyDepth depth, Completion<ArchiveVerification> done) override;

 private:
  struct Parts;
  // The archived part of a queue whose local part ends at `local_max`.
  std::optional<ArchivedQueue> ArchivedPart(const QueueKey& queue, QueueOffset local_max) const;
  // Whether this master may lack messages of the topic that another replica has. Until it declares the gap,
  // that replica may take over, so nothing may tell a consumer that they are gone.
  bool IsGapUndecided(std::string_view topic) const;

  Dependencies deps_;
  std::unique_ptr<Parts> parts_;  // Null before Start, as in the offline tools.
};

}  // namespace orbitmq::store
