// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/pop/group_turns.h"
#include "broker/pop/lite_delivery.h"
#include "broker/pop/pop_search.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// A (consumer group, topic) pair. It identifies the polls that compete for the same messages.
using PopSubscription = std::pair<std::string, std::string>;
// For lite pops, the second member also identifies the client, and is not a valid topic name.
PopSubscription PopSubscriptionOf(const LiteClient::Name& client);

// Records which subscriptions with parked polls have new messages. Threads: any; one leaf lock.
class PopArrivals final {
 public:
  void Watch(const std::string& topic, const PopSubscription& subscription);
  void Unwatch(const std::string& topic, const PopSubscription& subscription);
  // Returns true if the topic is watched and this is its first arrival since the last TakeSubscriptions.
  bool Arrived(const std::string& topic);
  std::set<PopSubscription> TakeSubscriptions();
  // While this is on, Arrived also records every lite queue, and returns true for the first.
  void WatchLiteQueues(bool watch) { watching_lite_.store(watch); }
  std::set<std::string> TakeLiteQueues();

 private:
  std::atomic<bool> watching_{false};
  std::atomic<bool> watching_lite_{false};
  Mutex mutex_;
  std::set<std::string> lite_queues_ ORBITMQ_GUARDED_BY(mutex_);
  NameMap<std::set<PopSubscription>> watched_ ORBITMQ_GUARDED_BY(mutex_);
  std::set<std::string> arrived_ ORBITMQ_GUARDED_BY(mutex_);
};

// Serves pops, peeks and notifications, and parks those that must wait for a message. It does not use
// ParkedRequests, because a pop waits on several topics and on acks, and a message should wake only one pop
// per group.
//
// A parked poll can wait for five things, each with an index into parked_polls_: a message
// (by_subscription_), its timeout (deadlines_), room in its consumer's window (throttled_), the end of the
// head start of another notification (skipped_), and the disk (disk_turns_).
//
// Threads: the pop service's executor.
// Invariants:
//   1. Messages are sent only after the journal has recorded them as in flight.
//   2. No wake-up is lost: the first parked poll searches again after its topics are registered.
//   3. The pop that has waited longest is served first.
//   4. A poll that needs the disk is parked without a deadline, and only its DiskTurn searches for it.
class PopPolls final {
 public:
  struct Dependencies : PopContext {
    PopJournal& journal;
    PopTracker& tracker;
    PopCounters& counters;
    PopArrivals& arrivals;
    LiteDelivery& lite;
  };
  explicit PopPolls(const Dependencies& deps);
  ~PopPolls();

  void Serve(net::ServerRequest request, PopPoll poll);
  // Makes the next Step retry this subscription's polls.
  void Wake(PopSubscription subscription) { woken_subscriptions_.insert(std::move(subscription)); }
  void WakeAll();
  // Wakes the clients of the lite queues that have new messages or are no longer blocked.
  void WakeLiteClients();
  // Serves polls that were woken, have timed out or have their disk read. Runs for a few milliseconds at
  // most.
  void Step();
  // When Step next has work. kNever if it has none or the journal is congested.
  MonoTime next_due() const;
  // Completes all parked polls with an empty response, or with an error if they await the disk.
  void CompleteAll();
  void CompleteAllOf(std::string_view user);
  // Completes the polls that a kStopPolls or kRelease from `sender` ends.
  void CompleteAllFor(const PopLeaseUpdate& update, const net::Peer& sender);
  size_t size() const { return parked_polls_.size(); }

 private:
  struct ParkedPoll {
    net::ServerRequest request;
    PopPoll poll;
    uint64_t id = 0;
    SharedLimit::Reservation reservation{};
    PopWindowCheck throttled{};    // Null unless the consumer's window was full at the last search.
    MonoTime skipped_at = kNever;  // Set while another poll with `wake_one` has been notified instead.
    uint64_t seed = 0;         // PopSearch::random. A search that is repeated after a miss keeps its order.
    uint64_t disk_ticket = 0;  // Its position among the polls that await the disk, or 0.
    bool held = false;         // See PopSearchResult::held. Pops with other filters may still find messages.
  };
  // A group's turn to read for one poll. It moves between this executor and the read pool.
  struct DiskTurn {
    std::string group;
    uint64_t poll_id = 0;
    PopReads reads;
  };
  // One pass over the parked polls of a subscription. It may span several steps.
  struct Round {
    uint64_t next_id = 0;
    uint64_t last_id = 0;
    // (queue id, ordered) pairs for which a pop found nothing. Later pops for the same pair are skipped,
    // unless they repeat the attempt id of a pop that succeeded.
    std::set<std::pair<QueueId, bool>> empty_queues{};
    std::set<std::string> served_attempt_ids{};
    bool woken_again = false;
    bool notified = false;  // A poll with `wake_one` has been answered.
  };
  using Rounds = std::map<PopSubscription, Round>;
  enum class Outcome : uint8_t { kReplied, kEmpty, kAwaitsDisk };
  Outcome TryServe(ParkedPoll& parked);
  Outcome Search(ParkedPoll& parked, PopReads& reads);
  void AdjustDeadline(ParkedPoll& parked, const PopSearchResult& found);
  void RunDiskTurns();
  void Continue(DiskTurn turn);
  void ExemptUndelivered(const std::vector<std::pair<uint64_t, OffsetRun>>& delivered, int64_t pop_ms);
  void RetryThrottled();
  void Park(ParkedPoll parked);
  void CompleteEarlierAttempt(const PopPoll& repeated);
  void Unpark(uint64_t id);
  bool RetryPolls(const PopSubscription& subscription, Round& round, MonoTime until);
  void Skip(uint64_t id, ParkedPoll& parked);
  void RetrySkipped();
  void RunRounds();
  int32_t CountWaiting(const PopPoll& poll) const;

  const Dependencies deps_;
  Random random_;
  std::map<uint64_t, ParkedPoll> parked_polls_;  // Keyed by an increasing id.
  uint64_t last_id_ = 0;
  std::map<PopSubscription, std::set<uint64_t>> by_subscription_;
  std::set<std::pair<MonoTime, uint64_t>> deadlines_;
  std::set<uint64_t> throttled_;  // The parked polls that may be waiting for their consumer's window.
  std::set<std::pair<MonoTime, uint64_t>> skipped_;
  std::set<PopSubscription> woken_subscriptions_;
  Rounds rounds_;
  std::deque<Rounds::iterator> round_order_;              // Round-robin order; holds each round once.
  GroupTurns<std::pair<uint64_t, uint64_t>> disk_turns_;  // Tickets and poll ids.
  uint64_t last_disk_ticket_ = 0;
  std::deque<DiskTurn> ready_turns_;  // Those that are not in the read pool.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
