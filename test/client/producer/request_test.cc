// SPDX-License-Identifier: Apache-2.0
// Request-reply messaging in the SDK.
#include <span>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

class RequestTest : public ServedClientTest {
 protected:
  void SetUp() override {
    StartBroker();
    ProducerOptions config = ProducerConfig("requesters");
    config.client.instance_name = "requester";
    config.async_count_max = 20;
    requester_ = &StartClient<ProducerCore>(config);
    config = ProducerConfig("responders");
    config.compression = BodyCompression::kZlib;
    responder_ = &StartClient<ProducerCore>(config);
    StartClient<PushConsumerCore>(ConsumerConfig(),
                                  [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                                    requests_.insert(requests_.end(), messages.begin(), messages.end());
                                    return ConsumeResult::kSuccess;
                                  });
  }
  ResultSlot<ReceivedMessage> SendRequest(const std::string& body, Millis timeout = Millis(20'000)) {
    SendOptions options;
    options.timeout = timeout;
    return StartCall<ReceivedMessage>(
        [&](auto done) { requester_->RequestAsync(NewMessage(body), options, done); });
  }
  ReceivedMessage AwaitRequest(size_t index = 0) {
    return RunUntil([&] { return requests_.size() > index; }) ? requests_[index] : ReceivedMessage();
  }
  Status SendReply(const ReceivedMessage& request, const Message& reply = NewMessage("pong", "")) {
    const auto begin = [&](auto done) { responder_->ReplyAsync(request, reply, done); };
    return Await<SendResult>(begin).status();
  }
  // Returns whether the broker at `ip` has received a heartbeat from the requester.
  bool IsRegisteredAt(const std::string& ip) {
    proto::Command request;
    request.code = proto::RequestCode::kGetProducerConnectionList;
    request.ext.Set("producerGroup", "requesters");
    return caller_->CallAt({ip, broker::kBrokerPort}, request).code == 0;
  }

  ProducerCore* requester_ = nullptr;
  ProducerCore* responder_ = nullptr;
  std::vector<ReceivedMessage> requests_;
};

TEST_F(RequestTest, Replies_OutOfOrder_MatchTheirRequestsAndReleasePermits) {
  std::vector<ResultSlot<ReceivedMessage>> pending;
  for (int i = 0; i < 20; ++i) pending.push_back(SendRequest(StrCat(i)));
  EXPECT_EQ(AwaitRequest(19).Property("TTL"), "20000");
  EXPECT_EQ(WaitForResult(SendRequest("one too many")).status().code(), StatusCode::kBusy);
  for (size_t i = 20; i-- > 0;) {
    EXPECT_EQ(AwaitRequest(i).body(), StrCat(AwaitRequest(i).queue_offset()));
    EXPECT_TRUE(SendReply(AwaitRequest(i), NewMessage(StrCat("to ", AwaitRequest(i).body()), "")).ok());
  }
  for (size_t i = 0; i < 20; ++i) EXPECT_EQ(WaitForResult(pending[i]).value().body(), StrCat("to ", i));
  EXPECT_EQ(requester_->Statistics().sends_in_flight, 0u);
}

TEST_F(RequestTest, Reply_Compressed_ArrivesWithAllItsFields) {
  const auto pending = SendRequest("ping");
  Message reply = NewMessage(std::string(10'000, 'x'), "");
  reply.tag = "done";
  reply.flag = 7;
  reply.properties["price"] = "12";
  ASSERT_TRUE(SendReply(AwaitRequest(), reply).ok());
  const ReceivedMessage got = WaitForResult(pending).value();
  EXPECT_EQ(got.sys_flag() & 1, 1);
  EXPECT_EQ(got.body(), reply.body);
  EXPECT_EQ(got.tag(), "done");
  EXPECT_EQ(got.flag(), 7);
  EXPECT_EQ(got.Property("price"), "12");
  EXPECT_EQ(got.store_host(), "10.0.0.1:10911");
}

TEST_F(RequestTest, Reply_Late_IsDroppedAfterTheTimeout) {
  const Status error = WaitForResult(SendRequest("ping", Millis(500))).status();
  EXPECT_EQ(error.code(), StatusCode::kTimeout);
  EXPECT_EQ(error.persisted(), Persisted::kYes);
  EXPECT_TRUE(SendReply(AwaitRequest()).ok());
  EXPECT_TRUE(Logged("dropping a reply"));
}

TEST_F(RequestTest, Reply_BeforeTheSendFails_IsStillDelivered) {
  const auto pending = SendRequest("ping");
  ASSERT_TRUE(SendReply(AwaitRequest()).ok());
  const ReceivedMessage reply = WaitForResult(pending).value();
  for (const bool reply_first : {true, false}) {
    PendingRequests replies(*loop_);
    const auto got = Await<ReceivedMessage>([&](auto done) {
      auto sent =
          replies.Add(std::string(AwaitRequest().message_id()), scheduler_.now() + Millis(1000), done);
      EXPECT_TRUE(!reply_first || replies.OnReply(reply));
      sent(Status(StatusCode::kUnknown, "no response").WithPersisted(Persisted::kMaybe));
      EXPECT_EQ(replies.OnReply(reply), !reply_first);
    });
    EXPECT_TRUE(got.ok());
  }
}

TEST_F(RequestTest, Reply_Invalid_IsRejectedWithReason) {
  SendRequest("ping");
  EXPECT_TRUE(SendReply(AwaitRequest(), NewMessage("pong", "T")).text().starts_with("Message::topic"));
  Message delayed = NewMessage("pong", "");
  delayed.delay_level = 1;
  EXPECT_TRUE(SendReply(AwaitRequest(), delayed).text().starts_with("Message::delay_level"));
  ASSERT_TRUE(Produce(*responder_, NewMessage("no request")).ok());
  EXPECT_NE(SendReply(AwaitRequest(1)).text().find("no property REPLY_TO_CLIENT"), std::string::npos);
}

TEST_F(RequestTest, Request_BrokerUnreachable_FailsAsNotStored) {
  network_.Block(kClientIp, broker::kBrokerIp);
  const Status error = WaitForResult(SendRequest("ping", Millis(5000))).status();
  EXPECT_NE(error.text().find("heartbeat"), std::string::npos) << error.ToString();
  EXPECT_EQ(error.persisted(), Persisted::kNo);
}

TEST_F(RequestTest, Request_RightAfterARestart_IsStoredOnlyWhenTheBrokerKnowsTheRequester) {
  SendRequest("before");
  ASSERT_TRUE(SendReply(AwaitRequest()).ok());
  Stop();
  Run(Millis(200));
  Start(BrokerConfig());
  Run(Millis(200));
  ASSERT_FALSE(IsRegisteredAt(broker::kBrokerIp)) << "the regular heartbeat came too soon for this test";
  SendRequest("after");
  const proto::Command pulled = Pull({.offset = 1, .wait = std::chrono::seconds(10)});
  ASSERT_EQ(broker::Decode(pulled).size(), 1U) << pulled.remark;
  EXPECT_TRUE(IsRegisteredAt(broker::kBrokerIp));
}

TEST_F(RequestTest, Requester_RegistersWithBrokersThatLackItsTopic) {
  sim::SimHost host("b1", "10.0.0.7", 9, {});
  sim::SimEnv env(scheduler_, network_, host, log_);
  broker::BrokerOptions options = BrokerConfig();
  options.broker_name = "b1";
  options.broker_ip1 = "10.0.0.7";
  const auto second = broker::Broker::Start(env, options).value();
  Run(Millis(2000));
  SendRequest("ping");
  Run(Millis(100));
  EXPECT_TRUE(IsRegisteredAt("10.0.0.7"));
  EXPECT_TRUE(ShutdownClient(*second, Millis(10'000)).ok());
}

TEST_F(RequestTest, Shutdown_WaitsForRepliesAndCancelsTheRest) {
  const auto replied = SendRequest("first");
  AwaitRequest();
  const auto unreplied = SendRequest("second");
  AwaitRequest(1);
  const auto shutdown_result = StartCall<Done>([&](auto done) { requester_->Shutdown(Millis(5000), done); });
  Run(Millis(1000));
  EXPECT_TRUE(SendReply(AwaitRequest()).ok());
  EXPECT_TRUE(WaitForResult(replied).ok());
  EXPECT_EQ(WaitForResult(unreplied).status().code(), StatusCode::kCancelled);
  EXPECT_EQ(WaitForResult(unreplied).status().persisted(), Persisted::kYes);
  EXPECT_EQ(WaitForResult(shutdown_result).status().code(), StatusCode::kTimeout);
  EXPECT_EQ(WaitForResult(SendRequest("third")).status().code(), StatusCode::kFailedPrecondition);
  Run(Millis(100));
  EXPECT_EQ(SendReply(AwaitRequest(1)).code(), StatusCode::kNotFound);
}

}  // namespace
}  // namespace orbitmq::client
