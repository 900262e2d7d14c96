// SPDX-License-Identifier: Apache-2.0
// Implements common/env/real_file_system.h for Windows, as far as the SDK needs it.
#include <windows.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/real_file_system.h"
#include "common/env/windows_text.h"

namespace orbitmq {
namespace {

constexpr size_t kTransferBytesMax = size_t{1} << 30;

Status LastFileError(std::string_view operation, std::string_view path) {
  const DWORD error = GetLastError();
  if (!path.empty() && ToUtf16(path).empty())
    return {StatusCode::kInvalidArgument, StrCat(operation, ' ', Printable(path), ": the path is not UTF-8")};
  const std::string text = StrCat(operation, ' ', path, ": ", WindowsErrorText(error));
  switch (error) {
    case ERROR_FILE_NOT_FOUND:
    case ERROR_PATH_NOT_FOUND:
      return {StatusCode::kNotFound, text};
    case ERROR_ALREADY_EXISTS:
    case ERROR_LOCK_VIOLATION:
      return {StatusCode::kAlreadyExists, text};
    case ERROR_ACCESS_DENIED:
    case ERROR_WRITE_PROTECT:
      return {StatusCode::kPermissionDenied, text};
    case ERROR_DISK_FULL:
    case ERROR_HANDLE_DISK_FULL:
      return Status(StatusCode::kResourceExhausted, text).WithReason(Reason::kDiskFull);
    default:
      return {StatusCode::kIoError, text};
  }
}

Status OnlyForServers(std::string_view operation) {
  return {StatusCode::kNotSupported, StrCat(operation, " needs Linux")};
}

OVERLAPPED PositionAt(uint64_t offset) {
  OVERLAPPED position{};
  position.Offset = static_cast<DWORD>(offset);
  position.OffsetHigh = static_cast<DWORD>(offset >> 32);
  return position;
}

bool IsDirectoryAt(const std::string& path) {
  const DWORD attributes = GetFileAttributesW(WindowsPath(path + "/").c_str());
  return attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
}

class WindowsFile final : public File, public FileLock {
 public:
  WindowsFile(HANDLE handle, std::string path) : handle_(handle), path_(std::move(path)) {}
  WindowsFile(const WindowsFile&) = delete;
  WindowsFile& operator=(const WindowsFile&) = delete;
  ~WindowsFile() override {
    // Closing the file releases its lock only eventually.
    if (locked_) UnlockFile(handle_, 0, 0, 1, 0);
    CloseHandle(handle_);
  }

  // As on POSIX, others may rename or delete the file while it is open.
  static Result<std::unique_ptr<WindowsFile>> Open(const std::string& path, OpenMode mode) {
    const std::wstring wide = WindowsPath(path);
    HANDLE handle =
        CreateFileW(wide.c_str(), GENERIC_READ | (mode == OpenMode::kReadOnly ? 0 : GENERIC_WRITE),
                    FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE, nullptr,
                    mode == OpenMode::kCreate ? OPEN_ALWAYS : OPEN_EXISTING, FILE_ATTRIBUTE_NORMAL, nullptr);
    if (handle == INVALID_HANDLE_VALUE) return LastFileError("open", path);
    return std::make_unique<WindowsFile>(handle, path);
  }

  Status Lock() {
    locked_ = LockFile(handle_, 0, 0, 1, 0) != 0;
    return locked_ ? Status() : LastFileError("lock", path_);
  }

  Result<size_t> ReadAt(uint64_t offset, std::span<char> buffer) override {
    size_t total = 0;
    for (DWORD count = 1; count > 0 && total < buffer.size(); total += count) {
      OVERLAPPED position = PositionAt(offset + total);
      const auto wanted = static_cast<DWORD>(std::min(buffer.size() - total, kTransferBytesMax));
      if (ReadFile(handle_, buffer.data() + total, wanted, &count, &position) != 0) continue;
      if (GetLastError() == ERROR_HANDLE_EOF) break;
      return LastFileError("read", path_);
    }
    return total;
  }

  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    for (std::string_view piece : pieces) {
      for (DWORD count = 0; !piece.empty(); piece.remove_prefix(count), offset += count) {
        OVERLAPPED position = PositionAt(offset);
        const auto wanted = static_cast<DWORD>(std::min(piece.size(), kTransferBytesMax));
        if (WriteFile(handle_, piece.data(), wanted, &count, &position) == 0)
          return LastFileError("write", path_);
      }
    }
    return {};
  }

  Status Sync() override { return FlushFileBuffers(handle_) != 0 ? Status() : LastFileError("sync", path_); }

  Result<uint64_t> Size() override {
    LARGE_INTEGER size;
    if (GetFileSizeEx(handle_, &size) == 0) return LastFileError("stat", path_);
    return static_cast<uint64_t>(size.QuadPart);
  }

  Status Truncate(uint64_t size) override {
    FILE_END_OF_FILE_INFO end{};
    end.EndOfFile.QuadPart = static_cast<int64_t>(size);
    if (SetFileInformationByHandle(handle_, FileEndOfFileInfo, &end, sizeof(end)) != 0) return {};
    return LastFileError("truncate", path_);
  }

  Result<std::unique_ptr<Mapping>> Map(size_t /*size*/) override { return OnlyForServers("mapping a file"); }

 private:
  HANDLE handle_;
  const std::string path_;
  bool locked_ = false;
};

class WindowsFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    auto file = WindowsFile::Open(path, mode);
    if (!file.ok()) return file.status();
    return std::unique_ptr<File>(*std::move(file));
  }

  bool Exists(const std::string& path) override {
    const std::wstring wide = WindowsPath(path);
    return GetFileAttributesW(wide.c_str()) != INVALID_FILE_ATTRIBUTES ||
           LastFileError("stat", path).code() != StatusCode::kNotFound;
  }

  Result<std::vector<DirEntry>> List(const std::string& directory) override {
    constexpr int64_t kUnixEpochMs = 11'644'473'600'000;  // File times count 100 ns since 1601.
    const auto joined = [](DWORD high, DWORD low) { return (uint64_t{high} << 32) | low; };
    const std::wstring pattern = WindowsPath(directory + "/*");
    WIN32_FIND_DATAW found;
    HANDLE search = FindFirstFileW(pattern.c_str(), &found);
    if (search == INVALID_HANDLE_VALUE) return LastFileError("list", directory);
    std::vector<DirEntry> entries;
    for (bool more = true; more; more = FindNextFileW(search, &found) != 0) {
      std::string name = FromUtf16(found.cFileName);
      if (name == "." || name == "..") continue;
      const uint64_t written =
          joined(found.ftLastWriteTime.dwHighDateTime, found.ftLastWriteTime.dwLowDateTime);
      entries.push_back({std::move(name), (found.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0,
                         joined(found.nFileSizeHigh, found.nFileSizeLow),
                         static_cast<int64_t>(written / 10'000) - kUnixEpochMs});
    }
    const Status ended = GetLastError() == ERROR_NO_MORE_FILES ? Status() : LastFileError("list", directory);
    FindClose(search);
    if (!ended.ok()) return ended;
    std::ranges::sort(entries, {}, &DirEntry::name);
    return entries;
  }

  Status CreateDirectories(const std::string& directory) override {
    if (IsDirectoryAt(directory)) return {};
    // The parents of a share's directory cannot be created or examined, so only the last error counts.
    if (const std::string parent = DirectoryOf(directory); parent.size() < directory.size())
      (void)CreateDirectories(parent);
    const std::wstring wide = WindowsPath(directory);
    if (CreateDirectoryW(wide.c_str(), nullptr) != 0) return {};
    const Status failure = LastFileError("create directory", directory);
    return IsDirectoryAt(directory) ? Status() : failure;
  }

  Status Remove(const std::string& path) override {
    const std::wstring wide = WindowsPath(path);
    const BOOL removed = IsDirectoryAt(path) ? RemoveDirectoryW(wide.c_str()) : DeleteFileW(wide.c_str());
    return removed != 0 ? Status() : LastFileError("remove", path);
  }

  Status Rename(const std::string& from, const std::string& to) override {
    const std::wstring source = WindowsPath(from);
    const std::wstring target = WindowsPath(to);
    if (MoveFileExW(source.c_str(), target.c_str(), MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH) != 0)
      return {};
    return LastFileError("rename", from);
  }

  // Windows has no such call; Rename writes through instead.
  Status SyncDirectory(const std::string& /*directory*/) override { return {}; }

  Result<DiskSpace> Space(const std::string& /*path*/) override { return OnlyForServers("measuring a disk"); }

  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    auto file = WindowsFile::Open(path, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    if (Status locked = (*file)->Lock(); !locked.ok()) return locked;
    return std::unique_ptr<FileLock>(*std::move(file));
  }
};

}  // namespace

std::unique_ptr<FileSystem> NewRealFileSystem(LinkRules /*rules*/) {
  return std::make_unique<WindowsFileSystem>();
}

}  // namespace orbitmq
