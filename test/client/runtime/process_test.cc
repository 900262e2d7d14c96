// SPDX-License-Identifier: Apache-2.0
// How clients interact with their host process: fork(), exit(), threads and resource limits.
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <thread>

#include <dlfcn.h>
#include <gtest/gtest.h>

#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

constexpr unsigned kChildSecondsMax = 30;

// While true, pthread_create fails.
std::atomic<bool> no_threads{false};
EventCount& RejectedThreads() {
  static EventCount rejected;
  return rejected;
}

// Returns the number of failed checks in a child process, or -1 if it hung or crashed.
int FailuresInChild(const std::function<int()>& body) {
  const pid_t child = fork();
  if (child == 0) {
    alarm(kChildSecondsMax);
    _exit(body());
  }
  int status = 0;
  if (child < 0 || waitpid(child, &status, 0) != child || !WIFEXITED(status)) return -1;
  return WEXITSTATUS(status);
}

int ThreadCount() {
  const std::filesystem::directory_iterator tasks("/proc/self/task");
  return static_cast<int>(std::distance(begin(tasks), end(tasks)));
}

// A joined thread stays visible in /proc for a few more microseconds.
bool ThreadCountDropsTo(int count) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (ThreadCount() > count) {
    if (std::chrono::steady_clock::now() >= end) return false;
    std::this_thread::yield();
  }
  return true;
}

class ProcessTest : public RealClientTest {
 protected:
  int Connections() const {
    int count = 0;
    for (int fd = 0; fd < 1024; ++fd) {
      sockaddr_in peer{};
      socklen_t size = sizeof(peer);
      if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
      count += ntohs(peer.sin_port) == fake_->address().port ? 1 : 0;
    }
    return count;
  }
  // Starts new clients, sends and receives, and returns the number of failures.
  int FailuresOfNewClients() {
    Producer producer = Start();
    const bool sent = producer.Send(NewMessage("child")).ok();
    EventCount received;
    PushConsumer consumer = Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
      received.Add();
      return ConsumeResult::kSuccess;
    });
    return (sent ? 0 : 1) + (received.WaitFor(1) ? 0 : 1);
  }
};

TEST_F(ProcessTest, Fork_AfterLastClientIsDestroyed_ChildCanStartAClient) {
  ASSERT_TRUE(Start().Send(NewMessage("x")).ok());
  EXPECT_EQ(FailuresInChild([&] { return FailuresOfNewClients(); }), 0);
}

TEST_F(ProcessTest, Fork_WithRunningClients_ChildCanStartAClientAndParentContinues) {
  Producer producer = Start();
  std::atomic<bool> stop{false};
  std::thread busy([&] {
    while (!stop) EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
  });
  for (int i = 0; i < 20; ++i) EXPECT_EQ(FailuresInChild([&] { return FailuresOfNewClients(); }), 0);
  stop = true;
  busy.join();
}

TEST_F(ProcessTest, Fork_InheritedProducer_FailsImmediatelyAndCanBeDestroyed) {
  std::optional<Producer> producer = Start();
  ASSERT_TRUE(producer->Send(NewMessage("x")).ok());
  const int failures = FailuresInChild([&] {
    const auto not_fork_error = [](const Status& status) {
      return status.code() == StatusCode::kFailedPrecondition && status.persisted() == Persisted::kNo &&
                     status.text().find("fork()") != std::string_view::npos
                 ? 0
                 : 1;
    };
    int errors = not_fork_error(producer->Send(NewMessage("x")).status()) +
                 not_fork_error(producer->SendOneway(NewMessage("x"))) +
                 not_fork_error(producer->SendBatch({NewMessage("x")}).status()) +
                 not_fork_error(producer->PublishQueues("T").status()) +
                 not_fork_error(producer->Shutdown(Millis(1000)));
    int callbacks = 0;
    const auto callback = [&](const Result<SendResult>& result) {
      ++callbacks;
      errors += not_fork_error(result.status());
    };
    producer->SendAsync(NewMessage("x"), {}, callback);
    producer->SendBatchAsync({NewMessage("x")}, {}, callback);
    producer.reset();
    return errors + (callbacks == 2 ? 0 : 1) + FailuresOfNewClients();
  });
  EXPECT_EQ(failures, 0);
  EXPECT_TRUE(producer->Send(NewMessage("y")).ok());
}

TEST_F(ProcessTest, Fork_InheritedConsumer_FailsImmediatelyAndCanBeDestroyed) {
  EventCount received;
  std::optional<PushConsumer> consumer = Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
    received.Add();
    return ConsumeResult::kSuccess;
  });
  const int failures = FailuresInChild([&] {
    const auto not_fork_error = [](const Status& status) {
      return status.text().find("fork()") != std::string_view::npos ? 0 : 1;
    };
    const int errors = not_fork_error(consumer->Subscribe({"U", "*"})) +
                       not_fork_error(consumer->Unsubscribe("T")) +
                       not_fork_error(consumer->Shutdown(Millis(1000)));
    consumer->Pause();
    consumer->Resume();
    consumer.reset();
    return errors;
  });
  EXPECT_EQ(failures, 0);
  ASSERT_TRUE(Start().Send(NewMessage("x")).ok());
  EXPECT_TRUE(received.WaitFor(1));
}

TEST_F(ProcessTest, Fork_InheritedTransactions_FailImmediatelyAndCanBeDestroyed) {
  std::optional<TransactionProducer> producer =
      StartTransactions([](const ReceivedMessage&) { return TransactionState::kUnknown; });
  std::optional<Transaction> transaction = producer->Begin(NewMessage("x")).value();
  const auto commit = [](const SendResult&) { return TransactionState::kCommit; };
  const int failures = FailuresInChild([&] {
    const auto not_fork_error = [](const Status& status) {
      return status.text().find("fork()") != std::string_view::npos ? 0 : 1;
    };
    const int errors = not_fork_error(transaction->Commit()) +
                       not_fork_error(producer->Begin(NewMessage("x")).status()) +
                       not_fork_error(producer->Send(NewMessage("x"), commit).status()) +
                       not_fork_error(producer->Shutdown(Millis(1000)));
    transaction.reset();
    producer.reset();
    return errors + FailuresOfNewClients();
  });
  EXPECT_EQ(failures, 0);
  EXPECT_TRUE(transaction->Commit().ok());
  EXPECT_EQ(fake_->end_requests().size(), 1u);
}

// Otherwise brokers would consider an exited parent alive, and its queues would not be reassigned.
TEST_F(ProcessTest, Fork_Child_KeepsNoConnectionOfItsParent) {
  Producer producer = Start();
  ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  ASSERT_GT(Connections(), 0);
  EXPECT_EQ(FailuresInChild([&] { return Connections(); }), 0);
  EXPECT_TRUE(producer.Send(NewMessage("y")).ok());
}

TEST_F(ProcessTest, Fork_Daemon_SendsWithAClientOfItsOwn) {
  Producer producer = Start();
  ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  int pipe_fds[2];
  ASSERT_EQ(pipe(pipe_fds), 0);
  EXPECT_EQ(FailuresInChild([&] {
              if (daemon(1, 1) != 0) return 1;
              alarm(kChildSecondsMax);
              const char failures = static_cast<char>(FailuresOfNewClients());
              return write(pipe_fds[1], &failures, 1) == 1 ? 0 : 1;
            }),
            0);
  close(pipe_fds[1]);
  char failures = 1;
  EXPECT_EQ(read(pipe_fds[0], &failures, 1), 1) << "the daemon exited without reporting a result";
  EXPECT_EQ(failures, 0);
  close(pipe_fds[0]);
}

TEST_F(ProcessTest, Threads_ExitWithLastHandle) {
  const int before = ThreadCount();
  for (int i = 0; i < 30; ++i) {
    {
      Producer producer = Start();
      ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
      EventCount called;
      producer.SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) { called.Add(); });
      ASSERT_TRUE(called.WaitFor(1));
      EventCount received;
      PushConsumer consumer = Consume([&](std::span<const ReceivedMessage>, ConsumeContext&) {
        received.Add();
        return ConsumeResult::kSuccess;
      });
      ASSERT_TRUE(received.WaitFor(1));
      ASSERT_GT(ThreadCount(), before);
    }
    ASSERT_TRUE(ThreadCountDropsTo(before)) << "round " << i;
  }
}

TEST_F(ProcessTest, Threads_OfTransactions_ExitWithLastHandle) {
  const int before = ThreadCount();
  std::optional<Transaction> left;
  {
    EventCount checked;
    TransactionProducer producer = StartTransactions([&](const ReceivedMessage&) {
      checked.Add();
      return TransactionState::kCommit;
    });
    left = producer.Begin(NewMessage("x")).value();
    SendCheckTo(producer);
    ASSERT_TRUE(checked.WaitFor(1));
    EXPECT_EQ(producer.Shutdown(Millis(0)).code(), StatusCode::kTimeout);
  }
  // The open transaction also counts as a handle.
  EXPECT_EQ(left->Commit().code(), StatusCode::kFailedPrecondition);
  left.reset();
  EXPECT_TRUE(ThreadCountDropsTo(before));
}

TEST_F(ProcessTest, Threads_ManyIdleConsumers_StartNoExtraThreads) {
  const int before = ThreadCount();
  std::vector<PushConsumer> consumers;
  PushConsumerOptions options = ConsumerOptions();
  options.consume_from = ConsumeFrom::kLastOffset;
  for (int i = 0; i < 50; ++i) {
    options.group = "g" + std::to_string(i);
    consumers.push_back(PushConsumer::Start(options, [](std::span<const ReceivedMessage>, ConsumeContext&) {
                          return ConsumeResult::kSuccess;
                        }).value());
  }
  EXPECT_LE(ThreadCount(), before + 1);
}

TEST_F(ProcessTest, Threads_LastHandleDestroyedInCallback_ExitAfterIt) {
  const int before = ThreadCount();
  auto producer = std::make_shared<Producer>(Start());
  Producer& handle = *producer;
  EventCount called;
  handle.SendAsync(NewMessage("x"), {},
                   [&called, last = std::move(producer)](const Result<SendResult>&) { called.Add(); });
  ASSERT_TRUE(called.WaitFor(1));
  EXPECT_TRUE(ThreadCountDropsTo(before));
}

TEST_F(ProcessTest, Start_FewDescriptorsLeft_ErrorNamesLimit) {
  EXPECT_EQ(FailuresInChild([&] {
              closefrom(3);
              int errors = 0;
              int rejected = 0;
              rlimit limit{};
              getrlimit(RLIMIT_NOFILE, &limit);
              for (rlim_t left = 0; left < 12; ++left) {
                const rlimit few{3 + left, limit.rlim_max};
                setrlimit(RLIMIT_NOFILE, &few);
                ProducerOptions options;
                options.client.namesrv_addr = fake_->address().ToString();
                options.group = "p";
                options.send_timeout = Millis(50);
                auto producer = Producer::Start(options);
                // The send may fail for lack of a descriptor.
                if (producer.ok()) (void)producer->Send(NewMessage("x")).ok();
                rejected += producer.ok() ? 0 : 1;
                const bool explained = producer.status().code() == StatusCode::kResourceExhausted &&
                                       producer.status().text().find("ulimit -n") != std::string_view::npos;
                errors += producer.ok() || explained ? 0 : 1;
              }
              setrlimit(RLIMIT_NOFILE, &limit);
              return errors + (rejected > 0 && rejected < 12 ? 0 : 1) + FailuresOfNewClients();
            }),
            0);
}

TEST_F(ProcessTest, Start_ThreadCreationFails_ErrorNamesLimit) {
  const auto names_limit = [](const Status& status) {
    return status.code() == StatusCode::kResourceExhausted &&
           status.text().find("ulimit -u") != std::string_view::npos;
  };
  const auto listener = [](std::span<const ReceivedMessage>, ConsumeContext&) {
    return ConsumeResult::kSuccess;
  };
  ProducerOptions options;
  options.client.namesrv_addr = fake_->address().ToString();
  options.group = "p";
  no_threads = true;
  EXPECT_TRUE(names_limit(Producer::Start(options).status()));
  EXPECT_TRUE(names_limit(PushConsumer::Start(ConsumerOptions(), listener).status()));
  no_threads = false;
  Producer producer = Start();
  no_threads = true;
  EXPECT_TRUE(names_limit(PushConsumer::Start(ConsumerOptions(), listener).status()));
  EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
  no_threads = false;
  EXPECT_TRUE(PushConsumer::Start(ConsumerOptions(), listener).ok());
}

TEST_F(ProcessTest, SendAsync_ThreadCreationFails_ReturnsErrorAndRecovers) {
  Producer producer = Start();
  no_threads = true;
  EventCount called;
  const auto rejected = [&](const Result<SendResult>& result) {
    EXPECT_EQ(result.status().code(), StatusCode::kResourceExhausted);
    EXPECT_EQ(result.status().persisted(), Persisted::kNo);
    called.Add();
  };
  producer.SendAsync(NewMessage("x"), {}, rejected);
  producer.SendBatchAsync({NewMessage("x")}, {}, rejected);
  SendOptions selected;
  selected.selector = [](const std::vector<MessageQueue>&, const Message&) { return size_t{0}; };
  EXPECT_EQ(producer.SendOneway(NewMessage("x"), selected).code(), StatusCode::kResourceExhausted);
  EXPECT_TRUE(producer.Send(NewMessage("x"), selected).ok());
  EXPECT_EQ(called.count(), 2);
  no_threads = false;
  producer.SendAsync(NewMessage("y"), {}, [&](const Result<SendResult>& result) {
    EXPECT_TRUE(result.ok());
    called.Add();
  });
  EXPECT_TRUE(called.WaitFor(3));
}

TEST_F(ProcessTest, Consume_ThreadCreationFails_ContinuesWithExistingThreads) {
  Producer producer = Start();
  EventCount received;
  EventCount warnings;
  EventCount slow;
  PushConsumerOptions options = ConsumerOptions();
  options.client.log = [&](ClientLogLevel, std::string_view line) {
    if (line.find("fewer threads") != std::string_view::npos) warnings.Add();
  };
  PushConsumer consumer =
      PushConsumer::Start(options, [&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
        received.Add();
        if (messages[0].body() == "slow") {
          EXPECT_TRUE(slow.WaitFor(1));
        }
        return ConsumeResult::kSuccess;
      }).value();
  // With no thread at all, messages wait until one can be created.
  no_threads = true;
  ASSERT_TRUE(producer.Send(NewMessage("x")).ok());
  ASSERT_TRUE(warnings.WaitFor(1));
  EXPECT_EQ(received.count(), 0);
  no_threads = false;
  ASSERT_TRUE(received.WaitFor(1));
  // With one thread, which is busy.
  const int rejected = RejectedThreads().count();
  no_threads = true;
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(producer.Send(NewMessage("slow")).ok());
  ASSERT_TRUE(RejectedThreads().WaitFor(rejected + 1));
  slow.Add();
  EXPECT_TRUE(received.WaitFor(11));
  no_threads = false;
}

TEST_F(ProcessTest, Destructor_InCallbackWhenThreadCreationFails_Returns) {
  auto producer = std::make_shared<Producer>(Start());
  Producer& handle = *producer;
  EventCount called;
  // The first callback starts the callback thread.
  handle.SendAsync(NewMessage("x"), {}, [&](const Result<SendResult>&) { called.Add(); });
  ASSERT_TRUE(called.WaitFor(1));
  no_threads = true;
  handle.SendAsync(NewMessage("x"), {}, [&, last = std::move(producer)](const Result<SendResult>&) mutable {
    last.reset();
    called.Add();
  });
  EXPECT_TRUE(called.WaitFor(2));
  no_threads = false;
  EXPECT_TRUE(Start().Send(NewMessage("y")).ok());
}

// A static consumer whose listener never returns must not block exit(). Runs in a separate process.
TEST_F(ProcessTest, Exit_ListenerHangs_ProcessExits) {
  testing::FLAGS_gtest_death_test_style = "threadsafe";
  const auto run = [this] {
    alarm(kChildSecondsMax);
    static EventCount& entered = *new EventCount;  // Leaked: the listener outlives static objects.
    static EventCount& never = *new EventCount;
    (void)Start().Send(NewMessage("x")).ok();
    PushConsumerOptions options = ConsumerOptions();
    options.shutdown_drain = Millis(50);
    static PushConsumer consumer =
        PushConsumer::Start(options, [](std::span<const ReceivedMessage>, ConsumeContext&) {
          entered.Add();
          while (!never.WaitFor(1)) continue;
          return ConsumeResult::kSuccess;
        }).value();
    if (entered.WaitFor(1)) std::exit(7);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(7), "");
}

// The same with an open static transaction and a checker that never returns.
TEST_F(ProcessTest, Exit_CheckerHangs_ProcessExits) {
  testing::FLAGS_gtest_death_test_style = "threadsafe";
  const auto run = [this] {
    alarm(kChildSecondsMax);
    static EventCount& entered = *new EventCount;
    static EventCount& never = *new EventCount;
    ProducerOptions options;
    options.shutdown_drain = Millis(50);
    static TransactionProducer producer = StartTransactions(
        [](const ReceivedMessage&) {
          entered.Add();
          while (!never.WaitFor(1)) continue;
          return TransactionState::kUnknown;
        },
        options);
    static Transaction transaction = producer.Begin(NewMessage("x")).value();
    SendCheckTo(producer);
    if (entered.WaitFor(1)) std::exit(7);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(7), "");
}

}  // namespace
}  // namespace orbitmq::client

// Clang links the sanitizer's interceptor into the executable, where RTLD_NEXT would skip it.
extern "C" __attribute__((weak)) decltype(pthread_create) __interceptor_pthread_create;

// Replaces the C library's function.
extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                              void* argument) {
  static const auto real =
      &__interceptor_pthread_create != nullptr
          ? &__interceptor_pthread_create
          : reinterpret_cast<decltype(&pthread_create)>(dlsym(RTLD_NEXT, "pthread_create"));
  if (!orbitmq::client::no_threads) return real(thread, attributes, run, argument);
  orbitmq::client::RejectedThreads().Add();
  return EAGAIN;
}
