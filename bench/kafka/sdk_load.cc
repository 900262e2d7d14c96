// SPDX-License-Identifier: Apache-2.0
// The load generator for OrbitMQ's SDK. It has the commands of load.h, and one that KafkaLoad.java also has:
//
//   steady RATE WARM_MS MS COUNT RANK...
//                    Sends RATE messages per second on a fixed schedule while the consumer reads them. After
//                    WARM_MS, measures for MS from the time at which each message was due. Prints the
//                    microseconds until the acknowledgement at each of the COUNT ranks (in parts per
//                    million), and then those until the delivery.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "bench/kafka/load.h"
#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/transaction_producer.h"

namespace orbitmq::bench {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr Millis kFlushTimeout{60'000};
constexpr Millis kPollTimeout{1000};
constexpr Millis kDelay = std::chrono::hours(1);  // No delivery competes with the sends.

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

void AddAll(std::span<const ReceivedMessage> messages, Receipts& receipts) {
  for (const ReceivedMessage& message : messages) receipts.Add(message.body());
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

class SdkClient final : public LoadClient {
 public:
  explicit SdkClient(ClientOptions client) : client_(std::move(client)) {}

  void StartProducer(const Workload& workload) override {
    workload_ = workload;
    ProducerOptions options;
    options.client = client_;
    options.group = "load";
    options.when_full = WhenFull::kWait;
    options.ordered = workload.way == SendWay::kOrdered;
    if (workload.way != SendWay::kTransactional) {
      producer_.emplace(Take(Producer::Start(options)));
      return;
    }
    if (workload.blocking_threads == 0) Exit("transactions need blocking threads");
    const auto check = [](const ReceivedMessage&) { return TransactionState::kCommit; };
    transactions_.emplace(Take(TransactionProducer::Start(options, check)));
  }

  void SendAsync(const Outgoing& outgoing) override {
    producer_->SendAsync(MessageOf(outgoing), OptionsOf(outgoing), &RequireSent);
  }

  void AwaitSends() override { Require(producer_->Flush(kFlushTimeout)); }

  void SendBlocking(const Outgoing& outgoing) override {
    if (producer_) return RequireSent(producer_->Send(MessageOf(outgoing), OptionsOf(outgoing)));
    const auto work = [](const SendResult&) { return TransactionState::kCommit; };
    Require(Take(transactions_->Send(MessageOf(outgoing), work)).end_status);
  }

  void StartConsumer(const std::string& group, ReadWay way) override {
    group_ = group;
    read_way_ = way;
    // The other consumers fetch as soon as they start.
    if (way != ReadWay::kPull) return;
    pull_.emplace(Take(PullConsumer::Start(ConsumerOptions<PullConsumerOptions>())));
    queues_ = Take(pull_->Queues(workload_.topic));
  }

  void Read(Receipts& receipts) override {
    if (read_way_ == ReadWay::kPull) return Pull(receipts);
    if (read_way_ == ReadWay::kPop) return Pop(receipts);
    Listen(receipts);
  }

  void Close() override {
    producer_.reset();
    transactions_.reset();
    pull_.reset();
    push_.reset();
    simple_.reset();
  }

  std::string RunOwn(const std::string& command) override {
    return command == "steady" && producer_ && pull_ ? Steady() : LoadClient::RunOwn(command);
  }

 private:
  Message MessageOf(const Outgoing& outgoing) const {
    Message message{.topic = workload_.topic, .body = std::string(outgoing.body)};
    if (workload_.way == SendWay::kUniqueKey) message.keys.emplace_back(outgoing.key);
    if (workload_.way == SendWay::kDelayed) message.deliver_after = kDelay;
    return message;
  }

  SendOptions OptionsOf(const Outgoing& outgoing) const {
    SendOptions options;
    if (workload_.way != SendWay::kUniqueKey) options.sharding_key = outgoing.key;
    if (workload_.way == SendWay::kSelector)
      options.selector = [](const auto&, const Message& message) { return size_t{NumberOf(message.body)}; };
    return options;
  }

  template <typename Options>
  Options ConsumerOptions() const {
    Options options;
    options.client = client_;
    options.group = group_;
    options.consume_from = ConsumeFrom::kFirstOffset;
    if (read_way_ != ReadWay::kPull) options.subscriptions = {{.topic = workload_.topic}};
    return options;
  }

  void Pull(Receipts& receipts) {
    Require(pull_->Assign(queues_));
    while (receipts.Missing() > 0)
      AddAll(Take(pull_->Poll(kPollTimeout, kPollMessagesMax)).messages, receipts);
  }

  void Pop(Receipts& receipts) {
    simple_.emplace(Take(SimpleConsumer::Start(ConsumerOptions<SimpleConsumerOptions>())));
    while (receipts.Missing() > 0) {
      const std::vector<ReceivedMessage> messages = Take(simple_->Receive());
      AddAll(messages, receipts);
      if (!messages.empty()) Require(simple_->Ack(messages));
    }
  }

  void Listen(Receipts& receipts) {
    auto options = ConsumerOptions<PushConsumerOptions>();
    options.ordered = read_way_ == ReadWay::kOrdered;
    options.allow_pop = read_way_ == ReadWay::kPushPop;
    const auto listener = [&receipts](std::span<const ReceivedMessage> messages, ConsumeContext&) {
      AddAll(messages, receipts);
      return ConsumeResult::kSuccess;
    };
    push_.emplace(Take(PushConsumer::Start(options, listener)));
    while (receipts.Missing() > 0) std::this_thread::sleep_for(Millis(5));
  }

  std::string Steady() {
    const auto rate = NextNumber();
    const int64_t skipped = rate * NextNumber() / 1000;
    const int64_t count = skipped + rate * NextNumber() / 1000;
    std::vector<int64_t> ranks(static_cast<size_t>(NextNumber()));
    for (int64_t& rank : ranks) rank = NextNumber();
    Receipts first(1, workload_.body_bytes);
    Read(first);  // The producer began with one message.
    Bodies bodies(workload_.body_bytes, Content::kRandom);

    std::vector<int64_t> acks(static_cast<size_t>(count));
    std::vector<int64_t> deliveries;
    const Schedule schedule{SteadyClock::now(), rate};
    std::thread reader([&] { deliveries = AwaitDeliveries(schedule, count); });
    for (int64_t number = 0; number < count; ++number) {
      std::this_thread::sleep_until(schedule.DueTime(number));
      Message message = MessageOf({.body = bodies.Numbered(static_cast<uint32_t>(number)), .key = {}});
      producer_->SendAsync(std::move(message), {}, [&, number](const Result<SendResult>& result) {
        RequireSent(result);
        acks[static_cast<size_t>(number)] = schedule.MicrosSinceDue(number);
      });
    }
    AwaitSends();
    reader.join();
    return ValuesAt(ranks, std::move(acks), skipped) + ValuesAt(ranks, std::move(deliveries), skipped);
  }

  // Returns each message's latency in microseconds.
  std::vector<int64_t> AwaitDeliveries(const Schedule& schedule, int64_t count) {
    std::vector<int64_t> latencies(static_cast<size_t>(count), -1);
    while (count > 0) {
      const PollResult polled = Take(pull_->Poll(kPollTimeout, kPollMessagesMax));
      for (const ReceivedMessage& message : polled.messages) {
        const int64_t number = NumberOf(message.body());
        int64_t& latency = latencies.at(static_cast<size_t>(number));
        if (latency >= 0) continue;  // A duplicate.
        latency = schedule.MicrosSinceDue(number);
        --count;
      }
    }
    return latencies;
  }

  const ClientOptions client_;
  Workload workload_;
  std::string group_;
  ReadWay read_way_ = ReadWay::kPull;
  std::vector<MessageQueue> queues_;
  std::optional<Producer> producer_;
  std::optional<TransactionProducer> transactions_;
  std::optional<PullConsumer> pull_;
  std::optional<PushConsumer> push_;
  std::optional<SimpleConsumer> simple_;
};

}  // namespace
}  // namespace orbitmq::bench

int main(int argc, char** argv) {
  if (argc < 2 || argc > 3)
    orbitmq::bench::Exit("usage: sdk_load NAMESRV [CA_FILE]; bench/compare_kafka runs this program");
  orbitmq::ClientOptions options;
  options.namesrv_addr = argv[1];
  if (argc == 3) options.tls = {.enabled = true, .trusted_ca_path = argv[2]};
  orbitmq::bench::SdkClient client(std::move(options));
  orbitmq::bench::RunCommands(client);
  return 0;
}
