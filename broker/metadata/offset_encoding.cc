// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/offset_encoding.h"

#include "common/base/strings.h"
#include "remoting/protocol/json/json.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {
namespace {

// Above this size, the JSON omits the tables that no broker reads back, and offsetTable is written directly
// instead of through a sorted copy.
constexpr int64_t kLargeTableSize = 100'000;

void WriteCommitted(const std::string& key_text, const TopicPositions& positions, proto::JsonWriter& json) {
  json.Key(key_text);
  json.BeginObject();
  for (const QueuePosition& queue : positions.queues) {
    if (!queue.committed) continue;
    json.Key(StrCat(queue.id));
    json.Int(*queue.committed);
  }
  json.EndObject();
}

}  // namespace

std::string KeyText(std::string_view group, std::string_view topic) { return StrCat(topic, '@', group); }

void ExportReset(const std::string& key_text, const QueuePosition& queue,
                 proto::ConsumerOffsetSerializeWrapper& to) {
  if (queue.fence) {
    if (!to.fence_table) to.fence_table.emplace();
    (*to.fence_table)[key_text][queue.id] = *queue.fence;
  }
  if (!queue.pending_reset) return;
  auto& resets = queue.topic_deleted ? to.begin_again_table : to.reset_table;
  if (!resets) resets.emplace();
  (*resets)[key_text][queue.id] = *queue.pending_reset;
}

std::string EncodeOffsets(const OffsetTable& table, const proto::DataVersion& version, proto::JsonStyle style,
                          bool with_fences) {
  const bool for_file = style == proto::JsonStyle::kPretty;
  const bool large = table.size() > kLargeTableSize;
  proto::ConsumerOffsetSerializeWrapper all{
      .data_version = version,
      .group_topic_map = std::map<std::string, std::set<std::string>>(),
      .pull_offset_table = std::map<std::string, proto::QueueOffsetMap>()};
  proto::JsonWriter large_table;
  large_table.BeginObject();
  table.ForEach([&](std::string_view group, std::string_view topic, const TopicPositions& positions) {
    const std::string key = KeyText(group, topic);
    for (const QueuePosition& queue : positions.queues) {
      ExportReset(key, queue, all);
      // Apache's broker expects the offsets of %LMQ% groups in a separate table of the file.
      if (for_file && queue.id == 0 && queue.committed && store::IsValidLmqName(group)) {
        if (!all.lmq_offset_table) all.lmq_offset_table.emplace();
        all.lmq_offset_table->emplace(key, *queue.committed);
      }
      if (large) continue;
      if (queue.committed) all.offset_table[key][queue.id] = *queue.committed;
      if (queue.next_pull) (*all.pull_offset_table)[key][queue.id] = *queue.next_pull;
    }
    if (!HasCommitted(positions)) return;
    if (large) return WriteCommitted(key, positions, large_table);
    (*all.group_topic_map)[std::string(group)].emplace(topic);
  });
  large_table.EndObject();
  if (!with_fences) all.fence_table.reset();
  // Apache's broker cannot skip an unknown member with unquoted keys, and would load no offsets at all.
  const bool extended = all.begin_again_table || all.reset_table || all.fence_table;
  std::string json =
      proto::EncodeBody(all, large || (for_file && extended) ? proto::JsonStyle::kStandard : style);
  if (!large) return json;
  constexpr std::string_view kMember = "\"offsetTable\":";
  constexpr std::string_view kEmptyTable = "{}";
  const size_t table_at = json.find(StrCat(kMember, kEmptyTable)) + kMember.size();
  json.replace(table_at, kEmptyTable.size(), large_table.Take());
  return json;
}

}  // namespace orbitmq::broker
