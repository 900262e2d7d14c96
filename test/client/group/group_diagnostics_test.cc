// SPDX-License-Identifier: Apache-2.0
// Warnings about a misconfigured consumer group: duplicate client ids and mismatched subscriptions.
#include <algorithm>
#include <string>
#include <vector>

#include "common/filter/subscription.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;

class GroupDiagnosticsTest : public ConsumerTest {
 protected:
  void SetUp() override {
    RouteToA(4);
    a_->fake.Override(RequestCode::kGetConsumerConnectionList, [this](const proto::CommandView&) {
      if (members_.empty()) {
        return std::optional(FakeReply(proto::ResponseCode::kConsumerNotOnline, "the group is not online"));
      }
      proto::ConsumerConnection body;
      body.connection_set = members_;
      return Body(proto::EncodeBody(body));
    });
    a_->fake.Override(RequestCode::kGetConsumerRunningInfo, [this](const proto::CommandView& request) {
      queried_.emplace_back(request.Ext("clientId").value_or(""));
      proto::ConsumerRunningInfo body;
      body.subscription_set = remote_subscriptions_;
      return Body(proto::EncodeBody(body));
    });
    StartLoggingConsumer();
    members_ = {Member(consumer_->client_id(), 1000)};
    remote_subscriptions_ = {SubscriptionTo(kTopic, "b||a")};
    Run(seconds(25));
  }
  void StartLoggingConsumer() {
    PushConsumerOptions options = ConsumerOptions();
    options.subscriptions = {{kTopic, "a || b"}};
    options.client.log = [this](ClientLogLevel level, std::string_view line) {
      if (level == ClientLogLevel::kWarn) warnings_.emplace_back(line);
    };
    StartConsumer(std::move(options), RecordingListener());
  }
  void BreakConnections() {
    while (network_.ResetRandomConnection()) continue;
  }
  static std::optional<net::Response> Body(std::string body) {
    net::Response response = FakeReply(proto::ResponseCode::kSuccess);
    response.body.push_back(Bytes(std::move(body)));
    return response;
  }
  static proto::Connection Member(const std::string& client_id, int port) {
    proto::Connection member;
    member.client_id = client_id;
    member.client_addr = "10.0.9.1:" + std::to_string(port);
    return member;
  }
  static SubscriptionData SubscriptionTo(const std::string& topic, const std::string& expression) {
    return BuildSubscription(topic, expression).value();
  }
  // Counts the warnings that contain `text`.
  ptrdiff_t WarningCount(const std::string& text) const {
    return std::ranges::count_if(
        warnings_, [&text](const std::string& line) { return line.find(text) != std::string::npos; });
  }

  std::vector<proto::Connection> members_;
  std::vector<SubscriptionData> remote_subscriptions_;
  std::vector<std::string> queried_;
  std::vector<std::string> warnings_;
};

constexpr char kDuplicateIdWarning[] = "has the same client id";
constexpr char kMismatchWarning[] = "have different subscriptions";

TEST_F(GroupDiagnosticsTest, DuplicateId_JoinsWhileConnected_WarnsOnce) {
  EXPECT_EQ(WarningCount(kDuplicateIdWarning), 0);
  members_.push_back(Member(consumer_->client_id(), 2000));
  Run(seconds(40));
  EXPECT_EQ(WarningCount(kDuplicateIdWarning), 1);
  EXPECT_EQ(WarningCount("10.0.9.1:2000"), 1);
  EXPECT_EQ(WarningCount(consumer_->client_id()), 1);
  members_.push_back(Member(consumer_->client_id(), 3000));
  Run(seconds(150));
  EXPECT_EQ(WarningCount(kDuplicateIdWarning), 1);
}

TEST_F(GroupDiagnosticsTest, DuplicateId_JoinsSoonAfterStart_Warns) {
  EXPECT_TRUE(Shutdown(*consumer_, seconds(1)).has_value());
  members_.clear();
  StartLoggingConsumer();
  Run(milliseconds(300));
  members_ = {Member(consumer_->client_id(), 1000)};
  a_->fake.Notify(proto::MakeRequest(RequestCode::kNotifyConsumerIdsChanged,
                                     proto::NotifyConsumerIdsChangedRequestHeader{kGroup, {}}));
  Run(seconds(1));
  members_.push_back(Member(consumer_->client_id(), 2000));
  Run(seconds(40));
  EXPECT_EQ(WarningCount(kDuplicateIdWarning), 1);
}

// A broker may list a silently broken connection for up to two more minutes.
TEST_F(GroupDiagnosticsTest, DuplicateId_OwnStaleConnection_DoesNotWarn) {
  BreakConnections();
  members_.push_back(Member(consumer_->client_id(), 2000));
  Run(seconds(110));
  members_.erase(members_.begin());
  Run(seconds(150));
  EXPECT_EQ(WarningCount(kDuplicateIdWarning), 0);
}

TEST_F(GroupDiagnosticsTest, DuplicateId_AlreadyPresent_WarnsAfterStaleConnectionIsRuledOut) {
  BreakConnections();
  members_.push_back(Member(consumer_->client_id(), 2000));
  Run(seconds(200));
  EXPECT_EQ(WarningCount(kDuplicateIdWarning), 1);
}

TEST_F(GroupDiagnosticsTest, Subscriptions_OtherMemberDiffers_WarnsOnceWithBoth) {
  members_.push_back(Member("other", 2000));
  Run(seconds(100));
  EXPECT_EQ(WarningCount(kMismatchWarning), 0);
  remote_subscriptions_ = {SubscriptionTo(kTopic, "a"), SubscriptionTo("U", "*"),
                           SubscriptionTo("%RETRY%g", "*")};
  Run(seconds(100));
  EXPECT_EQ(WarningCount(kMismatchWarning), 1);
  EXPECT_EQ(WarningCount("T (here: a || b, there: a); U (here: not subscribed, there: *)"), 1);
  EXPECT_EQ(WarningCount("other_member=other"), 1);
  remote_subscriptions_ = {SubscriptionTo("V", "*")};
  Run(seconds(150));
  EXPECT_EQ(WarningCount(kMismatchWarning), 1);
}

// As in a rolling upgrade, in which all members switch within seconds.
TEST_F(GroupDiagnosticsTest, Subscriptions_DifferBriefly_DoesNotWarn) {
  members_.push_back(Member("other", 2000));
  remote_subscriptions_ = {SubscriptionTo("U", "*")};
  const size_t before = queried_.size();
  ASSERT_TRUE(RunUntil(seconds(60), [&] { return queried_.size() > before; }));
  remote_subscriptions_ = {SubscriptionTo(kTopic, "a||b")};
  Run(seconds(150));
  EXPECT_EQ(WarningCount(kMismatchWarning), 0);
}

TEST_F(GroupDiagnosticsTest, Subscriptions_ManyMembers_AreQueriedInTurn) {
  for (const char* id : {"x", "y", "z"}) members_.push_back(Member(id, 2000));
  Run(seconds(100));
  for (const char* id : {"x", "y", "z"}) EXPECT_EQ(std::ranges::count(queried_, id) > 0, true) << id;
}

}  // namespace
}  // namespace orbitmq::client
