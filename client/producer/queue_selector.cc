// SPDX-License-Identifier: Apache-2.0
#include "client/producer/queue_selector.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/producer/send_errors.h"
#include "common/base/crc32.h"
#include "common/base/java_hash.h"

namespace orbitmq::client {
namespace {

struct Step {
  Millis latency_min;
  Millis quarantine;
};
constexpr Step kSteps[] = {{Millis(50), Millis(0)},       {Millis(100), Millis(0)},
                           {Millis(550), Millis(2000)},   {Millis(1800), Millis(5000)},
                           {Millis(3000), Millis(6000)},  {Millis(5000), Millis(10000)},
                           {Millis(15000), Millis(30000)}};

// Sends that can use any queue pass over a broker that has been silent for this long.
constexpr Duration kSilenceMax = std::chrono::milliseconds(250);

}  // namespace

Duration QuarantineFor(Duration latency) {
  for (auto step = std::rbegin(kSteps); step != std::rend(kSteps); ++step) {
    if (latency >= step->latency_min) return step->quarantine;
  }
  return Duration::zero();
}

const BrokerHealth::Broker& BrokerHealth::Find(const std::string& broker_name) const {
  static const Broker& unknown = *new Broker;  // A send may outlive static objects.
  const auto found = brokers_.find(broker_name);
  return found == brokers_.end() ? unknown : found->second;
}

void BrokerHealth::Record(const std::string& broker_name, Duration latency, MonoTime now) {
  MonoTime& until = brokers_[broker_name].avoid_until;
  until = std::max(until, now + QuarantineFor(latency));
}

void BrokerHealth::BeginRequest(const std::string& broker_name, MonoTime now) {
  Broker& broker = brokers_[broker_name];
  if (broker.requests++ == 0) broker.silent_at = now + kSilenceMax;
  if (!broker.outage.ok()) broker.probe_at = now + BackoffAfter(++broker.probes);
}

void BrokerHealth::EndRequest(const std::string& broker_name, MonoTime now) {
  Broker& broker = brokers_[broker_name];
  --broker.requests;
  broker.silent_at = now + kSilenceMax;
}

void BrokerHealth::BeginOutage(const std::string& broker_name, const Status& error, MonoTime now) {
  Broker& broker = brokers_[broker_name];
  if (std::exchange(broker.outage, error).ok()) broker.probe_at = now + BackoffAfter(broker.probes = 0);
}

bool BrokerHealth::EndOutage(const std::string& broker_name) {
  return !std::exchange(brokers_[broker_name].outage, {}).ok();
}

bool BrokerHealth::Available(const std::string& broker_name, MonoTime now) const {
  const Broker& broker = Find(broker_name);
  return broker.avoid_until <= now && (broker.requests == 0 || now < broker.silent_at);
}

MonoTime BrokerHealth::SilentAt(const std::string& broker_name, MonoTime now) const {
  const Broker& broker = Find(broker_name);
  return broker.requests > 0 && now < broker.silent_at ? broker.silent_at : kNever;
}

std::optional<MonoTime> BrokerHealth::OutageOf(const std::string& broker_name, MonoTime now) const {
  const Broker& broker = Find(broker_name);
  return !broker.outage.ok() && now < broker.probe_at ? std::optional(broker.probe_at) : std::nullopt;
}

template <class Wanted>
std::optional<size_t> QueueRotation::Find(const std::vector<MessageQueue>& queues, Wanted wanted) {
  for (size_t attempts = 0; attempts < queues.size(); ++attempts) {
    const size_t index = next_++ % queues.size();
    if (wanted(queues[index])) return index;
  }
  return std::nullopt;
}

std::optional<size_t> QueueRotation::Next(const std::vector<MessageQueue>& queues, const Avoid& avoid) {
  const auto usable = [&avoid](const MessageQueue& q) {
    return (avoid.routes == nullptr || avoid.routes->HasMaster(q.broker_name)) &&
           (avoid.health == nullptr || !avoid.health->OutageOf(q.broker_name, avoid.now));
  };
  const auto other_broker = [&](const MessageQueue& q) {
    return q.broker_name != avoid.last_broker && usable(q);
  };
  if (avoid.health != nullptr) {
    const auto found = Find(queues, [&](const MessageQueue& q) {
      return other_broker(q) && avoid.health->Available(q.broker_name, avoid.now);
    });
    if (found) return found;
  }
  if (const auto found = Find(queues, other_broker)) return found;
  return Find(queues, usable);
}

size_t QueueIndexOfKey(std::string_view key, size_t queue_count) {
  return QueueIndexOfHash(JavaStringHash(key), queue_count);
}

std::optional<int32_t> HashOfKey(std::string_view key) {
  return key.empty() ? std::nullopt : std::optional(JavaStringHash(key));
}

size_t QueueIndexOfHash(int32_t hash, size_t queue_count) {
  const int64_t remainder = int64_t{hash} % static_cast<int64_t>(queue_count);
  return static_cast<size_t>(remainder < 0 ? -remainder : remainder);
}

const MessageQueue& QueueOfIdempotencyKey(std::string_view key, const std::vector<MessageQueue>& ring) {
  const uint32_t key_hash = Crc32(key);
  const MessageQueue* best = nullptr;
  uint64_t best_weight = 0;
  for (auto first = ring.begin(), end = first; first != ring.end(); first = end) {
    end = std::find_if(first, ring.end(),
                       [&](const MessageQueue& queue) { return queue.broker_name != first->broker_name; });
    const uint64_t weight = Random(Crc32(first->broker_name, key_hash)).Next();
    if (weight < best_weight) continue;
    best_weight = weight;
    best = &first[key_hash % (end - first)];
  }
  return *best;
}

std::optional<size_t> RingIndexOf(const QueueKeys& keys, const std::vector<MessageQueue>& ring) {
  if (!keys.lite_topic.empty())
    return static_cast<size_t>(net::ConsistentRingIndex(keys.lite_topic, std::ssize(ring)));
  if (keys.key_hash) return QueueIndexOfHash(*keys.key_hash, ring.size());
  if (keys.idempotent_id.empty()) return std::nullopt;
  return static_cast<size_t>(&QueueOfIdempotencyKey(keys.idempotent_id, ring) - ring.data());
}

}  // namespace orbitmq::client
