// SPDX-License-Identifier: Apache-2.0
// A message becomes a dead letter only after it has exhausted its own retries, and is then retained.
#include <set>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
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
