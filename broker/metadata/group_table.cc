// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/group_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/json/limits.h"
#include "remoting/stubs/stub_call.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {
namespace {

// Apache's mask for "this group may not read that topic": 1 << PermName.INDEX_PERM_READ.
constexpr int32_t kReadForbidden = 1 << 2;

constexpr std::string_view kBuiltInGroups[] = {
    names::kToolsConsumerGroup, names::kFilterServerGroup,  names::kSelfTestConsumerGroup,
    names::kOnsHttpProxyGroup,  names::kOnsApiPullGroup,    names::kOnsApiPermissionGroup,
    names::kOnsApiOwnerGroup,   names::kTransConsumerGroup,
};

// An entry's estimated size is an upper bound on what it adds to the file: its bytes, plus its JSON values
// converted to a byte equivalent. A table below kFileBytesMax therefore stays within both
// limits::kTableFileBytesMax and limits::kJsonValuesMax, and can be loaded again.
constexpr uint64_t kFileBytesMax = limits::kTableFileBytesMax;
constexpr uint64_t kBytesPerJsonValue = kFileBytesMax / limits::kJsonValuesMax;

uint64_t FileBytesOf(const proto::SubscriptionGroupConfig& config) {
  const std::string text = proto::EncodeBody(config, proto::JsonStyle::kPretty);
  const auto values = std::ranges::count_if(text, [](char c) { return c == ',' || c == '{' || c == '['; });
  return text.size() + config.group_name.size() + static_cast<uint64_t>(values + 2) * kBytesPerJsonValue;
}

uint64_t BytesOfForbidden(std::string_view group, std::string_view topic) {
  return group.size() + topic.size() + 4 * kBytesPerJsonValue;
}

void MergeStart(const proto::GroupStart& offered, std::optional<proto::GroupStart>& own) {
  if (own && (own->first_read_at || !offered.created_at || offered.created_at >= own->created_at)) return;
  const bool from_min = offered.from_min || (own && own->from_min);
  const std::optional<int64_t> log_end = own ? own->log_end : std::nullopt;
  own = offered;
  own->from_min = from_min;
  own->log_end = log_end;  // The offered one refers to another log.
}

}  // namespace

GroupTable::GroupTable(Dependencies deps)
    : deps_(std::move(deps)),
      modes_(deps_.env, deps_.modes_path),
      file_(
          deps_.env, deps_.disk, deps_.path,
          [this] { return proto::EncodeBody(All(), proto::JsonStyle::kPretty); },
          [this] { return modes_.SaveIfChanged(); }) {}

Result<std::unique_ptr<GroupTable>> GroupTable::Load(Dependencies deps) {
  auto table = std::make_unique<GroupTable>(std::move(deps));
  const Status read = PersistedFile::Load(table->deps_.env, table->deps_.path,
                                          [&table](std::string_view text) { return table->Read(text); });
  if (!read.ok()) return read;
  if (Status replayed = table->ReplayJournal(); !replayed.ok()) return replayed;
  if (Status loaded = table->modes_.Load(); !loaded.ok()) return loaded;
  {
    MutexLock lock(table->mutex_);
    for (std::string_view name : kBuiltInGroups) {
      if (table->groups_.find(name) != table->groups_.end()) continue;
      proto::SubscriptionGroupConfig config;
      config.group_name = name;
      table->Insert(std::move(config));
    }
  }
  table->Save({});
  return table;
}

Status GroupTable::Read(std::string_view text) {
  auto wrapper = proto::DecodeBody<proto::SubscriptionGroupWrapper>(text);
  if (!wrapper.ok()) return wrapper.status();
  MutexLock lock(mutex_);
  version_.Set(wrapper->data_version);
  forbidden_ = std::move(wrapper->forbidden_table);
  for (auto& [name, config] : wrapper->subscription_group_table) {
    config.group_name = name;
    groups_[name] = std::make_shared<const proto::SubscriptionGroupConfig>(std::move(config));
  }
  RecomputeEstimatedBytes();
  return {};
}

Status GroupTable::ReplayJournal() {
  proto::DataVersion replayed = version();
  const Status status = file_.journal().Replay(replayed, [this](std::string_view json) {
    const auto config = proto::DecodeBody<proto::SubscriptionGroupConfig>(json);
    MutexLock lock(mutex_);
    if (config.ok()) Store(*config);
    return config.ok();
  });
  version_.Set(replayed);
  return status;
}

GroupRef GroupTable::Insert(proto::SubscriptionGroupConfig config) {
  const auto encode = [&] { return proto::EncodeBody(config); };
  if (const auto step = version_.Record("put", encode);
      step && groups_.size() >= TableJournal::kTableSizeMin) {
    file_.journal().Add(step->before, step->after, encode());
  } else {
    file_.journal().RequireRewrite();
  }
  return Store(std::move(config));
}

GroupRef GroupTable::Store(proto::SubscriptionGroupConfig config) {
  auto entry = std::make_shared<const proto::SubscriptionGroupConfig>(std::move(config));
  GroupRef& slot = groups_[entry->group_name];
  estimated_bytes_ += FileBytesOf(*entry) - (slot == nullptr ? 0 : FileBytesOf(*slot));
  slot = entry;
  return entry;
}

Status GroupTable::CheckCapacity(uint64_t added_bytes, uint64_t removed_bytes) const {
  if (added_bytes <= removed_bytes || estimated_bytes_ + added_bytes - removed_bytes <= kFileBytesMax)
    return {};
  return {StatusCode::kResourceExhausted,
          StrCat("the group configurations would exceed the ", kFileBytesMax,
                 " bytes that can be loaded at startup; delete some groups first")};
}

void GroupTable::RecomputeEstimatedBytes() {
  estimated_bytes_ = 0;
  for (const auto& [name, config] : groups_) estimated_bytes_ += FileBytesOf(*config);
  for (const auto& [group, topics] : forbidden_) {
    for (const auto& [topic, bits] : topics) estimated_bytes_ += BytesOfForbidden(group, topic);
  }
}

void GroupTable::RecordChange(std::string_view operation, const std::string& body) {
  version_.Record(operation, [&] { return body; });
  file_.journal().RequireRewrite();
}

void GroupTable::BeginEpoch(int64_t epoch) {
  version_.BeginEpoch(epoch);
  Flush({});
}

Status GroupTable::Apply(std::string_view operation, std::string_view body) {
  if (operation == "delete") {
    Delete(body);
    return {};
  }
  if (operation == "put") {
    auto config = proto::DecodeBody<proto::SubscriptionGroupConfig>(body);
    return config.ok() ? Update(*std::move(config)) : config.status();
  }
  if (operation == "mode") {
    const auto entry = proto::DecodeBody<RequestModes::Entry>(body);
    if (entry.ok() && !entry->mode) return {StatusCode::kCorrupt, "the mode is neither PULL nor POP"};
    return entry.ok() ? SetMode(*entry) : entry.status();
  }
  if (operation == "readable") {
    const auto rule = proto::DecodeBody<proto::GroupForbidden>(body);
    return rule.ok() ? SetReadable(rule->group, rule->topic, rule->readable) : rule.status();
  }
  return UnknownOperationError(operation);
}

GroupRef GroupTable::Find(std::string_view group) const {
  // MQTT front ends use one group per device. These groups exist implicitly, without a table entry.
  if (store::IsValidLmqName(group) && deps_.options.Get()->HasLightQueues()) {
    auto lmq_group = std::make_shared<proto::SubscriptionGroupConfig>();
    lmq_group->group_name = group;
    return lmq_group;
  }
  MutexLock lock(mutex_);
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : found->second;
}

Result<GroupRef> GroupTable::FindOrCreate(std::string_view group, Holder creator) {
  if (GroupRef found = Find(group)) return found;
  if (Status valid = CheckGroupName(group); !valid.ok()) return valid;
  if (!deps_.options.Get()->auto_create_subscription_group && !IsSystemGroup(group))
    return Status(StatusCode::kNotFound, "autoCreateSubscriptionGroup is false");
  GroupRef created;
  {
    MutexLock lock(mutex_);
    if (const auto found = groups_.find(group); found != groups_.end()) return found->second;
    if (Status admitted = deps_.limit.AdmitCreation(creator, std::ssize(groups_)); !admitted.ok())
      return admitted;
    proto::SubscriptionGroupConfig config;
    config.group_name = group;
    if (Status capacity = CheckCapacity(FileBytesOf(config), 0); !capacity.ok()) return capacity;
    TakeAdoptedStart(config);
    created = Insert(std::move(config));
  }
  deps_.env.log().Info("consumer group created on first use", {{"group", group}});
  Save({});
  return created;
}

Status GroupTable::Update(proto::SubscriptionGroupConfig config, Holder creator) {
  if (Status valid = CheckGroupName(config.group_name); !valid.ok()) return valid;
  if (version_.logs_changes()) {
    if (Status fits = CheckTableChange(proto::EncodeBody(config)); !fits.ok()) return fits;
  }
  {
    MutexLock lock(mutex_);
    const auto found = groups_.find(config.group_name);
    const bool exists = found != groups_.end();
    // A slave accepts whatever its master has accepted, even if its own limit is lower.
    if (!exists && !version_.follower()) {
      if (Status admitted = deps_.limit.AdmitCreation(creator, std::ssize(groups_)); !admitted.ok())
        return admitted;
      TakeAdoptedStart(config);
    }
    if (Status capacity = CheckCapacity(FileBytesOf(config), exists ? FileBytesOf(*found->second) : 0);
        !capacity.ok())
      return capacity;
    Insert(std::move(config));
  }
  Save({});
  return {};
}

void GroupTable::ChangeStart(std::string_view group,
                             const std::function<void(std::optional<proto::GroupStart>&)>& change) {
  {
    MutexLock lock(mutex_);
    const auto found = groups_.find(group);
    if (found == groups_.end() || version_.follower()) return;
    proto::SubscriptionGroupConfig config = *found->second;
    change(config.orbitmq_start);
    if (config == *found->second || !CheckCapacity(FileBytesOf(config), FileBytesOf(*found->second)).ok())
      return;
    if (version_.logs_changes() && !CheckTableChange(proto::EncodeBody(config)).ok()) return;
    Insert(std::move(config));
  }
  Save({});
}

void GroupTable::AdoptStart(const std::string& group, const proto::GroupStart& offered) {
  {
    MutexLock lock(mutex_);
    if (!groups_.contains(group)) {
      adopted_starts_.insert_or_assign(group, offered);
      return;
    }
  }
  ChangeStart(group, [&offered](std::optional<proto::GroupStart>& own) { MergeStart(offered, own); });
}

void GroupTable::TakeAdoptedStart(proto::SubscriptionGroupConfig& created) {
  if (const auto adopted = adopted_starts_.extract(created.group_name))
    MergeStart(adopted.mapped(), created.orbitmq_start);
}

std::optional<proto::GroupStart> GroupTable::StartOf(std::string_view group) const {
  MutexLock lock(mutex_);
  if (const auto found = groups_.find(group); found != groups_.end()) return found->second->orbitmq_start;
  const auto adopted = adopted_starts_.find(group);
  return adopted == adopted_starts_.end() ? std::nullopt : std::optional(adopted->second);
}

std::vector<CopyStep> GroupTable::CopyFrom(const CopySource& source) {
  if (source.kind == CopySource::Kind::kSlave) return {};
  const auto groups = std::make_shared<std::optional<Copy::Pages>>();  // Set between the two steps.
  CopyStep modes{.name = "consume modes"};
  modes.next = [groups]() -> std::optional<proto::Command> {
    if (!*groups) return std::nullopt;
    return net::AllowMultiFrameResponse(net::BareRequest(proto::RequestCode::kGetAllMessageRequestMode));
  };
  modes.apply = [this, source, groups](const proto::Command& reply) {
    Copy::Pages pages = *std::exchange(*groups, std::nullopt);
    return InstallCopy(source, pages, reply);
  };
  return {copy_.Read(source, [groups](Copy::Pages& pages) { *groups = std::move(pages); }), modes};
}

// The version of the groups also covers the modes, so the modes are installed first.
Status GroupTable::InstallCopy(const CopySource& source, Copy::Pages& groups, const proto::Command& modes) {
  const proto::SubscriptionGroupWrapper& table = groups.table();
  const int order = CompareVersions(table.data_version, version());
  const bool from_master = source.kind == CopySource::Kind::kMaster;
  if (!from_master && order <= 0) return {};
  // If the master's groups are older than this slave's, so are its modes.
  const Status modes_status = order >= 0 ? InstallModes(modes) : Status();
  // A slave asks for the modes again in its next round, but a starting master has only this attempt.
  if (groups.unchanged() || (!modes_status.ok() && !from_master)) return modes_status;
  copy_.Installed(source, InstallSnapshot(table),
                  {table.data_version, static_cast<int32_t>(table.subscription_group_table.size())});
  return modes_status;
}

Status GroupTable::InstallModes(const proto::Command& reply) {
  if (reply.code == proto::ResponseCode::kRequestCodeNotSupported) return {};  // Apache 4.x has no modes.
  if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
  const Result<bool> changed = modes_.InstallSnapshot(reply.JoinedBody().view());
  if (changed.ok() && *changed) Flush({});
  return changed.status();
}

SnapshotOutcome GroupTable::InstallSnapshot(const proto::SubscriptionGroupWrapper& master) {
  SnapshotOutcome outcome = SnapshotOutcome::kReplaced;
  {
    MutexLock lock(mutex_);
    const int order = CompareVersions(master.data_version, version());
    if (order == 0) return SnapshotOutcome::kUnchanged;
    if (order < 0) outcome = SnapshotOutcome::kMerged;
    bool changed = outcome == SnapshotOutcome::kReplaced;
    if (outcome == SnapshotOutcome::kReplaced) {
      std::erase_if(groups_, [&master](const auto& entry) {
        return !master.subscription_group_table.contains(entry.first);
      });
      forbidden_ = master.forbidden_table;
      version_.Set(master.data_version);
    }
    for (const auto& [name, config] : master.subscription_group_table) {
      proto::SubscriptionGroupConfig copy = config;
      copy.group_name = name;
      const auto found = groups_.find(name);
      if (found != groups_.end() && *found->second == copy) continue;
      Insert(std::move(copy));
      changed = true;
    }
    if (!changed) return outcome;
    RecomputeEstimatedBytes();
    file_.journal().RequireRewrite();
  }
  Save({});
  return outcome;
}

bool GroupTable::Delete(std::string_view group) {
  // Remove the modes first, so that a snapshot with the new version does not include them.
  const bool had_modes = modes_.RemoveGroup(std::string(group));
  bool existed = false;
  {
    MutexLock lock(mutex_);
    const auto found = groups_.find(group);
    existed = found != groups_.end();
    adopted_starts_.erase(std::string(group));
    // A replica may still have the group if an earlier master failed while deleting it.
    if (!existed && !had_modes && !version_.logs_changes()) return false;
    if (existed) {
      estimated_bytes_ -= FileBytesOf(*found->second);
      groups_.erase(found);
    }
    if (const auto topics = forbidden_.find(std::string(group)); topics != forbidden_.end()) {
      for (const auto& [topic, bits] : topics->second) estimated_bytes_ -= BytesOfForbidden(group, topic);
      forbidden_.erase(topics);
    }
    RecordChange("delete", std::string(group));
  }
  Save({});
  return existed;
}

Status GroupTable::SetMode(const RequestModes::Entry& entry) {
  if (Status set = modes_.Set(entry); !set.ok()) return set;
  {
    MutexLock lock(mutex_);
    RecordChange("mode", proto::EncodeBody(entry));
  }
  Save({});
  return {};
}

void GroupTable::Save(Completion<Done> done) { file_.Save(std::move(done)); }

void GroupTable::Flush(Completion<Done> done) {
  file_.journal().RequireRewrite();
  Save(std::move(done));
}

Status GroupTable::SetReadable(std::string_view group, std::string_view topic, bool readable) {
  if (Status valid = CheckGroupName(group); !valid.ok()) return valid;
  if (Status valid = CheckTopicName(topic); !valid.ok()) return valid;
  const uint64_t estimated_bytes = BytesOfForbidden(group, topic);
  {
    MutexLock lock(mutex_);
    if (readable) {
      const auto found = forbidden_.find(std::string(group));
      if (found != forbidden_.end()) {
        if (found->second.erase(std::string(topic)) != 0) estimated_bytes_ -= estimated_bytes;
        if (found->second.empty()) forbidden_.erase(found);
      }
    } else {
      if (Status capacity = CheckCapacity(estimated_bytes, 0); !capacity.ok()) return capacity;
      const auto [entry, added] = forbidden_[std::string(group)].try_emplace(std::string(topic), 0);
      entry->second |= kReadForbidden;
      if (added) estimated_bytes_ += estimated_bytes;
    }
    const proto::GroupForbidden rule{std::string(group), readable, std::string(topic)};
    RecordChange("readable", proto::EncodeBody(rule));
  }
  Save({});
  return {};
}

bool GroupTable::Readable(std::string_view group, std::string_view topic) const {
  MutexLock lock(mutex_);
  if (forbidden_.empty()) return true;
  const auto group_entry = forbidden_.find(std::string(group));
  if (group_entry == forbidden_.end()) return true;
  const auto topic_entry = group_entry->second.find(std::string(ParentOrSelf(topic)));
  return topic_entry == group_entry->second.end() || (topic_entry->second & kReadForbidden) == 0;
}

size_t GroupTable::size() const {
  MutexLock lock(mutex_);
  return groups_.size();
}

std::vector<GroupRef> GroupTable::List() const {
  MutexLock lock(mutex_);
  return Entries();
}

std::vector<GroupRef> GroupTable::Entries() const {
  std::vector<GroupRef> entries;
  entries.reserve(groups_.size());
  for (const auto& [name, config] : groups_) entries.push_back(config);
  return entries;
}

proto::SubscriptionGroupWrapper GroupTable::All() const {
  proto::SubscriptionGroupWrapper all;
  // Copy the configurations outside the lock, because every pull needs it.
  std::vector<GroupRef> entries;
  {
    MutexLock lock(mutex_);
    all.data_version = version();
    all.forbidden_table = forbidden_;
    entries = Entries();
  }
  for (const GroupRef& config : entries) all.subscription_group_table.emplace(config->group_name, *config);
  return all;
}

}  // namespace orbitmq::broker
