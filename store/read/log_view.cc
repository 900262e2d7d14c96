// SPDX-License-Identifier: Apache-2.0
#include "store/read/log_view.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kWindowBytesMax = int64_t{128} << 10;
// Most cold pulls read at most this many records, so the hints cover the same number.
constexpr size_t kUnitsHinted = 32;
constexpr auto kPrefetchedBytes = static_cast<int64_t>(kRecordHeadBytes);

LogOffset EndOf(const QueueUnit& unit) { return unit.log_offset + unit.record_bytes; }

// The end of the longest range that starts at the first record and is at least half useful bytes.
LogOffset WindowEnd(std::span<const QueueUnit> units, LogOffset limit) {
  const LogOffset begin = units.front().log_offset;
  LogOffset end = EndOf(units.front());
  int64_t used = 0;
  LogOffset previous{-1};  // The units of a batch have the same record.
  for (const QueueUnit& unit : units) {
    const LogOffset here = EndOf(unit);
    if (unit.record_bytes <= 0 || unit.log_offset < begin || here > limit) break;
    if (here - begin > kWindowBytesMax) break;
    if (std::exchange(previous, unit.log_offset) != unit.log_offset) used += unit.record_bytes;
    if (used * 2 >= here - begin) end = std::max(end, here);
  }
  return end;
}

// The end of the next records, if they are interleaved with other queues' records: too far apart to be copied
// with one call, but close enough to share page faults. Otherwise nullopt.
std::optional<LogOffset> InterleavedEnd(std::span<const QueueUnit> units, LogOffset limit) {
  constexpr size_t kRecordsMin = 8;
  constexpr int64_t kAverageDistanceMax = int64_t{16} << 10;
  units = units.first(std::min(units.size(), kUnitsHinted));
  const LogOffset end = EndOf(units.back());
  if (units.size() < kRecordsMin || end > limit || end < EndOf(units.front())) return std::nullopt;
  if (end - units.front().log_offset > std::ssize(units) * kAverageDistanceMax) return std::nullopt;
  return WindowEnd(units, limit) < units[kRecordsMin - 1].log_offset ? std::optional(end) : std::nullopt;
}

}  // namespace

Result<Bytes> LogView::Read(std::span<const QueueUnit> units) {
  const LogOffset at = units.front().log_offset;
  const auto count = static_cast<size_t>(units.front().record_bytes);
  if (!window_.empty() && at >= window_begin_ &&
      EndOf(units.front()) <= window_begin_ + static_cast<int64_t>(window_.size())) {
    return window_.Slice(static_cast<size_t>(at - window_begin_), count);
  }
  const auto segment = CommitLog::Find(*segments_, at);
  if (segment == nullptr) return Status(StatusCode::kNotFound, "the log no longer contains this offset");
  if (segment->end() - at < static_cast<int64_t>(count)) {
    return Status(StatusCode::kCorrupt, StrCat("a record of ", count, " bytes at log offset ", at.value,
                                               " does not fit its file; run mqstore repair"));
  }
  const bool referenced = recent_ == RecentRecords::kReferenced && log_.CanReadByReference(at, appended_);
  if (referenced) return ReadByReference(*segment, units, segment->end());
  if (!hinted_) SendHints(units);
  if (interleaved_) {
    const auto end = InterleavedEnd(units, std::min(segment->end(), appended_));
    if (end && segment->Resident(at, static_cast<size_t>(*end - at)))
      return ReadByReference(*segment, units, *end);
    interleaved_ = false;
  }
  return ReadByCopy(*segment, units);
}

Result<Bytes> LogView::ReadByReference(SegmentFile& segment, std::span<const QueueUnit> units,
                                       LogOffset end) {
  const LogOffset at = units.front().log_offset;
  // Pin only from this record on, because older ones may have been evicted.
  auto rest = segment.Pin(at, static_cast<size_t>(end - at));
  if (!rest.ok()) return rest;
  window_begin_ = at;
  window_ = *std::move(rest);
  // The reader checks each record's header. In a backlog each is a cache miss, so prefetch them in parallel.
  for (const QueueUnit& unit : units.first(std::min(units.size(), kUnitsHinted))) {
    if (unit.log_offset < at || end - unit.log_offset < kPrefetchedBytes) continue;
    const char* const head = window_.data() + (unit.log_offset - at);
    __builtin_prefetch(head);
    __builtin_prefetch(head + kPrefetchedBytes - 1);
  }
  return window_.Slice(0, static_cast<size_t>(units.front().record_bytes));
}

Result<Bytes> LogView::ReadByCopy(const SegmentFile& segment, std::span<const QueueUnit> units) {
  const LogOffset at = units.front().log_offset;
  const LogOffset end = WindowEnd(units, std::min(segment.end(), appended_));
  const auto count = static_cast<size_t>(end - at);
  auto buffer = std::make_shared_for_overwrite<char[]>(count);
  if (Status s = segment.Read(at, std::span(buffer.get(), count)); !s.ok()) return s;
  window_begin_ = at;
  const std::string_view view(buffer.get(), count);
  window_ = Bytes(std::move(buffer), view);
  return window_.Slice(0, static_cast<size_t>(units.front().record_bytes));
}

void LogView::SendHints(std::span<const QueueUnit> units) {
  hinted_ = true;
  const QueueUnit& last = units[std::min(units.size(), kUnitsHinted) - 1];
  const ColdReads::Hints hints = cold_reads_.Next(
      reader_, {units.front().log_offset, std::max(EndOf(units.front()), EndOf(last))}, now_);
  AdviseRange(*segments_, hints.will_need.begin, hints.will_need.end, Access::kWillNeed);
  // The page cache keeps mapped pages. The mapping is created again on demand.
  const auto passed = hints.dont_need.empty() ? nullptr : CommitLog::Find(*segments_, hints.dont_need.begin);
  if (passed != nullptr && !log_.CanReadByReference(passed->end(), appended_)) passed->Unmap();
  AdviseRange(*segments_, hints.dont_need.begin, hints.dont_need.end, Access::kDontNeed);
}

}  // namespace orbitmq::store
