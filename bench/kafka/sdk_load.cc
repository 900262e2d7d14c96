// SPDX-License-Identifier: Apache-2.0
// OrbitMQ's load generator for bench/compare_kafka, which times the commands. Keep KafkaLoad.java equivalent.
//
// It reads one command per line, and prints "done" followed by the results. Any error ends the process.
//
//   producer TOPIC BODY_BYTES LINGER_MS BATCH_BYTES IN_FLIGHT KEYS
//                    Starts a producer and sends one message to each queue. BATCH_BYTES is 0 to disable
//                    batching, and -1 for the client's default, as is an IN_FLIGHT of 0. With KEYS above 0,
//                    `send` cycles through that many keys, and the producer is ordered and keeps metrics.
//   send MS          Sends asynchronously for this long, and awaits the results. Prints the count.
//   latency MS       Sends one message at a time. Prints the count, and the p50 and p99 in nanoseconds.
//   consumer GROUP   Starts a consumer for the last producer's topic. It fetches nothing yet.
//   read COUNT       Reads at least this many messages from the beginning. Prints the count.
//   steady RATE WARM_MS MS COUNT RANK...
//                    Sends RATE messages per second on a fixed schedule while the consumer reads them. After
//                    WARM_MS, measures for MS from the time at which each message was due. Prints the
//                    microseconds until the acknowledgement at each of the COUNT ranks (in parts per
//                    million), and then those until the delivery.
//   close            Stops the producer and the consumer.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"

namespace orbitmq::bench {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr Millis kSendTimeout{30'000};
constexpr size_t kPollMessagesMax = 500;  // The default of Kafka's max.poll.records.

[[noreturn]] void Exit(const std::string& problem) {
  std::cerr << "error: " << problem << '\n';
  std::_Exit(1);
}

void Require(const Status& status) {
  if (!status.ok()) Exit(status.ToString());
}

void RequireSent(const Result<SendResult>& result) {
  if (!result.ok()) Require(result.status());
  if (result->status != SendStatus::kOk) Exit("a message was stored, but not flushed or replicated");
}

template <typename T>
T Take(Result<T> result) {
  if (!result.ok()) Require(result.status());
  return std::move(result).value();
}

template <typename T>
T NextArgument() {
  T value{};
  if (!(std::cin >> value)) Exit("an argument of the command is missing or invalid");
  return value;
}

// When each message of a steady load is due. A stall thus counts for every message that it delays.
struct Schedule {
  SteadyClock::time_point start;
  int64_t rate = 0;

  SteadyClock::time_point DueTime(int64_t number) const {
    return start + std::chrono::microseconds(number * 1'000'000 / rate);
  }
  int64_t MicrosSinceDue(int64_t number) const {
    return (SteadyClock::now() - DueTime(number)) / std::chrono::microseconds(1);
  }
};

std::string ValuesAt(const std::vector<int64_t>& ranks, std::vector<int64_t> values, int64_t skipped) {
  values.erase(values.begin(), values.begin() + skipped);
  std::ranges::sort(values);
  std::string text;
  for (const int64_t rank : ranks)
    text += std::to_string(values.at(static_cast<size_t>(std::ssize(values) * rank / 1'000'000))) + " ";
  return text;
}

class Load final {
 public:
  explicit Load(ClientOptions client) : client_(std::move(client)) {}

  std::string Run(const std::string& command) {
    if (command == "send" && producer_) return Send(Millis(NextArgument<int64_t>()));
    if (command == "latency" && producer_) return Latency(Millis(NextArgument<int64_t>()));
    if (command == "read" && consumer_) return Read(NextArgument<size_t>());
    if (command == "steady" && producer_ && consumer_) return Steady();
    if (command == "producer") {
      StartProducer();
    } else if (command == "consumer") {
      StartConsumer();
    } else if (command == "close") {
      producer_.reset();
      consumer_.reset();
    } else {
      Exit("the command is unknown, or its client has not been started: " + command);
    }
    return "";
  }

 private:
  void StartProducer() {
    message_.topic = NextArgument<std::string>();
    message_.body.resize(NextArgument<size_t>());
    std::minstd_rand generator;
    for (char& byte : message_.body) byte = static_cast<char>(generator());
    ProducerOptions options;
    options.client = client_;
    options.group = "load";
    options.send_timeout = kSendTimeout;
    options.when_full = WhenFull::kWait;
    options.batch_linger = Millis(NextArgument<int64_t>());
    const auto batch_bytes = NextArgument<int64_t>();
    options.batching = batch_bytes != 0;
    if (batch_bytes > 0) options.batch_bytes_max = static_cast<size_t>(batch_bytes);
    if (const auto count = NextArgument<size_t>(); count > 0) options.async_count_max = count;
    keys_.resize(NextArgument<size_t>());
    for (size_t i = 0; i < keys_.size(); ++i) keys_[i] = std::to_string(i);
    options.ordered = !keys_.empty();
    if (options.ordered) options.client.metrics = [](const ClientMetrics&) {};
    producer_.emplace(Take(Producer::Start(options)));
    for (const MessageQueue& queue : Take(producer_->PublishQueues(message_.topic))) {
      SendOptions target;
      if (!options.ordered)
        target.queue = queue;  // An ordered producer rejects a queue, and rotates instead.
      producer_->SendAsync(message_, std::move(target), &RequireSent);
    }
    Require(producer_->Flush(kSendTimeout));
  }

  std::string Send(Millis duration) {
    size_t count = 0;
    for (const auto end = SteadyClock::now() + duration; SteadyClock::now() < end;) {
      for (int i = 0; i < 100; ++i, ++count) {
        SendOptions target;
        if (!keys_.empty()) target.sharding_key = keys_[count % keys_.size()];
        producer_->SendAsync(message_, std::move(target), &RequireSent);
      }
    }
    Require(producer_->Flush(kSendTimeout));
    return std::to_string(count);
  }

  std::string Latency(Millis duration) {
    std::vector<std::chrono::nanoseconds> times;
    const auto end = SteadyClock::now() + duration;
    do {
      const auto start = SteadyClock::now();
      RequireSent(producer_->Send(message_));
      times.push_back(SteadyClock::now() - start);
    } while (SteadyClock::now() < end);
    std::sort(times.begin(), times.end());
    return std::to_string(times.size()) + " " + std::to_string(times[times.size() / 2].count()) + " " +
           std::to_string(times[times.size() * 99 / 100].count());
  }

  void StartConsumer() {
    PullConsumerOptions options;
    options.client = client_;
    options.group = NextArgument<std::string>();
    options.consume_from = ConsumeFrom::kFirstOffset;
    consumer_.emplace(Take(PullConsumer::Start(options)));
    queues_ = Take(consumer_->Queues(message_.topic));
  }

  std::string Read(size_t count) {
    Require(consumer_->Assign(queues_));
    size_t bytes = 0;
    while (bytes < count * message_.body.size()) {
      const PollResult polled = Take(consumer_->Poll(Millis(1000), kPollMessagesMax));
      for (const ReceivedMessage& message : polled.messages) bytes += message.body().size();
    }
    return std::to_string(bytes / message_.body.size());
  }

  std::string Steady() {
    const auto rate = NextArgument<int64_t>();
    const int64_t skipped = rate * NextArgument<int64_t>() / 1000;
    const int64_t count = skipped + rate * NextArgument<int64_t>() / 1000;
    std::vector<int64_t> ranks(NextArgument<size_t>());
    for (int64_t& rank : ranks) rank = NextArgument<int64_t>();
    Read(queues_.size());  // The producer began with one message for each queue.

    std::vector<int64_t> acks(static_cast<size_t>(count));
    std::vector<int64_t> deliveries;
    const Schedule schedule{SteadyClock::now(), rate};
    std::thread reader([&] { deliveries = AwaitDeliveries(schedule, count); });
    for (int64_t number = 0; number < count; ++number) {
      std::this_thread::sleep_until(schedule.DueTime(number));
      std::memcpy(message_.body.data(), &number, sizeof(number));
      producer_->SendAsync(message_, {}, [&, number](const Result<SendResult>& result) {
        RequireSent(result);
        acks[static_cast<size_t>(number)] = schedule.MicrosSinceDue(number);
      });
    }
    Require(producer_->Flush(kSendTimeout));
    reader.join();
    return ValuesAt(ranks, std::move(acks), skipped) + ValuesAt(ranks, std::move(deliveries), skipped);
  }

  // Returns each message's latency in microseconds.
  std::vector<int64_t> AwaitDeliveries(const Schedule& schedule, int64_t count) {
    std::vector<int64_t> latencies(static_cast<size_t>(count), -1);
    while (count > 0) {
      const PollResult polled = Take(consumer_->Poll(Millis(1000), kPollMessagesMax));
      for (const ReceivedMessage& message : polled.messages) {
        int64_t number = 0;
        std::memcpy(&number, message.body().data(), sizeof(number));
        int64_t& latency = latencies.at(static_cast<size_t>(number));
        if (latency >= 0) continue;  // A duplicate.
        latency = schedule.MicrosSinceDue(number);
        --count;
      }
    }
    return latencies;
  }

  const ClientOptions client_;
  Message message_;
  std::vector<std::string> keys_;
  std::vector<MessageQueue> queues_;
  std::optional<Producer> producer_;
  std::optional<PullConsumer> consumer_;
};

}  // namespace
}  // namespace orbitmq::bench

int main(int argc, char** argv) {
  if (argc < 2 || argc > 3) {
    std::cerr << "usage: sdk_load NAMESRV [CA_FILE]; bench/compare_kafka runs this program\n";
    return 2;
  }
  orbitmq::ClientOptions client;
  client.namesrv_addr = argv[1];
  if (argc == 3) client.tls = {.enabled = true, .trusted_ca_path = argv[2]};
  orbitmq::bench::Load load(std::move(client));
  for (std::string command; std::cin >> command;) {
    const std::string results = load.Run(command);
    std::cout << "done " << results << std::endl;
  }
  return 0;
}
