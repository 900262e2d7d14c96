// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include "common/base/clock.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"

namespace orbitmq::tools {

// The memory and the bandwidth that the queues of a mirror share, in order of arrival.
// Threads: any.
class CopyBudget final : public std::enable_shared_from_this<CopyBudget> {
 public:
  // 0 means no rate limit.
  explicit CopyBudget(int64_t bytes_per_second) : bytes_per_second_(bytes_per_second) {}

  // The most that one queue should read in one page.
  int64_t page_bytes_max() const;

  // Returns the memory when its last copy is destroyed.
  using Share = std::shared_ptr<const void>;
  // Calls `done` when the memory is available, possibly before returning.
  void Acquire(int64_t bytes, Completion<Share> done);
  // Accounts for bytes that have been read, and returns when they may be passed on.
  MonoTime Pace(int64_t bytes, MonoTime now);

 private:
  // For the messages that have been read. Their copies take about as much again.
  static constexpr int64_t kMemoryBytes = int64_t{16} << 20;
  void ReleaseAndGrant(int64_t bytes);

  const int64_t bytes_per_second_;
  Mutex mutex_;
  int64_t free_bytes_ ORBITMQ_GUARDED_BY(mutex_) = kMemoryBytes;
  std::deque<std::pair<int64_t, Completion<Share>>> waiting_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime paced_until_ ORBITMQ_GUARDED_BY(mutex_){};
};

}  // namespace orbitmq::tools
