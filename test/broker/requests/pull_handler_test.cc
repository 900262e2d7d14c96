// SPDX-License-Identifier: Apache-2.0
// Pulls and long polling.
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class PullHandlerTest : public BrokerFixture {
 protected:
  static proto::PullMessageResponseHeader HeaderOf(const Command& reply) {
    auto header = proto::DecodeHeader<proto::PullMessageResponseHeader>(reply);
    EXPECT_TRUE(header.ok()) << header.status().ToString();
    return header.ok() ? *header : proto::PullMessageResponseHeader{};
  }
};

TEST_F(PullHandlerTest, Pull_Outcomes_MatchApacheCodesAndOffsets) {
  Start();
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const Command found = Pull({.offset = 3});
  EXPECT_EQ(found.code, ResponseCode::kSuccess);
  EXPECT_EQ(found.remark, "FOUND");
  EXPECT_EQ(HeaderOf(found).next_begin_offset, 5);
  EXPECT_EQ(HeaderOf(found).max_offset, 5);
  EXPECT_EQ(Decode(found).size(), 2u);
  const Command at_end = Pull({.offset = 5});
  EXPECT_EQ(at_end.code, ResponseCode::kPullNotFound);
  EXPECT_EQ(HeaderOf(at_end).next_begin_offset, 5);
  const Command beyond = Pull({.offset = 9});
  EXPECT_EQ(beyond.code, ResponseCode::kPullOffsetMoved);
  EXPECT_EQ(HeaderOf(beyond).next_begin_offset, 5);
  EXPECT_EQ(Pull({.queue_id = 1}).code, ResponseCode::kPullNotFound);
  EXPECT_EQ(Pull({.queue_id = 1, .offset = 7}).code, ResponseCode::kPullOffsetMoved);
  EXPECT_EQ(Decode(Pull({.max = 2})).size(), 2u);
  EXPECT_TRUE(PullAll("OFFSET_MOVED_EVENT").empty()) << "unlike Apache 4.9.7, no event is stored";

  ASSERT_EQ(CommitOffset("T", 2).code, ResponseCode::kSuccess);
  EXPECT_EQ(HeaderOf(Pull({.offset = 9})).next_begin_offset, 2) << "the end would skip unprocessed messages";
  Command committing = PullRequest({.offset = 9});
  committing.ext.Set("sysFlag", StrCat(pull_flag::kCommitOffset | pull_flag::kSubscription));
  committing.ext.Set("commitOffset", "9");
  EXPECT_EQ(HeaderOf(caller_->CallAt({kBrokerIp, 10911}, committing)).next_begin_offset, 2)
      << "the commit refers to a longer log";
}

TEST_F(PullHandlerTest, Pull_SizedByBytes_ExceedsTheCountLimit) {
  Start();
  for (int i = 0; i < 60; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  EXPECT_EQ(Decode(Pull({.max = 50})).size(), 32u);
  Command sized = PullRequest({.max = 50});
  sized.ext.Set("orbitmqSizedByBytes", "true");
  EXPECT_EQ(Decode(caller_->CallAt({kBrokerIp, 10911}, sized)).size(), 50u);
}

TEST_F(PullHandlerTest, Commit_BeyondTheEnd_IsAcceptedOnlyFromATool) {
  Start();
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(Pull({}).code, ResponseCode::kSuccess);
  const auto commit = [this](QueueId queue_id, int64_t offset) {
    const proto::UpdateConsumerOffsetRequestHeader header{"G", "T", queue_id, offset, true};
    return caller_->Call(RequestCode::kUpdateConsumerOffset, header).code;
  };
  EXPECT_EQ(commit(0, 5), ResponseCode::kSuccess);
  EXPECT_EQ(commit(0, 6), ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(commit(1, 1), ResponseCode::kServiceNotAvailable) << "this queue has never had a message";
  EXPECT_EQ(CommittedOffset("T"), 5);
  EXPECT_EQ(CommitOffset("T", 6).code, ResponseCode::kSuccess);
}

class PendingResetTest : public PullHandlerTest {
 protected:
  void SetUp() override {
    Start();
    for (int i = 0; i < 5; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    Run(milliseconds(200));
    ASSERT_EQ(Pull({}).code, ResponseCode::kSuccess);
    ResetTo(3);
  }
  void ResetTo(int64_t offset) {
    proto::ResetOffsetRequestHeader reset;
    reset.topic = "T";
    reset.group = "G";
    reset.queue_id = 0;
    reset.offset = offset;
    ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset).code, ResponseCode::kSuccess);
  }
  std::string PullAndCommit(int64_t from, int64_t commit) {
    Command request = PullRequest({.offset = from});
    request.ext.Set("sysFlag", StrCat(pull_flag::kCommitOffset | pull_flag::kSubscription));
    request.ext.Set("commitOffset", StrCat(commit));
    return caller_->CallAt({kBrokerIp, 10911}, request).remark;
  }
};

TEST_F(PendingResetTest, ResponsesAreLost_IsRepeatedUntilTheConsumerFollows) {
  EXPECT_EQ(PullAndCommit(4, 4), "OFFSET_RESET");
  EXPECT_EQ(CommitOffset("T", 5).remark, "Offset has been previously reset");
  EXPECT_EQ(PullAndCommit(4, 4), "OFFSET_RESET");
  EXPECT_EQ(PullAndCommit(3, 1), "OFFSET_RESET") << "this consumer has only prefetched up to the new offset";
  EXPECT_EQ(CommittedOffset("T"), 3);
  EXPECT_EQ(PullAndCommit(3, 3), "FOUND");
  EXPECT_EQ(PullAndCommit(4, 4), "FOUND");
  EXPECT_EQ(CommittedOffset("T"), 4);
}

TEST_F(PendingResetTest, TwoPullsWaitAtTheNewOffset_BothReceiveIt) {
  ASSERT_EQ(PullAndCommit(3, 3), "OFFSET_RESET");
  ASSERT_EQ(PullAndCommit(3, 3), "FOUND");
  const auto former_owner = caller_->CallAsync(PullRequest({.offset = 5, .wait = seconds(9)}), seconds(60));
  const auto owner = caller_->CallAsync(PullRequest({.offset = 5, .wait = seconds(9)}), seconds(60));
  Run(milliseconds(50));
  ResetTo(5);
  Run(milliseconds(50));
  EXPECT_EQ(CommitOffset("T", 4).remark, "Offset has been previously reset");
}

TEST_F(PendingResetTest, ApplicationKeepsItsOwnOffsets_IsNotBlockedForever) {
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Pull({.offset = 1}).remark, "OFFSET_RESET");
  EXPECT_EQ(Pull({.offset = 1}).remark, "FOUND");
}

TEST_F(PullHandlerTest, Pull_ResponsesExceedTheConnectionLimit_AreThrottledInsteadOfDropped) {
  BrokerOptions options = Options();
  options.mapped_file_size_commit_log = 8 << 20;
  options.max_message_size = 2 << 20;
  Start(options);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  std::vector<std::shared_ptr<std::optional<proto::Command>>> replies;
  for (int i = 0; i < 120; ++i)
    replies.push_back(caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(9)}), seconds(60)));
  Run(seconds(1));
  ASSERT_EQ(Send({.body = std::string(1 << 20, 'x')}).code, ResponseCode::kSuccess);
  Run(seconds(20));
  std::set<int32_t> codes;
  for (const auto& reply : replies) codes.insert(reply->value().code);
  EXPECT_EQ(codes, (std::set<int32_t>{ResponseCode::kSuccess, ResponseCode::kFlowControl}));
}

TEST_F(PullHandlerTest, Pull_ColdReadOnASlowDisk_DoesNotBlockOtherRequests) {
  BrokerOptions options = Options();
  options.server_selector_threads = 1;
  Start(options);
  for (int i = 0; i < 40; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.topic = "Quiet"}).code, ResponseCode::kSuccess);
  Run(seconds(2));
  Stop();
  Start(options);
  Run(seconds(2));
  broker_host_.disk.SlowReads(seconds(1));
  const auto old = caller_->CallAsync(PullRequest({.offset = 5}), seconds(60));
  const auto last = caller_->CallAsync(PullRequest({.topic = "Quiet", .offset = 0}), seconds(60));
  Run(milliseconds(50));
  const MonoTime begin = scheduler_.now();
  const Command sent = Send({.body = "meanwhile"});
  EXPECT_EQ(sent.code, ResponseCode::kSuccess) << sent.remark;
  const Command live = Pull({.offset = 40, .wait = seconds(1)});
  EXPECT_EQ(live.code, ResponseCode::kSuccess) << live.remark;
  EXPECT_LT(scheduler_.now() - begin, milliseconds(500));
  EXPECT_TRUE(scheduler_.RunUntil(scheduler_.now() + seconds(60),
                                  [&] { return old->has_value() && last->has_value(); }));
  EXPECT_EQ((*old)->code, ResponseCode::kSuccess);
  EXPECT_EQ((*last)->code, ResponseCode::kSuccess);
}

TEST_F(PullHandlerTest, Pull_Rejections_MatchApacheCodes) {
  Start();
  EXPECT_EQ(Pull({.topic = "Nope"}).code, ResponseCode::kTopicNotExist);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_EQ(Pull({.queue_id = 4}).code, ResponseCode::kInvalidParameter);
  EXPECT_EQ(Pull({.queue_id = -1}).code, ResponseCode::kInvalidParameter);
  EXPECT_EQ(
      Pull({.expression_type = "SQL92", .with_subscription = false, .language = proto::Language::kJava}).code,
      ResponseCode::kSubscriptionNotExist);
  EXPECT_EQ(Pull({.group = std::string(121, 'g')}).code, ResponseCode::kSubscriptionGroupNotExist);
  ASSERT_EQ(CreateTopic("WriteOnly", 1, 2).code, ResponseCode::kSuccess);
  EXPECT_EQ(Pull({.topic = "WriteOnly"}).code, ResponseCode::kNoPermission);
}

TEST_F(PullHandlerTest, Pull_TagFilter_SkipsOtherTagsAndAdvances) {
  Start();
  for (const char* tag : {"A", "B", "A", "C"}) {
    ASSERT_EQ(Send({.body = tag, .properties = std::string("TAGS\x01") + tag + "\x02"}).code,
              ResponseCode::kSuccess);
  }
  Run(milliseconds(200));
  EXPECT_EQ(Decode(Pull({.expression = "A || C"})).size(), 3u);
  const Command none = Pull({.expression = "Z"});
  EXPECT_EQ(none.code, ResponseCode::kPullRetryImmediately);
  EXPECT_EQ(HeaderOf(none).next_begin_offset, 4);
}

TEST_F(PullHandlerTest, LongPoll_MessageArrives_ReturnsImmediately) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto response = caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(15)}), seconds(20));
  Run(seconds(3));
  EXPECT_FALSE(response->has_value());
  ASSERT_EQ(Send({.body = "woke"}).code, ResponseCode::kSuccess);
  const MonoTime sent = scheduler_.now();
  EXPECT_TRUE(scheduler_.RunUntil(sent + milliseconds(100), [&] { return response->has_value(); }));
  EXPECT_EQ(Decode(**response).at(0).body, "woke");
}

TEST_F(PullHandlerTest, LongPoll_OnlyOtherTagsArrive_TimesOutAndAdvances) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto response =
      caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(2), .expression = "A"}), seconds(20));
  Run(milliseconds(200));
  ASSERT_EQ(Send({.properties = "TAGS\x01"
                                "B\x02"})
                .code,
            ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_FALSE(response->has_value());
  Run(seconds(1));
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->code, ResponseCode::kPullRetryImmediately);
  EXPECT_EQ(HeaderOf(**response).next_begin_offset, 2);
}

TEST_F(PullHandlerTest, LongPoll_AnotherPullParks_DoesNotWakeOthers) {
  Start();
  const auto send = [this](const char* tag) {
    return Send({.properties = StrCat("TAGS\x01", tag, "\x02")}).code;
  };
  const auto pull = [this](int64_t offset, const char* tags) {
    return caller_->CallAsync(PullRequest({.offset = offset, .wait = seconds(9), .expression = tags}),
                              seconds(20));
  };
  ASSERT_EQ(send("B"), ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto first = pull(1, "A || C");
  Run(milliseconds(200));
  ASSERT_EQ(send("B"), ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto second = pull(2, "A");
  const auto third = pull(2, "*");
  Run(seconds(1));
  EXPECT_FALSE(first->has_value()) << "the new message has another tag";
  ASSERT_EQ(send("C"), ResponseCode::kSuccess);
  Run(milliseconds(100));
  EXPECT_TRUE(first->has_value());
  EXPECT_TRUE(third->has_value());
  EXPECT_FALSE(second->has_value());
  ASSERT_EQ(send("A"), ResponseCode::kSuccess);
  Run(milliseconds(100));
  EXPECT_TRUE(second->has_value());
}

TEST_F(PullHandlerTest, LongPoll_LargeParkedRequests_DoNotBlockSends) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  for (int i = 0; i < 3; ++i) {
    Command large = PullRequest({.offset = 1, .wait = seconds(15)});
    large.body.emplace_back(std::string(size_t{12} << 20, 'f'));
    (void)caller_->CallAsync(std::move(large), seconds(20));
    Run(milliseconds(100));
  }
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
}

TEST_F(PullHandlerTest, LongPoll_NothingArrives_ReturnsAtItsTimeout) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const MonoTime begin = scheduler_.now();
  EXPECT_EQ(Pull({.offset = 1, .wait = seconds(2)}).code, ResponseCode::kPullNotFound);
  EXPECT_GE(scheduler_.now() - begin, seconds(2));
  EXPECT_LT(scheduler_.now() - begin, milliseconds(2200));
}

TEST_F(PullHandlerTest, LongPoll_ManyRacingSends_NeverLosesAWakeUp) {
  Start();
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  for (int64_t i = 0; i < 200; ++i) {
    // The pull and the send are in flight concurrently, so every order of arrival and parking occurs.
    const auto pull = caller_->CallAsync(PullRequest({.offset = i, .wait = seconds(10)}), seconds(15));
    const auto send = caller_->CallAsync(SendRequest({}), seconds(3));
    const MonoTime begin = scheduler_.now();
    ASSERT_TRUE(
        scheduler_.RunUntil(begin + seconds(5), [&] { return pull->has_value() && send->has_value(); }));
    ASSERT_EQ((*pull)->code, ResponseCode::kSuccess) << (*pull)->remark << " at " << i;
  }
}

TEST_F(PullHandlerTest, LitePull_And_CommitFlag_Work) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(Decode(Pull()).size(), 1u);
  Command request = PullRequest({.offset = 0,
                                 .extra_flags = pull_flag::kCommitOffset | pull_flag::kLitePull,
                                 .code = RequestCode::kLitePullMessage});
  request.ext.Set("commitOffset", "1");
  EXPECT_EQ(caller_->Call(std::move(request)).code, ResponseCode::kSuccess);
  EXPECT_EQ(CommittedOffset("T"), 1);
}

TEST_F(PullHandlerTest, Heartbeat_Subscription_IsUsedByPulls) {
  Start();
  ASSERT_EQ(Send({.properties = "TAGS\x01"
                                "A\x02"})
                .code,
            ResponseCode::kSuccess);
  ASSERT_EQ(Send({.properties = "TAGS\x01"
                                "B\x02"})
                .code,
            ResponseCode::kSuccess);
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T", "B").code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  EXPECT_EQ(Decode(Pull({.with_subscription = false})).size(), 1u);
  EXPECT_EQ(Pull({.topic = "%RETRY%G", .with_subscription = false}).code,
            ResponseCode::kSubscriptionNotExist);
  Command newer = PullRequest({.with_subscription = false});
  newer.ext.Set("subVersion", "2");
  // The heartbeat with this version has not arrived yet. A tag pull returns everything for the client to
  // filter. An SQL pull is rejected, because clients cannot evaluate SQL.
  EXPECT_EQ(Decode(caller_->Call(std::move(newer))).size(), 2u);
  Command newer_sql = PullRequest({.with_subscription = false});
  newer_sql.ext.Set("subVersion", "2");
  newer_sql.ext.Set("expressionType", "SQL92");
  EXPECT_EQ(caller_->Call(std::move(newer_sql)).code, ResponseCode::kSubscriptionNotLatest);
}

const PullArguments kJavaPull{.with_subscription = false, .language = proto::Language::kJava};

TEST_F(PullHandlerTest, BeforeHeartbeat_TagPull_IsServedUnfiltered) {
  Start();
  for (const std::string tag : {"A", "B"})
    ASSERT_EQ(Send({.properties = "TAGS\x01" + tag + "\x02"}).code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  EXPECT_EQ(Decode(Pull(kJavaPull)).size(), 2u);
  EXPECT_EQ(Pull({.with_subscription = false, .language = proto::Language::kGo}).code,
            ResponseCode::kSubscriptionNotExist);
  const auto other = NewCaller("other", "10.0.0.3");
  ASSERT_EQ(Heartbeat(*other, "c2", "G", "Other").code, ResponseCode::kSuccess);
  EXPECT_EQ(Decode(Pull(kJavaPull)).size(), 2u);
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T", "B").code, ResponseCode::kSuccess);
  EXPECT_EQ(Decode(Pull(kJavaPull)).size(), 1u);
}

TEST_F(PullHandlerTest, BeforeHeartbeat_RestrictedGroup_IsRejected) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto pull_with = [this](bool consume, bool broadcast) {
    proto::SubscriptionGroupConfig config;
    config.group_name = "G";
    config.consume_enable = consume;
    config.consume_broadcast_enable = broadcast;
    caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config));
    return Pull(kJavaPull).code;
  };
  EXPECT_EQ(pull_with(false, true), ResponseCode::kNoPermission);
  EXPECT_EQ(pull_with(true, false), ResponseCode::kSubscriptionNotExist);
  Command forbid;
  forbid.code = RequestCode::kUpdateAndGetGroupForbidden;
  forbid.ext.Set("group", "G");
  forbid.ext.Set("topic", "T");
  forbid.ext.Set("readable", "false");
  ASSERT_EQ(caller_->Call(std::move(forbid)).code, ResponseCode::kSuccess);
  EXPECT_EQ(pull_with(true, true), ResponseCode::kNoPermission);
}

// A parked pull uses the group's current subscription, not the one at the time of the request.
TEST_F(PullHandlerTest, ParkedPull_SubscriptionChanges_UsesTheNewTags) {
  const auto tagged = [](const std::string& tag) {
    return SendArguments{.body = tag, .properties = "TAGS\x01" + tag + "\x02"};
  };
  Start();
  ASSERT_EQ(Send(tagged("A")).code, ResponseCode::kSuccess);
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T", "A", 1).code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(Decode(Pull({.with_subscription = false})).size(), 1u);
  PullArguments arguments{.offset = 1, .wait = seconds(15), .with_subscription = false};
  auto response = caller_->CallAsync(PullRequest(arguments), seconds(20));
  Run(milliseconds(200));
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T", "B", 2).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send(tagged("B")).code, ResponseCode::kSuccess);
  EXPECT_TRUE(
      scheduler_.RunUntil(scheduler_.now() + milliseconds(200), [&] { return response->has_value(); }));
  ASSERT_EQ(Decode(**response).size(), 1u);
  EXPECT_EQ(Decode(**response)[0].body, "B");
  // A message that is sent before the subscription update must not be skipped, or delayed until the pull
  // times out.
  arguments.offset = 2;
  response = caller_->CallAsync(PullRequest(arguments), seconds(20));
  Run(milliseconds(200));
  ASSERT_EQ(Send(tagged("C")).code, ResponseCode::kSuccess);
  Run(seconds(1));
  ASSERT_FALSE(response->has_value());
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T", "B || C", 3).code, ResponseCode::kSuccess);
  EXPECT_TRUE(
      scheduler_.RunUntil(scheduler_.now() + milliseconds(200), [&] { return response->has_value(); }));
  ASSERT_EQ(Decode(**response).size(), 1u);
  EXPECT_EQ(Decode(**response)[0].body, "C");
}

// Subscription versions come from the clients' wall clocks, so they are not comparable between clients.
TEST_F(PullHandlerTest, Heartbeat_MemberClocksDiffer_EachGetsItsOwnSubscription) {
  Start();
  for (const char* tag : {"A", "B"}) {
    ASSERT_EQ(Send({.properties = std::string("TAGS\x01") + tag + "\x02"}).code, ResponseCode::kSuccess);
  }
  Run(milliseconds(200));
  const auto ahead = NewCaller("ahead", "10.0.0.8");
  ASSERT_EQ(Heartbeat(*ahead, "c1", "G", "T", "A", 3'600'000).code, ResponseCode::kSuccess);
  ASSERT_EQ(Heartbeat(*caller_, "c2", "G", "T", "A || B").code, ResponseCode::kSuccess);
  const Command pull = PullRequest({.with_subscription = false});
  EXPECT_EQ(Decode(caller_->Call(pull)).size(), 2u);
  EXPECT_EQ(Decode(ahead->Call(pull)).size(), 1u);
  // Admin tools see the subscription that the broker received last from a connected member.
  const auto shown = [this] {
    proto::GetConsumerConnectionListRequestHeader header;
    header.consumer_group = "G";
    return BodyOf<proto::ConsumerConnection>(caller_->Call(RequestCode::kGetConsumerConnectionList, header))
        .subscription_table.at("T")
        .sub_string;
  };
  EXPECT_EQ(shown(), "A || B");
  ASSERT_EQ(Heartbeat(*ahead, "c1", "G", "T", "B", 3'600'001).code, ResponseCode::kSuccess);
  EXPECT_EQ(shown(), "B");
  ahead->Disconnect();
  Run(milliseconds(200));
  EXPECT_EQ(shown(), "A || B") << "a member's subscription is removed when it leaves";
}

TEST_F(PullHandlerTest, ParkedPull_TopicDeleted_FailsImmediately) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto response = caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(15)}), seconds(20));
  Run(milliseconds(100));
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->code, ResponseCode::kTopicNotExist);
}

TEST_F(PullHandlerTest, ParkedPull_PermissionRevoked_IsRejected) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto response = caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(15)}), seconds(20));
  Run(milliseconds(100));
  ASSERT_FALSE(response->has_value());
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "brokerPermission=2\n").code,
            ResponseCode::kSuccess);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(100));
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->code, ResponseCode::kNoPermission);
}

TEST_F(PullHandlerTest, Pull_ReadError_FailsWithoutMovingTheConsumer) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Stop();
  Start();
  broker_host_.disk.FailReads(true);
  EXPECT_EQ(Pull().code, ResponseCode::kServiceNotAvailable);
  broker_host_.disk.FailReads(false);
  EXPECT_EQ(Decode(Pull()).size(), 1u);
}

TEST_F(PullHandlerTest, Shutdown_ParkedPulls_GetAResponse) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  const auto response = caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(30)}), seconds(40));
  Run(milliseconds(200));
  Stop();
  Run(seconds(1));
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->code, ResponseCode::kPullNotFound);
}

}  // namespace
}  // namespace orbitmq::broker
