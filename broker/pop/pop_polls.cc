// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_polls.h"

#include <algorithm>

#include "broker/config/limits.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/typed_reply.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;

constexpr int kTimeoutsPerStep = 256;
// Searches can be numerous and expensive. After this long, yield to other subscriptions, acks and expiries.
constexpr Millis kPollTimeSlice{5};
// The time that a notified consumer has to pop, before the others of its group are notified too.
constexpr Millis kNotificationHeadStart{50};
// How long after its poll time a pop may still deliver. This is the shortest usual request timeout.
constexpr Millis kDiskWaitGrace{3000};
// How long a poll waits for archived messages if its own poll time is shorter.
constexpr Millis kArchiveWait{1500};

void ReplyEmptyPoll(net::ServerRequest& request, const PopPoll& poll, PopSearchResult found) {
  if (found.archive != store::Blocked::kNo) {
    found.limit_reason = store::BlockedText(found.archive);
    if (poll.kind == PopPoll::Kind::kPeek)
      return ReplyError(request, ResponseCode::kSystemBusy, std::move(found.limit_reason));
  }
  const bool full = !found.limit_reason.empty();
  if (poll.kind == PopPoll::Kind::kNotification) {
    return ReplyHeader(request, proto::NotificationResponseHeader{.has_msg = false, .polling_full = full});
  }
  int32_t code = full ? ResponseCode::kPollingFull : ResponseCode::kPollingTimeout;
  if (poll.kind == PopPoll::Kind::kPeek) code = ResponseCode::kPullNotFound;
  ReplyTyped(request, code, found.header, full ? std::move(found.limit_reason) : "NO_MESSAGE_IN_QUEUE");
}

std::vector<std::string> WatchedTopicsOf(const PopPoll& poll) {
  if (poll.lite_client) return {};
  std::vector<std::string> topics = RetryTopicsOf(poll);
  topics.push_back(poll.topic);
  return topics;
}

LiteClient::Name LiteClientOf(const PopPoll& poll) {
  return {poll.group, poll.topic, *poll.lite_client, poll.lite_user};
}

PopSubscription SubscriptionOfPoll(const PopPoll& poll) {
  return poll.lite_client ? PopSubscriptionOf(LiteClientOf(poll)) : PopSubscription(poll.group, poll.topic);
}

}  // namespace

PopSubscription PopSubscriptionOf(const LiteClient::Name& client) {
  return {client.group, StrCat(client.parent, '/', client.user, '\n', client.client_id)};
}

void PopArrivals::Watch(const std::string& topic, const PopSubscription& subscription) {
  MutexLock lock(mutex_);
  watched_[topic].insert(subscription);
  watching_.store(true);
}

void PopArrivals::Unwatch(const std::string& topic, const PopSubscription& subscription) {
  MutexLock lock(mutex_);
  const auto found = watched_.find(topic);
  found->second.erase(subscription);
  if (found->second.empty()) watched_.erase(found);
  watching_.store(!watched_.empty());
}

bool PopArrivals::Arrived(const std::string& topic) {
  const bool lite = IsLiteQueue(topic) && watching_lite_.load();
  if (!lite && !watching_.load()) return false;
  MutexLock lock(mutex_);
  const bool first_lite = lite && lite_queues_.empty();
  if (lite) lite_queues_.insert(topic);
  return (watched_.contains(topic) && arrived_.insert(topic).second) || first_lite;
}

std::set<std::string> PopArrivals::TakeLiteQueues() {
  MutexLock lock(mutex_);
  return std::exchange(lite_queues_, {});
}

std::set<PopSubscription> PopArrivals::TakeSubscriptions() {
  std::set<PopSubscription> all;
  MutexLock lock(mutex_);
  for (const std::string& topic : std::exchange(arrived_, {})) {
    const auto found = watched_.find(topic);
    if (found != watched_.end()) all.insert(found->second.begin(), found->second.end());
  }
  return all;
}

PopPolls::PopPolls(const Dependencies& deps)
    : deps_(deps), random_(deps.service.env.NewRandom("broker-pop")) {
  deps_.arrivals.WatchLiteQueues(true);
}

PopPolls::~PopPolls() {
  deps_.arrivals.WatchLiteQueues(false);
  CompleteAll();
}

void PopPolls::Serve(net::ServerRequest request, PopPoll poll) {
  if (!poll.attempt_id.empty()) CompleteEarlierAttempt(poll);
  ParkedPoll parked{std::move(request), std::move(poll), ++last_id_};
  if (TryServe(parked) != Outcome::kReplied) Park(std::move(parked));
}

// The pop of a cancelled gRPC call stays parked, as does one that awaits the disk. It would later take over
// the messages of its repetition.
void PopPolls::CompleteEarlierAttempt(const PopPoll& repeated) {
  const auto ids = by_subscription_.find(SubscriptionOfPoll(repeated));
  if (ids == by_subscription_.end()) return;
  for (const uint64_t id : ids->second) {
    ParkedPoll& parked = parked_polls_.find(id)->second;
    if (parked.poll.attempt_id != repeated.attempt_id || parked.poll.lease_holder != repeated.lease_holder)
      continue;
    if (repeated.lease_holder.empty() && parked.disk_ticket == 0) continue;
    ReplyEmptyPoll(parked.request, parked.poll, {});
    return Unpark(id);
  }
}

PopPolls::Outcome PopPolls::TryServe(ParkedPoll& parked) {
  if (parked.disk_ticket != 0) return Outcome::kAwaitsDisk;
  parked.seed = random_.Next();
  PopReads reads(deps_.store);
  const Outcome outcome = Search(parked, reads);
  if (outcome != Outcome::kAwaitsDisk) return outcome;
  parked.throttled = nullptr;
  parked.disk_ticket = ++last_disk_ticket_;
  disk_turns_.Add(parked.poll.group, {parked.disk_ticket, parked.id});
  deadlines_.erase({parked.poll.deadline, parked.id});
  return outcome;
}

void PopPolls::RunDiskTurns() {
  if (ready_turns_.empty() && !disk_turns_.CanBegin()) return;
  const Clock& clock = deps_.service.env.clock();
  const MonoTime until = clock.Monotonic() + kPollTimeSlice;
  while (!deps_.journal.congested() && clock.Monotonic() < until) {
    if (disk_turns_.CanBegin()) {
      const std::string group = disk_turns_.Begin();
      ready_turns_.push_back({group, disk_turns_.Take(group)->second, PopReads(deps_.store)});
    }
    if (ready_turns_.empty()) return;
    Continue(std::move(ready_turns_.front()));
    ready_turns_.pop_front();
  }
}

void PopPolls::Continue(DiskTurn turn) {
  const std::string group = turn.group;
  const auto found = parked_polls_.find(turn.poll_id);
  if (found == parked_polls_.end()) return disk_turns_.End(group);
  ParkedPoll& parked = found->second;
  // Messages for a client that has timed out would use up their retries unseen.
  if (parked.poll.kind == PopPoll::Kind::kPop &&
      deps_.service.env.clock().Monotonic() - kDiskWaitGrace > parked.poll.deadline) {
    ReplyEmptyPoll(parked.request, parked.poll, {.limit_reason = "the broker's disk is too slow; retry"});
    disk_turns_.End(group);
    return Unpark(parked.id);
  }
  const Outcome outcome = Search(parked, turn.reads);
  if (outcome == Outcome::kAwaitsDisk) {
    auto resume = lifetime_.GuardOn(deps_.service.executor, [this](DiskTurn fetched) {
      ready_turns_.push_back(std::move(fetched));
      deps_.step_task.Signal();
    });
    auto fetch = [turn = std::move(turn), resume = std::move(resume)]() mutable {
      turn.reads.Fetch();
      resume(std::move(turn));
    };
    return deps_.service.read_pool.Post(group, parked.request.peer()->id(), std::move(fetch));
  }
  disk_turns_.End(group);
  if (outcome == Outcome::kReplied) return Unpark(parked.id);
  parked.disk_ticket = 0;
  deadlines_.emplace(parked.poll.deadline, parked.id);
  if (parked.throttled != nullptr) throttled_.insert(parked.id);
}

// A short poll waits for a download. A long one ends soon after a failure, because only another search
// repeats the download, but not immediately, because some clients retry without a pause.
// A held poll ends as soon, because nothing wakes it when the members agree.
void PopPolls::AdjustDeadline(ParkedPoll& parked, const PopSearchResult& found) {
  if (found.archive == store::Blocked::kNo && !found.held) return;
  MonoTime& deadline = parked.poll.deadline;
  const MonoTime soon = deps_.service.env.clock().Monotonic() + kArchiveWait;
  if (found.archive == store::Blocked::kArchiveFailed || found.archive == store::Blocked::kNo) {
    const bool scheduled = deadlines_.erase({deadline, parked.id}) > 0;
    deadline = std::min(deadline, soon);
    if (scheduled) deadlines_.emplace(deadline, parked.id);
  } else if (!parked_polls_.contains(parked.id)) {
    deadline = std::max(deadline, soon);
  }
}

PopPolls::Outcome PopPolls::Search(ParkedPoll& parked, PopReads& reads) {
  const PopPoll& poll = parked.poll;
  // Messages that cannot reach the client would be made invisible for nothing.
  if (parked.request.peer()->closed() || parked.request.command().oneway()) {
    parked.request.Abandon();
    return Outcome::kReplied;
  }
  if (!deps_.journal.status().ok()) {
    ReplyPopUnavailable(parked.request, deps_.journal.status());
    return Outcome::kReplied;
  }
  const TopicRef topic = PollTopicOrReply(parked.request, poll, deps_.service);
  if (topic == nullptr) return Outcome::kReplied;
  if (poll.kind == PopPoll::Kind::kCountWaiting) {
    ReplyHeader(parked.request, proto::PollingInfoResponseHeader{.polling_num = CountWaiting(poll)});
    return Outcome::kReplied;
  }
  const PopContext& context = deps_;
  LiteClient* lite_client =
      poll.lite_client ? deps_.lite.BeginPop(LiteClientOf(poll), parked.request) : nullptr;
  PopSearchResult found = SearchQueues({context, deps_.tracker, deps_.counters, poll, *topic, parked.seed,
                                        parked.request, reads, lite_client});
  if (lite_client != nullptr && !found.delivered.empty()) deps_.lite.Delivered(*lite_client, found.delivered);
  if (poll.kind == PopPoll::Kind::kPeek) found.header.pop_time = 0;
  AdjustDeadline(parked, found);
  parked.held = found.held;
  const auto add_gaps = [&] {
    if (poll.kind == PopPoll::Kind::kPop)
      found.header.orbitmq_gaps = deps_.service.offsets.gaps().TakeNotices(poll.group, poll.topic);
  };
  if (found.messages_available) {
    ReplyHeader(parked.request, proto::NotificationResponseHeader{.has_msg = true});
  } else if (reads.missed()) {
    return Outcome::kAwaitsDisk;
  } else if (const size_t bytes = found.bytes; bytes > 0) {
    // Other members may have been waiting at these messages.
    if (deps_.service.clients.disagreements().Find(poll.group, poll.topic)) Wake(SubscriptionOfPoll(poll));
    add_gaps();
    auto undelivered = lifetime_.GuardOn(deps_.service.executor,
                                         [this, delivered = std::move(found.delivered)](int64_t pop_ms) {
                                           ExemptUndelivered(delivered, pop_ms);
                                         });
    auto reply = [request = std::move(parked.request), header = std::move(found.header),
                  records = std::move(found.records),
                  undelivered = std::move(undelivered)](const Status& written) mutable {
      if (written.ok())
        return ReplyTyped(request, ResponseCode::kSuccess, header, "FOUND", std::move(records));
      undelivered(header.pop_time);
      ReplyPopUnavailable(request, written);
    };
    deps_.journal.WhenWritten(std::move(reply), bytes);
  } else if (found.limit_reason.empty() && deps_.service.env.clock().Monotonic() < poll.deadline) {
    if (found.stopped_early) Wake(SubscriptionOfPoll(poll));
    parked.throttled = std::move(found.throttled);
    return Outcome::kEmpty;
  } else {
    deps_.service.stats.RecordGetMiss();
    // Clients take the other responses for errors.
    if (found.limit_reason.empty() && found.archive == store::Blocked::kNo) add_gaps();
    ReplyEmptyPoll(parked.request, poll, std::move(found));
  }
  return Outcome::kReplied;
}

// The consumer received an error instead of these messages, so their expiry is not a failed attempt.
void PopPolls::ExemptUndelivered(const std::vector<std::pair<uint64_t, OffsetRun>>& delivered,
                                 int64_t pop_ms) {
  for (const auto& [id, offsets] : delivered) {
    PopQueue* queue = deps_.tracker.Find(id);
    if (queue == nullptr) continue;
    for (auto item = queue->FirstAtOrAfter(offsets.begin); item && item->offset < offsets.end;
         item = queue->FirstAtOrAfter(item->offset + 1)) {
      if (item->state.pop_ms != pop_ms || item->state.copy_target != PopCopyTarget::kNone) continue;
      item->state.skip_retry_count = true;
      item->state.first_due = kNever;
      deps_.tracker.Put(*queue, item->offset, item->state);
    }
  }
  deps_.step_task.Signal();
}

void PopPolls::Park(ParkedPoll parked) {
  const auto weight =
      static_cast<int64_t>(1 + parked.poll.filter_bytes / limits::kFilterBytesPerParkedRequest);
  auto reservation = deps_.service.limits[Limit::kParkedRequests].Reserve(parked.request.holder(), weight);
  if (!reservation.ok()) {
    disk_turns_.Remove(parked.poll.group, {parked.disk_ticket, parked.id});
    // The empty response to a peek would claim that there are no messages.
    if (parked.poll.kind == PopPoll::Kind::kPeek)
      return parked.request.Reply(net::BusyResponse(reservation.status()));
    return ReplyEmptyPoll(parked.request, parked.poll,
                          {.limit_reason = std::string(reservation.status().text())});
  }
  parked.reservation = *std::move(reservation);
  parked.request.ReleaseFrame();
  const PopSubscription subscription = SubscriptionOfPoll(parked.poll);
  std::set<uint64_t>& ids = by_subscription_[subscription];
  if (ids.empty() && !parked.poll.lite_client) {
    for (const std::string& topic : WatchedTopicsOf(parked.poll)) deps_.arrivals.Watch(topic, subscription);
    Wake(subscription);
  }
  const uint64_t id = parked.id;
  ids.insert(id);
  if (parked.throttled != nullptr) throttled_.insert(id);
  if (parked.disk_ticket == 0) deadlines_.emplace(parked.poll.deadline, id);
  parked_polls_.emplace(id, std::move(parked));
}

void PopPolls::Unpark(uint64_t id) {
  const auto node = parked_polls_.extract(id);
  const PopPoll& poll = node.mapped().poll;
  deadlines_.erase({poll.deadline, id});
  throttled_.erase(id);
  disk_turns_.Remove(poll.group, {node.mapped().disk_ticket, id});
  skipped_.erase({node.mapped().skipped_at, id});
  ORBITMQ_DCHECK(std::max({deadlines_.size(), throttled_.size(), skipped_.size()}) <= parked_polls_.size(),
                 "the indexes list only parked polls, and each of them once");
  const auto ids = by_subscription_.find(SubscriptionOfPoll(poll));
  ids->second.erase(id);
  if (!ids->second.empty()) return;
  for (const std::string& topic : WatchedTopicsOf(poll)) deps_.arrivals.Unwatch(topic, ids->first);
  by_subscription_.erase(ids);
}

// Returns whether the round is complete.
bool PopPolls::RetryPolls(const PopSubscription& subscription, Round& round, MonoTime until) {
  const auto found = by_subscription_.find(subscription);
  if (found == by_subscription_.end()) return true;
  const std::vector<uint64_t> ids(found->second.lower_bound(round.next_id),
                                  found->second.upper_bound(round.last_id));
  bool tried = false;
  for (const uint64_t id : ids) {
    ParkedPoll& parked = parked_polls_.find(id)->second;
    const std::pair scope(parked.poll.queue_id, parked.poll.ordered);
    if (round.empty_queues.contains(scope) && !round.served_attempt_ids.contains(parked.poll.attempt_id))
      continue;
    if (round.notified && parked.poll.wake_one) {
      Skip(id, parked);
      continue;
    }
    round.next_id = id;
    if (deps_.journal.congested()) return false;
    if (std::exchange(tried, true) && deps_.service.env.clock().Monotonic() >= until) return false;
    const Outcome outcome = TryServe(parked);
    if (outcome == Outcome::kAwaitsDisk) continue;
    if (outcome == Outcome::kEmpty) {
      if (parked.throttled != nullptr) {
        throttled_.insert(id);
      } else if (parked.poll.kind == PopPoll::Kind::kPop && !parked.held) {
        round.empty_queues.insert(scope);
      }
      continue;
    }
    if (!parked.poll.attempt_id.empty()) round.served_attempt_ids.insert(parked.poll.attempt_id);
    round.notified |= parked.poll.wake_one;
    Unpark(id);
  }
  return true;
}

void PopPolls::Skip(uint64_t id, ParkedPoll& parked) {
  if (parked.skipped_at != kNever) return;
  parked.skipped_at = deps_.service.env.clock().Monotonic();
  skipped_.emplace(parked.skipped_at, id);
}

void PopPolls::RetrySkipped() {
  const Clock& clock = deps_.service.env.clock();
  const MonoTime now = clock.Monotonic();
  while (!skipped_.empty() && skipped_.begin()->first + kNotificationHeadStart <= now &&
         clock.Monotonic() - now < kPollTimeSlice) {
    const uint64_t id = skipped_.extract(skipped_.begin()).value().second;
    ParkedPoll& parked = parked_polls_.find(id)->second;
    parked.skipped_at = kNever;
    if (TryServe(parked) == Outcome::kReplied) Unpark(id);
  }
}

void PopPolls::RunRounds() {
  const Clock& clock = deps_.service.env.clock();
  const MonoTime until = clock.Monotonic() + kPollTimeSlice;
  while (!round_order_.empty() && !deps_.journal.congested() && clock.Monotonic() < until) {
    const auto current = round_order_.front();
    round_order_.pop_front();
    if (!RetryPolls(current->first, current->second, until)) return round_order_.push_back(current);
    if (current->second.woken_again) Wake(current->first);
    rounds_.erase(current);
  }
}

void PopPolls::WakeAll() {
  for (const auto& [subscription, ids] : by_subscription_) Wake(subscription);
}

void PopPolls::WakeLiteClients() {
  deps_.tracker.CommitOffsets();
  for (const auto& [group, queue] : std::exchange(deps_.tracker.unblocked_lite_queues(), {}))
    deps_.lite.MarkReady(queue, group);
  for (const std::string& queue : deps_.arrivals.TakeLiteQueues()) deps_.lite.MarkReady(queue);
}

// The oldest poll goes first, so that a consumer's topics take turns in its window.
void PopPolls::RetryThrottled() {
  if (throttled_.empty()) return;
  const MonoTime now = deps_.service.env.clock().Monotonic();
  for (auto next = throttled_.begin(); next != throttled_.end() && !deps_.journal.congested();) {
    const uint64_t id = *next++;
    ParkedPoll& parked = parked_polls_.find(id)->second;
    if (parked.throttled != nullptr && !parked.throttled(now)) continue;
    if (TryServe(parked) == Outcome::kReplied) {
      Unpark(id);
    } else if (parked.throttled == nullptr) {
      throttled_.erase(id);
    }
  }
}

void PopPolls::Step() {
  WakeLiteClients();
  RunDiskTurns();
  RetryThrottled();
  RetrySkipped();
  woken_subscriptions_.merge(deps_.arrivals.TakeSubscriptions());
  for (const PopSubscription& subscription : std::exchange(woken_subscriptions_, {})) {
    const auto [round, added] = rounds_.try_emplace(subscription, Round{.last_id = last_id_});
    round->second.woken_again = !added;
    if (added) round_order_.push_back(round);
  }
  RunRounds();
  const MonoTime now = deps_.service.env.clock().Monotonic();
  for (int i = 0; i < kTimeoutsPerStep && !deadlines_.empty() && !deps_.journal.congested(); ++i) {
    const auto [deadline, id] = *deadlines_.begin();
    if (deadline > now) return;
    if (TryServe(parked_polls_.find(id)->second) != Outcome::kAwaitsDisk) Unpark(id);
    if (deps_.service.env.clock().Monotonic() - now >= kPollTimeSlice) return;
  }
}

MonoTime PopPolls::next_due() const {
  if (deps_.journal.congested()) return kNever;
  if (!ready_turns_.empty() || disk_turns_.CanBegin()) return MonoTime{};
  if (deadlines_.empty()) return kNever;
  if (!deps_.tracker.unblocked_lite_queues().empty()) return MonoTime{};
  if (!woken_subscriptions_.empty() || !round_order_.empty()) return MonoTime{};
  const MonoTime retry = skipped_.empty() ? kNever : skipped_.begin()->first + kNotificationHeadStart;
  return std::min(retry, deadlines_.begin()->first);
}

void PopPolls::CompleteAll() {
  while (!parked_polls_.empty()) {
    auto& [id, parked] = *parked_polls_.begin();
    if (parked.disk_ticket != 0) {
      ReplyPopUnavailable(parked.request, {StatusCode::kUnavailable, "this broker is no longer the master"});
    } else {
      ReplyEmptyPoll(parked.request, parked.poll, {});
    }
    Unpark(id);
  }
}

void PopPolls::CompleteAllOf(std::string_view user) {
  for (auto next = parked_polls_.begin(); next != parked_polls_.end();) {
    auto& [id, parked] = *next++;
    if (parked.reservation.user() != user) continue;
    ReplyEmptyPoll(parked.request, parked.poll, {});
    Unpark(id);
  }
}

void PopPolls::CompleteAllFor(const PopLeaseUpdate& update, const net::Peer& sender) {
  const auto& [group, user, client_id] = update.holder;
  std::vector<uint64_t> ids;
  for (auto at = by_subscription_.lower_bound({group, ""});
       at != by_subscription_.end() && at->first.first == group; ++at)
    ids.insert(ids.end(), at->second.begin(), at->second.end());
  for (const uint64_t id : ids) {
    ParkedPoll& parked = parked_polls_.find(id)->second;
    const bool of_holder =
        !client_id.empty() && parked.poll.lease_holder == client_id && parked.reservation.user() == user;
    const bool released = update.action == proto::LeaseAction::kRelease && of_holder;
    if (!released && parked.request.peer()->id() != sender.id()) continue;
    ReplyEmptyPoll(parked.request, parked.poll, {});
    Unpark(id);
  }
}

int32_t PopPolls::CountWaiting(const PopPoll& poll) const {
  const auto ids = by_subscription_.find(SubscriptionOfPoll(poll));
  if (ids == by_subscription_.end()) return 0;
  return static_cast<int32_t>(std::ranges::count_if(ids->second, [&](uint64_t id) {
    const PopPoll& other = parked_polls_.find(id)->second.poll;
    return other.kind == PopPoll::Kind::kPop && other.queue_id == poll.queue_id;
  }));
}

}  // namespace orbitmq::broker
