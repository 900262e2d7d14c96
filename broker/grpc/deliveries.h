// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/env/async.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/command.h"

namespace orbitmq::broker::grpc {

class ClientSession;

// One delivery of a message to a gRPC consumer. Its receipt handle holds everything but the group and the
// topic, so any endpoint can acknowledge it. Format: docs/internals/wire-format/grpc.md "Receipt handles".
struct Delivery {
  std::string group{};
  std::string topic{};  // As the consumer requested it, even if the message came from a retry topic.
  std::string broker_name{};
  proto::PopHandle handle{};  // Has an offset, but no broker name.
  int64_t log_offset = 0;
  bool auto_renew = false;   // Whether a lease extends it, so that the handle's times say nothing.
  std::string lite_topic{};  // Set by a lite pop. The handle then has queue 0 and the lite topic's offset.
};
// The topic, retry topic or lite queue to which the handle's queue id and offset refer.
std::string SourceOf(const Delivery& delivery);
std::string ReceiptHandleOf(const Delivery& delivery);
// Fills in `delivery`, which has its group and topic. Fails with INVALID_RECEIPT_HANDLE if the handle is
// malformed or has expired at `now_ms`.
Result<Delivery> ParseReceiptHandle(std::string_view text, Delivery delivery, int64_t now_ms);

// Requests to the broker that made a delivery. They must run on the session's executor. They fail with
// INVALID_RECEIPT_HANDLE if its queue, topic or replica group no longer exists, because push consumers repeat
// a request after any other error. `delivery` must outlive this one.
Async<proto::Command> CallMasterOf(ClientSession& session, const Delivery& delivery, proto::Command request,
                                   Duration timeout);
Async<Done> Acknowledge(ClientSession& session, Delivery delivery, Duration timeout);
struct Invisibility {
  Millis duration{};
  bool counts_as_attempt = true;
};
// Returns the delivery with its new handle.
Async<Delivery> ChangeInvisibility(ClientSession& session, Delivery delivery, Invisibility change,
                                   Duration timeout);
// Makes a message that the consumer has not processed visible again, without using up an attempt.
Async<Done> ReturnUnprocessed(ClientSession& session, Delivery delivery);

}  // namespace orbitmq::broker::grpc
