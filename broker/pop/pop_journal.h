// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/message/put_message.h"
#include "broker/service/master_services.h"
#include "common/env/coalesced_task.h"
#include "common/env/lifetime.h"
#include "store/api/archive.h"

namespace orbitmq::broker {

// Dependencies shared by the pop components. Signalling `step_task` schedules PopService::Step.
struct PopContext {
  const MasterService::Dependencies& service;
  store::MessageStore& store;
  CoalescedTask& step_task;
};

// The write-ahead log for pop state. It is stored as one queue of a system topic, so it replicates to slaves.
// Entries are opaque to this class. All entries added during a write go into the next record (group commit).
//
// Threads: the pop service's executor.
// Invariants:
//   1. Entries reach the log in order and without gaps: a failed record is retried before any later one.
//   2. Each record points to the first record of the last complete snapshot.
// Format: docs/internals/store-format/pop.md "Journal".
class PopJournal final {
 public:
  // Called once, on any thread.
  using Waiter = UniqueFunction<void(const Status& written)>;
  struct WaiterEntry {
    Waiter waiter;
    bool needs_replicas = false;
  };
  // Returns false if the entries cannot be decoded.
  using Reader = UniqueFunction<bool(const MessageView& record, std::string_view entries)>;

  explicit PopJournal(const PopContext& context) : context_(context) {}
  ~PopJournal();
  static QueueKey Queue();

  // Replays the journal from the last complete snapshot. If IsPermanentReadError(error), records are
  // permanently missing or corrupt. Blocks.
  Status Replay(Reader reader);

  struct PendingRecord {
    std::string entries{};
    WallTime time{};  // When the first entry was added; becomes the record's born time.
    MonoTime opened_at{};
    // The ids of the PopQueue and the LiteClient that were named last, so that entries need not repeat them.
    uint64_t selected_queue = 0;
    uint64_t selected_client = 0;
    bool begins_snapshot = false;
    bool ends_snapshot = false;
    std::vector<WaiterEntry> waiters{};
    size_t held_bytes = 0;
  };
  // The record that receives the next entry.
  PendingRecord& pending_record();
  // Calls `waiter` once all entries added so far are as durable as an acknowledged send, or with an error if
  // the log has rejected them for one second. `held_bytes` is the memory that the waiter holds until then. As
  // with a send, missing replica acknowledgements are an error only under a controller.
  void WhenWritten(Waiter waiter, size_t held_bytes = 0);
  // Like WhenWritten, but missing replica acknowledgements are always an error (kUnknown). Used for acks,
  // whose reply cannot carry a warning status.
  void WhenReplicated(Waiter waiter) { AddWaiter({std::move(waiter), true}, 0); }
  // Starts the next write unless one is in progress.
  void Flush();

  // Non-OK while the log is rejecting records.
  const Status& status() const { return status_; }
  bool idle() const { return pending_records_.empty(); }
  bool failing() const { return failures_ > 0; }
  int64_t replayed_count() const { return replayed_count_; }  // Number of records replayed.
  bool writing() const { return writing_; }
  // Whether the write backlog is large enough that callers should stop accepting work.
  bool congested() const;
  // Bytes written since the last snapshot ended.
  size_t bytes_since_snapshot() const { return bytes_since_snapshot_; }
  // The log offset at which the latest snapshot written by this object begins. nullopt if there is none yet,
  // or while a newer one is being written.
  const std::optional<LogOffset>& snapshot_log_offset() const { return snapshot_log_offset_; }
  // Whether a replay from the last complete snapshot would read the log below `end`. Blocks.
  bool ReplayBeginsBelow(LogOffset end) const;
  void BeginSnapshot();
  void EndSnapshot() { pending_record().ends_snapshot = true; }

 private:
  void AddWaiter(WaiterEntry waiting, size_t held_bytes);
  void Write(PendingRecord& pending_record);
  void OnWritten(const store::AppendReceipt& receipt);
  void OnWriteFailed(const Status& error, std::vector<WaiterEntry> waiters);
  void FailWaiters(const Status& error);

  const PopContext context_;
  std::deque<PendingRecord> pending_records_;
  bool writing_ = false;    // The first pending record is being appended or awaits a retry.
  bool replicated_ = true;  // Whether the replicas acknowledged the last record.
  int failures_ = 0;
  Status status_;
  int64_t replayed_count_ = 0;
  int64_t replay_from_ = 0;
  // The first record of the latest snapshot, which may be incomplete.
  int64_t snapshot_begin_offset_ = 0;
  LogOffset snapshot_begin_log_offset_;
  std::optional<LogOffset> snapshot_log_offset_;
  size_t bytes_since_snapshot_ = 0;
  size_t held_bytes_ = 0;
  Timer retry_;
  Lifetime lifetime_;
};

// A text in a journal entry, of at most 65,535 bytes.
inline void WriteShortText(ByteWriter& out, std::string_view text) {
  out.Write(static_cast<uint16_t>(text.size()));
  out.WriteBytes(text);
}
inline std::string_view ReadShortText(ByteReader& in) { return in.ReadBytes(in.Read<uint16_t>()); }

// ReadMessageAtQueueOffset without blocking. Returns nullopt if only that function can provide the result.
std::optional<Result<StoredMessage>> ReadMessageInMemory(store::MessageStore& store, const QueueKey& queue,
                                                         int64_t offset);

}  // namespace orbitmq::broker
