// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "common/base/clock.h"

namespace orbitmq::broker {

// Limits how many messages may wait in the local queue of a gRPC push consumer, so that other members of its
// group get their share of a backlog (decision 0154). The limit is what the consumer completes in twice the
// time of a job, plus 250 ms. A message is "completed" when it is acknowledged or reported as failed.
//
// Clients start their jobs in the order of delivery. A message therefore stops counting once a later one is
// complete, so neither a stuck job nor a lost response occupies the window for long.
//
// Threads: the pop service's executor.
class LeaseWindow final {
 public:
  static constexpr int64_t kSizeMin = 32;

  // Adjusts the number of held messages that were popped at `popped_at`.
  void AddHeld(MonoTime popped_at, int64_t change);
  void RecordCompleted(MonoTime popped_at, int64_t count, MonoTime now);
  // How many more messages the consumer may receive now.
  size_t Available(MonoTime now) const;
  bool has_grown() const { return size_ > kSizeMin; }

 private:
  Duration TargetTime() const;
  void EndRound(MonoTime now);
  void Restart(MonoTime now);

  int64_t size_ = kSizeMin;
  std::map<MonoTime, int64_t> counted_;  // The messages that may be waiting, by the time of their pop.
  int64_t counted_total_ = 0;
  MonoTime counted_from_{};  // The latest pop of which a message is complete.
  MonoTime last_completed_{};
  // Earlier messages were delivered under a larger window, so their waits say nothing about a job.
  MonoTime sampled_from_{};
  // The lowest mean time from pop to completion of any round. It approximates the time of a job.
  Duration job_time_{};
  // A round is a sample of completions.
  MonoTime round_start_ = kNever;
  int64_t round_count_ = 0;
  Duration round_mean_{};
};

}  // namespace orbitmq::broker
