// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/stubs/stub_call.h"
#include "test/broker/access/access_fixture.h"
#include "test/grpc/grpc_client.h"

namespace orbitmq::broker::grpc {

using pb::Code;
using test::GrpcClient;
using test::GrpcMetadata;

inline const Endpoint kEndpoint{kBrokerIp, kStandardGrpcPort};
inline const Endpoint kSecondEndpoint{kSlaveIp, kStandardGrpcPort};

inline pb::Resource Named(std::string name) { return {.name = std::move(name)}; }

inline pb::Message NewMessage(std::string body, pb::SystemProperties system = {}, std::string topic = "T") {
  if (system.message_id.empty())
    system.message_id = StrCat("01", std::string(30, 'A'), ToHex(body.substr(0, 8)));
  return {.topic = Named(std::move(topic)),
          .system_properties = std::move(system),
          .body = Bytes(std::move(body))};
}

inline pb::ReceiveMessageRequest ReceiveRequest(std::string broker = "b0") {
  return {.group = Named("G"),
          .message_queue = {.topic = Named("T"), .broker = {std::move(broker)}},
          .batch_size = 32,
          .invisible_duration = pb::DurationOf(10'000),
          .long_polling_timeout = pb::DurationOf(500)};
}

inline pb::ReceiveMessageRequest PushReceiveRequest(std::string broker = "b0") {
  pb::ReceiveMessageRequest request = ReceiveRequest(std::move(broker));
  request.auto_renew = true;
  return request;
}

inline pb::Settings ProducerSettings() { return {.publishing = {{.topics = {Named("T")}}}}; }
inline pb::Settings ConsumerSettings() {
  return {
      .client_type = pb::ClientType::kPushConsumer,
      .subscription = {{.group = Named("G"), .subscriptions = {{Named("T"), {pb::FilterType::kTag, "*"}}}}}};
}

struct Received {
  pb::Status status;
  std::vector<pb::Message> messages;
};

// A gRPC client on a host of its own. Its methods wait in virtual time.
class App final {
 public:
  using Pending = std::shared_ptr<std::optional<GrpcClient::Response>>;
  struct Stream {
    int32_t id = 0;
    Pending end = std::make_shared<std::optional<GrpcClient::Response>>();
    std::shared_ptr<std::vector<pb::TelemetryCommand>> commands =
        std::make_shared<std::vector<pb::TelemetryCommand>>();
  };

  App(sim::Scheduler& scheduler, sim::SimNetwork& network, sim::SimHost& host, sim::SimLog& log,
      GrpcClient::Options options)
      : scheduler_(scheduler),
        env_(scheduler, network, host, log),
        io_(env_.NewExecutor({"app", ExecutorKind::kIo})),
        options_(std::move(options)) {
    Reconnect();
  }
  ~App() { Disconnect(); }

  void Disconnect() {
    With([this](GrpcClient*) { client_.reset(); });
  }
  void Reconnect() {
    With([this](GrpcClient*) { client_ = std::make_unique<GrpcClient>(env_, *io_, options_); });
  }
  // Runs `step` on the client's executor.
  template <class Step>
  void With(Step step) {
    bool done = false;
    io_->Post([&] {
      step(client_.get());
      done = true;
    });
    scheduler_.RunUntil(scheduler_.now() + seconds(1), [&done] { return done; });
  }
  GrpcClient& client() { return *client_; }
  Env& env() { return env_; }
  Executor& io() { return *io_; }

  Stream Open(std::string method, Duration timeout = seconds(25)) {
    Stream stream;
    GrpcClient::Call call{.method = std::move(method), .timeout = timeout};
    call.on_end = [end = stream.end](GrpcClient::Response response) { *end = std::move(response); };
    if (call.method == "Telemetry") {
      call.on_message = [commands = stream.commands](const Bytes& command) {
        commands->push_back(pb::Decode<pb::TelemetryCommand>(command).value());
      };
    }
    With([&](GrpcClient* client) { stream.id = client->Start(std::move(call)); });
    return stream;
  }
  Stream Begin(std::string method, std::string_view request) {
    const Stream stream = Open(std::move(method));
    With([&](GrpcClient* client) {
      client->Send(stream.id, request);
      client->EndRequest(stream.id);
    });
    return stream;
  }
  GrpcClient::Response Finish(const Stream& stream) {
    scheduler_.RunUntil(scheduler_.now() + seconds(30), [&] { return stream.end->has_value(); });
    return stream.end->value_or(GrpcClient::Response());
  }
  template <class Response = pb::StatusResponse, class Request>
  Response Call(std::string method, const Request& request) {
    const GrpcClient::Response response = Finish(Begin(std::move(method), pb::Encode(request)));
    EXPECT_EQ(response.status, 0) << response.text;
    EXPECT_EQ(response.messages.size(), 1u);
    return response.messages.empty() ? Response() : pb::Decode<Response>(response.messages.front()).value();
  }
  void Tell(const Stream& telemetry, const pb::TelemetryCommand& command) {
    With([&](GrpcClient* client) { client->Send(telemetry.id, pb::Encode(command)); });
    scheduler_.RunUntil(scheduler_.now() + milliseconds(300));
  }
  Stream Announce(pb::Settings settings) {
    const Stream telemetry = Open("Telemetry", Duration::zero());
    Tell(telemetry, {.settings = std::move(settings)});
    return telemetry;
  }

  pb::QueryRouteResponse Route(std::string topic = "T", pb::Endpoints endpoints = {}) {
    return Call<pb::QueryRouteResponse>("QueryRoute",
                                        pb::QueryRouteRequest{Named(std::move(topic)), endpoints});
  }
  pb::SendMessageResponse SendAll(std::vector<pb::Message> messages) {
    return Call<pb::SendMessageResponse>("SendMessage", pb::SendMessageRequest{std::move(messages)});
  }
  Code Send(pb::Message message) { return SendAll({std::move(message)}).status.code; }
  Code End(const pb::SendResultEntry& half, pb::TransactionResolution resolution) {
    return Call("EndTransaction",
                pb::EndTransactionRequest{Named("T"), half.message_id, half.transaction_id, resolution})
        .status.code;
  }
  Received FinishReceive(const Stream& stream) {
    const GrpcClient::Response response = Finish(stream);
    EXPECT_EQ(response.status, 0) << response.text;
    Received received;
    bool has_timestamp = false;
    for (const Bytes& encoded : response.messages) {
      const auto part = pb::Decode<pb::ReceiveMessageResponse>(encoded).value();
      if (part.status) received.status = *part.status;
      if (part.message) received.messages.push_back(*part.message);
      has_timestamp = part.delivery_timestamp.has_value();
    }
    EXPECT_TRUE(has_timestamp);
    return received;
  }
  Received Receive(const pb::ReceiveMessageRequest& request = ReceiveRequest()) {
    return FinishReceive(Begin("ReceiveMessage", pb::Encode(request)));
  }
  Code AckHandle(const std::string& handle) {
    return Call("AckMessage", pb::AckMessageRequest{Named("G"), Named("T"), {{"id", handle}}}).status.code;
  }
  Code Ack(const pb::Message& message) { return AckHandle(*message.system_properties.receipt_handle); }
  pb::ChangeInvisibleDurationResponse Change(const pb::Message& message, int64_t ms) {
    return Call<pb::ChangeInvisibleDurationResponse>(
        "ChangeInvisibleDuration",
        pb::ChangeInvisibleDurationRequest{Named("G"), Named("T"), *message.system_properties.receipt_handle,
                                           pb::DurationOf(ms)});
  }
  // Sends heartbeats for this long.
  void Idle(Duration time, const pb::HeartbeatRequest& heartbeat = {Named("G")}) {
    for (const MonoTime end = scheduler_.now() + time; scheduler_.now() < end;) {
      Call("Heartbeat", heartbeat);
      scheduler_.RunUntil(std::min(end, scheduler_.now() + seconds(10)));
    }
  }

 private:
  sim::Scheduler& scheduler_;
  sim::SimEnv env_;
  std::unique_ptr<Executor> io_;
  const GrpcClient::Options options_;
  std::unique_ptr<GrpcClient> client_;
};

// A NameServer and up to two brokers with gRPC endpoints. The second one uses the slave's host.
class GrpcFixture : public access::AccessFixture {
 protected:
  static BrokerOptions WithGrpc(BrokerOptions options = Master()) {
    options.grpc_server_port = kStandardGrpcPort;
    options.server_selector_threads = 2;
    options.transaction_timeout = options.transaction_check_interval = seconds(40);
    return options;
  }
  // The master of another replica group.
  static BrokerOptions SecondBroker(BrokerOptions options = WithGrpc()) {
    options.broker_name = "b1";
    options.broker_ip1 = kSlaveIp;
    return options;
  }
  void StartWithTopic(BrokerOptions options = WithGrpc(), int32_t queues = 4,
                      const std::string& attributes = {}) {
    Start(std::move(options));
    ASSERT_EQ(CreateTopic("T", queues, 6, attributes).code, 0);
    Run(seconds(1));
  }
  void CreateTopicAtSecond(int32_t queues = 4, const std::string& attributes = {}) {
    proto::CreateTopicRequestHeader header{"T", "TBW102", queues, queues, 6};
    header.attributes = attributes;
    ASSERT_EQ(CallSlave(RequestCode::kUpdateAndCreateTopic, header).code, 0);
    Run(seconds(1));
  }
  void PutGroup(proto::SubscriptionGroupConfig group, const Endpoint& at = kMaster) {
    group.group_name = "G";
    proto::Command request;
    request.code = RequestCode::kUpdateAndCreateSubscriptiongroup;
    request.body.emplace_back(proto::EncodeBody(group));
    ASSERT_EQ(caller_->CallAt(at, std::move(request)).code, 0);
  }
  std::vector<proto::Connection> Members(const Endpoint& at = kMaster) {
    const proto::Command reply =
        caller_->CallAt(at, proto::MakeRequest(RequestCode::kGetConsumerConnectionList,
                                               proto::GetConsumerConnectionListRequestHeader{"G"}));
    if (reply.code != 0) return {};
    return BodyOf<proto::ConsumerConnection>(reply).connection_set;
  }
  std::unique_ptr<App> NewApp(GrpcClient::Options options = {}, std::string ip = {}) {
    if (options.server.host.empty()) options.server = kEndpoint;
    if (ip.empty()) ip = StrCat("10.0.7.", hosts_.size());
    hosts_.push_back(
        std::make_unique<sim::SimHost>(StrCat("app", hosts_.size()), ip, hosts_.size() + 2, Duration{}));
    return std::make_unique<App>(scheduler_, network_, *hosts_.back(), log_, std::move(options));
  }
  std::string RuntimeValue(const std::string& key) {
    return BodyOf<proto::KVTable>(
               caller_->CallAt(kMaster, net::BareRequest(RequestCode::kGetBrokerRuntimeInfo)))
        .table[key];
  }
  pb::Timestamp TimeIn(int64_t ms) { return pb::TimestampOf(broker_env_->clock().WallMillis() + ms); }
};

}  // namespace orbitmq::broker::grpc
