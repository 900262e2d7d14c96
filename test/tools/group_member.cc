// SPDX-License-Identifier: Apache-2.0
// A member of a consumer group that takes every message, until its input ends; but not the message "later",
// which it wants again in two hours. The group "everybody" is broadcasting.
//   group_member NAMESERVER TOPIC GROUP [TAGS]
#include <cstdio>

#include "orbitmq/push_consumer.h"

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) return 2;
  orbitmq::PushConsumerOptions options;
  options.client.namesrv_addr = argv[1];
  options.group = argv[3];
  if (options.group == "everybody") options.model = orbitmq::MessageModel::kBroadcasting;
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
