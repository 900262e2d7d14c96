// SPDX-License-Identifier: Apache-2.0
#include "client/producer/batch_collector.h"

#include <algorithm>
#include <utility>

namespace orbitmq::client {

BatchCollector::BatchCollector(ClientRuntime& runtime, BatchSettings settings,
                               MessageBatch::CompactContext context, RouteRequest request_route,
                               BatchSink sink)
    : runtime_(runtime),
      settings_(settings),
      context_(std::move(context)),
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

bool BatchCollector::TryAdd(const std::string& topic, CompactSend send) {
  MutexLock lock(mutex_);
  BatchKey& key = last_key_;
  if (topic.empty() || topic != key.topic) {
    if (!CheckMessageTopic(send.message.topic).ok()) return false;
    key.topic = topic;
  }
  key.wait_store_ok = send.message.wait_store_ok;
  key.timeout = send.timeout;
  if (send.options.sharding_key.empty()) {
    key.queue = send.options.queue;
  } else {
    const auto keyed = keyed_topics_.find(topic);
    if (keyed == keyed_topics_.end() || !keyed->second.route) return false;
    key.sharding_key = send.options.sharding_key;
    key.SelectQueue(*keyed->second.route);
  }
  runtime_.ids().Next(last_id_);
  BuildProperties(send.message, last_id_, last_properties_);
  send.message_id = last_id_;
  send.properties = last_properties_;
  const auto batch = BatchFor(key, MessageBatch::BytesOf(send.entry()), std::nullopt);
  batch->second.messages->Add(send, context_);
  if (batch->second.messages->bytes() >= settings_.bytes_max) Send(batch);
  return true;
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

BatchCollector::Batches::iterator BatchCollector::BatchFor(const BatchKey& key, size_t bytes,
                                                           std::optional<MonoTime> added_at) {
  if (last_batch_ == batches_.end() || last_batch_->first != key) last_batch_ = batches_.find(key);
  size_t expected_bytes = 0;
  if (last_batch_ != batches_.end()) {
    expected_bytes = last_batch_->second.messages->bytes() + bytes;
    if (expected_bytes <= settings_.bytes_max) return last_batch_;
    Send(last_batch_);
  }
  const auto batch = batches_.try_emplace(key).first;
  StartBatch(key, batch->second, added_at ? *added_at : context_.clock.Monotonic());
  // The successor of a full batch is likely to fill as well.
  batch->second.messages->Reserve(std::min(expected_bytes, settings_.bytes_max));
  return batch;
}

void BatchCollector::AddToBatch(BatchKey key, OutgoingMessage message, BatchedSend send, MonoTime added_at) {
  const auto found = BatchFor(key, MessageBatch::BytesOf(message), added_at);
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
  last_batch_ = batches_.end();
  sink_(std::move(batches_.extract(batch).mapped().messages));
}

}  // namespace orbitmq::client
