// SPDX-License-Identifier: Apache-2.0
// Values of BrokerStatusHeader::ineligible_reason with which a running master asks to be replaced, and that
// the controller treats specially.
#pragma once

#include <string_view>

namespace orbitmq::proto {

inline constexpr std::string_view kUnfitTooFewReplicas =
    "fewer than minInSyncReplicas replicas are reachable, so sends are rejected";

}  // namespace orbitmq::proto
