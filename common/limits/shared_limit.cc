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

// A user's share of the `left` that other users do not hold.
int64_t UserShareOf(int64_t left) { return std::max<int64_t>(0, left - left / 20); }

LimitUsage::iterator FindOrAdd(LimitUsage& usage, std::string_view holder) {
  const auto found = usage.lower_bound(holder);
  return found != usage.end() && found->first == holder ? found : usage.emplace_hint(found, holder, 0);
}

}  // namespace

UserUsage UserUsage::Of(std::string_view user, const LimitUsage& by_user) {
  UserUsage usage;
  for (const auto& [name, amount] : by_user) (name == user ? usage.own : usage.others) += amount;
  return usage;
}

SharedLimit::Reservation& SharedLimit::Reservation::operator=(Reservation&& other) noexcept {
  if (this != &other) {
    Release();
    limit_ = std::move(other.limit_);
    holder_ = other.holder_;
    user_ = other.user_;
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
  if (!user_) return;
  limit->users_total_ -= amount_;
  if (((*user_)->second -= amount_) == 0) limit->by_user_.erase(*user_);
}

int64_t SharedLimit::AmountOf(const LimitUsage& usage, std::string_view holder) {
  const auto found = usage.find(holder);
  return found == usage.end() ? 0 : found->second;
}

int64_t SharedLimit::Available(const Demand& demand) const {
  return std::min(AvailableToHolder(demand), AvailableToUser(demand));
}

int64_t SharedLimit::AvailableToUser(const Demand& demand) const {
  if (demand.holder.user.empty()) return INT64_MAX;
  // Counts of creations ignore deletions, so they may exceed what is in use.
  const int64_t held = std::max(std::min(demand.user.own, demand.used), demand.used - demand.user.others);
  return std::max({int64_t{0}, UserShareOf(capacity() - (demand.used - held)) - held,
                   capacity() / kNewcomerShareDivisor - demand.user.own});
}

int64_t SharedLimit::AvailableToHolder(const Demand& demand) const {
  const int64_t total = capacity();
  const bool may_use_reserve =
      demand.holder.name.empty() || demand.held < std::max<int64_t>(1, total / kNewcomerShareDivisor);
  return std::max<int64_t>(0, total - (may_use_reserve ? 0 : total / kReserveDivisor) - demand.used);
}

Status SharedLimit::Check(const Demand& demand) {
  if (demand.amount <= Available(demand)) return {};
  CountRejection();
  const int64_t total = capacity();
  std::string text = StrCat("the limit ", spec_.name, " is reached: ", demand.used, " of ", total,
                            " are in use (", spec_.option, ")");
  if (demand.used + demand.amount <= total && demand.amount > AvailableToUser(demand)) {
    StrAppend(text, ", and the rest is reserved for other users because this user accounts for ",
              demand.user.own);
  } else if (demand.used + demand.amount <= total) {
    StrAppend(text, ", and the rest is reserved for other clients because ", Printable(demand.holder.name),
              " accounts for ", demand.held);
  }
  return {StatusCode::kResourceExhausted, StrCat(text, "; ", spec_.remedy)};
}

SharedLimit::Demand SharedLimit::DemandOf(Holder holder, int64_t amount) const {
  const int64_t own = AmountOf(by_user_, holder.user);
  return {holder, reserved_, AmountOf(reserved_by_holder_, holder.name), amount, {own, users_total_ - own}};
}

LimitUsage::iterator SharedLimit::ChargeUser(std::string_view user, int64_t amount) {
  const auto entry = FindOrAdd(by_user_, user);
  entry->second += amount;
  users_total_ += amount;
  return entry;
}

SharedLimit::Reservation SharedLimit::Add(Holder holder, int64_t amount) {
  ORBITMQ_CHECK(amount > 0, "a reservation must not be empty");
  Reservation reservation;
  reservation.limit_ = shared_from_this();
  reservation.holder_ = FindOrAdd(reserved_by_holder_, holder.name);
  reservation.amount_ = amount;
  reservation.holder_->second += amount;
  if (!holder.user.empty()) reservation.user_ = ChargeUser(holder.user, amount);
  reserved_ += amount;
  return reservation;
}

Result<SharedLimit::Reservation> SharedLimit::Reserve(Holder holder, int64_t amount) {
  const MutexLock lock(mutex_);
  if (Status s = Check(DemandOf(holder, amount)); !s.ok()) return s;
  return Add(holder, amount);
}

SharedLimit::Reservation SharedLimit::ForceReserve(Holder holder, int64_t amount) {
  const MutexLock lock(mutex_);
  return Add(holder, amount);
}

Status SharedLimit::CheckReserve(Holder holder, int64_t amount) {
  const MutexLock lock(mutex_);
  Demand demand = DemandOf(holder, amount);
  if (amount <= Available(demand)) return {};
  const auto largest = std::ranges::max_element(by_user_, {}, &LimitUsage::value_type::second);
  if (largest != by_user_.end() && largest->first != holder.user) {
    const int64_t rest = reserved_ - largest->second;
    const int64_t excess = std::max<int64_t>(0, largest->second - UserShareOf(capacity() - rest));
    demand.used -= excess;
    demand.user.others -= excess;
  }
  return Check(demand);
}

Status SharedLimit::AssignUser(Reservation& reservation, std::string_view user) {
  const MutexLock lock(mutex_);
  ORBITMQ_CHECK(reservation.limit_.get() == this && !reservation.user_, "the reservation must have no user");
  Demand demand = DemandOf({.user = user}, reservation.amount_);
  demand.used -= reservation.amount_;
  if (Status s = Check(demand); !s.ok()) return s;
  reservation.user_ = ChargeUser(user, reservation.amount_);
  return {};
}

SharedLimit::Demand SharedLimit::CreationDemandOf(Holder creator, int64_t used, int64_t amount) const {
  Demand demand = DemandOf(creator, amount);
  demand.used = used;
  demand.held = AmountOf(created_by_holder_, creator.name);
  return demand;
}

int64_t SharedLimit::CeilingOf(Holder creator, int64_t used) const {
  const MutexLock lock(mutex_);
  return used + Available(CreationDemandOf(creator, used, 1));
}

Status SharedLimit::AdmitCreation(Holder creator, int64_t used, int64_t amount) {
  const MutexLock lock(mutex_);
  if (Status s = Check(CreationDemandOf(creator, used, amount)); !s.ok()) return s;
  FindOrAdd(created_by_holder_, creator.name)->second += amount;
  if (!creator.user.empty()) ChargeUser(creator.user, amount);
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

LimitUsage SharedLimit::UsageByUser() const {
  const MutexLock lock(mutex_);
  return by_user_;
}

}  // namespace orbitmq
