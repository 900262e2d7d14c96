// SPDX-License-Identifier: Apache-2.0
// Sends the entries of an account asynchronously. They are stored in order and, if the topic has a
// dedup.window, exactly once.
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/producer.h"

int main(int argc, char** argv) {
  const std::string account = "account-7";
  std::vector<orbitmq::Message> unsent;  // Outlives the producer, whose callbacks use it.
  for (int i = 0; i < 1000; ++i) unsent.push_back({.topic = "Ledger", .body = "entry " + std::to_string(i)});

  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  options.group = "bookkeeping";
  options.ordered = true;
  options.when_full = orbitmq::WhenFull::kWait;
  options.batch_linger = orbitmq::Millis(1);
  options.send_timeout = orbitmq::Millis(10'000);  // Long enough for a failover.
  auto producer = orbitmq::Producer::Start(options);
  if (!producer.ok()) {
    std::fprintf(stderr, "%s\n", producer.status().ToString().c_str());
    return 1;
  }
  for (int round = 0; round < 5 && !unsent.empty(); ++round) {
    for (orbitmq::Message& message : std::exchange(unsent, {})) {
      producer->SendAsync(std::move(message), {.sharding_key = account}, [&](orbitmq::SendOutcome sent) {
        for (orbitmq::Message& failed : sent.messages) unsent.push_back(std::move(failed));
      });
    }
    if (!producer->Flush(orbitmq::Millis(60'000)).ok()) return 1;
    if (!producer->ResumeKey("Ledger", account).ok()) return 1;
  }
  std::printf("%zu entries remain unsent\n", unsent.size());
  return unsent.empty() ? 0 : 1;
}
