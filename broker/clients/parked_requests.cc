// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/parked_requests.h"

#include <algorithm>

#include "broker/config/limits.h"
#include "common/base/injected_bug.h"
#include "common/filter/limits.h"

namespace orbitmq::broker {

namespace {

size_t HashOf(std::string_view group) { return std::hash<std::string_view>()(group); }

}  // namespace

ParkedRequests::ParkedRequests(Env& env, Executor& housekeeping, std::span<Executor* const> workers,
                               SharedLimit& limit)
    : env_(env), housekeeping_(housekeeping), limit_(limit) {
  for (Executor* worker : workers) workers_.emplace_back(*worker, env.clock());
}

template <class Visit>
void ParkedRequests::ForEachCondition(uint64_t id, const Wait& wait, Visit visit) {
  const std::vector<int32_t>* codes = wait.filter == nullptr ? nullptr : wait.filter->codes();
  if (codes == nullptr) return visit(WakeCondition(kAnyTag, wait.offset, id));
  if (codes->empty()) return visit(WakeCondition(kNoTag, wait.offset, id));
  for (const int32_t code : *codes) visit(WakeCondition(code, wait.offset, id));
}

int64_t ParkedRequests::WeightOf(const Wait& wait) {
  constexpr size_t kTagBytes = 200;
  if (wait.filter == nullptr) return 1;
  const std::vector<int32_t>* codes = wait.filter->codes();
  const size_t bytes = codes == nullptr ? wait.filter->cost().bytes : codes->size() * kTagBytes;
  return static_cast<int64_t>(1 + bytes / limits::kFilterBytesPerParkedRequest);
}

// Whether the filter of a kAnyTag request may match the message. Expensive filters must not stall dispatch
// for all topics, so once the budget of the request, or the arrival's `work` budget, is spent, the request is
// woken to evaluate its own filter.
bool ParkedRequests::FilterMayMatch(uint64_t id, const store::Arrival& arrival, size_t& work) {
  ParkedRequest& parked = parked_.find(id)->second;
  const FilterRef& filter = parked.wait.filter;
  if (filter == nullptr) return true;
  if (BugInjected(Bug::kSqlNeverWakes)) return false;
  const size_t cost = filter->MaxBytesExamined(arrival.properties);
  if ((parked.filter_work += cost) > limits::kSharedThreadFilterWorkMax) return true;
  return (work += cost) > limits::kFilterWorkMax || filter->MatchesProperties(arrival.properties);
}

std::vector<uint64_t> ParkedRequests::FindMatching(const store::Arrival& arrival) {
  std::vector<uint64_t> ids;
  const auto topic = conditions_.find(arrival.queue.topic);
  if (topic == conditions_.end() || !topic->second.contains(arrival.queue.queue_id)) {
    unwatched_queue_ = arrival.queue;
    unwatched_at_id_ = next_id_;
    return ids;
  }
  const std::set<WakeCondition>& conditions = topic->second[arrival.queue.queue_id];
  if (arrival.batch) {
    for (const auto& [tag, offset, id] : conditions) {
      const bool may_match = tag == kAnyTag || arrival.packed_tags_codes.empty() ||
                             std::ranges::contains(arrival.packed_tags_codes, tag);
      if (offset <= arrival.queue_offset.value && may_match) ids.push_back(id);
    }
  } else {
    size_t work = 0;
    for (const int64_t tag : {int64_t{static_cast<int32_t>(arrival.tags_code)}, kAnyTag}) {
      for (auto entry = conditions.lower_bound(WakeCondition(tag, INT64_MIN, 0)); entry != conditions.end();
           ++entry) {
        const auto& [wanted_tag, offset, id] = *entry;
        if (wanted_tag != tag || offset > arrival.queue_offset.value) break;
        if (tag != kAnyTag || FilterMayMatch(id, arrival, work)) ids.push_back(id);
      }
    }
  }
  std::sort(ids.begin(), ids.end());  // Oldest request first.
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

void ParkedRequests::Register(uint64_t id, ParkedRequest parked) {
  const Wait& wait = parked.wait;
  deadlines_.emplace(wait.deadline, id);
  ScheduleTimer(wait.deadline);
  auto& conditions = conditions_[wait.queue.topic][wait.queue.queue_id];
  ForEachCondition(id, wait, [&conditions](const WakeCondition& condition) { conditions.insert(condition); });
  by_member_.emplace(wait.peer, HashOf(wait.group), id);
  parked_.emplace(id, std::move(parked));
}

ParkedRequests::Table::node_type ParkedRequests::Unregister(uint64_t id) {
  auto node = parked_.extract(id);
  const Wait& wait = node.mapped().wait;
  deadlines_.erase({wait.deadline, id});
  const auto topic = conditions_.find(wait.queue.topic);
  const auto queue = topic->second.find(wait.queue.queue_id);
  ForEachCondition(id, wait, [&conditions = queue->second](const WakeCondition& condition) {
    conditions.erase(condition);
  });
  if (queue->second.empty()) topic->second.erase(queue);
  if (topic->second.empty()) conditions_.erase(topic);
  by_member_.erase({wait.peer, HashOf(wait.group), id});
  return node;
}

Status ParkedRequests::Park(Wait wait, WakeUp wake, UniqueFunction<bool()> message_arrived) {
  auto reservation = limit_.Reserve(std::exchange(wait.holder, {}), WeightOf(wait));
  if (!reservation.ok()) return reservation.status();
  ParkedRequest parked{std::move(wait), std::move(wake), *std::move(reservation)};
  if (BugInjected(Bug::kLostWakeUp)) {
    // Registers late and skips the re-check.
    auto late = [this, parked = std::move(parked)]() mutable {
      MutexLock lock(mutex_);
      if (!shut_down_) Register(next_id_++, std::move(parked));
    };
    housekeeping_.PostAt(env_.clock().Monotonic() + std::chrono::milliseconds(2), std::move(late)).Detach();
    return {};
  }
  uint64_t id = 0;
  bool changed = false;
  {
    MutexLock lock(mutex_);
    if (shut_down_) return {StatusCode::kUnavailable, "the broker is shutting down"};
    id = next_id_++;
    changed = parked.wait.topic_change_count != topic_change_count_.load();
    Register(id, std::move(parked));
  }
  // Re-check: a message that became visible before Register did not wake this request.
  if (!changed && !message_arrived()) return {};
  Nodes ready;
  {
    MutexLock lock(mutex_);
    if (parked_.contains(id)) ready.push_back(Unregister(id));
  }
  PostWakeUps(std::move(ready), Reason::kArrived);
  return {};
}

void ParkedRequests::Arrived(const store::Arrival& arrival) {
  // The first record of a batch usually wakes all requests, so the others need no lock. A request that gets
  // its id after this test finds the message in Park's re-check.
  if (unwatched_at_id_ == next_id_ && unwatched_queue_ == arrival.queue) return;
  Nodes ready;
  {
    MutexLock lock(mutex_);
    for (const uint64_t id : FindMatching(arrival)) ready.push_back(Unregister(id));
  }
  PostWakeUps(std::move(ready), Reason::kArrived);
}

void ParkedRequests::WakeTopic(const std::string& topic, std::string_view group) {
  Nodes ready;
  {
    MutexLock lock(mutex_);
    topic_change_count_.fetch_add(1);
    const auto found = conditions_.find(topic);
    if (found == conditions_.end()) return;
    std::set<uint64_t> ids;  // Deduplicates requests that wait for several tags.
    for (const auto& [queue_id, conditions] : found->second) {
      for (const auto& [tag, offset, id] : conditions) {
        if (group.empty() || parked_.find(id)->second.wait.group == group) ids.insert(id);
      }
    }
    for (const uint64_t id : ids) ready.push_back(Unregister(id));
  }
  PostWakeUps(std::move(ready), Reason::kArrived);
}

void ParkedRequests::WakeMember(uint64_t peer, std::string_view group) {
  Nodes ready;
  {
    MutexLock lock(mutex_);
    topic_change_count_.fetch_add(1);
    const size_t hash = HashOf(group);
    const auto end = by_member_.upper_bound({peer, hash, UINT64_MAX});
    for (auto entry = by_member_.lower_bound({peer, hash, 0}); entry != end;) {
      ready.push_back(Unregister(std::get<2>(*entry++)));
    }
  }
  PostWakeUps(std::move(ready), Reason::kArrived);
}

void ParkedRequests::ExpireAllOf(std::string_view user) {
  Nodes expired;
  {
    MutexLock lock(mutex_);
    for (auto next = deadlines_.begin(); next != deadlines_.end();) {
      const uint64_t id = next++->second;
      if (parked_.at(id).reservation.user() == user) expired.push_back(Unregister(id));
    }
  }
  PostWakeUps(std::move(expired), Reason::kTimedOut);
}

void ParkedRequests::PostWakeUps(Nodes nodes, Reason reason) {
  for (auto& node : nodes) {
    const uint64_t peer = node.mapped().wait.peer;
    workers_[peer % workers_.size()].Post(peer, [node = std::move(node), reason]() mutable {
      node.mapped().reservation.Release();  // The request may park again.
      node.mapped().wake(reason);
    });
  }
}

void ParkedRequests::ScheduleTimer(MonoTime deadline) {
  if (deadline >= timer_deadline_) return;
  timer_deadline_ = deadline;
  timer_ = housekeeping_.PostAt(deadline, [this] { WakeExpired(); });
}

void ParkedRequests::WakeExpired() {
  const MonoTime now = env_.clock().Monotonic();
  Nodes expired;
  {
    MutexLock lock(mutex_);
    timer_deadline_ = kNever;
    while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
      expired.push_back(Unregister(deadlines_.begin()->second));
    }
    if (!deadlines_.empty()) ScheduleTimer(deadlines_.begin()->first);
  }
  PostWakeUps(std::move(expired), Reason::kTimedOut);
}

void ParkedRequests::WakeAllWithReason(Reason reason) {
  Nodes all;
  {
    MutexLock lock(mutex_);
    shut_down_ = shut_down_ || reason == Reason::kShutdown;
    for (const auto& [deadline, id] : deadlines_) all.push_back(parked_.extract(id));
    deadlines_.clear();
    conditions_.clear();
    by_member_.clear();
  }
  PostWakeUps(std::move(all), reason);
}

size_t ParkedRequests::size() const {
  MutexLock lock(mutex_);
  return parked_.size();
}

}  // namespace orbitmq::broker
