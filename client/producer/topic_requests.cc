// SPDX-License-Identifier: Apache-2.0
// The half of TopicSends that forms requests and handles their outcomes.
#include <algorithm>
#include <functional>
#include <span>
#include <unordered_set>
#include <utility>

#include "client/message/batch_results.h"
#include "client/producer/broker_links.h"
#include "client/producer/send_errors.h"
#include "client/producer/send_results.h"
#include "client/producer/topic_sends.h"
#include "common/base/strings.h"
#include "common/message/limits.h"

namespace orbitmq::client {
namespace {

// With this many requests in flight on a link, the broker is the bottleneck, and only a full batch joins
// them.
constexpr size_t kPartialRequestsMax = 16;
constexpr size_t kRequestOverheadBytes = 256;
// A batch has the deadline of its first send, which costs the others at most this fraction of their timeout.
constexpr int kTimeoutToAgeSpread = 32;

// The sends without a key count as having key 0, but occupy it only in a batch. It may be split, and later
// sends must not overtake its parts.
size_t KeyBitOf(const SendRecord& send) {
  constexpr uint32_t kGoldenRatio = 0x9E3779B1;  // The keys of one queue have similar low bits.
  return send.key_hash ? (static_cast<uint32_t>(*send.key_hash) * kGoldenRatio >> 16) % KeySet().size() : 0;
}

// Whether a send may leave now, as part of `request`.
bool MayRelease(const SendRecord& send, const SendLane& lane, const SendRequest* request) {
  const OrderedKey* key = send.key;
  if (key == nullptr) return !lane.keys_in_flight[KeyBitOf(send)];
  return send.turn == key->released && (key->request == nullptr || key->request == request);
}

// `mixes` tells whether the broker takes mixed batches.
bool Shares(const SendRecord& send, bool mixes) {
  return send.sharing == Sharing::kAnyBroker || (send.sharing != Sharing::kNone && mixes);
}

// Undoes the release of the request's sends.
void Recall(SendRequest& request, const std::shared_ptr<const SendHistory>& history) {
  for (SendRecord& send : request.records) {
    if (history || send.details) send.Details().history = history;
    if (send.key == nullptr) continue;
    send.key->released = send.key->completed;
    send.key->request = nullptr;
  }
}

// Whether a rejection may be due to one message of a batch, to its size, or to the route that formed it.
bool ShouldSplit(const Status& error) {
  return error.wire_code() >= 0 && error.code() != StatusCode::kPermissionDenied &&
         (!error.retriable() || IsUnknownQueue(error) || IsUnknownTopic(error));
}

}  // namespace

const MessageQueue* TopicSends::ChooseQueue(SendLane& lane, QueueRotation& rotation, MonoTime now) {
  const RouteCache& routes = context_.brokers->routes();
  const SendRecord& first = lane.sends.front();
  // A one-way send cannot tell whether a broker has recovered.
  const bool oneway = first.details && first.details->message.oneway;
  const BrokerHealth& health = context_.brokers->health();
  const auto queues =
      lane.queue ? std::span<const MessageQueue>(&*lane.queue, 1) : std::span(route_->publish_queues);
  if (!lane.queue) {
    const std::string_view last =
        first.history() != nullptr ? first.history()->last_broker : std::string_view();
    if (const auto index = rotation.Next(route_->publish_queues, {last, &health, now, &routes}))
      return &queues[*index];
  }
  bool has_master = false;
  for (const MessageQueue& queue : queues) {
    if (!routes.HasMaster(queue.broker_name)) continue;
    has_master = true;
    const auto next_probe = health.OutageOf(queue.broker_name, now);
    if (!next_probe || oneway) return &queue;
    WakeAt(*next_probe);
  }
  if (!has_master) AwaitRoute(now);
  return nullptr;
}

bool TopicSends::Release(SendLane& lane, MonoTime now) {
  RecordQueue& sends = lane.sends;
  const size_t waiting = sends.size();
  for (Status error; !sends.empty() && !(error = ErrorOf(sends.front(), lane, now)).ok();) Fail(sends, error);
  const bool selects = &lane == &unselected_ || &lane == &unselected_blocking_;
  while (selects && !sends.empty() && sends.front().details->selection->index) Place(sends, now);
  DeliverFailed();
  const bool changed = sends.size() < waiting;
  if (sends.empty() || selects) return changed;
  if (&lane == &unrouted_) {
    if (!route_) AwaitRoute(now);
    return changed;
  }
  const SendRecord& first = sends.front();
  if (!MayRelease(first, lane, nullptr)) return changed;
  if (const SendHistory* history = first.history(); history != nullptr && now < history->not_before) {
    WakeAt(history->not_before);
    return changed;
  }
  QueueRotation rotation = *rotation_;
  const MessageQueue* const queue = ChooseQueue(lane, rotation, now);
  if (queue == nullptr) return changed;
  SendLink& link = lane.queue ? *lane.link : links_[queue->broker_name];
  const bool mixes = context_.brokers->TakesMixedBatches(queue->broker_name);
  if (!first.blocking &&
      !(link.window.has_room() && (!Shares(first, mixes) || IsBatchReady(lane, link, now)))) {
    // Another broker may take over when this one has been silent for long enough.
    if (!lane.queue) WakeAt(context_.brokers->health().SilentAt(queue->broker_name, now));
    return changed;
  }
  rotation_ = rotation;
  const auto request = std::make_shared<SendRequest>();
  request->lane = &lane;
  request->link = &link;
  request->queue = *queue;
  request->route = route_;
  request->began = now;
  const MonoTime deadline = DeadlineOf(first, lane);
  request->history =
      first.history() != nullptr ? *first.history() : SendHistory{deadline - first.timeout, deadline};
  if (const auto pin = PinOf(first); pin.ok()) request->history.pinned = *pin;
  link.last_serial = first.serial;
  Fill(*request, mixes, now);
  request->slot = link.window.Open(kRequestOverheadBytes + request->bytes);
  requests_.emplace(request->first().serial, request);
  context_.brokers->Send(request, lifetime_.Guard([this, request](Result<net::SendReply> reply) {
    OnReply(request, std::move(reply));
  }));
  return true;
}

// A request takes at most half of the window, so that it does not monopolize a slow link.
size_t TopicSends::BatchBytesMax(const SendLane& lane, const SendLink& link) const {
  return std::min({lane.bytes_max, context_.options.batch_bytes_max, link.window.bytes_max() / 2});
}

bool TopicSends::IsBatchReady(SendLane& lane, const SendLink& link, MonoTime now) {
  const Duration linger = context_.options.batch_linger;
  const bool spreads = &lane == &any_queue_ && linger == Duration::zero();
  const size_t batches = spreads ? route_->publish_queues.size() : 1;
  const SendRecord& first = lane.sends.front();
  if (first.serial < lane.flush_before) return true;
  if (lane.sends.bytes() >= batches * BatchBytesMax(lane, link) || (spreads && round_requests_ > 0))
    return true;
  // Full batches of other lanes could otherwise keep the link busy indefinitely.
  const bool overtaken = first.serial < link.last_serial;
  if (now >= first.admitted + linger) return overtaken || link.window.requests() < kPartialRequestsMax;
  WakeAt(first.admitted + linger);
  return false;
}

size_t TopicSends::TakeBatchCount(SendLane& lane, const SendLink& link) {
  const size_t waiting = lane.sends.size();
  if (&lane != &any_queue_ || context_.options.batch_linger > Millis(0) ||
      lane.sends.front().history() != nullptr)
    return waiting;
  if (round_requests_ == 0 || round_sends_ > waiting) {
    round_requests_ = std::clamp<size_t>(route_->publish_queues.size(), 1, waiting);
    // The margin lets a request have its equal part even if its messages are larger than the average.
    const size_t fitting = BatchBytesMax(lane, link) * 15 / 16 / (lane.sends.bytes() / waiting + 1);
    round_sends_ = std::min(waiting, round_requests_ * std::max<size_t>(fitting, 1));
    round_remainder_ = round_sends_ % round_requests_;
  }
  const size_t count = (round_sends_ + round_requests_ - 1) / round_requests_;
  round_sends_ -= count;
  // The first queues got one more, so the next round starts after them.
  if (--round_requests_ == 0) rotation_->Advance(round_remainder_);
  return count;
}

void TopicSends::Fill(SendRequest& request, bool mixes, MonoTime now) {
  SendLane& lane = *request.lane;
  RecordQueue& sends = lane.sends;
  const size_t count_max = Shares(sends.front(), mixes)
                               ? std::min(TakeBatchCount(lane, *request.link), limits::kBatchEntriesMax)
                               : 1;
  const size_t bytes_max = BatchBytesMax(lane, *request.link);
  request.records.reserve(std::min(count_max, bytes_max / (sends.bytes() / sends.size() + 1) + 1));
  const Duration timeout = sends.front().timeout;
  const MonoTime admitted_by = DeadlineOf(sends.front(), lane) - timeout + context_.options.batch_linger +
                               timeout / kTimeoutToAgeSpread;
  std::unordered_set<size_t> id_hashes;  // Brokers store an id that is repeated within a batch.
  while (!sends.empty() && request.records.size() < count_max) {
    SendRecord& send = sends.front();
    const bool joins =
        request.records.empty() || (request.bytes + send.bytes <= bytes_max && Shares(send, mixes) &&
                                    CanShareRequest(request.first(), send) &&
                                    (send.admitted <= admitted_by || send.history() != nullptr) &&
                                    MayRelease(send, lane, &request) && ErrorOf(send, lane, now).ok());
    if (!joins) break;
    const bool may_repeat = send.has_idempotency_key() || (send.details && send.details->resend_token.rep);
    if (may_repeat && !id_hashes.insert(std::hash<std::string_view>()(send.Id())).second) break;
    if (send.key != nullptr) {
      ++send.key->released;
      send.key->request = &request;
    } else if (lane.queue && !send.blocking && (send.key_hash || !request.records.empty())) {
      request.keys.set(KeyBitOf(send));
    }
    sends.PopInto(request);
  }
  lane.keys_in_flight |= request.keys;
}

bool TopicSends::End(SendRequest& request, const Status& outcome) {
  if (request.records.empty() || requests_.erase(request.first().serial) == 0) return false;
  const MonoTime now = context_.Now();
  request.link->window.Close(request.slot, {outcome.ok(), now - request.began,
                                            request.FailoverTime(context_.options), !request.oneway()});
  request.lane->keys_in_flight &= ~request.keys;
  const bool throttled = IsThrottled(outcome) && context_.options.when_full == WhenFull::kWait;
  for (SendLink* link : {request.link, &topic_link_}) {
    link->error = outcome;
    if (outcome.ok() || throttled) link->progress_at = now;
  }
  return true;
}

void TopicSends::OnReply(const RequestPtr& request, Result<net::SendReply> reply) {
  const bool not_ok = reply.ok() && reply->code != proto::ResponseCode::kSuccess;
  if (not_ok && !request->records.empty() && request->first().key != nullptr) {
    // If a failover lost this message, the next one of its key would be stored in its place.
    reply = Status(StatusCode::kUnknown,
                   "the master stored the message, but could not flush or replicate it in time")
                .WithRetriable(true)
                .WithPersisted(Persisted::kMaybe);
  }
  if (!End(*request, reply.status())) return;
  if (reply.ok()) {
    SendResult result = request->ResultOf(*reply, context_.name_space);
    std::string positions = std::move(reply->header.orbitmq_positions);
    if (!not_ok || !request->RecordNotOk(context_))
      return Succeed(request, std::move(result), std::move(positions));
    KeepResults(*request, std::move(result), std::move(positions));
    return Return(*request, std::make_shared<const SendHistory>(std::move(request->history)));
  }
  const Status& error = reply.status();
  if (request->RecordFailure(error, context_))
    return Return(*request, std::make_shared<const SendHistory>(std::move(request->history)));
  const bool stored = request->first().details && request->first().details->stored;
  if (request->records.size() > 1 && request->history.persisted == Persisted::kNo && !stored &&
      ShouldSplit(error)) {
    request->lane->bytes_max = request->bytes / 2;
    return Return(*request, nullptr);
  }
  // The broker uses the same code for other invalid messages, so match on the text.
  if (error.text().find("body length limit") == std::string::npos) return FailAll(*request, error);
  FailAll(*request, error.Annotate(StrCat("the body has ", request->first().Parts().body.size(),
                                          " bytes, which exceeds the broker's maxMessageSize")));
}

void TopicSends::Succeed(const RequestPtr& request, SendResult result, std::string positions) {
  SendLane& lane = *request->lane;
  if (lane.bytes_max < context_.options.batch_bytes_max) lane.bytes_max += lane.bytes_max / 16 + 1;
  for (const SendRecord& send : request->records) {
    OrderedKey* const key = send.key;
    if (key == nullptr || key->request == nullptr || send.turn + 1 != key->released) continue;
    key->request = nullptr;
    const uint64_t count = key->released - std::exchange(key->completed, key->released);
    context_.keys->Leave(*key, count);
  }
  PumpSoon();
  DeliverResults(context_, application_name_, request, std::move(result), std::move(positions));
}

void TopicSends::Abort(const RequestPtr& request, const Status& error) {
  End(*request, error);
  request->RecordPersisted(Persisted::kMaybe);
  FailAll(*request, error);
}

void TopicSends::Return(SendRequest& request, const std::shared_ptr<const SendHistory>& history) {
  Recall(request, history);
  SendLane& lane = history && history->pinned ? LaneOf(*history->pinned) : *request.lane;
  lane.flush_before = std::max(lane.flush_before, request.records.back().serial + 1);
  sweep_at_ = std::min(sweep_at_, DeadlineOf(request.first(), lane));
  (request.route == route_ ? lane.sends : strays_).Restore(request.records);
  request.records.clear();
  Activate(lane);
  PumpSoon();
}

void TopicSends::FailAll(SendRequest& request, const Status& error) {
  Recall(request, std::make_shared<const SendHistory>(std::move(request.history)));
  RecordQueue failed;
  failed.Restore(request.records);
  request.records.clear();
  while (!failed.empty()) Fail(failed, error);
  DeliverFailed();
  PumpSoon();
}

}  // namespace orbitmq::client
