// SPDX-License-Identifier: Apache-2.0
// Broadcasts a cache invalidation to all instances of a service: every group member receives every message.
#include <cstdio>
#include <semaphore>
#include <string>
#include <vector>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

int main(int argc, char** argv) {
  const std::string namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  orbitmq::ProducerOptions producer_options;
  producer_options.client.namesrv_addr = namesrv_addr;
  producer_options.group = "price-editors";
  auto producer = orbitmq::Producer::Start(producer_options);
  orbitmq::Message message;
  message.topic = "PriceChanges";
  message.body = "article 5";
  // Create the topic with an initial send, so that the members find it at startup. They skip this message.
  auto sent = producer.ok() ? producer->Send(message) : producer.status();
  if (!sent.ok()) {
    std::fprintf(stderr, "%s\n", sent.status().ToString().c_str());
    return 1;
  }

  std::counting_semaphore<> dropped(0);
  std::vector<orbitmq::PushConsumer> members;  // In production, each member is a separate process.
  for (int member = 1; member <= 2; ++member) {
    orbitmq::PushConsumerOptions options;
    options.client.namesrv_addr = namesrv_addr;
    options.group = "price-caches";
    options.model = orbitmq::MessageModel::kBroadcasting;
    options.subscriptions = {{"PriceChanges"}};
    // A cache that starts empty does not need earlier invalidations.
    options.offset_file = orbitmq::kOffsetsInMemory;
    auto started = orbitmq::PushConsumer::Start(
        options,
        [member, &dropped](std::span<const orbitmq::ReceivedMessage> changes, orbitmq::ConsumeContext&) {
          const std::string article(changes.front().body());
          std::printf("member %d drops %s from its cache\n", member, article.c_str());
          dropped.release();
          return orbitmq::ConsumeResult::kSuccess;
        });
    if (!started.ok()) {
      std::fprintf(stderr, "%s\n", started.status().ToString().c_str());
      return 1;
    }
    members.push_back(*std::move(started));
  }

  message.body = "article 6";
  sent = producer->Send(message);
  if (!sent.ok()) {
    std::fprintf(stderr, "%s\n", sent.status().ToString().c_str());
    return 1;
  }
  dropped.acquire();
  dropped.acquire();
  return 0;
}
