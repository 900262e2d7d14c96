// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

namespace orbitmq::client {

// Divides a consumer's memory budget among its queues (decision 0128). The first half goes to any queue that
// asks, so that a single busy queue can use it. The second half is reserved for queues that hold less than an
// equal share, so that slow queues cannot starve the others.
//
// Threads: owned by the client's loop.
class FetchBudget final {
 public:
  // A queue that waits for memory.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    // The waiter should call MayFetch again.
    virtual void OnMemoryAvailable() = 0;

   private:
    friend class FetchBudget;
    std::array<bool, 2> listed_{};  // Whether the waiter is in each of FetchBudget::waiters_.
  };

  explicit FetchBudget(size_t bytes_max) : bytes_max_(bytes_max) {}

  // What a queue, or the pop receiver, has taken from the budget.
  struct Usage {
    size_t held = 0;      // Messages that are not finished.
    size_t expected = 0;  // The estimated size of a response that is on its way.
  };
  void Replace(const Usage& before, const Usage& after);

  // Whether a queue that holds `queue_bytes` may pull.
  bool HasRoom(size_t queue_bytes, size_t queue_count) const {
    return HasRoomFor(ListFor(queue_bytes, queue_count));
  }
  // Like HasRoom. If there is none, WakeWaiters later calls `waiter`.
  bool MayFetch(size_t queue_bytes, size_t queue_count, const std::weak_ptr<Waiter>& waiter);
  // How much such a queue should request, and how large a response it may keep. A queue may always keep a
  // single message.
  size_t RequestBytesMax(size_t queue_count) const { return RoomAfter(used(), queue_count); }
  size_t ResponseBytesMax(size_t queue_count) const { return RoomAfter(held(), queue_count); }
  // Call after usage has decreased.
  void WakeWaiters();

  size_t held() const { return total_.held; }
  size_t available() const { return bytes_max_ - std::min(bytes_max_, used()); }
  // The sizes of long polls cannot be predicted. A response that arrives while this is true is dropped.
  bool exhausted() const { return total_.held >= bytes_max_; }
  bool half_used() const { return used() >= bytes_max_ / 2; }

 private:
  enum WaitList : uint8_t { kWithinShare, kOverShare };

  size_t used() const { return total_.held + total_.expected; }
  // A queue refills half of its share at a time, so that its pulls do not shrink to single messages.
  size_t HalfShare(size_t queue_count) const { return bytes_max_ / 4 / std::max<size_t>(queue_count, 1); }
  WaitList ListFor(size_t queue_bytes, size_t queue_count) const {
    return queue_bytes <= HalfShare(queue_count) ? kWithinShare : kOverShare;
  }
  size_t RoomAfter(size_t taken_bytes, size_t queue_count) const;
  bool HasRoomFor(WaitList list) const { return list == kWithinShare ? available() > 0 : !half_used(); }

  const size_t bytes_max_;
  Usage total_;
  std::array<std::deque<std::weak_ptr<Waiter>>, 2> waiters_;  // Indexed by WaitList, oldest first.
};

}  // namespace orbitmq::client
