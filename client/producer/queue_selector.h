// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "client/runtime/route_cache.h"
#include "common/base/clock.h"
#include "common/base/random.h"
#include "orbitmq/message_queue.h"

namespace orbitmq::client {

// How long a broker is avoided after a response with this latency. The steps match the Java client: from 2 s
// for a latency of 550 ms up to 30 s for a latency of 15 s.
Duration QuarantineFor(Duration latency);

// A failed send is recorded with this latency, which results in a 10 s quarantine.
inline constexpr Duration kFailedSendLatency = std::chrono::seconds(10);

// Tracks brokers that have failed or responded slowly. Does not read the clock.
// Threads: owned by the client's loop.
class BrokerHealth final {
 public:
  // Can only extend a quarantine; a fast response does not shorten it.
  void Record(const std::string& broker_name, Duration latency, MonoTime now);
  bool Available(const std::string& broker_name, MonoTime now) const;

 private:
  std::unordered_map<std::string, MonoTime> avoid_until_;
};

// Round robin over a topic's queues that avoids the broker of the last failed attempt. Starts at a random
// queue to spread producers evenly. Threads: owned by the client's loop.
class QueueRotation final {
 public:
  explicit QueueRotation(Random& random) : next_(static_cast<uint32_t>(random.Next())) {}

  struct Avoid {
    std::string_view last_broker;          // Empty on the first attempt.
    const BrokerHealth* health = nullptr;  // If null, all brokers are considered healthy.
    MonoTime now;
    const RouteCache* routes = nullptr;  // If set, brokers without a master are skipped.
  };
  // Returns the index of the queue to use, or nullopt if none is usable.
  std::optional<size_t> Next(const std::vector<MessageQueue>& queues, const Avoid& avoid);
  // For a caller that makes its own choice: the next queue is at this index, modulo their number.
  size_t position() const { return next_; }
  void Advance(size_t queues) { next_ += static_cast<uint32_t>(queues); }

 private:
  template <class Wanted>
  std::optional<size_t> Find(const std::vector<MessageQueue>& queues, Wanted wanted);
  uint32_t next_;
};

// Matches Java's SelectMessageQueueByHash: abs(key.hashCode() % queue_count).
size_t QueueIndexOfKey(std::string_view key, size_t queue_count);
// Its two steps. An empty key has no hash.
std::optional<int32_t> HashOfKey(std::string_view key);
size_t QueueIndexOfHash(int32_t hash, size_t queue_count);

// Selects the queue for an idempotency key from a hash ring, which must not be empty. The key keeps its
// replica group when queue counts change or other groups leave (rendezvous hashing). Producers of different
// releases must agree, so the mapping must never change.
const MessageQueue& QueueOfIdempotencyKey(std::string_view key, const std::vector<MessageQueue>& ring);

// The properties of a send that can determine its queue, in order of precedence.
struct QueueKeys {
  std::string_view lite_topic{};
  std::optional<int32_t> key_hash{};  // Of the sharding key.
  std::string_view idempotent_id{};   // The message id, if it stems from an idempotency key.
};
// The index of the queue that `keys` select, or nullopt if they select none. Lite topics map to the same
// queues as in Apache's proxy and the gRPC endpoint. `ring` must not be empty.
std::optional<size_t> RingIndexOf(const QueueKeys& keys, const std::vector<MessageQueue>& ring);

}  // namespace orbitmq::client
