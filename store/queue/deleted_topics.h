// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "common/env/log.h"
#include "common/message/message_codec.h"
#include "store/api/store_files.h"

namespace orbitmq::store {

// Tombstones for deleted topics, each with the log offset of the deletion. A topic's records below that
// offset stay out of all queues, even if the queues are rebuilt from the log after a crash. A tombstone is on
// disk before any of the topic's queue files is removed, so that recovery can complete an interrupted
// deletion. It is kept while the log has records below it. It also covers the topic's lite queues.
//
// A second instance, with its own file, tracks purged topics. Their records keep their queue offsets, but the
// queues' minimum offsets are moved past them.
//
// Format: <root>/orbitmq/deleted_topics and purged_topics (docs/internals/store-format/checkpoints.md),
// replaced atomically. Light queues are numerous, so their deletions are appended to a journal until that
// outgrows the file. Threads: recovery, then the dispatch executor. Invariants: only the newest tombstone of
// each topic is kept.
class DeletedTopics final {
 public:
  struct Deletion {
    LogOffset below;  // Exclusive: the end of the log when the topic was deleted.
    // No record of the deleted topic has a later store time. If another process truncates the log below
    // `below` and continues writing, its new records do not count as deleted.
    WallTime not_after;
    friend bool operator==(const Deletion&, const Deletion&) = default;
  };

  DeletedTopics() = default;
  explicit DeletedTopics(StoreFile file) : file_(file) {}

  // A missing file counts as empty. A corrupt file also counts as empty and is logged, because deleted topics
  // may then reappear. Errors: kNotSupported for a newer version, kIoError.
  static Result<DeletedTopics> Load(FileSystem& files, Logger& log, const std::string& root,
                                    StoreFile file = StoreFile::kDeletedTopics);

  // Whether the record's topic was deleted after the record was stored.
  bool Covers(const MessageView& record) const { return Covers(record.topic, record); }
  // The same check for a topic that the record is about to be copied to.
  bool Covers(std::string_view topic, const MessageView& record) const;
  // The topics that have a tombstone.
  std::vector<std::string> Topics() const;
  // One of the lists in TombstoneOffsets.
  std::map<std::string, int64_t> Offsets() const;
  // The log offset at which the topic was deleted; 0 if it was not.
  LogOffset TombstoneOffset(std::string_view topic) const;
  bool empty() const { return topics_.empty(); }

  // Adds a tombstone durably. Whenever it replaces the file, it drops those that no longer cover any record.
  // After an error the tombstones are unchanged, but the disk may have either version.
  Status Add(FileSystem& files, const std::string& root, const std::string& topic, const Deletion& deletion,
             LogOffset log_min);
  void AddInMemory(const std::string& topic, const Deletion& deletion);
  bool has_journal() const { return journal_bytes_ > 0; }
  // Call after the log was truncated to [min, end) and before it grows again. Lowers tombstones above `end`
  // to `end`, because records written there from now on are new. Replaces the file if anything changed.
  Status Clip(FileSystem& files, const std::string& root, LogOffset min, LogOffset end);

  std::string Encode() const;
  static Result<DeletedTopics> Decode(std::string_view bytes);  // kCorrupt, kNotSupported.
  friend bool operator==(const DeletedTopics& a, const DeletedTopics& b) { return a.topics_ == b.topics_; }

 private:
  // Replaces the file and removes the journal.
  Status Save(FileSystem& files, const std::string& root);
  Status LoadJournal(FileSystem& files, const std::string& root);
  Status AppendToJournal(FileSystem& files, const std::string& root, const DeletedTopics& added);
  void UpdateHighestOffset();

  StoreFile file_ = StoreFile::kDeletedTopics;  // kDeletedTopics or kPurgedTopics.
  std::map<std::string, Deletion, std::less<>> topics_;
  LogOffset highest_offset_;  // The highest `below`. Records at or above it need no lookup.
  std::string file_crc_;      // Ties the journal to one version of the file.
  uint64_t journal_bytes_ = 0;
  uint64_t journal_bytes_max_ = 0;  // 0 at startup and after an error, when the journal may be torn or stale.
};

}  // namespace orbitmq::store
