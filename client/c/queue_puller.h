// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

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
};

struct PulledMessages {
  net::PullStatus status = net::PullStatus::kNoNewMessage;
  int64_t next_offset = 0;
  OffsetRange range;
  std::vector<ReceivedMessage> messages;  // Decompressed. Empty unless the status is kFound.
};

// Sends single pull requests, which the SDK's public API does not offer. It borrows the connections and
// routes of a pull consumer that has no queues.
//
// Threads: thread-safe. All methods block.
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

 private:
  Result<net::PullReply> Send(const MessageQueue& queue, proto::PullMessageRequestHeader header);

  std::shared_ptr<ProcessContext> context_;
  std::shared_ptr<PullConsumerCore> core_;
};

}  // namespace orbitmq::client::c
