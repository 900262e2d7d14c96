// SPDX-License-Identifier: Apache-2.0
#include "store/queue/consume_queue.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/env/exhausted_resource.h"
#include "store/queue/light_queues.h"
#include "store/queue/unit_checker.h"

namespace orbitmq::store {
namespace {

// A larger gap in a queue's offsets indicates corruption rather than lost units.
constexpr int64_t kGapUnitsMax = 300'000;
// The write buffer (`tail_`) is written out when it reaches this size, ahead of the periodic write.
constexpr size_t kLargeTailBytes = 4096;

std::string Fillers(int64_t count) {
  std::string out;
  out.reserve(static_cast<size_t>(count * kUnitBytes));
  for (int64_t i = 0; i < count; ++i) EncodeUnit({{0}, kFillerRecordBytes, 0}, out);
  return out;
}

}  // namespace

OffsetRange ConsumeQueue::range() const {
  const MutexLock lock(mutex_);
  return batch_offsets_ != nullptr ? *batch_offsets_ : OffsetRange{{min_}, {max_}};
}

OffsetRange ConsumeQueue::unit_range() const {
  const MutexLock lock(mutex_);
  return {{min_}, {max_}};
}

QueueOffset ConsumeQueue::FirstRecentOffset(LogOffset log_end) const {
  const MutexLock lock(mutex_);
  return {FirstRecentAt(log_end.value)};
}

int64_t ConsumeQueue::FirstRecentAt(int64_t log_end) const {
  const int64_t spans = (log_end >> files_.span_bits) - (end_log_offset_ >> files_.span_bits);
  return spans <= 0 ? first_recent_ : spans == 1 ? first_in_span_ : INT64_MAX;
}

QueueBounds ConsumeQueue::bounds() const {
  const MutexLock lock(mutex_);
  return {{*topic_, id_}, {min_}, {max_}, {end_log_offset_}};
}

LogOffset ConsumeQueue::end_log_offset() const {
  const MutexLock lock(mutex_);
  return {end_log_offset_};
}

std::optional<QueueBounds> ConsumeQueue::TakeDirtyBounds() {
  const MutexLock lock(mutex_);
  changed_ = false;
  if (removed_) return std::nullopt;
  return QueueBounds{{*topic_, id_}, {min_}, {max_}, {end_log_offset_}};
}

bool ConsumeQueue::MarkBoundsDirty() { return !std::exchange(changed_, true); }

std::string& ConsumeQueue::tail() {
  if (tail_ == nullptr) tail_ = std::make_unique<std::string>();
  return *tail_;
}

void ConsumeQueue::Add(const BatchUnit& record, std::span<const int64_t> tags_codes) {
  ORBITMQ_DCHECK(min_ <= max_ && std::ssize(tail()) == (max_ - written_) * files_.unit_bytes,
                 "the tail holds exactly the units that are not in the files");
  const QueueUnit& unit = record.unit;
  const int64_t end = unit.log_offset.value + unit.record_bytes;
  if (end >> files_.span_bits != end_log_offset_ >> files_.span_bits) {
    first_recent_ = std::min(FirstRecentAt(end), record.first.value);
    first_in_span_ = record.first.value;
  }
  end_log_offset_ = end;
  if (min_ == max_) oldest_log_offset_ = unit.log_offset.value;
  if (batch_offsets_ != nullptr) {
    if (min_ == max_) batch_offsets_->min = record.first;
    batch_offsets_->max = record.end();
    EncodeBatchUnit(record, tail());
    ++max_;
    return;
  }
  EncodeUnits(record, {max_}, tags_codes, tail());
  max_ = record.end().value;
}

ConsumeQueue::PutResult ConsumeQueue::Put(const BatchUnit& record, std::span<const int64_t> tags_codes) {
  PutResult result;
  const QueueOffset at = record.first;
  const int64_t end = record.unit.log_offset.value + record.unit.record_bytes;
  {
    const MutexLock lock(mutex_);
    const bool valid = at.value >= 0 && at.value <= kQueueOffsetMax;
    // Recovery resumes at a missing file, which may begin or end in the middle of a batch.
    const bool partial = valid && !batched() && at.value < max_ && max_ < record.end().value;
    if ((end < end_log_offset_ || (end == end_log_offset_ && !partial)) && !BugInjected(Bug::kDoubleDispatch))
      return {.outcome = PutOutcome::kDuplicate};
    if (!valid) return {.outcome = PutOutcome::kRejected};
    const size_t before = tail_ == nullptr ? 0 : tail_->size();
    const bool continues = partial && at.value > 0;
    if ((at.value < max_ && !continues) || (batch_offsets_ != nullptr && at < batch_offsets_->max)) {
      // A newer record with a lower queue offset is valid only if the topic was re-created and restarts at 0.
      if (at.value != 0) return {.outcome = PutOutcome::kRejected};
      result.outcome = PutOutcome::kTopicRecreated;
    } else if (at.value > max_ && batch_offsets_ == nullptr) {
      if (max_ != 0 && at.value - max_ > kGapUnitsMax) return {.outcome = PutOutcome::kRejected};
      if (max_ == 0) {
        min_ = max_ = written_ = at.value;
        needs_leading_fillers_ = true;
      } else {
        tail() += Fillers(at.value - max_);
        max_ = at.value;
        oldest_log_offset_ = -1;
      }
    }
    result.bounds_became_dirty = MarkBoundsDirty();
    result.became_dirty = before == 0;
    if (result.outcome == PutOutcome::kStored) {
      Add(record, tags_codes);
      result.reached_write_threshold = before < kLargeTailBytes && tail_->size() >= kLargeTailBytes;
      return result;
    }
  }
  if (Status s = RemoveFiles(); !s.ok()) {
    files_.log.Warn("cannot delete the queue files of a deleted topic", {{"status", s.ToString()}});
  }
  const MutexLock lock(mutex_);
  removed_ = needs_clearing_ = false;
  min_ = max_ = written_ = first_recent_ = first_in_span_ = 0;
  tail().clear();
  Add(record, tags_codes);
  return result;
}

std::vector<QueueUnit> ConsumeQueue::Read(QueueOffset from, size_t count) const {
  auto units = TryRead(from, count);
  if (!units.ok()) return {};
  units->erase(std::ranges::find(*units, 0, &QueueUnit::record_bytes), units->end());
  return *std::move(units);
}

Result<std::vector<QueueUnit>> ConsumeQueue::TryRead(QueueOffset from, size_t count) const {
  if (batch_offsets_ == nullptr) return TryReadUnits(from, count);
  auto messages = ReadMessages(from, count);
  if (messages.ok() || ExhaustedResourceOf(messages.status()) != ExhaustedResource::kNone) return messages;
  files_.log.Error("cannot read a batch queue; if this persists, run mqstore repair",
                   {{"directory", directory().Directory()}, {"status", messages.status().ToString()}});
  return std::vector<QueueUnit>();
}

Result<std::vector<QueueUnit>> ConsumeQueue::ReadUnlessHidden(QueueOffset from, size_t count) const {
  auto units = TryRead(from, count);
  if (!units.ok() || !units->empty() || from < range().min) return units;
  const MutexLock lock(mutex_);
  if (removed_) return units;
  return Status(StatusCode::kIoError, StrCat("cannot read offset ", from.value, " of queue ", id_, " of ",
                                             *topic_, "; if this persists, run mqstore repair"));
}

Result<QueueOffset> ConsumeQueue::PartitionPoint(
    OffsetRange range, const std::function<bool(const QueueUnit&)>& is_before) const {
  auto [low, high] = range;
  while (low < high) {
    const QueueOffset middle = low + (high - low) / 2;
    bool before = false;
    QueueOffset at = middle;
    for (; at < high; at += 1) {
      const auto units = ReadUnlessHidden(at, 1);
      if (!units.ok()) return units.status();
      if (!units->empty() && !HasPosition(units->front())) continue;
      before = units->empty() || is_before(units->front());
      break;
    }
    if (before) {
      low = at + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

std::vector<QueueUnit> ConsumeQueue::ReadUnits(QueueOffset from, size_t count) const {
  auto units = TryReadUnits(from, count);
  return units.ok() ? *std::move(units) : std::vector<QueueUnit>();
}

Result<std::vector<QueueUnit>> ConsumeQueue::TryReadUnits(QueueOffset from, size_t count) const {
  int64_t in_files = 0;
  std::vector<QueueUnit> in_tail;
  {
    const MutexLock lock(mutex_);
    if (from.value < min_ || from.value >= max_ || removed_) return in_tail;
    const int64_t end = std::min(max_, from.value + static_cast<int64_t>(std::min(count, size_t{1} << 20)));
    in_files = std::max<int64_t>(0, std::min(end, written_) - from.value);
    const int64_t tail_from = std::max(from.value, written_);
    if (end > tail_from) {
      in_tail.reserve(static_cast<size_t>(end - tail_from));
      const char* at = tail_->data() + (tail_from - written_) * files_.unit_bytes;
      for (int64_t i = tail_from; i < end; ++i, at += files_.unit_bytes) in_tail.push_back(DecodeUnit(at));
    }
  }
  if (in_files == 0) return in_tail;
  auto units = directory().TryReadFiles(from.value, in_files);
  if (!units.ok()) return units;
  // Such a corrupt unit reads as a zeroed one, because distances from it would overflow.
  std::ranges::replace_if(
      *units, [](const QueueUnit& unit) { return unit.log_offset.value < 0; }, QueueUnit{});
  if (std::ssize(*units) < in_files) return units;
  units->insert(units->end(), in_tail.begin(), in_tail.end());
  return units;
}

Result<std::optional<QueueUnit>> ConsumeQueue::UnitBefore(QueueOffset at) const {
  const auto unless_filler = [](const QueueUnit& unit) {
    return IsFiller(unit) ? std::nullopt : std::optional(unit);
  };
  const int64_t number = at.value - 1;
  {
    const MutexLock lock(mutex_);
    if (number < 0 || number >= max_) return std::optional<QueueUnit>();
    if (number >= written_)
      return unless_filler(DecodeUnit(tail_->data() + (number - written_) * files_.unit_bytes));
  }
  const auto units = directory().TryReadFiles(number, 1);
  if (!units.ok()) return units.status();
  return units->empty() ? std::nullopt : unless_filler(units->front());
}

std::optional<BatchUnit> ConsumeQueue::UnitAt(int64_t number) const {
  if (batched()) {
    const auto units = ReadBatchUnits(number, 1);
    return units.ok() ? std::optional(units->front()) : std::nullopt;
  }
  const auto unit = UnitBefore({number + 1});
  return unit.ok() && *unit ? std::optional(BatchUnit{**unit, {number}}) : std::nullopt;
}

Status ConsumeQueue::WriteOut(UnsyncedFiles& unsynced) {
  std::string units;
  int64_t from = 0;
  bool needs_leading_fillers = false;
  bool may_lack_files = false;
  {
    const MutexLock lock(mutex_);
    if (removed_ || tail_ == nullptr) return {};
    units = *tail_;
    from = written_;
    // The files of an empty light queue may have been removed, possibly by an earlier process.
    may_lack_files = written_ > 0 && written_ <= min_ && IsValidLmqName(*topic_);
    needs_leading_fillers = needs_leading_fillers_;
    files_expired_ = false;
  }
  if (Status s = ClearStaleUnits(unsynced); !s.ok()) return s;
  if (may_lack_files) {
    const auto previous = directory().TryReadFiles(from - 1, 1);
    if (!previous.ok()) return previous.status();
    needs_leading_fillers |= previous->empty() || previous->front().record_bytes == 0;
  }
  if (needs_leading_fillers && from != directory().FileBegin(from)) {
    const int64_t begin = directory().FileBegin(from);
    if (Status s = directory().WriteUnits(begin, Fillers(from - begin), unsynced); !s.ok()) return s;
  }
  if (Status s = directory().WriteUnits(from, units, unsynced); !s.ok()) return s;
  const MutexLock lock(mutex_);
  needs_leading_fillers_ = false;
  written_ += static_cast<int64_t>(units.size()) / files_.unit_bytes;
  ORBITMQ_CHECK(written_ <= max_, "the files hold no unit beyond the end of the queue");
  tail_->erase(0, units.size());
  if (tail_->empty()) tail_.reset();
  return {};
}

Status ConsumeQueue::Overwrite(int64_t from, std::string_view units, UnsyncedFiles& unsynced) {
  {
    const MutexLock lock(mutex_);
    if (removed_ || files_expired_ || from >= written_) return {};
    units = units.substr(0, static_cast<size_t>((written_ - from) * files_.unit_bytes));
    oldest_log_offset_ = -1;
  }
  return directory().WriteUnits(from, units, unsynced);
}

bool ConsumeQueue::AdvanceMin(LogOffset log_min) {
  {
    const MutexLock lock(mutex_);
    if (min_ == max_ || oldest_log_offset_ >= log_min.value) return false;
    if (end_log_offset_ != 0 && end_log_offset_ <= log_min.value) {
      min_ = max_;  // All of the queue's records have been deleted, so no read is needed.
      oldest_log_offset_ = -1;
      if (batch_offsets_ != nullptr) batch_offsets_->min = batch_offsets_->max;
      return MarkBoundsDirty();
    }
  }
  if (OldestLogOffset().value_or(log_min) >= log_min) return false;
  const auto min = UnitChecker(*this).FirstToKeep(log_min, unit_range());
  if (!min) return false;
  const auto offset = UnitChecker(*this).MinOffsetAt(min->value, range().max);
  if (!offset.ok()) return false;
  const MutexLock lock(mutex_);
  const int64_t raised = std::max(min_, std::min(min->value, max_));
  if (raised == min_) return false;
  min_ = raised;
  oldest_log_offset_ = -1;
  if (batch_offsets_ != nullptr)
    batch_offsets_->min = std::min(std::max(*offset, batch_offsets_->min), batch_offsets_->max);
  return MarkBoundsDirty();
}

std::optional<LogOffset> ConsumeQueue::OldestLogOffset() {
  QueueOffset min;
  {
    const MutexLock lock(mutex_);
    if (removed_ || min_ == max_) return std::nullopt;
    if (oldest_log_offset_ >= 0) return LogOffset{oldest_log_offset_};
    min = {min_};
  }
  const auto oldest = ReadUnits(min, 1);
  if (oldest.empty() || IsFiller(oldest[0])) return LogOffset{0};
  const MutexLock lock(mutex_);
  const int64_t offset = std::min(oldest[0].log_offset.value, end_log_offset_ - 1);
  if (min_ == min.value) oldest_log_offset_ = offset;
  return LogOffset{offset};
}

void ConsumeQueue::MarkRemoved() {
  const MutexLock lock(mutex_);
  removed_ = true;
}

// Keeps the file of LastHiddenUnit.
Status ConsumeQueue::RemoveExpired() {
  if (Status s = directory().RemoveBelow(unit_range().min.value - 1); !s.ok()) return s;
  return batched() ? WriteBatchEndChecksum() : Status();
}

bool ConsumeQueue::HasOnlyExpiredFiles(LogOffset log_min) const {
  const MutexLock lock(mutex_);
  return min_ == max_ && end_log_offset_ <= log_min.value && tail_ == nullptr && !files_expired_ &&
         !removed_ && !batched() && IsValidLmqName(*topic_);
}

Status ConsumeQueue::RemoveFilesIfExpired(LogOffset log_min) {
  if (!HasOnlyExpiredFiles(log_min)) return {};
  if (Status s = directory().RemoveAllExpired(); !s.ok()) return s;
  const MutexLock lock(mutex_);
  files_expired_ = true;
  return {};
}

Status ConsumeQueue::RemoveFiles() {
  MarkRemoved();
  return directory().RemoveFiles();
}

// --- recovery

Status ConsumeQueue::Load(LogOffset synced_below) {
  const auto found = directory().Recover(synced_below);
  if (!found.ok()) return found.status();
  if (Status s = Restore({{}, {found->min}, {found->max}, {found->end_log_offset}}); !s.ok()) return s;
  const auto end = UnitChecker(*this).EndOfRecord(found->max - 1);
  const MutexLock lock(mutex_);
  if (end) end_log_offset_ = end->value;
  return {};
}

Status ConsumeQueue::Restore(const QueueBounds& bounds) {
  {
    const MutexLock lock(mutex_);
    min_ = bounds.min.value;
    max_ = written_ = bounds.max.value;
    end_log_offset_ = bounds.end_log_offset.value;
  }
  return LoadBatchOffsetRange();
}

void ConsumeQueue::MarkOpened() {
  const MutexLock lock(mutex_);
  first_recent_ = first_in_span_ = batch_offsets_ != nullptr ? batch_offsets_->max.value : max_;
}

Status ConsumeQueue::TruncateAbove(LogOffset log_end, EndFillers fillers) {
  if (end_log_offset() <= log_end) return {};
  const auto first_dropped = UnitChecker(*this).FirstToDrop(log_end, fillers);
  if (!first_dropped.ok()) return first_dropped.status();
  const QueueOffset keep = *first_dropped;
  const auto last = UnitBefore(keep);
  if (!last.ok()) return last.status();
  const auto end = UnitChecker(*this).MaxOffsetAt(keep.value);
  if (!end.ok()) return end.status();
  const int64_t end_log_offset =
      *last ? std::min(UnitChecker(*this).EndOfRecord(keep.value - 1).value_or(log_end), log_end).value : 0;
  const MutexLock lock(mutex_);
  max_ = keep.value;
  oldest_log_offset_ = -1;
  min_ = std::min(min_, max_);
  first_recent_ = first_in_span_ = std::min(first_recent_, end->value);
  if (batch_offsets_ != nullptr) *batch_offsets_ = {std::min(batch_offsets_->min, *end), *end};
  end_log_offset_ = end_log_offset;
  written_ = std::min(written_, max_);
  if (written_ == max_) {
    tail_.reset();
  } else {
    tail().resize(static_cast<size_t>((max_ - written_) * files_.unit_bytes));
  }
  return {};
}

Status ConsumeQueue::ClearUnitsPastEnd(UnsyncedFiles& unsynced) {
  int64_t end = 0;
  {
    const MutexLock lock(mutex_);
    end = written_;
    needs_clearing_ = false;
  }
  const Status cleared = directory().ClearFrom(end, unsynced);
  if (!cleared.ok()) MarkHasStaleUnits();
  return cleared;
}

void ConsumeQueue::MarkHasStaleUnits() {
  const MutexLock lock(mutex_);
  needs_clearing_ = true;
}

Status ConsumeQueue::ClearStaleUnits(UnsyncedFiles& unsynced) {
  {
    const MutexLock lock(mutex_);
    if (!needs_clearing_ || removed_) return {};
  }
  return ClearUnitsPastEnd(unsynced);
}

// --- batch queues: conversion between queue offsets and unit numbers

// Reads 1 to `count` units from the tail or from a single file. kNotFound if there is no such unit.
Result<std::vector<BatchUnit>> ConsumeQueue::ReadBatchUnits(int64_t from, int64_t count) const {
  std::string bytes;
  {
    const MutexLock lock(mutex_);
    if (from < 0 || from >= max_ || removed_) return Status(StatusCode::kNotFound, "no such unit");
    if (from >= written_) {
      bytes = tail_->substr(static_cast<size_t>((from - written_) * kBatchUnitBytes),
                            static_cast<size_t>(count * kBatchUnitBytes));
    }
    count = std::min({count, written_ - from, directory().FileBegin(from) + files_.file_units - from});
  }
  if (bytes.empty()) {
    const auto file = directory().FileAt(directory().FileBegin(from));
    if (!file.ok()) return file.status();
    bytes.resize(static_cast<size_t>(count * kBatchUnitBytes));
    const auto read =
        (*file)->ReadAt(static_cast<uint64_t>((from - directory().FileBegin(from)) * kBatchUnitBytes), bytes);
    if (!read.ok()) return read.status();
  }
  std::vector<BatchUnit> units;
  for (size_t at = 0; at < bytes.size(); at += kBatchUnitBytes) units.push_back(DecodeBatchUnit(&bytes[at]));
  return units;
}

Result<int64_t> ConsumeQueue::NumberOf(QueueOffset at) const {
  if (!batched()) return at.value;
  int64_t low = 0;
  int64_t high = 0;
  {
    const MutexLock lock(mutex_);
    if (at < batch_offsets_->min || at >= batch_offsets_->max || removed_)
      return Status(StatusCode::kNotFound, "no such message");
    // Each unit covers at least one message, which narrows the search for a consumer near the end.
    low = std::max(min_, max_ - (batch_offsets_->max - at));
    high = max_ - 1;
  }
  while (low < high) {
    const int64_t middle = low + (high - low) / 2;
    const auto unit = ReadBatchUnits(middle, 1);
    if (!unit.ok()) return unit.status();
    if (unit->front().end() <= at) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

Result<std::vector<QueueUnit>> ConsumeQueue::ReadMessages(QueueOffset from, size_t count) const {
  std::vector<QueueUnit> messages;
  auto number = NumberOf(from);
  if (count == 0 || number.status().code() == StatusCode::kNotFound) return messages;
  if (!number.ok()) return number.status();
  count = std::min(count, size_t{1} << 16);
  const auto units = ReadBatchUnits(*number, static_cast<int64_t>(count));
  if (!units.ok()) return units.status();
  for (BatchUnit batch : *units) {
    if (messages.size() == count) break;
    if (batch.unit.log_offset.value < 0 || from >= batch.end() ||
        (from < batch.first && !UnitChecker(*this).IsGapBefore(*number, batch))) {
      messages.emplace_back();  // Readers wait at a zeroed unit.
      break;
    }
    batch.unit.tags_code = kTagsInRecord;
    for (; from < batch.end() && messages.size() < count; from += 1) {
      messages.push_back(from < batch.first ? QueueUnit{{0}, kFillerRecordBytes, 0} : batch.unit);
    }
    ++*number;
  }
  return messages;
}

Status ConsumeQueue::WriteBatchEndChecksum() const {
  int64_t number = 0;
  QueueOffset end;
  {
    const MutexLock lock(mutex_);
    if (min_ != max_ || written_ != max_) return {};
    number = max_ - 1;
    end = batch_offsets_->max;
  }
  // No truncation can rewrite the unit of a deleted record.
  auto last = UnitAt(number);
  if (!last || !records().IsDeleted(last->unit.log_offset)) return {};
  const int64_t file_begin = directory().FileBegin(number);
  const auto file = directory().FileAt(file_begin);
  if (!file.ok()) return file.status();
  const auto at = static_cast<uint64_t>((number - file_begin) * kBatchUnitBytes + kBatchChecksumAt);
  char bytes[sizeof(uint32_t)] = {};
  if (const auto read = (*file)->ReadAt(at, bytes); !read.ok()) return read.status();
  // Either field may be corrupt already. The previous unit tells which.
  const auto previous = UnitAt(number - 1);
  if (last->first == (previous ? previous->end() : QueueOffset{0})) {
    last->count = static_cast<int32_t>(end - last->first);
  } else {
    last->first = end - last->count;
  }
  const uint32_t checksum = BatchEndChecksum(*last);
  if (LoadBigEndian<uint32_t>(bytes) == checksum) return {};
  StoreBigEndian<uint32_t>(bytes, checksum);
  const std::string_view pieces[] = {{bytes, sizeof(bytes)}};
  return (*file)->WriteAt(at, pieces);
}

Status ConsumeQueue::LoadBatchOffsetRange() {
  if (batch_offsets_ == nullptr) return {};
  const OffsetRange all = unit_range();
  const auto max = UnitChecker(*this).MaxOffsetAt(all.max.value);
  const auto min = max.ok() ? UnitChecker(*this).MinOffsetAt(all.min.value, *max) : max;
  if (!min.ok()) return min.status().Annotate(StrCat("read ", directory().Directory()));
  const MutexLock lock(mutex_);
  *batch_offsets_ = {*min, *max};
  return {};
}

}  // namespace orbitmq::store
