// SPDX-License-Identifier: Apache-2.0
// Consumers whose broker comes back with a store that shows no sign of its loss, in virtual time.
#include <algorithm>
#include <cstdint>
#include <numeric>
#include <span>
#include <utility>
#include <vector>

#include "client/pull/pull_consumer_core.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

using std::chrono::seconds;

class StoreLifeTest : public ServedClientTest {
 protected:
  using Offsets = std::vector<int64_t>;
  static constexpr char kCurrent[] = "/data";
  static constexpr char kSnapshot[] = "/snapshot";
  static constexpr char kEmpty[] = "/empty";

  // The queue has 10 messages, and 4 in the snapshot.
  void SetUp() override {
    StartBroker(StoreIn(kSnapshot));
    SendMessages(4);
    Crash();
    StartBroker(StoreIn(kCurrent));
    SendMessages(10);
  }
  static broker::BrokerOptions StoreIn(const char* directory) {
    broker::BrokerOptions options = BrokerConfig();
    options.store_path_root_dir = directory;
    return options;
  }
  void SendMessages(int count) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(Send().code, 0);
    Run(Millis(100));
  }
  // The consumers return when the queue has grown past them.
  void RestartIn(const char* directory, int new_messages) {
    network_.Block(kClientIp, broker::kBrokerIp);
    Crash();
    StartBroker(StoreIn(directory));
    SendMessages(new_messages);
    network_.RemoveAllFaults();
  }
  static Offsets Between(int64_t first, int64_t end) {
    Offsets offsets(static_cast<size_t>(end - first));
    std::iota(offsets.begin(), offsets.end(), first);
    return offsets;
  }

  static PushConsumerOptions Broadcasting() {
    PushConsumerOptions options = ConsumerConfig();
    options.model = MessageModel::kBroadcasting;
    options.offset_file = "/state/offsets.json";
    return options;
  }
  PushConsumerCore& StartPush(const PushConsumerOptions& options) {
    return StartClient<PushConsumerCore>(options,
                                         [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                                           for (const ReceivedMessage& message : messages)
                                             handled_.push_back(message.queue_offset());
                                           return ConsumeResult::kSuccess;
                                         });
  }
  Offsets Handled() {
    Run(seconds(60));
    std::ranges::sort(handled_);
    return std::exchange(handled_, {});
  }
  void ExpectAllNewMessages(const PushConsumerOptions& options) {
    StartPush(options);
    ASSERT_EQ(Handled(), Between(0, 10));
    RestartIn(kCurrent, 5);
    EXPECT_EQ(Handled(), Between(10, 15)) << "after an ordinary restart";
    RestartIn(kSnapshot, 16);
    const Offsets handled = Handled();
    EXPECT_TRUE(std::ranges::includes(handled, Between(4, 20))) << testing::PrintToString(handled);
    RestartIn(kEmpty, 30);
    EXPECT_EQ(Handled(), Between(0, 30));
  }

  PullConsumerCore& StartAssigned(bool auto_commit) {
    auto options = ConsumerConfig<PullConsumerOptions>();
    options.subscriptions.clear();
    options.auto_commit = auto_commit;
    auto& consumer = StartClient<PullConsumerCore>(options);
    EXPECT_TRUE(Await<Done>([&](auto done) { consumer.Assign({queue_}, {}, done); }).ok());
    return consumer;
  }
  Offsets Polled(PullConsumerCore& consumer) {
    Run(seconds(60));
    Offsets offsets;
    const PollResult polled = consumer.Poll({}, 100).value();
    for (const ReceivedMessage& message : polled.messages) offsets.push_back(message.queue_offset());
    return offsets;
  }

  const MessageQueue queue_{"T", "b0", 0};
  Offsets handled_;
};

TEST_F(StoreLifeTest, PushConsumer_GetsAllNewMessages) { ExpectAllNewMessages(ConsumerConfig()); }

TEST_F(StoreLifeTest, OrderedConsumer_GetsAllNewMessages) {
  PushConsumerOptions options = ConsumerConfig();
  options.ordered = true;
  ExpectAllNewMessages(options);
}

TEST_F(StoreLifeTest, BroadcastingConsumer_GetsAllNewMessages) { ExpectAllNewMessages(Broadcasting()); }

TEST_F(StoreLifeTest, PausedConsumer_AsksForItsLag_NeitherCommitsNorResumesAtItsOldOffset) {
  PullConsumerCore& consumer = StartAssigned(true);
  ASSERT_EQ(Polled(consumer), Between(0, 10));
  ASSERT_TRUE(consumer.Pause({queue_}).ok());
  RestartIn(kEmpty, 20);
  Pull({.group = "readers", .max = 1});  // Creates the group.
  Run(seconds(120));
  EXPECT_TRUE(Await<ConsumerStatistics>([&](auto done) { consumer.Statistics(done); }).ok());
  EXPECT_EQ(Await<OffsetRange>([&](auto done) { consumer.Offsets(queue_, done); }).value().end, 20);
  EXPECT_EQ(CommittedOffset("T", 0, "readers"), 0);
  ASSERT_TRUE(consumer.Resume({queue_}).ok());
  Run(seconds(1));
  EXPECT_EQ(consumer.Poll({}, 100).value().moved, std::vector{queue_});
  EXPECT_EQ(Polled(consumer), Between(0, 20));
}

TEST_F(StoreLifeTest, NewStore_SeekAndCommitBeforeTheFirstPoll_AreObeyed) {
  PullConsumerCore& consumer = StartAssigned(false);
  ASSERT_TRUE(consumer.Pause({queue_}).ok());
  Pull({.group = "readers", .max = 1});
  EXPECT_TRUE(Await<Done>([&](auto done) { consumer.Commit({{queue_, 5}}, done); }).ok());
  EXPECT_EQ(CommittedOffset("T", 0, "readers"), 5);
  ASSERT_TRUE(Await<Done>([&](auto done) { consumer.Seek(queue_, 8, done); }).ok());
  ASSERT_TRUE(consumer.Resume({queue_}).ok());
  EXPECT_EQ(Polled(consumer), Between(8, 10));
}

TEST_F(StoreLifeTest, NewStore_ConsumerThatStartsAtTheEnd_StaysThere) {
  PushConsumerOptions options = Broadcasting();
  options.consume_from = ConsumeFrom::kLastOffset;
  StartPush(options);
  EXPECT_EQ(Handled(), Offsets());
  SendMessages(2);
  EXPECT_EQ(Handled(), Between(10, 12));
}

// The second restart replaces the broker's fences.
TEST_F(StoreLifeTest, StoredOffset_SkipsNothing_HoweverOftenTheBrokerHasRestarted) {
  const auto consume = [this] {
    PushConsumerCore& consumer = StartPush(Broadcasting());
    const Offsets handled = Handled();
    EXPECT_TRUE(ShutdownClient(consumer).ok());
    return handled;
  };
  ASSERT_EQ(consume(), Between(0, 10));
  RestartIn(kCurrent, 2);
  EXPECT_EQ(consume(), Between(10, 12));
  RestartIn(kSnapshot, 16);
  RestartIn(kSnapshot, 0);
  EXPECT_EQ(consume(), Between(4, 20));
  RestartIn(kEmpty, 30);
  RestartIn(kEmpty, 0);
  EXPECT_EQ(consume(), Between(0, 30));
}

}  // namespace
}  // namespace orbitmq::client
