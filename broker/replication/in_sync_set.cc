// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/in_sync_set.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "common/base/injected_bug.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker {
namespace {

// In-sync replicas learn of the election at the same time as the master, and have this long to connect.
constexpr Duration kInSyncConnectGrace = std::chrono::milliseconds(500);
// Without this delay, an intermittently slow slave would stall sends repeatedly.
constexpr Duration kRejoinDelayIfSlow = std::chrono::seconds(5);
constexpr Duration kRejoinDelayIfRejected = std::chrono::milliseconds(500);
constexpr Duration kSampleEndEvery = std::chrono::milliseconds(20);
constexpr Duration kProposalRetryDelay = std::chrono::milliseconds(100);

}  // namespace

InSyncSet::InSyncSet(BrokerId self, proto::SyncStateSet agreed, const LogEndSample& now)
    : self_(self), inherited_log_end_(now.end), epoch_start_time_(now.time), agreed_set_(std::move(agreed)) {
  agreed_set_.sync_state_set.insert(self_);
  for (const BrokerId id : agreed_set_.sync_state_set) {
    if (id != self_) slaves_[id].in_connect_grace = true;
  }
}

void InSyncSet::Connected(BrokerId id, Kind kind, LogOffset offset, const LogEndSample& now) {
  Slave& slave = slaves_[id];
  slave = {.connected = true,
           .kind = kind,
           .acked = offset,
           .progress_at = now.time,
           .catch_up_target = now.end,
           .catch_up_target_time = now.time,
           .excluded_until = slave.excluded_until,
           .heard_at = now.time};
}

bool InSyncSet::Acked(BrokerId id, LogOffset offset, const LogEndSample& now) {
  Slave& slave = slaves_[id];
  if (offset <= slave.acked) return false;
  slave.acked = offset;
  slave.progress_at = now.time;
  if (offset >= slave.catch_up_target) OnReachedTarget(id, slave, now);
  return slave.joining;
}

void InSyncSet::OnReachedTarget(BrokerId id, Slave& slave, const LogEndSample& now) {
  const bool near_log_end = slave.acked >= now.end || now.time - slave.catch_up_target_time <= kJoinLagMax;
  if (near_log_end) slave.slow = false;
  const bool may_join = slave.kind == Kind::kReplica && now.time >= slave.excluded_until && id != set_aside_;
  if (near_log_end && !Contains(id) && may_join) slave.joining = true;
  slave.catch_up_target = now.end;
  slave.catch_up_target_time = now.time;
}

void InSyncSet::Disconnected(BrokerId id) {
  Slave& slave = slaves_[id];
  slave.connected = slave.in_connect_grace = slave.joining = false;
}

void InSyncSet::Heard(BrokerId id, MonoTime now) {
  if (const auto slave = slaves_.find(id); slave != slaves_.end()) slave->second.heard_at = now;
}

InSyncSet::Contact InSyncSet::LastContact(MonoTime now) const {
  std::optional<MonoTime> latest;
  MonoTime earliest = now;
  for (const auto& [id, slave] : slaves_) {
    if (!Contains(id) && !maybe_added_.contains(id)) continue;
    latest = std::max(latest.value_or(slave.heard_at), slave.heard_at);
    earliest = std::min(earliest, slave.heard_at);
  }
  return {latest.value_or(now), earliest};
}

bool InSyncSet::IsWorking(const Slave& slave) const {
  // A slave that reconnects with less than the confirmed offset has lost its log tail.
  return slave.in_connect_grace ||
         (slave.connected && slave.kind == Kind::kReplica && !slave.slow && slave.acked >= confirmed_);
}

bool InSyncSet::MustWaitFor(BrokerId id, const Slave& slave) const {
  if (BugInjected(Bug::kShrinkUnapproved) && !IsWorking(slave)) return false;
  return slave.joining || Contains(id) || maybe_added_.contains(id);
}

LogOffset InSyncSet::Confirm(LogOffset own_end) {
  LogOffset least = own_end;
  for (const auto& [id, slave] : slaves_) {
    if (MustWaitFor(id, slave)) least = std::min(least, slave.acked);
  }
  confirmed_ = std::max(confirmed_, least);
  return confirmed_;
}

LogOffset InSyncSet::OffsetHeldBy(int32_t count, LogOffset own_end) const {
  std::vector<LogOffset> ends{own_end};
  for (const auto& [id, slave] : slaves_) {
    if (Contains(id)) ends.push_back(slave.acked);
  }
  std::ranges::sort(ends, std::greater<>());
  return std::max(confirmed_, ends[std::min(static_cast<size_t>(count), ends.size()) - 1]);
}

int32_t InSyncSet::working_count() const {
  const auto works = [this](const auto& slave) { return Contains(slave.first) && IsWorking(slave.second); };
  return 1 + static_cast<int32_t>(std::ranges::count_if(slaves_, works));
}

void InSyncSet::TrackOverdue(const Rules& rules, const LogEndSample& now) {
  if (recent_ends_.empty() ||
      (now.end > recent_ends_.back().end && now.time - recent_ends_.back().time >= kSampleEndEvery)) {
    recent_ends_.push_back(now);
  }
  while (!recent_ends_.empty() && now.time - recent_ends_.front().time > rules.wait_max) {
    overdue_below_ = recent_ends_.front().end;
    recent_ends_.pop_front();
  }
}

// The number of working in-sync replicas, including the master, that are not missing any overdue record.
int32_t InSyncSet::CountKeepingUp() const {
  const auto keeps_up = [this](const auto& entry) {
    return Contains(entry.first) && IsWorking(entry.second) && entry.second.acked >= overdue_below_;
  };
  return 1 + static_cast<int32_t>(std::ranges::count_if(slaves_, keeps_up));
}

void InSyncSet::CheckLag(BrokerId id, Slave& slave, const Rules& rules, const LogEndSample& now) {
  if (now.time - epoch_start_time_ > kInSyncConnectGrace) slave.in_connect_grace = false;
  if (!slave.connected) return;
  if (slave.acked >= now.end) {
    slave.progress_at = now.time;
    return OnReachedTarget(id, slave, now);
  }
  // Without enough other replicas, removing this one would turn slow sends into rejected ones.
  const bool holds_up_sends = slave.acked < overdue_below_ && CountKeepingUp() >= rules.min_replicas;
  const bool late = holds_up_sends || now.time - slave.progress_at > rules.stall_max ||
                    now.time - slave.catch_up_target_time > rules.lag_max;
  if (!late || slave.slow || !MustWaitFor(id, slave)) return;
  slave.slow = true;
  slave.joining = false;
  slave.excluded_until = now.time + kRejoinDelayIfSlow;
}

void InSyncSet::SetAsideSlowReplica(const Rules& rules) {
  const BrokerId id = rules.slow_replica;
  const auto slave = slaves_.find(id);
  const bool counted = slave != slaves_.end() && Contains(id) && IsWorking(slave->second);
  set_aside_ = working_count() - (counted ? 1 : 0) >= std::max(2, rules.min_replicas) ? id : 0;
  if (slave != slaves_.end() && set_aside_ == id) slave->second.joining = false;
}

std::set<BrokerId> InSyncSet::DesiredSet(const Rules& rules) const {
  std::set<BrokerId> wanted{self_};
  for (const auto& [id, slave] : slaves_) {
    const bool ready = slave.joining && slave.acked >= std::max(confirmed_, inherited_log_end_);
    if (id != set_aside_ && (Contains(id) ? IsWorking(slave) : ready)) wanted.insert(id);
    if (BugInjected(Bug::kJoinEarly) && slave.connected) wanted.insert(id);
  }
  // Replicas that are currently down have every acknowledged record, so they can be elected when they return.
  if (std::ssize(wanted) < rules.min_replicas) {
    wanted.insert(agreed_set_.sync_state_set.begin(), agreed_set_.sync_state_set.end());
  }
  return wanted;
}

std::optional<proto::SyncStateSet> InSyncSet::ReviewMembership(const Rules& rules, const LogEndSample& now) {
  TrackOverdue(rules, now);
  for (auto& [id, slave] : slaves_) CheckLag(id, slave, rules, now);
  SetAsideSlowReplica(rules);
  std::erase_if(slaves_, [&](const auto& entry) {
    const auto& [id, slave] = entry;
    return !slave.connected && !Contains(id) && !maybe_added_.contains(id) &&
           now.time >= slave.excluded_until;
  });
  if (maybe_added_before_proposal_ || now.time < next_proposal_) return std::nullopt;
  std::set<BrokerId> wanted = DesiredSet(rules);
  const bool removed_slave_returned = std::ranges::any_of(slaves_, [this](const auto& entry) {
    return Contains(entry.first) && entry.second.connected && !set_at_controller_.contains(entry.first);
  });
  // An unchanged set is also proposed if that is the only way to invalidate an earlier proposal.
  if (wanted == agreed_set_.sync_state_set && maybe_added_.empty() && !removed_slave_returned)
    return std::nullopt;
  maybe_added_before_proposal_ = maybe_added_;
  last_proposal_ = wanted;
  for (const BrokerId id : wanted) {
    if (!Contains(id)) maybe_added_.insert(id);
  }
  return proto::SyncStateSet{std::move(wanted), agreed_set_.sync_state_set_epoch};
}

void InSyncSet::OnProposalAccepted(const proto::SyncStateSet& set) {
  UpdateInSyncSet(set);
  maybe_added_before_proposal_.reset();
}

void InSyncSet::OnProposalFailed(const Status& why, MonoTime now) {
  using proto::ResponseCode;
  const int code = why.wire_code();
  const bool rejected =
      code == ResponseCode::kControllerInvalidReplicas || code == ResponseCode::kControllerBrokerNotAlive;
  const bool unsent = code < 0 && why.code() == StatusCode::kFailedPrecondition;
  if (rejected || unsent) maybe_added_ = *maybe_added_before_proposal_;
  // Apache's controller rejects a set that equals its current set with this code. It has then processed all
  // earlier requests.
  if (code == ResponseCode::kControllerAlterSyncStateSetFailed) {
    std::erase_if(maybe_added_, [this](BrokerId id) { return !last_proposal_.contains(id); });
  }
  // Slaves that the controller rejects must not block the removal of others.
  for (auto& [id, slave] : slaves_) {
    if (rejected && std::exchange(slave.joining, false)) slave.excluded_until = now + kRejoinDelayIfRejected;
  }
  maybe_added_before_proposal_.reset();
  next_proposal_ = now + kProposalRetryDelay;
}

void InSyncSet::UpdateInSyncSet(const proto::SyncStateSet& set) {
  if (set.sync_state_set_epoch < agreed_set_.sync_state_set_epoch) return;
  set_at_controller_ = set.sync_state_set;
  if (set.sync_state_set_epoch == agreed_set_.sync_state_set_epoch) return;
  agreed_set_ = set;
  agreed_set_.sync_state_set.insert(self_);
  // Earlier proposals carry an older set epoch, so the controller rejects them from now on.
  maybe_added_.clear();
  if (maybe_added_before_proposal_) maybe_added_before_proposal_->clear();
  for (const BrokerId id : agreed_set_.sync_state_set) {
    if (id != self_) slaves_[id].joining = false;
  }
}

}  // namespace orbitmq::broker
