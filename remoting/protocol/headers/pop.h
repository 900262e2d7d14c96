// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "remoting/protocol/field_table.h"
#include "remoting/protocol/headers/common.h"

// Pop headers. With pop, the broker rather than the consumer tracks in-flight messages. Times are in
// milliseconds. pop_codec.h encodes and parses the string fields. headers.h does not include this file.
namespace orbitmq::proto {

inline constexpr int32_t kPopAnyQueue = -1;     // As queue_id: all queues of the topic on this broker.
inline constexpr int32_t kPopMessagesMax = 32;  // Apache's broker rejects a larger max_msg_nums.
// Values of init_mode: where a group with no committed offset starts.
inline constexpr int32_t kPopFromFirst = 0;
inline constexpr int32_t kPopFromLast = 1;

// POP_MESSAGE (200050).
template <class Text>
struct BasicPopMessageRequestHeader {
  Text consumer_group{};
  Text topic{};
  int32_t queue_id = kPopAnyQueue;
  int32_t max_msg_nums = 0;
  int64_t invisible_time = 0;
  int64_t poll_time = 0;
  int64_t born_time = 0;  // When poll_time began, by the client's clock. 0 = when the request arrives.
  int32_t init_mode = kPopFromFirst;
  Text exp_type{};  // Empty = TAG.
  Text exp{};
  bool order = false;
  Text attempt_id{};  // Retrying an ordered pop with the same id returns the same messages.
  BasicTopicRequestHeader<Text> rpc{};
  ORBITMQ_FIELDS(BasicPopMessageRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_REQUIRED(queue_id), ORBITMQ_REQUIRED(max_msg_nums), ORBITMQ_REQUIRED(invisible_time),
                 ORBITMQ_REQUIRED(poll_time), ORBITMQ_OPTIONAL(born_time), ORBITMQ_REQUIRED(init_mode),
                 ORBITMQ_OPTIONAL(exp_type), ORBITMQ_OPTIONAL(exp), ORBITMQ_OPTIONAL(order),
                 ORBITMQ_OPTIONAL(attempt_id), ORBITMQ_INHERITED(rpc))
};
using PopMessageRequestHeader = BasicPopMessageRequestHeader<std::string>;
using PopMessageRequestHeaderView = BasicPopMessageRequestHeader<std::string_view>;

// Also the response to PEEK_MESSAGE. Java clients also decode it for POLLING_FULL and POLLING_TIMEOUT.
struct PopMessageResponseHeader {
  int64_t pop_time = 0;
  int64_t invisible_time = 0;
  int32_t revive_qid = 0;
  int64_t rest_num = 0;  // The number of messages remaining. Apache omits it for a lite pop.
  std::string start_offset_info{};
  std::string msg_offset_info{};
  std::string order_count_info{};
  std::optional<bool> orbitmq_leasable{};     // OrbitMQ extension: the broker has applied kLeaseHolderKey.
  std::optional<std::string> orbitmq_gaps{};  // OrbitMQ extension: see bodies/groups/gap_list.h.
  ORBITMQ_FIELDS(PopMessageResponseHeader, ORBITMQ_REQUIRED(pop_time), ORBITMQ_REQUIRED(invisible_time),
                 ORBITMQ_REQUIRED(revive_qid), ORBITMQ_OPTIONAL(rest_num),
                 ORBITMQ_OPTIONAL(start_offset_info), ORBITMQ_OPTIONAL(msg_offset_info),
                 ORBITMQ_OPTIONAL(order_count_info), ORBITMQ_OPTIONAL(orbitmq_leasable),
                 ORBITMQ_OPTIONAL(orbitmq_gaps))
};

// ACK_MESSAGE (200051).
template <class Text>
struct BasicAckMessageRequestHeader {
  Text consumer_group{};
  Text topic{};  // The retry topic, if the message came from there.
  int32_t queue_id = 0;
  Text extra_info{};  // A PopHandle.
  int64_t offset = 0;
  Text lite_topic{};  // Since 5.5.
  BasicTopicRequestHeader<Text> rpc{};
  ORBITMQ_FIELDS(BasicAckMessageRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_REQUIRED(queue_id), ORBITMQ_REQUIRED(extra_info), ORBITMQ_REQUIRED(offset),
                 ORBITMQ_OPTIONAL(lite_topic), ORBITMQ_INHERITED(rpc))
};
using AckMessageRequestHeader = BasicAckMessageRequestHeader<std::string>;
using AckMessageRequestHeaderView = BasicAckMessageRequestHeader<std::string_view>;

// PEEK_MESSAGE (200052).
struct PeekMessageRequestHeader {
  std::string consumer_group{};
  std::string topic{};
  int32_t queue_id = kPopAnyQueue;
  int32_t max_msg_nums = 0;
  TopicRequestHeader rpc{};
  ORBITMQ_FIELDS(PeekMessageRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_REQUIRED(queue_id), ORBITMQ_REQUIRED(max_msg_nums), ORBITMQ_INHERITED(rpc))
};

// CHANGE_MESSAGE_INVISIBLETIME (200053).
struct ChangeInvisibleTimeRequestHeader {
  std::string consumer_group{};
  std::string topic{};  // The retry topic, if the message came from there.
  int32_t queue_id = 0;
  std::string extra_info{};  // A PopHandle.
  int64_t offset = 0;
  int64_t invisible_time = 0;  // Measured from now.
  std::string lite_topic{};    // Since 5.5.
  bool suspend = false;        // Since 5.5: the next delivery does not count as a retry.
  TopicRequestHeader rpc{};
  ORBITMQ_FIELDS(ChangeInvisibleTimeRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_REQUIRED(queue_id), ORBITMQ_REQUIRED(extra_info), ORBITMQ_REQUIRED(offset),
                 ORBITMQ_REQUIRED(invisible_time), ORBITMQ_OPTIONAL(lite_topic), ORBITMQ_OPTIONAL(suspend),
                 ORBITMQ_INHERITED(rpc))
};

// The client builds the message's new receipt handle from this, with the message's own offset as
// start_offset.
struct ChangeInvisibleTimeResponseHeader {
  int64_t pop_time = 0;
  int64_t invisible_time = 0;
  int32_t revive_qid = 0;
  ORBITMQ_FIELDS(ChangeInvisibleTimeResponseHeader, ORBITMQ_REQUIRED(pop_time),
                 ORBITMQ_REQUIRED(invisible_time), ORBITMQ_REQUIRED(revive_qid))
};

// NOTIFICATION (200054): long-polls like a pop, but does not consume a message.
struct NotificationRequestHeader {
  std::string consumer_group{};
  std::string topic{};
  int32_t queue_id = kPopAnyQueue;
  int64_t poll_time = 0;
  int64_t born_time = 0;
  bool order = false;
  std::string attempt_id{};
  std::string exp_type{};  // This field and `exp` do not exist in 5.3.
  std::string exp{};
  TopicRequestHeader rpc{};
  ORBITMQ_FIELDS(NotificationRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_REQUIRED(queue_id), ORBITMQ_REQUIRED(poll_time), ORBITMQ_OPTIONAL(born_time),
                 ORBITMQ_OPTIONAL(order), ORBITMQ_OPTIONAL(attempt_id), ORBITMQ_OPTIONAL(exp_type),
                 ORBITMQ_OPTIONAL(exp), ORBITMQ_INHERITED(rpc))
};

struct NotificationResponseHeader {
  bool has_msg = false;
  bool polling_full = false;
  ORBITMQ_FIELDS(NotificationResponseHeader, ORBITMQ_REQUIRED(has_msg), ORBITMQ_OPTIONAL(polling_full))
};

// POLLING_INFO (200055): returns the number of parked pops.
struct PollingInfoRequestHeader {
  std::string consumer_group{};
  std::string topic{};
  int32_t queue_id = kPopAnyQueue;
  TopicRequestHeader rpc{};
  ORBITMQ_FIELDS(PollingInfoRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_REQUIRED(queue_id), ORBITMQ_INHERITED(rpc))
};

struct PollingInfoResponseHeader {
  int32_t polling_num = 0;
  ORBITMQ_FIELDS(PollingInfoResponseHeader, ORBITMQ_REQUIRED(polling_num))
};

}  // namespace orbitmq::proto
