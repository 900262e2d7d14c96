// SPDX-License-Identifier: Apache-2.0
// One user tries to take a shared limit through many connections.
#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker::access {
namespace {

class UserLimitsTest : public AccessFixture {
 protected:
  void StartWith(Limit limit, int64_t capacity) {
    limit_ = limit;
    options_.limits[limit] = capacity;
    Start(options_);
    ASSERT_EQ(CreateTopic("T", 1024).code, 0);
    NewUser("greedy", {Allow("*", "All")});
    other_ = NewUser("other", {Allow("*", "All")});
  }
  void Restart() {
    Crash();
    Start(options_);
    caller_ = NewSigningCaller("admin");
    Run(seconds(3));
  }
  proto::LimitStatus StatusFor(const std::string& user) {
    return BodyOf<proto::LimitList>(caller_->Call(RequestCode::kGetLimits, proto::LimitsRequestHeader{user}))
        .limits.at(static_cast<size_t>(limit_));
  }
  int64_t HeldBy(const std::string& user) { return StatusFor(user).used_by_user.value(); }

  // Sends each request on a new connection from a new address, which defeats the shares of both.
  void Flood(int count, const std::function<proto::Command(int)>& request) {
    for (int n = 0; n < count; ++n) {
      greedy_.push_back(NewSigningCaller("greedy", StrCat("10.1.", greedy_.size() / 200, ".", n % 200 + 1)));
      greedy_.back()->CallAsync(request(n), seconds(20));
      Run(milliseconds(20));
    }
    Run(seconds(2));
    const proto::LimitStatus status = StatusFor("greedy");
    EXPECT_GT(status.rejections, 0);
    EXPECT_GT(status.used_by_user, status.capacity / 2);
    EXPECT_LT(status.used, status.capacity * 97 / 100);
    EXPECT_EQ(std::ranges::count(status.largest, "User:greedy", &proto::LimitHolder::name), 1);
  }
  void ExpectOthersServed(const proto::Command& request) {
    const int64_t before = HeldBy("other");
    other_->CallAsync(request, seconds(20));
    Run(seconds(2));
    EXPECT_GT(HeldBy("other"), before);
  }
  void ExpectReleased() {
    const int64_t of_other = HeldBy("other");
    Admin(proto::MakeRequest(RequestCode::kReleaseUserLimits, proto::LimitsRequestHeader{"greedy"}));
    Run(seconds(3));
    EXPECT_EQ(HeldBy("greedy"), 0);
    EXPECT_EQ(HeldBy("other"), of_other);
    EXPECT_EQ(AuditLines("RELEASE_USER_LIMITS").size(), 1u);
  }
  void ExpectFairAndReleasable(int count, const std::function<proto::Command(int)>& request) {
    Flood(count, request);
    ExpectOthersServed(request(count));
    ExpectReleased();
  }

  Limit limit_{};
  BrokerOptions options_ = Secured();
  std::unique_ptr<Caller> other_;
  std::vector<std::unique_ptr<Caller>> greedy_;
};

TEST_F(UserLimitsTest, Connections) {
  StartWith(Limit::kConnections, 100);
  ExpectFairAndReleasable(120, [](int) { return SendRequest({}); });
}

TEST_F(UserLimitsTest, QueueLocks) {
  StartWith(Limit::kQueueLockMemory, 10'000);
  ExpectFairAndReleasable(120, [](int n) {
    proto::Command request;
    request.code = RequestCode::kLockBatchMq;
    request.body.emplace_back(proto::EncodeBody(proto::LockBatchRequestBody{"c", "G", {{"T", "b0", n}}}));
    return request;
  });
}

TEST_F(UserLimitsTest, LongPolls) {
  StartWith(Limit::kParkedRequests, 100);
  ExpectFairAndReleasable(120, [](int) { return PullRequest({.wait = seconds(15)}); });
}

class UserPopLimitsTest : public UserLimitsTest, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Ordered, UserPopLimitsTest, testing::Bool());

TEST_P(UserPopLimitsTest, PoppedMessages_KeepTheirUserAfterARestart_AndAreDeliveredAgainWhenReleased) {
  StartWith(Limit::kPopInFlight, 100);
  ASSERT_EQ(CreateTopic("P", 1).code, 0);
  ASSERT_EQ(Send({.topic = "P"}).code, 0);
  const auto pop = [](int n) {
    return proto::MakeRequest(RequestCode::kPopMessage,
                              proto::PopMessageRequestHeader{.consumer_group = StrCat("G", n),
                                                             .topic = "P",
                                                             .queue_id = proto::kPopAnyQueue,
                                                             .max_msg_nums = 1,
                                                             .invisible_time = 600'000,
                                                             .init_mode = proto::kPopFromFirst,
                                                             .order = GetParam()});
  };
  Flood(120, pop);
  const int64_t held = HeldBy("greedy");
  Restart();
  EXPECT_EQ(HeldBy("greedy"), held);
  ExpectOthersServed(pop(120));
  ExpectReleased();
  EXPECT_EQ(Decode(other_->Call(pop(0))).size(), 1u);
}

TEST_F(UserLimitsTest, LateCommit_CannotReopenATransactionBeyondTheShare) {
  StartWith(Limit::kOpenTransactions, 100);
  const HalfMessage half =
      HalfMessageOf("late", NewSigningCaller("greedy")->Call(SendRequest(HalfArguments("late"))));
  Run(seconds(1));
  ExpectReleased();
  Flood(120, [](int n) { return SendRequest(HalfArguments(StrCat(n))); });
  EXPECT_EQ(NewSigningCaller("greedy")->Call(RequestCode::kEndTransaction, EndHeader(half, kCommit)).code,
            ResponseCode::kSystemBusy);
}

TEST_F(UserLimitsTest, OpenTransactions_AlsoAfterTheUsersDeletionAndARestart) {
  StartWith(Limit::kOpenTransactions, 100);
  // The claim to be another user must be ignored.
  Flood(120, [](int n) { return SendRequest(HalfArguments(StrCat(n), "ORBITMQ_OWNER\x01other\x02")); });
  EXPECT_EQ(HeldBy("other"), 0);
  const int64_t held = HeldBy("greedy");
  Admin(DeleteUser("greedy"));
  Restart();
  EXPECT_EQ(HeldBy("greedy"), held);
  ExpectOthersServed(SendRequest(HalfArguments("other")));
  ExpectReleased();
}

TEST_F(UserLimitsTest, CommittedTransaction_DoesNotRevealItsOwner) {
  StartWith(Limit::kOpenTransactions, 100);
  const HalfMessage half = HalfMessageOf("key", other_->Call(SendRequest(HalfArguments("key"))));
  ASSERT_EQ(other_->Call(RequestCode::kEndTransaction, EndHeader(half, kCommit)).code, 0);
  Run(seconds(1));
  EXPECT_EQ(PullAll("T").at(0).properties.find("other"), std::string::npos);
}

TEST_F(UserLimitsTest, Topics) {
  StartWith(Limit::kTopics, 200);
  Flood(220, [](int n) { return SendRequest({.topic = StrCat("t", n)}); });
  ExpectOthersServed(SendRequest({.topic = "new"}));
}

TEST_F(UserLimitsTest, ConsumerGroups) {
  StartWith(Limit::kConsumerGroups, 200);
  Flood(220, [](int n) { return PullRequest({.group = StrCat("g", n)}); });
  ExpectOthersServed(PullRequest({.group = "new"}));
}

TEST_F(UserLimitsTest, ConsumerOffsets) {
  StartWith(Limit::kConsumerOffsets, 100);
  const auto commit = [](int n) {
    proto::UpdateConsumerOffsetRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    header.queue_id = n;
    header.commit_offset = 0;
    return proto::MakeRequest(RequestCode::kUpdateConsumerOffset, header);
  };
  ASSERT_NE(Pull().code, kDenied);  // Creates the group.
  Flood(120, commit);
  ExpectOthersServed(commit(120));
}

}  // namespace
}  // namespace orbitmq::broker::access
