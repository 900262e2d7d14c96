// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <span>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/env/log.h"
#include "store/api/message_store.h"
#include "store/api/topic_command.h"
#include "store/log/commit_log.h"
#include "store/log/padding.h"
#include "store/queue/queue_offsets.h"
#include "store/write/commit_waiters.h"
#include "store/write/offset_properties.h"
#include "store/write/replica_acks.h"
#include "store/write/write_state.h"

namespace orbitmq::store {

// Writes batches of appends to the log. It assigns queue offsets, log offsets and store time, issues one
// vectored write per batch and segment, and advances `appended`.
//
// Threads: the log executor.
// Invariants:
//   1. Nothing else writes the log while this store is the leader.
//   2. A record never spans segments, and always leaves space for a filler header after it.
//   3. When a write fails, its queue offsets are rolled back, so that queues have no gaps.
//   4. Every request is completed, or handed to CommitWaiters or ReplicaAcks, exactly once.
//   5. No bytes inside a record look like a record at their own log offset.
class LogWriter final {
 public:
  struct Dependencies {
    Clock& clock;
    Logger& log;
    CommitLog& commit_log;
    CommitWaiters& waiters;
    ReplicaAcks& acks;
    WriteState& write_state;
    const StoreOptions& options;
  };
  explicit LogWriter(Dependencies deps) : deps_(deps) {}

  enum class Outcome : uint8_t { kOk, kNeedsSegment };
  struct WriteResult {
    Outcome outcome = Outcome::kOk;
    size_t request_count = 0;  // Requests written or rejected, from the front of the batch.
    bool rolled = false;       // The spare segment became the active one.
  };
  // Writes or rejects as many requests from the front of `batch` as fit in one write. The drafts stay in
  // `batch`. On kNeedsSegment, call again after CommitLog::PrepareSpareSegment.
  WriteResult WriteSome(std::span<AppendRequest> batch, MonoTime now);

  QueueOffsets& offsets() { return offsets_; }
  size_t topic_count() const { return offsets_.topic_count(); }  // Threads: any.

  int64_t append_count() const { return append_count_.load(std::memory_order_relaxed); }
  int64_t append_bytes() const { return append_bytes_.load(std::memory_order_relaxed); }
  int64_t append_us_max() const { return append_us_max_.load(std::memory_order_relaxed); }

 private:
  struct StagedAppend {
    AppendRequest* request = nullptr;
    AppendReceipt receipt;
    LogOffset end;
    int64_t queue_offsets_allocated = 0;
  };
  struct WriteBatch {
    LogOffset begin;
    LogOffset end;
    WallTime store_time;
    std::string filler;
    std::vector<std::string_view> pieces;
    std::vector<StagedAppend> staged;
    std::list<DraftWithOffsets> reencoded;  // `pieces` points into these.
    std::list<std::string> padding;         // And into these.
    // Set if the last record removes queues. The batch ends there, because later queue offsets restart at 0.
    std::optional<TopicCommand> removal;
    bool sparse = false;  // It consists of one PaddingRequest.
  };

  bool RejectIfNotWritable(AppendRequest& request);
  void ResetBatch();
  void AddFiller(WriteBatch& write_batch, int64_t left);
  void AddPadding(WriteBatch& write_batch, int64_t bytes);
  bool TryStage(WriteBatch& write_batch, AppendRequest& request, int64_t available);
  bool TryStagePadding(WriteBatch& write_batch, AppendRequest& request, int64_t available);
  void Stage(WriteBatch& write_batch, AppendRequest& request, RecordDraft& draft, int64_t message_count);
  static Status ZeroRange(SegmentFile& active, LogOffset begin, LogOffset end);
  void Commit(WriteBatch& write_batch, SegmentFile& active, MonoTime before);
  void FailBatch(WriteBatch& write_batch, const Status& why);
  void Complete(StagedAppend& staged, MonoTime now);

  Dependencies deps_;
  QueueOffsets offsets_;
  // Reused across batches to avoid an allocation per message.
  WriteBatch write_batch_;
  std::vector<CommitWaiters::Waiter> awaiting_flush_;
  std::vector<CommitWaiters::Waiter> awaiting_replicas_;  // Waiting only for replicas, not for a flush.
  std::atomic<int64_t> append_count_{0};
  std::atomic<int64_t> append_bytes_{0};
  std::atomic<int64_t> append_us_max_{0};
};

}  // namespace orbitmq::store
