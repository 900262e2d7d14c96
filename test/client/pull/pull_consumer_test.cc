// SPDX-License-Identifier: Apache-2.0
// PullConsumer with real threads and the real mqbroker.
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <set>
#include <utility>

#include <gtest/gtest.h>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/testing.h"
#include "test/common/temp_directory.h"

namespace orbitmq {
namespace {

class PullConsumerTest : public testing::Test {
 protected:
  PullConsumerOptions Options(std::vector<Subscription> subscriptions = {}) const {
    PullConsumerOptions options;
    options.client.namesrv_addr = broker_.namesrv_addr();
    options.client.request_timeout = Millis(30000);
    options.group = "g";
    options.subscriptions = std::move(subscriptions);
    return options;
  }
  Producer NewProducer() const {
    ProducerOptions options;
    options.client = Options().client;
    options.group = "p";
    options.compression = BodyCompression::kZlib;
    options.send_timeout = Millis(30000);
    return Producer::Start(options).value();
  }
  void Send(std::string topic, std::string body, std::string tag = {}) {
    Message message;
    message.topic = std::move(topic);
    message.body = std::move(body);
    message.tag = std::move(tag);
    (void)producer_.Send(message).value();
  }
  // Collects `count` assigned or revoked queues, which one rebalance may spread over several polls. Returns
  // fewer if a poll reports none.
  static std::vector<MessageQueue> PollAssignmentChanges(PullConsumer& consumer,
                                                         std::vector<MessageQueue> PollResult::*kind,
                                                         size_t count) {
    std::set<MessageQueue> queues;
    while (queues.size() < count) {
      const PollResult polled = consumer.Poll(Millis(60000)).value();
      if ((polled.*kind).empty()) break;
      queues.insert((polled.*kind).begin(), (polled.*kind).end());
    }
    return {queues.begin(), queues.end()};
  }
  // Returns an empty message on timeout.
  static ReceivedMessage Next(PullConsumer& consumer) {
    for (;;) {
      const PollResult polled = consumer.Poll(Millis(60000), 1).value();
      if (!polled.messages.empty()) return polled.messages.front();
      if (polled.assigned.empty() && polled.revoked.empty() && polled.moved.empty()) return {};
    }
  }

  TestBroker broker_ = TestBroker::Start({.topics = {{"One", 1}, {"Four", 4}}}).value();
  Producer producer_ = NewProducer();
};

TEST_F(PullConsumerTest, Commit_IsUsedByNextMember_AndSurvivesBrokerRestart) {
  const std::string compressed(20000, 'x');
  Send("One", "first");
  Send("One", compressed);
  PullConsumerOptions options = Options({{"One"}});
  options.auto_commit = false;
  PullConsumer consumer = PullConsumer::Start(options).value();
  const ReceivedMessage first = Next(consumer);
  EXPECT_EQ(Next(consumer).body(), compressed);
  EXPECT_EQ(consumer.Committed(first.queue()).value(), 0) << "only the start is saved by itself";
  ASSERT_TRUE(consumer.Commit(first).ok());
  EXPECT_EQ(consumer.Committed(first.queue()).value(), 1);
  ASSERT_TRUE(consumer.Shutdown().ok());
  consumer = PullConsumer::Start(options).value();
  EXPECT_EQ(Next(consumer).queue_offset(), 1);
  ASSERT_TRUE(broker_.Restart().ok());
  Send("One", "third");
  EXPECT_EQ(Next(consumer).body(), "third");
}

TEST_F(PullConsumerTest, Broadcasting_CommitsToItsFile) {
  for (const char* body : {"first", "second", "third"}) Send("One", body);
  const TempDirectory directory;
  PullConsumerOptions options = Options({{"One"}});
  options.auto_commit = false;
  options.consume_from = ConsumeFrom::kFirstOffset;
  options.offset_file = directory.path() + "/offsets.json";
  EXPECT_EQ(PullConsumer::Start(options).status().code(), StatusCode::kInvalidArgument);
  options.model = MessageModel::kBroadcasting;
  PullConsumer consumer = PullConsumer::Start(options).value();
  ASSERT_TRUE(consumer.Commit(Next(consumer)).ok());
  EXPECT_EQ(consumer.Committed(Next(consumer).queue()).status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Next(consumer).body(), "third");
  ASSERT_TRUE(consumer.Shutdown().ok());
  consumer = PullConsumer::Start(options).value();
  EXPECT_EQ(Next(consumer).body(), "second");
}

TEST_F(PullConsumerTest, Assign_FiltersAndSeeks) {
  for (const char* tag : {"a", "b", "a"}) Send("One", tag, tag);
  PullConsumer consumer = PullConsumer::Start(Options()).value();
  const MessageQueue queue = consumer.Queues("One").value().at(0);
  ASSERT_TRUE(consumer.Assign({queue}, {{"One", "TAGS = 'a'", ExpressionType::kSql92}}).ok());
  const ReceivedMessage first = Next(consumer);
  EXPECT_EQ(Next(consumer).queue_offset(), 2);
  EXPECT_EQ(consumer.Offsets(queue).value(), (OffsetRange{0, 3}));
  ASSERT_TRUE(consumer.SeekToTime(queue, first.store_time()).ok());
  EXPECT_EQ(Next(consumer).message_id(), first.message_id());
  ASSERT_TRUE(consumer.SeekToTime(queue, first.store_time() + std::chrono::hours(1)).ok());
  EXPECT_EQ(consumer.Position(queue).value(), 3);
  ASSERT_TRUE(consumer.Seek(queue, 1).ok());
  EXPECT_EQ(Next(consumer).queue_offset(), 2);
  ASSERT_TRUE(consumer.SeekToBegin(queue).ok());
  EXPECT_EQ(Next(consumer).message_id(), first.message_id());
  ASSERT_TRUE(consumer.SeekToEnd(queue).ok());
  Send("One", "new", "a");
  EXPECT_EQ(Next(consumer).body(), "new");
}

TEST_F(PullConsumerTest, Queues_TopicJustAutoCreated_IsNeverEmpty) {
  PullConsumer consumer = PullConsumer::Start(Options()).value();
  EXPECT_EQ(consumer.Queues("New").status().code(), StatusCode::kNotFound);
  Send("New", "first");
  auto queues = consumer.Queues("New");
  while (queues.status().code() == StatusCode::kNotFound) queues = consumer.Queues("New");
  ASSERT_FALSE(queues.value().empty());
  ASSERT_TRUE(consumer.Assign(*queues).ok());
  EXPECT_EQ(Next(consumer).body(), "first");
}

TEST_F(PullConsumerTest, SecondMember_GetsQueuesRevokedFromFirst) {
  PullConsumer first = PullConsumer::Start(Options({{"Four"}})).value();
  ASSERT_EQ(PollAssignmentChanges(first, &PollResult::assigned, 4).size(), 4u);
  PullConsumer second = PullConsumer::Start(Options()).value();
  ASSERT_TRUE(second.Subscribe({"Four"}).ok());
  const auto moved = PollAssignmentChanges(second, &PollResult::assigned, 2);
  EXPECT_EQ(PollAssignmentChanges(first, &PollResult::revoked, 2), moved);
  const auto consume = [](PullConsumer* consumer) {
    std::set<MessageQueue> queues;
    for (int i = 0; i < 20; ++i) queues.insert(Next(*consumer).queue());
    return std::vector<MessageQueue>(queues.begin(), queues.end());
  };
  auto first_queues = std::async(std::launch::async, consume, &first);
  auto second_queues = std::async(std::launch::async, consume, &second);
  for (int i = 0; i < 40; ++i) Send("Four", "body");
  EXPECT_EQ(first_queues.get(), first.Assignment());
  EXPECT_EQ(second_queues.get(), moved);
}

TEST_F(PullConsumerTest, BlockedPoll_RejectsSecondPoll_AndWakesOnResumeOrShutdown) {
  PullConsumer consumer = PullConsumer::Start(Options()).value();
  const auto queues = consumer.Queues("One").value();
  ASSERT_TRUE(consumer.Assign(queues).ok());
  ASSERT_TRUE(consumer.Pause(queues).ok());
  Send("One", "held");
  EXPECT_TRUE(consumer.Poll(Millis(20)).value().messages.empty());
  // One of the two threads is rejected, which proves that the other is inside Poll.
  const auto race = [&](const auto& wake) {
    const auto poll = [&] {
      const Result<PollResult> polled = consumer.Poll(Millis::max());
      if (polled.ok()) return std::string(polled->messages.at(0).body());
      return std::string(polled.status().text().starts_with("another poll") ? wake().text()
                                                                            : polled.status().text());
    };
    auto other = std::async(std::launch::async, poll);
    const std::string mine = poll();
    return mine + other.get();
  };
  EXPECT_EQ(race([&] { return consumer.Resume(queues); }), "held");
  EXPECT_EQ(race([&] { return consumer.Shutdown(); }), "the consumer is shut down");
  EXPECT_TRUE(consumer.Shutdown().ok());
  EXPECT_TRUE(consumer.Assignment().empty());
}

TEST_F(PullConsumerTest, MovedFromOrInheritedByFork_RejectsCalls) {
  const auto rejects = [](PullConsumer& it) {
    for (const Status& status : {it.Poll(Millis::max()).status(), it.Commit(), it.Subscribe({"One"}),
                                 it.Assign({}), it.Pause({}), it.SeekToEnd({}), it.Shutdown()}) {
      if (status.code() != StatusCode::kFailedPrecondition) return false;
    }
    return it.Assignment().empty();
  };
  PullConsumer old = PullConsumer::Start(Options({{"One"}})).value();
  std::optional<PullConsumer> consumer = std::move(old);
  EXPECT_TRUE(rejects(old));
  const pid_t child = fork();
  if (child == 0) {
    const bool rejected = rejects(*consumer);
    consumer.reset();
    _exit(rejected ? 0 : 1);
  }
  int wait_status = -1;
  ASSERT_EQ(waitpid(child, &wait_status, 0), child);
  EXPECT_EQ(wait_status, 0);
  Send("One", "for the parent");
  EXPECT_EQ(Next(*consumer).body(), "for the parent");
}

TEST_F(PullConsumerTest, InvalidOptionsAndArguments_AreRejected) {
  PullConsumerOptions options = Options({{"One"}});
  PullConsumer consumer = PullConsumer::Start(options).value();
  EXPECT_EQ(consumer.Poll(Millis(-1)).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(consumer.Poll(Millis(0), 0).status().code(), StatusCode::kInvalidArgument);
  options.pull_batch_size = 0;
  EXPECT_TRUE(
      PullConsumer::Start(options).status().text().starts_with("PullConsumerOptions::pull_batch_size"));
}

TEST_F(PullConsumerTest, Credentials_Incomplete_AreRejectedAndNotLeaked) {
  for (const ClientCredentials& credentials :
       {ClientCredentials{.access_key = "hush"}, {.secret_key = "hush"}, {.security_token = "hush"}}) {
    PullConsumerOptions options = Options();
    options.client.credentials = credentials;
    const Status rejected = PullConsumer::Start(options).status();
    EXPECT_EQ(rejected.code(), StatusCode::kInvalidArgument);
    EXPECT_EQ(rejected.text().find("hush"), std::string::npos);
  }
}

}  // namespace
}  // namespace orbitmq
