// SPDX-License-Identifier: Apache-2.0
// The client of bench/lite_topics.py. Prints its results as JSON.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <gflags/gflags.h>

#include "orbitmq/producer.h"
#include "orbitmq/simple_consumer.h"

DEFINE_string(namesrv, "", "address of the NameServer");
DEFINE_bool(create, false, "send one message to each lite topic, instead of measuring the latency");
DEFINE_uint64(count, 1000, "number of lite topics");
DEFINE_uint64(rate, 1000, "messages per second");
DEFINE_uint64(seconds, 10, "duration of the measurement, and of the warm-up before it");

namespace orbitmq::bench {
namespace {

using Clock = std::chrono::steady_clock;
constexpr size_t kNamesPerConsumer = 2000;  // The default quota.
constexpr Millis kTimeout{60'000};
constexpr std::chrono::seconds kDrainTime{10};

void Require(const Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::_Exit(1);
}

void Send(Producer& producer, size_t lite_topic, std::string body) {
  body.resize(128, ' ');
  producer.SendAsync({.topic = "parent", .body = body, .lite_topic = std::to_string(lite_topic)}, {},
                     [](const SendOutcome& sent) { Require(sent.status()); });
}

void Create(Producer& producer) {
  for (size_t i = 1; i < FLAGS_count; ++i) Send(producer, i, "");
  Require(producer.Flush(kTimeout));
  // Last in the log, so that the script can detect when the broker has dispatched all messages.
  Send(producer, 0, "");
  Require(producer.Flush(kTimeout));
  std::puts("{}");
}

std::vector<SimpleConsumer> Subscribe() {
  std::vector<SimpleConsumer> consumers;
  for (size_t first = 0; first < FLAGS_count; first += kNamesPerConsumer) {
    SimpleConsumerOptions options{.group = "readers", .subscriptions = {{"parent"}}, .lite = true};
    options.client.namesrv_addr = FLAGS_namesrv;
    options.client.instance_name = std::to_string(first);
    options.client.request_timeout = kTimeout;
    consumers.push_back(SimpleConsumer::Start(options).value());
    std::vector<std::string> names;
    for (size_t i = first; i < FLAGS_count && names.size() < kNamesPerConsumer; ++i)
      names.push_back(std::to_string(i));
    Require(consumers.back().SubscribeLite(names, {.from = ConsumeFrom::kLastOffset}));
  }
  return consumers;
}

// Latency counts from when a send was due, so a stalled producer does not hide a stalled broker.
void MeasureLatency(Producer& producer) {
  const auto subscribing = Clock::now();
  std::vector<SimpleConsumer> consumers = Subscribe();
  const auto began = Clock::now();
  const auto due = [began](size_t number) { return began + Duration(number * 1'000'000'000 / FLAGS_rate); };
  std::vector<Duration> latencies(2 * FLAGS_seconds * FLAGS_rate, Duration::max());
  std::atomic<size_t> missing{latencies.size()};
  const auto receive = [&](SimpleConsumer* consumer) {
    while (missing > 0 && Clock::now() < due(latencies.size()) + kDrainTime) {
      const auto messages = consumer->Receive({.messages_max = 32, .wait = Millis(1000)});
      Require(messages.status());
      for (const ReceivedMessage& message : *messages) {
        if (message.body().front() == ' ') Require({StatusCode::kInternal, "the start position was ignored"});
        const size_t number = std::stoul(std::string(message.body()));
        if (latencies.at(number) != Duration::max()) continue;
        latencies[number] = Clock::now() - due(number);
        --missing;
      }
      Require(consumer->AckInBackground(*messages));
    }
    (void)consumer->Shutdown(Millis(0));
  };
  std::vector<std::thread> threads;
  for (SimpleConsumer& consumer : consumers) threads.emplace_back(receive, &consumer);
  std::mt19937_64 random(1);
  for (size_t number = 0; number < latencies.size(); ++number) {
    std::this_thread::sleep_until(due(number));
    Send(producer, random() % FLAGS_count, std::to_string(number));
  }
  for (std::thread& thread : threads) thread.join();
  latencies.erase(latencies.begin(), latencies.begin() + std::ssize(latencies) / 2);
  std::ranges::sort(latencies);
  const Duration p99 = latencies[latencies.size() * 99 / 100];
  // A percentile that falls on a missing message is reported as -1.
  const auto ms = [](Duration time) {
    return time == Duration::max() ? -1 : static_cast<double>(time.count()) / 1e6;
  };
  std::printf("{\"subscribe_ms\":%f,\"p50_ms\":%f,\"p99_ms\":%f,\"missing\":%zu}\n", ms(began - subscribing),
              ms(latencies[latencies.size() / 2]), ms(p99), missing.load());
}

void Run() {
  if (FLAGS_count == 0 || FLAGS_rate == 0 || FLAGS_seconds == 0)
    Require({StatusCode::kInvalidArgument, "--count, --rate and --seconds must be positive"});
  auto producer = Producer::Start({.client = {.namesrv_addr = FLAGS_namesrv},
                                   .group = "writers",
                                   .send_timeout = kTimeout,
                                   .async_count_max = 512,
                                   .when_full = WhenFull::kWait});
  Require(producer.status());
  if (FLAGS_create) return Create(*producer);
  MeasureLatency(*producer);
}

}  // namespace
}  // namespace orbitmq::bench

int main(int argc, char** argv) {
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  orbitmq::bench::Run();
  return 0;
}
