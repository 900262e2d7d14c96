// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

namespace orbitmq::proto {

// OrbitMQ extensions to the LOCK_BATCH_MQ (41) response, by which a client can tell that no other client has
// held its locks (decision 0129). Both values are opaque.

// Identifies the broker's lock table. It changes when the broker restarts or becomes the master again. While
// it is the same, no other broker of the replica group has granted locks.
inline constexpr std::string_view kLockEpochKey = "orbitmqLockEpoch";

// The epoch that directly preceded the broker's restart. Present only if no other client has held one of the
// granted locks since the restart.
inline constexpr std::string_view kPreviousLockEpochKey = "orbitmqPreviousLockEpoch";

}  // namespace orbitmq::proto
