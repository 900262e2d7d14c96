// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"
#include "client/producer/send_results.h"
#include "client/producer/send_window.h"
#include "common/env/lifetime.h"

namespace orbitmq::client {

// The path of one topic's requests to one broker.
struct SendLink {
  SendWindow window;
  MonoTime silent_since{};    // Since when no request has completed, if any is in flight.
  MonoTime progress_at{};     // The timeouts of the sends that wait for this link start no earlier.
  Status error;               // Why the last request failed or is delayed. OK after a success.
  uint64_t last_serial = 0;   // Of the first send in the latest request.
  size_t accepted_bytes = 0;  // The largest request that has succeeded.
};

// The waiting sends that have the same destination.
struct SendLane {
  SendLink* link = nullptr;
  std::optional<MessageQueue> queue{};
  RecordQueue sends{};
  bool active = false;          // Whether it is in TopicSends::active_.
  uint64_t flush_before = 0;    // Sends below this serial do not wait for a fuller batch.
  size_t bytes_max = SIZE_MAX;  // Lowered when a broker rejects a batch.
  // A batch is in flight that may be too large for the broker, and later sends must not overtake its parts.
  bool probing = false;
};

// The sends that the Sender works on together.
struct SendRequest {
  RecordList sends;
  SendLane* lane = nullptr;
  SendLink* link = nullptr;
  std::optional<SendWindow::Slot> slot;
  bool probe = false;  // See SendLane::probing.
  uint64_t ring_version = 0;
  MonoTime began;
  std::weak_ptr<Sender::Operation> operation;
};

// Holds the sends of one topic until they can join a request, and completes them (decision 0183).
//
// Threads: owned by the client's loop.
// Invariants:
//   1. Each lane is in call order, and the waiting sends of a sharding key are in one lane.
//   2. The released sends of an ordered key are in one request, and all its sends complete in call order.
//   3. A batch is split, or its sends wait again, only if nothing of it was stored.
class TopicSends final {
 public:
  // `name` is as the application gave it. `context` must outlive this object.
  TopicSends(SendContext& context, std::string name);
  TopicSends(const TopicSends&) = delete;
  TopicSends& operator=(const TopicSends&) = delete;

  // Moves from the records, and releases what is ready.
  void Add(RecordList& list);
  // Ends the wait for fuller batches.
  void Flush();
  // Releases what is ready, in a later task.
  void PumpSoon();
  // Whether this object may be destroyed.
  bool idle() const { return active_.empty() && strays_.empty() && request_count_ == 0; }

 private:
  void Add(SendRecord&& send, std::string_view entry, MonoTime now);
  // Puts a send in its lane, or fails it.
  void Place(SendRecord&& send, std::string_view entry, MonoTime now);
  SendLane& LaneOf(const SendRecord& send, std::string_view entry);
  SendLane& LaneOf(const MessageQueue& queue);
  void Activate(SendLane& lane);
  static MonoTime TimeoutBegan(const SendRecord& send, const SendLane& lane);
  // Returns the error with which a waiting send must fail now, if any.
  Status ErrorOf(const SendRecord& send, const SendLane& lane, MonoTime now) const;
  // Fails the waiting sends that can no longer succeed, and puts the others in the lanes of the current
  // route.
  void Sweep();

  void Pump();
  void UpdateRoute();
  void WakeAt(MonoTime when);
  // Starts the lane's next request if it is ready, and returns whether it was.
  bool Release(SendLane& lane, MonoTime now);
  // The queue for the next request that can use any. Null if none has a master.
  const MessageQueue* NextQueue(MonoTime now);
  bool HasRoom(SendLane& lane, const SendLink& link) const;
  bool IsBatchReady(SendLane& lane, const SendLink& link, MonoTime now);
  size_t BatchBytesMax(const SendLane& lane) const;
  // The number of sends that the lane's next request may have.
  size_t TakeBatchCount(const SendLane& lane);
  void FillBatch(SendLane& lane, SendRequest& request, MonoTime now);
  void Begin(const std::shared_ptr<SendRequest>& request, const MessageQueue* first_queue, MonoTime now);
  // See Sender::Operation::failover_time.
  Duration FailoverTimeOf(const SendRecord& send) const;

  void OnDelayed(SendRequest& request, const Status& cause);
  void OnResult(const std::shared_ptr<SendRequest>& request, Result<SendResult> result);
  void CloseSlot(SendRequest& request, bool succeeded);
  void OnFailure(SendRequest& request, const Status& error);
  // Completes a solo send. Any other is delivered by DeliverFailed, together with its neighbours.
  void Fail(SendRecord&& send, std::string_view entry, const Status& error);
  void DeliverFailed(std::optional<MessageQueue> pinned = {});
  void Block(const SendRecord& send, const Status& cause, OrderedKeys::When when);

  SendContext& context_;
  const std::string name_;
  const std::string qualified_name_;
  const Status name_error_;  // Checked here once, rather than for each message.
  RoutePtr route_;           // Null while it is unknown or has no writable queue.
  uint64_t ring_version_ = 0;

  std::map<std::string, SendLink> links_;  // Keyed by broker name.
  SendLink topic_link_;                    // For the sends that have no broker yet.
  SendLink selector_link_;
  std::map<MessageQueue, SendLane> queue_lanes_;
  std::vector<SendLane*> ring_lanes_;  // Caches the lanes of route_->hash_ring.
  SendLane unrouted_{&topic_link_};
  SendLane any_queue_{&topic_link_};
  SendLane selected_{&selector_link_};
  std::vector<SendLane*> active_;  // Includes all lanes that have sends.
  RecordQueue strays_;             // Sends that have come back after the hash ring changed.
  size_t request_count_ = 0;

  // any_queue_ sends in rounds, which divide its backlog evenly among the queues.
  size_t round_sends_ = 0;
  size_t round_requests_ = 0;
  size_t round_remainder_ = 0;

  RecordList failed_;
  Status failed_error_;

  MonoTime sweep_at_ = kNever;
  MonoTime sweep_not_before_{};
  MonoTime wake_at_ = kNever;
  Timer timer_;
  bool pump_posted_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::client
