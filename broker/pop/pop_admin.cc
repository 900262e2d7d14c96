// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_admin.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/message/put_message.h"
#include "broker/service/lite_subscriber_view.h"
#include "common/message/lite_topic.h"
#include "common/message/message_id.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

bool IsHeld(const InFlightMessage& message) {
  return message.due != kNever && message.copy_target == PopCopyTarget::kNone && !message.awaits_disk;
}

void EndInvisibleTime(PopTracker& tracker, PopQueue& queue, PopQueue::Message message, MonoTime at) {
  message.state.ExpireAt(at);
  message.state.skip_retry_count = true;
  tracker.Put(queue, message.offset, message.state);
}

void ReleaseLeasesOf(const LeaseHolder& holder, PopTracker& tracker, MonoTime now) {
  for (const auto& [id, queue] : tracker.queues()) {
    if (queue.group != holder.name.group) continue;
    for (auto item = queue.FirstAtOrAfter(0); item; item = queue.FirstAtOrAfter(item->offset + 1)) {
      if (item->state.lease.holder.get() == &holder) EndInvisibleTime(tracker, *tracker.Find(id), *item, now);
    }
  }
}

class DeliveryLister final {
 public:
  DeliveryLister(const PopContext& context, const proto::GetInFlightRequestHeader& query)
      : context_(context), query_(query), now_ms_(context.service.env.clock().WallMillis()) {
    if (const auto group = context.service.clients.Details(query.consumer_group)) {
      for (const ClientEntry& member : group->members) client_ids_[member.peer->id()] = member.client_id;
    }
  }

  void AddQueue(const PopQueue& queue) {
    if (queue.group != query_.consumer_group) return;
    const QueueKey& key = queue.queue;
    // The same offset in the retry topic or a lite queue is an unrelated message.
    const bool topic_matches =
        query_.topic.empty() || key.topic == query_.topic ||
        (!query_.offset && ParentOrSelf(proto::PoppedTopic(key.topic, queue.group)) == query_.topic);
    if (!topic_matches || query_.queue_id.value_or(key.queue_id) != key.queue_id) return;
    for (const auto& [end, run] : queue.in_flight) {
      OffsetRun offsets = run.offsets;
      if (query_.offset) {
        if (*query_.offset < offsets.begin || *query_.offset >= end) continue;
        offsets = {*query_.offset, *query_.offset + 1};
      }
      const auto order = std::tie(run.message.pop_ms, key.topic, key.queue_id) <=>
                         std::tie(query_.from_pop_time, query_.from_topic, query_.from_queue_id);
      if (order == 0) offsets.begin = std::max(offsets.begin, query_.from_offset);
      if (order < 0 || offsets.begin >= offsets.end) continue;
      if (Matches(run.message)) matches_.push_back({&queue, &run.message, offsets});
    }
  }

  proto::InFlightDeliveryList Oldest() && {
    const auto count_max = static_cast<size_t>(query_.max_count);
    const auto sorted = static_cast<std::ptrdiff_t>(std::min(count_max, matches_.size()));
    std::ranges::partial_sort(matches_, matches_.begin() + sorted, {}, [](const Match& match) {
      const QueueKey& key = match.queue->queue;
      return std::tie(match.message->pop_ms, key.topic, key.queue_id, match.offsets.begin);
    });
    proto::InFlightDeliveryList list;
    for (const Match& match : matches_) {
      list.total += match.offsets.end - match.offsets.begin;
      for (int64_t at = match.offsets.begin; at < match.offsets.end && list.messages.size() < count_max; ++at)
        list.messages.push_back(Describe(match, at));
    }
    return list;
  }

 private:
  struct Match {
    const PopQueue* queue = nullptr;
    const InFlightMessage* message = nullptr;
    OffsetRun offsets{};
  };

  std::string ClientIdOf(const InFlightMessage& message) const {
    if (message.lease.holder != nullptr) return message.lease.holder->name.client_id;
    if (message.consumer == nullptr) return {};
    const auto found = client_ids_.find(message.consumer->peer_id());
    return found == client_ids_.end() ? std::string() : found->second;
  }

  bool Matches(const InFlightMessage& message) const {
    if (!IsHeld(message) || std::max<int64_t>(now_ms_ - message.pop_ms, 0) < query_.min_age_millis)
      return false;
    if (query_.holder.empty()) return true;
    return ClientIdOf(message) == query_.holder ||
           (message.consumer != nullptr && message.consumer->address() == query_.holder);
  }

  proto::InFlightDelivery Describe(const Match& match, int64_t offset) const {
    const InFlightMessage& message = *match.message;
    const QueueKey& key = match.queue->queue;
    const Duration left = message.invisible_until() - context_.service.env.clock().Monotonic();
    proto::InFlightDelivery delivery{.deadline = now_ms_ + std::chrono::ceil<Millis>(left).count(),
                                     .offset = offset,
                                     .ordered = match.queue->ordered,
                                     .pop_time = message.pop_ms,
                                     .queue_id = key.queue_id,
                                     .topic = key.topic};
    if (message.consumer != nullptr) delivery.address = message.consumer->address();
    delivery.client_id = ClientIdOf(message);
    return delivery;
  }

  const PopContext& context_;
  const proto::GetInFlightRequestHeader& query_;
  const int64_t now_ms_;
  std::map<uint64_t, std::string> client_ids_;  // By connection id.
  std::vector<Match> matches_;
};

class SubscriptionTableView final : public LiteSubscriberView {
 public:
  SubscriptionTableView(const LiteSubscriptions* table, const Clock& clock) : table_(table), clock_(clock) {}

  std::vector<std::string> ClientsOf(const std::string& group, const std::string& queue) const override {
    std::vector<std::string> ids;
    if (table_ == nullptr) return ids;
    for (const LiteClient* client : table_->SubscribersOf(queue)) {
      if (client->name.group == group) ids.push_back(client->name.client_id);
    }
    return ids;
  }

  bool IsOnline(const std::string& group, const std::string& parent) const override {
    if (table_ == nullptr) return false;
    const auto& clients = table_->clients();
    for (auto it = clients.lower_bound({group, parent});
         it != clients.end() && it->first.group == group && it->first.parent == parent; ++it) {
      if (clock_.Monotonic() - it->second.last_seen < ConsumerOffsets::kRecentPop) return true;
    }
    return false;
  }

  proto::LiteClientReport Describe(const proto::GetLiteClientRequestHeader& name) const override {
    proto::LiteClientReport report{
        .client_id = name.client_id, .group = name.group, .parent_topic = name.parent_topic};
    if (table_ == nullptr) return report;
    // The request names no user, so take the first one with this client id.
    const auto found = table_->clients().lower_bound({name.group, name.parent_topic, name.client_id});
    if (found == table_->clients().end() ||
        found->first != LiteClient::Name{name.group, name.parent_topic, name.client_id, found->first.user})
      return report;
    const LiteClient& client = found->second;
    report.last_access_time =
        clock_.WallMillis() -
        std::chrono::duration_cast<Millis>(clock_.Monotonic() - client.last_seen).count();
    if (client.last_delivery != WallTime{}) report.last_consume_time = ToEpochMillis(client.last_delivery);
    report.lite_topic_count = client.subscribed_count;
    for (const auto& [queue, subscription] : client.subscriptions) {
      if (std::ssize(report.lite_topic_set) >= name.max_count) break;
      if (subscription.state == LiteState::kSubscribed) report.lite_topic_set.insert(queue);
    }
    return report;
  }

 private:
  const LiteSubscriptions* const table_;
  const Clock& clock_;
};

}  // namespace

void ShowLiteSubscribers(const LiteSubscriptions* table, const Clock& clock, LiteSubscriberReader read) {
  const SubscriptionTableView view(table, clock);
  read(&view);
}

void ListDeliveries(const PopContext& context, const PopTracker& tracker,
                    const proto::GetInFlightRequestHeader& query, net::ServerRequest request) {
  DeliveryLister lister(context, query);
  for (const auto& [id, queue] : tracker.queues()) lister.AddQueue(queue);
  proto::InFlightDeliveryList list = std::move(lister).Oldest();
  constexpr int64_t kDeliveriesPerQueuedRequest = 64;
  auto slot = context.service.limits[Limit::kQueuedRequests].Reserve(
      request.holder(), 1 + std::ssize(list.messages) / kDeliveriesPerQueuedRequest);
  if (!slot.ok()) return request.Reply(net::BusyResponse(slot.status()));
  const uint64_t peer = request.peer()->id();
  auto add_ids = [context, list = std::move(list), slot = *std::move(slot),
                  request = std::move(request)]() mutable {
    // The unique id would cost a read of each record.
    for (proto::InFlightDelivery& delivery : list.messages) {
      const QueueKey queue{delivery.topic, delivery.queue_id};
      const auto units = context.store.ReadUnits(queue, QueueOffset{delivery.offset}, 1);
      if (units.empty()) continue;
      LogOffset at = units[0].log_offset;
      // Only the record of a batch tells the offsets of its later messages.
      const auto previous = context.store.ReadUnits(queue, QueueOffset{delivery.offset - 1}, 1);
      if (!previous.empty() && previous[0].log_offset == at) {
        const auto message = ReadMessageAtQueueOffset(context.store, queue, delivery.offset);
        if (!message.ok()) continue;
        at = message->view.log_offset;
      }
      delivery.offset_msg_id = EncodeOffsetMessageId({context.service.identity.store_host, at});
    }
    ReplyBody(request, proto::EncodeBody(list));
  };
  context.service.read_pool.Post(query.consumer_group, peer, std::move(add_ids));
}

void SuspendDeliveries(PopTracker& tracker, PopQueue& queue, MonoTime until, int64_t first) {
  for (auto item = queue.FirstAtOrAfter(first); item; item = queue.FirstAtOrAfter(item->offset + 1)) {
    if (IsHeld(item->state)) EndInvisibleTime(tracker, queue, *item, until);
  }
}

proto::ReleasedDeliveries ReleaseDeliveries(PopTracker& tracker, const PopRelease& release, MonoTime now) {
  proto::ReleasedDeliveries released;
  std::set<uint64_t> released_ordered_queues;
  for (size_t i = 0; i < release.messages.size(); ++i) {
    const proto::InFlightDelivery& named = release.messages[i];
    PopQueue* queue = tracker.FindReconciled({release.group, named.topic, named.queue_id});
    const InFlightRun* run = queue == nullptr ? nullptr : queue->FindRun(named.offset);
    if (run == nullptr || run->message.pop_ms != named.pop_time || !IsHeld(run->message)) continue;
    released.indexes.push_back(static_cast<int32_t>(i));
    if (!queue->ordered) {
      EndInvisibleTime(tracker, *queue, {named.offset, run->message}, now);
    } else if (released_ordered_queues.insert(queue->id).second) {
      SuspendDeliveries(tracker, *queue, now);
    }
  }
  return released;
}

void ReleaseDeliveriesOf(std::string_view user, PopTracker& tracker, MonoTime now) {
  tracker.CommitOffsets();
  const auto is_releasable = [user](const auto& run) {
    return run.second.message.holder().user == user && run.second.message.copy_target == PopCopyTarget::kNone;
  };
  for (auto next = tracker.queues().begin(); next != tracker.queues().end();) {
    PopQueue& queue = *tracker.Find(next++->first);
    // Expired messages of an ordered queue or a message group would stay in flight until someone pops them.
    if ((queue.ordered || queue.message_groups.waiting_count() > 0) && !queue.in_flight.empty() &&
        std::ranges::all_of(queue.in_flight, is_releasable)) {
      tracker.Drop(queue);
      continue;
    }
    for (auto item = queue.FirstAtOrAfter(0); item; item = queue.FirstAtOrAfter(item->offset + 1)) {
      if (IsHeld(item->state) && item->state.holder().user == user)
        EndInvisibleTime(tracker, queue, *item, now);
    }
  }
}

void UpdateLease(PopTracker& tracker, const PopLeaseUpdate& update, MonoTime now) {
  using enum proto::LeaseAction;
  const std::shared_ptr<LeaseHolder> holder = tracker.lease_holders().Find(update.holder);
  if (holder == nullptr) return;
  if (update.action == kRelease) return ReleaseLeasesOf(*holder, tracker, now);
  if (update.action == kExtend) holder->alive_until = now + proto::kLeaseTimeout;
  for (const proto::InFlightDelivery& named : update.messages) {
    PopQueue* queue = tracker.Find(OffsetKey{update.holder.group, named.topic, named.queue_id});
    const InFlightRun* run = queue == nullptr ? nullptr : queue->FindRun(named.offset);
    if (run == nullptr || run->message.pop_ms != named.pop_time || run->message.lease.holder != holder)
      continue;
    InFlightMessage message = run->message;
    if (message.lease.begun()) continue;
    message.lease.ends_by = now + proto::kLeaseTimeMax;
    tracker.Put(*queue, named.offset, message);
  }
}

}  // namespace orbitmq::broker
