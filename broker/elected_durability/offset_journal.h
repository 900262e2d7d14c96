// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/metadata/consumer_offsets.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// Writes an elected master's consumer offset changes to the log, so that the next master has them even though
// slaves copy the full ConsumerOffsets table only every few seconds. A commit or query that expects a
// response completes once the in-sync replicas have the offset. Other commits are written once per second.
//
// The journal position up to which ConsumerOffsets is current is itself stored as a consumer offset, so every
// copy of the offset table includes it.
//
// Threads: Begin and End on the loop, Replay on an executor that may block, the rest from any thread.
// Format: docs/internals/store-format/replication.md "Offset journal".
class OffsetJournal final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    ConsumerOffsets& offsets;
    store::MessageStore& store;
  };
  explicit OffsetJournal(Dependencies deps);

  // Applies the journal records that ConsumerOffsets is missing. Call it during promotion, before Begin.
  Status Replay();
  void Begin();
  // Submits the remaining changes to the log.
  void End();
  // Calls `done`, on any thread, once the in-sync replicas have the current offset of `key`. This also proves
  // that this broker was still the master. Errors: kResourceExhausted if the disk is full; kUnavailable if
  // this broker is not the master, may have been deposed, or is overloaded.
  void WhenReplicated(const OffsetKey& key, Completion<Done> done);
  // Like WhenReplicated, but for all changed offsets and everything submitted to the log before this call.
  // Writes a record even if no offset has changed; concurrent calls share that record.
  void Barrier(Completion<Done> done);

 private:
  using ChangedQueues = std::map<std::string, std::set<QueueId>>;  // By "topic@group".
  using Waiters = std::vector<Completion<Done>>;
  void MarkChanged(const OffsetKey& key);
  void Tick();
  // The records for the fences of queues, if they are new to the journal.
  std::vector<OffsetCopies::Copy> TakeQueueFences();
  void Write();
  void Append(QueueId queue, std::string_view body, store::AppendCompletion done);
  void OnWritten(const Result<store::AppendReceipt>& receipt, ChangedQueues changed, Waiters waiters);

  Dependencies deps_;
  Mutex mutex_;
  bool active_ ORBITMQ_GUARDED_BY(mutex_) = false;
  ChangedQueues changed_ ORBITMQ_GUARDED_BY(mutex_);
  Waiters waiters_ ORBITMQ_GUARDED_BY(mutex_);
  int writes_in_flight_ = 0;
  int64_t previous_end_ = 0;  // The end of the journal at the previous tick.
  int64_t written_fences_until_ms_ = 0;
  Timer tick_;
  Lifetime lifetime_;
  CoalescedTask step_task_;
};

}  // namespace orbitmq::broker
