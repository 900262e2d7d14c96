// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/mirror_metrics.h"

#include <string_view>

#include "common/metrics/exposition.h"

namespace orbitmq::tools {

MirrorStatus::Topic MirrorStatus::Total() const {
  Topic total;
  for (const auto& [topic, metrics] : topics) {
    total.counts += metrics.counts;
    total.lag += metrics.lag;
    total.rejected_queues += metrics.rejected_queues;
  }
  return total;
}

std::string MirrorMetricsText(const MirrorStatus& status) {
  using enum Exposition::Type;
  using Topic = MirrorStatus::Topic;
  Exposition out;
  out.Family("rocketmq_mirror_active", kGauge, "1 if this instance copies, 0 if it is a standby.");
  out.Sample({{"mirror", status.name}}, int64_t{status.active ? 1 : 0});
  out.Family("rocketmq_mirror_problems", kGauge, "Failures that the mirror is retrying.");
  out.Sample({{"mirror", status.name}}, static_cast<int64_t>(status.problems.size()));
  const auto by_topic = [&](std::string_view name, Exposition::Type type, std::string_view help,
                            int64_t (*value_of)(const Topic&)) {
    out.Family(name, type, help);
    for (const auto& [topic, metrics] : status.topics)
      out.Sample({{"mirror", status.name}, {"topic", topic}}, value_of(metrics));
  };
  by_topic("rocketmq_mirror_lag_messages", kGauge, "Messages that wait to be copied.",
           [](const Topic& topic) { return topic.lag; });
  by_topic("rocketmq_mirror_rejected_queues", kGauge,
           "Queues that wait at a message that the target rejects.",
           [](const Topic& topic) { return topic.rejected_queues; });
  by_topic("rocketmq_mirror_messages_total", kCounter, "Messages copied.",
           [](const Topic& topic) { return topic.counts.messages; });
  by_topic("rocketmq_mirror_bytes_total", kCounter, "Bytes of the bodies copied.",
           [](const Topic& topic) { return topic.counts.bytes; });
  by_topic("rocketmq_mirror_lost_messages_total", kCounter,
           "Messages deleted at the source before they were copied, or skipped.",
           [](const Topic& topic) { return topic.counts.lost; });
  by_topic("rocketmq_mirror_rewinds_total", kCounter, "Source queues that were found recreated or rewound.",
           [](const Topic& topic) { return topic.counts.rewinds; });
  return out.Take();
}

}  // namespace orbitmq::tools
