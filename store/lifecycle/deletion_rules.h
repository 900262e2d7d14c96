// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

namespace orbitmq::store {

// What Retention knows about the oldest segment.
struct SegmentFacts {
  bool expired = false;        // It is older than the retention time, and such segments may be deleted now.
  bool over_size = false;      // It is outside the newest retention_bytes of the log.
  bool held_by_topic = false;  // A topic with its own retention time needs it, or may need it.
  bool unread = false;         // It may have dead letters or unread messages; see UnreadHold.
  bool awaits_upload = false;
  bool archived = false;
  bool replaced = false;  // It is archived, and no light queue needs it.
};

struct DiskFacts {
  bool nearly_full = false;     // Above disk_ratio_force or disk_ratio_reject.
  bool may_force = false;       // delete_unexpired.
  bool must_force = false;      // That option is on, and the disk is above disk_ratio_force.
  bool short_of_space = false;  // Unread messages must go; see DiskState.
};

// Why a segment is deleted. Only kForced costs messages that the retention rules would keep.
enum class DeletionVerdict : uint8_t { kKeep, kOverSize, kArchived, kExpired, kUnread, kForced };

constexpr DeletionVerdict JudgeSegment(const SegmentFacts& segment, const DiskFacts& disk) {
  using enum DeletionVerdict;
  if (segment.over_size && !segment.awaits_upload) return kOverSize;
  // Any tenant can make an archived topic hold the log, by sending to one of its light queues.
  const bool overrides_topics = disk.nearly_full && (disk.may_force || segment.archived);
  if (segment.held_by_topic && !overrides_topics) return kKeep;
  if (segment.replaced && disk.nearly_full) return kArchived;
  if (segment.expired && !segment.awaits_upload) {
    if (!segment.unread) return kExpired;
    if (disk.short_of_space) return kUnread;
  }
  return disk.must_force ? kForced : kKeep;
}

}  // namespace orbitmq::store
