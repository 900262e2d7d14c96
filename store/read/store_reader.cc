// SPDX-License-Identifier: Apache-2.0
#include "store/read/store_reader.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/java_hash.h"
#include "common/base/strings.h"
#include "common/filter/limits.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/api/limits.h"
#include "store/api/packed_batch.h"
#include "store/api/record_integrity.h"
#include "store/log/log_search.h"
#include "store/queue/light_queues.h"
#include "store/queue/unit_checker.h"
#include "store/read/log_view.h"

namespace orbitmq::store {
namespace {

// Apache's maxFilterMessageSize: how many units one read examines when a filter drops most of them.
constexpr size_t kUnitsExaminedMax = 16000 / kUnitBytes;
constexpr auto kHeadBytes = static_cast<int64_t>(kRecordHeadBytes);
// For a record of unknown size. Small records then need only one read.
constexpr int64_t kFirstReadBytes = 512;
constexpr size_t kQueryRecordsMax = 64;  // maxMsgsNumBatch
// Limits the bytes that one query reads for non-matching records: a client could store many records whose
// keys collide with a key that others query.
constexpr size_t kQueryUnmatchedBytesMax = size_t{128} << 20;
constexpr size_t kLookupCostBytes = 4096;
// Records within this distance of the log's end are assumed to be in memory without checking.
constexpr int64_t kAssumeCachedBytes = int64_t{16} << 20;
// Records this close together share one page cache check.
constexpr int64_t kNeighbourBytes = int64_t{64} << 10;

Status QueryLimitError(std::string_view limit) {
  return {StatusCode::kResourceExhausted, StrCat("the search stopped after ", limit)};
}

// With enableConsumeQueueExt, Apache's broker replaces the tags code with an address in another file, whose
// value is below the range of hashes. The tag is then only in the record, so the message is delivered and the
// consumer filters it.
bool IsExtAddress(int64_t tags_code) { return tags_code < std::numeric_limits<int32_t>::min(); }

// How many of `units` cover no more of the log than `scattered` records can, and at least that number.
int32_t NearbyCount(std::span<const QueueUnit> units, int32_t scattered) {
  int64_t bytes_left = (scattered - 1) * kNeighbourBytes;
  size_t count = 1;
  for (; count < units.size(); ++count) {
    bytes_left -=
        std::clamp<int64_t>(units[count].log_offset - units[count - 1].log_offset, 0, kNeighbourBytes);
    if (bytes_left < 0) break;
  }
  return std::max(scattered, static_cast<int32_t>(count));
}

// Applies ReadLimits::nearby_messages_max. The raised limits hold only for the units that remain in `units`.
ReadLimits RaiseForNearbyRecords(ReadLimits limits, std::span<const QueueUnit>& units) {
  if (limits.nearby_messages_max <= limits.messages_max) return limits;
  const auto candidates =
      units.first(std::min(units.size(), static_cast<size_t>(limits.nearby_messages_max)));
  const int32_t count = NearbyCount(candidates, limits.messages_max);
  if (count > limits.messages_max) units = units.first(static_cast<size_t>(count));
  limits.messages_max = count;
  limits.messages_max_cold = NearbyCount(candidates, limits.messages_max_cold);
  return limits;
}

Status CorruptionAt(LogOffset position, std::string_view what) {
  return {StatusCode::kCorrupt,
          StrCat(what, " at log offset ", position.value,
                 "; unless an automatic repair follows, replace this replica, or run mqstore repair")};
}

bool HoldsMessage(const MessageView& record, const ConsumeQueue& queue, QueueOffset at) {
  const auto first = FirstOffsetIn(record, queue.topic(), queue.id());
  return first && *first <= at && at.value - MessageCountOf(record) < first->value;
}

// A corrupt sector that begins inside a tags code also covers the next unit.
bool IsFollowedInOrder(std::span<const QueueUnit> units, LogOffset log_end) {
  if (units.size() < 2 || units[1].log_offset >= log_end) return false;
  // The messages of a packed batch have the same record.
  return units[0].log_offset < units[1].log_offset ||
         (units[0].log_offset == units[1].log_offset && units[0].record_bytes == units[1].record_bytes);
}

}  // namespace

struct StoreReader::Scan {
  const ReadLimits& limits;
  const MessageFilter* filter;
  LogOffset log_end;
  LogOffset log_min;
  QueueSlice& slice;
  QueueOffset at;
  LogView view;
  const ConsumeQueue* queue = nullptr;  // Null for archived records.
  // The filter has rejected the last unit without its record. Only a later record shows that the units are
  // those of this queue.
  bool unconfirmed = false;
  size_t bytes = 0;
  // On a thread that must not block, the scan stops before it exceeds a small budget of filter work.
  bool shared_thread = false;
  size_t filter_work = 0;
  size_t filtered_body_bytes = 0;
  bool full = false;
  bool too_expensive = false;

  bool IsCold(const QueueUnit& unit) const { return log_end - unit.log_offset > limits.hot_bytes; }

  bool Fits(size_t more, bool cold) const {
    const int32_t count_max =
        cold ? std::min(limits.messages_max, limits.messages_max_cold) : limits.messages_max;
    const auto bytes_max = static_cast<size_t>(cold ? limits.bytes_max_cold : limits.bytes_max_hot);
    return slice.record_count == 0 || (slice.message_count < count_max && bytes + more <= bytes_max);
  }

  // Applies the filter to a message and charges the work, including reading the body, to this scan.
  bool Matches(std::string_view properties, std::string_view body) {
    if (filter == nullptr) return true;
    filter_work += filter->MaxBytesExamined(properties);
    filtered_body_bytes += body.size();
    too_expensive = shared_thread && filter_work > orbitmq::limits::kSharedThreadFilterWorkMax;
    full = too_expensive || filter_work + filtered_body_bytes > orbitmq::limits::kFilterWorkMax;
    if (too_expensive) return false;
    if (slice.record_count == 0) slice.status = ReadStatus::kNoMatchedMessage;
    return filter->MatchesProperties(properties);
  }

  // The message at `at` is gone.
  void Skip() {
    if (slice.skipped.empty() || slice.skipped.back().max != at) slice.skipped.push_back({at, at});
    slice.skipped.back().max += 1;
  }

  void Add(Bytes record, bool cold) {
    Count(record.size(), cold);
    slice.records.push_back(std::move(record));
  }

  // The caller adds the record itself.
  void Count(size_t record_bytes, bool cold) {
    slice.status = ReadStatus::kFound;
    slice.cold = slice.cold || cold;
    bytes += record_bytes;
    slice.offsets.push_back(at);
    ++slice.record_count;
    ++slice.message_count;
  }

  // Adds the matching messages of a record that cannot be filtered by its unit alone. Leaves `at` at
  // the last message processed.
  void Filter(const Bytes& record, const MessageView& view, bool cold) {
    const bool accepted = IsPackedBatch(view.sys_flag) ? limits.whole_packed_batches : limits.whole_batches;
    const bool whole = accepted && filter == nullptr && at == view.queue_offset;
    const auto messages = whole ? std::vector<BatchEntry>() : InnerMessagesOf(view);
    const int32_t count = MessageCountOf(view);
    const bool inside = at >= view.queue_offset && at.value - count < view.queue_offset.value;
    if (inside && !messages.empty()) return SplitBatch(view, messages, cold);
    if (Matches(view.properties, view.body)) {
      Add(record, cold);
      slice.message_count += count - 1;
    }
    if (inside) at = view.queue_offset + (count - 1);
  }

  // The new records share one buffer.
  void SplitBatch(const MessageView& batch, std::span<const BatchEntry> messages, bool cold) {
    const auto first = static_cast<size_t>(at - batch.queue_offset);
    BatchSplitter splitter(batch);
    std::string records;
    for (size_t i = first; i < messages.size() && !full; ++i) {
      full = i > first && !Fits(messages[i].body.size(), cold);
      if (full) break;
      const MessageView message = splitter.ViewOf(messages[i], i);
      at = message.queue_offset;
      const size_t before = records.size();
      if (!Matches(message.properties, message.body) || !BatchSplitter::Encode(message, records)) continue;
      Count(records.size() - before, cold);
      const auto left = static_cast<size_t>(std::max(0, limits.messages_max - slice.message_count));
      if (before == 0 && filter == nullptr && IsPackedBatch(batch.sys_flag))
        records.reserve(records.size() * (1 + std::min(left, messages.size() - 1 - i)));
    }
    const Bytes all(std::move(records));
    for (size_t position = 0; position < all.size(); position += slice.records.back().size())
      slice.records.push_back(all.Slice(position, LoadBigEndian<uint32_t>(all.data() + position)));
  }
};

StoreReader::StoreReader(Dependencies deps)
    : deps_(deps),
      failures_({deps.clock, deps.log, deps.disk_executor,
                 [this](const QueueKey& queue, QueueOffset at) {
                   return Read({queue, at, {.messages_max = 1}, nullptr, ReadMode::kDisk})->failure;
                 },
                 deps.on_unreadable}) {}

std::optional<QueueSlice> StoreReader::Read(const ReadParams& params) const {
  const QueueOffset from = params.from;
  QueueSlice slice;
  const auto queue = deps_.queues.Find(params.queue.topic, params.queue.queue_id);
  if (queue == nullptr) return slice;
  const OffsetRange range = queue->range();
  slice.min = range.min;
  slice.max = range.max;
  slice.next_begin = from;
  if (range.max.value == 0) {
    slice.status = ReadStatus::kNoMessageInQueue;
    slice.next_begin = {0};
  } else if (from < range.min) {
    slice.status = ReadStatus::kOffsetTooSmall;
    slice.next_begin = range.min;
  } else if (from == range.max) {
    slice.status = ReadStatus::kOffsetOverflowOne;
  } else if (from > range.max) {
    slice.status = ReadStatus::kOffsetOverflowBadly;
    slice.next_begin = range.max;
  } else {
    // Old data and that of an earlier process may not be in memory, including the units in the queue file.
    if (params.mode == ReadMode::kMemory && from < queue->FirstRecentOffset(deps_.commit_log.appended()))
      return std::nullopt;
    const bool filtered = params.filter != nullptr;
    const auto count =
        static_cast<size_t>(std::max({1, params.limits.messages_max, params.limits.nearby_messages_max}));
    const auto read = queue->ReadUnlessHidden(from, filtered ? std::max(kUnitsExaminedMax, count) : count);
    if (!read.ok()) {
      slice.failure = read.status();
      failures_.Report(params.queue, from, slice.failure);
      slice.status = ReadStatus::kNoMatchedMessage;
      slice.blocked = Blocked::kUnreadable;
      return slice;
    }
    std::span<const QueueUnit> units = *read;
    if (units.empty()) {
      slice.status = ReadStatus::kOffsetFoundNull;
      slice.next_begin = std::max(from, queue->range().min);
      return slice;
    }
    const ReadLimits raised = RaiseForNearbyRecords(params.limits, units);
    const LogOffset log_end = deps_.commit_log.appended();
    const bool reads_all = filtered && (params.filter->codes() == nullptr || queue->batched());
    const size_t touched =
        reads_all ? units.size()
                  : std::clamp<size_t>(static_cast<size_t>(raised.messages_max), 1, units.size());
    // The other units belong to newer records, so checking the first is enough.
    const bool in_memory = deps_.commit_log.CanReadByReference(units.front().log_offset, log_end) &&
                           InPageCache(units.first(touched), log_end);
    if (params.mode == ReadMode::kMemory && !in_memory) return std::nullopt;
    using RecentRecords = LogView::RecentRecords;
    slice.status = ReadStatus::kNoMatchedMessage;
    Scan scan{.limits = raised,
              .filter = params.filter,
              .log_end = log_end,
              .log_min = deps_.commit_log.min(),
              .slice = slice,
              .at = from,
              .view{deps_.commit_log, in_memory ? RecentRecords::kReferenced : RecentRecords::kCopied,
                    cold_reads_, QueueKeyHash()(params.queue), deps_.clock.Monotonic()},
              .queue = queue.get(),
              .shared_thread = params.mode == ReadMode::kMemory};
    Collect(units, scan);
    if (scan.too_expensive) return std::nullopt;
  }
  return slice;
}

std::optional<QueueSlice> StoreReader::ReadBlock(const ReadParams& params, const RecordBlock& block,
                                                 QueueSlice slice) const {
  ReadLimits limits = params.limits;
  limits.messages_max = std::max(limits.messages_max, limits.nearby_messages_max);
  slice.status = ReadStatus::kNoMatchedMessage;
  Scan scan{.limits = limits,
            .filter = params.filter,
            .log_end = {},
            .log_min = {},
            .slice = slice,
            .at = params.from,
            .view{deps_.commit_log, LogView::RecentRecords::kCopied, cold_reads_, 0, {}},
            .shared_thread = params.mode == ReadMode::kMemory};
  for (auto record = std::ranges::upper_bound(block.records, params.from, {}, &RecordBlock::Record::end);
       record != block.records.end() && !scan.full && scan.Fits(record->bytes.size(), false); ++record) {
    if (const auto view = DecodeMessage(record->bytes, BodyCheck::kTrust); view.ok()) {
      scan.Filter(Bytes::Static(record->bytes), *view, false);
    } else {
      scan.Add(Bytes::Static(record->bytes), false);
    }
    scan.at += 1;
  }
  if (scan.too_expensive) return std::nullopt;
  slice.next_begin = scan.at;
  // A slow consumer must not keep blocks alive that their cache has evicted.
  std::string joined;
  joined.reserve(scan.bytes);
  for (const Bytes& record : slice.records) joined += record.view();
  const Bytes copy(std::move(joined));
  size_t position = 0;
  for (Bytes& record : slice.records) {
    record = copy.Slice(position, record.size());
    position += record.size();
  }
  return slice;
}

// Whether the records are still in the page cache. Those near the end of the log were just written, but the
// kernel may have evicted older ones, for example in a container with little memory.
bool StoreReader::InPageCache(std::span<const QueueUnit> units, LogOffset log_end) const {
  if (log_end - units.front().log_offset <= kAssumeCachedBytes) return true;
  const auto segments = deps_.commit_log.segments();
  for (size_t i = 0; i < units.size();) {
    const LogOffset begin = units[i].log_offset;
    const auto segment = CommitLog::Find(*segments, begin);
    if (segment == nullptr) return false;
    LogOffset end = begin;
    for (; i < units.size() && units[i].log_offset >= begin && units[i].log_offset - end <= kNeighbourBytes &&
           segment->Contains(units[i].log_offset);
         ++i) {
      end = std::max(end, units[i].log_offset + std::max(1, units[i].record_bytes));
    }
    end = std::min(end, segment->end());
    if (!segment->Resident(begin, static_cast<size_t>(end - begin))) return false;
  }
  return true;
}

void StoreReader::Collect(std::span<const QueueUnit> units, Scan& scan) const {
  // An inner batch advances the scan by more than one.
  for (const QueueOffset first = scan.at; scan.at - first < std::ssize(units);) {
    if (scan.full || !AddRecord(units.subspan(static_cast<size_t>(scan.at - first)), scan)) return;
    scan.at += 1;
    if (!std::exchange(scan.unconfirmed, false)) scan.slice.next_begin = scan.at;
  }
}

bool StoreReader::StopAt(Scan& scan, Status failure) const {
  // Verify cannot read the neighbouring records on such a thread.
  scan.too_expensive = scan.shared_thread;
  if (scan.too_expensive) return false;
  failures_.Report(scan.queue->key(), scan.at, failure);
  scan.slice.failure = std::move(failure);
  scan.slice.blocked = Blocked::kUnreadable;
  return false;
}

// Clients cannot be left to do this: at a wrong body CRC, Apache's Java client skips the rest of the
// response.
Status StoreReader::Verify(std::string_view record, const MessageView& view, const Scan& scan) const {
  const RecordIntegrity integrity = IntegrityOf(record, view);
  if (integrity == RecordIntegrity::kCorrupt) return CorruptionAt(view.log_offset, "the body CRC is wrong");
  // Only the record CRC covers the count.
  if (integrity != RecordIntegrity::kIntact && IsPackedBatch(view.sys_flag) && InnerMessagesOf(view).empty())
    return CorruptionAt(view.log_offset, "the batch does not have the stated number of messages");
  if (integrity != RecordIntegrity::kSuspect || deps_.options.record_crc == RecordCrc::kNone) return {};
  const CommitLog& log = deps_.commit_log;
  const bool may_be_stale = !scan.shared_thread && !IsPackedBatch(view.sys_flag);
  if (may_be_stale && !IsSuspectCorrupt(log, crc_ranges_at_startup_, view, log.appended())) return {};
  return {StatusCode::kCorrupt,
          StrCat("the record CRC is wrong at log offset ", view.log_offset.value,
                 "; replace this replica. Without an intact copy, enabledAppendPropCRC=false accepts it")};
}

bool StoreReader::WasRemovedByRepair(const QueueUnit& unit) const {
  if (unit.record_bytes != kRemovedRecordBytes) return false;
  // One flipped bit can produce that size too.
  const auto record = ReadAt(unit.log_offset);
  const auto view = record.ok() ? DecodeMessage(record->view(), BodyCheck::kTrust) : record.status();
  return view.ok() ? !IsQueued(view->sys_flag) : view.status().code() == StatusCode::kNotFound;
}

// Returns false if the slice must end before this unit.
bool StoreReader::AddRecord(std::span<const QueueUnit> units, Scan& scan) const {
  const QueueUnit& unit = units.front();
  QueueSlice& slice = scan.slice;
  const auto skip_deleted = [&scan, &slice] {
    scan.Skip();
    slice.skipped_deleted = true;
    if (slice.record_count == 0) slice.status = ReadStatus::kMessageWasRemoving;
    return true;
  };
  const bool deleted = HasPosition(unit) && unit.log_offset < scan.log_min;
  // Checking such a unit may wait for the disk.
  scan.too_expensive = scan.shared_thread && (deleted || unit.record_bytes == kRemovedRecordBytes);
  if (scan.too_expensive) return false;
  if (IsFiller(unit) || (!deleted && WasRemovedByRepair(unit))) {
    scan.Skip();
    return true;
  }
  if (deleted &&
      (UnitChecker(*scan.queue).IsBelow(scan.at, scan.log_min) || scan.at < scan.queue->range().min))
    return skip_deleted();
  if (deleted || !HasPosition(unit) || unit.log_offset >= scan.log_end)
    return StopAt(scan,
                  CorruptionAt(unit.log_offset, "the consume queue entry is corrupt: it expects a record"));
  if (scan.limits.confirmed_only && unit.log_offset >= deps_.commit_log.confirmed()) {
    slice.blocked = Blocked::kUnconfirmed;
    return false;
  }
  if (!scan.Fits(static_cast<size_t>(unit.record_bytes), scan.IsCold(unit))) return false;
  const bool rejected =
      scan.filter != nullptr && !IsExtAddress(unit.tags_code) && !scan.filter->MatchesCode(unit.tags_code);
  if (rejected) {
    if (slice.record_count == 0) slice.status = ReadStatus::kNoMatchedMessage;
    if (scan.queue->topic() == names::kScheduleTopic) return true;  // Its tags codes are delivery times.
    scan.unconfirmed = IsFollowedInOrder(units, scan.log_end);
    if (scan.unconfirmed) return true;
  }
  auto record = scan.view.Read(units);
  if (!record.ok() && unit.log_offset < deps_.commit_log.min()) return skip_deleted();
  if (record.status().code() == StatusCode::kNotFound)
    return StopAt(scan, CorruptionAt(unit.log_offset, "a segment is missing"));
  return record.ok() ? CheckAndAdd(*std::move(record), unit, rejected, scan) : StopAt(scan, record.status());
}

bool StoreReader::CheckAndAdd(Bytes record, const QueueUnit& unit, bool rejected, Scan& scan) const {
  const auto view = DecodeMessage(record.view(), BodyCheck::kTrust);
  if (!view.ok() || view->total_bytes != unit.record_bytes || view->log_offset != unit.log_offset ||
      !HoldsMessage(*view, *scan.queue, scan.at)) {
    return StopAt(scan, CorruptionAt(unit.log_offset, "the record or its consume queue entry is corrupt"));
  }
  const bool batch = IsInnerBatch(view->sys_flag);
  if (rejected && !batch &&
      unit.tags_code == TagsCode(FindProperty(view->properties, property::kTags).value_or(""))) {
    scan.filtered_body_bytes += record.size();
    scan.full = scan.filtered_body_bytes > orbitmq::limits::kFilterWorkMax;
    return true;
  }
  if (Status s = Verify(record.view(), *view, scan); !s.ok()) return StopAt(scan, std::move(s));
  if (rejected && !batch) failures_.WarnOfTagsCode(scan.queue->key(), scan.at);
  if (rejected || batch || unit.tags_code == kTagsInRecord ||
      (scan.filter != nullptr && scan.filter->codes() == nullptr)) {
    scan.Filter(record, *view, scan.IsCold(unit));
  } else {
    scan.Add(std::move(record), scan.IsCold(unit));
  }
  return true;
}

Result<Bytes> StoreReader::ReadAt(LogOffset at) const {
  if (at.value < 0 || at >= deps_.commit_log.addressable()) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("log offset ", at.value, " is beyond the end of the log at ",
                         deps_.commit_log.addressable().value));
  }
  const auto segment = deps_.commit_log.Find(at);
  const auto absent = [at] {
    return Status(StatusCode::kNotFound, StrCat("there is no record at log offset ", at.value));
  };
  if (segment == nullptr || segment->end() - at < kHeadBytes) return absent();
  const LogOffset end = std::min(segment->end(), deps_.commit_log.addressable());
  const bool mapped = deps_.commit_log.CanReadByReference(at, deps_.commit_log.appended());
  const auto bytes = mapped ? segment->Pin(at, static_cast<size_t>(segment->end() - at))
                            : deps_.commit_log.Read(
                                  at, static_cast<size_t>(std::clamp(end - at, kHeadBytes, kFirstReadBytes)));
  if (!bytes.ok()) return bytes;
  const auto head = ReadRecordHead(bytes->view());
  if (!head || head->log_offset != at || head->total_bytes < kHeadBytes || head->total_bytes > end - at) {
    return absent();
  }
  const auto count = static_cast<size_t>(head->total_bytes);
  return count <= bytes->size() ? bytes->Slice(0, count) : deps_.commit_log.Read(at, count);
}

Result<QueryReply> StoreReader::Query(const QueryRequest& request) const {
  const auto wanted =
      static_cast<size_t>(std::clamp(request.messages_max, 1, static_cast<int32_t>(kQueryRecordsMax)));
  BytesChain records;
  Status failure;
  Status incomplete;
  size_t unmatched_bytes = 0;
  size_t filtered = 0;
  const auto has_room = [&] {
    if (records.size() == wanted) {
      incomplete = QueryLimitError(StrCat(wanted, " matches"));
    } else if (filtered == limits::kQueryFilteredRecordsMax) {
      incomplete = QueryLimitError(StrCat(filtered, " other messages with the same key or id"));
    } else if (unmatched_bytes >= kQueryUnmatchedBytesMax) {
      incomplete = QueryLimitError("too many records with similar keys");
    }
    return incomplete.ok();
  };
  LogOffset previous{-1};
  const Result<IndexHeader> last = deps_.index.Find(request, [&](LogOffset at) {
    if (std::exchange(previous, at) == at) return true;  // The entries of a record's keys are adjacent.
    // Index entries may outlive their records. The remaining candidates are older still.
    if (at.value >= 0 && at < deps_.commit_log.min()) return false;
    if (!has_room()) return false;
    auto record = ReadAt(at);
    const StatusCode code = record.status().code();
    if (!record.ok() && code != StatusCode::kNotFound && code != StatusCode::kInvalidArgument) {
      failure = record.status();
      return false;
    }
    const auto view =
        record.ok() ? DecodeMessage(record->view(), BodyCheck::kTrust) : Result<MessageView>(record.status());
    const size_t before = records.size();
    for (Bytes& match : view.ok() ? KeyIndex::MatchesIn(*record, *view, request) : BytesChain()) {
      if (!has_room()) return false;
      if (!request.filter || request.filter(*DecodeMessage(match.view(), BodyCheck::kTrust))) {
        records.push_back(std::move(match));
      } else {
        ++filtered;
      }
    }
    if (records.size() == before) unmatched_bytes += kLookupCostBytes + (record.ok() ? record->size() : 0);
    return true;
  });
  if (!last.ok()) return last.status();
  if (!failure.ok()) return failure;
  // The index returns the newest first, but Apache responds in log order.
  std::reverse(records.begin(), records.end());
  return QueryReply{
      {std::move(records), incomplete}, FromEpochMillis(last->end_time_ms), {last->end_log_offset}};
}

std::optional<WallTime> StoreReader::StoreTimeOf(const QueueUnit& unit) const {
  if (!HasPosition(unit)) return std::nullopt;
  return StoreTimeOfRecordAt(unit.log_offset);
}

std::optional<WallTime> StoreReader::StoreTimeOfRecordAt(LogOffset at) const {
  const auto segment = deps_.commit_log.Find(at);
  if (segment == nullptr || segment->end() - at < kHeadBytes) return std::nullopt;
  char bytes[kRecordHeadBytes];
  if (!segment->Read(at, bytes).ok()) return std::nullopt;
  const auto head = ReadRecordHead({bytes, sizeof(bytes)});
  return head ? std::optional(head->store_time) : std::nullopt;
}

std::optional<WallTime> StoreReader::StoreTimeAt(const QueueKey& key, QueueOffset offset) const {
  const auto queue = deps_.queues.Find(key.topic, key.queue_id);
  if (queue == nullptr) return std::nullopt;
  const auto units = queue->Read(offset, 1);
  return units.empty() ? std::nullopt : StoreTimeOf(units[0]);
}

std::optional<WallTime> StoreReader::EarliestStoreTime() const {
  const auto segments = deps_.commit_log.segments();
  if (segments->empty() || segments->front()->begin() >= deps_.commit_log.visible()) return std::nullopt;
  return StoreTimeOfRecordAt(segments->front()->begin());
}

// LOWER: the first message not older than `time`, or the end of the queue. UPPER: the last message not newer
// than `time`, or the oldest readable offset (Apache returns 0 in that case). After a read error the result
// may be too low, which repeats messages instead of skipping them.
QueueOffset StoreReader::OffsetAtTime(const QueueKey& key, WallTime time, TimeBoundary boundary) const {
  const auto queue = deps_.queues.Find(key.topic, key.queue_id);
  if (queue == nullptr) return {0};
  const OffsetRange range = queue->range();
  const auto is_before = [&](const QueueUnit& unit) {
    const auto stored = StoreTimeOf(unit);
    // A deleted record is older than any remaining one.
    if (!stored) return unit.log_offset < deps_.commit_log.min();
    return boundary == TimeBoundary::kLower ? *stored < time : *stored <= time;
  };
  auto first = queue->PartitionPoint(range, is_before);
  // A corrupt unit that has misled the search is the last one before its result.
  while (first.ok() && *first > queue->range().min && !UnitChecker(*queue).IsConfirmed(*first - 1) &&
         !UnitChecker(*queue).IsBelow(*first - 1, deps_.commit_log.min())) {
    first = queue->PartitionPoint({range.min, *first - 1}, is_before);
  }
  if (!first.ok()) return range.min;
  return boundary == TimeBoundary::kLower ? *first : std::max(range.min, *first - 1);
}

}  // namespace orbitmq::store
