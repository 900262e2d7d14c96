// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/groups/pop_codec.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/base64.h"
#include "common/base/check.h"
#include "common/base/java_int.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

// Java writes the short field names and accepts both the short and the long ones.
struct WireAck {
  std::string bits{};
  std::string group{};
  int64_t invisible_ms = 0;
  int64_t pop_time_ms = 0;
  int32_t queue = 0;
  std::string source{};
  int32_t revive_queue = 0;
  int64_t start = 0;
  std::string name{};
  std::optional<std::string> bit_set{}, consumer_group{}, retry{}, topic{};
  std::optional<int64_t> invisible_time{}, pop_time{}, start_offset{};
  std::optional<int32_t> queue_id{}, revive_queue_id{};
  ORBITMQ_FIELDS(WireAck, ORBITMQ_OPTIONAL_AS(bits, "b"), ORBITMQ_OPTIONAL_AS(group, "c"),
                 ORBITMQ_OPTIONAL_AS(invisible_ms, "it"), ORBITMQ_OPTIONAL_AS(pop_time_ms, "pt"),
                 ORBITMQ_OPTIONAL_AS(queue, "q"), ORBITMQ_OPTIONAL_AS(source, "r"),
                 ORBITMQ_OPTIONAL_AS(revive_queue, "rq"), ORBITMQ_OPTIONAL_AS(start, "so"),
                 ORBITMQ_OPTIONAL_AS(name, "t"), ORBITMQ_OPTIONAL(bit_set), ORBITMQ_OPTIONAL(consumer_group),
                 ORBITMQ_OPTIONAL(retry), ORBITMQ_OPTIONAL(topic), ORBITMQ_OPTIONAL(invisible_time),
                 ORBITMQ_OPTIONAL(pop_time), ORBITMQ_OPTIONAL(start_offset), ORBITMQ_OPTIONAL(queue_id),
                 ORBITMQ_OPTIONAL(revive_queue_id))
};

struct WireAcks {
  std::vector<WireAck> acks{};
  std::string broker_name{};
  ORBITMQ_FIELDS(WireAcks, ORBITMQ_OPTIONAL(acks), ORBITMQ_OPTIONAL(broker_name))
};

namespace {

// Far larger than any real response. Bounds the cost of the linear searches below.
constexpr size_t kPopListBytesMax = 64 * 1024;

// Removes and returns the text before the next separator in `rest`.
std::string_view NextToken(std::string_view& rest, char separator) {
  const std::string_view word = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(rest.size(), word.size() + 1));
  return word;
}

std::optional<PopSource> ParsePopSource(std::string_view text) {
  if (text.size() != 1 || text[0] < '0' || text[0] > '2') return std::nullopt;
  return static_cast<PopSource>(text[0] - '0');
}

char DigitOf(PopSource source) { return static_cast<char>('0' + static_cast<int>(source)); }

// An entry of a reply's list: "source queue value" or "source qo<queue>%<offset> value".
struct PopListEntry {
  PopSource source;
  int32_t queue_id;
  std::optional<int64_t> offset;
  std::string_view value;
};

// Calls `visit` for each entry. `visit` returns whether the entry is valid.
template <class Visit>
Status ReadPopList(std::string_view name, std::string_view list, Visit visit) {
  for (std::string_view rest = list; !rest.empty();) {
    std::string_view entry = NextToken(rest, ';');
    const auto source = ParsePopSource(NextToken(entry, ' '));
    std::string_view key = NextToken(entry, ' ');
    const bool per_message = key.starts_with("qo");
    const auto queue_id = ParseInt<int32_t>(per_message ? NextToken(key, '%').substr(2) : key);
    const auto offset = per_message ? ParseInt<int64_t>(key) : std::nullopt;
    if (list.size() > kPopListBytesMax || !source || !queue_id || per_message != offset.has_value() ||
        !visit(PopListEntry{*source, *queue_id, offset, entry})) {
      return Status(StatusCode::kCorrupt,
                    StrCat(name, " of a pop response is malformed: '", Printable(list), "'"));
    }
  }
  return {};
}

PoppedQueue* FindPopped(std::vector<PoppedQueue>& queues, const PopListEntry& entry) {
  for (PoppedQueue& queue : queues) {
    if (queue.source == entry.source && queue.queue_id == entry.queue_id) return &queue;
  }
  return nullptr;
}

Result<BatchAck> AckOf(WireAck wire, size_t offsets_max) {
  const auto source = ParsePopSource(wire.retry.value_or(wire.source));
  if (!source) return Status(StatusCode::kCorrupt, "field r must be \"0\", \"1\" or \"2\"");
  const auto bits = FromBase64(wire.bit_set.value_or(std::move(wire.bits)));
  if (!bits) return Status(StatusCode::kCorrupt, "field b must be Base64");
  BatchAck ack{.consumer_group = wire.consumer_group.value_or(std::move(wire.group)),
               .topic = wire.topic.value_or(std::move(wire.name)),
               .source = *source,
               .queue_id = wire.queue_id.value_or(wire.queue),
               .start_offset = wire.start_offset.value_or(wire.start),
               .pop_time_ms = wire.pop_time.value_or(wire.pop_time_ms),
               .invisible_ms = wire.invisible_time.value_or(wire.invisible_ms),
               .revive_queue = wire.revive_queue_id.value_or(wire.revive_queue)};
  if (ack.start_offset < 0 || ack.start_offset > std::numeric_limits<int64_t>::max() / 2) {
    return Status(StatusCode::kCorrupt, StrCat("field so must be a queue offset, but is ", ack.start_offset));
  }
  if (!bits->empty()) ack.offsets.reserve(std::min<size_t>(8 * bits->size(), kPopMessagesMax));
  for (size_t byte = 0; byte < bits->size(); ++byte) {
    int64_t offset = ack.start_offset + static_cast<int64_t>(byte * 8);
    for (unsigned rest = static_cast<uint8_t>((*bits)[byte]); rest != 0; rest >>= 1, ++offset) {
      if ((rest & 1) != 0) ack.offsets.push_back(offset);
    }
    if (ack.offsets.size() > offsets_max) {
      return Status(StatusCode::kResourceExhausted,
                    StrCat("more than ", kBatchAckOffsetsMax,
                           " messages in one request; split it into several requests"));
    }
  }
  return ack;
}

}  // namespace

PopSource PopSourceOf(std::string_view stored_topic) {
  if (!IsRetryTopic(stored_topic)) return PopSource::kTopic;
  return stored_topic.find('+') == std::string_view::npos ? PopSource::kRetryV1 : PopSource::kRetryV2;
}

std::string StoredTopic(PopSource source, std::string_view topic, std::string_view group) {
  if (source == PopSource::kTopic) return std::string(topic);
  return source == PopSource::kRetryV1 ? PopRetryTopic(topic, group) : PopRetryTopicV2(topic, group);
}

std::string_view PoppedTopic(std::string_view stored_topic, std::string_view group) {
  if (!IsRetryTopic(stored_topic)) return stored_topic;
  const std::string_view rest = stored_topic.substr(names::kRetryPrefix.size());
  if (rest.size() < group.size() + 2 || !rest.starts_with(group)) return stored_topic;
  const char separator = rest[group.size()];
  return separator == '_' || separator == '+' ? rest.substr(group.size() + 1) : stored_topic;
}

std::string EncodePopHandle(const PopHandle& handle) {
  std::string text =
      StrCat(handle.start_offset, ' ', handle.pop_time_ms, ' ', handle.invisible_ms, ' ', handle.revive_queue,
             ' ', DigitOf(handle.source), ' ', handle.broker_name, ' ', handle.queue_id);
  if (handle.offset) StrAppend(text, ' ', *handle.offset);
  return text;
}

Result<PopHandle> ParsePopHandle(std::string_view text) {
  std::string_view rest = text;
  const auto start = ParseJavaInt<int64_t>(NextToken(rest, ' '));
  const auto pop_time = ParseJavaInt<int64_t>(NextToken(rest, ' '));
  const auto invisible = ParseJavaInt<int64_t>(NextToken(rest, ' '));
  const auto revive_queue = ParseJavaInt<int32_t>(NextToken(rest, ' '));
  const auto source = ParsePopSource(NextToken(rest, ' '));
  const std::string_view broker_name = NextToken(rest, ' ');
  const auto queue_id = ParseJavaInt<int32_t>(NextToken(rest, ' '));
  const bool has_offset = !rest.empty();
  const auto offset = ParseJavaInt<int64_t>(NextToken(rest, ' '));
  if (!start || !pop_time || !invisible || !revive_queue || !source || !queue_id || (has_offset && !offset)) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("'", Printable(text),
                         "' is not a valid receipt handle; expected 'startOffset popTime "
                         "invisibleTime reviveQid 0|1|2 brokerName queueId offset'"));
  }
  return PopHandle{*start, *pop_time, *invisible, *revive_queue, *source, broker_name, *queue_id, offset};
}

void AddPoppedQueue(PopMessageResponseHeader& reply, const PoppedQueue& queue) {
  ORBITMQ_CHECK(!queue.offsets.empty(), "a listed queue must have messages");
  const auto add = [&queue](std::string& list, const auto&... pieces) {
    StrAppend(list, list.empty() ? "" : ";", DigitOf(queue.source), ' ', pieces...);
  };
  add(reply.start_offset_info, queue.queue_id, ' ', queue.start_offset);
  add(reply.msg_offset_info, queue.queue_id);
  char separator = ' ';
  for (const int64_t offset : queue.offsets)
    StrAppend(reply.msg_offset_info, std::exchange(separator, ','), offset);
  if (queue.order_counts.empty()) return;
  ORBITMQ_CHECK(queue.order_counts.size() == queue.offsets.size(), "each offset must have a count");
  for (size_t i = 0; i < queue.offsets.size(); ++i) {
    if (queue.order_counts[i] == 0) continue;
    add(reply.order_count_info, "qo", queue.queue_id, '%', queue.offsets[i], ' ', queue.order_counts[i]);
  }
  add(reply.order_count_info, queue.queue_id, ' ', std::ranges::min(queue.order_counts));
}

Result<std::vector<PoppedQueue>> ParsePoppedQueues(const PopMessageResponseHeader& reply) {
  std::vector<PoppedQueue> queues;
  Status status = ReadPopList("startOffsetInfo", reply.start_offset_info, [&](const PopListEntry& entry) {
    const auto start = ParseInt<int64_t>(entry.value);
    if (!start || FindPopped(queues, entry) != nullptr) return false;
    queues.push_back({.source = entry.source, .queue_id = entry.queue_id, .start_offset = *start});
    return true;
  });
  if (!status.ok()) return status;
  status = ReadPopList("msgOffsetInfo", reply.msg_offset_info, [&](PopListEntry entry) {
    PoppedQueue* queue = FindPopped(queues, entry);
    if (queue == nullptr || !queue->offsets.empty()) return false;
    queue->offsets.reserve(kPopMessagesMax);
    while (!entry.value.empty()) {
      const auto offset = ParseInt<int64_t>(NextToken(entry.value, ','));
      if (!offset) return false;
      queue->offsets.push_back(*offset);
    }
    return true;
  });
  if (!status.ok()) return status;
  status = ReadPopList("orderCountInfo", reply.order_count_info, [&](const PopListEntry& entry) {
    const auto count = ParseInt<int32_t>(entry.value);
    PoppedQueue* queue = FindPopped(queues, entry);
    if (!count || queue == nullptr) return count.has_value();
    queue->order_counts.resize(queue->offsets.size());
    // A queue's count is the minimum of its messages' counts, so the order of the entries does not matter.
    for (size_t i = 0; i < queue->offsets.size(); ++i) {
      if (entry.offset && *entry.offset != queue->offsets[i]) continue;
      queue->order_counts[i] = std::max(queue->order_counts[i], *count);
    }
    return true;
  });
  if (!status.ok()) return status;
  return queues;
}

std::string EncodeBatchAcks(const BatchAcks& batch) {
  WireAcks wire{.broker_name = batch.broker_name};
  wire.acks.reserve(batch.acks.size());
  for (const BatchAck& ack : batch.acks) {
    std::string bits;
    for (const int64_t offset : ack.offsets) {
      ORBITMQ_CHECK(FitsBatchAck(ack.start_offset, offset), "the offset must fit the bit set");
      const auto bit = static_cast<size_t>(offset - ack.start_offset);
      if (bits.size() <= bit / 8) bits.resize(bit / 8 + 1);
      bits[bit / 8] = static_cast<char>(bits[bit / 8] | 1 << bit % 8);
    }
    wire.acks.push_back({Base64(bits), ack.consumer_group, ack.invisible_ms, ack.pop_time_ms, ack.queue_id,
                         std::string(1, DigitOf(ack.source)), ack.revive_queue, ack.start_offset, ack.topic});
  }
  return EncodeBody(wire);
}

Result<BatchAcks> DecodeBatchAcks(std::string_view json) {
  auto wire = DecodeBody<WireAcks>(json);
  if (!wire.ok()) return wire.status();
  BatchAcks batch{.broker_name = std::move(wire->broker_name)};
  size_t remaining = kBatchAckOffsetsMax;
  for (WireAck& wire_ack : wire->acks) {
    auto ack = AckOf(std::move(wire_ack), remaining);
    if (!ack.ok()) return ack.status().Annotate(StrCat("acks[", batch.acks.size(), "]"));
    remaining -= ack->offsets.size();
    batch.acks.push_back(*std::move(ack));
  }
  return batch;
}

}  // namespace orbitmq::proto
