// SPDX-License-Identifier: Apache-2.0
// Consumers that wait for a batch to fill, against the real broker in virtual time.
#include <algorithm>
#include <chrono>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/pull/pull_consumer_core.h"
#include "common/base/strings.h"
#include "orbitmq/options.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/pop_stub.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

class BatchLingerTest : public ServedClientTest {
 protected:
  using seconds = std::chrono::seconds;

  void SetUp() override { StartBroker(); }
  template <class ConsumerOptions>
  static ConsumerOptions Lingering() {
    auto options = ConsumerConfig<ConsumerOptions>();
    options.batch_linger = seconds(10);
    return options;
  }
  void UseTwoQueues() {
    CreateTopic("T", 2);
    Run(seconds(2));
  }
  // Sends one message per letter, whose body is that letter repeated.
  void SendLetters(const std::string& letters, int32_t queue_id = 0, size_t bytes = 1) {
    for (const char letter : letters)
      ASSERT_EQ(Send({.body = std::string(bytes, letter), .queue_id = queue_id}).code, 0);
  }
  static std::string LettersOf(std::span<const ReceivedMessage> messages) {
    std::string letters;
    for (const ReceivedMessage& message : messages) letters += message.body().front();
    return letters;
  }
  // What admin tools see of queue 0.
  int32_t ReportedAsHeld(const std::string& client_id) {
    proto::GetConsumerRunningInfoRequestHeader header;
    header.consumer_group = "readers";
    header.client_id = client_id;
    const auto info = BodyOf<proto::ConsumerRunningInfo>(
        caller_->Call(proto::RequestCode::kGetConsumerRunningInfo, header));
    const auto queue =
        std::ranges::find(info.mq_table, "T", [](const auto& entry) { return entry.first.topic; });
    return queue == info.mq_table.end() ? -1 : queue->second.cached_msg_count;
  }
};

TEST(BatchLingerOptionTest, Text_SetsTheOption) {
  PushConsumerOptions push;
  PullConsumerOptions pull;
  ASSERT_TRUE(ApplyOptions("batch_linger = 2s", push).ok());
  ASSERT_TRUE(ApplyOptions("batch_linger = 250ms", pull).ok());
  EXPECT_EQ(push.batch_linger, Millis(2000));
  EXPECT_EQ(pull.batch_linger, Millis(250));
}

TEST(BatchLingerOptionTest, OutOfRange_IsRejectedWithTheRange) {
  PushConsumerOptions push{.group = "g", .subscriptions = {{"T"}}, .batch_linger = Millis(30'001)};
  EXPECT_EQ(CheckConsumerOptions(push).text(),
            "PushConsumerOptions::batch_linger (ms) is 30001; it must be 0..30000");
  EXPECT_EQ(CheckConsumerOptions(PullConsumerOptions{.group = "g", .batch_linger = Millis(-1)}).text(),
            "PullConsumerOptions::batch_linger (ms) is -1; it must be 0..30000");
  push.batch_linger = Millis(30'000);
  push.allow_pop = true;
  EXPECT_TRUE(CheckConsumerOptions(push).ok());
  push.pop_invisible_time = Millis(59'000);
  EXPECT_EQ(CheckConsumerOptions(push).text(),
            "PushConsumerOptions::batch_linger (ms) is 30000; with allow_pop it must be at most half of "
            "pop_invisible_time, which is 59000");
}

enum class LingerMode : uint8_t { kConcurrent, kOrdered, kPop };

// A call takes up to three messages, and is recorded as their letters.
class PushLingerTest : public BatchLingerTest, public testing::WithParamInterface<LingerMode> {
 protected:
  using Batches = std::vector<std::string>;

  PushLingerTest() {
    options_.consume_batch_size = 3;
    options_.consume_threads = 1;
    options_.ordered = GetParam() == LingerMode::kOrdered;
    options_.allow_pop = GetParam() == LingerMode::kPop;
  }
  PushConsumerCore& Join() {
    if (options_.allow_pop) {
      const proto::SetMessageRequestModeRequestBody body{
          .consumer_group = "readers", .mode = proto::MessageRequestMode::kPop, .topic = "T"};
      EXPECT_EQ(
          caller_->CallWithoutHeader(proto::RequestCode::kSetMessageRequestMode, proto::EncodeBody(body))
              .code,
          0);
    }
    auto& consumer = StartClient<PushConsumerCore>(
        options_, [this](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
          for (const ReceivedMessage& message : messages) {
            EXPECT_EQ(message.queue(), context.queue);
            EXPECT_EQ(ReceiptOf(message) != nullptr, options_.allow_pop);
          }
          batches_.push_back(LettersOf(messages));
          if (during_call_) during_call_(messages, context);
          return ConsumeResult::kSuccess;
        });
    Run(seconds(3));
    return consumer;
  }
  // Starts a member that does not linger.
  void JoinEager(const std::string& instance_name) {
    options_.client.instance_name = instance_name;
    options_.batch_linger = Millis(0);
    Join();
  }
  Batches BatchesWithin(int second_count) {
    Run(seconds(second_count));
    return std::exchange(batches_, {});
  }

  PushConsumerOptions options_ = Lingering<PushConsumerOptions>();
  std::function<void(std::span<const ReceivedMessage>, ConsumeContext&)> during_call_;
  Batches batches_;
};

TEST_P(PushLingerTest, PartialBatch_WaitsFromItsOldestMessage) {
  Join();
  SendLetters("a");
  EXPECT_EQ(BatchesWithin(6), Batches());
  SendLetters("b");
  EXPECT_EQ(BatchesWithin(3), Batches());
  EXPECT_EQ(BatchesWithin(2), Batches{"ab"});
  EXPECT_EQ(BatchesWithin(100), Batches());
}

TEST_P(PushLingerTest, FullBatch_GoesImmediately_AndTheRemainderGetsItsOwnWait) {
  Join();
  SendLetters("ab");
  EXPECT_EQ(BatchesWithin(6), Batches());
  SendLetters("cd");
  EXPECT_EQ(BatchesWithin(1), Batches{"abc"});
  EXPECT_EQ(BatchesWithin(8), Batches());
  EXPECT_EQ(BatchesWithin(2), Batches{"d"});
}

TEST_P(PushLingerTest, Backlog_FillsBatchesAcrossResponses) {
  options_.consume_batch_size = 50;
  SendLetters(std::string(110, 'a'));
  Join();
  EXPECT_EQ(BatchesWithin(1), Batches(2, std::string(50, 'a')));
  EXPECT_EQ(BatchesWithin(10), Batches{std::string(10, 'a')});
}

TEST_P(PushLingerTest, SeveralQueues_EachFillsItsOwnBatch) {
  UseTwoQueues();
  Join();
  SendLetters("ab", 0);
  SendLetters("xy", 1);
  EXPECT_EQ(BatchesWithin(2), Batches());
  SendLetters("z", 1);
  EXPECT_EQ(BatchesWithin(1), Batches{"xyz"});
  EXPECT_EQ(BatchesWithin(8), Batches{"ab"});
}

TEST_P(PushLingerTest, MessageLimitBelowBatchSize_DoesNotWait) {
  options_.consume_batch_size = 100;
  // A pull may exceed the limit by one response, and a pop may not.
  options_.queue_messages_max = options_.allow_pop ? 2 : 1;
  options_.pull_batch_size = 1;
  Join();
  SendLetters("abcdef");
  EXPECT_EQ(BatchesWithin(1), (Batches{"ab", "cd", "ef"}));
}

TEST_P(PushLingerTest, MemoryBelowBatchSize_DoesNotWait) {
  options_.consume_batch_size = 100;
  options_.client.memory_bytes_max = size_t{64} << 10;
  Join();
  SendLetters("abc", 0, size_t{70} << 10);
  EXPECT_EQ(BatchesWithin(1), (Batches{"a", "b", "c"}));
}

TEST_P(PushLingerTest, SendBack_RetriesOnlyThatMessage) {
  during_call_ = [](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    if (messages.size() == 3) context.SendBack(messages.back());
  };
  Join();
  SendLetters("a");
  Run(seconds(1));
  SendLetters("bc");
  // An ordered queue is blocked in the meantime, so its retry waits only for the pause.
  EXPECT_EQ(BatchesWithin(options_.ordered ? 2 : 100), (Batches{"abc", "c"}));
}

TEST_P(PushLingerTest, Pause_HoldsBackADueBatchUntilResume) {
  PushConsumerCore& consumer = Join();
  SendLetters("ab");
  Run(seconds(1));
  consumer.Pause();
  EXPECT_EQ(BatchesWithin(15), Batches());
  consumer.Resume();
  EXPECT_EQ(BatchesWithin(1), Batches{"ab"});
}

TEST_P(PushLingerTest, Shutdown_LeavesWaitingMessagesToTheNextMember) {
  PushConsumerCore& consumer = Join();
  SendLetters("abcde");
  EXPECT_EQ(BatchesWithin(1), Batches{"abc"});
  const MonoTime began = scheduler_.now();
  EXPECT_TRUE(ShutdownClient(consumer, seconds(30)).ok());
  EXPECT_LT(scheduler_.now() - began, seconds(1));
  EXPECT_EQ(batches_, Batches());
  JoinEager("next");
  EXPECT_EQ(orbitmq::Join(BatchesWithin(3), ""), "de");
  EXPECT_EQ(BatchesWithin(100), Batches());
}

TEST_P(PushLingerTest, Unsubscribe_LeavesWaitingMessagesToTheNextMember) {
  PushConsumerCore& consumer = Join();
  SendLetters("ab");
  Run(seconds(1));
  EXPECT_TRUE(consumer.Unsubscribe("T").ok());
  EXPECT_EQ(BatchesWithin(1), Batches());
  JoinEager("0-first");
  EXPECT_EQ(orbitmq::Join(BatchesWithin(3), ""), "ab");
  EXPECT_EQ(BatchesWithin(100), Batches());
}

TEST_P(PushLingerTest, Wait_CountsTowardsNeitherConsumeTimeoutNorRedelivery) {
  options_.consume_timeout = seconds(18);
  options_.pop_invisible_time = seconds(20);
  during_call_ = [this](auto, ConsumeContext&) { Run(seconds(15)); };
  Join();
  SendLetters("a");
  EXPECT_EQ(BatchesWithin(100), Batches{"a"});
  EXPECT_FALSE(Logged("consume_timeout"));
}

INSTANTIATE_TEST_SUITE_P(Modes, PushLingerTest,
                         testing::Values(LingerMode::kConcurrent, LingerMode::kOrdered, LingerMode::kPop));

// For the modes in which a member owns its queues.
using QueueOwnerLingerTest = PushLingerTest;

TEST_P(QueueOwnerLingerTest, Rebalance_HandsWaitingMessagesOverImmediately) {
  options_.client.instance_name = "b";
  Join();
  SendLetters("abcde");
  EXPECT_EQ(BatchesWithin(1), Batches{"abc"});
  JoinEager("a");
  EXPECT_EQ(BatchesWithin(0), Batches{"de"});
  EXPECT_EQ(BatchesWithin(30), Batches());
  EXPECT_FALSE(Logged("still being processed"));
}

TEST_P(QueueOwnerLingerTest, OffsetReset_DiscardsWaitingMessages) {
  Join();
  SendLetters("ab");
  Run(seconds(1));
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "readers";
  reset.queue_id = 0;
  reset.offset = 1;
  ASSERT_EQ(caller_->Call(proto::RequestCode::kInvokeBrokerToResetOffset, reset).code, 0);
  Run(seconds(5));
  SendLetters("c");
  EXPECT_EQ(BatchesWithin(30), Batches{"bc"});
  EXPECT_EQ(CommittedOffset("T", 0, "readers"), 3);
}

TEST_P(QueueOwnerLingerTest, BrokerRestart_DeliversWaitingMessagesOnceAndInOrder) {
  options_.batch_linger = seconds(30);
  Join();
  SendLetters("ab");
  Run(seconds(1));
  Stop();
  Start(BrokerConfig());
  EXPECT_EQ(BatchesWithin(100), Batches{"ab"});
}

TEST_P(QueueOwnerLingerTest, WaitingMessages_AreNeitherCommittedNorReportedAsHeld) {
  PushConsumerCore& consumer = Join();
  SendLetters("abcd");
  EXPECT_EQ(BatchesWithin(8), Batches{"abc"});
  EXPECT_EQ(CommittedOffset("T", 0, "readers"), 3);
  EXPECT_EQ(ReportedAsHeld(consumer.client_id()), 0);
  during_call_ = [&](auto, ConsumeContext&) { EXPECT_EQ(ReportedAsHeld(consumer.client_id()), 1); };
  EXPECT_EQ(BatchesWithin(3), Batches{"d"});
}

INSTANTIATE_TEST_SUITE_P(Modes, QueueOwnerLingerTest,
                         testing::Values(LingerMode::kConcurrent, LingerMode::kOrdered));

// A poll asks for three messages.
class PullLingerTest : public BatchLingerTest {
 protected:
  void Join() {
    consumer_ = &StartClient<PullConsumerCore>(options_);
    Run(seconds(3));
    queues_ = consumer_->Poll({}, 3).value().assigned;
    ASSERT_FALSE(queues_.empty());
  }
  std::string PollAfter(int second_count) {
    Run(seconds(second_count));
    return LettersOf(consumer_->Poll({}, 3).value().messages);
  }
  ResultSlot<PollResult> BeginPoll(Millis timeout) {
    return StartCall<PollResult>([&](auto done) { consumer_->PollAsync(timeout, 3, done); });
  }

  PullConsumerOptions options_ = Lingering<PullConsumerOptions>();
  PullConsumerCore* consumer_ = nullptr;
  std::vector<MessageQueue> queues_;
};

TEST_F(PullLingerTest, PartialBatch_WaitsFromItsOldestMessageAcrossShortPolls) {
  Join();
  SendLetters("a");
  EXPECT_EQ(PollAfter(6), "");
  SendLetters("b");
  EXPECT_EQ(LettersOf(WaitForResult(BeginPoll(seconds(3))).value().messages), "");
  EXPECT_EQ(CommittedOffset("T", 0, "readers").value_or(0), 0);
  EXPECT_EQ(PollAfter(2), "ab");
}

TEST_F(PullLingerTest, FullBatch_GoesImmediately_AndTheRemainderGetsItsOwnWait) {
  Join();
  SendLetters("ab");
  EXPECT_EQ(PollAfter(6), "");
  SendLetters("cd");
  EXPECT_EQ(PollAfter(1), "abc");
  EXPECT_EQ(PollAfter(8), "");
  EXPECT_EQ(PollAfter(2), "d");
}

TEST_F(PullLingerTest, PendingPoll_EndsWhenSeveralQueuesFillTheBatch) {
  UseTwoQueues();
  Join();
  const auto poll = BeginPoll(seconds(60));
  SendLetters("ab", 0);
  Run(seconds(1));
  EXPECT_FALSE(poll->has_value());
  SendLetters("x", 1);
  Run(seconds(1));
  EXPECT_EQ(LettersOf(poll->value().value().messages), "abx");
}

TEST_F(PullLingerTest, PendingPoll_EndsWithTheWait) {
  Join();
  const auto poll = BeginPoll(seconds(60));
  SendLetters("a");
  Run(seconds(9));
  EXPECT_FALSE(poll->has_value());
  Run(seconds(2));
  EXPECT_EQ(LettersOf(poll->value().value().messages), "a");
}

TEST_F(PullLingerTest, PrefetchLimitBelowBatchSize_DoesNotWait) {
  options_.queue_messages_max = options_.pull_batch_size = 1;
  Join();
  SendLetters("abcde");
  EXPECT_EQ(PollAfter(1), "ab");
  EXPECT_EQ(LettersOf(WaitForResult(BeginPoll(seconds(1))).value().messages), "cd");
  // The last message is below the limit, so it may still be joined by another.
  EXPECT_EQ(LettersOf(WaitForResult(BeginPoll(seconds(1))).value().messages), "");
  EXPECT_EQ(PollAfter(10), "e");
}

TEST_F(PullLingerTest, PausedQueue_NeitherFillsABatchNorEndsTheWait) {
  UseTwoQueues();
  Join();
  SendLetters("ab", 0);
  Run(seconds(6));
  ASSERT_TRUE(consumer_->Pause({queues_[0]}).ok());
  SendLetters("x", 1);
  EXPECT_EQ(PollAfter(6), "");
  EXPECT_EQ(PollAfter(5), "x");
  ASSERT_TRUE(consumer_->Resume({queues_[0]}).ok());
  EXPECT_EQ(PollAfter(0), "ab");
}

TEST_F(PullLingerTest, Seek_DiscardsWaitingMessages) {
  Join();
  SendLetters("ab");
  Run(seconds(1));
  EXPECT_EQ(Await<int64_t>([&](auto done) { consumer_->Position(queues_[0], done); }).value(), 0);
  ASSERT_TRUE(Await<Done>([&](auto done) { consumer_->Seek(queues_[0], int64_t{1}, done); }).ok());
  SendLetters("cd");
  EXPECT_EQ(PollAfter(1), "bcd");
  EXPECT_EQ(PollAfter(20), "");
}

TEST_F(PullLingerTest, Revocation_EndsThePollAndCommitsNoWaitingMessage) {
  Join();
  SendLetters("ab");
  const auto poll = BeginPoll(seconds(60));
  Run(seconds(1));
  EXPECT_EQ(ReportedAsHeld(consumer_->client_id()), 0);
  ASSERT_TRUE(consumer_->Unsubscribe("T").ok());
  Run(seconds(1));
  EXPECT_EQ(poll->value().value().revoked, queues_);
  EXPECT_EQ(PollAfter(20), "");
  EXPECT_EQ(CommittedOffset("T", 0, "readers").value_or(0), 0);
}

TEST_F(PullLingerTest, Shutdown_EndsThePollAndCommitsNoWaitingMessage) {
  Join();
  SendLetters("ab");
  const auto poll = BeginPoll(seconds(60));
  Run(seconds(1));
  EXPECT_TRUE(ShutdownClient(*consumer_).ok());
  Run(seconds(1));
  EXPECT_EQ(poll->value().status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(CommittedOffset("T", 0, "readers").value_or(0), 0);
}

}  // namespace
}  // namespace orbitmq::client
