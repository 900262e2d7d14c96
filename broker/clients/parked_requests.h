// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/base/task.h"
#include "common/env/env.h"
#include "common/env/fair_queue.h"
#include "common/filter/message_filter.h"
#include "common/limits/shared_limit.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Long polling: holds requests that found no message until one arrives.
//
// Threads: any, but Arrived on only one; one leaf lock. Wake-ups run on one of the `workers`, where
// connections take turns, and never inside a call to this class. Invariants:
//   1. No lost wake-ups: a request is registered first and then re-checks its queue, so either the arrival
//      finds the request or the re-check finds the message.
//   2. Every parked request is woken exactly once: by a matching arrival, its deadline, WakeTopic,
//   WakeMember,
//      ExpireAllOf, RedirectToMaster or WakeAll.
//   3. No request keeps waiting with a filter that its client has replaced: WakeMember wakes the parked
//      requests, and a request that read its filter before that call but parks after it is woken immediately.
//   4. The cost of an arrival or a new request does not grow with the number of requests that stay parked,
//      except for those whose filter must inspect every message.
class ParkedRequests final {
 public:
  enum class Reason : uint8_t { kArrived, kTimedOut, kShutdown, kMasterOnline };
  // Resumes the request. After kArrived the request may still find nothing and park again.
  using WakeUp = UniqueFunction<void(Reason reason)>;

  // What a request waits for, and until when.
  struct Wait {
    QueueKey queue;
    int64_t offset = 0;               // Messages before this offset are ignored.
    FilterRef filter{};               // Null matches every message.
    std::string group{};              // The group whose subscription applies.
    uint64_t topic_change_count = 0;  // topic_change_count() before the request read its group and topic.
    MonoTime deadline{};
    uint64_t peer = 0;  // The connection id.
    Holder holder{};    // Must stay valid only during Park.
  };

  ParkedRequests(Env& env, Executor& housekeeping, std::span<Executor* const> workers, SharedLimit& limit);

  // Parks a request. The caller must have released its frame (ServerRequest::ReleaseFrame). `message_arrived`
  // returns whether a message has arrived since the request last read the queue; it is called at most once,
  // before Park returns. Fails with the limit's error, or with kUnavailable after WakeAll; `wake` is then
  // never called and the caller must respond.
  Status Park(Wait wait, WakeUp wake, UniqueFunction<bool()> message_arrived);

  // A record became visible; called on the store's dispatch executor.
  void Arrived(const store::Arrival& arrival);
  // Wakes all requests so that their consumers switch to the master, either because the master is back or
  // because this broker is no longer the master.
  void RedirectToMaster() { WakeAllWithReason(Reason::kMasterOnline); }
  // Wakes a topic's requests after a change other than a new message, such as an offset reset. Affects
  // only `group`, or all groups if it is empty.
  void WakeTopic(const std::string& topic, std::string_view group);
  // Wakes the requests of one group member, whose subscriptions have changed.
  void WakeMember(uint64_t peer, std::string_view group);
  // Wakes the requests of `user` as if they had timed out.
  void ExpireAllOf(std::string_view user);
  // Incremented by each call to WakeTopic or WakeMember.
  uint64_t topic_change_count() const { return topic_change_count_.load(); }
  // Wakes all requests and makes later Park calls fail.
  void WakeAll() { WakeAllWithReason(Reason::kShutdown); }
  size_t size() const;

 private:
  struct ParkedRequest {
    Wait wait;
    WakeUp wake;
    SharedLimit::Reservation reservation{};
    size_t filter_work = 0;  // What the dispatcher has spent on its filter so far.
  };
  using Table = std::unordered_map<uint64_t, ParkedRequest>;  // By request id, which increases monotonically.
  using Nodes = std::vector<Table::node_type>;
  // A wake-up condition: {tag code of the message, or kAnyTag for every message; minimum queue offset;
  // request id}.
  using WakeCondition = std::tuple<int64_t, int64_t, uint64_t>;
  static constexpr int64_t kAnyTag = INT64_MAX;  // Real tag codes have 32 bits.
  static constexpr int64_t kNoTag = INT64_MIN;   // For a filter that matches nothing.
  template <class Visit>
  static void ForEachCondition(uint64_t id, const Wait& wait, Visit visit);
  static int64_t WeightOf(const Wait& wait);
  bool FilterMayMatch(uint64_t id, const store::Arrival& arrival, size_t& work) ORBITMQ_REQUIRES(mutex_);
  std::vector<uint64_t> FindMatching(const store::Arrival& arrival) ORBITMQ_REQUIRES(mutex_);
  void Register(uint64_t id, ParkedRequest parked) ORBITMQ_REQUIRES(mutex_);
  Table::node_type Unregister(uint64_t id) ORBITMQ_REQUIRES(mutex_);
  void WakeExpired();
  void WakeAllWithReason(Reason reason);
  void ScheduleTimer(MonoTime deadline) ORBITMQ_REQUIRES(mutex_);
  void PostWakeUps(Nodes nodes, Reason reason);

  Env& env_;
  Executor& housekeeping_;
  std::vector<FairQueue> workers_;
  SharedLimit& limit_;
  mutable Mutex mutex_;
  Table parked_ ORBITMQ_GUARDED_BY(mutex_);
  // By topic and queue id.
  std::unordered_map<std::string, std::unordered_map<QueueId, std::set<WakeCondition>>> conditions_
      ORBITMQ_GUARDED_BY(mutex_);
  std::set<std::pair<MonoTime, uint64_t>> deadlines_ ORBITMQ_GUARDED_BY(mutex_);
  // {connection id, hash of the group, request id}.
  std::set<std::tuple<uint64_t, size_t, uint64_t>> by_member_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<uint64_t> next_id_{1};  // Incremented under mutex_.
  // A queue on which no request waits as long as next_id_ has this value. Owned by the caller of Arrived.
  QueueKey unwatched_queue_;
  uint64_t unwatched_at_id_ = 0;
  bool shut_down_ ORBITMQ_GUARDED_BY(mutex_) = false;
  std::atomic<uint64_t> topic_change_count_{0};  // Incremented under mutex_.
  MonoTime timer_deadline_ ORBITMQ_GUARDED_BY(mutex_) = kNever;
  Timer timer_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
