// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/user_table.h"

#include <algorithm>
#include <utility>

#include "broker/config/limits.h"
#include "common/base/base64.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/security/stored_users.h"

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
    if (table_bytes > limits::kUserTableBytesMax && !version_.follower() &&
        (user.enabled || !stored_.contains(user.name))) {
      return {StatusCode::kResourceExhausted,
              StrCat("all users and ACLs together would exceed ", limits::kUserTableBytesMax,
                     " bytes; delete unused users")};
    }
  }
  const std::string name = user.name;
  Change(name, {std::make_shared<const User>(std::move(user)), json.size()}, json);
  return {};
}

void UserTable::Delete(std::string_view name) { Change(std::string(name), {}, name); }

void UserTable::Change(const std::string& name, Entry entry, std::string_view plaintext) {
  const std::string_view operation = entry.user == nullptr ? "delete" : "put";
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
    version_.Record(operation, [&] { return key_->Encrypt(plaintext); });
  }
  Flush({});
  if (before != nullptr && IsRevocation(*before, after.get())) on_revoked_(name);
}

std::string UserTable::Snapshot() const {
  proto::StoredUsers table;
  std::vector<UserRef> users;
  {
    const MutexLock lock(mutex_);
    table.data_version = version();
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

std::vector<CopyStep> UserTable::CopyFrom(const CopySource& source) {
  if (!enabled()) return {};
  const auto install = [this](std::string_view snapshot) {
    Result<bool> installed = Install(snapshot);
    if (installed.ok() && *installed) Flush({});
    return installed;
  };
  return {
      CopySnapshot(deps_.env.log(), source, {proto::RequestCode::kGetUserTable, "users", version_, install})};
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
    if (!SnapshotIsNewer(table->data_version, version(), stored_.size())) return false;
    version_.Set(table->data_version);
    stored_.swap(entries);
  }
  for (const UserRef& user : before) {
    if (IsRevocation(*user, Find(user->name).get())) on_revoked_(user->name);
  }
  return true;
}

void UserTable::SetFollower(bool follower) {
  if (version_.SetFollower(follower)) Flush({});
}

void UserTable::BeginEpoch(int64_t epoch) {
  if (!enabled()) return;
  version_.BeginEpoch(epoch);
  Flush({});
}

Status UserTable::Apply(std::string_view operation, std::string_view body) {
  if (!enabled()) return {};
  const auto plaintext = key_->Decrypt(body);
  if (!plaintext.ok()) return plaintext.status();
  if (operation == "delete") {
    Delete(*plaintext);
    return {};
  }
  if (operation != "put") return UnknownOperationError(operation);
  const auto stored = proto::DecodeBody<proto::StoredUser>(*plaintext);
  if (!stored.ok()) return stored.status();
  auto user = FromStoredUser(*stored);
  return user.ok() ? Put(*std::move(user)) : user.status();
}

void UserTable::Flush(Completion<Done> done) {
  if (enabled()) return file_.Save(std::move(done));
  if (done) done(Done{});
}

}  // namespace orbitmq::broker
