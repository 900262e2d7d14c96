// SPDX-License-Identifier: Apache-2.0
#include "client/push/queue_leases.h"

#include <algorithm>
#include <utility>

#include "client/message/received_rep.h"
#include "common/base/injected_bug.h"

namespace orbitmq::client {
namespace {

constexpr Duration kBrokerLockTtl = std::chrono::seconds(60);
// As in the Java client. A call that starts at the last moment has the remaining 30 s to return.
constexpr Duration kLeaseValidity = std::chrono::seconds(30);
constexpr Duration kLeaseRenewal = std::chrono::seconds(10);
// Brokers do not notify a member when a lock becomes free, so the member polls.
constexpr Duration kLeaseRetry = std::chrono::milliseconds(250);
constexpr Duration kLeasePollInterval = std::chrono::seconds(1);
// A normal handover is faster than this, so a longer wait deserves a warning.
constexpr Duration kLeaseWarnAfter = std::chrono::seconds(10);
constexpr Duration kLastUnlockTimeout = std::chrono::seconds(1);

}  // namespace

QueueLeases::QueueLeases(GroupMember& member, OnChange on_change)
    : member_(member), instance_(member.instance()), on_change_(std::move(on_change)) {}

void QueueLeases::Acquire(const MessageQueue& queue) {
  Broker& broker = brokers_[queue.broker_name];
  broker.to_unlock.erase(queue);
  broker.wanted_locks.try_emplace(queue, LockState{.warn_at = instance_.Now() + kLeaseWarnAfter});
  SchedulePoll(instance_.Now());
}

void QueueLeases::Release(const MessageQueue& queue) {
  Broker& broker = brokers_[queue.broker_name];
  // Unlock even if no grant was received, because its response may have been lost. Brokers ignore an unlock
  // from a client that does not hold the lock.
  if (broker.wanted_locks.erase(queue) > 0) broker.to_unlock[queue] = instance_.Now() + kBrokerLockTtl;
  SchedulePoll(instance_.Now());
}

QueueLeases::Lease QueueLeases::LeaseOf(const MessageQueue& queue) const {
  const auto broker = brokers_.find(queue.broker_name);
  if (broker == brokers_.end()) return {};
  const auto lock_state = broker->second.wanted_locks.find(queue);
  return lock_state == broker->second.wanted_locks.end() ? Lease() : lock_state->second.lease;
}

void QueueLeases::OnConnectionClosed(const Endpoint& broker) {
  for (auto& [name, state] : brokers_) {
    if (state.master == broker) InvalidateLeases(state);
  }
  on_change_();
}

void QueueLeases::InvalidateLeases(Broker& broker) {
  ++broker.invalidation_count;
  if (BugInjected(Bug::kTrustOldLock)) return;
  for (auto& [queue, lock_state] : broker.wanted_locks) {
    lock_state.lease.until = MonoTime::min();
    lock_state.next_request_at = {};
  }
}

void QueueLeases::Close(Task then) {
  for (auto& [name, broker] : brokers_) broker.wanted_locks.clear();
  closed_ = true;
  WhenUnlocked(std::move(then));
}

void QueueLeases::WhenUnlocked(Task then) {
  after_unlock_ = std::move(then);
  unlock_by_ = instance_.Now() + kLastUnlockTimeout;
  SchedulePoll(instance_.Now());
}

void QueueLeases::SchedulePoll(MonoTime when) {
  if (when >= poll_at_ || member_.phase() == MemberPhase::kClosed) return;
  poll_at_ = when;
  timer_ = instance_.loop().PostAt(when, [this] { Poll(); });
}

void QueueLeases::Poll() {
  poll_at_ = kNever;
  for (auto& [name, broker] : brokers_) PollBroker(name, broker);
  std::erase_if(brokers_, [](const auto& entry) {
    return !entry.second.request_in_flight && entry.second.wanted_locks.empty() &&
           entry.second.to_unlock.empty();
  });
  const bool unlocking = std::ranges::any_of(
      brokers_, [this](const auto& entry) { return closed_ || !entry.second.to_unlock.empty(); });
  Task then;
  if (after_unlock_ && (!unlocking || instance_.Now() >= unlock_by_)) {
    then = std::move(after_unlock_);
    unlock_by_ = kNever;
  }
  if (then && closed_) {
    timer_.Cancel();
    return then();
  }
  if (!brokers_.empty()) SchedulePoll(std::min(unlock_by_, instance_.Now() + kLeasePollInterval));
  on_change_();
  if (then) then();
}

void QueueLeases::PollBroker(const std::string& name, Broker& broker) {
  const MonoTime now = instance_.Now();
  // Locks granted by a previous master do not exclude members that lock on the new one.
  if (auto master = instance_.routes().Master(name); master != broker.master) {
    if (master && *master != broker.last_target) {
      for (auto& [queue, lock_state] : broker.wanted_locks) lock_state.epoch.clear();
    }
    broker.master = std::move(master);
    broker.backoff_until = {};
    InvalidateLeases(broker);
  }
  std::erase_if(broker.to_unlock, [now](const auto& entry) { return entry.second <= now; });
  MonoTime due = broker.to_unlock.empty() ? kNever : now;
  for (auto& [queue, lock_state] : broker.wanted_locks) {
    due = std::min(due, lock_state.next_request_at);
    if (lock_state.lease.until > now || now < lock_state.warn_at) continue;
    lock_state.warn_at = now + kBrokerLockTtl;
    member_.log().Warn(
        "ordered consumer is waiting for a queue lock",
        {{"group", member_.options().group},
         {"queue", QueueToString(queue)},
         {"reason", broker.master ? "the broker is not responding, or another member holds the "
                                    "lock; a dead member's lock expires after 60 s"
                                  : "the broker has no master"}});
  }
  if (broker.request_in_flight || due == kNever) return;
  due = std::max(due, broker.backoff_until);
  if (now < due) return SchedulePoll(due);
  if (broker.master && !broker.to_unlock.empty()) return Unlock(broker);
  if (broker.master) return Lock(broker);
  broker.backoff_until = now + kLeasePollInterval;
  if (!broker.wanted_locks.empty())
    instance_.RefreshRoute({.topic = broker.wanted_locks.begin()->first.topic, .query_all = true});
}

void QueueLeases::Lock(Broker& broker) {
  const MonoTime now = instance_.Now();
  proto::LockBatchRequestBody body{.client_id = instance_.client_id(),
                                   .consumer_group = member_.options().group};
  for (const auto& [queue, lock_state] : broker.wanted_locks) {
    // Include renewals that are due soon, to reduce the number of requests.
    if (lock_state.next_request_at <= now + kLeaseRenewal / 2) body.mq_set.insert(queue);
  }
  broker.request_in_flight = true;
  broker.last_target = *broker.master;
  instance_.broker().LockQueues(
      *broker.master, body, instance_.options().request_timeout,
      [weak = std::weak_ptr(member_.SharedPtrTo(this)), &broker, requested = body.mq_set, now,
       invalidation_count = broker.invalidation_count](const Result<net::LockReply>& granted) {
        const auto self = weak.lock();
        if (!self) return;
        if (granted.ok() && broker.invalidation_count == invalidation_count)
          self->OnLocked(broker, requested, *granted, now);
        self->FinishRequest(broker, requested.begin()->topic, granted.status());
      });
}

void QueueLeases::OnLocked(Broker& broker, const std::set<MessageQueue>& requested,
                           const net::LockReply& reply, MonoTime requested_at) {
  const MonoTime now = instance_.Now();
  for (auto& [queue, lock_state] : broker.wanted_locks) {
    if (!requested.contains(queue)) continue;
    if (!reply.granted.contains(queue) && !BugInjected(Bug::kIgnoreRejectedLock)) {
      lock_state.epoch.clear();
      lock_state.lease.until = MonoTime::min();
      lock_state.next_request_at = now + kLeaseRetry;
      continue;
    }
    if (lock_state.lease.until <= now) lock_state.lease.term = ++last_term_;
    lock_state.lease.until = BugInjected(Bug::kTrustOldLock) ? kNever : requested_at + kLeaseValidity;
    // The last grant kept other members out for as long as its lock table lived, and the broker vouches for
    // the time since.
    const bool exclusive = !lock_state.epoch.empty() && now < lock_state.held_on_broker_until &&
                           (lock_state.epoch == reply.epoch || lock_state.epoch == reply.previous_epoch);
    if (!exclusive) lock_state.lease.tenure = reply.epoch.empty() ? 0 : ++last_term_;
    lock_state.epoch = reply.epoch;
    lock_state.held_on_broker_until = requested_at + kBrokerLockTtl;
    lock_state.lease.granted_ms = instance_.env().clock().WallMillis();
    lock_state.next_request_at = requested_at + kLeaseRenewal;
    lock_state.warn_at = lock_state.next_request_at + kLeaseWarnAfter;
  }
}

void QueueLeases::Unlock(Broker& broker) {
  proto::UnlockBatchRequestBody body{.client_id = instance_.client_id(),
                                     .consumer_group = member_.options().group};
  for (const auto& [queue, until] : broker.to_unlock) body.mq_set.insert(queue);
  broker.request_in_flight = true;
  broker.last_target = *broker.master;
  instance_.broker().UnlockQueues(*broker.master, body, instance_.options().request_timeout,
                                  [weak = std::weak_ptr(member_.SharedPtrTo(this)), &broker,
                                   requested = body.mq_set](Result<Done> result) {
                                    const auto self = weak.lock();
                                    if (!self) return;
                                    // Do not retry a rejected unlock, because that would delay the renewals.
                                    if (result.ok() || result.status().wire_code() >= 0) {
                                      for (const MessageQueue& queue : requested)
                                        broker.to_unlock.erase(queue);
                                    }
                                    self->FinishRequest(broker, requested.begin()->topic, result.status());
                                  });
}

void QueueLeases::FinishRequest(Broker& broker, const std::string& topic, const Status& outcome) {
  ORBITMQ_DCHECK(broker.request_in_flight, "a broker has one request in flight");
  broker.request_in_flight = false;
  if (!outcome.ok() && broker.master == broker.last_target)
    broker.backoff_until = instance_.Now() + kLeasePollInterval;
  if (!outcome.ok() && member_.running()) {
    member_.log().Warn("failed to lock or unlock queues",
                       {{"group", member_.options().group}, {"reason", outcome.ToString()}});
    instance_.RefreshRoute({.topic = topic, .failed_broker = broker.last_target});
  }
  SchedulePoll(instance_.Now());
}

}  // namespace orbitmq::client
