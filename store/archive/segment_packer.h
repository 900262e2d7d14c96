// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "store/archive/archive_format.h"

namespace orbitmq::store {

// Regroups the readable messages of one full segment by queue, one object at a time. It follows the consume
// queues, so it omits what is deleted or hidden, and needs no memory per record.
//
// Threads: one at a time. Blocks on the local disk.
// Invariant: the result is complete only if the segment is still in the log afterwards.
class SegmentPacker final {
 public:
  using RetentionOf = std::function<Millis(const std::string& topic)>;
  // Checks the record CRCs at and above `crcs_from`.
  SegmentPacker(const QueueTable& queues, std::shared_ptr<SegmentFile> segment, LogOffset crcs_from)
      : queues_(queues), segment_(std::move(segment)), crcs_from_(crcs_from) {}

  // Finds the segment's messages. `archived` lists the readable queues of the archive.
  Status Plan(const std::vector<ArchivedQueue>& archived, const RetentionOf& retention_of);
  // Whether none of them needs to be retained.
  bool AllExpired(const RetentionOf& retention_of, WallTime now) const;
  // The next object, whose numbers count from 0; empty after the last one. kCorrupt for a corrupt record.
  Result<std::string> NextObject();
  // Call it after the last object.
  Manifest TakeManifest();

 private:
  struct Source {
    std::shared_ptr<ConsumeQueue> queue;
    OffsetRange left;  // The messages that are not packed yet.
    // Sources share an object only if these two are equal.
    Millis retention{};
    std::string_view own_topic{};
  };
  // Empty only if the message has been hidden or deleted.
  Result<std::vector<QueueUnit>> ReadUnits(const ConsumeQueue& queue, QueueOffset from, int64_t count) const;
  Result<QueueOffset> FirstOffsetFrom(const ConsumeQueue& queue, LogOffset position) const;
  void GroupSources(const RetentionOf& retention_of);
  // Reads the next consecutive records into plain_, and returns their units.
  Result<std::vector<QueueUnit>> ReadRecords(Source& source, BlockRef& block);
  Status AddBlock(Source& source, std::string& object);
  Status Corrupt(LogOffset at, std::string_view why) const;

  const QueueTable& queues_;
  const std::shared_ptr<SegmentFile> segment_;
  const LogOffset crcs_from_;
  std::vector<Source> sources_;
  size_t next_source_ = 0;
  int64_t object_count_ = 0;
  std::map<QueueKey, ManifestQueue> listed_;
  WallTime newest_{};
  std::string plain_;
};

}  // namespace orbitmq::store
