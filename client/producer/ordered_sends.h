// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include "client/producer/message_batch.h"
#include "client/producer/ordered_keys.h"
#include "common/env/lifetime.h"

namespace orbitmq::client {

// Holds back each send of an ordered producer until the earlier sends of its key have succeeded (decision
// 0155). It forms batches only when it releases sends, so a key's backlog leaves in one request.
//
// Threads: owned by the client's loop.
// Invariants:
//   1. The released sends of a key are all in one request.
//   2. The sends of a key complete in the order in which they were added, including those that fail.
class OrderedSends final {
 public:
  struct Entry {
    OrderedKeys::Ticket ticket;
    BatchedSend send;
    Status error{};  // If set, the send has no message, and fails in its turn.
    BatchKey key{};
    OutgoingMessage message{};
    bool batchable = false;
    bool over_budget = false;  // No memory is reserved for this rejected send, so it must not wait.
    PendingSends::Token pending{};
  };

  // The referenced objects must outlive this one.
  OrderedSends(Sender& sender, OrderedKeys& keys, BatchSettings settings)
      : sender_(sender), keys_(keys), settings_(settings) {}
  // Cancels all sends, including the sender's.
  ~OrderedSends();

  void Add(Entry entry);
  // Ends the wait for batches to fill.
  void ReleaseLingering();
  // Fails the sends that have not been released with kCancelled, each in its turn.
  void CancelWaiting();

 private:
  using KeyId = const OrderedKeys::Key*;
  // The unfinished sends of one key. If none has been released, the key is in lingering_ or ready_.
  struct Backlog {
    std::list<Entry> released;
    std::weak_ptr<MessageBatch> batch;  // Of `released`.
    std::list<Entry> waiting;
  };
  using Batches = std::map<BatchKey, std::shared_ptr<MessageBatch>>;

  // Completes the sends that fail without an attempt. Returns whether the key has a send to release.
  bool FailBlocked(KeyId id);
  void Complete(std::list<Entry>& first_of, Result<SendResult> result);
  void Release(const std::vector<KeyId>& ids);
  void ReleaseKey(KeyId id, Batches& batches);
  void MoveToBatch(KeyId id, MessageBatch& batch);
  void OnResult(KeyId id, Result<SendResult> result);

  Sender& sender_;
  OrderedKeys& keys_;
  const BatchSettings settings_;
  std::unordered_map<KeyId, Backlog> backlogs_;
  std::vector<KeyId> lingering_;
  size_t lingering_bytes_ = 0;
  Timer linger_;
  std::vector<KeyId> ready_;  // Keys whose request has just completed. A posted task releases them together.
  bool cancelled_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::client
