// SPDX-License-Identifier: Apache-2.0
// Where the sends of a topic wait, and how they form requests (decision 0183). Threads: the client's loop.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>

#include "client/producer/queue_selector.h"
#include "client/producer/send_batch.h"
#include "client/producer/send_window.h"

namespace orbitmq::client {

// The path of one topic's requests to one broker.
struct SendLink {
  SendWindow window;
  MonoTime progress_at{};    // The timeouts of the sends that wait for this link start no earlier.
  Status error;              // Why the last request has failed. OK after a success.
  uint64_t last_serial = 0;  // Of the first send in the latest request.
};

// A bit for each sharding key. Keys that share one only wait for each other needlessly.
using KeySet = std::bitset<512>;

// The waiting sends that have the same destination.
struct SendLane {
  SendLink* link = nullptr;
  std::optional<MessageQueue> queue{};
  RecordQueue sends{};
  KeySet keys_in_flight{};
  bool spreads = false;         // Whether its backlog is divided evenly among the queues.
  bool active = false;          // Whether it is in TopicSends::active_.
  uint64_t flush_before = 0;    // Sends below this serial do not wait for a fuller batch.
  size_t bytes_max = SIZE_MAX;  // Lowered when a broker rejects a batch.
};

// A batch on the wire, and what it occupies.
struct SendRequest : SendBatch {
  SendLane* lane = nullptr;
  SendLink* link = nullptr;
  SendWindow::Slot slot;
  KeySet keys;
};

MonoTime DeadlineOf(const SendRecord& send, const SendLane& lane);
// Whether the order of its key lets a send leave now, as part of `request`, which may be null.
bool MayRelease(const SendRecord& send, const SendLane& lane, const SendRequest* request);

// Decides when the next request of a lane is ready, and which sends it takes.
class BatchFormer final {
 public:
  // The path that the request will take.
  struct Path {
    const SendLink& link;
    size_t queue_count = 0;  // Of the topic.
    bool takes_mixed_batches = false;
  };
  explicit BatchFormer(const ProducerOptions& options) : options_(options) {}

  // kNever if only a response can make it ready.
  MonoTime ReadyAt(const SendLane& lane, const Path& path, MonoTime now) const;
  // Moves sends from the request's lane into it. Returns how many queues the next request must skip.
  size_t Fill(SendRequest& request, const Path& path, const std::function<bool(const SendRecord&)>& is_alive);

 private:
  size_t BatchBytesMax(const SendLane& lane, const SendLink& link) const;
  // The number of sends that the lane's next request may have.
  size_t TakeBatchCount(const SendLane& lane, const Path& path);

  const ProducerOptions& options_;
  // The lane that spreads sends in rounds, with one request for each queue.
  size_t round_sends_ = 0;
  size_t round_requests_ = 0;
  size_t round_remainder_ = 0;
};

}  // namespace orbitmq::client
