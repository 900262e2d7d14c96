// SPDX-License-Identifier: Apache-2.0
#include "store/write/replica_acks.h"

#include <algorithm>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/wake_batch.h"

namespace orbitmq::store {
namespace {

// The text begins like Apache's.
Status TooFewReplicasRejection(int32_t in_sync, int32_t needed) {
  return Status(StatusCode::kInternal, StrCat("in-sync replicas not enough: ", in_sync,
                                              " including this broker, but ", needed, " are needed"))
      .WithReason(Reason::kTooFewReplicas)
      .WithPersisted(Persisted::kNo)
      .WithRetriable(true);
}

}  // namespace

int32_t ReplicaAcks::RequiredReplicaCount() const {
  const int32_t wanted = required_count_.load(std::memory_order_relaxed);
  if (!adaptive_.load(std::memory_order_relaxed)) return wanted;
  return std::max(std::min(wanted, in_sync()), min_count_.load(std::memory_order_relaxed));
}

void ReplicaAcks::SetAckPolicy(const AckPolicy& policy) {
  std::deque<CommitWaiters::Waiter> released;
  {
    const MutexLock lock(mutex_);
    required_count_.store(policy.in_sync, std::memory_order_relaxed);
    min_count_.store(policy.in_sync_min, std::memory_order_relaxed);
    adaptive_.store(policy.adaptive, std::memory_order_relaxed);
    controller_mode_.store(policy.controller_mode, std::memory_order_relaxed);
    if (!waits_for_replicas()) released.swap(waiting_);
  }
  for (CommitWaiters::Waiter& waiter : released) waiter.done(std::move(waiter.receipt));
}

Status ReplicaAcks::CheckInSyncReplicas(const AppendRequest& request) const {
  if (request.durability != Durability::kStoreDefault || request.ignore_in_sync_min) return {};
  if (!request.reject_without_replicas || controller_mode() || in_sync() >= RequiredReplicaCount())
    return CheckInSyncReplicas();
  return TooFewReplicasRejection(in_sync(), RequiredReplicaCount());
}

Status ReplicaAcks::TooFewReplicasError() const {
  return {StatusCode::kUnknown,
          StrCat(in_sync(), " of the ", RequiredReplicaCount(), " required replicas are in sync")};
}

Status ReplicaAcks::CheckInSyncReplicas() const {
  const int32_t minimum = min_count_.load(std::memory_order_relaxed);
  if (minimum <= 1 || !waits_for_replicas() || in_sync() >= minimum) return {};
  return TooFewReplicasRejection(in_sync(), minimum);
}

void ReplicaAcks::Add(std::vector<CommitWaiters::Waiter>& waiters) {
  std::vector<CommitWaiters::Waiter> completed;
  std::vector<CommitWaiters::Waiter> failed;
  {
    const MutexLock lock(mutex_);
    const bool enough = in_sync() >= RequiredReplicaCount();
    for (CommitWaiters::Waiter& waiter : waiters) {
      if (waiter.end > replicated() && (controller_mode() || (enough && RequiredReplicaCount() > 1))) {
        waiting_.push_back(std::move(waiter));
        continue;
      }
      (waiter.end > replicated() && !enough ? failed : completed).push_back(std::move(waiter));
    }
  }
  waiters.clear();
  CommitWaiters::Complete(completed);
  if (failed.empty()) return;
  const Status why = TooFewReplicasError();
  const WakeBatch wake_once;
  for (CommitWaiters::Waiter& waiter : failed) waiter.Fail(why, DurabilityFailure::kTooFewReplicas);
}

void ReplicaAcks::Set(const ReplicaProgress& progress) {
  std::vector<CommitWaiters::Waiter> covered;
  {
    const MutexLock lock(mutex_);
    in_sync_.store(progress.in_sync, std::memory_order_release);
    fully_replicated_.store(progress.fully_replicated.value, std::memory_order_release);
    replicated_.store(std::max(replicated().value, progress.replicated.value), std::memory_order_release);
    while (!waiting_.empty() && waiting_.front().end <= replicated()) {
      covered.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
  }
  CommitWaiters::Complete(covered);
}

void ReplicaAcks::Expire(MonoTime now) {
  std::vector<CommitWaiters::Waiter> expired;
  {
    const MutexLock lock(mutex_);
    while (!waiting_.empty() && waiting_.front().replica_deadline <= now) {
      expired.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
  }
  if (expired.empty()) return;
  const Status why(StatusCode::kUnknown,
                   "replication timed out: the record is written, but the in-sync replicas have not "
                   "acknowledged it within slaveTimeout");
  const WakeBatch wake_once;
  for (CommitWaiters::Waiter& waiter : expired) waiter.Fail(why, DurabilityFailure::kNotReplicated);
}

void ReplicaAcks::FailAll(const Status& why) {
  std::deque<CommitWaiters::Waiter> all;
  {
    const MutexLock lock(mutex_);
    all.swap(waiting_);
  }
  for (CommitWaiters::Waiter& waiter : all) {
    if (controller_mode()) {
      // Omit the position: the record will probably be truncated.
      waiter.done(Status(StatusCode::kUnavailable, why.text()).WithPersisted(Persisted::kMaybe));
    } else {
      waiter.Fail(why.WithPersisted(Persisted::kMaybe), DurabilityFailure::kSteppedDown);
    }
  }
}

void ReplicaAcks::LowerReplicated(LogOffset end) {
  const MutexLock lock(mutex_);
  replicated_.store(std::min(replicated().value, end.value), std::memory_order_release);
}

bool ReplicaAcks::empty() const {
  const MutexLock lock(mutex_);
  return waiting_.empty();
}

std::optional<MonoTime> ReplicaAcks::next_deadline() const {
  const MutexLock lock(mutex_);
  if (waiting_.empty()) return std::nullopt;
  return waiting_.front().replica_deadline;
}

}  // namespace orbitmq::store
