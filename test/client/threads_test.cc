// SPDX-License-Identifier: Apache-2.0
// Threading and blocking behaviour of the public classes, over real threads and loopback sockets.
#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stdexcept>
#include <thread>

#include <gtest/gtest.h>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "remoting/protocol/codes.h"
#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

class ThreadsTest : public RealClientTest {};

TEST_F(ThreadsTest, SendAndConsume_DeliversEveryMessage) {
  Producer producer = Start();
  EventCount callbacks;
  for (int i = 0; i < 500; ++i) {
    producer.SendAsync(NewMessage("m" + std::to_string(i)), {}, [&](const Result<SendResult>& result) {
      EXPECT_TRUE(result.ok()) << result.status().ToString();
      callbacks.Add();
    });
  }
  ASSERT_TRUE(producer.Send(NewMessage("last")).ok());
  ASSERT_TRUE(callbacks.WaitFor(500));
  std::mutex mutex;
  std::set<std::string> seen;
  EventCount deliveries;
  PushConsumer consumer = Consume([&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
    const std::lock_guard<std::mutex> lock(mutex);
    for (const auto& message : messages) {
      if (seen.emplace(message.body()).second) deliveries.Add();
    }
    return ConsumeResult::kSuccess;
  });
  EXPECT_TRUE(deliveries.WaitFor(501));
  EXPECT_TRUE(consumer.Shutdown(Millis(5000)).ok());
  EXPECT_TRUE(producer.Shutdown(Millis(5000)).ok());
}

// Models an application that sends as fast as possible and resends whatever is rejected with kBusy.
TEST_F(ThreadsTest, SendAsync_TightLoopOverLimit_CompletesEachCallOnceWithoutLoss) {
  ProducerOptions options;
  options.async_count_max = 16;
  Producer producer = Start(options);
  constexpr int kMessages = 2000;
  std::mutex mutex;
  std::vector<int> to_send(kMessages);
  for (int i = 0; i < kMessages; ++i) to_send[static_cast<size_t>(i)] = i;
  int calls = 0;
  int busy = 0;
  EventCount completed;
  EventCount stored;
  while (stored.count() < kMessages) {
    std::vector<int> round;
    {
      const std::lock_guard<std::mutex> lock(mutex);
      round.swap(to_send);
    }
    calls += static_cast<int>(round.size());
    for (const int number : round) {
      producer.SendAsync(NewMessage("m" + std::to_string(number)), {},
                         [&, number](const Result<SendResult>& r) {
                           if (r.ok()) {
                             stored.Add();
                           } else {
                             EXPECT_EQ(r.status().code(), StatusCode::kBusy) << r.status().ToString();
                             EXPECT_EQ(r.status().persisted(), Persisted::kNo);
                             const std::lock_guard<std::mutex> lock(mutex);
                             ++busy;
                             to_send.push_back(number);
                           }
                           completed.Add();
                         });
    }
    ASSERT_TRUE(completed.WaitFor(calls));
  }
  EXPECT_GT(busy, 0);
  EXPECT_EQ(completed.count(), calls);
  const std::vector<std::string> bodies = fake_->StoredBodies("T");
  EXPECT_EQ(bodies.size(), static_cast<size_t>(kMessages));
  EXPECT_EQ(std::set<std::string>(bodies.begin(), bodies.end()).size(), static_cast<size_t>(kMessages));
}

TEST_F(ThreadsTest, Send_InsideACallback_Works) {
  Producer producer = Start();
  EventCount completed;
  producer.SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) {
    EXPECT_TRUE(producer.Send(NewMessage("y")).ok());
    completed.Add();
  });
  ASSERT_TRUE(completed.WaitFor(1));
}

TEST_F(ThreadsTest, Callback_Slow_DoesNotBlockOtherProducers) {
  EventCount entered;
  EventCount released;
  EventCount completed;
  Producer slow = Start();
  Producer other = Start();
  slow.SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) {
    entered.Add();
    EXPECT_TRUE(released.WaitFor(1));
  });
  ASSERT_TRUE(entered.WaitFor(1));
  other.SendAsync(NewMessage("y"), {}, [&](const Result<SendResult>&) { completed.Add(); });
  EXPECT_TRUE(completed.WaitFor(1));
  released.Add();
}

TEST_F(ThreadsTest, Send_SelectorWhileCallbackHangs_RunsOnCallingThread) {
  EventCount entered;
  EventCount released;
  Producer producer = Start();
  producer.SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) {
    entered.Add();
    EXPECT_TRUE(released.WaitFor(1));
  });
  ASSERT_TRUE(entered.WaitFor(1));
  SendOptions second;
  std::thread::id selector_thread;
  second.selector = [&](const std::vector<MessageQueue>&, const Message&) {
    selector_thread = std::this_thread::get_id();
    return size_t{2};
  };
  const auto sent = producer.Send(NewMessage("y"), second);
  EXPECT_TRUE(sent.ok()) << sent.status().ToString();
  EXPECT_EQ(sent->queue.queue_id, 2);
  EXPECT_EQ(selector_thread, std::this_thread::get_id());
  const auto batch = producer.SendBatch({NewMessage("y"), NewMessage("z")}, second);
  EXPECT_TRUE(batch.ok()) << batch.status().ToString();
  released.Add();
}

TEST_F(ThreadsTest, Send_InsideAListener_Works) {
  Producer producer = Start();
  ASSERT_TRUE(producer.Send(NewMessage("in")).ok());
  EventCount forwarded;
  PushConsumer consumer = Consume([&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
    if (messages[0].body() == "in") {
      EXPECT_TRUE(producer.Send(NewMessage("out")).ok());
    }
    if (messages[0].body() == "out") forwarded.Add();
    return ConsumeResult::kSuccess;
  });
  EXPECT_TRUE(forwarded.WaitFor(1));
}

TEST_F(ThreadsTest, Shutdown_InsideACallbackAndAListener_DoesNotHang) {
  EventCount completed;
  {
    auto producer = std::make_shared<Producer>(Start());
    producer->SendAsync(NewMessage("x"), {}, [&completed, producer](const Result<SendResult>&) {
      EXPECT_TRUE(producer->Shutdown(Millis(1000)).ok());
      completed.Add();
    });
  }
  ASSERT_TRUE(completed.WaitFor(1));
  std::mutex mutex;
  std::optional<PushConsumer> consumer;
  {
    const std::lock_guard<std::mutex> lock(mutex);
    consumer.emplace(Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
      const std::lock_guard<std::mutex> inside(mutex);
      EXPECT_TRUE(consumer->Shutdown(Millis(1000)).ok());
      completed.Add();
      return ConsumeResult::kSuccess;
    }));
  }
  ASSERT_TRUE(completed.WaitFor(2));
  EXPECT_TRUE(consumer->Shutdown(Millis(5000)).ok());
}

TEST_F(ThreadsTest, Destructor_SendsPending_RunsEachCallbackOnce) {
  fake_->NeverRespondTo(proto::RequestCode::kSendMessageV2);
  fake_->NeverRespondTo(proto::RequestCode::kSendBatchMessage);
  std::vector<std::unique_ptr<EventCount>> counts;
  {
    ProducerOptions options;
    options.shutdown_drain = Millis(50);
    Producer producer = Start(options);
    for (int i = 0; i < 50; ++i) {
      counts.push_back(std::make_unique<EventCount>());
      producer.SendAsync(NewMessage("x"), {},
                         [count = counts.back().get()](const Result<SendResult>& result) {
                           EXPECT_FALSE(result.ok());
                           count->Add();
                         });
    }
  }
  for (const auto& count : counts) EXPECT_TRUE(count->WaitFor(1));
  for (const auto& count : counts) EXPECT_EQ(count->count(), 1);
}

TEST_F(ThreadsTest, Shutdown_ListenerStillRunning_TimesOut) {
  Producer producer = Start();
  ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  EventCount entered;
  EventCount released;
  PushConsumer consumer = Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
    entered.Add();
    EXPECT_TRUE(released.WaitFor(1));
    return ConsumeResult::kSuccess;
  });
  ASSERT_TRUE(entered.WaitFor(1));
  EXPECT_EQ(consumer.Shutdown(Millis(50)).code(), StatusCode::kTimeout);
  released.Add();
  EXPECT_EQ(fake_->CommittedOffset("g", {"T", "a", 0}).value_or(0) +
                fake_->CommittedOffset("g", {"T", "a", 1}).value_or(0) +
                fake_->CommittedOffset("g", {"T", "a", 2}).value_or(0) +
                fake_->CommittedOffset("g", {"T", "a", 3}).value_or(0),
            0);
}

// Models a typical class whose consumer member is destroyed before the state that the listener uses.
TEST_F(ThreadsTest, Destructor_ListenerRunning_WaitsForIt) {
  // This producer unregisters now, before the script below is installed.
  ASSERT_TRUE(Start().Send(NewMessage("x")).ok());
  EventCount entered;
  EventCount released;
  std::atomic<bool> returned{false};
  std::optional<PushConsumer> consumer;
  PushConsumerOptions options = ConsumerOptions();
  options.shutdown_drain = Millis(50);
  consumer = PushConsumer::Start(options, [&](std::span<const ReceivedMessage>, ConsumeContext&) {
               entered.Add();
               EXPECT_TRUE(released.WaitFor(1));
               returned = true;
               return ConsumeResult::kSuccess;
             }).value();
  ASSERT_TRUE(entered.WaitFor(1));
  // The consumer unregisters after the drain times out. From then on only the listener blocks the destructor.
  fake_->Override(proto::RequestCode::kUnregisterClient,
                  [&](const proto::CommandView&) -> std::optional<net::Response> {
                    released.Add();
                    return std::nullopt;
                  });
  consumer.reset();
  EXPECT_TRUE(returned);
}

TEST_F(ThreadsTest, Destructor_AfterAShutdownThatTimedOut_DoesNotWaitForTheListener) {
  Producer producer = Start();
  ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  // Heap-allocated, because the listener outlives the consumer.
  const auto entered = std::make_shared<EventCount>();
  const auto released = std::make_shared<EventCount>();
  const auto returned = std::make_shared<EventCount>();
  {
    PushConsumer consumer = Consume([=](std::span<const ReceivedMessage>, ConsumeContext&) {
      entered->Add();
      EXPECT_TRUE(released->WaitFor(1));
      returned->Add();
      return ConsumeResult::kSuccess;
    });
    ASSERT_TRUE(entered->WaitFor(1));
    EXPECT_EQ(consumer.Shutdown(Millis(50)).code(), StatusCode::kTimeout);
  }
  EXPECT_EQ(returned->count(), 0);
  released->Add();
  EXPECT_TRUE(returned->WaitFor(1));
}

TEST_F(ThreadsTest, Destructor_CallbacksPending_WaitsForThem) {
  std::atomic<int> returned{0};
  {
    Producer producer = Start();
    for (int i = 0; i < 100; ++i) {
      producer.SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) { ++returned; });
    }
  }
  EXPECT_EQ(returned, 100);
}

TEST_F(ThreadsTest, Consume_HungListener_SendsMessageBackOnce) {
  Producer producer = Start();
  ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  EventCount released;
  EventCount entered;
  EventCount sent_back;
  fake_->Override(proto::RequestCode::kConsumerSendMsgBack,
                  [&](const proto::CommandView&) -> std::optional<net::Response> {
                    sent_back.Add();
                    return std::nullopt;
                  });
  PushConsumerOptions options = ConsumerOptions();
  options.consume_threads = 2;
  options.consume_timeout = Millis(200);
  auto consumer = PushConsumer::Start(options, [&](std::span<const ReceivedMessage>, ConsumeContext&) {
    entered.Add();
    EXPECT_TRUE(released.WaitFor(1));
    return ConsumeResult::kReconsumeLater;
  });
  ASSERT_TRUE(consumer.ok());
  ASSERT_TRUE(entered.WaitFor(1));
  ASSERT_TRUE(sent_back.WaitFor(1));
  released.Add();
  EXPECT_TRUE(consumer->Shutdown(Millis(5000)).ok());
  // The message is sent back only once, although the listener eventually failed it too.
  EXPECT_EQ(sent_back.count(), 1);
}

// A fast listener keeps only one thread awake. The other threads must start when its calls begin to block.
TEST_F(ThreadsTest, Consume_FastListenerStartsBlocking_UsesAllThreads) {
  Producer producer = Start();
  EventCount quick;
  EventCount blocked;
  PushConsumer consumer = Consume([&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
    if (messages[0].body() == "quick") {
      quick.Add();
    } else {
      blocked.Add();
      // Each call returns only when four run concurrently.
      EXPECT_TRUE(blocked.WaitFor(4));
    }
    return ConsumeResult::kSuccess;
  });
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(producer.Send(NewMessage("quick")).ok());
  ASSERT_TRUE(quick.WaitFor(300));
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(producer.Send(NewMessage("meet")).ok());
  EXPECT_TRUE(blocked.WaitFor(4));
  EXPECT_TRUE(consumer.Shutdown(Millis(5000)).ok());
}

// Results of fast calls are reported in batches. A later call that blocks must not delay them.
TEST_F(ThreadsTest, Consume_CallBlocksAfterFastCalls_EarlierOffsetsAreCommitted) {
  fake_->SetRoute("T", {fake_.get()}, 1);
  const MessageQueue queue{"T", "a", 0};
  for (int i = 0; i < 200; ++i) fake_->Store(queue, i == 199 ? "last" : "quick");
  EventCount committed;
  fake_->Override(proto::RequestCode::kUpdateConsumerOffset,
                  [&](const proto::CommandView& request) -> std::optional<net::Response> {
                    if (request.Ext("commitOffset") == "199") committed.Add();
                    return std::nullopt;
                  });
  PushConsumerOptions options = ConsumerOptions();
  options.consume_threads = 1;
  options.client.offset_persist_interval = Millis(1000);
  PushConsumer consumer =
      PushConsumer::Start(options, [&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
        if (messages[0].body() == "last") {
          EXPECT_TRUE(committed.WaitFor(1));
        }
        return ConsumeResult::kSuccess;
      }).value();
  EXPECT_TRUE(committed.WaitFor(1));
  EXPECT_TRUE(consumer.Shutdown(Millis(5000)).ok());
}

TEST_F(ThreadsTest, ListenerExecutor_TwoConsumers_ShareItsThread) {
  Producer producer = Start();
  for (int i = 0; i < 40; ++i) ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  const auto shared = env_->NewExecutor({"shared", ExecutorKind::kMayBlock});
  PushConsumerOptions options = ConsumerOptions();
  options.listener_executor = [&](std::function<void()> call) { shared->Post(std::move(call)); };
  EventCount calls[2];
  std::atomic<int> calls_on_other_threads{0};
  std::vector<PushConsumer> consumers;
  for (EventCount& count : calls) {
    consumers.push_back(PushConsumer::Start(options, [&](std::span<const ReceivedMessage>, ConsumeContext&) {
                          if (!shared->Current()) ++calls_on_other_threads;
                          count.Add();
                          return ConsumeResult::kSuccess;
                        }).value());
    options.group += "2";
  }
  for (EventCount& count : calls) EXPECT_TRUE(count.WaitFor(40));
  EXPECT_EQ(calls_on_other_threads, 0);
  for (PushConsumer& consumer : consumers) EXPECT_TRUE(consumer.Shutdown(Millis(5000)).ok());
}

// Messages are delivered even if the executor drops their calls, as a full thread pool does.
TEST_F(ThreadsTest, ListenerExecutor_RejectsSomeCalls_NothingIsLost) {
  Producer producer = Start();
  const auto shared = env_->NewExecutor({"shared", ExecutorKind::kMayBlock});
  PushConsumerOptions options = ConsumerOptions();
  std::atomic<int> offers{0};
  options.listener_executor = [&](std::function<void()> call) {
    const int offer = ++offers;
    if (offer % 3 == 1) throw std::runtime_error("full");
    if (offer % 3 == 2) shared->Post(std::move(call));
  };
  std::mutex mutex;
  std::set<std::string> seen;
  EventCount received;
  PushConsumer consumer =
      PushConsumer::Start(options, [&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
        const std::lock_guard<std::mutex> lock(mutex);
        if (seen.emplace(messages[0].body()).second) received.Add();
        return ConsumeResult::kSuccess;
      }).value();
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(producer.Send(NewMessage(std::to_string(i))).ok());
  EXPECT_TRUE(received.WaitFor(20));
  EXPECT_TRUE(consumer.Shutdown(Millis(5000)).ok());
}

TEST_F(ThreadsTest, Start_ManyTimes_LeaksNothing) {
  for (int i = 0; i < 10; ++i) {
    Producer producer = Start();
    EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
    Producer moved = std::move(producer);
    EXPECT_TRUE(moved.Send(NewMessage("y")).ok());
  }
}

TEST_F(ThreadsTest, Consume_AllThreadsBlocked_LogNamesTheOldestMessageOnce) {
  Producer producer = Start();
  const std::string first = producer.Send(NewMessage("x")).value().message_id;
  std::mutex mutex;
  std::vector<std::string> lines;
  EventCount stall_warnings;
  EventCount timeout_warnings;
  EventCount entered;
  EventCount released;
  PushConsumerOptions options = ConsumerOptions();
  options.consume_threads = 2;
  options.consume_timeout = Millis(200);
  options.client.log = [&](ClientLogLevel, std::string_view line) {
    // Each message that exceeds consume_timeout is also logged.
    if (line.find("sending its message back") != std::string_view::npos) timeout_warnings.Add();
    if (line.find("delivery is stalled") == std::string_view::npos) return;
    const std::lock_guard<std::mutex> lock(mutex);
    lines.emplace_back(line);
    stall_warnings.Add();
  };
  PushConsumer consumer =
      PushConsumer::Start(options, [&](std::span<const ReceivedMessage>, ConsumeContext&) {
        entered.Add();
        EXPECT_TRUE(released.WaitFor(1));
        return ConsumeResult::kSuccess;
      }).value();
  ASSERT_TRUE(entered.WaitFor(1));
  ASSERT_TRUE(timeout_warnings.WaitFor(1));
  // One thread is still free.
  EXPECT_EQ(stall_warnings.count(), 0);
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(producer.Send(NewMessage("y")).ok());
  EXPECT_TRUE(stall_warnings.WaitFor(1));
  ASSERT_TRUE(timeout_warnings.WaitFor(2));
  released.Add();
  EXPECT_TRUE(consumer.Shutdown(Millis(5000)).ok());
  ASSERT_EQ(lines.size(), 1u);
  for (const std::string& part : {std::string("group=g"), std::string("topic=T"), "message=" + first}) {
    EXPECT_NE(lines[0].find(part), std::string::npos) << lines[0];
  }
}

TEST_F(ThreadsTest, MovedFrom_ProducerAndConsumer_ReturnErrors) {
  const auto rejected = [](const Status& status) {
    return status.code() == StatusCode::kFailedPrecondition && status.persisted() == Persisted::kNo &&
           status.text().find("moved from") != std::string_view::npos;
  };
  Producer from = Start();
  Producer producer = std::move(from);
  EXPECT_TRUE(rejected(from.Send(NewMessage("x")).status()));
  EXPECT_TRUE(rejected(from.SendBatch({NewMessage("x")}).status()));
  EXPECT_TRUE(rejected(from.SendOneway(NewMessage("x"))));
  EXPECT_TRUE(rejected(from.PublishQueues("T").status()));
  EXPECT_TRUE(rejected(from.Shutdown(Millis(1000))));
  int called = 0;
  const auto callback = [&](const Result<SendResult>& result) {
    called += rejected(result.status()) ? 1 : 0;
  };
  from.SendAsync(NewMessage("x"), {}, callback);
  from.SendBatchAsync({NewMessage("x")}, {}, callback);
  from.SendAsync(NewMessage("x"), {}, nullptr);
  EXPECT_EQ(called, 2);
  EXPECT_EQ(from.client_id(), "");
  EXPECT_TRUE(producer.Send(NewMessage("x")).ok());

  PushConsumer consumer =
      Consume([](std::span<const ReceivedMessage>, ConsumeContext&) { return ConsumeResult::kSuccess; });
  PushConsumer other = std::move(consumer);
  EXPECT_TRUE(rejected(consumer.Subscribe({"U", "*"})));
  EXPECT_TRUE(rejected(consumer.Unsubscribe("T")));
  EXPECT_TRUE(rejected(consumer.Shutdown(Millis(1000))));
  consumer.Pause();
  consumer.Resume();
  EXPECT_TRUE(consumer.Assignment().empty());
  EXPECT_EQ(consumer.client_id(), "");
  EXPECT_TRUE(other.Shutdown(Millis(5000)).ok());
}

TEST_F(ThreadsTest, Log_ClientsShareId_EachUsesOwnCallback) {
  std::mutex mutex;
  std::map<std::string, std::string> lines;
  const auto log_for = [&](const std::string& who) {
    return [&, who](ClientLogLevel, std::string_view line) {
      const std::lock_guard<std::mutex> lock(mutex);
      lines[who] += line;
    };
  };
  {
    Producer without_log = Start();
    ProducerOptions options;
    options.client.namesrv_addr = fake_->address().ToString();
    options.client.log = log_for("producer");
    options.group = "q";
    auto producer = Producer::Start(options);
    ASSERT_TRUE(producer.ok() && producer->Send(NewMessage("x")).ok());
    PushConsumerOptions from = ConsumerOptions();
    from.client.log = log_for("consumer");
    EventCount thrown;
    auto consumer =
        PushConsumer::Start(from, [&](std::span<const ReceivedMessage>, ConsumeContext&) -> ConsumeResult {
          thrown.Add();
          throw std::runtime_error("boom");
        });
    ASSERT_TRUE(consumer.ok());
    EXPECT_EQ(consumer->client_id(), without_log.client_id());
    EXPECT_EQ(producer->client_id(), without_log.client_id());
    ASSERT_TRUE(thrown.WaitFor(1));
    EventCount called;
    producer->SendAsync(NewMessage("y"), {}, [&](const Result<SendResult>&) {
      called.Add();
      throw std::runtime_error("bang");
    });
    ASSERT_TRUE(called.WaitFor(1));
  }
  EXPECT_NE(lines["consumer"].find("boom"), std::string::npos) << lines["consumer"];
  EXPECT_EQ(lines["consumer"].find("bang"), std::string::npos);
  EXPECT_NE(lines["producer"].find("bang"), std::string::npos) << lines["producer"];
  EXPECT_EQ(lines["producer"].find("boom"), std::string::npos);
}

TEST_F(ThreadsTest, Log_GoesToTheCallback) {
  std::mutex mutex;
  std::vector<std::string> lines;
  ProducerOptions options;
  options.client.log_level = ClientLogLevel::kDebug;
  options.client.log = [&](ClientLogLevel, std::string_view line) {
    const std::lock_guard<std::mutex> lock(mutex);
    lines.emplace_back(line);
  };
  {
    Producer producer = Start(options);
    EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
  }
  const std::lock_guard<std::mutex> lock(mutex);
  EXPECT_FALSE(lines.empty());
}

}  // namespace
}  // namespace orbitmq::client
