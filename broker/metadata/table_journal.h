// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/file_system.h"
#include "remoting/protocol/bodies/data_version.h"

namespace orbitmq::broker {

// Persists new entries of a large table without rewriting the table's file, so that the cost of creating a
// topic or group does not depend on how many there are (decision 0127). PersistedFile folds the journal into
// the file shortly afterwards.
//
// Threads: Add and RequireRewrite from any thread; Replay at startup; the rest on the disk executor.
// Format: one line per entry, "VERSION_BEFORE VERSION_AFTER JSON". A line applies only to a table that has
// exactly VERSION_BEFORE, so a stale journal has no effect on a file that any broker has rewritten since.
class TableJournal final {
 public:
  // Smaller tables are cheap to rewrite, and do not use the journal.
  static constexpr size_t kTableSizeMin = 1000;

  TableJournal(FileSystem& files, const std::string& table_path)
      : files_(files), path_(table_path + ".journal") {}

  // Calls `apply` for each entry that follows `version`, and advances `version`. Stops at an incomplete line,
  // which was never acknowledged. Errors: the file system's. Blocks.
  Status Replay(proto::DataVersion& version, const std::function<bool(std::string_view json)>& apply);

  // The table must report every change with one of these two, in the order of its versions.
  void Add(const proto::DataVersion& before, const proto::DataVersion& after, std::string_view json);
  void RequireRewrite();

  // Makes all changes durable by appending them. Returns false if the table's file must be rewritten instead;
  // the caller must then render the table and call OnRewritten.
  bool TryAppend();
  void OnRewritten(const Status& status);
  bool empty() const { return bytes_ == 0; }

 private:
  Status Append(std::string_view lines);

  FileSystem& files_;
  const std::string path_;
  bool exists_ = false;
  uint64_t bytes_ = 0;  // Appended since the last rewrite.
  Mutex mutex_;
  std::string pending_ ORBITMQ_GUARDED_BY(mutex_);
  bool needs_rewrite_ ORBITMQ_GUARDED_BY(mutex_) = true;
};

}  // namespace orbitmq::broker
