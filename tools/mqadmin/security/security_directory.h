// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

inline constexpr size_t kClusterKeyBytes = 32;

// The files of initSecurity's directory: those that exist, and those that this run adds or replaces. Nothing
// is written until Save, so that an error leaves the directory as it was.
class SecurityDirectory final {
 public:
  SecurityDirectory(FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

  std::string PathOf(std::string_view name) const;
  bool Exists(std::string_view name) const { return files_.Exists(PathOf(name)); }
  // Whether the file exists or has been added.
  bool Has(std::string_view name) const { return Exists(name) || Read(name).ok(); }
  // Prefers the content that was added.
  Result<std::string> Read(std::string_view name) const;
  // Returns the error of `content`, if any. Add each name at most once.
  Status Add(std::string name, Result<std::string> content);
  // Adds or replaces a file, unless it already has this content. Returns the error of `content`, if any.
  Status Update(const std::string& name, Result<std::string> content);
  // The added files whose names begin with `prefix`, without it.
  std::vector<std::string> AddedUnder(std::string_view prefix) const;
  // The names in a subdirectory on disk; none if it does not exist.
  Result<std::vector<DirEntry>> List(std::string_view subdirectory) const;
  // The hosts for which initCluster has created a directory.
  Result<std::vector<std::string>> Hosts() const;
  // Fails if `name` is missing although `dependent`, which a new `name` would not match, exists.
  Status CheckNotLost(std::string_view name, std::string_view dependent) const;

  // The files appear complete, and in the order in which they were added, so that the next run can finish an
  // interrupted one. A new file is private, and a replaced one keeps its permissions. Honours --dry-run.
  enum class Report : uint8_t { kTextAndJson, kTextOnly };
  Status Save(Session& session, Report report = Report::kTextAndJson) const;

 private:
  struct NewFile {
    std::string name;
    std::string content;
  };
  Status WriteTemporary(const NewFile& file) const;

  FileSystem& files_;
  const std::string path_;
  std::vector<NewFile> added_;
};

// The name of a file in the directory that initCluster creates for `host`.
std::string HostFile(std::string_view host, std::string_view name);

// Turns a denial by the file system into a plain failure, because that exit code is reserved for servers.
Status AsLocalFailure(const Status& status);

// A directory option as an absolute path, because the configuration and the context must work from anywhere.
Result<std::string> AbsoluteDirectory(Session& session, std::string_view option = "dir");

}  // namespace orbitmq::tools
