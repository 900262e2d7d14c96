// SPDX-License-Identifier: Apache-2.0
#include "store/queue/unit_checker.h"

#include <algorithm>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

// A corrupt sector can leave a plausible but wrong unit at each of its ends.
constexpr int kConfirmingUnits = 3;
constexpr int64_t kUnitsPerConfirmingRead = 256;

}  // namespace

std::optional<LogOffset> UnitChecker::PositionOf(int64_t number) const {
  const auto stored = queue_.UnitAt(number);
  if (!stored) return std::nullopt;
  const LogOffset position = stored->unit.log_offset;
  if (records_.Holds(queue_.key(), stored->first, position)) return position;
  const auto previous = queue_.UnitAt(number - 1);
  const LogOffset low = previous ? previous->unit.log_offset : LogOffset{0};
  // A zeroed sector can end inside the log offset.
  const bool in_order = position.value >= 0 && position >= low && (!previous || HasPosition(previous->unit));
  return in_order && HasPosition(stored->unit) ? std::optional(position) : std::nullopt;
}

std::optional<LogOffset> UnitChecker::EndOfRecord(int64_t number) const {
  const auto stored = queue_.UnitAt(number);
  if (!stored) return std::nullopt;
  const LogOffset position = stored->unit.log_offset;
  const auto record = records_.Find(queue_.key(), position);
  if (!(record.ok() && record->Holds(stored->first)) && !PositionOf(number)) return std::nullopt;
  return RecordEndOf({position, record.ok() ? record->bytes : stored->unit.record_bytes});
}

Result<bool> UnitChecker::Confirms(const QueueUnit& unit, QueueOffset at) const {
  if (!HasPosition(unit)) return false;
  if (unit.record_bytes == kRemovedRecordBytes) return true;
  const auto record = records_.Find(queue_.key(), unit.log_offset);
  if (!record.ok() && record.status().code() != StatusCode::kNotFound) return record.status();
  return record.ok() && record->Holds(at);
}

bool UnitChecker::IsConfirmed(QueueOffset at) const {
  const auto units = queue_.Read(at, 1);
  if (units.empty()) return false;
  const auto confirmed = Confirms(units[0], at);
  return confirmed.ok() && *confirmed;
}

bool UnitChecker::IsBelow(QueueOffset at, LogOffset position) const {
  if (const LogOffset end = queue_.end_log_offset(); end.value != 0 && end <= position) return true;
  const auto number = queue_.NumberOf(at);
  if (!number.ok() || PositionOf(*number).value_or(position) >= position) return false;
  // With a corrupt count, a batch unit claims the messages of the next one.
  const auto next = queue_.batched() ? queue_.UnitAt(*number + 1) : std::nullopt;
  return !next || at < next->first;
}

Result<QueueOffset> UnitChecker::FirstConfirmedFrom(LogOffset position) const {
  const auto [min, max] = queue_.range();
  if (queue_.end_log_offset() <= position) return max;
  auto first = queue_.FirstOffsetFrom({min, max}, position);
  while (first.ok() && *first < max) {
    const auto units = queue_.ReadUnlessHidden(*first, 1);
    if (!units.ok()) return units.status();
    if (units->empty() || (HasPosition(units->front()) && units->front().log_offset < position)) {
      first = queue_.FirstOffsetFrom({*first + 1, max}, position);
      continue;
    }
    const auto confirmed = Confirms(units->front(), *first);
    if (!confirmed.ok()) return confirmed.status();
    if (*confirmed) break;
    *first += 1;
  }
  return first;
}

OffsetRange UnitChecker::HiddenFrom(LogOffset position, LogOffset log_min) const {
  const QueueOffset end = queue_.range().min;
  QueueOffset begin = end;
  bool follows_missing_unit = false;
  for (int64_t low = 0, high = queue_.unit_range().min.value; low < high;) {
    const int64_t middle = low + (high - low) / 2;
    const std::optional<BatchUnit> unit = queue_.UnitAt(middle);
    if (unit && unit->unit.log_offset >= position) {
      begin = unit->first;
      high = middle;
    } else {
      follows_missing_unit = !unit;
      low = middle + 1;
    }
  }
  return {follows_missing_unit && log_min > position ? QueueOffset{0} : begin, end};
}

QueueOffset UnitChecker::FirstAtOrAfter(LogOffset at, OffsetRange range) const {
  auto [low, high] = range;
  while (low < high) {
    const QueueOffset middle = low + (high - low) / 2;
    const auto units = queue_.ReadUnits(middle, 1);
    // An unreadable unit counts as below `at`, because readers cannot use it either.
    const bool below = units.empty() || IsFiller(units[0]) || units[0].log_offset < at;
    if (below) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

// A filler, a corrupt unit or a lost file can lead the search past any number of intact units, so those
// before its result must confirm it.
std::optional<QueueOffset> UnitChecker::FirstToKeep(LogOffset log_min, OffsetRange range) const {
  QueueOffset first = FirstAtOrAfter(log_min, range);
  int confirmations = 0;
  std::vector<QueueUnit> units;  // Those just below `at`.
  for (QueueOffset at = first; at > range.min && confirmations < kConfirmingUnits;) {
    if (units.empty()) {
      const QueueOffset from{std::max(
          {range.min.value, queue_.directory().FileBegin(at.value - 1), at.value - kUnitsPerConfirmingRead})};
      units = queue_.ReadUnits(from, static_cast<size_t>(at - from));
      if (std::ssize(units) < at - from) {
        if (!units.empty() || queue_.directory().HasFileFor(from.value)) return std::nullopt;
        at = {queue_.directory().FileBegin(from.value)};
        continue;
      }
    }
    const QueueUnit unit = units.back();
    units.pop_back();
    at -= 1;
    if (IsFiller(unit)) continue;
    if (confirmations == 0 && PositionOf(at.value).value_or(log_min) >= log_min) {
      first = at;  // Its record may still be in the log.
      if (unit.log_offset < log_min) continue;
    }
    if (!HasPosition(unit)) continue;
    ++confirmations;
    if (unit.log_offset < log_min) continue;
    at = first = FirstAtOrAfter(log_min, {range.min, at});
    confirmations = 0;
    units.clear();
  }
  return first;
}

// A corrupt unit could mislead a binary search by any distance. This also visits hidden units, because the
// new leader reuses their queue offsets.
Result<QueueOffset> UnitChecker::FirstToDrop(LogOffset log_end, ConsumeQueue::EndFillers fillers) const {
  const auto [_, min, max, queue_end] = queue_.bounds();
  const bool follower = fillers == ConsumeQueue::EndFillers::kDrop;
  QueueOffset first = max;
  std::vector<QueueUnit> units;  // Those just below `at`.
  for (QueueOffset at = max; at.value > 0;) {
    const QueueOffset from = std::max(min, at - kUnitsPerConfirmingRead);
    if (units.empty() && from < at) {
      units = queue_.ReadUnits(from, static_cast<size_t>(at - from));
      if (std::ssize(units) < at - from) units.clear();
    }
    if (units.empty()) {
      const auto single = queue_.UnitBefore(at);
      if (!single.ok()) return single.status();
      if (!*single) break;
      units.push_back(**single);
    }
    const QueueUnit unit = units.back();
    units.pop_back();
    at -= 1;
    if (IsFiller(unit) && follower && first == at + 1) first = at;
    if (!HasPosition(unit)) continue;
    if (unit.log_offset < log_end) {
      if (PositionOf(at.value).value_or(log_end) < log_end) break;
    } else if (!follower || unit.log_offset < queue_end) {  // After a power loss, units can be in any order.
      first = at;
    }
  }
  return first;
}

bool UnitChecker::MatchesRecord(const BatchUnit& batch) const {
  if (batch.unit.record_bytes == kRemovedRecordBytes) return true;
  const auto record = records_.Find(queue_.key(), batch.unit.log_offset);
  return record.ok() && record->offsets.min == batch.first && record->offsets.max == batch.end();
}

// A repair leaves gaps, but so does a corrupt offset or count in either unit.
bool UnitChecker::IsGapBefore(int64_t number, const BatchUnit& batch) const {
  if (!MatchesRecord(batch)) return false;
  if (number <= queue_.unit_range().min.value) return true;
  const auto previous = queue_.UnitAt(number - 1);
  return previous && MatchesRecord(*previous);
}

Result<OffsetRange> UnitChecker::OffsetsOf(int64_t number) const {
  const auto units = queue_.ReadBatchUnits(number, 1);
  if (!units.ok()) return units.status();
  const BatchUnit& batch = units->front();
  const OffsetRange stored{batch.first, batch.end()};
  const auto record = records_.Find(queue_.key(), batch.unit.log_offset);
  if (!record.ok()) return stored;
  if (record->offsets.min == stored.min) return record->offsets;
  // If the offsets continue those of the previous unit, it is the log offset that is corrupt.
  const auto previous = queue_.UnitAt(number - 1);
  return stored.min == (previous ? previous->end() : QueueOffset{0}) ? stored : record->offsets;
}

Result<QueueOffset> UnitChecker::MaxOffsetAt(int64_t number) const {
  if (!queue_.batched()) return QueueOffset{number};
  // Try the previous unit first, because a unit that is about to be truncated may be torn.
  for (const int64_t at : {number - 1, number}) {
    const auto offsets = OffsetsOf(at);
    if (offsets.ok()) return at == number ? offsets->min : offsets->max;
    if (offsets.status().code() != StatusCode::kNotFound) return offsets.status();
  }
  return QueueOffset{0};
}

// Either unit may be corrupt, and a minimum that is too high would hide messages.
Result<QueueOffset> UnitChecker::MinOffsetAt(int64_t number, QueueOffset max) const {
  const auto previous_end = MaxOffsetAt(number);
  const auto first = queue_.batched() && previous_end.ok() ? queue_.UnitAt(number) : std::nullopt;
  if (!first) return previous_end;
  const QueueOffset lower = std::min(*previous_end, first->first);
  return lower.value >= 0 && lower <= max ? lower : QueueOffset{0};
}

Status UnitChecker::CheckBatchEnd() const {
  if (!queue_.batched()) return {};
  const int64_t number = queue_.unit_range().max.value - 1;
  const auto last = queue_.UnitAt(number);
  if (!last || last->unit.record_bytes == kRemovedRecordBytes ||
      records_.Find(queue_.key(), last->unit.log_offset).ok())
    return {};
  const auto previous = queue_.UnitAt(number - 1);
  const int64_t gap = last->first - (previous ? previous->end() : QueueOffset{0});
  const bool zeroed = last->count <= 0 || (!HasPosition(last->unit) && last->first.value == 0);
  if (!zeroed && (gap == 0 || (gap > 0 && records_.IsDeleted(last->unit.log_offset)))) return {};
  return {StatusCode::kCorrupt,
          StrCat("the last entries in ", queue_.directory().Directory(),
                 " are corrupt; replace this replica, or run mqstore repair. If all messages of that queue "
                 "have expired, move the directory away instead, and restart its consumers")};
}

}  // namespace orbitmq::store
