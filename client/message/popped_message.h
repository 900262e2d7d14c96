// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/message/received_rep.h"
#include "remoting/stubs/pop_stub.h"

namespace orbitmq::client {

// The fields that an ack needs in addition to the broker name and the queue offset. Shared by all messages
// that one pop returned from one queue. Immutable.
struct PopReceipt {
  proto::BatchAck ack;  // The offset list is empty.
  // The topic used to look up the broker: the popped topic, or a light queue's parent.
  std::string route_topic;
  MessageQueue queue{};      // ReceivedRep::queue points here.
  std::string lite_topic{};  // Set only by a lite pop.
};

// Returns null if the message was not popped.
inline const PopReceipt* ReceiptOf(const ReceivedMessage& message) {
  return ReceivedRep::Of(message).receipt.get();
}
// The next two functions require a popped message.
std::string ReceiptHandleOf(const ReceivedMessage& message);
ReceivedMessage WithNewReceipt(const ReceivedMessage& message,
                               const proto::ChangeInvisibleTimeResponseHeader& reply);

// Restores the original topic of a message that was pulled from a pop retry topic of `group`.
ReceivedMessage WithPoppedTopic(const ReceivedMessage& message, std::string_view group);

struct PoppedRecords {
  std::vector<ReceivedMessage> messages{};
  // Why records were skipped. An ordered pop also skips all records after a corrupt one.
  Status corruption{};
};
struct PopOrigin {
  std::string group;
  std::string route_topic;  // See PopReceipt.
};
// Decodes the response to a pop from `from`. The queue id of `from` is ignored.
PoppedRecords DecodePopped(const net::PopReply& reply, const MessageQueue& from, PopOrigin origin);
// The same for a lite pop. Each message gets queue 0 and its offset in its lite topic.
PoppedRecords DecodeLitePopped(const net::PopReply& reply, const MessageQueue& from,
                               const std::string& group);

}  // namespace orbitmq::client
