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
// Threads: one at a time. All methods block.
class FlushMark final {
 public:
  // 0 if the file is missing, empty or corrupt.
  static Result<LogOffset> Load(FileSystem& files, const std::string& root);

  FlushMark(FileSystem& files, const std::string& root);

  // Durably sets the mark; to 0 if the disk is full. Call after a flush and before a truncation.
  Status Set(LogOffset flushed);

 private:
  Status Open();

  FileSystem& files_;
  const std::string path_;
  std::unique_ptr<File> file_;
};

}  // namespace orbitmq::store
