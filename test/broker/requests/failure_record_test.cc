// SPDX-License-Identifier: Apache-2.0
// How retries and dead letters record the failure that a consumer reports.
#include <string>

#include "broker/config/limits.h"
#include "broker/message/admission.h"
#include "common/base/utf8.h"
#include "remoting/protocol/headers/failure_fields.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class FailureRecordTest : public PopServiceTest {
 protected:
  DecodedMessage Last(const std::string& topic) {
    Run(seconds(2));
    const auto messages = PullAll(topic);
    return messages.at(messages.size() - 1);
  }
  // Sends the message back, and returns its retry or dead letter.
  DecodedMessage Fail(const DecodedMessage& message, const ConsumeFailure& failure, int32_t level = 1) {
    const proto::ConsumerSendMsgBackRequestHeader header{message.log_offset, "G", level};
    const Command request = proto::MakeRequest(RequestCode::kConsumerSendMsgBack, header);
    EXPECT_EQ(CallLeader(proto::WithFailureFields(request, failure)).code, ResponseCode::kSuccess);
    return Last(level < 0 ? DlqTopic("G") : RetryTopic("G"));
  }
  void Postpone(const PoppedMessage& message, const ConsumeFailure& failure) {
    auto header = HeaderFor<proto::ChangeInvisibleTimeRequestHeader>(message);
    header.invisible_time = 500;
    const Command request = proto::MakeRequest(RequestCode::kChangeMessageInvisibletime, header);
    EXPECT_EQ(CallLeader(proto::WithFailureFields(request, failure)).code, ResponseCode::kSuccess);
    Run(seconds(2));
  }
  static std::string ReasonIn(const DecodedMessage& message) {
    return std::string(FindProperty(message.properties, property::kFailureReason).value_or("none"));
  }
};

TEST_F(FailureRecordTest, HostileText_IsBoundedAndAddsNoProperty) {
  StartWith("a");
  std::string reason = "\002TAGS\001forged\002\033[2J\xff";
  for (int i = 0; i < 2000; ++i) reason += "\u4e2d";
  const DecodedMessage dead = Fail(Last("T"), {reason, std::string(5000, 'c')}, -1);
  const RecordedFailure failure = FindFailure(dead.properties, dead.reconsume_times).value();
  EXPECT_EQ(FindProperty(dead.properties, property::kTags), "a");
  EXPECT_TRUE(failure.reason.starts_with("\\x02TAGS\\x01forged\\x02\\x1b[2J\\xff\u4e2d")) << failure.reason;
  EXPECT_TRUE(failure.reason.ends_with("...") && IsUtf8(failure.reason));
  EXPECT_LE(failure.reason.size(), kFailureReasonBytesMax);
  EXPECT_EQ(failure.consumer.size(), kFailureConsumerBytesMax);
  EXPECT_EQ(BoundedFailure(failure.reason, failure.consumer).reason, failure.reason);
}

TEST_F(FailureRecordTest, LaterFailureOfAnotherClient_RemovesTheReason) {
  StartWith("a");
  const DecodedMessage retry = Fail(Last("T"), {"first", "c"});
  ASSERT_EQ(ReasonIn(retry), "first");
  EXPECT_FALSE(Fail(retry, {}).properties.contains("FAILURE_"));
  // Apache's brokers store such a copy, and their clients send it to the retry topic.
  EXPECT_FALSE(FindFailure(retry.properties, 2));
  ASSERT_EQ(Send({.topic = "%RETRY%G", .properties = retry.properties, .reconsume_times = 17}).code,
            ResponseCode::kSuccess);
  EXPECT_FALSE(Last(DlqTopic("G")).properties.contains("FAILURE_"));
}

TEST_F(FailureRecordTest, Pop_ReasonSurvivesAReleaseButNotAnExpiry) {
  StartWith("a");
  Postpone(Pop().at(0), {"first", "c"});
  PoppedMessage retry = Pop().at(0);
  EXPECT_EQ(ReasonIn(retry), "first");
  ASSERT_EQ(ChangeInvisibleTime(retry, Millis(0), true), ResponseCode::kSuccess);
  Run(seconds(1));
  retry = Pop({.invisible = seconds(1)}).at(0);
  EXPECT_TRUE(FindFailure(retry.properties, retry.reconsume_times));
  Run(seconds(2));
  EXPECT_FALSE(Pop().at(0).properties.contains("FAILURE_"));
}

TEST_F(FailureRecordTest, OrderedPop_ReasonOfAnEarlierDelivery_IsNotInTheDeadLetter) {
  StartWith("a");
  SetRetriesMax("G", 1);
  Postpone(Pop({.ordered = true}).at(0), {"first", "c"});
  ASSERT_EQ(Pop({.invisible = seconds(1), .ordered = true}).size(), 1u);
  EXPECT_EQ(ReasonIn(Last(DlqTopic("G"))), "none");
}

TEST_F(FailureRecordTest, ApplicationsOwnProperty_IsKept) {
  StartWith("");
  ASSERT_EQ(Send({.properties = "FAILURE_REASON\001card declined\002"}).code, ResponseCode::kSuccess);
  const DecodedMessage dead = Fail(Fail(Last("T"), {"first", "c"}), {"second", "c"}, -1);
  EXPECT_EQ(ReasonIn(dead), "card declined");
  EXPECT_FALSE(FindFailure(dead.properties, dead.reconsume_times));
}

TEST_F(FailureRecordTest, PropertiesNearTheLimit_StayAdmissible) {
  Start(PopFixture::Options());
  const ConsumeFailure longest{std::string(kFailureReasonBytesMax, 'r'),
                               std::string(kFailureConsumerBytesMax, 'c')};
  for (const size_t bytes : {size_t{28'000}, size_t{29'500}, limits::kBinaryPropertiesBytesMax}) {
    const std::string properties = "p\001" + std::string(bytes - 3, '\0') + "\002";
    ASSERT_EQ(Send({.properties = properties}).code, ResponseCode::kSuccess);
    const DecodedMessage retry = Fail(Last("T"), longest);
    const DecodedMessage dead = Fail(retry, longest, -1);
    for (const DecodedMessage& copy : {retry, dead}) {
      EXPECT_TRUE(copy.properties.contains(properties));
      EXPECT_EQ(copy.record_crc, RecordCrcCheck::kMatches);
      EXPECT_TRUE(AdmitProperties(copy.properties, RecordCrc::kWhole).ok());
      EXPECT_EQ(ReasonIn(copy), bytes == 28'000 ? longest.reason : "none");
    }
  }
}

}  // namespace
}  // namespace orbitmq::broker
