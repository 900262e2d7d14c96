// SPDX-License-Identifier: Apache-2.0
// Gives each device its own inbox without a topic per device: a message is stored once and dispatched to the
// light message queues that it lists. They are on by default from format level 2.
#include <cstdio>
#include <semaphore>
#include <span>
#include <string>
#include <utility>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

int Fail(const orbitmq::Status& error) {
  std::fprintf(stderr, "%s\n", error.ToString().c_str());
  return 1;
}

int main(int argc, char** argv) {
  orbitmq::ProducerOptions producer_options;
  producer_options.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  producer_options.group = "switches";
  auto producer = orbitmq::Producer::Start(producer_options);
  if (!producer.ok()) return Fail(producer.status());
  for (const auto& [command, inboxes] :
       {std::pair("dim", "%LMQ%lamp-1"), std::pair("off", "%LMQ%lamp-1,%LMQ%lamp-2")}) {
    orbitmq::Message message;
    message.topic = "Commands";
    message.properties["INNER_MULTI_DISPATCH"] = inboxes;
    message.body = command;
    if (const auto sent = producer->Send(message); !sent.ok()) return Fail(sent.status());
  }

  std::counting_semaphore<> received(0);
  orbitmq::PushConsumerOptions options;
  options.client = producer_options.client;
  options.group = "lamp-2";
  options.subscriptions = {{.topic = "%LMQ%lamp-2", .parent_topic = "Commands"}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  const auto consumer = orbitmq::PushConsumer::Start(
      options, [&received](std::span<const orbitmq::ReceivedMessage> messages, orbitmq::ConsumeContext&) {
        const orbitmq::ReceivedMessage& message = messages.front();
        std::printf("%s, offset %ld: %s\n", message.queue().topic.c_str(), message.queue_offset(),
                    std::string(message.body()).c_str());
        received.release();
        return orbitmq::ConsumeResult::kSuccess;
      });
  if (!consumer.ok()) return Fail(consumer.status());
  received.acquire();
  return 0;
}
