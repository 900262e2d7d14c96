// SPDX-License-Identifier: Apache-2.0
#include "client/producer/batch_collector.h"

#include <utility>

namespace orbitmq::client {

BatchCollector::BatchCollector(ClientRuntime& runtime, BatchSettings settings, RouteRequest request_route,
                               BatchSink sink)
    : runtime_(runtime),
      settings_(settings),
      request_route_(std::move(request_route)),
      sink_(std::move(sink)) {}

void BatchCollector::Add(BatchKey key, OutgoingMessage message, BatchedSend send) {
  const MonoTime now = runtime_.env().clock().Monotonic();
  MutexLock lock(mutex_);
  if (key.sharding_key.empty()) return AddToBatch(std::move(key), std::move(message), std::move(send), now);
  KeyedTopic& topic = keyed_topics_[key.topic];
  if (topic.route) {
    key.SelectQueue(*topic.route);
    return AddToBatch(std::move(key), std::move(message), std::move(send), now);
  }
  if (topic.unrouted.empty()) {
    request_route_(key.topic);
    topic.linger =
        runtime_.loop().PostAt(now + settings_.linger, [weak = weak_from_this(), name = key.topic] {
          if (const auto self = weak.lock()) self->Flush(name);
        });
  }
  topic.unrouted.push_back({std::move(key), std::move(message), std::move(send), now});
}

void BatchCollector::SetRoute(const std::string& topic, RoutePtr route) {
  if (route && route->hash_ring.empty()) route = nullptr;
  MutexLock lock(mutex_);
  const auto found = keyed_topics_.find(topic);
  if (found == keyed_topics_.end() || found->second.route == route) return;
  // A key may now select another queue. Send its earlier messages first.
  if (found->second.route) SendBatchesOf(topic);
  found->second.route = std::move(route);
  BatchUnrouted(found->second);
}

void BatchCollector::BatchUnrouted(KeyedTopic& topic) {
  topic.linger.Cancel();
  for (UnroutedSend& waiting : std::exchange(topic.unrouted, {})) {
    if (topic.route) waiting.key.SelectQueue(*topic.route);
    AddToBatch(std::move(waiting.key), std::move(waiting.message), std::move(waiting.send), waiting.added_at);
  }
}

void BatchCollector::AddToBatch(BatchKey key, OutgoingMessage message, BatchedSend send, MonoTime added_at) {
  const size_t bytes = MessageBatch::BytesOf(message);
  auto found = batches_.find(key);
  if (found != batches_.end() && found->second.messages->bytes() + bytes > settings_.bytes_max) {
    Send(found);
    found = batches_.end();
  }
  if (found == batches_.end()) {
    found = batches_.try_emplace(key).first;
    StartBatch(key, found->second, added_at);
  }
  MessageBatch& batch = *found->second.messages;
  batch.Add(std::move(message), std::move(send));
  if (batch.bytes() >= settings_.bytes_max) Send(found);
}

void BatchCollector::StartBatch(const BatchKey& key, Batch& batch, MonoTime began) {
  batch.serial = next_serial_++;
  batch.messages = std::make_shared<MessageBatch>(key, began + key.timeout);
  batch.linger =
      runtime_.loop().PostAt(began + settings_.linger, [weak = weak_from_this(), key, serial = batch.serial] {
        const auto self = weak.lock();
        if (!self) return;
        MutexLock lock(self->mutex_);
        const auto found = self->batches_.find(key);
        if (found != self->batches_.end() && found->second.serial == serial) self->Send(found);
      });
}

void BatchCollector::Flush(const std::string& topic) {
  MutexLock lock(mutex_);
  if (const auto keyed = keyed_topics_.find(topic); keyed != keyed_topics_.end())
    BatchUnrouted(keyed->second);
  SendBatchesOf(topic);
}

void BatchCollector::SendBatchesOf(const std::string& topic) {
  BatchKey first;
  first.topic = topic;
  for (auto batch = batches_.lower_bound(first); batch != batches_.end() && batch->first.topic == topic;) {
    Send(batch++);
  }
}

void BatchCollector::FlushAll() {
  MutexLock lock(mutex_);
  for (auto& [name, topic] : keyed_topics_) BatchUnrouted(topic);
  while (!batches_.empty()) Send(batches_.begin());
}

void BatchCollector::Send(Batches::iterator batch) {
  sink_(std::move(batches_.extract(batch).mapped().messages));
}

}  // namespace orbitmq::client
