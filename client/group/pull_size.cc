// SPDX-License-Identifier: Apache-2.0
#include "client/group/pull_size.h"

#include <algorithm>
#include <utility>

namespace orbitmq::client {
namespace {

// A queue pulls until its window is full, so one response must not overfill the window by much.
int32_t PullCountMax(const ConsumerSettings& options) {
  const int32_t half_window = std::min(options.queue_messages_max, options.queue_span_max) / 2;
  return std::min(options.pull_batch_size, std::max(PullSize::kUsualCount, half_window));
}

}  // namespace

PullSize::PullSize(const ConsumerSettings& options)
    : count_max_(static_cast<size_t>(PullCountMax(options))) {}

void PullSize::RecordResponse(size_t count, size_t memory_bytes, size_t wire_bytes) {
  if (count == 0) return;
  mean_memory_bytes_ = memory_bytes / count;
  mean_wire_bytes_ = std::max<size_t>(wire_bytes / count, 1);
}

int32_t PullSize::CountFitting(size_t memory_bytes) const {
  return static_cast<int32_t>(std::clamp<size_t>(memory_bytes / mean_memory_bytes_, 1, count_max_));
}

void PullSize::ExpectBacklog(int64_t count, size_t memory_bytes) {
  backlog_ = count;
  expected_bytes_ = memory_bytes;
}

PullSize::Request PullSize::Next(size_t memory_bytes_max) {
  const int32_t fitting = CountFitting(memory_bytes_max);
  const size_t expected_bytes = std::exchange(expected_bytes_, 0);
  const int64_t count = std::min<int64_t>(
      {fitting, std::exchange(backlog_, 0), kResponseBytes / static_cast<int64_t>(mean_wire_bytes_)});
  if (count <= kUsualCount) return {std::min(fitting, kUsualCount), expected_bytes};
  return {static_cast<int32_t>(count),
          std::max(expected_bytes, static_cast<size_t>(count) * mean_memory_bytes_)};
}

}  // namespace orbitmq::client
