// SPDX-License-Identifier: Apache-2.0
// Sends the entries of several accounts asynchronously. Those of each account are stored in order and, if the
// topic has a dedup.window, exactly once, even if an outage outlasts the producer's own retries.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"

int main(int argc, char** argv) {
  std::vector<orbitmq::Message> failed;  // Outlives the producer, whose callbacks use it.
  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  options.group = "bookkeeping";
  options.ordered = true;
  options.when_full = orbitmq::WhenFull::kWait;
  auto producer = orbitmq::Producer::Start(options);
  if (!producer.ok()) {
    std::fprintf(stderr, "%s\n", producer.status().ToString().c_str());
    return 1;
  }
  const auto send = [&](orbitmq::Message entry) {
    const std::string account = entry.keys.front();
    producer->SendAsync(std::move(entry), {.sharding_key = account}, [&](orbitmq::SendOutcome sent) {
      for (orbitmq::Message& message : sent.messages) failed.push_back(std::move(message));
    });
  };
  // No callback runs after Flush, so `failed` needs no lock.
  const auto recover = [&] {
    for (int round = 0; round < 10 && producer->Flush(std::chrono::hours(1)).ok(); ++round) {
      if (failed.empty()) return true;
      for (const auto& entry : failed) (void)producer->ResumeKey(entry.topic, entry.keys.front());
      for (auto& entry : std::exchange(failed, {})) send(std::move(entry));
    }
    return false;
  };
  const int count = argc > 2 ? std::atoi(argv[2]) : 1000;
  for (int i = 0; i < count; ++i) {
    send({.topic = "Ledger",
          .body = "entry " + std::to_string(i),
          .keys = {"account-" + std::to_string(i % 8)}});
    if (producer->Statistics().blocked_keys > 0 && !recover()) return 1;
  }
  if (!recover()) return 1;
  std::printf("%d entries are stored\n", count);
  return 0;
}
