// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/deliveries.h"

#include <optional>
#include <utility>

#include "broker/grpc/client_session.h"
#include "broker/grpc/grpc_errors.h"
#include "common/message/limits.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker::grpc {
namespace {

constexpr std::string_view kAutoRenewMark = "R";
constexpr size_t kHandleBytesMax = 256 + limits::kBrokerNameBytesMax;
// Leaves half of the invisible time for further attempts, which is enough for a failover.
constexpr Duration kRenewalInterval = Renewals::kInvisibleTime / 2;
// Longer than a response travels, and shorter than the time in which a client sends several heartbeats.
constexpr Duration kTransitTime = std::chrono::seconds(5);
// As in Apache's proxy, a listener that hangs for this long loses its message.
constexpr Duration kRenewalTimeMax = std::chrono::hours(3);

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
          .offset = *delivery.handle.offset};
}

std::string RenewalKey(const Delivery& delivery) {
  return StrCat(delivery.group, ' ', delivery.topic, ' ', PopHandleText(delivery));
}

// A queue or topic that no longer exists has no messages in flight.
Status AsReceiptError(const Status& status) {
  if (ToClientStatus(status).code != pb::Code::kTopicNotFound &&
      status.wire_code() != proto::ResponseCode::kMessageIllegal)
    return status;
  return GrpcError(pb::Code::kInvalidReceiptHandle, status.text());
}

}  // namespace

std::string ReceiptHandleOf(const Delivery& delivery) {
  std::string text = PopHandleText(delivery);
  StrAppend(text, ' ', delivery.log_offset);
  if (delivery.auto_renew) StrAppend(text, ' ', kAutoRenewMark);
  return text;
}

Result<Delivery> ParseReceiptHandle(std::string_view text, Delivery delivery, int64_t now_ms) {
  constexpr size_t kLogOffsetWord = 8;
  const Result<proto::PopHandle> handle = proto::ParsePopHandle(text.substr(0, kHandleBytesMax));
  const std::vector<std::string_view> words = Split(text.substr(0, kHandleBytesMax), ' ');
  const auto log_offset =
      words.size() > kLogOffsetWord ? ParseInt<int64_t>(words[kLogOffsetWord]) : std::nullopt;
  if (!handle.ok() || !handle->offset || !log_offset || handle->pop_time_ms < 0 ||
      text.size() > kHandleBytesMax)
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

Async<Done> Acknowledge(ClientSession& session, Delivery delivery, Duration timeout) {
  proto::Command request = proto::MakeRequest(proto::RequestCode::kAckMessage,
                                              HeaderOfDelivery<proto::AckMessageRequestHeader>(delivery));
  auto call = session.CallByName(delivery.topic, delivery.broker_name, std::move(request), timeout);
  const Result<proto::Command> reply = co_await call;
  if (!reply.ok()) co_return AsReceiptError(reply.status());
  co_return Done{};
}

Async<Delivery> ChangeInvisibility(ClientSession& session, Delivery delivery, Invisibility change,
                                   Duration timeout) {
  auto header = HeaderOfDelivery<proto::ChangeInvisibleTimeRequestHeader>(delivery);
  header.invisible_time = change.duration.count();
  header.suspend = !change.counts_as_attempt;
  auto call = session.CallByName(delivery.topic, delivery.broker_name,
                                 proto::MakeRequest(proto::RequestCode::kChangeMessageInvisibletime, header),
                                 timeout);
  const Result<proto::Command> reply = co_await call;
  if (!reply.ok()) co_return AsReceiptError(reply.status());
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

void Renewals::Add(const Delivery& delivery, std::shared_ptr<net::GrpcCall> call) {
  const MonoTime now = session_.now();
  entries_.insert_or_assign(RenewalKey(delivery),
                            Entry{delivery, now, now + kRenewalInterval, std::move(call)});
}

Delivery Renewals::Take(Delivery delivery) {
  if (entries_.empty()) return delivery;
  auto entry = entries_.extract(RenewalKey(delivery));
  return entry ? std::move(entry.mapped().latest) : std::move(delivery);
}

std::vector<Delivery> Renewals::TakeAll() {
  std::vector<Delivery> all;
  for (auto& [key, entry] : std::exchange(entries_, {})) all.push_back(std::move(entry.latest));
  return all;
}

// A client never acknowledges a message that it has not received. HTTP/2 does not confirm a response, but a
// later request on the same connection shows that the connection outlived it.
bool Renewals::HasArrived(const Entry& entry) const {
  if (entry.call == nullptr) return true;
  const MonoTime sent_at = entry.call->completed_at();
  return sent_at != kNever && session_.UsedConnectionAfter(*entry.call, sent_at + kTransitTime);
}

void Renewals::RenewDue() {
  const MonoTime now = session_.now();
  std::erase_if(entries_, [this, now](const auto& item) {
    const Entry& entry = item.second;
    return HasArrived(entry) ? now - entry.delivered_at > kRenewalTimeMax : entry.renew_at <= now;
  });
  for (auto& [key, entry] : entries_) {
    if (HasArrived(entry)) entry.call.reset();
    if (entry.renew_at > now) continue;
    entry.renew_at = kNever;
    session_.Run(Renew(key));
  }
}

Async<Done> Renewals::Renew(std::string key) {
  auto entry = entries_.find(key);
  auto change =
      ChangeInvisibility(session_, entry->second.latest, {kInvisibleTime}, ClientSession::kBackgroundTimeout);
  Result<Delivery> renewed = co_await change;
  if (entry = entries_.find(key); entry == entries_.end()) co_return Done{};
  if (renewed.ok()) {
    entry->second.latest = *std::move(renewed);
    entry->second.renew_at = session_.now() + kRenewalInterval;
  } else if (ToClientStatus(renewed.status()).code == pb::Code::kInvalidReceiptHandle) {
    entries_.erase(entry);
  } else {
    entry->second.renew_at = session_.now();
  }
  co_return Done{};
}

}  // namespace orbitmq::broker::grpc
