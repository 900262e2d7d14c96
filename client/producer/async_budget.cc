// SPDX-License-Identifier: Apache-2.0
#include "client/producer/async_budget.h"

#include <algorithm>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/queue_selector.h"

namespace orbitmq::client {
namespace {

// A destination grows while it has less than this multiple of the free memory. One can therefore take 7/8 of
// the budget, and any number of them leave some.
constexpr size_t kShareToFreeBytes = 7;
// That leaves almost nothing if many destinations are stuck, which they are once a send has waited this long.
constexpr Duration kStuckAfter = std::chrono::milliseconds(500);

std::string_view BrokerOf(const Message& message, const SendOptions& options, const RoutePtr& route) {
  if (options.queue) return options.queue->broker_name;
  if (!route || route->brokers.size() < 2) return {};
  const std::string id = options.sharding_key.empty() ? IdOfIdempotencyKey(message.idempotency_key) : "";
  const auto index = RingIndexOf({message.lite_topic, HashOfKey(options.sharding_key), id}, route->hash_ring);
  return index ? route->hash_ring[*index].broker_name : std::string_view();
}

}  // namespace

AsyncBudget::Share& AsyncBudget::ShareOf(const Message& message, const SendOptions& options) {
  if (topics_.size() > prune_at_) {
    std::erase_if(topics_, [](const auto& topic) {
      return std::ranges::all_of(topic.second.shares, [](const auto& share) {
        return share.second.bytes + share.second.waiters == 0;
      });
    });
    prune_at_ = 2 * topics_.size() + kIdleTopicsKept;
  }
  Topic& topic = topics_[message.topic];
  const std::string_view broker = BrokerOf(message, options, topic.route);
  const auto found = topic.shares.find(broker);
  return found != topic.shares.end() ? found->second : topic.shares[std::string(broker)];
}

void AsyncBudget::SetRoute(const std::string& topic, const RoutePtr& route) {
  const MutexLock lock(mutex_);
  if (const auto found = topics_.find(topic); found != topics_.end()) found->second.route = route;
}

bool AsyncBudget::Fits(const Charge& charge, Wake wake) const {
  const size_t held = charge.share->bytes;
  // However large it is, a destination's only send must not wait for the backlogs of the others.
  if (held == 0) return count_ < count_max_ && bytes_ <= bytes_max_;
  const bool margin = wake == Wake::kIfAnEighthIsFree;
  const size_t free = bytes_max_ - std::min(bytes_, bytes_max_);
  if (free < bytes_max_ / 8 + charge.bytes && charge.share->marked_bytes > 0 &&
      clock_.Monotonic() - charge.share->marked_at > kStuckAfter)
    return false;
  return count_ + (margin ? count_ / 8 : 0) < count_max_ && charge.bytes <= free &&
         (held + (margin ? held / 8 : 0)) / kShareToFreeBytes <= free - charge.bytes;
}

void AsyncBudget::Admit(const Charge& charge) {
  ++count_;
  bytes_ += charge.bytes;
  Share& share = *charge.share;
  share.bytes += charge.bytes;
  if (share.marked_bytes > 0) return;
  share.marked_bytes = share.bytes;
  share.marked_at = clock_.Monotonic();
}

void AsyncBudget::Remove(const Charge& charge) {
  Share& share = *charge.share;
  ORBITMQ_DCHECK(count_ >= charge.count && share.bytes >= charge.bytes, "a charge is released once");
  count_ -= charge.count;
  bytes_ -= charge.bytes;
  share.bytes -= charge.bytes;
  share.marked_bytes -= std::min(share.marked_bytes, charge.bytes);
}

AsyncBudget::Share* AsyncBudget::Move(const Charge& charge, const std::string& topic,
                                      const std::string& broker) {
  const MutexLock lock(mutex_);
  const Charge moved{&topics_[topic].shares[broker], 1, charge.bytes};
  if (moved.share == charge.share) return moved.share;
  Remove(charge);
  const bool fits = Fits(moved);
  Admit(fits ? moved : charge);
  if (fits) AdmitWaiters(Wake::kIfAnEighthIsFree);
  return fits ? moved.share : nullptr;
}

std::optional<AsyncBudget::Charge> AsyncBudget::Acquire(const Message& message, const SendOptions& options,
                                                        size_t bytes, Duration stall_timeout) {
  ORBITMQ_DCHECK(bytes > 0, "a share without bytes may be removed");
  const MutexLock lock(mutex_);
  Waiter waiter{{&ShareOf(message, options), 1, bytes}};
  Share& share = *waiter.charge.share;
  if (share.waiters == 0 && Fits(waiter.charge)) {
    Admit(waiter.charge);
    return waiter.charge;
  }
  if (stall_timeout == Duration::zero()) return std::nullopt;
  waiters_.push_back(&waiter);
  ++share.waiters;
  while (!waiter.admitted) {
    const uint64_t progress_before = progress_count_;
    admitted_.WaitFor(mutex_, stall_timeout, [&waiter] { return waiter.admitted; });
    AdmitWaiters(Wake::kIfItFits);
    if (waiter.admitted || progress_count_ != progress_before) continue;
    waiters_.remove(&waiter);
    --share.waiters;
    AdmitWaiters(Wake::kIfItFits);
    return std::nullopt;
  }
  return waiter.charge;
}

void AsyncBudget::AdmitWaiters(Wake wake) {
  if (waiters_.empty()) return;
  std::vector<const Share*> full;
  const size_t admitted = waiters_.remove_if([&](Waiter* waiter) ORBITMQ_REQUIRES(mutex_) {
    Share* const share = waiter->charge.share;
    if (std::ranges::find(full, share) != full.end()) return false;
    if (!Fits(waiter->charge, wake)) {
      full.push_back(share);
      return false;
    }
    Admit(waiter->charge);
    --share->waiters;
    waiter->admitted = true;
    return true;
  });
  if (admitted > 0) admitted_.NotifyAll();
}

void AsyncBudget::Release(const Charge& charge) {
  const MutexLock lock(mutex_);
  Remove(charge);
  ++progress_count_;
  AdmitWaiters(Wake::kIfAnEighthIsFree);
}

void AsyncBudget::RecordThrottling() {
  const MutexLock lock(mutex_);
  ++progress_count_;
}

ProducerStatistics AsyncBudget::Statistics() const {
  const MutexLock lock(mutex_);
  return {count_, bytes_};
}

}  // namespace orbitmq::client
