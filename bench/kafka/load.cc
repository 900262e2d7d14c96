// SPDX-License-Identifier: Apache-2.0
#include "bench/kafka/load.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <initializer_list>
#include <iostream>
#include <optional>
#include <thread>
#include <vector>

namespace orbitmq::bench {
namespace {

using LoadClock = std::chrono::steady_clock;

constexpr uint32_t kShardingKeyCount = 64;
// An asynchronous sender reads the clock once for this many bytes.
constexpr size_t kBurstBytes = size_t{16} << 10;

std::string NextWord() {
  std::string word;
  if (!(std::cin >> word)) Exit("an argument of the command is missing");
  return word;
}

// `names` are in the order of the enumerators.
template <typename Enum>
Enum NextChoice(std::initializer_list<std::string_view> names) {
  const std::string word = NextWord();
  const auto* found = std::ranges::find(names, word);
  if (found == names.end()) Exit("unknown argument: " + word);
  return static_cast<Enum>(found - names.begin());
}

// The messages of one sending thread.
class Source final {
 public:
  Source(const Workload& workload, Content content)
      : way_(workload.way), bodies_(workload.body_bytes, content) {}

  // The result is valid until the next call.
  Outgoing Numbered(uint32_t number) { return {.body = bodies_.Numbered(number), .key = KeyOf(number)}; }

 private:
  std::string_view KeyOf(uint32_t number) {
    if (way_ == SendWay::kShardingKey || way_ == SendWay::kOrdered) {
      number %= kShardingKeyCount;
    } else if (way_ != SendWay::kUniqueKey) {
      return {};
    }
    return {key_.data(), std::to_chars(key_.data() + 4, key_.data() + key_.size(), number).ptr};
  }

  SendWay way_;
  Bodies bodies_;
  std::array<char, 16> key_{"key-"};
};

class Commands final {
 public:
  explicit Commands(LoadClient& client) : client_(client) {}

  std::string Run(const std::string& command) {
    if (command == "producer") {
      StartProducer();
    } else if (command == "send" && !sources_.empty()) {
      return Send();
    } else if (command == "consumer") {
      const std::string group = NextWord();
      client_.StartConsumer(group, NextChoice<ReadWay>({"pull", "push", "ordered", "pop", "push-pop"}));
      has_consumer_ = true;
    } else if (command == "read" && has_consumer_) {
      const auto count = static_cast<size_t>(NextNumber());
      client_.Read(receipts_.emplace(count, workload_.body_bytes));
      has_consumer_ = false;
      return std::to_string(count);
    } else if (command == "close") {
      client_.Close();
      sources_.clear();
      has_consumer_ = false;
    } else {
      return client_.RunOwn(command);
    }
    return "";
  }

 private:
  void StartProducer() {
    workload_.topic = NextWord();
    workload_.body_bytes = static_cast<size_t>(NextNumber());
    const auto content = NextChoice<Content>({"json", "random"});
    workload_.way = NextChoice<SendWay>(
        {"plain", "sharding-key", "ordered", "unique-key", "selector", "delayed", "transactional"});
    workload_.blocking_threads = static_cast<size_t>(NextNumber());
    sources_.assign(std::max<size_t>(1, workload_.blocking_threads), Source(workload_, content));
    client_.StartProducer(workload_);
    // The first message pays for the route and the connection.
    sent_count_ = 0;
    SendUntil(LoadClock::time_point::max(), 1);
  }

  std::string Send() {
    const auto end = LoadClock::now() + std::chrono::milliseconds(NextNumber());
    const uint64_t before = sent_count_;
    std::vector<int64_t> nanos = SendUntil(end, std::min<uint64_t>(before + NextNumber(), UINT32_MAX));
    if (nanos.empty()) return std::to_string(sent_count_ - before);
    std::ranges::sort(nanos);
    return std::to_string(nanos.size()) + " " + std::to_string(nanos[nanos.size() / 2]) + " " +
           std::to_string(nanos[nanos.size() * 99 / 100]);
  }

  // Also stops before the message with the number `limit`. Returns the durations of blocking sends.
  std::vector<int64_t> SendUntil(LoadClock::time_point end, uint64_t limit) {
    if (workload_.blocking_threads > 0) return SendBlocking(end, limit);
    const size_t burst = 1 + kBurstBytes / workload_.body_bytes;
    while (sent_count_ < limit && LoadClock::now() < end) {
      for (const uint64_t stop = std::min(limit, sent_count_ + burst); sent_count_ < stop; ++sent_count_)
        client_.SendAsync(sources_[0].Numbered(static_cast<uint32_t>(sent_count_)));
    }
    client_.AwaitSends();
    return {};
  }

  std::vector<int64_t> SendBlocking(LoadClock::time_point end, uint64_t limit) {
    std::atomic<uint64_t> next = sent_count_;
    std::vector<std::vector<int64_t>> nanos(sources_.size());
    std::vector<std::jthread> threads;
    for (size_t i = 0; i < sources_.size(); ++i) {
      threads.emplace_back([&, i] {
        for (auto start = LoadClock::now(); start < end; start = LoadClock::now()) {
          const uint64_t number = next++;
          if (number >= limit) return;
          client_.SendBlocking(sources_[i].Numbered(static_cast<uint32_t>(number)));
          nanos[i].push_back((LoadClock::now() - start) / std::chrono::nanoseconds(1));
        }
      });
    }
    threads.clear();
    std::vector<int64_t> all;
    for (const std::vector<int64_t>& part : nanos) all.insert(all.end(), part.begin(), part.end());
    sent_count_ += all.size();
    return all;
  }

  LoadClient& client_;
  Workload workload_;
  std::vector<Source> sources_;
  uint64_t sent_count_ = 0;
  bool has_consumer_ = false;
  std::optional<Receipts> receipts_;
};

}  // namespace

int64_t NextNumber() {
  int64_t number = 0;
  if (!(std::cin >> number) || number < 0) Exit("a number of the command is missing or invalid");
  return number;
}

void RunCommands(LoadClient& client) {
  Commands commands(client);
  for (std::string command; std::cin >> command;) {
    const std::string results = commands.Run(command);
    std::cout << "done " << results << std::endl;
  }
  client.Close();
}

}  // namespace orbitmq::bench
