// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/limits/limit_table.h"
#include "orbitmq/result.h"

namespace orbitmq {

// How much of a limit each holder uses. A holder is a connection's address, a host or a group.
using LimitUsage = std::map<std::string, int64_t, std::less<>>;

// The holder for the server itself and for administrators. It is exempt from the fair share.
inline constexpr std::string_view kPrivileged;

// Admission control for one resource that clients share.
//
// Any holder may use the first 90 % of the capacity. The rest is reserved for holders that have less than a
// thousandth of it, so that a few large consumers cannot lock out a newcomer.
//
// A resource is accounted in one of three ways: by Reserve, if it is released again; by AdmitCreation, if it
// outlives the connection that creates it; or by its owner, which then calls Check. All of them fail with
// kResourceExhausted and a text that names the limit and its option, and count the rejection.
//
// Threads: any. Its mutex may be acquired while another is held. Must be owned by a shared_ptr.
class SharedLimit final : public std::enable_shared_from_this<SharedLimit> {
 public:
  // An amount that is in use until this object is destroyed. Move-only; may outlive the registry.
  class Reservation final {
   public:
    Reservation() noexcept = default;
    Reservation(Reservation&&) noexcept = default;
    Reservation& operator=(Reservation&& other) noexcept;
    ~Reservation() { Release(); }
    void Release() noexcept;

   private:
    friend class SharedLimit;
    std::shared_ptr<SharedLimit> limit_;
    LimitUsage::iterator holder_{};
    int64_t amount_ = 0;
  };

  SharedLimit(const LimitSpec& spec, int64_t capacity) : spec_(spec), capacity_(capacity) {}

  const LimitSpec& spec() const { return spec_; }
  int64_t capacity() const { return capacity_.load(std::memory_order_relaxed); }
  // A lower capacity takes nothing away; it only rejects new demands.
  void set_capacity(int64_t capacity) { capacity_.store(capacity, std::memory_order_relaxed); }

  // `amount` must be positive.
  Result<Reservation> Reserve(std::string_view holder, int64_t amount = 1);
  // For a resource that is already in use. Always succeeds.
  Reservation ForceReserve(std::string_view holder, int64_t amount = 1);
  // Whether Reserve would succeed now.
  Status CheckReserve(std::string_view holder, int64_t amount = 1);

  // Admits `amount` new entries to a table that has `used`. The fair share applies to everything that the
  // connection `creator` has created, until ForgetCreator is called.
  Status AdmitCreation(std::string_view creator, int64_t used, int64_t amount = 1);
  void ForgetCreator(std::string_view creator);

  struct Demand {
    std::string_view holder;
    int64_t used = 0;  // By all holders.
    int64_t held = 0;  // By this holder.
    int64_t amount = 1;
  };
  Status Check(const Demand& demand);
  // The largest amount that Check would accept. Ignores demand.amount and counts no rejection.
  int64_t Available(const Demand& demand) const;

  // For an owner that enforces the limit by other means, such as eviction or back-pressure.
  void CountRejection() { rejections_.fetch_add(1, std::memory_order_relaxed); }
  int64_t rejections() const { return rejections_.load(std::memory_order_relaxed); }

  // The sum of all reservations, and the amount of each holder.
  int64_t reserved() const;
  LimitUsage ReservedByHolder() const;

 private:
  static int64_t AmountOf(const LimitUsage& usage, std::string_view holder);
  Reservation Add(std::string_view holder, int64_t amount) ORBITMQ_REQUIRES(mutex_);

  const LimitSpec& spec_;
  std::atomic<int64_t> capacity_;
  std::atomic<int64_t> rejections_{0};
  mutable Mutex mutex_;
  int64_t reserved_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  LimitUsage reserved_by_holder_ ORBITMQ_GUARDED_BY(mutex_);
  LimitUsage created_by_holder_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq
