// SPDX-License-Identifier: Apache-2.0
// Operations that Linux and macOS, or their C libraries, provide under different names (decision 0157).
#pragma once

#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>

// 1 if the event loop and the sockets use Linux's own system calls, and 0 if they use the portable ones. The
// `platforms` stage sets it to 0 on Linux, to run the code that macOS uses.
#if !defined(ORBITMQ_LINUX_IO)
#if defined(__linux__)
#define ORBITMQ_LINUX_IO 1
#else
#define ORBITMQ_LINUX_IO 0
#endif
#endif

namespace orbitmq {

// The system's CA bundle on Debian, RHEL and SUSE. The tarball's OpenSSL and libcurl know only Debian's.
inline constexpr std::array kSystemCaBundles = {"/etc/ssl/certs/ca-certificates.crt",
                                                "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"};

// Names the calling thread for debuggers and profilers. Only the first 15 characters are used.
void SetThreadName(const std::string& name);
bool IsMainThread();
// The name of the executable, without its directory.
const char* ExecutableName();
// Returns nullopt early in boot, before the kernel has enough entropy.
std::optional<uint64_t> KernelRandom();
bool IsKernelAtLeast(int major, int minor);

// Retries a system call on EINTR.
template <class Call>
auto RetryOnEintr(Call call) {
  decltype(call()) result;
  do {
    result = call();
  } while (result < 0 && errno == EINTR);
  return result;
}
// Returns false and sets errno on failure. Async-signal-safe.
bool WriteFully(int fd, std::string_view bytes);

timespec ModificationTime(const struct stat& file);
timespec StatusChangeTime(const struct stat& file);

// Like fsync and fdatasync on Linux: on success, the data has also left the drive's cache.
int SyncToMedia(int fd);
int SyncDataToMedia(int fd);

// For a descriptor that could not be created with these flags. Returns false and sets errno on failure.
bool SetNonBlockingAndCloseOnExec(int fd);

}  // namespace orbitmq
