// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/archive/archive_format.h"

namespace orbitmq::store {

// Regroups the readable messages of one full segment by queue, one object at a time. It follows the consume
// queues, so it omits what is deleted or hidden, and needs no memory per record.
//
// Threads: one at a time. Blocks on the local disk.
// Invariant: the result is complete only if the segment is still in the log afterwards, and a
// SegmentChecker accepts it.
class SegmentPacker final {
 public:
  using RetentionOf = std::function<Millis(const std::string& topic)>;
  SegmentPacker(const QueueTable& queues, std::shared_ptr<SegmentFile> segment)
      : queues_(queues), segment_(std::move(segment)) {}

  // Finds the segment's messages. `archived` lists the readable queues of the archive.
  Status Plan(const std::vector<ArchivedQueue>& archived, const RetentionOf& retention_of);
  // Whether none of them needs to be retained.
  bool AllExpired(const RetentionOf& retention_of, WallTime now) const;
  // The next object, whose numbers count from 0; empty after the last one. kCorrupt for a corrupt record.
  Result<std::string> NextObject();
  // The message at which NextObject has found corruption.
  const std::optional<std::pair<QueueKey, QueueOffset>>& suspect() const { return suspect_; }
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
  void GroupSources(const RetentionOf& retention_of);
  // Reads the next consecutive records into plain_, and returns their units.
  Result<std::vector<QueueUnit>> ReadRecords(Source& source, BlockRef& block);
  Status AddBlock(Source& source, std::string& object);
  Status CorruptMessage(const ConsumeQueue& queue, QueueOffset at, const QueueUnit& unit,
                        std::string_view why);

  const QueueTable& queues_;
  const std::shared_ptr<SegmentFile> segment_;
  std::vector<Source> sources_;
  size_t next_source_ = 0;
  int64_t object_count_ = 0;
  std::map<QueueKey, ManifestQueue> listed_;
  WallTime newest_{};
  Bytes cached_;  // The start of the segment, as far as it was in the page cache when the object was begun.
  std::string plain_;
  std::optional<std::pair<QueueKey, QueueOffset>> suspect_;
};

}  // namespace orbitmq::store
