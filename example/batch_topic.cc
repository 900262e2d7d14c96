// SPDX-License-Identifier: Apache-2.0
// A topic of type BatchCQ stores a batch as one record, but consumers still get single messages. Create it
// first:
//   mqadmin updateTopic -c DefaultCluster -t Samples -a +queue.type=BatchCQ
#include <cstdint>
#include <cstdio>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"

int Fail(const orbitmq::Status& why) {
  std::fprintf(stderr, "%s\n", why.ToString().c_str());
  return 1;
}

int main(int argc, char** argv) {
  constexpr size_t kSamples = 10;
  orbitmq::ProducerOptions to;
  to.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  to.group = "probes";
  auto producer = orbitmq::Producer::Start(to);
  if (!producer.ok()) return Fail(producer.status());
  std::vector<orbitmq::Message> samples(kSamples);
  for (size_t i = 0; i < kSamples; ++i) {
    samples[i].topic = "Samples";
    samples[i].body = "sample " + std::to_string(i);
  }
  const auto sent = producer->SendBatch(std::move(samples));
  if (!sent.ok()) return Fail(sent.status());

  orbitmq::PullConsumerOptions from;
  from.client = to.client;
  from.group = "charts";
  from.subscriptions = {{"Samples"}};
  from.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  auto consumer = orbitmq::PullConsumer::Start(from);
  if (!consumer.ok()) return Fail(consumer.status());
  size_t count = 0;
  std::set<int64_t> records;
  while (count < kSamples) {
    const auto polled = consumer->Poll(orbitmq::Millis(100));
    if (!polled.ok()) return Fail(polled.status());
    count += polled->messages.size();
    // Each message has its own queue_offset(), but those of a batch share their place in the broker's log.
    for (const orbitmq::ReceivedMessage& message : polled->messages) records.insert(message.log_offset());
  }
  std::printf("messages: %zu, records: %zu\n", count, records.size());
  const orbitmq::Status committed = consumer->Commit();
  return committed.ok() ? 0 : Fail(committed);
}
