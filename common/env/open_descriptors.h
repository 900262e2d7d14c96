// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <dirent.h>

#include <cstdlib>
#include <vector>

namespace orbitmq {

// Returns this process's descriptors from `first` (at least 1) on, for a child process to close; closefrom
// needs glibc 2.34. Some may be closed again already. Returns none without /proc. Thread-safe, but not
// async-signal-safe.
inline std::vector<int> OpenDescriptorsFrom(int first) {
  std::vector<int> found;
  DIR* const directory = opendir("/proc/self/fd");
  if (directory == nullptr) return found;
  while (const dirent* entry = readdir(directory)) {
    const int descriptor = std::atoi(entry->d_name);  // 0 for "." and "..".
    if (descriptor >= first) found.push_back(descriptor);
  }
  closedir(directory);
  return found;
}

}  // namespace orbitmq
