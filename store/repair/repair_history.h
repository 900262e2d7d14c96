// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "store/api/self_repair.h"

namespace orbitmq::store {

// The file orbitmq/repairs, which keeps a restart from hiding a failing disk.
//
// Format: docs/internals/store-format/checkpoints.md "Repair history".
// Threads: any, except for Load.
class RepairHistory final {
 public:
  // `disk_executor` writes the file. Stop it before destroying this object.
  RepairHistory(Env& env, Executor& disk_executor, const std::string& root);

  // Call it first. Blocks. The file only informs, so whatever cannot be read counts as no repair.
  void Load();
  // See SelfRepair for both.
  void Record(RepairKind kind, std::string detail);
  RepairSummaries summaries() const;
  // Where a record was last known to be corrupt, so that the next process checks it again.
  void SetCorruptRecord(std::optional<LogOffset> at);
  std::optional<LogOffset> corrupt_record() const;

 private:
  void Save();

  Env& env_;
  Executor& disk_executor_;
  const std::string path_;
  mutable Mutex mutex_;
  RepairSummaries summaries_ ORBITMQ_GUARDED_BY(mutex_);
  std::optional<LogOffset> corrupt_record_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::store
