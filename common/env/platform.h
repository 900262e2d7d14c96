// SPDX-License-Identifier: Apache-2.0
// Operations that Linux, macOS and Windows, or their C libraries, provide under different names (decision
// 0157).
#pragma once

#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>

#ifndef _WIN32
#include <dlfcn.h>
#endif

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

#ifdef _WIN32
inline constexpr char kPathSeparators[] = "/\\";
inline constexpr char kHomeVariable[] = "USERPROFILE";
#else
inline constexpr char kPathSeparators[] = "/";
inline constexpr char kHomeVariable[] = "HOME";
#endif

// The system's CA bundle on Debian, RHEL and SUSE. The tarball's OpenSSL and libcurl know only Debian's.
inline constexpr std::array kSystemCaBundles = {"/etc/ssl/certs/ca-certificates.crt",
                                                "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"};

// Names the calling thread for debuggers and profilers. Only the first 15 characters are used.
void SetThreadName(const std::string& name);
bool IsMainThread();
long OnlineProcessorCount();
// The name of the executable, without its directory.
const char* ExecutableName();
// Returns nullopt early in boot, before the kernel has enough entropy.
std::optional<uint64_t> KernelRandom();

// In UTF-8. Both are empty if there is none.
std::string EnvironmentVariable(const char* name);
std::string HomeDirectory();
// Whether a file name can contain the character, and differs from names with any other one in its place.
bool IsDistinctInFileNames(char c);
// A text that changes whenever the file is written, replaced or deleted.
std::string ChangeMarkOf(const std::string& path);

// Like atexit, but also in a DLL the handler runs while the other threads are alive. The library then stays
// loaded.
void AtProcessExit(void (*handler)());
// Windows kills all other threads before it runs the static destructors of DLLs.
#ifdef _WIN32
bool OtherThreadsWereKilled();
#else
constexpr bool OtherThreadsWereKilled() { return false; }
#endif

struct ForkHandlers {
  void (*before)();
  void (*in_parent)();
  void (*in_child)();
};
bool AtFork(const ForkHandlers& handlers);

// FindLoadedFunction returns null if neither the executable nor a library exports the name. These are inline
// on POSIX, so that only their callers need libdl.
#ifdef _WIN32
void* FindLoadedFunction(const char* name);
bool IsInLoadedLibrary(void* address);
#else
inline void* FindLoadedFunction(const char* name) { return dlsym(RTLD_DEFAULT, name); }
inline bool IsInLoadedLibrary(void* address) {
  Dl_info library{};
  return dladdr(address, &library) != 0;
}
#endif
[[noreturn]] void SleepForever();

// The rest does not exist on Windows.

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
