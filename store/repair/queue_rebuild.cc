// SPDX-License-Identifier: Apache-2.0
#include "store/repair/queue_rebuild.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/queue/light_queues.h"
#include "store/write/queue_builder.h"

namespace orbitmq::store {
namespace {

// Bounds the memory. The reader that reaches the remaining corrupt units starts another rebuild.
constexpr int64_t kRebuiltUnitsAheadMax = 1'000'000;

// Without a result, the entire queue is suspect.
int64_t SuspectUnitOf(const ConsumeQueue& queue, QueueOffset unreadable) {
  const Result<int64_t> number = queue.NumberOf(unreadable);
  return number.ok() ? *number : INT64_MAX;
}

}  // namespace

QueueRebuild::QueueRebuild(std::shared_ptr<ConsumeQueue> queue, QueueOffset unreadable,
                           LogOffset first_record, const StoreOptions& options)
    : queue_(std::move(queue)),
      options_(options),
      unit_bytes_(queue_->batched() ? kBatchUnitBytes : kUnitBytes),
      queue_end_(queue_->end_log_offset()),
      suspect_unit_(SuspectUnitOf(*queue_, unreadable)),
      log_begin_(first_record),
      begin_(queue_->range().min),
      first_unit_(queue_->unit_range().min.value) {
  FindAnchor();
}

void QueueRebuild::FindAnchor() {
  if (suspect_unit_ == INT64_MAX) return;
  for (int64_t distance = 1; suspect_unit_ - distance >= first_unit_; distance *= 2) {
    const auto unit = queue_->UnitAt(suspect_unit_ - distance);
    if (!unit) continue;
    const auto record = queue_->records().Find(queue_->key(), unit->unit.log_offset);
    if (!record.ok() || !record->Holds(unit->first)) continue;
    anchored_ = true;
    log_begin_ = unit->unit.log_offset;
    begin_ = std::max(begin_, record->offsets.min);
    first_unit_ = queue_->batched() ? suspect_unit_ - distance : begin_.value;
    return;
  }
}

Result<Progress> QueueRebuild::Add(const MessageView& record) {
  const auto first = FirstOffsetIn(record, queue_->topic(), queue_->id());
  if (!first || first->value > kQueueOffsetMax || !IsQueued(record.sys_flag)) return Progress::kMore;
  const bool tags_in_record = IsInnerBatch(record.sys_flag) && !queue_->batched();
  const int64_t tags_code = tags_in_record ? kTagsInRecord : TagsCodeOf(record, options_.delay_levels);
  const BatchUnit unit{
      {record.log_offset, record.total_bytes, tags_code}, *first, MessageCountOf(record), record.store_time};
  if (*first != next_) {
    if (anchored_ && next_)
      return Status(StatusCode::kNotFound, StrCat("the log has no record for offset ", next_->value));
    units_.clear();
    next_.reset();
    changed_ = false;
    if (*first > begin_ || unit.end() <= begin_) return Progress::kMore;
  }
  const bool past_suspect = next_unit() > suspect_unit_;
  const bool matches = Append(unit, PackedTagsCodesOf(record, PackedPropertiesOf(record)));
  changed_ = changed_ || !matches;
  next_ = unit.end();
  const bool complete = (matches && past_suspect) || RecordEndOf(unit.unit) >= queue_end_;
  const bool large = anchored_ && next_unit() - suspect_unit_ >= kRebuiltUnitsAheadMax;
  return complete || large ? Progress::kIdle : Progress::kMore;
}

bool QueueRebuild::Append(const BatchUnit& unit, std::span<const int64_t> tags_codes) {
  const auto has_position = [&unit](const QueueUnit& stored) {
    return stored.log_offset == unit.unit.log_offset && stored.record_bytes == unit.unit.record_bytes;
  };
  if (queue_->batched()) {
    const auto stored = queue_->UnitAt(next_unit());
    EncodeBatchUnit(unit, units_);
    return stored && has_position(stored->unit) && stored->first == unit.first && stored->count == unit.count;
  }
  const QueueOffset from = std::max(begin_, unit.first);
  const auto count = static_cast<size_t>(unit.end() - from);
  EncodeUnits(unit, from, tags_codes, units_);
  const auto stored = queue_->ReadUnits(from, count);
  return stored.size() == count && std::ranges::all_of(stored, has_position);
}

}  // namespace orbitmq::store
