// SPDX-License-Identifier: Apache-2.0
// The topic attribute reserve.time as clients see it. The tests move the wall clock to let hours pass.
#include <string>

#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class ReserveTimeTest : public PopServiceTest {
 protected:
  void SetReserveTime(const std::string& value) {
    ASSERT_EQ(CreateTopic("T", 2, 6, "+reserve.time=" + value).code, ResponseCode::kSuccess);
  }
  void PassHours(int count) {
    slave_host_.skew = broker_host_.skew += hours(count);
    Run(seconds(25));
  }
  int64_t MinOffsetAt(const Endpoint& at) {
    const Command reply = caller_->CallAt(
        at, proto::MakeRequest(RequestCode::kGetMinOffset, proto::GetMinOffsetRequestHeader{.topic = "T"}));
    return proto::DecodeHeader<proto::GetMinOffsetResponseHeader>(reply).value().offset;
  }
  proto::TopicRetentionBody RetentionAt(const Endpoint& at, const std::string& after = {}) {
    return BodyOf<proto::TopicRetentionBody>(caller_->CallAt(
        at,
        proto::MakeRequest(RequestCode::kGetTopicRetention, proto::GetTopicRetentionRequestHeader{after})));
  }
};

TEST_F(ReserveTimeTest, Expired_IsHiddenFromPullsQueriesAndLag) {
  StartWith("", Master());
  SetReserveTime("1");
  const SendArguments keyed{.properties = "KEYS\x01k\x02UNIQ_KEY\x01u\x02"};
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Send(keyed).code, ResponseCode::kSuccess);
  Run(seconds(1));
  const int64_t old = PullAll("T").at(2).log_offset;
  ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  PassHours(1);
  ASSERT_EQ(Send(keyed).code, ResponseCode::kSuccess);
  Run(seconds(1));

  const Command behind = Pull({.offset = 1});
  EXPECT_EQ(behind.code, ResponseCode::kPullRetryImmediately);
  EXPECT_EQ(proto::DecodeHeader<proto::PullMessageResponseHeader>(behind).value().next_begin_offset, 3);
  proto::GetConsumeStatsRequestHeader progress;
  progress.consumer_group = "G";
  const auto stats = BodyOf<proto::ConsumeStats>(caller_->Call(RequestCode::kGetConsumeStats, progress));
  EXPECT_EQ(stats.offset_table.begin()->second.consumer_offset, 3);
  EXPECT_EQ(stats.deleted_unread, 2);
  EXPECT_TRUE(Logged("INFO messages expired before a group had read them group=G topic=T messages=2"));

  for (const char* value : {"1", "48"}) {
    SetReserveTime(value);
    PassHours(0);
    const proto::QueryMessageRequestHeader query{
        .topic = "T", .key = "k", .max_num = 32, .end_timestamp = INT64_MAX};
    EXPECT_EQ(Decode(caller_->Call(RequestCode::kQueryMessage, query)).size(), 1u) << value;
    const Command viewed =
        caller_->Call(RequestCode::kViewMessageById, proto::ViewMessageRequestHeader{"T", old});
    EXPECT_NE(viewed.remark.find("reserve.time"), std::string::npos) << viewed.remark;
  }
  EXPECT_EQ(SendBack(old, 1).code, ResponseCode::kSuccess) << "a consumer may still hold the message";
}

TEST_F(ReserveTimeTest, DefaultAndHugeValues_HideNothing) {
  StartWith("a", Master());
  for (const char* value : {"-1", "0", "9223372036854775807"}) {
    SetReserveTime(value);
    PassHours(2);
    EXPECT_EQ(MinOffsetAt(kMaster), 0) << value;
  }
  EXPECT_EQ(RetentionAt(kMaster).topics.at(0).reserve_hours, 1'000'000);
  EXPECT_TRUE(RetentionAt(kMaster, "T").topics.empty());
}

TEST_F(ReserveTimeTest, ExpiredWhileDown_IsHiddenFromTheFirstRequest) {
  StartWith("ab", Master());
  SetReserveTime("1");
  Run(seconds(2));
  Crash();
  broker_host_.skew += hours(1);
  Start(Master());
  EXPECT_EQ(MinOffsetAt(kMaster), 2);
}

TEST_F(ReserveTimeTest, InFlightPopsExpire_ConsumersContinue) {
  StartWith("ab", Master());
  SetReserveTime("1");
  PassHours(0);
  broker_host_.skew += minutes(59);
  const PopArguments ordered{.group = "Ordered", .invisible = minutes(2), .ordered = true};
  ASSERT_EQ(PopAsText({.invisible = minutes(2)}), "a0 b0");
  ASSERT_EQ(PopAsText(ordered), "a0 b0");
  SendLetters("c");
  Run(minutes(3));
  ASSERT_EQ(MinOffsetAt(kMaster), 2);
  for (const PopArguments& arguments : {PopArguments{}, ordered}) {
    const auto popped = Pop(arguments);
    ASSERT_EQ(FormatDeliveries(popped), "c0") << arguments.group;
    Ack(popped[0]);
    Run(seconds(2));
    EXPECT_EQ(CommittedOffset("T", 0, arguments.group), 3) << arguments.group;
  }
}

TEST_F(ReserveTimeTest, Slave_HoldsAndHidesLikeItsMaster) {
  const auto with_small_segments = [](BrokerOptions options) {
    options.max_message_size = 32 << 10;
    options.mapped_file_size_commit_log = 112 << 10;
    options.file_reserved_time = 1;
    options.written.emplace("fileReservedTime");
    options.delete_when = "0;1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;16;17;18;19;20;21;22;23";
    return options;
  };
  StartWith("ab", with_small_segments(Master()));
  StartSlave(with_small_segments(Slave()));
  for (int i = 0; i < 12; ++i)
    ASSERT_EQ(Send({.topic = "Other", .body = std::string(30'000, 'x')}).code, ResponseCode::kSuccess);
  PassHours(0);
  // The slave's saved table lacks the attribute when it starts again.
  StopSlave();
  SetReserveTime("5");
  PassHours(2);
  StartSlave(with_small_segments(Slave()));
  PassHours(0);
  for (const Endpoint& at : {kMaster, kSlave}) {
    EXPECT_EQ(MinOffsetAt(at), 0);
    EXPECT_GE(RetentionAt(at).topics.at(0).held_bytes, 3 * (112 << 10));
  }
  PassHours(3);
  for (const Endpoint& at : {kMaster, kSlave}) {
    EXPECT_EQ(MinOffsetAt(at), 2);
    EXPECT_LT(RetentionAt(at).log_bytes, 2 * (112 << 10));
  }
}

}  // namespace
}  // namespace orbitmq::broker
