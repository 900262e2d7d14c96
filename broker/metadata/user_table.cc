// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/user_table.h"

#include <algorithm>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "remoting/access/configured_account.h"
#include "remoting/access/limits.h"
#include "remoting/protocol/bodies/security/stored_users.h"

namespace orbitmq::broker {
namespace {

static_assert(limits::kUserBytesMax + 64 <= kTableChangeBytesMax, "an encrypted user must fit into a record");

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
    : SharedTable(deps.env, *deps.options.Get(), proto::kUsersTable, proto::RequestCode::kGetUserTable),
      deps_(std::move(deps)),
      file_(deps_.env, deps_.disk, deps_.path, [this] { return Snapshot(); }) {
  if (!enabled()) return;
  const auto options = deps_.options.Get();
  const net::AccessOptions& access = options->access;
  for (const auto& user : {access.initial_user, access.inner_credentials}) {
    if (user) configured_[user->access_key].user = net::SuperUserOf(*user);
  }
  recovery_account_ = access.recovery_user;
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

// A rotation of the cluster key can change its password. Callers compare pointers to detect a change.
UserRef UserTable::RecoveryUserLocked() const {
  User current = net::RecoveryUserOf(*recovery_account_, *key());
  if (recovery_ == nullptr || recovery_->password != current.password ||
      recovery_->previous_password != current.previous_password)
    recovery_ = std::make_shared<const User>(std::move(current));
  return recovery_;
}

UserRef UserTable::FindLocked(std::string_view name) const {
  if (IsRecoveryUser(name)) return RecoveryUserLocked();
  if (LacksCopy() || withheld()) return nullptr;
  if (const auto found = stored_.find(name); found != stored_.end()) return found->second.user;
  if (!local() && origin_.copied) return nullptr;
  const auto found = configured_.find(name);
  return found == configured_.end() ? nullptr : found->second.user;
}

UserRef UserTable::Find(std::string_view name) const {
  const MutexLock lock(mutex_);
  return FindLocked(name);
}

std::vector<UserRef> UserTable::List() const {
  std::vector<UserRef> users;
  {
    const MutexLock lock(mutex_);
    for (const auto& [name, entry] : stored_) users.push_back(entry.user);
    for (const auto& [name, entry] : configured_) {
      if (FindLocked(name) == entry.user) users.push_back(entry.user);
    }
  }
  std::ranges::sort(users, {}, &User::name);
  return users;
}

Result<EntryChange> UserTable::PlanPut(const User& user) const {
  const Result<std::string> json = net::EncodeUser(user);
  if (!json.ok()) return json.status();
  size_t table_bytes = json->size();
  const MutexLock lock(mutex_);
  for (const auto& [name, entry] : stored_) table_bytes += name == user.name ? 0 : entry.encoded_bytes;
  // Disabling a user must always be possible.
  if (table_bytes > limits::kUserTableBytesMax && (user.enabled || !stored_.contains(user.name))) {
    return Status(StatusCode::kResourceExhausted,
                  StrCat("all users and ACLs together would exceed ", limits::kUserTableBytesMax,
                         " bytes; delete unused users"));
  }
  return EntryChange{user.name, *json};
}

Status UserTable::Change(const EntryChange& change) {
  UserRef after;
  if (!change.value.empty()) {
    auto user = net::DecodeUser(change.value);
    if (!user.ok()) return user.status();
    after = *std::move(user);
  }
  UserRef before;
  {
    const MutexLock lock(mutex_);
    before = FindLocked(change.name);
    if (after == nullptr) {
      stored_.erase(change.name);
      version_.Record("delete", [&] { return key()->Encrypt(change.name); });
    } else {
      stored_[change.name] = {after, change.value.size()};
      version_.Record("put", [&] { return key()->Encrypt(change.value); });
    }
    origin_.modified = true;
    after = FindLocked(change.name);
  }
  Flush({});
  if (before != nullptr && IsRevocation(*before, after.get())) on_revoked_(change.name);
  return {};
}

proto::TableEntries UserTable::Export() const {
  Entries users;
  {
    const MutexLock lock(mutex_);
    users = stored_;
    if (!origin_.copied) users.insert(configured_.begin(), configured_.end());
  }
  proto::TableEntries entries;
  for (const auto& [name, entry] : users) entries[name] = proto::EncodeBody(net::ToStoredUser(*entry.user));
  return entries;
}

Status UserTable::Import(const proto::ClusterTable& table) {
  Entries entries;
  for (const auto& [name, json] : table.entries) {
    auto user = net::DecodeUser(json);
    if (!user.ok()) return user.status().Annotate(Printable(name));
    entries[name] = {*std::move(user), json.size()};
  }
  const Status replaced = Replace(std::move(entries), {{table.history}}).status();
  if (replaced.ok()) Flush({});
  return replaced;
}

std::string UserTable::Snapshot() const {
  proto::StoredUsers table;
  std::vector<UserRef> users;
  {
    const MutexLock lock(mutex_);
    table.data_version = version();
    table.origin = origin_;
    for (const auto& [name, entry] : stored_) users.push_back(entry.user);
  }
  for (const UserRef& user : users) table.users.push_back(net::ToStoredUser(*user));
  return net::EncryptUsers(*key(), table);
}

std::vector<CopyStep> UserTable::CopyFrom(const CopySource& source) {
  return enabled() ? SharedTable::CopyFrom(source) : std::vector<CopyStep>();
}

Result<bool> UserTable::Install(std::string_view snapshot) {
  const auto table = net::DecryptUsers(*key(), snapshot);
  if (!table.ok()) return table.status();
  Entries entries;
  for (const proto::StoredUser& stored : table->users) {
    auto user = net::FromStoredUser(stored);
    if (!user.ok()) return user.status();
    entries[stored.name] = {std::make_shared<const User>(*std::move(user)), proto::EncodeBody(stored).size()};
  }
  return Replace(std::move(entries), {table->origin, table->data_version});
}

Result<bool> UserTable::Replace(Entries entries, const Source& source) {
  const std::vector<UserRef> before = List();
  {
    const MutexLock lock(mutex_);
    if (!Accept(source, stored_.size(), entries.size())) return false;
    stored_.swap(entries);
    if (BugInjected(Bug::kKeepDeletedUser)) stored_.merge(entries);
  }
  for (const UserRef& user : before) {
    if (IsRevocation(*user, Find(user->name).get())) on_revoked_(user->name);
  }
  return true;
}

Status UserTable::ApplyRecord(std::string_view operation, std::string_view body) {
  if (!enabled()) return {};
  const auto plaintext = key()->Decrypt(body);
  if (!plaintext.ok()) return plaintext.status();
  if (operation == "delete") return Change({*plaintext});
  if (operation != "put") return UnknownOperationError(operation);
  const auto stored = proto::DecodeBody<proto::StoredUser>(*plaintext);
  return stored.ok() ? Change({stored->name, *plaintext}) : stored.status();
}

void UserTable::Flush(Completion<Done> done) {
  if (enabled()) return file_.Save(std::move(done));
  if (done) done(Done{});
}

}  // namespace orbitmq::broker
