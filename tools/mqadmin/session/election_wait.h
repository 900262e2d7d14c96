// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

// Lets a command that streams messages outlast the election of a new master. A topic without slaves cannot
// have one, so its failures are reported without delay.
// Threads: the main thread only.
class ElectionWait final {
 public:
  // Longer than an election with Apache's timeouts, and the clients' next route refresh.
  static constexpr std::chrono::seconds kTimeout{30};

  // `route` is the topic's route at the start of the command.
  ElectionWait(Session& session, const proto::TopicRouteData& route);

  // Whether that route has a slave.
  bool possible() const { return possible_; }
  // Returns true, after a pause, if the step that failed should be repeated with a new route. Returns false
  // if an election cannot end the failure, if failures have lasted for kTimeout, or after an interrupt.
  // Warns of the first failure in a series.
  bool ShouldRetry(const Status& failure);
  // Ends a series of failures.
  void Succeeded() { deadline_.reset(); }

 private:
  Session& session_;
  bool possible_ = false;
  std::optional<MonoTime> deadline_;
};

}  // namespace orbitmq::tools
