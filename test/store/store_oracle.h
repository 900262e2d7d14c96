// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <vector>

#include "test/store/store_history.h"

namespace orbitmq::store {

// A commit log record, or one message of a packed batch, parsed from the segment files independently of the
// store's code.
struct LogRecord {
  int64_t number = -1;
  LogOffset at;
  LogOffset record_at;  // Differs from `at` only in a packed batch.
  int32_t bytes = 0;    // Of the whole record.
  QueueKey queue;
  int64_t queue_offset = 0;
  WallTime store_time;
  std::string tag;
  std::string keys;
  std::string unique_key;
  bool in_queue = true;
  LogOffset end() const { return record_at + bytes; }
};

struct LogWalk {
  std::vector<LogRecord> records;
  LogOffset begin;
  LogOffset end;
  std::string stopped_by;  // Why the scan stopped; empty if it reached unwritten space.
  LogOffset last_byte;     // One past the last non-zero byte of the log.
};
LogWalk WalkLog(FileSystem& files, const StoreOptions& options);

// The message with this log offset, as an ordinary record.
Result<Bytes> ReadMessageAt(MessageStore& store, LogOffset at);

// The worst crash since the last check. It determines which records may be missing.
enum class Loss : uint8_t {
  kNone,     // No crash: all completed requests are present.
  kProcess,  // kill -9: the page cache survives, so all acknowledged records are present.
  kPower,    // Power loss: flushed records and records acknowledged as durable are present.
};

// Compares an open store with the history, and checks its internal consistency:
//
//  1. The log contains the records that were sent, in order, complete and without duplicates. An acknowledged
//     record is missing only if `loss` allows it. Records lost in a crash do not reappear. There is no data
//     after the end of the log.
//  2. Every queue is derived from the log as the store format specifies: offsets have no gaps or duplicates,
//     entries point to their records, and the min offset follows the start of the log. Deleted topics stay
//     deleted.
//  3. All read paths return the same records: by queue, filter, log offset, key and time.
//
// Check returns the violations, each naming the affected record. It also updates the history with the records
// that the crash has lost.
class StoreOracle final {
 public:
  StoreOracle(StoreHarness& harness, StoreHistory& history) : harness_(harness), history_(history) {}
  std::vector<std::string> Check(Loss loss);
  // After read errors, a queue's min offset may lag the start of the log until the next segment is deleted.
  void AllowLaggingMinOffsets() { lagging_min_offsets_ = true; }
  // Appends to a few queues and checks again, to verify that the store accepts and keeps new messages.
  std::vector<std::string> CheckAcceptsWrites();

 private:
  // The records expected in a queue, in order: those since it last restarted at offset 0.
  struct ExpectedQueue {
    std::vector<const LogRecord*> records;
    bool undecided = false;     // A deletion after the last record may or may not have taken effect.
    bool deleted = false;       // A deletion after the last record took effect.
    size_t optional_below = 0;  // Records before this index may be missing from the queue.
  };
  void AddViolation(std::string text);
  void CheckLog(Loss loss);
  void CheckSent(Sent& sent, Loss loss, size_t& next);
  void CheckReceipt(const Sent& sent, int32_t index, const LogRecord& record);
  void CheckMissing(Sent& sent, int32_t index, Loss loss, bool tail);
  void CheckQueues();
  ExpectedQueue ExpectedQueueOf(const QueueKey& key, std::vector<const LogRecord*> records);
  void CheckQueue(const QueueKey& key, const ExpectedQueue& queue);
  void CheckUnits(const QueueKey& key, OffsetRange range, const std::vector<const LogRecord*>& records,
                  size_t optional);
  void CheckReads(const QueueKey& key, OffsetRange range, const std::vector<const LogRecord*>& records,
                  size_t optional, const std::string& tag);
  void CheckTimes(const QueueKey& key, OffsetRange range, const std::vector<const LogRecord*>& records);
  void CheckPhysical();
  void CheckIndex();
  void CheckQuery(const std::string& topic, const std::string& key, KeyType type,
                  const std::vector<LogOffset>& expected);

  StoreHarness& harness_;
  StoreHistory& history_;
  bool lagging_min_offsets_ = false;
  LogWalk walk_;
  std::vector<std::string> violations_;
};

}  // namespace orbitmq::store
