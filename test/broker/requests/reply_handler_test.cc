// SPDX-License-Identifier: Apache-2.0
// Request-reply messaging: how the broker forwards replies (request codes 324, 325, 326).
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

constexpr char kReplies[] = "DefaultCluster_REPLY_TOPIC";

class ReplyHandlerTest : public BrokerFixture {
 protected:
  using Code = proto::ResponseCode;
  struct Requester {
    std::unique_ptr<Caller> caller;
    std::shared_ptr<std::vector<proto::Command>> received;
  };
  // `response` is the requester's response to each pushed reply. With nullopt, it never responds.
  Requester Connect(const std::string& id, std::optional<proto::Command> response = proto::Command{}) {
    auto caller = NewCaller(id, "10.0.1." + std::to_string(hosts_.size()));
    auto received =
        caller->RecordRequests(proto::RequestCode::kPushReplyMessageToClient, std::move(response));
    proto::HeartbeatData heartbeat;
    heartbeat.client_id = id;
    heartbeat.producer_data_set.push_back({"requesters"});
    EXPECT_EQ(caller->CallWithoutHeader(proto::RequestCode::kHeartBeat, proto::EncodeBody(heartbeat)).code,
              0);
    return {std::move(caller), std::move(received)};
  }
  static SendArguments To(const std::string& id, std::string body = "pong") {
    return {.topic = kReplies,
            .body = std::move(body),
            .properties = PropertiesFromMap({{"REPLY_TO_CLIENT", id}, {"CORRELATION_ID", "7"}}),
            .code = proto::RequestCode::kSendReplyMessageV2};
  }
};

TEST_F(ReplyHandlerTest, Reply_InBothForms_ReachesOnlyItsRequesterAndIsStored) {
  Start();
  const Requester requester = Connect("one");
  const Requester other = Connect("other");
  SendArguments reply = To("one");
  EXPECT_EQ(Send(reply).code, Code::kSuccess);
  reply.code = proto::RequestCode::kSendReplyMessage;
  const auto response = proto::DecodeHeader<proto::SendMessageResponseHeader>(Send(reply));
  ASSERT_TRUE(response.ok());
  EXPECT_EQ(response->queue_offset, 1);
  EXPECT_EQ(response->msg_id.size(), 32U);
  EXPECT_TRUE(other.received->empty());
  ASSERT_EQ(requester.received->size(), 2U);
  EXPECT_EQ(requester.received->back().JoinedBody().view(), "pong");
  const auto push = proto::DecodeHeader<proto::ReplyMessageRequestHeader>(requester.received->back());
  ASSERT_TRUE(push.ok());
  EXPECT_EQ(FindProperty(push->properties, "CORRELATION_ID"), "7");
  EXPECT_TRUE(FindProperty(push->properties, "PUSH_REPLY_TIME"));
  EXPECT_EQ(push->store_host, "10.0.0.1:10911");
  EXPECT_EQ(PullAll(kReplies).size(), 2U);
}

TEST_F(ReplyHandlerTest, Reply_StorageDisabled_IsDeliveredButNotStored) {
  BrokerOptions options = Options();
  options.store_reply_message_enable = false;
  Start(options);
  const Requester requester = Connect("one");
  EXPECT_EQ(Send(To("one")).code, Code::kSuccess);
  EXPECT_EQ(requester.received->size(), 1U);
  EXPECT_TRUE(PullAll(kReplies).empty());
}

TEST_F(ReplyHandlerTest, Reply_EmptyOrForAnotherTopic_IsDeliveredButNotStored) {
  Start();
  CreateTopic("T");
  const Requester requester = Connect("one");
  SendArguments elsewhere = To("one");
  elsewhere.topic = "T";
  EXPECT_EQ(Send(elsewhere).code, Code::kSuccess);
  EXPECT_EQ(Send(To("one", "")).code, Code::kSuccess);
  EXPECT_EQ(requester.received->size(), 2U);
  EXPECT_TRUE(PullAll("T").empty());
  EXPECT_TRUE(PullAll(kReplies).empty());
}

TEST_F(ReplyHandlerTest, Reply_InvalidQueueAndFlags_IsStoredAsPlainMessage) {
  Start();
  const Requester requester = Connect("one");
  SendArguments odd = To("one");
  odd.queue_id = 99;
  odd.sys_flag = WithTransactionType(0, TransactionType::kPrepared);
  EXPECT_EQ(Send(odd).code, Code::kSuccess);
  EXPECT_EQ(PullAll(kReplies).size(), 1U);
}

TEST_F(ReplyHandlerTest, Reply_CannotBeForwarded_ReturnsTheReason) {
  Start();
  proto::Command rejection;
  rejection.code = Code::kSystemError;
  rejection.remark = "not now";
  const Requester requester = Connect("one", rejection);
  EXPECT_EQ(Send(To("one")).remark, "the requester <one> did not confirm the reply: not now");
  EXPECT_EQ(Send(To("one", std::string((1 << 20) + 1, 'x'))).code, Code::kMessageIllegal);
  EXPECT_EQ(Send(To("")).remark, "reply message properties[REPLY_TO_CLIENT] is null");
  requester.caller->Disconnect();
  const proto::Command disconnected = Send(To("one"));
  EXPECT_EQ(disconnected.code, Code::kSystemError);
  EXPECT_EQ(disconnected.remark, "push reply message fail, channel of <one> not found.");
}

TEST_F(ReplyHandlerTest, Requester_Reconnected_IsFoundAfterItsOldConnectionCloses) {
  Start();
  const Requester old = Connect("one");
  const Requester reconnected = Connect("one");
  EXPECT_EQ(Send(To("one")).code, Code::kSuccess);
  old.caller->Disconnect();
  EXPECT_EQ(Send(To("one")).code, Code::kSuccess);
  EXPECT_EQ(reconnected.received->size(), 2U);
}

TEST_F(ReplyHandlerTest, Requester_Unresponsive_FillsOnlyItsOwnQuotaUntilTheTimeout) {
  BrokerOptions options = Options();
  options.store_reply_message_enable = false;
  Start(options);
  const Requester unresponsive = Connect("unresponsive", std::nullopt);
  const Requester other = Connect("other");
  const std::string large(1 << 20, 'x');
  const auto begin = [&] {
    return caller_->CallAsync(SendRequest(To("unresponsive", large)), std::chrono::seconds(30));
  };
  const auto first = begin();
  for (int i = 1; i < 15; ++i) begin();
  EXPECT_EQ(Send(To("unresponsive", large)).code, Code::kSystemBusy);
  EXPECT_EQ(Send(To("other", large)).code, Code::kSuccess);
  EXPECT_FALSE(first->has_value());
  Run(std::chrono::seconds(11));
  ASSERT_TRUE(first->has_value());
  EXPECT_EQ((*first)->code, Code::kSystemError);
  begin();  // Still unconfirmed when the broker stops.
  Run(std::chrono::seconds(1));
  EXPECT_EQ(unresponsive.received->size(), 16U);
  Stop();
}

}  // namespace
}  // namespace orbitmq::broker
