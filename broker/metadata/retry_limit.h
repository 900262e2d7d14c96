// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/message/delay_levels.h"
#include "remoting/protocol/bodies/groups/retry_policy.h"

namespace orbitmq::broker {

// See proto::EffectiveRetryLimit.
inline int32_t RetryLimit(const proto::SubscriptionGroupConfig& group,
                          std::optional<int32_t> requested = {}) {
  return proto::EffectiveRetryLimit(group.retry_max_times, requested);
}

struct RetryDelay {
  int32_t level = 0;  // The first delay level that is at least as long as the delay, or else the last one.
  std::optional<Millis> exact{};  // The delay, if it differs from that of `level`.
};

// Returns nullopt if the group has the default retry policy. `delay_levels` is messageDelayLevel.
inline std::optional<RetryDelay> GroupRetryDelay(const proto::SubscriptionGroupConfig& group,
                                                 int32_t reconsume_times, std::string_view delay_levels) {
  const auto delay = proto::RetryDelayOf(group.group_retry_policy, reconsume_times);
  if (!delay) return std::nullopt;
  const Result<std::vector<Millis>> levels = ParseDelayLevels(delay_levels);
  if (!levels.ok()) return std::nullopt;
  const auto level =
      std::find_if(levels->begin(), levels->end() - 1, [&](Millis of) { return of >= *delay; });
  return RetryDelay{static_cast<int32_t>(level - levels->begin()) + 1,
                    *level == *delay ? std::nullopt : delay};
}

}  // namespace orbitmq::broker
