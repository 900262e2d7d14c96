// SPDX-License-Identifier: Apache-2.0
// Idempotent and ordered sends against the real broker, each with and without automatic batching.
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "client/producer/queue_selector.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

// Bodies are a letter, which is also the sharding key, and a number.
class ExactlyOnceTest : public ServedClientTest, public testing::WithParamInterface<int> {
 protected:
  ExactlyOnceTest() { config_.batch_linger = Millis(GetParam()); }

  void Open(const std::string& attributes = "+dedup.window=300", int32_t queues = 1) {
    StartBroker();
    ASSERT_EQ(CreateTopic("D", queues, 6, attributes).code, 0);
    Run(Millis(2000));
    producer_ = &StartClient<ProducerCore>(config_);
    ASSERT_TRUE(Produce(*producer_, NewMessage("-", "D")).ok());
  }
  void Post(const Message& message) { Post(message, {.sharding_key = message.body.substr(0, 1)}); }
  void Post(const Message& message, SendOptions options) {
    producer_->SendAsync(Message(message), std::move(options),
                         [this](SendOutcome outcome) { outcomes_.push_back(std::move(outcome)); });
  }
  void PostAll(std::string_view bodies) {
    for (const std::string_view body : Split(bodies, ' ')) Post({"D", std::string(body)});
  }
  // Flushes, and returns the messages that were handed back.
  std::vector<Message> Failed() {
    EXPECT_TRUE(Await<Done>([&](auto done) { producer_->Flush(Millis(59'000), done); }).ok());
    Run(Millis(1));
    EXPECT_EQ(producer_->Statistics().memory_bytes, 0u);
    std::vector<Message> failed;
    codes_.clear();
    for (const SendOutcome& outcome : std::exchange(outcomes_, {})) {
      codes_.push_back(outcome.status().code());
      failed.insert(failed.end(), outcome.messages.begin(), outcome.messages.end());
    }
    return failed;
  }
  std::vector<Message> FailWithoutResponse(std::string_view bodies) {
    network_.Block(broker::kBrokerIp, kClientIp);
    PostAll(bodies);
    std::vector<Message> failed = Failed();
    network_.RemoveAllFaults();
    return failed;
  }
  std::string Stored(std::string_view key, int32_t queue_id = 0) {
    std::vector<std::string> bodies;
    for (const auto& message : PullAll("D", queue_id)) {
      if (message.body.starts_with(key)) bodies.emplace_back(message.body);
    }
    return Join(bodies, " ");
  }

  ProducerOptions config_ = ProducerConfig("p");
  ProducerCore* producer_ = nullptr;
  std::vector<SendOutcome> outcomes_;
  std::vector<StatusCode> codes_;
};

class OrderedProducerTest : public ExactlyOnceTest {
 protected:
  OrderedProducerTest() { config_.ordered = true; }
};

INSTANTIATE_TEST_SUITE_P(Linger, ExactlyOnceTest, testing::Values(0, 5));
INSTANTIATE_TEST_SUITE_P(Linger, OrderedProducerTest, testing::Values(0, 5));

TEST_P(ExactlyOnceTest, KeyedSend_BrokerCrashesBeforeItsResponseArrives_IsRetriedAndStoredOnce) {
  config_.send_timeout = Millis(30'000);
  config_.attempt_timeout_max = Millis(1000);
  Open();
  network_.Block(broker::kBrokerIp, kClientIp);
  PostAll("a1 a2");
  Run(Millis(1500));
  Crash();
  network_.RemoveAllFaults();
  Start(BrokerConfig());
  EXPECT_TRUE(Failed().empty());
  EXPECT_EQ(Stored("a"), "a1 a2");
}

TEST_P(ExactlyOnceTest, HandedBackMessages_AreStoredOnce_EvenInABatchTopic) {
  Open("+dedup.window=300,+queue.type=BatchCQ");
  const std::vector<Message> failed = FailWithoutResponse("a1 a2");
  ASSERT_EQ(failed.size(), 2u);
  for (const Message& message : failed) Post(message);
  EXPECT_TRUE(Failed().empty());
  EXPECT_TRUE(Await<SendResult>([&](auto done) { producer_->SendBatchAsync(failed, {}, done); }).ok());
  EXPECT_EQ(Stored("a"), "a1 a2");
}

TEST_P(ExactlyOnceTest, HandedBackMessage_WithAnotherBody_GetsANewId) {
  Open();
  Message message = FailWithoutResponse("a1").at(0);
  const std::string id = Produce(*producer_, message).value().message_id;
  message.properties["attempt"] = "2";
  EXPECT_EQ(Produce(*producer_, message).value().message_id, id);
  message.body = "a2";
  EXPECT_NE(Produce(*producer_, message).value().message_id, id);
}

TEST_P(OrderedProducerTest, HandedBackMessages_AreNotChangedByHooksAgain_AndRememberTheirOutcome) {
  config_.client.send_hooks = {[](Message& message) {
    message.body += '!';
    return AfterSend();
  }};
  Open();
  const std::vector<Message> failed = FailWithoutResponse("a1 a2");
  const SendOptions key{.sharding_key = "a"};
  for (const auto& blocked : {Await<SendResult>([&](auto done) { producer_->Send(failed.at(0), key, done); }),
                              Await<SendResult>([&](auto done) {
                                producer_->SendAsync(Message(failed.at(0)), SendOptions(key), done);
                              })}) {
    EXPECT_EQ(blocked.status().persisted(), Persisted::kMaybe);
  }
  ASSERT_TRUE(producer_->ResumeKey("D", "a").ok());
  for (const Message& message : failed) Post(message);
  EXPECT_TRUE(Failed().empty());
  EXPECT_EQ(Stored("a"), "a1! a2!");
}

TEST_P(OrderedProducerTest, RejectedSendsExceedTheirBudget_TheyStopWaitingForAStalledOne) {
  config_.async_count_max = 1;
  config_.client.callback_executor = [](const std::function<void()>& job) { job(); };
  Open();
  network_.Block(broker::kBrokerIp, kClientIp);
  PostAll("a1");
  Run(Millis(10));
  for (int i = 0; i < 2; ++i) Post({"D", std::string(3 << 20, 'a')});
  Run(Millis(100));
  ASSERT_EQ(outcomes_.size(), 3u);
  EXPECT_EQ(outcomes_[0].status().persisted(), Persisted::kMaybe);
}

TEST_P(ExactlyOnceTest, IdempotencyKey_DecidesAlone_EvenIfItLooksGenerated) {
  Open();
  for (const char* body : {"a1", "a2"}) Post({.topic = "D", .body = body, .idempotency_key = "order-1"});
  for (const char* body : {"a3", "a4"})
    Post({.topic = "D", .body = body, .idempotency_key = std::string(32, 'f')});
  EXPECT_TRUE(Failed().empty());
  EXPECT_EQ(Stored("a"), "a1 a3");
}

TEST_P(ExactlyOnceTest, IdempotencyKey_WhereItCannotWork_IsRejectedOrLogged) {
  Open("");
  const Message message{.topic = "D", .body = "a1", .idempotency_key = "k"};
  for (const Status& status :
       {Produce(*producer_, {.topic = "D", .body = "a1", .idempotency_key = "1,2"}).status(),
        Await<SendResult>([&](auto done) { producer_->SendHalf(message, {}, done); }).status(),
        Await<ReceivedMessage>([&](auto done) { producer_->Request(message, {}, done); }).status(),
        Await<SendResult>([&](auto done) { producer_->SendBatch({message}, {}, done); }).status(),
        Await<SendResult>([&](auto done) {
          producer_->SendBatch({message, message}, {.sharding_key = "a"}, done);
        }).status()}) {
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << status.ToString();
  }
  EXPECT_EQ(Produce(*producer_, message).value().message_id, "k");
  EXPECT_TRUE(Logged("the topic has no dedup.window"));
}

TEST(IdempotencyKeyTest, KeepsItsReplicaGroup_WhenAnotherLeavesAndQueuesAreAdded) {
  const std::vector<MessageQueue> before = {{"T", "a", 0}, {"T", "b", 0}, {"T", "c", 0}};
  const std::vector<MessageQueue> after = {{"T", "b", 0}, {"T", "b", 1}, {"T", "c", 0}};
  std::string groups;
  for (int i = 0; i < 20; ++i) {
    const std::string key = StrCat("order-", i);
    const std::string& group = QueueOfIdempotencyKey(key, before).broker_name;
    groups += group;
    EXPECT_TRUE(group == "a" || group == QueueOfIdempotencyKey(key, after).broker_name);
  }
  EXPECT_EQ(groups, "cccbbcbcaccbcabaaccb");  // Other releases depend on this mapping.
}

TEST_P(ExactlyOnceTest, TopicIsRecreatedWithFewerQueues_EachKeyFindsItsNewQueue) {
  Open("", 4);
  DeleteTopic("D");
  CreateTopic("D", 3);
  PostAll("c1 g1 k1");  // All in queue 3 of 4.
  Post({"D", "fixed"}, {.queue = MessageQueue{"D", BrokerConfig().broker_name, 3}});
  EXPECT_EQ(Failed(), std::vector{NewMessage("fixed", "D")});
  EXPECT_EQ(Stored("", 0) + Stored("", 1) + Stored("", 2), "c1g1k1");
}

TEST_P(OrderedProducerTest, TopicIsRecreatedWithFewerQueues_KeysStayInOrder) {
  Open("", 4);
  DeleteTopic("D");
  CreateTopic("D", 3);
  PostAll("c1 g1 c2 g2 c3");
  EXPECT_TRUE(Failed().empty());
  EXPECT_EQ(Stored("", 0), "c1 c2 c3");
  EXPECT_EQ(Stored("", 1), "g1 g2");
}

TEST_P(OrderedProducerTest, Quota_WaitingProducer_FailsNothing) {
  config_.when_full = WhenFull::kWait;
  config_.batch_bytes_max = 1024;
  Open();
  caller_->Call(proto::RequestCode::kUpdateQuota,
                proto::UpdateQuotaRequestHeader{.kind = "topic", .name = "D", .send_messages = 2});
  for (char key = 'a'; key < 'g'; ++key) PostAll(StrCat(key, "1 ", key, "2 ", key, "3"));
  for (int i = 0; i < 12; ++i) Post({"D", "unordered"}, {});
  EXPECT_TRUE(Failed().empty());
  EXPECT_TRUE(Logged("sends are waiting for a quota"));
  for (char key = 'a'; key < 'g'; ++key)
    EXPECT_EQ(Stored(StrCat(key)), StrCat(key, "1 ", key, "2 ", key, "3"));
}

TEST_P(OrderedProducerTest, FinalFailure_BlocksOnlyItsKey_UntilItIsResumed) {
  Open();
  std::vector<Message> failed = FailWithoutResponse("a1 a2");
  PostAll("a3 b1");
  EXPECT_EQ(producer_->ResumeKey("D", "a").code(), StatusCode::kBusy);
  failed.push_back(Failed().at(0));
  EXPECT_EQ(codes_, (std::vector{StatusCode::kFailedPrecondition, StatusCode::kOk}));
  ASSERT_TRUE(producer_->ResumeKey("D", "a").ok());
  for (const Message& message : failed) Post(message);
  EXPECT_TRUE(Failed().empty());
  EXPECT_EQ(Stored("a"), "a1 a2 a3");
}

TEST_P(OrderedProducerTest, UnknownOutcomeWithoutAWindow_IsNotRetried) {
  config_.attempt_timeout_max = Millis(500);
  Open("");
  EXPECT_EQ(FailWithoutResponse("a1").size(), 1u);
  EXPECT_EQ(Stored("a"), "a1");
}

TEST_P(OrderedProducerTest, RejectedCalls_FailInTheirTurn_AndBlockTheKey) {
  config_.async_count_max = 3;
  Open();
  PostAll("a1");
  Post({.topic = "D", .body = "a2", .delay_level = 99});
  PostAll("a3 a4 b1");
  EXPECT_EQ(Failed().size(), 4u);
  EXPECT_EQ(codes_, (std::vector{StatusCode::kBusy, StatusCode::kOk, StatusCode::kInvalidArgument,
                                 StatusCode::kFailedPrecondition, StatusCode::kBusy}));
  PostAll("b2");
  EXPECT_EQ(Failed().size(), 1u);
  EXPECT_EQ(Stored(""), "- a1");
}

TEST_P(OrderedProducerTest, AllKindsOfSend_ShareTheOrder_OrAreRejected) {
  Open();
  const SendOptions key{.sharding_key = "a"};
  PostAll("a1");
  Post({"D", "a2"}, {.timeout = Millis(2000), .sharding_key = "a"});
  producer_->SendBatchAsync({{"D", "a3"}, {"D", "a4"}}, key, {});
  PostAll("a5");
  EXPECT_EQ(producer_->SendOneway({"D", "a0"}, key).code(), StatusCode::kInvalidArgument);
  const auto last = Await<SendResult>([&](auto done) { producer_->Send({"D", "a6"}, key, done); });
  Post({"D", "a7"}, {.queue = last.value().queue});
  EXPECT_EQ(Failed().size(), 1u);
  EXPECT_EQ(Stored("a"), "a1 a2 a3 a4 a5 a6");
}

TEST_P(OrderedProducerTest, Shutdown_CancelsInOrder_AndAnotherProducerCanFinish) {
  Open();
  network_.Block(broker::kBrokerIp, kClientIp);
  PostAll("a1 a2");
  Run(Millis(100));
  PostAll("a3");
  EXPECT_EQ(ShutdownClient(*producer_).code(), StatusCode::kTimeout);
  network_.RemoveAllFaults();
  const std::vector<Message> failed = Failed();
  EXPECT_EQ(codes_, std::vector(3, StatusCode::kCancelled));
  producer_ = &StartClient<ProducerCore>(config_);
  for (const Message& message : failed) Post(message);
  EXPECT_TRUE(ShutdownClient(*producer_).ok());
  EXPECT_EQ(Stored("a"), "a1 a2 a3");
}

}  // namespace
}  // namespace orbitmq::client
