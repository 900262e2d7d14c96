// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "orbitmq/result.h"

namespace orbitmq::tools {

// No extent crosses a multiple of this size, so a change to a file affects only the chunks near it.
inline constexpr int64_t kBackupBlockBytes = int64_t{4} << 20;

// The directory of the log's segments in a manifest, regardless of storePathCommitLog.
inline constexpr std::string_view kBackupLogPrefix = "commitlog/";

// A range of a file. Its bytes are in the chunk that is named after their SHA-256.
struct BackupExtent {
  int64_t offset = 0;
  int64_t bytes = 0;
  std::string sha256{};
};

struct BackupFile {
  int64_t size = 0;
  std::vector<BackupExtent> extents{};  // Ascending and disjoint. All other bytes are zero.
};

// The description of one backup.
// Format: docs/internals/store-format/backups.md "Manifest".
struct BackupManifest {
  int64_t started_ms = 0;  // Wall clock.
  LogOffset log_begin{};
  LogOffset log_end{};
  bool separate_log = false;  // The log was not in the data directory.
  // The replica group, as "cluster/broker name". Empty if unknown; a renamed broker has several names.
  std::set<std::string> group_names{};
  std::string origin{};  // The data directory, as "host:path". One line; empty if unknown.
  std::map<std::string, BackupFile> files{};  // By path, relative to the data directory.

  int64_t DataBytes() const;      // The total size of the extents.
  std::string GroupText() const;  // The group names, separated by commas.
  std::string Encode() const;
  // kNotSupported for a newer version. kCorrupt if the checksum is wrong, or if the manifest names a file
  // that a backup cannot contain; a decoded manifest is therefore safe to restore.
  static Result<BackupManifest> Decode(std::string_view text);
};

// Whether a backup includes the file or directory at this path, which is relative to the data directory.
bool BelongsInBackup(std::string_view path);

// 64 lower-case hex digits.
std::string Sha256Hex(std::string_view bytes);

}  // namespace orbitmq::tools
