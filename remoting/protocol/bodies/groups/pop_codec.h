// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"
#include "remoting/protocol/headers/pop.h"

// Codecs for the pop formats that are not plain header fields: receipt handles, the offset lists in a
// response, and the batch acknowledgement body. Threads: any.
namespace orbitmq::proto {

// The revive_qid that marks an ordered pop.
inline constexpr int32_t kOrderedReviveQueue = 999;

// The topic that a popped message was read from. The values are wire values.
enum class PopSource : uint8_t {
  kTopic = 0,
  kRetryV1 = 1,  // %RETRY%group_topic
  kRetryV2 = 2,  // %RETRY%group+topic
};
PopSource PopSourceOf(std::string_view stored_topic);
// Returns the name of the topic that `source` refers to when `group` pops `topic`.
std::string StoredTopic(PopSource source, std::string_view topic, std::string_view group);
// The inverse of StoredTopic: returns the topic that the group requested. A name that is not a pop retry
// topic of `group` is returned unchanged.
std::string_view PoppedTopic(std::string_view stored_topic, std::string_view group);

// The receipt handle, which identifies one delivery of one message (field extraInfo, property POP_CK).
// Format: the members in this order, separated by single spaces.
struct PopHandle {
  int64_t start_offset = 0;  // The offset at which the pop started reading this queue.
  int64_t pop_time_ms = 0;   // By the broker's clock.
  int64_t invisible_ms = 0;
  int32_t revive_queue = 0;
  PopSource source = PopSource::kTopic;
  std::string_view broker_name{};  // Points into the parsed text.
  int32_t queue_id = 0;
  std::optional<int64_t> offset{};  // Old clients omit it. Requests also carry it in their header.
  friend bool operator==(const PopHandle&, const PopHandle&) = default;
};
std::string EncodePopHandle(const PopHandle& handle);
// Does not allocate. Ignores further fields, which Apache's proxy appends. Fails with kInvalidArgument.
Result<PopHandle> ParsePopHandle(std::string_view text);

// The messages that one pop returned from one queue.
struct PoppedQueue {
  PopSource source = PopSource::kTopic;
  int32_t queue_id = 0;
  int64_t start_offset = 0;
  std::vector<int64_t> offsets{};  // Ascending; one per message from this queue in the response.
  // The number of earlier deliveries of each offset. Empty unless the pop is ordered.
  std::vector<int32_t> order_counts{};
  friend bool operator==(const PoppedQueue&, const PoppedQueue&) = default;
};
// Adds a queue, which must have at least one offset, to the three lists in `reply`. Java clients reject a
// queue that is listed twice.
void AddPoppedQueue(PopMessageResponseHeader& reply, const PoppedQueue& queue);
// Fails with kCorrupt.
Result<std::vector<PoppedQueue>> ParsePoppedQueues(const PopMessageResponseHeader& reply);

// Acks of messages whose handles differ only in the offset.
struct BatchAck {
  std::string consumer_group{};
  std::string topic{};  // The topic that the group requested, regardless of `source`.
  PopSource source = PopSource::kTopic;
  int32_t queue_id = 0;
  int64_t start_offset = 0;
  int64_t pop_time_ms = 0;
  int64_t invisible_ms = 0;
  int32_t revive_queue = 0;
  // Encoded as a bit set based at start_offset, so each must satisfy FitsBatchAck. Ascending after decoding.
  std::vector<int64_t> offsets{};
  friend bool operator==(const BatchAck&, const BatchAck&) = default;
};
inline bool FitsBatchAck(int64_t start_offset, int64_t offset) {
  constexpr int64_t kBitsMax = 1 << 16;
  return start_offset >= 0 && offset >= start_offset && offset - start_offset < kBitsMax;
}

// The body of BATCH_ACK_MESSAGE (200151), which has no header.
struct BatchAcks {
  std::string broker_name{};
  std::vector<BatchAck> acks{};
  friend bool operator==(const BatchAcks&, const BatchAcks&) = default;
};
// Each bit in the body decodes to eight bytes, so the frame size limit alone does not bound memory.
inline constexpr size_t kBatchAckOffsetsMax = 1 << 16;
std::string EncodeBatchAcks(const BatchAcks& batch);
// Fails with kCorrupt, or with kResourceExhausted if there are more than kBatchAckOffsetsMax offsets in
// total.
Result<BatchAcks> DecodeBatchAcks(std::string_view json);

}  // namespace orbitmq::proto
