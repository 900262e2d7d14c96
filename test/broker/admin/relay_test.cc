// SPDX-License-Identifier: Apache-2.0
// Requests that the broker relays to consumers on behalf of an admin tool.
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/rpc/limits.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class RelayTest : public BrokerFixture {
 protected:
  // Registers a consumer in group G, subscribed to T, that reports `language` as its client language.
  std::unique_ptr<Caller> Join(const std::string& name, const std::string& ip, proto::Language language,
                               proto::MessageModel model = proto::MessageModel::kClustering) {
    auto consumer = NewCaller(name, ip);
    proto::HeartbeatData data;
    data.client_id = name;
    proto::ConsumerData member;
    member.group_name = "G";
    member.message_model = model;
    member.subscription_data_set.push_back(*BuildSubscription("T", "*"));
    data.consumer_data_set.push_back(std::move(member));
    Command heartbeat = proto::MakeRequest(RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{});
    heartbeat.language = language;
    heartbeat.body.emplace_back(proto::EncodeBody(data));
    EXPECT_EQ(consumer->Call(std::move(heartbeat)).code, ResponseCode::kSuccess);
    return consumer;
  }
  // Starts a broker that pushes offset resets to clients. T has 5 messages, and G has committed offset 2.
  void StartPushingResetsAt2Of5() {
    BrokerOptions options = Options();
    options.use_server_side_reset_offset = false;
    Start(options);
    for (int i = 0; i < 5; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    Run(milliseconds(200));
    ASSERT_EQ(Pull({}).code, ResponseCode::kSuccess);
    ASSERT_EQ(CommitOffset("T", 2).code, ResponseCode::kSuccess);
  }
  static Command StatusResponse(int64_t offset) {
    proto::GetConsumerStatusBody body;
    body.message_queue_table[{"T", "b0", 0}] = offset;
    Command response;
    response.body.emplace_back(proto::EncodeBody(body));
    return response;
  }
  static Command StatusRequest(const std::string& client = {}) {
    proto::GetConsumerStatusRequestHeader header;
    header.topic = "T";
    header.group = "G";
    header.client_addr = client;
    return proto::MakeRequest(RequestCode::kInvokeBrokerToGetConsumerStatus, header);
  }
  static proto::ConsumeMessageDirectlyResultRequestHeader ConsumeDirectlyHeader(
      const std::string& message_id) {
    proto::ConsumeMessageDirectlyResultRequestHeader header;
    header.consumer_group = "G";
    header.client_id = "c1";
    header.msg_id = message_id;
    header.topic = "T";
    return header;
  }
};

TEST_F(RelayTest, ConsumerStatus_IsCollectedFromEveryMember) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const Command offline = caller_->Call(StatusRequest());
  EXPECT_EQ(offline.code, ResponseCode::kSystemError);
  EXPECT_EQ(offline.remark, "No Any Consumer online in the consumer group: [G]");
  auto first = Join("c1", "10.0.0.3", proto::Language::kJava);
  auto second = Join("c2", "10.0.0.4", proto::Language::kJava);
  const auto received = first->CountRequests(RequestCode::kGetConsumerStatusFromClient, StatusResponse(5));
  second->CountRequests(RequestCode::kGetConsumerStatusFromClient, StatusResponse(7));
  const Command both = caller_->Call(StatusRequest());
  ASSERT_EQ(both.code, ResponseCode::kSuccess) << both.remark;
  const auto body = proto::DecodeBody<proto::GetConsumerStatusBody>(both.JoinedBody().view());
  ASSERT_TRUE(body.ok());
  ASSERT_EQ(body->consumer_table.size(), 2u);
  EXPECT_EQ(body->consumer_table.at("c1").at({"T", "b0", 0}), 5);
  EXPECT_EQ(body->consumer_table.at("c2").at({"T", "b0", 0}), 7);
  const Command single = caller_->Call(StatusRequest("c2"));
  const auto only = proto::DecodeBody<proto::GetConsumerStatusBody>(single.JoinedBody().view());
  ASSERT_TRUE(only.ok());
  EXPECT_EQ(only->consumer_table.size(), 1u);
  EXPECT_EQ(*received, 1) << "c1 must not receive the second request";
}

TEST_F(RelayTest, ConsumerStatus_UnresponsiveMember_IsOmitted) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  auto first = Join("c1", "10.0.0.3", proto::Language::kJava);
  auto unresponsive = Join("c2", "10.0.0.4", proto::Language::kJava);
  first->CountRequests(RequestCode::kGetConsumerStatusFromClient, StatusResponse(5));
  unresponsive->CountRequests(RequestCode::kGetConsumerStatusFromClient, std::nullopt);
  const Command reply = caller_->Call(StatusRequest(), seconds(10));
  ASSERT_EQ(reply.code, ResponseCode::kSuccess);
  const auto body = proto::DecodeBody<proto::GetConsumerStatusBody>(reply.JoinedBody().view());
  ASSERT_TRUE(body.ok());
  EXPECT_EQ(body->consumer_table.size(), 1u);
  EXPECT_TRUE(body->consumer_table.contains("c1"));
}

TEST_F(RelayTest, Relay_UnresponsiveConsumer_DoesNotBlockOtherRequests) {
  Start();
  auto consumer = NewCaller("unresponsive", "10.0.0.3");
  const auto received = consumer->CountRequests(RequestCode::kGetConsumerRunningInfo, std::nullopt);
  const auto received_status =
      consumer->CountRequests(RequestCode::kGetConsumerStatusFromClient, std::nullopt);
  ASSERT_EQ(Heartbeat(*consumer, "c2", "G", "T").code, ResponseCode::kSuccess);
  proto::GetConsumerRunningInfoRequestHeader info;
  info.consumer_group = "G";
  info.client_id = "c2";
  proto::GetConsumerStatusRequestHeader status;
  status.topic = "T";
  status.group = "G";
  // Together these requests exceed the in-flight limit of one connection.
  const std::string large(limits::kConnectionBytesInFlightMax / 4, 'x');
  for (int i = 0; i < 3; ++i) {
    for (Command request : {proto::MakeRequest(RequestCode::kGetConsumerRunningInfo, info),
                            proto::MakeRequest(RequestCode::kInvokeBrokerToGetConsumerStatus, status)}) {
      request.body.emplace_back(std::string(large));
      caller_->CallAsync(std::move(request), seconds(20));
    }
  }
  EXPECT_EQ(caller_->Call(SendRequest({}), seconds(2)).code, ResponseCode::kSuccess);
  EXPECT_EQ(*received, 3);
  EXPECT_EQ(*received_status, 3);
}

TEST_F(RelayTest, ConsumeDirectly_StoredMessage_ReachesTheConsumerIntact) {
  Start();
  const Command sent = Send({.body = "payload", .properties = "k\x01v\x02"});
  ASSERT_EQ(sent.code, ResponseCode::kSuccess);
  const std::string id = *sent.ext.Find("msgId");
  const Command absent = caller_->Call(RequestCode::kConsumeMessageDirectly, ConsumeDirectlyHeader(id));
  EXPECT_EQ(absent.code, ResponseCode::kSystemError);
  EXPECT_EQ(absent.remark, "The Consumer <G> <c1> not online");
  auto consumer = Join("c1", "10.0.0.3", proto::Language::kJava);
  Command response;
  response.remark = "consumed";
  const auto requests = consumer->RecordRequests(RequestCode::kConsumeMessageDirectly, response);
  const Command reply = caller_->Call(RequestCode::kConsumeMessageDirectly, ConsumeDirectlyHeader(id));
  EXPECT_EQ(reply.code, ResponseCode::kSuccess);
  EXPECT_EQ(reply.remark, "consumed");
  ASSERT_EQ(requests->size(), 1u);
  const auto message = Decode(requests->front());
  ASSERT_EQ(message.size(), 1u);
  EXPECT_EQ(message[0].body, "payload");
  EXPECT_EQ(*requests->front().ext.Find("brokerName"), "b0");
  EXPECT_EQ(*requests->front().ext.Find("msgId"), id);
}

TEST_F(RelayTest, ConsumeDirectly_BadOrUnknownId_IsAnErrorThatNamesIt) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  auto consumer = Join("c1", "10.0.0.3", proto::Language::kJava);
  const auto received = consumer->CountRequests(RequestCode::kConsumeMessageDirectly, Command{});
  const std::string unknown_id = "0A00000100002A9F00000000000FFFFF";
  for (const std::string& id : {std::string("no id"), std::string(), unknown_id}) {
    const Command reply = caller_->Call(RequestCode::kConsumeMessageDirectly, ConsumeDirectlyHeader(id));
    EXPECT_EQ(reply.code, ResponseCode::kSystemError) << id;
    EXPECT_NE(reply.remark.find(id), std::string::npos) << reply.remark;
  }
  EXPECT_EQ(*received, 0);
}

TEST_F(RelayTest, Relay_UnresponsiveConsumer_ReturnsConsumeMessageTimeout) {
  Start();
  const Command sent = Send();
  auto consumer = Join("c1", "10.0.0.3", proto::Language::kJava);
  consumer->CountRequests(RequestCode::kConsumeMessageDirectly, std::nullopt);
  const Command reply = caller_->Call(proto::MakeRequest(RequestCode::kConsumeMessageDirectly,
                                                         ConsumeDirectlyHeader(*sent.ext.Find("msgId"))),
                                      seconds(15));
  EXPECT_EQ(reply.code, ResponseCode::kConsumeMsgTimeout) << reply.remark;
}

TEST_F(RelayTest, Reset_BroadcastingGroup_ReachesEachMemberOnce) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  auto java = Join("c1", "10.0.0.3", proto::Language::kJava, proto::MessageModel::kBroadcasting);
  auto cpp = Join("c2", "10.0.0.4", proto::Language::kCpp, proto::MessageModel::kBroadcasting);
  const auto to_java = java->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  const auto to_cpp = cpp->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset).code, ResponseCode::kSuccess);
  Run(milliseconds(500));
  EXPECT_EQ(to_java->size(), 1u);
  EXPECT_EQ(to_cpp->size(), 1u);
  EXPECT_EQ(Pull({}).code, ResponseCode::kSuccess);
}

TEST_F(RelayTest, Reset_ParkedPull_ReturnsImmediately) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto pull = caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(15)}), seconds(30));
  Run(milliseconds(200));
  ASSERT_FALSE(pull->has_value());
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset).code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_TRUE(pull->has_value());
  EXPECT_EQ((*pull)->code, ResponseCode::kPullOffsetMoved);
}

TEST_F(RelayTest, PushedReset_IsEncodedForEachMembersLanguage) {
  BrokerOptions options = Options();
  options.use_server_side_reset_offset = false;
  Start(options);
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(Pull({}).code, ResponseCode::kSuccess);
  ASSERT_EQ(CommitOffset("T", 3).code, ResponseCode::kSuccess);
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  reset.timestamp = 0;
  const Command offline = caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset);
  EXPECT_EQ(offline.code, ResponseCode::kConsumerNotOnline);
  auto java = Join("c1", "10.0.0.3", proto::Language::kJava);
  auto cpp = Join("c2", "10.0.0.4", proto::Language::kCpp);
  const auto to_java = java->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  const auto to_cpp = cpp->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  const Command reply = caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset);
  ASSERT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
  Run(milliseconds(500));
  ASSERT_EQ(to_java->size(), 1u);
  ASSERT_EQ(to_cpp->size(), 1u);
  EXPECT_EQ(*to_java->front().ext.Find("topic"), "T");
  EXPECT_EQ(*to_java->front().ext.Find("group"), "G");
  const Bytes map = to_java->front().JoinedBody();
  EXPECT_NE(map.view().find(R"("offsetTable":{{)"), std::string_view::npos) << map.view();
  const Bytes list = to_cpp->front().JoinedBody();
  EXPECT_NE(list.view().find(R"("offsetTable":[{)"), std::string_view::npos) << list.view();
  for (const std::string_view body : {map.view(), list.view()}) {
    const auto table = proto::DecodeBody<proto::ResetOffsetBody>(body);
    ASSERT_TRUE(table.ok());
    EXPECT_EQ(table->offset_table.at({"T", "b0", 0}), 0);
  }
  EXPECT_EQ(CommittedOffset("T"), 3) << "the consumers apply and commit the reset, not the broker";
}

TEST_F(RelayTest, PushedReset_WithoutForce_NeverMovesForward) {
  ASSERT_NO_FATAL_FAILURE(StartPushingResetsAt2Of5());
  auto java = Join("c1", "10.0.0.3", proto::Language::kJava);
  const auto pushed = java->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  reset.timestamp = -1;
  for (const bool force : {false, true}) {
    reset.force = force;
    ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset).code, ResponseCode::kSuccess);
    Run(milliseconds(500));
    ASSERT_EQ(pushed->size(), force ? 2u : 1u);
    const auto table = proto::DecodeBody<proto::ResetOffsetBody>(pushed->back().JoinedBody().view());
    ASSERT_TRUE(table.ok());
    EXPECT_EQ(table->offset_table.at({"T", "b0", 0}), force ? 5 : 2);
  }
}

TEST_F(RelayTest, PushedReset_ExplicitOffset_AffectsOnlyThatQueue) {
  ASSERT_NO_FATAL_FAILURE(StartPushingResetsAt2Of5());
  auto java = Join("c1", "10.0.0.3", proto::Language::kJava);
  const auto pushed = java->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  reset.timestamp = -1;
  reset.queue_id = 0;
  reset.offset = 4;
  ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset).code, ResponseCode::kSuccess);
  Run(milliseconds(500));
  ASSERT_EQ(pushed->size(), 1u);
  const auto table = proto::DecodeBody<proto::ResetOffsetBody>(pushed->back().JoinedBody().view());
  ASSERT_TRUE(table.ok());
  EXPECT_EQ(table->offset_table.size(), 1u);
  EXPECT_EQ(table->offset_table.at({"T", "b0", 0}), 4) << "an explicit offset does not require force";
}

}  // namespace
}  // namespace orbitmq::broker
