// SPDX-License-Identifier: Apache-2.0
#include "client/producer/sender.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "client/producer/send_errors.h"
#include "client/producer/send_operation.h"
#include "client/runtime/pending_dns.h"
#include "client/runtime/user_code.h"
#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

// Backoff before the same brokers are retried. Doubles each time, up to kBackoffMax.
constexpr Duration kBackoffMin = std::chrono::milliseconds(50);
constexpr Duration kBackoffMax = std::chrono::milliseconds(500);
// How often NameServers are polled while sends wait for a route. The first kQuickPolls polls are frequent,
// because a failover takes about a second. Later polls slow down, because a master can stay down for a long
// time.
constexpr Duration kRoutePoll = std::chrono::milliseconds(100);
constexpr Duration kSlowRoutePoll = std::chrono::seconds(1);
constexpr int kQuickPolls = 50;
// A broker is not avoided after an attempt that fails faster than this (connection refused or closed),
// because such an attempt does not delay the next send.
constexpr Duration kSlowFailureMin = std::chrono::milliseconds(100);

Duration BackoffAfter(int backoffs) {
  return std::min(kBackoffMin * (1 << std::min(backoffs, 5)), kBackoffMax);
}

}  // namespace

Sender::Sender(ClientInstance& instance, SenderSettings settings)
    : instance_(instance),
      settings_(std::move(settings)),
      random_(instance.env().NewRandom("queue rotation")),
      self_(std::make_shared<Sender*>(this)) {}

Sender::~Sender() {
  CancelAll();
  *self_ = nullptr;
}

Sender::OperationPtr Sender::NewSend(OutgoingMessage message, SendTarget target, Duration timeout,
                                     Completion<SendResult> done) {
  auto op = std::make_shared<Operation>();
  op->message = std::move(message);
  op->target = std::move(target);
  op->timeout = timeout;
  if (op->message.earlier_queue && !op->target.queue) {
    op->pinned = *op->message.earlier_queue;
    op->pinned->topic = op->message.topic;  // The earlier producer may have had another namespace.
  }
  op->done = std::move(done);
  return op;
}

void Sender::Begin(OperationPtr op, PendingSends::Token pending) {
  DCHECK_ON(instance_.loop());
  if (!op->began) op->began = instance_.Now();
  op->deadline = *op->began + op->timeout;
  op->pending = std::move(pending);
  op->serial = next_serial_++;
  op->index = operations_.size();
  operations_.push_back(op);
  RouteAndSend(op);
}

void Sender::Abort(const OperationPtr& op, const Status& error) {
  if (!op->completed()) Fail(op, error);
}

void Sender::CancelAll() {
  std::vector<OperationPtr> operations = std::exchange(operations_, {});
  for (const OperationPtr& op : operations) op->index = Operation::kNoIndex;
  // Cancel in call order; operations_ is unordered.
  std::sort(operations.begin(), operations.end(),
            [](const OperationPtr& a, const OperationPtr& b) { return a->serial < b->serial; });
  for (const OperationPtr& op : operations) Fail(op, SendCancelledError());
}

// With one rotation for all topics, an application that alternates between two would use half of the queues.
QueueRotation& Sender::RotationOf(const std::string& topic) {
  if (rotations_.size() > limits::kTopicsMax) rotations_.clear();
  return rotations_.try_emplace(topic, random_).first->second;
}

Duration Sender::TimeLeft(const Operation& op) { return op.deadline - instance_.Now(); }

void Sender::RouteAndSend(const OperationPtr& op) {
  if (topics_.size() < limits::kTopicsMax) topics_.insert(op->message.topic);
  if (RoutePtr cached = instance_.routes().Find(op->message.topic)) return OnRouteResolved(op, cached);
  FetchRoute(op, LookupOf(op->message.topic));
}

void Sender::FetchRoute(const OperationPtr& op, const RouteLookup& lookup) {
  // The lookup is shared with other sends and has its own timeouts, so enforce this send's deadline here.
  op->timer = instance_.loop().PostAt(op->deadline, [this, op] {
    Fail(op, Status(StatusCode::kTimeout, "timed out waiting for a NameServer" + PendingDns(instance_))
                 .WithPersisted(Persisted::kNo));
  });
  instance_.RefreshRoute(lookup, [self = self_, op](Result<RoutePtr> route) {
    if (*self == nullptr || op->completed()) return;
    op->timer.Cancel();
    (*self)->OnRouteResolved(op, route);
  });
}

void Sender::OnRouteResolved(const OperationPtr& op, const Result<RoutePtr>& route) {
  if (!route.ok()) {
    // Even if the outcome of the lookup is unknown, the message itself was not sent.
    const Status& error = route.status();
    const bool unknown = error.code() == StatusCode::kUnknown;
    const Status no_route =
        (unknown ? Status(StatusCode::kUnavailable, error.text()) : error).WithPersisted(Persisted::kNo);
    const bool absent = settings_.fail_without_topic && error.code() == StatusCode::kNotFound &&
                        !instance_.routes().Find(op->message.topic);
    if (no_route.retriable() && !absent) return AwaitRoute(op, no_route);
    return Fail(op, no_route);
  }
  if (op->pinned) {
    if (const Status pin = op->CheckPin(**route); !pin.ok()) return Fail(op, pin);
  }
  if (op->pinned) return Attempt(op, *op->pinned);
  if (!(*route)->dedup_windows.empty()) op->route = *route;
  if ((*route)->masterless) return AwaitRoute(op, NoMasterError(*op));
  if ((*route)->publish_queues.empty()) {
    if (!op->route_refreshed) {
      op->route_refreshed = true;
      return FetchRoute(op, StaleLookupOf(op->message.topic));
    }
    return Fail(op, Status(StatusCode::kNotFound,
                           StrCat("topic '", op->message.topic,
                                  "' has no writable queue; check its permissions (mqadmin topicRoute)"))
                        .WithRetriable(true));
  }
  if (op->target.selector) return RunSelector(op, *route);
  PickQueue(op, *route, std::nullopt);
}

void Sender::RunSelector(const OperationPtr& op, RoutePtr route) {
  op->timer = instance_.loop().PostAt(op->deadline, [this, op] {
    Fail(op, Status(StatusCode::kTimeout, "timed out waiting for the queue selector"));
  });
  // Both threads run their tasks in FIFO order, so send order is preserved.
  op->target.selector_thread([self = self_, op, route = std::move(route), name_space = settings_.name_space,
                              &loop = instance_.loop()] {
    std::optional<size_t> index;
    const Status call_status = RunUserCode([&] {
      const auto& queues = route->hash_ring;
      index = name_space.empty() ? op->target.selector(queues, *op->target.message)
                                 : op->target.selector(name_space.Strip(queues), *op->target.message);
    });
    loop.Post([self, op, route, index, call_status] {
      if (*self == nullptr || op->completed()) return;
      op->timer.Cancel();
      if (!call_status.ok()) {
        return (*self)->Fail(
            op, Status(StatusCode::kInvalidArgument, call_status.text()).Annotate("queue selector"));
      }
      (*self)->PickQueue(op, route, index);
    });
  });
}

void Sender::PickQueue(const OperationPtr& op, const RoutePtr& route, std::optional<size_t> selected) {
  if (op->target.queue) {
    if (op->target.queue->topic != op->message.topic) {
      return Fail(op, Status(StatusCode::kInvalidArgument,
                             StrCat("SendOptions::queue belongs to topic '", op->target.queue->topic,
                                    "', but the message's topic is '", op->message.topic, "'")));
    }
    const RoutePtr& chosen_by = op->target.chosen_by;
    op->ring_changed = chosen_by && chosen_by != route && chosen_by->hash_ring != route->hash_ring;
    if (op->ring_changed)
      return Fail(op, Status(StatusCode::kUnavailable, "the topic's queues have changed"));
    return Attempt(op, *op->target.queue);
  }
  const auto& ring = route->hash_ring;
  if (selected) return Attempt(op, ring[*selected % ring.size()]);
  if (const auto index = RingIndexOf(op->target.KeysOf(op->message), ring)) return Attempt(op, ring[*index]);
  if (const auto first = std::exchange(op->target.first_queue, {})) return Attempt(op, *first);
  const auto& queues = route->publish_queues;
  const auto next = RotationOf(op->message.topic)
                        .Next(queues, {op->last_broker, &health_, instance_.Now(), &instance_.routes()});
  if (!next) return AwaitRoute(op, NoMasterError(*op));
  Attempt(op, queues[*next]);
}

proto::SendMessageRequestHeaderView Sender::HeaderOf(const Operation& op, const MessageQueue& queue) {
  proto::SendMessageRequestHeaderView header;
  header.producer_group = settings_.group;
  header.topic = op.message.topic;
  header.default_topic = names::kAutoCreateTopic;
  header.default_topic_queue_nums = settings_.default_topic_queue_count;
  header.queue_id = queue.queue_id;
  header.sys_flag = op.message.sys_flag;
  header.born_timestamp = instance_.env().clock().WallMillis();
  header.flag = op.message.flag;
  header.properties = op.message.properties;
  header.reconsume_times = op.message.reconsume_times;
  header.unit_mode = false;
  header.max_reconsume_times = op.message.max_reconsume_times;
  header.batch = op.message.kind == net::SendKind::kBatch;
  if (op.message.as_singles) header.orbitmq_as_singles = true;
  header.rpc.bname = queue.broker_name;
  return header;
}

void Sender::Attempt(const OperationPtr& op, const MessageQueue& queue) {
  ORBITMQ_DCHECK(!op->completed() && !op->in_flight, "only a pending send starts an attempt, one at a time");
  if (TimeLeft(*op) <= Duration::zero()) {
    return Fail(op, Status(StatusCode::kTimeout, "the send timed out"));
  }
  const auto master = instance_.routes().Master(queue.broker_name);
  if (!master) return AwaitRoute(op, NoMasterError(*op));
  const auto outage = outages_.find(queue.broker_name);
  if (outage != outages_.end() && op->awaited_broker.empty() && !op->message.oneway) {
    op->failed_since_backoff.insert(queue.broker_name);
    if (op->has_fixed_queue() || !HasUntriedBroker(*op))
      return AwaitBroker(op, queue.broker_name, outage->second.error);
  }
  if (op->message.awaits_reply && !EnsureRegistered(*master, op, queue)) return;
  const Duration timeout = AttemptTimeout(*op, queue.broker_name);
  ++op->attempts;
  op->last_broker = queue.broker_name;
  op->last_queue_id = queue.queue_id;
  op->last_address = *master;
  op->last_attempt_at = instance_.Now();
  const bool deduplicated = op->IsDeduplicatedAt(queue.broker_name);
  if (op->message.has_idempotency_key && !deduplicated) settings_.on_missing_window(queue);
  // A BatchCQ topic would deduplicate a batch with an id as a whole, but its messages may be resent singly.
  if (op->message.kind == net::SendKind::kBatch && deduplicated)
    RemoveProperty(op->message.properties, property::kUniqueKey);
  const auto header = HeaderOf(*op, queue);
  op->in_flight = true;
  if (op->message.oneway) {
    auto on_sent = [self = self_, op](const Result<Done>& sent) {
      if (*self == nullptr || op->completed()) return;
      op->in_flight = false;
      if (!sent.ok()) return (*self)->Fail(op, sent.status());
      (*self)->Succeed(op, {});
    };
    return instance_.broker().SendOneway(*master, header, op->message.kind, {op->message.body}, on_sent);
  }
  instance_.broker().SendFast(
      *master, header, op->message.kind, BytesChain{op->message.body}, timeout,
      [self = self_, op, tracked_send = instance_.master_watch().TrackSend(*master, queue),
       began = instance_.Now()](Result<net::SendReply> reply) {
        tracked_send.End(reply.status());
        if (*self != nullptr) (*self)->OnReply(op, std::move(reply), began);
      });
}

bool Sender::EnsureRegistered(const Endpoint& master, const OperationPtr& op, const MessageQueue& queue) {
  Registration& registration = registrations_[master];
  if (registration.closed_count_at_heartbeat == instance_.closed_connection_count()) return true;
  op->timer = instance_.loop().PostAt(op->deadline, [this, op, master] {
    Fail(op, Status(StatusCode::kTimeout, StrCat(master.ToString(), " did not respond to a heartbeat in time",
                                                 PendingDnsOf(instance_.env().network(), master.host))));
  });
  registration.waiting.emplace_back(op, queue);
  if (registration.waiting.size() > 1) return false;
  // Apache's clients may send the reply to any broker of the cluster. Adding the route of the reply topic
  // makes the instance send heartbeats to all of them.
  if (const RoutePtr route = instance_.routes().Find(op->message.topic)) {
    for (const std::string& cluster : route->clusters) {
      if (topics_.insert(ReplyTopic(cluster)).second) instance_.RefreshRoute({ReplyTopic(cluster)});
    }
  }
  const Duration timeout =
      std::min<Duration>(AttemptTimeout(*op, queue.broker_name), instance_.options().request_timeout);
  instance_.broker().Heartbeat(
      master, instance_.HeartbeatBody({MemberKind::kProducer, settings_.group}), timeout,
      [self = self_, master, tracked_send = instance_.master_watch().TrackSend(master, queue),
       began = instance_.Now()](Result<Done> response) {
        tracked_send.End(response.status());
        if (*self != nullptr) (*self)->OnRegistered(master, response.status(), began);
      });
  return false;
}

void Sender::OnRegistered(const Endpoint& master, const Status& outcome, MonoTime began) {
  Registration& registration = registrations_[master];
  if (outcome.ok()) registration.closed_count_at_heartbeat = instance_.closed_connection_count();
  for (const auto& [op, queue] : std::exchange(registration.waiting, {})) {
    if (op->completed()) continue;
    op->timer.Cancel();
    if (outcome.ok()) {
      Attempt(op, queue);
      continue;
    }
    op->last_broker = queue.broker_name;
    op->last_address = master;
    RecordHealth(queue.broker_name, outcome, instance_.Now() - began);
    // Whatever happened to the heartbeat, the request itself was not sent.
    const Status error =
        outcome.code() == StatusCode::kUnknown ? Status(StatusCode::kTimeout, outcome.text()) : outcome;
    RetryOrFail(op, error.Annotate("heartbeat before the request failed").WithPersisted(Persisted::kNo));
  }
}

Status Sender::NoMasterError(const Operation& op) {
  return Status(StatusCode::kUnavailable,
                StrCat("topic '", op.message.topic,
                       "' currently has no master for any queue that this send can use"))
      .WithRetriable(true);
}

// Nothing has been sent to a broker, so this is not an attempt, and even sends that must not be retried may
// wait.
void Sender::AwaitRoute(const OperationPtr& op, const Status& error) {
  if (op->stored_result) return Fail(op, error);
  op->BeginWait(error);
  op->timer = instance_.loop().PostAt(op->deadline, [this, op, error] { Fail(op, error); });
  awaiting_route_.emplace(op->serial, op);
  if (route_polls_.try_emplace(op->message.topic).second) PollRoutes();
}

void Sender::PollRoutes() {
  if (route_polls_.empty()) return;
  const MonoTime now = instance_.Now();
  MonoTime next = kNever;
  std::vector<std::string> due;
  for (auto& [topic, polls] : route_polls_) {
    if (polls.next <= now) {
      due.push_back(topic);
      polls.next = now + (++polls.count <= kQuickPolls ? kRoutePoll : kSlowRoutePoll);
    }
    next = std::min(next, polls.next);
  }
  route_timer_ = instance_.loop().PostAt(next, [this] {
    PruneRoutePolls();
    PollRoutes();
  });
  // Do this last, because a lookup may complete synchronously.
  for (const std::string& topic : due) instance_.RefreshRoute(StaleLookupOf(topic));
}

void Sender::PruneRoutePolls() {
  std::set<std::string_view> topics;
  for (const auto& [serial, op] : awaiting_route_) topics.insert(op->message.topic);
  std::erase_if(route_polls_, [&topics](const auto& polls) { return !topics.contains(polls.first); });
}

void Sender::AwaitBroker(const OperationPtr& op, const std::string& broker, const Status& error) {
  op->BeginWait(error);
  op->awaited_broker = broker;
  op->timer = instance_.loop().PostAt(op->deadline, [this, op, error] {
    // The broker's latest error, even if it was for another send, best explains the failure.
    const auto outage = outages_.find(op->awaited_broker);
    const Status& last = outage == outages_.end() ? error : outage->second.error;
    Fail(op, op->attempts > 0 ? last : last.Annotate(StrCat("waited for broker '", op->awaited_broker, "'")));
  });
  const auto [outage, first] = outages_.try_emplace(broker);
  outage->second.error = error;
  outage->second.waiting.emplace(op->serial, op);
  if (first) ProbeLater(broker);
}

void Sender::ProbeLater(const std::string& broker) {
  Outage& outage = outages_[broker];
  outage.timer = instance_.loop().PostAt(instance_.Now() + BackoffAfter(outage.backoffs++),
                                         [this, broker] { Probe(broker); });
}

void Sender::Probe(const std::string& broker) {
  auto& waiting = outages_[broker].waiting;
  // No send is waiting. The next send will discover whether the broker has recovered.
  if (waiting.empty()) return (void)outages_.erase(broker);
  const OperationPtr first = waiting.extract(waiting.begin()).mapped();
  first->timer.Cancel();
  first->rejection = outages_[broker].error;
  ProbeLater(broker);
  RouteAndSend(first);
}

void Sender::EndOutage(const std::string& broker) {
  const auto completed = outages_.extract(broker);
  if (completed.empty()) return;
  for (const auto& [serial, op] : completed.mapped().waiting) {
    op->timer.Cancel();
    op->awaited_broker.clear();
    RouteAndSend(op);
  }
}

void Sender::OnRouteChanged() {
  // Resume in call order. A send that still has no route is parked again.
  for (auto& [serial, op] : std::exchange(awaiting_route_, {})) {
    if (op->completed()) continue;
    op->timer.Cancel();
    RouteAndSend(op);
  }
  // Reset the topics that now have a route, so that they are polled frequently at the next failover.
  PruneRoutePolls();
}

bool Sender::HasUntriedBroker(const Operation& op) const {
  if (op.pinned) return false;
  const RoutePtr route = instance_.routes().Find(op.message.topic);
  return route && std::any_of(route->publish_queues.begin(), route->publish_queues.end(),
                              [this, &op](const MessageQueue& queue) {
                                return !op.failed_since_backoff.contains(queue.broker_name) &&
                                       instance_.routes().HasMaster(queue.broker_name);
                              });
}

// A topic that has existed before must not be auto-created on another broker, because its original broker
// will return with its messages.
RouteLookup Sender::LookupOf(const std::string& topic) const {
  const RoutePtr cached = instance_.routes().Find(topic);
  const bool may_auto_create = !cached || cached->source == RouteSource::kTemplate;
  return {topic, may_auto_create ? settings_.default_topic_queue_count : 0};
}

RouteLookup Sender::StaleLookupOf(const std::string& topic, std::optional<Endpoint> failed_broker) const {
  return {topic, LookupOf(topic).template_queue_count, true, std::move(failed_broker)};
}

Duration Sender::AttemptTimeout(const Operation& op, const std::string& broker) {
  const Duration left = TimeLeft(op);
  const int retries_left = settings_.retries - op.failures;
  const bool may_retry = op.IsDeduplicatedAt(broker) ? op.message.ordered || retries_left > 0
                                                     : !op.has_fixed_queue() && retries_left > 0;
  if (!may_retry) return left;
  if (settings_.attempt_timeout_max > Duration::zero()) return std::min(left, settings_.attempt_timeout_max);
  const RoutePtr route = instance_.routes().Find(op.message.topic);
  if (!route || route->brokers.size() == 1 || op.pinned || op.has_fixed_queue()) return left;
  std::set<std::string_view> untried;
  for (const MessageQueue& queue : route->publish_queues) {
    if (!op.failed_brokers.contains(queue.broker_name) && queue.broker_name != broker &&
        instance_.routes().HasMaster(queue.broker_name)) {
      untried.insert(queue.broker_name);
    }
  }
  const int alternatives = std::clamp(retries_left, 0, static_cast<int>(untried.size()));
  return alternatives == 0 ? left : std::min(left, op.failover_time) / (1 + alternatives);
}

void Sender::RecordHealth(const std::string& broker, const Status& outcome, Duration took) {
  const bool no_response =
      outcome.wire_code() < 0 || outcome.wire_code() == proto::ResponseCode::kSystemError;
  const bool unresponsive = !outcome.ok() && no_response && took >= kSlowFailureMin;
  if (IsThrottled(outcome) || (!settings_.latency_fault_avoidance && !unresponsive)) return;
  health_.Record(broker, outcome.ok() ? took : kFailedSendLatency, instance_.Now());
}

void Sender::OnReply(const OperationPtr& op, Result<net::SendReply> reply, MonoTime began) {
  if (op->completed()) return;
  if (!reply.ok()) reply = ClassifySendError(reply.status());
  op->in_flight = false;
  RecordHealth(op->last_broker, reply.status(), instance_.Now() - began);
  const bool available =
      reply.ok() || (reply.status().wire_code() >= 0 && reply.status().code() != StatusCode::kUnavailable);
  if (available && !outages_.empty()) {
    EndOutage(op->last_broker);
    // If this send was waiting for one broker and another accepted it, the sends parked with it can fail over
    // too.
    EndOutage(std::exchange(op->awaited_broker, {}));
  }
  if (!reply.ok()) return RetryOrFail(op, reply.status());
  op->positions = std::move(reply->header.orbitmq_positions);
  if (op->message.positions) *op->message.positions = op->positions;
  SendResult result = op->ResultOf(*std::move(reply), settings_.name_space);
  if (op->message.ordered && result.status != SendStatus::kOk) {
    // If a failover lost this message, the next one of its key would be stored in its place.
    return RetryOrFail(op,
                       Status(StatusCode::kUnknown,
                              "the master stored the message, but could not flush or replicate it in time")
                           .WithRetriable(true)
                           .WithPersisted(Persisted::kMaybe));
  }
  const bool retry_for_ok_status =
      result.status != SendStatus::kOk && settings_.retry_when_not_stored_ok && !op->has_fixed_queue();
  if (retry_for_ok_status) {
    op->RecordFailure();
    op->PinIfDeduplicated();
  }
  if (retry_for_ok_status && HasUntriedBroker(*op) && TimeLeft(*op) > Duration::zero() &&
      ++op->failures <= settings_.retries) {
    op->stored_result = std::move(result);
    return RouteAndSend(op);
  }
  Succeed(op, std::move(result));
}

void Sender::RetryOrFail(const OperationPtr& op, const Status& error) {
  if (op->completed()) return;
  op->RecordPersisted(error.persisted());
  op->RecordFailure();
  if (SuggestsStaleRoute(error)) instance_.RefreshRoute(StaleLookupOf(op->message.topic, op->last_address));
  if (IsUnknownQueue(error)) instance_.RefreshRoute(StaleLookupOf(op->message.topic));
  const bool transient =
      (IsTransientRejection(error) || (IsUnknownQueue(error) && !op->target.queue)) && !op->stored_result;
  if (transient && error.wire_code() >= 0) op->rejection = error;
  // A send that may be stored keeps its deadline, or its retries could outlast the dedup.window.
  if (IsThrottled(error) && op->message.waits_for_quota && op->persisted == Persisted::kNo) {
    op->deadline = instance_.Now() + kBackoffMax + std::max(op->timeout, kThrottledAttemptTimeMin);
    settings_.on_throttled(error);
  }
  const bool again = transient || ConsumeRetry(*op, error);
  const Duration time_min = IsThrottled(error) ? kThrottledAttemptTimeMin : kAttemptTimeMin;
  if (!again || TimeLeft(*op) <= (IsThrottled(error) ? time_min : Duration::zero())) return Fail(op, error);
  if (!op->has_fixed_queue() && HasUntriedBroker(*op)) return RouteAndSend(op);
  // Do not wait for a better result if the message is already stored.
  if (op->stored_result) return Fail(op, error);
  if (transient && error.code() == StatusCode::kUnavailable) return AwaitBroker(op, op->last_broker, error);
  if (TimeLeft(*op) <= kAttemptTimeMin) return Fail(op, error);
  op->BeginWait(error);
  const Duration backoff = std::min(BackoffAfter(op->backoffs++), TimeLeft(*op) - time_min);
  op->timer = instance_.loop().PostAt(instance_.Now() + backoff, [this, op] {
    if (!op->completed()) RouteAndSend(op);
  });
}

bool Sender::ConsumeRetry(Operation& op, const Status& error) const {
  if (!CanRetry(error)) return false;
  if (op.pinned && op.message.ordered && error.persisted() != Persisted::kNo) return true;
  const bool harmless = op.pinned || (IsUnknownTopic(error) && !op.target.queue);
  return (harmless || !op.has_fixed_queue()) && ++op.failures <= settings_.retries;
}

void Sender::Succeed(const OperationPtr& op, SendResult result) {
  RemoveOperation(op);
  op->done(std::move(result));
}

void Sender::Fail(const OperationPtr& op, const Status& error) {
  RemoveOperation(op);
  if (op->stored_result) return op->done(*std::move(op->stored_result));
  if (op->in_flight) op->RecordPersisted(Persisted::kMaybe);
  if (op->message.failure != nullptr)
    *op->message.failure = std::make_shared<const FailedSend>(FailedSend{op->message.message_id, op->pinned});
  op->done(op->Describe(error, instance_.Now()));
}

void Sender::RemoveOperation(const OperationPtr& op) {
  op->timer.Cancel();
  awaiting_route_.erase(op->serial);
  op->pending.reset();
  if (const auto outage = outages_.find(op->awaited_broker); outage != outages_.end()) {
    outage->second.waiting.erase(op->serial);
  }
  if (!op->completed()) {
    // Swap with the last operation to remove in constant time.
    operations_.back()->index = op->index;
    std::swap(operations_[op->index], operations_.back());
    operations_.pop_back();
    op->index = Operation::kNoIndex;
  }
}

}  // namespace orbitmq::client
