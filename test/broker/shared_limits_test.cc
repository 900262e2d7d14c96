// SPDX-License-Identifier: Apache-2.0
// Each test exhausts one shared limit through the protocol, and checks what the client, a newcomer and the
// operator see.
#include "broker/metadata/consumer_offsets.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "test/broker/pop/pop_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

class SharedLimitsTest : public PopFixture {
 protected:
  static BrokerOptions With(Limit limit, int64_t capacity) {
    BrokerOptions options = Options();
    options.limits[limit] = capacity;
    return options;
  }
  proto::LimitStatus StatusOf(Limit limit) {
    return BodyOf<proto::LimitList>(caller_->CallWithoutHeader(RequestCode::kGetLimits))
        .limits.at(static_cast<size_t>(limit));
  }
  // Sends request(0), request(1) and so on until the limit rejects one, and then the same request from
  // another connection, which must succeed. `largest` is the start of the largest holder's name.
  void ExpectFairShare(Limit limit, std::string_view largest,
                       const std::function<proto::Command(int)>& request) {
    const LimitSpec& spec = SpecOf(limit);
    int n = 0;
    proto::Command reply;
    while (n < 5000 && (reply = caller_->Call(request(n))).code == ResponseCode::kSuccess) ++n;
    EXPECT_NE(reply.remark.find(spec.option), std::string::npos) << n << ": " << reply.remark;
    const proto::LimitStatus status = StatusOf(limit);
    EXPECT_TRUE(status.warning);
    EXPECT_NEAR(static_cast<double>(status.used), static_cast<double>(status.capacity) * 0.9, 2);
    EXPECT_GT(status.rejections, 0);
    ASSERT_FALSE(status.largest.empty());
    EXPECT_TRUE(status.largest[0].name.starts_with(largest)) << status.largest[0].name;
    newcomer_ = NewCaller("newcomer", "10.0.0.77");
    reply = newcomer_->Call(request(n));
    EXPECT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    Run(seconds(2));
    EXPECT_TRUE(log_.Has("a shared limit was reached", spec.option));
    EXPECT_TRUE(log_.Has("a shared limit was reached", largest));
  }
  static proto::Command CommitRequest(const std::string& group, int32_t queue_id) {
    proto::UpdateConsumerOffsetRequestHeader header;
    header.consumer_group = group;
    header.topic = "T";
    header.queue_id = queue_id;
    header.commit_offset = 0;
    return proto::MakeRequest(RequestCode::kUpdateConsumerOffset, header);
  }

  std::unique_ptr<Caller> newcomer_;
};

TEST_F(SharedLimitsTest, Topics) {
  Start(With(Limit::kTopics, 100));
  ExpectFairShare(Limit::kTopics, "leak-*", [](int n) { return SendRequest({.topic = StrCat("leak-", n)}); });
  EXPECT_EQ(CreateTopic("by-admin").code, ResponseCode::kSuccess);
}

TEST_F(SharedLimitsTest, Topics_CreatedBySendingMessagesBack) {
  Start(With(Limit::kTopics, 100));
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const int64_t log_offset = Decode(Pull()).at(0).log_offset;
  ExpectFairShare(Limit::kTopics, "%DLQ%leak-*", [log_offset](int n) {
    proto::ConsumerSendMsgBackRequestHeader header;
    header.offset = log_offset;
    header.group = StrCat("leak-", n);
    header.delay_level = -1;
    return proto::MakeRequest(RequestCode::kConsumerSendMsgBack, header);
  });
}

TEST_F(SharedLimitsTest, ConsumerGroups) {
  Start(With(Limit::kConsumerGroups, 100));
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  ExpectFairShare(Limit::kConsumerGroups, "leak-*",
                  [](int n) { return PullRequest({.group = StrCat("leak-", n)}); });
}

TEST_F(SharedLimitsTest, LightQueues) {
  BrokerOptions options = With(Limit::kLightQueues, 100);
  options.enable_lmq = options.enable_multi_dispatch = true;
  Start(options);
  ExpectFairShare(Limit::kLightQueues, "%LMQ%user-*", [](int n) {
    return SendRequest({.properties = StrCat("INNER_MULTI_DISPATCH\x01%LMQ%user-", n, "\x02")});
  });
}

TEST_F(SharedLimitsTest, ConsumerOffsets_AlsoAfterARestartAndADeletion) {
  const BrokerOptions options = With(Limit::kConsumerOffsets, 200);
  Start(options);
  ASSERT_EQ(CreateTopic("T", 1024).code, ResponseCode::kSuccess);
  SetRetriesMax("G", 3);
  ExpectFairShare(Limit::kConsumerOffsets, "G", [](int n) { return CommitRequest("G", n); });
  EXPECT_EQ(caller_->Call(CommitRequest("G", 7)).code, ResponseCode::kSuccess) << "an existing offset";
  const int64_t used = StatusOf(Limit::kConsumerOffsets).used;
  Stop();
  Start(With(Limit::kConsumerOffsets, 100));
  EXPECT_EQ(StatusOf(Limit::kConsumerOffsets).used, used) << "a lower limit must not discard offsets";
  EXPECT_NE(caller_->Call(CommitRequest("G", 1000)).code, ResponseCode::kSuccess);
  proto::DeleteSubscriptionGroupRequestHeader header;
  header.group_name = "G";
  header.clean_offset = true;
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteSubscriptiongroup, header).code, ResponseCode::kSuccess);
  EXPECT_EQ(StatusOf(Limit::kConsumerOffsets).used, 0);
}

TEST_F(SharedLimitsTest, ConsumerOffsets_PopsOfAnEmptyTopicCannotTakeThemAll) {
  Start(With(Limit::kConsumerOffsets, 1000));
  ASSERT_EQ(CreateTopic("T", 64).code, ResponseCode::kSuccess);
  proto::Command reply;
  for (int i = 0; i < 30; ++i) reply = caller_->Call(PopRequest({.group = StrCat("G", i)}));
  EXPECT_NE(reply.remark.find("maxConsumerOffsets"), std::string::npos) << reply.remark;
  EXPECT_LE(StatusOf(Limit::kConsumerOffsets).used, 900);
  newcomer_ = NewCaller("newcomer", "10.0.0.77");
  EXPECT_EQ(newcomer_->Call(CommitRequest("G29", 0)).code, ResponseCode::kSuccess);
}

TEST_F(SharedLimitsTest, ConsumerOffsets_HalfAMillionAreSavedAndLoaded) {
  StartProcess();
  ASSERT_TRUE(broker_env_->files().CreateDirectories("/data/config").ok());
  const LimitRegistry limits(LimitScope::kBroker);
  const auto disk = broker_env_->NewExecutor({"disk", ExecutorKind::kMayBlock});
  const ConsumerOffsets::Dependencies deps{*broker_env_, *disk, limits[Limit::kConsumerOffsets],
                                           "/data/config/consumerOffset.json"};
  const auto offsets = ConsumerOffsets::Load(deps).value();
  for (int i = 0; i < 500'000; ++i)
    ASSERT_TRUE(
        offsets->Commit({StrCat("G", i / 1600), StrCat("T", i / 8 % 200), i % 8}, i, {"client"}).ok());
  bool saved = false;
  offsets->Flush([&saved](const Result<Done>& done) { saved = done.ok(); });
  ASSERT_TRUE(scheduler_.RunUntil(scheduler_.now() + seconds(5), [&saved] { return saved; }));
  const auto loaded = ConsumerOffsets::Load(deps).value();
  EXPECT_EQ(loaded->table().size(), 500'000);
  EXPECT_EQ(loaded->Query({"G312", "T99", 7}), 499'999);
}

TEST_F(SharedLimitsTest, OpenTransactions_AlsoAfterARestart) {
  const BrokerOptions options = With(Limit::kOpenTransactions, 100);
  Start(options);
  const HalfMessage first = HalfMessageOf("first", Send(HalfArguments("first")));
  ExpectFairShare(Limit::kOpenTransactions, "10.0.0.",
                  [](int n) { return SendRequest(HalfArguments(StrCat(n))); });
  const int64_t open = StatusOf(Limit::kOpenTransactions).used;
  Crash();
  Start(options);
  Run(seconds(1));
  EXPECT_EQ(StatusOf(Limit::kOpenTransactions).used, open);
  EXPECT_EQ(caller_->Call(RequestCode::kEndTransaction, EndHeader(first, kCommit)).code,
            ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(StatusOf(Limit::kOpenTransactions).used, open - 1);
}

TEST_F(SharedLimitsTest, OpenTransactions_LongProducerGroupIsRejected) {
  Start();
  SendArguments half = HalfArguments("key");
  half.properties.replace(half.properties.find("\x01P\x02") + 1, 1, std::string(256, 'p'));
  const proto::Command reply = Send(half);
  EXPECT_EQ(reply.code, ResponseCode::kMessageIllegal);
  EXPECT_NE(reply.remark.find("the limit is 255"), std::string::npos) << reply.remark;
}

TEST_F(SharedLimitsTest, PopInFlight_OneGroupCannotBlockAnother) {
  Start(With(Limit::kPopInFlight, 100));
  for (int i = 0; i < 120; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  size_t popped = 0;
  proto::Command reply;
  while ((reply = caller_->Call(PopRequest({}))).code == ResponseCode::kSuccess)
    popped += Decode(reply).size();
  EXPECT_EQ(popped, 90u);
  EXPECT_EQ(reply.code, ResponseCode::kPollingFull);
  EXPECT_NE(reply.remark.find("maxPopInFlight"), std::string::npos) << reply.remark;
  EXPECT_FALSE(Pop({.group = "Other"}).empty());
  Run(seconds(2));
  EXPECT_EQ(StatusOf(Limit::kPopInFlight).largest.at(0).name, "G");
}

TEST_F(SharedLimitsTest, ParkedRequests_AreReleasedAndWarnedAboutFrom80Percent) {
  Start(With(Limit::kParkedRequests, 100));
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  const auto park = [this](int count) {
    for (int i = 0; i < count; ++i) caller_->CallAsync(PullRequest({.wait = seconds(15)}), seconds(20));
    Run(seconds(2));
  };
  park(79);
  EXPECT_FALSE(Logged("a shared limit"));
  park(1);
  EXPECT_TRUE(log_.Has("a shared limit is nearly reached", "maxParkedRequests"));
  park(10);
  const proto::Command rejected = Pull({.wait = seconds(15)});
  EXPECT_EQ(rejected.code, ResponseCode::kPullNotFound);
  EXPECT_NE(rejected.remark.find("maxParkedRequests"), std::string::npos) << rejected.remark;
  Run(seconds(15));
  EXPECT_EQ(StatusOf(Limit::kParkedRequests).used, 0);
  EXPECT_TRUE(StatusOf(Limit::kParkedRequests).warning) << "a recent rejection";
  Run(std::chrono::minutes(5));
  EXPECT_FALSE(StatusOf(Limit::kParkedRequests).warning);
}

TEST_F(SharedLimitsTest, Capacity_IsRaisedAtRunTime) {
  Start(With(Limit::kConsumerOffsets, 100));
  ASSERT_EQ(UpdateConfig(kMaster, "maxConsumerOffsets=5000\n").code, ResponseCode::kSuccess);
  EXPECT_EQ(StatusOf(Limit::kConsumerOffsets).capacity, 5000);
  EXPECT_NE(UpdateConfig(kMaster, "maxConsumerOffsets=0\n").code, ResponseCode::kSuccess);
}

class PopLagTest : public PopFixture {
 protected:
  proto::ConsumeStats Stats() {
    proto::GetConsumeStatsRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    return BodyOf<proto::ConsumeStats>(caller_->Call(RequestCode::kGetConsumeStats, header));
  }
  // The lag and the in-flight count, computed as Apache's tools do.
  std::pair<int64_t, int64_t> LagAndInFlight() {
    const proto::OffsetWrapper offsets = Stats().offset_table.at({"T", "b0", 0});
    return {offsets.broker_offset - offsets.consumer_offset, offsets.pull_offset - offsets.consumer_offset};
  }
};

TEST_F(PopLagTest, OneUnacknowledgedMessage_LaterAcksDoNotCountAsLag) {
  Start();
  for (int i = 0; i < 40; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto popped = Pop({.queue_id = 0, .invisible = std::chrono::minutes(10)});
  ASSERT_EQ(popped.size(), 32u);
  for (size_t i = 1; i < popped.size(); ++i) Ack(popped[i]);
  Run(seconds(2));
  EXPECT_EQ(LagAndInFlight(), (std::pair<int64_t, int64_t>(9, 1)));
  EXPECT_EQ(CommittedOffset("T"), 0);
  EXPECT_TRUE(Stats().popped_topics.has_value()) << "the group is active without a heartbeat";
  Stop();
  Start();
  Run(seconds(2));
  EXPECT_EQ(LagAndInFlight(), (std::pair<int64_t, int64_t>(9, 1)));
  EXPECT_FALSE(Stats().popped_topics.has_value());
  Ack(popped[0]);
  Run(seconds(2));
  EXPECT_EQ(LagAndInFlight(), (std::pair<int64_t, int64_t>(8, 0)));
}

}  // namespace
}  // namespace orbitmq::broker
