// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/copy_budget.h"

#include <algorithm>
#include <chrono>

namespace orbitmq::tools {

int64_t CopyBudget::page_bytes_max() const {
  constexpr int64_t kPageBytesMax = int64_t{2} << 20;
  constexpr int64_t kPagesPerSecondMin = 8;  // Keeps a limited rate smooth.
  if (bytes_per_second_ == 0) return kPageBytesMax;
  return std::clamp<int64_t>(bytes_per_second_ / kPagesPerSecondMin, 1, kPageBytesMax);
}

void CopyBudget::Acquire(int64_t bytes, Completion<Share> done) {
  {
    const MutexLock lock(mutex_);
    waiting_.emplace_back(std::min(bytes, kMemoryBytes), std::move(done));
  }
  ReleaseAndGrant(0);
}

void CopyBudget::ReleaseAndGrant(int64_t bytes) {
  decltype(waiting_) granted;
  {
    const MutexLock lock(mutex_);
    free_bytes_ += bytes;
    while (!waiting_.empty() && waiting_.front().first <= free_bytes_) {
      free_bytes_ -= waiting_.front().first;
      granted.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
  }
  for (auto& [size, done] : granted)
    done(Share(this, [self = shared_from_this(), held = size](const void*) { self->ReleaseAndGrant(held); }));
}

MonoTime CopyBudget::Pace(int64_t bytes, MonoTime now) {
  if (bytes_per_second_ == 0) return now;
  const MutexLock lock(mutex_);
  paced_until_ = std::max(paced_until_, now) + Duration(std::chrono::seconds(1)) * bytes / bytes_per_second_;
  return paced_until_;
}

}  // namespace orbitmq::tools
