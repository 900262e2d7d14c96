// SPDX-License-Identifier: Apache-2.0
// Measures the SDK's CPU cost, throughput and latency. bench/sdk compares it with the Java and Go clients.
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "test/interop/sdk_command.h"

namespace orbitmq::interop {
namespace {

using SteadyClock = std::chrono::steady_clock;
using std::chrono::microseconds;
constexpr size_t kBodyBytes = 1024;
// The pause between messages in the latency measurement, which keeps the consumer idle.
constexpr std::chrono::milliseconds kPause{2};

int64_t CpuMicros() {
  rusage use{};
  getrusage(RUSAGE_SELF, &use);
  const auto micros = [](const timeval& t) { return int64_t{t.tv_sec} * 1'000'000 + t.tv_usec; };
  return micros(use.ru_utime) + micros(use.ru_stime);
}

// Measures from construction until Print().
class Measurement {
 public:
  void Print(const Command& command, int64_t count) const {
    const int64_t took = std::chrono::duration_cast<microseconds>(SteadyClock::now() - began_).count();
    command.Print("done", {{"cpu_ns", (CpuMicros() - cpu_) * 1000 / count},
                           {"rate", count * 1'000'000 / std::max<int64_t>(took, 1)}});
  }

 private:
  SteadyClock::time_point began_ = SteadyClock::now();
  int64_t cpu_ = CpuMicros();
};

class Load {
 public:
  explicit Load(Command& command)
      : command_(command),
        topic_(command.Text("topic")),
        count_(command.Number("count", 1)),
        width_(command.Number("width", 1)) {}

  // Asynchronous sends, with up to `width` in flight.
  void Async() {
    Producer producer = NewProducer();
    SendAll(producer);
    const Measurement measurement;
    SendAll(producer);
    measurement.Print(command_, count_);
  }

  // Synchronous sends from `width` threads.
  void Sync() {
    Producer producer = NewProducer();
    SendFromThreads(producer);
    const Measurement measurement;
    SendFromThreads(producer);
    measurement.Print(command_, count_);
  }

  void Consume() {
    std::atomic<int64_t> consumed{0};
    std::atomic<int> phase{0};
    PushConsumer consumer = NewConsumer([&](const ReceivedMessage& message) {
      if (message.body().size() != kBodyBytes) throw std::runtime_error("wrong body size");
      const int64_t now = ++consumed;
      if (now == count_ || now == 2 * count_) ++phase, phase.notify_one();
    });
    phase.wait(0);
    const Measurement measurement;
    phase.wait(1);
    measurement.Print(command_, count_);
  }

  // Measures the time from the Send() call to the listener of an idle consumer.
  void Latency() {
    std::mutex mutex;
    std::condition_variable arrived;
    int64_t seen = 0;
    SteadyClock::time_point at;
    Producer producer = NewProducer();
    (void)producer.Send(NewMessage()).value();  // Creates the topic.
    PushConsumer consumer = NewConsumer([&](const ReceivedMessage&) {
      const auto now = SteadyClock::now();
      const std::lock_guard<std::mutex> lock(mutex);
      at = now;
      ++seen;
      arrived.notify_one();
    });
    std::vector<int64_t> micros;
    for (int64_t i = 0; i <= 2 * count_; ++i) {
      std::unique_lock<std::mutex> lock(mutex);
      if (arrived.wait_for(lock, kPause, [&] { return seen > i; }) && i > 0) {
        throw std::runtime_error("duplicate delivery");
      }
      lock.unlock();
      const auto began = SteadyClock::now();
      if (i > 0) (void)producer.Send(NewMessage()).value();
      lock.lock();
      arrived.wait(lock, [&] { return seen > i; });
      if (i > count_) micros.push_back(std::chrono::duration_cast<microseconds>(at - began).count());
    }
    std::sort(micros.begin(), micros.end());
    command_.Print("done",
                   {{"p50_us", micros[micros.size() / 2]}, {"p99_us", micros[micros.size() * 99 / 100]}});
  }

  void Poll() {
    PullConsumerOptions options;
    options.client = command_.Client("load");
    options.group = command_.Text("group") + "-poll";
    options.subscriptions = {{topic_, "*"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    PullConsumer consumer = PullConsumer::Start(std::move(options)).value();
    int64_t consumed = 0;
    const auto consume_up_to = [&](int64_t count) {
      while (consumed < count) {
        const PollResult polled = consumer.Poll(Millis(1000)).value();
        for (const ReceivedMessage& message : polled.messages) {
          if (message.body().size() != kBodyBytes) throw std::runtime_error("wrong body size");
          ++consumed;
        }
      }
    };
    consume_up_to(count_);
    const Measurement measurement;
    consume_up_to(2 * count_);
    measurement.Print(command_, count_);
  }

  // A simple consumer that requests `width` messages at a time.
  void ReceiveAndAck() {
    SimpleConsumerOptions options;
    options.client = command_.Client("load");
    options.group = command_.Text("group");
    options.subscriptions = {{topic_, "*"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    options.prefetch = command_.Number("prefetch", 0) != 0;
    SimpleConsumer consumer = SimpleConsumer::Start(std::move(options)).value();
    const auto receive_all = [&] {
      for (int64_t left = count_; left > 0;) {
        const auto messages =
            consumer.Receive({.messages_max = static_cast<int>(std::min(width_, left))}).value();
        for (const ReceivedMessage& message : messages) {
          if (message.body().size() != kBodyBytes) throw std::runtime_error("wrong body size");
        }
        if (const Status acked = consumer.AckInBackground(messages); !acked.ok()) throw Error(acked);
        left -= std::ssize(messages);
      }
    };
    receive_all();
    const Measurement measurement;
    receive_all();
    measurement.Print(command_, count_);
  }

 private:
  Message NewMessage() const {
    Message message;
    message.topic = topic_;
    message.body.assign(kBodyBytes, 'x');
    return message;
  }

  Producer NewProducer() const {
    ProducerOptions options;
    options.client = command_.Client("load");
    options.group = "load_producer";
    options.async_count_max = static_cast<size_t>(width_);
    options.when_full = WhenFull::kWait;
    options.batch_linger = Millis(command_.Number("linger_ms", 0));
    options.batching = options.batch_linger > Millis(0);  // As in Apache's client.
    return Producer::Start(std::move(options)).value();
  }

  template <class OnMessage>
  PushConsumer NewConsumer(OnMessage on_message) const {
    PushConsumerOptions options;
    options.allow_pop = command_.Text("pop") == "on";
    options.client = command_.Client("load");
    options.group = command_.Text("group");
    options.subscriptions = {{topic_, "*"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    options.ordered = command_.Text("ordered") == "on";
    return PushConsumer::Start(std::move(options),
                               [on_message](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                                 for (const ReceivedMessage& message : messages) on_message(message);
                                 return ConsumeResult::kSuccess;
                               })
        .value();
  }

  void SendAll(Producer& producer) const {
    const auto left = std::make_shared<std::atomic<int64_t>>(count_);
    const auto failed = std::make_shared<std::atomic<int64_t>>(0);
    for (int64_t i = 0; i < count_; ++i) {
      producer.SendAsync(NewMessage(), {}, [left, failed](const Result<SendResult>& sent) {
        if (!sent.ok()) ++*failed;
        if (left->fetch_sub(1) == 1) left->notify_one();
      });
    }
    for (int64_t now = left->load(); now > 0; now = left->load()) left->wait(now);
    if (*failed > 0) throw std::runtime_error(std::to_string(*failed) + " sends failed");
  }

  void SendFromThreads(Producer& producer) const {
    std::vector<std::thread> threads;
    std::atomic<int64_t> failed{0};
    for (int64_t t = 0; t < width_; ++t) {
      threads.emplace_back([&] {
        for (int64_t i = 0; i < count_ / width_; ++i) failed += producer.Send(NewMessage()).ok() ? 0 : 1;
      });
    }
    for (std::thread& thread : threads) thread.join();
    if (failed > 0) throw std::runtime_error(std::to_string(failed) + " sends failed");
  }

  Command& command_;
  const std::string topic_;
  const int64_t count_;
  const int64_t width_;
};

}  // namespace

void Measure(Command& command) {
  const std::string mode = command.Text("mode");
  try {
    Load load(command);
    if (mode == "async") {
      load.Async();
    } else if (mode == "sync") {
      load.Sync();
    } else if (mode == "consume") {
      load.Consume();
    } else if (mode == "latency") {
      load.Latency();
    } else if (mode == "poll") {
      load.Poll();
    } else if (mode == "receive") {
      load.ReceiveAndAck();
    } else {
      command.Fail("unknown mode " + mode);
    }
  } catch (const std::exception& error) {
    command.Fail(error.what());
  }
}

}  // namespace orbitmq::interop
