// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/quota_table.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

EntryChange EntryOf(const proto::Quota& quota) {
  return {StrCat(quota.kind, ":", quota.name),
          quota.limits == proto::QuotaValues() ? "" : proto::EncodeBody(quota)};
}

}  // namespace

QuotaTable::QuotaTable(Dependencies deps)
    : SharedTable(deps.env, *deps.options.Get(), proto::kQuotasTable, proto::RequestCode::kGetQuotas),
      deps_(std::move(deps)),
      file_(deps_.env, deps_.disk, deps_.path, [this] { return Snapshot(); }) {}

Result<std::unique_ptr<QuotaTable>> QuotaTable::Load(Dependencies deps) {
  auto table = std::make_unique<QuotaTable>(std::move(deps));
  const Status read =
      PersistedFile::Load(table->deps_.env, table->deps_.path,
                          [&table](std::string_view text) { return table->Install(text).status(); });
  if (!read.ok()) return read;
  return table;
}

Result<EntryChange> QuotaTable::PlanUpdate(const proto::UpdateQuotaRequestHeader& update) const {
  proto::Quota quota{.kind = update.kind, .limits = {}, .name = update.name};
  const MutexLock lock(mutex_);
  const auto found = entries_.find({quota.kind, quota.name});
  if (found != entries_.end()) quota.limits = found->second;
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits)
    quota.limits.*limit.value = (update.*limit.update).value_or(quota.limits.*limit.value);
  if (Status valid = proto::CheckQuota(quota); !valid.ok()) return valid;
  if (found == entries_.end() && entries_.size() >= kQuotasMax && quota.limits != proto::QuotaValues()) {
    return Status(StatusCode::kResourceExhausted, StrCat("a broker holds at most ", kQuotasMax,
                                                         " quotas; delete some with mqadmin deleteQuota"));
  }
  return EntryOf(quota);
}

Status QuotaTable::Change(const EntryChange& change) {
  if (!change.value.empty()) return ApplyRecord("put", change.value);
  const size_t colon = change.name.find(':');
  return Put({.kind = change.name.substr(0, colon), .limits = {}, .name = change.name.substr(colon + 1)});
}

Status QuotaTable::Put(const proto::Quota& quota) {
  if (Status valid = proto::CheckQuota(quota); !valid.ok()) return valid;
  {
    const MutexLock lock(mutex_);
    const std::pair key(quota.kind, quota.name);
    if (quota.limits == proto::QuotaValues()) {
      entries_.erase(key);
    } else {
      entries_[key] = quota.limits;
    }
    origin_.modified = true;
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
    table.origin = origin_;
    for (const auto& [key, values] : entries_) table.quotas.push_back({key.first, values, key.second});
  }
  return proto::EncodeBody(table);
}

proto::TableEntries QuotaTable::Export() const {
  proto::TableEntries entries;
  const MutexLock lock(mutex_);
  for (const auto& [key, values] : entries_) {
    EntryChange entry = EntryOf({key.first, values, key.second});
    entries[entry.name] = std::move(entry.value);
  }
  return entries;
}

Status QuotaTable::Import(const proto::ClusterTable& table) {
  std::vector<proto::Quota> quotas;
  for (const auto& [name, json] : table.entries) {
    auto quota = proto::DecodeBody<proto::Quota>(json);
    if (!quota.ok()) return quota.status();
    quotas.push_back(*std::move(quota));
  }
  const Status replaced = Replace(quotas, {{table.history}}).status();
  if (replaced.ok()) Flush({});
  return replaced;
}

Result<bool> QuotaTable::Install(std::string_view snapshot) {
  const auto table = proto::DecodeBody<proto::StoredQuotas>(snapshot);
  if (!table.ok()) return table.status();
  return Replace(table->quotas, {table->origin, table->data_version});
}

Result<bool> QuotaTable::Replace(const std::vector<proto::Quota>& quotas, const Source& source) {
  Entries entries;
  for (const proto::Quota& quota : quotas) {
    if (Status valid = proto::CheckQuota(quota); !valid.ok())
      return Status(StatusCode::kCorrupt, valid.text());
    entries[{quota.kind, quota.name}] = quota.limits;
  }
  Entries before;
  {
    const MutexLock lock(mutex_);
    used_ = used_ || origin_ != proto::TableOrigin();
    if (!Accept(source, entries_.size(), entries.size())) return false;
    before = std::exchange(entries_, entries);
  }
  for (const auto& [key, values] : before) entries.try_emplace(key);
  for (const auto& [key, values] : entries) {
    if (before[key] != values) deps_.on_change({key.first, values, key.second});
  }
  return true;
}

Status QuotaTable::ApplyRecord(std::string_view operation, std::string_view body) {
  if (operation != "put") return UnknownOperationError(operation);
  const auto quota = proto::DecodeBody<proto::Quota>(body);
  return quota.ok() ? Put(*quota) : quota.status();
}

// A store that has never had a quota or the cluster's table gets no file.
void QuotaTable::Flush(Completion<Done> done) {
  bool used = false;
  {
    const MutexLock lock(mutex_);
    used = used_ || origin_ != proto::TableOrigin();
  }
  if (used) return file_.Save(std::move(done));
  if (done) done(Done{});
}

}  // namespace orbitmq::broker
