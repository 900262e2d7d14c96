// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/lite_subscriptions.h"

#include "common/base/injected_bug.h"
#include "common/message/lite_topic.h"

namespace orbitmq::broker {
namespace {

constexpr uint8_t kLiteClientEntry = 'S';
constexpr uint8_t kLiteStateEntry = 'T';

}  // namespace

LiteState LiteClient::StateOf(std::string_view queue) const {
  const auto found = subscriptions.find(queue);
  return found == subscriptions.end() ? LiteState::kNone : found->second.state;
}

bool LiteClient::Reads(std::string_view queue) const {
  return wildcard() ? ParentOrSelf(queue) == name.parent : StateOf(queue) == LiteState::kSubscribed;
}

LiteClient* LiteSubscriptions::Find(const LiteClient::Name& name) {
  const auto found = clients_.find(name);
  return found == clients_.end() ? nullptr : &found->second;
}

LiteClient& LiteSubscriptions::FindOrCreate(const LiteClient::Name& name) {
  const auto [entry, added] = clients_.try_emplace(name);
  LiteClient& client = entry->second;
  if (!added) return client;
  client.id = ++last_id_;
  client.name = name;
  client.last_seen = context_.service.env.clock().Monotonic();
  if (client.wildcard()) subscribers_[name.parent].push_back(&client);
  return client;
}

std::span<LiteClient* const> LiteSubscriptions::SubscribersOf(std::string_view topic) const {
  const auto found = subscribers_.find(topic);
  if (found == subscribers_.end()) return {};
  return found->second;
}

void LiteSubscriptions::Set(LiteClient& client, const std::string& queue, LiteState state) {
  if (client.StateOf(queue) == state) return;
  Log(client, queue, state);
  SetUnlogged(client, queue, state);
}

void LiteSubscriptions::SetUnlogged(LiteClient& client, const std::string& queue, LiteState state) {
  const LiteState before = client.StateOf(queue);
  if (before == state) return;
  if (before == LiteState::kSubscribed) {
    Unindex(queue, client);
    client.ready.erase(queue);
    --client.subscribed_count;
  } else if (state == LiteState::kSubscribed) {
    subscribers_[queue].push_back(&client);
    ++client.subscribed_count;
  }
  if (state == LiteState::kNone) {
    size_ -= client.subscriptions.erase(queue);
    return;
  }
  LiteClient::Subscription& subscription = client.subscriptions[queue];
  subscription.state = state;
  if (before != LiteState::kNone) return;
  subscription.reservation =
      context_.service.limits[Limit::kLiteSubscriptions].ForceReserve({client.name.group, client.name.user});
  ++size_;
}

void LiteSubscriptions::Unindex(const std::string& topic, const LiteClient& client) {
  const auto found = subscribers_.find(topic);
  std::erase(found->second, &client);
  if (found->second.empty()) subscribers_.erase(found);
}

void LiteSubscriptions::Remove(LiteClient& client) {
  while (!client.subscriptions.empty())
    Set(client, std::string(client.subscriptions.begin()->first), LiteState::kNone);
  if (client.wildcard()) Unindex(client.name.parent, client);
  clients_.erase(clients_.find(client.name));
}

void LiteSubscriptions::RemoveIfUnused(LiteClient& client) {
  if (client.subscriptions.empty()) Remove(client);
}

void LiteSubscriptions::Log(const LiteClient& client, std::string_view queue, LiteState state) {
  if (BugInjected(Bug::kLiteSubscriptionNotLogged)) return;
  PopJournal::PendingRecord& record = journal_.pending_record();
  ByteWriter out(record.entries);
  if (std::exchange(record.selected_client, client.id) != client.id) {
    out.Write(kLiteClientEntry);
    for (const auto* text :
         {&client.name.group, &client.name.parent, &client.name.client_id, &client.name.user})
      WriteShortText(out, *text);
  }
  out.Write(kLiteStateEntry);
  out.Write(static_cast<uint8_t>(state));
  WriteShortText(out, ParseLiteQueue(queue)->name);
}

bool LiteSubscriptions::OwnsEntry(uint8_t type) {
  return type == kLiteClientEntry || type == kLiteStateEntry;
}

bool LiteSubscriptions::ApplyEntry(uint8_t type, ByteReader& in) {
  LiteClient::Name& name = replayed_name_;
  if (type == kLiteClientEntry) {
    for (auto* text : {&name.group, &name.parent, &name.client_id, &name.user}) *text = ReadShortText(in);
    return in.ok();
  }
  const auto state = static_cast<LiteState>(in.Read<uint8_t>());
  const std::string queue = LiteQueueName(name.parent, ReadShortText(in));
  if (!in.ok() || state > LiteState::kEvicted || name.client_id.empty() || !IsLiteQueue(queue)) return false;
  LiteClient& client = FindOrCreate(name);
  SetUnlogged(client, queue, state);
  RemoveIfUnused(client);
  return true;
}

bool LiteSubscriptions::AdvanceSnapshot(int count) {
  for (auto at = clients_.lower_bound(snapshot_cursor_.first); at != clients_.end(); ++at) {
    const auto& [name, client] = *at;
    const auto& all = client.subscriptions;
    auto next = name == snapshot_cursor_.first ? all.lower_bound(snapshot_cursor_.second) : all.begin();
    for (; next != all.end() && count > 0; ++next, --count) Log(client, next->first, next->second.state);
    if (next == all.end()) continue;
    snapshot_cursor_ = {name, next->first};
    return false;
  }
  return true;
}

}  // namespace orbitmq::broker
