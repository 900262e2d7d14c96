// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "common/base/bytes.h"
#include "common/base/completion.h"
#include "common/base/ids.h"
#include "common/env/executor.h"

namespace orbitmq::store {

// The state of a leader's replicas, as reported by the broker's replication code.
struct ReplicaProgress {
  int32_t in_sync = 1;   // In-sync replicas, including the leader.
  LogOffset replicated;  // The required number of replicas (in_sync_replicas) has reached this offset.
  LogOffset fully_replicated{INT64_MAX};  // All other in-sync replicas have reached this offset.
  // Records from this offset on are not made visible to consumers yet. INT64_MAX if they need not wait.
  LogOffset deliverable{INT64_MAX};
};

// How many replicas an append with Durability::kStoreDefault waits for. The initial values come from
// store_options.h.
struct AckPolicy {
  int32_t in_sync = 1;      // inSyncReplicas, including this store; 1 = do not wait for replicas.
  int32_t in_sync_min = 1;  // minInSyncReplicas: appends are rejected below this number.
  // enableAutoInSyncReplicas: wait only for the replicas that are in sync, but at least in_sync_min.
  bool adaptive = false;
  // The leader was elected by a controller. An append then waits until ReplicaProgress::replicated passes it,
  // however few replicas are in sync. It fails if the leader steps down first, because the next leader may
  // not have it.
  bool controller_mode = false;
};

// Consecutive complete records of the leader's log, including end-of-segment fillers.
struct ReplicaChunk {
  LogOffset begin;
  LogOffset last_record;  // Where the last record begins.
  std::string bytes;      // Never spans segments.
};

// Queues whose messages were all below `log_begin`. A follower whose log starts there cannot discover them
// from the log. If it became leader and restarted them at offset 0, consumers would skip messages.
struct ExpiredQueues {
  LogOffset log_begin;
  std::map<std::string, std::map<QueueId, int64_t>> ends;  // By topic and id: the next queue offset.
};

// What the leader no longer needs, as far as a follower has heard.
struct LeaderRetention {
  LogOffset log_begin{};
  LogOffset archived_end{};
  // The leader has deleted the log below this offset during its term. The other two are set only for a
  // follower that is out of sync.
  LogOffset deleted_below{};
};

// A leader's log is written by local appends, a follower's by the leader's stream.
enum class LogRole : uint8_t { kLeader, kFollower };

// The store's side of log shipping. It deals only with bytes and watermarks. The replication protocols
// (broker/replication/) report the replicas' progress and change the log's role when this broker is promoted
// or steps down.
//
// Threads: any, except where noted.
class ReplicatedLog {
 public:
  virtual ~ReplicatedLog() = default;

  // --- the leader's side
  // Reads up to `bytes_max` bytes starting at `from`, within one segment and below `appended`; empty at the
  // end. kNotFound if `from` is outside the log. May wait for the disk unless CanReadFromMemory(from).
  virtual Result<Bytes> ReadLog(LogOffset from, size_t bytes_max) = 0;
  virtual bool CanReadFromMemory(LogOffset from) = 0;
  // Completes the appends waiting for replicas up to `progress.replicated`, on the calling thread.
  // `replicated` never decreases within a generation.
  virtual void SetReplicaProgress(const ReplicaProgress& progress) = 0;
  // The last reported ReplicaProgress::replicated. Meaningless on a follower.
  virtual LogOffset replicated() const = 0;
  // Returns the error that appends get while fewer than AckPolicy::in_sync_min replicas are in sync.
  virtual Status CheckInSyncMin() const = 0;
  // The last reported ReplicaProgress::fully_replicated. Meaningless on a follower.
  virtual LogOffset fully_replicated() const = 0;
  // Applies to later appends. Waiting appends keep waiting, unless the new policy requires no replicas.
  virtual void SetAckPolicy(const AckPolicy& policy) = 0;
  // Lists the expired queues of topics that sort after `after_topic`. Stops at the first topic boundary after
  // `count` queues. Messages below `below`, the start of the follower's log, count as expired.
  virtual ExpiredQueues ListExpiredQueues(LogOffset below, std::string_view after_topic,
                                          size_t count) const = 0;

  // --- the follower's side
  // Appends a chunk to the log. `done` receives the new end of the log, in call order. If the chunk is small
  // and no other is queued, it is written and `done` is called inline, so this call may wait for the disk;
  // otherwise `done` runs on a store executor. One caller at a time. kInvalidArgument if the chunk does not
  // start at the end of the log, kFailedPrecondition on a leader. A chunk waits while the file system rejects
  // writes or dispatch lags too far.
  virtual void AppendReplica(ReplicaChunk chunk, Completion<LogOffset> done) = 0;
  // The offset of the last record that starts at least `distance` bytes before the end, or the start of the
  // log if it is shorter. May wait for the disk.
  virtual Result<LogOffset> FindRecordBeforeEnd(int64_t distance) = 0;
  // Truncates log, queues and index at `to`. `last_record` is the offset of the record that ends at `to`.
  // Bytes held by readers stay valid. After a crash during truncation, the log ends at `to`, at its old end
  // or at a segment boundary in between. The truncated bytes are backed up first if the disk has space
  // (store/log/tail_backup.h).
  virtual void Truncate(LogOffset to, LogOffset last_record, Completion<Done> done) = 0;
  // Discards the entire log and continues at `begin`, which must be a segment boundary of the leader's log.
  virtual void ResetTo(LogOffset begin, Completion<Done> done) = 0;
  // Applies a topic deletion that the leader performed at log offset `below`. Permanently removes the topic's
  // queues that end at or below `below` (store/queue/deleted_topics.h) and keeps older records out of all
  // queues. A queue that extends above `below` is left unchanged: either its messages were sent after the
  // deletion, or the caller must call again once more of the log has arrived. kFailedPrecondition on a
  // leader, during a truncation, or if the log is truncated before the call completes.
  virtual void DropTopic(const std::string& topic, LogOffset below, Completion<Done> done) = 0;
  // Applies a topic purge that the leader performed at log offset `below`, making the topic's older messages
  // unreadable. kFailedPrecondition as for DropTopic, and if this log has not reached `below` yet.
  virtual void PurgeTopic(const std::string& topic, LogOffset below, Completion<Done> done) = 0;
  // Creates those of the leader's expired queues that are missing here, empty and continuing at the leader's
  // end offsets. Completes before any later ChangeRole does. kFailedPrecondition as for DropTopic, and if
  // this log has not reached `log_begin` yet.
  virtual Status AddExpiredQueues(ExpiredQueues expired) = 0;
  // For a follower outside the in-sync set; otherwise pass {}. On a full disk, it cannot store the records
  // that would release its old segments. It then deletes those that the leader has dropped and that have
  // expired or are archived, without waiting for the deletion listeners.
  virtual void SetLeaderRetention(const LeaderRetention& leader) = 0;
  // Incremented by Truncate and ResetTo. Offsets from an older generation may refer to different records.
  virtual uint64_t generation() const = 0;

  // --- both
  // The offset that this replica may acknowledge: `flushed` under SYNC_FLUSH, otherwise `appended`.
  virtual LogOffset ackable() const = 0;
  // Reports that all in-sync replicas have the log up to `offset`, which makes it visible to consumers. The
  // confirmed offset starts at 0 and only truncation lowers it. Requires needs_confirmation; one caller at a
  // time.
  virtual void Confirm(LogOffset offset) = 0;
  virtual LogRole role() const = 0;
  // Changes the role of a running store; a no-op if it already has the role. `done` is called on a store
  // executor when the change is complete. kFailedPrecondition during a truncation or another role change.
  //
  // A promoted follower first waits until all received records are synced and dispatched, so that queue
  // offsets continue from the old leader's. The record CRCs that it writes before the store is next opened
  // are not checked, as if another implementation had written them (store/log/crc_ranges.h). A leader that
  // steps down immediately rejects new appends, writes and syncs the accepted ones, and fails those waiting
  // for replicas with kUnknown.
  virtual void ChangeRole(LogRole role, Completion<Done> done) = 0;
  // Sets the single listener that is called whenever `appended` or `flushed` advances, on a store executor or
  // inside AppendReplica. It must not block. Set an empty listener before destroying the current one's
  // target.
  virtual void SetProgressListener(UniqueFunction<void()> listener) = 0;

 protected:
  ReplicatedLog() = default;
};

}  // namespace orbitmq::store
