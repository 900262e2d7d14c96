// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/retention_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker {
namespace {

constexpr int32_t kRetentionTableFormatLevel = 2;

RetentionTable::Values RetentionValuesOf(const BrokerOptions& options) {
  RetentionTable::Values values;
  for (const OptionSpec& spec : BrokerOptionTable().rows().options) {
    if (proto::IsRetentionOption(spec.name)) values.emplace(spec.name, RenderOption(spec, &options));
  }
  return values;
}

Status SetRetentionValues(const RetentionTable::Values& values, BrokerOptions& options) {
  std::vector<ConfigEntry> entries;
  for (const auto& [key, value] : values) {
    if (!proto::IsRetentionOption(key))
      return {StatusCode::kCorrupt, StrCat(Printable(key), " is not a retention option")};
    entries.push_back({key, value, "the retention table"});
  }
  const Status set = ApplyConfig({BrokerOptionTable().Bind(options)}, entries, ApplyMode::kReload).status();
  return set.ok() ? set : Status(StatusCode::kCorrupt, set.text());
}

Result<proto::StoredRetention> DecodeRetention(std::string_view text) {
  auto table = proto::DecodeBody<proto::StoredRetention>(text);
  if (!table.ok()) return table;
  BrokerOptions scratch;
  if (Status valid = SetRetentionValues(table->values, scratch); !valid.ok()) return valid;
  return table;
}

}  // namespace

bool RetainsMore(const BrokerOptions& after, const BrokerOptions& before) {
  const auto bytes = [](const BrokerOptions& options) {
    return options.retention_bytes == 0 ? INT64_MAX : options.retention_bytes;
  };
  return after.file_reserved_time > before.file_reserved_time ||
         (before.written.contains("fileReservedTime") && !after.written.contains("fileReservedTime")) ||
         after.tiered_store_file_reserved_time > before.tiered_store_file_reserved_time ||
         bytes(after) > bytes(before) ||
         (before.clean_file_forcibly_enable && !after.clean_file_forcibly_enable);
}

RetentionTable::RetentionTable(Dependencies deps)
    : deps_(std::move(deps)),
      version_(deps_.env.clock(), *deps_.options.Get(), TableVersion::Counter::kWallClock),
      at_startup_(RetentionValuesOf(*deps_.options.Get())),
      own_(at_startup_),
      file_(deps_.env, deps_.disk, deps_.path, [this] { return Snapshot(); }),
      effect_task_(deps_.worker, [this] {
        TakeEffect();
        Flush({});
        return Progress::kIdle;
      }) {}

Result<std::unique_ptr<RetentionTable>> RetentionTable::Load(Dependencies deps) {
  auto table = std::make_unique<RetentionTable>(std::move(deps));
  const Status read = PersistedFile::Load(table->deps_.env, table->deps_.path,
                                          [&table](std::string_view file) { return table->Read(file); });
  if (!read.ok()) return read;
  if (!table->follower()) table->AdoptEdits();
  return table;
}

Status RetentionTable::Read(std::string_view file) {
  auto saved = DecodeRetention(file);
  if (!saved.ok()) return saved.status();
  version_.Set(saved->data_version);
  Replace(saved->values);
  TakeEffect();
  // TakeEffect has taken the values for new ones, which supersede any edit.
  const MutexLock lock(mutex_);
  for (const auto& [key, value] : saved->superseded) superseded_[key] = value;
  return {};
}

// A store that has left controller mode keeps its table, or the configuration would undo the changes.
bool RetentionTable::Covers(std::string_view key) const {
  return proto::IsRetentionOption(key) && deps_.format_level.active() >= kRetentionTableFormatLevel &&
         (deps_.options.Get()->enable_controller_mode || values().contains(std::string(key)));
}

bool RetentionTable::OnlyWithdraw(std::span<const ConfigEntry> entries) const {
  return !entries.empty() && std::ranges::all_of(entries, [this](const ConfigEntry& entry) {
    return entry.value.empty() && Covers(entry.key);
  });
}

RetentionTable::Values RetentionTable::values() const {
  const MutexLock lock(mutex_);
  return values_;
}

bool RetentionTable::Replace(Values values) {
  const MutexLock lock(mutex_);
  used_ = used_ || !values.empty();
  return std::exchange(values_, values) != values;
}

void RetentionTable::Change(std::span<const ConfigEntry> entries) {
  Values next = values();
  for (const ConfigEntry& entry : entries) next[entry.key] = entry.value;
  std::erase_if(next, [](const auto& option) { return option.second.empty(); });
  {
    const MutexLock lock(mutex_);
    used_ = true;
    values_ = next;
    version_.Record("put", [&next] { return proto::EncodeBody(proto::StoredRetention{.values = next}); });
  }
  TakeEffect();
  for (const ConfigEntry& entry : entries) SupersedeEdit(entry.key);
  Flush({});
}

void RetentionTable::TakeEffect() {
  Values next = values();
  if (next == in_effect_) return;
  BrokerOptions options = *deps_.options.Get();
  for (const auto& [key, value] : RetentionValuesOf(options)) {
    if (in_effect_.contains(key)) continue;
    own_[key] = value;
    if (options.written.contains(key)) {
      own_omitted_.erase(key);
    } else {
      own_omitted_.insert(key);
    }
  }
  for (const auto& [key, value] : next) {
    if (in_effect_[key] == value) continue;
    SupersedeEdit(key);
    deps_.env.log().Info("using the replica group's value of an option",
                         {{"option", key}, {"value", value}, {"configured", own_.at(key)}});
  }
  in_effect_ = next;
  next.insert(own_.begin(), own_.end());
  ORBITMQ_CHECK(SetRetentionValues(next, options).ok(), "the values were validated");
  for (const std::string& key : own_omitted_) {
    if (!in_effect_.contains(key)) options.written.erase(key);
  }
  deps_.store.SetRetentionRules(*ToRetentionRules(options));
  deps_.options.Set(std::move(options));
}

void RetentionTable::SupersedeEdit(const std::string& key) {
  const MutexLock lock(mutex_);
  // After a local change in this run, the next startup may find either value without an edit.
  if (own_.at(key) == at_startup_.at(key)) {
    superseded_[key] = own_.at(key);
  } else {
    superseded_.erase(key);
  }
}

void RetentionTable::AdoptEdits() {
  TakeEffect();
  std::vector<ConfigEntry> edits;
  {
    const MutexLock lock(mutex_);
    for (const auto& [key, configured] : at_startup_) {
      const auto superseded = superseded_.find(key);
      if (values_.contains(key) && superseded != superseded_.end() && superseded->second != configured)
        edits.push_back({key, configured, {}});
    }
  }
  // The edit may be older than the group's value, and a failover must not expire messages without a warning.
  std::erase_if(edits, [options = deps_.options.Get()](const ConfigEntry& edit) {
    BrokerOptions edited = *options;
    return !SetRetentionValues({{edit.key, edit.value}}, edited).ok() || !RetainsMore(edited, *options);
  });
  if (!edits.empty()) Change(edits);
}

RetentionTable::Values RetentionTable::Overridden() const {
  Values overridden;
  for (const auto& [key, value] : in_effect_) overridden[key] = own_.at(key);
  return overridden;
}

std::string RetentionTable::Snapshot() const {
  const MutexLock lock(mutex_);
  return proto::EncodeBody(proto::StoredRetention{version(), superseded_, values_});
}

void RetentionTable::SetFollower(bool follower) {
  if (version_.SetFollower(follower)) Flush({});
  if (!follower) AdoptEdits();
}

void RetentionTable::BeginEpoch(int64_t epoch) {
  version_.BeginEpoch(epoch);
  Flush({});
}

void RetentionTable::Flush(Completion<Done> done) {
  bool used = false;
  {
    const MutexLock lock(mutex_);
    used = used_;
  }
  if (used) return file_.Save(std::move(done));
  if (done) done(Done{});
}

std::vector<CopyStep> RetentionTable::CopyFrom(const CopySource& source) {
  if (deps_.format_level.active() < kRetentionTableFormatLevel) return {};
  const auto install = [this, kind = source.kind](std::string_view text) { return Install(kind, text); };
  return {CopySnapshot(deps_.env.log(), source,
                       {proto::RequestCode::kGetRetentionTable, "retention", version_, install})};
}

// The master's table also replaces one of the same version, which may have been changed on this slave alone.
Result<bool> RetentionTable::Install(CopySource::Kind source, std::string_view snapshot) {
  auto table = DecodeRetention(snapshot);
  if (!table.ok()) return table.status();
  const int order = CompareVersions(table->data_version, version());
  if (source != CopySource::Kind::kMaster && order <= 0) return false;
  version_.Set(table->data_version);
  const bool changed = Replace(std::move(table->values));
  TakeEffect();
  if (changed || order != 0) Flush({});
  return changed;
}

Status RetentionTable::Apply(std::string_view operation, std::string_view body) {
  if (operation != "put") return UnknownOperationError(operation);
  auto table = DecodeRetention(body);
  if (table.ok() && Replace(std::move(table->values))) effect_task_.Signal();
  return table.status();
}

}  // namespace orbitmq::broker
