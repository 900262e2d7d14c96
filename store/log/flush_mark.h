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

  FlushMark(FileSystem& files, const std::string& root);

  // Durably sets the mark; to 0 if the disk is full. Call at startup and before a truncation.
  Status Set(LogOffset flushed);
  // Call after a flush. The value survives a crash of the process, and after Sync also a power loss. A failed
  // write only leaves the mark too low.
  void Advance(LogOffset flushed) {
    if (file_ != nullptr) (void)Write(flushed);
  }
  Status Sync() { return file_ == nullptr ? Status() : file_->Sync(); }

 private:
  Status Open();
  Status Write(LogOffset flushed);

  FileSystem& files_;
  const std::string path_;
  std::unique_ptr<File> file_;
};

}  // namespace orbitmq::store
