// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/admin/mirror/queue_copier.h"

namespace orbitmq::tools {

// The state of a running mirror.
struct MirrorStatus {
  struct Topic {
    CopyCounts counts{};  // Since the process started.
    int64_t lag = 0;
    int64_t rejected_queues = 0;
  };
  std::string name{};
  bool active = false;  // Not a standby.
  std::map<std::string, Topic> topics{};
  std::map<std::string, Status> problems{};  // By what they affect.

  Topic Total() const;
};

// In Prometheus' text format.
std::string MirrorMetricsText(const MirrorStatus& status);

}  // namespace orbitmq::tools
