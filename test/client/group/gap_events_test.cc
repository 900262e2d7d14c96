// SPDX-License-Identifier: Apache-2.0
// What each kind of consumer tells the application of lost messages, against the real broker in virtual time.
#include <chrono>
#include <span>
#include <string>
#include <vector>

#include "client/pop/simple_consumer_core.h"
#include "client/pull/pull_consumer_core.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

using std::chrono::seconds;

// The parameter is how the messages are deleted: "purge" or "reserve.time". The broker responds differently.
class GapEventsTest : public ServedClientTest, public testing::WithParamInterface<std::string> {
 protected:
  using Lines = std::vector<std::string>;

  void SetUp() override {
    StartBroker();
    if (GetParam() == "purge") return;
    ASSERT_EQ(CreateTopic("T", 1, 6, "+reserve.time=1").code, 0);
  }
  void SendMany(int count) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(Send().code, 0);
    Run(seconds(3));
  }
  // Stores and deletes three messages, and then stores one more.
  void OpenGap() {
    SendMany(3);
    if (GetParam() == "purge") {
      proto::DeleteTopicRequestHeader header;
      header.topic = "T";
      ASSERT_EQ(caller_->Call(proto::RequestCode::kPurgeTopic, header).code, 0);
    } else {
      broker_host_.skew += std::chrono::hours(2);
      Run(seconds(25));
    }
    SendMany(1);
  }
  ClientOptions Observed() {
    ClientOptions options = Client();
    options.on_event = [this](const ClientEvent& event) {
      if (event.type != EventType::kMessagesLost) return;
      const MessageQueue& queue = event.queues.at(0);
      gaps_.push_back(
          StrCat(queue.topic, '/', queue.queue_id, ' ', event.lost_offset, '+', event.lost_count));
    };
    return options;
  }
  PushConsumerCore& StartPush(const PushConsumerOptions& options) {
    auto& consumer = StartClient<PushConsumerCore>(
        options, [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
          for (const ReceivedMessage& message : messages) offsets_.push_back(message.queue_offset());
          return ConsumeResult::kSuccess;
        });
    Run(seconds(5));
    return consumer;
  }
  // The consumer reads two messages, and is stopped while the gap opens.
  void RestartAcrossGap(const PushConsumerOptions& options) {
    PushConsumerCore& first = StartPush(options);
    SendMany(2);
    ASSERT_TRUE(ShutdownClient(first).ok());
    OpenGap();
    StartPush(options);
    EXPECT_EQ(offsets_, (std::vector<int64_t>{0, 1, 5}));
  }

  Lines gaps_;
  std::vector<int64_t> offsets_;
};
INSTANTIATE_TEST_SUITE_P(Causes, GapEventsTest, testing::Values("purge", "reserve.time"));

TEST_P(GapEventsTest, Push_GapOpenedWhileStopped_IsReportedOnce) {
  RestartAcrossGap(ConsumerConfig(Observed()));
  EXPECT_EQ(gaps_, Lines{"T/0 2+3"});
}

TEST_P(GapEventsTest, Ordered_GapOpenedWhileStopped_IsReportedOnce) {
  PushConsumerOptions options = ConsumerConfig(Observed());
  options.ordered = true;
  RestartAcrossGap(options);
  EXPECT_EQ(gaps_, Lines{"T/0 2+3"});
}

TEST_P(GapEventsTest, Broadcasting_GapOpenedWhileStopped_IsReportedOnce) {
  PushConsumerOptions options = ConsumerConfig(Observed());
  options.model = MessageModel::kBroadcasting;
  options.offset_file = "/state/offsets.json";
  RestartAcrossGap(options);
  EXPECT_EQ(gaps_, Lines{"T/0 2+3"});
}

TEST_P(GapEventsTest, WithoutACallback_IsLogged) {
  RestartAcrossGap(ConsumerConfig());
  EXPECT_TRUE(Logged("WARN skipping messages that are lost group=readers offset=2 messages=3"));
}

TEST_P(GapEventsTest, NewGroup_HasNoGap) {
  OpenGap();
  StartPush(ConsumerConfig(Observed()));
  EXPECT_EQ(offsets_, std::vector<int64_t>{3});
  EXPECT_EQ(gaps_, Lines{});
}

TEST_P(GapEventsTest, Poll_OvertakenWhileRunning_ReportsWhatItHadNotFetched) {
  auto options = ConsumerConfig<PullConsumerOptions>(Observed());
  options.pull_batch_size = options.queue_messages_max = 1;
  auto& consumer = StartClient<PullConsumerCore>(options);
  Run(seconds(3));
  SendMany(2);  // These fill the window.
  OpenGap();
  for (int i = 0; i < 5; ++i, Run(seconds(1))) {
    const PollResult polled = consumer.Poll({}, 32).value();
    for (const ReceivedMessage& message : polled.messages) offsets_.push_back(message.queue_offset());
  }
  EXPECT_EQ(offsets_, (std::vector<int64_t>{0, 1, 5}));
  EXPECT_EQ(gaps_, Lines{"T/0 2+3"});
}

TEST_P(GapEventsTest, Simple_GapOpenedBetweenReceives_IsReportedOnce) {
  auto& consumer = StartClient<SimpleConsumerCore>(ConsumerConfig<SimpleConsumerOptions>(Observed()));
  const auto receive = [&] {
    using Messages = SimpleConsumerCore::Messages;
    const Messages messages =
        Await<Messages>([&](auto done) { consumer.Receive({.wait = seconds(2)}, done); }).value();
    for (const ReceivedMessage& message : messages) offsets_.push_back(message.queue_offset());
    EXPECT_TRUE(Await<Done>([&](auto done) { consumer.Ack(messages, done); }).ok());
    Run(seconds(1));
  };
  SendMany(2);
  receive();
  OpenGap();
  receive();
  receive();
  EXPECT_EQ(offsets_, (std::vector<int64_t>{0, 1, 5}));
  EXPECT_EQ(gaps_, Lines{"T/0 2+3"});
}

}  // namespace
}  // namespace orbitmq::client
