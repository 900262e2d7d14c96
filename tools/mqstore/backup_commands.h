// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"

namespace orbitmq::tools {

// The command line of one of mqstore's backup commands.
struct BackupCommand {
  std::string name{};
  std::vector<std::string> directories{};
  std::string commit_log_dir{};
  int64_t id = 0;    // 0 if not given.
  int64_t keep = 0;  // 0 if not given.
  bool full = false;
  bool take_over = false;
  bool json = false;
  bool dry_run = false;
  bool yes = false;
};

bool IsBackupCommand(std::string_view name);

// Runs the command and prints its results. Errors: kInvalidArgument for a usage error, kCorrupt for a corrupt
// backup, and others if a directory is unreadable or in use.
Status RunBackupCommand(Env& env, const BackupCommand& command);

}  // namespace orbitmq::tools
