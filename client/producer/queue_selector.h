// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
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

// What a producer's requests have shown about each broker. Does not read the clock.
// Threads: owned by the client's loop.
class BrokerHealth final {
 public:
  // Can only extend a quarantine; a fast response does not shorten it.
  void Record(const std::string& broker_name, Duration latency, MonoTime now);
  // During an outage, this request is the probe, and the next one waits for a backoff.
  void BeginRequest(const std::string& broker_name, MonoTime now);
  void EndRequest(const std::string& broker_name, MonoTime now);
  void BeginOutage(const std::string& broker_name, const Status& error, MonoTime now);
  // Returns whether there was one.
  bool EndOutage(const std::string& broker_name);

  // False if the broker is in quarantine, or has left its requests unanswered for a while.
  bool Available(const std::string& broker_name, MonoTime now) const;
  // When the latter will be so. kNever if it is so already, or if there is no request.
  MonoTime SilentAt(const std::string& broker_name, MonoTime now) const;
  // Set if no request may be sent before that time.
  std::optional<MonoTime> OutageOf(const std::string& broker_name, MonoTime now) const;
  Status OutageError(const std::string& broker_name) const { return Find(broker_name).outage; }

 private:
  struct Broker {
    MonoTime avoid_until{};
    size_t requests = 0;
    MonoTime silent_at{};
    Status outage;
    int probes = 0;
    MonoTime probe_at{};
  };
  const Broker& Find(const std::string& broker_name) const;

  std::map<std::string, Broker> brokers_;
};

// Round robin over a topic's queues that avoids the broker of the last failed attempt. Starts at a random
// queue to spread producers evenly. Threads: owned by the client's loop.
class QueueRotation final {
 public:
  explicit QueueRotation(Random& random) : next_(static_cast<uint32_t>(random.Next())) {}

  struct Avoid {
    std::string_view last_broker;          // Empty on the first attempt.
    const BrokerHealth* health = nullptr;  // If set, brokers in an outage are skipped.
    MonoTime now;
    const RouteCache* routes = nullptr;  // If set, brokers without a master are skipped.
  };
  // Returns the index of the queue to use, or nullopt if none is usable.
  std::optional<size_t> Next(const std::vector<MessageQueue>& queues, const Avoid& avoid);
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
