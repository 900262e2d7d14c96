// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/shared_table.h"

#include "common/base/crc32.h"
#include "common/base/strings.h"

namespace orbitmq::broker {

SharedTable::SharedTable(Env& env, const BrokerOptions& options, std::string_view name, int32_t copy_code)
    : version_(env.clock(), options, TableVersion::Counter::kWallClock),
      log_(env.log()),
      name_(name),
      replica_group_(options.broker_name),
      copy_code_(copy_code),
      key_(name == proto::kUsersTable ? options.access.cluster_key : std::nullopt),
      grants_access_(name == proto::kUsersTable && options.access.enforced()),
      local_(!options.enable_controller_mode || (name == proto::kUsersTable && !key_)) {}

bool SharedTable::lacks_copy() const {
  const MutexLock lock(mutex_);
  return LacksCopy();
}

// A new slave that has only applied records has the initial version, and those records may be years old.
bool SharedTable::LacksCopy() const {
  return !local() && !origin_.copied && (!origin_.modified || version().counter == 0);
}

bool SharedTable::joined() const {
  const MutexLock lock(mutex_);
  return origin_.joined();
}

proto::RevisionHistory SharedTable::history() const {
  proto::TableOrigin origin;
  {
    const MutexLock lock(mutex_);
    origin = origin_;
  }
  if (origin.joined()) return *origin.copied;
  proto::ClusterTable table{Export(), origin.copied.value_or(proto::RevisionHistory())};
  if (key_ && table.entries.empty() && !origin.modified) return {};
  // Groups with the same contents get the same revision. Encrypting keeps it from revealing a password.
  const std::string contents = proto::EncodeBody(table);
  const std::string branch = StrCat(Crc32(key_ ? key_->Encrypt(contents) : contents));
  table.history.head.branch = branch;
  if (origin.modified) table.history.Advance(branch);
  table.history.groups.insert(replica_group_);
  return table.history;
}

bool SharedTable::Accept(const Source& source, size_t own_entries, size_t new_entries) {
  if (source.version) {
    if (!SnapshotIsNewer(*source.version, version(), own_entries)) return false;
    version_.Set(*source.version);
    if (!local() && origin_.joined()) {
      const proto::Revision& own = origin_.copied->head;
      if (!source.origin.joined() || !source.origin.copied->Includes(own) ||
          source.origin.copied->head == own)
        return false;
    }
  } else {
    version_.Record();  // For the slaves that cannot reach the controllers.
  }
  origin_ = source.origin;
  origin_.modified |= !origin_.copied && new_entries > 0;
  return true;
}

std::string SharedTable::SnapshotIfNewerThan(const proto::DataVersion& known) const {
  return !withheld() && CompareVersions(version(), known) > 0 ? Snapshot() : std::string();
}

std::vector<CopyStep> SharedTable::CopyFrom(const CopySource& source) {
  const auto install = [this](std::string_view snapshot) {
    Result<bool> installed = Install(snapshot);
    if (installed.ok()) Flush({});
    return installed;
  };
  return {CopySnapshot(log_, source, {copy_code_, name_, version_, install})};
}

void SharedTable::SetFollower(bool follower) {
  if (version_.SetFollower(follower)) Flush({});
}

void SharedTable::BeginEpoch(int64_t epoch) {
  version_.BeginEpoch(epoch);
  Flush({});
}

Status SharedTable::Apply(std::string_view operation, std::string_view body) {
  return !local() && joined() ? Status() : ApplyRecord(operation, body);
}

}  // namespace orbitmq::broker
