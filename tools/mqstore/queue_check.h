// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "store/api/store_files.h"
#include "store/queue/consume_queue.h"
#include "store/write/queue_builder.h"
#include "tools/mqstore/findings.h"
#include "tools/mqstore/log_walk.h"
#include "tools/mqstore/store_directory.h"

namespace orbitmq::tools {

// Compares consume queues with the log. For each record, in log order, it checks the entry that dispatch
// would have written. Only 64 entries of each queue are in memory at a time.
//
// When a topic is deleted, its records stay in the log without queues. OrbitMQ writes a tombstone, and
// records covered by one are skipped. Apache's broker writes none, but a re-created topic restarts at queue
// offset 0, so mismatches found before such a restart belong to the deleted queue and are discarded.
// Threads: one.
class QueueCheck final {
 public:
  QueueCheck(StoreDirectory& store, Findings& findings) : store_(store), findings_(findings) {}

  // Finds the queues that have a directory.
  Status Load();
  void CheckRecord(const MessageView& record);
  // See LogWalk::Safeguards. Call it with ascending ranges, after the records before them.
  LogOffset EndOfRecordsIn(LogOffset begin, LogOffset end);
  // Compares the ends of queues and log. Call it after all records.
  void Finish(LogOffset log_end);
  // Whether the queue points into the log after its last readable record. Call it after all records.
  bool LostNewestRecord(const QueueKey& key);
  // The queues whose last record this repair or an earlier one replaces with padding. Call it after all
  // records.
  std::vector<store::StoreOptions::RemovedQueueEnd> RemovedEnds(
      const std::vector<LogWalk::Corruption>& corruption);

  // For each queue, the offset after its newest message in the log.
  const std::map<QueueKey, QueueOffset>& ends() const { return ends_; }
  size_t queue_count() const { return queues_.size(); }
  int64_t units_checked() const { return checked_count_; }

 private:
  struct Mismatch {
    int64_t count = 0;
    int64_t first = 0;  // The number of the first affected entry.
    std::string what;
  };
  struct Layout {
    store::StoreFile directory;
    int64_t unit_bytes = 0;
    int64_t file_units = 0;
    bool batched() const { return unit_bytes == store::kBatchUnitBytes; }
    int64_t ByteOf(int64_t unit) const { return unit % file_units * unit_bytes; }
    std::string NameOf(int64_t unit) const;
  };
  struct Queue {
    Layout layout;
    int64_t next_unit = -1;  // The entry after the newest record's. Equals `next` except in a batch queue.
    std::vector<int64_t> files;  // The first entry of each file, in ascending order.
    int64_t window_begin = 0;    // An entry number.
    std::string window;
    int64_t next = -1;  // The offset after the newest record in the log; -1 before the first record.
    int64_t first_unit = INT64_MAX;  // The entry of the oldest record in the log.
    int64_t searched = 0;            // The entries below this one precede the last range of EndOfRecordsIn.
    Mismatch wrong;
    Mismatch missing;
    int64_t missing_to = 0;
  };
  static void AddMismatch(Mismatch& mismatch, int64_t unit, std::string_view what);
  Status Load(const Layout& layout);
  void CheckRecord(const MessageView& record, QueueKey key, int64_t at);
  void Compare(const MessageView& record, const QueueKey& key, Queue& queue,
               std::optional<int64_t> packed_tags_code);
  std::optional<store::BatchUnit> UnitAt(const QueueKey& key, Queue& queue, int64_t unit);
  std::string FileOf(const QueueKey& key, int64_t unit) const;
  std::set<std::string> LostLiteQueues(const std::vector<store::QueueBounds>& checkpointed) const;
  void CheckOldestEntry(const store::QueueBounds& bounds);
  void ReportMismatches(const QueueKey& key, Queue& queue, LogOffset log_end);
  void ReportStaleEntries(const QueueKey& key, Queue& queue, LogOffset log_end);

  StoreDirectory& store_;
  Findings& findings_;
  std::map<QueueKey, Queue> queues_;
  std::map<QueueKey, QueueOffset> ends_;
  std::set<std::string> topics_without_directory_;
  std::set<std::string> recreated_topics_;
  int64_t checked_count_ = 0;
};

}  // namespace orbitmq::tools
