// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <vector>

#include "client/runtime/client_instance.h"
#include "orbitmq/push_consumer.h"

namespace orbitmq::client {

// Holds back the messages of an unordered push consumer that do not fill a listener call, for up to
// PushConsumerOptions::batch_linger. An ordered consumer leaves them in the queue's window instead.
//
// Threads: owned by the loop.
// Invariant: a queue has fewer than PushConsumerOptions::consume_batch_size messages here.
class LingeringBatches final {
 public:
  using Messages = std::vector<ReceivedMessage>;
  // Receives the messages of one or more listener calls. None of them arrived before `since`.
  using Submit = std::function<void(const MessageQueue& queue, Messages messages, MonoTime since)>;

  LingeringBatches(ClientInstance& instance, const PushConsumerOptions& options, Submit submit);

  // Submits the calls that `messages` fill, and holds back the rest. `messages` must not be empty.
  void Add(const MessageQueue& queue, Messages messages);
  // These submit the waiting messages now.
  void Flush(const MessageQueue& queue);
  void FlushAll();
  // Removes the queue's messages without submitting them.
  Messages Take(const MessageQueue& queue);
  void Clear();

  size_t count() const { return count_; }
  size_t CountOf(const MessageQueue& queue) const;

 private:
  struct PartialBatch {
    Messages messages{};
    MonoTime since{};
    Timer timer{};
  };

  ClientInstance& instance_;
  const Duration linger_;
  const size_t batch_size_;
  const Submit submit_;
  std::map<MessageQueue, PartialBatch> batches_;
  size_t count_ = 0;
};

}  // namespace orbitmq::client
