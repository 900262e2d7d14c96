// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>

#include "store/api/message_store.h"
#include "store/archive/tiered_store.h"
#include "store/lifecycle/recovery.h"
#include "store/lifecycle/retention.h"
#include "store/lifecycle/segment_closer.h"
#include "store/log/log_search.h"
#include "store/read/store_reader.h"
#include "store/repair/repairer.h"
#include "store/replication.h"

namespace orbitmq::store {

// The MessageStore implementation. Owns the executors and components, and forwards signals between them:
//
//   write path -> (appended, flushed) -> dispatcher -> (dispatched)
//
// Members are declared in dependency order. The executors come first so that they outlive the components that
// run on them.
class DiskStore final : public MessageStore {
 public:
  static Result<std::unique_ptr<MessageStore>> Open(Env& env, StoreOptions options,
                                                    ArrivalListener on_arrival);
  DiskStore(Env& env, StoreOptions options, RetentionRules retention_rules, ArrivalListener on_arrival);
  ~DiskStore() override;

  void Append(AppendRequest request) override { write_path_.Append(std::move(request)); }
  QueueSlice Read(const QueueKey& queue, QueueOffset from, const ReadLimits& limits,
                  const MessageFilter* filter) override;
  std::optional<OffsetRange> Range(const QueueKey& queue) override { return tiers_.Range(queue); }
  std::optional<QueueSlice> ReadInMemory(const QueueKey& queue, QueueOffset from, const ReadLimits& limits,
                                         const MessageFilter* filter) override;
  std::vector<QueueUnit> ReadUnits(const QueueKey& queue, QueueOffset from, size_t count) override;
  Result<Bytes> ReadAt(LogOffset offset) override { return reader_.ReadAt(offset); }
  LogOffset RecordStartOf(LogOffset message) override { return FindPackedBatch(commit_log_, message); }
  Result<QueryReply> Query(const QueryRequest& request) override { return reader_.Query(request); }
  QueueOffset OffsetAtTime(const QueueKey& queue, WallTime time, TimeBoundary boundary) override;
  Result<QueueOffset> FirstOffsetFrom(const QueueKey& queue, LogOffset position) override;
  OffsetRange DeletedFrom(const QueueKey& queue, LogOffset position) override;
  std::optional<WallTime> StoreTimeAt(const QueueKey& queue, QueueOffset offset) override;
  std::optional<WallTime> EarliestStoreTime() override { return reader_.EarliestStoreTime(); }
  Watermarks watermarks() const override;
  std::vector<QueueKey> Queues() const override;
  std::vector<std::shared_ptr<const std::string>> Topics() const override { return queues_.Topics(); }
  std::vector<LiteQueueState> LiteQueuesAfter(std::string_view after, size_t count) const override;
  void DeleteTopic(const std::string& topic, Completion<Done> done) override;
  bool DeletedSince(std::string_view topic, const MessageView& record) const override {
    return topics_.DeletedSince(topic, record) || catalogs_.DeletedSince(topic, record.log_offset);
  }
  bool EmptiedSince(std::string_view topic, const MessageView& record) const override {
    return DeletedSince(topic, record) || topics_.PurgedSince(topic, record);
  }
  void PurgeTopic(const std::string& topic, Completion<Done> done) override;
  TombstoneOffsets ListTombstones() const override { return topics_.ListTombstones(); }
  void DeleteExpired() override;
  void SetRetentionRules(RetentionRules rules) override;
  void SetUnreadHold(UnreadHold hold) override { retention_.SetUnreadHold(std::move(hold)); }
  std::shared_ptr<const UnreadHold> unread_hold() const override { return retention_.unread_hold(); }
  WallTime ExpiryTime() const override { return expiry_clock_.Now(); }
  void AddDeletionListener(std::string name, DeletionListener listener) override;
  TopicRetention& topic_retention() override { return topic_expiry_; }
  Archive& archive() override { return tiers_; }
  LogCoverage coverage() const override { return retention_.coverage(); }
  const RecoveryReport& recovery() const override { return recovery_; }
  ReplicatedLog& replication() override { return replication_; }
  SelfRepair& self_repair() override { return repairer_; }
  Status readable() const override;
  Status writable() const override { return write_state_.Check(); }
  Stats stats() const override;
  const Histogram& StageTimes(AppendStage stage) const override { return write_path_.StageTimes(stage); }
  Status Close(Duration deadline) override;
  void CloseAsync(Duration deadline, Completion<Done> done) override;

 private:
  Status Start();
  Status AcquireLock();
  // Opens this session's record CRC range, then writes the `abort` and `lock` files.
  Status BeginSession(CrcRanges ranges);
  ArrivalListener WithOwnListeners(ArrivalListener listener);
  void OnAppended();
  void OnFlushed();
  void OnDispatched();
  // Applies a topic change at the current end of the log. Runs `on_log_executor` first, then `change` on the
  // dispatch executor once dispatch has reached exactly that offset, then calls `done`.
  void ChangeTopic(Task on_log_executor, UniqueFunction<Status(LogOffset end)> change, Completion<Done> done);
  void OnCloseDeadline();
  Progress CloseStep();
  void FinishClose(const Status& status);
  Status MarkCleanShutdown();

  Env& env_;
  const StoreOptions options_;
  WallTime opened_at_;
  std::unique_ptr<FileLock> lock_;
  StoreExecutors executors_;

  WriteState write_state_;
  RepairHistory repair_history_;
  CommitLog commit_log_;
  QueueTable queues_;
  KeyIndex index_;
  TopicCleaner topics_;
  CatalogLog catalogs_;
  QueueBuilder builder_;
  WritePath write_path_;
  Dispatcher dispatcher_;
  ExpiryClock expiry_clock_;
  TopicExpiry topic_expiry_;
  Retention retention_;
  SegmentCloser closer_;
  StoreReader reader_;
  TieredStore tiers_;
  Replication replication_;
  Checkpointer checkpointer_;
  Repairer repairer_;
  RecoveryReport recovery_;
  CrcRanges crc_ranges_;  // Owned by Start, then by the disk executor.

  std::atomic<int> deletions_in_flight_{0};
  // Shutdown state. Owned by the disk executor.
  enum class CloseState : uint8_t { kOpen, kDraining, kCheckpoint, kClosed };
  CloseState close_state_ = CloseState::kOpen;
  Completion<Done> close_done_;
  Timer close_timer_;
  CoalescedTask close_task_;
};

}  // namespace orbitmq::store
