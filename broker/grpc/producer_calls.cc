// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/producer_calls.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/lite_calls.h"
#include "broker/grpc/message_conversion.h"
#include "common/message/message_id.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/message.h"

namespace orbitmq::broker::grpc {
namespace {

using pb::Code;
using proto::RequestCode;

std::string_view TypeName(pb::MessageType type) {
  constexpr std::string_view kNames[] = {"UNSPECIFIED", "NORMAL", "FIFO",    "DELAY",
                                         "TRANSACTION", "LITE",   "PRIORITY"};
  return kNames[static_cast<size_t>(type)];
}

Result<std::vector<ProducedMessage>> ConvertMessages(const GrpcContext& context,
                                                     std::vector<pb::Message> messages) {
  const auto options = context.options.Get();
  const ProducerRules rules{.body_bytes_max = static_cast<size_t>(options->max_message_size),
                            .now_ms = context.env.clock().WallMillis(),
                            .delay_ms_max = int64_t{options->timer_max_delay_sec} * 1000};
  const std::string topic = messages.front().topic.name;
  std::vector<ProducedMessage> converted;
  size_t bytes = 0;
  for (pb::Message& message : messages) {
    if (message.topic.name != topic)
      return GrpcError(Code::kMessageCorrupted, "all messages of one call must have the same topic");
    Result<ProducedMessage> produced = FromClientMessage(std::move(message), rules);
    if (!produced.ok()) return produced.status();
    // This also bounds what a call can make the endpoint decompress.
    if (bytes += produced->plain_bytes; bytes > rules.body_bytes_max) {
      return GrpcError(Code::kMessageBodyTooLarge, "the bodies of one call exceed ", rules.body_bytes_max,
                       " bytes (maxMessageSize); send fewer messages per call");
    }
    converted.push_back(*std::move(produced));
  }
  return converted;
}

// A batch is stored atomically, but it can hold only plain messages. Returns nullopt for any others.
std::optional<Bytes> BatchBodyOf(std::span<const ProducedMessage> messages, size_t bytes_max) {
  if (messages.size() < 2) return std::nullopt;
  std::string body;
  for (const ProducedMessage& message : messages) {
    if (message.type != pb::MessageType::kNormal || message.sys_flag != 0) return std::nullopt;
    AppendBatchEntry({.body = message.body.view(), .properties = message.properties}, body);
  }
  return body.size() <= bytes_max ? std::optional(Bytes(std::move(body))) : std::nullopt;
}

// One send request to a broker.
struct Submission {
  const std::string& topic;
  const std::string& client_namespace;
  const TopicLayout& layout;
  const ProducedMessage& message;  // For a batch, its first message.
  const std::optional<Bytes>& batch;
};

proto::Command SendRequestOf(const Submission& submission, const TopicQueue& queue) {
  const std::string group = ProducerGroupOf(submission.topic);
  const proto::SendMessageRequestHeaderView header{
      .producer_group = group,
      .topic = submission.topic,
      // A route that still lists a deleted topic must not make the broker create it again. Apache's broker
      // requires some name here.
      .default_topic = submission.layout.provisional ? names::kAutoCreateTopic : submission.topic,
      .default_topic_queue_nums = queue.master->write_queues,
      .queue_id = queue.id,
      .sys_flag = submission.message.sys_flag,
      .born_timestamp = submission.message.born_ms,
      .properties = submission.batch ? std::string_view() : submission.message.properties,
      .batch = submission.batch.has_value()};
  proto::Command request =
      proto::MakeRequest(submission.batch ? RequestCode::kSendBatchMessage : RequestCode::kSendMessageV2,
                         header, proto::NameForm::kShort);
  request.body.push_back(submission.batch.value_or(submission.message.body));
  return request;
}

// Counts a send that fails because no master could be found or reached. A master counts its own rejections.
void CountIfUnreachable(const GrpcContext& context, const Status& failure) {
  const StatusCode code = failure.code();
  const bool no_response =
      failure.wire_code() < 0 &&
      (code == StatusCode::kUnavailable || code == StatusCode::kTimeout || code == StatusCode::kUnknown);
  if (no_response || failure.wire_code() == static_cast<int>(Code::kHaNotAvailable))
    context.stats.RecordSendFailure();
}

Async<pb::SendResultEntry> Submit(ClientSession& session, net::GrpcRequest& rpc, Submission submission) {
  const ProducedMessage& message = submission.message;
  const Result<TopicQueue> chosen = message.group ? QueueOfMessageGroup(submission.layout, *message.group)
                                                  : session.cluster().NextQueue(submission.layout);
  if (!chosen.ok() || chosen->master == nullptr) {
    session.cluster().Refresh(submission.topic);
    if (!chosen.ok()) co_return chosen.status();
    co_return GrpcError(submission.layout.masters.empty() ? Code::kHaNotAvailable : Code::kForbidden,
                        "topic ", submission.topic, " has no writable queue on any master");
  }
  const TopicQueue queue = *chosen;
  if (!submission.client_namespace.empty()) {
    auto admit = AdmitNamespace(session, {submission.topic, submission.client_namespace, *queue.master,
                                          submission.layout.provisional});
    if (const Result<Done> admitted = co_await admit; !admitted.ok()) co_return admitted.status();
  }
  // The client has seen this call fail and may have sent newer messages. Storing it would reorder them.
  if (rpc.call->closed()) co_return Status(StatusCode::kCancelled, "the client cancelled the call");
  const bool transaction = message.type == pb::MessageType::kTransaction;
  if (transaction) session.telemetry().RecordTransaction(submission.topic);

  auto call = session.Call(submission.topic, *queue.master, SendRequestOf(submission, queue),
                           session.TimeLeft(*rpc.call));
  const Result<proto::Command> reply = co_await call;
  if (!reply.ok()) co_return reply.status();
  auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(*reply);
  if (!header.ok()) co_return Status(StatusCode::kCorrupt, header.status().text());
  pb::SendResultEntry entry{ToClientStatus({}), message.id, message.id, header->queue_offset,
                            std::move(header->recall_handle)};
  if (!transaction) co_return entry;
  const Result<OffsetMessageId> half = DecodeOffsetMessageId(header->msg_id);
  if (!half.ok()) co_return Status(StatusCode::kCorrupt, half.status().text());
  entry.transaction_id =
      EncodeTransactionId({queue.master->name, header->queue_offset, half->log_offset.value});
  co_return entry;
}

}  // namespace

std::string EncodeTransactionId(const TransactionPosition& position) {
  return StrCat(position.from_check ? "0" : "", position.queue_offset, ':', position.log_offset, ':',
                position.broker_name);
}

Result<TransactionPosition> ParseTransactionId(std::string_view id) {
  const size_t first = id.find(':');
  const size_t second = first == std::string_view::npos ? first : id.find(':', first + 1);
  if (second != std::string_view::npos) {
    const auto queue_offset = ParseInt<int64_t>(id.substr(0, first));
    const auto log_offset = ParseInt<int64_t>(id.substr(first + 1, second - first - 1));
    if (queue_offset >= 0 && log_offset >= 0)
      return TransactionPosition{std::string(id.substr(second + 1)), *queue_offset, *log_offset,
                                 first > 1 && id.front() == '0'};
  }
  return GrpcError(Code::kInvalidTransactionId, "\"", Printable(id),
                   "\" is not a transaction id of this cluster; the broker will send a transaction check");
}

Async<pb::SendMessageResponse> SendMessage(ClientSession& session, net::GrpcRequest& rpc,
                                           pb::SendMessageRequest request) {
  if (request.messages.empty()) co_return GrpcError(Code::kMessageCorrupted, "the call has no messages");
  const pb::Resource topic = request.messages.front().topic;
  if (Status allowed = session.Check({RequestCode::kSendMessageV2, net::Action::kPub, &topic}); !allowed.ok())
    co_return allowed;
  const auto messages = ConvertMessages(session.context(), std::move(request.messages));
  if (!messages.ok()) co_return messages.status();
  auto lookup = session.cluster().FindTopic(topic.name);
  const Result<TopicLayoutRef> layout = co_await lookup;
  if (!layout.ok()) {
    CountIfUnreachable(session.context(), layout.status());
    co_return layout.status();
  }
  session.ReportNamespace(topic, {});
  for (const ProducedMessage& message : *messages) {
    if (message.type == pb::MessageType::kLite && (*layout)->provisional) co_return NoParentTopic(topic.name);
    const pb::MessageType declared = (*layout)->type;
    if (declared == pb::MessageType::kUnspecified || declared == message.type) continue;
    session.cluster().Refresh(topic.name);
    co_return GrpcError(Code::kMessagePropertyConflictWithType, "topic ", topic.name,
                        " has message.type=", TypeName(declared), ", but the message is of type ",
                        TypeName(message.type));
  }
  const std::optional<Bytes> batch =
      BatchBodyOf(*messages, static_cast<size_t>(session.context().options.Get()->max_message_size));
  pb::SendMessageResponse response;
  Result<pb::SendResultEntry> last = pb::SendResultEntry();
  for (const ProducedMessage& message : *messages) {
    if (batch && last.ok() && !response.entries.empty()) {
      last->message_id = last->transaction_id = message.id;
      ++last->offset;
    } else if (last.ok()) {
      // One at a time, and none after a failure, so that the messages of a group stay in order.
      auto submit = Submit(session, rpc, {topic.name, topic.resource_namespace, **layout, message, batch});
      last = co_await submit;
    }
    response.entries.push_back(last.ok() ? *last
                                         : pb::SendResultEntry{ToClientStatus(last.status()), message.id});
  }
  if (!last.ok()) CountIfUnreachable(session.context(), last.status());
  response.status = CombinedStatus<pb::SendResultEntry>(response.entries);
  co_return response;
}

Async<pb::StatusResponse> EndTransaction(ClientSession& session, net::GrpcRequest& rpc,
                                         pb::EndTransactionRequest request) {
  if (Status allowed = session.Check({RequestCode::kEndTransaction, net::Action::kPub, &request.topic});
      !allowed.ok())
    co_return allowed;
  const Result<TransactionPosition> position = ParseTransactionId(request.transaction_id);
  if (!position.ok()) co_return position.status();
  // After a failover, another transaction can be at the same position. Only the id tells them apart.
  if (request.message_id.empty()) co_return GrpcError(Code::kIllegalMessageId, "the message id is missing");
  const bool commit = request.resolution == pb::TransactionResolution::kCommit;
  if (!commit && request.resolution != pb::TransactionResolution::kRollback)
    co_return GrpcError(Code::kBadRequest, "the resolution must be COMMIT or ROLLBACK");
  session.telemetry().RecordTransaction(request.topic.name);
  const proto::EndTransactionRequestHeader header{
      .topic = request.topic.name,
      .producer_group = ProducerGroupOf(request.topic.name),
      .tran_state_table_offset = position->queue_offset,
      .commit_log_offset = position->log_offset,
      .commit_or_rollback =
          static_cast<int32_t>(commit ? TransactionType::kCommit : TransactionType::kRollback),
      .from_transaction_check =
          position->from_check || request.source == pb::TransactionSource::kSourceServerCheck,
      .msg_id = request.message_id,
      .transaction_id = request.message_id};
  auto call = session.CallByName(request.topic.name, position->broker_name,
                                 proto::MakeRequest(RequestCode::kEndTransaction, header),
                                 session.TimeLeft(*rpc.call));
  const Result<proto::Command> reply = co_await call;
  co_return pb::StatusResponse{ToClientStatus(reply.status())};
}

Async<pb::RecallMessageResponse> RecallMessage(ClientSession& session, net::GrpcRequest& rpc,
                                               pb::RecallMessageRequest request) {
  if (Status allowed = session.Check({RequestCode::kRecallMessage, net::Action::kPub, &request.topic});
      !allowed.ok())
    co_return allowed;
  const Result<RecallTarget> target = ParseRecallHandle(request.recall_handle);
  if (!target.ok()) co_return target.status();
  const proto::RecallMessageRequestHeader header{.producer_group = ProducerGroupOf(request.topic.name),
                                                 .topic = request.topic.name,
                                                 .recall_handle = request.recall_handle};
  auto call = session.CallByName(request.topic.name, target->broker_name,
                                 proto::MakeRequest(RequestCode::kRecallMessage, header),
                                 session.TimeLeft(*rpc.call));
  const Result<proto::Command> reply = co_await call;
  if (!reply.ok()) co_return reply.status();
  co_return pb::RecallMessageResponse{ToClientStatus({}), target->unique_key};
}

}  // namespace orbitmq::broker::grpc
