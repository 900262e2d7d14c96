// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "common/env/log.h"
#include "store/index/key_index.h"
#include "store/queue/consume_queue.h"

namespace orbitmq::store {

// Apache's <root>/checkpoint. Format (docs/internals/store-format/checkpoints.md): six big-endian i64, then
// zeros.
struct ApacheCheckpoint {
  int64_t physic_time_ms = 0;  // Store time of the newest record known to be synced.
  int64_t logics_time_ms = 0;  // Store time of the newest record whose queue unit is synced.
  // Store time of the newest record whose index entries are synced. OrbitMQ adds kIndexLeadMs.
  int64_t index_time_ms = 0;
  int64_t master_flushed_offset = 0;
  int64_t confirm_log_offset = 0;
  int64_t logics_log_offset = 0;  // Log offset of the record that logics_time_ms refers to.

  // The time up to which, by Apache's rule, queues and log were synced when the file was written.
  int64_t SafeTimeMs() const;
  // The equivalent for index files: index_time_ms, minus kIndexLeadMs if OrbitMQ wrote it.
  int64_t SafeIndexTimeMs() const;
  // The checkpoint to save before queues or index are rewritten below it: it vouches for neither, so that
  // recovery from a crash before the next checkpoint rebuilds both from the entire log. Lowering their times
  // would not be enough, because the records that replace truncated ones can have any store time.
  ApacheCheckpoint WithoutQueuesAndIndex() const;
  // As `logics_log_offset`, says that the queue files may belong to a log that a slave has discarded.
  static constexpr int64_t kQueuesDiscarded = -1;
  // After a crash, Apache's broker deletes every index file whose last record is newer than index_time_ms but
  // re-indexes only the last segments, which would lose the keys of all older records. This lead makes it
  // keep OrbitMQ's files, which are complete up to the checkpoint (decision 0025).
  static constexpr int64_t kIndexLeadMs = 24 * 3600 * 1000;
  std::string Encode() const;
  std::string EncodeFile() const;                          // Padded to the size that the file must have.
  static ApacheCheckpoint Decode(std::string_view bytes);  // Short input reads as zeros.
  friend bool operator==(const ApacheCheckpoint&, const ApacheCheckpoint&) = default;
};
// Returns all zeros, which makes recovery scan everything, if the file is missing or if neither it nor its
// previous version has a valid size and plausible times. A time more than one day (allowing for clock skew)
// after `now` counts as corruption. Logs which version was used.
Result<ApacheCheckpoint> LoadApacheCheckpoint(FileSystem& files, Logger& log, WallTime now,
                                              const std::string& root);
Status SaveApacheCheckpoint(FileSystem& files, const std::string& root, const ApacheCheckpoint& checkpoint);
// Durably removes the file and its previous version, which needs no disk space.
Status DropApacheCheckpoint(FileSystem& files, const std::string& root);

// OrbitMQ's checkpoint, <root>/orbitmq/checkpoint. Log, queues and index are synced below `dispatched`, and
// the checkpoint stores the exact bounds of queues and index at that offset. Recovery scans the log only from
// there.
//
// Format: the text "OMQCKPT", a version byte, then frames: u32 payload size, payload (big-endian fields),
// CRC-32 of both. The first frame is a full checkpoint with all queues; each later frame contains only the
// queues that changed. The cost of a checkpoint thus depends on the changes, not on the size of the store.
struct ExactCheckpoint {
  LogOffset log_min;
  LogOffset dispatched;
  LogOffset last_record;
  int64_t last_store_time_ms = 0;
  // CRCs of Apache's checkpoint file before and after this checkpoint was written. Any other value means that
  // a Java broker has used the store since, and queue bounds may have changed below `dispatched`.
  std::array<uint32_t, 2> apache_crcs{};
  KeyIndex::Position index;
  std::vector<std::string> removed_topics;  // Incremental frames only. Applied before `queues`.
  std::vector<QueueBounds> queues;
  std::vector<LogOffset> clock_setbacks;  // All of them, in every frame; see ClockSetbacks.
  std::string encoded_queues;
  uint32_t encoded_count = 0;

  // Whether no other broker has written `apache` since this checkpoint was written.
  bool Matches(const ApacheCheckpoint& apache) const;
  // Whether another broker is known to have run since, which makes the flush mark stale. An unreadable
  // checkpoint, which is all zeros, does not show one.
  bool IsSupersededBy(const ApacheCheckpoint& apache) const {
    return !Matches(apache) && apache != ApacheCheckpoint{};
  }
  // Like adding to `queues`, for a checkpoint that is only written. Makes no allocation per queue.
  void AddEncoded(const QueueBounds& bounds);
  std::string Encode() const;       // A complete file with a single frame.
  std::string EncodeFrame() const;  // A frame to append to an existing file.
  // Applies all frames up to the first truncated or corrupt one, which a crash may leave. kCorrupt if even
  // the first frame is invalid, kNotSupported for a newer version.
  static Result<ExactCheckpoint> Decode(std::string_view bytes);
};
Status SaveExactCheckpoint(FileSystem& files, const std::string& root, const ExactCheckpoint& checkpoint);
// kNotFound if there is no checkpoint. If the newest version is corrupt, logs that and uses the previous one.
Result<ExactCheckpoint> LoadExactCheckpoint(FileSystem& files, Logger& log, const std::string& root);

// Durably removes the exact checkpoint and its previous version, so that no later recovery uses them.
Status DropExactCheckpoint(FileSystem& files, const std::string& root);

// Writes the exact checkpoint file. Threads: one.
class ExactCheckpointFile final {
 public:
  ExactCheckpointFile(FileSystem& files, std::string root) : files_(files), root_(std::move(root)) {}

  // Whether the next checkpoint must be a full one. True for the first checkpoint of a process, after a
  // failure, and when the incremental frames have outgrown the first frame.
  bool needs_full() const;
  // Both return once the checkpoint is durable. After an error the next checkpoint must be a full one.
  Status SaveFull(const ExactCheckpoint& checkpoint);
  Status Append(const ExactCheckpoint& changes);
  // Forces a full checkpoint next. Call when changes were lost before they reached a checkpoint.
  void Invalidate() { file_.reset(); }

 private:
  FileSystem& files_;
  const std::string root_;
  std::unique_ptr<File> file_;  // Null if the next checkpoint must be a full one.
  uint64_t full_bytes_ = 0;
  uint64_t bytes_ = 0;
};

uint32_t CheckpointCrc(const ApacheCheckpoint& checkpoint);

}  // namespace orbitmq::store
