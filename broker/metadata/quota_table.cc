// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/quota_table.h"

#include <algorithm>
#include <utility>

#include "broker/metadata/topic_table.h"
#include "common/base/strings.h"

namespace orbitmq::broker {

QuotaTable::QuotaTable(Dependencies deps)
    : deps_(std::move(deps)), file_(deps_.env, deps_.disk, deps_.path, [this] { return Snapshot(); }) {}

Result<std::unique_ptr<QuotaTable>> QuotaTable::Load(Dependencies deps) {
  auto table = std::make_unique<QuotaTable>(std::move(deps));
  const Status read =
      PersistedFile::Load(table->deps_.env, table->deps_.path, [&table](std::string_view text) {
        const Status installed = table->Install(text).status();
        const MutexLock lock(table->mutex_);
        table->used_ = true;
        return installed;
      });
  if (!read.ok()) return read;
  return table;
}

Status QuotaTable::Update(const proto::UpdateQuotaRequestHeader& update) {
  proto::Quota quota{.kind = update.kind, .limits = {}, .name = update.name};
  {
    const MutexLock lock(mutex_);
    if (const auto found = entries_.find({quota.kind, quota.name}); found != entries_.end())
      quota.limits = found->second;
  }
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits)
    quota.limits.*limit.value = (update.*limit.update).value_or(quota.limits.*limit.value);
  return Put(quota);
}

Status QuotaTable::Put(const proto::Quota& quota) {
  if (Status valid = proto::CheckQuota(quota); !valid.ok()) return valid;
  {
    const MutexLock lock(mutex_);
    const std::pair key(quota.kind, quota.name);
    if (quota.limits == proto::QuotaValues()) {
      entries_.erase(key);
    } else if (entries_.size() < kQuotasMax || entries_.contains(key) || follower_) {
      entries_[key] = quota.limits;
    } else {
      return {StatusCode::kResourceExhausted,
              StrCat("a broker holds at most ", kQuotasMax, " quotas; delete some with mqadmin deleteQuota")};
    }
    used_ = true;
    if (!follower_) BumpVersion();
    if (!follower_ && controller_mode_) changes_.push_back({version_, "put", proto::EncodeBody(quota)});
  }
  deps_.on_change(quota);
  Save({});
  return {};
}

// The counter follows the wall clock, so that with static roles the later of two masters' changes wins.
void QuotaTable::BumpVersion() {
  version_.timestamp = deps_.env.clock().WallMillis();
  version_.counter = std::max(version_.counter + 1, version_.timestamp);
}

std::string QuotaTable::Snapshot() const {
  proto::StoredQuotas table;
  {
    const MutexLock lock(mutex_);
    table.data_version = version_;
    for (const auto& [key, values] : entries_) table.quotas.push_back({key.first, values, key.second});
  }
  return proto::EncodeBody(table);
}

std::string QuotaTable::SnapshotIfNewerThan(const proto::DataVersion& known) const {
  return CompareVersions(version(), known) > 0 ? Snapshot() : std::string();
}

Status QuotaTable::InstallSnapshot(std::string_view snapshot) {
  const Result<bool> installed = Install(snapshot);
  if (installed.ok() && *installed) Save({});
  return installed.status();
}

Result<bool> QuotaTable::Install(std::string_view snapshot) {
  const auto table = proto::DecodeBody<proto::StoredQuotas>(snapshot);
  if (!table.ok()) return table.status();
  Entries entries;
  for (const proto::Quota& quota : table->quotas) {
    if (Status valid = proto::CheckQuota(quota); !valid.ok())
      return Status(StatusCode::kCorrupt, valid.text());
    entries[{quota.kind, quota.name}] = quota.limits;
  }
  Entries before;
  {
    const MutexLock lock(mutex_);
    // A slave that has only applied records saves them under the initial version.
    const int order = CompareVersions(table->data_version, version_);
    if (order < 0 || (order == 0 && !entries_.empty())) return false;
    version_ = table->data_version;
    used_ = used_ || !entries.empty();
    before = std::exchange(entries_, entries);
  }
  for (const auto& [key, values] : before) entries.try_emplace(key);
  for (const auto& [key, values] : entries) {
    if (before[key] != values) deps_.on_change({key.first, values, key.second});
  }
  return true;
}

void QuotaTable::SetFollower(bool follower) {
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

void QuotaTable::BeginEpoch(int64_t epoch) {
  {
    const MutexLock lock(mutex_);
    version_.state_version = StateVersionForEpoch(epoch, version_.state_version);
    BumpVersion();
  }
  Save({});
}

proto::DataVersion QuotaTable::version() const {
  const MutexLock lock(mutex_);
  return version_;
}

std::vector<TableChange> QuotaTable::TakeChanges() {
  const MutexLock lock(mutex_);
  return std::exchange(changes_, {});
}

Status QuotaTable::Apply(std::string_view operation, std::string_view body) {
  if (operation != "put")
    return {StatusCode::kCorrupt, StrCat("unknown operation '", Printable(operation), "'")};
  const auto quota = proto::DecodeBody<proto::Quota>(body);
  return quota.ok() ? Put(*quota) : quota.status();
}

// A store that has never had a quota gets no file.
void QuotaTable::Save(Completion<Done> done) {
  bool used = false;
  {
    const MutexLock lock(mutex_);
    used = used_;
  }
  if (used) return file_.Save(std::move(done));
  if (done) done(Done{});
}

}  // namespace orbitmq::broker
