// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "tools/mqstore/backup_manifest.h"
#include "tools/mqstore/backup_medium.h"

namespace orbitmq::tools {

// Receives the progress of a stage of a long operation. `done` and `total` have the same, unspecified unit.
using BackupProgress = std::function<void(std::string_view stage, int64_t done, int64_t total)>;

// A directory, or a prefix in a bucket, that holds numbered backups and the chunks that they share.
// Threads: one.
// Invariants:
//  1. A chunk or manifest gets its final name only after its contents are durable.
//  2. A manifest exists only while all its chunks do.
// Format: docs/internals/store-format/backups.md "Directory layout".
class BackupDirectory final {
 public:
  struct Location {
    std::string path;        // A directory or an s3:// address.
    bool take_over = false;  // See BackupBucketOptions.
  };
  // Errors: those of OpenBackupDisk, or of OpenS3Store and OpenBackupBucket.
  static Result<std::unique_ptr<BackupDirectory>> Open(Env& env, const Location& location, BackupUse use);
  BackupDirectory(std::string path, std::unique_ptr<BackupMedium> medium);

  Result<std::vector<int64_t>> Ids();  // Oldest first.
  // kNotFound if there is no such backup; otherwise the errors of BackupManifest::Decode, or an I/O error.
  Result<BackupManifest> Load(int64_t id);
  // Makes the chunks durable, then the manifest. Returns the id of the new backup.
  Result<int64_t> Commit(const BackupManifest& manifest);

  // Checks the chunk's size, but not its contents.
  Result<bool> HasChunk(const BackupExtent& extent);
  Status WriteChunk(const BackupExtent& extent, std::string_view bytes);
  // Announces that the chunks of this backup will be read in order.
  void ReadAhead(const BackupManifest& manifest);
  // kCorrupt if the chunk is missing or does not match the extent.
  Result<std::string> ReadChunk(const BackupExtent& extent);
  // Reads all chunks of a backup, and returns the first error.
  Status Verify(const BackupManifest& manifest, const BackupProgress& progress);

  struct PrunePlan {
    std::vector<int64_t> ids{};
    std::vector<std::string> chunk_keys{};  // Includes the leftovers of interrupted backups.
    int64_t bytes = 0;
    int64_t newest_kept_id = 0;
  };
  // Plans to remove everything except the `keep` newest backups whose manifests are intact.
  Result<PrunePlan> PlanPrune(int64_t keep);
  // Removes nothing, and returns kCorrupt, if the plan removes a backup and the newest remaining one fails
  // verification.
  Status Prune(const PrunePlan& plan, const BackupProgress& progress);

 private:
  const std::string path_;
  const std::unique_ptr<BackupMedium> medium_;
};

// Whether `path` is meant as the address of a bucket. It may still be invalid.
bool IsBucketAddress(std::string_view path);

}  // namespace orbitmq::tools
