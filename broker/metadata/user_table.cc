// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/user_table.h"

#include <algorithm>
#include <utility>

#include "broker/config/limits.h"
#include "broker/metadata/topic_table.h"
#include "common/base/base64.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/stored_users.h"

namespace orbitmq::broker {
namespace {

static_assert(limits::kUserBytesMax + 64 <= kTableChangeBytesMax, "an encrypted user must fit into a record");

proto::StoredUser ToStoredUser(const User& user) {
  return {user.acl.ToInfo(user.name), user.enabled,           user.name,      user.password,
          user.previous_password,     user.previous_until_ms, user.super_user};
}

Result<User> FromStoredUser(const proto::StoredUser& stored) {
  User user{stored.name,       stored.password, stored.previous_password, stored.previous_until_ms,
            stored.super_user, stored.enabled};
  if (Status merged = user.acl.Merge(stored.acl); !merged.ok())
    return Status(StatusCode::kCorrupt, merged.text());
  return user;
}

Result<proto::StoredUsers> DecryptUsers(const net::ClusterKey& key, std::string_view snapshot) {
  const auto envelope = proto::DecodeBody<proto::EncryptedUsers>(snapshot);
  if (!envelope.ok()) return envelope.status();
  if (envelope->format != proto::EncryptedUsers().format)
    return Status(StatusCode::kNotSupported, "the users were written by a newer version of OrbitMQ");
  const auto ciphertext = FromBase64(envelope->encrypted);
  if (!ciphertext || Crc32(envelope->encrypted) != envelope->crc32)
    return Status(StatusCode::kCorrupt, "checksum mismatch");
  const auto json = key.Decrypt(*ciphertext);
  if (!json.ok()) return json.status().Annotate("check clusterKeyFile");
  return proto::DecodeBody<proto::StoredUsers>(*json);
}

}  // namespace

bool IsRevocation(const User& before, const User* after) {
  if (after == nullptr || !after->enabled) return true;
  const auto still_valid = [after](const std::string& password) {
    return password.empty() || password == after->password || password == after->previous_password;
  };
  if (!still_valid(before.password) || !still_valid(before.previous_password)) return true;
  return !after->super_user && (before.super_user || !after->acl.AllowsAllOf(before.acl));
}

UserTable::UserTable(Dependencies deps)
    : deps_(std::move(deps)), file_(deps_.env, deps_.disk, deps_.path, [this] { return Snapshot(); }) {
  if (!enabled()) return;
  const auto options = deps_.options.Get();
  for (const auto& user : {options->access.initial_user, options->access.inner_credentials}) {
    if (!user) continue;
    configured_[user->access_key].user = std::make_shared<const User>(
        User{.name = user->access_key, .password = user->secret_key, .super_user = true});
  }
}

Result<std::unique_ptr<UserTable>> UserTable::Load(Dependencies deps) {
  auto table = std::make_unique<UserTable>(std::move(deps));
  if (!table->enabled()) return table;
  const Status read =
      PersistedFile::Load(table->deps_.env, table->deps_.path,
                          [&table](std::string_view text) { return table->Install(text).status(); });
  if (!read.ok()) return read;
  return table;
}

UserRef UserTable::FindIn(const Entries& entries, std::string_view name) const {
  if (const auto found = entries.find(name); found != entries.end()) return found->second.user;
  const auto found = configured_.find(name);
  return found == configured_.end() ? nullptr : found->second.user;
}

UserRef UserTable::Find(std::string_view name) const {
  const MutexLock lock(mutex_);
  return FindIn(stored_, name);
}

std::vector<UserRef> UserTable::List() const {
  std::vector<UserRef> users;
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, entry] : stored_) users.push_back(entry.user);
    for (const auto& [name, entry] : configured_) {
      if (!stored_.contains(name)) users.push_back(entry.user);
    }
  }
  std::ranges::sort(users, {}, &User::name);
  return users;
}

Status UserTable::Put(User user) {
  const std::string json = proto::EncodeBody(ToStoredUser(user));
  if (json.size() > limits::kUserBytesMax) {
    return {StatusCode::kResourceExhausted,
            StrCat("the user and their ACL would take ", json.size(), " bytes, but the limit is ",
                   limits::kUserBytesMax, "; replace entries with a prefix such as Topic:orders-*")};
  }
  size_t table_bytes = json.size();
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, entry] : stored_) table_bytes += name == user.name ? 0 : entry.encoded_bytes;
    // A slave accepts whatever its master has accepted. Disabling a user must always be possible.
    if (table_bytes > limits::kUserTableBytesMax && !follower_ &&
        (user.enabled || !stored_.contains(user.name))) {
      return {StatusCode::kResourceExhausted,
              StrCat("all users and ACLs together would exceed ", limits::kUserTableBytesMax,
                     " bytes; delete unused users")};
    }
  }
  const std::string name = user.name;
  Change(name, {std::make_shared<const User>(std::move(user)), json.size()},
         {{}, "put", key_->Encrypt(json)});
  return {};
}

void UserTable::Delete(std::string_view name) {
  Change(std::string(name), {}, {{}, "delete", key_->Encrypt(name)});
}

void UserTable::Change(const std::string& name, Entry entry, TableChange change) {
  UserRef before;
  UserRef after;
  {
    const MutexLock lock(mutex_);
    before = FindIn(stored_, name);
    if (entry.user == nullptr) {
      stored_.erase(name);
    } else {
      stored_[name] = std::move(entry);
    }
    after = FindIn(stored_, name);
    if (!follower_) BumpVersion();
    change.version = version_;
    if (!follower_ && controller_mode_) changes_.push_back(std::move(change));
  }
  Save({});
  if (before != nullptr && IsRevocation(*before, after.get())) on_revoked_(name);
}

// The counter follows the wall clock. With static roles, the later of two masters' changes then wins, even if
// that master has made fewer of them.
void UserTable::BumpVersion() {
  version_.timestamp = deps_.env.clock().WallMillis();
  version_.counter = std::max(version_.counter + 1, version_.timestamp);
}

std::string UserTable::Snapshot() const {
  proto::StoredUsers table;
  std::vector<UserRef> users;
  {
    const MutexLock lock(mutex_);
    table.data_version = version_;
    for (const auto& [name, entry] : stored_) users.push_back(entry.user);
  }
  for (const UserRef& user : users) table.users.push_back(ToStoredUser(*user));
  proto::EncryptedUsers envelope{.encrypted = Base64(key_->Encrypt(proto::EncodeBody(table)))};
  envelope.crc32 = Crc32(envelope.encrypted);
  return proto::EncodeBody(envelope);
}

std::string UserTable::SnapshotIfNewerThan(const proto::DataVersion& known) const {
  return CompareVersions(version(), known) > 0 ? Snapshot() : std::string();
}

Result<bool> UserTable::InstallSnapshot(std::string_view snapshot) {
  Result<bool> installed = Install(snapshot);
  if (installed.ok() && *installed) Save({});
  return installed;
}

Result<bool> UserTable::Install(std::string_view snapshot) {
  const auto table = DecryptUsers(*key_, snapshot);
  if (!table.ok()) return table.status();
  Entries entries;
  for (const proto::StoredUser& stored : table->users) {
    auto user = FromStoredUser(stored);
    if (!user.ok()) return user.status();
    entries[stored.name] = {std::make_shared<const User>(*std::move(user)), proto::EncodeBody(stored).size()};
  }
  const std::vector<UserRef> before = List();
  {
    const MutexLock lock(mutex_);
    // A slave that has only applied records saves them under the initial version.
    const int order = CompareVersions(table->data_version, version_);
    if (order < 0 || (order == 0 && !stored_.empty())) return false;
    version_ = table->data_version;
    stored_.swap(entries);
  }
  for (const UserRef& user : before) {
    if (IsRevocation(*user, Find(user->name).get())) on_revoked_(user->name);
  }
  return true;
}

void UserTable::SetFollower(bool follower) {
  {
    const MutexLock lock(mutex_);
    changes_.clear();
    const bool promoted = std::exchange(follower_, follower) && !follower;
    // The previous master must discard the changes that it did not replicate, so this table has to look
    // newer. A table that has never been copied must not replace the real one.
    if (!promoted || controller_mode_ || version_.counter == 0) return;
    BumpVersion();
  }
  Save({});
}

void UserTable::BeginEpoch(int64_t epoch) {
  if (!enabled()) return;
  {
    const MutexLock lock(mutex_);
    version_.state_version = StateVersionForEpoch(epoch, version_.state_version);
    BumpVersion();
  }
  Save({});
}

proto::DataVersion UserTable::version() const {
  const MutexLock lock(mutex_);
  return version_;
}

std::vector<TableChange> UserTable::TakeChanges() {
  const MutexLock lock(mutex_);
  return std::exchange(changes_, {});
}

Status UserTable::Apply(std::string_view operation, std::string_view body) {
  if (!enabled()) return {};
  const auto plaintext = key_->Decrypt(body);
  if (!plaintext.ok()) return plaintext.status();
  if (operation == "delete") {
    Delete(*plaintext);
    return {};
  }
  if (operation != "put")
    return {StatusCode::kCorrupt, StrCat("unknown operation '", Printable(operation), "'")};
  const auto stored = proto::DecodeBody<proto::StoredUser>(*plaintext);
  if (!stored.ok()) return stored.status();
  auto user = FromStoredUser(*stored);
  return user.ok() ? Put(*std::move(user)) : user.status();
}

void UserTable::Save(Completion<Done> done) {
  if (enabled()) return file_.Save(std::move(done));
  if (done) done(Done{});
}

}  // namespace orbitmq::broker
