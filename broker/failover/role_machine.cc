// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/role_machine.h"

#include <utility>

#include "broker/metadata/saves.h"
#include "common/base/check.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

RoleView::State ViewStateOf(RoleState state) {
  switch (state) {
    case RoleState::kMaster:
      return RoleView::State::kMaster;
    case RoleState::kStarting:
      return RoleView::State::kStarting;
    case RoleState::kUndecided:
      return RoleView::State::kUndecided;
    case RoleState::kSteppedDown:
      return RoleView::State::kSteppedDown;
    case RoleState::kSlave:
    case RoleState::kPromoting:
    case RoleState::kDemoting:
      break;
  }
  return RoleView::State::kSlave;
}

// Until a master has verified that it may lead, it must reject clients that still know its address. Without
// NameServers it cannot discover another master, so it leads immediately.
RoleState InitialState(const ReplicaDependencies& deps) {
  if (deps.options.Get()->broker_role == BrokerRole::kSlave) return RoleState::kSlave;
  return deps.options.Get()->namesrv_addr.empty() ? RoleState::kMaster : RoleState::kStarting;
}

}  // namespace

bool IsLegalTransition(RoleState from, RoleState to) {
  using enum RoleState;
  if (from == to) return true;
  switch (from) {
    case kSlave:  // Under a controller, a slave passes through kDemoting to change its id.
      return to == kPromoting || to == kDemoting;
    case kPromoting:
      return to == kMaster || to == kSlave || to == kDemoting;
    case kStarting:  // Not kDemoting, which would interfere with the log comparison.
      return to == kMaster || to == kUndecided || to == kSteppedDown;
    case kUndecided:
      return to == kStarting || to == kSteppedDown || to == kDemoting;
    case kSteppedDown:
      return to == kStarting || to == kDemoting;
    case kMaster:  // kStarting: a master without NameServers begins in kMaster.
      return to == kDemoting || to == kSteppedDown || to == kStarting;
    case kDemoting:  // Every target except kSlave follows a demotion that failed in the store.
      return to == kSlave || to == kPromoting || to == kStarting || to == kSteppedDown;
  }
  return false;
}

bool HasReplicated(const ReplicaDependencies& deps) {
  return deps.env.files().Exists(
      store::PathOf(deps.options.Get()->store_path_root_dir, store::StoreFile::kReplicated));
}

RoleMachine::RoleMachine(const ReplicaDependencies& deps)
    : deps_(deps),
      state_(InitialState(deps)),
      log_unverified_(!HasReplicated(deps)),
      was_alone_(log_unverified_.load()),
      carried_fences_(deps) {
  deps_.role_view.state_.store(ViewStateOf(state_));
}

void RoleMachine::TransitionTo(RoleState next) {
  CHECK_ON(deps_.loop);
  ORBITMQ_CHECK(IsLegalTransition(state_, next), "illegal broker role transition");
  if (state_ == RoleState::kMaster && next == RoleState::kDemoting) {
    deps_.role_view.demoted_at_.store(deps_.env.clock().Monotonic(), std::memory_order_relaxed);
  }
  state_ = next;
  // A waiting master keeps its RoleView state. With the slave state it could register, and since its options
  // still declare it a master, it would replace the active master.
  if (next == RoleState::kDemoting && deps_.role_view.awaits_operator()) return;
  deps_.role_view.state_.store(ViewStateOf(next), std::memory_order_relaxed);
}

void RoleMachine::EndChange() {
  ORBITMQ_CHECK(changing_.exchange(false), "EndChange called without a change in progress");
}

Async<Done> RoleMachine::Promote(BrokerRole role, const PromotionSteps& steps) {
  ORBITMQ_CHECK(changing() && !deps_.services.active(),
                "Promote requires BeginChange and stopped master services");
  TransitionTo(RoleState::kPromoting);
  const auto clamp_progress = [this] {
    return ClampProgressToLog(deps_.offsets, deps_.services, deps_.store).status();
  };
  const Result<Done> clamped = co_await RunOn(deps_.disk, clamp_progress);
  if (!clamped.ok() && steps.on_save_failed) steps.on_save_failed();
  if (!clamped.ok()) co_return clamped;
  Result<Done> leads = co_await Await<Done>(
      [&](auto done) { deps_.ha.ChangeRole(store::LogRole::kLeader, {}, std::move(done)); });
  if (leads.ok() && steps.may_lack_messages) {
    // The next steps destroy the evidence, and may fail before the fences are saved.
    leads = co_await RunOn(deps_.disk, [this] {
      deps_.boot.MarkReuse(deps_.store.watermarks().appended);
      return Status();
    });
  }
  if (leads.ok() && steps.after_store_promoted) {
    leads = co_await Await<Done>([&](auto done) { steps.after_store_promoted(std::move(done)); });
  }
  if (!leads.ok()) co_return leads;
  Status prepared;
  const Result<Done> updated = co_await RunOn(deps_.worker, [&] {
    if (steps.before_tables_promoted) prepared = steps.before_tables_promoted();
    if (!prepared.ok()) return prepared;
    ApplyRole(role, kMasterId);
    return steps.after_tables_promoted ? steps.after_tables_promoted() : Status();
  });
  if (!prepared.ok()) co_return prepared;
  // The replay may have raised offsets, and replication ran until the store changed its role.
  const Result<Done> clamped_again = co_await RunOn(deps_.disk, [&] {
    const Status status = clamp_progress();
    log_unverified_.store(!HasReplicated(deps_));
    const bool fences_due = steps.may_lack_messages || deps_.boot.reused_from();
    return fences_due ? CombineStatuses(status, FenceOffsets()) : status;
  });
  // Continue despite an error: redelivering some messages is better than having no master.
  if (const Status status = updated.ok() ? clamped_again.status() : updated.status(); !status.ok()) {
    deps_.env.log().Error("failed to update consumer offsets during promotion",
                          {{"error", status.ToString()}});
  }
  co_return Done{};
}

Status RoleMachine::FenceOffsets() {
  BootFile& boot = deps_.boot;
  boot.MarkReuse(deps_.store.watermarks().appended);
  return deps_.offsets.Fence(deps_.store, *boot.reused_from(), [&boot] { return boot.Clear(); });
}

void RoleMachine::BecomeMaster() {
  ORBITMQ_CHECK(deps_.options.Get()->broker_role != BrokerRole::kSlave, "only a promoted broker leads");
  using enum OffsetFences::Log;
  const OffsetFences::Log log = log_unverified_.exchange(false) ? kUnverified : kComplete;
  std::function<OffsetFences::Earlier(OffsetFences::QueueEnds)> carry;
  if (was_alone_ && log == kUnverified) {
    carry = std::bind_front(&CarriedFences::Begin, &carried_fences_);
  } else {
    carried_fences_.End();
  }
  deps_.offsets.fences().BeginServing(deps_.store, log, carry);
  deps_.services.SetActive(true);
  TransitionTo(RoleState::kMaster);
}

void RoleMachine::BlockLeadership(RoleState state) {
  ORBITMQ_CHECK(
      ViewStateOf(state) != RoleView::State::kMaster && ViewStateOf(state) != RoleView::State::kSlave,
      "BlockLeadership requires kStarting, kUndecided or kSteppedDown");
  TransitionTo(state);
  if (!deps_.services.active()) return;
  EndServices();
  deps_.parked_requests.RedirectToMaster();
}

void RoleMachine::BeginDemotion() {
  ORBITMQ_CHECK(changing(), "BeginDemotion requires BeginChange");
  TransitionTo(RoleState::kDemoting);
  EndServices();
}

Async<Done> RoleMachine::DrainServices() {
  EndServices();
  co_return co_await Await<Done>([&](auto done) { deps_.services.WhenDrained(AsTask(std::move(done))); });
}

Async<Done> RoleMachine::Demote(BrokerId id, Duration drain) {
  ORBITMQ_CHECK(state_ == RoleState::kDemoting, "Demote requires BeginDemotion");
  const Result<Done> follows = co_await Await<Done>(
      [&](auto done) { deps_.ha.ChangeRole(store::LogRole::kFollower, drain, std::move(done)); });
  if (!follows.ok()) co_return follows;
  // All messages that the services re-appended are now on disk. The next master resumes from the saved
  // progress; if saving fails, it repeats some work.
  (void)co_await Await<Done>([&](auto done) { deps_.services.Save(std::move(done)); });
  const Result<Done> applied = co_await Reconfigure(BrokerRole::kSlave, id);
  if (!applied.ok()) co_return applied;
  TransitionTo(RoleState::kSlave);
  deps_.parked_requests.RedirectToMaster();
  co_return Done{};
}

Async<Done> RoleMachine::Reconfigure(BrokerRole role, BrokerId id) {
  co_return co_await RunOn(deps_.worker, [&] {
    ApplyRole(role, id);
    return Status();
  });
}

void RoleMachine::ApplyRole(BrokerRole role, BrokerId id) {
  CHECK_ON(deps_.worker);
  BrokerOptions options = *deps_.options.Get();
  options.broker_role = role;
  options.broker_id = id;
  deps_.store.replication().SetAckPolicy(ToAckPolicy(options));
  deps_.options.Set(std::move(options));
  if (role == BrokerRole::kSlave) deps_.offsets.fences().DropProvisionalFences();
  for (const TableRow& row : deps_.tables) row.table.SetFollower(role == BrokerRole::kSlave);
}

void RoleMachine::ActAsMaster() {
  CHECK_ON(deps_.loop);
  ORBITMQ_CHECK(state_ == RoleState::kSlave, "only a slave acts as master");
  deps_.services.SetActive(true);
}

}  // namespace orbitmq::broker
