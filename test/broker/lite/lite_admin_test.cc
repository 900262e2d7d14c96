// SPDX-License-Identifier: Apache-2.0
// The reports about lite topics that depend on time, size or rights. T is the parent and G a wildcard group.
#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "common/message/lite_topic.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/lite_reports.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "test/broker/access/access_fixture.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker::access {
namespace {

class LiteAdminTest : public AccessFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = Secured();
    options.enable_lmq = options.enable_multi_dispatch = true;
    options.lite_expiration_min = Millis(0);
    options.metrics.exporter = net::MetricsExporter::kProm;
    options.access.metrics_allowed_addresses = "10.0.0.9";
    network_.SetFaults({.clog_one_in = 0});
    Start(options);
    Run(std::chrono::seconds(5));  // Until it is the active master.
    Admin(proto::MakeRequest(RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}));
    ASSERT_EQ(CreateTopic("T", 1, 6, "+message.type=LITE").code, 0);
    AddGroup("G");
  }
  void AddGroup(const std::string& name, const std::string& attribute = "+lite.sub.wildcard") {
    proto::SubscriptionGroupConfig config;
    config.group_name = name;
    config.attributes = {{"+lite.bind.topic", "T"}, {attribute, "true"}};
    ASSERT_EQ(
        caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config))
            .code,
        0);
  }
  void SendLite(const std::string& name, int count = 1) {
    for (int i = 0; i < count; ++i)
      ASSERT_EQ(Send({.properties = StrCat(kLiteTopicProperty, '\1', name, '\2')}).code, 0);
    Run(milliseconds(20));
  }
  proto::LiteGroupReport Report(const proto::GetLiteGroupRequestHeader& query = {"G", "", 1000}) {
    return BodyOf<proto::LiteGroupReport>(caller_->Call(RequestCode::kGetLiteGroupInfo, query));
  }
  proto::ConsumeStats Stats(const std::string& group = "G") {
    return BodyOf<proto::ConsumeStats>(caller_->Call(
        RequestCode::kGetConsumeStats, proto::GetConsumeStatsRequestHeader{.consumer_group = group}));
  }
};

TEST_F(LiteAdminTest, Lag_WithAndWithoutOffsets_HasOneRowAndOneSeriesForTheParent) {
  SendLite("a", 3);
  SendLite("b", 2);
  ASSERT_EQ(CommitOffset(LiteQueueName("T", "a"), 1).code, 0);
  Run(std::chrono::seconds(11));
  sim::SimHost host{"scraper", "10.0.0.9", 99, {}};
  sim::SimEnv env{scheduler_, network_, host, log_};
  const auto io = env.NewExecutor({"io", ExecutorKind::kIo});
  std::string page;
  {
    sim::RawClient client(scheduler_, env, *io, {kBrokerIp, 5557});
    client.Send("GET /metrics HTTP/1.0\r\n\r\n");
    page = client.TakeReceived();
  }
  io->Stop();
  EXPECT_NE(page.find(R"(topic="T",consumer_group="G",is_system="false",is_retry="false"} 4)"), page.npos);
  EXPECT_EQ(page.find("%LMQ%"), page.npos);
  const auto rows = Stats().offset_table;
  ASSERT_EQ(rows.size(), 1u);
  EXPECT_EQ(rows.begin()->second.broker_offset, 5);
  EXPECT_EQ(rows.begin()->second.consumer_offset, 1);
  const auto topics = caller_->Call(RequestCode::kQueryTopicsByConsumer,
                                    proto::QueryTopicsByConsumerRequestHeader{.group = "G"});
  EXPECT_EQ(Join(BodyOf<proto::TopicList>(topics).topic_list, ","), "T");
}

TEST_F(LiteAdminTest, Expiry_WithUnreadMessages_IsCountedOnceForTheParent) {
  ASSERT_EQ(CreateTopic("T", 1, 6, "+lite.topic.expiration=1").code, 0);
  SendLite("a", 3);
  ASSERT_EQ(CommitOffset(LiteQueueName("T", "a"), 1).code, 0);
  for (int i = 0; i < 240 && Report({"G", "a"}).state != proto::lite_state::kExpired; ++i)
    Run(std::chrono::seconds(1));
  EXPECT_EQ(Report({"G", "a"}).state, proto::lite_state::kExpired);
  Run(std::chrono::minutes(1));
  EXPECT_EQ(Report({"G", "a"}).state, proto::lite_state::kAbsent);
  EXPECT_EQ(Report().total_lag_count, 0);
  EXPECT_EQ(Stats().deleted_unread, 2);
}

TEST_F(LiteAdminTest, Expiry_WithoutAnOffset_IsCountedOnlyForGroupsThatLagged) {
  ASSERT_EQ(CreateTopic("T", 1, 6, "+lite.topic.expiration=1").code, 0);
  for (const char* group : {"S", "other"}) AddGroup(group, "+lite.sub.reset.offset.unsubscribe");
  SendLite("a", 3);
  const proto::LiteSubscriptionChanges changes{{{"PARTIAL_ADD", "client", "S", {"a"}, {}, "T"}}};
  for (int i = 0; i < 8; ++i) {
    ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kLiteSubscriptionCtl, proto::EncodeBody(changes)).code,
              0);
    Run(std::chrono::seconds(30));
  }
  AddGroup("new");
  SendLite("a");
  Run(std::chrono::seconds(30));
  for (const char* group : {"G", "S"}) EXPECT_EQ(Stats(group).deleted_unread, 3) << group;
  for (const char* group : {"other", "new"}) EXPECT_FALSE(Stats(group).deleted_unread > 0) << group;
}

TEST_F(LiteAdminTest, LargePass_IsReusedAndFindsTheOldestInTurns) {
  for (int i = 0; i < 120; ++i) SendLite(StrCat("n", i));
  for (int i = 0; i < 45; ++i) AddGroup(StrCat("G", i));
  Run(std::chrono::seconds(45));
  const proto::LiteGroupReport report = Report();
  ASSERT_EQ(std::ssize(report.lag_timestamp_top_k), proto::kLiteTopKMax);
  for (size_t i = 0; i < report.lag_timestamp_top_k.size(); ++i)
    EXPECT_EQ(report.lag_timestamp_top_k[i].lite_topic, StrCat("n", i));
  EXPECT_FALSE(report.summary->outdated);
  SendLite("n77");
  const proto::LiteGroupReport reused = Report();
  EXPECT_EQ(reused.total_lag_count, 120);
  EXPECT_TRUE(reused.summary->outdated);
  AddGroup("new");
  EXPECT_EQ(Report({"new", "", 1}).lag_count_top_k.at(0).lite_topic, "n77");
}

TEST_F(LiteAdminTest, List_WithPrefixAndCursor_ReturnsOnlyThatPageOfTheParent) {
  ASSERT_EQ(CreateTopic("S", 1, 6, "+message.type=LITE").code, 0);
  for (const char* name : {"a", "az", "b", "b-1", "b-2", "c"}) SendLite(name);
  const auto list = [this](const proto::GetLiteTopicsRequestHeader& query) {
    const auto page = BodyOf<proto::LiteTopicPage>(caller_->Call(RequestCode::kGetLiteTopics, query));
    std::string names;
    for (const auto& [name, range] : page.lite_topics) StrAppend(names, name, " ");
    return names + (page.more ? "more" : "end");
  };
  EXPECT_EQ(list({"T"}), "a az b b-1 b-2 c end");
  EXPECT_EQ(list({"S"}), "end");
  EXPECT_EQ(list({"T", "b", "", 3}), "b b-1 b-2 end");
  EXPECT_EQ(list({"T", "b", "a", 2}), "b b-1 more");
  EXPECT_EQ(list({"T", "b", "b-1", 2}), "b-2 end");
  EXPECT_EQ(list({"T", "b", "c"}), "end");
  EXPECT_EQ(list({"T", "", "", -1}), "a more");
}

TEST_F(LiteAdminTest, List_ForTooMany_IsCappedAndNeedsTheRightOnTheParent) {
  for (int i = 0; i <= proto::kLiteTopicsPerPageMax; ++i) SendLite(StrCat("n", i));
  const proto::GetLiteTopicsRequestHeader query{.topic = "T", .max_count = INT32_MAX};
  EXPECT_EQ(NewUser("alice", {Allow("Topic:U", "Get")})->Call(RequestCode::kGetLiteTopics, query).code,
            kDenied);
  const auto page = BodyOf<proto::LiteTopicPage>(
      NewUser("bobby", {Allow("Topic:T", "Get")})->Call(RequestCode::kGetLiteTopics, query));
  EXPECT_EQ(std::ssize(page.lite_topics), proto::kLiteTopicsPerPageMax);
  EXPECT_TRUE(page.more);
}

TEST_F(LiteAdminTest, RequestThatNamesOnlyTheGroup_NeedsTheRightOnTheParentToo) {
  const auto group = NewUser("alice", {Allow("Group:G", "Get")});
  const auto topic = NewUser("bobby", {Allow("Topic:T", "Get")});
  const auto both = NewUser("carol", {Allow("Group:G", "Get"), Allow("Topic:T", "Get")});
  for (const int32_t code : {RequestCode::kGetLiteGroupInfo, RequestCode::kTriggerLiteDispatch}) {
    const proto::GetLiteGroupRequestHeader query{"G"};
    EXPECT_EQ(group->Call(code, query).code, kDenied);
    EXPECT_EQ(topic->Call(code, query).code, kDenied);
    EXPECT_EQ(both->Call(code, query).code, 0);
  }
}

TEST_F(LiteAdminTest, Subscribers_AreListedOnlyWithTheRightOnTheirGroup) {
  AddGroup("S", "+lite.sub.reset.offset.unsubscribe");
  const proto::LiteSubscriptionChanges changes{{{"PARTIAL_ADD", "client", "S", {"a"}, {}, "T"}}};
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kLiteSubscriptionCtl, proto::EncodeBody(changes)).code,
            0);
  const auto count_for = [](Caller& user) {
    const auto reply = user.Call(RequestCode::kGetLiteTopicInfo, proto::GetLiteTopicRequestHeader{"T", "a"});
    return BodyOf<proto::LiteTopicReport>(reply).subscriber.size();
  };
  EXPECT_EQ(count_for(*NewUser("alice", {Allow("Topic:T", "Get")})), 0u);
  EXPECT_EQ(count_for(*NewUser("bobby", {Allow("Topic:T", "Get"), Allow("Group:S", "Get")})), 1u);
}

}  // namespace
}  // namespace orbitmq::broker::access
