// SPDX-License-Identifier: Apache-2.0
#include "client/producer/queue_selector.h"

#include <algorithm>
#include <iterator>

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

}  // namespace

Duration QuarantineFor(Duration latency) {
  for (auto step = std::rbegin(kSteps); step != std::rend(kSteps); ++step) {
    if (latency >= step->latency_min) return step->quarantine;
  }
  return Duration::zero();
}

void BrokerHealth::Record(const std::string& broker_name, Duration latency, MonoTime now) {
  const Duration quarantine = QuarantineFor(latency);
  if (quarantine == Duration::zero()) return;
  MonoTime& until = avoid_until_.try_emplace(broker_name, now).first->second;
  until = std::max(until, now + quarantine);
}

bool BrokerHealth::Available(const std::string& broker_name, MonoTime now) const {
  const auto found = avoid_until_.find(broker_name);
  return found == avoid_until_.end() || found->second <= now;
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
    return avoid.routes == nullptr || avoid.routes->HasMaster(q.broker_name);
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
