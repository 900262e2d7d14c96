// SPDX-License-Identifier: Apache-2.0
// Sends to the topic "orders" and consumes it in the groups "push", "pull" and "pop", until it has sent 200
// messages to BROKER. Succeeds if no send has failed and each group has received every message.
// usage: scale_out_clients NAMESERVER CA_FILE BROKER
#include <algorithm>
#include <cstdio>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"

namespace orbitmq {
namespace {

// Threads: any.
class Receipts final {
 public:
  void Add(const std::string& group, std::span<const ReceivedMessage> messages) {
    const std::lock_guard lock(mutex_);
    for (const ReceivedMessage& message : messages) bodies_[group].emplace(message.body());
  }
  size_t Fewest() {
    const std::lock_guard lock(mutex_);
    return std::min({bodies_["push"].size(), bodies_["pull"].size(), bodies_["pop"].size()});
  }

 private:
  std::mutex mutex_;
  std::map<std::string, std::set<std::string>> bodies_;
};

template <class Options>
Options OptionsOfGroup(const ClientOptions& client, const std::string& group) {
  Options options;
  options.client = client;
  options.group = group;
  options.subscriptions = {{"orders"}};
  if constexpr (requires { options.untrimmed_queues_from_first; }) {
    options.untrimmed_queues_from_first = false;
    options.rebalance_interval = Millis(1000);
  }
  return options;
}

void RunClients(ClientOptions client, const std::string& broker) {
  Receipts receipts;
  client.route_poll_interval = Millis(3000);
  const auto listener = [&](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    // Some messages go through the new replica group's retry topic.
    const ReceivedMessage& first = messages.front();
    if (first.reconsume_times() == 0 && first.body().ends_with('7')) {
      context.delay_level = 1;
      return ConsumeResult::kReconsumeLater;
    }
    receipts.Add("push", messages);
    return ConsumeResult::kSuccess;
  };
  const auto push =
      PushConsumer::Start(OptionsOfGroup<PushConsumerOptions>(client, "push"), listener).value();
  auto pull = PullConsumer::Start(OptionsOfGroup<PullConsumerOptions>(client, "pull")).value();
  auto pop = SimpleConsumer::Start(OptionsOfGroup<SimpleConsumerOptions>(client, "pop")).value();
  client.route_poll_interval = Millis(1000);  // The producer finds the new queues before the consumers do.
  auto producer =
      Producer::Start({.client = client, .group = "shop", .send_timeout = Millis(10'000)}).value();
  std::fputs("started\n", stderr);
  size_t sent = 0;
  for (int left = 200; left > 0 || receipts.Fewest() < sent;) {
    for (int i = 0; i < 8 && left > 0; ++i) {
      const SendResult result = producer.Send({.topic = "orders", .body = std::to_string(++sent)}).value();
      if (result.queue.broker_name == broker) --left;
    }
    receipts.Add("pull", pull.Poll(Millis(10)).value().messages);
    if (const auto popped = pop.Receive({.wait = Millis(10)}); popped.ok() && !popped->empty()) {
      receipts.Add("pop", *popped);
      (void)pop.Ack(*popped);
    }
  }
  std::fprintf(stderr, "every group received %zu\n", sent);
}

}  // namespace
}  // namespace orbitmq

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  orbitmq::RunClients({.namesrv_addr = argv[1], .tls = {.enabled = true, .trusted_ca_path = argv[2]}},
                      argv[3]);
  return 0;
}
