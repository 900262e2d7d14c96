// SPDX-License-Identifier: Apache-2.0
// The stored sharding key, against the real broker in virtual time.
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "client/message/received_rep.h"
#include "common/message/message_properties.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

class ShardingKeyTest : public ServedClientTest {
 protected:
  void Open() {
    StartBroker();
    ASSERT_EQ(CreateTopic("Wide", 8).code, 0);
    Run(Millis(2000));
    producer_ = &StartClient<ProducerCore>(config_);
  }
  Result<SendResult> SendBlocking(const Message& message, const SendOptions& options = {}) {
    return Await<SendResult>([&](auto done) { producer_->Send(message, options, done); });
  }
  Result<SendResult> SendAll(const std::vector<Message>& messages, const SendOptions& options = {}) {
    return Await<SendResult>([&](auto done) { producer_->SendBatch(messages, options, done); });
  }
  SendOutcome SendLater(Message message, SendOptions options = {}) {
    std::vector<SendOutcome> outcomes;
    producer_->SendAsync(std::move(message), std::move(options),
                         [&outcomes](SendOutcome outcome) { outcomes.push_back(std::move(outcome)); });
    RunUntil([&outcomes] { return !outcomes.empty(); });
    return outcomes.at(0);
  }
  // The messages of topic T, as a consumer sees them.
  std::vector<ReceivedMessage> Received() {
    Run(Millis(100));
    return DecodePulled(Pull({.topic = "T"}).JoinedBody(), {}, 0, {}).messages;
  }
  std::vector<std::string> StoredKeys() {
    std::vector<std::string> keys;
    for (const ReceivedMessage& message : Received()) keys.emplace_back(message.sharding_key());
    return keys;
  }
  static Message WithKeyProperty(const std::string& key, const std::string& topic) {
    return {.topic = topic, .body = "x", .properties = {{std::string(property::kShardingKey), key}}};
  }

  ProducerOptions config_ = ProducerConfig("p");
  ProducerCore* producer_ = nullptr;
};

TEST_F(ShardingKeyTest, Send_InEveryWay_StoresTheKey) {
  Open();
  const Message message = NewMessage("x");
  ASSERT_TRUE(SendBlocking(message, {.sharding_key = "blocking"}).ok());
  ASSERT_TRUE(SendLater(message, {.sharding_key = "async 数"}).ok());
  ASSERT_TRUE(
      SendLater({.topic = "T", .body = "x", .properties = {{"_a", "1"}}}, {.sharding_key = "alone"}).ok());
  ASSERT_TRUE(SendAll({message, message}, {.sharding_key = "batch"}).ok());
  ASSERT_TRUE(SendBlocking(message).ok());
  ASSERT_TRUE(producer_->SendOneway(message, {.sharding_key = "one-way"}).ok());
  Run(Millis(100));
  ASSERT_TRUE(SendLater({.topic = "T", .body = "x", .delay_level = 1}, {.sharding_key = "delayed"}).ok());
  Run(Millis(5000));
  EXPECT_EQ(StoredKeys(), (std::vector<std::string>{"blocking", "async 数", "alone", "batch", "batch", "",
                                                    "one-way", "delayed"}));
}

TEST_F(ShardingKeyTest, Send_KeyThatCannotBeAProperty_IsNotStored) {
  Open();
  const Message message = NewMessage("x");
  for (const std::string& key : {std::string("a\1b"), std::string("a\2b"), std::string("a\0b", 3),
                                 std::string("\xff"), std::string(40'000, 'k')}) {
    EXPECT_TRUE(SendBlocking(message, {.sharding_key = key}).ok());
    EXPECT_TRUE(SendLater(message, {.sharding_key = key}).ok());
    EXPECT_TRUE(SendAll({message}, {.sharding_key = key}).ok());
  }
  const Message full{.topic = "T", .body = "x", .properties = {{"a", std::string(30'900, 'v')}}};
  EXPECT_TRUE(SendLater(full, {.sharding_key = std::string(200, 'k')}).ok());
  EXPECT_EQ(StoredKeys(), std::vector<std::string>(16));
}

TEST_F(ShardingKeyTest, SendBatch_WithoutRoomForTheKeys_IsStoredWithoutThem) {
  config_.message_bytes_max = 2048;
  Open();
  const Message message = NewMessage(std::string(900, 'x'));
  ASSERT_TRUE(SendAll({message, message}, {.sharding_key = std::string(100, 'k')}).ok());
  EXPECT_EQ(StoredKeys(), std::vector<std::string>(2));
}

TEST_F(ShardingKeyTest, Send_MessageWithTheProperty_KeepsIt) {
  Open();
  ASSERT_TRUE(SendLater(WithKeyProperty("own", "T"), {.sharding_key = "other"}).ok());
  ASSERT_TRUE(SendBlocking(WithKeyProperty("own", "T"), {.sharding_key = "other"}).ok());
  EXPECT_EQ(StoredKeys(), std::vector<std::string>(2, "own"));
}

TEST_F(ShardingKeyTest, Send_CopyOfAReceivedMessage_GoesToTheQueueOfItsKey) {
  Open();
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(SendLater(NewMessage(key), {.sharding_key = key}).ok());
  std::set<int32_t> queues;
  for (const ReceivedMessage& received : Received()) {
    Message copy = received.ToMessage();
    copy.topic = "Wide";
    const int32_t queue = SendLater({"Wide", "x"}, {.sharding_key = copy.body}).value().queue.queue_id;
    EXPECT_EQ(SendLater(copy).value().queue.queue_id, queue);
    EXPECT_EQ(SendBlocking(copy).value().queue.queue_id, queue);
    EXPECT_EQ(SendAll({copy, copy}).value().queue.queue_id, queue);
    queues.insert(queue);
  }
  EXPECT_EQ(queues.size(), 3u);
}

TEST_F(ShardingKeyTest, Send_PropertyWhereAKeyWouldBeRejected_Succeeds) {
  config_.ordered = true;
  Open();
  Message message = WithKeyProperty("k", "T");
  EXPECT_TRUE(producer_->SendOneway(message, {}).ok());
  message.priority = 0;
  EXPECT_TRUE(SendLater(message).ok());
  EXPECT_EQ(Received().size(), 2u);
}

TEST_F(ShardingKeyTest, SendAsync_Fails_HandsBackTheMessageAsItWas) {
  Open();
  ASSERT_EQ(CreateTopic("Closed", 1, 4).code, 0);
  Run(Millis(2000));
  for (const Message& message : {NewMessage("x", "Closed"), WithKeyProperty("own", "Closed")})
    EXPECT_EQ(SendLater(message, {.sharding_key = "k"}).messages, std::vector{message});
}

TEST_F(ShardingKeyTest, ToMessage_PropertiesOfTheOriginalsWay_AreDropped) {
  Open();
  Message message = WithKeyProperty("k", "T");
  message.properties.emplace("FAILURE_CODE", "the application's own");
  const Properties kept = message.properties;
  for (const char* name : {"MIRRORED_FROM", "FAILURE_RECONSUME_TIMES", "ORIGIN_GROUP", "ORBITMQ_RESENT"})
    message.properties.emplace(name, "1");
  ASSERT_TRUE(SendBlocking(message).ok());
  EXPECT_EQ(Received().at(0).ToMessage().properties, kept);
}

}  // namespace
}  // namespace orbitmq::client
