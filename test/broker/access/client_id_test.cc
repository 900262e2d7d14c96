// SPDX-License-Identifier: Apache-2.0
// Two users whose clients have the same id, as Java applications on one host do by default.
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "test/broker/access/access_fixture.h"

namespace orbitmq::broker::access {
namespace {

class EqualClientIdsTest : public AccessFixture {
 protected:
  static constexpr char kId[] = "10.0.0.5@DEFAULT";

  void SetUp() override {
    Start(Secured());
    ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
    const AclEntries rights{Allow("Topic:*", "Pub"), Allow("*", "Sub")};
    alice_ = NewUser("alice", rights);
    bob_ = NewUser("bob", rights);
  }
  // Returns the replies that the client receives.
  static std::shared_ptr<std::vector<proto::Command>> StartProducer(Caller& client) {
    proto::HeartbeatData heartbeat;
    heartbeat.client_id = kId;
    heartbeat.producer_data_set.push_back({"P"});
    EXPECT_EQ(client.CallWithoutHeader(RequestCode::kHeartBeat, proto::EncodeBody(heartbeat)).code, 0);
    return client.RecordRequests(RequestCode::kPushReplyMessageToClient, proto::Command{});
  }
  static std::string AddressOf(const std::string& correlation_id) {
    return PropertiesFromMap({{"REPLY_TO_CLIENT", kId}, {"CORRELATION_ID", correlation_id}});
  }
  static proto::Command Request(Caller& client, const std::string& correlation_id) {
    return client.Call(SendRequest({.properties = AddressOf(correlation_id)}));
  }
  int32_t Reply(const std::string& correlation_id) {
    return Send({.topic = "DefaultCluster_REPLY_TOPIC",
                 .properties = AddressOf(correlation_id),
                 .code = RequestCode::kSendReplyMessageV2})
        .code;
  }
  static proto::Command CallForLock(Caller& client, int32_t code) {
    proto::LockBatchRequestBody body;
    body.client_id = kId;
    body.consumer_group = "G";
    body.mq_set = {{"T", "broker-a", 0}};
    return client.CallWithoutHeader(code, proto::EncodeBody(body));
  }
  static bool Lock(Caller& client) {
    return !BodyOf<proto::LockBatchResponseBody>(CallForLock(client, RequestCode::kLockBatchMq))
                .lock_ok_mq_set.empty();
  }

  std::unique_ptr<Caller> alice_;
  std::unique_ptr<Caller> bob_;
};

TEST_F(EqualClientIdsTest, BothJoinTheirGroups) {
  EXPECT_EQ(Heartbeat(*alice_, kId, "G", "T").code, 0);
  EXPECT_EQ(Heartbeat(*bob_, kId, "H", "T").code, 0);
  for (const char* group : {"G", "H"}) {
    const auto members = BodyOf<proto::GetConsumerListByGroupResponseBody>(caller_->Call(
        RequestCode::kGetConsumerListByGroup, proto::GetConsumerListByGroupRequestHeader{group}));
    EXPECT_EQ(members.consumer_id_list, std::vector<std::string>{kId});
  }
}

TEST_F(EqualClientIdsTest, Lock_CannotBeSharedOrReleasedByTheOtherUser) {
  ASSERT_TRUE(Lock(*alice_));
  EXPECT_EQ(CallForLock(*bob_, RequestCode::kUnlockBatchMq).code, 0);
  EXPECT_FALSE(Lock(*bob_));
  EXPECT_TRUE(Lock(*NewSigningCaller("alice")));
  EXPECT_EQ(CallForLock(*alice_, RequestCode::kUnlockBatchMq).code, 0);
  EXPECT_TRUE(Lock(*bob_));
}

TEST_F(EqualClientIdsTest, RequestReply_BelongsToTheFirstRequester_UntilItDisconnects) {
  const auto to_alice = StartProducer(*alice_);
  const auto to_bob = StartProducer(*bob_);
  ASSERT_EQ(Request(*alice_, "1").code, 0);
  const proto::Command denied = Request(*bob_, "2");
  EXPECT_EQ(denied.code, kDenied);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "unique instance name", denied.remark);
  EXPECT_EQ(Reply("1"), 0);
  EXPECT_EQ(to_alice->size(), 1u);
  EXPECT_EQ(to_bob->size(), 0u);
  alice_->Disconnect();
  EXPECT_NE(Reply("1"), 0) << "a late reply must not go to the user who remains";
  EXPECT_EQ(Request(*bob_, "3").code, 0);
  EXPECT_EQ(Reply("3"), 0);
  EXPECT_EQ(to_bob->size(), 1u);
}

TEST_F(EqualClientIdsTest, Request_WithoutAProducerOfThatId_ClaimsNothing) {
  const auto to_alice = StartProducer(*alice_);
  ASSERT_EQ(Request(*bob_, "1").code, 0);
  EXPECT_NE(Reply("1"), 0);
  EXPECT_EQ(Request(*alice_, "2").code, 0);
  EXPECT_EQ(Reply("2"), 0);
  EXPECT_EQ(to_alice->size(), 1u);
}

TEST_F(EqualClientIdsTest, Reply_ToARequestThatAnotherBrokerStored_NeverReachesTheWrongUser) {
  const auto to_alice = StartProducer(*alice_);
  EXPECT_EQ(Reply("elsewhere"), 0) << "only one user has the id";
  const auto to_bob = StartProducer(*bob_);
  EXPECT_NE(Reply("elsewhere"), 0);
  ASSERT_EQ(Request(*bob_, "1").code, 0);
  EXPECT_NE(Reply("elsewhere"), 0);
  EXPECT_EQ(to_alice->size(), 1u);
  EXPECT_EQ(to_bob->size(), 0u);
}

}  // namespace
}  // namespace orbitmq::broker::access
