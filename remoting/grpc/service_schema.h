// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "remoting/grpc/schema.h"

// The requests and responses of apache.rocketmq.v2.MessagingService, in the notation of schema.h.
namespace orbitmq::pb {

struct QueryRouteRequest {
  Resource topic{};
  Endpoints endpoints{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "endpoints", s.endpoints);
  }
};

struct QueryRouteResponse {
  Status status{};
  std::vector<MessageQueue> message_queues{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "message_queues", s.message_queues);
  }
};

struct QueryAssignmentRequest {
  Resource topic{};
  Resource group{};
  Endpoints endpoints{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "group", s.group);
    v(3, "endpoints", s.endpoints);
  }
};

struct Assignment {
  MessageQueue message_queue{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "message_queue", s.message_queue);
  }
};

struct QueryAssignmentResponse {
  Status status{};
  std::vector<Assignment> assignments{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "assignments", s.assignments);
  }
};

struct SendMessageRequest {
  std::vector<Message> messages{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "messages", s.messages);
  }
};

struct SendResultEntry {
  Status status{};
  std::string message_id{};
  std::string transaction_id{};
  int64_t offset{};
  std::string recall_handle{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "message_id", s.message_id);
    v(3, "transaction_id", s.transaction_id);
    v(4, "offset", s.offset);
    v(5, "recall_handle", s.recall_handle);
  }
};

struct SendMessageResponse {
  Status status{};
  std::vector<SendResultEntry> entries{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "entries", s.entries);
  }
};

struct ReceiveMessageRequest {
  Resource group{};
  MessageQueue message_queue{};
  FilterExpression filter_expression{};
  int32_t batch_size{};
  std::optional<ProtoDuration> invisible_duration{};
  bool auto_renew{};
  std::optional<ProtoDuration> long_polling_timeout{};
  std::optional<std::string> attempt_id{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
    v(2, "message_queue", s.message_queue);
    v(3, "filter_expression", s.filter_expression);
    v(4, "batch_size", s.batch_size);
    v(5, "invisible_duration", s.invisible_duration);
    v(6, "auto_renew", s.auto_renew);
    v(7, "long_polling_timeout", s.long_polling_timeout);
    v(8, "attempt_id", s.attempt_id);
  }
};

struct ReceiveMessageResponse {
  std::optional<Status> status{};
  std::optional<Message> message{};
  std::optional<Timestamp> delivery_timestamp{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "message", s.message);
    v(3, "delivery_timestamp", s.delivery_timestamp);
  }
};

struct AckMessageEntry {
  std::string message_id{};
  std::string receipt_handle{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "message_id", s.message_id);
    v(2, "receipt_handle", s.receipt_handle);
  }
};

struct AckMessageRequest {
  Resource group{};
  Resource topic{};
  std::vector<AckMessageEntry> entries{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
    v(2, "topic", s.topic);
    v(3, "entries", s.entries);
  }
};

struct AckMessageResultEntry {
  std::string message_id{};
  std::string receipt_handle{};
  Status status{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "message_id", s.message_id);
    v(2, "receipt_handle", s.receipt_handle);
    v(3, "status", s.status);
  }
};

struct AckMessageResponse {
  Status status{};
  std::vector<AckMessageResultEntry> entries{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "entries", s.entries);
  }
};

struct ChangeInvisibleDurationRequest {
  Resource group{};
  Resource topic{};
  std::string receipt_handle{};
  ProtoDuration invisible_duration{};
  std::string message_id{};
  std::optional<bool> suspend{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
    v(2, "topic", s.topic);
    v(3, "receipt_handle", s.receipt_handle);
    v(4, "invisible_duration", s.invisible_duration);
    v(5, "message_id", s.message_id);
    v(7, "suspend", s.suspend);
  }
};

struct ChangeInvisibleDurationResponse {
  Status status{};
  std::string receipt_handle{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "receipt_handle", s.receipt_handle);
  }
};

struct ForwardMessageToDeadLetterQueueRequest {
  Resource group{};
  Resource topic{};
  std::string receipt_handle{};
  std::string message_id{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
    v(2, "topic", s.topic);
    v(3, "receipt_handle", s.receipt_handle);
    v(4, "message_id", s.message_id);
  }
};

struct EndTransactionRequest {
  Resource topic{};
  std::string message_id{};
  std::string transaction_id{};
  TransactionResolution resolution{};
  TransactionSource source{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "message_id", s.message_id);
    v(3, "transaction_id", s.transaction_id);
    v(4, "resolution", s.resolution);
    v(5, "source", s.source);
  }
};

struct RecallMessageRequest {
  Resource topic{};
  std::string recall_handle{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "topic", s.topic);
    v(2, "recall_handle", s.recall_handle);
  }
};

struct RecallMessageResponse {
  Status status{};
  std::string message_id{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "message_id", s.message_id);
  }
};

struct HeartbeatRequest {
  std::optional<Resource> group{};
  ClientType client_type{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
    v(2, "client_type", s.client_type);
  }
};

struct HeartbeatResponse {
  Status status{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
  }
};

struct NotifyClientTerminationRequest {
  std::optional<Resource> group{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "group", s.group);
  }
};

enum class LiteSubscriptionAction : int32_t {
  kPartialAdd = 0,
  kPartialRemove = 1,
  kCompleteAdd = 2,
  kCompleteRemove = 3
};
enum class Policy : int32_t { kLast = 0, kMin = 1, kMax = 2 };

struct OffsetOption {
  std::optional<Policy> policy{};
  std::optional<int64_t> offset{};
  std::optional<int64_t> tail_n{};
  std::optional<int64_t> timestamp{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "policy", s.policy);
    v(2, "offset", s.offset);
    v(3, "tail_n", s.tail_n);
    v(4, "timestamp", s.timestamp);
  }
};

struct SyncLiteSubscriptionRequest {
  LiteSubscriptionAction action{};
  Resource topic{};
  Resource group{};
  std::vector<std::string> lite_topic_set{};
  std::optional<OffsetOption> offset_option{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "action", s.action);
    v(2, "topic", s.topic);
    v(3, "group", s.group);
    v(4, "lite_topic_set", s.lite_topic_set);
    v(6, "offset_option", s.offset_option);
  }
};

struct ThreadStackTrace {
  std::string nonce{};
  std::optional<std::string> thread_stack_trace{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "nonce", s.nonce);
    v(2, "thread_stack_trace", s.thread_stack_trace);
  }
};

struct VerifyMessageResult {
  std::string nonce{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "nonce", s.nonce);
  }
};

struct RecoverOrphanedTransactionCommand {
  Message message{};
  std::string transaction_id{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "message", s.message);
    v(2, "transaction_id", s.transaction_id);
  }
};

struct PrintThreadStackTraceCommand {
  std::string nonce{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "nonce", s.nonce);
  }
};

struct VerifyMessageCommand {
  std::string nonce{};
  Message message{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "nonce", s.nonce);
    v(2, "message", s.message);
  }
};

struct ReconnectEndpointsCommand {
  std::string nonce{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "nonce", s.nonce);
  }
};

struct NotifyUnsubscribeLiteCommand {
  std::string lite_topic{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "lite_topic", s.lite_topic);
  }
};

struct TelemetryCommand {
  std::optional<Status> status{};
  std::optional<Settings> settings{};
  std::optional<ThreadStackTrace> thread_stack_trace{};
  std::optional<VerifyMessageResult> verify_message_result{};
  std::optional<RecoverOrphanedTransactionCommand> recover_orphaned_transaction_command{};
  std::optional<PrintThreadStackTraceCommand> print_thread_stack_trace_command{};
  std::optional<VerifyMessageCommand> verify_message_command{};
  std::optional<ReconnectEndpointsCommand> reconnect_endpoints_command{};
  std::optional<NotifyUnsubscribeLiteCommand> notify_unsubscribe_lite_command{};
  template <class S, class V>
  static void Fields(S& s, V& v) {
    v(1, "status", s.status);
    v(2, "settings", s.settings);
    v(3, "thread_stack_trace", s.thread_stack_trace);
    v(4, "verify_message_result", s.verify_message_result);
    v(5, "recover_orphaned_transaction_command", s.recover_orphaned_transaction_command);
    v(6, "print_thread_stack_trace_command", s.print_thread_stack_trace_command);
    v(7, "verify_message_command", s.verify_message_command);
    v(8, "reconnect_endpoints_command", s.reconnect_endpoints_command);
    v(9, "notify_unsubscribe_lite_command", s.notify_unsubscribe_lite_command);
  }
};

// The layout of every response that consists of a status alone.
using StatusResponse = HeartbeatResponse;

}  // namespace orbitmq::pb
