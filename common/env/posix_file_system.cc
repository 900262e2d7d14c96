// SPDX-License-Identifier: Apache-2.0
// Implements common/env/real_file_system.h for Linux and macOS.
#include <dirent.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include <limits.h>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/platform.h"
#include "common/env/posix_paths.h"
#include "common/env/real_file_system.h"

namespace orbitmq {
namespace {

// The number of pieces per vectored write. IOV_MAX (1024) allows more, but larger calls are slower: when ext4
// writes to a sparse file, larger calls make it use larger folios. Decision 0019 explains
// the write path.
constexpr size_t kPiecesPerCall = 64;
// Files hold messages, audit events and passwords, so other users get no access whatever the umask.
constexpr mode_t kFileMode = 0640;
constexpr mode_t kDirectoryMode = 0750;

class PosixMapping final : public Mapping {
 public:
  PosixMapping(char* data, size_t size, std::string path)
      : data_(data), size_(size), path_(std::move(path)) {}
  ~PosixMapping() override { ::munmap(data_, size_); }
  const char* data() const override { return data_; }
  size_t size() const override { return size_; }

  Status Detach([[maybe_unused]] size_t offset, [[maybe_unused]] size_t count) override {
#if defined(__linux__)
    const size_t begin = offset - offset % static_cast<size_t>(::sysconf(_SC_PAGESIZE));
    const size_t bytes = offset + count - begin;
    void* const copy = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (copy == MAP_FAILED) return ErrnoStatus("mmap a copy of", path_, errno);
    std::copy_n(data_ + begin, bytes, static_cast<char*>(copy));
    // Replaces the pages in one step, so that a reader never finds them unmapped.
    if (::mremap(copy, bytes, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, data_ + begin) != MAP_FAILED) return {};
    const int error = errno;
    ::munmap(copy, bytes);
    return ErrnoStatus("mremap", path_, error);
#else
    return {StatusCode::kNotSupported, StrCat("cannot detach a mapping of ", path_)};
#endif
  }

  bool Resident(size_t offset, size_t count) const override {
    static const auto kPage = static_cast<size_t>(::sysconf(_SC_PAGESIZE));
    if (offset >= size_) return true;
    const size_t end = offset + std::min(count, size_ - offset);
#if defined(__APPLE__)
    std::array<char, 64> pages{};
#else
    std::array<unsigned char, 64> pages{};
#endif
    for (size_t at = offset / kPage * kPage; at < end; at += pages.size() * kPage) {
      const size_t bytes = std::min(pages.size() * kPage, end - at);
      if (::mincore(data_ + at, bytes, pages.data()) != 0) return true;
      const size_t seen = (bytes + kPage - 1) / kPage;
      if (!std::all_of(pages.begin(), pages.begin() + static_cast<std::ptrdiff_t>(seen),
                       [](unsigned char page) { return (page & 1) != 0; })) {
        return false;
      }
    }
    return true;
  }

 private:
  char* const data_;
  const size_t size_;
  const std::string path_;
};

class PosixFile final : public File {
 public:
  PosixFile(Descriptor fd, std::string path) : fd_(std::move(fd)), path_(std::move(path)) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> buffer) override {
    size_t done = 0;
    while (done < buffer.size()) {
      const ssize_t got = RetryOnEintr([&] {
        return ::pread(fd_.get(), buffer.data() + done, buffer.size() - done,
                       static_cast<off_t>(offset + done));
      });
      if (got < 0) return ErrnoStatus("read", path_, errno);
      if (got == 0) break;
      done += static_cast<size_t>(got);
    }
    return done;
  }

  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    std::array<iovec, kPiecesPerCall> parts;
    size_t piece = 0;
    size_t skip = 0;  // How many bytes of pieces[piece] have been written already.
    while (true) {
      while (piece < pieces.size() && skip == pieces[piece].size()) {
        ++piece;
        skip = 0;
      }
      if (piece == pieces.size()) return Status::Ok();
      size_t count = 0;
      for (size_t i = piece; i < pieces.size() && count < parts.size(); ++i, ++count) {
        const std::string_view part = pieces[i].substr(i == piece ? skip : 0);
        parts[count] = {const_cast<char*>(part.data()), part.size()};
      }
      const ssize_t wrote = RetryOnEintr([&] {
        return ::pwritev(fd_.get(), parts.data(), static_cast<int>(count), static_cast<off_t>(offset));
      });
      if (wrote < 0) return ErrnoStatus("write", path_, errno);
      if (wrote == 0) return ErrnoStatus("write", path_, EIO);
      offset += static_cast<uint64_t>(wrote);
      for (auto left = static_cast<size_t>(wrote); left > 0;) {
        const size_t step = std::min(left, pieces[piece].size() - skip);
        skip += step;
        left -= step;
        if (left > 0) {
          ++piece;
          skip = 0;
        }
      }
    }
  }

  Status Sync() override {
    if (RetryOnEintr([&] { return SyncDataToMedia(fd_.get()); }) == 0) return Status::Ok();
    return ErrnoStatus("fdatasync", path_, errno).WithFatal();
  }

  Result<uint64_t> Size() override {
    struct stat info = {};
    if (::fstat(fd_.get(), &info) != 0) return ErrnoStatus("stat", path_, errno);
    return static_cast<uint64_t>(info.st_size);
  }

  Status Truncate(uint64_t size) override {
    if (RetryOnEintr([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(size)); }) == 0)
      return Status::Ok();
    return ErrnoStatus("truncate", path_, errno);
  }

  Result<std::optional<uint64_t>> SeekData(uint64_t offset) override {
    const off_t found =
        RetryOnEintr([&] { return ::lseek(fd_.get(), static_cast<off_t>(offset), SEEK_DATA); });
    if (found >= 0) return std::optional<uint64_t>(static_cast<uint64_t>(found));
    if (errno == ENXIO) return std::optional<uint64_t>();
    // The file system does not support SEEK_DATA.
    if (errno == EINVAL) return std::optional<uint64_t>(offset);
    return ErrnoStatus("lseek", path_, errno);
  }

  Result<std::unique_ptr<Mapping>> Map(size_t size) override {
    if (size == 0) return Status(StatusCode::kInvalidArgument, StrCat("map ", path_, ": size 0"));
    // Reading a mapping beyond the end of the file would raise SIGBUS.
    const auto bytes = Size();
    if (!bytes) return bytes.status();
    if (*bytes < size) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("map ", path_, ": requested ", size, " bytes, but the file has ", *bytes));
    }
    void* const data = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd_.get(), 0);
    if (data == MAP_FAILED) return ErrnoStatus("mmap", path_, errno);
    return std::unique_ptr<Mapping>(std::make_unique<PosixMapping>(static_cast<char*>(data), size, path_));
  }

#if defined(__linux__)
  Status Allocate(uint64_t size) override { return ChangeBlocks(0, 0, size); }
  Status PunchHole(uint64_t offset, uint64_t count) override {
    return ChangeBlocks(FALLOC_FL_PUNCH_HOLE, offset, count);
  }

  void Advise(uint64_t offset, uint64_t count, Access access) override {
    if (access == Access::kWillSync) {
      // This call does not wait, so it does not consume a writeback error; fdatasync still reports it.
      (void)::sync_file_range(fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(count),
                              SYNC_FILE_RANGE_WRITE);
      return;
    }
    const int advice = access == Access::kWillNeed   ? POSIX_FADV_WILLNEED
                       : access == Access::kDontNeed ? POSIX_FADV_DONTNEED
                                                     : POSIX_FADV_RANDOM;
    // Fails only if the file system does not support the hint, which is harmless.
    (void)::posix_fadvise(fd_.get(), static_cast<off_t>(offset), static_cast<off_t>(count), advice);
  }
#endif

 private:
#if defined(__linux__)
  Status ChangeBlocks(int mode, uint64_t offset, uint64_t count) {
    const auto change = [&] {
      return ::fallocate(fd_.get(), mode | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(offset),
                         static_cast<off_t>(count));
    };
    if (count == 0 || RetryOnEintr(change) == 0) return Status::Ok();
    if (errno != EOPNOTSUPP && errno != ENOSYS) return ErrnoStatus("fallocate", path_, errno);
    return {StatusCode::kNotSupported, StrCat("fallocate ", path_, ": the file system does not support it")};
  }
#endif

  Descriptor fd_;
  const std::string path_;
};

class PosixLock final : public FileLock {
 public:
  explicit PosixLock(Descriptor fd) : fd_(std::move(fd)) {}
  // Unlock explicitly: closing the descriptor does not release the lock while a forked child holds a copy.
  ~PosixLock() override {
    struct flock whole = {};
    whole.l_type = F_UNLCK;
    whole.l_whence = SEEK_SET;
    if (::getpid() == owner_) (void)RetryOnEintr([&] { return ::fcntl(fd_.get(), F_OFD_SETLK, &whole); });
  }

 private:
  Descriptor fd_;
  const pid_t owner_ = ::getpid();
};

class Directory final {
 public:
  // Takes ownership of `fd`, which must be an open directory.
  explicit Directory(int fd) : dir_(::fdopendir(fd)) {
    if (dir_ == nullptr) ::close(fd);
  }
  Directory(const Directory&) = delete;
  Directory& operator=(const Directory&) = delete;
  ~Directory() {
    if (dir_ != nullptr) ::closedir(dir_);
  }
  DIR* get() const { return dir_; }

 private:
  DIR* const dir_;
};

// Opens a directory, creating it if necessary. It must be owned by the current user.
Result<Descriptor> OpenOwnedDirectory(const Descriptor& parent, const std::string& name,
                                      std::string_view base) {
  if (::mkdirat(parent.get(), name.c_str(), 0700) != 0 && errno != EEXIST) {
    return ErrnoStatus("mkdir", StrCat(name, " under ", base), errno);
  }
  Descriptor dir_fd(RetryOnEintr(
      [&] { return ::openat(parent.get(), name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC); }));
  if (dir_fd.get() < 0) {
    const int error = errno;
    if (error != ELOOP && error != ENOTDIR) return ErrnoStatus("open", StrCat(name, " under ", base), error);
    return Status(StatusCode::kPermissionDenied,
                  StrCat(name, " under ", base, " is a symlink or not a directory"));
  }
  struct stat info = {};
  if (::fstat(dir_fd.get(), &info) != 0) return ErrnoStatus("stat", StrCat(name, " under ", base), errno);
  if (info.st_uid == ::geteuid()) return dir_fd;
  return Status(StatusCode::kPermissionDenied,
                StrCat("directory ", name, " under ", base, " belongs to another user"));
}

class PosixFileSystem final : public FileSystem {
 public:
  explicit PosixFileSystem(LinkRules rules) : rules_(std::move(rules)) {}

  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    int flags = mode == OpenMode::kReadOnly ? O_RDONLY : O_RDWR;
    if (mode == OpenMode::kCreate) flags |= O_CREAT;
    auto opened = OpenDescriptor("open", path, flags);
    if (!opened.ok()) return opened.status();
    Descriptor fd = *std::move(opened);
    struct stat info = {};
    if (::fstat(fd.get(), &info) != 0) return ErrnoStatus("stat", path, errno);
    if (!S_ISREG(info.st_mode))
      return Status(StatusCode::kIoError, StrCat("open ", path, ": not a regular file"));
    return std::unique_ptr<File>(std::make_unique<PosixFile>(std::move(fd), path));
  }

#if defined(__linux__)
  Result<std::unique_ptr<File>> CreateWithSize(const std::string& path, uint64_t bytes) override {
    const auto at = LocatePath(rules_, path);
    if (!at.ok()) return at.status();
    const size_t slash = at->name.rfind('/');
    const std::string directory = slash == std::string::npos ? "." : at->name.substr(0, slash + 1);
    const auto unsupported = [&path](std::string_view step) {
      return Status(StatusCode::kNotSupported,
                    StrCat(step, ' ', path, ": ", std::generic_category().message(errno)));
    };
    Descriptor fd(RetryOnEintr([&] {
      return ::openat(at->directory.get(), directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, kFileMode);
    }));
    if (fd.get() < 0) return unsupported("create an unnamed file for");
    if (RetryOnEintr([&] { return ::ftruncate(fd.get(), static_cast<off_t>(bytes)); }) != 0) {
      return ErrnoStatus("truncate", path, errno);
    }
    const std::string unnamed = StrCat("/proc/self/fd/", fd.get());
    if (::linkat(AT_FDCWD, unnamed.c_str(), at->directory.get(), at->name.c_str(), AT_SYMLINK_FOLLOW) != 0) {
      if (errno == EEXIST) return ErrnoStatus("create", path, errno);
      return unsupported("link");
    }
    return std::unique_ptr<File>(std::make_unique<PosixFile>(std::move(fd), path));
  }
#endif

  Status WritePrivateFile(const std::string& base, const std::string& path,
                          std::string_view content) override {
    Descriptor dir_fd(RetryOnEintr([&] { return ::open(base.c_str(), kSearchDirectoryFlags); }));
    if (dir_fd.get() < 0) return ErrnoStatus("open", base, errno);
    const std::vector<std::string_view> names = Split(path, '/');
    for (size_t i = 0; i + 1 < names.size(); ++i) {
      auto next = OpenOwnedDirectory(dir_fd, std::string(names[i]), base);
      if (!next.ok()) return next.status();
      dir_fd = *std::move(next);
    }
    const std::string name(names.back());
    // Always create a new file. Another user could have the old one open, or it could be a link to an
    // important file.
    if (::unlinkat(dir_fd.get(), name.c_str(), 0) != 0 && errno != ENOENT)
      return ErrnoStatus("replace", path, errno);
    constexpr int kNew = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
    const Descriptor file(RetryOnEintr([&] { return ::openat(dir_fd.get(), name.c_str(), kNew, 0600); }));
    if (file.get() < 0) return ErrnoStatus("create", path, errno);
    return WriteFully(file.get(), content) ? Status::Ok() : ErrnoStatus("write", path, errno);
  }

  bool Exists(const std::string& path) override {
    const auto at = LocatePath(rules_, path);
    if (!at.ok()) return at.status().code() != StatusCode::kNotFound;
    struct stat info = {};
    if (::fstatat(at->directory.get(), at->name.c_str(), &info, at->untrusted ? AT_SYMLINK_NOFOLLOW : 0) == 0)
      return true;
    return errno != ENOENT && errno != ENOTDIR;
  }

  Result<std::vector<DirEntry>> List(const std::string& directory) override {
    auto fd = OpenDescriptor("list", directory, O_RDONLY | O_DIRECTORY);
    if (!fd.ok()) return fd.status();
    const Directory dir(fd->Release());
    if (dir.get() == nullptr) return ErrnoStatus("list", directory, errno);
    std::vector<DirEntry> entries;
    while (true) {
      errno = 0;
      const dirent* const found = ::readdir(dir.get());
      if (found == nullptr) {
        if (errno != 0) return ErrnoStatus("list", directory, errno);
        break;
      }
      DirEntry entry;
      entry.name = found->d_name;
      if (entry.name == "." || entry.name == "..") continue;
      // Callers need the size and time only of files, and a store can have a million directories.
      if (found->d_type == DT_DIR) {
        entries.push_back({.name = std::move(entry.name), .is_directory = true});
        continue;
      }
      struct stat info = {};
      if (::fstatat(::dirfd(dir.get()), found->d_name, &info, 0) != 0) {
        if (errno == ENOENT) continue;  // Deleted concurrently, or a dangling symlink.
        return ErrnoStatus("stat", StrCat(directory, '/', entry.name), errno);
      }
      entry.is_directory = S_ISDIR(info.st_mode);
      entry.size = static_cast<uint64_t>(info.st_size);
      const timespec modified = ModificationTime(info);
      entry.modified_ms = static_cast<int64_t>(modified.tv_sec) * 1000 + modified.tv_nsec / 1000000;
      entries.push_back(std::move(entry));
    }
    std::sort(entries.begin(), entries.end(),
              [](const DirEntry& a, const DirEntry& b) { return a.name < b.name; });
    return entries;
  }

  Status CreateDirectories(const std::string& directory) override {
    for (size_t slash = directory.find('/', 1); slash != std::string::npos;
         slash = directory.find('/', slash + 1)) {
      if (Status status = CreateOneDirectory(directory.substr(0, slash)); !status.ok()) return status;
    }
    return CreateOneDirectory(directory);
  }

  Status Remove(const std::string& path) override {
    const auto at = LocatePath(rules_, path);
    if (!at.ok()) return at.status();
    if (::unlinkat(at->directory.get(), at->name.c_str(), 0) == 0) return Status::Ok();
    const int error = errno;
    // For a directory, Linux returns EISDIR; POSIX also allows EPERM.
    if ((error == EISDIR || error == EPERM) &&
        ::unlinkat(at->directory.get(), at->name.c_str(), AT_REMOVEDIR) == 0)
      return Status::Ok();
    return ErrnoStatus("remove", path, error == EISDIR ? errno : error);
  }

  Status Rename(const std::string& from, const std::string& to) override {
    const auto source = LocatePath(rules_, from);
    const auto target = LocatePath(rules_, to);
    if (!source.ok() || !target.ok()) return source.ok() ? target.status() : source.status();
    if (::renameat(source->directory.get(), source->name.c_str(), target->directory.get(),
                   target->name.c_str()) == 0)
      return Status::Ok();
    if (errno == EBUSY) {
      return {StatusCode::kPermissionDenied,
              StrCat("rename ", from, " to ", to, ": a mount point cannot be renamed or replaced")};
    }
    return ErrnoStatus(StrCat("rename ", from, " to"), to, errno);
  }

  bool IsOpenToOthers(const std::string& path) override {
    struct stat info = {};
    return ::stat(path.c_str(), &info) == 0 && (info.st_mode & (S_IROTH | S_IWOTH)) != 0;
  }

  Status CopyPermissions(const std::string& from, const std::string& to) override {
    struct stat source = {};
    struct stat target = {};
    const auto old_file = OpenDescriptor("open", from, O_RDONLY);
    const auto new_file = OpenDescriptor("open", to, O_RDONLY);
    if (!old_file.ok() || !new_file.ok() || ::fstat(old_file->get(), &source) != 0 ||
        ::fstat(new_file->get(), &target) != 0)
      return Status::Ok();
    // Some file systems have fixed permissions and reject every chmod.
    if (source.st_mode == target.st_mode) return Status::Ok();
    if (::fchmod(new_file->get(), source.st_mode & 0777) == 0) return Status::Ok();
    return ErrnoStatus("chmod", to, errno);
  }

  Status SyncDirectory(const std::string& directory) override {
    const auto fd = OpenDescriptor("open", directory, O_RDONLY | O_DIRECTORY);
    if (!fd.ok()) return fd.status();
    if (RetryOnEintr([&] { return SyncToMedia(fd->get()); }) == 0) return Status::Ok();
    return ErrnoStatus("fsync", directory, errno).WithFatal();
  }

#if defined(__linux__)
  Status SyncAll(const std::string& path) override {
    // Older kernels report success although a write has failed.
    if (!IsKernelAtLeast(5, 8)) return FileSystem::SyncAll(path);
    const Descriptor fd(RetryOnEintr([&] { return ::open(path.c_str(), O_RDONLY | O_CLOEXEC); }));
    if (fd.get() < 0) return ErrnoStatus("open", path, errno);
    if (RetryOnEintr([&] { return ::syncfs(fd.get()); }) == 0) return Status::Ok();
    return ErrnoStatus("syncfs", path, errno).WithFatal();
  }
#endif

  Result<DiskSpace> Space(const std::string& path) override {
    struct statvfs info = {};
    if (RetryOnEintr([&] { return ::statvfs(path.c_str(), &info); }) != 0)
      return ErrnoStatus("statvfs", path, errno);
    const uint64_t unit = info.f_frsize;
    const uint64_t used_blocks = info.f_blocks - std::min(info.f_blocks, info.f_bfree);
    return DiskSpace{(used_blocks + info.f_bavail) * unit, info.f_bavail * unit, info.f_files, info.f_favail};
  }

  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    auto opened = OpenDescriptor("open", path, O_RDWR | O_CREAT);
    if (!opened.ok()) return opened.status();
    Descriptor fd = *std::move(opened);
    struct flock range = {};
    range.l_type = F_WRLCK;
    range.l_whence = SEEK_SET;
    range.l_start = 0;
    range.l_len = 1;
    if (RetryOnEintr([&] { return ::fcntl(fd.get(), F_OFD_SETLK, &range); }) == 0) {
      return std::unique_ptr<FileLock>(std::make_unique<PosixLock>(std::move(fd)));
    }
    const int error = errno;
    if (error == EAGAIN || error == EACCES) {
      return Status(
          StatusCode::kAlreadyExists,
          StrCat("lock ", path, ": already held by this or another process; is a second instance running?"));
    }
    return ErrnoStatus("lock", path, error);
  }

 private:
  Result<Descriptor> OpenDescriptor(std::string_view operation, const std::string& path, int flags) const {
    const bool may_be_linked = (flags & O_DIRECTORY) != 0 && !rules_.untrusted_directories.empty();
    const auto at = LocatePath(rules_, may_be_linked ? path + "/." : path);
    if (!at.ok()) return at.status();
    // Opening a planted FIFO would block.
    flags |= O_CLOEXEC | (at->untrusted ? O_NOFOLLOW | O_NONBLOCK : 0);
    Descriptor fd(
        RetryOnEintr([&] { return ::openat(at->directory.get(), at->name.c_str(), flags, kFileMode); }));
    if (fd.get() >= 0) return fd;
    return at->untrusted && errno == ELOOP ? LinkRejection(rules_, path)
                                           : ErrnoStatus(operation, path, errno);
  }

  Status CreateOneDirectory(const std::string& directory) const {
    const auto at = LocatePath(rules_, directory);
    if (!at.ok()) return at.status();
    if (::mkdirat(at->directory.get(), at->name.c_str(), kDirectoryMode) == 0) return Status::Ok();
    const int error = errno;
    struct stat info = {};
    if (::stat(directory.c_str(), &info) == 0) {
      if (S_ISDIR(info.st_mode)) return Status::Ok();
      return {StatusCode::kAlreadyExists, StrCat("mkdir ", directory, ": exists and is not a directory")};
    }
    // The path exists, but stat failed on it.
    if (error == EEXIST && errno != ENOENT) return ErrnoStatus("stat", directory, errno);
    return ErrnoStatus("mkdir", directory, error);
  }

  const LinkRules rules_;
};

}  // namespace

std::unique_ptr<FileSystem> NewRealFileSystem(LinkRules rules) {
  return std::make_unique<PosixFileSystem>(std::move(rules));
}

}  // namespace orbitmq
