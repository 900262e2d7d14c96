// SPDX-License-Identifier: Apache-2.0
#include "client/pop/pop_receiver.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "client/group/filter_errors.h"
#include "client/runtime/client_credentials.h"
#include "common/base/reason.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

// Every notification is followed by a pop, whatever its result, because Apache's broker does not report every
// event, such as the expiry of an ordered pop's invisible time.
constexpr Millis kNotificationWait{5000};
// Short, because a pop cannot be cancelled, and a shutdown waits to release what it returns.
constexpr Millis kLitePopWait{1000};
// Added to the invisible time of a long lite pop, so that holding its messages takes none from the
// application.
constexpr Millis kLiteHoldTime{100};
// Backoff after a notification that led to an empty pop, to avoid a busy loop.
constexpr Duration kEmptyPopBackoff = std::chrono::milliseconds(20);
// A call with a shorter wait may expire before a new notification returns.
constexpr Millis kShortReceiveWait{200};
constexpr Duration kFailedPopBackoff = std::chrono::milliseconds(500);
// A call returns when its last response has arrived, while the invisible time of the first is already
// running.
constexpr size_t kBytesPerReceiveMax = size_t{4} << 20;

}  // namespace

void PopReceiver::SetSources(const std::string& topic, const std::vector<MessageQueue>& names) {
  const std::set<MessageQueue> wanted(names.begin(), names.end());
  for (auto it = sources_.lower_bound({topic, "", INT32_MIN});
       it != sources_.end() && it->first.topic == topic;)
    it = wanted.contains(it->first) ? std::next(it) : sources_.erase(it);
  for (const MessageQueue& name : wanted) {
    SourcePtr& source = sources_[name];
    if (!source) {
      source = std::make_shared<Source>(Source{.name = name});
      for (const CallPtr& call : calls_) ++call->polls_left;
    }
    MarkReady(name);  // The filter or the master may have changed.
  }
}

void PopReceiver::EndLookup() {
  --lookups_in_flight_;
  ServeCallsSoon();
}

std::vector<MessageQueue> PopReceiver::Sources() const {
  std::vector<MessageQueue> names;
  for (const auto& [name, source] : sources_) {
    if (member_.SubscriptionOf(name.topic) != nullptr) names.push_back(name);
  }
  return names;
}

void PopReceiver::MarkReady(const MessageQueue& name) {
  const auto found = sources_.find(name);
  if (found == sources_.end() || !found->second->failure.ok()) return;
  found->second->ready = true;
  ServeCallsSoon();
}

void PopReceiver::Describe(proto::ConsumerRunningInfo& info) const {
  for (const MessageQueue& name : Sources())
    info.mq_pop_table[name].last_pop_timestamp = sources_.at(name)->last_pop_ms;
}

void PopReceiver::AddStatistics(ConsumerStatistics& statistics) const {
  for (const MessageQueue& name : Sources()) {
    const Source& source = *sources_.at(name);
    QueueStatistics& queue = statistics.queues.emplace_back();
    queue.queue = name;
    if (order_ == Order::kLite) continue;  // Lite pops do not report the backlog.
    if (source.last_pop_ms != 0 && source.failure.ok()) queue.lag = std::max<int64_t>(source.rest_count, 0);
  }
  if (prefetch_ != nullptr) statistics.memory_bytes += prefetch_->MemoryBytes();
}

void PopReceiver::Receive(const ReceiveOptions& options, Completion<Messages> done) {
  ClientInstance& instance = member_.instance();
  calls_.push_back(
      std::make_shared<Call>(Call{options, instance.Now() + options.wait, std::move(done), sources_.size()}));
  if (options.wait < kShortReceiveWait) {
    for (const auto& [name, source] : sources_) {
      if (!source->long_poll_pending) MarkReady(name);
    }
  }
  if (sources_.empty() && !member_.subscriptions().empty()) {
    instance.Lookup({member_.subscriptions().begin()->first}, [weak = Weak()](const Result<RoutePtr>& route) {
      const auto self = weak.lock();
      if (!self) return;
      self->route_error_ = route.status();
      if (route.ok() && (*route)->subscribe_queues.empty()) {
        self->route_error_ =
            Status(StatusCode::kPermissionDenied,
                   StrCat("topic '", (*route)->topic, "' has no readable queue; check its perm setting"));
      }
    });
  }
  ServeCallsSoon();
}

void PopReceiver::FailCalls(const Status& error) {
  for (const CallPtr& call : std::exchange(calls_, {})) {
    if (!call->done) continue;
    pop_client_.ReleaseAll(call->messages);
    call->done(error);
  }
  for (const auto& [name, source] : sources_) ReleaseHeld(*source);
  if (prefetch_ != nullptr) ReleaseStale(kNever);
}

void PopReceiver::ReleaseStale(MonoTime now) {
  for (const ReceivedMessage& message : prefetch_->TakeStale(now)) pop_client_.Release(message);
}

void PopReceiver::ServeCallsSoon() {
  DCHECK_ON(member_.instance().loop());
  if (serve_calls_posted_) return;
  serve_calls_posted_ = true;
  member_.instance().loop().Post([weak = Weak()] {
    if (const auto self = weak.lock()) self->ServeCalls();
  });
}

void PopReceiver::ServeCalls() {
  serve_calls_posted_ = false;
  std::erase_if(calls_, [](const CallPtr& call) { return !call->done; });
  if (calls_.empty()) return;
  std::erase_if(sources_, [this](const auto& entry) { return !member_.SubscriptionOf(entry.first.topic); });
  for (const auto& [name, source] : sources_) {
    if (!source->ready && !source->long_poll_pending) LongPoll(source);
  }
  const MonoTime now = member_.instance().Now();
  MonoTime due = kNever;
  for (const CallPtr& call : std::vector<CallPtr>(calls_)) {
    if (!call->done || call->pops_in_flight > 0) continue;
    const bool expired = now >= call->deadline;
    if (Messages prefetched = prefetch_ != nullptr ? prefetch_->Take(call->options, now) : Messages();
        !prefetched.empty()) {
      call->done(std::move(prefetched));
    } else if (const SourcePtr source = expired && call->polls_left == 0 ? nullptr : NextReadySource()) {
      PopFrom(source, call);
    } else if (expired) {
      if (lookups_in_flight_ == 0) call->done(EmptyResult());
    } else {
      due = std::min(due, call->deadline);
    }
  }
  if (due >= timer_due_) return;
  timer_due_ = due;
  timer_ = member_.instance().loop().PostAt(due, [weak = Weak()] {
    const auto self = weak.lock();
    if (!self) return;
    self->timer_due_ = kNever;
    self->ServeCallsSoon();
  });
}

PopReceiver::SourcePtr PopReceiver::NextReadySource() {
  auto next = sources_.upper_bound(last_popped_source_);
  for (size_t left = sources_.size(); left > 0; --left, ++next) {
    if (next == sources_.end()) next = sources_.begin();
    if (!next->second->ready) continue;
    last_popped_source_ = next->first;
    return next->second;
  }
  return nullptr;
}

Result<PopReceiver::Messages> PopReceiver::EmptyResult() const {
  Status error = route_error_;
  for (const auto& [name, source] : sources_) {
    error = source->failure;
    if (error.ok()) break;
  }
  if (error.ok()) return Messages();
  return error;
}

Result<Endpoint> PopReceiver::MasterOf(const Source& source) const {
  if (auto master = member_.instance().routes().Master(source.name.broker_name)) return *std::move(master);
  return Status(StatusCode::kUnavailable, "no master is known, and slaves do not serve pops")
      .WithRetriable(true);
}

// Prefetches only when the source has a backlog, and for only one call at a time.
int64_t PopReceiver::PrefetchCount(const Source& source, const Call& call) const {
  const int64_t spare = source.rest_count - call.options.messages_max;
  if (prefetch_ == nullptr || spare <= 0 || call.options.invisible_time < PopPrefetch::kInvisibleTimeMin)
    return 0;
  if (std::ranges::any_of(calls_, [](const CallPtr& other) { return other->prefetch_sent_at.has_value(); }))
    return 0;
  return std::min({spare, prefetch_->SuggestedCount(member_.instance().Now()),
                   static_cast<int64_t>(MessagesWithinBudget())});
}

// Returns how many messages one call may request. One request returns few messages, so a backlog is fetched
// with several concurrent requests. A broker cuts a response of large messages short, so their total size is
// estimated per response.
int64_t PopReceiver::FetchLimit(const Source& source) {
  const size_t requests = kBytesPerReceiveMax / source.response_bytes;
  const int64_t fitting = static_cast<int64_t>(requests) * proto::kPopMessagesMax;
  return std::max<int64_t>(std::min(source.rest_count, fitting), proto::kPopMessagesMax);
}

void PopReceiver::PopFrom(const SourcePtr& source, const CallPtr& call) {
  ORBITMQ_DCHECK(call->done && call->pops_in_flight == 0, "messages are popped only for a waiting call");
  if (call->polls_left > 0) --call->polls_left;
  if (!source->held.empty() && std::ssize(source->held) <= call->options.messages_max &&
      source->held_invisible_time == call->options.invisible_time) {
    call->messages = std::exchange(source->held, {});
    // A single source has no turns to take, so it can skip the pop that would usually be empty.
    source->ready = sources_.size() > 1;
    return FinishPops(*call);
  }
  ReleaseHeld(*source);
  const auto master = MasterOf(*source);
  if (!master.ok()) return OnSourceFailed(source, master.status());
  source->last_master = *master;
  source->last_pop_ms = member_.instance().env().clock().WallMillis();
  PopClient::PopRequest request{.from = source->name, .invisible_time = call->options.invisible_time};
  int64_t fetch_limit = FetchLimit(*source);
  if (order_ != Order::kAny) {
    fetch_limit = proto::kPopMessagesMax;
    request.attempt_id = NextAttemptId(*source);
    request.lite = order_ == Order::kLite;
  }
  const int64_t prefetch_count = PrefetchCount(*source, *call);
  if (prefetch_count > 0) {
    call->prefetch_sent_at = member_.instance().Now();
    request.invisible_time += PopPrefetch::kBufferTimeMax;
  }
  auto left = static_cast<int32_t>(std::min(call->options.messages_max + prefetch_count, fetch_limit));
  call->pops_in_flight = static_cast<size_t>((left + proto::kPopMessagesMax - 1) / proto::kPopMessagesMax);
  for (; left > 0; left -= request.messages_max) {
    request.messages_max = std::min(left, proto::kPopMessagesMax);
    pop_client_.Pop(
        *master, request,
        [weak = Weak(), source, call, attempt = request.attempt_id](Result<PopClient::PopResult> popped) {
          const auto self = weak.lock();
          if (!self) return;
          if (!popped.ok()) source->lost_attempt_id = attempt;
          self->OnPopped(source, *call, std::move(popped));
        });
  }
}

void PopReceiver::OnPopped(const SourcePtr& source, Call& call, Result<PopClient::PopResult> popped) {
  --call.pops_in_flight;
  if (!call.done) {
    if (popped.ok()) pop_client_.ReleaseAll(popped->messages);
    return;
  }
  if (popped.ok()) {
    source->failure = {};
    source->rest_count = popped->rest_count;
    size_t bytes = 0;
    for (const ReceivedMessage& message : popped->messages) bytes += MemoryOf(message);
    if (bytes > 0) {
      message_bytes_ = bytes / popped->messages.size();
      source->response_bytes = bytes;
    }
    const bool has_more = !popped->messages.empty() && (popped->rest_count > 0 || order_ == Order::kLite);
    source->ready = has_more || !source->held.empty();
    if (source->notified && popped->messages.empty()) BackOff(source, kEmptyPopBackoff);
    source->notified = false;
    call.messages.insert(call.messages.end(), std::make_move_iterator(popped->messages.begin()),
                         std::make_move_iterator(popped->messages.end()));
  } else {
    call.polls_left = 0;
    OnSourceFailed(source, popped.status());
  }
  if (call.pops_in_flight == 0) FinishPops(call);
}

void PopReceiver::FinishPops(Call& call) {
  if (lite_ != nullptr) {
    const auto wanted = [this](const auto& message) {
      return !lite_->HasEnded(ReceiptOf(message)->lite_topic);
    };
    const auto ended = std::stable_partition(call.messages.begin(), call.messages.end(), wanted);
    pop_client_.ReleaseAll({ended, call.messages.end()});
    call.messages.erase(ended, call.messages.end());
  }
  const auto sent_at = std::exchange(call.prefetch_sent_at, std::nullopt);
  if (sent_at && std::ssize(call.messages) > call.options.messages_max) {
    const auto surplus = call.messages.begin() + call.options.messages_max;
    prefetch_->Store({surplus, call.messages.end()}, call.options.invisible_time, *sent_at);
    call.messages.erase(surplus, call.messages.end());
    stale_timer_ = member_.instance().loop().PostAt(*sent_at + PopPrefetch::kBufferTimeMax, [weak = Weak()] {
      if (const auto self = weak.lock()) self->ReleaseStale(self->member_.instance().Now());
    });
  }
  if (prefetch_ != nullptr) prefetch_->RecordConsumed(std::ssize(call.messages), member_.instance().Now());
  if (!call.messages.empty()) call.done(std::move(call.messages));
  if (call.done || calls_.size() > 1) ServeCallsSoon();
}

void PopReceiver::LongPoll(const SourcePtr& source) {
  const auto master = MasterOf(*source);
  if (!master.ok()) return OnSourceFailed(source, master.status());
  source->last_master = *master;
  if (order_ == Order::kLite) return LongPopLite(source, *master);
  const SubscriptionData& subscription = member_.SubscriptionOf(source->name.topic)->data;
  // After a failure, only probe whether the broker is responding again.
  const Millis wait = source->failure.ok() ? kNotificationWait : Millis(0);
  const proto::NotificationRequestHeader header{.consumer_group = member_.options().group,
                                                .topic = source->name.topic,
                                                .queue_id = source->name.queue_id,
                                                .poll_time = wait.count(),
                                                .order = order_ == Order::kFifo,
                                                .exp_type = subscription.expression_type,
                                                .exp = subscription.sub_string,
                                                .rpc = {.bname = source->name.broker_name}};
  auto on_response = [weak = Weak(), source](Result<proto::NotificationResponseHeader> reply) {
    const auto self = weak.lock();
    if (!self || !self->member_.running()) return;
    source->long_poll_pending = false;
    if (!reply.ok()) return self->OnSourceFailed(source, reply.status());
    source->ready = source->notified = true;
    if (reply->polling_full) self->BackOff(source, kFailedPopBackoff);
    self->ServeCallsSoon();
  };
  source->long_poll_pending = true;
  ClientInstance& instance = member_.instance();
  net::PopStub(instance.rpc())
      .Notification(*master, header, wait + instance.options().request_timeout, std::move(on_response));
}

std::string PopReceiver::NextAttemptId(Source& source) {
  if (source.lost_attempt_id.empty()) return member_.instance().runtime().ids().Next();
  return std::exchange(source.lost_attempt_id, {});
}

void PopReceiver::LongPopLite(const SourcePtr& source, const Endpoint& master) {
  const ReceiveOptions& options = calls_.front()->options;
  const PopClient::PopRequest request{.from = source->name,
                                      .messages_max = std::min(options.messages_max, proto::kPopMessagesMax),
                                      .invisible_time = options.invisible_time + kLiteHoldTime,
                                      .attempt_id = NextAttemptId(*source),
                                      .lite = true,
                                      .poll_time = source->failure.ok() ? kLitePopWait : Millis(0)};
  const MonoTime too_early = member_.instance().Now() + request.poll_time / 2;
  source->long_poll_pending = true;
  source->last_pop_ms = member_.instance().env().clock().WallMillis();
  auto on_response = [weak = Weak(), source, request, too_early](Result<PopClient::PopResult> popped) {
    const auto self = weak.lock();
    if (!self) return;
    source->long_poll_pending = false;
    if (!popped.ok()) {
      source->lost_attempt_id = request.attempt_id;
      if (self->member_.running()) self->OnSourceFailed(source, popped.status());
      return;
    }
    source->failure = {};
    if (!popped->messages.empty()) {
      self->Hold(source, std::move(popped->messages), request.invisible_time - kLiteHoldTime);
    } else if (self->member_.instance().Now() < too_early) {
      self->BackOff(source, kEmptyPopBackoff);
    }
    self->ServeCallsSoon();
  };
  pop_client_.Pop(master, request, std::move(on_response));
}

void PopReceiver::Hold(const SourcePtr& source, Messages messages, Millis invisible_time) {
  const auto current = sources_.find(source->name);
  if (!member_.running() || current == sources_.end() || current->second != source)
    return pop_client_.ReleaseAll(messages);
  ReleaseHeld(*source);
  source->held = std::move(messages);
  source->held_invisible_time = invisible_time;
  source->ready = true;
  const auto release = [weak = Weak(), name = source->name] {
    const auto self = weak.lock();
    if (self && self->sources_.contains(name)) self->ReleaseHeld(*self->sources_[name]);
  };
  source->hold_timer = member_.instance().loop().PostAt(member_.instance().Now() + kLiteHoldTime, release);
}

void PopReceiver::ReleaseHeld(Source& source) { pop_client_.ReleaseAll(std::exchange(source.held, {})); }

void PopReceiver::OnSourceFailed(const SourcePtr& source, const Status& error) {
  const MessageQueue& name = source->name;
  const bool throttled = error.reason() == Reason::kQuotaExceeded;
  if (!throttled && !LogRejectedFilter(member_.log(), name, error)) {
    member_.log().Warn("pop failed",
                       {{"topic", name.topic}, {"broker", name.broker_name}, {"reason", error.ToString()}});
  }
  member_.ReportIfDenied(error);
  source->failure =
      error.Annotate(StrCat("pop from topic '", name.topic, "' on broker '", name.broker_name, "'"));
  if (IsAccessDenial(error)) source->failure = source->failure.WithRetriable(false);
  source->ready = false;
  if (throttled) {
    // The route is valid, and the broker has already delayed the rejection.
    BackOff(source, kEmptyPopBackoff);
    return ServeCallsSoon();
  }
  ClientInstance& instance = member_.instance();
  instance.RefreshRoute({.topic = name.topic, .query_all = true, .failed_broker = source->last_master});
  // Skip the backoff if the master has changed since the failed request.
  const auto master = instance.routes().Master(name.broker_name);
  if (!master || master == source->last_master) BackOff(source, kFailedPopBackoff);
  ServeCallsSoon();
}

void PopReceiver::BackOff(const SourcePtr& source, Duration time) {
  if (source->long_poll_pending) return;
  source->long_poll_pending = true;
  const auto resume = [weak = Weak(), source] {
    source->long_poll_pending = false;
    if (const auto self = weak.lock()) self->ServeCallsSoon();
  };
  member_.instance().loop().PostAt(member_.instance().Now() + time, resume).Detach();
}

std::vector<MessageQueue> PopSourcesOf(const TopicRoute& route) {
  std::vector<MessageQueue> sources = route.subscribe_queues;
  for (MessageQueue& source : sources) source.queue_id = proto::kPopAnyQueue;
  return sources;
}

}  // namespace orbitmq::client
