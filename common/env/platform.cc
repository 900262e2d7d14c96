// SPDX-License-Identifier: Apache-2.0
#include "common/env/platform.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/random.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <utility>
#include <vector>

#include <pwd.h>

#include "common/base/strings.h"

#if defined(__linux__)
#include <sys/syscall.h>
#endif

namespace orbitmq {

#if defined(__APPLE__)

void SetThreadName(const std::string& name) { pthread_setname_np(name.substr(0, 15).c_str()); }

bool IsMainThread() { return pthread_main_np() == 1; }

const char* ExecutableName() { return getprogname(); }

std::optional<uint64_t> KernelRandom() {
  uint64_t value = 0;
  arc4random_buf(&value, sizeof(value));
  return value;
}

timespec ModificationTime(const struct stat& file) { return file.st_mtimespec; }

timespec StatusChangeTime(const struct stat& file) { return file.st_ctimespec; }

int SyncToMedia(int fd) {
  if (fcntl(fd, F_FULLFSYNC) != -1) return 0;
  // Some network file systems have only fsync. After an I/O error, its success would prove nothing.
  return errno == ENOTSUP || errno == ENOTTY || errno == EINVAL ? fsync(fd) : -1;
}

int SyncDataToMedia(int fd) { return SyncToMedia(fd); }

#else

void SetThreadName(const std::string& name) {
  pthread_setname_np(pthread_self(), name.substr(0, 15).c_str());
}

// gettid() needs glibc 2.30.
bool IsMainThread() { return syscall(SYS_gettid) == getpid(); }

const char* ExecutableName() { return program_invocation_short_name; }

std::optional<uint64_t> KernelRandom() {
  uint64_t value = 0;
  if (getrandom(&value, sizeof(value), GRND_NONBLOCK) != static_cast<ssize_t>(sizeof(value)))
    return std::nullopt;
  return value;
}

timespec ModificationTime(const struct stat& file) { return file.st_mtim; }

timespec StatusChangeTime(const struct stat& file) { return file.st_ctim; }

int SyncToMedia(int fd) { return fsync(fd); }

int SyncDataToMedia(int fd) { return fdatasync(fd); }

#endif

long OnlineProcessorCount() { return sysconf(_SC_NPROCESSORS_ONLN); }

std::string EnvironmentVariable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string HomeDirectory() {
  if (std::string home = EnvironmentVariable(kHomeVariable); !home.empty()) return home;
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> buffer(size_t{16} << 10);
  getpwuid_r(getuid(), &entry, buffer.data(), buffer.size(), &found);
  return found == nullptr ? "" : found->pw_dir;
}

bool IsDistinctInFileNames(char c) { return c != '/'; }

std::string ChangeMarkOf(const std::string& path) {
  struct stat file {};
  (void)stat(path.c_str(), &file);  // A missing file has version zero.
  const timespec changed = StatusChangeTime(file);
  return StrCat(file.st_ino, " ", file.st_size, " ", changed.tv_sec, ".", changed.tv_nsec);
}

// The linker's flags keep the library loaded.
void AtProcessExit(void (*handler)()) { std::atexit(handler); }

bool AtFork(const ForkHandlers& handlers) {
  return pthread_atfork(handlers.before, handlers.in_parent, handlers.in_child) == 0;
}

void SleepForever() {
  for (;;) pause();
}

bool IsKernelAtLeast(int major, int minor) {
  utsname system{};
  std::pair<int, int> running;
  return ::uname(&system) == 0 &&
         std::sscanf(system.release, "%d.%d", &running.first, &running.second) == 2 &&
         running >= std::pair(major, minor);
}

bool WriteFully(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = RetryOnEintr([&] { return ::write(fd, bytes.data(), bytes.size()); });
    if (written < 0) return false;
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return true;
}

bool SetNonBlockingAndCloseOnExec(int fd) {
  return fcntl(fd, F_SETFD, FD_CLOEXEC) != -1 && fcntl(fd, F_SETFL, O_NONBLOCK) != -1;
}

}  // namespace orbitmq
