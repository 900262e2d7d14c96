// SPDX-License-Identifier: Apache-2.0
#include "client/push/ordered_delivery.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/message/received_rep.h"
#include "client/producer/send_errors.h"
#include "client/push/send_backs.h"
#include "common/base/injected_bug.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client {
namespace {

// Large enough to amortize the cost of a run. A run keeps its messages in memory until it ends.
constexpr size_t kRunMessagesMax = 256;

}  // namespace

OrderedDelivery::OrderedDelivery(GroupMember& member, ConsumePool& pool, const PushConsumerOptions& options,
                                 std::function<void()> on_progress)
    : member_(member),
      instance_(member.instance()),
      pool_(pool),
      options_(options),
      on_progress_(std::move(on_progress)),
      leases_(member, [this] { Reconcile(); }) {}

void OrderedDelivery::Acquire(const QueuePtr& queue) {
  QueueState& state = queues_[queue->queue()];
  state.queue = queue;
  state.term = 0;
  state.last_finished.reset();
  state.lapsed_serial = 0;
  state.unbatched_below = 0;
  state.revoked = false;
  state.paused = false;
  state.pause_timer.Cancel();
  if (uses_locks()) leases_.Acquire(queue->queue());
  Advance(state);
}

void OrderedDelivery::Release(const QueuePtr& queue) {
  if (BugInjected(Bug::kKeepRevokedQueue)) return;
  QueueState& state = queues_.at(queue->queue());
  state.revoked = true;
  if (BugInjected(Bug::kUnlockWhileCalling) && state.run) leases_.Release(queue->queue());
  Advance(state);
}

void OrderedDelivery::OnPulled(const QueuePtr& queue) {
  QueueState& state = queues_.at(queue->queue());
  // The run may already have ended: the pool does not wake the loop after a fast one.
  if (state.run) return pool_.CollectCompleted();
  Advance(state);
}

void OrderedDelivery::Reconcile() {
  for (auto next = queues_.begin(); next != queues_.end();) {
    QueueState& state = (next++)->second;
    if (HasCurrentRun(state)) CheckRun(state);
    Advance(state);
  }
}

bool OrderedDelivery::HasCurrentRun(const QueueState& state) {
  return state.run && state.run->source().queue_serial == state.queue->serial() && !state.queue->dropped();
}

void OrderedDelivery::Advance(QueueState& state) {
  if (closed()) return;
  const auto lease =
      uses_locks() ? leases_.LeaseOf(state.queue->queue()) : QueueLeases::Lease{.until = kNever, .term = 1};
  const bool held = instance_.Now() < lease.until;
  if (state.term != 0 && !state.queue->dropped() && (!held || lease.term != state.term)) OnLeaseLapsed(state);
  const QueuePtr queue = state.queue;
  const bool may_deliver = held && !state.revoked && member_.running() && !queue->dropped();
  state.deadline->store(may_deliver ? lease.until : MonoTime::min());
  if (state.run || state.request_in_flight) return;
  if (queue->dropped() && member_.queues().Find(queue->queue()) != queue) {
    if (uses_locks()) leases_.Release(queue->queue());
    queues_.erase(queue->queue());
  } else if (state.revoked) {
    CommitAndRelease(state);
  } else if (may_deliver && state.term == 0) {
    StartQueue(state, lease);
  } else if (may_deliver && !state.paused && queue->start_offset_resolved() && queue->window().count() > 0) {
    if (state.throttled_dead_letters > 0)
      return DeadLetter(state, std::exchange(state.throttled_dead_letters, 0));
    BeginRun(state);
  }
}

void OrderedDelivery::OnLeaseLapsed(QueueState& state) {
  const QueuePtr queue = state.queue;
  member_.log().Warn("queue lock may have been lost; delivery is paused until the queue is locked again",
                     {{"group", options_.group}, {"queue", QueueToString(queue->queue())}});
  // Drop without committing: another member may own the offset by now.
  queue->Drop();
  if (state.tenure == 0 || state.revoked || !member_.running()) return member_.queues().Remove(queue);
  // Keep requesting the lock. Unlocking it would let in another member without a trace in the next epoch.
  state.lapsed_serial = queue->serial();
  state.queue = member_.queues().Replace(queue);
  state.term = 0;
  state.paused = false;
  state.pause_timer.Cancel();
}

void OrderedDelivery::StartQueue(QueueState& state, const QueueLeases::Lease& lease) {
  const QueuePtr queue = state.queue;
  state.term = lease.term;
  state.throttled_dead_letters = 0;
  if (state.tenure != lease.tenure) state.last_finished.reset();
  state.tenure = lease.tenure;
  const auto master = instance_.routes().Master(queue->queue().broker_name);
  const TopicSubscription* subscription = member_.SubscriptionOf(queue->queue().topic);
  if (!state.last_finished || !master || subscription == nullptr) return queue->Start();

  // If the broker has lost the end of its log, skipping by offset would skip new messages.
  const FinishedMessage last = *state.last_finished;
  proto::PullMessageRequestHeader header;
  header.consumer_group = options_.group;
  header.topic = queue->queue().topic;
  header.queue_id = queue->queue().queue_id;
  header.queue_offset = last.queue_offset;
  header.max_msg_nums = 1;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = subscription->data.sub_string;
  header.sub_version = subscription->data.sub_version;
  header.expression_type = subscription->data.expression_type;
  header.rpc.bname = queue->queue().broker_name;
  Completion<Done> verified = BeginRequest(state, [this, &state, queue, last](const Status& outcome) {
    if (queue->dropped() || state.revoked || !member_.running()) return;
    if (outcome.ok()) return queue->StartNotBefore(last.queue_offset + 1);
    state.last_finished.reset();
    queue->Start();
  });
  auto compare = [last, done = std::move(verified)](const Result<net::PullReply>& reply) mutable {
    if (!reply.ok()) return done(reply.status());
    const auto stored = DecodeMessage(reply->body.view(), BodyCheck::kTrust);
    if (stored.ok() && stored->log_offset.value == last.log_offset && stored->store_time == last.store_time) {
      return done(Done{});
    }
    done(Status(StatusCode::kNotFound, "the broker no longer has the last finished message"));
  };
  instance_.broker().Pull(*master, header, instance_.options().request_timeout, std::move(compare));
}

void OrderedDelivery::RecordFinished(QueueState& state, const ReceivedMessage& message) {
  state.last_finished = {message.queue_offset(), message.log_offset(), message.store_time()};
}

size_t OrderedDelivery::RunSize(const QueueState& state) const {
  const ProcessQueue& window = state.queue->window();
  const ProcessQueue::Entry& oldest = window.entries().front();
  if (oldest.offset < state.unbatched_below) return 1;
  const auto per_call = static_cast<size_t>(options_.consume_batch_size);
  const size_t count = std::min(window.count(), std::max(per_call, kRunMessagesMax / per_call * per_call));
  if (options_.batch_linger == Millis(0)) return count;
  // The remainder is left to the next run, because its wait may have begun later.
  if (count >= per_call) return count - count % per_call;
  const bool retry = oldest.message.reconsume_times() > 0;
  return retry || instance_.Now() >= window.linger_end() || state.queue->AtFetchLimit() ? count : 0;
}

void OrderedDelivery::BeginRun(QueueState& state) {
  const ConsumerQueue& queue = *state.queue;
  const size_t count = RunSize(state);
  if (count == 0) {
    state.linger_timer =
        instance_.loop().PostAt(queue.window().linger_end(), [this, &state] { Advance(state); });
    return;
  }
  state.linger_timer.Cancel();
  const auto per_call = static_cast<size_t>(options_.consume_batch_size);
  std::vector<ReceivedMessage> messages;
  messages.reserve(count);
  // Messages finish in order, so the window contains no finished entries.
  for (auto entry = queue.window().entries().begin(); messages.size() < count; ++entry)
    messages.push_back(entry->message);
  state.run = std::make_shared<ConsumeBatch>(ConsumeSource{.queue = queue.queue(),
                                                           .queue_serial = queue.serial(),
                                                           .dropped = queue.dropped_flag(),
                                                           .ordered_run_deadline = state.deadline},
                                             std::move(messages), per_call);
  state.recorded_calls = 0;
  state.slow_logged = false;
  pool_.Submit(state.run);
}

void OrderedDelivery::CheckRun(QueueState& state) {
  const auto calls = state.run->tasks();
  // A call starts only after the previous one has succeeded, and the worker no longer writes to that one.
  while (state.recorded_calls + 1 < calls.size() && calls[state.recorded_calls + 1].started_ns.load() != 0) {
    FinishCall(state, calls[state.recorded_calls++]);
  }
  const Duration began(calls[state.recorded_calls].started_ns.load());
  if (began == Duration::zero() || instance_.Now() - MonoTime(began) < options_.consume_timeout) return;
  if (state.slow_logged) return;
  state.slow_logged = true;
  member_.log().Warn("listener exceeded consume_timeout; its ordered queue is blocked until it returns",
                     {{"queue", QueueToString(state.queue->queue())},
                      {"offset", calls[state.recorded_calls].messages.front().queue_offset()}});
}

size_t OrderedDelivery::FinishCall(QueueState& state, const ConsumeTask& call) {
  size_t done = 0;
  for (; done < call.messages.size() && call.Succeeded(done); ++done)
    state.queue->Finish(call.messages[done].queue_offset());
  if (done > 0) RecordFinished(state, call.messages[done - 1]);
  member_.stats().RecordConsumed(
      state.queue->queue().topic,
      {static_cast<int64_t>(done), static_cast<int64_t>(call.messages.size() - done), call.took},
      instance_.Now());
  return done;
}

void OrderedDelivery::OnRunEnded(const ConsumeTask& last) {
  QueueState& state = queues_.at(last.source->queue);
  ORBITMQ_DCHECK(state.run && &state.run->source() == last.source, "a queue has at most one run");
  if (HasCurrentRun(state)) {
    for (const ConsumeTask* call = &state.run->tasks()[state.recorded_calls]; call != &last; ++call)
      FinishCall(state, *call);
    if (last.outcome == ConsumeTask::Outcome::kUnreadable && last.messages.size() > 1) {
      // The listener has seen none of these messages, so the intact ones must not use up their retries.
      state.unbatched_below = last.messages.back().queue_offset() + 1;
    } else if (last.outcome != ConsumeTask::Outcome::kSkipped) {
      const size_t done = FinishCall(state, last);
      state.queue->RecordConsumeTime();
      if (done < last.messages.size()) OnFailed(state, last, done);
    }
  } else if (last.source->queue_serial == state.lapsed_serial) {
    // These calls count if it turns out that the member never lost the lock.
    for (const ConsumeTask* call = &state.run->tasks()[state.recorded_calls]; call <= &last; ++call) {
      if (call->AllSucceeded()) RecordFinished(state, call->messages.back());
    }
  }
  state.run.reset();
  Advance(state);
  on_progress_();
}

void OrderedDelivery::OnFailed(QueueState& state, const ConsumeTask& call, size_t first) {
  if (BugInjected(Bug::kOvertakeFailed)) return state.queue->Finish(call.messages[first].queue_offset());
  // If the listener identified the failed message, the messages after it do not use up a retry.
  const auto failed =
      call.result == ConsumeResult::kSuccess ? call.messages.subspan(first, 1) : call.messages;
  const int32_t times_max = call.delay_level < 0 ? 0 : options_.reconsume_times_max;
  size_t exhausted = 0;
  while (exhausted < failed.size() && times_max >= 0 && failed[exhausted].reconsume_times() >= times_max)
    ++exhausted;
  for (const ReceivedMessage& message : failed) {
    state.queue->window().Find(message.queue_offset())->message =
        WithReconsumeTimes(call.AsFailed(message, instance_.client_id()),
                           std::min(message.reconsume_times(), INT32_MAX - 1) + 1);
  }
  if (exhausted < failed.size()) {
    member_.log().Warn(
        "failed to consume a message; its ordered queue is paused until the next attempt",
        {{"queue", QueueToString(state.queue->queue())}, {"offset", failed[exhausted].queue_offset()}});
    Pause(state, call.pause == Millis(0) ? options_.ordered_pause
                                         : std::clamp(call.pause, kOrderedPauseMin, kOrderedPauseMax));
  }
  DeadLetter(state, exhausted);
}

void OrderedDelivery::Pause(QueueState& state, Duration time) {
  state.paused = true;
  state.pause_timer = instance_.loop().PostAt(instance_.Now() + time, [this, &state] {
    state.paused = false;
    Advance(state);
  });
}

void OrderedDelivery::DeadLetter(QueueState& state, size_t count) {
  const QueuePtr queue = state.queue;
  for (; count > 0 && !uses_locks(); --count)
    DropBroadcastMessage(member_, *queue, queue->window().entries().front().message);
  if (count == 0) return;
  const auto master = instance_.routes().Master(queue->queue().broker_name);
  if (!master) return Pause(state, options_.ordered_pause);
  const ReceivedMessage& message = queue->window().entries().front().message;
  auto header = SendBackHeader(options_.group, message);
  header.delay_level = -1;
  header.max_reconsume_times = 0;
  const auto then = [this, &state, queue, count, offset = message.queue_offset()](const Status& outcome) {
    if (queue->dropped()) return;
    if (outcome.ok()) {
      queue->Finish(offset);
      return DeadLetter(state, count - 1);
    }
    if (IsThrottled(outcome)) {
      state.throttled_dead_letters = count;
      return Pause(state, kThrottledSendBackDelay);
    }
    member_.log().Warn(
        "cannot move a message to the dead-letter queue; redelivering it to the listener",
        {{"queue", QueueToString(queue->queue())}, {"offset", offset}, {"reason", outcome.ToString()}});
    Pause(state, options_.ordered_pause);
  };
  instance_.broker().SendBack(*master, header, FailureToReport(message), instance_.options().request_timeout,
                              BeginRequest(state, then));
}

void OrderedDelivery::CommitAndRelease(QueueState& state) {
  const QueuePtr queue = state.queue;
  if (BugInjected(Bug::kUnlockWithoutCommit)) queue->Drop();
  // Commit twice; see ConsumerQueue::ConfirmedCommit.
  const auto again = [this, &state, queue,
                      commits = uses_locks() && !queue->dropped()](const Status& outcome) {
    if (commits && outcome.ok()) queue->Persist(BeginRequest(state, [](const Status&) {}));
  };
  member_.queues().Remove(queue, BeginRequest(state, again));
}

Completion<Done> OrderedDelivery::BeginRequest(QueueState& state, std::function<void(const Status&)> then) {
  ORBITMQ_DCHECK(!state.request_in_flight, "a queue has at most one request in flight");
  state.request_in_flight = true;
  return
      [weak = std::weak_ptr(member_.SharedPtrTo(this)), &state, then = std::move(then)](Result<Done> result) {
        const auto self = weak.lock();
        if (!self) return;
        // Deferred because a request may complete synchronously, while its caller is still using `state`.
        self->instance_.loop().Post([self, &state, then, outcome = result.status()] {
          state.request_in_flight = false;
          if (self->closed()) return;
          then(outcome);
          self->Advance(state);
          self->on_progress_();
        });
      };
}

bool OrderedDelivery::busy() const {
  // Ignore the final commit of a revoked queue until the shutdown has timed out: with its broker down, it
  // would look like a hung listener.
  return std::any_of(queues_.begin(), queues_.end(), [this](const auto& entry) {
    const QueueState& state = entry.second;
    return state.run || (state.request_in_flight && (releasing_all_ || !state.queue->dropped()));
  });
}

bool OrderedDelivery::HasRun() const {
  return std::any_of(queues_.begin(), queues_.end(),
                     [](const auto& entry) { return entry.second.run != nullptr; });
}

void OrderedDelivery::ReleaseBusyQueues() {
  releasing_all_ = true;
  for (auto& [name, state] : queues_) state.revoked = state.revoked || state.run || state.request_in_flight;
}

void OrderedDelivery::ReleaseIdleQueues(Task then) {
  for (auto next = queues_.begin(); next != queues_.end();) {
    QueueState& state = (next++)->second;
    if (state.revoked) continue;
    state.queue->Drop();
    member_.queues().Remove(state.queue);
    Advance(state);
  }
  leases_.WhenUnlocked(std::move(then));
}

void OrderedDelivery::Close(Task then) {
  for (auto& [name, state] : queues_) {
    state.pause_timer.Cancel();
    state.linger_timer.Cancel();
    if (uses_locks() && !state.run) leases_.Release(name);
  }
  leases_.Close(std::move(then));
}

void OrderedDelivery::Describe(proto::ConsumerRunningInfo& info) const {
  for (auto& [name, entry] : info.mq_table) {
    const QueueLeases::Lease lease = leases_.LeaseOf(name);
    entry.locked = !uses_locks() || instance_.Now() < lease.until;
    entry.last_lock_timestamp = lease.granted_ms;
  }
}

}  // namespace orbitmq::client
