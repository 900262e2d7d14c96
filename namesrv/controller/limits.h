// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>

// Limits of the controller. A request beyond them is rejected.
namespace orbitmq::limits {

inline constexpr size_t kReplicasPerGroupMax = 32;
// Across all groups. Their records must fit into one frame.
inline constexpr size_t kControllerBrokersMax = 4096;
inline constexpr size_t kControllerTextBytesMax = 300;  // A broker's address, or its check code.
inline constexpr size_t kControllerRequestsMax = 4096;  // Requests waiting for a decision.
// The users and quotas of all clusters, encoded. They must fit into that frame too.
inline constexpr size_t kClusterTablesBytesMax = size_t{10} << 20;

}  // namespace orbitmq::limits
