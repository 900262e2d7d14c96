// SPDX-License-Identifier: Apache-2.0
#include "store/queue/light_queues.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "store/api/inner_batch.h"

namespace orbitmq::store {
namespace {

// As in Java, trailing commas are ignored.
std::vector<std::string_view> CommaList(std::string_view properties, std::string_view name) {
  std::string_view list = FindProperty(properties, name).value_or("");
  list = list.substr(0, list.find_last_not_of(',') + 1);
  return IsBlank(list) ? std::vector<std::string_view>() : Split(list, ',');
}

std::vector<std::string_view> LightQueueOffsetsOf(const MessageView& record) {
  // In these topics, copies made by Apache's brokers still carry the original message's offsets.
  if (IsInnerBatch(record.sys_flag) || IsRetryTopic(record.topic) || record.topic == names::kScheduleTopic ||
      record.topic.starts_with(names::kSystemTopicPrefix)) {
    return {};
  }
  return CommaList(record.properties, property::kInnerMultiQueueOffset);
}

}  // namespace

bool IsValidLmqName(std::string_view name) {
  constexpr size_t kNameBytesMax = 255;
  const auto illegal = [](char c) { return c == '/' || static_cast<unsigned char>(c) < ' '; };
  return IsLightQueue(name) && name.size() <= kNameBytesMax && std::ranges::none_of(name, illegal) &&
         IsUtf8(name) &&
         name.find("@%LMQ%") == std::string_view::npos;  // Separates queue and group in consumer offset keys.
}

bool MayEnterLightQueue(std::string_view topic, std::string_view queue) {
  const auto lite = ParseLiteQueue(queue);
  return !lite || lite->parent == topic;
}

bool IsRetryOrDeadLetter(std::string_view topic, std::string_view properties) {
  if (IsSendForbiddenTopic(topic)) topic = FindProperty(properties, property::kRealTopic).value_or(topic);
  return IsRetryTopic(topic) || IsDlqTopic(topic);
}

Result<std::vector<std::string_view>> LightQueuesOf(std::string_view properties) {
  auto queues = CommaList(properties, property::kInnerMultiDispatch);
  std::set<std::string_view> seen;
  for (const std::string_view queue : queues) {
    if (IsValidLmqName(queue) && seen.insert(queue).second) continue;
    return Status(
        StatusCode::kInvalidArgument,
        StrCat("property INNER_MULTI_DISPATCH has an invalid or repeated name '", Printable(queue),
               "'; list each queue once, with the prefix %LMQ%, in at most 255 bytes of UTF-8 without "
               "'/', '@%LMQ%' and control characters"));
  }
  return queues;
}

int64_t LightQueuesThatFit(const DiskSpace& space) {
  constexpr uint64_t kInodesPerQueue = 3;
  constexpr uint64_t kReservedShare = 10;
  if (space.total_inodes == 0) return INT32_MAX;
  const uint64_t usable =
      space.free_inodes - std::min(space.free_inodes, space.total_inodes / kReservedShare);
  return static_cast<int64_t>(std::min<uint64_t>(usable / kInodesPerQueue, INT32_MAX));
}

std::vector<LightQueuePosition> LightQueuePositionsOf(const MessageView& record) {
  std::vector<LightQueuePosition> positions;
  const auto offsets = LightQueueOffsetsOf(record);
  if (offsets.empty()) return positions;
  const auto queues = CommaList(record.properties, property::kInnerMultiDispatch);
  if (queues.size() != offsets.size()) return positions;
  for (size_t i = 0; i < queues.size(); ++i) {
    const auto offset = ParseInt<int64_t>(offsets[i]);
    if (offset && IsValidLmqName(queues[i])) positions.push_back({queues[i], {*offset}});
  }
  return positions;
}

std::optional<QueueOffset> FirstOffsetIn(const MessageView& record, std::string_view topic, QueueId id) {
  if (record.topic == topic && record.queue_id == id) return record.queue_offset;
  if (id != 0 || !IsLightQueue(topic)) return std::nullopt;
  const auto queues = CommaList(record.properties, property::kInnerMultiDispatch);
  const auto offsets = LightQueueOffsetsOf(record);
  const auto index = static_cast<size_t>(std::ranges::find(queues, topic) - queues.begin());
  if (index == queues.size() || queues.size() != offsets.size()) return std::nullopt;
  const auto offset = ParseInt<int64_t>(offsets[index]);
  return offset ? std::optional(QueueOffset{*offset}) : std::nullopt;
}

}  // namespace orbitmq::store
