// SPDX-License-Identifier: Apache-2.0
// A worker takes one job at a time, asks for more time if it is a long one, and acknowledges it when it is
// done.
#include <chrono>
#include <cstdio>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/simple_consumer.h"

using std::chrono::minutes;

int Fail(const orbitmq::Status& why) {
  std::fprintf(stderr, "%s\n", why.ToString().c_str());
  return 1;
}

orbitmq::Status Work(orbitmq::SimpleConsumer& consumer, orbitmq::ReceivedMessage job) {
  if (job.body() == "film") {
    auto renewed = consumer.ChangeInvisibleTime(job, minutes(30));
    if (!renewed.ok()) return renewed.status();
    job = *renewed;  // It has the new receipt.
  }
  std::printf("encoded: %s\n", std::string(job.body()).c_str());
  // If the worker dies before this line, another one gets the job when its time is over.
  return consumer.Ack(job);
}

int main(int argc, char** argv) {
  orbitmq::ProducerOptions uploads;
  uploads.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  uploads.group = "uploads";
  auto producer = orbitmq::Producer::Start(uploads);
  if (!producer.ok()) return Fail(producer.status());
  for (const char* const video : {"clip", "film"}) {
    orbitmq::Message message;
    message.topic = "Videos";
    message.body = video;
    if (const auto sent = producer->Send(message); !sent.ok()) return Fail(sent.status());
  }

  orbitmq::SimpleConsumerOptions options;
  options.client = uploads.client;
  options.group = "encoders";
  options.subscriptions = {{"Videos"}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  auto consumer = orbitmq::SimpleConsumer::Start(options);
  if (!consumer.ok()) return Fail(consumer.status());
  for (int left = 2; left > 0;) {
    const auto jobs = consumer->Receive({.messages_max = 1, .invisible_time = minutes(1)});
    if (!jobs.ok()) return Fail(jobs.status());  // A service would log this and go on.
    for (const orbitmq::ReceivedMessage& job : *jobs) {
      if (const orbitmq::Status done = Work(*consumer, job); !done.ok()) return Fail(done);
      --left;
    }
  }
  return 0;
}
