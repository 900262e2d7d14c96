// SPDX-License-Identifier: Apache-2.0
#include "client/producer/topic_sends.h"

#include <algorithm>
#include <functional>
#include <queue>
#include <unordered_set>
#include <utility>

#include "client/producer/send_errors.h"
#include "client/producer/send_operation.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

// With this many requests in flight on a link, the broker is the bottleneck, and only a full batch joins
// them.
constexpr size_t kPartialRequestsMax = 16;
constexpr size_t kRequestOverheadBytes = 256;
// Sends that can use any queue pass over a broker that has been silent for this long.
constexpr Duration kSilenceMax = std::chrono::milliseconds(250);
// A sweep touches every waiting send. These pauses keep it to a small part of the loop's time.
constexpr Duration kSweepPauseMin = std::chrono::milliseconds(10);
constexpr Duration kSweepPausePerSend = std::chrono::microseconds(1);
// A batch has the deadline of its first send, which costs the others at most this fraction of their timeout.
constexpr int kTimeoutToAgeSpread = 32;

// Whether an ordered send may leave now, as part of `request`.
bool MayRelease(const SendRecord& send, const SendRequest* request) {
  const OrderedKey* key = send.key;
  return key == nullptr ||
         (send.turn == key->released && (key->request == nullptr || key->request == request));
}

bool CanShareRequest(const SendRecord& a, const SendRecord& b) {
  return !a.solo && !b.solo && a.timeout == b.timeout && a.wait_store_ok == b.wait_store_ok &&
         (a.key == nullptr) == (b.key == nullptr);
}

void AddToRequest(SendRequest& request, SendRecord&& send, std::string_view entry) {
  if (send.key != nullptr) {
    ++send.key->released;
    send.key->request = &request;
  }
  request.sends.Append(std::move(send), entry);
}

// Whether a rejection may be due to one message of a batch, to its size, or to the route that formed it.
bool ShouldSplit(const Status& error) {
  return error.wire_code() >= 0 && error.code() != StatusCode::kPermissionDenied &&
         (!error.retriable() || IsUnknownQueue(error) || IsUnknownTopic(error));
}

Status ExpiredError(const Status& cause) {
  const Status error = cause.ok() ? Status(StatusCode::kTimeout, "no response has arrived")
                       : cause.code() == StatusCode::kUnknown ? Status(StatusCode::kTimeout, cause.text())
                                                              : cause;
  return error.Annotate("timed out behind earlier sends").WithRetriable(true).WithPersisted(Persisted::kNo);
}

// The message or batch for sends that are not solo.
OutgoingMessage MessageOf(const std::shared_ptr<SendRequest>& request, const SendContext& context) {
  const RecordList& list = request->sends;
  const SendRecord& first = list.records.front();
  OutgoingMessage message;
  message.has_idempotency_key = std::ranges::any_of(list.records, &SendRecord::has_idempotency_key);
  message.waits_for_quota = context.options.when_full == WhenFull::kWait;
  if (list.records.size() == 1) {
    const BatchEntry entry = DecodeOwnEntry(list.entries);
    message.flag = entry.flag;
    message.body = Bytes(request, entry.body);
    message.properties = entry.properties;
    message.message_id = IdOf(first, list.entries);
    return message;
  }
  message.kind = net::SendKind::kBatch;
  message.body = Bytes(request, list.entries);
  message.as_singles = context.options.batch_linger == Millis(0);
  if (!message.as_singles)
    AppendProperty(message.properties, property::kUniqueKey, context.runtime->ids().Next());
  AppendProperty(message.properties, property::kWaitStoreMsgOk, WaitValueOf(first.wait_store_ok));
  return message;
}

}  // namespace

TopicSends::TopicSends(SendContext& context, std::string name)
    : context_(context),
      name_(std::move(name)),
      qualified_name_(context.name_space.Qualify(name_)),
      name_error_(CheckMessageTopic(name_)) {}

void TopicSends::Add(RecordList& list) {
  const MonoTime now = context_.Now();
  for (SendRecord& send : list.records) Add(std::move(send), list.EntryOf(send), now);
  DeliverFailed();
  Pump();
}

void TopicSends::Add(SendRecord&& send, std::string_view entry, MonoTime now) {
  OrderedKey* const key = send.key;
  if (key != nullptr) send.turn = key->added++;
  if (!send.solo) return Place(std::move(send), entry, now);
  if (send.solo->over_budget) {
    // Hands back the key's whole backlog.
    Block(send, send.solo->error, OrderedKeys::When::kAlways);
    if (key->request != nullptr) context_.sender->Abort(key->request->operation.lock(), send.solo->error);
  }
  // It must not overtake messages that only wait for a fuller batch.
  if (send.solo->blocking || context_.options.batch_linger > Millis(0)) Flush();
  if (!send.solo->blocking || !MayRelease(send, nullptr) || !ErrorOf(send, unrouted_, send.admitted).ok())
    return Place(std::move(send), entry, now);
  // It skips the backlog, unless that may include earlier sends of its key or queue.
  const bool follows = key == nullptr && !active_.empty() && (!route_ || send.solo->target.has_fixed_queue());
  if (follows && !LaneOf(send, entry).sends.empty()) return Place(std::move(send), entry, now);
  if (key == nullptr) {
    SoloSend& solo = *send.solo;
    return context_.sender->Begin(
        Sender::NewSend(std::move(solo.message), std::move(solo.target), send.timeout, std::move(solo.done)),
        context_.pending->TokenOf(send.serial));
  }
  const auto request = std::make_shared<SendRequest>();
  request->lane = &LaneOf(send, entry);
  request->link = request->lane->link;
  AddToRequest(*request, std::move(send), entry);
  Begin(request, nullptr, now);
}

SendLane& TopicSends::LaneOf(const MessageQueue& queue) {
  const auto found = queue_lanes_.find(queue);
  if (found != queue_lanes_.end()) return found->second;
  return queue_lanes_.emplace(queue, SendLane{&links_[queue.broker_name], queue}).first->second;
}

SendLane& TopicSends::LaneOf(const SendRecord& send, std::string_view entry) {
  if (!route_) return unrouted_;
  const auto& ring = route_->hash_ring;
  if (send.extras && send.extras->queue) return LaneOf(*send.extras->queue);
  QueueKeys keys{.key_hash = send.key_hash};
  if (send.solo) {
    const SendTarget& target = send.solo->target;
    if (target.queue) return LaneOf(*target.queue);
    if (const auto& earlier = send.solo->message.earlier_queue; earlier && !send.key_hash)
      return LaneOf({qualified_name_, earlier->broker_name, earlier->queue_id});
    if (target.selector) return selected_;
    keys = target.KeysOf(send.solo->message);
  } else if (!send.key_hash && send.has_idempotency_key()) {
    keys.idempotent_id = IdOf(send, entry);
  }
  const auto index = RingIndexOf(keys, ring);
  if (!index) return any_queue_;
  if (ring_lanes_[*index] == nullptr) ring_lanes_[*index] = &LaneOf(ring[*index]);
  return *ring_lanes_[*index];
}

void TopicSends::Activate(SendLane& lane) {
  if (!std::exchange(lane.active, true)) active_.push_back(&lane);
}

void TopicSends::Place(SendRecord&& send, std::string_view entry, MonoTime now) {
  SendLane& lane = LaneOf(send, entry);
  if (const Status error = ErrorOf(send, lane, now); !error.ok()) return Fail(std::move(send), entry, error);
  // An ordered send that is overdue waits for its turn, in which the timeout starts again.
  const MonoTime deadline = TimeoutBegan(send, lane) + send.timeout;
  sweep_at_ = std::min(sweep_at_, deadline > now ? deadline : now + send.timeout);
  if (!lane.sends.empty() && !CanShareRequest(lane.sends.back(), send))
    lane.flush_before = std::max(lane.flush_before, send.serial);
  lane.sends.Push(std::move(send), entry);
  Activate(lane);
}

MonoTime TopicSends::TimeoutBegan(const SendRecord& send, const SendLane& lane) {
  if (send.solo && send.solo->blocking && send.key == nullptr) return send.admitted;
  return std::max(send.admitted, lane.link->progress_at);
}

Status TopicSends::ErrorOf(const SendRecord& send, const SendLane& lane, MonoTime now) const {
  if (send.key != nullptr && send.turn != send.key->completed) return {};
  if (send.solo && !send.solo->error.ok()) return send.solo->error;
  if (!name_error_.ok()) return name_error_;
  if (send.serial >= context_.closed_from) return ProducerClosedError();
  if (context_.cancelled) return SendCancelledError().WithPersisted(Persisted::kNo);
  if (send.key != nullptr && send.key->blocked) return context_.keys->Check(*send.key);
  return now < TimeoutBegan(send, lane) + send.timeout ? Status() : ExpiredError(lane.link->error);
}

void TopicSends::Sweep() {
  const MonoTime now = context_.Now();
  std::vector<RecordQueue> queues;
  queues.push_back(std::exchange(strays_, {}));
  for (SendLane* lane : std::exchange(active_, {})) {
    queues.push_back(std::exchange(lane->sends, {}));
    lane->active = false;
  }
  sweep_at_ = kNever;
  sweep_not_before_ = now + kSweepPauseMin;
  // Merges the queues, so that the lanes are in call order again.
  using Front = std::pair<uint64_t, RecordQueue*>;
  std::priority_queue<Front, std::vector<Front>, std::greater<>> fronts;
  for (RecordQueue& sends : queues) {
    sweep_not_before_ += kSweepPausePerSend * sends.size();
    if (!sends.empty()) fronts.emplace(sends.front().serial, &sends);
  }
  while (!fronts.empty()) {
    RecordQueue& sends = *fronts.top().second;
    fronts.pop();
    Place(std::move(sends.front()), sends.front_entry(), now);
    sends.Pop();
    if (!sends.empty()) fronts.emplace(sends.front().serial, &sends);
  }
  DeliverFailed();
}

void TopicSends::Flush() {
  for (SendLane* lane : active_) {
    if (!lane->sends.empty()) lane->flush_before = lane->sends.back().serial + 1;
  }
  Pump();
}

void TopicSends::PumpSoon() {
  if ((active_.empty() && strays_.empty()) || std::exchange(pump_posted_, true)) return;
  context_.runtime->loop().Post(lifetime_.Guard([this] {
    pump_posted_ = false;
    Pump();
  }));
}

void TopicSends::WakeAt(MonoTime when) {
  if (when >= wake_at_) return;
  wake_at_ = when;
  timer_ = context_.runtime->loop().PostAt(when, [this] {
    wake_at_ = kNever;
    Pump();
  });
}

void TopicSends::UpdateRoute() {
  RoutePtr route = context_.sender->instance().routes().Find(qualified_name_);
  if (route && route->hash_ring.empty()) route = nullptr;
  context_.budget->SetRoute(name_, route);  // Also if it is unchanged: the budget forgets idle topics.
  if (route == route_) return;
  const RoutePtr old = std::exchange(route_, std::move(route));
  if (old && route_ && old->hash_ring == route_->hash_ring) return;
  ++ring_version_;
  ring_lanes_.assign(route_ ? route_->hash_ring.size() : 0, nullptr);
  uint64_t flush_before = 0;
  for (const SendLane* lane : active_) flush_before = std::max(flush_before, lane->flush_before);
  Sweep();
  for (SendLane* lane : active_) lane->flush_before = std::max(flush_before, lane->flush_before);
}

void TopicSends::Pump() {
  if (active_.empty() && strays_.empty()) return;
  if (!context_.cancelled) UpdateRoute();
  const MonoTime now = context_.Now();
  if (!strays_.empty() || now >= std::max(sweep_at_, sweep_not_before_)) Sweep();
  // Each pass lets every lane send once, oldest first, so that lanes share the window of their link.
  for (bool released = true; released;) {
    std::erase_if(active_, [](SendLane* lane) { return !(lane->active = !lane->sends.empty()); });
    std::ranges::sort(active_, {}, [](SendLane* lane) { return lane->sends.front().serial; });
    released = false;
    // A request that fails immediately can add a lane.
    for (size_t i = 0; i < active_.size(); ++i) released |= Release(*active_[i], now);
  }
  if (active_.empty()) sweep_at_ = kNever;
  WakeAt(std::max(sweep_at_, sweep_not_before_));
}

bool TopicSends::Release(SendLane& lane, MonoTime now) {
  RecordQueue& sends = lane.sends;
  bool failed = false;
  for (Status error; !sends.empty() && !(error = ErrorOf(sends.front(), lane, now)).ok(); failed = true) {
    Fail(std::move(sends.front()), sends.front_entry(), error);
    sends.Pop();
  }
  DeliverFailed();
  if (sends.empty() || lane.probing || !MayRelease(sends.front(), nullptr)) return failed;
  const MessageQueue* queue = &lane == &any_queue_ ? NextQueue(now) : nullptr;
  SendLink& link = queue != nullptr ? links_[queue->broker_name] : *lane.link;
  // One send looks up the route, and the others are batched once it is known.
  const bool awaits_lookup = &lane == &unrouted_ && link.window.requests() > 0 && link.error.ok();
  const bool alone = sends.front().solo || &lane == &unrouted_;
  if (awaits_lookup || !HasRoom(lane, link) || !(alone || IsBatchReady(lane, link, now))) {
    if (queue != nullptr && now < link.silent_since + kSilenceMax) WakeAt(link.silent_since + kSilenceMax);
    return failed;
  }
  const auto request = std::make_shared<SendRequest>();
  request->lane = &lane;
  request->link = &link;
  if (alone) {
    AddToRequest(*request, std::move(sends.front()), sends.front_entry());
    sends.Pop();
  } else {
    FillBatch(lane, *request, now);
  }
  if (queue != nullptr) context_.sender->RotationOf(qualified_name_).Advance(1);
  Begin(request, queue, now);
  return true;
}

const MessageQueue* TopicSends::NextQueue(MonoTime now) {
  const std::vector<MessageQueue>& queues = route_->publish_queues;
  QueueRotation& rotation = context_.sender->RotationOf(qualified_name_);
  for (const bool picky : {true, false}) {
    for (size_t skipped = 0; skipped < queues.size(); ++skipped) {
      const MessageQueue& queue = queues[(rotation.position() + skipped) % queues.size()];
      if (!context_.sender->instance().routes().HasMaster(queue.broker_name)) continue;
      const SendLink& link = links_[queue.broker_name];
      const bool silent = link.window.requests() > 0 && now >= link.silent_since + kSilenceMax;
      if (picky && (silent || context_.sender->Avoids(queue.broker_name))) continue;
      rotation.Advance(skipped);
      return &queue;
    }
  }
  return nullptr;
}

bool TopicSends::HasRoom(SendLane& lane, const SendLink& link) const {
  const SendRecord& first = lane.sends.front();
  // Selectors share one window, which a single hung broker can fill, so it paces only callers that wait
  // anyway.
  return link.window.has_room() || (first.solo && first.solo->blocking) ||
         (&lane == &selected_ && context_.options.when_full == WhenFull::kFail);
}

size_t TopicSends::BatchBytesMax(const SendLane& lane) const {
  return std::min(lane.bytes_max, context_.options.batch_bytes_max);
}

bool TopicSends::IsBatchReady(SendLane& lane, const SendLink& link, MonoTime now) {
  const Duration linger = context_.options.batch_linger;
  const bool spreads = &lane == &any_queue_ && linger == Duration::zero();
  const size_t batches = spreads ? route_->publish_queues.size() : 1;
  const SendRecord& first = lane.sends.front();
  if (lane.sends.bytes() >= batches * BatchBytesMax(lane) || first.serial < lane.flush_before) return true;
  if (spreads && round_requests_ > 0) return true;
  // Full batches of other lanes could otherwise keep the link busy indefinitely.
  const bool overtaken = first.serial < link.last_serial;
  if (now >= first.admitted + linger) return overtaken || link.window.requests() < kPartialRequestsMax;
  WakeAt(first.admitted + linger);
  return false;
}

size_t TopicSends::TakeBatchCount(const SendLane& lane) {
  if (&lane != &any_queue_ || context_.options.batch_linger > Millis(0)) return lane.sends.size();
  if (round_requests_ == 0 || round_sends_ > lane.sends.size()) {
    round_sends_ = lane.sends.size();
    round_requests_ = std::clamp<size_t>(route_->publish_queues.size(), 1, round_sends_);
    round_remainder_ = round_sends_ % round_requests_;
  }
  const size_t count = (round_sends_ + round_requests_ - 1) / round_requests_;
  round_sends_ -= count;
  // The first queues got one more, so the next round starts after them.
  if (--round_requests_ == 0) context_.sender->RotationOf(qualified_name_).Advance(round_remainder_);
  return count;
}

void TopicSends::FillBatch(SendLane& lane, SendRequest& request, MonoTime now) {
  RecordQueue& sends = lane.sends;
  RecordList& batch = request.sends;
  const size_t count_max = std::min(TakeBatchCount(lane), limits::kBatchEntriesMax);
  const size_t bytes_max = BatchBytesMax(lane);
  const size_t mean_bytes = sends.bytes() / sends.size() + 1;
  batch.records.reserve(std::min(count_max, bytes_max / mean_bytes + 1));
  batch.entries.reserve(std::min(count_max * mean_bytes, bytes_max));
  const Duration timeout = sends.front().timeout;
  const MonoTime began_by =
      TimeoutBegan(sends.front(), lane) + context_.options.batch_linger + timeout / kTimeoutToAgeSpread;
  std::unordered_set<size_t> id_hashes;  // Brokers store an id that is repeated within a batch.
  for (; !sends.empty() && batch.records.size() < count_max; sends.Pop()) {
    SendRecord& send = sends.front();
    const std::string_view entry = sends.front_entry();
    const bool joins =
        batch.records.empty() || (batch.entries.size() + entry.size() <= bytes_max &&
                                  send.admitted <= began_by && CanShareRequest(batch.records.front(), send) &&
                                  MayRelease(send, &request) && ErrorOf(send, lane, now).ok());
    if (!joins) break;
    const bool may_repeat = send.has_idempotency_key() || (send.extras && send.extras->resend_token.rep);
    if (may_repeat && !id_hashes.insert(std::hash<std::string_view>()(IdOf(send, entry))).second) break;
    AddToRequest(request, std::move(send), entry);
  }
  request.probe =
      lane.queue && batch.records.size() > 1 && batch.entries.size() > request.link->accepted_bytes;
  lane.probing = request.probe;
}

void TopicSends::Begin(const std::shared_ptr<SendRequest>& request, const MessageQueue* first_queue,
                       MonoTime now) {
  const SendRecord& first = request->sends.records.front();
  OutgoingMessage message = first.solo ? std::move(first.solo->message) : MessageOf(request, context_);
  message.topic = qualified_name_;
  message.ordered = first.key != nullptr;
  SendTarget target;
  if (first.solo) {
    target = std::move(first.solo->target);
  } else if (request->sends.records.size() == 1) {
    target.key_hash = first.key_hash;
    if (first.extras) target.queue = first.extras->queue;
  } else if (request->lane->queue) {
    target.queue = request->lane->queue;
    target.chosen_by = route_;
  }
  if (first_queue != nullptr) target.first_queue = *first_queue;
  SendLink& link = *request->link;
  if (link.window.requests() == 0) link.silent_since = now;
  link.last_serial = first.serial;
  request->slot = link.window.Open(kRequestOverheadBytes + message.body.size() + message.properties.size());
  request->ring_version = ring_version_;
  request->began = now;
  ++request_count_;
  const Sender::OperationPtr operation =
      Sender::NewSend(std::move(message), std::move(target), first.timeout,
                      [this, request](Result<SendResult> result) { OnResult(request, std::move(result)); });
  operation->began = TimeoutBegan(first, *request->lane);
  operation->failover_time = FailoverTimeOf(first);
  // The completion keeps the request alive.
  operation->on_delayed = [this, delayed = request.get()](const Status& cause) {
    OnDelayed(*delayed, cause);
  };
  request->operation = operation;
  context_.sender->Begin(operation);
}

Duration TopicSends::FailoverTimeOf(const SendRecord& send) const {
  const ProducerOptions& options = context_.options;
  if (send.timeout != options.async_timeout) return send.timeout;
  return std::min(options.send_timeout, options.async_timeout);
}

void TopicSends::OnDelayed(SendRequest& request, const Status& cause) {
  for (SendLink* link : {request.link, request.lane->link}) {
    link->error = cause;
    if (IsThrottled(cause) && context_.options.when_full == WhenFull::kWait)
      link->progress_at = context_.Now();
  }
  // The other selectors may choose a broker that works.
  if (request.lane == &selected_) CloseSlot(request, false);
  PumpSoon();
}

void TopicSends::CloseSlot(SendRequest& request, bool succeeded) {
  if (!request.slot) return;
  SendLink& link = *request.link;
  link.silent_since = context_.Now();
  link.window.Close(*std::exchange(request.slot, {}), {succeeded, link.silent_since - request.began,
                                                       FailoverTimeOf(request.sends.records.front()),
                                                       !request.operation.lock()->message.oneway});
}

void TopicSends::OnResult(const std::shared_ptr<SendRequest>& request, Result<SendResult> result) {
  --request_count_;
  CloseSlot(*request, result.ok());
  SendLane& lane = *request->lane;
  if (request->probe) lane.probing = false;
  for (SendLink* link : {request->link, lane.link}) {
    link->error = result.status();
    if (result.ok()) link->progress_at = context_.Now();
  }
  RecordList& list = request->sends;
  if (!result.ok()) return OnFailure(*request, result.status());
  request->link->accepted_bytes = std::max(request->link->accepted_bytes, list.entries.size());
  if (lane.bytes_max < context_.options.batch_bytes_max) lane.bytes_max += lane.bytes_max / 16 + 1;
  for (const SendRecord& send : list.records) {
    OrderedKey* const key = send.key;
    if (key == nullptr || key->request == nullptr || send.turn + 1 != key->released) continue;
    key->request = nullptr;
    const uint64_t count = key->released - std::exchange(key->completed, key->released);
    context_.keys->Leave(*key, count);
  }
  PumpSoon();
  if (SendRecord& first = list.records.front(); first.solo) {
    context_.pending->Remove(first.serial);
    return first.solo->done(std::move(result));
  }
  DeliverResults(context_, name_, {request, &list},
                 {std::move(result), std::move(request->operation.lock()->positions)});
}

void TopicSends::OnFailure(SendRequest& request, const Status& error) {
  const Sender::OperationPtr operation = request.operation.lock();
  RecordList& list = request.sends;
  for (const SendRecord& send : list.records) {
    if (send.key == nullptr) continue;
    send.key->released = send.key->completed;
    send.key->request = nullptr;
  }
  DeliverFailed();
  if (list.records.size() == 1 || error.persisted() != Persisted::kNo || context_.cancelled ||
      !(operation->ring_changed || ShouldSplit(error))) {
    for (SendRecord& send : list.records) Fail(std::move(send), list.EntryOf(send), error);
    DeliverFailed(operation->pinned);
    return PumpSoon();
  }
  SendLane& lane = *request.lane;
  if (!operation->ring_changed) lane.bytes_max = list.entries.size() / 2;
  lane.flush_before = std::max(lane.flush_before, list.records.back().serial + 1);
  sweep_at_ = std::min(sweep_at_, list.records.front().admitted + list.records.front().timeout);
  // A connection may still refer to the entries.
  RecordList again{std::move(list.records), list.entries};
  (request.ring_version == ring_version_ ? lane.sends : strays_).Restore(std::move(again));
  Activate(lane);
  PumpSoon();
}

void TopicSends::Block(const SendRecord& send, const Status& cause, OrderedKeys::When when) {
  if (BugInjected(Bug::kOvertakeFailedSend) || !context_.keys->Block(*send.key, cause, when)) return;
  sweep_at_ = context_.Now();  // The key's other sends need not wait for the front of their lane.
  if (cause.code() == StatusCode::kCancelled) return;
  context_.log->Warn("a failed send has blocked its key until Producer::ResumeKey",
                     {{"topic", name_},
                      {"key", Printable(send.key->sharding_key)},
                      {"reason", StatusCodeName(cause.code())},
                      {"detail", cause.text()}});
}

void TopicSends::Fail(SendRecord&& send, std::string_view entry, const Status& error) {
  if (send.solo || error.code() != failed_error_.code() || error.text() != failed_error_.text())
    DeliverFailed();
  if (OrderedKey* const key = send.key) {
    const bool harmless = send.solo && error.persisted() == Persisted::kNo;
    Block(send, error, harmless ? send.solo->blocks_key : OrderedKeys::When::kAlways);
    key->released = ++key->completed;
    if (!send.solo) send.Extras().ticket = context_.keys->TicketOf(*key);
    context_.keys->Leave(*key);  // Before the completion, so that the application can resume the key.
  }
  if (send.solo) {
    context_.pending->Remove(send.serial);
    return std::exchange(send.solo, {})->done(error);
  }
  failed_error_ = error;
  failed_.Append(std::move(send), entry);
}

void TopicSends::DeliverFailed(std::optional<MessageQueue> pinned) {
  if (failed_.records.empty()) return;
  DeliverResults(context_, name_, std::make_shared<RecordList>(std::exchange(failed_, {})),
                 {failed_error_, {}, std::move(pinned)});
}

}  // namespace orbitmq::client
