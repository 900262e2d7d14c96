// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "broker/metadata/table_journal.h"
#include "common/base/completion.h"
#include "common/base/limits.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"

namespace orbitmq::broker {

// Persists a table as one of Apache's config/*.json files. The content is rendered and the file atomically
// replaced on the disk executor; changes made during a write are coalesced into the next one.
//
// Threads: Save from any thread. Destroy it after the disk executor has stopped.
// Invariants: (1) when a Save completes successfully, the file and its journal have everything that the table
// held at the time of the call; (2) a failed write is retried automatically after kRetryAfter.
class PersistedFile final {
 public:
  // Called on the disk executor; must be thread-safe.
  using Render = UniqueFunction<std::string()>;
  // Called on the disk executor after each Render, to persist state that the rendered content depends on. If
  // it fails, the file is not replaced and the write counts as failed.
  using BeforeWrite = UniqueFunction<Status()>;
  PersistedFile(Env& env, Executor& disk, std::string path, Render render, BeforeWrite before_write = {});

  // `done` (may be empty) is called on the disk executor.
  void Save(Completion<Done> done = {});
  // A table that reports its changes here may have them appended instead of rewriting the file. The file is
  // then rewritten within kFoldJournalAfter.
  TableJournal& journal() { return journal_; }
  // Writes on the calling thread: the disk executor, or any that may block before the first Save.
  Status SaveNow();
  // Like SaveNow, but writes only if the table has `changed` or an earlier write is outstanding or has
  // failed.
  Status SaveNowIfStale(bool changed) { return changed || stale_.load() ? SaveNow() : Status(); }

  // Passes the file's content to `read`. If the file is missing or `read` rejects it, falls back to the .bak
  // file and logs which one was used. If neither exists, `read` is not called. kCorrupt: neither file is
  // intact (common/env/file_with_backup.h). kPermissionDenied from `read` is returned without a fallback.
  // Blocks.
  static Status Load(Env& env, const std::string& path, UniqueFunction<Status(std::string_view)> read,
                     uint64_t bytes_max = limits::kTableFileBytesMax);

 private:
  Progress Write();
  Status AppendOrRewrite();

  static constexpr Duration kRetryAfter = std::chrono::seconds(1);
  static constexpr Duration kFoldJournalAfter = std::chrono::seconds(30);
  Env& env_;
  Executor& disk_;
  const std::string path_;
  Render render_;
  BeforeWrite before_write_;
  TableJournal journal_;
  std::atomic<bool> stale_{false};
  // These three are owned by the disk executor.
  bool failing_ = false;
  Timer retry_;
  Timer fold_journal_;
  Mutex mutex_;
  std::vector<Completion<Done>> waiting_ ORBITMQ_GUARDED_BY(mutex_);
  CoalescedTask step_task_;
};

}  // namespace orbitmq::broker
