// SPDX-License-Identifier: Apache-2.0
// The requests that a broker forwards to a push consumer.
#include <optional>
#include <string>
#include <utility>

#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "orbitmq/push_consumer.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/codes.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

class ConsumerRequestTest : public ConsumerTest {
 protected:
  std::optional<Result<proto::Command>> CallClient(proto::Command command) {
    std::optional<Result<proto::Command>> reply;
    a_->fake.CallClient(std::move(command), [&](Result<proto::Command> r) { reply = std::move(r); });
    RunUntil(seconds(6), [&] { return reply.has_value(); });
    return reply;
  }
};

TEST_F(ConsumerRequestTest, RunningInfo_ReportsQueuesAndSubscriptions) {
  RouteToA(2);
  StoreMany(0, 4);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(4));
  Run(seconds(1));
  proto::GetConsumerRunningInfoRequestHeader header;
  header.consumer_group = kGroup;
  header.client_id = consumer_->client_id();
  const auto reply = CallClient(proto::MakeRequest(RequestCode::kGetConsumerRunningInfo, header));
  ASSERT_TRUE(reply && reply->ok());
  const auto info = proto::DecodeBody<proto::ConsumerRunningInfo>((*reply)->JoinedBody().view());
  ASSERT_TRUE(info.ok()) << info.status().ToString();
  EXPECT_EQ(info->properties.at("PROP_CONSUME_TYPE"), "CONSUME_PASSIVELY");
  ASSERT_EQ(info->mq_table.size(), 2u);
  EXPECT_EQ(info->mq_table.at(Queue(0)).commit_offset, 4);
  EXPECT_EQ(info->subscription_set.size(), 2u);
  EXPECT_GT(info->status_table.at(kTopic).consume_ok_tps, 0.0);

  header.consumer_group = "unknown";
  const auto rejected = CallClient(proto::MakeRequest(RequestCode::kGetConsumerRunningInfo, header));
  ASSERT_TRUE(rejected && rejected->ok());
  EXPECT_EQ((*rejected)->code, ResponseCode::kSystemError);
}

TEST_F(ConsumerRequestTest, RunningInfo_DuringACall_NamesItsMessage) {
  RouteToA(1);
  StoreMany(0, 2);
  std::optional<proto::RunningCall> reported;
  std::string id;
  StartConsumer(ConsumerOptions(), RecordingListener([&](const ReceivedMessage& message, ConsumeContext&) {
                  if (message.queue_offset() != 1) return ConsumeResult::kSuccess;
                  Run(seconds(70));
                  proto::GetConsumerRunningInfoRequestHeader header;
                  header.consumer_group = kGroup;
                  const auto reply =
                      CallClient(proto::MakeRequest(RequestCode::kGetConsumerRunningInfo, header));
                  const Bytes body = reply.value().value().JoinedBody();
                  reported = proto::DecodeBody<proto::ConsumerRunningInfo>(body.view()).value().longest_call;
                  id = message.message_id();
                  return ConsumeResult::kSuccess;
                }));
  Run(seconds(80));
  ASSERT_TRUE(reported);
  EXPECT_EQ(*reported, (proto::RunningCall{Queue(0), id, 1, reported->running_ms}));
  EXPECT_GE(reported->running_ms, 70'000);
}

TEST_F(ConsumerRequestTest, Status_ReportsOffsets) {
  RouteToA(2);
  StoreMany(1, 3);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(3));
  Run(seconds(1));
  const auto reply =
      CallClient(proto::MakeRequest(RequestCode::kGetConsumerStatusFromClient,
                                    proto::GetConsumerStatusRequestHeader{kTopic, kGroup, {}, {}}));
  ASSERT_TRUE(reply && reply->ok());
  const auto body = proto::DecodeBody<proto::GetConsumerStatusBody>((*reply)->JoinedBody().view());
  ASSERT_TRUE(body.ok());
  EXPECT_EQ(body->message_queue_table.at(Queue(1)), 3);
}

TEST_F(ConsumerRequestTest, ConsumeDirectly_CallsListenerAndReturnsResult) {
  RouteToA(1);
  StartConsumer(ConsumerOptions(), RecordingListener([](const ReceivedMessage& message, ConsumeContext&) {
                  return message.body() == "bad" ? ConsumeResult::kReconsumeLater : ConsumeResult::kSuccess;
                }));
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return a_->fake.last_heartbeat().has_value(); }));
  const std::pair<std::string, proto::CMResult> cases[] = {{"good", proto::CMResult::kCrSuccess},
                                                           {"bad", proto::CMResult::kCrLater}};
  for (const auto& [body, expected] : cases) {
    RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kNone};
    RecordFields fields;
    fields.topic = kTopic;
    fields.body = body;
    ASSERT_TRUE(AppendRecord(fields, draft).ok());
    proto::ConsumeMessageDirectlyResultRequestHeader header;
    header.consumer_group = kGroup;
    proto::Command request = proto::MakeRequest(RequestCode::kConsumeMessageDirectly, header);
    request.body.push_back(Bytes(draft.bytes));
    const auto reply = CallClient(std::move(request));
    ASSERT_TRUE(reply && reply->ok());
    const auto result = proto::DecodeBody<proto::ConsumeMessageDirectlyResult>((*reply)->JoinedBody().view());
    ASSERT_TRUE(result.ok());
    EXPECT_EQ(result->consume_result, expected);
  }
  proto::Command garbage = proto::MakeRequest(RequestCode::kConsumeMessageDirectly,
                                              proto::ConsumeMessageDirectlyResultRequestHeader{kGroup});
  garbage.body.push_back(Bytes(std::string("garbage")));
  const auto rejected = CallClient(std::move(garbage));
  ASSERT_TRUE(rejected && rejected->ok());
  EXPECT_EQ((*rejected)->code, ResponseCode::kSystemError);
}

TEST_F(ConsumerRequestTest, ResetOffset_BothForms_RewindsTheQueue) {
  RouteToA(1);
  StoreMany(0, 5);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(5));
  const std::string forms[] = {R"({"offsetTable":{{"brokerName":"a","queueId":0,"topic":"T"}:2}})",
                               R"({"offsetTable":[{"brokerName":"a","offset":2,"queueId":0,"topic":"T"}]})"};
  int expected = 1;
  for (const std::string& form : forms) {
    ++expected;
    proto::ResetOffsetRequestHeader header;
    header.topic = kTopic;
    header.group = kGroup;
    proto::Command reset = proto::MakeRequest(RequestCode::kResetConsumerClientOffset, header);
    reset.body.push_back(Bytes(form));
    a_->fake.Notify(std::move(reset));
    EXPECT_TRUE(RunUntil(seconds(5), [&] { return seen_["q0-4"] == expected; })) << form;
    EXPECT_EQ(seen_["q0-2"], expected);
    EXPECT_EQ(seen_["q0-1"], 1);
  }
}

}  // namespace
}  // namespace orbitmq::client
