// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/gaps/gap_ledger.h"
#include "broker/metadata/offset_copies.h"
#include "broker/metadata/offset_fences.h"
#include "broker/metadata/offset_table.h"
#include "broker/metadata/persisted_file.h"
#include "broker/metadata/replicated_table.h"
#include "broker/metadata/topic_table.h"
#include "common/base/completion.h"
#include "common/base/ids.h"
#include "common/base/limits.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The next offset to consume of every group and queue.
//
// Threads: any. Format: Apache's config/consumerOffset.json.
class ConsumerOffsets final : public ReplicatedTable {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk;
    SharedLimit& limit;
    std::string path;
  };
  // A waiting pop is retried every few seconds, which counts as popping.
  static constexpr Duration kRecentPop = std::chrono::seconds(30);
  // An application that keeps its own offsets may refuse a reset, which Apache's broker reports only once.
  static constexpr int kResetReportsMax = 5;
  // The table reflects the store::TopicCommands below this offset. It is stored as a committed offset, so
  // that every copy and backup of the table includes it.
  static constexpr OffsetKey kLiteRemovalPosition{names::kOffsetJournalGroup, names::kMetadataTopic, 0};
  static Result<std::unique_ptr<ConsumerOffsets>> Load(Dependencies deps);
  explicit ConsumerOffsets(Dependencies deps);

  // As in Apache, an offset may move backwards; this is logged. Fails with kResourceExhausted, and changes
  // nothing, if the queue is new to the group and the limit rejects `creator`.
  Status Commit(const OffsetKey& key, int64_t offset, Holder creator = kPrivileged);
  // For a running consumer's commit. A master fails it with kUnavailable if it is beyond the end of its
  // queue: it may refer to messages that a failover has truncated, and would skip their successors.
  Status CommitWithinQueue(const OffsetKey& key, int64_t offset, Holder creator, store::QueueReader& queues);
  using GroupsAndTopics = std::vector<std::pair<std::string, std::string>>;
  // A change of committed offsets that the broker acknowledges to a client or an administrator.
  struct RequestedChange {
    std::string group;
    std::optional<QueueKey> queue{};  // nullopt if the change can affect several queues.
    UniqueFunction<Status()> apply;
    Completion<Done> done;
    // If set, `apply` only removes positions in lite queues, and lists them here.
    const GroupsAndTopics* removed = nullptr;
  };
  // Calls `apply` and then `done`, inline or on the pop service's executor. The pop journal overrides this
  // table after a restart or failover, so a change may be acknowledged only once pop has recorded it. Errors:
  // those of `apply`; kUnavailable if it was not called; kUnknown if the change may not last.
  void Request(RequestedChange change);
  // `intercept` returns true if it has taken over a change passed to Request. Set it before Request is used.
  void InterceptRequests(std::function<bool(RequestedChange&)> intercept) {
    intercept_ = std::move(intercept);
  }
  std::optional<int64_t> Query(const OffsetKey& key) const;
  // Whether a group without an offset must start at the queue's first message, because it may not be new.
  bool MayHaveUnknownGroups(const OffsetKey& key) const {
    return Query({names::kUnknownGroups, key.topic, key.queue_id}).has_value();
  }
  // All queues of one group and topic.
  proto::QueueOffsetMap QueryTopic(std::string_view group, std::string_view topic) const;

  // Records that a group pulled from offset `from` and will continue at `next`. Neither value is persisted.
  void RecordPull(const OffsetKey& key, int64_t from, int64_t next, Holder creator);
  // Counts the gaps that a pull from `from` skips, and lists them for the response. Call it before
  // RecordPull.
  std::optional<std::string> RecordGaps(const OffsetKey& key, const store::QueueSlice& slice, int64_t from,
                                        Holder creator);
  // Like RecordPull, for a popped queue, until ClearPop. `in_flight` messages below `next` are
  // unacknowledged.
  void RecordPop(const OffsetKey& key, int64_t next, int32_t in_flight);
  void ClearPop(const OffsetKey& key);
  // Pop consumers need not send heartbeats, so their requests are the only sign that they are online.
  void RecordPopRequest(std::string_view group, std::string_view topic);
  bool PoppedRecently(std::string_view group, std::string_view topic) const;

  // An empty position if the group has none in this queue.
  QueuePosition Position(const OffsetKey& key) const {
    return table_.Find(key).value_or(QueuePosition{.id = key.queue_id});
  }
  const OffsetTable& table() const { return table_; }

  // Applies an administrator's offset reset, effective immediately. The reset is pending, and OffsetHandler
  // ignores commits, until a consumer has followed it. Errors: those of Commit.
  Status Reset(const OffsetKey& key, int64_t offset, Holder creator = kPrivileged);
  // Returns the pending reset with which to respond to a pull that carries `commit`, if any. A response can
  // be lost, or reach a member that no longer owns the queue, so the reset stays pending until a later pull
  // shows that a consumer is at the new offset, or until it has been reported kResetReportsMax times.
  std::optional<int64_t> ReportReset(const OffsetKey& key, int64_t pulled_from,
                                     std::optional<int64_t> commit);
  // Returns and ends the pending reset, for callers that apply it themselves. A reset that comes from the
  // deletion of the topic ends only if `pulled_from` is its offset, and is then not returned.
  std::optional<int64_t> TakePendingReset(const OffsetKey& key, int64_t pulled_from);
  bool ResetPending(const OffsetKey& key) const;

  // Lowers and logs every offset that is past the end of its queue, and saves the table if the file may have
  // a higher offset than the table. Returns the number of offsets lowered. Called through ClampProgressToLog.
  Result<size_t> ClampToQueueEnds(store::QueueReader& queues);
  // Sets the fences and saves the table. After an error, they are in effect and saved later. Each save
  // calls `on_saved` until that succeeds. Blocks: call it on the disk executor, or during startup.
  Status Fence(store::MessageStore& store, LogOffset reused_from, std::function<Status()> on_saved);
  OffsetFences& fences() { return fences_; }
  // It synchronizes itself, and holds no offsets, so readers of the table may report to it too.
  GapLedger& gaps() const { return gaps_; }

  void RemoveGroup(std::string_view group);
  // Handles the deletion of a topic. Its consumers may keep their old offsets and would skip messages if the
  // topic were re-created, so this resets to 0 every group that has an offset for the topic, and every group
  // in `subscribers` that has pulled from it. Pulls from any other offset get the reset as their response
  // until the consumer pulls from 0. The offsets of its lite queues are removed. Returns false if the topic
  // is a light queue in which no group had a position.
  bool RemoveTopic(std::string_view topic, const std::set<std::string>& subscribers);
  // Makes a RemoveTopic durable. For a light queue, that does not rewrite a large table. `done`: see Flush.
  void SaveRemoval(std::string_view topic, Completion<Done> done);
  // Removes every group's position in these lite queues, which are sorted, and returns those positions.
  GroupsAndTopics RemoveLiteQueues(const std::vector<std::string>& names);
  void RemoveLiteQueuesOf(std::string_view parent);
  // After a purge, counts what the groups have lost. Advances only the offsets of popped queues, which ends
  // their deliveries. A consumer that pulls learns of the gap from its old offset, even after a restart.
  void SkipPurgedMessages(std::string_view topic, store::QueueReader& queues);
  // Copies the offsets of one group to another; an empty topic means all. Errors: those of Commit.
  Status Clone(std::string_view from_group, std::string_view to_group, std::string_view topic,
               Holder creator);

  // Called after Reset, RemoveGroup, RemoveTopic, SkipPurgedMessages and Clone, on the caller's thread; must
  // not block. Set before any of them is used.
  void OnAdminChange(Task listener) { on_admin_change_ = std::move(listener); }
  // Called after an offset or its pending reset has changed, with the same constraints as OnAdminChange.
  // RemoveGroup passes a key with an empty topic.
  void OnCommit(std::function<void(const OffsetKey&)> listener) { on_commit_ = std::move(listener); }

  std::set<std::string> TopicsOf(std::string_view group) const;  // Without lite queues.
  std::set<std::string> GroupsOf(std::string_view topic) const;
  // The table as a ConsumerOffsetSerializeWrapper. kPretty selects the form for the file.
  std::string Encode(proto::JsonStyle style, bool with_fences = true) const;
  OffsetCopies& copies() { return copies_; }

  // A slave copies its master's offsets, except those that consumers committed to the slave while the master
  // was down. A role change forgets which those are, because that refers to the previous master.
  void SetFollower(bool follower) override;
  void BeginEpoch(int64_t epoch) override {
    state_version_.store(StateVersionForEpoch(epoch, state_version_.load()));
  }
  // Writes the file if anything has changed since the last time. `done` behaves as in PersistedFile::Save.
  void Flush(Completion<Done> done) override;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;
  proto::DataVersion version() const override;
  // OffsetJournal, not MetadataLog, writes the offsets to the log.
  std::vector<TableChange> TakeChanges() override { return {}; }
  Status Apply(std::string_view operation, std::string_view /*body*/) override {
    return UnknownOperationError(operation);
  }

  using OffsetAheadOfMaster = OffsetCopies::OffsetAheadOfMaster;
  // `listener` is called on the worker with the offsets that this slave must commit at its master. Set it
  // before CopyFrom is used.
  void OnAheadOfMaster(UniqueFunction<void(const std::vector<OffsetAheadOfMaster>&)> listener) {
    on_ahead_ = std::move(listener);
  }

 private:
  using ChangedQueues = std::vector<std::pair<std::string, QueueId>>;  // Group and queue.

  // These two add the table's version to those of OffsetCopies. An older table of a slave is ignored.
  void SyncFromMaster(const OffsetCopies::Copy& master);
  size_t MergeFromSlave(const OffsetCopies::Copy& slave, store::QueueReader& queues);
  // Calls the OnCommit listener for each queue.
  void Notify(std::string_view topic, const ChangedQueues& changed) const;
  Status Read(std::string_view text);
  void SetVersion(const proto::DataVersion& version);
  void BumpVersion();
  // Returns the number of changes so far.
  uint64_t CountChange(OffsetChange change = OffsetChange::kAny);
  void MarkChanged(const OffsetKey& key);
  void MarkSaved(uint64_t changes, uint64_t lowerings);

  // Maximum number of queues of deleted topics whose reset is remembered.
  static constexpr size_t kDeletedQueueResetsMax = 100'000;
  Dependencies deps_;
  OffsetTable table_;
  OffsetFences fences_;
  OffsetCopies copies_;
  mutable GapLedger gaps_;
  std::atomic<uint64_t> change_count_{0};
  std::atomic<uint64_t> saved_change_count_{0};
  // The changes that may have lowered or removed an offset. Only they can leave the file ahead of the table.
  std::atomic<uint64_t> lowering_count_{0};
  std::atomic<uint64_t> saved_lowering_count_{0};
  std::atomic<int64_t> version_counter_{0};
  std::atomic<int64_t> version_time_{0};
  std::atomic<int64_t> state_version_{0};
  std::atomic<size_t> unchecked_resets_{0};  // Added since kDeletedQueueResetsMax was enforced.
  std::atomic<bool> follower_{false};
  std::function<Status()> on_fences_saved_;  // Owned by the disk executor.
  Task on_admin_change_ = [] {};
  std::function<void(const OffsetKey&)> on_commit_;
  std::function<bool(RequestedChange&)> intercept_;
  UniqueFunction<void(const std::vector<OffsetAheadOfMaster>&)> on_ahead_;
  PersistedFile file_;
};

}  // namespace orbitmq::broker
