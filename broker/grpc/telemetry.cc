// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/telemetry.h"

#include <algorithm>
#include <chrono>
#include <string_view>

#include "broker/grpc/client_session.h"
#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "broker/grpc/lite_calls.h"
#include "broker/grpc/message_conversion.h"
#include "broker/grpc/producer_calls.h"
#include "broker/metadata/retry_limit.h"
#include "remoting/grpc/protobuf.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/protocol/headers/message.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker::grpc {
namespace {

using proto::RequestCode;

// A new master can check a client's transactions after this long at most.
constexpr Duration kRegistrationInterval = std::chrono::seconds(10);
constexpr Duration kQueryTimeout = std::chrono::seconds(10);  // By then the broker has reported a timeout.
constexpr int kRegistrationsPerTickMax = 4;                   // Further changes wait for the next tick.
constexpr Duration kRateInterval = std::chrono::seconds(10);
constexpr size_t kQueriesMax = 64;
// A client opens one stream per endpoint in its routes, and several of them may lead here.
constexpr size_t kTelemetryStreamsMax = 4;

// The retry delays of a group without a policy of its own, as in Apache.
constexpr int64_t kDefaultRetrySeconds[] = {1,   5,   10,  30,  60,  120,  180,  240,  300,
                                            360, 420, 480, 540, 600, 1200, 1800, 3600, 7200};

TopicMaster ThisBroker() { return {.local = true}; }

pb::RetryPolicy RetryPolicyOf(const proto::SubscriptionGroupConfig& group) {
  pb::RetryPolicy policy{.max_attempts = std::min(RetryLimit(group), INT32_MAX - 1) + 1};
  const proto::GroupRetryPolicy& declared = group.group_retry_policy;
  if (declared.type == proto::GroupRetryPolicyType::kExponential) {
    const auto backoff = declared.exponential_retry_policy.value_or(proto::ExponentialRetryPolicy());
    policy.exponential_backoff = {pb::DurationOf(backoff.initial), pb::DurationOf(backoff.max),
                                  static_cast<float>(backoff.multiplier)};
    return policy;
  }
  std::vector<pb::ProtoDuration>& delays = policy.customized_backoff.emplace().next;
  if (declared.customized_retry_policy) {
    for (const int64_t ms : declared.customized_retry_policy->next) delays.push_back(pb::DurationOf(ms));
  }
  if (!delays.empty()) return policy;
  for (const int64_t seconds : kDefaultRetrySeconds) delays.push_back({.seconds = seconds});
  return policy;
}

// The remoting version number of "5.2.0". Other schemes, such as the Node.js client's 1.0.8, have none.
int32_t VersionNumberOf(std::string_view version) {
  constexpr int32_t kVersion500 = 413;
  const std::vector<std::string_view> parts = Split(version, '.');
  if (parts.size() < 3 || parts[0] != "5") return kVersion500;
  const auto digit = [](std::string_view text) {
    return std::min<int32_t>(ParseInt<uint8_t>(text).value_or(0), 9);
  };
  return kVersion500 + 20 * digit(parts[1]) + 2 * digit(parts[2]);
}

proto::Language LanguageOfClient(std::string_view name) {
  const proto::Language language = proto::LanguageFromName(name);
  if (language == proto::Language::kHttp) return proto::Language::kNodeJs;  // The Node.js client says HTTP.
  return language == proto::Language::kUnknown ? proto::Language::kOther : language;
}

proto::Command ErrorCommand(int32_t code, std::string remark) {
  proto::Command response = net::BareRequest(code);
  response.remark = std::move(remark);
  return response;
}

template <class Body>
proto::Command SuccessCommand(const Body& body) {
  return net::BareRequest(proto::ResponseCode::kSuccess, proto::EncodeBody(body));
}

// The result points into `record`.
Result<pb::Message> ClientMessageIn(const Bytes& record) {
  const Result<MessageView> view = DecodeMessage(record.view(), BodyCheck::kTrust);
  if (!view.ok()) return view.status();
  return ToClientMessage(*view);
}

Status TooManyTopics() {
  return GrpcError(pb::Code::kBadRequest, "a client can use at most ", limits::kGrpcTopicsPerClientMax,
                   " topics; distribute them over several clients");
}

bool IsLiteConsumer(const pb::Settings& settings) {
  return settings.client_type == pb::ClientType::kLitePushConsumer ||
         settings.client_type == pb::ClientType::kLiteSimpleConsumer;
}

// A response has one message of each lite topic, which `fifo` would make the client process serially. Without
// it, however, the Go client acknowledges a message that its listener has suspended.
bool MayProcessLiteTopicsInParallel(const ClientDescription& client) {
  const auto language = proto::LanguageFromName(client.language);
  return language == proto::Language::kJava || language == proto::Language::kPython;
}

// Fails unless the consumer and its group are both lite or both ordinary.
Status CompleteLiteSettings(pb::Settings& settings, const proto::SubscriptionGroupConfig& group) {
  pb::Subscription& subscription = *settings.subscription;
  const auto lite = proto::LiteSettingsOf(group);
  if (!IsLiteConsumer(settings)) {
    if (!lite) return {};
    return GrpcError(pb::Code::kIllegalConsumerGroup, "group ", subscription.group.name,
                     " is a lite group; use a lite consumer or another group");
  }
  if (subscription.subscriptions.size() != 1)
    return GrpcError(pb::Code::kIllegalTopic, "a lite consumer must be bound to exactly one topic");
  if (Status bound =
          CheckLiteBinding(subscription.group.name, group, subscription.subscriptions.front().topic.name);
      !bound.ok())
    return bound;
  subscription.lite_subscription_quota = lite->client_quota;
  subscription.max_lite_topic_size = static_cast<int32_t>(kLiteTopicBytesMax);
  return {};
}

}  // namespace

Result<SubscriptionData> SubscriptionOf(const std::string& topic, const pb::FilterExpression& filter) {
  auto subscription =
      BuildSubscription(topic, filter.expression,
                        filter.type == pb::FilterType::kSql ? kExpressionTypeSql92 : kExpressionTypeTag);
  if (subscription.ok()) return subscription;
  return GrpcError(pb::Code::kIllegalFilterExpression, subscription.status().text());
}

Telemetry::Telemetry(ClientSession& session, ClientDescription client)
    : session_(session), client_(std::move(client)), rates_updated_at_(session.now()) {}

Async<Done> Telemetry::OnCommand(std::shared_ptr<net::GrpcCall> stream, pb::TelemetryCommand command) {
  std::erase_if(streams_, [&stream](const auto& known) { return known == stream || known->closed(); });
  if (streams_.size() == kTelemetryStreamsMax) streams_.erase(streams_.begin());
  streams_.push_back(stream);
  has_had_stream_ = true;
  if (!std::exchange(suspended_topics_, {}).empty()) Register();
  if (!command.settings) {
    OnAnswer(command);
    co_return Done{};
  }
  pb::Settings& settings = *command.settings;
  if (!settings.publishing && !settings.subscription)
    co_return GrpcError(pb::Code::kUnrecognizedClientType,
                        "the settings are neither a producer's nor a consumer's");
  // A client repeats its settings regularly. A producer's can be tiny although it has many topics.
  const size_t topics_before = producer_topics_.size();
  const bool repeatable = settings.publishing && !consumer_;
  auto apply = settings.publishing ? ApplyProducerSettings(settings) : ApplyConsumerSettings(settings);
  Result<pb::Settings> completed = co_await apply;
  if (!completed.ok()) co_return completed.status();
  if (!repeatable || producer_topics_.size() != topics_before) {
    auto heartbeat = SendHeartbeat(ThisBroker());
    if (const Result<Done> accepted = co_await heartbeat; !accepted.ok()) {
      consumer_.reset();
      producer_topics_.clear();
      co_return accepted.status();
    }
    Register();
  }
  completed->metric.on = false;
  stream->Write(
      pb::Encode(pb::TelemetryCommand{.status = ToClientStatus({}), .settings = *std::move(completed)}));
  co_return Done{};
}

Async<pb::Settings> Telemetry::ApplyProducerSettings(pb::Settings settings) {
  pb::Publishing& publishing = *settings.publishing;
  std::set<std::string> topics;
  for (const pb::Resource& topic : publishing.topics) {
    const Status allowed = session_.Check({RequestCode::kHeartBeat, net::Action::kPub, &topic});
    if (!allowed.ok()) co_return allowed;
    if (!producer_topics_.contains(topic.name)) topics.insert(topic.name);
    if (producer_topics_.size() + topics.size() > limits::kGrpcTopicsPerClientMax) co_return TooManyTopics();
  }
  new_topics_.insert(topics.begin(), topics.end());
  producer_topics_.merge(topics);
  consumer_.reset();
  publishing.max_body_size = session_.context().options.Get()->max_message_size;
  // The endpoint checks the type. A route cannot list every type that a topic accepts, because older clients
  // throw an exception for PRIORITY.
  publishing.validate_message_type = false;
  // The values of Apache's proxy. Java clients reject any other strategy.
  settings.backoff_policy = {.max_attempts = 3,
                             .exponential_backoff = {{pb::DurationOf(10), pb::DurationOf(1000), 2}}};
  settings.subscription.reset();
  co_return settings;
}

Async<pb::Settings> Telemetry::ApplyConsumerSettings(pb::Settings settings) {
  pb::Subscription& subscription = *settings.subscription;
  if (subscription.subscriptions.size() > limits::kGrpcTopicsPerClientMax) co_return TooManyTopics();
  if (Status allowed = session_.Check({.code = RequestCode::kHeartBeat, .group = &subscription.group});
      !allowed.ok())
    co_return allowed;
  proto::ConsumerData consumer{.consume_type = proto::ConsumeType::kConsumePop,
                               .group_name = subscription.group.name};
  size_t filter_bytes = 0;
  for (const pb::SubscriptionEntry& entry : subscription.subscriptions) {
    if (filter_bytes += entry.expression.expression.size();
        filter_bytes > limits::kGrpcFilterBytesPerClientMax) {
      co_return GrpcError(pb::Code::kIllegalFilterExpression, "the filters of one consumer exceed ",
                          limits::kGrpcFilterBytesPerClientMax, " bytes");
    }
    if (Status allowed = session_.Check({.code = RequestCode::kHeartBeat, .topic = &entry.topic});
        !allowed.ok())
      co_return allowed;
    Result<SubscriptionData> data = SubscriptionOf(entry.topic.name, entry.expression);
    if (!data.ok()) co_return data.status();
    data->sub_version = session_.context().env.clock().WallMillis();
    consumer.subscription_data_set.push_back(*std::move(data));
  }
  // The group's settings are those on a broker that has one of its topics, preferably this one.
  std::set<std::string> first_topic;
  if (!subscription.subscriptions.empty()) first_topic.insert(subscription.subscriptions.front().topic.name);
  auto find_masters = session_.cluster().MastersOf(first_topic);
  Result<std::vector<TopicMaster>> masters = co_await find_masters;
  if (masters->empty()) masters->push_back(ThisBroker());
  Result<GroupRef> group = Status(StatusCode::kUnavailable, "no broker has reported the group's settings");
  for (const TopicMaster& master : *masters) {
    auto find_group = session_.cluster().FindConsumerGroup(first_topic.empty() ? "" : *first_topic.begin(),
                                                           master, subscription.group.name);
    if (group = co_await find_group; group.ok()) break;
  }
  if (!group.ok()) co_return group.status();
  if (Status matches = CompleteLiteSettings(settings, **group); !matches.ok()) co_return matches;
  consumer_ = std::move(consumer);
  infers_subscriptions_ = false;
  producer_topics_.clear();
  new_topics_ = Topics();
  push_consumer_ = settings.client_type == pb::ClientType::kPushConsumer ||
                   settings.client_type == pb::ClientType::kLitePushConsumer;
  lite_consumer_ = IsLiteConsumer(settings);
  std::erase_if(receives_, [this](const auto& entry) { return !IsSubscribedTo(entry.first.topic); });
  std::erase_if(outcomes_, [this](const auto& entry) { return !IsSubscribedTo(entry.first); });
  fifo_ = lite_consumer_ || (*group)->consume_message_orderly;
  subscription.fifo = fifo_ && !(lite_consumer_ && push_consumer_ && MayProcessLiteTopicsInParallel(client_));
  subscription.receive_batch_size = proto::kPopMessagesMax;
  subscription.long_polling_timeout = pb::DurationOf(limits::kGrpcLongPollMsMax);
  settings.backoff_policy = RetryPolicyOf(**group);
  co_return settings;
}

std::set<std::string> Telemetry::Topics() const {
  std::set<std::string> topics = producer_topics_;
  if (!consumer_) return topics;
  for (const SubscriptionData& subscription : consumer_->subscription_data_set)
    topics.insert(subscription.topic);
  return topics;
}

Async<Done> Telemetry::SendHeartbeat(TopicMaster to) {
  proto::HeartbeatData heartbeat{.client_id = client_.id};
  if (consumer_) heartbeat.consumer_data_set.push_back(*consumer_);
  for (const std::string& topic : producer_topics_) {
    if (!suspended_topics_.contains(topic)) heartbeat.producer_data_set.push_back({ProducerGroupOf(topic)});
  }
  proto::Command request = net::BareRequest(RequestCode::kHeartBeat, proto::EncodeBody(heartbeat));
  request.language = LanguageOfClient(client_.language);
  request.version = VersionNumberOf(client_.version);
  request.ext.Set(proto::kHasTelemetryKey, StrCat(HasStream()));
  request.ext.Set(proto::kUsesTransactionsKey, StrCat(uses_transactions_ && !session_.silent()));
  return session_.Tell(std::move(to), std::move(request));
}

bool Telemetry::HasStream() const { return !std::ranges::all_of(streams_, &net::GrpcCall::closed); }

// A topic that did not exist is looked up again when the client queries its route, so an idle client with
// many such topics causes no lookups.
std::set<std::string> Telemetry::TopicsToRegister() {
  std::set<std::string> topics = Topics();
  std::erase_if(topics, [this](const std::string& topic) {
    return !new_topics_.contains(topic) && !session_.cluster().IsKnown(topic);
  });
  new_topics_.clear();
  return topics;
}

Async<Done> Telemetry::SendHeartbeats() {
  sending_heartbeats_ = true;
  registered_with_stream_ = HasStream();
  next_heartbeat_ = session_.now() + kRegistrationInterval;
  session_.Run(SendHeartbeat(ThisBroker()));
  auto lookup = session_.cluster().MastersOf(TopicsToRegister());
  const Result<std::vector<TopicMaster>> masters = co_await lookup;
  for (const TopicMaster& master : *masters) {
    if (!master.local) session_.Run(SendHeartbeat(master));
  }
  sending_heartbeats_ = false;
  co_return Done{};
}

void Telemetry::Register() {
  next_heartbeat_ = session_.now();
  if (!sending_heartbeats_ && ++registrations_since_tick_ <= kRegistrationsPerTickMax)
    session_.Run(SendHeartbeats());
}

// Producers need no such request: the session ends soon, and that closes their connections.
void Telemetry::Unregister() {
  if (consumer_)
    session_.Run(SendUnregistration({.consumer_group = consumer_->group_name}, TopicsToRegister()));
  infers_subscriptions_ = false;
  consumer_.reset();
  producer_topics_.clear();
}

Async<Done> Telemetry::SendUnregistration(proto::UnregisterClientRequestHeader header,
                                          std::set<std::string> topics) {
  auto lookup = session_.cluster().MastersOf(std::move(topics));
  Result<std::vector<TopicMaster>> masters = co_await lookup;
  if (masters->empty() || !masters->front().local) masters->push_back(ThisBroker());
  header.client_id = client_.id;
  for (const TopicMaster& master : *masters)
    session_.Run(session_.Tell(master, proto::MakeRequest(RequestCode::kUnregisterClient, header)));
  co_return Done{};
}

void Telemetry::Tick() {
  registrations_since_tick_ = 0;
  if (session_.now() - rates_updated_at_ >= kRateInterval) UpdateRates();
  if (session_.now() >= next_heartbeat_ || registered_with_stream_ != HasStream()) Register();
  std::erase_if(queries_,
                [this](const auto& entry) { return session_.now() - entry.second.asked_at > kQueryTimeout; });
}

void Telemetry::AddProducerTopic(const std::string& topic) {
  if (producer_topics_.size() == limits::kGrpcTopicsPerClientMax || !producer_topics_.insert(topic).second)
    return;
  new_topics_.insert(topic);
  Register();
}

void Telemetry::RecordTransaction(const std::string& topic) {
  const bool known = std::exchange(uses_transactions_, true);
  if (!known && producer_topics_.contains(topic)) Register();
  AddProducerTopic(topic);
}

void Telemetry::RecordRouteQuery(const std::string& topic) {
  if (producer_ && HasStream() && session_.MayPublishTo(topic)) AddProducerTopic(topic);
}

bool Telemetry::IsSubscribedTo(const std::string& topic) const {
  return consumer_ &&
         std::ranges::count(consumer_->subscription_data_set, topic, &SubscriptionData::topic) > 0;
}

// A load balancer may have sent the settings to another endpoint. And after a broker restart, the Python
// client keeps receiving but repeats its settings up to ten minutes later.
void Telemetry::InferSubscription(const std::string& group, const SubscriptionData& subscription) {
  if (!consumer_) consumer_ = {.consume_type = proto::ConsumeType::kConsumePop, .group_name = group};
  auto& subscriptions = consumer_->subscription_data_set;
  if (consumer_->group_name != group) return;
  const auto known = std::ranges::find(subscriptions, subscription.topic, &SubscriptionData::topic);
  if (known != subscriptions.end()) {
    if (known->sub_string == subscription.sub_string) return;
    subscriptions.erase(known);
  }
  size_t filter_bytes = subscription.sub_string.size();
  for (const SubscriptionData& other : subscriptions) filter_bytes += other.sub_string.size();
  if (subscriptions.size() == limits::kGrpcTopicsPerClientMax ||
      filter_bytes > limits::kGrpcFilterBytesPerClientMax) {
    return;
  }
  subscriptions.emplace_back(subscription).sub_version = session_.context().env.clock().WallMillis();
  Register();
}

void Telemetry::RecordReceive(const std::string& group, const SubscriptionData& subscription,
                              const std::string& broker_name, bool ordered) {
  if (infers_subscriptions_) fifo_ = ordered;
  // A client reports a changed filter only with its next settings, and the old one would hold its pops.
  if (infers_subscriptions_ || IsSubscribedTo(subscription.topic)) InferSubscription(group, subscription);
  if (!IsSubscribedTo(subscription.topic)) return;
  receives_[{subscription.topic, broker_name, proto::kPopAnyQueue}].last_pop_timestamp =
      session_.context().env.clock().WallMillis();
}

void Telemetry::RecordOutcome(const std::string& topic, bool succeeded) {
  if (IsSubscribedTo(topic)) ++(succeeded ? outcomes_[topic].succeeded : outcomes_[topic].failed);
}

void Telemetry::UpdateRates() {
  const MonoTime now = session_.now();
  const std::chrono::duration<double> elapsed = now - std::exchange(rates_updated_at_, now);
  for (auto& [topic, outcomes] : outcomes_) {
    outcomes = {.rates = {.consume_failed_tps = static_cast<double>(outcomes.failed) / elapsed.count(),
                          .consume_ok_tps = static_cast<double>(outcomes.succeeded) / elapsed.count()}};
  }
}

bool Telemetry::Send(const pb::TelemetryCommand& command) {
  std::erase_if(streams_, [](const auto& stream) { return stream->closed(); });
  if (!streams_.empty()) streams_.back()->Write(pb::Encode(command));
  return !streams_.empty();
}

void Telemetry::RequestReconnect() {
  (void)Send({.reconnect_endpoints_command = {{.nonce = StrCat(++last_nonce_)}}});
  // The Node.js client removes its error handler from the old stream, and crashes if that stream then fails.
  for (const auto& stream : std::exchange(streams_, {})) stream->Finish(net::GrpcStatus::kOk);
}

void Telemetry::OnBrokerRequest(const proto::Command& request, BrokerLinks::Respond respond) {
  if (request.code == RequestCode::kCheckTransactionState) return session_.Run(SendTransactionCheck(request));
  if (request.code == RequestCode::kNotifyUnsubscribeLite) {
    // A notice that finds no stream is repeated when the client next sends its whole set.
    if (const auto notice = proto::DecodeHeader<proto::NotifyUnsubscribeLiteRequestHeader>(request);
        notice.ok())
      (void)Send({.notify_unsubscribe_lite_command = {{notice->lite_topic}}});
  }
  if (!respond) return;
  if (request.code == RequestCode::kGetConsumerRunningInfo) {
    const auto header = proto::DecodeHeader<proto::GetConsumerRunningInfoRequestHeader>(request);
    if (!header.ok() || !header->jstack_enable.value_or(false)) return respond(SuccessCommand(RunningInfo()));
    return Ask({.print_thread_stack_trace_command = {{.nonce = StrCat(++last_nonce_)}}}, std::move(respond));
  }
  if (request.code != RequestCode::kConsumeMessageDirectly) {
    return respond(ErrorCommand(proto::ResponseCode::kRequestCodeNotSupported,
                                "gRPC clients do not support this request"));
  }
  const Bytes record = request.JoinedBody();
  Result<pb::Message> message = ClientMessageIn(record);
  if (!message.ok())
    return respond(ErrorCommand(proto::ResponseCode::kSystemError, message.status().ToString()));
  Ask({.verify_message_command = {{StrCat(++last_nonce_), *std::move(message)}}}, std::move(respond));
}

// Apache's broker counts each check, and finally discards the transaction. The Python client can be without a
// stream for ten minutes, so a producer that misses a check leaves its group until it has a stream again.
// So does a producer in another namespace than the topic's, whose checker would roll the transaction back.
Async<Done> Telemetry::SendTransactionCheck(proto::Command request) {
  const auto header = proto::DecodeHeader<proto::CheckTransactionStateRequestHeader>(request);
  const Bytes record = request.JoinedBody();
  Result<pb::Message> message = ClientMessageIn(record);
  if (!header.ok() || !message.ok()) co_return Done{};
  std::string id = EncodeTransactionId({.broker_name = header->rpc.bname,
                                        .queue_offset = header->tran_state_table_offset,
                                        .log_offset = header->commit_log_offset,
                                        .from_check = true});
  const std::string topic = message->topic.name;
  Result<Done> admitted = Done{};
  if (!session_.last_namespace().empty()) {
    auto lookup = session_.cluster().FindMaster(topic, header->rpc.bname);
    const Result<TopicMaster> master = co_await lookup;
    if (!master.ok()) co_return master.status();
    auto admit = AdmitNamespace(session_, {topic, session_.last_namespace(), *master});
    admitted = co_await admit;
    if (!admitted.ok() && ToClientStatus(admitted.status()).code != pb::Code::kForbidden) co_return admitted;
  }
  if (admitted.ok() && Send({.recover_orphaned_transaction_command = {{*std::move(message), std::move(id)}}}))
    co_return Done{};
  if (producer_topics_.contains(topic) && suspended_topics_.insert(topic).second)
    session_.Run(SendUnregistration({.producer_group = ProducerGroupOf(topic)}, {topic}));
  co_return Done{};
}

// `command` must have the latest nonce.
void Telemetry::Ask(pb::TelemetryCommand command, BrokerLinks::Respond respond) {
  if (queries_.size() == kQueriesMax || !Send(command))
    return respond(
        ErrorCommand(proto::ResponseCode::kSystemError, "the gRPC client is disconnected or busy"));
  queries_.emplace(StrCat(last_nonce_), Query{std::move(respond), session_.now()});
}

void Telemetry::OnAnswer(const pb::TelemetryCommand& answer) {
  if (!answer.thread_stack_trace && !answer.verify_message_result) return;
  auto query = queries_.extract(answer.thread_stack_trace ? answer.thread_stack_trace->nonce
                                                          : answer.verify_message_result->nonce);
  if (!query) return;
  if (answer.thread_stack_trace) {
    proto::ConsumerRunningInfo info = RunningInfo();
    info.jstack = answer.thread_stack_trace->thread_stack_trace;
    return query.mapped().respond(SuccessCommand(info));
  }
  const pb::Status status = answer.status.value_or(pb::Status());
  query.mapped().respond(SuccessCommand(proto::ConsumeMessageDirectlyResult{
      .consume_result =
          status.code == pb::Code::kOk ? proto::CMResult::kCrSuccess : proto::CMResult::kCrLater,
      .order = fifo_,
      .remark = status.message,
      .spent_time_mills =
          std::chrono::duration_cast<Millis>(session_.now() - query.mapped().asked_at).count()}));
}

proto::ConsumerRunningInfo Telemetry::RunningInfo() const {
  proto::ConsumerRunningInfo info{.mq_pop_table = receives_};
  for (const auto& [topic, outcomes] : outcomes_) info.status_table[topic] = outcomes.rates;
  if (consumer_) info.subscription_set = consumer_->subscription_data_set;
  info.properties = {{"PROP_CONSUME_TYPE", "CONSUME_POP"},
                     {"PROP_CONSUMEORDERLY", StrCat(fifo_)},
                     {"PROP_CLIENT_VERSION", client_.version},
                     {"protocol", "gRPC"},
                     {"clientType", StrCat(lite_consumer_ ? "LITE_" : "",
                                           push_consumer_ ? "PUSH_CONSUMER" : "SIMPLE_CONSUMER")}};
  return info;
}

}  // namespace orbitmq::broker::grpc
