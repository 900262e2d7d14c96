// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/groups/redelivery.h"
#include "tools/admin/query/groups/in_flight.h"
#include "tools/admin/query/messages/dead_letters.h"

// Resends or discards dead letters, and releases in-flight messages. If a broker fails, these functions
// report it to the observer and continue with the other brokers.
namespace orbitmq::tools {

struct ResendOptions {
  DeadLetterSelection selection{};
  // Also resends the dead letters that were last resent before this time, in epoch milliseconds.
  int64_t again_before_ms = 0;
  int64_t messages_per_second = 100;  // At least 1.
  // Discards the pending messages instead, and ignores the two members above. The plan and the totals then
  // count discards in `to_resend` and `resent`.
  bool discard = false;
};

// Whether a selected message is due to be resent or discarded, given its history. A discarded message is
// resent only if the selection names its id.
bool NeedsResend(const DeadLetter& message, const ResendOptions& options);

struct ResendPlan {
  ResendOptions options{};
  // Only queues with selected messages. Their ranges exclude later dead letters, so that a message that fails
  // again is not resent in a loop.
  std::vector<DeadLetterQueue> queues{};
  int64_t to_resend = 0;
  int64_t already_resent = 0;
  int64_t already_discarded = 0;
  std::set<std::string> ids_not_found{};
};
// Changes nothing. Errors: those of FindDeadLetterQueues, and InterruptedError.
Result<ResendPlan> PlanResend(Cluster& cluster, const ResendOptions& options);

struct ResendTotals {
  int64_t resent = 0;
  int64_t already_resent = 0;
  int64_t failed = 0;  // Includes unknown outcomes.
  int64_t already_discarded = 0;
  bool interrupted = false;
};
Json::Members ToJson(const ResendTotals& totals, const ResendOptions& options);
using ResendListener = std::function<void(const DeadLetter& message, const proto::ResendResult& result)>;
// Calls `on_result` for each selected message that it reaches. Can be repeated, also concurrently, because
// the brokers reject a second resend.
ResendTotals ApplyResend(Cluster& cluster, const ResendPlan& plan, const ResendListener& on_result);

Json::Members ToJson(const DeadLetter& message, const proto::ResendResult& result);

enum class ReleaseOutcome : uint8_t {
  kReleased,
  kNotInFlight,  // The delivery has been acknowledged or has expired since it was listed.
  kUnknown,      // The request failed, possibly after it took effect.
};
// Makes messages from FindInFlightMessages available again. Returns one outcome for each.
std::vector<ReleaseOutcome> ReleaseInFlightMessages(Cluster& cluster, const std::string& group,
                                                    const std::vector<HeldMessage>& messages);

}  // namespace orbitmq::tools
