// SPDX-License-Identifier: Apache-2.0
// How a group's retry settings apply to its concurrent push consumers (decision 0201).
#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "common/message/delay_levels.h"
#include "orbitmq/status.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"

namespace orbitmq::proto {

// The number of times a message is retried before it becomes a dead letter. The consumer's own limit takes
// precedence, unless it is negative or 16, which Apache's clients send when the application has set none. A
// negative retryMaxTimes means no limit (INT32_MAX).
inline int32_t EffectiveRetryLimit(int32_t retry_max_times, std::optional<int32_t> requested) {
  constexpr int32_t kClientDefault = 16;
  if (requested && *requested >= 0 && *requested != kClientDefault) return *requested;
  return retry_max_times < 0 ? INT32_MAX : retry_max_times;
}

// The delay after a message has failed with `reconsume_times`, which is 0 the first time. Returns nullopt for
// the default policy, with which push consumers start at delay level 3. Apache's tools may spell that policy
// out as the list of delay levels.
inline std::optional<Millis> RetryDelayOf(const GroupRetryPolicy& policy, int32_t reconsume_times) {
  const int32_t retries = std::max(reconsume_times, 0);
  if (policy.type == GroupRetryPolicyType::kExponential) {
    const auto backoff = policy.exponential_retry_policy.value_or(ExponentialRetryPolicy());
    const int64_t max = std::max<int64_t>(backoff.max, 0);
    if (backoff.initial <= 0) return Millis(0);
    const double delay = static_cast<double>(backoff.initial) *
                         std::pow(static_cast<double>(std::max<int64_t>(backoff.multiplier, 1)), retries);
    return Millis(delay < static_cast<double>(max) ? static_cast<int64_t>(delay) : max);
  }
  if (!policy.customized_retry_policy) return std::nullopt;
  const std::vector<int64_t>& next = policy.customized_retry_policy->next;
  const auto same = [](int64_t ms, Millis level) { return Millis(ms) == level; };
  if (next.empty() || std::ranges::equal(next, *ParseDelayLevels(kDelayLevelsDefault), same))
    return std::nullopt;
  return Millis(std::max<int64_t>(next[std::min(static_cast<size_t>(retries), next.size() - 1)], 0));
}

// Errors: kInvalidArgument. Without a delay, a message would use up its retries within seconds.
inline Status CheckRetryPolicy(const proto::GroupRetryPolicy& policy) {
  if (const auto& backoff = policy.exponential_retry_policy;
      backoff && (backoff->initial < 0 || backoff->max < backoff->initial || backoff->multiplier < 1)) {
    return {StatusCode::kInvalidArgument,
            "an exponential retry policy needs 0 <= initial <= max, and a multiplier of at least 1"};
  }
  const auto& customized = policy.customized_retry_policy;
  if (customized && std::ranges::any_of(customized->next, [](int64_t delay_ms) { return delay_ms < 0; }))
    return {StatusCode::kInvalidArgument, "the retry policy has a negative delay"};
  return {};
}

}  // namespace orbitmq::proto
