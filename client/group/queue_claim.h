// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "client/runtime/client_instance.h"

namespace orbitmq::client {

// How long the previous owner of a queue waits for its running listener calls before it commits.
inline constexpr Duration kHandoverTimeMax = std::chrono::seconds(5);

// A member's claim on one queue, which tells the queue's next owner that this member may still commit
// (decision 0184). Claims travel with queries for the group's offset.
//
// Threads: owned by the client's loop. Must be owned by a shared_ptr.
class QueueClaim final : public std::enable_shared_from_this<QueueClaim> {
 public:
  // If `enabled` is false, QueryOffset is a plain query and the other methods do nothing.
  QueueClaim(ClientInstance& instance, proto::QueryConsumerOffsetRequestHeader query, bool enabled);

  // Claims the queue and reads the group's offset. If contested() is true in `done`, the offset is not final
  // and the caller must repeat the query. A claim that stays contested for too long is taken by force.
  void QueryOffset(const Endpoint& broker, const proto::QueryConsumerOffsetRequestHeader& query,
                   Duration timeout, Completion<std::optional<int64_t>> done);
  // Claims the queue again if its master has restarted or changed. Call it periodically.
  void Renew();
  void OnConnectionClosed(const Endpoint& broker);
  // Call after the last commit.
  void Release();

  bool held() const { return state_ == State::kHeld; }
  bool contested() const { return state_ == State::kContested; }

 private:
  enum class State : uint8_t {
    kDisabled,  // Not wanted, released, or not supported by the broker.
    kUnknown,   // No broker has responded yet.
    kContested,
    kHeld,
    kMissing,  // The member consumes the queue without the claim.
  };
  void Send(std::string_view action, const proto::QueryConsumerOffsetRequestHeader& query, Duration timeout,
            Completion<std::optional<int64_t>> done);
  void OnResponse(std::string_view claim);

  ClientInstance& instance_;
  const proto::QueryConsumerOffsetRequestHeader query_;
  State state_;
  std::optional<Endpoint> broker_;  // Destination of the last request.
  MonoTime take_at_ = kNever;
  bool may_wait_ = true;  // Whether the member waits if the last request finds the queue claimed.
  bool renewing_ = false;
};

}  // namespace orbitmq::client
