// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/file_system.h"

namespace orbitmq {

// For a process that works in a directory to which a less privileged account can write.
struct LinkRules {
  // Symbolic links below these are not followed. Paths must start with the same text, which has no trailing
  // slash.
  std::vector<std::string> untrusted_directories{};
  std::vector<std::string> allowed_targets{};  // Except for links to exactly these directories.
  std::string remedy{};                        // Ends the text of the error, which is kPermissionDenied.
};

// The real file system. It creates files and directories that other users cannot access. Locks are Linux
// open-file-description locks on the first byte. They conflict with fcntl locks in other processes, such as a
// Java broker's FileChannel.tryLock, and with a second Lock in this process.
// On Windows, files inherit the access rules of their directory, and `rules` has no effect.
std::unique_ptr<FileSystem> NewRealFileSystem(LinkRules rules = {});

}  // namespace orbitmq
