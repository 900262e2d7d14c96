// SPDX-License-Identifier: Apache-2.0
// The asynchronous API, events, statistics and namespaces, through the public headers and a real broker.
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <coroutine>
#include <deque>
#include <exception>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "orbitmq/awaitable.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/testing.h"
#include "test/common/event_count.h"

namespace orbitmq {
namespace {

using Messages = std::span<const ReceivedMessage>;

constexpr Millis kLongTimeout = Millis(60'000);

// An application's single-threaded event loop.
class TestLoop final {
 public:
  CallbackExecutor executor() {
    return [this](std::function<void()> job) {
      const std::lock_guard<std::mutex> lock(mutex_);
      jobs_.push_back(std::move(job));
      changed_.notify_all();
    };
  }
  bool AwaitJob() {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, kLongTimeout, [this] { return !jobs_.empty(); });
  }
  void DropJobs() {
    const std::lock_guard<std::mutex> lock(mutex_);
    jobs_.clear();
  }
  bool RunUntil(const bool& done) {
    while (!done && AwaitJob()) {
      std::unique_lock<std::mutex> lock(mutex_);
      const std::function<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      job();
    }
    return done;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> jobs_;
};

struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

// This file is compiled with -Wextra -Werror, so its designated initializers also test the headers.
class PublicApiTest : public testing::Test {
 protected:
  Producer StartProducer() const {
    return Producer::Start({.client = client_,
                            .group = "p",
                            .send_timeout = kLongTimeout,
                            .compression = BodyCompression::kZlib})
        .value();
  }
  PullConsumer StartPull(const std::string& topic = "T") const {
    return PullConsumer::Start({.client = client_,
                                .group = "pull",
                                .subscriptions = {{.topic = topic}},
                                .consume_from = ConsumeFrom::kFirstOffset})
        .value();
  }
  SimpleConsumer StartSimple() const {
    return SimpleConsumer::Start({.client = client_, .group = "pop", .subscriptions = {{.topic = "T"}}})
        .value();
  }
  TransactionProducer StartTransactions() const {
    const auto unknown = [](const ReceivedMessage&) { return TransactionState::kUnknown; };
    return TransactionProducer::Start({.client = client_, .group = "tx"}, unknown).value();
  }
  static ReceivedMessage PollOne(PullConsumer& consumer) {
    for (;;) {
      const PollResult polled = consumer.Poll(kLongTimeout, 1).value();
      if (!polled.messages.empty()) return polled.messages.front();
      if (polled.assigned.empty()) return {};
    }
  }

  TestBroker broker_ = TestBroker::Start({.topics = {{"T", 1}, {"blue%T", 1}},
                                          .settings = {{"messageDelayLevel", "1s 1s 1s 1s"},
                                                       {"transactionTimeOut", "100"},
                                                       {"transactionCheckInterval", "100"}},
                                          .start_timeout = kLongTimeout})
                           .value();
  ClientOptions client_{.namesrv_addr = broker_.namesrv_addr(), .request_timeout = kLongTimeout};
  TestLoop loop_;
};

TEST(FunctionTest, AcceptsMoveOnlyCallables_AndTreatsNullAsEmpty) {
  Function<int(int)> add = [owned = std::make_unique<int>(40)](int more) { return *owned + more; };
  const Function<int(int)> moved = std::move(add);
  EXPECT_FALSE(add);
  EXPECT_EQ(Function<int(int)>(moved)(2), 42);
  EXPECT_FALSE(Function<void()>(std::function<void()>()));
  EXPECT_FALSE(Function<void()>(static_cast<void (*)()>(nullptr)));
  EXPECT_THROW(Function<void()>()(), std::bad_function_call);
}

TEST(TimestampTest, AnyPrecision_IsRoundedDownToMilliseconds) {
  Message message;
  message.deliver_at =
      std::chrono::system_clock::time_point(std::chrono::microseconds(1500)) + std::chrono::hours(1);
  EXPECT_EQ(ToEpochMillis(message.deliver_at), 3'600'001);
}

TEST_F(PublicApiTest, Flush_SendsLingeringBatchesAndWaitsForCallbacks) {
  int stored = 0;
  Producer producer =
      Producer::Start(
          {.client = client_, .group = "p", .send_timeout = kLongTimeout, .batch_linger = Millis(10'000)})
          .value();
  for (int i = 0; i < 10; ++i) {
    producer.SendAsync({.topic = "T", .body = "x"}, {}, [&](const SendOutcome& sent) {
      stored += sent.ok() && sent.messages.empty();
      EXPECT_EQ(producer.Flush(Millis(1000)).code(), StatusCode::kFailedPrecondition);
    });
  }
  EXPECT_TRUE(producer.Flush(Millis(9000)).ok());
  EXPECT_EQ(stored, 10);

  ASSERT_TRUE(broker_.Freeze().ok());
  producer.SendAsync({.topic = "T", .body = "x"}, {}, [&](const SendOutcome& sent) { stored += sent.ok(); });
  EXPECT_EQ(producer.Flush(Millis(50)).code(), StatusCode::kTimeout);
  ASSERT_TRUE(broker_.Thaw().ok());
  EXPECT_TRUE(producer.Flush(kLongTimeout).ok());
  EXPECT_EQ(stored, 11);
}

TEST_F(PublicApiTest, SendAsync_Fails_ReturnsMessagesToMoveOnlyCallback) {
  Producer producer = StartProducer();
  const auto outcome_of = [](auto start) {
    std::promise<SendOutcome> promise;
    std::future<SendOutcome> future = promise.get_future();
    start([owned = std::move(promise)](SendOutcome outcome) mutable { owned.set_value(std::move(outcome)); });
    return future.get();
  };
  const Message compressed{
      .topic = "T", .body = std::string(10'000, 'x'), .tag = "t", .keys = {"k"}, .properties = {{"a", "b"}}};
  const std::vector<Message> batch = {compressed, {.topic = "T", .body = "second"}};
  const Message invalid{.topic = "no such name", .body = "x"};
  ASSERT_TRUE(broker_.Kill().ok());
  const SendOptions brief{.timeout = Millis(50)};
  EXPECT_EQ(outcome_of([&](SendCallback done) { producer.SendAsync(compressed, brief, done); }).messages,
            std::vector{compressed});
  EXPECT_EQ(outcome_of([&](SendCallback done) { producer.SendBatchAsync(batch, brief, done); }).messages,
            batch);
  EXPECT_EQ(outcome_of([&](SendCallback done) { producer.SendAsync(invalid, {}, done); }).messages,
            std::vector{invalid});
  const Producer other = std::move(producer);
  EXPECT_EQ(outcome_of([&](SendCallback done) { producer.SendAsync(invalid, {}, done); }).messages,
            std::vector{invalid});
}

TEST_F(PublicApiTest, ToMessage_DelayedMessage_KeepsContentAndDropsSystemProperties) {
  const Message content{.topic = "T",
                        .body = std::string(5000, 'x'),
                        .tag = "t",
                        .keys = {"k", "l"},
                        .properties = {{"a", "b"}},
                        .flag = 7};
  Message timer = content;
  timer.deliver_at = std::chrono::system_clock::now() + Millis(50);
  Producer producer = StartProducer();
  ASSERT_TRUE(producer.Send(timer).ok());
  PullConsumer consumer = StartPull();
  const Message copy = PollOne(consumer).ToMessage();
  EXPECT_EQ(copy.properties, content.properties);
  EXPECT_TRUE(copy == content);
  EXPECT_TRUE(producer.Send(copy).ok());
}

struct Clients {
  Producer producer;
  TransactionProducer transactions;
  PullConsumer pull;
  SimpleConsumer simple;
};

Detached AwaitEveryCall(Clients& clients, bool& done) {
  const std::thread::id loop_thread = std::this_thread::get_id();
  const Message message{.topic = "T", .body = "plain"};
  const SendOutcome sent = co_await co::Send(clients.producer, message);
  EXPECT_TRUE(sent.ok());
  const std::vector<Message> batch(2, message);
  const SendOutcome batched = co_await co::SendBatch(clients.producer, batch);
  EXPECT_EQ(batched->queue_offset, 1);
  const Status flushed = co_await co::Flush(clients.producer, kLongTimeout);
  EXPECT_TRUE(flushed.ok());
  for (const bool commit : {false, true}) {
    Result<Transaction> transaction = co_await co::Begin(clients.transactions, message);
    auto end = commit ? co::Commit(*transaction) : co::Rollback(*transaction);
    const Status ended = co_await end;
    EXPECT_TRUE(ended.ok()) << ended.ToString();
    const Status again = co_await co::Commit(*transaction);
    EXPECT_EQ(again.code(), StatusCode::kFailedPrecondition);
  }
  for (size_t count = 0; count < 4;) {
    const Result<PollResult> polled = co_await co::Poll(clients.pull, kLongTimeout);
    count += polled->messages.size();
  }
  const Result<PollResult> nothing = co_await co::Poll(clients.pull, Millis(20));
  EXPECT_TRUE(nothing->messages.empty());
  const MessageQueue queue = clients.pull.Assignment().front();
  const Timestamp epoch(std::chrono::system_clock::time_point{});
  std::vector<std::pair<co::Awaitable<Status>, int64_t>> seeks;
  seeks.emplace_back(co::SeekToBegin(clients.pull, queue), 0);
  seeks.emplace_back(co::Seek(clients.pull, queue, 1), 1);
  seeks.emplace_back(co::SeekToTime(clients.pull, queue, epoch), 0);
  seeks.emplace_back(co::SeekToEnd(clients.pull, queue), clients.pull.Offsets(queue)->end);
  for (auto& seek : seeks) {
    const Status sought = co_await std::move(seek.first);
    EXPECT_TRUE(sought.ok()) << sought.ToString();
    const Result<int64_t> position = co_await co::Position(clients.pull, queue);
    EXPECT_EQ(position.value(), seek.second);
  }
  const Status committed = co_await co::Commit(clients.pull);
  EXPECT_TRUE(committed.ok());
  const auto received = co_await co::Receive(clients.simple);
  const auto renewed = co_await co::ChangeInvisibleTime(clients.simple, received->front(), kLongTimeout);
  const Status acked = co_await co::Ack(clients.simple, *renewed);
  EXPECT_TRUE(acked.ok());
  const Status foreign = co_await co::Ack(clients.simple, ReceivedMessage());
  EXPECT_EQ(foreign.code(), StatusCode::kInvalidArgument);
  const Producer moved = std::move(clients.producer);
  const auto inline_failure = co_await co::Request(clients.producer, message);
  EXPECT_EQ(inline_failure.status().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(std::this_thread::get_id(), loop_thread);
  done = true;
}

TEST_F(PublicApiTest, Awaitables_WithCallbackExecutor_ResumeOnItsThread) {
  client_.callback_executor = loop_.executor();
  Clients clients{StartProducer(), StartTransactions(), StartPull(), StartSimple()};
  bool done = false;
  AwaitEveryCall(clients, done);
  ASSERT_TRUE(loop_.RunUntil(done));
  EXPECT_EQ(clients.pull.Committed(clients.pull.Assignment().at(0)).value(), 4);
}

TEST_F(PublicApiTest, CallbackExecutor_ClientDestroyedOnItsThread_JobsRunLater) {
  client_.callback_executor = loop_.executor();
  bool sent = false;
  bool cancelled = false;
  StartProducer().SendAsync({.topic = "T", .body = "x"}, {},
                            [&](const SendOutcome& outcome) { sent = outcome.ok(); });
  StartPull("Empty").PollAsync(kLongTimeout, 1,
                               [&](const Result<PollResult>& polled) { cancelled = !polled.ok(); });
  EXPECT_FALSE(sent);
  EXPECT_TRUE(loop_.RunUntil(sent));
  EXPECT_TRUE(loop_.RunUntil(cancelled));
}

TEST_F(PublicApiTest, PollAsync_CommitBeforeCallbackRuns_DoesNotCoverItsMessages) {
  ASSERT_TRUE(StartProducer().Send({.topic = "T", .body = "x"}).ok());
  client_.callback_executor = loop_.executor();
  PullConsumer consumer = StartPull();
  const MessageQueue queue = consumer.Poll(kLongTimeout).value().assigned.at(0);
  bool delivered = false;
  consumer.PollAsync(kLongTimeout, 1,
                     [&](const Result<PollResult>& polled) { delivered = !polled->messages.empty(); });
  ASSERT_TRUE(loop_.AwaitJob());
  EXPECT_EQ(consumer.Poll(Millis(0)).status().code(), StatusCode::kFailedPrecondition);
  ASSERT_TRUE(consumer.Commit().ok());
  EXPECT_EQ(consumer.Committed(queue).value().value_or(0), 0);
  ASSERT_TRUE(loop_.RunUntil(delivered));
  ASSERT_TRUE(consumer.Commit().ok());
  EXPECT_EQ(consumer.Committed(queue).value(), 1);
}

TEST_F(PublicApiTest, PollAsync_PauseOrDroppedJobBeforeCallbackRuns_LosesNothing) {
  ASSERT_TRUE(StartProducer().Send({.topic = "T", .body = "x"}).ok());
  client_.callback_executor = loop_.executor();
  PullConsumer consumer = StartPull();
  const MessageQueue queue = consumer.Poll(kLongTimeout).value().assigned.at(0);
  bool empty = false;
  consumer.PollAsync(kLongTimeout, 1,
                     [&](const Result<PollResult>& polled) { empty = polled->messages.empty(); });
  ASSERT_TRUE(loop_.AwaitJob());
  ASSERT_TRUE(consumer.Pause({queue}).ok());
  ASSERT_TRUE(loop_.RunUntil(empty));
  ASSERT_TRUE(consumer.Resume({queue}).ok());
  consumer.PollAsync(kLongTimeout, 1, [](const Result<PollResult>&) { ADD_FAILURE(); });
  ASSERT_TRUE(loop_.AwaitJob());
  loop_.DropJobs();
  EXPECT_EQ(PollOne(consumer).body(), "x");
}

TEST_F(PublicApiTest, AsyncLoop_ConsumerDestroyed_EndsWithAnError) {
  EventCount received;
  std::optional<Status> last;
  {
    std::function<void()> receive;
    SimpleConsumer consumer = StartSimple();
    receive = [&] {
      consumer.ReceiveAsync({.wait = Millis(0)}, [&](const Result<std::vector<ReceivedMessage>>& messages) {
        received.Add();
        if (messages.ok()) return receive();
        last = messages.status();
      });
    };
    receive();
    ASSERT_TRUE(received.WaitFor(20));
  }
  EXPECT_EQ(last.value().code(), StatusCode::kFailedPrecondition);
}

TEST_F(PublicApiTest, Events_BrokerRestartAndShutdown_AreReportedInOrder) {
  std::mutex mutex;
  std::vector<ClientEvent> events;
  EventCount connected;
  EventCount assigned;
  client_.on_event = [&](const ClientEvent& event) {
    const std::lock_guard<std::mutex> lock(mutex);
    events.push_back(event);
    if (event.type == EventType::kBrokerConnected) connected.Add();
    if (event.type == EventType::kQueuesAssigned) assigned.Add();
  };
  {
    PushConsumer consumer =
        PushConsumer::Start({.client = client_, .group = "g", .subscriptions = {{.topic = "T"}}},
                            [](Messages, ConsumeContext&) { return ConsumeResult::kSuccess; })
            .value();
    ASSERT_TRUE(assigned.WaitFor(1));
    ASSERT_TRUE(connected.WaitFor(1));
    ASSERT_TRUE(broker_.Kill().ok());
    ASSERT_TRUE(broker_.Restart().ok());
    ASSERT_TRUE(connected.WaitFor(2));
  }
  const auto first = [&events](EventType type) {
    return std::ranges::find(events, type, &ClientEvent::type);
  };
  EXPECT_EQ(events.front().type, EventType::kNameServerReachable);
  ASSERT_NE(first(EventType::kBrokerDisconnected), events.end());
  EXPECT_FALSE(first(EventType::kBrokerDisconnected)->error.ok());
  EXPECT_EQ(first(EventType::kBrokerDisconnected)->address, first(EventType::kBrokerConnected)->address);
  ASSERT_NE(first(EventType::kQueuesRevoked), events.end());
  EXPECT_EQ(first(EventType::kQueuesRevoked)->queues, first(EventType::kQueuesAssigned)->queues);
}

TEST_F(PublicApiTest, Events_NoNameServer_IsReportedOnce) {
  ASSERT_TRUE(broker_.Kill().ok());
  std::vector<EventType> types;
  client_.on_event = [&](const ClientEvent& event) { types.push_back(event.type); };
  EXPECT_FALSE(StartProducer().Send({.topic = "T", .body = "x"}, {.timeout = Millis(500)}).ok());
  EXPECT_EQ(types, std::vector{EventType::kNameServerUnreachable});
}

TEST_F(PublicApiTest, Events_NameServerReturns_IsReportedBeforeTheNextRoutePoll) {
  EventCount reachable;
  EventCount unreachable;
  client_.route_poll_interval = std::chrono::hours(1);
  client_.on_event = [&](const ClientEvent& event) {
    if (event.type == EventType::kNameServerReachable) reachable.Add();
    if (event.type == EventType::kNameServerUnreachable) unreachable.Add();
  };
  Producer producer = StartProducer();
  ASSERT_TRUE(producer.Send({.topic = "T", .body = "x"}).ok());
  ASSERT_TRUE(broker_.Kill().ok());
  EXPECT_FALSE(producer.Send({.topic = "T", .body = "x"}, {.timeout = Millis(100)}).ok());
  ASSERT_TRUE(unreachable.WaitFor(1));
  ASSERT_TRUE(broker_.Restart().ok());
  EXPECT_TRUE(reachable.WaitFor(2));
}

TEST_F(PublicApiTest, Statistics_PausedPushConsumerAndSimpleConsumer_ReportLag) {
  EventCount delivered;
  PushConsumer consumer =
      PushConsumer::Start({.client = client_, .group = "g", .subscriptions = {{.topic = "T"}}},
                          [&](Messages, ConsumeContext&) {
                            delivered.Add();
                            return ConsumeResult::kSuccess;
                          })
          .value();
  consumer.Pause();
  Producer producer = StartProducer();
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(producer.Send({.topic = "T", .body = "x"}).ok());
  // A message counts once the broker has added it to its queue, shortly after the send.
  PullConsumer reader = StartPull();
  for (int i = 0; i < 5; ++i) ASSERT_EQ(PollOne(reader).queue_offset(), i);
  const auto statistics = consumer.Statistics();
  EXPECT_EQ(statistics.value().queues.back().lag, 5);  // The retry topic sorts first.
  SimpleConsumer simple = StartSimple();
  ASSERT_EQ(simple.Receive({.messages_max = 2}).value().size(), 2u);
  EXPECT_EQ(simple.Statistics().value().lag, 3);
  ASSERT_TRUE(broker_.Kill().ok());
  EXPECT_EQ(consumer.Statistics().value().lag, std::nullopt);
  ASSERT_TRUE(consumer.Shutdown(kLongTimeout).ok());
  EXPECT_EQ(consumer.Statistics().status().code(), StatusCode::kFailedPrecondition);
}

TEST_F(PublicApiTest, Namespace_IsOnTheWireButNeverShownToTheApplication) {
  PullConsumer outside = StartPull("blue%T");
  client_.name_space = "blue";
  Producer producer = StartProducer();
  const MessageQueue queue = producer.PublishQueues("T").value().at(0);
  EXPECT_EQ(queue.topic, "T");
  const QueueSelector selector = [&](const std::vector<MessageQueue>& queues, const Message&) {
    EXPECT_EQ(queues, std::vector{queue});
    return size_t{0};
  };
  EXPECT_EQ(producer.Send({.topic = "T", .body = "x"}, {.selector = selector}).value().queue, queue);
  EXPECT_EQ(producer.SendBatch({{.topic = "T", .body = "y"}}, {.queue = queue}).value().queue, queue);
  const SendResult timer =
      producer.Send({.topic = "T", .body = "z", .deliver_after = std::chrono::hours(1)}).value();
  EXPECT_TRUE(producer.Recall("T", timer.recall_handle).ok());
  EXPECT_EQ(PollOne(outside).topic(), "blue%T");

  PullConsumer pull = StartPull();
  EXPECT_EQ(PollOne(pull).queue(), queue);
  EXPECT_EQ(pull.Assignment(), std::vector{queue});
  EXPECT_EQ(pull.Queues("T").value(), std::vector{queue});
  EXPECT_TRUE(pull.Pause({queue}).ok());
  EXPECT_TRUE(pull.SeekToEnd(queue).ok());
  EXPECT_TRUE(pull.Commit().ok());
  EXPECT_EQ(pull.Committed(queue).value(), 2);
  EXPECT_EQ(pull.Statistics().value().queues.at(0).queue, queue);

  SimpleConsumer simple = StartSimple();
  const ReceivedMessage popped = simple.Receive({.messages_max = 1}).value().at(0);
  const ReceivedMessage renewed = simple.ChangeInvisibleTime(popped, kLongTimeout).value();
  EXPECT_EQ(renewed.topic(), "T");
  EXPECT_TRUE(simple.Ack(renewed).ok());
  EXPECT_EQ(simple.ChangeInvisibleTime(renewed, kLongTimeout).status().code(), StatusCode::kNotFound);
}

TEST_F(PublicApiTest, Namespace_TransactionCheckAndDeadLetter_UseQualifiedGroups) {
  const ClientOptions outside = client_;
  client_.name_space = "blue";
  const auto commit_if_unqualified = [](const ReceivedMessage& half) {
    return half.topic() == "T" ? TransactionState::kCommit : TransactionState::kRollback;
  };
  auto transactions =
      TransactionProducer::Start({.client = client_, .group = "tx"}, commit_if_unqualified).value();
  const auto undecided = [](const SendResult&) { return TransactionState::kUnknown; };
  ASSERT_TRUE(transactions.Send({.topic = "T", .body = "x"}, undecided).value().end_status.ok());
  const MessageQueue queue = StartProducer().PublishQueues("T").value().at(0);
  EventCount rejected;
  PushConsumer consumer = PushConsumer::Start({.client = client_,
                                               .group = "g",
                                               .subscriptions = {{.topic = "T"}},
                                               .allocation = Allocation::Config({queue})},
                                              [&](Messages messages, ConsumeContext& context) {
                                                EXPECT_EQ(messages.front().topic(), "T");
                                                EXPECT_EQ(context.queue, queue);
                                                context.delay_level = -1;
                                                context.SendBack(messages.front());
                                                rejected.Add();
                                                return ConsumeResult::kSuccess;
                                              })
                              .value();
  ASSERT_TRUE(rejected.WaitFor(1));
  ASSERT_TRUE(consumer.Shutdown(kLongTimeout).ok());
  PullConsumer inside = StartPull("%DLQ%g");
  EXPECT_EQ(PollOne(inside).queue().topic, "%DLQ%g");
  client_ = outside;
  PullConsumer qualified = StartPull("%DLQ%blue%g");
  EXPECT_EQ(PollOne(qualified).body(), "x");
}

TEST_F(PublicApiTest, Namespace_Invalid_ErrorNamesOption) {
  client_.name_space = "a%b";
  const Status error = Producer::Start({.client = client_, .group = "p"}).status();
  EXPECT_NE(error.text().find("name_space"), std::string::npos) << error.ToString();
}

}  // namespace
}  // namespace orbitmq
