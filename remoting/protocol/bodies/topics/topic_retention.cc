// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/topics/topic_retention.h"

#include <algorithm>

#include "common/base/java_int.h"
#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(TopicRetentionBody)
ORBITMQ_BODY_CODEC(StoredRetention)

std::optional<std::chrono::hours> ParseReserveTime(std::string_view value) {
  constexpr int64_t kHoursMax = 1'000'000;  // 114 years, so that arithmetic on times cannot overflow.
  const auto hours = ParseJavaInt<int64_t>(value);
  if (!hours || *hours <= 0) return std::nullopt;
  return std::chrono::hours(std::min<int64_t>(*hours, kHoursMax));
}

std::optional<std::chrono::hours> ReserveTimeOf(const TopicConfig& topic) {
  const auto found = topic.attributes.find("reserve.time");
  return found == topic.attributes.end() ? std::nullopt : ParseReserveTime(found->second);
}

}  // namespace orbitmq::proto
