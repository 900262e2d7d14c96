// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

// An OrbitMQ extension to QUERY_CONSUMER_OFFSET (14), by which the new owner of a queue learns whether the
// previous owner has made its last commit (decision 0184). Apache's broker ignores it.
namespace orbitmq::proto::queue_claim {

// The name of the field, in both the request and the response.
inline constexpr std::string_view kField = "orbitmqClaim";

// Requests.
inline constexpr std::string_view kTry = "try";    // Claim the queue unless another member has the claim.
inline constexpr std::string_view kTake = "take";  // Claim it in any case.
inline constexpr std::string_view kRelease = "release";

// Responses.
inline constexpr std::string_view kHeld = "held";  // The sender has the claim.
inline constexpr std::string_view kBusy = "busy";  // Another member has it, and may still commit.
// No member has it: it was released, the sender is not in the group, or the broker is short of memory.
inline constexpr std::string_view kFree = "free";

}  // namespace orbitmq::proto::queue_claim
