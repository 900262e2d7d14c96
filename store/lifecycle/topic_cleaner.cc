// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/topic_cleaner.h"

#include <algorithm>

#include "common/base/strings.h"

namespace orbitmq::store {

DeletedTopics::Deletion TopicCleaner::TombstoneAt(LogOffset end) const {
  return {.below = end, .not_after = std::max(deps_.env.clock().Wall(), deps_.dispatcher.last().store_time)};
}

void TopicCleaner::Publish() {
  Tombstones copy = tombstones_;
  const MutexLock lock(mutex_);
  std::swap(published_, copy);
}

// The tombstone is written first: once it is on disk, no crash can bring the topic back, whatever remains of
// its queues. A topic without queues also gets a tombstone, because it may still have pending delayed
// messages.
Status TopicCleaner::Delete(const std::string& topic, LogOffset end) {
  if (tombstones_.deleted.TombstoneOffset(topic) > end) return {};
  // Light queues are deleted in large numbers, so they rely on the tombstone until the next checkpoint.
  const bool needs_checkpoint = !IsLightQueue(topic) && deps_.queues.Has(topic);
  const DeletedTopics::Deletion tombstone = TombstoneAt(end);
  if (Status s = tombstones_.deleted.Add(deps_.env.files(), deps_.options.root, topic, tombstone,
                                         deps_.commit_log.min());
      !s.ok()) {
    return s.Annotate(StrCat("record the deletion of topic ", topic));
  }
  if (tombstones_.deleted.has_journal()) {
    const MutexLock lock(mutex_);
    published_.deleted.AddInMemory(topic, tombstone);
  } else {
    Publish();
  }
  if (needs_checkpoint) deps_.checkpointer.NotifyQueuesRemoved();
  // Needed even if the topic has no queues, because an earlier attempt may have left files.
  if (Status s = deps_.queues.Remove(topic, end); !s.ok()) {
    return s.Annotate(StrCat("remove the queues of the deleted topic ", topic));
  }
  if (needs_checkpoint) deps_.checkpointer.Write([](const Result<Done>&) {});
  return {};
}

// The tombstone is written first here too. Without it, rebuilding the queues from the log would make the
// messages visible again.
Status TopicCleaner::Purge(const std::string& topic, LogOffset end) {
  if (tombstones_.purged.TombstoneOffset(topic) >= end) return {};
  if (Status s = tombstones_.purged.Add(deps_.env.files(), deps_.options.root, topic, TombstoneAt(end),
                                        deps_.commit_log.min());
      !s.ok()) {
    return s.Annotate(StrCat("record the purge of topic ", topic));
  }
  Publish();
  deps_.queues.Purge(topic, end);
  deps_.checkpointer.Write([](const Result<Done>&) {});
  return {};
}

Status TopicCleaner::Execute(const TopicCommand& command, LogOffset at) {
  if (command.action == TopicCommand::Action::kExpire) {
    // This is too frequent for a synced tombstone. The next checkpoint saves the new minimum offsets, and
    // until then recovery executes the record again.
    for (const auto& [topic, floor] : command.floors) deps_.hide(topic, floor);
    return {};
  }
  if (command.action == TopicCommand::Action::kForget) {
    for (const auto& [name, floor] : command.floors) deps_.queues.Forget(name, floor);
    // Once a checkpoint has passed this record, nothing would remove files that a power loss brings back.
    deps_.dispatcher.AddUnsyncedFiles({.files = {}, .directories = {deps_.queues.root()}});
    return {};
  }
  if (command.action == TopicCommand::Action::kPurge) return Purge(command.topic, at);
  return Delete(command.topic, at);
}

Status TopicCleaner::Clip(LogOffset end) {
  FileSystem& files = deps_.env.files();
  const LogOffset min = deps_.commit_log.min();
  Status status = tombstones_.deleted.Clip(files, deps_.options.root, min, end);
  if (status.ok()) status = tombstones_.purged.Clip(files, deps_.options.root, min, end);
  Publish();
  return status;
}

LogOffset TopicCleaner::EmptiedAt(std::string_view topic) const {
  const MutexLock lock(mutex_);
  return std::max(published_.deleted.TombstoneOffset(topic), published_.purged.TombstoneOffset(topic));
}

TombstoneOffsets TopicCleaner::ListTombstones() const {
  const MutexLock lock(mutex_);
  return {published_.deleted.Offsets(), published_.purged.Offsets()};
}

}  // namespace orbitmq::store
