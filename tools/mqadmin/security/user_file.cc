// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/security/user_file.h"

#include <algorithm>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "remoting/access/limits.h"
#include "store/api/store_files.h"

namespace orbitmq::tools {
namespace {

template <class... Text>
Status UnusableUserFile(const Text&... text) {
  return {StatusCode::kFailedPrecondition, StrCat(text...)};
}

}  // namespace

Result<UserFile> UserFile::Open(FileSystem& files, const Location& location) {
  using store::StoreFile;
  const std::string& root = location.root;
  if (root.empty()) return UnusableUserFile("set storePathRootDir; Apache's default is ~/store");
  if (location.key_file.empty())
    return UnusableUserFile("set clusterKeyFile, which encrypts the users; see the migration guide");
  if (!files.Exists(store::PathOf(root, StoreFile::kConfigDirectory)))
    return UnusableUserFile("storePathRootDir: ", root, " is not a broker's data directory on this machine");
  auto key = net::ClusterKey::Load(files, location.key_file);
  if (!key.ok()) return UnusableUserFile("clusterKeyFile: ", key.status().text());
  UserFile file(files, *std::move(key));
  file.root_ = root;
  file.path_ = store::PathOf(root, StoreFile::kUsers);
  // Both brokers take the same lock, and OrbitMQ's would overwrite the file.
  if (files.Exists(store::PathOf(root, StoreFile::kBootId))) {
    auto lock = files.Lock(store::PathOf(root, StoreFile::kLock));
    if (lock.status().code() == StatusCode::kAlreadyExists) {
      return UnusableUserFile("a broker is running on ", root,
                              ", which OrbitMQ has used before; omit --broker-conf if it is OrbitMQ's, "
                              "or else stop it first");
    }
    if (!lock.ok()) return lock.status();
    file.lock_ = *std::move(lock);
  }
  const auto text = ReadFileOrBackup(files, file.path_, limits::kTableFileBytesMax);
  if (text.status().code() == StatusCode::kNotFound) return file;
  auto table = text.ok() ? net::DecryptUsers(file.key_, *text) : text.status();
  if (!table.ok()) return UnusableUserFile(file.path_, ": ", table.status().text());
  if (table->origin.copied)
    return UnusableUserFile("the controllers hold this broker's users; start it, and omit --broker-conf");
  file.table_ = *std::move(table);
  file.table_bytes_ = proto::EncodeBody(file.table_).size();
  return file;
}

Result<bool> UserFile::Add(const PlainAccount& account) {
  net::User user{.name = account.user.username,
                 .password = account.user.password.value_or(""),
                 .super_user = account.user.user_type == "Super"};
  if (Status valid = net::CheckUserName(user.name); !valid.ok()) return valid;
  if (Status merged = user.acl.Merge(account.acl); !merged.ok()) return merged;
  const Result<std::string> json = net::EncodeUser(user);
  if (!json.ok()) return json.status();
  const auto existing = std::ranges::find(table_.users, user.name, &proto::StoredUser::name);
  if (existing != table_.users.end()) {
    if (proto::EncodeBody(*existing) == *json) return false;
    return Status(
        StatusCode::kAlreadyExists,
        StrCat("it already exists with other settings and is left unchanged; to start again, delete ", path_,
               " and its .bak"));
  }
  if (table_bytes_ + json->size() > limits::kUserTableBytesMax) {
    return Status(StatusCode::kResourceExhausted,
                  StrCat("all users and ACLs together would exceed ", limits::kUserTableBytesMax, " bytes"));
  }
  table_bytes_ += json->size();
  table_.users.push_back(net::ToStoredUser(user));
  changed_ = true;
  return true;
}

Status UserFile::Save() {
  if (!changed_) return {};
  // A running broker's versions follow the clock, so any change that a master makes wins over an import at
  // its slave, however late that comes.
  ++table_.data_version.counter;
  table_.origin.modified = true;
  if (Status s = WriteFileAtomically(*files_, path_, net::EncryptUsers(key_, table_)); !s.ok()) return s;
  // This process may have a stricter umask than the broker, and another account.
  return files_->CopyPermissions(store::PathOf(root_, store::StoreFile::kTopics), path_);
}

}  // namespace orbitmq::tools
