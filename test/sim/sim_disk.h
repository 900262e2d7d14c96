// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "common/env/file_system.h"
#include "orbitmq/time.h"

namespace orbitmq::sim {

// The disk of one simulated host. Every file has two images: volatile (visible to the process) and durable
// (survives power loss).
//
// Fault model:
//  - Crash, file data: for each 4 KiB page that differs between the images, a random draw keeps none of the
//    new content, all of it, or one run of 512-byte sectors. CrashMode selects other patterns. Only fdatasync
//    guarantees more, which is why a broker with synchronous flush acknowledges after it.
//  - Crash, directory entries: of the creations, renames and removals not covered by a directory fsync, a
//    prefix survives, as on a journaling file system. A directory not covered by an fsync of its parent is
//    lost with all its contents.
//  - SlowSyncs, SlowRemoves, SlowReads: add latency to fdatasync, file removal, and reads that do not use a
//    mapping.
//  - SlowLogWrites: adds latency to writes to the commit log. A call takes effect immediately and only delays
//    its executor's next task, so this is what keeps written records unsynced for a while under SYNC_FLUSH.
//  - FailReads: reads that do not use a mapping fail with EIO.
//  - FailSyncs: fdatasync returns EIO and, as on Linux, the pages may or may not have been written. They stay
//    readable, but a later sync skips them unless they are written again.
//  - SetSpaceLimit: writes past the limit return kResourceExhausted.
//  - FlipBit: corrupts a durable page. For tests of scanners; the checkers of a live broker do not allow it.
//
// Threads: the simulator's.
class SimDisk final {
 public:
  explicit SimDisk(uint64_t seed) : random_(seed) {}

  // Which unsynced data survives a power loss.
  enum class CrashMode : uint8_t {
    kMixed,    // Per page: nothing, all, or one run of its sectors.
    kSectors,  // Any subset of the sectors of each modified page.
    kNothing,  // Only synced data.
    kAll,      // All pages, but unsynced file sizes and directory entries may still be lost.
  };
  // Simulates power loss. All open files must be closed or detached (see Detach).
  void Crash(CrashMode mode = CrashMode::kMixed);
  // Simulates a process kill: the volatile image remains and file locks are released.
  void ReleaseLocks() { locks_.clear(); }

  void FailSyncs(int count) { failing_syncs_ = count; }
  void SlowSyncs(Duration extra) { sync_extra_ = extra; }
  void SlowLogWrites(Duration extra) { log_write_extra_ = extra; }
  void SlowRemoves(Duration extra) { remove_extra_ = extra; }
  void SlowReads(Duration extra) { read_extra_ = extra; }
  // Simulates a busy disk.
  void SlowSyncsAndReads(Duration extra) {
    SlowSyncs(extra);
    SlowReads(extra);
  }
  void FailReads(bool fail) { failing_reads_ = fail; }
  void SetSpaceLimit(uint64_t bytes) { space_limit_ = bytes; }
  // Like SetSpaceLimit, but Space() does not reflect the limit, so it does not trigger retention.
  void SetQuota(uint64_t bytes) { quota_ = bytes; }
  // Makes Space() report that other programs use this share of the space limit. Writes still succeed.
  void OccupyPercent(uint64_t percent) { occupied_percent_ = percent; }
  // Makes Space() report this many inodes, all of them free.
  void ReportInodes(uint64_t count) { inodes_ = count; }
  // Makes the creation of files whose path starts with `prefix` fail.
  void DenyCreate(std::string prefix) { denied_prefix_ = std::move(prefix); }
  // Makes Space() report a separate volume of this size at `directory`.
  void Mount(const std::string& directory, uint64_t bytes) { mounts_[directory] = bytes; }
  // Evicts all existing files from the page cache.
  void EvictPages();
  // Makes every read of this file fail until it is replaced, as a bad sector would.
  void MakeUnreadable(const std::string& path);
  // Flips one bit at `offset` of both images.
  void FlipBit(const std::string& path, uint64_t offset, int bit);
  // Copies the volatile image of another disk and makes it durable. Used to inspect the files of a dead
  // process without modifying them.
  void CopyFilesFrom(const SimDisk& other);
  // Copies both images of another disk, but not its faults or locks. Used to test the effect of a crash at
  // this moment.
  void CloneFrom(const SimDisk& other);

  // An access hint passed to File::Advise. hints() returns them in call order.
  struct Hint {
    std::string path;
    uint64_t offset = 0;
    uint64_t count = 0;
    Access access = Access::kRandom;
  };
  const std::vector<Hint>& hints() const { return hints_; }

  // A disk modification, reported after it is applied.
  struct Operation {
    enum class Kind : uint8_t { kWrite, kSync, kTruncate, kCreate, kRemove, kRename, kSyncNames };
    Kind kind;
    const std::string& path;
  };
  using Observer = std::function<void(const Operation&)>;
  // The observer may inspect and clone this disk but must not modify it. Pass {} to remove the observer.
  void SetObserver(Observer observer) { observer_ = std::move(observer); }
  std::vector<std::string> Files() const;
  uint64_t UsedBytes() const;

  struct Counters {
    uint64_t writes = 0;
    uint64_t syncs = 0;
    uint64_t crashes = 0;
    uint64_t torn_pages = 0;
    uint64_t lost_pages = 0;
    uint64_t lost_names = 0;
    uint64_t bytes_written = 0;
  };
  const Counters& counters() const { return counters_; }

  // The file system of one incarnation of a process. After Detach, every call on the view or its files fails
  // with kIoError, so a killed process cannot change the disk. `simulate_work` receives the latency of each
  // call.
  struct View;
  std::shared_ptr<View> NewView(std::function<void(int64_t nanoseconds)> simulate_work);
  static void Detach(View& view);
  static FileSystem& FilesOf(View& view);

  struct Inode;  // Defined in sim_disk.cc; shared by open files.

 private:
  friend struct View;
  friend class SimFileSystem;
  friend class SimFile;
  friend class SimFileLock;
  struct NameChange {
    std::string path;
    std::shared_ptr<Inode> inode;  // Null = removed.
  };
  void Rename(const std::string& from, const std::string& to);
  void SetName(const std::string& path, std::shared_ptr<Inode> inode);
  void SyncNames(const std::string& directory);
  bool SurvivesCrash(std::string directory) const;
  DiskSpace SpaceOf(const std::string& path) const;
  void CrashInode(Inode& inode, CrashMode mode);
  void CrashPage(Inode& inode, size_t page, CrashMode mode);
  void Notify(Operation::Kind kind, const std::string& path) {
    if (observer_) observer_({kind, path});
  }

  Random random_;
  std::map<std::string, std::shared_ptr<Inode>> names_;          // Visible to processes.
  std::map<std::string, std::shared_ptr<Inode>> durable_names_;  // Survives power loss.
  std::vector<std::vector<NameChange>> pending_names_;  // Oldest first; a rename is one atomic entry.
  std::set<std::string> directories_;
  std::set<std::string> durable_directories_;
  std::map<std::string, uint64_t> mounts_;
  std::set<std::string> locks_;
  int failing_syncs_ = 0;
  Duration sync_extra_{0};
  Duration log_write_extra_{0};
  Duration remove_extra_{0};
  Duration read_extra_{0};
  bool failing_reads_ = false;
  uint64_t space_limit_ = uint64_t{1} << 40;
  uint64_t occupied_percent_ = 0;
  uint64_t inodes_ = 0;
  std::string denied_prefix_;
  uint64_t quota_ = uint64_t{1} << 40;
  std::vector<Hint> hints_;
  Counters counters_;
  Observer observer_;
};

}  // namespace orbitmq::sim
