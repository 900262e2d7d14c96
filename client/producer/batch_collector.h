// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/message_batch.h"
#include "client/runtime/route_cache.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"
#include "common/env/env.h"

namespace orbitmq::client {

// Accumulates small messages for the same destination and sends them as one batch, trading a little latency
// for throughput.
//
// Threads: any.
// Invariants: (1) messages for one destination are sent in the order in which they were added; (2) every
// completion is called exactly once, with the result for its own message.
class BatchCollector final : public std::enable_shared_from_this<BatchCollector> {
 public:
  // Called with the collector's mutex held, which preserves ordering. The function must only post a task.
  using BatchSink = UniqueFunction<void(std::shared_ptr<MessageBatch>)>;

  // Asks the owner to call SetRoute for a topic. Called like a BatchSink.
  using RouteRequest = UniqueFunction<void(const std::string& topic)>;

  BatchCollector(ClientRuntime& runtime, BatchSettings settings, MessageBatch::CompactContext context,
                 RouteRequest request_route, BatchSink sink);

  // `message` must not be compressed or delayed. A sharding key is replaced with the queue that it selects,
  // once the route is known.
  void Add(BatchKey key, OutgoingMessage message, BatchedSend send);
  // Encodes a message that has passed CheckMessageContents into its batch. `topic` includes the namespace.
  // Returns false, and takes nothing from `send`, if the message is invalid or its sharding key would have to
  // wait for a route.
  bool TryAdd(const std::string& topic, CompactSend send);
  // Sets the route by which the topic's sharding keys select queues. `route` is null if the lookup failed.
  // Does nothing for a topic whose route was not requested.
  void SetRoute(const std::string& topic, RoutePtr route);
  // Sends all buffered messages of the topic, so that a later message cannot overtake them.
  void Flush(const std::string& topic);
  void FlushAll();

 private:
  struct Batch {
    uint64_t serial = 0;
    std::shared_ptr<MessageBatch> messages;
    Timer linger;
  };
  using Batches = std::map<BatchKey, Batch>;

  // A message with a sharding key that waits for the route of its topic.
  struct UnroutedSend {
    BatchKey key;
    OutgoingMessage message;
    BatchedSend send;
    MonoTime added_at;
  };
  // A topic to which messages with sharding keys are sent.
  struct KeyedTopic {
    RoutePtr route;  // Null while it is unknown or has no writable queue.
    std::vector<UnroutedSend> unrouted;
    Timer linger;  // Limits the wait of `unrouted`.
  };

  // Returns the key's batch, which has room for `bytes` or is empty. A new batch lingers from `added_at`, or
  // else from now.
  Batches::iterator BatchFor(const BatchKey& key, size_t bytes, std::optional<MonoTime> added_at)
      ORBITMQ_REQUIRES(mutex_);
  void AddToBatch(BatchKey key, OutgoingMessage message, BatchedSend send, MonoTime added_at)
      ORBITMQ_REQUIRES(mutex_);
  // Moves the waiting messages into batches. Without a route, each sharding key gets its own batch.
  void BatchUnrouted(KeyedTopic& topic) ORBITMQ_REQUIRES(mutex_);
  void SendBatchesOf(const std::string& topic) ORBITMQ_REQUIRES(mutex_);
  void StartBatch(const BatchKey& key, Batch& batch, MonoTime began) ORBITMQ_REQUIRES(mutex_);
  void Send(Batches::iterator batch) ORBITMQ_REQUIRES(mutex_);

  ClientRuntime& runtime_;
  const BatchSettings settings_;
  const MessageBatch::CompactContext context_;
  Mutex mutex_;
  RouteRequest request_route_ ORBITMQ_GUARDED_BY(mutex_);
  BatchSink sink_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<std::string, KeyedTopic> keyed_topics_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t next_serial_ ORBITMQ_GUARDED_BY(mutex_) = 1;
  Batches batches_ ORBITMQ_GUARDED_BY(mutex_);
  Batches::iterator last_batch_ ORBITMQ_GUARDED_BY(mutex_) = batches_.end();  // Usually also the next one.
  // Those of the last TryAdd, which reuses their memory. The key's topic is valid or empty.
  BatchKey last_key_ ORBITMQ_GUARDED_BY(mutex_);
  std::string last_id_ ORBITMQ_GUARDED_BY(mutex_);
  std::string last_properties_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::client
