// SPDX-License-Identifier: Apache-2.0
#include "common/limits/shared_limit.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/strings.h"

namespace orbitmq {
namespace {

constexpr int64_t kReserveDivisor = 10;
constexpr int64_t kNewcomerShareDivisor = 1000;

LimitUsage::iterator FindOrAdd(LimitUsage& usage, std::string_view holder) {
  const auto found = usage.lower_bound(holder);
  return found != usage.end() && found->first == holder ? found : usage.emplace_hint(found, holder, 0);
}

}  // namespace

SharedLimit::Reservation& SharedLimit::Reservation::operator=(Reservation&& other) noexcept {
  if (this != &other) {
    Release();
    limit_ = std::move(other.limit_);
    holder_ = other.holder_;
    amount_ = other.amount_;
  }
  return *this;
}

void SharedLimit::Reservation::Release() noexcept {
  const std::shared_ptr<SharedLimit> limit = std::move(limit_);
  if (limit == nullptr) return;
  const MutexLock lock(limit->mutex_);
  limit->reserved_ -= amount_;
  if ((holder_->second -= amount_) == 0) limit->reserved_by_holder_.erase(holder_);
}

int64_t SharedLimit::AmountOf(const LimitUsage& usage, std::string_view holder) {
  const auto found = usage.find(holder);
  return found == usage.end() ? 0 : found->second;
}

int64_t SharedLimit::Available(const Demand& demand) const {
  const int64_t total = capacity();
  const bool may_use_reserve =
      demand.holder == kPrivileged || demand.held < std::max<int64_t>(1, total / kNewcomerShareDivisor);
  return std::max<int64_t>(0, total - (may_use_reserve ? 0 : total / kReserveDivisor) - demand.used);
}

Status SharedLimit::Check(const Demand& demand) {
  if (demand.amount <= Available(demand)) return {};
  CountRejection();
  const int64_t total = capacity();
  std::string text = StrCat("the limit ", spec_.name, " is reached: ", demand.used, " of ", total,
                            " are in use (", spec_.option, ")");
  if (demand.used + demand.amount <= total) {
    StrAppend(text, ", and the rest is reserved for other clients because ", Printable(demand.holder),
              " accounts for ", demand.held);
  }
  return {StatusCode::kResourceExhausted, StrCat(text, "; ", spec_.remedy)};
}

SharedLimit::Reservation SharedLimit::Add(std::string_view holder, int64_t amount) {
  ORBITMQ_CHECK(amount > 0, "a reservation must not be empty");
  Reservation reservation;
  reservation.limit_ = shared_from_this();
  reservation.holder_ = FindOrAdd(reserved_by_holder_, holder);
  reservation.amount_ = amount;
  reservation.holder_->second += amount;
  reserved_ += amount;
  return reservation;
}

Result<SharedLimit::Reservation> SharedLimit::Reserve(std::string_view holder, int64_t amount) {
  const MutexLock lock(mutex_);
  if (Status s = Check({holder, reserved_, AmountOf(reserved_by_holder_, holder), amount}); !s.ok()) return s;
  return Add(holder, amount);
}

SharedLimit::Reservation SharedLimit::ForceReserve(std::string_view holder, int64_t amount) {
  const MutexLock lock(mutex_);
  return Add(holder, amount);
}

Status SharedLimit::CheckReserve(std::string_view holder, int64_t amount) {
  const MutexLock lock(mutex_);
  return Check({holder, reserved_, AmountOf(reserved_by_holder_, holder), amount});
}

Status SharedLimit::AdmitCreation(std::string_view creator, int64_t used, int64_t amount) {
  const MutexLock lock(mutex_);
  if (Status s = Check({creator, used, AmountOf(created_by_holder_, creator), amount}); !s.ok()) return s;
  FindOrAdd(created_by_holder_, creator)->second += amount;
  return {};
}

void SharedLimit::ForgetCreator(std::string_view creator) {
  const MutexLock lock(mutex_);
  const auto found = created_by_holder_.find(creator);
  if (found != created_by_holder_.end()) created_by_holder_.erase(found);
}

int64_t SharedLimit::reserved() const {
  const MutexLock lock(mutex_);
  return reserved_;
}

LimitUsage SharedLimit::ReservedByHolder() const {
  const MutexLock lock(mutex_);
  return reserved_by_holder_;
}

}  // namespace orbitmq
