// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/sender.h"
#include "client/runtime/route_cache.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"
#include "common/env/env.h"

namespace orbitmq::client {

struct BatchSettings {
  Duration linger{0};    // Maximum time that a message waits for its batch to fill.
  size_t bytes_max = 0;  // Size of a full batch, including properties.
};

// Accumulates small messages for the same destination and sends them as one batch, trading a little latency
// for throughput.
//
// Threads: any.
// Invariants: (1) messages for one destination are sent in the order in which they were added; (2) every
// completion is called exactly once, with the result for its own message.
class BatchCollector final : public std::enable_shared_from_this<BatchCollector> {
 public:
  struct ReadyBatch {
    OutgoingMessage message;  // A batch, or a single message if no other arrived in time.
    SendTarget target;
    MonoTime deadline;
    Completion<SendResult> done;
  };
  // Called with the collector's mutex held, which preserves ordering. The function must only post a task.
  using BatchSink = UniqueFunction<void(ReadyBatch)>;

  // Asks the owner to call SetRoute for a topic. Called like a BatchSink.
  using RouteRequest = UniqueFunction<void(const std::string& topic)>;

  BatchCollector(ClientRuntime& runtime, BatchSettings settings, RouteRequest request_route, BatchSink sink);

  // Where and how a message is sent. Messages with equal keys share a batch. Add replaces a sharding key
  // with the queue that it selects, once the route is known. Messages with a selector are
  // never batched, because the selector runs per message.
  struct BatchKey {
    std::string topic;
    std::optional<MessageQueue> queue;
    std::string sharding_key;
    bool wait_store_ok = true;
    Duration timeout{0};
    // `auto` would need <=> for std::optional, which libc++ 16 lacks.
    friend std::strong_ordering operator<=>(const BatchKey&, const BatchKey&) = default;
  };
  // `message` must not be compressed or delayed.
  // `original_body`, if not null, is the string to which `message.body` refers, and lives until `done` is
  // called. It is freed once the batch has a copy, and restored before `done` receives an error.
  void Add(BatchKey key, OutgoingMessage message, std::string* original_body, Completion<SendResult> done);
  // Sets the route by which the topic's sharding keys select queues. `route` is null if the lookup failed.
  // Does nothing for a topic whose route was not requested.
  void SetRoute(const std::string& topic, RoutePtr route);
  // Sends all buffered messages of the topic, so that a later message cannot overtake them.
  void Flush(const std::string& topic);
  void FlushAll();

 private:
  struct BatchedSend {
    Completion<SendResult> done;
    std::string* original_body = nullptr;
    std::string message_id{};
    size_t body_at = 0;  // The body's range in the batch's entries, if the original has been freed.
    size_t body_bytes = 0;
  };
  struct Batch {
    uint64_t serial = 0;
    OutgoingMessage first;
    std::string entries;  // Encoded messages. Empty while the batch contains only `first`.
    size_t bytes = 0;
    MonoTime deadline;
    std::vector<BatchedSend> sends;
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

  void AddToBatch(BatchKey key, OutgoingMessage message, BatchedSend send, MonoTime added_at)
      ORBITMQ_REQUIRES(mutex_);
  // Moves the waiting messages into batches. Without a route, each sharding key gets its own batch.
  void BatchUnrouted(KeyedTopic& topic) ORBITMQ_REQUIRES(mutex_);
  void SendBatchesOf(const std::string& topic) ORBITMQ_REQUIRES(mutex_);
  void StartBatch(const BatchKey& key, Batch& batch, MonoTime began) ORBITMQ_REQUIRES(mutex_);
  void Send(Batches::iterator batch) ORBITMQ_REQUIRES(mutex_);
  static Completion<SendResult> FanOut(std::vector<BatchedSend> sends, Bytes entries);

  ClientRuntime& runtime_;
  const BatchSettings settings_;
  Mutex mutex_;
  RouteRequest request_route_ ORBITMQ_GUARDED_BY(mutex_);
  BatchSink sink_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<std::string, KeyedTopic> keyed_topics_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t next_serial_ ORBITMQ_GUARDED_BY(mutex_) = 1;
  Batches batches_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::client
