// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/replicated_table.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/format_level.h"
#include "common/env/lifetime.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Replicates the changes of the broker's tables through the log (decision 0112). An elected master writes
// each change as a record; every other replica applies the records in log order.
//
// A table is its last snapshot (the JSON file, or a copy from the master) plus the records with a higher
// version. Applying records does not raise the table's version, so a replica can always apply them again.
//
// Threads: Begin and End on the loop, Replay on the worker, the rest from any thread.
// Invariant: versions increase within a queue, except where a failed batch of records is written again.
// Format: docs/internals/store-format/replication.md "Metadata log".
class MetadataLog final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    Executor& worker;  // May block. Snapshots are installed on it, too.
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    store::MessageStore& store;
    const TableList& tables;
    FormatLevel& format_level;
  };
  explicit MetadataLog(Dependencies deps);

  // --- as slave
  // Called when a record arrives in names::kMetadataTopic.
  void Arrived() { apply_task_.Signal(); }
  // Called after installing a snapshot, which may be older than records that were already applied.
  void SnapshotInstalled();
  // Applies all records that the tables may be missing. Call it during promotion, while the tables are still
  // in slave mode. Returns the lowest stateVersion that is greater than those of the records, or an error
  // if they cannot be read now.
  Result<int64_t> Replay();

  // --- as master
  void Begin();
  // Submits the remaining changes to the log and fails the waiters.
  void End();
  // Writes pending changes without waiting for the next tick.
  void Flush() { write_task_.Signal(); }
  // Calls `done`, on the loop or inline, once all earlier changes are in this broker's log. Errors: those of
  // the append; kUnavailable if this broker is not the master.
  void WhenWritten(Completion<Done> done);

 private:
  struct PendingChange {
    QueueId queue_id = 0;
    TableChange change;
  };
  void Tick();
  void Write();
  void Append(const PendingChange& pending, store::AppendCompletion done);
  void OnWritten(size_t count, const Status& status);
  void CompleteWaiters(const Status& status);
  Status ApplyNewRecords();
  // Applies the table's records that are newer than its snapshot, starting at queue offset `from`. Returns
  // the offset at which to resume. Skips malformed records, but stops at a read error or corruption, and at a
  // format level that this release lacks.
  Result<int64_t> Apply(const TableRow& row, int64_t from);

  Dependencies deps_;
  Mutex mutex_;
  bool active_ ORBITMQ_GUARDED_BY(mutex_) = false;
  std::vector<Completion<Done>> new_waiters_ ORBITMQ_GUARDED_BY(mutex_);
  // Owned by the loop.
  std::deque<PendingChange> pending_;
  std::vector<Completion<Done>> waiters_;  // Completed once pending_ has been written.
  bool writing_ = false;
  Timer tick_;
  Lifetime term_lifetime_;
  // Owned by the worker.
  std::vector<int64_t> next_apply_offsets_;  // Per table: the next queue offset.
  uint64_t generation_ = 0;                  // The log generation that next_apply_offsets_ refers to.
  int64_t newest_state_version_ = 0;
  Lifetime lifetime_;
  CoalescedTask write_task_;
  CoalescedTask apply_task_;
};

}  // namespace orbitmq::broker
