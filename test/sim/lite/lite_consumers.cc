// SPDX-License-Identifier: Apache-2.0
#include "test/sim/lite/lite_consumers.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <utility>

#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/request_signature.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {

LiteClientHost::LiteClientHost(GroupCluster& servers)
    : cluster(servers),
      env(cluster.world().scheduler, cluster.world().network, host, cluster.world().log),
      loop(env.NewExecutor({"loop", ExecutorKind::kIo})) {}

std::unique_ptr<net::RpcClient> LiteClientHost::NewClient() {
  net::RpcClientOptions options{.connect_timeout = Millis(500), .backoff_max = Millis(200)};
  if (cluster.world().access.authentication_enabled)
    options.sign = [](proto::Command& request) { net::SignRequest(request, kUser, kPassword); };
  return net::RpcClient::New(env, std::move(options), *loop);
}

proto::Command LiteSubscriptionRequest(const proto::LiteSubscriptionChange& change) {
  return net::BareRequest(proto::RequestCode::kLiteSubscriptionCtl,
                          proto::EncodeBody(proto::LiteSubscriptionChanges{{change}}));
}

void PutLiteGroup(GroupCluster& cluster, ElectedGroup& replicas, const std::string& name,
                  std::map<std::string, std::string> attributes) {
  proto::SubscriptionGroupConfig config{.group_name = name};
  config.retry_max_times = 2;
  for (auto& [key, value] : attributes) config.attributes["+" + key] = std::move(value);
  cluster.CallMaster(replicas, net::BareRequest(proto::RequestCode::kUpdateAndCreateSubscriptiongroup,
                                                proto::EncodeBody(config)));
}

LiteConsumers::LiteConsumers(LiteClientHost& host, ElectedGroup& replicas, LiteMessages& messages,
                             Model model)
    : host_(host),
      cluster_(host.cluster),
      replicas_(replicas),
      messages_(messages),
      model_(model),
      group_(std::array{"shared", "exclusive", "wildcard"}[static_cast<size_t>(model)]),
      checker_(cluster_, messages, StrCat(group_, "@", replicas.name)) {
  std::map<std::string, std::string> attributes{{proto::lite_attribute::kBindTopic, kLiteParent}};
  if (model == Model::kExclusive) attributes[proto::lite_attribute::kModel] = "Exclusive";
  if (model == Model::kWildcard) attributes[proto::lite_attribute::kWildcard] = "true";
  PutLiteGroup(cluster_, replicas, group_, attributes);
  for (Client& client : clients_) {
    client.id = StrCat("c", &client - clients_.data());  // All groups use the same ids.
    client.broker = replicas.master;
    client.rpc = host.NewClient();
    client.rpc->HandleIncoming(proto::RequestCode::kNotifyUnsubscribeLite, [this, &client](auto incoming) {
      const auto notice = proto::DecodeHeader<proto::NotifyUnsubscribeLiteRequestHeader>(incoming.command);
      if (!notice.ok() || notice->client_id != client.id || model_ != Model::kExclusive)
        return checker_.Report("lite-owner", client.id, "received a wrong notice of eviction");
      ++host_.counts["evictions"];
      if (random().Chance(1, 3)) client.names.erase(notice->lite_topic);
    });
    for (const auto& [name, sent] : messages) {
      if (model == Model::kWildcard) checker_.EndChange(name, client.id, Subscribed::kYes);
    }
    BeginAttempt(client);
  }
}

void LiteConsumers::ChangeRandomSubscription() {
  if (changing_ || model_ == Model::kWildcard) return;
  Client& client = clients_[random().Below(clients_.size())];
  const auto any_name = [&] { return std::next(messages_.begin(), random().Below(messages_.size()))->first; };
  const uint64_t draw = random().Below(16);
  if (draw == 0) return Change(client, proto::lite_action::kCompleteRemove, {});
  if (draw < 3) return Change(client, proto::lite_action::kPartialRemove, {any_name()});
  if (draw < 7) return Change(client, proto::lite_action::kCompleteAdd, client.names);
  Change(client, proto::lite_action::kPartialAdd, {any_name(), any_name()});
}

void LiteConsumers::SubscribeToTheRest() {
  std::set<std::string> names;
  for (const auto& [name, sent] : messages_) {
    if (checker_.SubscribedSince(name) == kNever) names.insert(name);
  }
  if (!changing_ && !names.empty()) Change(clients_.front(), proto::lite_action::kPartialAdd, names);
}

void LiteConsumers::Change(Client& client, std::string_view action, const std::set<std::string>& names) {
  const bool complete = action.starts_with("COMPLETE");
  const Client& rival = &client == &clients_.front() ? clients_.back() : clients_.front();
  std::vector<Effect> effects;
  for (const auto& [name, sent] : messages_) {
    if (!complete && !names.contains(name)) continue;
    if (action == proto::lite_action::kPartialAdd) {
      client.names.insert(name);
      effects.push_back({name, client.id, Subscribed::kYes});
      if (model_ == Model::kExclusive) effects.push_back({name, rival.id, Subscribed::kNo});
    } else if (!complete || !names.contains(name)) {
      client.names.erase(name);
      effects.push_back({name, client.id, Subscribed::kNo});
    } else if (checker_.SubscribedSince(name) == kNever) {
      // An evicted client may regain a name that its successor has released.
      effects.push_back({name, client.id, Subscribed::kUnknown});
    }
  }
  for (const Effect& effect : effects) checker_.BeginChange(effect.name, effect.client, effect.state);
  changing_ = true;
  proto::LiteSubscriptionChange change{std::string(action), client.id, group_, names, {}, kLiteParent};
  // Apache's proxy sends no version.
  if (action == proto::lite_action::kPartialAdd && cluster_.world().history.seed % 2 == 0)
    change.version = host_.env.clock().WallMillis();
  const proto::Command request = LiteSubscriptionRequest(change);
  Trace(client, request.JoinedBody().view());
  SendChange(client, request, effects);
}

void LiteConsumers::SendChange(Client& client, const proto::Command& request,
                               const std::vector<Effect>& effects) {
  Call(client, request, [=, this, &client](bool ok) {
    if (!ok) return After(Millis(300), [=, this, &client] { SendChange(client, request, effects); });
    for (const Effect& effect : effects) checker_.EndChange(effect.name, effect.client, effect.state);
    After(Millis(2), [this] { changing_ = false; });  // The next claim gets a higher version.
  });
}

void LiteConsumers::BeginAttempt(Client& client) {
  client.discarded.clear();
  client.pop = {.client_id = client.id,
                .consumer_group = group_,
                .topic = kLiteParent,
                .max_msg_num = static_cast<int32_t>(random().Between(1, 6)),
                .invisible_time = random().Between(400, kInvisibleTimeMax.count()),
                .poll_time = 8000,
                .attempt_id = StrCat("attempt-", ++attempt_count_)};
  Pop(client);
}

void LiteConsumers::Pop(Client& client) {
  if (host_.healthy_since != kNever || random().Chance(1, 2)) client.broker = replicas_.master;
  auto on_reply = [this, &client, at = cluster_.now()](const Result<proto::Command>& reply) {
    OnPopped(client, at, reply);
  };
  client.rpc->Call(client.broker->address(),
                   proto::MakeRequest(proto::RequestCode::kPopLiteMessage, client.pop),
                   LiteClientHost::kCallTimeout, lifetime_.Guard(on_reply));
}

void LiteConsumers::OnPopped(Client& client, MonoTime requested_at, const Result<proto::Command>& reply) {
  if (!reply.ok() || reply->code != proto::ResponseCode::kSuccess) {
    Trace(client, StrCat("pop: ", (reply.ok() ? proto::StatusFromResponse(*reply) : reply.status()).text()));
    const bool empty = reply.ok() && reply->code == proto::ResponseCode::kPollingTimeout;
    return After(Millis(empty ? 50 : 400), [this, &client] { Pop(client); });
  }
  auto batches = Decode(*reply, {.client = client.id,
                                 .attempt = client.pop.attempt_id,
                                 .requested_at = requested_at,
                                 .invisible = Millis(client.pop.invisible_time)});
  for (const auto& [name, batch] : batches) {
    std::string text = StrCat(batch.attempt, " at ", batch.pop_ms, "+", batch.invisible.count(), " from ",
                              client.broker->name(), " got ", name);
    for (const LiteBatch::Item& item : batch.items) StrAppend(text, " ", item.number, "@", item.lite_offset);
    Trace(client, text);
    host_.counts["delivered"] += std::ssize(batch.items);
    checker_.OnDelivered(batch);
  }
  CheckRepeatedAttempt(client, batches);
  if (random().Chance(1, 10)) {
    ++host_.counts["discarded"];
    client.discarded = std::move(batches);
    return After(Millis(10), [this, &client] { Pop(client); });
  }
  for (const auto& entry : batches) {
    const Duration work = cluster_.time().Between(2, random().Chance(1, 12) ? 1500 : 60);
    After(work, [this, &client, batch = entry.second] { Consume(client, batch, 0); });
  }
  BeginAttempt(client);
}

std::map<std::string, LiteBatch> LiteConsumers::Decode(const proto::Command& reply, LiteBatch common) {
  common.pop_ms = proto::DecodeHeader<proto::PopMessageResponseHeader>(reply).value().pop_time;
  std::map<std::string, LiteBatch> batches;
  const Bytes body = reply.JoinedBody();
  for (std::string_view rest = body.view(); !rest.empty();) {
    const auto record = DecodeMessage(rest, BodyCheck::kVerifyCrc);
    const auto number = record.ok() ? ReadBody(cluster_.world().history.seed, record->body) : std::nullopt;
    const auto position = number ? proto::LitePositionOf(*record) : std::nullopt;
    const auto sent = position ? messages_.find(std::string(position->lite_topic)) : messages_.end();
    if (!number || !position || sent == messages_.end() || !sent->second.contains(*number)) {
      checker_.Report("lite-content", common.client, "received a message that was never sent");
      break;
    }
    common.name = sent->first;
    LiteMessage& message = sent->second.at(*number);
    if (message.lite_offset >= 0 && message.lite_offset != position->offset)
      checker_.Report("lite-content", common.name, StrCat("has moved message ", *number));
    message.lite_offset = position->offset;
    message.parent_offset = record->queue_offset.value;
    message.stored_at = std::min(message.stored_at, cluster_.now());
    LiteBatch& batch = batches.try_emplace(common.name, common).first->second;
    batch.items.push_back({*number, position->offset, record->log_offset.value});
    rest.remove_prefix(static_cast<size_t>(record->total_bytes));
  }
  return batches;
}

void LiteConsumers::CheckRepeatedAttempt(const Client& client,
                                         const std::map<std::string, LiteBatch>& batches) {
  for (const auto& [name, first] : client.discarded) {
    if (std::max(host_.healthy_since, checker_.SubscribedSince(name, client.id)) > first.requested_at)
      continue;
    const auto again = batches.find(name);
    if (again == batches.end() || again->second.pop_ms >= first.pop_ms + first.invisible.count() ||
        again->second.items.front().number != first.items.front().number)
      checker_.Report("lite-attempt", name, StrCat("did not return to the repeated ", first.attempt));
  }
}

void LiteConsumers::Consume(Client& client, const LiteBatch& batch, size_t index) {
  if (index == batch.items.size()) return;
  if (batch.name == kBlockedLiteTopic) return Suspend(client, batch, index, std::chrono::minutes(30));
  const LiteBatch::Item item = batch.items[index];
  const bool always_fails = StableDraw(cluster_.world().history.seed, item.number, group_) % 50 == 0;
  const uint64_t draw = random().Below(24);
  if (always_fails || draw == 0) return;
  if (draw == 1)
    return Suspend(client, batch, index, Millis(random().Between(10, kInvisibleTimeMax.count())));
  if (draw > 2) return Ack(client, batch, index);
  const proto::ConsumerSendMsgBackRequestHeader header{item.log_offset, group_, -1, {}, kLiteParent};
  Call(client, proto::MakeRequest(proto::RequestCode::kConsumerSendMsgBack, header),
       [=, this, &client](bool ok) {
         if (!ok) return;
         if (!messages_.at(batch.name).at(item.number).removable) checker_.OnSentBack(item.number);
         Ack(client, batch, index);
       });
}

template <class Header>
Header LiteConsumers::ReceiptOf(const LiteBatch& batch, size_t index) const {
  const int64_t offset = batch.items[index].lite_offset;
  return {.consumer_group = group_,
          .topic = kLiteParent,
          .extra_info = proto::EncodePopHandle({.start_offset = offset,
                                                .pop_time_ms = batch.pop_ms,
                                                .invisible_ms = batch.invisible.count(),
                                                .revive_queue = proto::kOrderedReviveQueue,
                                                .broker_name = replicas_.name,
                                                .offset = offset}),
          .offset = offset,
          .lite_topic = batch.name};
}

void LiteConsumers::Ack(Client& client, const LiteBatch& batch, size_t index) {
  const uint32_t number = batch.items[index].number;
  Trace(client, StrCat("acknowledges ", batch.name, " ", number, " of ", batch.attempt));
  checker_.OnAckSent(batch, number);
  const auto header = ReceiptOf<proto::AckMessageRequestHeader>(batch, index);
  Call(client, proto::MakeRequest(proto::RequestCode::kAckMessage, header), [=, this, &client](bool ok) {
    if (!ok) return;
    checker_.OnAcked(batch, number, host_.env.clock().WallMillis());
    Consume(client, batch, index + 1);
  });
}

void LiteConsumers::Suspend(Client& client, const LiteBatch& batch, size_t index, Millis time) {
  auto header = ReceiptOf<proto::ChangeInvisibleTimeRequestHeader>(batch, index);
  header.invisible_time = time.count();
  header.suspend = true;
  const int64_t until_ms = host_.env.clock().WallMillis() + time.count();
  Trace(client, StrCat("suspends ", batch.name, " of ", batch.attempt, " until ", until_ms));
  checker_.OnSuspendSent(batch, until_ms);
  Call(client, proto::MakeRequest(proto::RequestCode::kChangeMessageInvisibletime, header),
       [=, this](bool ok) {
         host_.counts["suspended"] += ok;
         checker_.OnSuspendEnded(batch, time, ok ? std::optional(until_ms) : std::nullopt);
       });
}

void LiteConsumers::ReadDeadLetters() {
  const auto expected = checker_.TakeExpectedDeadLetters();
  cluster_.RunFor(Millis(expected.empty() ? 0 : 200));  // Until the newest one is readable.
  for (const auto& [offset, number] :
       cluster_.ReadNumbers(replicas_, {DlqTopic(group_), 0}, dead_letter_offset_)) {
    ++host_.counts["dead"];
    checker_.OnDeadLetter(number);
  }
  checker_.CheckNothingSkipped(expected);
}

void LiteConsumers::Call(Client& client, proto::Command request, std::function<void(bool)> then) {
  auto on_reply = [this, &client, code = request.code, then = std::move(then)](const Result<Done>& reply) {
    Trace(client, StrCat("request ", code, ": ", reply.status().ToString()));
    then(reply.ok());
  };
  client.rpc->Call(replicas_.master->address(), std::move(request), LiteClientHost::kCallTimeout,
                   net::ExpectSuccess(lifetime_.Guard(std::move(on_reply))));
}

void LiteConsumers::After(Duration time, std::function<void()> action) {
  cluster_.time().After(time, lifetime_.Guard(std::move(action)));
}

void LiteConsumers::Trace(const Client& client, std::string_view text) {
  cluster_.world().log.Add(
      StrCat(host_.env.clock().WallMillis(), " ", group_, "@", replicas_.name, " ", client.id, " ", text));
}

}  // namespace orbitmq::sim
