// SPDX-License-Identifier: Apache-2.0
// Tests clients that share a connection or use several endpoints, and topics with several masters.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/rpc/proxy_protocol.h"
#include "test/grpc/grpc_fixture.h"
#include "test/grpc/http2_frames.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker::grpc {
namespace {

std::string BinaryProxyHeader(char command, char transport, const std::string& payload) {
  std::string header = StrCat(std::string_view("\r\n\r\n\0\r\nQUIT\n", 12), command, transport);
  ByteWriter(header).Write(static_cast<uint16_t>(payload.size()));
  return header + payload;
}

TEST(ProxyHeaderTest, ValidHeader_NamesTheClient_OnceItIsComplete) {
  const std::string ports = "\x15\xb3\x1f\x91";
  const std::pair<std::string, std::string> cases[] = {
      {"PROXY TCP4 192.0.2.7 10.0.0.1 5555 8081\r\n", "192.0.2.7"},
      {"PROXY TCP6 ::ffff:192.0.2.7 ::1 5555 8081\r\n", "192.0.2.7"},
      {"PROXY UNKNOWN\r\n", ""},
      {BinaryProxyHeader(0x21, 0x11, "\1\2\3\4\5\6\7\7" + ports + "extensions"), "1.2.3.4"},
      {BinaryProxyHeader(0x21, 0x21, std::string(32, '\x11') + ports),
       "1111:1111:1111:1111:1111:1111:1111:1111"},
      {BinaryProxyHeader(0x20, 0x11, "\1\2\3\4\5\6\7\7" + ports), ""}};
  for (const auto& [header, client] : cases) {
    for (size_t size = 0; size < header.size(); ++size)
      EXPECT_FALSE(net::ParseProxyHeader(header.substr(0, size)).value());
    const net::ProxyHeader parsed = net::ParseProxyHeader(header + "rest").value().value();
    EXPECT_EQ(parsed.bytes, header.size());
    EXPECT_EQ(parsed.client.value_or(Endpoint{"", 5555}), (Endpoint{client, 5555}));
  }
}

TEST(ProxyHeaderTest, MalformedHeader_IsRejected) {
  for (const std::string& header : std::vector<std::string>{
           "PRI", "PROXY \r\n", "PROXY TCP4 host 10.0.0.1 1 2\r\n", "PROXY TCP4 1.2.3.4 1.2.3.4 65536 2\r\n",
           "PROXY UDP4 1.2.3.4 1.2.3.4 1 2\r\n", "PROXY " + std::string(101, 'x'),
           BinaryProxyHeader(0x31, 0x11, ""), BinaryProxyHeader(0x21, 0x21, std::string(35, 'x')),
           BinaryProxyHeader(0x21, 0x11, std::string(5000, 'x')).substr(0, 16)}) {
    EXPECT_EQ(net::ParseProxyHeader(header).status().code(), StatusCode::kCorrupt) << header;
  }
}

class GrpcBalancerTest : public GrpcFixture {
 protected:
  static constexpr char kProxyLine[] = "PROXY TCP4 192.0.2.7 10.0.0.1 5555 8081\r\n";

  void StartBehindBalancer() {
    BrokerOptions options = WithGrpc(Secured());
    options.access.proxy_protocol_addresses = "10.0.8.1";
    options.access.grpc_proxy_protocol_addresses = "10.0.8.0/24";
    StartWithTopic(options);
  }
  void StartTwoMasters() {
    StartWithTopic(WithGrpc(), 1);
    StartSlave(SecondBroker());
    CreateTopicAtSecond(1);
  }
  sim::RawClient Connect(App& from, const Endpoint& to = kEndpoint) {
    return {scheduler_, from.env(), from.io(), to};
  }
  std::unique_ptr<App> AppWithId(const std::string& id, const Endpoint& endpoint = kEndpoint) {
    return NewApp({endpoint, {{"x-mq-client-id", id}}});
  }
  static std::string LongPoll(std::string broker) {
    pb::ReceiveMessageRequest request = ReceiveRequest(std::move(broker));
    request.batch_size = 1;
    request.long_polling_timeout = pb::DurationOf(20'000);
    return pb::Encode(request);
  }
  static pb::Message Half() { return NewMessage("half", {.message_type = pb::MessageType::kTransaction}); }
  static size_t ChecksOn(const App::Stream& telemetry) {
    return std::ranges::count_if(*telemetry.commands, [](const auto& command) {
      return command.recover_orphaned_transaction_command.has_value();
    });
  }
};

TEST_F(GrpcBalancerTest, ProxyHeader_SetsTheAuditedAddress_OnBothPorts) {
  StartBehindBalancer();
  const auto balancer = NewApp({}, "10.0.8.1");
  Connect(*balancer).Send(kProxyLine + test::http2::Preface() + test::http2::Call(1, "Heartbeat", ""),
                          seconds(2));
  EXPECT_EQ(AuditLines("192.0.2.7").size(), 1u);
  sim::RawClient remoting = Connect(*balancer, kMaster);
  for (const char c : BinaryProxyHeader(0x21, 0x11, "\1\2\3\4\5\6\7\7port"))
    remoting.Send(std::string(1, c), milliseconds(10));
  const auto frame =
      proto::EncodeFrame(net::BareRequest(RequestCode::kGetBrokerConfig), proto::SerializeType::kJson);
  for (const Bytes& piece : *frame) remoting.Send(std::string(piece.view()), seconds(2));
  EXPECT_EQ(AuditLines("1.2.3.4").size(), 1u);
}

TEST_F(GrpcBalancerTest, ProxyHeader_Unexpected_Missing_Malformed_OrLate_ClosesTheConnection) {
  StartBehindBalancer();
  network_.SetFaults({.chunks_max = 1});
  const auto balancer = NewApp({}, "10.0.8.1");
  const auto closes = [this](App& from, const std::string& bytes, const char* reason) {
    sim::RawClient raw = Connect(from);
    raw.Send(bytes, seconds(11));
    return raw.closed() && Logged(reason);
  };
  EXPECT_TRUE(closes(*NewApp(), kProxyLine, "add it to proxyProtocolAddresses"));
  EXPECT_TRUE(closes(*balancer, StrCat(kProxyLine, kProxyLine), "192.0.2.7:5555"));
  EXPECT_TRUE(closes(*balancer, "PROXY TCP4\r\n", "bad PROXY header"));
  EXPECT_TRUE(closes(*balancer, "PROXY TCP4", "within 10 s"));
  EXPECT_TRUE(closes(*balancer, test::http2::Preface(), "missing PROXY header"));
}

TEST_F(GrpcBalancerTest, ProxyHeader_BalancerOfTheGrpcPort_CannotSendItToTheRemotingPort) {
  StartBehindBalancer();
  network_.SetFaults({.chunks_max = 1});
  const auto balancer = NewApp({}, "10.0.8.2");
  sim::RawClient raw = Connect(*balancer, kMaster);
  raw.Send(kProxyLine, seconds(1));
  EXPECT_TRUE(raw.closed());
  EXPECT_TRUE(Logged("unexpected PROXY header"));
}

TEST_F(GrpcBalancerTest, ClientThatStopsReading_DoesNotStallTheOthersOnItsConnection) {
  StartWithTopic(WithGrpc(), 1);
  const auto balancer = NewApp();
  sim::RawClient raw = Connect(*balancer);
  raw.Send(test::http2::Preface() + test::http2::OpenWindow(0, 1 << 30));
  for (uint32_t i = 0; i < 5; ++i) {
    Send({.body = std::string(1'000'000, 'x')});
    raw.Send(test::http2::Call(2 * i + 1, "ReceiveMessage", LongPoll("b0"), "stalled"));
  }
  Send({.body = "small message"});
  raw.Send(test::http2::Call(101, "ReceiveMessage", LongPoll("b0"), "stalled"), seconds(1));
  EXPECT_EQ(raw.received().find("small message"), std::string::npos);
  raw.Send(test::http2::Call(103, "ReceiveMessage", LongPoll("b0"), "other"), seconds(1));
  EXPECT_NE(raw.received().find("small message"), std::string::npos);
}

TEST_F(GrpcBalancerTest, WrongPasswordsOfOneClient_DoNotLockOutARunningOne) {
  StartWithTopic(WithGrpc(Secured()));
  const auto running =
      NewApp({.metadata = test::SignedMetadata("admin", access::PasswordOf("admin"))}, "10.0.8.1");
  ASSERT_EQ(running->Route().status.code, Code::kOk);
  GrpcMetadata wrong = test::SignedMetadata("admin", "wrong");
  wrong["x-mq-client-id"] = "misconfigured";
  const auto other = NewApp({.metadata = wrong}, "10.0.8.1");
  running->Reconnect();
  for (int i = 0; i < 100; ++i) other->Route();
  EXPECT_EQ(running->Route().status.code, Code::kOk);
  EXPECT_NE(other->Route().status.message.find("too often"), std::string::npos);
}

TEST_F(GrpcBalancerTest, TelemetryStreamOnAConnectionOfItsOwn_LastsUntilTheSettingsAreOverdue) {
  StartWithTopic();
  const auto app = NewApp();
  const App::Stream telemetry = app->Announce(ProducerSettings());
  Run(seconds(310));
  EXPECT_FALSE(telemetry.end->has_value());
  Run(seconds(60));
  EXPECT_TRUE(telemetry.end->has_value());
}

TEST_F(GrpcBalancerTest, ClientAtTwoEndpoints_IsOneMember) {
  StartTwoMasters();
  const auto here = NewApp();
  const auto there = NewApp({kSecondEndpoint});
  here->Announce(ConsumerSettings());
  there->Receive(PushReceiveRequest());
  here->Idle(seconds(25));
  EXPECT_EQ(Members().size(), 1u);
  EXPECT_EQ(RuntimeValue("equalClientIds"), "");
}

TEST_F(GrpcBalancerTest, TwoNamespacesAtDifferentEndpoints_AreReported) {
  StartTwoMasters();
  pb::Message message = NewMessage("m");
  message.topic.resource_namespace = "test";
  for (const Endpoint& endpoint : {kEndpoint, kSecondEndpoint}) NewApp({endpoint})->Send(message);
  Run(seconds(1));
  EXPECT_EQ(RuntimeValue("grpcSharedNames"), "");
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.message_queue.topic.resource_namespace = "prod";
  EXPECT_FALSE(NewApp({kSecondEndpoint})->Receive(request).messages.empty());
  Run(seconds(1));
  EXPECT_EQ(RuntimeValue("grpcSharedNames"), "topic T in 'test' and 'prod'");
  EXPECT_TRUE(Logged("different namespaces"));
}

TEST_F(GrpcBalancerTest, SimpleConsumer_GetsTheMessagesOfAnyMaster_WithoutPilingUpRequests) {
  StartTwoMasters();
  const auto app = NewApp();
  for (int i = 0; i < 10; ++i) {
    const App::Stream poll = app->Begin("ReceiveMessage", LongPoll("b1"));
    Run(milliseconds(700));
    Send();
    Run(milliseconds(300));
    ASSERT_TRUE(poll.end->has_value());
    EXPECT_EQ(app->Ack(app->FinishReceive(poll).messages.at(0)), Code::kOk);
  }
  const auto report = BodyOf<proto::LimitList>(CallSlave(net::BareRequest(RequestCode::kGetLimits)));
  for (const auto& limit : report.limits)
    EXPECT_TRUE(limit.name != "parked_requests" || limit.used == 1) << limit.used;
}

TEST_F(GrpcBalancerTest, SimpleConsumer_IsWoken_AlthoughTheFirstToBeNotifiedIsBusy) {
  StartTwoMasters();
  const auto busy = AppWithId("busy");
  busy->Receive();
  const auto idle = AppWithId("idle");
  const App::Stream poll = idle->Begin("ReceiveMessage", LongPoll("b1"));
  Run(seconds(1));
  Send();
  Run(milliseconds(300));
  EXPECT_TRUE(poll.end->has_value());
}

TEST_F(GrpcBalancerTest, SimpleConsumer_ThatNamesAFailedMaster_GetsOtherMessages_OrElseAnError) {
  StartTwoMasters();
  const auto app = NewApp();
  app->Route();
  StopSlave();
  Send();
  EXPECT_EQ(app->FinishReceive(app->Begin("ReceiveMessage", LongPoll("b1"))).messages.size(), 1u);
  EXPECT_GE(app->Receive(ReceiveRequest("b1")).status.code, Code::kInternalServerError);
  EXPECT_EQ(app->Receive(ReceiveRequest("b0")).status.code, Code::kMessageNotFound);
}

TEST_F(GrpcBalancerTest, Ack_Gets40013OnlyIfTheReplicaGroupHasNoBrokerLeft) {
  StartTwoMasters();
  StopSlave();
  StartSlave(SecondBroker(WithGrpc(Slave())));
  const auto app = NewApp();
  EXPECT_EQ(app->AckHandle("0 9999999999999 1 0 0 removed 0 0 0"), Code::kHaNotAvailable);
  app->Idle(seconds(400));
  EXPECT_EQ(app->AckHandle("0 9999999999999 1 0 0 b1 0 0 0"), Code::kHaNotAvailable);
  EXPECT_EQ(app->AckHandle("0 9999999999999 1 0 0 removed 0 0 0"), Code::kInvalidReceiptHandle);
}

TEST_F(GrpcBalancerTest, Check_GoesToTheStreamOfTheProducerThatSentThroughAnotherEndpoint) {
  StartWithTopic();
  StartSlave(SecondBroker());
  const auto bystander = AppWithId("bystander");
  const App::Stream unrelated = bystander->Announce(ProducerSettings());
  const auto there = NewApp({kSecondEndpoint});
  const App::Stream telemetry = there->Announce(ProducerSettings());
  const auto here = NewApp();
  ASSERT_EQ(here->Send(Half()), Code::kOk);
  here->Idle(seconds(45));
  EXPECT_EQ(ChecksOn(telemetry), 1u);
  EXPECT_EQ(ChecksOn(unrelated), 0u);
}

TEST_F(GrpcBalancerTest, SilentProducers_DoNotUseUpTheChecks_ButTheTransactionEndsAfterTwelveHours) {
  BrokerOptions options = WithGrpc();
  options.transaction_check_max = 2;
  StartWithTopic(options);
  ASSERT_EQ(NewApp()->Send(Half()), Code::kOk);
  const auto silent = AppWithId("silent");
  const App::Stream telemetry = silent->Announce(ProducerSettings());
  silent->Idle(seconds(210));
  EXPECT_EQ(ChecksOn(telemetry), 5u);
  EXPECT_FALSE(Logged("discarding transactions"));
  broker_host_.skew += std::chrono::hours(12);
  silent->Idle(seconds(45));
  EXPECT_TRUE(Logged("discarding transactions"));
}

TEST_F(GrpcBalancerTest, ProducerReopensItsStreamWithoutSettings_ChecksResume) {
  StartWithTopic();
  ASSERT_EQ(NewApp()->Send(Half()), Code::kOk);
  Run(seconds(100));
  const auto app = NewApp();
  const App::Stream telemetry = app->Open("Telemetry", Duration::zero());
  app->Idle(seconds(10), {.client_type = pb::ClientType::kProducer});
  app->Route();
  Run(seconds(5));
  EXPECT_EQ(ChecksOn(telemetry), 1u);
}

}  // namespace
}  // namespace orbitmq::broker::grpc
