// SPDX-License-Identifier: Apache-2.0
// Why a listener failed reaches the retries and dead letters, against a real broker in virtual time.
#include <functional>
#include <stdexcept>
#include <string>
#include <vector>

#include "test/broker/access/access_requests.h"
#include "test/client/pop/pop_consumers_fixture.h"
#include "test/sim/order_cluster.h"

namespace orbitmq::sim {
namespace {

class FailureReasonTest : public PopTest {
 protected:
  using Lines = std::vector<std::string>;
  using Batch = std::span<const ReceivedMessage>;

  static PushConsumerOptions OptionsFor(const std::string& group, const std::string& topic) {
    PushConsumerOptions options;
    options.group = group;
    options.subscriptions = {{topic}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    options.consume_threads = 1;
    return options;
  }
  // Formats a message as its body, its reason, and '@' if it names the consumer of group g.
  std::string FailureLine(const ReceivedMessage& message) const {
    const std::string_view consumer = message.failure_consumer();
    return StrCat(message.body(), ":", message.failure_reason(),
                  consumer.starts_with(failing_host_ + "@") ? "@" : consumer);
  }
  void StartFailing(std::function<ConsumeResult(Batch, ConsumeContext&)> listener) {
    ConsumerNode& node =
        cluster_.AddPushConsumer(options_, [this, listener](Batch messages, ConsumeContext& context) {
          for (const ReceivedMessage& message : messages) seen_.push_back(FailureLine(message));
          context.delay_level = 1;
          return listener(messages, context);
        });
    failing_host_ = node.host().ip;
    cluster_.RunFor(seconds(15));
  }
  Lines DeadLetterLines() {
    cluster_.AddPushConsumer(OptionsFor("reader", "%DLQ%g"), [this](Batch messages, ConsumeContext&) {
      delivered_.push_back(messages.front());
      return ConsumeResult::kSuccess;
    });
    cluster_.RunFor(seconds(5));
    Lines lines;
    for (const ReceivedMessage& message : delivered_) lines.push_back(FailureLine(message));
    return lines;
  }

  PushConsumerOptions options_ = OptionsFor("g", "T");
  std::string failing_host_;
  Lines seen_;
};

enum class FailingConsumer : uint8_t { kConcurrent, kOrdered, kPop };

class FailureReasonInEachModeTest : public FailureReasonTest,
                                    public testing::WithParamInterface<FailingConsumer> {
 protected:
  FailureReasonInEachModeTest() {
    if (GetParam() == FailingConsumer::kPop) cluster_.SetMode(broker_, "T", "g", Mode::kPop);
    options_.ordered = GetParam() == FailingConsumer::kOrdered;
  }
};
INSTANTIATE_TEST_SUITE_P(Push, FailureReasonInEachModeTest,
                         testing::Values(FailingConsumer::kConcurrent, FailingConsumer::kOrdered,
                                         FailingConsumer::kPop));

TEST_P(FailureReasonInEachModeTest, EachAttempt_SeesOnlyTheFailureOfTheOneBefore) {
  options_.reconsume_times_max = 3;
  Send("a");
  StartFailing([](Batch messages, ConsumeContext& context) {
    const int32_t attempt = messages.front().reconsume_times();
    if (attempt != 2) context.failure_reason = StrCat("reason ", attempt);
    if (attempt == 1) throw std::runtime_error("no\nstock\x01");
    return ConsumeResult::kReconsumeLater;
  });
  EXPECT_EQ(seen_, (Lines{"a:", "a:reason 0@", "a:no stock\\x01@", "a:@"}));
  ASSERT_EQ(DeadLetterLines(), Lines{"a:reason 3@"});
  for (const auto& [name, value] : delivered_.front().ToMessage().properties)
    EXPECT_FALSE(name.starts_with("FAILURE_")) << name;
}

TEST_P(FailureReasonInEachModeTest, Batch_EachMessageKeepsItsOwnReason) {
  options_.consume_batch_size = 8;
  Send("abcd");
  StartFailing([](Batch messages, ConsumeContext& context) {
    context.delay_level = -1;
    context.failure_reason = "any";
    for (const ReceivedMessage& message : messages) {
      if (message.body() == "b") context.SendBack(message, "only b");
      if (message.body() == "d") context.SendBack(message);
    }
    return ConsumeResult::kSuccess;
  });
  EXPECT_EQ(DeadLetterLines(), (Lines{"b:only b@", "d:any@"}));
}

TEST(BroadcastFailureReasonTest, LocalRetry_HasTheReason) {
  std::vector<std::string> reasons;
  OrderCluster cluster(1, 1);
  PushConsumerOptions options = cluster.MemberOptions();
  options.model = MessageModel::kBroadcasting;
  options.ordered = false;
  options.offset_file = "/state/offsets.json";
  options.reconsume_times_max = 1;
  const auto listener = [&reasons](std::span<const ReceivedMessage> messages,
                                   ConsumeContext&) -> ConsumeResult {
    reasons.emplace_back(messages.front().failure_reason());
    throw std::runtime_error("no stock");
  };
  cluster.AddMember(options, listener).Start();
  cluster.RunFor(std::chrono::seconds(2));
  cluster.Send(0);
  cluster.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(reasons, (std::vector<std::string>{"", "no stock"}));
}

TEST_F(FailureReasonTest, SendBackFails_ThePublishedRetryHasTheReason) {
  // The consumer has no credentials, and the broker requires them only for a send-back.
  Stop(broker_);
  net::AccessOptions& access = broker_.options_for_next_start().access;
  access = broker::access::WithUserTable();
  access.authentication_enabled = true;
  access.authorization = false;
  using Code = proto::RequestCode;
  for (const int32_t code :
       {Code::kSendMessage, Code::kSendMessageV2, Code::kPullMessage, Code::kHeartBeat,
        Code::kUnregisterClient, Code::kGetConsumerListByGroup, Code::kQueryAssignment,
        Code::kQueryConsumerOffset, Code::kUpdateConsumerOffset, Code::kGetMinOffset, Code::kGetMaxOffset})
    StrAppend(access.authentication_whitelist, access.authentication_whitelist.empty() ? "" : ",", code);
  broker_.Start();
  Send("a");
  StartFailing([](Batch messages, ConsumeContext& context) {
    context.failure_reason = "no stock";
    return messages.front().reconsume_times() == 0 ? ConsumeResult::kReconsumeLater : ConsumeResult::kSuccess;
  });
  cluster_.RunFor(seconds(30));
  EXPECT_TRUE(world_.log.Has("send-back failed"));
  EXPECT_FALSE(world_.log.Has("retrying it locally"));
  EXPECT_EQ(seen_, (Lines{"a:", "a:no stock@"}));
}

}  // namespace
}  // namespace orbitmq::sim
