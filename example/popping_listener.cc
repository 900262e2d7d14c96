// SPDX-License-Identifier: Apache-2.0
// A listener whose group pops: no member owns a queue, so one that hangs holds up only the messages that it
// has. The brokers decide whether a group pops, so tell them first:
//   mqadmin updateTopic -c DefaultCluster -t Prints
//   mqadmin updateSubGroup -c DefaultCluster -g printers
//   mqadmin setConsumeMode -c DefaultCluster -t Prints -g printers -m POP
#include <cstdio>
#include <semaphore>
#include <span>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

int Fail(const orbitmq::Status& why) {
  std::fprintf(stderr, "%s\n", why.ToString().c_str());
  return 1;
}

int main(int argc, char** argv) {
  constexpr int kPages = 8;
  orbitmq::ProducerOptions to;
  to.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  to.group = "offices";
  auto producer = orbitmq::Producer::Start(to);
  if (!producer.ok()) return Fail(producer.status());
  for (int i = 0; i < kPages; ++i) {
    orbitmq::Message message;
    message.topic = "Prints";
    message.body = "a page";
    if (const auto sent = producer->Send(message); !sent.ok()) return Fail(sent.status());
  }

  std::counting_semaphore<> printed(0);
  orbitmq::PushConsumerOptions options;
  options.client = to.client;
  options.group = "printers";
  options.subscriptions = {{"Prints"}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  options.allow_pop = true;
  options.pop_invisible_time = orbitmq::Millis(30'000);  // Then others get what a dead member had.
  const auto consumer = orbitmq::PushConsumer::Start(
      options, [&printed](std::span<const orbitmq::ReceivedMessage>, orbitmq::ConsumeContext&) {
        printed.release();
        return orbitmq::ConsumeResult::kSuccess;  // The consumer acknowledges the message.
      });
  if (!consumer.ok()) return Fail(consumer.status());
  for (int i = 0; i < kPages; ++i) printed.acquire();
  // The queue id -1 stands for all queues of a broker. Only a member that pops has it.
  const auto queues = consumer->Assignment();
  const bool pops = !queues.empty() && queues.front().queue_id == -1;
  std::printf("%d pages, %s\n", kPages, pops ? "popped from all queues" : "from assigned queues");
  return 0;
}
