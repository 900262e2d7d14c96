// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/deliveries.h"

#include <optional>
#include <utility>
#include <vector>

#include "broker/grpc/client_session.h"
#include "broker/grpc/grpc_errors.h"
#include "common/message/limits.h"
#include "common/message/lite_topic.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker::grpc {
namespace {

constexpr std::string_view kAutoRenewMark = "R";
constexpr std::string_view kLiteTopicMark = "L:";
constexpr size_t kHandleBytesMax = 256 + kLiteTopicBytesMax + limits::kBrokerNameBytesMax;

std::string PopHandleText(const Delivery& delivery) {
  proto::PopHandle handle = delivery.handle;
  handle.broker_name = delivery.broker_name;
  return proto::EncodePopHandle(handle);
}

// Acknowledgements and changes of the invisible time identify a delivery by the same fields.
template <class Header>
Header HeaderOfDelivery(const Delivery& delivery) {
  return {.consumer_group = delivery.group,
          .topic = proto::StoredTopic(delivery.handle.source, delivery.topic, delivery.group),
          .queue_id = delivery.handle.queue_id,
          .extra_info = PopHandleText(delivery),
          .offset = *delivery.handle.offset,
          .lite_topic = delivery.lite_topic};
}

}  // namespace

std::string SourceOf(const Delivery& delivery) {
  if (!delivery.lite_topic.empty()) return LiteQueueName(delivery.topic, delivery.lite_topic);
  return proto::StoredTopic(delivery.handle.source, delivery.topic, delivery.group);
}

std::string ReceiptHandleOf(const Delivery& delivery) {
  std::string text = PopHandleText(delivery);
  StrAppend(text, ' ', delivery.log_offset);
  if (!delivery.lite_topic.empty()) StrAppend(text, ' ', kLiteTopicMark, delivery.lite_topic);
  if (delivery.auto_renew) StrAppend(text, ' ', kAutoRenewMark);
  return text;
}

Result<Delivery> ParseReceiptHandle(std::string_view text, Delivery delivery, int64_t now_ms) {
  constexpr size_t kLogOffsetWord = 8;
  const Result<proto::PopHandle> handle = proto::ParsePopHandle(text.substr(0, kHandleBytesMax));
  const std::vector<std::string_view> words = Split(text.substr(0, kHandleBytesMax), ' ');
  const auto log_offset =
      words.size() > kLogOffsetWord ? ParseInt<int64_t>(words[kLogOffsetWord]) : std::nullopt;
  // The parent is always the call's topic, whose rights have been checked.
  const bool lite =
      words.size() > kLogOffsetWord + 1 && words[kLogOffsetWord + 1].starts_with(kLiteTopicMark);
  if (lite) delivery.lite_topic = words[kLogOffsetWord + 1].substr(kLiteTopicMark.size());
  if (!handle.ok() || !handle->offset || !log_offset || handle->pop_time_ms < 0 ||
      text.size() > kHandleBytesMax ||
      (lite && (handle->source != proto::PopSource::kTopic || !CheckLiteTopicName(delivery.lite_topic).ok())))
    return GrpcError(pb::Code::kInvalidReceiptHandle, "\"", Printable(text), "\" is not a receipt handle");
  delivery.broker_name = handle->broker_name;
  delivery.handle = *handle;
  delivery.handle.broker_name = {};
  delivery.log_offset = *log_offset;
  delivery.auto_renew = words.back() == kAutoRenewMark;
  if (delivery.auto_renew || now_ms - handle->pop_time_ms <= handle->invisible_ms) return delivery;
  return GrpcError(pb::Code::kInvalidReceiptHandle,
                   "the receipt handle has expired, so the message will be delivered again; use a longer "
                   "invisible duration, or extend it in time");
}

Async<proto::Command> CallMasterOf(ClientSession& session, const Delivery& delivery, proto::Command request,
                                   Duration timeout) {
  auto call = session.CallByName(delivery.topic, delivery.broker_name, std::move(request), timeout);
  Result<proto::Command> reply = co_await call;
  if (reply.ok()) co_return reply;
  const Status& error = reply.status();
  const bool no_route = error.wire_code() == static_cast<int>(pb::Code::kTopicNotFound);
  if (error.wire_code() == proto::ResponseCode::kTopicNotExist ||
      error.wire_code() == proto::ResponseCode::kMessageIllegal)
    co_return GrpcError(pb::Code::kInvalidReceiptHandle, error.text());
  if (!no_route && ToClientStatus(error).code < pb::Code::kInternalServerError) co_return reply;
  auto lookup = session.cluster().IsGone(delivery.topic, delivery.broker_name);
  const Result<bool> gone = co_await lookup;
  if (*gone) {
    co_return GrpcError(pb::Code::kInvalidReceiptHandle, "replica group ", Printable(delivery.broker_name),
                        " no longer serves topic ", delivery.topic);
  }
  // A topic also has no route while its only replica group restarts.
  if (no_route) co_return GrpcError(pb::Code::kHaNotAvailable, error.text());
  co_return reply;
}

Async<Done> Acknowledge(ClientSession& session, Delivery delivery, Duration timeout) {
  proto::Command request = proto::MakeRequest(proto::RequestCode::kAckMessage,
                                              HeaderOfDelivery<proto::AckMessageRequestHeader>(delivery));
  auto call = CallMasterOf(session, delivery, std::move(request), timeout);
  const Result<proto::Command> reply = co_await call;
  co_return ToResult(reply.status());
}

Async<Delivery> ChangeInvisibility(ClientSession& session, Delivery delivery, Invisibility change,
                                   Duration timeout) {
  auto header = HeaderOfDelivery<proto::ChangeInvisibleTimeRequestHeader>(delivery);
  header.invisible_time = change.duration.count();
  header.suspend = !change.counts_as_attempt;
  auto call =
      CallMasterOf(session, delivery,
                   proto::MakeRequest(proto::RequestCode::kChangeMessageInvisibletime, header), timeout);
  const Result<proto::Command> reply = co_await call;
  if (!reply.ok()) co_return reply.status();
  const auto changed = proto::DecodeHeader<proto::ChangeInvisibleTimeResponseHeader>(*reply);
  if (!changed.ok()) co_return Status(StatusCode::kCorrupt, changed.status().text());
  delivery.handle.start_offset = *delivery.handle.offset;
  delivery.handle.pop_time_ms = changed->pop_time;
  delivery.handle.invisible_ms = changed->invisible_time;
  delivery.handle.revive_queue = changed->revive_qid;
  co_return delivery;
}

Async<Done> ReturnUnprocessed(ClientSession& session, Delivery delivery) {
  auto change = ChangeInvisibility(session, std::move(delivery), {.counts_as_attempt = false},
                                   ClientSession::kBackgroundTimeout);
  const Result<Delivery> returned = co_await change;
  if (!returned.ok()) co_return returned.status();
  co_return Done{};
}

}  // namespace orbitmq::broker::grpc
