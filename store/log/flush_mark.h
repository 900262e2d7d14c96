// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>

#include "common/base/ids.h"
#include "common/env/file_system.h"

namespace orbitmq::store {

// The file orbitmq/flushed: a log offset below which the log has been flushed, so that recovery can tell
// corruption from a write that a crash interrupted. It may lag behind the log, but is never ahead of it.
//
// Format: docs/internals/store-format/checkpoints.md "Flush mark".
// Threads: Sync may run concurrently with Advance; otherwise one at a time. All methods block.
class FlushMark final {
 public:
  // 0 if the file is missing, empty or corrupt.
  static Result<LogOffset> Load(FileSystem& files, const std::string& root);

  // Creates the file if necessary, and calls Reset. Succeeds without a file if the disk is full.
  Status Open(FileSystem& files, const std::string& root, LogOffset flushed);
  // Durably sets the mark; to 0 if the disk is full. Call before the log is truncated.
  Status Reset(LogOffset flushed);
  // The new value survives a crash of the process, and after Sync also a power loss. A failed write only
  // leaves the mark too low.
  void Advance(LogOffset flushed) { (void)Write(flushed); }
  Status Sync() { return file_ == nullptr ? Status() : file_->Sync(); }

 private:
  Status Write(LogOffset flushed);

  std::unique_ptr<File> file_;
};

}  // namespace orbitmq::store
