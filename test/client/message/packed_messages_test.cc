// SPDX-License-Identifier: Apache-2.0
// Packed batches from a default producer to a default consumer.
#include <map>
#include <span>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "store/api/packed_batch.h"
#include "store/queue/queue_unit.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

class PackedMessagesTest : public ServedClientTest {
 protected:
  void SetUp() override {
    broker::BrokerOptions options = BrokerConfig();
    options.initial_format_level = store::kPackedBatchFormatLevel;
    options.message_delay_level = "1s 1s 1s";
    StartBroker(options);
    producer_ = &StartClient<ProducerCore>(ProducerConfig("writers"));
  }
  // Sends them as fast as the producer accepts them. The results are in the same order.
  std::vector<SendResult> ProduceAll(const std::vector<Message>& messages) {
    std::vector<ResultSlot<SendResult>> slots;
    for (const Message& message : messages)
      slots.push_back(
          StartCall<SendResult>([&](auto done) { producer_->SendAsync(Message(message), {}, done); }));
    std::vector<SendResult> results;
    for (const auto& slot : slots) results.push_back(WaitForResult(slot).value());
    return results;
  }
  static int64_t LogOffsetOf(const SendResult& sent) {
    return DecodeOffsetMessageId(sent.offset_message_id).value().log_offset.value;
  }

  ProducerCore* producer_ = nullptr;
  std::multimap<std::string, ReceivedMessage> delivered_;  // By message id.
};

TEST_F(PackedMessagesTest, DefaultProducer_100ByteMessages_TakeAtMost200BytesInLogAndQueue) {
  constexpr int64_t kCount = 5000;
  const int64_t begin = LogOffsetOf(Produce(*producer_, NewMessage("first")).value());
  ProduceAll(std::vector(kCount, NewMessage(std::string(100, 'x'))));
  const SendResult last = Produce(*producer_, NewMessage("last")).value();
  const int64_t bytes = LogOffsetOf(last) - begin + last.queue_offset * store::kUnitBytes;
  EXPECT_EQ(last.queue_offset, kCount + 1);
  EXPECT_LE(bytes, 200 * kCount);
}

TEST_F(PackedMessagesTest, Consumer_GetsEachMessageAsIfSentAlone_AndRetriesOnlyTheFailedOne) {
  std::vector<Message> messages;
  for (int i = 0; i < 300; ++i) {
    Message& message = messages.emplace_back(NewMessage(StrCat("m", i)));
    message.tag = StrCat("tag", i % 3);
    message.keys = {StrCat("key", i)};
    message.properties["n"] = StrCat(i);
  }
  const SendResult alone = Produce(*producer_, messages[0]).value();
  const std::vector<SendResult> sent = ProduceAll(messages);
  ASSERT_EQ(LogOffsetOf(sent[201]), LogOffsetOf(sent[200]) + 1) << "they are not packed";
  StartClient<PushConsumerCore>(ConsumerConfig(),
                                [this](std::span<const ReceivedMessage> all, ConsumeContext& context) {
                                  for (const ReceivedMessage& message : all) {
                                    delivered_.emplace(message.message_id(), message);
                                    if (message.body() == "m201" && message.reconsume_times() == 0)
                                      context.SendBack(message);
                                  }
                                  return ConsumeResult::kSuccess;
                                });
  ASSERT_TRUE(RunUntil([&] { return delivered_.size() == messages.size() + 2; }));
  Run(std::chrono::seconds(5));
  for (size_t i = 0; i < messages.size(); ++i) {
    ASSERT_EQ(delivered_.count(sent[i].message_id), i == 201 ? 2u : 1u) << i;
    const ReceivedMessage& message = delivered_.lower_bound(sent[i].message_id)->second;
    EXPECT_EQ(message.body(), messages[i].body);
    EXPECT_EQ(message.queue_offset(), sent[i].queue_offset);
    EXPECT_EQ(message.offset_message_id(), sent[i].offset_message_id);
    Properties expected = delivered_.find(alone.message_id)->second.properties();
    expected["UNIQ_KEY"] = sent[i].message_id;
    expected["TAGS"] = messages[i].tag;
    expected["KEYS"] = messages[i].keys[0];
    expected["n"] = StrCat(i);
    expected.erase("__CRC32#");
    EXPECT_EQ(message.properties(), expected);
    EXPECT_EQ(message.Property("CLUSTER"), expected.at("CLUSTER"));
  }
}

}  // namespace
}  // namespace orbitmq::client
