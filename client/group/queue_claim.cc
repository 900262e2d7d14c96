// SPDX-License-Identifier: Apache-2.0
#include "client/group/queue_claim.h"

#include <algorithm>
#include <utility>

#include "remoting/protocol/bodies/groups/queue_claims.h"
#include "remoting/stubs/queue_claim_stub.h"

namespace orbitmq::client {
namespace {

// The previous owner may learn of a rebalance up to a second later than this member.
constexpr Duration kClaimWaitMax = kHandoverTimeMax + std::chrono::seconds(1);

}  // namespace

QueueClaim::QueueClaim(ClientInstance& instance, proto::QueryConsumerOffsetRequestHeader query, bool enabled)
    : instance_(instance), query_(std::move(query)), state_(enabled ? State::kUnknown : State::kDisabled) {}

void QueueClaim::QueryOffset(const Endpoint& broker, const proto::QueryConsumerOffsetRequestHeader& query,
                             Duration timeout, Completion<std::optional<int64_t>> done) {
  if (state_ == State::kDisabled)
    return instance_.broker().QueryConsumerOffset(broker, query, timeout, std::move(done));
  broker_ = broker;
  take_at_ = std::min(take_at_, instance_.Now() + kClaimWaitMax);
  may_wait_ = instance_.Now() < take_at_;
  Send(may_wait_ ? proto::queue_claim::kTry : proto::queue_claim::kTake, query, timeout, std::move(done));
}

void QueueClaim::Renew() {
  if (renewing_ || (state_ != State::kHeld && state_ != State::kMissing)) return;
  const auto master = instance_.routes().Master(query_.rpc.bname);
  if (!master || (held() && master == broker_)) return;
  state_ = State::kMissing;
  broker_ = master;
  renewing_ = true;
  may_wait_ = false;
  Send(proto::queue_claim::kTry, query_, instance_.options().request_timeout,
       [self = shared_from_this()](const auto&) { self->renewing_ = false; });
}

void QueueClaim::OnConnectionClosed(const Endpoint& broker) {
  if (held() && broker_ == broker) state_ = State::kMissing;
}

void QueueClaim::Release() {
  // Release even if no grant was received, because its response may be on its way or lost.
  if (std::exchange(state_, State::kDisabled) == State::kDisabled || !broker_) return;
  Send(proto::queue_claim::kRelease, query_, instance_.options().request_timeout, [](const auto&) {});
}

void QueueClaim::Send(std::string_view action, const proto::QueryConsumerOffsetRequestHeader& query,
                      Duration timeout, Completion<std::optional<int64_t>> done) {
  auto on_response = [self = shared_from_this(),
                      done = std::move(done)](const Result<net::ClaimReply>& reply) mutable {
    if (!reply.ok()) return done(reply.status());
    self->OnResponse(reply->claim);
    done(reply->offset);
  };
  net::QueryOffsetWithClaim(instance_.rpc(), *broker_, query, action, timeout, std::move(on_response));
}

void QueueClaim::OnResponse(std::string_view claim) {
  if (state_ == State::kDisabled) return;
  if (claim.empty()) {
    state_ = State::kDisabled;
  } else if (claim == proto::queue_claim::kHeld) {
    state_ = State::kHeld;
  } else {
    state_ = claim == proto::queue_claim::kBusy && may_wait_ ? State::kContested : State::kMissing;
  }
}

}  // namespace orbitmq::client
