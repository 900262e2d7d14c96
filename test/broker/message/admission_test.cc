// SPDX-License-Identifier: Apache-2.0
#include <string>

#include "broker/config/limits.h"
#include "broker/message/admission.h"
#include "common/message/recall_handle.h"
#include "test/broker/pop/pop_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

class AdmissionTest : public PopFixture {
 protected:
  static constexpr size_t kLimit = limits::kBinaryPropertiesBytesMax;

  static std::string Filler(size_t bytes, char fill = '\0') {
    return "p\001" + std::string(bytes - 3, fill) + "\002";
  }
  static SendArguments BatchWith(const std::string& properties) {
    SendArguments send{.body = "", .code = RequestCode::kSendBatchMessage, .batch = true};
    AppendBatchEntry({0, "first", ""}, send.body);
    AppendBatchEntry({0, "second", properties}, send.body);
    return send;
  }
  void StartWithLightQueues() {
    BrokerOptions options = Options();
    options.enable_lmq = options.enable_multi_dispatch = true;
    Start(options);
  }
  void StartWithoutRecordCrcs() {
    BrokerOptions options = Options();
    options.enabled_append_prop_crc = false;
    Start(options);
  }
  // Adds as many bytes as the broker admits. With zeros, retries get no exemption from the limit.
  proto::Command SendLargest(SendArguments send) {
    const std::string base = send.properties;
    send.properties = base + Filler(kPropertiesBytesMax - base.size(), fill_);
    const std::string remark = Send(send).remark;
    const size_t excess = std::stoul(remark.substr(remark.find("need ") + 5)) - limit_;
    send.properties = base + Filler(kPropertiesBytesMax - base.size() - excess + 1, fill_);
    EXPECT_EQ(Send(send).code, ResponseCode::kMessageIllegal);
    send.properties = base + Filler(kPropertiesBytesMax - base.size() - excess, fill_);
    return Send(send);
  }
  // Waits for a copy, which must have a record CRC and be admissible itself.
  DecodedMessage CopyIn(const std::string& topic, int64_t offset = 0) {
    Run(seconds(3));
    const DecodedMessage copy = Decode(Pull({.topic = topic, .offset = offset})).at(0);
    EXPECT_EQ(copy.record_crc, RecordCrcCheck::kMatches) << topic;
    EXPECT_LE(ProducerPropertiesBytes(copy.properties), limit_) << topic;
    return copy;
  }
  // Sends the message to its retry topic with the properties that the Java client adds.
  int32_t Resend(const DecodedMessage& message, int32_t reconsume_times) {
    PropertyMap properties = PropertiesToMap(message.properties);
    for (const char* name :
         {"MIN_OFFSET", "MAX_OFFSET", "CONSUME_START_TIME", "RECONSUME_TIME", "MAX_RECONSUME_TIMES"})
      properties[name] = "1800000000000";
    properties["ORIGIN_MESSAGE_ID"] = properties["UNIQ_KEY"];
    properties["RETRY_TOPIC"] = message.topic;
    properties["DELAY"] = "1";
    properties.erase("TRAN_MSG");
    return Send({.topic = "%RETRY%G",
                 .properties = PropertiesFromMap(properties),
                 .reconsume_times = reconsume_times})
        .code;
  }
  void ExpectEveryKindOfRetry(const std::string& topic) {
    ASSERT_EQ(SendBack(CopyIn(topic).log_offset, 1).code, ResponseCode::kSuccess);
    ASSERT_EQ(Resend(CopyIn("%RETRY%G"), 2), ResponseCode::kSuccess);
    ASSERT_EQ(Resend(CopyIn("%RETRY%G", 1), 17), ResponseCode::kSuccess);
    CopyIn("%DLQ%G");
    const std::string group(120, 'g');
    SetRetriesMax(group, 1);
    ASSERT_EQ(Pop({.group = group, .topic = topic, .invisible = seconds(1)}).size(), 1u);
    CopyIn(PopRetryTopic(topic, group));
    const PoppedMessage retry = Pop({.group = group, .topic = topic, .invisible = seconds(1)}).at(0);
    EXPECT_TRUE(FindProperty(retry.properties, property::kPopCk));
    EXPECT_TRUE(FindProperty(CopyIn(DlqTopic(group)).properties, property::kOriginMessageId));
  }

  char fill_ = '\0';
  size_t limit_ = kLimit;
};

// The parameter is the character of which the large property consists.
class LargestMessageTest : public AdmissionTest, public testing::WithParamInterface<char> {
 protected:
  LargestMessageTest() {
    fill_ = GetParam();
    if (fill_ != '\0') limit_ = limits::kProducerPropertiesBytesMax;
  }
};
INSTANTIATE_TEST_SUITE_P(Fill, LargestMessageTest, testing::Values('\0', 'x'));

// Apache's integration tests send the first.
TEST_F(AdmissionTest, Limit_WithoutZeros_Is31000Bytes) {
  Start();
  std::string chinese = "key\001";
  for (int i = 0; i < 10'240; ++i) chinese += "\u4e2d";
  for (const std::string& properties : {chinese + "\002", Filler(31'000, 'x')}) {
    EXPECT_EQ(Send({.properties = properties}).code, ResponseCode::kSuccess);
    EXPECT_EQ(Send({.properties = properties + "DELAY\0011\002"}).code, ResponseCode::kSuccess);
    EXPECT_EQ(Send(BatchWith(properties)).code, ResponseCode::kSuccess);
  }
  EXPECT_EQ(Send({.properties = Filler(31'001, 'x')}).code, ResponseCode::kMessageIllegal);
  const std::string longest(255, 'n');
  EXPECT_FALSE(AdmitProperties(StrCat(Filler(31'000, 'x'), "REAL_TOPIC\001", longest, "\002RETRY_TOPIC\001",
                                      longest, "\002POP_CK\001", longest.substr(0, 100), "\002"),
                               RecordCrc::kWhole)
                   .ok());
}

TEST_F(AdmissionTest, Limit_IsTheSameForMessagesAndBatchEntries) {
  Start();
  for (const size_t bytes : {kLimit + 1, kPropertiesBytesMax - 4, kLimit}) {
    const int32_t code = bytes > kLimit ? ResponseCode::kMessageIllegal : ResponseCode::kSuccess;
    EXPECT_EQ(Send({.properties = Filler(bytes)}).code, code);
    EXPECT_EQ(Send(BatchWith(Filler(bytes))).code, code);
  }
  Crash();
  Start();
  EXPECT_EQ(PullAll("T").size(), 3u);
}

TEST_F(AdmissionTest, LongOrRepeatedSystemProperties_CountTowardsTheLimit) {
  std::string repeated;
  while (repeated.size() < limits::kProducerPropertiesBytesMax + 100) repeated += "RETRY_TOPIC\001T\002";
  for (const std::string& properties :
       {repeated, "REAL_TOPIC\001" + std::string(32'000, 't'), "UNIQ_KEY\001" + std::string(16'000, 'k'),
        "INNER_MULTI_DISPATCH\001" + std::string(2100, ',')})
    EXPECT_FALSE(AdmitProperties(properties, RecordCrc::kWhole).ok()) << properties.substr(0, 20);
}

TEST_P(LargestMessageTest, Timer_SurvivesEveryKindOfRetry) {
  Start();
  const std::string topic(127, 't');
  ASSERT_EQ(SendLargest({.topic = topic, .properties = "TIMER_DELAY_SEC\0011\002"}).code,
            ResponseCode::kSuccess);
  ExpectEveryKindOfRetry(topic);
}

TEST_P(LargestMessageTest, DelayedTransactionWithLightQueuesAndALongId_SurvivesEveryKindOfRetry) {
  StartWithLightQueues();
  std::string extra = "DELAY\0011\002INNER_MULTI_DISPATCH\001%LMQ%q";
  for (int i = 0; i < 200; ++i) StrAppend(extra, ",%LMQ%q", i);
  const std::string id(6000, 'k');
  const HalfMessage half = HalfMessageOf(id, SendLargest(HalfArguments(id, extra + "\002")));
  ASSERT_EQ(caller_->Call(RequestCode::kEndTransaction, EndHeader(half, kCommit)).code,
            ResponseCode::kSuccess);
  CopyIn("%LMQ%q199");
  ExpectEveryKindOfRetry("T");
}

TEST_F(AdmissionTest, ResentMessageOfAnotherBroker_MayExceedTheLimitWithoutZeros) {
  Start();
  const auto message = [](char fill) {
    return DecodedMessage{.topic = "T", .body = "", .properties = Filler(32'000, fill)};
  };
  EXPECT_EQ(Resend(message('\0'), 1), ResponseCode::kMessageIllegal);
  EXPECT_EQ(Resend(message('x'), 1), ResponseCode::kSuccess);
  EXPECT_EQ(Resend(message('x'), 17), ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(PullAll("%RETRY%G").size(), 1u);
  EXPECT_EQ(PullAll("%DLQ%G").size(), 1u);
}

TEST_F(AdmissionTest, WithoutRecordCrcs_NoRequestStoresANulInProperties) {
  StartWithoutRecordCrcs();
  ASSERT_EQ(Send({.body = std::string(1024, '\0')}).code, ResponseCode::kSuccess);
  for (const SendArguments& send : {SendArguments{.properties = Filler(4)}, BatchWith(Filler(4)),
                                    SendArguments{.topic = "%RETRY%G", .properties = Filler(4)}})
    EXPECT_PRED_FORMAT2(testing::IsSubstring, "NUL byte", Send(send).remark);

  for (const char fill : {'\0', 'x'}) {
    Send({.topic = "DefaultCluster_REPLY_TOPIC",
          .properties = Filler(4, fill),
          .code = RequestCode::kSendReplyMessageV2});
    proto::RecallMessageRequestHeader recall;
    recall.topic = "T";
    recall.recall_handle =
        EncodeRecallHandle({"T", "b0", broker_env_->clock().WallMillis() + 60'000, std::string(8, fill)});
    caller_->Call(RequestCode::kRecallMessage, recall);
  }
  Run(seconds(1));
  EXPECT_EQ(PullAll("DefaultCluster_REPLY_TOPIC").size(), 1u);
  EXPECT_EQ(PullAll("rmq_sys_wheel_timer").size(), 1u);
}

}  // namespace
}  // namespace orbitmq::broker
