// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/capped.h"
#include "common/base/completion.h"
#include "common/base/ids.h"
#include "common/base/task.h"
#include "common/env/env.h"
#include "common/filter/message_filter.h"
#include "common/message/message_codec.h"
#include "store/api/append_stage.h"
#include "store/api/log_offsets.h"
#include "store/api/replicated_log.h"
#include "store/api/store_options.h"
#include "store/api/topic_retention.h"

namespace orbitmq::store {

// The log's watermarks. Each is a byte position advanced by a single executor, and never decreases within a
// generation of the log (ReplicatedLog::generation).
//
//   min            dispatched   visible      flushed     appended
//    |---- kept -------|-----------|-------------|-----------|
//
// `visible` is `appended` under ASYNC_FLUSH and min(appended, flushed) under SYNC_FLUSH, where a consumer
// never sees a record that a crash could lose. dispatched <= visible always holds.
//
// With StoreOptions::needs_confirmation, `visible` is also limited by `confirmed`, so that a consumer never
// sees a record that a failover could lose. Only startup, shutdown and a role change dispatch the entire log;
// ReadLimits::confirmed_only then hides the unconfirmed records. Without a controller,
// ReplicaProgress::deliverable limits `visible` in the same way.
struct Watermarks {
  LogOffset min;
  LogOffset dispatched;
  LogOffset visible;
  LogOffset flushed;
  LogOffset appended;
  LogOffset confirmed;  // INT64_MAX without StoreOptions::needs_confirmation.

  // Records below this offset survive both a crash and a master election.
  LogOffset durable() const { return flushed < confirmed ? flushed : confirmed; }
};

enum class Durability : uint8_t {
  kStoreDefault,  // Determined by StoreOptions::flush_mode and in_sync_replicas.
  kAppended,      // Acknowledge once written.
  kFlushed,       // Acknowledge once synced to the disk.
};

// The position of an append's records in the log.
struct AppendReceipt {
  QueueOffset queue_offset;  // The first record's queue offset.
  LogOffsets log_offsets;    // One per record of the draft, and per message of a packed batch.
  WallTime store_time;
};

// Why records were written to the log but are less durable than the append requested.
enum class DurabilityFailure : uint8_t {
  kNotSynced,       // Not synced within sync_flush_timeout.
  kTooFewReplicas,  // Too few replicas were in sync when they were written.
  kNotReplicated,   // Not replicated within replica_timeout.
  kSteppedDown,     // A leader without a controller stepped down or closed before replication.
};

// The result of an append. It is ok() only if the records are as durable as requested, so a caller cannot
// mistake a flush or replication timeout for success. Such a timeout is a kUnknown error with
// Persisted::kMaybe; a caller that still needs the records' position must get it from unconfirmed().
class AppendResult final : public Result<AppendReceipt> {
 public:
  struct Unconfirmed {
    AppendReceipt position;
    DurabilityFailure failure = DurabilityFailure::kNotSynced;
  };
  using Result::Result;
  AppendResult(const Status& why, Unconfirmed unconfirmed)
      : Result(why.WithPersisted(Persisted::kMaybe)),
        unconfirmed_(std::make_shared<const Unconfirmed>(std::move(unconfirmed))) {}

  // Null unless the append failed although its records are in the log.
  const Unconfirmed* unconfirmed() const { return unconfirmed_.get(); }
  // Whether only replication is outstanding: the records stay in the log, and replicas receive them later.
  bool awaits_replicas() const {
    return unconfirmed_ != nullptr && (unconfirmed_->failure == DurabilityFailure::kTooFewReplicas ||
                                       unconfirmed_->failure == DurabilityFailure::kNotReplicated);
  }
  // Returns the receipt even if awaits_replicas(). Intended for background services, which would store
  // duplicates if they retried and which do not acknowledge anything based on the result.
  Result<AppendReceipt> ReceiptIgnoringReplicas() const {
    if (awaits_replicas()) return unconfirmed_->position;
    return *this;
  }

 private:
  std::shared_ptr<const Unconfirmed> unconfirmed_;
};
using AppendCompletion = Completion<AppendReceipt, AppendResult>;

// How much of the disk an append may use. Only the leader applies it. A follower stores whatever the leader
// has accepted, because one record that it refused would block all later ones.
enum class DiskBudget : uint8_t {
  kNormal,  // The append is rejected above disk_ratio_reject.
  // For the records that consumers need to make progress, and those that must be written before an old
  // segment can be deleted.
  kIncludeReserve,
};

// Padding (store/log/padding.h) with which the store itself fills the rest of a segment.
struct PaddingRequest {
  LogOffset at;  // The append fails unless the log ends here.
  int64_t bytes = 0;
  WallTime newest_message{};  // No message before `at` was stored later.
};

struct AppendRequest {
  QueueKey queue;
  // Encoded by AppendRecord. All records belong to `queue`. An empty draft writes nothing, and completes once
  // all earlier appends have the requested durability.
  RecordDraft draft;
  Durability durability = Durability::kStoreDefault;
  // Called on a store executor, or inside Append on rejection. Must not block: post longer work elsewhere.
  // Errors: kBusy (the append queue is full or stalled; nothing was stored), kUnknown (see AppendResult),
  // kResourceExhausted (the disk is full; the text includes path, usage and limit), fatal kIoError.
  AppendCompletion done;
  DiskBudget disk_budget = DiskBudget::kNormal;
  // If a new light queue would raise the store's number of topics and light queues above this, the append
  // fails with kResourceExhausted and Reason::kLightQueueQuota. Copies of accepted messages have no limit.
  int64_t topics_and_light_queues_max = INT64_MAX;
  // Accept the append even if fewer than in_sync_replicas_min replicas are in sync. It still waits for the
  // replicas.
  bool ignore_in_sync_min = false;
  // Reject the append without storing it if it is certain to fail with DurabilityFailure::kTooFewReplicas.
  // For requests that the sender retries after any error.
  bool reject_without_replicas = false;
  MonoTime queued_at{};                       // Set by the store.
  std::unique_ptr<PaddingRequest> padding{};  // Replaces the draft.
};

// The interface for writers. Threads: any.
class LogAppender {
 public:
  virtual ~LogAppender() = default;
  // Never blocks: either queues the request or rejects it by calling `done` before returning.
  virtual void Append(AppendRequest request) = 0;
};

struct ReadLimits {
  int32_t messages_max = 32;
  int32_t bytes_max_hot = 256 * 1024;  // Records within the last hot_bytes of the log ("in memory").
  int32_t bytes_max_cold = 64 * 1024;
  int32_t messages_max_cold = 8;
  // The reader can split inner batches and accepts a complete batch even if it exceeds messages_max. Each
  // message is returned as a separate record if this is false, if there is a filter, or if the read starts in
  // the middle of a batch.
  bool whole_batches = false;
  bool whole_packed_batches = false;  // The same for packed batches.
  // Stop before the first unconfirmed record.
  bool confirmed_only = false;
  // Raises both count limits up to this number, as far as the records are so close together in the log that
  // reading them costs no more than reading the usual number of scattered ones. The byte limits still apply.
  int32_t nearby_messages_max = 0;
  // Records within this distance of the log's end count as in memory (accessMessageInMemoryMaxRatio).
  int64_t hot_bytes = int64_t{1} << 30;
};

// The outcome of a queue read. Names and next offsets match Apache's GetMessageStatus.
enum class ReadStatus : uint8_t {
  kFound,
  kNoMatchedMessage,
  kMessageWasRemoving,  // It has only skipped messages whose segment was just deleted.
  kOffsetFoundNull,
  kOffsetOverflowBadly,
  kOffsetOverflowOne,
  kOffsetTooSmall,
  kNoMatchedLogicQueue,
  kNoMessageInQueue,
};

// Why a read has stopped at a message that exists. The reader must retry at QueueSlice::next_begin, because
// the message may become readable, here or on another replica (decision 0179).
enum class Blocked : uint8_t {
  kNo,
  kUnconfirmed,    // See ReadLimits::confirmed_only.
  kDownloading,    // From tiered storage; see Archive::WhenFetched.
  kArchiveFailed,  // A later read starts another download.
  kUnreadable,     // See QueueSlice::failure.
};
constexpr bool AwaitsArchive(Blocked why) {
  return why == Blocked::kDownloading || why == Blocked::kArchiveFailed;
}

struct OffsetRange {
  QueueOffset min;
  QueueOffset max;  // Exclusive: the offset of the next message.
};

struct QueueSlice {
  ReadStatus status = ReadStatus::kNoMatchedLogicQueue;
  QueueOffset next_begin;
  QueueOffset min;
  QueueOffset max;     // The end of the range visible to consumers (exclusive).
  BytesChain records;  // Complete records in queue order. They keep their memory alive.
  int32_t record_count = 0;
  std::vector<QueueOffset> offsets;  // Queue offset of each record.
  bool cold = false;                 // Some bytes were read far from the end of the log.
  int32_t message_count = 0;         // Exceeds record_count if the slice contains unsplit batches.
  bool skipped_deleted = false;      // It skips messages whose segment has just been deleted.
  // Those messages, and the ones that a repair has removed, in order. Consumers need GapsOf.
  std::vector<OffsetRange> skipped{};
  Blocked blocked = Blocked::kNo;
  // With Blocked::kUnreadable: kCorrupt for the record or its unit, or the error of the system.
  Status failure{};
};

// The messages that are gone, and that a reader of `slice` passes on its way from `from` to next_begin.
inline std::vector<OffsetRange> GapsOf(const QueueSlice& slice, QueueOffset from) {
  const bool jumps =
      slice.status == ReadStatus::kOffsetTooSmall || slice.status == ReadStatus::kOffsetFoundNull;
  if (jumps && from < slice.next_begin) return {{from, slice.next_begin}};
  std::vector<OffsetRange> gaps = slice.skipped;
  std::erase_if(gaps, [&slice](const OffsetRange& gap) { return gap.max > slice.next_begin; });
  return gaps;
}

struct LiteQueueState {
  std::shared_ptr<const std::string> name;
  OffsetRange range;
  LogOffset end;  // Of its newest record, even if that is hidden or deleted.
};

enum class TimeBoundary : uint8_t { kLower, kUpper };

// One 20-byte entry of a ConsumeQueue. This module follows Apache in calling it a unit.
struct QueueUnit {
  LogOffset log_offset;
  int32_t record_bytes = 0;
  int64_t tags_code = 0;  // Java hash of the tag, or the delivery time (ms) in the schedule topic.
};

// The interface for readers. Threads: any executor that may block; ReadInMemory and Range: any.
class QueueReader {
 public:
  virtual ~QueueReader() = default;
  // A null `filter` matches every message.
  virtual QueueSlice Read(const QueueKey& queue, QueueOffset from, const ReadLimits& limits,
                          const MessageFilter* filter) = 0;
  // Like Read, but never waits for the disk. Returns nullopt if the message at `from` may not be in memory,
  // because an earlier process wrote it or it is far from the end of the log.
  virtual std::optional<QueueSlice> ReadInMemory(const QueueKey& queue, QueueOffset from,
                                                 const ReadLimits& limits, const MessageFilter* filter) = 0;
  // nullopt when the queue does not exist; {n, n} when it is empty.
  virtual std::optional<OffsetRange> Range(const QueueKey& queue) = 0;
  // Up to `count` units starting at `from`; empty past the end and for messages that are only archived.
  virtual std::vector<QueueUnit> ReadUnits(const QueueKey& queue, QueueOffset from, size_t count) = 0;
};

enum class KeyType : uint8_t { kAny, kUnique, kKey, kTag };

struct QueryRequest {
  std::string topic;
  std::string key;
  KeyType type = KeyType::kAny;  // Which index entries match.
  int32_t messages_max = 32;
  WallTime begin;
  WallTime end;
  // If set, only the records that it accepts are matches, so that others with the key do not use up
  // messages_max. It sees the newest first, and may reject up to limits::kQueryFilteredRecordsMax.
  std::function<bool(const MessageView&)> filter{};
};

struct QueryReply {
  // The newest messages_max matches, oldest first, as in Apache's broker. Incomplete, with
  // kResourceExhausted, if a limit ended the search before the index had no more candidates.
  Capped<BytesChain> records;
  WallTime index_update_time;
  LogOffset index_update_offset;
};

// Describes a record that was added to its queue. The listener is called on the dispatch executor and must
// not block.
struct Arrival {
  const QueueKey& queue;
  QueueOffset queue_offset;  // The new end is queue_offset + 1.
  LogOffset log_offset{};
  int64_t tags_code = 0;
  WallTime store_time;
  std::string_view properties;
  uint32_t body_crc = 0;
  HostAddress born_host{};
  // Set for an inner batch. queue_offset is then that of its last message, and tags_code and properties do
  // not describe the inner messages.
  bool batch = false;
  std::span<const int64_t> packed_tags_codes{};  // For a packed batch, those of its messages.
};
using ArrivalListener = UniqueFunction<void(const Arrival&)>;

// A segment that is about to be deleted.
struct ExpiringSegment {
  LogOffset begin;
  LogOffset end;  // Exclusive.
  // Allows the deletion. Call it once, from any thread, while the store exists.
  Task release;
};
using DeletionListener = UniqueFunction<void(ExpiringSegment file)>;

// By topic, the end of the log at its last deletion or purge. A topic is listed at least while the log
// contains older records.
struct TombstoneOffsets {
  std::map<std::string, int64_t> deleted;  // Without light queues, which are deleted in large numbers.
  std::map<std::string, int64_t> purged;
};

// What a replica knows about the start of the log. The controllers compare it between replicas.
struct LogCoverage {
  // By this replica's rules and clock, retention still requires the log from this offset on.
  LogOffset retained_from;
  // A full disk forced the deletion of pending messages below this offset; 0 if it never has.
  LogOffset lost_below;
  LogOffset archived_end{};  // Tiered storage needs no segment below this offset any more.
};

// Where recovery got the bounds of the queues and the index: from the exact checkpoint or from the files.
enum class BoundsSource : uint8_t { kCheckpoint, kFiles };

// A summary of recovery. Logged as one line and included in the runtime info.
struct RecoveryReport {
  bool clean_shutdown = false;
  BoundsSource bounds_source = BoundsSource::kFiles;
  LogOffset scan_begin;
  LogOffset log_end;
  int64_t truncated_bytes = 0;    // Bytes removed after log_end, up to the last non-zero byte.
  std::string truncation_reason;  // The corruption at which the log was truncated, if any.
  int64_t records_scanned = 0;
  int64_t record_crcs_checked = 0;  // Records whose record CRC was checked.
  Duration took{};
};

class Archive;
class SelfRepair;

// A broker's message store: CommitLog, ConsumeQueues, IndexFiles and checkpoint, in Apache's on-disk formats.
// It does not depend on networking, topic configuration or consumer groups.
//
// Threads: see LogAppender and QueueReader. Call Close once, and not from one of the store's executors. The
// store creates its executors (log, flush, dispatch, disk) from `env`.
class MessageStore : public LogAppender, public QueueReader {
 public:
  // Locks the directory, runs recovery and starts the store. Errors: kAlreadyExists (in use; names the lock
  // file), kIoError, kCorrupt (with file, offset and remedy), kInvalidArgument (invalid options).
  static Result<std::unique_ptr<MessageStore>> Open(Env& env, StoreOptions options,
                                                    ArrivalListener on_arrival);

  // The complete record at a log offset. kNotFound if it was deleted or no record starts there (size and
  // magic are checked), kInvalidArgument beyond the end.
  virtual Result<Bytes> ReadAt(LogOffset offset) = 0;
  // Where the packed batch starts that has a message with this log offset; otherwise `message` itself. Pass
  // the record there to MessageAt (store/api/packed_batch.h).
  virtual LogOffset RecordStartOf(LogOffset message) = 0;
  // Fails if the index or a record cannot be read. Deleted and corrupt records are not matches. The
  // messages of a packed batch are matched and returned as separate records.
  virtual Result<QueryReply> Query(const QueryRequest& request) = 0;
  // Searches the local messages. Clients' requests need Archive::OffsetAtTime.
  virtual QueueOffset OffsetAtTime(const QueueKey& queue, WallTime time, TimeBoundary boundary) = 0;
  // The first local offset of the queue whose record is at or above `position`, or its end. kIoError if the
  // queue cannot be read.
  virtual Result<QueueOffset> FirstOffsetFrom(const QueueKey& queue, LogOffset position) = 0;
  // The queue's messages that were stored at or above `position`, and are no longer in the local log. It may
  // include earlier ones whose consume queue file is gone too. Blocks.
  virtual OffsetRange DeletedFrom(const QueueKey& queue, LogOffset position) = 0;
  // Store time of the record at a queue offset; nullopt when there is none. An estimate if the record is only
  // archived.
  virtual std::optional<WallTime> StoreTimeAt(const QueueKey& queue, QueueOffset offset) = 0;
  // Store time of the oldest record in the log; nullopt when the log is empty.
  virtual std::optional<WallTime> EarliestStoreTime() = 0;

  virtual Watermarks watermarks() const = 0;
  virtual std::vector<QueueKey> Queues() const = 0;  // Sorted by key.
  // The unordered names of all topics that have queues, except lite queues. Cheap enough to call often: it
  // copies no strings, whereas Queues() copies one for each of possibly 80,000 queues. Threads: any.
  virtual std::vector<std::shared_ptr<const std::string>> Topics() const = 0;
  // The first `count` lite queues (common/message/lite_topic.h) whose names sort after `after`, in order.
  // Reads no file. Threads: any.
  virtual std::vector<LiteQueueState> LiteQueuesAfter(std::string_view after, size_t count) const = 0;
  // The sorted names of the parent's lite queues. There may be a million, so call it on an executor that may
  // block.
  std::vector<std::shared_ptr<const std::string>> LiteQueuesOf(std::string_view parent) const;
  // Deletes a topic's consume queues and lite queues. Its records stay in the log until they expire, where
  // ReadAt and Query find them; see EmptiedSince. Later messages start at queue offset 0. `done` is called on
  // a store executor once the deletion is durable, and must not block. Fails if the disk fails, or if writes
  // are rejected even with DiskBudget::kIncludeReserve (then nothing changes and `done` is called before this
  // returns). The deletion is not replicated through the log; use store/api/topic_command.h for that.
  // Threads: any.
  virtual void DeleteTopic(const std::string& topic, Completion<Done> done) = 0;
  // Whether the topic was deleted after the record was stored. If so, a delayed or retried copy of the record
  // must not be delivered to the topic, even if it has been re-created. Threads: any.
  virtual bool DeletedSince(std::string_view topic, const MessageView& record) const = 0;
  // Like DeletedSince, but also true after a purge. No client's lookup may return such a record.
  virtual bool EmptiedSince(std::string_view topic, const MessageView& record) const = 0;
  // Empties the topic's queues: readers skip all current messages, and queue offsets are not reset. See
  // DeleteTopic for `done` and errors. Threads: any.
  virtual void PurgeTopic(const std::string& topic, Completion<Done> done) = 0;
  // Threads: any.
  virtual TombstoneOffsets ListTombstones() const = 0;
  // Deletes expired segments now and in the next cleaning rounds, regardless of the hour. Returns
  // immediately. Threads: any.
  virtual void DeleteExpired() = 0;
  // Replaces the rules for deleting old segments. Returns immediately. Threads: any.
  virtual void SetRetentionRules(RetentionRules rules) = 0;
  // With RetentionRules::keep_unread, expired segments from `hold.begin` on are kept until the disk is short
  // of space. Threads: one at a time.
  virtual void SetUnreadHold(UnreadHold hold) = 0;
  // The last argument of that method. Threads: any.
  virtual std::shared_ptr<const UnreadHold> unread_hold() const = 0;
  // The time against which everything that deletes or hides messages measures their age. It is the wall
  // clock, but follows a forward jump only once that has lasted for clock_jump_delay. Threads: any.
  virtual WallTime ExpiryTime() const = 0;
  // Notifies `listener` before a segment is deleted for age or lack of space. The segment is kept until every
  // listener has released it, so that its pending messages can be re-appended first. Those appends may use
  // the disk reserve (DiskBudget). If the reserve is exhausted too, the store stops waiting, unless
  // StoreOptions::delete_unexpired is off; the pending messages are then lost and a warning names the file.
  // Threads: any. Register right after Open, because only later deletions are reported. The listener is
  // called on a store executor and must not block. `name` must be unique; see Stats::log_holder.
  virtual void AddDeletionListener(std::string name, DeletionListener listener) = 0;
  // With StoreOptions::needs_confirmation, updated every second. Threads: any.
  virtual LogCoverage coverage() const = 0;

  virtual const RecoveryReport& recovery() const = 0;
  // For log shipping. Lives as long as the store.
  virtual ReplicatedLog& replication() = 0;
  // OK if the store accepts writes, otherwise the reason (disk full, failed flush).
  virtual Status writable() const = 0;
  // OK unless a read since startup has failed at a message that is still unreadable. The error names the
  // message. It follows the failure by one second and its end by up to ten. With
  // StoreOptions::needs_confirmation, it also fails while there is a SelfRepair::corrupt_record. Threads:
  // any.
  virtual Status readable() const = 0;

  // Statistics for runtime info and metrics.
  struct Stats {
    int64_t append_count = 0;
    int64_t append_bytes = 0;
    int64_t append_queue_bytes = 0;
    int64_t append_rejected = 0;          // Rejected with kBusy.
    int64_t append_rejected_full = 0;     // Of these, because the queue had no capacity.
    int64_t topics_and_light_queues = 0;  // Those that have had messages.
    int64_t segment_waits = 0;            // How often the log had to wait for its next segment.
    int64_t flush_count = 0;
    int64_t dispatch_behind_bytes = 0;
    int64_t segment_count = 0;
    double disk_used_ratio = 0;       // The disk that holds the log.
    double root_disk_used_ratio = 0;  // The disk that holds queues, index and config files.
    // The usage that the store compares with its limits. See StoreOptions::disk_ratio_base_bytes.
    double disk_limited_ratio = 0;
    int64_t disk_reserve_bytes = 0;  // Normal appends are rejected below this much free space.
    ClockLead clock;
    int64_t append_us_max = 0;
    WallTime opened_at;
    // What has kept the oldest segment for 30 seconds although it is due for deletion; usually empty.
    std::string log_holder;
  };
  virtual Stats stats() const = 0;
  // How long each pass through the stage delayed appends, in microseconds. Lives as long as the store.
  // Threads: any.
  virtual const Histogram& StageTimes(AppendStage stage) const = 0;

  // Rejects new appends, drains the queued ones, syncs, dispatches, writes the checkpoint, removes the
  // `abort` file and releases the lock. Blocks for at most `deadline`. If Close times out or is never called
  // (the destructor does not drain), the next startup runs crash recovery.
  virtual Status Close(Duration deadline) = 0;
  // Like Close, but returns immediately. `done` is called once on a store executor, with kTimeout if
  // `deadline` passes before the log is on disk. The store must stay alive until then.
  virtual void CloseAsync(Duration deadline, Completion<Done> done) = 0;

  // The retention times of individual topics. Lives as long as the store.
  virtual TopicRetention& topic_retention() = 0;
  // Tiered storage (store/api/archive.h). Lives as long as the store.
  virtual Archive& archive() = 0;
  // Automatic repairs (store/api/self_repair.h). Lives as long as the store.
  virtual SelfRepair& self_repair() = 0;
};

}  // namespace orbitmq::store
