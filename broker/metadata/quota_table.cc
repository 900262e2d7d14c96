// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/quota_table.h"

#include <utility>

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
    } else if (entries_.size() < kQuotasMax || entries_.contains(key) || version_.follower()) {
      entries_[key] = quota.limits;
    } else {
      return {StatusCode::kResourceExhausted,
              StrCat("a broker holds at most ", kQuotasMax, " quotas; delete some with mqadmin deleteQuota")};
    }
    used_ = true;
    version_.Record("put", [&] { return proto::EncodeBody(quota); });
  }
  deps_.on_change(quota);
  Flush({});
  return {};
}

std::string QuotaTable::Snapshot() const {
  proto::StoredQuotas table;
  {
    const MutexLock lock(mutex_);
    table.data_version = version();
    for (const auto& [key, values] : entries_) table.quotas.push_back({key.first, values, key.second});
  }
  return proto::EncodeBody(table);
}

std::string QuotaTable::SnapshotIfNewerThan(const proto::DataVersion& known) const {
  return CompareVersions(version(), known) > 0 ? Snapshot() : std::string();
}

std::vector<CopyStep> QuotaTable::CopyFrom(const CopySource& source) {
  const auto install = [this](std::string_view snapshot) {
    Result<bool> installed = Install(snapshot);
    if (installed.ok() && *installed) Flush({});
    return installed;
  };
  return {
      CopySnapshot(deps_.env.log(), source, {proto::RequestCode::kGetQuotas, "quotas", version_, install})};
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
    if (!SnapshotIsNewer(table->data_version, version(), entries_.size())) return false;
    version_.Set(table->data_version);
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
  if (version_.SetFollower(follower)) Flush({});
}

void QuotaTable::BeginEpoch(int64_t epoch) {
  version_.BeginEpoch(epoch);
  Flush({});
}

Status QuotaTable::Apply(std::string_view operation, std::string_view body) {
  if (operation != "put") return UnknownOperationError(operation);
  const auto quota = proto::DecodeBody<proto::Quota>(body);
  return quota.ok() ? Put(*quota) : quota.status();
}

// A store that has never had a quota gets no file.
void QuotaTable::Flush(Completion<Done> done) {
  bool used = false;
  {
    const MutexLock lock(mutex_);
    used = used_;
  }
  if (used) return file_.Save(std::move(done));
  if (done) done(Done{});
}

}  // namespace orbitmq::broker
