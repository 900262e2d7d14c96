// SPDX-License-Identifier: Apache-2.0
// Tests groups whose members have different filters.
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "broker/clients/disagreement_tracker.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/headers/pop.h"
#include "remoting/stubs/stub_call.h"
#include "test/broker/pop/pop_fixture.h"

namespace orbitmq::broker {
namespace {

class FilterHoldTest : public PopFixture {
 protected:
  void StartWithTopic() {
    Start();
    ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  }
  Caller& Member(const std::string& id) {
    auto& caller = members_[id];
    if (caller == nullptr) caller = NewCaller(id, StrCat("10.0.7.", members_.size()));
    return *caller;
  }
  void Join(const std::string& id, const std::string& expression, const std::string& type = "TAG",
            proto::MessageModel model = proto::MessageModel::kClustering, const Endpoint& broker = kMaster) {
    proto::HeartbeatData data;
    data.client_id = id;
    proto::ConsumerData& consumer = data.consumer_data_set.emplace_back();
    consumer.group_name = "G";
    consumer.message_model = model;
    consumer.subscription_data_set.emplace_back(*BuildSubscription("T", expression, type)).sub_version = 1;
    ASSERT_EQ(
        Member(id).CallAt(broker, net::BareRequest(RequestCode::kHeartBeat, proto::EncodeBody(data))).code,
        0);
  }
  // "old" wants the tag a, and "new" also wants b.
  void BeginRollout() {
    Join("old", "a");
    Join("new", "a || b");
  }
  void Leave(const std::string& id) {
    proto::UnregisterClientRequestHeader header;
    header.client_id = id;
    header.consumer_group = "G";
    ASSERT_EQ(Member(id).Call(RequestCode::kUnregisterClient, header).code, 0);
  }
  // Each message has its tag as its body.
  void SendTags(std::initializer_list<std::string> tags) {
    for (const std::string& tag : tags)
      ASSERT_EQ(Send({.body = tag, .properties = TagProperty(tag)}).code, 0);
    Run(Millis(100));
  }
  void SetHoldAttribute(const std::string& value, int32_t expected = ResponseCode::kSuccess) {
    proto::SubscriptionGroupConfig config;
    config.group_name = "G";
    config.attributes["+filter.hold"] = value;
    const std::string body = proto::EncodeBody(config);
    EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, body).code,
              expected);
  }
  // The bodies and the next offset, as in "aa>2".
  static std::string Outcome(const proto::Command& reply) {
    const auto next = reply.ext.Find("nextBeginOffset");
    if (reply.code == ResponseCode::kSubscriptionNotLatest || !next) return "rejected";
    std::string bodies;
    for (const DecodedMessage& message : Decode(reply)) bodies += message.body;
    return StrCat(bodies, ">", *next);
  }
  std::string PullAs(const std::string& id, int64_t offset = 0) {
    return Outcome(Member(id).Call(PullRequest({.offset = offset, .with_subscription = false})));
  }
  std::string PopWith(const std::string& expression, bool ordered = false) {
    std::string bodies;
    for (const PoppedMessage& message : Pop({.expression = expression, .ordered = ordered}))
      bodies += message.body;
    return bodies;
  }
  bool IsNotified(const std::string& expression, bool ordered = false) {
    const proto::NotificationRequestHeader header{
        .consumer_group = "G", .topic = "T", .queue_id = -1, .order = ordered, .exp = expression};
    const proto::Command reply = caller_->Call(RequestCode::kNotification, header);
    return proto::DecodeHeader<proto::NotificationResponseHeader>(reply).value().has_msg;
  }
  std::string RuntimeValue(const std::string& key) {
    return BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo)).table[key];
  }

  std::map<std::string, std::unique_ptr<Caller>> members_;
};

TEST_F(FilterHoldTest, Pull_AnotherMemberWantsTheMessage_StopsBeforeIt) {
  StartWithTopic();
  BeginRollout();
  SendTags({"a", "c", "a", "c", "b", "a"});
  EXPECT_EQ(PullAs("old"), "aa>4");
  EXPECT_EQ(PullAs("old", 3), ">4") << "no member wants c";
  EXPECT_EQ(PullAs("old", 4), ">4");
  EXPECT_EQ(PullAs("new"), "aaba>6");
  EXPECT_TRUE(Logged("have different filters"));
  EXPECT_TRUE(RuntimeValue("filterHold@G").contains(R"(new subscribes to T with "a || b")"));
  EXPECT_TRUE(RuntimeValue("filterHold@G").contains(R"(old subscribes to T with "a")"));
}

TEST_F(FilterHoldTest, Pull_Held_WaitsLikeAtTheEndOfTheQueue) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b"});
  const auto reply =
      Member("old").CallAsync(PullRequest({.wait = seconds(15), .with_subscription = false}), seconds(30));
  SendTags({"a"});
  EXPECT_FALSE(reply->has_value());
  Run(seconds(1));
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ((*reply)->code, ResponseCode::kPullNotFound);
  EXPECT_EQ(Outcome(**reply), ">0");
}

TEST_F(FilterHoldTest, Pull_ParkedBeforeTheDisagreement_IsHeld) {
  StartWithTopic();
  Join("old", "a");
  const auto reply =
      Member("old").CallAsync(PullRequest({.wait = seconds(15), .with_subscription = false}), seconds(30));
  Run(Millis(100));
  Join("new", "*");
  SendTags({"b", "a"});
  Run(seconds(1));
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ(Outcome(**reply), ">0");
}

TEST_F(FilterHoldTest, Pull_MembersAgreeAgain_Resumes) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b", "a"});
  const auto reply =
      Member("old").CallAsync(PullRequest({.wait = seconds(15), .with_subscription = false}), seconds(30));
  Run(Millis(100));
  Join("old", "b||a");
  Run(Millis(100));
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ(Outcome(**reply), "ba>2");
  EXPECT_EQ(RuntimeValue("filterHolds"), "0");
  Join("old", "a");
  EXPECT_EQ(PullAs("old"), ">0");
  Leave("new");
  EXPECT_EQ(PullAs("old"), "a>2");
}

TEST_F(FilterHoldTest, Pull_SqlAndTags_GetsOnlyItsOwnMessages) {
  StartWithTopic();
  Join("sql", "TAGS IN ('a', 'c')", "SQL92");
  Join("tags", "a || b");
  SendTags({"a", "d", "c", "b"});
  EXPECT_EQ(PullAs("tags"), "a>2");
  EXPECT_EQ(PullAs("sql"), "ac>3");
}

TEST_F(FilterHoldTest, Pull_TagsWithTheSameCode_AreToldApart) {
  StartWithTopic();
  Join("old", "Aa");
  Join("new", "BB");
  SendTags({"Aa", "BB"});
  EXPECT_EQ(PullAs("old"), "Aa>1");
}

TEST_F(FilterHoldTest, Pull_InlineSubscription_IsHeld) {
  StartWithTopic();
  BeginRollout();
  SendTags({"a", "b", "a"});
  EXPECT_EQ(Outcome(Member("old").Call(PullRequest({.expression = "a"}))), "a>1");
}

// Apache's DefaultMQPullConsumer announces "*", whatever it pulls with.
TEST_F(FilterHoldTest, Pull_InlineSubscriptionAndMembersAgree_Skips) {
  StartWithTopic();
  Join("one", "*");
  Join("two", "*");
  SendTags({"a", "b", "a"});
  EXPECT_EQ(Outcome(Member("one").Call(PullRequest({.expression = "a"}))), "aa>3");
}

TEST_F(FilterHoldTest, Pull_LeftToTheClientsFilter_DoesNotPassTheHold) {
  StartWithTopic();
  BeginRollout();
  SendTags({"c", "a", "b"});
  proto::Command newer = PullRequest({.with_subscription = false});
  newer.ext.Set("subVersion", "2");
  EXPECT_EQ(Outcome(Member("old").Call(std::move(newer))), "ca>2");
  EXPECT_EQ(PullAs("unregistered"), "rejected");
}

TEST_F(FilterHoldTest, Pull_BroadcastingGroup_Skips) {
  StartWithTopic();
  Join("old", "a", "TAG", proto::MessageModel::kBroadcasting);
  Join("new", "b", "TAG", proto::MessageModel::kBroadcasting);
  SendTags({"b", "a"});
  EXPECT_EQ(PullAs("old"), "a>2");
}

TEST_F(FilterHoldTest, Attribute_False_SkipsInPullsAndPops) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b", "a"});
  SetHoldAttribute("off", ResponseCode::kInvalidParameter);
  EXPECT_EQ(PullAs("old"), ">0");
  SetHoldAttribute("false");
  EXPECT_EQ(PullAs("old"), "a>2");
  EXPECT_EQ(PopWith("a"), "a");
  EXPECT_EQ(RuntimeValue("filterHolds"), "0");
}

TEST_F(FilterHoldTest, Member_LosesItsConnection_CountsUntilItCouldHaveReconnected) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b", "a"});
  Member("new").Disconnect();
  Run(DisagreementTracker::kReconnectTime - seconds(1));
  EXPECT_EQ(PullAs("old"), ">0");
  EXPECT_TRUE(RuntimeValue("filterHold@G").contains("(disconnected)"));
  Run(seconds(12));
  EXPECT_EQ(PullAs("old"), "a>2");
}

TEST_F(FilterHoldTest, Member_ReconnectsWithAnotherFilter_ItsOldOneDoesNotCount) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b", "a"});
  const auto stale = std::exchange(members_["new"], NewCaller("again", "10.0.8.1"));
  Join("new", "a");
  EXPECT_EQ(PullAs("old"), "a>2");
}

TEST_F(FilterHoldTest, Broker_Crashes_HoldsUntilTheMembersAreBack) {
  StartWithTopic();
  const proto::RaiseFormatLevelRequestHeader raise{kDisagreementsFormatLevel};
  ASSERT_EQ(caller_->Call(RequestCode::kRaiseFormatLevel, raise).code, 0);
  BeginRollout();
  SendTags({"b", "a"});
  Crash();
  Start();
  proto::Command java = PullRequest({.with_subscription = false, .language = proto::Language::kJava});
  EXPECT_EQ(Outcome(Member("old").Call(std::move(java))), "rejected");
  Join("old", "a");
  EXPECT_EQ(PullAs("old"), ">0");
  Join("new", "a");
  EXPECT_EQ(PullAs("old"), "a>2");
  Run(seconds(1));
  Stop();
  Start();
  EXPECT_EQ(RuntimeValue("filterHolds"), "0");
}

TEST_F(FilterHoldTest, LevelIsRaisedDuringAHold_BrokerCrashes_WaitsAMinuteForTheOtherMember) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b", "a"});
  const proto::RaiseFormatLevelRequestHeader raise{kDisagreementsFormatLevel};
  ASSERT_EQ(caller_->Call(RequestCode::kRaiseFormatLevel, raise).code, 0);
  Run(seconds(11));
  Crash();
  Start();
  Join("old", "a");
  Run(seconds(60));
  EXPECT_EQ(PullAs("old"), ">0");
  Run(seconds(25));
  EXPECT_EQ(PullAs("old"), "a>2");
}

TEST_F(FilterHoldTest, Slave_ServesAPull_HoldsToo) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  BrokerOptions slave = Slave();
  slave.slave_read_enable = true;
  StartSlave(slave);
  SendTags({"a", "b", "a"});
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "T") == 3; }));
  Join("old", "a", "TAG", proto::MessageModel::kClustering, kSlave);
  Join("new", "*", "TAG", proto::MessageModel::kClustering, kSlave);
  const auto pull = [this](int64_t offset) {
    return Outcome(Member("old").CallAt(kSlave, PullRequest({.offset = offset, .with_subscription = false})));
  };
  EXPECT_TRUE(Eventually([&] { return pull(0) == "a>1"; }));
  EXPECT_EQ(pull(1), ">1");
}

TEST_F(FilterHoldTest, Pop_AnotherMemberWantsTheMessage_LeavesItToThatMember) {
  StartWithTopic();
  BeginRollout();
  SendTags({"a", "c", "b", "a"});
  EXPECT_EQ(PopWith("a"), "a");
  EXPECT_EQ(PopWith("a"), "");
  EXPECT_EQ(PopWith("a || b"), "ba");
}

TEST_F(FilterHoldTest, Pop_BeforeItsHeartbeat_DefersToTheMembers) {
  StartWithTopic();
  Join("wide", "a || b");
  SendTags({"b", "a"});
  EXPECT_EQ(PopWith("a"), "");
  EXPECT_EQ(PopWith("b||a"), "ba");
}

TEST_F(FilterHoldTest, Pop_ParkedBehindAHeldOne_BothAreServed) {
  StartWithTopic();
  Join("one", "a");
  Join("two", "b");
  const auto park = [this](const std::string& tag) {
    auto reply = Member("one").CallAsync(PopRequest({.wait = seconds(20), .expression = tag}), seconds(30));
    Run(Millis(50));
    return reply;
  };
  const auto first = park("a");
  const auto second = park("b");
  SendTags({"b", "a"});
  ASSERT_TRUE(first->has_value() && second->has_value());
  EXPECT_EQ(DecodePopped(**first).at(0).body, "a");
  EXPECT_EQ(DecodePopped(**second).at(0).body, "b");
}

TEST_F(FilterHoldTest, Pop_Retry_IsNotSkippedByAnotherMember) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b"});
  EXPECT_EQ(PopWith("a || b"), "b");
  Run(seconds(15));
  EXPECT_EQ(PopWith("a"), "");
  EXPECT_EQ(PopWith("a || b"), "b");
}

TEST_F(FilterHoldTest, OrderedPop_Redelivery_GoesOnlyToAMemberThatWantsIt) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b"});
  EXPECT_EQ(PopWith("a || b", true), "b");
  Run(seconds(15));
  EXPECT_FALSE(IsNotified("a", true));
  EXPECT_EQ(PopWith("a", true), "");
  EXPECT_TRUE(IsNotified("a || b", true));
  EXPECT_EQ(PopWith("a || b", true), "b");
}

TEST_F(FilterHoldTest, Notification_LargeBacklogBehindTheHold_DoesNotInviteAPop) {
  StartWithTopic();
  BeginRollout();
  SendTags({"b"});
  for (int i = 0; i < 70; ++i) SendTags({"a"});
  EXPECT_FALSE(IsNotified("a"));
  EXPECT_TRUE(IsNotified("a || b"));
}

}  // namespace
}  // namespace orbitmq::broker
