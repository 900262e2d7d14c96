// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/snapshot_cell.h"
#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/env/log.h"
#include "common/env/log_throttle.h"
#include "store/api/disk_state.h"
#include "store/api/message_store.h"
#include "store/api/self_repair.h"
#include "store/index/key_index.h"
#include "store/lifecycle/checkpointer.h"
#include "store/lifecycle/deletion_rules.h"
#include "store/lifecycle/queue_trimmer.h"
#include "store/lifecycle/topic_expiry.h"
#include "store/log/commit_log.h"
#include "store/queue/queue_table.h"
#include "store/write/write_state.h"

namespace orbitmq::store {

// Deletes old segments, and then the queue units, queue files and index files that pointed into them.
// Segments older than the retention time are deleted during the hours in deleteWhen; segments outside the
// newest retention_bytes of the log are deleted at any hour. An expired segment is kept while it contains
// unexpired messages of a topic with its own retention time, unless the log exceeds retention_bytes. Above
// disk_ratio_force or disk_ratio_reject, that holds only with delete_unexpired off and outside the archive.
//
// With keep_unread, an expired segment is also kept for the UnreadHold, until the disk is short of space or
// the leader has deleted it.
//
// Also monitors the disks of the log and of the store root, and acts on the fuller one (JudgeDisk):
//  - Above disk_ratio_max it deletes tail backups (tail_backup.h) first, and expired segments at any hour.
//  - Above disk_ratio_force, and with delete_unexpired, it deletes one segment per second, expired or not.
//  - Above disk_ratio_reject it pauses writes until space is available.
//
// With tiered storage, only the deletion above disk_ratio_force removes a segment before its upload. Archived
// segments are deleted above that ratio even if delete_unexpired is off, unless light queues need them.
// With delete_unexpired off, even an exhausted reserve does not override the listeners, except on a follower
// whose leader has dropped the segment.
//
// Threads: the disk executor. A deletion delays appends only if they need the next segment, which the same
// executor creates.
class Retention final {
 public:
  struct Dependencies {
    FileSystem& files;
    Clock& clock;
    ExpiryClock& expiry_clock;
    Logger& log;
    Executor& disk_executor;
    Executor& dispatch_executor;
    CommitLog& commit_log;
    QueueTable& queues;
    KeyIndex& index;
    TopicExpiry& topics;
    CatalogLog& catalogs;
    Checkpointer& checkpointer;
    WriteState& write_state;
    SelfRepair& repairs;
    const StoreOptions& options;
    Task on_space_available;  // Retries the writes that were waiting for disk space.
    std::function<LogRole()> role;
    std::function<bool()> has_read_failure;
  };
  Retention(Dependencies deps, RetentionRules rules);

  // Call it after recovery, before the executors run.
  Status Load();
  void Start();
  // Starts a cleaning round. This round and the next ones delete expired segments at any hour (Apache's
  // executeDeleteFilesManually).
  void DeleteExpired();
  // Replaces the rules before it returns, and starts a cleaning round. Threads: one at a time.
  void SetRules(RetentionRules rules);
  // See MessageStore::AddDeletionListener.
  void AddListener(std::string name, DeletionListener listener) {
    listeners_.emplace(std::move(name), std::move(listener));
  }
  // See MessageStore::Stats::log_holder. Threads: any.
  std::string holder() const { return *holder_.Get(); }
  // See ReplicatedLog::SetLeaderRetention. Threads: one at a time.
  void SetLeader(const LeaderRetention& leader) { leader_.Set(leader); }
  // See MessageStore for these two.
  void SetUnreadHold(UnreadHold hold) { unread_.Set(std::move(hold)); }
  std::shared_ptr<const UnreadHold> unread_hold() const { return unread_.Get(); }
  // Whether the active segment should end, given the store time and the end of its first message. It should
  // not while the log is held anyway, because padding counts towards retention_bytes.
  bool WantsClosing(WallTime store_time, LogOffset end) const;
  // Whether `bytes` is negligible, or adding it keeps the root's disk within disk_ratio_max.
  bool HasSpaceFor(int64_t bytes) const;
  // Usage of the log's disk, and of the disk with queues, index and config files.
  double log_used_ratio() const { return log_used_ratio_.load(std::memory_order_relaxed); }
  double root_used_ratio() const { return root_used_ratio_.load(std::memory_order_relaxed); }
  // The usage that is compared with the limits: that of the fuller disk, relative to disk_ratio_base_bytes.
  double limited_ratio() const { return limited_ratio_.load(std::memory_order_relaxed); }
  // Of the log's disk.
  int64_t reserve_bytes() const { return reserve_bytes_.load(std::memory_order_relaxed); }
  // Describes the disk: path, usage, limit and age of the oldest message. Queries the file system. Threads:
  // any.
  std::string DescribeSpace() const;
  // Queries the file system and reads the log. Threads: any.
  LogUsage Usage() const;
  // Threads: any.
  LogCoverage coverage() const {
    return {std::max(retained_from_.load(), deps_.commit_log.min()), lost_below_.load(),
            deps_.catalogs.newest()->end};
  }

 private:
  enum class Pressure : uint8_t { kNone, kDeleteExpired, kDeleteOldest };
  void Tick();
  void BeginRound();
  void ArmTimer();
  struct Disk {
    const std::string& path;
    DiskSpace space;
    DiskState state;
  };
  // nullopt if the file system does not report its usage.
  std::optional<Disk> StatDisk(const std::string& path) const;
  static const Disk& FullerDisk(const Disk& log, const std::optional<Disk>& root);
  std::string DescribeDisk(const Disk& disk) const;
  DiskState Judge(const DiskSpace& space) const;
  void UpdateOldestTime();
  Pressure CheckDiskUsage();
  bool DropTailBackup();                 // Returns whether it has freed space.
  Pressure pressure_ = Pressure::kNone;  // As of the last check.
  bool reserve_exhausted_ = false;       // The reserve above disk_ratio_reject was used up at the last check.
  bool nearly_full_ = false;  // At the last check, the disk was above disk_ratio_force or disk_ratio_reject.
  // How many expired segments must go before the next check, even if they are unread.
  int64_t segments_short_ = 0;
  // Deletes one segment per step, so that the disk executor can create the next segment in between.
  Progress DeleteSegment();
  // Whether this is a full follower whose leader has dropped the segment.
  bool IsStranded(const SegmentFile& segment) const;
  SegmentFacts FactsOf(const SegmentFile& segment, LogOffset archived_end, bool stranded) const;
  // Returns whether the segment had unexpired messages of a topic with its own retention time.
  bool ReportDeletion(const SegmentFile& segment, DeletionVerdict verdict);
  bool IsExpired(const SegmentFile& segment) const;
  // Whether the queue units of the log below `end` are on the disk. If not, requests a checkpoint.
  bool IsCheckpointed(LogOffset end);
  // Whether every listener has released the segment, or the disk is too full to wait for them.
  bool IsReleased(const std::shared_ptr<SegmentFile>& oldest, bool outdated_listeners);
  std::string HolderOf(const std::shared_ptr<SegmentFile>& oldest) const;
  void UpdateHolder();
  // Whether the log has at least retention_bytes after this segment.
  bool IsOutsideSizeLimit(const SegmentFile& segment) const;
  bool IsHeldByLightQueue(const SegmentFile& segment) const;
  bool ExceedsSizeLimit(const SegmentFile& segment) const;
  // Whether a topic with its own retention time needs the log below `end`, or may need it.
  bool IsHeldByTopic(LogOffset end) const;
  bool IsUnread(LogOffset end) const;
  // Whether consumers lose nothing with the segment, given that the archive ends at `archived_end`.
  bool IsReplacedByArchive(const SegmentFile& segment, LogOffset archived_end) const;
  void UpdateRetainedFrom();
  void RecordLoss(LogOffset below);
  Status SaveLoss();
  bool IsDeleteHour() const;

  Dependencies deps_;
  SnapshotCell<RetentionRules> rules_;
  SnapshotCell<LeaderRetention> leader_;
  SnapshotCell<UnreadHold> unread_;
  std::atomic<int64_t> reserve_bytes_{0};
  std::atomic<double> log_used_ratio_{0};
  std::atomic<double> root_used_ratio_{0};
  std::atomic<double> limited_ratio_{0};
  // Store time of the oldest message in milliseconds (0 = unknown), and the log offset it was read from.
  std::atomic<int64_t> oldest_store_time_ms_{0};
  LogOffset oldest_log_offset_{-1};
  std::atomic<LogOffset> retained_from_{};  // Both: see LogCoverage.
  std::atomic<LogOffset> lost_below_{};
  bool loss_saved_ = true;
  MonoTime next_clean_{};
  int deletions_left_ = 0;      // In the current round.
  int rounds_at_any_hour_ = 0;  // Remaining rounds that ignore deleteWhen, including the current one.
  SnapshotCell<std::string> holder_;
  struct Held {
    LogOffset segment{-1};
    MonoTime since{};
  } held_;
  std::map<std::string, DeletionListener> listeners_;
  std::weak_ptr<SegmentFile> announced_segment_;  // The segment last announced to the listeners.
  std::set<std::string> pending_releases_;        // Listeners that have not released it yet.
  Lifetime release_lifetime_;                     // Renewed for each segment.
  bool awaits_checkpoint_ = false;
  LogThrottle kept_log_throttle_;
  Timer timer_;
  QueueTrimmer trimmer_;
  CoalescedTask delete_task_;
};

}  // namespace orbitmq::store
