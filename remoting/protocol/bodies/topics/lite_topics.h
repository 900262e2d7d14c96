// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/message/lite_topic.h"
#include "common/message/message_codec.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "remoting/protocol/headers/pop.h"

// The attributes of lite topics and lite groups, and the requests of their consumers, as in Apache RocketMQ
// 5.5.0. Threads: any.
namespace orbitmq::proto {

// The format level that a cluster needs to create a parent topic, and to forget lite topics.
inline constexpr int32_t kLiteFormatLevel = 2;

namespace lite_attribute {
inline constexpr char kExpiration[] = "lite.topic.expiration";  // Of the parent. The others are the group's.
inline constexpr char kBindTopic[] = "lite.bind.topic";
inline constexpr char kModel[] = "lite.sub.model";
inline constexpr char kWildcard[] = "lite.sub.wildcard";
inline constexpr char kClientQuota[] = "lite.sub.client.quota";
inline constexpr char kResetOnEviction[] = "lite.sub.reset.offset.exclusive";
inline constexpr char kResetOnUnsubscribe[] = "lite.sub.reset.offset.unsubscribe";
}  // namespace lite_attribute

// Whether the topic has message.type=LITE.
bool IsLiteParent(const TopicConfig& topic);
// How long a lite topic may go without a new message; nullopt if it never expires.
std::optional<std::chrono::minutes> LiteExpirationOf(const TopicConfig& parent);

struct LiteGroupSettings {
  std::string parent{};
  bool exclusive = false;  // Never together with `wildcard`.
  bool wildcard = false;
  int32_t client_quota = 2000;  // Lite topics per client.
  bool reset_on_eviction = false;
  bool reset_on_unsubscribe = false;
};
// nullopt unless the group is bound to a parent.
std::optional<LiteGroupSettings> LiteSettingsOf(const SubscriptionGroupConfig& group);

namespace lite_action {
inline constexpr std::string_view kPartialAdd = "PARTIAL_ADD";
inline constexpr std::string_view kPartialRemove = "PARTIAL_REMOVE";
inline constexpr std::string_view kCompleteAdd = "COMPLETE_ADD";  // Replaces the set, and evicts no client.
inline constexpr std::string_view kCompleteRemove = "COMPLETE_REMOVE";
}  // namespace lite_action

// Where a new subscription moves the group's offset.
struct LiteOffsetOption {
  static constexpr std::string_view kPolicy = "POLICY";
  static constexpr std::string_view kOffset = "OFFSET";
  static constexpr std::string_view kTailN = "TAIL_N";         // Counts back from the committed offset.
  static constexpr std::string_view kTimestamp = "TIMESTAMP";  // Epoch milliseconds.
  // The values of kPolicy.
  static constexpr int64_t kCommitted = 0;
  static constexpr int64_t kMin = 1;
  static constexpr int64_t kMax = 2;

  std::string type{};
  int64_t value = 0;  // Not negative.
  ORBITMQ_FIELDS(LiteOffsetOption, ORBITMQ_REQUIRED(type), ORBITMQ_OPTIONAL(value))
};

struct LiteSubscriptionChange {
  std::string action{};  // One of lite_action.
  std::string client_id{};
  std::string group{};
  std::set<std::string> lite_topic_set{};
  std::optional<LiteOffsetOption> offset_option{};  // Only for kPartialAdd.
  std::string topic{};                              // The parent.
  // Unused by Apache's broker. OrbitMQ's senders set it to the time of a kPartialAdd, in epoch milliseconds,
  // so that all brokers choose the same winner among concurrent claims to an exclusive lite topic.
  int64_t version = 0;
  ORBITMQ_FIELDS(LiteSubscriptionChange, ORBITMQ_REQUIRED(action), ORBITMQ_REQUIRED(client_id),
                 ORBITMQ_REQUIRED(group), ORBITMQ_OPTIONAL(lite_topic_set), ORBITMQ_OPTIONAL(offset_option),
                 ORBITMQ_REQUIRED(topic), ORBITMQ_OPTIONAL(version))
};
// The body of LITE_SUBSCRIPTION_CTL (200071), which has no header. It goes to every master of the parent.
struct LiteSubscriptionChanges {
  std::vector<LiteSubscriptionChange> subscription_set{};
  ORBITMQ_FIELDS(LiteSubscriptionChanges, ORBITMQ_OPTIONAL(subscription_set))
};

// NOTIFY_UNSUBSCRIBE_LITE (200073): tells a client, one-way, that it has been evicted.
struct NotifyUnsubscribeLiteRequestHeader {
  std::string client_id{};
  std::string consumer_group{};
  std::string lite_topic{};
  ORBITMQ_FIELDS(NotifyUnsubscribeLiteRequestHeader, ORBITMQ_REQUIRED(client_id),
                 ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(lite_topic))
};

// POP_LITE_MESSAGE (200070). Times are in milliseconds. The response has a PopMessageResponseHeader without
// offset lists, and the records as stored, which have the parent's topic, queue id and queue offset.
struct PopLiteMessageRequestHeader {
  std::string client_id{};
  std::string consumer_group{};
  std::string topic{};  // The parent.
  int32_t max_msg_num = 0;
  int64_t invisible_time = 0;
  int64_t poll_time = 0;
  int64_t born_time = 0;
  std::string attempt_id{};
  TopicRequestHeader rpc{};
  ORBITMQ_FIELDS(PopLiteMessageRequestHeader, ORBITMQ_REQUIRED(client_id), ORBITMQ_REQUIRED(consumer_group),
                 ORBITMQ_REQUIRED(topic), ORBITMQ_REQUIRED(max_msg_num), ORBITMQ_REQUIRED(invisible_time),
                 ORBITMQ_REQUIRED(poll_time), ORBITMQ_OPTIONAL(born_time), ORBITMQ_OPTIONAL(attempt_id),
                 ORBITMQ_INHERITED(rpc))
};

// Appends the orderCountInfo item of the next message of a lite pop.
void AddLiteOrderCount(PopMessageResponseHeader& reply, int64_t offset, int32_t earlier_deliveries);
// The number of earlier deliveries of each of the reply's `message_count` messages. Like Apache's proxy, it
// returns zeros if the list does not match the messages.
std::vector<int32_t> ParseLiteOrderCounts(const PopMessageResponseHeader& reply, size_t message_count);

struct LitePosition {
  std::string_view lite_topic;  // Points into the record.
  int64_t offset = 0;
};
// nullopt if the record is not in a lite topic. An ack names the parent, queue 0 and these two values.
std::optional<LitePosition> LitePositionOf(const MessageView& record);

}  // namespace orbitmq::proto
