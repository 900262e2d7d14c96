// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/persisted_file.h"
#include "broker/metadata/shared_table.h"
#include "common/base/mutex.h"
#include "remoting/access/user.h"

namespace orbitmq::broker {

using net::User;
using net::UserRef;

// The users and their ACLs (decision 0130). Everything that this class writes or returns for another broker
// is encrypted with the cluster key. Without a key the table is disabled: it is empty and touches no file.
//
// The super users from the configuration are not stored. Find falls back to them, so they exist on a slave
// and on a new disk without a change that would make this table look newer than the real one. Export
// includes them, and the cluster's table then replaces them. Nothing replaces recoveryUser.
//
// Threads: any; one leaf lock and immutable entries. Only one thread at a time may change the table.
// Format: docs/internals/wire-format/access-control.md "User table".
class UserTable final : public SharedTable {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk;
    const SnapshotCell<BrokerOptions>& options;
    std::string path;
  };
  // Fails if the file is corrupt or was encrypted with another key. Blocks.
  static Result<std::unique_ptr<UserTable>> Load(Dependencies deps);
  explicit UserTable(Dependencies deps);

  bool enabled() const { return key() != nullptr; }
  // Returns null if there is no such user.
  UserRef Find(std::string_view name) const;
  std::vector<UserRef> List() const;  // Sorted by name, without the recovery user.
  bool IsConfigured(std::string_view name) const {
    return IsRecoveryUser(name) || configured_.contains(name);
  }
  bool IsRecoveryUser(std::string_view name) const {
    return recovery_account_ && recovery_account_->access_key == name;
  }

  // The change that creates or replaces a user. kResourceExhausted: the user's ACL or the whole table would
  // be too large.
  Result<EntryChange> PlanPut(const User& user) const;
  // `listener` is called after a user has lost a right or a password, on the thread that made the change. Set
  // it before the first change.
  void OnRevoked(UniqueFunction<void(const std::string& name)> listener) {
    on_revoked_ = std::move(listener);
  }

  Status Change(const EntryChange& change) override;
  proto::TableEntries Export() const override;
  Status Import(const proto::ClusterTable& table) override;
  void Flush(Completion<Done> done) override;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;

 private:
  struct Entry {
    UserRef user;
    size_t encoded_bytes = 0;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;
  std::string Snapshot() const override;
  Result<bool> Install(std::string_view snapshot) override;
  Status ApplyRecord(std::string_view operation, std::string_view body) override;
  Result<bool> Replace(Entries entries, const Source& source);
  UserRef RecoveryUserLocked() const ORBITMQ_REQUIRES(mutex_);
  UserRef FindLocked(std::string_view name) const ORBITMQ_REQUIRES(mutex_);

  Dependencies deps_;
  // These two are constant after construction.
  Entries configured_;
  std::optional<proto::SessionCredentials> recovery_account_;
  mutable UserRef recovery_ ORBITMQ_GUARDED_BY(mutex_);
  UniqueFunction<void(const std::string& name)> on_revoked_ = [](const std::string&) {};
  Entries stored_ ORBITMQ_GUARDED_BY(mutex_);
  PersistedFile file_;
};

// Whether a connection that authenticated as `before` must be closed now that the user is `after`, which is
// null for a deleted user.
bool IsRevocation(const User& before, const User* after);

}  // namespace orbitmq::broker
