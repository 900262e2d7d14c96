// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace orbitmq::store {

// The files and directories of a broker's data directory. The table in store_files.cc gives the path of each
// and states how every tool treats it. To add a file, add an enumerator here and a row there. Lint rejects
// paths that are built elsewhere, and the broker's tests fail if it creates a file without a row.
//
// Format: docs/internals/store-format/README.md "Directory layout".
enum class StoreFile : uint8_t {
  kCommitLog,
  kConsumeQueues,
  kBatchConsumeQueues,
  kKeyIndex,
  kTimerLog,
  kApacheCheckpoint,
  kAbort,
  kLock,
  kEpochHistory,
  kBrokerIdentity,
  // Exists while the directory holds neither the previous store nor the restored one. The store does not
  // open.
  kRestoreIncomplete,
  kAuditLog,
  kChangedOptions,
  kLastBackup,  // Written by `mqstore backup`: when the last successful backup began, in epoch milliseconds.

  kConfigDirectory,
  kTopics,
  kGroups,
  kConsumeModes,
  kUsers,
  kQuotas,
  kRetention,
  kConsumerOffsets,
  kLightQueueOffsets,
  kDelayOffsets,
  kTimerCheckpoint,
  kTimerMetrics,

  kOrbitmqDirectory,
  kFormatLevel,
  kExactCheckpoint,
  kFlushMark,
  kRecordCrcRanges,
  kDeletedTopics,
  kDeletedTopicsJournal,
  kPurgedTopics,
  kConfirmedOffset,
  kLostBelow,
  kReuseMarkers,
  kExpiryClock,
  kBootId,
  kLeaderClaim,
  kRunId,
  kUndecidedLog,
  kReplicated,  // Exists once the log has been copied to or from another broker.
  kSecondCopy,  // Whether the replica group is known to have a second replica.
  // Exists from a restore until the broker first takes a fixed role. The log was shortened on purpose, so a
  // starting master must not complete it from a slave.
  kRestored,
  // Exists from a restore until the log has a new catalog of the archive, which a master writes as paused.
  kArchiveRestored,
  kEndedTransactions,
  kFilterDisagreements,
  kProvisionalFences,
  kTailBackups,
  kRepairBackups,
  kIndexReplacement,  // Exists while a running broker rebuilds its key index.
  kRepairHistory,

  kNamesrvDirectory,
  kNamesrvConfig,

  // Only Apache's broker writes these.
  kTimerWheel,
  kConsumeQueueExtensions,
  kCompaction,
  kStaticTopics,
  kTieredStorage,
  kRocksDbTopics,
  kRocksDbGroups,
  kRocksDbOffsets,
  kRocksDbMetadata,
  kRocksDbMetadataV2,
  kRocksDbPopState,
  kRocksDbQueues,
  kRocksDbIndexes,
  kDLedgerLog,

  kCount,
};

// What `mqstore repair` does with a file when it rebuilds the queues and the key index.
enum class OnRebuild : uint8_t {
  kKeep,
  kDiscard,              // It is derived from the log, so it is moved aside.
  kDiscardQueues,        // The same, for each queue in it that has messages in the log or is corrupt.
  kDiscardIfLogChanged,  // It describes bytes of the log, so it is moved aside if the repair changed some.
};

// When `mqstore backup` copies a file. See docs/internals/store-format/backups.md "Copy order".
enum class InBackup : uint8_t {
  kOmit,
  kOmitButWatch,  // Not copied, but a change of the file makes the backup start again.
  kBeforeLog,     // It must tolerate being older than the log, as after a crash.
  kUnchanged,     // Like kBeforeLog, and a change of the file makes the backup start again.
  kCheckpoint,
  kWithQueues,
  kLog,
  kAfterLog,  // It must be at least as new as the log. These files are copied in the table's order.
};

// What `mqstore restore` does with the existing file.
enum class OnRestore : uint8_t {
  kReplace,  // Moves it aside, even if the backup has no such file.
  kLeave,
};

// How `mqstore verify` checks a file.
enum class Verification : uint8_t {
  kNone,
  kJson,        // It must be a JSON object.
  kAgainstLog,  // It has a check of its own.
};

struct StoreFileRule {
  // A constructor, unlike aggregate initialization, does not let a row omit a column.
  constexpr StoreFileRule(StoreFile which, std::string_view path_pattern, OnRebuild on_rebuild,
                          InBackup in_backup, OnRestore on_restore, Verification verification)
      : file(which),
        pattern(path_pattern),
        rebuild(on_rebuild),
        backup(in_backup),
        restore(on_restore),
        verify(verification) {}

  bool is_directory() const { return pattern.ends_with('/') || pattern.ends_with('*'); }
  // The path relative to the data directory, without the pattern's last '/' or '*'.
  std::string_view path() const { return pattern.substr(0, pattern.size() - (is_directory() ? 1 : 0)); }

  StoreFile file;
  std::string_view pattern;  // A file, a "directory/", or the "common-prefix*" of several directories.
  OnRebuild rebuild;
  InBackup backup;
  OnRestore restore;
  Verification verify;
};

// The suffixes of the files that accompany a file and share its rule.
inline constexpr std::string_view kCompanionSuffixes[] = {".tmp", ".bak", ".journal", ".corrupt"};

// One rule for each StoreFile, in the same order.
std::span<const StoreFileRule> StoreFileRules();

// The most specific rule for a path relative to the data directory. An unknown file has the rule of its
// directory. Null if the path is not part of the store, such as an operator's file.
const StoreFileRule* FindStoreFileRule(std::string_view path);

// The path relative to the data directory.
std::string_view RelativePath(StoreFile file);
// The path in the data directory `root`.
std::string PathOf(std::string_view root, StoreFile file);
// The same, unless an option such as storePathCommitLog has `configured` another path.
std::string PathOf(std::string_view root, StoreFile file, std::string_view configured);

}  // namespace orbitmq::store
