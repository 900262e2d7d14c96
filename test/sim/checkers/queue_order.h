// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "test/sim/run_history.h"
#include "test/sim/store_image.h"

namespace orbitmq::sim {

// Checks that once a broker has exposed a message at a queue offset, by acknowledging or delivering it, that
// offset always holds the same message, even across crashes.
class QueueOrderChecker final {
 public:
  explicit QueueOrderChecker(RunHistory& history) : history_(history) {}

  struct Seen {
    uint32_t number = 0;
    int64_t log_offset = -1;  // -1 = unknown.
  };
  // `source`: "acknowledgement", "audit", ...
  void OnSeen(const QueueLocation& location, int64_t queue_offset, Seen seen, std::string_view source);
  void OnImage(const StoreImage& image);
  // Call after a broker with asynchronous flush loses power. Forgets the offsets that it legitimately lost.
  void ForgetLost(const StoreImage& image);

 private:
  struct Loss {
    std::string broker;
    std::map<QueueKey, int64_t> ends;  // Of the surviving queues.
    size_t messages_sent = 0;
  };

  RunHistory& history_;
  std::vector<Loss> losses_;
  std::map<std::pair<QueueLocation, int64_t>, Seen> content_;
};

}  // namespace orbitmq::sim
