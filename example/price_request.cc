// SPDX-License-Identifier: Apache-2.0
// A shop asks a service for a price and waits for the reply. Usually the two are different programs.
#include <cstdio>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

int Fail(const orbitmq::Status& why) {
  std::fprintf(stderr, "%s\n", why.ToString().c_str());
  return 1;
}

int main(int argc, char** argv) {
  orbitmq::ProducerOptions to;
  to.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  to.group = "price-service";
  auto service = orbitmq::Producer::Start(to);
  if (!service.ok()) return Fail(service.status());

  orbitmq::PushConsumerOptions from;
  from.client = to.client;
  from.group = "price-service";
  from.subscriptions = {{"PriceRequests"}};
  from.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  auto consumer = orbitmq::PushConsumer::Start(from, [&](auto requests, orbitmq::ConsumeContext&) {
    for (const orbitmq::ReceivedMessage& request : requests) {
      orbitmq::Message price;
      price.body = std::string(request.body()) + " costs 12 EUR";
      const auto replied = service->Reply(request, std::move(price));
      if (!replied.ok()) Fail(replied.status());
    }
    // Also if a reply failed: by the time of a redelivery nobody would wait for it.
    return orbitmq::ConsumeResult::kSuccess;
  });
  if (!consumer.ok()) return Fail(consumer.status());

  to.group = "shop";
  auto shop = orbitmq::Producer::Start(to);
  if (!shop.ok()) return Fail(shop.status());
  orbitmq::Message question;
  question.topic = "PriceRequests";
  question.body = "tea";
  orbitmq::SendOptions options;
  options.timeout = std::chrono::seconds(30);  // For the send and the reply together.
  const auto reply = shop->Request(std::move(question), options);
  if (!reply.ok()) return Fail(reply.status());
  std::printf("%s\n", std::string(reply->body()).c_str());
  return 0;
}
