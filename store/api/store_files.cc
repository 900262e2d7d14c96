// SPDX-License-Identifier: Apache-2.0
#include "store/api/store_files.h"

#include <cstddef>
#include <iterator>

#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

// A namespace of its own, which keeps the short names out of the other sources of a unity build.
namespace file_table {

using enum StoreFile;
using enum OnRebuild;
using enum InBackup;
using enum OnRestore;
using enum Verification;

constexpr StoreFileRule kStoreFileRules[] = {
    // The directory may be a mount point, so a restore replaces the segments in it instead.
    {kCommitLog, "commitlog/", kKeep, kLog, kLeave, kAgainstLog},
    {kConsumeQueues, "consumequeue/", kDiscardQueues, kWithQueues, kReplace, kAgainstLog},
    {kBatchConsumeQueues, "batchconsumequeue/", kDiscardQueues, kWithQueues, kReplace, kAgainstLog},
    {kKeyIndex, "index/", kDiscard, kWithQueues, kReplace, kAgainstLog},
    // The broker compares it with the log and rebuilds it if necessary.
    {kTimerLog, "timerlog/", kKeep, kOmit, kReplace, kNone},
    {kApacheCheckpoint, "checkpoint", kKeep, kCheckpoint, kReplace, kAgainstLog},
    {kAbort, "abort", kKeep, kUnchanged, kReplace, kNone},
    {kLock, "lock", kKeep, kUnchanged, kLeave, kNone},  // The restore holds it.
    {kEpochHistory, "epochFileCheckpoint", kKeep, kUnchanged, kReplace, kNone},
    {kBrokerIdentity, "brokerIdentity", kKeep, kOmit, kReplace, kNone},
    {kRestoreIncomplete, "restore_incomplete", kKeep, kOmit, kLeave, kNone},
    {kAuditLog, "audit/", kKeep, kOmit, kLeave, kNone},
    // Like the configuration file, it belongs to the server: a backup must not bring another one's role.
    {kChangedOptions, "changed_options.properties", kKeep, kOmit, kLeave, kNone},
    {kLastBackup, "last_backup", kKeep, kOmit, kLeave, kNone},

    {kConfigDirectory, "config/", kKeep, kBeforeLog, kReplace, kNone},
    // A message needs its topic. The consume modes must be at least as new as the group table, whose version
    // they share.
    {kTopics, "config/topics.json", kKeep, kAfterLog, kReplace, kJson},
    {kGroups, "config/subscriptionGroup.json", kKeep, kAfterLog, kReplace, kJson},
    {kConsumeModes, "config/messageRequestMode.json", kKeep, kAfterLog, kReplace, kJson},
    {kUsers, "config/orbitmqUsers.json", kKeep, kAfterLog, kReplace, kJson},
    {kQuotas, "config/orbitmqQuotas.json", kKeep, kBeforeLog, kReplace, kJson},
    {kRetention, "config/orbitmqRetention.json", kKeep, kAfterLog, kReplace, kJson},
    {kConsumerOffsets, "config/consumerOffset.json", kKeep, kBeforeLog, kReplace, kJson},
    {kLightQueueOffsets, "config/lmqConsumerOffset.json", kKeep, kBeforeLog, kReplace, kJson},
    {kDelayOffsets, "config/delayOffset.json", kKeep, kBeforeLog, kReplace, kJson},
    {kTimerCheckpoint, "config/timercheck", kKeep, kBeforeLog, kReplace, kNone},
    {kTimerMetrics, "config/timermetrics", kKeep, kBeforeLog, kReplace, kNone},

    {kOrbitmqDirectory, "orbitmq/", kKeep, kBeforeLog, kReplace, kNone},
    {kFormatLevel, "orbitmq/format_level", kKeep, kUnchanged, kReplace, kNone},
    {kExactCheckpoint, "orbitmq/checkpoint", kDiscard, kCheckpoint, kReplace, kAgainstLog},
    {kFlushMark, "orbitmq/flushed", kKeep, kOmit, kReplace, kAgainstLog},
    // The padding that a repair writes has no record CRC.
    {kRecordCrcRanges, "orbitmq/record_crc", kDiscardIfLogChanged, kUnchanged, kReplace, kAgainstLog},
    {kDeletedTopics, "orbitmq/deleted_topics", kKeep, kUnchanged, kReplace, kNone},
    {kDeletedTopicsJournal, "orbitmq/deleted_light_queues", kKeep, kUnchanged, kReplace, kNone},
    {kPurgedTopics, "orbitmq/purged_topics", kKeep, kUnchanged, kReplace, kNone},
    {kConfirmedOffset, "orbitmq/confirmed", kKeep, kBeforeLog, kReplace, kNone},
    {kLostBelow, "orbitmq/lost_below", kKeep, kBeforeLog, kReplace, kNone},
    {kReuseMarkers, "orbitmq/reuse-*", kKeep, kBeforeLog, kReplace, kNone},
    // These make claims about a process or its role that a restored copy cannot make.
    {kExpiryClock, "orbitmq/expiry_clock", kKeep, kOmit, kReplace, kNone},
    {kBootId, "orbitmq/boot", kKeep, kOmit, kReplace, kNone},
    {kLeaderClaim, "orbitmq/leader_claim", kKeep, kOmit, kReplace, kNone},
    {kRunId, "orbitmq/run_id", kKeep, kOmitButWatch, kReplace, kNone},
    {kUndecidedLog, "orbitmq/undecided_log", kKeep, kOmit, kReplace, kNone},
    {kReplicated, "orbitmq/replicated", kKeep, kOmit, kReplace, kNone},
    {kSecondCopy, "orbitmq/second_copy", kKeep, kBeforeLog, kReplace, kNone},  // Describes the group.
    {kRestored, "orbitmq/restored", kKeep, kOmit, kReplace, kNone},
    {kArchiveRestored, "orbitmq/archive_restored", kKeep, kOmit, kReplace, kNone},
    {kEndedTransactions, "orbitmq/ended_transactions.json", kKeep, kBeforeLog, kReplace, kJson},
    {kFilterDisagreements, "orbitmq/filter_disagreements", kKeep, kBeforeLog, kReplace, kNone},
    {kProvisionalFences, "orbitmq/provisional_fences", kKeep, kOmit, kReplace, kNone},
    {kTailBackups, "orbitmq/cut/", kKeep, kOmitButWatch, kReplace, kNone},
    {kRepairBackups, "orbitmq/repair-*", kKeep, kOmit, kReplace, kNone},
    {kIndexReplacement, "orbitmq/new_index/", kDiscard, kOmit, kReplace, kNone},
    {kRepairHistory, "orbitmq/repairs", kKeep, kOmit, kReplace, kNone},

    {kNamesrvDirectory, "namesrv/", kKeep, kBeforeLog, kReplace, kNone},
    {kNamesrvConfig, "namesrv/kvConfig.json", kKeep, kBeforeLog, kReplace, kJson},

    {kTimerWheel, "timerwheel", kKeep, kOmit, kReplace, kNone},
    {kConsumeQueueExtensions, "consumequeue_ext/", kKeep, kOmit, kReplace, kNone},
    {kCompaction, "compaction/", kKeep, kOmit, kReplace, kNone},
    {kStaticTopics, "config/topicQueueMapping.json", kKeep, kBeforeLog, kReplace, kJson},
    {kTieredStorage, "config/tieredStoreMetadata.json", kKeep, kBeforeLog, kReplace, kJson},
    {kRocksDbTopics, "config/topics/", kKeep, kBeforeLog, kReplace, kNone},
    {kRocksDbGroups, "config/subscriptionGroups/", kKeep, kBeforeLog, kReplace, kNone},
    {kRocksDbOffsets, "config/consumerOffsets/", kKeep, kBeforeLog, kReplace, kNone},
    {kRocksDbMetadata, "config/metadata/", kKeep, kBeforeLog, kReplace, kNone},
    {kRocksDbMetadataV2, "config/rdb/", kKeep, kBeforeLog, kReplace, kNone},
    {kRocksDbPopState, "kvStore/", kKeep, kOmit, kReplace, kNone},
    {kRocksDbQueues, "consumequeue_rocksdb/", kKeep, kOmit, kReplace, kNone},
    {kRocksDbIndexes, "rocksdbstore/", kKeep, kOmit, kReplace, kNone},
    {kDLedgerLog, "dledger-*", kKeep, kOmit, kReplace, kNone},
};

constexpr bool EachFileHasItsRule() {
  for (size_t i = 0; i < std::size(kStoreFileRules); ++i) {
    if (kStoreFileRules[i].file != static_cast<StoreFile>(i)) return false;
  }
  return std::size(kStoreFileRules) == static_cast<size_t>(kCount);
}
static_assert(EachFileHasItsRule(), "the table needs one row for each StoreFile, in the same order");

}  // namespace file_table

using file_table::kStoreFileRules;

bool RuleCovers(const StoreFileRule& rule, std::string_view path) {
  if (!path.starts_with(rule.path())) return false;
  std::string_view rest = path.substr(rule.path().size());
  if (rule.pattern.ends_with('*')) return true;
  if (rule.is_directory()) return rest.empty() || rest.starts_with('/');
  // Suffixes combine, as in ".bak.corrupt".
  for (const std::string_view suffix : kCompanionSuffixes) {
    if (rest.starts_with(suffix)) rest.remove_prefix(suffix.size());
  }
  return rest.empty();
}

}  // namespace

std::span<const StoreFileRule> StoreFileRules() { return kStoreFileRules; }

const StoreFileRule* FindStoreFileRule(std::string_view path) {
  const StoreFileRule* best = nullptr;
  for (const StoreFileRule& rule : kStoreFileRules) {
    if (RuleCovers(rule, path) && (best == nullptr || rule.pattern.size() > best->pattern.size()))
      best = &rule;
  }
  return best;
}

std::string_view RelativePath(StoreFile file) { return kStoreFileRules[static_cast<size_t>(file)].path(); }

std::string PathOf(std::string_view root, StoreFile file) { return StrCat(root, "/", RelativePath(file)); }

std::string PathOf(std::string_view root, StoreFile file, std::string_view configured) {
  return configured.empty() ? PathOf(root, file) : std::string(configured);
}

}  // namespace orbitmq::store
