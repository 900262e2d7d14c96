// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "tools/mqstore/verify.h"

namespace orbitmq::tools {

// Repairs a store without losing any readable record that was flushed. Everything that it changes is first
// copied to <root>/orbitmq/repair-<UTC time>/.
//
//  - A torn tail is truncated, as recovery would.
//  - Corrupt bytes that are followed by records are overwritten with padding records that belong to no queue
//    (transaction rollbacks), so that every scanner, including Apache's, can skip them.
//  - Queues and index that differ from the log are moved aside and rebuilt from the log. Queues without
//    messages in the log are kept, because only their files record their next offset.
//  - No other file changes, except as its rule in store/api/store_files.cc says.
//
// Threads: one.
class StoreRepair final {
 public:
  StoreRepair(Env& env, const StoreLocation& location, const VerifyResult& found)
      : env_(env), location_(location), verify_result_(found) {}

  enum class Rebuild : uint8_t { kIfNeeded, kAlways };
  // Describes what Run would do, one sentence per step. Empty if there is nothing to do.
  Result<std::vector<std::string>> Plan(StoreDirectory& store, Rebuild rebuild);
  // kFailedPrecondition if the plan gives up messages that another replica may still have. A replica copies
  // only the end of a log, so it never gets them back.
  Status CheckNoAvoidableLoss(StoreDirectory& store) const;
  // Performs the repair. Releases the lock held by `store`, because the rebuild opens the store.
  Status Run(StoreDirectory& store);
  const std::string& backup_directory() const { return backup_directory_; }

 private:
  Status BackUpRange(StoreDirectory& store, const LogWalk::Corruption& corruption);
  Status PadRange(StoreDirectory& store, const LogWalk::Corruption& corruption);
  Status PadPiece(const store::SegmentFile& segment, LogOffset begin, LogOffset end, WallTime store_time);
  Status WriteAt(const store::SegmentFile& segment, LogOffset at, std::string_view bytes);
  Status TruncateTail(StoreDirectory& store, const LogWalk::Corruption& corruption);
  Status MoveToBackup(const std::string& path);
  Status MoveQueuesToBackup(const std::string& root);
  Status MoveDerivedFilesToBackup(StoreDirectory& store);
  Status RecoverStore(StoreDirectory& store);
  bool KeepsQueue(const QueueKey& queue, const std::string& directory) const;

  Env& env_;
  const StoreLocation& location_;
  const VerifyResult& verify_result_;
  bool rebuild_ = false;
  std::string backup_directory_;
};

}  // namespace orbitmq::tools
