// SPDX-License-Identifier: Apache-2.0
#include "test/sim/tiered/archive_checker.h"

#include <algorithm>
#include <utility>

namespace orbitmq::sim {

ArchiveChecker::Entry& ArchiveChecker::NewMessage(Topic& topic) {
  // Store times are rounded down to milliseconds.
  return entries_.emplace_back(
      Entry{static_cast<uint32_t>(entries_.size()), &topic, WallClock() - Millis(1)});
}

void ArchiveChecker::OnStored(Entry& entry, int32_t queue_id, QueueOffset offset, LogOffset log_offset) {
  const auto [known, added] = entry.topic->queues.at(queue_id).try_emplace(offset.value, &entry);
  if (known->second != &entry || entry.log_offset != (added ? -1 : log_offset.value)) {
    cluster_.Report("content", StrCat("message ", entry.number, " has moved to offset ", offset.value, " of ",
                                      entry.topic->name, "/", queue_id, " in ", group_.name));
  }
  entry.log_offset = log_offset.value;
}

void ArchiveChecker::OnEmptied(Topic& topic) {
  for (auto& queue : topic.queues) {
    for (const auto& [offset, entry] : std::exchange(queue, {})) entry->removed = true;
  }
}

bool ArchiveChecker::IsRequired(const Entry& entry) const {
  return !entry.removed && !HasExpired(entry) && !excused_segments_.contains(entry.segment());
}

std::vector<std::pair<ArchiveChecker::Entry*, MessageView>> ArchiveChecker::Decode(std::string_view records,
                                                                                   std::string_view tag) {
  std::vector<std::pair<Entry*, MessageView>> messages;
  while (!records.empty()) {
    const auto record = DecodeMessage(records, BodyCheck::kVerifyCrc);
    const auto number = record.ok() ? ReadBody(cluster_.world().history.seed, record->body) : std::nullopt;
    if (!number || *number >= entries_.size()) {
      cluster_.Report("content", StrCat(group_.name, " returned a corrupt message"));
      break;
    }
    Entry& entry = entries_[*number];
    if (entry.removed) {
      cluster_.Report("removed", StrCat(group_.name, " returned message ", *number, " at log offset ",
                                        entry.log_offset, " after its topic was deleted or purged"));
    }
    if (!tag.empty() && entry.tag() != tag)
      cluster_.Report("content", StrCat("message ", *number, " does not match the filter"));
    messages.emplace_back(&entry, *record);
    records.remove_prefix(static_cast<size_t>(record->total_bytes));
  }
  return messages;
}

std::vector<ArchiveChecker::Entry*> ArchiveChecker::CheckPull(const Pull& pull, std::string_view records,
                                                              int64_t next) {
  const auto describe = [&] {
    return StrCat("a pull of ", pull.topic->name, "/", pull.queue_id, " at ", pull.broker->name(), " from ",
                  pull.from, " to ", next);
  };
  std::vector<Entry*> received;
  int64_t previous = pull.from - 1;
  for (const auto& [entry, record] : Decode(records, pull.tag)) {
    const int64_t offset = record.queue_offset.value;
    if (entry->topic != pull.topic || offset <= std::exchange(previous, offset) || offset >= next)
      cluster_.Report("content", StrCat(describe(), " returned offset ", offset, " of ", entry->topic->name));
    OnStored(*entry, pull.queue_id, record.queue_offset, record.log_offset);
    entry->store_ms = ToEpochMillis(record.store_time);
    received.push_back(entry);
  }
  const auto& queue = pull.topic->queues[pull.queue_id];
  for (auto it = queue.lower_bound(pull.from); it != queue.end() && it->first < next; ++it) {
    const auto [offset, entry] = *it;
    const bool matches = pull.tag.empty() || entry->tag() == pull.tag;
    if (!matches || !IsRequired(*entry) || std::ranges::count(received, entry) > 0) continue;
    cluster_.Report("skip",
                    StrCat(describe(), " skipped offset ", offset, " at log offset ", entry->log_offset));
  }
  return received;
}

void ArchiveChecker::CheckSeek(const Topic& topic, const proto::SearchOffsetRequestHeader& seek,
                               int64_t result) {
  const bool upper = seek.boundary_type == proto::BoundaryType::kUpper;
  for (const auto& [offset, entry] : topic.queues[seek.queue_id]) {
    if (!entry->store_ms || !IsRequired(*entry)) continue;
    if (upper ? (*entry->store_ms <= seek.timestamp) == (offset <= result)
              : (*entry->store_ms < seek.timestamp) == (offset < result)) {
      continue;
    }
    cluster_.Report("seek", StrCat("the ", upper ? "upper" : "lower", " boundary of ", seek.timestamp, " in ",
                                   topic.name, "/", seek.queue_id, " of ", group_.name, " is ", result,
                                   ", but offset ", offset, " was stored at ", *entry->store_ms));
  }
}

}  // namespace orbitmq::sim
