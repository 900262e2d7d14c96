// SPDX-License-Identifier: Apache-2.0
#include <string>

#include "broker/clients/request_filters.h"
#include "broker/config/limits.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::seconds;

class SqlPullTest : public BrokerFixture {
 protected:
  void SendNumber(int n, const std::string& padding = {}) {
    const std::string properties = PropertiesFromMap({{"n", StrCat(n)}, {"pad", padding}});
    ASSERT_EQ(Send({.body = StrCat(n), .properties = properties}).code, ResponseCode::kSuccess);
    Run(Millis(100));
  }
  static std::string Bodies(const Command& reply) {
    std::string all;
    for (const DecodedMessage& message : Decode(reply)) all += message.body;
    return all;
  }
  static SubscriptionData Sql(const std::string& topic, const std::string& condition) {
    SubscriptionData subscription = *BuildSubscription(topic, condition, "SQL92");
    subscription.sub_version = 1;
    return subscription;
  }
  static proto::HeartbeatData HeartbeatOf(
      const std::map<std::string, std::vector<SubscriptionData>>& groups) {
    proto::HeartbeatData data;
    data.client_id = "c";
    for (const auto& [group, subscriptions] : groups) {
      data.consumer_data_set.emplace_back().group_name = group;
      data.consumer_data_set.back().subscription_data_set = subscriptions;
    }
    return data;
  }
  Command SendHeartbeat(const proto::HeartbeatData& data) {
    return caller_->CallWithoutHeader(RequestCode::kHeartBeat, proto::EncodeBody(data));
  }
  Command Check(const std::string& condition, const std::string& type = "SQL92") {
    proto::CheckClientRequestBody body;
    body.subscription_data = *BuildSubscription("T", condition, type);
    return caller_->CallWithoutHeader(RequestCode::kCheckClientConfig, proto::EncodeBody(body));
  }
  Command PullAsMember(const std::string& group, const std::string& topic = "T") {
    return Pull({.group = group, .topic = topic, .expression_type = "SQL92", .with_subscription = false});
  }
};

TEST_F(SqlPullTest, CheckClientConfig_SyntaxError_ReportsPosition) {
  Start();
  EXPECT_EQ(Check("n > 1").code, ResponseCode::kSuccess);
  EXPECT_EQ(Check("n >", "TAG").code, ResponseCode::kSuccess);
  EXPECT_EQ(Check("n > 1", "XPATH").code, ResponseCode::kSystemError);
  EXPECT_EQ(Check("*").code, ResponseCode::kSubscriptionParseFailed);
  const Command bad = Check("n > 1 AND OR");
  EXPECT_EQ(bad.code, ResponseCode::kSubscriptionParseFailed);
  EXPECT_NE(bad.remark.find("position 11"), std::string::npos) << bad.remark;
}

TEST_F(SqlPullTest, Pull_WithExpression_SkipsNonMatchingMessages) {
  Start();
  for (const int n : {1, 7, 2, 8, 3}) SendNumber(n);
  EXPECT_EQ(Bodies(Pull({.expression = "n > 5", .expression_type = "SQL92"})), "78");
  const Command none = Pull({.expression = "n > 9", .expression_type = "SQL92"});
  EXPECT_EQ(none.code, ResponseCode::kPullRetryImmediately);
  EXPECT_EQ(*none.ext.Find("nextBeginOffset"), "5");
  EXPECT_EQ(Pull({.expression = "n >", .expression_type = "SQL92"}).code,
            ResponseCode::kSubscriptionParseFailed);
}

TEST_F(SqlPullTest, Heartbeat_InvalidExpression_AffectsOnlyThatSubscription) {
  Start();
  for (const int n : {1, 7}) SendNumber(n);
  CreateTopic("Other");
  const auto heartbeat =
      HeartbeatOf({{"A", {Sql("Other", "n >"), Sql("T", "n < 5")}}, {"B", {Sql("T", "n > 5")}}});
  ASSERT_EQ(SendHeartbeat(heartbeat).code, ResponseCode::kSuccess);
  EXPECT_EQ(PullAsMember("A", "Other").code, ResponseCode::kSubscriptionParseFailed);
  EXPECT_EQ(Bodies(PullAsMember("A")), "1");
  EXPECT_EQ(Bodies(PullAsMember("B")), "7");
  EXPECT_TRUE(Logged("position 4"));
}

TEST_F(SqlPullTest, Heartbeat_NoSubscriptionsOnNewConnection_BrokerRequestsThem) {
  Start();
  auto full = HeartbeatOf({{"G", {Sql("T", "n > 5")}}});
  auto fingerprint_only = HeartbeatOf({{"G", {}}});
  full.heartbeat_fingerprint = fingerprint_only.heartbeat_fingerprint = 77;
  fingerprint_only.without_sub = true;
  SendHeartbeat(full);
  EXPECT_EQ(*SendHeartbeat(fingerprint_only).ext.Find("IS_SUB_CHANGE"), "false");
  const auto old = std::exchange(caller_, NewCaller("again", "10.0.0.77"));
  EXPECT_EQ(*SendHeartbeat(fingerprint_only).ext.Find("IS_SUB_CHANGE"), "true");
}

TEST_F(SqlPullTest, ParkedPull_ReturnsFirstMatchOfTheCurrentExpression) {
  Start();
  CreateTopic("T");
  SendHeartbeat(HeartbeatOf({{"G", {Sql("T", "n > 5")}}}));
  const auto wait_at = [this](int64_t offset) {
    return caller_->CallAsync(
        PullRequest(
            {.offset = offset, .wait = seconds(15), .expression_type = "SQL92", .with_subscription = false}),
        seconds(30));
  };
  auto reply = wait_at(0);
  Run(seconds(1));
  SendNumber(1);
  EXPECT_FALSE(reply->has_value());
  SendNumber(7);
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ(Bodies(**reply), "7");
  reply = wait_at(2);
  Run(seconds(1));
  SendHeartbeat(HeartbeatOf({{"G", {Sql("T", "n < 5")}}}));
  for (const int n : {8, 2}) SendNumber(n);
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ(Bodies(**reply), "2");
}

TEST_F(SqlPullTest, ExpensiveExpression_IsEvaluatedInSmallSteps) {
  Start();
  CreateTopic("T");
  PullArguments pull{.wait = seconds(15), .expression = "n = 2", .expression_type = "SQL92"};
  for (int i = 0; i < 500; ++i) pull.expression += " OR pad CONTAINS 'y'";
  const auto waiting = caller_->CallAsync(PullRequest(pull), seconds(30));
  Run(seconds(1));
  for (const int n : {1, 2}) SendNumber(n, std::string(10000, 'x'));
  ASSERT_TRUE(waiting->has_value());
  EXPECT_EQ(Bodies(**waiting), "");
  EXPECT_EQ(*(*waiting)->ext.Find("maxOffset"), "1") << "dispatch does not evaluate an expensive filter";
  EXPECT_EQ(*Pull(pull).ext.Find("nextBeginOffset"), "1");
  pull.offset = 1;
  EXPECT_EQ(Bodies(Pull(pull)), "2");
}

TEST_F(SqlPullTest, SqlFilterDisabled_IsRejectedAsByApache) {
  BrokerOptions options = Options();
  options.enable_property_filter = false;
  Start(options);
  SendNumber(7);
  ASSERT_EQ(SendHeartbeat(HeartbeatOf({{"G", {Sql("T", "n > 5")}}})).code, ResponseCode::kSuccess);
  for (const Command& reply :
       {Check("n > 5"), PullAsMember("G"), Pull({.expression = "n > 5", .expression_type = "SQL92"})}) {
    EXPECT_EQ(reply.code, ResponseCode::kSystemError);
    EXPECT_EQ(reply.remark, "The broker does not support consumer to filter message by SQL92");
  }
}

TEST(RequestFiltersTest, Expression_IsCachedUntilTheCacheIsFull) {
  const SnapshotCell<BrokerOptions> options;
  const RequestFilters filters(options);
  const FilterRef first = *filters.Resolve("T", "n > 5", "SQL92");
  EXPECT_EQ(*filters.Resolve("T", "n > 5", "SQL92"), first);
  const std::string comment = "/*" + std::string(60000, ' ') + "*/";
  for (size_t i = 0; i <= limits::kFilterCacheBytesMax / comment.size(); ++i) {
    ASSERT_TRUE(filters.Resolve("T", StrCat("n = ", i, comment, "\n"), "SQL92").ok());
  }
  EXPECT_EQ(first.use_count(), 1);
}

TEST_F(SqlPullTest, ParkedPops_LargeExpressions_AreLimitedByMemory) {
  BrokerOptions options = Options();
  options.limits[Limit::kParkedRequests] = 20'000;
  Start(options);
  CreateTopic("T");
  proto::PopMessageRequestHeader pop{.consumer_group = "G",
                                     .topic = "T",
                                     .max_msg_nums = 1,
                                     .poll_time = 20'000,
                                     .exp_type = "SQL92",
                                     .exp = "a=1"};
  for (int i = 0; i < 1300; ++i) pop.exp += " OR a=1";
  for (int i = 0; i < 400; ++i)
    caller_->CallAsync(proto::MakeRequest(RequestCode::kPopMessage, pop), seconds(30));
  Run(seconds(5));
  EXPECT_EQ(caller_->Call(RequestCode::kPopMessage, pop).code, ResponseCode::kPollingFull);
  pop.poll_time = 500;
  const auto other = NewCaller("other", "10.0.0.9");
  EXPECT_EQ(other->Call(RequestCode::kPopMessage, pop).code, ResponseCode::kPollingTimeout)
      << "one connection cannot use up the whole capacity";
  Run(seconds(20));
  EXPECT_EQ(caller_->Call(RequestCode::kPopMessage, pop).code, ResponseCode::kPollingTimeout);
}

TEST_F(SqlPullTest, Notification_ScanStopsBeforeAMatch_ReportsMessages) {
  Start();
  for (const int n : {1, 2}) SendNumber(n, std::string(10000, 'x'));
  proto::NotificationRequestHeader notification{
      .consumer_group = "G", .topic = "T", .exp_type = "SQL92", .exp = "n = 2"};
  for (int i = 0; i < 500; ++i) notification.exp += " OR pad CONTAINS 'y'";
  const Command reply = caller_->Call(RequestCode::kNotification, notification);
  EXPECT_TRUE(proto::DecodeHeader<proto::NotificationResponseHeader>(reply).value().has_msg);
}

}  // namespace
}  // namespace orbitmq::broker
