// SPDX-License-Identifier: Apache-2.0
// Measures what automatic batching gains for many small messages.
#include <atomic>
#include <chrono>
#include <cstdio>
#include <string>
#include <utility>

#include "orbitmq/producer.h"

// Sends `count` readings and returns the rate in messages per second, or -1 if any send failed.
double Rate(const char* namesrv_addr, int count, bool batching) {
  std::atomic<int> stored = 0;  // Declared before the producer, so that it outlives the callbacks.
  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = namesrv_addr;
  options.group = "sensors";
  options.when_full = orbitmq::WhenFull::kWait;
  options.batching = batching;  // On by default.
  auto producer = orbitmq::Producer::Start(options);
  if (!producer.ok()) {
    std::fprintf(stderr, "%s\n", producer.status().ToString().c_str());
    return -1;
  }
  const auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < count; ++i) {
    orbitmq::Message message;
    message.topic = "Readings";
    message.body = "sensor 12: " + std::to_string(i);
    producer->SendAsync(std::move(message), {},
                        [&stored](const orbitmq::Result<orbitmq::SendResult>& result) {
                          // Each message gets its own result, with its own offset.
                          if (result.ok()) ++stored;
                        });
  }
  const orbitmq::Status status = producer->Shutdown(orbitmq::Millis(10'000));
  if (!status.ok()) std::fprintf(stderr, "%s\n", status.ToString().c_str());
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
  return stored == count ? count / elapsed.count() : -1;
}

int main(int argc, char** argv) {
  const char* const namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  const double unbatched = Rate(namesrv_addr, 20'000, false);
  const double batched = Rate(namesrv_addr, 20'000, true);
  if (unbatched < 0 || batched < 0) return 1;
  std::printf("messages per second: %.0f unbatched, %.0f batched\n", unbatched, batched);
  return 0;
}
