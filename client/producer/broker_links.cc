// SPDX-License-Identifier: Apache-2.0
#include "client/producer/broker_links.h"

#include <algorithm>
#include <utility>

#include "client/producer/send_errors.h"
#include "client/runtime/pending_dns.h"
#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

// A broker is not avoided after an attempt that fails faster than this (connection refused or closed),
// because such an attempt does not delay the next send.
constexpr Duration kSlowFailureMin = std::chrono::milliseconds(100);
// All topics together poll quickly at most once in this time, after a first burst.
constexpr Duration kQuickPollSpacing = std::chrono::milliseconds(10);
constexpr int kQuickPollBurst = 10;

bool NeedsMixedBatch(const SendRecord& send) { return send.sharing == Sharing::kMixedBatches; }

// Apache's proxy takes a message with a sharding key for a FIFO message, which other topics do not accept. It
// does not look into batches. Its code is that of any invalid message.
bool IsRejectedForItsType(const Status& error) {
  return error.wire_code() >= 0 &&
         error.text().find("TopicMessageType validate failed") != std::string_view::npos;
}

}  // namespace

BrokerLinks::BrokerLinks(ClientInstance& instance, const SendContext& context,
                         std::function<void()> on_recovery)
    : instance_(instance),
      context_(context),
      on_recovery_(std::move(on_recovery)),
      random_(instance.env().NewRandom("queue rotation")),
      addresses_(instance.routes().brokers()) {}

void BrokerLinks::AddTopic(const std::string& topic) {
  if (topics_.size() < limits::kTopicsMax) topics_.insert(topic);
}

// A topic that has existed before must not be auto-created on another broker, because its original broker
// will return with its messages.
RouteLookup BrokerLinks::LookupOf(const std::string& topic, bool stale) const {
  const RoutePtr cached = routes().Find(topic);
  const bool may_auto_create = !cached || cached->source == RouteSource::kTemplate;
  return {topic, may_auto_create ? context_.options.default_topic_queue_count : 0, stale};
}

void BrokerLinks::LookUp(const std::string& topic, bool stale, Completion<RoutePtr> done) {
  instance_.RefreshRoute(LookupOf(topic, stale), std::move(done));
}

bool BrokerLinks::AllowsQuickPoll(MonoTime now) {
  if (quick_polls_until_ >= now + kQuickPollBurst * kQuickPollSpacing) return false;
  quick_polls_until_ = std::max(quick_polls_until_, now) + kQuickPollSpacing;
  return true;
}

Status BrokerLinks::LookupTimeoutError() const {
  return {StatusCode::kTimeout, "timed out waiting for a NameServer" + PendingDns(instance_)};
}

bool BrokerLinks::OnRouteChanged() {
  if (addresses_ == routes().brokers()) return false;
  for (const auto& [broker, replicas] : std::exchange(addresses_, routes().brokers())) {
    const auto master = replicas.find(kMasterId);
    if (master == replicas.end() || routes().Master(broker) != master->second) health_.EndOutage(broker);
  }
  return true;
}

bool BrokerLinks::TakesMixedBatches(const std::string& broker) const {
  const auto found = connections_.find(routes().Master(broker).value_or(Endpoint()));
  return found != connections_.end() && found->second.mixed_batches_at == instance_.closed_connection_count();
}

void BrokerLinks::Send(const std::shared_ptr<SendBatch>& batch, Completion<net::SendReply> done) {
  const std::string& broker = batch->queue.broker_name;
  batch->master = *routes().Master(broker);
  batch->history.last_broker = broker;
  batch->history.brokers.insert(broker);
  ++batch->history.attempts;
  if (batch->oneway()) return Write(batch, std::move(done));
  health_.BeginRequest(broker, batch->began);
  const bool with_key = batch->first().key_hash && !OmitsKey(*batch);
  auto on_reply = lifetime_.Guard([this, batch, with_key,
                                   done = std::move(done)](Result<net::SendReply> reply) mutable {
    if (!reply.ok()) reply = ClassifySendError(reply.status());
    if (with_key && IsRejectedForItsType(reply.status())) {
      keyless_topics_.insert(batch->queue.topic);
      reply =
          Status(StatusCode::kBusy, reply.status().text()).WithRetriable(true).WithPersisted(Persisted::kNo);
    }
    OnOutcome(*batch, reply.status());
    if (reply.ok() && reply->header.orbitmq_mixed.value_or(false))
      connections_[batch->master].mixed_batches_at = instance_.closed_connection_count();
    done(std::move(reply));
  });
  const SendDetails* const details = batch->first().details.get();
  if (details == nullptr || !details->message.awaits_reply) return Write(batch, std::move(on_reply));
  Register(*batch,
           lifetime_.Guard([this, batch, then = std::move(on_reply)](Result<Done> registered) mutable {
             if (batch->records.empty()) return then(SendCancelledError());
             const Status& error = registered.status();
             if (error.ok()) return Write(batch, std::move(then));
             // Whatever happened to the heartbeat, the request itself was not sent.
             then((error.code() == StatusCode::kUnknown ? Status(StatusCode::kTimeout, error.text()) : error)
                      .Annotate("heartbeat before the request failed")
                      .WithPersisted(Persisted::kNo));
           }));
}

bool BrokerLinks::OmitsKey(const SendBatch& batch) const {
  if (!batch.first().key_hash) return false;
  if (keyless_topics_.contains(batch.queue.topic)) return true;
  // A one-way send would be rejected unnoticed. Only a proxy is both a NameServer and a broker.
  return batch.oneway() &&
         std::ranges::count(Split(instance_.namesrv_addr(), ';'), batch.master.ToString()) > 0;
}

void BrokerLinks::Register(const SendBatch& batch, Completion<Done> done) {
  has_sent_requests_ = true;
  Connection& connection = connections_[batch.master];
  if (connection.heartbeat_at == instance_.closed_connection_count()) return done(Done{});
  connection.awaiting_heartbeat.push_back(std::move(done));
  if (connection.awaiting_heartbeat.size() > 1) return;
  // Apache's clients may send the reply to any broker of the cluster. Adding the route of the reply topic
  // makes the instance send heartbeats to all of them.
  for (const std::string& cluster : batch.route->clusters) {
    if (topics_.insert(ReplyTopic(cluster)).second) instance_.RefreshRoute({ReplyTopic(cluster)});
  }
  auto on_response = lifetime_.Guard([this, &connection](const Result<Done>& response) {
    if (response.ok()) connection.heartbeat_at = instance_.closed_connection_count();
    for (auto& waiter : std::exchange(connection.awaiting_heartbeat, {})) waiter(response);
  });
  instance_.broker().Heartbeat(
      batch.master, instance_.HeartbeatBody({MemberKind::kProducer, context_.options.group}),
      std::min<Duration>(batch.AttemptTimeout(context_), instance_.options().request_timeout),
      [tracked = instance_.master_watch().TrackSend(batch.master, batch.queue),
       then = std::move(on_response)](Result<Done> response) mutable {
        tracked.End(response.status());
        then(response);
      });
}

void BrokerLinks::Write(const std::shared_ptr<SendBatch>& batch, Completion<net::SendReply> done) {
  const ProducerOptions& options = context_.options;
  const SendRecord& first = batch->first();
  proto::SendMessageRequestHeaderView header;
  header.producer_group = options.group;
  header.topic = batch->queue.topic;
  header.default_topic = names::kAutoCreateTopic;
  header.default_topic_queue_nums = options.default_topic_queue_count;
  header.queue_id = batch->queue.queue_id;
  header.born_timestamp = instance_.env().clock().WallMillis();
  header.reconsume_times = 0;
  header.unit_mode = false;
  header.rpc.bname = batch->queue.broker_name;
  net::SendKind kind = net::SendKind::kBatch;
  std::string properties;
  BytesChain body;
  if (batch->records.size() == 1) {
    const BatchEntry parts = first.Parts();
    header.flag = parts.flag;
    header.sys_flag = parts.sys_flag;
    properties = parts.properties;
    if (OmitsKey(*batch)) RemoveProperty(properties, property::kShardingKey);
    kind = first.details ? first.details->message.kind : net::SendKind::kSingle;
    const bool separate = first.details && !first.details->message.body.empty();
    body.push_back(separate ? first.details->message.body : Bytes(batch, parts.body));
    if (first.details) {
      header.reconsume_times = first.details->message.reconsume_times;
      header.max_reconsume_times = first.details->message.max_reconsume_times;
    }
    // The response then tells whether the broker takes mixed batches.
    const bool wants_mixed = NeedsMixedBatch(first) || first.sharing == Sharing::kOurBrokers;
    if (wants_mixed && !TakesMixedBatches(batch->queue.broker_name)) header.orbitmq_as_singles = true;
  } else {
    body = BatchBodyOf(batch);
    const bool mixed = std::ranges::any_of(batch->records, NeedsMixedBatch);
    if (mixed) header.orbitmq_mixed = true;
    if (mixed || first.blocking || options.batch_linger == Millis(0)) {
      header.orbitmq_as_singles = true;
    } else {
      AppendProperty(properties, property::kUniqueKey, context_.runtime->ids().Next());
    }
    AppendProperty(properties, property::kWaitStoreMsgOk, WaitValueOf(first.wait_store_ok));
  }
  // A BatchCQ topic would deduplicate a batch with an id as a whole, but its messages may be resent singly.
  if (kind == net::SendKind::kBatch && batch->deduplicated())
    RemoveProperty(properties, property::kUniqueKey);
  if (!batch->deduplicated() && std::ranges::any_of(batch->records, &SendRecord::has_idempotency_key)) {
    context_.log->Warn("idempotency keys do not prevent duplicates, because the topic has no dedup.window",
                       {{"topic", batch->queue.topic}, {"broker", batch->queue.broker_name}});
  }
  header.properties = properties;
  header.batch = kind == net::SendKind::kBatch;
  if (batch->oneway()) {
    auto on_sent = lifetime_.Guard([done = std::move(done)](const Result<Done>& sent) mutable {
      done(sent.ok() ? Result<net::SendReply>(net::SendReply{}) : sent.status());
    });
    return instance_.broker().SendOneway(batch->master, header, kind, std::move(body), std::move(on_sent));
  }
  instance_.broker().SendFast(batch->master, header, kind, std::move(body), batch->AttemptTimeout(context_),
                              [tracked = instance_.master_watch().TrackSend(batch->master, batch->queue),
                               done = std::move(done)](Result<net::SendReply> reply) mutable {
                                tracked.End(reply.status());
                                done(std::move(reply));
                              });
}

void BrokerLinks::OnOutcome(const SendBatch& batch, const Status& outcome) {
  const MonoTime now = context_.Now();
  const std::string& broker = batch.queue.broker_name;
  health_.EndRequest(broker, now);
  const Duration took = now - batch.began;
  const bool no_response =
      outcome.wire_code() < 0 || outcome.wire_code() == proto::ResponseCode::kSystemError;
  const bool unresponsive = !outcome.ok() && no_response && took >= kSlowFailureMin;
  if (!IsThrottled(outcome) && (context_.options.latency_fault_avoidance || unresponsive))
    health_.Record(broker, outcome.ok() ? took : kFailedSendLatency, now);
  if (IsOutage(outcome)) {
    if (routes().Master(broker) == batch.master) health_.BeginOutage(broker, outcome, now);
  } else if ((outcome.ok() || outcome.wire_code() >= 0) && health_.EndOutage(broker)) {
    on_recovery_();
  }
  if (outcome.ok()) return;
  // A former master forwards all sends but mixed batches.
  const bool demoted =
      IsRejectedBySlave(outcome) && std::exchange(connections_[batch.master].mixed_batches_at, std::nullopt);
  if (!demoted && !SuggestsStaleRoute(outcome) && !IsUnknownQueue(outcome)) return;
  RouteLookup lookup = LookupOf(batch.queue.topic, /*stale=*/true);
  if (SuggestsStaleRoute(outcome)) lookup.failed_broker = batch.master;
  instance_.RefreshRoute(lookup);
}

}  // namespace orbitmq::client
