// SPDX-License-Identifier: Apache-2.0
// Sends the entries of several accounts asynchronously and in order, through outages of any length. Each is
// stored exactly once if the topic's dedup.window is longer than the outage:
//
//   mqadmin updateTopic -c DefaultCluster -t Ledger -a +dedup.window=3600
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"

int main(int argc, char** argv) {
  std::vector<orbitmq::SendOutcome> failed;  // Outlives the producer, whose callbacks use it.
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
      if (!sent.ok()) failed.push_back(std::move(sent));
    });
  };
  // No callback runs after Flush, so `failed` needs no lock.
  const auto recover = [&] {
    while (producer->Flush(std::chrono::hours(24)).ok()) {
      if (failed.empty()) return true;
      for (const orbitmq::SendOutcome& sent : failed) {
        const bool blocked = sent.status().code() == orbitmq::StatusCode::kFailedPrecondition;
        if (!blocked && !sent.status().retriable()) return false;  // Such as an invalid message.
        (void)producer->ResumeKey("Ledger", sent.messages[0].keys[0]);
      }
      for (orbitmq::SendOutcome& sent : std::exchange(failed, {})) send(std::move(sent.messages[0]));
    }
    return false;
  };
  const int count = argc > 2 ? std::atoi(argv[2]) : 1000;
  for (int i = 0; i < count; ++i) {
    send({.topic = "Ledger",
          .body = "entry " + std::to_string(i),
          .keys = {"account-" + std::to_string(i % 8)}});
    if (producer->Statistics().blocked_keys > 0 && !recover()) break;
  }
  if (!recover()) {
    for (const auto& sent : failed) std::fprintf(stderr, "%s\n", sent.status().ToString().c_str());
    return 1;
  }
  std::printf("%d entries are stored\n", count);
  return 0;
}
