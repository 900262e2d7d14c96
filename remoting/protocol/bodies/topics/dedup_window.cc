// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/topics/dedup_window.h"

#include <algorithm>
#include <string>

#include "common/base/java_int.h"

namespace orbitmq::proto {
namespace {

constexpr int kWindowShift = 17;
constexpr int64_t kRouteWindowMax = kRouteFlagsOfDedup >> kWindowShift;

}  // namespace

int32_t RouteFlagsOf(std::chrono::seconds window) {
  const auto seconds = static_cast<int32_t>(std::min<int64_t>(window.count(), kRouteWindowMax));
  return kRouteFlagDeduplicates | seconds << kWindowShift;
}

std::chrono::seconds DedupWindowOfRoute(int32_t topic_sys_flag) {
  return std::chrono::seconds((topic_sys_flag & kRouteFlagsOfDedup) >> kWindowShift);
}

std::chrono::seconds DedupWindowOf(const TopicConfig& topic) {
  const auto found = topic.attributes.find(std::string(kDedupWindowAttribute));
  if (found == topic.attributes.end()) return {};
  const int64_t seconds = ParseJavaInt<int64_t>(found->second).value_or(0);
  return std::chrono::seconds(std::clamp<int64_t>(seconds, 0, kDedupWindowMax.count()));
}

}  // namespace orbitmq::proto
