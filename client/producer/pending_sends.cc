// SPDX-License-Identifier: Apache-2.0
#include "client/producer/pending_sends.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::client {

uint64_t PendingSends::Begin() {
  ++size_;
  return next_serial_++;
}

void PendingSends::Await(MonoTime deadline, Completion<Done> done) {
  if (size_ == 0) return done(Done{});
  const auto waiter = waiters_.insert(waiters_.end(), {next_serial_, size_, std::move(done), {}});
  if (deadline == kNever) return;
  waiter->deadline = loop_.PostAt(deadline, [this, waiter] {
    waiter->done(Status(StatusCode::kTimeout, StrCat(waiter->sends_left, " sends are still in flight")));
    waiters_.erase(waiter);
  });
}

void PendingSends::Remove(uint64_t serial) {
  --size_;
  waiters_.remove_if([&](Waiter& waiter) {
    if (serial >= waiter.end_serial || --waiter.sends_left > 0) return false;
    // Deferred so that the completion of the send runs first.
    loop_.Post([done = std::move(waiter.done)]() mutable { done(Done{}); });
    return true;
  });
}

}  // namespace orbitmq::client
