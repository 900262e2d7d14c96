// SPDX-License-Identifier: Apache-2.0
// orbitmq/test_message.h, through the shared library.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "orbitmq/test_message.h"

namespace orbitmq {
namespace {

TEST(TestMessageTest, Make_EveryField_IsReturnedByItsAccessor) {
  const std::string body("a\0\1\2\xff", 5);
  const MessageQueue queue{"%RETRY%g", "broker-b", 3};
  std::optional<ReceivedMessage> original = MakeTestMessage({.topic = "Orders",
                                                             .body = body,
                                                             .tag = "paid",
                                                             .keys = {"k1", "k2"},
                                                             .sharding_key = "customer 7",
                                                             .properties = {{"region", "eu"}},
                                                             .flag = -5,
                                                             .priority = 0,
                                                             .lite_topic = "chat-1",
                                                             .message_id = "id-1",
                                                             .queue = queue,
                                                             .queue_offset = 41,
                                                             .log_offset = 0x1234,
                                                             .reconsume_times = 2,
                                                             .failure_reason = "no\nstock",
                                                             .failure_consumer = "host@1",
                                                             .born_time = FromEpochMillis(1000),
                                                             .store_time = FromEpochMillis(2000),
                                                             .born_host = "[::1]:40312",
                                                             .store_host = "10.0.0.1:10911",
                                                             .sys_flag = 1})
                                                .value();
  const ReceivedMessage message = *original;
  original.reset();
  EXPECT_EQ(message.topic(), "Orders");
  EXPECT_EQ(message.body(), body);
  EXPECT_EQ(message.tag(), "paid");
  EXPECT_EQ(message.keys(), "k1 k2");
  EXPECT_EQ(message.sharding_key(), "customer 7");
  EXPECT_EQ(message.Property("region"), "eu");
  EXPECT_EQ(message.properties().at("UNIQ_KEY"), "id-1");
  EXPECT_EQ(message.flag(), -5);
  EXPECT_EQ(message.priority(), 0);
  EXPECT_EQ(message.lite_topic(), "chat-1");
  EXPECT_EQ(message.message_id(), "id-1");
  EXPECT_EQ(message.offset_message_id(), "0A00000100002A9F0000000000001234");
  EXPECT_EQ(message.queue(), queue);
  EXPECT_EQ(message.queue_offset(), 41);
  EXPECT_EQ(message.log_offset(), 0x1234);
  EXPECT_EQ(message.reconsume_times(), 2);
  EXPECT_EQ(message.failure_reason(), "no\nstock");
  EXPECT_EQ(message.failure_consumer(), "host@1");
  EXPECT_EQ(message.born_time(), FromEpochMillis(1000));
  EXPECT_EQ(message.store_time(), FromEpochMillis(2000));
  EXPECT_EQ(message.born_host(), "[::1]:40312");
  EXPECT_EQ(message.store_host(), "10.0.0.1:10911");
  EXPECT_EQ(message.sys_flag(), 1);
  const Message copy = message.ToMessage();
  EXPECT_EQ(copy.body, body);
  EXPECT_EQ(copy.keys, (std::vector<std::string>{"k1", "k2"}));
  EXPECT_EQ(copy.properties.at("region"), "eu");
}

TEST(TestMessageTest, Make_OnlyATopic_HasItsQueueAndADistinctId) {
  const ReceivedMessage message = MakeTestMessage({.topic = "T"}).value();
  EXPECT_EQ(message.queue(), (MessageQueue{"T", "", 0}));
  EXPECT_EQ(message.body(), "");
  EXPECT_EQ(message.priority(), std::nullopt);
  EXPECT_EQ(message.failure_reason(), "");
  EXPECT_EQ(message.born_host(), "0.0.0.0:0");
  EXPECT_EQ(message.properties().size(), 1);
  EXPECT_EQ(message.message_id().size(), 32);
  EXPECT_NE(message.message_id(), MakeTestMessage({.topic = "T"}).value().message_id());
}

TEST(TestMessageTest, Make_SystemProperties_AreKeptUnlessAFieldReplacesThem) {
  const ReceivedMessage message =
      MakeTestMessage(
          {.tag = "field", .properties = {{"TAGS", "property"}, {"UNIQ_KEY", "id"}, {"TTL", "9"}}})
          .value();
  EXPECT_EQ(message.properties(), (Properties{{"TAGS", "field"}, {"UNIQ_KEY", "id"}, {"TTL", "9"}}));
  EXPECT_EQ(message.message_id(), "id");
}

TEST(TestMessageTest, Make_ImpossibleValue_ErrorNamesTheField) {
  const std::vector<std::pair<std::string, TestMessageOptions>> cases = {
      {"tag", {.tag = "a\1b"}},
      {"keys", {.keys = {"a b"}}},
      {"keys", {.keys = {""}}},
      {"sharding_key", {.sharding_key = "\2"}},
      {"properties", {.properties = {{"name", ""}}}},
      {"priority", {.priority = -1}},
      {"message_id", {.message_id = "\1"}},
      {"queue.queue_id", {.queue = {.queue_id = -1}}},
      {"queue_offset", {.queue_offset = -1}},
      {"log_offset", {.log_offset = -1}},
      {"reconsume_times", {.reconsume_times = -1}},
      {"born_host", {.born_host = "10.0.0.1"}},
      {"store_host", {.store_host = "example.com:1"}}};
  for (const auto& [field, options] : cases) {
    const Status status = MakeTestMessage(options).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << field;
    EXPECT_TRUE(status.text().starts_with("TestMessageOptions::" + field)) << status.ToString();
  }
}

}  // namespace
}  // namespace orbitmq
