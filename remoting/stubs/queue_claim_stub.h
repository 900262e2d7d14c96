// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "remoting/protocol/bodies/groups/queue_claims.h"
#include "remoting/protocol/headers/offset.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {

struct ClaimReply {
  std::optional<int64_t> offset{};  // nullopt if the group has none.
  std::string claim{};              // Empty if the broker does not support claims.
};

// BrokerStub::QueryConsumerOffset with an action of proto::queue_claim.
inline void QueryOffsetWithClaim(RpcClient& rpc, const Endpoint& to,
                                 const proto::QueryConsumerOffsetRequestHeader& header,
                                 std::string_view action, Duration timeout, Completion<ClaimReply> done) {
  proto::Command request = proto::MakeRequest(proto::RequestCode::kQueryConsumerOffset, header);
  request.ext.Set(proto::queue_claim::kField, std::string(action));
  rpc.Call(to, std::move(request), timeout, [done = std::move(done)](Result<proto::Command> reply) mutable {
    if (!reply.ok()) return done(reply.status());
    ClaimReply result;
    if (const std::string* claim = reply->ext.Find(proto::queue_claim::kField)) result.claim = *claim;
    if (reply->code == proto::ResponseCode::kQueryNotFound) return done(std::move(result));
    if (const Status status = proto::StatusFromResponse(*reply); !status.ok()) return done(status);
    const auto decoded = proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(*reply);
    if (!decoded.ok()) return done(Status(StatusCode::kCorrupt, decoded.status().text()));
    result.offset = decoded->offset;
    done(std::move(result));
  });
}

}  // namespace orbitmq::net
