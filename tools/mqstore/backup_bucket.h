// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>

#include "common/env/env.h"
#include "tools/mqstore/backup_medium.h"

namespace orbitmq::tools {

struct BackupBucketOptions {
  std::string name;  // The address, for errors.
  BackupUse use = BackupUse::kList;
  bool take_over = false;  // Makes this host the owner, and breaks any lock.
};

// Keeps backups in an object store. Errors: kNotFound if mqstore has never written there, kPermissionDenied
// if another host owns the prefix, kAlreadyExists if another process has the lock, and those of the store.
// Format: docs/internals/store-format/backups.md "Buckets".
Result<std::unique_ptr<BackupMedium>> OpenBackupBucket(Env& env, std::unique_ptr<ObjectStore> store,
                                                       BackupBucketOptions options);

}  // namespace orbitmq::tools
