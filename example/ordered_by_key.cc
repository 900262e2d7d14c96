// SPDX-License-Identifier: Apache-2.0
// Uses a sharding key to keep all events of an order in one queue, in sequence.
#include <cstdio>
#include <string>
#include <utility>

#include "orbitmq/producer.h"

int main(int argc, char** argv) {
  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  options.group = "order-history";
  auto producer = orbitmq::Producer::Start(options);
  if (!producer.ok()) {
    std::fprintf(stderr, "%s\n", producer.status().ToString().c_str());
    return 1;
  }
  for (const char* const step : {"created", "paid", "shipped"}) {
    for (const char* const order : {"order-1", "order-2", "order-3"}) {
      orbitmq::Message message;
      message.topic = "OrderHistory";
      message.tag = step;
      message.body = std::string(order) + " " + step;
      orbitmq::SendOptions send_options;
      send_options.sharding_key = order;  // Same key, same queue, as long as the queue count does not change.
      // With SendAsync, only an `ordered` producer would hold back the next step if this one fails.
      const auto sent = producer->Send(std::move(message), send_options);
      if (!sent.ok()) {
        std::fprintf(stderr, "%s %s: %s\n", order, step, sent.status().ToString().c_str());
        return 1;
      }
      std::printf("%s %-8s queue %d, offset %lld\n", order, step, sent->queue.queue_id,
                  static_cast<long long>(sent->queue_offset));
    }
  }
  return 0;
}
