// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/queue_check.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/api/store_files.h"
#include "store/api/topic_command.h"
#include "store/lifecycle/checkpoint.h"
#include "store/log/segment_file.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kWindowUnits = 64;
// How many entries to check past the end of each queue, where stale entries from a crash or bug would start.
constexpr int64_t kUnitsPastEnd = 64;
constexpr std::string_view kRebuild = "run mqstore repair to rebuild the queues from the log";

}  // namespace

std::string QueueCheck::Layout::NameOf(int64_t unit) const {
  return StrCat(batched() ? "record " : "queue offset ", unit);
}

Status QueueCheck::Load() {
  if (Status s =
          Load({store::StoreFile::kConsumeQueues, store::kUnitBytes, store_.options().queue_file_units});
      !s.ok())
    return s;
  return Load({store::StoreFile::kBatchConsumeQueues, store::kBatchUnitBytes,
               store_.options().batch_queue_file_units});
}

Status QueueCheck::Load(const Layout& layout) {
  const std::string root = store_.Path(layout.directory);
  if (!store_.files().Exists(root)) return {};
  auto topics = store_.files().List(root);
  if (!topics.ok()) return topics.status();
  const int64_t file_bytes = layout.file_units * layout.unit_bytes;
  for (const DirEntry& topic : *topics) {
    if (!topic.is_directory) continue;
    auto ids = store_.files().List(StrCat(root, "/", topic.name));
    if (!ids.ok()) return ids.status();
    for (const DirEntry& id : *ids) {
      const auto number = ParseInt<QueueId>(id.name);
      if (!id.is_directory || !number) continue;
      const std::string directory = StrCat(root, "/", topic.name, "/", id.name);
      auto files = store_.files().List(directory);
      if (!files.ok()) return files.status();
      Queue& queue = queues_[{topic.name, *number}] = Queue();
      queue.layout = layout;
      if (!layout.batched() && store_.options().is_batch_topic(topic.name)) {
        findings_.Add(
            "queue type mismatches",
            {Severity::kNote, directory, -1, "is an ordinary queue, but its topic has the type BatchCQ",
             "none needed for OrbitMQ; for Apache RocketMQ, run mqstore repair --rebuild"});
      }
      for (const DirEntry& file : *files) {
        const auto begin = store::ParseOffsetFileName(file.name);
        if (file.is_directory || !begin) continue;
        if (*begin % file_bytes != 0 || static_cast<int64_t>(file.size) != file_bytes) {
          findings_.Add("queue file length",
                        {Severity::kCorruption, StrCat(directory, "/", file.name), -1,
                         StrCat("has ", file.size, " bytes; the other queue files have ", file_bytes,
                                ", and file names must be multiples of that size"),
                         std::string(kRebuild)});
          continue;
        }
        queue.files.push_back(*begin / layout.unit_bytes);
      }
    }
  }
  return {};
}

std::string QueueCheck::FileOf(const QueueKey& key, int64_t unit) const {
  const Layout& layout = queues_.at(key).layout;
  const int64_t units = layout.file_units;
  return StrCat(store_.Path(layout.directory), "/", key.topic, "/", key.queue_id, "/",
                store::OffsetFileName(unit / units * units * layout.unit_bytes));
}

std::optional<store::BatchUnit> QueueCheck::UnitAt(const QueueKey& key, Queue& queue, int64_t unit) {
  const Layout& layout = queue.layout;
  const int64_t units = layout.file_units;
  if (unit < 0) return std::nullopt;
  const auto in_window = [&] {
    return unit >= queue.window_begin &&
           (unit - queue.window_begin + 1) * layout.unit_bytes <= static_cast<int64_t>(queue.window.size());
  };
  if (!in_window()) {
    const int64_t file_begin = unit / units * units;
    queue.window.clear();
    if (!std::binary_search(queue.files.begin(), queue.files.end(), file_begin)) return std::nullopt;
    auto file = store_.files().Open(FileOf(key, unit), OpenMode::kReadOnly);
    if (!file.ok()) return std::nullopt;
    queue.window_begin = unit;
    const int64_t count = std::min(kWindowUnits, file_begin + units - unit);
    queue.window.resize(static_cast<size_t>(count * layout.unit_bytes));
    auto got = (*file)->ReadAt(static_cast<uint64_t>((unit - file_begin) * layout.unit_bytes), queue.window);
    queue.window.resize(got.ok() ? *got : 0);
    if (!in_window()) return std::nullopt;
  }
  const char* const bytes = queue.window.data() + (unit - queue.window_begin) * layout.unit_bytes;
  const auto found =
      layout.batched() ? store::DecodeBatchUnit(bytes) : store::BatchUnit{store::DecodeUnit(bytes), {unit}};
  if (found.unit.record_bytes == 0 && found.unit.log_offset.value == 0) return std::nullopt;
  return found;
}

void QueueCheck::AddMismatch(Mismatch& mismatch, int64_t unit, std::string_view what) {
  if (mismatch.count++ > 0) return;
  mismatch.first = unit;
  mismatch.what = what;
}

void QueueCheck::CheckRecord(const MessageView& record) {
  if (!store::IsQueued(record.sys_flag)) return;
  if (const auto command = store::CommittedCommandOf(record);
      command && command->action == store::TopicCommand::Action::kForget) {
    for (const auto& [name, floor] : command->floors) {
      if (topics_without_directory_.erase(name) > 0) ends_.erase({name, 0});
    }
  }
  CheckRecord(record, {std::string(record.topic), record.queue_id}, record.queue_offset.value);
  for (const store::LightQueuePosition& position : store::LightQueuePositionsOf(record))
    CheckRecord(record, {std::string(position.queue), 0}, position.offset.value);
}

void QueueCheck::CheckRecord(const MessageView& record, QueueKey key, int64_t at) {
  if (store_.deleted().Covers(key.topic, record)) return;
  const int64_t end = at + store::MessageCountOf(record);
  const auto it = queues_.find(key);
  if (it == queues_.end()) {
    topics_without_directory_.insert(key.topic);
    ends_[std::move(key)] = {end};
    return;
  }
  Queue& queue = it->second;
  if (at == 0 && queue.next > 0) {
    queue.wrong = queue.missing = {};
    queue.missing_to = 0;
    queue.next_unit = -1;
    recreated_topics_.insert(key.topic);
  } else if (queue.next >= 0 && at != queue.next) {
    findings_.Add("queue offsets of records",
                  {Severity::kCorruption, StrCat(key.topic, " queue ", key.queue_id), -1,
                   StrCat("the record at log offset ", record.log_offset.value, " has queue offset ", at,
                          ", after ", queue.next - 1, ": messages between them are not in the log"),
                   "only another replica, a backup or tiered storage can supply the missing messages"});
  }
  queue.next = end;
  ends_[key] = {end};
  if (!queue.layout.batched()) {
    const std::vector<int64_t> codes = store::PackedTagsCodesOf(record, store::PackedPropertiesOf(record));
    for (queue.next_unit = at; queue.next_unit < end;) {
      const auto index = static_cast<size_t>(queue.next_unit - at);
      Compare(record, key, queue, codes.empty() ? std::nullopt : std::optional(codes[index]));
    }
    return;
  }
  if (queue.next_unit < 0) {
    // The first entries may belong to expired records.
    queue.next_unit = queue.files.empty() ? 0 : queue.files.front();
    while (const auto older = UnitAt(key, queue, queue.next_unit)) {
      if (older->unit.log_offset >= record.log_offset) break;
      ++queue.next_unit;
    }
  }
  Compare(record, key, queue, std::nullopt);
}

// Compares the record with the next entry of the queue.
void QueueCheck::Compare(const MessageView& record, const QueueKey& key, Queue& queue,
                         std::optional<int64_t> packed_tags_code) {
  ++checked_count_;
  const int64_t at = queue.next_unit++;
  queue.first_unit = std::min(queue.first_unit, at);
  const auto entry = UnitAt(key, queue, at);
  if (!entry || store::IsFiller(entry->unit)) {
    AddMismatch(queue.missing, at, "has no entry");
    queue.missing_to = at + 1;
    return;
  }
  if (queue.layout.batched() && (entry->first != record.queue_offset || entry->end().value != queue.next)) {
    return AddMismatch(queue.wrong, at,
                       StrCat("has queue offsets ", entry->first.value, "..", entry->end().value,
                              ", the record has ", record.queue_offset.value, "..", queue.next));
  }
  const store::QueueUnit* const unit = &entry->unit;
  // Entries of the schedule topic contain times that depend on messageDelayLevel, which may have changed.
  const bool same_tags =
      packed_tags_code ? unit->tags_code == *packed_tags_code
                       : key.topic == names::kScheduleTopic || store::IsInnerBatch(record.sys_flag) ||
                             unit->tags_code == store::TagsCodeOf(record, store_.options().delay_levels);
  if (unit->log_offset == record.log_offset && unit->record_bytes == record.total_bytes && same_tags) return;
  AddMismatch(
      queue.wrong, at,
      StrCat("points to log offset ", unit->log_offset.value, " (", unit->record_bytes, " bytes, tags code ",
             unit->tags_code, "), but the message is at ", record.log_offset.value, " (", record.total_bytes,
             " bytes", same_tags ? "" : ", another tag", ")"));
}

void QueueCheck::ReportMismatches(const QueueKey& key, Queue& queue, LogOffset log_end) {
  if (queue.wrong.count > 0) {
    findings_.Add(
        "queue entries",
        {Severity::kCorruption, FileOf(key, queue.wrong.first), queue.layout.ByteOf(queue.wrong.first),
         StrCat("the entry of ", queue.layout.NameOf(queue.wrong.first), " ", queue.wrong.what, "; ",
                queue.wrong.count, " entries of this queue are wrong"),
         std::string(kRebuild)});
  }
  if (queue.missing.count > 0) {
    // Entries that were not written before a crash are missing at the end of the queue.
    const bool at_end =
        queue.missing_to == queue.next_unit && queue.missing.count == queue.missing_to - queue.missing.first;
    const bool recoverable = store_.crashed() && at_end;
    findings_.Add(recoverable ? "entries that recovery rebuilds" : "missing queue entries",
                  {recoverable ? Severity::kNote : Severity::kCorruption, FileOf(key, queue.missing.first),
                   queue.layout.ByteOf(queue.missing.first),
                   StrCat(queue.layout.NameOf(queue.missing.first), " has no entry; ", queue.missing.count,
                          " messages are missing from this queue"),
                   recoverable ? "none needed, the next startup rebuilds them" : std::string(kRebuild)});
  }
  ReportStaleEntries(key, queue, log_end);
}

void QueueCheck::ReportStaleEntries(const QueueKey& key, Queue& queue, LogOffset log_end) {
  int64_t end = queue.next_unit;
  if (end < 0) {
    // The log has no records of this queue, so its entries must all point below the start of the log.
    if (queue.files.empty()) return;
    end = queue.files.back();
  }
  for (int64_t at = end; at < end + kUnitsPastEnd; ++at) {
    const auto entry = UnitAt(key, queue, at);
    if (!entry) {
      if (queue.next < 0) return;
      continue;
    }
    const store::QueueUnit* const unit = &entry->unit;
    if (store::IsFiller(*unit) || unit->record_bytes == store::kRemovedRecordBytes) continue;
    if (queue.next < 0 && unit->log_offset < store_.log_begin()) continue;
    // The broker deletes the files of a deleted parent's lite queues in the background.
    if (IsLiteQueue(key.topic) && unit->log_offset < store_.deleted().TombstoneOffset(key.topic)) continue;
    const bool recoverable = store_.crashed() && unit->log_offset >= log_end;
    findings_.Add(
        recoverable ? "entries that recovery clears" : "entries beyond the end",
        {recoverable ? Severity::kNote : Severity::kCorruption, FileOf(key, at), queue.layout.ByteOf(at),
         StrCat("the entry of ", queue.layout.NameOf(at), " points to log offset ", unit->log_offset.value,
                ", where the log has no such message"),
         recoverable ? "none needed, the next startup clears it" : std::string(kRebuild)});
    return;
  }
}

LogOffset QueueCheck::EndOfRecordsIn(LogOffset begin, LogOffset end) {
  LogOffset last = begin;
  for (auto& [key, queue] : queues_) {
    if (queue.files.empty()) continue;
    for (int64_t at = std::max({queue.searched, queue.next_unit, queue.files.front()});; ++at) {
      const auto entry = UnitAt(key, queue, at);
      if (!entry || entry->unit.log_offset >= end) break;
      if (entry->unit.log_offset < begin) {
        queue.searched = at + 1;
      } else if (store::HasPosition(entry->unit)) {
        last = std::max(last, store::RecordEndOf(entry->unit));
      }
    }
  }
  return last;
}

bool QueueCheck::LostNewestRecord(const QueueKey& key) {
  const auto it = queues_.find(key);
  if (it == queues_.end()) return false;
  Queue& queue = it->second;
  for (const int64_t file : queue.files) {
    for (int64_t at = std::max(file, queue.next_unit); at < file + queue.layout.file_units; ++at) {
      const auto entry = UnitAt(key, queue, at);
      if (entry && !store::IsFiller(entry->unit) && entry->unit.log_offset >= store_.log_begin()) return true;
    }
  }
  return false;
}

std::vector<store::StoreOptions::RemovedQueueEnd> QueueCheck::RemovedEnds(
    const std::vector<LogWalk::Corruption>& corruption) {
  const auto is_removed = [&](const store::QueueUnit& unit) {
    if (!store::HasPosition(unit) || unit.log_offset < store_.log_begin()) return false;
    return unit.record_bytes == store::kRemovedRecordBytes ||
           std::ranges::any_of(corruption, [&](const auto& range) {
             return range.records_follow && range.begin <= unit.log_offset && unit.log_offset < range.end;
           });
  };
  std::vector<store::StoreOptions::RemovedQueueEnd> ends;
  for (auto& [key, queue] : queues_) {
    if (queue.files.empty()) continue;
    std::optional<store::BatchUnit> last;
    for (int64_t at = queue.next_unit >= 0 ? queue.next_unit : queue.files.back();
         const auto entry = UnitAt(key, queue, at); ++at) {
      if (is_removed(entry->unit)) last = entry;
    }
    if (last && last->unit.log_offset >= store_.deleted().TombstoneOffset(key.topic))
      ends.push_back({key, last->end(), last->unit.log_offset});
  }
  return ends;
}

// A lite queue has no siblings, so only the checkpoint tells a lost one from one that was forgotten.
std::set<std::string> QueueCheck::LostLiteQueues(const std::vector<store::QueueBounds>& checkpointed) const {
  std::set<std::string> lost;
  for (const store::QueueBounds& bounds : checkpointed) {
    const std::string& name = bounds.queue.topic;
    if (bounds.min < bounds.max && IsLiteQueue(name) && topics_without_directory_.contains(name))
      lost.insert(name);
  }
  return lost;
}

// The broker does not trim a corrupt entry, so readers wait at it even after its record has been deleted.
void QueueCheck::CheckOldestEntry(const store::QueueBounds& bounds) {
  const auto it = queues_.find(bounds.queue);
  if (it == queues_.end() || store_.crashed()) return;
  Queue& queue = it->second;
  const int64_t at = bounds.min.value;
  if (queue.next < 0 || at >= queue.first_unit || queue.files.empty() || at < queue.files.front()) return;
  const store::QueueUnit previous = UnitAt(bounds.queue, queue, at - 1).value_or(store::BatchUnit{}).unit;
  const store::QueueUnit unit = UnitAt(bounds.queue, queue, at).value_or(store::BatchUnit{}).unit;
  if (store::IsFiller(unit) || unit.record_bytes == store::kRemovedRecordBytes) return;
  if (!store::HasPosition(unit) || unit.log_offset < previous.log_offset ||
      unit.log_offset >= store_.log_begin())
    AddMismatch(queue.wrong, at, "matches no message in the log");
}

void QueueCheck::Finish(LogOffset log_end) {
  std::set<std::string> lost;
  const auto exact = store::LoadExactCheckpoint(store_.files(), NullLogger(), store_.options().root);
  if (exact.ok() && exact->dispatched == log_end) {
    lost = LostLiteQueues(exact->queues);
    for (const store::QueueBounds& bounds : exact->queues) CheckOldestEntry(bounds);
  }
  for (auto& [key, queue] : queues_) ReportMismatches(key, queue, log_end);
  for (const std::string& topic : topics_without_directory_) {
    const bool any = IsLightQueue(topic)
                         ? lost.contains(topic)
                         : !recreated_topics_.contains(topic) &&
                               std::any_of(queues_.begin(), queues_.end(), [&topic](const auto& entry) {
                                 return entry.first.topic == topic;
                               });
    findings_.Add(
        "topics without queues",
        {any && !store_.crashed() ? Severity::kCorruption : Severity::kNote,
         StrCat(store_.Path(store::StoreFile::kConsumeQueues), "/", topic), -1,
         "the log contains messages of this topic that have no queue",
         any ? std::string(kRebuild)
             : "none needed if the topic was deleted; otherwise run mqstore repair --rebuild to restore it"});
  }
}

}  // namespace orbitmq::tools
