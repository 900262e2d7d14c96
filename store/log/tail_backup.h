// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/env/file_system.h"
#include "store/log/commit_log.h"

namespace orbitmq::store {

// A backup of the log tail that a follower truncated because it differed from the leader's log, or that
// recovery truncated although it had valid records. It may be the only copy of these messages. Retention
// keeps it until disk usage exceeds diskMaxUsedSpaceRatio.
//
// Format: <root>/orbitmq/cut/<epoch ms>-<begin>-<end>/commitlog holds segments that contain only the
// truncated bytes, at their original offsets. `mqstore dump DIRECTORY --from-offset BEGIN` reads them.
//
// Threads: all three functions block. After recovery, only the disk executor creates and removes backups.
struct TailBackup {
  std::string directory;
  LogOffset begin;
  LogOffset end;
  int64_t created_ms = 0;  // Wall-clock time.
};

// Copies the log from `begin` to `end`. Leaves no files on error.
Result<TailBackup> BackUpTail(FileSystem& files, const std::string& root, const CommitLog& log,
                              LogOffset begin, LogOffset end, int64_t now_ms);
// Oldest first. Empty if the directory cannot be listed.
std::vector<TailBackup> ListTailBackups(FileSystem& files, const std::string& root);
Status RemoveTailBackup(FileSystem& files, const TailBackup& backup);

}  // namespace orbitmq::store
