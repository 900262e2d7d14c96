// SPDX-License-Identifier: Apache-2.0
#include "client/pop/lite_subscriber.h"

#include <algorithm>
#include <utility>

#include "client/runtime/completion_group.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

constexpr Millis kLiteSyncCheckInterval{1000};
constexpr Millis kEndedNameRetention{60'000};

Status CheckLiteNames(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (Status valid = CheckLiteTopicName(name); !valid.ok()) return valid;
  }
  return {};
}

std::optional<proto::LiteOffsetOption> OffsetOptionOf(const LiteStart& start) {
  using Option = proto::LiteOffsetOption;
  if (start.offset) return Option{std::string(Option::kOffset), *start.offset};
  if (!start.from) return std::nullopt;
  if (start.from == ConsumeFrom::kTimestamp)
    return Option{std::string(Option::kTimestamp), ToEpochMillis(start.timestamp)};
  return Option{std::string(Option::kPolicy),
                start.from == ConsumeFrom::kFirstOffset ? Option::kMin : Option::kMax};
}

// Includes the groups that are only writable or have no master, because their lite topics will become
// readable.
std::set<std::string> ReplicaGroupsOf(const TopicRoute& route) {
  std::set<std::string> names;
  for (const MessageQueue& queue : route.subscribe_queues) names.insert(queue.broker_name);
  for (const MessageQueue& queue : route.hash_ring) names.insert(queue.broker_name);
  return names;
}

}  // namespace

LiteSubscriber::LiteSubscriber(GroupMember& member, PopClient& pop_client, std::string parent)
    : member_(member), pop_client_(pop_client), parent_(std::move(parent)) {}

LiteSubscriber::Change LiteSubscriber::NewChange(std::string_view action, Names names) const {
  return {.action = std::string(action),
          .client_id = member_.instance().client_id(),
          .group = member_.options().group,
          .lite_topic_set = std::move(names),
          .topic = parent_};
}

void LiteSubscriber::Subscribe(const std::vector<std::string>& names, const LiteStart& start,
                               Completion<Done> done) {
  if (Status valid = CheckLiteNames(names); !valid.ok()) return done(valid);
  Change change = NewChange(proto::lite_action::kPartialAdd, {names.begin(), names.end()});
  change.version = member_.instance().env().clock().WallMillis();
  change.offset_option = OffsetOptionOf(start);
  if (start.from && start.offset)
    return done(Status(StatusCode::kInvalidArgument, "LiteStart: at most one of from and offset may be set"));
  if (change.offset_option && change.offset_option->value < 0)
    return done(Status(StatusCode::kInvalidArgument, "LiteStart: offset and timestamp must not be negative"));
  // Apache's broker would move their offsets again.
  std::erase_if(change.lite_topic_set, [this](const std::string& name) { return confirmed_.contains(name); });
  WithRoute(
      std::move(done), [this, change = std::move(change)](const TopicRoute& route, Completion<Done> then) {
        // A master must first drop the names of a failed call or an earlier process, or it would ignore
        // `start`.
        Sync();
        for (const std::string& name : change.lite_topic_set) ended_.erase(name);
        const auto added = pending_.insert(pending_.end(), change.lite_topic_set);
        Broadcast(route, change, [weak = Weak(), added, last = std::move(then)](Result<Done> result) mutable {
          const auto self = weak.lock();
          if (!self) return;
          if (result.ok()) {
            self->confirmed_.merge(*added);
          } else {
            self->InvalidateAll();
          }
          self->pending_.erase(added);
          self->Sync();
          last(std::move(result));
        });
      });
}

void LiteSubscriber::Unsubscribe(const std::vector<std::string>& names, Completion<Done> done) {
  if (Status valid = CheckLiteNames(names); !valid.ok()) return done(valid);
  WithRoute(std::move(done), [this, names](const TopicRoute& route, Completion<Done> then) {
    Names removed;
    for (const std::string& name : names) {
      if (Forget(name)) removed.insert(name);
    }
    Broadcast(route, NewChange(proto::lite_action::kPartialRemove, std::move(removed)), std::move(then));
  });
}

bool LiteSubscriber::Forget(const std::string& name) {
  size_t erased = confirmed_.erase(name);
  for (Names& names : pending_) erased += names.erase(name);
  if (erased > 0) ended_[name] = member_.instance().Now() + kEndedNameRetention;
  return erased > 0;
}

void LiteSubscriber::OnRevoked(const std::string& name) {
  if (!member_.running() || !Forget(name)) return;
  InvalidateAll();  // A request in flight may still contain the name.
  member_.OnEvent({.type = EventType::kLiteTopicRevoked, .lite_topic = name});
}

void LiteSubscriber::InvalidateAll() {
  for (auto& [broker, group] : groups_) group.sync_due = {};
}

// The broker may have restarted without its subscriptions, and needs the new connection for its notices.
void LiteSubscriber::OnConnectionClosed(const Endpoint& broker) {
  for (auto& [name, group] : groups_) {
    if (group.synced_master == broker) group.sync_due = {};
  }
}

void LiteSubscriber::Sync() {
  if (!member_.running()) return;
  ClientInstance& instance = member_.instance();
  const MonoTime now = instance.Now();
  timer_ = instance.loop().PostAt(now + kLiteSyncCheckInterval, [weak = Weak()] {
    if (const auto self = weak.lock()) self->Sync();
  });
  const RoutePtr route = instance.routes().Find(parent_);
  if (!route) return;
  const auto is_sync = [](const Request& request) { return !request.done; };
  for (const std::string& broker : ReplicaGroupsOf(*route)) {
    ReplicaGroup& group = groups_[broker];
    const auto master = instance.routes().Master(broker);
    if (!master || (master == group.synced_master && now < group.sync_due)) continue;
    if (std::ranges::any_of(group.requests, is_sync)) continue;
    group.synced_master = master;
    group.sync_due = now + instance.options().heartbeat_interval;
    std::erase_if(ended_, [now](const auto& entry) { return entry.second <= now; });
    Names all = confirmed_;
    for (const Names& names : pending_) all.insert(names.begin(), names.end());
    Enqueue(broker, {NewChange(proto::lite_action::kCompleteAdd, std::move(all)), {}});
  }
}

void LiteSubscriber::Close() {
  timer_.Cancel();
  for (auto& [broker, group] : groups_) {
    // Destroying a request cancels its caller.
    while (group.requests.size() > 1) group.requests.pop_back();
    if (member_.instance().routes().HasMaster(broker))
      Enqueue(broker, {NewChange(proto::lite_action::kCompleteRemove, {}), {}});
  }
}

void LiteSubscriber::WithRoute(Completion<Done> done, RouteWork work) {
  auto on_route = [weak = Weak(), done = std::move(done),
                   work = std::move(work)](const Result<RoutePtr>& route) mutable {
    const auto self = weak.lock();
    if (!self) return;
    if (!self->member_.running()) return done(self->member_.CheckOpen());
    if (!route.ok()) return done(route.status());
    work(**route, std::move(done));
  };
  member_.instance().LookupExisting(parent_, std::move(on_route));
}

void LiteSubscriber::Broadcast(const TopicRoute& route, const Change& change, Completion<Done> done) {
  CompletionGroup all(std::move(done));
  if (change.lite_topic_set.empty()) return;
  for (const std::string& broker : ReplicaGroupsOf(route)) {
    const auto is_stored_there = [&](const std::string& name) {
      const auto& ring = route.hash_ring;
      return ring.empty() || ring[net::ConsistentRingIndex(name, std::ssize(ring))].broker_name == broker;
    };
    // An outage must not prevent subscriptions to the lite topics of other replica groups.
    if (member_.instance().routes().HasMaster(broker) ||
        std::ranges::any_of(change.lite_topic_set, is_stored_there)) {
      Enqueue(broker, {change, all.Add()});
    } else {
      groups_[broker].sync_due = {};
    }
  }
}

void LiteSubscriber::Enqueue(const std::string& broker, Request request) {
  std::deque<Request>& requests = groups_[broker].requests;
  requests.push_back(std::move(request));
  if (requests.size() == 1) SendFirst(broker);
}

void LiteSubscriber::SendFirst(const std::string& broker) {
  proto::LiteSubscriptionChanges changes;
  changes.subscription_set.push_back(std::move(groups_[broker].requests.front().change));
  MasterCall call{parent_, broker, {}, {}};
  call.send = [&instance = member_.instance(), body = std::move(changes)](
                  const Endpoint& master, Duration timeout, Completion<Done> sent) {
    net::PopStub(instance.rpc()).ChangeLiteSubscriptions(master, body, timeout, std::move(sent));
  };
  pop_client_.Call(std::move(call), [weak = Weak(), broker](const Result<Done>& result) {
    if (const auto self = weak.lock()) self->OnResponse(broker, result.status());
  });
}

void LiteSubscriber::OnResponse(const std::string& broker, const Status& outcome) {
  ReplicaGroup& group = groups_[broker];
  Completion<Done> done = std::move(group.requests.front().done);
  group.requests.pop_front();
  if (!outcome.ok()) group.sync_due = {};
  if (!group.requests.empty()) SendFirst(broker);
  if (outcome.ok()) {
    if (done) done(Done{});
  } else if (done) {
    done(outcome.Annotate(StrCat("lite subscriptions on broker '", broker, "'")));
  } else {
    member_.log().Warn("cannot update the lite subscriptions",
                       {{"broker", broker}, {"reason", outcome.ToString()}});
    member_.ReportIfDenied(outcome);
  }
}

}  // namespace orbitmq::client
