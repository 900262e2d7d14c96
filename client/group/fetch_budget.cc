// SPDX-License-Identifier: Apache-2.0
#include "client/group/fetch_budget.h"

#include <algorithm>

namespace orbitmq::client {

void FetchBudget::Replace(const Usage& before, const Usage& after) {
  total_.held = total_.held - before.held + after.held;
  total_.expected = total_.expected - before.expected + after.expected;
}

bool FetchBudget::MayFetch(size_t queue_bytes, size_t queue_count, const std::weak_ptr<Waiter>& waiter) {
  const WaitList list = ListFor(queue_bytes, queue_count);
  if (HasRoomFor(list)) return true;
  const std::shared_ptr<Waiter> waiting = waiter.lock();
  if (!waiting->listed_[list]) waiters_[list].push_back(waiter);
  waiting->listed_[list] = true;
  return false;
}

size_t FetchBudget::RoomAfter(size_t taken_bytes, size_t queue_count) const {
  const size_t half = bytes_max_ / 2;
  return std::max(half - std::min(half, taken_bytes), HalfShare(queue_count));
}

void FetchBudget::WakeWaiters() {
  for (const WaitList list : {kWithinShare, kOverShare}) {
    while (!waiters_[list].empty() && HasRoomFor(list)) {
      const std::shared_ptr<Waiter> waiter = waiters_[list].front().lock();
      waiters_[list].pop_front();
      if (!waiter) continue;
      waiter->listed_[list] = false;
      waiter->OnMemoryAvailable();
    }
  }
}

}  // namespace orbitmq::client
