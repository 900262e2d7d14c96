// SPDX-License-Identifier: Apache-2.0
// A broadcasting consumer that persists its offsets in a file, so that it catches up after a restart.
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <semaphore>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

int main(int argc, char** argv) try {
  orbitmq::ProducerOptions producer_options;
  producer_options.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  producer_options.group = "timetable-office";
  auto producer = orbitmq::Producer::Start(producer_options).value();
  orbitmq::Message message;
  message.topic = "Timetable";
  message.body = "the old timetable";
  producer.Send(message).value();

  // A real service would use a persistent directory, for example under /var/lib, or the default, which is
  // under its home directory.
  const auto state = std::filesystem::temp_directory_path() / ("display-" + std::to_string(getpid()));
  orbitmq::PushConsumerOptions options;
  options.client = producer_options.client;
  options.group = "displays";
  options.subscriptions = {{"Timetable"}};
  options.model = orbitmq::MessageModel::kBroadcasting;
  options.offset_file = state / "offsets.json";
  std::counting_semaphore<> shown(0);
  const auto show = [&shown](std::span<const orbitmq::ReceivedMessage> changes, orbitmq::ConsumeContext&) {
    const std::string change(changes.front().body());
    std::printf("display: %s\n", change.c_str());
    if (change.starts_with("train")) shown.release();
    return orbitmq::ConsumeResult::kSuccess;
  };
  orbitmq::PushConsumer::Start(options, show).value();  // First run: saves its offsets and stops.

  message.body = "train 7 is late";
  producer.Send(message).value();
  {
    const auto restarted = orbitmq::PushConsumer::Start(options, show).value();
    shown.acquire();
  }
  std::filesystem::remove_all(state);
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
