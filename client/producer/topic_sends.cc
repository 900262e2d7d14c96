// SPDX-License-Identifier: Apache-2.0
#include "client/producer/topic_sends.h"

#include <algorithm>
#include <functional>
#include <queue>
#include <span>
#include <utility>

#include "client/producer/broker_links.h"
#include "client/producer/send_errors.h"
#include "client/producer/send_results.h"
#include "client/runtime/user_code.h"
#include "common/base/strings.h"
#include "common/base/system/compiler.h"

namespace orbitmq::client {
namespace {

// A sweep touches every waiting send. These pauses keep it to a small part of the loop's time.
constexpr Duration kSweepPauseMin = std::chrono::milliseconds(10);
constexpr Duration kSweepPausePerSend = std::chrono::microseconds(1);
// How often NameServers are polled while sends wait for a route. The first kQuickPolls polls are frequent,
// because a failover takes about a second. Later polls slow down, because a master can stay down for long.
constexpr Duration kRoutePoll = std::chrono::milliseconds(100);
constexpr Duration kSlowRoutePoll = std::chrono::seconds(1);
constexpr int kQuickPolls = 50;
// Fewer bytes are copied into their lane, because their memory may be mostly unused.
constexpr size_t kSplicedBytesMin = size_t{4} << 10;
constexpr size_t kRequestOverheadBytes = 256;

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

void TopicSends::SelectorCall::Run(const std::vector<MessageQueue>& queues, Message& scratch) {
  const Status called = RunUserCode([&] {
    if (!selection->message) RestoreMessage(entry, scratch);
    index = selection->selector(queues, selection->message ? *selection->message : scratch);
  });
  if (!called.ok()) index = Status(StatusCode::kInvalidArgument, called.text()).Annotate("queue selector");
}

TopicSends::TopicSends(SendContext& context, std::string name)
    : context_(context),
      name_(std::move(name)),
      application_name_(context.name_space.Strip(name_)),
      name_error_(CheckMessageTopic(application_name_)),
      failed_(context, application_name_),
      former_(context.options) {
  any_queue_.spreads = context.options.batch_linger == Millis(0);
  if (context.brokers == nullptr) return;
  context.brokers->AddTopic(name_);
  rotation_ = context.brokers->NewRotation();
}

void TopicSends::Add(RecordQueue& sends) {
  const MonoTime now = context_.Now();
  if (!context_.cancelled) UpdateRoute();
  bool plain = true;
  bool flush = false;
  sends.ForEach([&, timeout = sends.front().timeout, wait = sends.front().wait_store_ok](SendRecord& send) {
    send.serial = context_.pending->Begin();
    if (send.selection) PrefetchToWrite(&send.selection->route_version);
    if (send.key != nullptr) send.turn = send.key->added++;
    plain = plain && !send.has_fixed_queue() && send.has_callback() && send.timeout == timeout &&
            send.wait_store_ok == wait;
    // Such a send must not overtake messages that only wait for a fuller batch.
    flush = flush || send.blocking ||
            (send.sharing == Sharing::kNone && context_.options.batch_linger > Millis(0));
    if (!send.details || !send.details->over_budget) return;
    // Hands back the key's whole backlog.
    failed_.Block(send, send.details->error, OrderedKeys::When::kAlways);
    if (const SendRequest* request = send.key->request)
      Abort(RequestPtr(requests_.at(request->first().serial)), send.details->error);
  });
  // The first send takes the usual way, and its like follow it without a copy.
  const size_t waiting = any_queue_.sends.size();
  Place(sends, now);
  if (plain && any_queue_.sends.size() > waiting && sends.bytes() >= kSplicedBytesMin)
    any_queue_.sends.Splice(sends);
  while (!sends.empty()) Place(sends, now);
  failed_.Deliver();
  return flush ? Flush() : Pump();
}

SendLane& TopicSends::LaneOf(const MessageQueue& queue) {
  const auto found = queue_lanes_.find(queue);
  if (found != queue_lanes_.end()) return found->second;
  return queue_lanes_.emplace(queue, SendLane{&links_[queue.broker_name], queue}).first->second;
}

Result<SendLane*> TopicSends::LaneOf(const SendRecord& send) {
  if (!route_) return &unrouted_;
  const auto& ring = route_->hash_ring;
  QueueKeys keys{.key_hash = send.key_hash};
  if (const SendDetails* const details = send.details.get()) {
    const auto pin = PinOf(send, name_, *route_);
    if (!pin.ok()) return pin.status();
    if (*pin) return &LaneOf(**pin);
    if (details->queue && details->queue->topic == name_) return &LaneOf(*details->queue);
    if (details->queue) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("SendOptions::queue belongs to topic '", details->queue->topic,
                           "', but the message's topic is '", name_, "'"));
    }
    keys.lite_topic = details->lite_topic;
    if (send.has_idempotency_key()) keys.idempotent_id = send.Id();
  }
  std::optional<size_t> index;
  if (const auto& selection = send.selection) {
    if (selection->route_version != route_version_ || !selection->index)
      return send.blocking ? &unselected_blocking_ : &unselected_;
    if (!selection->index->ok()) return selection->index->status();
    index = **selection->index % ring.size();
  } else {
    index = RingIndexOf(keys, ring);
  }
  if (!index) return send.blocking ? &any_queue_blocking_ : &any_queue_;
  if (ring_lanes_[*index] == nullptr) ring_lanes_[*index] = &LaneOf(ring[*index]);
  return ring_lanes_[*index];
}

void TopicSends::Activate(SendLane& lane) {
  if (!std::exchange(lane.active, true)) active_.push_back(&lane);
}

bool TopicSends::MoveCharge(SendRecord& send, const SendLane& lane) const {
  if (!send.selection || !send.has_callback() || !lane.queue || route_->brokers.size() < 2) return true;
  AsyncBudget::Share* const share =
      context_.budget->Move({send.share, 1, send.charged_bytes}, application_name_, lane.queue->broker_name);
  if (share != nullptr) send.share = share;
  return share != nullptr || context_.options.when_full == WhenFull::kWait;
}

void TopicSends::Place(RecordQueue& from, MonoTime now) {
  SendRecord& send = from.front();
  const Result<SendLane*> chosen = LaneOf(send);
  // An ordered send waits for its turn to fail.
  SendLane& lane = chosen.ok() ? **chosen : unrouted_;
  if (!chosen.ok()) send.Details().error = chosen.status();
  if (const Status error = ErrorOf(send, lane, now); !error.ok()) return failed_.Add(from, error);
  if (!MoveCharge(send, lane)) return failed_.Add(from, BudgetError(context_.options));
  // An ordered send that is overdue waits for its turn, in which the timeout starts again.
  const MonoTime deadline = DeadlineOf(send, lane);
  sweep_at_ = std::min(sweep_at_, deadline > now ? deadline : now + send.timeout);
  if (!lane.sends.empty() && !CanShareRequest(lane.sends.back(), send))
    lane.flush_before = std::max(lane.flush_before, send.serial);
  if (IsUnselected(lane) && std::exchange(send.selection->route_version, route_version_) != route_version_) {
    send.selection->index.reset();
    to_select_.push_back({send.selection, from.front_block(), send.Parts()});
  }
  lane.sends.Push(std::move(send));
  from.Pop();
  Activate(lane);
}

Status TopicSends::ErrorOf(const SendRecord& send, const SendLane& lane, MonoTime now) const {
  if (send.key != nullptr && send.turn != send.key->completed) return {};
  if (send.details && !send.details->error.ok()) return send.details->error;
  if (!name_error_.ok() && send.has_callback()) return name_error_;
  if (send.serial >= context_.closed_from) return ProducerClosedError();
  if (context_.cancelled) return SendCancelledError().WithPersisted(Persisted::kNo);
  const bool expired = now >= DeadlineOf(send, lane);
  // The sends of a batch share its error.
  if (send.key != nullptr && send.key->blocked && !(expired && send.history() != nullptr))
    return context_.keys->Check(*send.key);
  if (&lane == &unrouted_ && send.serial < unroutable_before_) return lookup_error_;
  return expired ? ExpiredError(send, lane).WithRetriable(true).WithPersisted(Persisted::kNo) : Status();
}

Status TopicSends::NoMasterError() const {
  return {StatusCode::kUnavailable,
          StrCat("topic '", name_, "' currently has no master for any queue that this send can use")};
}

Status TopicSends::ExpiredError(const SendRecord& send, const SendLane& lane) const {
  const BrokerLinks& brokers = *context_.brokers;
  if (&lane == &unrouted_) {
    const RoutePtr cached = brokers.routes().Find(name_);
    if (cached && cached->masterless) return NoMasterError();
    return lookup_error_.ok() ? brokers.LookupTimeoutError() : lookup_error_;
  }
  if (IsUnselected(lane)) return {StatusCode::kTimeout, "timed out waiting for the queue selector"};
  Status unusable = NoMasterError();
  for (const MessageQueue& queue :
       lane.queue ? std::span(&*lane.queue, 1) : std::span(route_->publish_queues)) {
    if (!brokers.routes().HasMaster(queue.broker_name)) continue;
    // The broker's latest error, even if it was for another send, best explains the failure.
    unusable = brokers.health().OutageError(queue.broker_name);
    if (unusable.ok()) break;
    if (send.history() == nullptr)
      unusable = unusable.Annotate(StrCat("waited for broker '", queue.broker_name, "'"));
  }
  if (!unusable.ok()) return unusable;
  if (send.history() != nullptr && !send.history()->error.ok()) return send.history()->error;
  const Status& cause = lane.link->error;
  const Status error = cause.ok() ? Status(StatusCode::kTimeout, "no response has arrived")
                       : cause.code() == StatusCode::kUnknown ? Status(StatusCode::kTimeout, cause.text())
                                                              : cause;
  return error.Annotate("timed out behind earlier sends");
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
    Place(sends, now);
    if (!sends.empty()) fronts.emplace(sends.front().serial, &sends);
  }
  failed_.Deliver();
}

void TopicSends::Flush() {
  for (SendLane* lane : active_) lane->flush_before = context_.pending->next_serial();
  Pump();
}

void TopicSends::Cancel() {
  while (!requests_.empty()) Abort(RequestPtr(requests_.begin()->second), SendCancelledError());
  Sweep();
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
  RoutePtr route = context_.brokers->routes().Find(name_);
  // Also if it is unchanged: the budget forgets idle topics.
  if (context_.budget && route && !route->hash_ring.empty())
    context_.budget->SetRoute(application_name_, route);
  if (route && (route->masterless || route->publish_queues.empty() || route->hash_ring.empty()))
    route = nullptr;
  if (route == route_) return;
  route_ = std::move(route);
  ++route_version_;
  ring_lanes_.assign(route_ ? route_->hash_ring.size() : 0, nullptr);
  to_select_.clear();
  uint64_t flush_before = 0;
  for (const SendLane* lane : active_) flush_before = std::max(flush_before, lane->flush_before);
  Sweep();
  for (SendLane* lane : active_) lane->flush_before = std::max(flush_before, lane->flush_before);
}

void TopicSends::AwaitRoute(MonoTime now) {
  poll_.needed = true;
  if (poll_.running) return;
  if (now < poll_.at) return WakeAt(poll_.at);
  const bool stale = poll_.count > 0 || context_.brokers->routes().Find(name_);
  poll_.at = now + (++poll_.count <= kQuickPolls && context_.brokers->AllowsQuickPoll(now) ? kRoutePoll
                                                                                           : kSlowRoutePoll);
  poll_.running = true;
  context_.brokers->LookUp(name_, stale,
                           lifetime_.Guard([this](const Result<RoutePtr>& route) { OnLookup(route); }));
}

void TopicSends::OnLookup(const Result<RoutePtr>& route) {
  poll_.running = false;
  PumpSoon();
  bool is_final = false;
  if (route.ok()) {
    is_final = !(*route)->masterless && (*route)->publish_queues.empty();
    lookup_error_ =
        !is_final ? Status()
                  : Status(StatusCode::kNotFound,
                           StrCat("topic '", name_,
                                  "' has no writable queue; check its permissions (mqadmin topicRoute)"))
                        .WithRetriable(true);
  } else {
    // Even if the outcome of the lookup is unknown, the message itself was not sent.
    const Status& error = route.status();
    lookup_error_ =
        (error.code() == StatusCode::kUnknown ? Status(StatusCode::kUnavailable, error.text()) : error)
            .WithPersisted(Persisted::kNo);
    const bool absent = context_.fail_without_topic && error.code() == StatusCode::kNotFound;
    const RoutePtr cached = context_.brokers->routes().Find(name_);
    is_final =
        cached ? !cached->masterless && !lookup_error_.retriable() : absent || !lookup_error_.retriable();
  }
  unroutable_before_ = is_final ? context_.pending->next_serial() : 0;
  if (is_final) poll_.at = {};
}

// The thread runs its tasks in FIFO order, so the sends keep theirs.
void TopicSends::RunSelectors(std::vector<SelectorCall> calls) {
  const SelectorThread thread = calls.front().selection->thread;
  auto on_selected = lifetime_.Guard([this, version = route_version_](std::vector<SelectorCall>& finished) {
    if (version != route_version_) return;
    for (SelectorCall& call : finished) call.selection->index = std::move(call.index);
    Pump();
  });
  Task select = [calls = std::move(calls), queues = context_.name_space.Strip(route_->hash_ring),
                 topic = application_name_, on_selected = std::move(on_selected),
                 runtime = context_.runtime]() mutable {
    Message scratch{.topic = topic};
    for (size_t i = 0; i < calls.size(); ++i) {
      // The selections were written on another core.
      constexpr size_t kLookahead = 8;
      if (i + kLookahead < calls.size()) PrefetchToRead(calls[i + kLookahead].selection.get());
      calls[i].Run(queues, scratch);
    }
    runtime->loop().Post(
        [calls = std::move(calls), on_selected = std::move(on_selected)]() mutable { on_selected(calls); });
  };
  return thread ? thread(std::move(select)) : context_.callbacks->Post(std::move(select));
}

void TopicSends::RunSelectors() {
  std::vector<SelectorCall> calls = std::exchange(to_select_, {});
  std::erase_if(calls, [this](const SelectorCall& call) {
    if (call.selection.use_count() == 1) return true;  // Its send has failed.
    if (call.selection->thread) RunSelectors({call});
    return static_cast<bool>(call.selection->thread);
  });
  if (!calls.empty()) RunSelectors(std::move(calls));
}

void TopicSends::Pump() {
  if (active_.empty() && strays_.empty()) return;
  if (!context_.cancelled) UpdateRoute();
  const MonoTime now = context_.Now();
  if (!strays_.empty() || now >= std::max(sweep_at_, sweep_not_before_)) Sweep();
  poll_.needed = false;
  // Each pass lets every lane send once, oldest first, so that lanes share the window of their link.
  for (bool changed = true; changed;) {
    std::erase_if(active_, [](SendLane* lane) { return !(lane->active = !lane->sends.empty()); });
    std::ranges::sort(active_, {}, [](SendLane* lane) { return lane->sends.front().serial; });
    changed = false;
    // A send whose selector has returned can add a lane.
    for (size_t i = 0; i < active_.size(); ++i) changed |= Release(*active_[i], now);
  }
  RunSelectors();
  if (!poll_.needed) {
    poll_.count = 0;
    poll_.at = {};
  }
  if (failed_.TakeBlocked())
    sweep_at_ = now;  // The key's other sends need not wait for the front of their lane.
  if (active_.empty()) sweep_at_ = kNever;
  WakeAt(std::max(sweep_at_, sweep_not_before_));
}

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
  for (Status error; !sends.empty() && !(error = ErrorOf(sends.front(), lane, now)).ok();)
    failed_.Add(sends, error);
  const bool selects = IsUnselected(lane);
  while (selects && !sends.empty() && sends.front().selection->index) Place(sends, now);
  failed_.Deliver();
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
  const BatchFormer::Path path{link, route_->publish_queues.size(),
                               context_.brokers->TakesMixedBatches(queue->broker_name)};
  if (const MonoTime ready_at = former_.ReadyAt(lane, path, now); now < ready_at) {
    WakeAt(ready_at);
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
  if (const auto pin = PinOf(first, name_, *route_); pin.ok()) request->history.pinned = *pin;
  link.last_serial = first.serial;
  rotation_->Advance(
      former_.Fill(*request, path, [&](const SendRecord& send) { return ErrorOf(send, lane, now).ok(); }));
  request->slot = link.window.Open(kRequestOverheadBytes + request->bytes);
  requests_.emplace(request->first().serial, request);
  context_.brokers->Send(request, lifetime_.Guard([this, request](Result<net::SendReply> reply) {
    OnReply(request, std::move(reply));
  }));
  return true;
}

bool TopicSends::End(SendRequest& request, const Status& outcome) {
  if (request.records.empty() || requests_.erase(request.first().serial) == 0) return false;
  const MonoTime now = context_.Now();
  request.link->window.Close(request.slot, {outcome.ok(), now - request.began,
                                            request.FailoverTime(context_.options), !request.oneway()});
  request.lane->keys_in_flight &= ~request.keys;
  const bool throttled = IsThrottled(outcome) && context_.options.when_full == WhenFull::kWait;
  for (SendLink* link : {request.link, &topic_link_}) {
    if (outcome.code() != StatusCode::kInvalidArgument) link->error = outcome;  // Not that of one message.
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
  if (request->records.size() > 1 && error.persisted() == Persisted::kNo && !stored && ShouldSplit(error)) {
    request->lane->bytes_max = request->bytes / 2;
    if (request->history.persisted == Persisted::kNo) return Return(*request, nullptr);
    request->history.error = {};
    return Return(*request, std::make_shared<const SendHistory>(std::move(request->history)));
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
  while (!failed.empty()) failed_.Add(failed, error);
  failed_.Deliver();
  PumpSoon();
}

}  // namespace orbitmq::client
