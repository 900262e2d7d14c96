// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"

namespace orbitmq::client {

// Passes each send's own result to its completion, or to the observer and its callback, and releases the
// sends' budget. Either all sends have callbacks or none. `topic` is as the application named it. For
// `positions`, see proto::SendMessageResponseHeader::orbitmq_positions. Threads: call on the loop.
void DeliverResults(const SendContext& context, const std::string& topic, std::shared_ptr<RecordList> sends,
                    Result<SendResult> result, std::string positions);

// Sets SendDetails::stored of each send instead.
void KeepResults(RecordList& sends, SendResult result, std::string positions);

// Fails the sends of one topic. Neighbours with the same error and history are delivered together.
//
// Threads: owned by the client's loop.
class FailedSends final {
 public:
  // `topic` is as the application names it. `context` must outlive this object.
  FailedSends(const SendContext& context, std::string topic) : context_(context), topic_(std::move(topic)) {}

  // Pops the first send of `from`. Deliver must follow.
  void Add(RecordQueue& from, const Status& cause);
  void Deliver();
  // Blocks the key of an ordered send.
  void Block(const SendRecord& send, const Status& cause, OrderedKeys::When when);
  // Whether a key has been blocked since the last call.
  bool TakeBlocked() { return std::exchange(has_blocked_a_key_, false); }

 private:
  const SendContext& context_;
  const std::string topic_;
  RecordList sends_;
  Status cause_;
  Status error_;  // The cause with the history.
  bool has_blocked_a_key_ = false;
};

}  // namespace orbitmq::client
