// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/metadata/replicated_table.h"
#include "broker/metadata/request_modes.h"
#include "broker/metadata/topic_table.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"

namespace orbitmq::broker {

using GroupRef = std::shared_ptr<const proto::SubscriptionGroupConfig>;

// The configurations of the consumer groups, and their consume modes.
// Threads: any; one leaf lock and immutable entries, as in TopicTable. Format: Apache's
// config/subscriptionGroup.json.
class GroupTable final : public ReplicatedTable {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk;
    const SnapshotCell<BrokerOptions>& options;
    SharedLimit& limit;
    std::string path;
    std::string modes_path;
  };
  // Loads the groups file and the modes() file, and adds Apache's built-in groups. Blocks.
  static Result<std::unique_ptr<GroupTable>> Load(Dependencies deps);
  explicit GroupTable(Dependencies deps);

  // Returns null if the group does not exist. Never creates it.
  GroupRef Find(std::string_view group) const;
  // Creates a missing group with default settings if autoCreateSubscriptionGroup is set or it is a system
  // group, as Apache does on every client lookup. Errors: kNotFound if
  // creation is not allowed, kInvalidArgument for the name, or kResourceExhausted.
  Result<GroupRef> FindOrCreate(std::string_view group, Holder creator);

  // kResourceExhausted: the limit is reached, or the file would become too large to load at the next startup.
  Status Update(proto::SubscriptionGroupConfig config, Holder creator = kPrivileged);
  bool Delete(std::string_view group);
  // Calls `change`, under the table's lock, with the start of an existing group. Does nothing on a slave or
  // if the file is full.
  void ChangeStart(std::string_view group,
                   const std::function<void(std::optional<proto::GroupStart>&)>& change);
  // Takes the start that the group has at another replica group, unless its own is older or in use. If the
  // group does not exist here, the start is kept in memory until it is created.
  void AdoptStart(const std::string& group, const proto::GroupStart& offered);
  std::optional<proto::GroupStart> StartOf(std::string_view group) const;

  // Whether the group may read the topic (request 353).
  Status SetReadable(std::string_view group, std::string_view topic, bool readable);
  bool Readable(std::string_view group, std::string_view topic) const;

  // Apache's modes file has no version, so SetMode increments the version of this table: the broker with the
  // newer groups also has the newer modes. Errors: those of RequestModes::Set.
  Status SetMode(const RequestModes::Entry& entry);
  const RequestModes& modes() const { return modes_; }

  void SetFollower(bool follower) override { version_.SetFollower(follower); }
  void BeginEpoch(int64_t epoch) override;
  void Flush(Completion<Done> done) override;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;
  proto::DataVersion version() const override { return version_.Get(); }
  std::vector<TableChange> TakeChanges() override { return version_.TakeChanges(); }
  Status Apply(std::string_view operation, std::string_view body) override;

  proto::SubscriptionGroupWrapper All() const;
  size_t size() const;
  std::vector<GroupRef> List() const;  // Unordered.
  // Writes both files, the modes first, so that the saved version never covers an unsaved mode. `done` may
  // be empty.
  void Save(Completion<Done> done);

 private:
  Status Read(std::string_view text);
  void TakeAdoptedStart(proto::SubscriptionGroupConfig& created) ORBITMQ_REQUIRES(mutex_);
  GroupRef Insert(proto::SubscriptionGroupConfig config) ORBITMQ_REQUIRES(mutex_);
  // Like Insert, but does not count as a change.
  GroupRef Store(proto::SubscriptionGroupConfig config) ORBITMQ_REQUIRES(mutex_);
  std::vector<GroupRef> Entries() const ORBITMQ_REQUIRES(mutex_);
  // Checks that the file can hold an entry of `added_bytes` that replaces one of `removed_bytes`.
  Status CheckCapacity(uint64_t added_bytes, uint64_t removed_bytes) const ORBITMQ_REQUIRES(mutex_);
  void RecomputeEstimatedBytes() ORBITMQ_REQUIRES(mutex_);
  // For a change that the journal cannot hold.
  void RecordChange(std::string_view operation, const std::string& body) ORBITMQ_REQUIRES(mutex_);
  Status ReplayJournal();
  using Copy = PagedCopy<proto::SubscriptionGroupWrapper>;
  // Installs the groups and the modes together. `modes` is the response to the request for them.
  Status InstallCopy(const CopySource& source, Copy::Pages& groups, const proto::Command& modes);
  Status InstallModes(const proto::Command& reply);
  // As in TopicTable.
  SnapshotOutcome InstallSnapshot(const proto::SubscriptionGroupWrapper& master);

  Dependencies deps_;
  TableVersion version_{deps_.env.clock(), *deps_.options.Get(), TableVersion::Counter::kChanges};
  Copy copy_{deps_.env.log(), "consumer groups"};
  mutable Mutex mutex_;
  NameMap<GroupRef> groups_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<std::string, std::map<std::string, int32_t>> forbidden_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t estimated_bytes_ ORBITMQ_GUARDED_BY(mutex_) = 0;               // Sum over all entries.
  NameMap<proto::GroupStart> adopted_starts_ ORBITMQ_GUARDED_BY(mutex_);  // Of groups that are missing.
  RequestModes modes_;
  PersistedFile file_;
};

}  // namespace orbitmq::broker
