// SPDX-License-Identifier: Apache-2.0
#include "broker/timer/timer_progress.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

// The wheel settings of the broker that wrote a progress record.
constexpr std::string_view kPrecisionProperty = "ORBITMQ_PRECISION_MS";
constexpr std::string_view kWindowProperty = "ORBITMQ_WINDOW_MS";
constexpr std::string_view kProgressVersion = "v1";
// Bounds the cost of decoding a peer's input. Omitting ranges can repeat deliveries but never loses one.
constexpr size_t kProgressRangesMax = 1024;

bool Implies(const TimerProgress::FinishedRange& a, const TimerProgress::FinishedRange& b) {
  return a.offset_end >= b.offset_end && a.key_end >= b.key_end && a.scope >= b.scope;
}

}  // namespace

bool TimerProgress::Covers(const TimerEntry& entry) const {
  return entry.kind == TimerEntry::Kind::kInvalid ||
         std::ranges::any_of(ranges_, [&entry](const FinishedRange& range) {
           return entry.offset < range.offset_end &&
                  (range.scope == Scope::kDeliveriesAndRolls ? entry.key() : entry.due()) < range.key_end;
         });
}

bool TimerProgress::Add(const FinishedRange& range) {
  if (range.offset_end <= 0 || range.key_end.at_ms <= 0) return false;
  if (std::ranges::any_of(ranges_, [&range](const FinishedRange& known) { return Implies(known, range); }))
    return false;
  std::erase_if(ranges_, [&range](const FinishedRange& known) { return Implies(range, known); });
  ranges_.push_back(range);
  return true;
}

bool TimerProgress::Add(const TimerProgress& other) {
  bool added = false;
  for (const FinishedRange& range : other.ranges_) added |= Add(range);
  return added;
}

int64_t TimerProgress::floor() const {
  int64_t floor = 0;
  for (const FinishedRange& range : ranges_) {
    if (range.key_end == kLastTimerKey) floor = std::max(floor, range.offset_end);
  }
  return floor;
}

TimerProgress TimerProgress::Below(int64_t end) const {
  TimerProgress narrowed;
  for (const FinishedRange& range : ranges_)
    narrowed.Add({std::min(range.offset_end, end), range.key_end, range.scope});
  return narrowed;
}

TimerProgress TimerProgress::DeliveriesOnly(int64_t margin_ms) const {
  TimerProgress narrowed;
  for (FinishedRange range : ranges_) {
    if (range.key_end != kLastTimerKey) {
      range.key_end.at_ms -= margin_ms;
      range.scope = Scope::kDeliveries;
    }
    narrowed.Add(range);
  }
  return narrowed;
}

std::string TimerProgress::Encode() const {
  std::string text(kProgressVersion);
  for (const FinishedRange& range : ranges_) {
    StrAppend(text, ' ', range.scope == Scope::kDeliveriesAndRolls ? 'r' : 'd', ',', range.offset_end, ',',
              range.key_end.at_ms, ',', range.key_end.offset);
  }
  return text;
}

std::optional<TimerProgress> TimerProgress::Decode(std::string_view text) {
  const auto words = Split(text, ' ');
  if (words.front() != kProgressVersion) return std::nullopt;
  TimerProgress progress;
  for (size_t i = 1; i < std::min(words.size(), kProgressRangesMax); ++i) {
    const auto fields = Split(words[i], ',');
    if (fields.size() != 4 || (fields[0] != "r" && fields[0] != "d")) return std::nullopt;
    const auto below = ParseInt<int64_t>(fields[1]);
    const auto at_ms = ParseInt<int64_t>(fields[2]);
    const auto offset = ParseInt<int64_t>(fields[3]);
    if (!below || !at_ms || !offset) return std::nullopt;
    progress.Add(
        {*below, {*at_ms, *offset}, fields[0] == "r" ? Scope::kDeliveriesAndRolls : Scope::kDeliveries});
  }
  return progress;
}

PutMessage TimerProgressMessage(std::string_view encoded, const TimerWheel& wheel,
                                const HostAddress& store_host, WallTime now) {
  PutMessage message;
  message.topic = names::kWheelTimerTopic;
  message.queue_id = TimerProgressQueue().queue_id;
  AppendProperty(message.properties, kPrecisionProperty, StrCat(wheel.precision_ms));
  AppendProperty(message.properties, kWindowProperty, StrCat(wheel.window_ms));
  message.born_time = now;
  message.born_host = message.store_host = store_host;
  message.body = encoded;
  return message;
}

Result<TimerProgress> ReadTimerProgress(store::MessageStore& store, const TimerWheel& wheel) {
  const auto records = store.Range(TimerProgressQueue());
  const auto timers = store.Range(TimerQueue());
  if (!records || !timers || timers->min == timers->max) return TimerProgress();
  const auto first = store.ReadUnits(TimerQueue(), timers->min, 1);
  for (int64_t offset = records->max.value - 1; offset >= records->min.value; --offset) {
    const auto unit = store.ReadUnits(TimerProgressQueue(), QueueOffset{offset}, 1);
    if (unit.empty() || first.empty()) {
      return Status(StatusCode::kIoError, StrCat("cannot read the queues of ", names::kWheelTimerTopic));
    }
    const auto record = ReadMessage(store, unit.front().log_offset);
    if (!record.ok() && !IsPermanentReadError(record.status())) return record.status();
    auto progress = record.ok() ? TimerProgress::Decode(record->view.body) : std::nullopt;
    if (!progress) continue;
    // All records that it covers have expired. On a slave that never had them, the queue may have restarted
    // at 0.
    if (record->view.log_offset < first.front().log_offset) break;
    // A replica of a repaired log may have reused the offsets of removed records.
    const auto older_end = store.FirstOffsetFrom(TimerQueue(), record->view.log_offset);
    if (!older_end.ok()) return older_end.status();
    progress = progress->Below(older_end->value);
    const int64_t precision = TimeProperty(record->view.properties, kPrecisionProperty).value_or(0);
    if (precision != wheel.precision_ms) return progress->DeliveriesOnly(precision);
    if (TimeProperty(record->view.properties, kWindowProperty) != wheel.window_ms)
      return progress->DeliveriesOnly(0);
    return *progress;
  }
  return TimerProgress();
}

bool TimersFinishedBelow(store::MessageStore& store, const TimerWheel& wheel, LogOffset end) {
  const auto progress = ReadTimerProgress(store, wheel);
  if (!progress.ok()) return false;
  const store::OffsetRange range = store.Range(TimerQueue()).value_or(store::OffsetRange{});
  for (int64_t offset = std::max(progress->floor(), range.min.value); offset < range.max.value; ++offset) {
    const auto record = ReadMessageAtQueueOffset(store, TimerQueue(), offset);
    if (!record.ok()) return false;
    if (record->view.log_offset >= end) break;
    const auto entry = TimerEntryOf(record->view, wheel);
    if (!entry.ok() || !progress->Covers(*entry)) return false;
  }
  return true;
}

}  // namespace orbitmq::broker
