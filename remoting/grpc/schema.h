// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/bytes.h"

// The parts of the protobuf package apache.rocketmq.v2 that the gRPC endpoint uses. Each struct lists its
// fields by number for the codec in protobuf.h, which skips unknown fields. std::optional marks a field whose
// presence matters, including each member of a oneof. The interop suite `grpc` compares this file with the
// schema in Apache's Java client.
namespace orbitmq::pb {

// A map<string, string> in wire order. If a key repeats, its last value counts.
using StringMap = std::vector<std::pair<std::string, std::string>>;

enum class TransactionResolution : int32_t { kUnspecified = 0, kCommit = 1, kRollback = 2 };
enum class TransactionSource : int32_t { kUnspecified = 0, kSourceClient = 1, kSourceServerCheck = 2 };
enum class Permission : int32_t { kUnspecified = 0, kNone = 1, kRead = 2, kWrite = 3, kReadWrite = 4 };
enum class FilterType : int32_t { kUnspecified = 0, kTag = 1, kSql = 2 };
enum class AddressScheme : int32_t { kUnspecified = 0, kIpv4 = 1, kIpv6 = 2, kDomainName = 3 };
enum class MessageType : int32_t {
  kUnspecified = 0,
  kNormal = 1,
  kFifo = 2,
  kDelay = 3,
  kTransaction = 4,
  kLite = 5,
  kPriority = 6
};
enum class DigestType : int32_t { kUnspecified = 0, kCrc32 = 1, kMd5 = 2, kSha1 = 3 };
enum class ClientType : int32_t {
  kUnspecified = 0,
  kProducer = 1,
  kPushConsumer = 2,
  kSimpleConsumer = 3,
  kPullConsumer = 4,
  kLitePushConsumer = 5,
  kLiteSimpleConsumer = 6
};
enum class Encoding : int32_t { kUnspecified = 0, kIdentity = 1, kGzip = 2 };
enum class Code : int32_t {
  kUnspecified = 0,
  kOk = 20000,
  kMultipleResults = 30000,
  kBadRequest = 40000,
  kIllegalAccessPoint = 40001,
  kIllegalTopic = 40002,
  kIllegalConsumerGroup = 40003,
  kIllegalMessageTag = 40004,
  kIllegalMessageKey = 40005,
  kIllegalMessageGroup = 40006,
  kIllegalMessagePropertyKey = 40007,
  kInvalidTransactionId = 40008,
  kIllegalMessageId = 40009,
  kIllegalFilterExpression = 40010,
  kIllegalInvisibleTime = 40011,
  kIllegalDeliveryTime = 40012,
  kInvalidReceiptHandle = 40013,
  kMessagePropertyConflictWithType = 40014,
  kUnrecognizedClientType = 40015,
  kMessageCorrupted = 40016,
  kClientIdRequired = 40017,
  kIllegalPollingTime = 40018,
  kIllegalLiteTopic = 40020,
  kUnauthorized = 40100,
  kForbidden = 40300,
  kMessageNotFound = 40401,
  kTopicNotFound = 40402,
  kConsumerGroupNotFound = 40403,
  kMessageBodyTooLarge = 41301,
  kMessageBodyEmpty = 41302,
  kPreconditionFailed = 42800,
  kTooManyRequests = 42900,
  kLiteTopicQuotaExceeded = 42901,
  kLiteSubscriptionQuotaExceeded = 42902,
  kMessagePropertiesTooLarge = 43101,
  kInternalServerError = 50001,
  kHaNotAvailable = 50002,
  kNotImplemented = 50100,
  kProxyTimeout = 50400,
  kMasterPersistenceTimeout = 50401,
  kSlavePersistenceTimeout = 50402
};

struct Timestamp {
  int64_t seconds{};
  int32_t nanos{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "seconds", s.seconds);
    v(2, "nanos", s.nanos);
  }
};

struct ProtoDuration {
  int64_t seconds{};
  int32_t nanos{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "seconds", s.seconds);
    v(2, "nanos", s.nanos);
  }
};

struct Status {
  Code code{};
  std::string message{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "code", s.code);
    v(2, "message", s.message);
  }
};

struct Resource {
  std::string resource_namespace{};
  std::string name{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "resource_namespace", s.resource_namespace);
    v(2, "name", s.name);
  }
};

struct Address {
  std::string host{};
  int32_t port{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "host", s.host);
    v(2, "port", s.port);
  }
};

struct Endpoints {
  AddressScheme scheme{};
  std::vector<Address> addresses{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "scheme", s.scheme);
    v(2, "addresses", s.addresses);
  }
};

struct Broker {
  std::string name{};
  int32_t id{};
  Endpoints endpoints{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "name", s.name);
    v(2, "id", s.id);
    v(3, "endpoints", s.endpoints);
  }
};

struct MessageQueue {
  Resource topic{};
  int32_t id{};
  Permission permission{};
  Broker broker{};
  std::vector<MessageType> accept_message_types{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "id", s.id);
    v(3, "permission", s.permission);
    v(4, "broker", s.broker);
    v(5, "accept_message_types", s.accept_message_types);
  }
};

struct FilterExpression {
  FilterType type{};
  std::string expression{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "type", s.type);
    v(2, "expression", s.expression);
  }
};

struct SubscriptionEntry {
  Resource topic{};
  FilterExpression expression{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "expression", s.expression);
  }
};

struct Digest {
  DigestType type{};
  std::string checksum{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "type", s.type);
    v(2, "checksum", s.checksum);
  }
};

struct DeadLetterQueue {
  std::string topic{};
  std::string message_id{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "message_id", s.message_id);
  }
};

struct SystemProperties {
  std::optional<std::string> tag{};
  std::vector<std::string> keys{};
  std::string message_id{};
  std::optional<Digest> body_digest{};
  Encoding body_encoding{};
  MessageType message_type{};
  std::optional<Timestamp> born_timestamp{};
  std::string born_host{};
  std::optional<Timestamp> store_timestamp{};
  std::string store_host{};
  std::optional<Timestamp> delivery_timestamp{};
  std::optional<std::string> receipt_handle{};
  int32_t queue_id{};
  std::optional<int64_t> queue_offset{};
  std::optional<ProtoDuration> invisible_duration{};
  std::optional<int32_t> delivery_attempt{};
  std::optional<std::string> message_group{};
  std::optional<std::string> trace_context{};
  std::optional<ProtoDuration> orphaned_transaction_recovery_duration{};
  std::optional<DeadLetterQueue> dead_letter_queue{};
  std::optional<std::string> lite_topic{};
  std::optional<int32_t> priority{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "tag", s.tag);
    v(2, "keys", s.keys);
    v(3, "message_id", s.message_id);
    v(4, "body_digest", s.body_digest);
    v(5, "body_encoding", s.body_encoding);
    v(6, "message_type", s.message_type);
    v(7, "born_timestamp", s.born_timestamp);
    v(8, "born_host", s.born_host);
    v(9, "store_timestamp", s.store_timestamp);
    v(10, "store_host", s.store_host);
    v(11, "delivery_timestamp", s.delivery_timestamp);
    v(12, "receipt_handle", s.receipt_handle);
    v(13, "queue_id", s.queue_id);
    v(14, "queue_offset", s.queue_offset);
    v(15, "invisible_duration", s.invisible_duration);
    v(16, "delivery_attempt", s.delivery_attempt);
    v(17, "message_group", s.message_group);
    v(18, "trace_context", s.trace_context);
    v(19, "orphaned_transaction_recovery_duration", s.orphaned_transaction_recovery_duration);
    v(20, "dead_letter_queue", s.dead_letter_queue);
    v(21, "lite_topic", s.lite_topic);
    v(22, "priority", s.priority);
  }
};

struct Message {
  Resource topic{};
  StringMap user_properties{};
  SystemProperties system_properties{};
  Bytes body{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "user_properties", s.user_properties);
    v(3, "system_properties", s.system_properties);
    v(4, "body", s.body);
  }
};

struct ExponentialBackoff {
  ProtoDuration initial{};
  ProtoDuration max{};
  float multiplier{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "initial", s.initial);
    v(2, "max", s.max);
    v(3, "multiplier", s.multiplier);
  }
};

struct CustomizedBackoff {
  std::vector<ProtoDuration> next{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "next", s.next);
  }
};

struct RetryPolicy {
  int32_t max_attempts{};
  std::optional<ExponentialBackoff> exponential_backoff{};
  std::optional<CustomizedBackoff> customized_backoff{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "max_attempts", s.max_attempts);
    v(2, "exponential_backoff", s.exponential_backoff);
    v(3, "customized_backoff", s.customized_backoff);
  }
};

struct Publishing {
  std::vector<Resource> topics{};
  int32_t max_body_size{};
  bool validate_message_type{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topics", s.topics);
    v(2, "max_body_size", s.max_body_size);
    v(3, "validate_message_type", s.validate_message_type);
  }
};

struct Subscription {
  Resource group{};
  std::vector<SubscriptionEntry> subscriptions{};
  std::optional<bool> fifo{};
  std::optional<int32_t> receive_batch_size{};
  std::optional<ProtoDuration> long_polling_timeout{};
  std::optional<int32_t> lite_subscription_quota{};
  std::optional<int32_t> max_lite_topic_size{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
    v(2, "subscriptions", s.subscriptions);
    v(3, "fifo", s.fifo);
    v(4, "receive_batch_size", s.receive_batch_size);
    v(5, "long_polling_timeout", s.long_polling_timeout);
    v(6, "lite_subscription_quota", s.lite_subscription_quota);
    v(7, "max_lite_topic_size", s.max_lite_topic_size);
  }
};

struct UA {
  std::string version{};
  std::string platform{};
  std::string hostname{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(2, "version", s.version);
    v(3, "platform", s.platform);
    v(4, "hostname", s.hostname);
  }
};

struct Metric {
  bool on{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "on", s.on);
  }
};

struct Settings {
  std::optional<ClientType> client_type{};
  std::optional<Endpoints> access_point{};
  std::optional<RetryPolicy> backoff_policy{};
  std::optional<ProtoDuration> request_timeout{};
  std::optional<Publishing> publishing{};
  std::optional<Subscription> subscription{};
  UA user_agent{};
  Metric metric{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "client_type", s.client_type);
    v(2, "access_point", s.access_point);
    v(3, "backoff_policy", s.backoff_policy);
    v(4, "request_timeout", s.request_timeout);
    v(5, "publishing", s.publishing);
    v(6, "subscription", s.subscription);
    v(7, "user_agent", s.user_agent);
    v(8, "metric", s.metric);
  }
};

}  // namespace orbitmq::pb
