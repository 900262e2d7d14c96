// SPDX-License-Identifier: Apache-2.0
// Produces lines faster than the broker accepts them. Memory use stays bounded, because SendAsync applies
// back-pressure when too many messages are in flight.
#include <atomic>
#include <cstdio>
#include <string>
#include <utility>

#include "orbitmq/producer.h"

int main(int argc, char** argv) {
  constexpr int kLines = 20'000;  // Simulates an unbounded source such as a file or socket.
  // Declare what the callbacks use before the producer, whose destructor waits until the last callback has
  // returned.
  std::atomic<int> stored = 0;
  std::atomic<bool> failed = false;
  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  options.group = "log-shipper";
  // SendAsync blocks as needed to match the rate of the link and to stay within this memory.
  options.client.memory_bytes_max = size_t{16} << 20;
  options.when_full = orbitmq::WhenFull::kWait;
  auto producer = orbitmq::Producer::Start(options);
  if (!producer.ok()) {
    std::fprintf(stderr, "%s\n", producer.status().ToString().c_str());
    return 1;
  }

  for (int line = 0; line < kLines && !failed; ++line) {
    orbitmq::Message message;
    message.topic = "Logs";
    message.body = "line " + std::to_string(line);
    producer->SendAsync(std::move(message), {}, [&](const orbitmq::Result<orbitmq::SendResult>& result) {
      if (result.ok()) {
        ++stored;
      } else if (!failed.exchange(true)) {  // Report only the first failure, which stops the loop.
        std::fprintf(stderr, "%s\n", result.status().ToString().c_str());
      }
    });
  }
  // Wait for the outstanding responses.
  const orbitmq::Status status = producer->Flush(orbitmq::Millis(30'000));
  if (!status.ok()) std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::printf("%d of %d lines stored\n", stored.load(), kLines);
  return stored == kLines ? 0 : 1;
}
