// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/grpc/limits.h"
#include "common/message/compression.h"
#include "remoting/grpc/limits.h"
#include "test/grpc/grpc_fixture.h"
#include "test/grpc/http2_frames.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker::grpc {
namespace {

namespace http2 = test::http2;

constexpr int kInvalidArgument = 3;
constexpr int kResourceExhausted = 8;
constexpr int kUnimplemented = 12;
constexpr int kInternal = 13;
constexpr uint32_t kConnectionsMax = 2000;
constexpr uint32_t kManyClients = 1000;

class GrpcHostilePeerTest : public GrpcFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = WithGrpc();
    options.server_selector_threads = 1;
    options.limits[Limit::kPeerBacklog] = 1 << 20;
    options.limits[Limit::kRequestMemory] = 16 << 20;
    options.limits[Limit::kConnections] = kConnectionsMax;
    StartWithTopic(options, 1);
    attacker_ = NewApp();
  }
  // Whatever the attacker did, others are served.
  void TearDown() override {
    const auto victim = NewApp();
    const MonoTime start = scheduler_.now();
    EXPECT_EQ(victim->Send(NewMessage(std::string(200'000, 'v'))), Code::kOk);
    EXPECT_EQ(Send({.body = std::string(200'000, 'v')}).code, 0);
    EXPECT_LT(scheduler_.now() - start, seconds(3));
  }
  std::unique_ptr<sim::RawClient> Connect() {
    return std::make_unique<sim::RawClient>(scheduler_, attacker_->env(), attacker_->io(), kEndpoint);
  }
  int StatusAfter(const std::string& method, const std::string& bytes) {
    const App::Stream stream = attacker_->Open(method);
    attacker_->With([&](GrpcClient* client) {
      client->SendRaw(stream.id, bytes);
      client->EndRequest(stream.id);
    });
    return attacker_->Finish(stream).status;
  }

  std::unique_ptr<App> attacker_;
};

TEST_F(GrpcHostilePeerTest, MalformedCall_GetsAStatus_AndTheConnectionStaysUsable) {
  const std::string empty = http2::MessagePrefix(0);
  EXPECT_EQ(StatusAfter("PullMessage", empty), kUnimplemented);
  EXPECT_EQ(StatusAfter("Heartbeat", ""), kInternal);
  EXPECT_EQ(StatusAfter("Heartbeat", http2::MessagePrefix(10) + "short"), kInternal);
  EXPECT_EQ(StatusAfter("Heartbeat", empty + empty), kInternal);
  EXPECT_EQ(StatusAfter("Heartbeat", "\1" + empty.substr(1)), kUnimplemented);
  EXPECT_EQ(StatusAfter("Heartbeat", http2::MessagePrefix(2) + "\x0a\x05"), kInvalidArgument);
  EXPECT_EQ(StatusAfter("SendMessage", http2::MessagePrefix(UINT32_MAX) + std::string(500'000, 'x')),
            kResourceExhausted);
  EXPECT_EQ(StatusAfter("Telemetry", http2::MessagePrefix(9)), kInternal);
  EXPECT_EQ(attacker_->Route().status.code, Code::kOk);
}

TEST_F(GrpcHostilePeerTest, BadMetadata_GetsAStatus) {
  const auto status_with = [this](GrpcMetadata metadata) {
    attacker_ = NewApp({.metadata = std::move(metadata)});
    return StatusAfter("Heartbeat", http2::MessagePrefix(0));
  };
  EXPECT_EQ(status_with({{"x-mq-client-id", std::string(20'000, 'c')}}), kResourceExhausted);
  EXPECT_EQ(status_with({{"content-type", "text/html"}}), kInternal);
  EXPECT_EQ(NewApp({.metadata = {}})->Route().status.code, Code::kClientIdRequired);
  attacker_ = NewApp();
  EXPECT_EQ(attacker_->Route("T", {{}, {{std::string(600, 'h'), 1}}}).status.code, Code::kIllegalAccessPoint);
}

TEST_F(GrpcHostilePeerTest, AnotherProtocol_IsDisconnected) {
  const auto raw = Connect();
  raw->Send("GET / HTTP/1.1\r\nHost: broker\r\n\r\n");
  EXPECT_TRUE(raw->closed());
  EXPECT_TRUE(Logged("the peer does not speak gRPC"));
}

TEST_F(GrpcHostilePeerTest, InvalidFrame_ClosesTheConnection) {
  const auto raw = Connect();
  raw->Send(http2::Preface() +
            http2::Frame(http2::kHeaders, http2::kEndHeaders, 1, "\xff\xff\xff\xff\xff\xff\xff"));
  EXPECT_TRUE(raw->closed());
}

TEST_F(GrpcHostilePeerTest, ContinuationFlood_ClosesTheConnection) {
  std::string flood =
      http2::Preface() + http2::Frame(http2::kHeaders, 0, 1, http2::RequestFields("Heartbeat"));
  for (int i = 0; i < 1000; ++i) flood += http2::Frame(http2::kContinuation, 0, 1, http2::Field("a", "b"));
  const auto raw = Connect();
  raw->Send(flood);
  EXPECT_TRUE(raw->closed());
}

TEST_F(GrpcHostilePeerTest, ResetFlood_StartsNoWork) {
  const std::string send = pb::Encode(pb::SendMessageRequest{{NewMessage("m")}});
  std::string flood = http2::Preface();
  for (uint32_t stream = 1; stream < 10'000; stream += 2)
    flood += http2::Call(stream, "SendMessage", send) + http2::Cancel(stream);
  const auto raw = Connect();
  raw->Send(flood);
  // A call runs only if its reset is in the next piece of input.
  EXPECT_LT(MaxOffsetAt(kMaster, 0), 100);
}

TEST_F(GrpcHostilePeerTest, HeaderCompressionBomb_ClosesTheConnection) {
  // One field enters the dynamic table, and each further byte repeats it.
  const std::string fields = http2::RequestFields("Heartbeat") + '\x40' +
                             http2::Field("a", std::string(120, 'b')).substr(1) + std::string(10'000, '\xbe');
  const auto raw = Connect();
  raw->Send(http2::Preface() + http2::Frame(http2::kHeaders, http2::kEndHeaders, 1, fields));
  EXPECT_TRUE(raw->closed());
  EXPECT_TRUE(Logged("far too much metadata"));
}

TEST_F(GrpcHostilePeerTest, ClientsOfOneConnection_AreLimited_AndLeaveRoomForSockets) {
  const auto raw = Connect();
  raw->Send(http2::Preface());
  for (uint32_t i = 0; i < kConnectionsMax; ++i) {
    raw->Send(http2::Call(2 * i + 1, "Heartbeat", "", StrCat("client", i)), milliseconds(2));
    if (i == kManyClients) {
      EXPECT_EQ(raw->received().find("maxConnections"), std::string::npos);
    }
  }
  EXPECT_NE(raw->received().find("maxConnections"), std::string::npos);
  const auto next = Connect();
  next->Send(http2::Preface() + http2::Call(1, "Heartbeat", "", "client0"));
  EXPECT_FALSE(next->closed());
}

TEST_F(GrpcHostilePeerTest, ClientsWhoseOnlyCallIsCancelled_AreReleased) {
  std::string flood = http2::Preface();
  for (uint32_t i = 0; i < kManyClients; ++i)
    flood += http2::Call(2 * i + 1, "Heartbeat", "", StrCat("client", i));
  // The resets must be in a later piece of input, but arrive before the calls run.
  for (int i = 0; i < 3; ++i) flood += http2::Frame(http2::kUnknown, 0, 0, std::string(12'000, 'p'));
  for (uint32_t i = 0; i < kManyClients; ++i) flood += http2::Cancel(2 * i + 1);
  const auto raw = Connect();
  raw->Send(flood, seconds(35));
  for (uint32_t i = 0; i < kManyClients; ++i)
    raw->Send(http2::Call(2 * i + 3001, "Heartbeat", "", StrCat("new", i)), milliseconds(2));
  EXPECT_FALSE(raw->closed());
  EXPECT_EQ(raw->received().find("maxConnections"), std::string::npos);
}

TEST_F(GrpcHostilePeerTest, TelemetryFlood_EndsTheStream) {
  std::string commands;
  for (int i = 0; i < 5000; ++i) commands += http2::MessagePrefix(0);
  EXPECT_EQ(StatusAfter("Telemetry", commands), kResourceExhausted);
}

TEST_F(GrpcHostilePeerTest, OversizedFilters_AreRejected) {
  pb::Settings settings = ConsumerSettings();
  settings.subscription->subscriptions.assign(30,
                                              {Named("T"), {pb::FilterType::kTag, std::string(10'000, 't')}});
  const GrpcClient::Response end = attacker_->Finish(attacker_->Announce(settings));
  EXPECT_EQ(end.status, kInvalidArgument);
  EXPECT_TRUE(end.text.starts_with("the filters of one consumer exceed")) << end.text;
}

TEST_F(GrpcHostilePeerTest, Pings_AreAnswered) {
  const auto raw = Connect();
  raw->Send(http2::Preface());
  raw->TakeReceived();
  const std::string ping = http2::Frame(http2::kPing, 0, 0, "12345678");
  for (int i = 0; i < 20; ++i) raw->Send(ping, milliseconds(10));
  EXPECT_EQ(raw->received().size(), 20 * ping.size());
}

TEST_F(GrpcHostilePeerTest, RequestsThatNeverFinish_AreEndedWhenTheyExceedTheBudget) {
  std::vector<App::Stream> streams;
  for (int i = 0; i < 100; ++i) {
    streams.push_back(attacker_->Open("SendMessage", Duration::zero()));
    attacker_->With([&](GrpcClient* client) {
      client->SendRaw(streams.back().id, http2::MessagePrefix(900'000) + std::string(60'000, 'x'));
    });
  }
  Run(seconds(1));
  const auto ended =
      std::ranges::count_if(streams, [](const App::Stream& stream) { return stream.end->has_value(); });
  EXPECT_GE(ended, 60);
  for (const App::Stream& stream : streams)
    EXPECT_EQ(stream.end->value_or(GrpcClient::Response{kResourceExhausted}).status, kResourceExhausted);
}

TEST_F(GrpcHostilePeerTest, StreamsWithoutAnyData_CountToo) {
  std::vector<App::Stream> streams;
  for (int i = 0; i < 2000; ++i) streams.push_back(attacker_->Open("Telemetry", Duration::zero()));
  attacker_->With([&](GrpcClient* client) { client->SendRaw(streams.back().id, ""); });
  Run(seconds(5));
  EXPECT_GE(std::ranges::count_if(streams, [](const App::Stream& stream) { return stream.end->has_value(); }),
            1000);
}

// The session gets its input in pieces, and checks its budget after each. Most pieces end inside a header
// block.
TEST_F(GrpcHostilePeerTest, CallsThatAreRejectedBetweenTheirHeaders_DoNotCrashTheBroker) {
  for (const char* method : {"SendMessage", "Telemetry"}) {
    std::string calls = http2::Preface();
    for (uint32_t stream = 1; stream < 4000; stream += 2) {
      calls += http2::Frame(http2::kHeaders, http2::kEndHeaders, stream,
                            http2::RequestFields(stream < 2000 ? "SendMessage" : method));
    }
    const auto raw = Connect();
    raw->Send(calls);
    EXPECT_NE(raw->received().size(), 0u);
    EXPECT_FALSE(raw->closed());
  }
}

TEST_F(GrpcHostilePeerTest, ClientThatNeverReads_IsDisconnected_AndItsMessagesAreRedelivered) {
  const std::string packed = Compress(std::string(700'000, 'x'), Compression::kZstd).value();
  for (int i = 0; i < 10; ++i) Send({.body = packed, .sys_flag = WithCompression(0, Compression::kZstd)});
  attacker_ = NewApp({.reads_responses = false});
  attacker_->Begin("ReceiveMessage", pb::Encode(ReceiveRequest()));
  Run(seconds(4));
  EXPECT_TRUE(attacker_->client().closed());
  EXPECT_TRUE(Logged("bytes of replies unread"));
  // The endpoint had converted only six, and returned the others immediately.
  const auto reader = NewApp();
  pb::ReceiveMessageRequest one = ReceiveRequest();
  one.batch_size = 1;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(reader->Receive(one).messages.size(), i < 4 ? 1u : 0u);
}

TEST_F(GrpcHostilePeerTest, LargeConcurrentSends_BeyondTheBudgets_AllComplete) {
  const std::string send = pb::Encode(pb::SendMessageRequest{{NewMessage(std::string(400'000, 'x'))}});
  std::vector<App::Stream> streams;
  for (int i = 0; i < 20; ++i) streams.push_back(attacker_->Begin("SendMessage", send));
  for (const App::Stream& stream : streams) {
    const GrpcClient::Response response = attacker_->Finish(stream);
    ASSERT_EQ(response.status, 0) << response.text;
    EXPECT_EQ(pb::Decode<pb::StatusResponse>(response.messages.at(0))->status.code, Code::kOk);
  }
}

class GrpcSlowConsumerTest : public GrpcFixture {
 protected:
  static constexpr size_t kBodyBytes = 1'000'000;
  static constexpr char kSlowIp[] = "10.0.8.1";

  // Parks `count` receives of a client that does not read, and then sends a large message for each.
  void FillReceives(int64_t peer_backlog_bytes, int count) {
    BrokerOptions options = WithGrpc();
    options.server_selector_threads = 1;
    options.limits[Limit::kPeerBacklog] = peer_backlog_bytes;
    StartWithTopic(options, 1);
    slow_ = NewApp({.reads_responses = false}, kSlowIp);
    connected_at_ = scheduler_.now();
    for (int i = 0; i < count; ++i)
      receives_.push_back(slow_->Begin("ReceiveMessage", pb::Encode(ReceiveOne(20'000))));
    Run(seconds(1));
    for (int i = 0; i < count; ++i) ASSERT_EQ(Send({.body = std::string(kBodyBytes, 'x')}).code, 0);
  }
  static pb::ReceiveMessageRequest ReceiveOne(int64_t wait_ms) {
    pb::ReceiveMessageRequest request = ReceiveRequest();
    request.batch_size = 1;
    request.invisible_duration = pb::DurationOf(300'000);
    request.long_polling_timeout = pb::DurationOf(wait_ms);
    return request;
  }
  int ReceiveWithAnotherClient() {
    const auto reader = NewApp();
    int received = 0;
    while (!reader->Receive(ReceiveOne(2000)).messages.empty()) ++received;
    return received;
  }

  std::unique_ptr<App> slow_;
  std::vector<App::Stream> receives_;
  MonoTime connected_at_{};
};

// The endpoint writes five of the messages, which alone would fit into the limit.
TEST_F(GrpcSlowConsumerTest, MessagesThatWaitForTheConnection_CountAgainstThePeerBacklog) {
  FillReceives(8 << 20, 12);
  Run(seconds(5));
  EXPECT_TRUE(slow_->client().closed());
  EXPECT_TRUE(Logged("bytes of replies unread"));
  EXPECT_EQ(ReceiveWithAnotherClient(), 7);
}

TEST_F(GrpcSlowConsumerTest, ClientThatReadsSteadily_StaysConnectedAboveThePeerBacklog) {
  FillReceives(12 << 20, 36);
  network_.SetLatency(kSlowIp, milliseconds(2));  // Flow control then allows about 7 MB/s.
  const MonoTime start = scheduler_.now();
  slow_->With([](GrpcClient* client) { client->StartReading(); });
  for (const App::Stream& receive : receives_) ASSERT_EQ(slow_->FinishReceive(receive).messages.size(), 1u);
  // The backlog has outlasted the grace period.
  EXPECT_GT(scheduler_.now() - start, seconds(4));
}

TEST_F(GrpcSlowConsumerTest, ClientThatDisconnectsJustBeforeItsSessionIsChecked_ReturnsItsMessages) {
  FillReceives(256 << 20, 12);
  scheduler_.RunUntil(connected_at_ + milliseconds(3990));
  slow_->Disconnect();
  EXPECT_EQ(ReceiveWithAnotherClient(), 7);
}

TEST_F(GrpcSlowConsumerTest, MessagesBeyondTheLimitOfOneConnection_GoToOtherConsumers) {
  constexpr int kWrittenOrHeld = 5 + limits::kGrpcHeldResponseBytesMax / kBodyBytes;
  FillReceives(256 << 20, kWrittenOrHeld + 1);
  EXPECT_EQ(ReceiveWithAnotherClient(), 1);
  EXPECT_FALSE(slow_->client().closed());
}

}  // namespace
}  // namespace orbitmq::broker::grpc
