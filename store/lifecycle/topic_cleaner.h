// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "store/api/store_files.h"
#include "store/api/topic_command.h"
#include "store/lifecycle/checkpointer.h"
#include "store/queue/deleted_topics.h"

namespace orbitmq::store {

// Deletes and purges topics. Their records stay in the log until they expire, but tombstones on disk
// (deleted_topics.h) keep them out of the queues, even when queues are rebuilt from the log.
//
// Threads: the dispatch executor, once everything below the given log offset is dispatched; DeletedSince and
// ListTombstones from any thread.
class TopicCleaner final {
 public:
  struct Dependencies {
    Env& env;
    const StoreOptions& options;
    CommitLog& commit_log;
    QueueTable& queues;
    Dispatcher& dispatcher;
    Checkpointer& checkpointer;
    std::function<void(const std::string& topic, LogOffset floor)> hide;  // TopicExpiry::Hide.
  };
  explicit TopicCleaner(Dependencies deps) : deps_(std::move(deps)) {}

  struct Tombstones {
    DeletedTopics deleted;
    DeletedTopics purged{StoreFile::kPurgedTopics};
  };
  // Recovery fills these before the executors run. Call Publish afterwards.
  Tombstones& tombstones() { return tombstones_; }
  void Publish();

  // Permanently removes the topic's queues that end at or below `end`. On a leader, that is all of them.
  Status Delete(const std::string& topic, LogOffset end);
  // Hides the topic's messages below `end`.
  Status Purge(const std::string& topic, LogOffset end);
  // Executes the command whose record is at `at`. Idempotent.
  Status Execute(const TopicCommand& command, LogOffset at);
  // Call after the log was truncated at `end`.
  Status Clip(LogOffset end);

  // See MessageStore::DeletedSince and ListTombstones.
  bool DeletedSince(std::string_view topic, const MessageView& record) const {
    const MutexLock lock(mutex_);
    return published_.deleted.Covers(topic, record);
  }
  bool PurgedSince(std::string_view topic, const MessageView& record) const {  // Threads: any.
    const MutexLock lock(mutex_);
    return published_.purged.Covers(topic, record);
  }
  TombstoneOffsets ListTombstones() const;
  DeletedTopics CopyOfDeleted() const {  // Threads: any.
    const MutexLock lock(mutex_);
    return published_.deleted;
  }
  // The log offset of the topic's newest tombstone of either kind; 0 if it has none. Threads: any.
  LogOffset EmptiedAt(std::string_view topic) const;

 private:
  DeletedTopics::Deletion TombstoneAt(LogOffset end) const;

  Dependencies deps_;
  Tombstones tombstones_;
  mutable Mutex mutex_;
  Tombstones published_ ORBITMQ_GUARDED_BY(mutex_);  // A copy of tombstones_ for other threads.
};

}  // namespace orbitmq::store
