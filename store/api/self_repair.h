// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/completion.h"
#include "common/base/ids.h"
#include "orbitmq/time.h"
#include "store/api/replicated_log.h"

namespace orbitmq::store {

// What a broker can repair without an operator (decision 0179).
enum class RepairKind : uint8_t {
  kRecord,    // It replaced corrupt records with its master's.
  kQueue,     // It rebuilt consume queue entries or the key index from the log.
  kRestart,   // Its store failed, so it exits to be restarted.
  kSlowDisk,  // It stood aside, because its syncs are much slower than those of its peers.
  kFullDisk,  // As a full slave, it deleted a segment that only its outdated state still needed.
  kUpload,    // It handed over, because it could not upload to tiered storage.
};
// By RepairKind. They appear in a file, in metrics and in the runtime info.
inline constexpr std::array<std::string_view, 6> kRepairKindNames = {"record",    "queue",     "restart",
                                                                     "slow_disk", "full_disk", "upload"};

// The repairs of one kind since the data directory was created.
struct RepairSummary {
  int64_t count = 0;
  WallTime last_time{};
  std::string last_detail{};  // One line, for operators.
};
// Indexed by RepairKind.
using RepairSummaries = std::array<RepairSummary, kRepairKindNames.size()>;

// The store's part in automatic repairs. It follows up on every failed read of a queue by itself: it either
// rebuilds the queue's entries, or finds the corrupt record, which the replication code then replaces.
//
// Threads: any. No method blocks.
class SelfRepair {
 public:
  // Checks the records that start in [from, to), within the segment of `from`. Use it when someone else has
  // rejected them, or may have. `from` need not be the start of a record. Does nothing without
  // StoreOptions::needs_confirmation.
  virtual void CheckLog(LogOffset from, LogOffset to) = 0;
  // Where a record starts that is known to be corrupt on this disk.
  virtual std::optional<LogOffset> corrupt_record() const = 0;
  // Overwrites the log in place with verified records from a replica that has the same log, and syncs it.
  // Ignores the bytes beyond the end of the log. kFailedPrecondition unless the chunk begins at
  // corrupt_record(). `done` is called on a store executor.
  virtual void ReplaceRecords(ReplicaChunk chunk, Completion<Done> done) = 0;

  // Logs and counts a repair. The counts survive a restart if the disk has space for them.
  virtual void Record(RepairKind kind, std::string detail) = 0;
  virtual RepairSummaries summaries() const = 0;

 protected:
  ~SelfRepair() = default;
};

}  // namespace orbitmq::store
