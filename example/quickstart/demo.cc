// SPDX-License-Identifier: Apache-2.0
// Simulates a small shop until it is stopped, so that every page of the web console has something to show.
//
//   billing    keeps up with the orders        analytics  is too slow, so its lag grows
//   shipping   retries some orders, and turns others into dead letters
//   warehouse  pops orders, and leaves some in flight
//
// Each abandoned cart schedules a reminder, and some payments stay in an open transaction.
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "orbitmq/admin_client.h"
#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/transaction_producer.h"

namespace {

using orbitmq::ConsumeResult;
using orbitmq::Millis;
using orbitmq::TransactionState;
using Messages = std::span<const orbitmq::ReceivedMessage>;

int NumberOf(const orbitmq::ReceivedMessage& message) {
  const std::string keys(message.keys());
  const size_t dash = keys.find('-');
  return dash == std::string::npos ? 1 : std::atoi(keys.c_str() + dash + 1);
}

orbitmq::Message NewOrder(int number, std::mt19937& random) {
  constexpr const char* kRegions[] = {"eu", "us", "apac"};
  constexpr const char* kItems[] = {"espresso machine", "desk lamp", "headphones", "trail shoes", "notebook"};
  const std::string id = std::to_string(number), amount = std::to_string(5 + random() % 400);
  orbitmq::Message order{
      .topic = "orders", .tag = random() % 4 == 0 ? "express" : "standard", .keys = {"order-" + id}};
  order.body = R"({"order":)" + id + R"(,"item":")" + kItems[random() % 5] + R"(","amount":)" + amount +
               R"(,"currency":"EUR"})";
  order.properties = {{"region", kRegions[random() % 3]}, {"amount", amount}};
  return order;
}

orbitmq::PushConsumer Consume(const orbitmq::ClientOptions& client, const std::string& group,
                              const std::string& topic, orbitmq::MessageListener listener) {
  return orbitmq::PushConsumer::Start({.client = client,
                                       .group = group,
                                       .subscriptions = {{topic}},
                                       .consume_from = orbitmq::ConsumeFrom::kFirstOffset,
                                       .consume_threads = 1,
                                       .pull_batch_size = 8,
                                       .queue_messages_max = 10},
                                      std::move(listener))
      .value();
}

ConsumeResult Succeed(Messages, orbitmq::ConsumeContext&) { return ConsumeResult::kSuccess; }

ConsumeResult Analyze(Messages, orbitmq::ConsumeContext&) {
  std::this_thread::sleep_for(Millis(100));
  return ConsumeResult::kSuccess;
}

ConsumeResult Ship(Messages orders, orbitmq::ConsumeContext& context) {
  const orbitmq::ReceivedMessage& order = orders.front();
  // Only the first delivery fails, so that a dead letter succeeds when it is resent.
  if (order.reconsume_times() > 0 || order.store_time() > order.born_time() + Millis(1000) ||
      NumberOf(order) % 30 != 0)
    return ConsumeResult::kSuccess;
  if (NumberOf(order) % 90 == 0) context.delay_level = -1;
  context.failure_reason = "the carrier rejected the address";
  return ConsumeResult::kReconsumeLater;
}

void PickOrders(orbitmq::SimpleConsumer& warehouse) {
  const auto orders = warehouse.Receive({.invisible_time = std::chrono::minutes(2), .wait = Millis(0)});
  if (!orders.ok()) return;
  for (const orbitmq::ReceivedMessage& order : *orders) {
    if (NumberOf(order) % 200 != 7 || order.reconsume_times() > 0)
      (void)warehouse.AckInBackground({&order, 1});
  }
}

[[noreturn]] void Run(orbitmq::ClientOptions client) {
  auto admin = orbitmq::AdminClient::Start({.client = client}).value();
  for (const char* topic : {"orders", "payments", "reminders"}) {
    if (const auto created = admin.CreateTopic(topic, {.queues = 4}); !created.ok())
      throw orbitmq::Error(created);
  }
  auto shop = orbitmq::Producer::Start({.client = client, .group = "shop"}).value();
  const auto undecided = [](const orbitmq::ReceivedMessage&) { return TransactionState::kUnknown; };
  auto checkout =
      orbitmq::TransactionProducer::Start({.client = client, .group = "checkout"}, undecided).value();
  const auto billing = Consume(client, "billing", "orders", Succeed);
  const auto analytics = Consume(client, "analytics", "orders", Analyze);
  const auto shipping = Consume(client, "shipping", "orders", Ship);
  const auto ledger = Consume(client, "ledger", "payments", Succeed);
  const auto mailer = Consume(client, "mailer", "reminders", Succeed);
  auto warehouse = orbitmq::SimpleConsumer::Start({.client = client,
                                                   .group = "warehouse",
                                                   .subscriptions = {{"orders"}},
                                                   .consume_from = orbitmq::ConsumeFrom::kFirstOffset})
                       .value();
  std::puts("Sending sample traffic");
  std::fflush(stdout);

  // Failed sends are ignored, so that the demo continues while its user deletes a topic or drains the broker.
  std::mt19937 random(1);
  for (int number = 0;; ++number) {
    const std::string id = std::to_string(number);
    (void)shop.Send(NewOrder(number, random));
    if (number % 5 == 0) {
      (void)checkout.Send({.topic = "payments",
                           .body = R"({"order":)" + id + R"(,"method":"card"})",
                           .keys = {"payment-" + id}},
                          [number](const orbitmq::SendResult&) {
                            return number % 150 == 0 ? TransactionState::kUnknown : TransactionState::kCommit;
                          });
      PickOrders(warehouse);
    }
    if (number % 40 == 0) {
      (void)shop.Send({.topic = "reminders",
                       .body = "You have left something in your cart.",
                       .keys = {"cart-" + id},
                       .deliver_after = std::chrono::minutes(2 + random() % 8)});
    }
    std::this_thread::sleep_for(Millis(std::lround(45 + 20 * std::sin(number / 250.0))));
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const bool plaintext = argc == 3 && std::string_view(argv[2]) == "--allow-plaintext";
  if ((argc != 2 && !plaintext) || argv[1][0] == '-') {
    std::fputs("usage: orbitmq_demo NAMESRV_ADDRESS [--allow-plaintext]\n", stderr);
    return 2;
  }
  Run({.namesrv_addr = argv[1],
       .offset_persist_interval = Millis(1000),
       .allow_plaintext_credentials = plaintext,
       .trace = {.enabled = true}});
} catch (const orbitmq::Error& error) {
  std::fprintf(stderr, "orbitmq_demo: %s\n", error.what());
  return 1;
}
