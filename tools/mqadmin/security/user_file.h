// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "common/env/file_system.h"
#include "remoting/access/user.h"
#include "tools/mqadmin/security/plain_acl.h"

namespace orbitmq::tools {

// The user table in the data directory of a broker that is not running as OrbitMQ. Apache's broker ignores
// the file, so it can be written before a swap. A broker that read plain_acl.yml at startup instead would
// revive deleted users. All functions block.
class UserFile final {
 public:
  struct Location {
    std::string root;      // storePathRootDir.
    std::string key_file;  // clusterKeyFile.
  };
  // Changes nothing. Fails if an option is missing, `root` is no data directory, an OrbitMQ broker may be
  // using it, or the controllers own its users.
  static Result<UserFile> Open(FileSystem& files, const Location& location);

  const std::string& path() const { return path_; }
  // Returns false if the table has this very user already. Errors: kAlreadyExists if it has another one of
  // that name, and those of a broker that rejects the account.
  Result<bool> Add(const PlainAccount& account);
  // Writes the file if a user was added.
  Status Save();

 private:
  UserFile(FileSystem& files, net::ClusterKey key) : files_(&files), key_(std::move(key)) {}

  FileSystem* files_;
  net::ClusterKey key_;
  std::string root_;
  std::string path_;
  std::unique_ptr<FileLock> lock_;
  proto::StoredUsers table_;
  size_t table_bytes_ = 0;
  bool changed_ = false;
};

}  // namespace orbitmq::tools
