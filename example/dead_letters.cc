// SPDX-License-Identifier: Apache-2.0
// Moves a poison message to the dead-letter queue, and consumes it from there.
#include <cstdio>
#include <semaphore>
#include <string>
#include <utility>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

using orbitmq::ConsumeResult;

orbitmq::Result<orbitmq::PushConsumer> Consume(const std::string& namesrv_addr, const std::string& group,
                                               const std::string& topic, orbitmq::MessageListener listener) {
  orbitmq::PushConsumerOptions options;
  options.client.namesrv_addr = namesrv_addr;
  options.group = group;
  options.subscriptions = {{topic}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  return orbitmq::PushConsumer::Start(options, std::move(listener));
}

int main(int argc, char** argv) {
  const std::string namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  orbitmq::ProducerOptions producer_options;
  producer_options.client.namesrv_addr = namesrv_addr;
  producer_options.group = "shop";
  auto producer = orbitmq::Producer::Start(producer_options);
  orbitmq::Message message;
  message.topic = "Addresses";
  message.body = "no street, no town";
  const auto sent = producer.ok() ? producer->Send(message) : producer.status();
  if (!sent.ok()) {
    std::fprintf(stderr, "%s\n", sent.status().ToString().c_str());
    return 1;
  }

  std::counting_semaphore<> repaired(0);
  auto labels =
      Consume(namesrv_addr, "label-printers", "Addresses", [](auto, orbitmq::ConsumeContext& context) {
        context.delay_level = -1;  // Skip the remaining retries and dead-letter the message.
        context.failure_reason = "the address has no street";
        return ConsumeResult::kReconsumeLater;
      });
  // The dead-letter topic is %DLQ% followed by the name of the group that failed. Another group consumes it,
  // usually after the cause has been fixed.
  auto repair = Consume(namesrv_addr, "address-repair", "%DLQ%label-printers",
                        [&](std::span<const orbitmq::ReceivedMessage> letters, orbitmq::ConsumeContext&) {
                          const orbitmq::ReceivedMessage& letter = letters.front();
                          std::printf("dead letter: %s\n", std::string(letter.body()).c_str());
                          std::printf("reason: %s\n", std::string(letter.failure_reason()).c_str());
                          // A real application would fix the message and resend it to its original topic, or
                          // alert an operator.
                          if (letter.message_id() == sent->message_id) repaired.release();
                          return ConsumeResult::kSuccess;
                        });
  for (const auto* consumer : {&labels, &repair}) {
    if (!consumer->ok()) {
      std::fprintf(stderr, "%s\n", consumer->status().ToString().c_str());
      return 1;
    }
  }
  repaired.acquire();
  return 0;
}
