// SPDX-License-Identifier: Apache-2.0
#pragma once

// Bugs that the simulation injects deliberately, to prove that it can detect them. They are compiled in only
// with ORBITMQ_INJECTED_BUGS, never in a release. The simulation selects one at run time.

#ifdef ORBITMQ_INJECTED_BUGS
#include <atomic>
#endif
#include <cstdint>

namespace orbitmq {

enum class Bug : uint8_t {
  kNone,
  // store
  kAckBeforeSync,       // SYNC_FLUSH acknowledges after the write, before the data is on disk.
  kDispatchUnflushed,   // SYNC_FLUSH exposes records to consumers before they are on disk.
  kDoubleDispatch,      // Some records are dispatched to their consume queue twice.
  kFlushedBeforeSync,   // `flushed` advances before fdatasync has returned.
  kKeepTornTail,        // Recovery does not truncate the incomplete tail of the log.
  kSkipQueueRebuild,    // Recovery does not rebuild the queues after the checkpoint.
  kNoDirectorySync,     // A new segment's directory entry is not synced.
  kForgetQueueOffsets,  // Queue offsets restart from 0 after a restart.
  kAckBeforeReplica,    // SYNC_MASTER acknowledges once the offset is assigned, before replication.
  // filters
  kNotNullIsTrue,  // In an SQL92 condition, NOT of a comparison with a missing property is true.
  kSqlNeverWakes,  // New messages never wake a parked pull that has an SQL92 filter.
  // namesrv
  kDeadBrokerRouted,  // A broker stays in the routes after its connection closes.
  // broker
  kLostWakeUp,          // A parked pull does not recheck its queue after it is registered.
  kKeepOldFilter,       // A parked pull keeps its old filter when the group's filter changes.
  kNoOffsetClamp,       // Consumer offsets beyond the end of a recovered queue are kept.
  kOffsetsRunAhead,     // Committed offsets are stored one too high.
  kStaleRoute,          // Topics created after the first registration are never sent to NameServers.
  kDropSendBack,        // A message that a consumer sends back is acknowledged but lost.
  kAckRejected,         // A send is acknowledged although the store rejected it.
  kDelayOffsetFirst,    // A delayed message is marked delivered before its copy is stored.
  kAckOneReplicaShort,  // SYNC_MASTER waits for one slave fewer than configured.
  kReportUnwritten,     // A slave reports the bytes received rather than the bytes written.
  // A slave resumes at the end of its log without comparing the log with the master's.
  kNoDivergenceCheck,
  kForgetStandbyOffsets,  // The master does not recover offsets that consumers committed to a slave.
  kSlaveMovesConsumers,   // A slave that lacks a consumer's offset redirects the consumer to its own end.
  kIgnoreSplitBrain,      // A master does not check for other masters in its replica group.
  kKeepDeletedTopic,      // A slave keeps the queues of topics that its master has deleted.
  kDropUnrelatedLog,      // A slave discards its log when the master's log is unrelated.
  kLeadWithoutProbe,      // A starting master does not query its slaves' log end offsets.
  kTrustAnyReport,        // The master accepts a slave's ack for records that it never sent.
  kForgetTransactions,    // A starting broker does not recover open transactions.
  kDuplicateCommit,       // A message can be committed twice, because the duplicate check is skipped.
  kTimerAtSlotStart,      // A timer message is delivered at the start of its second, before it is due.
  kTimerDoneIfRejected,   // A timer message is marked delivered although the store rejected its copy.
  kForgetTimers,          // A starting broker skips timer messages that fell due while it was down.
  kIgnoreRecall,          // A recall is acknowledged, but the message is delivered.
  kPopForgetInFlight,     // A starting broker treats in-flight popped messages as acknowledged.
  kPopExpireEarly,        // A popped message is redelivered after half of its invisible time.
  kPopAckNotLogged,       // An ack succeeds but is not written to the log.
  // remoting
  kSlowReaderBlocksAll,  // One peer that does not read its responses blocks requests from all peers.
  // client
  kUnlockWhileCalling,    // An ordered consumer releases a lock while its listener is still running.
  kUnlockWithoutCommit,   // An ordered consumer releases a lock without committing its offset.
  kOvertakeFailed,        // An ordered consumer continues with the next message after a failure.
  kTrustOldLock,          // An ordered consumer continues although it did not renew its lock in time.
  kIgnoreRejectedLock,    // An ordered consumer reads a queue that another member has locked.
  kKeepRevokedQueue,      // A member keeps queues that a rebalance assigns to another member.
  kCommitPastUnfinished,  // A consumer commits messages that it has received but not processed.
  kIgnoreFailedSendBack,  // A message is marked processed although its send-back failed.
  // elected masters
  kVoteCountsTwice,          // A Raft candidate counts one vote as the votes of all other members.
  kVoteWithEmptyDisk,        // A controller that lost its disk rejoins under its old id.
  kElectUnclean,             // The controller elects brokers that are not in sync.
  kDeposedAltersSet,         // The controller lets any broker change the in-sync set.
  kShrinkUnapproved,         // A master stops waiting for a slave before the controller has approved.
  kJoinEarly,                // A slave is proposed as in sync before it has all acknowledged records.
  kTruncateTooFar,           // A slave truncates its log to the start of the last common epoch.
  kKeepDivergentTail,        // A slave keeps records that its new master does not have.
  kExposeUnconfirmed,        // Consumers receive records that some in-sync replicas lack.
  kForgetOffsetJournal,      // A new master does not replay offsets committed to the previous master.
  kElectAfterPowerLoss,      // The controller elects a broker that lost power without awaiting the others.
  kAckBeforeOwnFlush,        // An elected master acknowledges a record that only its slaves have flushed.
  kOpenAckGate,              // Success responses are sent without waiting for the ack gate.
  kAckUnreplicatedSendBack,  // A send-back succeeds before it is replicated.
  kSkipMetadataRecords,      // Replicas take topics and groups from snapshots only.
  kForgetPendingReset,       // The offset journal omits offset resets by an administrator or a deletion.
  // above the replicated log
  kHideByOwnClock,         // Every replica hides messages by its own clock and topic table.
  kElectIncomplete,        // An election ignores that a replica has deleted retained messages.
  kSlaveAppliesDiskLimit,  // A slave stores nothing while its disk is above the reject ratio.
  kStoreResends,           // dedup.window does not recognize a resent message.
  kDedupByIdAlone,         // Different messages with the same generated id count as duplicates.
  kCommitPolled,           // A consumer with manual commits also commits what it has only polled.
  kCommitUndoesReset,      // A message that was polled before a reset can still be committed.
  kNoResetCheck,           // A consumer that is not pulling does not notice a reset.
  kRingNeedsMaster,        // A replica group without a master leaves the hash ring.
  kTrustOneNamesrv,        // A lookup takes the response of the preferred NameServer alone.
  kServeWhileIsolated,     // An isolated broker keeps serving clients.
  // leases of gRPC push consumers
  kLeaseNotLogged,         // A new master does not know the leases.
  kLeaseSurvivesChange,    // A change of the invisible time does not end a lease.
  kLeaseUnreceived,        // A message is leased although its response has not reached the client.
  kLeaseNeedsNoHeartbeat,  // A lease outlives its holder.
  // ordered producers
  kOvertakeFailedSend,  // A failed send does not block its key.
  kResendWithNewId,     // A message that was handed back loses its id.
  // cluster tables and key rotation
  kChangeOutdatedCopy,  // The controllers commit a change that was derived from an outdated copy.
  kKeepDeletedUser,     // A broker keeps the users that a newer table lacks.
  kAcceptRetiredKey,    // A retired cluster key still authenticates.
  // tiered storage
  kArchiveIgnoresFailedPut,  // A segment counts as archived although an upload failed.
  kArchiveSkipsFailedRead,   // A failed download moves the consumer to the local messages.
  kArchiveIgnoresDeletion,   // A deleted or purged topic keeps its archived messages.
  kDeleteUnarchived,         // Retention deletes segments that await their upload.
  // lite topics
  kLiteNoEviction,             // A new exclusive subscriber does not evict the previous one.
  kLiteSubscriptionNotLogged,  // A new master does not know the subscriptions.
  kLiteNoWakeOnUnblock,        // An ack or a timeout does not make a lite topic deliverable again.
  kLiteIgnoresBlock,           // A pop delivers a lite topic that has messages in flight.
  // skipped messages
  kIgnoreGroupStart,      // A group without an offset in a queue starts there like a new group.
  kFirstOffsetVolatile,   // A group's first offset in a queue is used before it is durable.
  kUnreadableQueues,      // A topic can have more write queues than read queues.
  kOffsetOutlivesStore,   // Consumers keep their positions when a store goes back.
  kPullSkipsDisputed,     // A pull skips a message that another member's filter matches.
  kPopSkipsDisputed,      // A pop skips such a message.
  kCheckRollbackIsFinal,  // A commit that follows the rollback of a check is rejected.
  kOvertakenUncounted,    // Messages that retention takes from a running consumer are not counted.
  // Add new bugs below.
};

#ifdef ORBITMQ_INJECTED_BUGS
inline std::atomic<Bug> injected_bug{Bug::kNone};
inline void InjectBug(Bug bug) { injected_bug.store(bug, std::memory_order_relaxed); }
inline bool BugInjected(Bug bug) { return injected_bug.load(std::memory_order_relaxed) == bug; }
#else
constexpr bool BugInjected(Bug) { return false; }
#endif

}  // namespace orbitmq
