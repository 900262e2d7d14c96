// SPDX-License-Identifier: Apache-2.0
#include "store/write/queue_builder.h"

#include <algorithm>

#include "common/base/injected_bug.h"
#include "common/base/java_hash.h"
#include "common/base/java_int.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"

namespace orbitmq::store {
namespace {
// Apache's default delay if no delay levels are configured.
constexpr int64_t kUnknownLevelDelayMs = 1000;
constexpr uint64_t kDoubleDispatchEvery = 97;
}  // namespace

int64_t TagsCodeOf(const MessageView& record, const std::vector<Duration>& delay_levels) {
  if (record.topic == names::kScheduleTopic) {
    const auto text = FindProperty(record.properties, property::kDelayTimeLevel);
    const auto level = text ? ParseJavaInt<int32_t>(*text) : std::nullopt;
    if (level && *level > 0) {
      int64_t delay_ms = kUnknownLevelDelayMs;
      if (!delay_levels.empty()) {
        const size_t index = std::min(static_cast<size_t>(*level), delay_levels.size()) - 1;
        delay_ms = std::chrono::duration_cast<Millis>(delay_levels[index]).count();
      }
      return ToEpochMillis(record.store_time) + delay_ms;
    }
  }
  return TagsCode(FindProperty(record.properties, property::kTags).value_or(""));
}

std::vector<int64_t> PackedTagsCodesOf(const MessageView& record, const PackedProperties& packed) {
  if (!IsPackedBatch(record.sys_flag)) return {};
  // If the body is corrupt, readers must find that out instead of filtering the record away.
  std::vector<int64_t> codes(static_cast<size_t>(MessageCountOf(record)), kTagsInRecord);
  std::ranges::transform(packed, codes.begin(), TagsCode, &IndexedProperties::tag);
  return codes;
}

QueueBuilder::AddResult QueueBuilder::PutIntoQueue(const MessageView& record,
                                                   const PackedProperties& packed) {
  queues_.clock_setbacks().Observe(record.log_offset, record.store_time);
  AddResult result;
  if (!IsQueued(record.sys_flag)) return result;
  using Record = QueueTable::Record;
  const bool for_batch_queue = IsInnerBatch(record.sys_flag) && !IsPackedBatch(record.sys_flag);
  const Record kind = for_batch_queue ? Record::kInnerBatch : Record::kSingle;
  result.message_count = MessageCountOf(record);
  result.packed_tags_codes = PackedTagsCodesOf(record, packed);
  result.tags_code = TagsCodeOf(record, options_.delay_levels);
  const auto enter = [&](std::string_view topic, QueueId id, QueueOffset at) {
    if (deleted_.Covers(topic, record)) return false;
    const QueueUnit unit{record.log_offset, record.total_bytes, result.tags_code};
    const auto outcome = queues_.Put(topic, id, {unit, at, result.message_count, record.store_time}, kind,
                                     result.packed_tags_codes);
    return outcome == ConsumeQueue::PutOutcome::kStored ||
           outcome == ConsumeQueue::PutOutcome::kTopicRecreated;
  };
  result.entered_queue = enter(record.topic, record.queue_id, record.queue_offset);
  if (BugInjected(Bug::kDoubleDispatch) &&
      static_cast<uint64_t>(record.queue_offset.value) % kDoubleDispatchEvery == kDoubleDispatchEvery - 1) {
    enter(record.topic, record.queue_id, record.queue_offset + 1);
  }
  for (const LightQueuePosition& position : LightQueuePositionsOf(record)) {
    // A replica that lacks the option can still be elected, and would then restart the lite topics at offset
    // 0.
    if (!options_.has_light_queues() && ParentOrSelf(position.queue) != record.topic) continue;
    if (enter(position.queue, 0, position.offset)) result.lmq_positions.push_back(position);
  }
  if (IsSendForbiddenTopic(record.topic)) ReserveLightQueues(record);
  return result;
}

// A delayed or half message enters its light queues on delivery, which no limit may prevent. They must
// therefore count towards maxLightQueues until then, also after a restart and on a promoted slave.
void QueueBuilder::ReserveLightQueues(const MessageView& record) {
  if (!options_.has_light_queues()) return;
  const auto names = LightQueuesOf(record.properties);
  if (!names.ok() || names->empty() || IsRetryOrDeadLetter(record.topic, record.properties)) return;
  for (const std::string_view name : *names) {
    if (!IsLiteQueue(name) && !deleted_.Covers(name, record)) queues_.Reserve(name);
  }
}

Result<QueueBuilder::AddResult> QueueBuilder::AddToQueueAndIndex(const MessageView& record) {
  const PackedProperties packed = PackedPropertiesOf(record);
  if (Status s = index_.Put(record, packed); !s.ok()) return s;
  return PutIntoQueue(record, packed);
}

}  // namespace orbitmq::store
