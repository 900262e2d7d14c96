// SPDX-License-Identifier: Apache-2.0
#include "common/env/posix_paths.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <vector>

#include "common/base/reason.h"
#include "common/base/strings.h"

namespace orbitmq {
namespace {

StatusCode CodeOf(int error) {
  switch (error) {
    case ENOENT:
      return StatusCode::kNotFound;
    case EEXIST:
      return StatusCode::kAlreadyExists;
    case EACCES:
    case EPERM:
    case EROFS:
      return StatusCode::kPermissionDenied;
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
    case EMFILE:
    case ENFILE:
    case ENOMEM:
      return StatusCode::kResourceExhausted;
    default:
      return StatusCode::kIoError;
  }
}

Reason ReasonOf(int error) {
  if (error == EMFILE || error == ENFILE) return Reason::kNoFileDescriptors;
  if (error == ENOMEM) return Reason::kNoMemory;
  return CodeOf(error) == StatusCode::kResourceExhausted ? Reason::kDiskFull : Reason::kNone;
}

bool IsAllowedTarget(const LinkRules& rules, const Descriptor& target) {
  struct stat reached = {};
  return ::fstat(target.get(), &reached) == 0 &&
         std::ranges::any_of(rules.allowed_targets, [&reached](const std::string& path) {
           struct stat allowed = {};
           return ::stat(path.c_str(), &allowed) == 0 && allowed.st_dev == reached.st_dev &&
                  allowed.st_ino == reached.st_ino;
         });
}

// `path` is that of `name`, for errors.
Result<Descriptor> EnterDirectory(const LinkRules& rules, const Descriptor& parent, const std::string& name,
                                  const std::string& path) {
  Descriptor child(::openat(parent.get(), name.c_str(), kSearchDirectoryFlags | O_NOFOLLOW));
  if (child.get() >= 0) return child;
  const int error = errno;
  struct stat info = {};
  if (::fstatat(parent.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISLNK(info.st_mode))
    return ErrnoStatus("open", path, error);
  Descriptor target(::openat(parent.get(), name.c_str(), kSearchDirectoryFlags));
  if (target.get() < 0 || !IsAllowedTarget(rules, target)) return LinkRejection(rules, path);
  return target;
}

}  // namespace

Status ErrnoStatus(std::string_view operation, std::string_view path, int error) {
  // strerror is not thread-safe, but message() is.
  const std::string text = StrCat(operation, ' ', path, ": ", std::generic_category().message(error));
  return Status(CodeOf(error), text).WithReason(ReasonOf(error));
}

Status LinkRejection(const LinkRules& rules, std::string_view path) {
  return {StatusCode::kPermissionDenied, StrCat(path, " is a symbolic link; ", rules.remedy)};
}

Result<PathLocation> LocatePath(const LinkRules& rules, const std::string& path) {
  // One untrusted directory may lie within another.
  std::string reached;
  for (const std::string& root : rules.untrusted_directories) {
    if (!root.empty() && path.starts_with(root + "/") && (reached.empty() || root.size() < reached.size()))
      reached = root;
  }
  if (reached.empty()) return PathLocation{.name = path};
  Descriptor directory(::open(reached.c_str(), kSearchDirectoryFlags));
  if (directory.get() < 0) return ErrnoStatus("open", reached, errno);
  std::vector<std::string_view> names = Split(std::string_view(path).substr(reached.size()), '/');
  if (path.ends_with('/')) names.back() = ".";
  std::erase(names, "");
  for (size_t i = 0; i + 1 < names.size(); ++i) {
    StrAppend(reached, "/", names[i]);
    auto child = EnterDirectory(rules, directory, std::string(names[i]), reached);
    if (!child.ok()) return child.status();
    directory = *std::move(child);
  }
  return PathLocation{std::move(directory), std::string(names.back()), true};
}

}  // namespace orbitmq
