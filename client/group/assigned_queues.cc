// SPDX-License-Identifier: Apache-2.0
#include "client/group/assigned_queues.h"

#include <algorithm>
#include <utility>

#include "client/group/gap_report.h"
#include "client/group/group_member.h"
#include "client/group/offset_file.h"
#include "client/runtime/completion_group.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

constexpr Duration kResetCheckInterval = std::chrono::seconds(2);

// Like std::all_of, for a condition that is checked each time an entry comes to meet it. Begins with the
// entry that failed last time, so that all the checks together take linear time.
template <class Map, class Condition>
bool AllFrom(typename Map::key_type& failed, const Map& map, Condition condition) {
  const auto begin = map.lower_bound(failed);
  auto found = std::find_if_not(begin, map.end(), condition);
  if (found == map.end() && (found = std::find_if_not(map.begin(), begin, condition)) == begin) return true;
  failed = found->first;
  return false;
}

}  // namespace

AssignedQueues::AssignedQueues(GroupMember& member, GroupConsumer& consumer, size_t memory_bytes_max)
    : member_(member), consumer_(consumer), budget_(memory_bytes_max) {
  if (const auto& file = member.options().offset_file) saved_offsets_ = file->offsets();
}

ClientInstance& AssignedQueues::instance() { return member_.instance(); }
ClientLog& AssignedQueues::log() { return member_.log(); }
const ConsumerSettings& AssignedQueues::options() const { return member_.options(); }
bool AssignedQueues::in_group() const { return consumer_.joins_group(); }
bool AssignedQueues::suspended() const { return member_.suspended(); }
WallTime AssignedQueues::start_time() const { return member_.start_time(); }

const TopicSubscription* AssignedQueues::SubscriptionOf(const std::string& topic) const {
  return member_.SubscriptionOf(topic);
}

std::weak_ptr<AssignedQueues> AssignedQueues::Weak() { return member_.SharedPtrTo(this); }

QueuePtr AssignedQueues::Find(const MessageQueue& queue) const {
  const auto found = queues_.find(queue);
  return found == queues_.end() ? nullptr : found->second;
}

std::vector<MessageQueue> AssignedQueues::Assignment() const {
  MutexLock lock(assignment_mutex_);
  return {assignment_.begin(), assignment_.end()};
}

void AssignedQueues::PublishAssignment() {
  ClientEvent revoked{.type = EventType::kQueuesRevoked};
  ClientEvent assigned{.type = EventType::kQueuesAssigned};
  {
    MutexLock lock(assignment_mutex_);
    for (const MessageQueue& queue : std::exchange(unpublished_, {})) {
      if (!queues_.contains(queue)) {
        if (assignment_.erase(queue) > 0) revoked.queues.push_back(queue);
      } else if (!IsRetryTopic(queue.topic) && assignment_.insert(queue).second) {
        assigned.queues.push_back(queue);
      }
    }
  }
  for (ClientEvent* event : {&revoked, &assigned}) {
    event->queues = member_.name_space().Strip(std::move(event->queues));
    if (!event->queues.empty()) member_.OnEvent(*event);
  }
}

void AssignedQueues::OnConnectionClosed(const Endpoint& broker) {
  // The broker may have restarted and lost the latest commits.
  for (const auto& [queue, consumer] : queues_) {
    const auto address = instance().routes().FindReplica(queue.broker_name, kMasterId);
    if (address && address->endpoint == broker) consumer->InvalidateCommit();
    consumer->claim()->OnConnectionClosed(broker);
  }
}

void AssignedQueues::BeginResolvingStartOffsets() {
  if (snapshots_.empty()) return;
  // Queues missing from the offset file may have been created while the application was not running.
  if (const auto& file = options().offset_file; file && file->last_modified()) {
    for (auto& [topic, snapshot] : snapshots_) {
      snapshot.since = *file->last_modified();
      snapshot.resumed = true;
    }
  }
  resolving_start_offsets_ = true;
  start_offset_timer_ =
      instance().loop().PostAt(instance().Now() + instance().options().request_timeout, [this] {
        log().Warn("timed out fetching the end offsets of the queues; falling back to a search by timestamp",
                   {{"group", options().group}});
        EndResolvingStartOffsets();
      });
}

void AssignedQueues::RequestSnapshot(const std::string& topic) {
  if (options().consume_from != ConsumeFrom::kLastOffset || IsRetryTopic(topic)) return;
  const auto [snapshot, fresh] = snapshots_.try_emplace(topic);
  if (!fresh) return;
  snapshot->second.since = instance().env().clock().Wall();
  instance().Lookup({topic}, [weak = Weak(), topic](const Result<RoutePtr>& route) {
    const auto self = weak.lock();
    if (self && route.status().wire_code() == proto::ResponseCode::kTopicNotExist) {
      self->RecordSnapshot(topic, nullptr);
      self->CheckStartOffsetsResolved();
    }
  });
}

void AssignedQueues::RecordSnapshot(const std::string& topic, const TopicRoute* route) {
  const auto snapshot = snapshots_.find(topic);
  if (snapshot == snapshots_.end() || snapshot->second.done) return;
  snapshot->second.done = true;
  snapshot->second.no_topic = route == nullptr;
  if (route != nullptr) {
    for (const MessageQueue& queue : route->subscribe_queues)
      ++snapshot->second.queue_counts[queue.broker_name];
  }
}

StartPosition AssignedQueues::StartPositionOf(const MessageQueue& queue) const {
  const auto snapshot = snapshots_.find(queue.topic);
  if (snapshot == snapshots_.end()) return {};
  const TopicSnapshot& initial = snapshot->second;
  if (initial.no_topic) return {StartPosition::At::kFirst};
  const auto count = initial.queue_counts.find(queue.broker_name);
  // A broker that was not in the snapshot is either new or was down.
  if (count == initial.queue_counts.end()) return {StartPosition::At::kSince, initial.since};
  if (queue.queue_id >= count->second) return {StartPosition::At::kFirst};
  return {resolving_start_offsets_ && !initial.resumed ? StartPosition::At::kEnd : StartPosition::At::kSince,
          initial.since};
}

void AssignedQueues::CheckStartOffsetsResolved() {
  if (!resolving_start_offsets_) return;
  const auto has_snapshot = [](const auto& topic) { return topic.second.done; };
  // A queue taken over from another member starts at the group's committed offset.
  const auto has_start = [](const auto& queue) {
    return IsRetryTopic(queue.first.topic) || queue.second->start_offset_resolved() ||
           queue.second->taken_over();
  };
  if (AllFrom(awaited_topic_, snapshots_, has_snapshot) && AllFrom(awaited_queue_, queues_, has_start))
    EndResolvingStartOffsets();
}

void AssignedQueues::EndResolvingStartOffsets() {
  resolving_start_offsets_ = false;
  start_offset_timer_.Cancel();
  auto waiters = std::exchange(start_offset_waiters_, {});
  for (auto& waiter : waiters) waiter(Done{});
}

void AssignedQueues::WhenStartOffsetsResolved(Completion<Done> done) {
  if (!resolving_start_offsets_) return done(Done{});
  start_offset_waiters_.push_back(std::move(done));
}

void AssignedQueues::ApplyAssignment(const std::string& topic, const std::vector<MessageQueue>& assigned,
                                     bool no_previous_owner) {
  ORBITMQ_DCHECK(member_.running(), "after Stop, no rebalance changes the queues");
  if (const RoutePtr route = instance().routes().Find(topic)) RecordSnapshot(topic, route.get());
  const std::set<MessageQueue> wanted(assigned.begin(), assigned.end());
  std::vector<QueuePtr> revoked;
  for (auto it = queues_.lower_bound({topic, "", INT32_MIN}); it != queues_.end() && it->first.topic == topic;
       ++it) {
    if (!wanted.contains(it->first)) revoked.push_back(it->second);
  }
  const size_t revoked_count = Revoke(revoked);
  size_t added = 0;
  for (const MessageQueue& queue : wanted) {
    if (queues_.contains(queue)) continue;
    Add({.queue = queue, .taken_over = !no_previous_owner});
    ++added;
  }
  CheckStartOffsetsResolved();
  if (revoked_count == 0 && added == 0) return;
  log().Info("queues assigned", {{"group", options().group},
                                 {"topic", topic},
                                 {"assigned", static_cast<uint64_t>(wanted.size())},
                                 {"added", static_cast<uint64_t>(added)},
                                 {"revoked", static_cast<uint64_t>(revoked_count)}});
  PublishAssignment();
}

void AssignedQueues::Add(ConsumerQueueOptions added) {
  ORBITMQ_DCHECK(!Find(added.queue) || Find(added.queue)->dropped(), "a queue has one live ConsumerQueue");
  added.serial = next_serial_++;
  if (const auto left = saved_offsets_.extract(added.queue); !left.empty() && !added.begin_offset) {
    added.begin_offset = left.mapped();
    if (const auto& file = options().offset_file) added.begin_time = file->ReadAt(added.queue, left.mapped());
  }
  if (const auto moved = generations_.find(added.queue); moved != generations_.end())
    added.generation = moved->second;
  if (queues_.empty()) ScheduleResetCheck();
  auto consumer = std::make_shared<ConsumerQueue>(*this, std::move(added));
  queues_[consumer->queue()] = consumer;
  unpublished_.insert(consumer->queue());
  consumer_.Acquire(consumer);
}

void AssignedQueues::ScheduleResetCheck() {
  reset_check_timer_ = instance().loop().PostAt(instance().Now() + kResetCheckInterval, [this] {
    if (queues_.empty()) return;
    for (const QueuePtr& queue : Snapshot()) {
      queue->CheckForReset();
      queue->claim()->Renew();
    }
    ScheduleResetCheck();
  });
}

QueuePtr AssignedQueues::Replace(const QueuePtr& queue) {
  queue->Drop();
  budget_.WakeWaiters();
  const ConsumerQueueOptions fresh{.queue = queue->queue(), .serial = next_serial_++};
  return queues_.at(fresh.queue) = std::make_shared<ConsumerQueue>(*this, fresh);
}

size_t AssignedQueues::Revoke(const std::vector<QueuePtr>& queues) {
  size_t count = 0;
  revoking_ = true;
  for (const QueuePtr& queue : queues) {
    if (!releasing_queues_.insert(queue->queue()).second) continue;
    ++count;
    queue->StopPulling();
    consumer_.Release(queue);
  }
  revoking_ = false;
  budget_.WakeWaiters();
  return count;
}

void AssignedQueues::Remove(const QueuePtr& queue, Completion<Done> committed) {
  DCHECK_ON(instance().loop());
  const QueuePtr assigned = Find(queue->queue());
  if (assigned != queue) {
    if (committed) committed(Done{});
    return;
  }
  // A dropped queue has already committed its moved offset, or may belong to another member by now.
  const bool abandoned = assigned->dropped();
  // Drop freezes the commit point.
  assigned->Drop();
  budget_.WakeWaiters();
  if (options().model == MessageModel::kBroadcasting && assigned->start_offset_resolved() &&
      SubscriptionOf(assigned->queue().topic) != nullptr) {
    saved_offsets_[assigned->queue()] = assigned->commit_point();
  }
  queues_.erase(assigned->queue());
  unpublished_.insert(assigned->queue());
  releasing_queues_.erase(assigned->queue());
  if (!revoking_) {
    PublishAssignment();
    // The queue may have been reassigned to this member in the meantime.
    member_.RebalanceSoon(Duration::zero());
  }
  auto release = [weak = Weak(), name = assigned->queue(), claim = assigned->claim(),
                  committed = std::move(committed)](Result<Done> result) mutable {
    // If the queue has come back, its new ConsumerQueue uses the same claim on the broker.
    const auto self = weak.lock();
    if (self && self->member_.phase() != MemberPhase::kClosed && !self->Find(name)) claim->Release();
    if (committed) committed(std::move(result));
  };
  if (abandoned) return release(Done{});
  assigned->Persist(std::move(release));
}

void AssignedQueues::DropUnsubscribed() {
  std::vector<QueuePtr> unsubscribed;
  for (const auto& [queue, consumer] : queues_) {
    if (SubscriptionOf(queue.topic) == nullptr) unsubscribed.push_back(consumer);
  }
  if (Revoke(unsubscribed) > 0) PublishAssignment();
}

void AssignedQueues::OnUnsubscribed(const std::string& topic) {
  snapshots_.erase(topic);
  DropUnsubscribed();
  // A later Assign resumes at the committed offsets, whether or not other queues of the topic stayed
  // assigned.
  if (!in_group()) return;
  std::erase_if(saved_offsets_, [&topic](const auto& left) { return left.first.topic == topic; });
  if (options().offset_file) options().offset_file->RemoveTopic(topic);
}

void AssignedQueues::CommitLocally(const MessageQueue& queue, StoredOffset offset, Completion<Done> done) {
  if (!options().offset_file || SubscriptionOf(queue.topic) == nullptr) {
    if (done) done(Done{});
    return;
  }
  options().offset_file->Commit(
      queue, offset, [weak = Weak(), done = std::move(done)](Result<Done> written) mutable {
        if (const auto self = weak.lock(); self && !written.ok()) {
          self->log().Warn("cannot write the offset file; messages will be redelivered after a restart",
                           {{"reason", written.status().ToString()}});
        }
        if (done) done(std::move(written));
      });
}

void AssignedQueues::OnRequestFailed(const Status& error) { member_.ReportIfDenied(error); }

void AssignedQueues::OnGap(const MessageQueue& queue, int64_t offset, int64_t count) {
  ReportGap(member_, queue, offset, count);
}

void AssignedQueues::OnPulled(ConsumerQueue& queue, std::vector<ReceivedMessage> messages) {
  const QueuePtr assigned = Find(queue.queue());
  if (!assigned) return;
  member_.stats().RecordPulled(queue.queue().topic, static_cast<int64_t>(messages.size()), instance().Now());
  consumer_.OnPulled(assigned, std::move(messages));
}

void AssignedQueues::OnOffsetMoved(ConsumerQueue& queue) {
  const QueuePtr moved = queue.shared_from_this();
  generations_[moved->queue()] = moved->generation();
  if (consumer_.DiscardMovedMessages(moved)) return moved->Persist({});
  // Listener calls still in progress must not finish messages in the new window.
  moved->Drop();
  budget_.WakeWaiters();
  // Do not leave the replacement to a rebalance, which a paused consumer does not run.
  const auto replace = [weak = Weak(), moved](Result<Done>) {
    const auto self = weak.lock();
    const MessageQueue& name = moved->queue();
    if (!self || !self->member_.running()) return;
    if (self->Find(name) != moved || self->releasing_queues_.contains(name)) return;
    ConsumerQueueOptions replacement{.queue = name, .offset_moved = true};
    if (self->options().model == MessageModel::kBroadcasting)
      replacement.begin_offset = moved->commit_point();
    self->Add(std::move(replacement));
  };
  moved->Persist(replace);
}

std::vector<QueuePtr> AssignedQueues::Snapshot() const {
  std::vector<QueuePtr> queues;
  for (const auto& [name, queue] : queues_) queues.push_back(queue);
  return queues;
}

void AssignedQueues::CommitAll(Completion<Done> done) { PersistTwice(Snapshot(), std::move(done)); }

void AssignedQueues::Close(Completion<Done> done) {
  const std::vector<QueuePtr> queues = Snapshot();
  for (const QueuePtr& queue : queues) {
    queue->Drop();
    unpublished_.insert(queue->queue());
  }
  closed_queues_.insert(closed_queues_.end(), queues.begin(), queues.end());
  queues_.clear();
  reset_check_timer_.Cancel();
  PublishAssignment();
  PersistTwice(queues, std::move(done));
}

// See ConsumerQueue::ConfirmedCommit.
void AssignedQueues::PersistTwice(const std::vector<QueuePtr>& queues, Completion<Done> done) {
  // A response may arrive after the consumer is gone, and must not find a queue that has outlived its owner.
  const std::vector<std::weak_ptr<ConsumerQueue>> watched(queues.begin(), queues.end());
  PersistAll(queues, [weak = Weak(), watched, done = std::move(done)](Result<Done>) mutable {
    const auto self = weak.lock();
    if (!self || self->member_.phase() == MemberPhase::kClosed) return done(Done{});
    std::vector<QueuePtr> left;
    for (const auto& queue : watched) {
      if (QueuePtr alive = queue.lock()) left.push_back(std::move(alive));
    }
    PersistAll(left, std::move(done));
  });
}

void AssignedQueues::PersistAll(const std::vector<QueuePtr>& queues, Completion<Done> done) {
  CompletionGroup all(std::move(done));
  for (const QueuePtr& queue : queues) queue->Persist(all.Add());
}

}  // namespace orbitmq::client
