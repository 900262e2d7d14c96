// SPDX-License-Identifier: Apache-2.0
// The part that the C++ load generators of bench/compare_kafka share, so that all clients get the same load.
//
// A generator reads one command per line, and prints "done" followed by the results. The script times the
// commands. Any error ends the process.
//
//   producer TOPIC BODY_BYTES json|random WAY THREADS
//                    Starts a producer and sends the first message. WAY is a SendWay, such as unique-key.
//                    With 0 THREADS, one thread sends asynchronously; otherwise each thread's sends block.
//   send MS COUNT    Sends for this long, but at most COUNT messages, and awaits the results. Prints the
//                    count, and for blocking sends also their p50 and p99 in nanoseconds.
//   consumer GROUP WAY
//                    Prepares a consumer for the last producer's topic. WAY is a ReadWay, such as push-pop.
//   read COUNT       Reads the topic, which must have exactly the messages 0 to COUNT - 1. Prints the count.
//   close            Stops the producer and the consumer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "bench/kafka/messages.h"

namespace orbitmq::bench {

inline constexpr size_t kPollMessagesMax = 500;  // The default of max.poll.records in Kafka's Java client.

enum class SendWay : uint8_t {
  kPlain,
  kShardingKey,  // 64 keys select the queues.
  kOrdered,      // The same, and the producer keeps each key's order despite retries.
  kUniqueKey,
  kSelector,  // The application chooses each message's queue.
  kDelayed,
  kTransactional,
};

enum class ReadWay : uint8_t { kPull, kPush, kOrdered, kPop, kPushPop };

struct Workload {
  std::string topic;
  size_t body_bytes = 0;
  SendWay way = SendWay::kPlain;
  size_t blocking_threads = 0;
};

struct Outgoing {
  std::string_view body;
  std::string_view key;  // Empty unless the SendWay has keys.
};

// Adapts one client library. It exits if a send fails, or if it lacks a way to send or read.
// Threads: several may call SendBlocking() concurrently.
class LoadClient {
 public:
  virtual ~LoadClient() = default;

  virtual void StartProducer(const Workload& workload) = 0;
  // Blocks only while the client's buffer is full.
  virtual void SendAsync(const Outgoing& outgoing) = 0;
  virtual void AwaitSends() = 0;
  virtual void SendBlocking(const Outgoing&) { Exit("this generator has no blocking sends"); }
  // Must not fetch messages yet.
  virtual void StartConsumer(const std::string& /*group*/, ReadWay) { Exit("this generator cannot read"); }
  // Returns when no message is missing. `receipts` lives until Close() has returned.
  virtual void Read(Receipts&) { Exit("this generator cannot read"); }
  virtual void Close() = 0;
  // Runs a command that only this generator has, and returns its results.
  virtual std::string RunOwn(const std::string& command) { Exit("unknown command: " + command); }
};

// Reads the next argument of the current command.
int64_t NextNumber();

// Runs commands until the standard input ends.
void RunCommands(LoadClient& client);

}  // namespace orbitmq::bench
