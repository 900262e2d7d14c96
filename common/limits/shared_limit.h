// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/limits/limit_table.h"
#include "orbitmq/result.h"

namespace orbitmq {

// How much of a limit each holder uses. A holder is a connection's address, a host or a group.
using LimitUsage = std::map<std::string, int64_t, std::less<>>;

// Who demands a share of a limit. The views must stay valid only during the call.
struct Holder {
  std::string_view name{};  // A connection's address, a host or a group. If empty, only `user` has a share.
  std::string_view user{};  // Empty without access control.
};
// The holder for the server itself and for super users' administration. It is exempt from the fair shares.
inline constexpr Holder kPrivileged;

// What one user is known to hold of a limit, and what all other users are.
struct UserUsage {
  static UserUsage Of(std::string_view user, const LimitUsage& by_user);
  int64_t own = 0;
  int64_t others = 0;
};

// Admission control for one resource that clients share.
//
// Any holder may use the first 90 % of the capacity. The rest is reserved for holders that have less than a
// thousandth of it, so that a few large consumers cannot lock out a newcomer. In addition, a user may
// hold 95 % of what the other users leave, however many connections they open. Use that no user is known to
// hold, for example after a restart, counts against each user who has more than a thousandth (decision 0125).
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
    // Holder::user. Valid until this reservation is released.
    std::string_view user() const {
      return limit_ != nullptr && user_ ? (*user_)->first : std::string_view();
    }

   private:
    friend class SharedLimit;
    std::shared_ptr<SharedLimit> limit_;
    LimitUsage::iterator holder_{};
    std::optional<LimitUsage::iterator> user_;
    int64_t amount_ = 0;
  };

  SharedLimit(const LimitSpec& spec, int64_t capacity) : spec_(spec), capacity_(capacity) {}

  const LimitSpec& spec() const { return spec_; }
  int64_t capacity() const { return capacity_.load(std::memory_order_relaxed); }
  // A lower capacity takes nothing away; it only rejects new demands.
  void set_capacity(int64_t capacity) { capacity_.store(capacity, std::memory_order_relaxed); }

  // `amount` must be positive.
  Result<Reservation> Reserve(Holder holder, int64_t amount = 1);
  // For a resource that is already in use. Always succeeds.
  Reservation ForceReserve(Holder holder, int64_t amount = 1);
  // Checks a demand that ForceReserve will record later. Until then a user can exceed their share, so the
  // excess of the largest user does not count against the others.
  Status CheckReserve(Holder holder, int64_t amount = 1);

  // Attributes a reservation that has no user to `user`. Fails, changing nothing, if that exceeds their
  // share.
  Status AssignUser(Reservation& reservation, std::string_view user);

  // Admits `amount` new entries to a table that has `used`. The fair share applies to everything that the
  // connection has created until ForgetCreator is called, and to everything that the user has created since
  // startup.
  Status AdmitCreation(Holder creator, int64_t used, int64_t amount = 1);
  // The size up to which `creator` may grow such a table. For an owner whose `used` lags behind its
  // admissions.
  int64_t CeilingOf(Holder creator, int64_t used) const;
  void ForgetCreator(std::string_view creator);

  struct Demand {
    Holder holder;
    int64_t used = 0;  // By all holders.
    int64_t held = 0;  // By this holder.
    int64_t amount = 1;
    UserUsage user{};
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
  // What each user has reserved, or has created since startup.
  LimitUsage UsageByUser() const;

 private:
  static int64_t AmountOf(const LimitUsage& usage, std::string_view holder);
  int64_t AvailableToHolder(const Demand& demand) const;
  int64_t AvailableToUser(const Demand& demand) const;
  Demand DemandOf(Holder holder, int64_t amount) const ORBITMQ_REQUIRES(mutex_);
  Demand CreationDemandOf(Holder creator, int64_t used, int64_t amount) const ORBITMQ_REQUIRES(mutex_);
  Reservation Add(Holder holder, int64_t amount) ORBITMQ_REQUIRES(mutex_);
  LimitUsage::iterator ChargeUser(std::string_view user, int64_t amount) ORBITMQ_REQUIRES(mutex_);

  const LimitSpec& spec_;
  std::atomic<int64_t> capacity_;
  std::atomic<int64_t> rejections_{0};
  mutable Mutex mutex_;
  int64_t reserved_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  LimitUsage reserved_by_holder_ ORBITMQ_GUARDED_BY(mutex_);
  LimitUsage created_by_holder_ ORBITMQ_GUARDED_BY(mutex_);
  LimitUsage by_user_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t users_total_ ORBITMQ_GUARDED_BY(mutex_) = 0;  // The sum of by_user_.
};

// For a limit that is enforced by closing connections: reorders `items`, which must have the worst first, so
// that each step takes from the user who still holds the most. An item needs the members `user`, `bytes` and
// `rank`; those without a user rank by their own bytes.
template <class Item>
void SortByUsersRemainder(std::vector<Item>& items) {
  std::map<std::string, size_t, std::less<>> remainder;
  for (auto item = items.rbegin(); item != items.rend(); ++item)
    item->rank = item->user.empty() ? item->bytes : remainder[item->user] += item->bytes;
  if (!remainder.empty()) std::ranges::stable_sort(items, std::greater<>(), &Item::rank);
}

}  // namespace orbitmq
