// SPDX-License-Identifier: Apache-2.0
// The history and the answers about rights that a broker gives the console.
#include <chrono>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "broker/admin/lag_sample.h"
#include "remoting/protocol/bodies/cluster/console_bodies.h"
#include "test/broker/access/access_fixture.h"

namespace orbitmq::broker::access {
namespace {

class ConsoleAdminTest : public AccessFixture {
 protected:
  // Group G has consumed 10 of the 30 messages in topic T.
  void SetUp() override {
    Start(Secured());
    ASSERT_EQ(CreateTopic("T").code, 0);
    for (int i = 0; i < 30; ++i) ASSERT_EQ(Send().code, 0);
    ASSERT_EQ(Pull().code, 0);
    ASSERT_EQ(CommitOffset("T", 10).code, 0);
    Run(std::chrono::seconds(45));
  }
  static proto::Command HistoryRequest(int32_t code, std::string span_ms = "99999999") {
    proto::Command request;
    request.code = code;
    request.ext.Set(proto::kHistorySpanField, std::move(span_ms));
    request.ext.Set("consumerGroup", "G");
    if (code != RequestCode::kGetConsumeStats) request.ext.Set("topic", "T");
    return request;
  }
  static proto::StatsHistory HistoryFor(Caller& user, int32_t code) {
    return BodyOf<proto::StatsHistory>(user.Call(HistoryRequest(code)));
  }
  static proto::Command Ask(Caller& user, const proto::RightsQuery& query) {
    return user.CallWithoutHeader(RequestCode::kConsoleLogin, proto::EncodeBody(query));
  }
  static bool May(Caller& user, const proto::RightsQuestion& question) {
    return !BodyOf<proto::RightsQuery>(Ask(user, {.questions = {question}})).questions.empty();
  }
};

TEST_F(ConsoleAdminTest, History_WithARightOnTheTopic_HasOnlyItsMetrics) {
  const auto user = NewUser("alice", {Allow("Topic:T", "Get")});
  const proto::StatsHistory history = HistoryFor(*user, RequestCode::kGetTopicStatsInfo);
  double sent = 0;
  for (const proto::HistorySample& sample : history.samples) {
    sent += sample.in_per_second.value() * 10;
    EXPECT_FALSE(sample.lag || sample.out_per_second || sample.store_latency_ms || !sample.queues.empty());
  }
  EXPECT_NEAR(sent, 30, 1);
  EXPECT_EQ(history.stored_bytes, static_cast<int64_t>(Pull().JoinedBody().size()));
  EXPECT_EQ(user->Call(HistoryRequest(RequestCode::kGetConsumeStats)).code, kDenied);
  EXPECT_EQ(user->Call(HistoryRequest(RequestCode::kGetBrokerRuntimeInfo)).code, kDenied);
}

TEST_F(ConsoleAdminTest, History_WithARightOnTheGroup_HasOnlyItsLag) {
  ASSERT_EQ(Pull({.group = "other"}).code, 0);
  ASSERT_EQ(CommitOffset("T", 25, "other").code, 0);
  Run(std::chrono::seconds(11));
  const auto user = NewUser("alice", {Allow("Group:G", "Get")});
  const proto::HistorySample sample = HistoryFor(*user, RequestCode::kGetConsumeStats).samples.at(4);
  EXPECT_EQ(sample.lag, 20);
  EXPECT_EQ(sample.queues.size(), 1u);
  EXPECT_FALSE(sample.in_per_second);
  EXPECT_EQ(user->Call(HistoryRequest(RequestCode::kGetTopicStatsInfo)).code, kDenied);
  EXPECT_EQ(HistoryFor(*caller_, RequestCode::kGetBrokerRuntimeInfo).samples.at(4).lag, 25);
}

TEST_F(ConsoleAdminTest, History_GroupThatPullsButNeverCommits_IsNamed) {
  ASSERT_EQ(Heartbeat(*caller_, "client", "hung", "T").code, 0);
  ASSERT_EQ(Pull({.group = "hung"}).code, 0);
  Run(std::chrono::seconds(21));
  const proto::StatsHistory history = HistoryFor(*caller_, RequestCode::kGetBrokerRuntimeInfo);
  EXPECT_TRUE(history.uncommitted_groups.contains("hung"));
  EXPECT_EQ(history.samples.back().lag, 20 + 30);
  EXPECT_TRUE(HistoryFor(*caller_, RequestCode::kGetConsumeStats).uncommitted_groups.empty());
}

TEST_F(ConsoleAdminTest, History_AfterAnHour_StopsGrowing) {
  Run(std::chrono::minutes(61));
  EXPECT_EQ(HistoryFor(*caller_, RequestCode::kGetBrokerRuntimeInfo).samples.size(), 360u);
}

TEST_F(ConsoleAdminTest, Rights_FollowTheAclAndAreNotAudited) {
  const auto user = NewUser(
      "alice", {Allow("Topic:team*", "Pub"), {{"Pub"}, "Deny", "Topic:team"}, Allow("Group:G", "Update")});
  EXPECT_TRUE(May(*user, {RequestCode::kSendMessage, "", "team-a"}));
  EXPECT_TRUE(May(*user, {RequestCode::kSendMessage, "", "*"}));
  EXPECT_FALSE(May(*user, {RequestCode::kSendMessage, "", "team"}));
  EXPECT_FALSE(May(*user, {RequestCode::kPurgeTopic, "", "*"}));
  EXPECT_FALSE(May(*user, {RequestCode::kInvokeBrokerToResetOffset, "G", "team-a"}));
  EXPECT_TRUE(May(*user, {RequestCode::kInvokeBrokerToResetOffset, "G", "%RETRY%G"}));
  EXPECT_FALSE(May(*user, {RequestCode::kUpdateBrokerConfig}));
  EXPECT_FALSE(May(*NewUser("bob", {Allow("*", "All")}), {RequestCode::kAuthCreateUser}));
  EXPECT_TRUE(May(*caller_, {RequestCode::kAuthCreateUser}));
  EXPECT_EQ(AuditLines(R"("user":"alice")").size(), 0u);
}

TEST_F(ConsoleAdminTest, BadInput_IsRejected) {
  EXPECT_FALSE(May(*caller_, {RequestCode::kControllerRaft}));
  proto::RightsQuery query;
  query.questions.resize(proto::kRightsQuestionsMax + 1);
  EXPECT_GT(Ask(*caller_, query).code, 0);
  EXPECT_GT(caller_->CallWithoutHeader(RequestCode::kConsoleLogin, "{").code, 0);
  EXPECT_GT(caller_->Call(HistoryRequest(RequestCode::kGetConsumeStats, "-1")).code, 0);
}

TEST(LagSample, TooManyGroupsAndQueues_KeepsTheLargestAndTheTotal) {
  LagSample sample;
  EXPECT_EQ(sample.Find("idle").value().lag, 0);
  for (int64_t lag = 1; lag <= 100; ++lag) {
    for (int32_t id = 0; id < 20; ++id) sample.Add(StrCat("g", lag), {nullptr, id, lag});
  }
  sample.Finish();
  EXPECT_EQ(sample.total(), 20 * 5050);
  EXPECT_EQ(sample.Find("g37").value().lag, 20 * 37);
  EXPECT_EQ(sample.Find("g37").value().queues.size(), LagSample::kQueuesPerGroupMax);
  EXPECT_FALSE(sample.Find("g36")) << "a dropped group must not appear to have no lag";
}

}  // namespace
}  // namespace orbitmq::broker::access
