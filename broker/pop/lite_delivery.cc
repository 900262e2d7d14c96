// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/lite_delivery.h"

#include <algorithm>
#include <memory>
#include <set>

#include "broker/clients/client_table.h"
#include "broker/pop/limits.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker {
namespace {

// Claims that arrive this close together may reach the replica groups in different orders, and both clients
// would be evicted. Their versions decide instead. Later ones always win, whatever their senders' clocks say.
constexpr Duration kConcurrentClaimTime = std::chrono::seconds(2);

}  // namespace

Status LiteDelivery::Apply(const LiteChange& change, const net::ServerRequest& request) {
  using enum LiteChange::Action;
  LiteClient& client = table_.FindOrCreate(change.client);
  client.peer = request.peer();
  client.last_seen = deps_.service.env.clock().Monotonic();
  if (change.action == kReplace || change.action == kRemoveAll) RemoveUnlisted(client, change);
  const Status status = change.action == kRemove ? Unsubscribe(client, change, request.holder())
                                                 : Subscribe(client, change, request.holder());
  table_.RemoveIfUnused(client);
  return status;
}

void LiteDelivery::RemoveUnlisted(LiteClient& client, const LiteChange& change) {
  for (auto next = client.subscriptions.begin(); next != client.subscriptions.end();) {
    const std::string& queue = next++->first;
    if (!change.queues.contains(queue)) table_.Set(client, std::string(queue), LiteState::kNone);
  }
}

Status LiteDelivery::Unsubscribe(LiteClient& client, const LiteChange& change, Holder sender) {
  for (const auto& [queue, start] : change.queues) {
    if (change.settings.reset_on_unsubscribe && client.Reads(queue)) {
      if (Status moved = deps_.tracker.Seek({client.name.group, queue, 0}, 0, sender); !moved.ok())
        return moved;
    }
    table_.Set(client, queue, LiteState::kNone);
  }
  return {};
}

Status LiteDelivery::Subscribe(LiteClient& client, const LiteChange& change, Holder sender) {
  if (Status admitted = CheckLimits(client, change); !admitted.ok()) return admitted;
  // Each new subscription is written to the log, and so is its removal, which must never be rejected.
  int64_t bytes = 0;
  for (const auto& [queue, start] : change.queues) {
    if (client.StateOf(queue) != LiteState::kSubscribed) bytes += 2 * std::ssize(ParseLiteQueue(queue)->name);
  }
  if (bytes > 0) {
    if (Status s = deps_.service.quotas.AdmitBrokerWrite(sender.user, {.bytes = bytes}); !s.ok()) return s;
  }
  for (const auto& [queue, start] : change.queues) {
    if (change.action == LiteChange::Action::kReplace) {
      Confirm(client, queue, change.settings);
    } else if (Status claimed = Claim(client, queue, change, sender); !claimed.ok()) {
      return claimed;
    }
  }
  return {};
}

Status LiteDelivery::CheckLimits(const LiteClient& client, const LiteChange& change) {
  int64_t added = 0;
  for (const auto& [queue, start] : change.queues) {
    if (client.StateOf(queue) != LiteState::kNone) continue;
    ++added;
    if (change.settings.exclusive || RivalsOf(client, queue).size() < limits::kLiteSubscribersMax) continue;
    return {StatusCode::kResourceExhausted,
            StrCat("lite topic ", ParseLiteQueue(queue)->name, " already has ", limits::kLiteSubscribersMax,
                   " subscribers in this group, of which only one at a time can receive it")};
  }
  if (added == 0) return {};
  if (Status s = CheckLiteClientQuota(change.settings, client.subscribed_count + added); !s.ok()) return s;
  return deps_.service.limits[Limit::kLiteSubscriptions].CheckReserve({client.name.group, client.name.user},
                                                                      added);
}

Status LiteDelivery::Claim(LiteClient& client, const std::string& queue, const LiteChange& change,
                           Holder sender) {
  const MonoTime now = deps_.service.env.clock().Monotonic();
  const auto rivals = change.settings.exclusive ? RivalsOf(client, queue) : std::vector<LiteClient*>();
  const auto prevails = [&](const LiteClient* rival) {
    const LiteClient::Subscription& held = rival->subscriptions.at(queue);
    return change.version > 0 && now < held.contested_until &&
           std::tie(change.version, client.name.client_id) <
               std::tie(held.claim_version, rival->name.client_id);
  };
  if (std::ranges::any_of(rivals, prevails)) {
    Evict(client, queue);
    return {};
  }
  const OffsetKey key{client.name.group, queue, 0};
  std::optional<int64_t> start = change.queues.at(queue);
  if (const auto committed = change.rewind ? deps_.service.offsets.Query(key) : std::nullopt)
    start = std::max<int64_t>(*committed, 0) - *change.rewind;
  if (!start && !rivals.empty() && change.settings.reset_on_eviction) start = 0;
  // Clients repeat the request, and a second move to the end would skip messages.
  if (start && !client.Reads(queue)) {
    if (Status moved = deps_.tracker.Seek(key, *start, sender); !moved.ok()) return moved;
  }
  for (LiteClient* rival : rivals) Evict(*rival, queue);
  // With an equal attempt id, the new owner would take over the messages in flight.
  if (PopQueue* state = rivals.empty() ? nullptr : deps_.tracker.Find(key))
    deps_.tracker.SetOrder(*state, "");
  table_.Set(client, queue, LiteState::kSubscribed);
  LiteClient::Subscription& subscription = client.subscriptions.at(queue);
  subscription.claim_version = change.version;
  subscription.contested_until = now + kConcurrentClaimTime;
  AddIfDeliverable(client, queue);
  return {};
}

// A client's periodic list may predate an eviction, so it takes no lite topic from another client. If this
// broker has merely missed the claim, the list succeeds once the previous owner has dropped the name.
void LiteDelivery::Confirm(LiteClient& client, const std::string& queue,
                           const proto::LiteGroupSettings& settings) {
  const LiteState state = client.StateOf(queue);
  if (state == LiteState::kSubscribed) return;
  if (settings.exclusive && state == LiteState::kEvicted) return Evict(client, queue);
  if (settings.exclusive && !RivalsOf(client, queue).empty()) return;
  table_.Set(client, queue, LiteState::kSubscribed);
  AddIfDeliverable(client, queue);
}

std::vector<LiteClient*> LiteDelivery::RivalsOf(const LiteClient& client, std::string_view queue) const {
  std::vector<LiteClient*> rivals;
  if (BugInjected(Bug::kLiteNoEviction)) return rivals;
  for (LiteClient* other : table_.SubscribersOf(queue)) {
    if (other != &client && other->name.group == client.name.group) rivals.push_back(other);
  }
  return rivals;
}

void LiteDelivery::Evict(LiteClient& client, const std::string& queue) {
  table_.Set(client, queue, LiteState::kEvicted);
  proto::NotifyUnsubscribeLiteRequestHeader notice{client.name.client_id, client.name.group,
                                                   std::string(ParseLiteQueue(queue)->name)};
  // A gRPC client's requests may come through any endpoint, but only one has its Telemetry stream.
  const auto member =
      deps_.service.clients.FindMember(client.name.group, client.name.client_id, client.name.user);
  const std::weak_ptr<net::Peer> peer =
      member && member->grpc && member->reachable ? member->peer : client.peer;
  // A deposed master must not make a client unsubscribe.
  deps_.journal.WhenWritten([peer, notice = std::move(notice)](const Status& written) {
    if (const auto open = written.ok() ? peer.lock() : nullptr)
      open->Oneway(proto::MakeRequest(proto::RequestCode::kNotifyUnsubscribeLite, notice));
  });
}

LiteClient* LiteDelivery::BeginPop(const LiteClient::Name& name, const net::ServerRequest& request) {
  LiteClient* client = name.client_id.empty() ? &table_.FindOrCreate(name) : table_.Find(name);
  if (client == nullptr) return nullptr;
  client->last_seen = deps_.service.env.clock().Monotonic();
  if (const auto peer = client->peer.lock(); peer == nullptr || peer->closed()) client->peer = request.peer();
  if (client->scanning || !std::exchange(client->needs_scan, false)) return client;
  if (client->wildcard()) ScanParent(*client);
  for (const auto& [queue, subscription] : client->subscriptions) {
    if (subscription.state == LiteState::kSubscribed) AddIfDeliverable(*client, queue);
  }
  return client;
}

void LiteDelivery::Delivered(LiteClient& client, const std::vector<std::pair<uint64_t, OffsetRun>>& queues) {
  client.last_delivery = deps_.service.env.clock().Wall();
  const auto settings = FindLiteSettings(deps_.service.groups, client.name.group);
  if (!settings || !settings->exclusive) return;
  // There are rivals only if the group was shared when they subscribed. The first to pop becomes the owner.
  for (const auto& [id, offsets] : queues) {
    const std::string& queue = deps_.tracker.Find(id)->queue.topic;
    for (LiteClient* rival : RivalsOf(client, queue)) Evict(*rival, queue);
  }
}

void LiteDelivery::AddIfDeliverable(LiteClient& client, const std::string& queue) {
  const OffsetKey key{client.name.group, queue, 0};
  (void)deps_.tracker.FindReconciled(key);  // The position may be that of a deleted predecessor.
  if (!deps_.tracker.IsDeliverable(key)) return;
  client.ready.insert(queue);
  deps_.wake(client.name);
}

void LiteDelivery::MarkReady(const std::string& queue, std::string_view group) {
  for (const std::string_view topic : {std::string_view(queue), ParentOrSelf(queue)}) {
    for (LiteClient* client : table_.SubscribersOf(topic)) {
      if (group.empty() || client->name.group == group) AddIfDeliverable(*client, queue);
    }
  }
}

void LiteDelivery::ScanAll() {
  for (auto& [name, client] : table_.clients()) client.needs_scan = true;
}

// A parent may have a million lite topics, so the scan runs in the read pool. The client is already
// registered, and therefore misses no event in the meantime.
void LiteDelivery::ScanParent(LiteClient& wildcard) {
  wildcard.scanning = true;
  auto resume =
      lifetime_.GuardOn(deps_.service.executor, [this, name = wildcard.name](std::set<std::string> unread) {
        LiteClient* client = table_.Find(name);
        if (client == nullptr) return;
        client->scanning = false;
        if (client->ready.size() < unread.size()) client->ready.swap(unread);
        client->ready.merge(unread);
        deps_.wake(name);
        deps_.step_task.Signal();
      });
  auto scan = [&store = deps_.store, &offsets = deps_.service.offsets, name = wildcard.name,
               resume = std::move(resume)]() mutable {
    std::set<std::string> unread;
    for (const auto& queue : store.LiteQueuesOf(name.parent)) {
      if (HasMessagesFrom(store, {*queue, 0}, offsets.Query({name.group, *queue, 0}).value_or(0)))
        unread.insert(*queue);
    }
    resume(std::move(unread));
  };
  deps_.service.read_pool.Post(wildcard.name.group, 0, std::move(scan));
}

void LiteDelivery::RemoveSilentClients() {
  const MonoTime now = deps_.service.env.clock().Monotonic();
  const Millis timeout = deps_.service.options.Get()->lite_subscription_timeout;
  for (auto next = table_.clients().begin(); next != table_.clients().end();) {
    LiteClient& client = next++->second;
    if (!deps_.journal.status().ok()) client.last_seen = now;  // Its requests are being rejected.
    if (now - client.last_seen > timeout) table_.Remove(client);
  }
}

void LiteDelivery::RemoveClientsOf(std::string_view user) {
  for (auto next = table_.clients().begin(); next != table_.clients().end();) {
    LiteClient& client = next++->second;
    if (client.name.user == user) table_.Remove(client);
  }
}

}  // namespace orbitmq::broker
