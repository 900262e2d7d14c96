// SPDX-License-Identifier: Apache-2.0
// A consumer group member that runs until its standard input is closed. It accepts every message except
// "later", which it sends back for a retry in two hours. The group "everybody" uses broadcasting mode. The
// groups "acks" and "background-acks" use a simple consumer that receives one message.
// usage: group_member NAMESERVER TOPIC GROUP [TAGS]
#include <cstdio>
#include <string>
#include <string_view>

#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"

namespace {

int AckOne(const char* namesrv_addr, const char* topic, const std::string& group) {
  orbitmq::SimpleConsumerOptions options;
  options.client.namesrv_addr = namesrv_addr;
  options.group = group;
  options.subscriptions = {{topic}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  auto consumer = orbitmq::SimpleConsumer::Start(options).value();
  const auto message = consumer.Receive({.wait = orbitmq::Millis(600'000)}).value().at(0);
  if (!(group == "acks" ? consumer.Ack(message) : consumer.AckInBackground(message)).ok()) return 1;
  std::getchar();
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) return 2;
  if (std::string_view(argv[3]).ends_with("acks")) return AckOne(argv[1], argv[2], argv[3]);
  orbitmq::PushConsumerOptions options;
  options.client.namesrv_addr = argv[1];
  options.group = argv[3];
  if (options.group == "everybody") {
    options.model = orbitmq::MessageModel::kBroadcasting;
    options.offset_file = orbitmq::kOffsetsInMemory;
  }
  options.subscriptions = {{argv[2], argc == 5 ? argv[4] : "*"}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  const auto consumer = orbitmq::PushConsumer::Start(
      options, [](std::span<const orbitmq::ReceivedMessage> messages, orbitmq::ConsumeContext& context) {
        if (messages.front().body() != "later") return orbitmq::ConsumeResult::kSuccess;
        context.delay_level = 18;
        return orbitmq::ConsumeResult::kReconsumeLater;
      });
  if (!consumer.ok()) return std::fprintf(stderr, "%s\n", consumer.status().ToString().c_str()), 1;
  std::getchar();
  return 0;
}
