// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "common/base/mutex.h"
#include "store/api/replicated_log.h"
#include "store/lifecycle/retention.h"
#include "store/lifecycle/topic_cleaner.h"
#include "store/log/crc_ranges.h"
#include "store/log/tail_backup.h"
#include "store/write/write_path.h"

namespace orbitmq::store {

// Implements ReplicatedLog: serves the log to replicas, accepts the leader's stream, truncates a follower's
// log where it differs from the leader's, and changes the role.
//
// Truncation has exclusive access to the log: the writer is idle, all appends are flushed, and dispatch is
// paused. The disk executor removes the exact checkpoint and then truncates the segments, newest first, so
// that the log is recoverable after a crash at any point. The dispatch executor then truncates the queues and
// the index, which it owns. An error before the first file is removed changes nothing; a later error fails
// the store permanently.
//
// Threads: see ReplicatedLog.
class Replication final : public ReplicatedLog {
 public:
  struct Dependencies {
    Env& env;
    StoreExecutors& executors;
    CommitLog& commit_log;
    WritePath& writes;
    Dispatcher& dispatcher;
    QueueTable& queues;
    TopicCleaner& topics;
    CatalogLog& catalogs;
    Checkpointer& checkpointer;
    CrcRanges& crc_ranges;  // Owned by the disk executor.
    Retention& retention;   // Owned by the disk executor.
    WriteState& write_state;
    const StoreOptions& options;
  };
  explicit Replication(Dependencies deps) : deps_(deps) {}
  // Call when `appended` or `flushed` has advanced. Threads: any.
  void NotifyProgress();

  Result<Bytes> ReadLog(LogOffset from, size_t bytes_max) override;
  bool CanReadFromMemory(LogOffset from) override;
  void SetReplicaProgress(const ReplicaProgress& progress) override;
  LogOffset replicated() const override { return deps_.writes.acks().replicated(); }
  Status CheckInSyncMin() const override { return deps_.writes.acks().CheckInSyncReplicas(); }
  LogOffset fully_replicated() const override { return deps_.writes.acks().fully_replicated(); }
  void SetAckPolicy(const AckPolicy& policy) override { deps_.writes.acks().SetAckPolicy(policy); }
  ExpiredQueues ListExpiredQueues(LogOffset below, std::string_view after_topic, size_t count) const override;
  void AppendReplica(ReplicaChunk chunk, Completion<LogOffset> done) override;
  void SetLeaderRetention(const LeaderRetention& leader) override { deps_.retention.SetLeader(leader); }
  LogOffset ackable() const override;
  Result<LogOffset> FindRecordBeforeEnd(int64_t distance) override;
  void Truncate(LogOffset to, LogOffset last_record, Completion<Done> done) override;
  void ResetTo(LogOffset begin, Completion<Done> done) override;
  void DropTopic(const std::string& topic, LogOffset below, Completion<Done> done) override;
  void PurgeTopic(const std::string& topic, LogOffset below, Completion<Done> done) override;
  Status AddExpiredQueues(ExpiredQueues expired) override;
  uint64_t generation() const override { return generation_.load(std::memory_order_acquire); }
  void Confirm(LogOffset offset) override;
  LogRole role() const override { return deps_.writes.role(); }
  void ChangeRole(LogRole role, Completion<Done> done) override;
  void SetProgressListener(UniqueFunction<void()> listener) override;

 private:
  struct Truncation : Dispatcher::LogTruncation {
    Completion<Done> done;
  };
  // Tells mqstore repair that another broker may have the messages that it would discard.
  void MarkReplicated();
  WallTime LastKeptStoreTime(const Truncation& truncation) const;
  void BeginTruncation(Truncation truncation);
  void PauseDispatch(std::shared_ptr<Truncation> truncation);
  void TruncateSegments(const std::shared_ptr<Truncation>& truncation);
  // Backs up the bytes to be truncated. nullopt if there are none or the disk has no space for a copy.
  Result<std::optional<TailBackup>> MaybeBackUpTail(const Truncation& truncation);
  void TruncateQueuesAndIndex(const std::shared_ptr<Truncation>& truncation);
  void FinishTruncation(const std::shared_ptr<Truncation>& truncation, const Status& status);

  struct RoleChange {
    LogRole role = LogRole::kLeader;
    Completion<Done> done;
    Status status;
  };
  // Applies a topic change made by the leader, once all received records are dispatched.
  void ApplyLeaderChange(UniqueFunction<Status()> change, Completion<Done> done);
  bool CanApplyLeaderChange() const { return role() == LogRole::kFollower && !busy_.load(); }

  // The steps of ChangeRole, each on its own executor: disk, dispatch, then log or disk.
  void AwaitIdle(const std::shared_ptr<RoleChange>& change);
  void ApplyRole(const std::shared_ptr<RoleChange>& change);
  void CloseCrcRange(const std::shared_ptr<RoleChange>& change, LogOffset last_record);
  void FinishRoleChange(const std::shared_ptr<RoleChange>& change);

  Dependencies deps_;
  std::atomic<uint64_t> generation_{1};
  std::atomic<bool> marked_replicated_{false};
  std::atomic<bool> busy_{false};  // A truncation or role change is in progress.
  Timer idle_timer_;               // Owned by the disk executor.
  Mutex mutex_;
  std::shared_ptr<UniqueFunction<void()>> listener_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::store
