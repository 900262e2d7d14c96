// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/light_queue_hold.h"

#include <algorithm>
#include <utility>

#include "common/message/names.h"

namespace orbitmq::store {
namespace {

// Each may cost a read, and the disk executor also creates the next segment.
constexpr size_t kLightQueuesPerHoldStep = 64;
// The pause after a search is this many times its duration.
constexpr int kHoldSearchPauseFactor = 10;

}  // namespace

LogOffset LightQueueHold::begin() const {
  return deps_.catalogs.AnyInLightQueues() ? hold_.Get()->begin : LogOffset{INT64_MAX};
}

std::string LightQueueHold::holder() const {
  const auto hold = hold_.Get();
  return hold->holder == nullptr ? std::string() : hold->holder->topic();
}

void LightQueueHold::Tick() {
  CHECK_ON(deps_.disk_executor);
  const MonoTime now = deps_.clock.Monotonic();
  // A truncated log may get new messages below the offset that was found.
  if (hold_.Get()->begin > deps_.commit_log.appended()) hold_.Set(Hold());
  const auto hold = hold_.Get();
  if (now < next_search_ || begin() >= deps_.catalogs.newest()->end) return;
  if (hold->holder != nullptr && hold->holder->OldestLogOffset() == hold->begin) return;
  found_ = {std::min(deps_.commit_log.dispatched(), deps_.commit_log.confirmed())};
  unvisited_ = deps_.queues.All();
  search_begin_ = now;
  next_search_ = kNever;
  task_.Signal();
}

Progress LightQueueHold::Step() {
  if (next_search_ != kNever) return Progress::kIdle;
  for (size_t i = 0; i < kLightQueuesPerHoldStep && !unvisited_.empty(); ++i, unvisited_.pop_back()) {
    const std::shared_ptr<ConsumeQueue>& queue = unvisited_.back();
    if (!IsLightQueue(queue->topic())) continue;
    if (const auto oldest = queue->OldestLogOffset(); oldest && *oldest < found_.begin)
      found_ = {*oldest, queue};
  }
  if (!unvisited_.empty()) return Progress::kMore;
  unvisited_.shrink_to_fit();
  hold_.Set(std::exchange(found_, {}));
  const MonoTime now = deps_.clock.Monotonic();
  next_search_ = now + (now - search_begin_) * kHoldSearchPauseFactor;
  return Progress::kIdle;
}

}  // namespace orbitmq::store
