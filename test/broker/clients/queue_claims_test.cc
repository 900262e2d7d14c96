// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <string>

#include "remoting/protocol/bodies/groups/queue_claims.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

// "a" and "b" are members of group G.
class QueueClaimsTest : public BrokerFixture {
 protected:
  QueueClaimsTest() {
    BrokerOptions options = Options();
    options.limits[Limit::kQueueLockMemory] = 4096;
    Start(options);
    CreateTopic("T");
    Heartbeat(*a_, "a", "G", "T");
    Heartbeat(*b_, "b", "G", "T");
  }
  static proto::Command Query(Caller& caller, const std::string& action, int32_t queue_id = 0) {
    const proto::QueryConsumerOffsetRequestHeader header{
        .consumer_group = "G", .topic = "T", .queue_id = queue_id};
    proto::Command request = proto::MakeRequest(proto::RequestCode::kQueryConsumerOffset, header);
    if (!action.empty()) request.ext.Set(proto::queue_claim::kField, action);
    return caller.Call(std::move(request));
  }
  static std::string Claim(Caller& caller, const std::string& action, int32_t queue_id = 0) {
    const proto::Command reply = Query(caller, action, queue_id);
    EXPECT_EQ(reply.code, proto::ResponseCode::kSuccess) << reply.remark;
    const std::string* claim = reply.ext.Find(proto::queue_claim::kField);
    return claim == nullptr ? "absent" : *claim;
  }

  const std::unique_ptr<Caller> a_ = NewCaller("a", "10.0.0.21");
  const std::unique_ptr<Caller> b_ = NewCaller("b", "10.0.0.22");
};

TEST_F(QueueClaimsTest, Claim_LastsUntilItsOwnerReleasesIt) {
  EXPECT_EQ(Claim(*a_, "try"), "held");
  EXPECT_EQ(Claim(*a_, "try"), "held");
  EXPECT_EQ(Claim(*b_, "try", 1), "held");
  EXPECT_EQ(Claim(*b_, "release"), "busy");
  Run(Millis(25'000));
  EXPECT_EQ(Claim(*b_, "try"), "busy");
  EXPECT_EQ(Claim(*a_, "release"), "free");
  EXPECT_EQ(Claim(*b_, "try"), "held");
}

TEST_F(QueueClaimsTest, Take_SucceedsOnlyForMembers) {
  EXPECT_EQ(Claim(*caller_, "take"), "free");
  EXPECT_EQ(Claim(*a_, "try"), "held");
  EXPECT_EQ(Claim(*caller_, "take"), "busy");
  EXPECT_EQ(Claim(*b_, "take"), "held");
  EXPECT_EQ(Claim(*a_, "try"), "busy");
}

TEST_F(QueueClaimsTest, Claim_LapsesWhenItsOwnerUnregisters) {
  EXPECT_EQ(Claim(*a_, "try"), "held");
  a_->Call(proto::RequestCode::kUnregisterClient,
           proto::UnregisterClientRequestHeader{.client_id = "a", .consumer_group = "G"});
  EXPECT_EQ(Claim(*b_, "try"), "held");
}

TEST_F(QueueClaimsTest, PlainQuery_IgnoresClaims) {
  EXPECT_EQ(Claim(*a_, "try"), "held");
  EXPECT_EQ(Claim(*b_, ""), "absent");
}

TEST_F(QueueClaimsTest, UnknownAction_IsRejected) {
  EXPECT_EQ(Query(*a_, "steal").code, proto::ResponseCode::kInvalidParameter);
}

TEST_F(QueueClaimsTest, Memory_IsLimitedAndFreedWhenTheOwnerIsGone) {
  const auto count_granted = [](Caller& caller, int32_t first_queue_id) {
    int granted = 0;
    for (int32_t i = 0; i < 50; ++i) granted += Claim(caller, "try", first_queue_id + i) == "held" ? 1 : 0;
    return granted;
  };
  const int granted = count_granted(*a_, 0);
  EXPECT_GT(granted, 0);
  EXPECT_LT(granted, 50);
  a_->Disconnect();
  Run(Millis(11'000));
  EXPECT_EQ(count_granted(*b_, 100), granted);
}

}  // namespace
}  // namespace orbitmq::broker
