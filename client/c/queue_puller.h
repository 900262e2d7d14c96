// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/runtime/name_space.h"
#include "orbitmq/pull_consumer.h"
#include "remoting/stubs/broker_stub.h"

namespace orbitmq::client {
class ProcessContext;
class PullConsumerCore;
}  // namespace orbitmq::client

namespace orbitmq::client::c {

struct PullRequest {
  MessageQueue queue;
  std::string tags;
  int64_t offset = 0;
  int32_t count = 0;
  Millis wait{0};  // How long the broker waits for a message at the end of the queue.

  // Returns kInvalidArgument unless the request may be passed to a QueuePuller.
  Status Check() const;
};

struct PulledMessages {
  net::PullStatus status = net::PullStatus::kNoNewMessage;
  int64_t next_offset = 0;
  OffsetRange range;
  std::vector<ReceivedMessage> messages;  // Decompressed. Empty unless the status is kFound.
};

// Sends single pull and offset requests, which the SDK's public API does not offer. It borrows the
// connections, routes and callback thread of a pull consumer that has no queues.
//
// Threads: thread-safe. Methods that return a result block.
class QueuePuller final {
 public:
  static Result<std::shared_ptr<QueuePuller>> Start(PullConsumerOptions options);
  QueuePuller(std::shared_ptr<ProcessContext> context, std::shared_ptr<PullConsumerCore> core);
  ~QueuePuller();
  QueuePuller(const QueuePuller&) = delete;
  QueuePuller& operator=(const QueuePuller&) = delete;

  // Returns the readable queues of a topic.
  Result<std::vector<MessageQueue>> Queues(const std::string& topic);
  Result<PulledMessages> Pull(const PullRequest& request);
  // Calls `callback` exactly once, on the callback thread.
  void PullAsync(const PullRequest& request, Function<void(Result<PulledMessages>)> callback);

  // Unlike PullConsumer::Committed, lets the broker report 0 for a new group, as Apache's clients do.
  Result<std::optional<int64_t>> Committed(const MessageQueue& queue);
  Status Commit(const MessageQueue& queue, int64_t offset);

  // Fails current and later pulls with kCancelled, and waits for their callbacks unless it is called from
  // one.
  void Stop();

  // For an error that the caller cannot return.
  void LogFailure(std::string_view message, const Status& error);
  const Namespace& name_space() const;

 private:
  class PendingPulls;

  void SendPull(const PullRequest& request, Completion<net::PullReply> done);

  std::shared_ptr<ProcessContext> context_;
  std::shared_ptr<PullConsumerCore> core_;
  const std::shared_ptr<PendingPulls> pending_;
};

}  // namespace orbitmq::client::c
