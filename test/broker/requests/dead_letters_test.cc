// SPDX-License-Identifier: Apache-2.0
// A message becomes a dead letter only after it has exhausted its own retries, and is then retained.
#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/retry_policy.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class DeadLettersTest : public PopServiceTest {
 protected:
  std::string Dead() { return FormatDeliveries(Decode(Pull({.group = "reader", .topic = DlqTopic("G")}))); }
};

TEST_F(DeadLettersTest, OrderedPop_FirstMessageFails_OnlyThatOneUsesUpItsRetries) {
  StartWith("abc");
  SetRetriesMax("G", 1);
  for (const char* expected : {"a0 b0 c0", "a1 b0 c0", "b0 c0", "b1 c0", "c0"}) {
    EXPECT_EQ(PopAsText({.invisible = seconds(1), .ordered = true}), expected);
    Run(seconds(2));
    CrashAndStart();
  }
  EXPECT_EQ(Dead(), "a2 b2");
}

TEST_F(DeadLettersTest, OrderedPop_FirstMessageIsReleasedEarly_SecondUsesNoRetry) {
  StartWith("ab");
  SetRetriesMax("G", 0);
  auto popped = Pop({.ordered = true});
  ASSERT_EQ(ChangeInvisibleTime(popped.at(0), Millis(0)), ResponseCode::kSuccess);
  Run(seconds(11));
  EXPECT_EQ(Dead(), "a1");
  EXPECT_EQ(PopAsText({.ordered = true}), "b0");
}

TEST_F(DeadLettersTest, RestartsDuringDeliveries_UseAtMostHalfOfTheRetries) {
  StartWith("a");
  for (const bool ordered : {false, true}) {
    const PopArguments pop{.group = ordered ? "ordered" : "G", .invisible = seconds(5), .ordered = ordered};
    SetRetriesMax(pop.group, 2);
    for (const char* expected : {"a0", "a1", "a1", "a1"}) {
      ASSERT_EQ(PopAsText(pop), expected) << pop.group;
      CrashAndStart();
      Run(seconds(6));
    }
    for (const char* expected : {"a1", "a2", ""}) {
      ASSERT_EQ(PopAsText(pop), expected) << pop.group;
      Run(seconds(6));
    }
  }
}

TEST_F(DeadLettersTest, NegativeRetryLimit_MeansNoLimit) {
  StartWith("a");
  SetRetriesMax("G", -1);
  const int64_t log_offset = PullAll("T").at(0).log_offset;
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(PopAsText({.invisible = Millis(0), .wait = seconds(2)}), StrCat("a", i));
  ASSERT_EQ(SendBack(log_offset, 1, -1).code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(FormatDeliveries(PullAll(RetryTopic("G"))), "a1");
  EXPECT_EQ(Dead(), "");
}

class GroupRetriesTest : public DeadLettersTest {
 protected:
  void StartWithGroup(int32_t retries, const proto::GroupRetryPolicy& policy = {}) {
    StartWith("a");
    const proto::SubscriptionGroupConfig config{
        .group_name = "G", .group_retry_policy = policy, .retry_max_times = retries};
    ASSERT_EQ(
        caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config))
            .code,
        ResponseCode::kSuccess);
  }
  // Returns the seconds until the retry topic has `count` messages.
  int64_t SecondsUntilRetry(size_t count) {
    const MonoTime began = scheduler_.now();
    while (PullAll(RetryTopic("G")).size() < count && scheduler_.now() < began + seconds(100)) Run(Millis(1));
    return std::chrono::round<seconds>(scheduler_.now() - began).count();
  }
  // Sends the message back until it is a dead letter, and returns the seconds before each retry. Java's
  // client sends a limit of 16 if the application has set none.
  std::vector<int64_t> FailUntilDead(int32_t delay_level = 0, int32_t client_limit = 16) {
    std::vector<int64_t> delays;
    int64_t log_offset = PullAll("T").at(0).log_offset;
    while (SendBack(log_offset, delay_level, client_limit).code == ResponseCode::kSuccess) {
      if (!Dead().empty()) break;
      delays.push_back(SecondsUntilRetry(delays.size() + 1));
      log_offset = PullAll(RetryTopic("G")).at(delays.size() - 1).log_offset;
    }
    return delays;
  }
  using Delays = std::vector<int64_t>;
};

TEST_F(GroupRetriesTest, LowerCount_AppliesToAClientWithTheDefault) {
  StartWithGroup(2);
  EXPECT_EQ(FailUntilDead(), (Delays{10, 30}));
}

TEST_F(GroupRetriesTest, HigherCount_AppliesToAClientWithTheDefault) {
  StartWithGroup(18);
  EXPECT_EQ(FailUntilDead(1).size(), 18U);
}

TEST_F(GroupRetriesTest, CountAndLevelOfTheApplication_TakePrecedence) {
  StartWithGroup(1, {.customized_retry_policy = {{{3000}}}});
  EXPECT_EQ(FailUntilDead(2, 3), (Delays{5, 5, 5}));
}

TEST_F(GroupRetriesTest, CustomizedPolicy_MixesLevelsWithTimersAndRepeatsItsLastDelay) {
  StartWithGroup(5, {.customized_retry_policy = {{{5000, 2000, 1000, 7000}}}});
  EXPECT_EQ(FailUntilDead(), (Delays{5, 2, 1, 7, 7}));
  EXPECT_EQ(Dead(), "a6");
}

TEST_F(GroupRetriesTest, ExponentialPolicy_GrowsToItsMaximum) {
  StartWithGroup(4, {.exponential_retry_policy = {{.initial = 2000, .max = 20'000, .multiplier = 3}},
                     .type = proto::GroupRetryPolicyType::kExponential});
  EXPECT_EQ(FailUntilDead(), (Delays{2, 6, 18, 20}));
}

TEST_F(GroupRetriesTest, RetryWithATimer_SurvivesACrash) {
  StartWithGroup(1, {.customized_retry_policy = {{{20'000}}}});
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, 0, 16).code, ResponseCode::kSuccess);
  Run(seconds(6));
  CrashAndStart();
  Run(seconds(15));
  EXPECT_EQ(FormatDeliveries(PullAll(RetryTopic("G"))), "a1");
}

TEST_F(GroupRetriesTest, SendToTheRetryTopic_GetsTheGroupsCountAndTheNextLevel) {
  StartWithGroup(1, {.customized_retry_policy = {{{2000}}}});
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, 1, 16).code,
            ResponseCode::kSuccess);  // Creates the topic.
  SendArguments retry{.topic = RetryTopic("G"), .body = "b", .reconsume_times = 1, .max_reconsume_times = 16};
  AppendProperty(retry.properties, property::kDelayTimeLevel, "3");
  ASSERT_EQ(Send(retry).code, ResponseCode::kSuccess);
  EXPECT_EQ(SecondsUntilRetry(2), 5);
  retry.reconsume_times = 2;
  ASSERT_EQ(Send(retry).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Dead(), "b2");
}

TEST(RetryPolicy, DefaultOrExtremeValues_GiveNoDelayOrABoundedOne) {
  proto::GroupRetryPolicy policy;
  EXPECT_EQ(proto::RetryDelayOf(policy, 0), std::nullopt);
  std::vector<int64_t>& next = policy.customized_retry_policy.emplace().next;
  EXPECT_EQ(proto::RetryDelayOf(policy, 0), std::nullopt);
  const std::vector<Millis> levels = ParseDelayLevels(kDelayLevelsDefault).value();
  for (const Millis level : levels) next.push_back(level.count());
  EXPECT_EQ(proto::RetryDelayOf(policy, 0), std::nullopt);
  next = {-1, 7};
  EXPECT_EQ(proto::RetryDelayOf(policy, -1), Millis(0));
  EXPECT_EQ(proto::RetryDelayOf(policy, INT32_MAX), Millis(7));
  policy.type = proto::GroupRetryPolicyType::kExponential;
  policy.exponential_retry_policy = {.initial = INT64_MAX, .max = INT64_MAX, .multiplier = INT64_MAX};
  EXPECT_EQ(proto::RetryDelayOf(policy, INT32_MAX), Millis(INT64_MAX));
}

TEST_F(DeadLettersTest, SendBack_GroupWithoutRetryQueues_GoesToDeadLetterQueue) {
  StartWith("ab");
  proto::SubscriptionGroupConfig config;
  config.group_name = "G";
  config.retry_queue_nums = 0;
  ASSERT_EQ(
      caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config))
          .code,
      ResponseCode::kSuccess);
  const auto seen = PullAll("T");
  EXPECT_EQ(SendBack(seen.at(0).log_offset, -1).code, ResponseCode::kSuccess);
  EXPECT_EQ(SendBack(seen.at(1).log_offset, 0).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Dead(), "a1 b1");
}

TEST_F(DeadLettersTest, SlowConsumer_PopsMoreThanItCanProcess_GetsEveryMessage) {
  StartWith("abcdefgh");
  SetRetriesMax("G", 4);
  std::set<std::string> processed;
  for (int round = 0; round < 8; ++round) {
    const auto first = Pop({.max = 3, .invisible = seconds(1)});
    for (const PoppedMessage& message : Pop({.invisible = seconds(1)}))
      EXPECT_LE(message.reconsume_times, 2) << "half of the retries are left";
    Ack(first.at(0));
    processed.insert(first[0].body);
    Run(seconds(2));
  }
  EXPECT_EQ(processed.size(), 8u);
  EXPECT_EQ(Dead(), "");
  const auto reported = [this] {
    return BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo))
        .table["popExpiredInBacklog@G"];
  };
  EXPECT_EQ(reported(), "28");
  Run(minutes(11));
  EXPECT_EQ(reported(), "");
}

TEST_F(DeadLettersTest, Expiry_CountsAsARetryOnlyForMessagesTheConsumerStarted) {
  StartWith("abcde");
  SetRetriesMax("G", 0);
  auto popped = Pop({.invisible = seconds(1)});
  Ack(popped.at(1));
  ASSERT_EQ(ChangeInvisibleTime(popped.at(3), seconds(1)), ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(Dead(), "a1 c1 d1");
  EXPECT_EQ(PopAsText({.invisible = seconds(1)}), "e0");
  Run(seconds(2));
  EXPECT_EQ(Dead(), "a1 c1 d1 e1") << "e was the only message in flight, so its expiry counts";
}

}  // namespace
}  // namespace orbitmq::broker
