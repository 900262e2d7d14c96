// SPDX-License-Identifier: Apache-2.0
#include "store/archive/segment_packer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/message/compression.h"
#include "store/api/inner_batch.h"
#include "store/archive/catalog_log.h"
#include "store/queue/light_queues.h"

namespace orbitmq::store {
namespace {

// An object can be deleted only as a whole, but each one costs a request. So only the topics with the most
// messages get their own.
constexpr size_t kTopicsWithOwnObjectsMax = 32;
constexpr int64_t kUnitsPerPackRead = 256;
constexpr int64_t kResidencyCheckBytes = 4 << 20;

// A mapping saves a system call per record. It is used only for pages in the page cache, because it would
// turn a disk error into a signal.
Bytes PinCachedPrefix(SegmentFile& segment) {
  LogOffset end = segment.begin();
  while (end < segment.end()) {
    const int64_t count = std::min(kResidencyCheckBytes, segment.end() - end);
    if (!segment.Resident(end, static_cast<size_t>(count))) break;
    end += count;
  }
  auto pinned = segment.Pin(segment.begin(), static_cast<size_t>(end - segment.begin()));
  return pinned.ok() ? *std::move(pinned) : Bytes();
}

}  // namespace

Status SegmentPacker::CorruptMessage(const ConsumeQueue& queue, QueueOffset at, const QueueUnit& unit,
                                     std::string_view why) {
  suspect_.emplace(queue.key(), at);
  return {StatusCode::kCorrupt, StrCat("offset ", at.value, " of queue ", queue.id(), " of ", queue.topic(),
                                       " points to log offset ", unit.log_offset.value, ", but ", why,
                                       "; switch to another master, or run mqstore repair")};
}

Status SegmentPacker::Plan(const std::vector<ArchivedQueue>& archived, const RetentionOf& retention_of) {
  for (const ArchivedQueue& queue : archived)
    listed_[queue.key] = {queue.key, queue.id, queue.end, queue.newest, queue.bytes};
  for (auto& queue : queues_.All()) {
    if (!IsArchivedTopic(queue->topic()) || queue->bounds().end_log_offset <= segment_->begin()) continue;
    const auto first = queue->FirstOffsetFrom(queue->range(), segment_->begin());
    const auto end = first.ok() ? queue->FirstOffsetFrom(queue->range(), segment_->end()) : first;
    if (!end.ok()) return end.status();
    if (*first < *end) sources_.push_back({std::move(queue), {*first, *end}});
  }
  GroupSources(retention_of);
  return {};
}

void SegmentPacker::GroupSources(const RetentionOf& retention_of) {
  std::map<std::string_view, int64_t> messages;
  for (const Source& source : sources_) messages[source.queue->topic()] += source.left.max - source.left.min;
  std::vector<std::pair<int64_t, std::string_view>> ranking;
  for (const auto& [topic, count] : messages) ranking.emplace_back(-count, topic);
  std::ranges::sort(ranking);
  for (size_t i = kTopicsWithOwnObjectsMax; i < ranking.size(); ++i) messages.erase(ranking[i].second);
  for (Source& source : sources_) {
    const std::string& topic = source.queue->topic();
    source.retention = retention_of(topic);
    if (messages.contains(topic)) source.own_topic = topic;
  }
  std::ranges::sort(sources_, {}, [](const Source& source) {
    return std::tuple(source.retention, source.own_topic, std::string_view(source.queue->topic()),
                      source.queue->id());
  });
}

bool SegmentPacker::AllExpired(const RetentionOf& retention_of, WallTime now) const {
  const auto expired = [&](const ConsumeQueue& queue, QueueOffset at) {
    const auto units = queue.Read(at, 1);
    char bytes[kRecordHeadBytes];
    if (units.empty() || !segment_->Contains(units[0].log_offset) ||
        segment_->end() - units[0].log_offset < std::ssize(bytes) ||
        !segment_->Read(units[0].log_offset, bytes).ok()) {
      return false;
    }
    const auto head = ReadRecordHead({bytes, sizeof(bytes)});
    return head && head->store_time < now - retention_of(queue.topic());
  };
  // After a setback of the clock, the first message can be the newer one.
  return std::ranges::all_of(sources_, [&](const Source& source) {
    return expired(*source.queue, source.left.max - 1) && expired(*source.queue, source.left.min);
  });
}

Result<std::vector<QueueUnit>> SegmentPacker::ReadRecords(Source& source, BlockRef& block) {
  std::vector<QueueUnit> records;
  QueueOffset& next = source.left.min;
  block.first = next = std::max(next, source.queue->range().min);
  for (bool full = false; !full && next < source.left.max;) {
    const int64_t count = std::min(kUnitsPerPackRead, source.left.max - next);
    const auto units = source.queue->ReadUnlessHidden(next, static_cast<size_t>(count));
    if (!units.ok()) return units;
    if (units->empty()) {
      if (next >= source.queue->range().min) next = source.left.max;
      return units;  // The earlier messages are gone too.
    }
    for (const QueueUnit& unit : *units) {
      if (IsFiller(unit) && records.empty()) {
        block.first += 1;
      } else if (records.empty() || IsFiller(unit) || unit.log_offset != records.back().log_offset) {
        full = !records.empty() && block.plain_bytes + unit.record_bytes > kArchiveBlockBytes;
        if (full) break;
        if (unit.record_bytes <= 0 || !segment_->Contains(unit.log_offset) ||
            unit.record_bytes > segment_->end() - unit.log_offset) {
          return CorruptMessage(*source.queue, next, unit, "that consume queue entry is corrupt");
        }
        block.plain_bytes += unit.record_bytes;
        records.push_back(unit);
      }
      next += 1;
    }
  }
  plain_.resize(static_cast<size_t>(block.plain_bytes));
  std::span<char> space(plain_);
  for (size_t i = 0; i < records.size();) {
    const LogOffset begin = records[i].log_offset;
    LogOffset end = begin;
    for (; i < records.size() && records[i].log_offset == end; ++i) end += records[i].record_bytes;
    const auto count = static_cast<size_t>(end - begin);
    if (end - segment_->begin() <= std::ssize(cached_)) {
      cached_.view().copy(space.data(), count, static_cast<size_t>(begin - segment_->begin()));
    } else if (Status s = segment_->Read(begin, space.first(count)); !s.ok()) {
      return s;
    }
    space = space.subspan(count);
  }
  return records;
}

// The other replicas delete their copies of whatever this accepts, so it checks every record.
Status SegmentPacker::AddBlock(Source& source, std::string& object) {
  BlockRef block{.object = object_count_, .position = std::ssize(object), .oldest = WallTime::max()};
  const auto units = ReadRecords(source, block);
  if (!units.ok() || units->empty()) return units.status();
  const QueueKey key = source.queue->key();
  bool in_light_queues = false;
  std::string_view rest = plain_;
  block.end = block.first;
  for (const QueueUnit& unit : *units) {
    const auto view = DecodeMessage(rest, BodyCheck::kVerifyCrc);
    if (!view.ok())
      return CorruptMessage(*source.queue, block.end, unit,
                            StrCat("no intact record is there (", view.status().text(), ")"));
    if (view->total_bytes != unit.record_bytes || view->log_offset != unit.log_offset ||
        view->topic != key.topic || view->queue_id != key.queue_id || view->queue_offset != block.end) {
      return CorruptMessage(*source.queue, block.end, unit, "the record there does not match");
    }
    block.end += MessageCountOf(*view);
    block.oldest = std::min(block.oldest, view->store_time);
    block.newest = std::max(block.newest, view->store_time);
    in_light_queues = in_light_queues || !LightQueuePositionsOf(*view).empty();
    rest.remove_prefix(static_cast<size_t>(unit.record_bytes));
  }
  const auto packed = Compress(plain_, Compression::kZstd, 1);
  if (!packed.ok()) return packed.status();
  object += *packed;
  block.bytes = std::ssize(*packed);
  block.crc = Crc32(*packed);
  block.first_record = units->front().log_offset;
  block.last_record = units->back().log_offset;

  const auto [entry, added] = listed_.try_emplace(key);
  ManifestQueue& queue = entry->second;
  if (added) queue = {key, block.first_record.value};
  if (block.first < queue.end) {
    return {StatusCode::kCorrupt,
            StrCat("queue ", key.queue_id, " of ", key.topic, " has reused offset ", block.first.value,
                   ", which is already archived; consume the topic, and then purge it")};
  }
  queue.end = block.end;
  queue.newest = std::max(queue.newest, block.newest);
  queue.bytes += block.bytes;
  queue.in_light_queues |= in_light_queues;
  queue.blocks.push_back(block);
  newest_ = std::max(newest_, block.newest);
  return {};
}

Result<std::string> SegmentPacker::NextObject() {
  // Reading by queue is random access, which is slow unless the segment is in the page cache.
  if (object_count_ == 0) segment_->Advise(segment_->begin(), segment_->end(), Access::kWillNeed);
  cached_ = PinCachedPrefix(*segment_);
  std::string object;
  const Source* previous = nullptr;
  while (next_source_ < sources_.size() && std::ssize(object) < kArchiveObjectBytes) {
    Source& source = sources_[next_source_];
    if (!object.empty() &&
        (source.retention != previous->retention || source.own_topic != previous->own_topic))
      break;
    previous = &source;
    if (Status s = AddBlock(source, object); !s.ok()) return s;
    if (source.left.min >= source.left.max) ++next_source_;
  }
  ++object_count_;
  if (object.empty()) segment_->Unmap();
  return object;
}

Manifest SegmentPacker::TakeManifest() {
  Manifest manifest{segment_->begin(), newest_};
  for (auto& [key, queue] : listed_) manifest.queues.push_back(std::move(queue));
  return manifest;
}

}  // namespace orbitmq::store
