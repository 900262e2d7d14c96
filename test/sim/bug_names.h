// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "common/base/injected_bug.h"

namespace orbitmq::sim {

// Selects the simulation to run.
enum class Scenario : uint8_t {
  kCluster,
  kFilters,
  kOrdered,
  kReplication,
  kStandby,
  kPop,
  kQuorum,
  kFailover,
  kFeatures,
  kSecured,
  kGroups,
  kLeases,
  kUsers,
  kUpgrade,
  kTiered,
  kLite,
  kRepairs,
  kDelivery
};

// Command-line name of an injected bug. Every bug in common/base/injected_bug.h has an entry.
struct BugName {
  const char* name;
  Bug bug;
  Scenario scenario = Scenario::kCluster;  // The scenario that catches the bug.
  // The seed that --check-injected-bugs tries first, because it caught the bug before.
  uint64_t first_seed = 1;
};

inline constexpr BugName kBugNames[] = {
    {"ack-before-sync", Bug::kAckBeforeSync, Scenario::kCluster, 102},
    {"dispatch-unflushed", Bug::kDispatchUnflushed, Scenario::kCluster, 107},
    {"double-dispatch", Bug::kDoubleDispatch},
    {"flushed-before-sync", Bug::kFlushedBeforeSync, Scenario::kCluster, 43},
    {"keep-torn-tail", Bug::kKeepTornTail, Scenario::kCluster, 5},
    {"skip-queue-rebuild", Bug::kSkipQueueRebuild},
    {"no-directory-sync", Bug::kNoDirectorySync},
    {"forget-queue-offsets", Bug::kForgetQueueOffsets},
    {"ack-before-replica", Bug::kAckBeforeReplica, Scenario::kReplication, 12},
    {"dead-broker-routed", Bug::kDeadBrokerRouted},
    {"lost-wake-up", Bug::kLostWakeUp, Scenario::kCluster, 14},
    {"keep-old-filter", Bug::kKeepOldFilter, Scenario::kCluster, 9},
    {"not-null-is-true", Bug::kNotNullIsTrue, Scenario::kFilters},
    {"sql-never-wakes", Bug::kSqlNeverWakes, Scenario::kFilters},
    {"no-offset-clamp", Bug::kNoOffsetClamp, Scenario::kCluster, 30},
    {"offsets-run-ahead", Bug::kOffsetsRunAhead},
    {"stale-route", Bug::kStaleRoute, Scenario::kCluster, 3},
    {"drop-send-back", Bug::kDropSendBack},
    {"ack-rejected", Bug::kAckRejected, Scenario::kCluster, 24},
    {"delay-offset-first", Bug::kDelayOffsetFirst, Scenario::kCluster, 52},
    {"ack-one-replica-short", Bug::kAckOneReplicaShort, Scenario::kQuorum, 40},
    {"report-unwritten", Bug::kReportUnwritten, Scenario::kReplication, 123},
    {"no-divergence-check", Bug::kNoDivergenceCheck, Scenario::kReplication, 6},
    {"forget-standby-offsets", Bug::kForgetStandbyOffsets, Scenario::kStandby},
    {"slave-moves-consumers", Bug::kSlaveMovesConsumers, Scenario::kStandby, 44},
    {"ignore-split-brain", Bug::kIgnoreSplitBrain, Scenario::kStandby, 4},
    {"keep-deleted-topic", Bug::kKeepDeletedTopic, Scenario::kStandby, 3},
    {"drop-unrelated-log", Bug::kDropUnrelatedLog, Scenario::kReplication, 12},
    {"lead-without-probe", Bug::kLeadWithoutProbe, Scenario::kReplication, 6},
    {"unlock-while-calling", Bug::kUnlockWhileCalling, Scenario::kOrdered},
    {"unlock-without-commit", Bug::kUnlockWithoutCommit, Scenario::kOrdered},
    {"overtake-failed", Bug::kOvertakeFailed, Scenario::kOrdered},
    {"trust-old-lock", Bug::kTrustOldLock, Scenario::kOrdered, 6},
    {"ignore-rejected-lock", Bug::kIgnoreRejectedLock, Scenario::kOrdered},
    {"keep-revoked-queue", Bug::kKeepRevokedQueue, Scenario::kOrdered},
    {"commit-past-unfinished", Bug::kCommitPastUnfinished, Scenario::kCluster, 2},
    {"ignore-failed-send-back", Bug::kIgnoreFailedSendBack, Scenario::kCluster, 165},
    {"trust-any-report", Bug::kTrustAnyReport, Scenario::kReplication, 108},
    {"forget-transactions", Bug::kForgetTransactions, Scenario::kCluster},
    {"pop-forget-in-flight", Bug::kPopForgetInFlight, Scenario::kPop},
    {"pop-expire-early", Bug::kPopExpireEarly, Scenario::kPop},
    {"pop-ack-not-logged", Bug::kPopAckNotLogged, Scenario::kPop},
    {"duplicate-commit", Bug::kDuplicateCommit, Scenario::kCluster, 141},
    {"slow-reader-blocks-all", Bug::kSlowReaderBlocksAll, Scenario::kCluster, 178},
    {"timer-at-slot-start", Bug::kTimerAtSlotStart, Scenario::kCluster, 6},
    {"timer-done-if-rejected", Bug::kTimerDoneIfRejected, Scenario::kCluster, 23},
    {"forget-timers", Bug::kForgetTimers, Scenario::kCluster, 6},
    {"ignore-recall", Bug::kIgnoreRecall, Scenario::kCluster, 6},
    {"vote-counts-twice", Bug::kVoteCountsTwice, Scenario::kFailover, 40},
    {"vote-with-empty-disk", Bug::kVoteWithEmptyDisk, Scenario::kFailover},
    {"elect-unclean", Bug::kElectUnclean, Scenario::kFailover, 55},
    {"deposed-alters-set", Bug::kDeposedAltersSet, Scenario::kFailover, 88},
    {"shrink-unapproved", Bug::kShrinkUnapproved, Scenario::kFailover},
    {"join-early", Bug::kJoinEarly, Scenario::kFailover, 18},
    {"truncate-too-far", Bug::kTruncateTooFar, Scenario::kFailover},
    {"keep-divergent-tail", Bug::kKeepDivergentTail, Scenario::kFailover, 12},
    {"expose-unconfirmed", Bug::kExposeUnconfirmed, Scenario::kFailover},
    {"forget-offset-journal", Bug::kForgetOffsetJournal, Scenario::kFailover},
    {"elect-after-power-loss", Bug::kElectAfterPowerLoss, Scenario::kFailover, 146},
    {"ack-before-own-flush", Bug::kAckBeforeOwnFlush, Scenario::kFailover},
    {"open-ack-gate", Bug::kOpenAckGate, Scenario::kFeatures, 4},
    {"ack-unreplicated-send-back", Bug::kAckUnreplicatedSendBack, Scenario::kFeatures, 17},
    {"skip-metadata-records", Bug::kSkipMetadataRecords, Scenario::kFeatures},
    {"forget-pending-reset", Bug::kForgetPendingReset, Scenario::kFeatures, 4},
    {"hide-by-own-clock", Bug::kHideByOwnClock, Scenario::kGroups, 2},
    {"elect-incomplete", Bug::kElectIncomplete, Scenario::kGroups, 10},
    {"slave-applies-disk-limit", Bug::kSlaveAppliesDiskLimit, Scenario::kGroups, 5},
    {"store-resends", Bug::kStoreResends, Scenario::kGroups},
    {"dedup-by-id-alone", Bug::kDedupByIdAlone, Scenario::kGroups},
    {"commit-polled", Bug::kCommitPolled, Scenario::kGroups},
    {"commit-undoes-reset", Bug::kCommitUndoesReset, Scenario::kGroups},
    {"no-reset-check", Bug::kNoResetCheck, Scenario::kGroups},
    {"ring-needs-master", Bug::kRingNeedsMaster, Scenario::kGroups, 6},
    {"trust-one-namesrv", Bug::kTrustOneNamesrv, Scenario::kGroups, 15},
    {"serve-while-isolated", Bug::kServeWhileIsolated, Scenario::kGroups},
    {"lease-not-logged", Bug::kLeaseNotLogged, Scenario::kLeases},
    {"lease-survives-change", Bug::kLeaseSurvivesChange, Scenario::kLeases},
    {"lease-unreceived", Bug::kLeaseUnreceived, Scenario::kLeases},
    {"lease-needs-no-heartbeat", Bug::kLeaseNeedsNoHeartbeat, Scenario::kLeases},
    {"overtake-failed-send", Bug::kOvertakeFailedSend, Scenario::kGroups},
    {"resend-with-new-id", Bug::kResendWithNewId, Scenario::kGroups},
    {"change-outdated-copy", Bug::kChangeOutdatedCopy, Scenario::kUsers},
    {"keep-deleted-user", Bug::kKeepDeletedUser, Scenario::kUsers},
    {"accept-retired-key", Bug::kAcceptRetiredKey, Scenario::kUsers},
    {"archive-ignores-failed-put", Bug::kArchiveIgnoresFailedPut, Scenario::kTiered},
    {"archive-skips-failed-read", Bug::kArchiveSkipsFailedRead, Scenario::kTiered},
    {"archive-ignores-deletion", Bug::kArchiveIgnoresDeletion, Scenario::kTiered},
    {"delete-unarchived", Bug::kDeleteUnarchived, Scenario::kTiered},
    {"lite-no-eviction", Bug::kLiteNoEviction, Scenario::kLite, 5},
    {"lite-subscription-not-logged", Bug::kLiteSubscriptionNotLogged, Scenario::kLite, 5},
    {"lite-no-wake-on-unblock", Bug::kLiteNoWakeOnUnblock, Scenario::kLite, 5},
    {"lite-ignores-block", Bug::kLiteIgnoresBlock, Scenario::kLite, 5},
    {"check-rollback-is-final", Bug::kCheckRollbackIsFinal, Scenario::kDelivery, 7},
    // Repeats of bugs above, to validate the checkers of the features scenario.
    {"features-ignore-recall", Bug::kIgnoreRecall, Scenario::kFeatures},
    {"features-forget-timers", Bug::kForgetTimers, Scenario::kFeatures},
    {"features-pop-ack-not-logged", Bug::kPopAckNotLogged, Scenario::kFeatures},
    {"features-overtake-failed", Bug::kOvertakeFailed, Scenario::kFeatures},
};

}  // namespace orbitmq::sim
