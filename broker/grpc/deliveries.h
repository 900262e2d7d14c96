// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/async.h"
#include "remoting/grpc/grpc_call.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"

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
  bool auto_renew = false;  // Whether an endpoint extends it, so that the handle's times say nothing.
};
std::string ReceiptHandleOf(const Delivery& delivery);
// Fills in `delivery`, which has its group and topic. Fails with INVALID_RECEIPT_HANDLE if the handle is
// malformed or has expired at `now_ms`.
Result<Delivery> ParseReceiptHandle(std::string_view text, Delivery delivery, int64_t now_ms);

// Requests to the broker that made a delivery. They must run on the session's executor.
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

// Keeps the messages of a push consumer invisible until it has processed them. Such consumers never extend
// the invisible time themselves.
//
// Threads: the session's executor.
class Renewals final {
 public:
  static constexpr Millis kInvisibleTime = std::chrono::seconds(60);

  explicit Renewals(ClientSession& session) : session_(session) {}
  size_t size() const { return entries_.size(); }
  // `call` carries the message. If its response may not have reached the client, the message is not renewed.
  void Add(const Delivery& delivery, std::shared_ptr<net::GrpcCall> call);
  // Stops renewing. Returns the delivery with its latest handle, or unchanged if it was not being renewed.
  Delivery Take(Delivery delivery);
  std::vector<Delivery> TakeAll();
  // Call every few seconds.
  void RenewDue();

 private:
  struct Entry {
    Delivery latest;
    MonoTime delivered_at{};
    MonoTime renew_at{};
    std::shared_ptr<net::GrpcCall> call;  // Null once the message is known to have arrived.
  };
  bool HasArrived(const Entry& entry) const;
  Async<Done> Renew(std::string key);

  ClientSession& session_;
  std::map<std::string, Entry> entries_;  // By group, topic and the handle that the consumer has.
};

}  // namespace orbitmq::broker::grpc
