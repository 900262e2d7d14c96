// SPDX-License-Identifier: Apache-2.0
#include "client/push/pop_mode.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "client/runtime/light_queue.h"
#include "client/runtime/option_ranges.h"
#include "common/message/delay_levels.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/retry_policy.h"

namespace orbitmq::client {
namespace {

constexpr Duration kPopTick = std::chrono::milliseconds(250);
constexpr Duration kLastAcksTimeout = std::chrono::seconds(2);
constexpr size_t kMessagesPerReceiveMax = 256;

}  // namespace

PopMode::PopMode(GroupMember& member, const PushConsumerOptions& options,
                 std::function<void(ConsumeBatchPtr)> submit)
    : member_(member),
      options_(options),
      submit_(std::move(submit)),
      delay_levels_(*ParseDelayLevels(kDelayLevelsDefault)),
      pop_client_(member),
      receiver_(member, pop_client_, PopReceiver::Order::kAny),
      lingering_(member.instance(), options, std::bind_front(&PopMode::Submit, this)) {}

void PopMode::ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) {
  if (IsRetryTopic(topic)) return member_.AllocateQueues(topic, std::move(done));
  ClientInstance& instance = member_.instance();
  const RoutePtr route = instance.routes().Find(topic);
  // Stick to one broker: with a random choice, the mode would flap while the brokers disagree.
  std::vector<Endpoint> brokers;
  for (const auto& [name, addresses] : route->brokers) {
    if (const auto nearest = instance.routes().FindReplica(name, kMasterId))
      brokers.push_back(nearest->endpoint);
  }
  if (brokers.empty()) return done(Status(StatusCode::kUnavailable, "the topic has no broker"));
  // The strategy matters only for popShareQueueNum, and Apache's broker supports only these two.
  const bool circle = options_.allocation.name() == "AVG_BY_CIRCLE";
  const proto::QueryAssignmentRequestBody request{.client_id = instance.client_id(),
                                                  .consumer_group = options_.group,
                                                  .strategy_name = circle ? "AVG_BY_CIRCLE" : "AVG",
                                                  .topic = topic};
  auto on_response = [weak = Weak(), topic, index = broker_index_, done = std::move(done)](
                         const Result<proto::QueryAssignmentResponseBody>& reply) mutable {
    const auto self = weak.lock();
    if (!self || !self->member_.running() || self->member_.SubscriptionOf(topic) == nullptr) return;
    if (!reply.ok() || !reply->message_queue_assignments) self->broker_index_ = index + 1;
    self->OnAssignment(topic, reply, std::move(done));
  };
  net::PopStub(instance.rpc())
      .QueryAssignment(brokers[broker_index_ % brokers.size()], request, instance.options().request_timeout,
                       std::move(on_response));
}

void PopMode::OnAssignment(const std::string& topic, const Result<proto::QueryAssignmentResponseBody>& reply,
                           Completion<QueueAssignment> done) {
  std::vector<MessageQueue> sources;
  if (reply.ok()) {
    if (!reply->message_queue_assignments) {
      member_.instance().HeartbeatSoon();
      return done(Status(StatusCode::kUnavailable, "the broker does not know the group or the topic yet"));
    }
    for (const auto& [queue, mode] : *reply->message_queue_assignments) {
      if (mode == proto::MessageRequestMode::kPop && queue.topic == topic) sources.push_back(queue);
    }
    group_retry_max_times_ = reply->orbitmq_retry_max_times.value_or(group_retry_max_times_);
    retry_policy_ = reply->orbitmq_retry_policy.value_or(retry_policy_);
  } else if (reply.status().code() != StatusCode::kNotSupported) {  // Brokers before 5.0 do not support pop.
    member_.log().Warn("cannot query the group's consume mode (pull or pop)",
                       {{"topic", topic}, {"reason", reply.status().ToString()}});
    return done(reply.status());
  }
  const bool uses_pop = !sources.empty();
  // A broker has no route for a light queue, so it returns only itself.
  if (const RoutePtr route = member_.instance().routes().Find(topic);
      uses_pop && route && IsLightQueue(topic)) {
    sources = PopSourcesOf(*route);
  }
  if (uses_pop_[topic] != uses_pop) {
    uses_pop_[topic] = uses_pop;
    member_.log().Info("consume mode changed",
                       {{"group", options_.group}, {"topic", topic}, {"mode", uses_pop ? "POP" : "PULL"}});
  }
  if (uses_pop) {
    UnsubscribeRetryTopics(topic);
    // Pops start at the committed offsets, so release the queues now and pop after the next rebalance.
    const bool pulling = std::ranges::any_of(member_.queues().all(),
                                             [&](const auto& entry) { return entry.first.topic == topic; });
    if (pulling) return done(QueueAssignment{.is_final = false});
  }
  receiver_.SetSources(topic, sources);
  OnMemberChanged();
  if (uses_pop) return done(QueueAssignment{});
  SubscribeRetryTopics(topic);
  member_.AllocateQueues(topic, std::move(done));
}

// Messages in flight when the group switched back to pulling end up in the pop retry topics, which would
// otherwise go unread.
void PopMode::SubscribeRetryTopics(const std::string& topic) {
  for (const std::string& retry :
       {PopRetryTopic(topic, options_.group), PopRetryTopicV2(topic, options_.group)}) {
    if (member_.SubscriptionOf(retry) != nullptr) continue;
    member_.instance().Lookup({retry}, [weak = Weak(), topic, retry](const Result<RoutePtr>& route) {
      const auto self = weak.lock();
      if (!self || !route.ok() || !self->member_.running()) return;
      const auto mode = self->uses_pop_.find(topic);
      auto all = BuildSubscription(retry, kSubscribeAll);
      if (mode != self->uses_pop_.end() && !mode->second && all.ok())
        self->member_.AddSubscription(*std::move(all));
    });
  }
}

void PopMode::UnsubscribeRetryTopics(const std::string& topic) {
  for (const std::string& retry :
       {PopRetryTopic(topic, options_.group), PopRetryTopicV2(topic, options_.group)}) {
    if (member_.SubscriptionOf(retry) != nullptr) (void)member_.Unsubscribe(retry);
  }
}

void PopMode::OnMemberChanged() {
  const size_t unsubscribed = std::erase_if(uses_pop_, [this](const auto& mode) {
    if (member_.SubscriptionOf(mode.first) != nullptr) return false;
    UnsubscribeRetryTopics(mode.first);
    return true;
  });
  if (unsubscribed > 0 || !member_.running()) lingering_.FlushAll();
  DropStaleBatches();
  if (!member_.running() || member_.suspended()) {
    receiver_.FailCalls(Status(StatusCode::kCancelled, "the consumer is suspended or shut down"));
  }
  ScheduleReceive();
  std::vector<MessageQueue> sources = member_.running() ? receiver_.Sources() : std::vector<MessageQueue>();
  MutexLock lock(assignment_mutex_);
  assignment_ = std::move(sources);
}

std::vector<MessageQueue> PopMode::Assignment() const {
  MutexLock lock(assignment_mutex_);
  return assignment_;
}

// A message that is waiting for a thread is unavailable to other members and may need renewals. So the member
// holds one call's worth per thread, plus only as many messages as the listener finishes in a tick.
// Lingering messages are extra, because each queue has its own batch to fill.
size_t PopMode::FreeCapacity() const {
  if (!member_.running() || member_.suspended()) return 0;
  const auto concurrency = static_cast<size_t>(options_.consume_threads * options_.consume_batch_size);
  const size_t held = in_flight_count_ + lingering_.count();
  const size_t limit =
      std::min(concurrency + lingering_.count() + std::max(finished_this_tick_, finished_last_tick_),
               static_cast<size_t>(options_.queue_messages_max));
  const size_t affordable = std::max<size_t>(receiver_.MessagesWithinBudget(), held == 0 ? 1 : 0);
  const size_t capacity = std::min(limit - std::min(limit, held), affordable);
  // A partial request is worthwhile only if a thread is idle.
  const size_t in_full_requests = capacity - capacity % proto::kPopMessagesMax;
  return std::min(in_flight_count_ < concurrency ? capacity : in_full_requests, kMessagesPerReceiveMax);
}

// Deferred so that all results of this loop iteration free their capacity first.
void PopMode::ScheduleReceive() {
  if (receiving_) return;
  if (FreeCapacity() == 0) {
    // If only lingering messages use up the capacity, their batches cannot grow.
    if (in_flight_count_ == 0 && !member_.suspended()) lingering_.FlushAll();
    return;
  }
  receiving_ = true;
  member_.instance().loop().Post([weak = Weak()] {
    if (const auto self = weak.lock()) self->ReceiveMessages();
  });
}

void PopMode::ReceiveMessages() {
  const size_t capacity = FreeCapacity();
  receiving_ = capacity > 0;
  if (!receiving_) return;
  // Capacity based on the listener's recent throughput is valid for only one tick.
  const Millis wait = ticking_ ? std::chrono::duration_cast<Millis>(kPopTick) : kTimeoutMax;
  receiver_.Receive({static_cast<int>(capacity), options_.pop_invisible_time, wait},
                    [weak = Weak()](Result<std::vector<ReceivedMessage>> messages) {
                      const auto self = weak.lock();
                      if (!self) return;
                      self->receiving_ = false;
                      if (messages.ok()) self->OnReceived(*messages);
                      self->ScheduleReceive();
                    });
}

void PopMode::OnReceived(std::vector<ReceivedMessage>& messages) {
  for (auto begin = messages.begin(), end = begin; begin != messages.end(); begin = end) {
    // Each listener call receives messages from a single queue.
    const PopReceipt* receipt = ReceiptOf(*begin);
    for (; end != messages.end() && ReceiptOf(*end) == receipt; ++end)
      member_.queues().budget().Replace({}, {.held = MemoryOf(*end)});
    const MessageQueue queue = begin->queue();
    lingering_.Add(queue, {std::make_move_iterator(begin), std::make_move_iterator(end)});
  }
}

void PopMode::Submit(const MessageQueue& queue, std::vector<ReceivedMessage> messages, MonoTime popped_at) {
  // A later pop may have returned earlier messages.
  if (options_.batch_linger > Millis(0)) std::ranges::sort(messages, {}, &ReceivedMessage::queue_offset);
  const std::string& topic = ReceiptOf(messages.front())->ack.topic;
  // The pool skips a dropped batch, whose messages are then released.
  const bool unwanted = !member_.running() || member_.SubscriptionOf(topic) == nullptr;
  InFlightBatch in_flight{queue, member_.instance().Now(), messages.size(),
                          std::make_shared<std::atomic<bool>>(unwanted)};
  in_flight.from.topic = topic;
  ConsumeSource source{queue, ++last_serial_, in_flight.dropped};
  in_flight_count_ += in_flight.message_count;
  in_flight.batch = std::make_shared<ConsumeBatch>(std::move(source), std::move(messages),
                                                   static_cast<size_t>(options_.consume_batch_size));
  in_flight.leases.reserve(in_flight.message_count);
  for (const ConsumeTask& task : in_flight.batch->tasks()) {
    for (size_t i = 0; i < task.messages.size(); ++i)
      in_flight.leases.push_back({&task, i, popped_at + options_.pop_invisible_time});
  }
  submit_(in_flight_batches_.emplace(last_serial_, std::move(in_flight)).first->second.batch);
  ArmTick();
}

void PopMode::OnTasksDone(std::span<const ConsumeTask> tasks) {
  if (member_.phase() == MemberPhase::kClosed) return;
  const auto found = in_flight_batches_.find(tasks.front().source->queue_serial);
  InFlightBatch& in_flight = found->second;
  const MonoTime now = member_.instance().Now();
  const ReceivedMessage* const begin = in_flight.batch->tasks().front().messages.data();
  for (const ReceivedMessage* message = tasks.front().messages.data();
       message <= &tasks.back().messages.back(); ++message) {
    Lease& lease = in_flight.leases[static_cast<size_t>(message - begin)];
    lease.task_done = true;
    if (!lease.renewing) AckOrNack(in_flight, lease, now);
  }
  if (const ConsumeStats::Outcome outcome = OutcomeOf(tasks); outcome.calls > 0) {
    finished_this_tick_ += static_cast<size_t>(outcome.ok_count + outcome.failed_count);
    member_.stats().RecordConsumed(in_flight.from.topic, outcome, now);
  }
  if (in_flight.message_count == 0) in_flight_batches_.erase(found);
  ScheduleReceive();
}

void PopMode::AckOrNack(InFlightBatch& in_flight, const Lease& lease, MonoTime now) {
  ORBITMQ_DCHECK(lease.task_done && !lease.renewing, "the listener and any renewal have finished");
  const ReceivedMessage& message = lease.message();
  const bool skipped = lease.task->outcome == ConsumeTask::Outcome::kSkipped;
  // The broker has reclaimed an expired message. Delaying it now would make Apache's broker duplicate it.
  const bool expired = now >= lease.expires;
  if (lease.task->Succeeded(lease.index)) {
    pop_client_.AckSoon(message);
  } else if (!expired && skipped) {
    pop_client_.Release(message);
  } else if (!expired) {
    Nack(lease.task->AsFailed(message, member_.instance().client_id()), lease.task->delay_level);
  }
  if (expired && !skipped) {
    member_.log().Warn(
        "a popped message may be redelivered: its listener exceeded consume_timeout, or a renewal failed",
        {{"group", options_.group}, {"topic", in_flight.from.topic}});
  }
  member_.queues().budget().Replace({.held = MemoryOf(message)}, {});
  member_.queues().budget().WakeWaiters();
  --in_flight_count_;
  --in_flight.message_count;
}

// Renews a lease in the last tick before half of its invisible time has elapsed. Retries on every tick.
void PopMode::RenewDueLeases() {
  const MonoTime now = member_.instance().Now();
  const MonoTime soon = now + kPopTick + options_.pop_invisible_time / 2;
  for (const auto& [serial, in_flight] : in_flight_batches_) {
    for (size_t i = 0; i < in_flight.leases.size(); ++i) {
      const Lease& lease = in_flight.leases[i];
      if (lease.task_done || lease.renewing || lease.expires > soon || lease.expires <= now) continue;
      const int64_t started_ns = lease.task->started_ns.load();
      const MonoTime since = started_ns == 0 ? in_flight.submitted_at : MonoTime(Duration(started_ns));
      if (lease.expires < since + options_.consume_timeout) Renew(serial, i);
    }
  }
}

void PopMode::Renew(uint64_t serial, size_t index) {
  const MonoTime expires = member_.instance().Now() + options_.pop_invisible_time;
  auto on_response = [weak = Weak(), serial, index, expires](Result<ReceivedMessage> renewed) {
    const auto self = weak.lock();
    if (!self || self->member_.phase() == MemberPhase::kClosed) return;
    const MonoTime now = self->member_.instance().Now();
    InFlightBatch& in_flight = self->in_flight_batches_.at(serial);
    Lease& lease = in_flight.leases[index];
    lease.renewing = false;
    if (renewed.ok()) {
      lease.renewed = *std::move(renewed);
      lease.expires = expires;
    } else if (renewed.status().code() == StatusCode::kNotFound) {  // The receipt is invalid.
      lease.expires = now;
    }
    if (!lease.task_done) return;
    self->AckOrNack(in_flight, lease, now);
    if (in_flight.message_count == 0) self->in_flight_batches_.erase(serial);
    self->ScheduleReceive();
  };
  Lease& due = in_flight_batches_.at(serial).leases[index];
  due.renewing = true;
  pop_client_.ChangeInvisibleTime(due.message(), options_.pop_invisible_time, std::move(on_response));
}

void PopMode::Nack(const ReceivedMessage& message, int32_t delay_level) {
  const int32_t limit = proto::EffectiveRetryLimit(group_retry_max_times_, options_.reconsume_times_max);
  if (delay_level < 0 || message.reconsume_times() >= limit) return pop_client_.DeadLetter(message);
  if (const auto delay = proto::RetryDelayOf(retry_policy_, message.reconsume_times());
      delay && delay_level == 0)
    return pop_client_.ChangeInvisibleTime(message, std::clamp(*delay, Millis(1), kTimeoutMax), {});
  const int64_t level = delay_level > 0 ? delay_level : int64_t{kFirstRetryLevel} + message.reconsume_times();
  const auto index = static_cast<size_t>(std::clamp<int64_t>(level, 1, std::ssize(delay_levels_)) - 1);
  pop_client_.ChangeInvisibleTime(message, delay_levels_[index], {});
}

// Prevents a call from starting for a message that another member may receive by the next tick.
void PopMode::DropStaleBatches() {
  const MonoTime next_tick = member_.instance().Now() + kPopTick;
  const auto stale = [next_tick](const Lease& lease) {
    return lease.expires <= next_tick && lease.task->started_ns.load() == 0;
  };
  for (const auto& [serial, in_flight] : in_flight_batches_) {
    if (std::ranges::any_of(in_flight.leases, stale) ||
        member_.SubscriptionOf(in_flight.from.topic) == nullptr)
      in_flight.dropped->store(true);
  }
}

void PopMode::ArmTick() {
  if (ticking_ || (in_flight_batches_.empty() && finished_last_tick_ == 0)) return;
  ticking_ = true;
  const auto tick = [weak = Weak()] {
    const auto self = weak.lock();
    if (!self) return;
    self->ticking_ = false;
    // Keep renewing while shutdown waits for running listeners.
    if (!self->member_.running() && self->member_.phase() != MemberPhase::kDraining) return;
    self->RenewDueLeases();
    self->finished_last_tick_ = std::exchange(self->finished_this_tick_, 0);
    self->DropStaleBatches();
    self->ArmTick();
  };
  member_.instance().loop().PostAt(member_.instance().Now() + kPopTick, tick).Detach();
}

void PopMode::AwaitRequests(Task then) {
  pop_client_.Drain(kLastAcksTimeout, [weak = Weak(), then = std::move(then)](Result<Done>) mutable {
    if (const auto self = weak.lock()) then();
  });
}

void PopMode::Describe(proto::ConsumerRunningInfo& info) const {
  receiver_.Describe(info);
  for (const auto& [serial, in_flight] : in_flight_batches_) {
    MessageQueue name = in_flight.from;
    if (!info.mq_pop_table.contains(name)) name.queue_id = proto::kPopAnyQueue;
    info.mq_pop_table[name].wait_ack_count += static_cast<int32_t>(in_flight.message_count);
  }
}

}  // namespace orbitmq::client
