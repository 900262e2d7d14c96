// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>

#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// Observes a request's final response, after its ReplyGate has released it, and may return the time at which
// to send it. Called on the thread that replies, also for a one-way request; must not block.
//
// A delayed response counts against the server's request memory instead of its request. Delays are best
// effort: while a quarter of that memory is in use, responses are sent immediately, so that they never cause
// back-pressure on other connections.
using ReplyMeter = UniqueFunction<std::optional<MonoTime>(int32_t code, const BytesChain& body)>;

void SetReplyMeter(ServerRequest& request, ReplyMeter meter);

}  // namespace orbitmq::net
