// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/persisted_file.h"
#include "broker/metadata/topic_table.h"
#include "broker/service/master_services.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/headers/admin.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Delivers messages that have a delay level. It reads each level's queue of the schedule topic in order and
// copies due messages to the topic named by REAL_TOPIC. Each level has a timer set to the delivery time of
// its next message.
//
// Threads: see MasterService. The work runs on the service's own executor, because reading the log may block.
// Format: Apache's config/delayOffset.json.
// Invariants (1 to 3 give at-least-once delivery):
//   1. A level advances past a message only after its copy is stored, or the message is set aside.
//   2. The saved offset never passes a message whose copy could still be lost in a crash.
//   3. The saved offset never passes a message whose copy exists only in another broker's log.
//   4. A copy goes to a queue that currently exists in its topic. If the topic was deleted after the message
//      was sent, the message is dropped, even if the topic has been re-created.
//   5. If a message's segment must be deleted before it is due, it becomes a timer message with the same
//      delivery time.
class DelayQueues final : public MasterService {
 public:
  static Result<std::unique_ptr<DelayQueues>> Load(Dependencies deps);
  explicit DelayQueues(Dependencies deps);

  void Attach(store::MessageStore& store, store::LogAppender& copies) override;
  // Delivers from the saved offsets until End. Offsets outside a queue's range are clamped and logged.
  void Begin() override;
  void End() override;
  SegmentUse PrepareSegmentDeletion(const SegmentRange& file) override;
  void Arrived(const store::Arrival& arrival) override;
  void TimeSkipped(Duration /*span*/) override { SignalLevels(); }
  void Save(Completion<Done> done) override;
  Status ClampToLog(store::MessageStore& store) override;
  void Serve(net::ServerRequest request) override;
  // One table: the delivered offset of each level.
  std::span<const ServiceTable> tables() const override;
  Status SyncFromMaster(int32_t code, const proto::Command& reply) override;
  void OnMasterChanged() override;
  size_t MergeFromSlave(int32_t code, const proto::Command& reply) override;
  // Reports each level's current offset and the end of its queue.
  std::map<std::string, std::string> RuntimeInfo() const override;
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const override;

 private:
  // A message that is being copied to its topic.
  struct Delivery {
    store::QueueUnit unit;
    std::optional<int64_t> due_ms{};  // Set if the message is not due yet and moves to the timer queue.
    bool stored = false;
    bool in_flight = false;
  };
  struct Level {
    int32_t number = 0;       // 1-based.
    int64_t next_offset = 0;  // The first queue offset that has not been copied to its topic.
    int64_t clock_setback_ms =
        0;  // A lower bound in ms on how far the clock was set back; see CollectDueMessages.
    std::deque<Delivery> deliveries;  // Starts at `next_offset`.
    // Deliveries whose copies are stored but may not be flushed, so a crash could lose them. Each entry is
    // {queue offset of the message + 1, log offset of its copy + 1}.
    std::deque<std::pair<int64_t, LogOffset>> unflushed_copies;
    std::atomic<int64_t> oldest_due_ms{INT64_MAX};  // Of the first of `deliveries`, for any thread.
    Timer timer;
    std::unique_ptr<CoalescedTask> step_task;
  };
  // The master's offsets, held back until the corresponding copies reach this log.
  struct PendingOffsets {
    std::map<int32_t, int64_t> offsets;  // Keyed by level number.
    LogOffset copies_end;
    uint64_t generation = 0;  // The log's generation, to detect a truncation in the meantime.
  };
  // The delay offsets reported by another broker of the replica group.
  struct ReplicaOffsets {
    proto::DelayOffsetSerializeWrapper offsets;
    proto::GetAllDelayOffsetResponseHeader header;
  };
  static Result<ReplicaOffsets> DecodeTable(const proto::Command& reply);
  int32_t level_max() const { return static_cast<int32_t>(delays_.size()); }
  proto::DelayOffsetSerializeWrapper Snapshot() const;
  // An upper bound on the start offsets of the copies in this broker's log, for all messages that an earlier
  // Snapshot() reported as delivered.
  LogOffset CopiesEnd() const;
  // Applies the master's offsets on a slave. Smaller offsets apply immediately. Larger ones stay pending
  // until this log is flushed up to the master's CopiesEnd(), or up to its own current end if the master is
  // an Apache broker, which does not send that value. Newer offsets do not replace pending ones, so a slave
  // that always lags slightly still makes progress.
  void SyncFromMaster(const proto::DelayOffsetSerializeWrapper& master,
                      const proto::GetAllDelayOffsetResponseHeader& header);
  // Accepts only larger offsets, and none if this log ends before the other broker's CopiesEnd().
  size_t MergeFromSlave(const proto::DelayOffsetSerializeWrapper& other,
                        const proto::GetAllDelayOffsetResponseHeader& header);
  void BeginLevels(std::shared_ptr<const MasterTerm> term);
  void EndLevels();
  void SignalLevels();
  Progress Step(Level& level);
  bool CollectDueMessages(Level& level);
  bool SkipExpired(Level& level);
  // Returns false if the message cannot be read now.
  bool Deliver(Level& level, int64_t offset);
  void OnCopyAppended(int32_t level_number, int64_t offset, Result<store::AppendReceipt> receipt);
  store::AppendCompletion CopyCompletion(int32_t level_number, int64_t offset);
  // Fails with Reason::kTopicDeleted if the topic was deleted after the message was sent.
  Result<store::AppendRequest> BuildCopy(const Level& level, int64_t offset, const Delivery& delivery) const;
  void LogCopyFailure(const Level& level, int64_t offset, const Status& error);
  Millis DeliveryLag() const;
  void WakeLevelAt(Level& level, Duration from_now);
  void AdvanceDurableOffset(Level& level);
  LogOffset DispatchedAndFlushedEnd() const;
  LogOffset CopiesEndFromHeader(const proto::GetAllDelayOffsetResponseHeader& header) const;
  // Applies the larger of another broker's offsets, whose copies must all be in this log. Returns how many.
  size_t ApplyLargerOffsets(const std::map<int32_t, int64_t>& offsets, LogOffset copies_end)
      ORBITMQ_REQUIRES(mutex_);
  void ApplyPendingOffsets();
  void DropPendingOffsets();
  std::map<int32_t, int64_t> OffsetsOfRecentCopies(store::MessageStore& store) const;

  static constexpr size_t kDeliveriesMax = 64;
  static constexpr Duration kRetryDelay = std::chrono::milliseconds(100);
  // How late a delivery is assumed to be at worst. Scanning all levels again would repeat days of retries.
  static constexpr Millis kDeliveryLagMax = std::chrono::minutes(10);
  Dependencies deps_;
  std::vector<Millis> delays_;
  store::MessageStore* store_ = nullptr;
  store::LogAppender* copy_appender_ = nullptr;
  std::vector<std::unique_ptr<Level>> levels_;  // One per delay level, created by the constructor.
  std::shared_ptr<const MasterTerm> term_ = deps_.terms.latest();
  LogOffset relocate_below_;      // Messages below this offset must leave their level now.
  uint64_t generation_ = 0;       // The log's generation at Begin.
  std::string last_drop_reason_;  // Why the last message was dropped; logged when it changes.
  LogThrottle retry_log_throttle_;
  mutable Mutex mutex_;
  // The offsets that are safe to persist, keyed by level number.
  std::map<int32_t, int64_t> durable_offsets_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<int32_t, int64_t> current_offsets_ ORBITMQ_GUARDED_BY(mutex_);
  LogOffset copies_end_ ORBITMQ_GUARDED_BY(mutex_);
  std::optional<PendingOffsets> pending_offsets_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t version_counter_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  bool dirty_ ORBITMQ_GUARDED_BY(mutex_) = false;
  PersistedFile file_;
  Lifetime term_lifetime_;  // Renewed by Begin, so completions from an earlier term are ignored.
};

}  // namespace orbitmq::broker
