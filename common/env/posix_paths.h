// SPDX-License-Identifier: Apache-2.0
// What the POSIX file system needs to reach a path: descriptors, errors, and the rules for symbolic links.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <string>
#include <string_view>
#include <utility>

#include "common/env/real_file_system.h"

namespace orbitmq {

// Opens a directory only to reach its entries, which needs no permission to read it.
#if defined(O_PATH)
inline constexpr int kSearchDirectoryFlags = O_PATH | O_DIRECTORY | O_CLOEXEC;
#else
inline constexpr int kSearchDirectoryFlags = O_SEARCH | O_CLOEXEC;
#endif

// Returns "<operation> <path>: <message>", with the code and reason that File documents.
Status ErrnoStatus(std::string_view operation, std::string_view path, int error);

// Owns a file descriptor.
class Descriptor final {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() {
    // Linux releases the descriptor even if close fails, and Sync is responsible for durability.
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

// The arguments for openat and similar calls. The directory is held open, so a link that appears later cannot
// redirect the call.
struct PathLocation {
  Descriptor directory{AT_FDCWD};
  std::string name;
  bool untrusted = false;  // `name` must not be followed if it is a link.
};

// Opens the directories on the way to `path` as far as they are untrusted. To follow a link at its end too,
// append
// "/.". Errors: those of ErrnoStatus, and LinkRejection.
Result<PathLocation> LocatePath(const LinkRules& rules, const std::string& path);

// kPermissionDenied, with LinkRules::remedy.
Status LinkRejection(const LinkRules& rules, std::string_view path);

}  // namespace orbitmq
