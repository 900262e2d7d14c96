// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "client/runtime/consume_batch.h"
#include "common/base/clock.h"
#include "remoting/protocol/bodies/groups/running_info.h"

namespace orbitmq::client {

// Per-topic statistics for the last minute and hour, which a consumer reports to admin tools.
// Threads: owned by the client's loop.
class ConsumeStats final {
 public:
  struct Outcome {
    int64_t ok_count = 0;
    int64_t failed_count = 0;
    Duration took{0};  // Of all listener calls together.
    int64_t calls = 1;
  };
  void RecordConsumed(const std::string& topic, const Outcome& outcome, MonoTime now);
  void RecordPulled(const std::string& topic, int64_t message_count, MonoTime now);
  std::map<std::string, proto::ConsumeStatus> StatusByTopic(MonoTime now) const;

 private:
  struct Slot {
    int64_t ok = 0;
    int64_t failed = 0;
    int64_t calls = 0;
    int64_t pulled = 0;
    Duration took{0};
  };
  // One slot per minute: the current minute and the 60 before it.
  struct Topic {
    std::array<Slot, 61> slots{};
    int64_t minute = 0;
  };
  static int64_t MinuteOf(MonoTime now);
  Slot& SlotOf(const std::string& topic, MonoTime now);
  std::map<std::string, Topic> topics_;
};

// Sums up the tasks that were not skipped.
ConsumeStats::Outcome OutcomeOf(std::span<const ConsumeTask> tasks);

}  // namespace orbitmq::client
