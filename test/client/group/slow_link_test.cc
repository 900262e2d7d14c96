// SPDX-License-Identifier: Apache-2.0
// Consumers of large messages on a slow link, against the real broker in virtual time.
#include <string>
#include <vector>

#include "client/pop/simple_consumer_core.h"
#include "client/pull/pull_consumer_core.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

using std::chrono::seconds;

class SlowLinkTest : public ServedClientTest {
 protected:
  using Messages = std::vector<ReceivedMessage>;
  static constexpr int32_t kQueues = 8;
  static constexpr size_t kBodyBytes = size_t{2} << 20;

  void SetUp() override {
    broker::BrokerOptions options = BrokerConfig();
    options.max_message_size = 4 << 20;
    StartBroker(options);
    CreateTopic("Big", kQueues);
    for (int32_t id = 0; id < kQueues; ++id)
      ASSERT_EQ(Send({.topic = "Big", .body = std::string(kBodyBytes, 'x'), .queue_id = id}).code, 0);
    Run(seconds(2));
  }
  void SetSecondsPerMessage(size_t count) { network_.SetBandwidth(kClientIp, kBodyBytes / count); }
  template <class Options>
  Options Config() {
    auto options = ConsumerConfig<Options>();
    options.subscriptions = {{"Big"}};
    options.client.log_level = ClientLogLevel::kWarn;
    options.client.log = [this](ClientLogLevel, std::string_view line) {
      warnings_.append(line).append("\n");
    };
    return options;
  }
  SimpleConsumerCore& StartSimple() {
    return StartClient<SimpleConsumerCore>(Config<SimpleConsumerOptions>());
  }
  static ResultSlot<Messages> Receive(SimpleConsumerCore& consumer, int count) {
    return StartCall<Messages>(
        [&](auto done) { consumer.Receive({.messages_max = count, .wait = {}}, done); });
  }

  std::string warnings_;
};

TEST_F(SlowLinkTest, PopsAndAcks_BehindOtherResponses_DoNotTimeOut) {
  SetSecondsPerMessage(1);
  SimpleConsumerCore& consumer = StartSimple();
  std::vector<ResultSlot<Messages>> calls;
  for (int i = 0; i < kQueues; ++i) calls.push_back(Receive(consumer, 1));
  for (const auto& call : calls) {
    const Messages messages = WaitForResult(call).value();
    ASSERT_EQ(messages.size(), 1u);
    EXPECT_EQ(messages[0].reconsume_times(), 0);
    EXPECT_TRUE(Await<Done>([&](auto done) { consumer.Ack(messages, done); }).ok());
  }
  EXPECT_EQ(warnings_, "");
}

TEST_F(SlowLinkTest, Receive_BacklogOfLargeMessages_PopsOneResponseAtATime) {
  for (int i = 0; i < 300; ++i)
    ASSERT_EQ(Send({.topic = "Big", .body = "x", .queue_id = i % kQueues}).code, 0);
  SimpleConsumerCore& consumer = StartSimple();
  ASSERT_EQ(WaitForResult(Receive(consumer, 1)).value().size(), 1u);
  const Messages messages = WaitForResult(Receive(consumer, 1024)).value();
  size_t bytes = 0;
  for (const ReceivedMessage& message : messages) bytes += message.body().size();
  EXPECT_GT(bytes, 0u);
  EXPECT_LT(bytes, 2 * kBodyBytes);
}

TEST_F(SlowLinkTest, Pop_TransferStalls_TimesOut) {
  SetSecondsPerMessage(10);
  const auto call = Receive(StartSimple(), 1);
  Run(seconds(5));
  ASSERT_FALSE(call->has_value());
  network_.BlackholeAddress(kClientIp);
  Run(seconds(4));
  ASSERT_TRUE(call->has_value());
  EXPECT_FALSE((*call)->ok());
}

TEST_F(SlowLinkTest, Pop_ResponseTrickles_TimesOutEventually) {
  SetSecondsPerMessage(30);
  SimpleConsumerCore& consumer = StartSimple();
  ResultSlot<Messages> last;
  for (int i = 0; i < kQueues; ++i) last = Receive(consumer, 1);
  Run(seconds(80));
  ASSERT_FALSE(last->has_value()) << warnings_;
  EXPECT_FALSE(WaitForResult(last).ok());
}

TEST_F(SlowLinkTest, PullsCommitsAndHeartbeats_BehindOtherResponses_DoNotTimeOut) {
  SetSecondsPerMessage(6);
  PullConsumerCore& consumer = StartClient<PullConsumerCore>(Config<PullConsumerOptions>());
  Run(seconds(10));
  EXPECT_FALSE(consumer.Poll({}, 32).value().assigned.empty());
  size_t count = consumer.Poll({}, 32).value().messages.size();
  EXPECT_TRUE(Await<Done>([&](auto done) { consumer.CommitPositions(done); }).ok());
  Run(seconds(50));
  count += consumer.Poll({}, 32).value().messages.size();
  EXPECT_EQ(count, size_t{kQueues});
  EXPECT_EQ(warnings_, "");
}

}  // namespace
}  // namespace orbitmq::client
