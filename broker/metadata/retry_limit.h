// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>

#include "remoting/protocol/bodies/groups/subscription_group.h"

namespace orbitmq::broker {

// The number of times a message is retried before it becomes a dead letter. The limit in the consumer's
// request takes precedence unless it is negative. A negative retryMaxTimes means no limit (INT32_MAX).
inline int32_t RetryLimit(const proto::SubscriptionGroupConfig& group,
                          std::optional<int32_t> requested = {}) {
  if (requested && *requested >= 0) return *requested;
  return group.retry_max_times < 0 ? INT32_MAX : group.retry_max_times;
}

}  // namespace orbitmq::broker
