// SPDX-License-Identifier: Apache-2.0
// Reads in a loop of its own, commits by hand, and then goes back to a message.
#include <cstdio>
#include <exception>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"

int Fail(const std::string& why) {
  std::fprintf(stderr, "%s\n", why.c_str());
  return 1;
}

int main(int argc, char** argv) try {
  orbitmq::ProducerOptions to;
  to.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  to.group = "meter";
  auto producer = orbitmq::Producer::Start(to).value();
  orbitmq::Message reading;
  reading.topic = "MeterReadings";
  for (int i = 0; i < 10; ++i) {
    reading.body = std::to_string(i) + " kWh";
    (void)producer.Send(reading).value();
  }

  orbitmq::PullConsumerOptions from;
  from.client = to.client;
  from.group = "meter_archive";
  from.subscriptions = {{"MeterReadings"}};
  from.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  from.auto_commit = false;
  auto consumer = orbitmq::PullConsumer::Start(from).value();
  orbitmq::ReceivedMessage last;
  for (int count = 0; count < 10;) {
    const orbitmq::Polled polled = consumer.Poll(orbitmq::Millis(100)).value();
    for (const auto& queue : polled.assigned) std::printf("got queue %d\n", queue.queue_id);
    for (const orbitmq::ReceivedMessage& message : polled.messages) {
      std::printf("%d: %s\n", ++count, std::string(message.body()).c_str());
      last = message;
    }
    if (polled.messages.empty()) continue;
    if (const auto committed = consumer.Commit(); !committed.ok()) return Fail(committed.ToString());
  }

  const orbitmq::Status sought = consumer.Seek(last.queue(), last.queue_offset());
  if (!sought.ok()) return Fail(sought.ToString());
  const orbitmq::Polled again = consumer.Poll(orbitmq::Millis(30000)).value();
  std::printf("read again: %s\n", std::string(again.messages.at(0).body()).c_str());
  return 0;
} catch (const std::exception& error) {  // Result::value() throws if there is no value.
  return Fail(error.what());
}
