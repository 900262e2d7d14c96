// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/runtime/blocking_wait.h"
#include "client/runtime/route_cache.h"
#include "orbitmq/producer.h"

namespace orbitmq::client {

// About this many topics without sends keep their state, which they would otherwise have to learn again.
inline constexpr size_t kIdleTopicsKept = 256;

// Limits the asynchronous sends in flight to a count and a number of bytes (decision 0183). Each destination
// has its own share of the bytes, and those that are stuck cannot have the last eighth. A destination is a
// topic, together with a broker if the send can use only that one.
//
// Threads: any. A Permit keeps its budget alive.
class AsyncBudget final {
 public:
  // What one destination holds. Guarded by the budget's mutex.
  struct Share {
    size_t bytes = 0;
    size_t waiters = 0;
    // What is left of the bytes that it held at `marked_at`. They are marked again when none is left.
    size_t marked_bytes = 0;
    MonoTime marked_at{};
  };

  // `clock` must outlive the calls of Acquire and Move.
  AsyncBudget(size_t count_max, size_t bytes_max, const Clock& clock)
      : count_max_(count_max), bytes_max_(bytes_max), clock_(clock) {}

  // The part of the budget that some sends of one destination hold until it is passed to Release.
  struct Charge {
    Share* share = nullptr;
    size_t count = 0;
    size_t bytes = 0;
  };
  // Releases a charge on destruction.
  class Permit final {
   public:
    Permit(std::shared_ptr<AsyncBudget> budget, Charge charge)
        : budget_(std::move(budget)), charge_(charge) {}
    Permit(Permit&&) noexcept = default;
    Permit& operator=(Permit&&) = delete;
    ~Permit() {
      if (budget_) budget_->Release(charge_);
    }

   private:
    std::shared_ptr<AsyncBudget> budget_;
    Charge charge_;
  };

  // Charges a send whose first message is `message`. If its destination has no other send, it may
  // exceed the budget. Otherwise waits behind the earlier sends of its destination, and returns
  // nullopt if nothing is released for `stall_timeout`. Only application threads may pass a positive timeout.
  std::optional<Charge> Acquire(const Message& message, const SendOptions& options, size_t bytes,
                                Duration stall_timeout = {});
  void Release(const Charge& charge);
  // Moves the charge of one send to the share of `broker`, and returns that. Returns null if it does not fit.
  Share* Move(const Charge& charge, const std::string& topic, const std::string& broker);

  // Sets the route that tells which broker a key selects. `topic` is as the application names it.
  void SetRoute(const std::string& topic, const RoutePtr& route);
  // Counts like a release for `stall_timeout`: the sends in flight are throttled, not stuck.
  void RecordThrottling();

  ProducerStatistics Statistics() const;

 private:
  struct Topic {
    RoutePtr route;
    std::map<std::string, Share, std::less<>> shares;  // Keyed by broker name, which may be empty.
  };
  struct Waiter {
    Charge charge;
    bool admitted = false;
  };
  // Waking a thread for every message would cost more than sending the message.
  enum class Wake : uint8_t { kIfAnEighthIsFree, kIfItFits };

  Share& ShareOf(const Message& message, const SendOptions& options) ORBITMQ_REQUIRES(mutex_);
  bool Fits(const Charge& charge, Wake wake = Wake::kIfItFits) const ORBITMQ_REQUIRES(mutex_);
  void Admit(const Charge& charge) ORBITMQ_REQUIRES(mutex_);
  void Remove(const Charge& charge) ORBITMQ_REQUIRES(mutex_);
  void AdmitWaiters(Wake wake) ORBITMQ_REQUIRES(mutex_);

  const size_t count_max_;
  const size_t bytes_max_;
  const Clock& clock_;

  mutable Mutex mutex_;
  Condition admitted_;
  size_t count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  size_t bytes_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Topic> topics_ ORBITMQ_GUARDED_BY(mutex_);
  size_t prune_at_ ORBITMQ_GUARDED_BY(mutex_) = 0;  // The size at which unused topics are removed.
  uint64_t progress_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::list<Waiter*> waiters_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::client
