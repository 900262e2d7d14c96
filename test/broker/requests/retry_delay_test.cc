// SPDX-License-Identifier: Apache-2.0
// Delay levels, send-back and the dead letter queue.
#include <set>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class RetryDelayTest : public BrokerFixture {};

TEST_F(RetryDelayTest, DelayLevel_AnySend_IsDeliveredWhenDueAndNotBefore) {
  Start();
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  const Command reply = Send({.properties = "DELAY\x01"
                                            "2\x02",
                              .queue_id = 3});
  ASSERT_EQ(reply.code, ResponseCode::kSuccess);
  EXPECT_EQ(*reply.ext.Find("queueId"), "3");
  Run(milliseconds(4500));
  EXPECT_TRUE(PullAll("T", 3).empty());
  Run(milliseconds(600));
  const auto messages = PullAll("T", 3);
  ASSERT_EQ(messages.size(), 1u);
  EXPECT_EQ(messages[0].body, "hello");
  EXPECT_EQ(FindProperty(messages[0].properties, "REAL_TOPIC"), "T");
}

TEST_F(RetryDelayTest, DelayLevel_BeyondTheLast_IsCapped) {
  BrokerOptions options = Options();
  options.message_delay_level = "1s 2s";
  Start(options);
  ASSERT_EQ(Send({.properties = "DELAY\x01"
                                "99\x02"})
                .code,
            ResponseCode::kSuccess);
  Run(seconds(3));
  EXPECT_EQ(PullAll("T").size(), 1u);
}

TEST_F(RetryDelayTest, Delayed_QueueIsUnreadableWhenDue_IsDeliveredAfterwards) {
  Start();
  ASSERT_EQ(Send({.properties = "DELAY\0012\002"}).code, ResponseCode::kSuccess);
  Stop();
  Start();
  broker_host_.disk.FailReads(true);
  Run(seconds(6));
  broker_host_.disk.FailReads(false);
  Run(seconds(1));
  EXPECT_EQ(PullAll("T").size(), 1u);
}

TEST_F(RetryDelayTest, Delayed_CorruptQueueUnit_IsRebuiltAndDelivered) {
  Start();
  ASSERT_EQ(Send({.properties = "DELAY\0012\002"}).code, ResponseCode::kSuccess);
  Stop();
  for (const std::string& path : broker_host_.disk.Files()) {
    if (path.find("/SCHEDULE_TOPIC_XXXX/") != std::string::npos) broker_host_.disk.FlipBit(path, 7, 0);
  }
  Start();
  Run(seconds(10));
  EXPECT_EQ(PullAll("T").size(), 1u);
}

TEST_F(RetryDelayTest, Delayed_RestartBeforeDue_IsDeliveredOnce) {
  Start();
  ASSERT_EQ(Send({.properties = "DELAY\x01"
                                "3\x02"})
                .code,
            ResponseCode::kSuccess);
  Run(seconds(2));
  Stop();
  Start();
  Run(seconds(12));
  EXPECT_EQ(PullAll("T").size(), 1u);
  Stop();
  Start();
  Run(seconds(12));
  EXPECT_EQ(PullAll("T").size(), 1u) << "delayOffset.json is past it";
  const Command table = caller_->CallWithoutHeader(RequestCode::kGetAllDelayOffset);
  const auto offsets = proto::DecodeBody<proto::DelayOffsetSerializeWrapper>(table.JoinedBody().view());
  ASSERT_TRUE(offsets.ok());
  EXPECT_EQ(offsets->offset_table.at(3), 1);
}

// A level's persisted offset advances only past messages whose delivered copies have been flushed.
TEST_F(RetryDelayTest, Delayed_PowerLossBeforeDeliveryIsSynced_NoMessageIsLost) {
  BrokerOptions options = Options();
  options.flush_interval_commit_log = seconds(20);
  options.flush_delay_offset_interval = seconds(1);
  Start(options);
  // Pages of the copy may survive the power loss by chance, in which case the message is delivered twice.
  std::set<std::string> sent;
  for (int round = 0; round < 6; ++round) {
    const std::string body = StrCat("message ", round);
    ASSERT_EQ(Send({.body = body, .properties = std::string("DELAY\x01") + "4\x02"}).code,
              ResponseCode::kSuccess);
    sent.insert(body);
    Run(seconds(33));
    ASSERT_EQ(PullAll("T").back().body, body) << "delivered after 30 s";
    Crash(sim::SimEnv::Loss::kPower);
    Start(options);
    Run(seconds(3));
    std::set<std::string> delivered;
    for (const DecodedMessage& message : PullAll("T")) delivered.insert(message.body);
    ASSERT_EQ(delivered, sent);
  }
}

TEST_F(RetryDelayTest, SendBack_LevelZero_IsRedeliveredViaTheRetryTopic) {
  Start();
  ASSERT_EQ(Send({.properties = "KEYS\x01k\x02"}).code, ResponseCode::kSuccess);
  const auto original = PullAll("T").at(0);
  ASSERT_EQ(SendBack(original.log_offset, 0).code, ResponseCode::kSuccess);
  Run(seconds(9));
  EXPECT_TRUE(PullAll("%RETRY%G").empty()) << "level 3 is 10 s";
  Run(seconds(2));
  const auto retried = PullAll("%RETRY%G");
  ASSERT_EQ(retried.size(), 1u);
  EXPECT_EQ(retried[0].reconsume_times, 1);
  EXPECT_EQ(retried[0].body, "hello");
  EXPECT_EQ(FindProperty(retried[0].properties, "RETRY_TOPIC"), "T");
  EXPECT_EQ(FindProperty(retried[0].properties, "ORIGIN_MESSAGE_ID")->size(), 32u);
  EXPECT_EQ(FindProperty(retried[0].properties, "KEYS"), "k");
  // The second retry keeps the origin and goes one level up.
  ASSERT_EQ(SendBack(retried[0].log_offset, 0).code, ResponseCode::kSuccess);
  Run(seconds(31));
  const auto second = PullAll("%RETRY%G");
  ASSERT_EQ(second.size(), 2u);
  EXPECT_EQ(second[1].reconsume_times, 2);
  EXPECT_EQ(FindProperty(second[1].properties, "ORIGIN_MESSAGE_ID"),
            FindProperty(retried[0].properties, "ORIGIN_MESSAGE_ID"));
}

TEST_F(RetryDelayTest, RecordCrc_RetriesDeadLettersAndDelays_IsRecomputed) {
  Start();
  ASSERT_EQ(Send({.properties = "DELAY\x01"
                                "1\x02"})
                .code,
            ResponseCode::kSuccess);
  Run(seconds(2));
  const auto delivered = PullAll("T").at(0);
  ASSERT_EQ(SendBack(delivered.log_offset, 1).code, ResponseCode::kSuccess);
  Run(seconds(2));
  const auto retried = PullAll("%RETRY%G").at(0);
  ASSERT_EQ(SendBack(retried.log_offset, -1).code, ResponseCode::kSuccess);
  const auto dead = PullAll("%DLQ%G").at(0);
  for (const DecodedMessage& message : {PullAll("SCHEDULE_TOPIC_XXXX").at(0), delivered, retried, dead}) {
    EXPECT_EQ(message.record_crc, RecordCrcCheck::kMatches) << message.topic;
    EXPECT_EQ(message.properties.find("__CRC32#"), message.properties.rfind("__CRC32#")) << message.topic;
  }
}

TEST_F(RetryDelayTest, SendBack_NegativeLevelOrRetriesExhausted_GoesToTheDlq) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto original = PullAll("T").at(0);
  ASSERT_EQ(SendBack(original.log_offset, -1).code, ResponseCode::kSuccess);
  ASSERT_EQ(SendBack(original.log_offset, 0, 0).code, ResponseCode::kSuccess);
  const auto dead = PullAll("%DLQ%G");
  ASSERT_EQ(dead.size(), 2u);
  EXPECT_EQ(FindProperty(dead[0].properties, "DELAY"), "0");
  EXPECT_EQ(dead[1].reconsume_times, 1);
}

TEST_F(RetryDelayTest, SendBack_ProducerSetTheRetryTopic_RecordsTheRealTopic) {
  Start();
  ASSERT_EQ(Send({.properties = "RETRY_TOPIC\x01other\x02"}).code, ResponseCode::kSuccess);
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, -1).code, ResponseCode::kSuccess);
  EXPECT_EQ(FindProperty(PullAll("%DLQ%G").at(0).properties, "RETRY_TOPIC"), "T");
}

// Properties that are `omitted` bytes below the capacity of a record. The broker adds some of its own, and
// admits so many only in retry and dead-letter topics.
std::string LongestProperties(size_t omitted) {
  const std::string name = "k\x01";
  return name + std::string(kPropertiesBytesMax - omitted - name.size(), 'v');
}

TEST_F(RetryDelayTest, SendBack_PropertiesAreFull_IsRetriedAndThenDeadLettered) {
  Start();
  size_t omitted = 0;
  while (Send({.topic = "%DLQ%T", .properties = LongestProperties(omitted)}).code != ResponseCode::kSuccess)
    ++omitted;
  ASSERT_LT(omitted, 200u);
  ASSERT_EQ(SendBack(PullAll("%DLQ%T").at(0).log_offset, 1, 1).code, ResponseCode::kSuccess);
  Run(milliseconds(1500));
  const auto retried = PullAll("%RETRY%G");
  ASSERT_EQ(retried.size(), 1u);
  EXPECT_EQ(FindProperty(retried[0].properties, "RETRY_TOPIC"), "%DLQ%T");
  EXPECT_EQ(FindProperty(retried[0].properties, "k")->size(), kPropertiesBytesMax - omitted - 2);
  ASSERT_EQ(SendBack(retried[0].log_offset, 1, 1).code, ResponseCode::kSuccess);
  EXPECT_EQ(PullAll("%DLQ%G").size(), 1u);
}

TEST_F(RetryDelayTest, SendBack_RetryWouldExceedPropertyLimit_IsDeadLetteredImmediately) {
  Start();
  const std::string topic =
      "%DLQ%" + std::string(122, 't');  // A retry adds the topic name to the properties.
  size_t omitted = 0;
  while (Send({.topic = topic, .properties = LongestProperties(omitted)}).code != ResponseCode::kSuccess) {
    ++omitted;
  }
  for (const int32_t level : {1, -1}) {
    ASSERT_EQ(SendBack(PullAll(topic).at(0).log_offset, level).code, ResponseCode::kSuccess);
  }
  const auto dead = PullAll("%DLQ%G");
  ASSERT_EQ(dead.size(), 2u);
  EXPECT_EQ(dead[0].body, "hello");
  EXPECT_EQ(FindProperty(dead[0].properties, "k")->size(), kPropertiesBytesMax - omitted - 2);
  EXPECT_TRUE(Logged("moving a message directly to the dead-letter queue"));
  Run(seconds(2));
  EXPECT_TRUE(PullAll("%RETRY%G").empty());
}

TEST_F(RetryDelayTest, DelayLevel_PropertiesAreFull_AcceptedMessagesAreDelivered) {
  Start();
  const std::string delay =
      "DELAY\x01"
      "1\x02";
  size_t accepted = 0;
  for (size_t omitted = 0; omitted < 200; omitted += 5) {
    const std::string properties = delay + LongestProperties(omitted + delay.size());
    if (Send({.topic = "%RETRY%G", .properties = properties}).code == ResponseCode::kSuccess) ++accepted;
  }
  EXPECT_GT(accepted, 0u);
  EXPECT_LT(accepted, 40u);
  Run(seconds(3));
  EXPECT_EQ(*Pull({.topic = "%RETRY%G"}).ext.Find("maxOffset"), std::to_string(accepted));
}

// The retry topic was created before the group's retryQueueNums was raised.
TEST_F(RetryDelayTest, SendBack_GroupGetsMoreRetryQueues_AllRetriesAreReadable) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto original = PullAll("T").at(0);
  ASSERT_EQ(SendBack(original.log_offset, 1).code, ResponseCode::kSuccess);
  proto::SubscriptionGroupConfig group;
  group.group_name = "G";
  group.retry_queue_nums = 4;
  ASSERT_EQ(
      caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group))
          .code,
      ResponseCode::kSuccess);
  for (int i = 0; i < 20; ++i) ASSERT_EQ(SendBack(original.log_offset, 1).code, ResponseCode::kSuccess);
  Run(seconds(3));
  proto::GetTopicConfigRequestHeader get;
  get.topic = "%RETRY%G";
  const auto topic =
      BodyOf<proto::TopicConfigAndQueueMapping>(caller_->Call(RequestCode::kGetTopicConfig, get));
  EXPECT_EQ(topic.read_queue_nums, 4);
  size_t found = 0;
  for (int32_t id = 0; id < topic.read_queue_nums; ++id) found += PullAll("%RETRY%G", id).size();
  EXPECT_EQ(found, 21u);
}

TEST_F(RetryDelayTest, Delayed_FewerQueuesWhenDue_GoesToAReadableQueue) {
  Start();
  ASSERT_EQ(CreateTopic("T", 4).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.properties = "DELAY\x01"
                                "2\x02",
                  .queue_id = 3})
                .code,
            ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  Run(seconds(6));
  EXPECT_EQ(PullAll("T", 1).size(), 1u);
}

TEST_F(RetryDelayTest, Delayed_TopicRecreated_DoesNotGetOldMessages) {
  const std::string delay = std::string("DELAY\x01") + "2\x02";
  Start();
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.body = "old", .properties = delay}).code, ResponseCode::kSuccess);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.body = "new", .properties = delay}).code, ResponseCode::kSuccess);
  Run(seconds(7));
  const auto messages = PullAll("T");
  ASSERT_EQ(messages.size(), 1u);
  EXPECT_EQ(messages[0].body, "new");
}

TEST_F(RetryDelayTest, SendBack_UnknownOffset_IsAnError) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  for (const int64_t offset : {int64_t{1}, int64_t{1} << 40, int64_t{-5}}) {
    const Command reply = SendBack(offset, 0);
    EXPECT_EQ(reply.code, ResponseCode::kSystemError);
    EXPECT_NE(reply.remark.find("look message by offset failed"), std::string::npos) << reply.remark;
  }
}

}  // namespace
}  // namespace orbitmq::broker
