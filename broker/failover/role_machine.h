// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "broker/failover/carried_fences.h"
#include "broker/failover/replica_dependencies.h"
#include "common/env/async.h"

namespace orbitmq::broker {

enum class RoleState : uint8_t {
  kSlave,
  kPromoting,    // A former slave that does not serve as master yet.
  kStarting,     // A master that is checking whether it may lead.
  kUndecided,    // A master whose log has no record in common with its slave's. An operator must choose.
  kSteppedDown,  // A master that found a newer master in its group and waits for it to stop.
  kMaster,
  kDemoting,  // No longer serves as master, but does not follow yet.
};

// Whether RoleMachine allows this transition. Staying in a state is always allowed.
bool IsLegalTransition(RoleState from, RoleState to);
// Whether another replica has shared this broker's log. Blocks.
bool HasReplicated(const ReplicaDependencies& deps);

// The sole owner of the broker's role. Only this class updates the copies of the role that other components
// read: RoleView, brokerRole and brokerId in the options, the roles of the store and the tables, and
// whether the master services run. A RolePolicy decides when to change. An illegal transition is a bug and
// aborts the process.
//
//   kSlave -> kPromoting -> kMaster -> kDemoting -> kSlave
//   kStarting, kUndecided and kSteppedDown precede kMaster, in static replica groups only.
//
// Threads: the loop, except where noted.
// Invariants:
//   1. The broker accepts sends only in kMaster, where its store is the leader.
//   2. The master services run only in kMaster, or in kSlave on an acting master.
//   3. One change runs at a time.
class RoleMachine final {
 public:
  // Starts in the configured role. `deps` must outlive this object.
  explicit RoleMachine(const ReplicaDependencies& deps);

  RoleState state() const { return state_; }
  const RoleView& role_view() const { return deps_.role_view; }  // Threads: any.

  // A policy brackets each change with BeginChange and EndChange. BeginChange returns false if a change is in
  // progress or the broker is stopping. Threads: any.
  bool BeginChange() { return !stopping_.load() && !changing_.exchange(true); }
  void EndChange();
  bool changing() const { return changing_.load(); }
  void BeginStop() { stopping_.store(true); }
  bool stopping() const { return stopping_.load(); }

  void SetIsolated(bool isolated) { deps_.role_view.isolated_.store(isolated); }
  void SetAwaitsControllers(bool awaits) { deps_.role_view.awaits_controllers_.store(awaits); }

  // Policy-specific steps of a promotion. Each step may be null.
  struct PromotionSteps {
    std::function<void()> on_save_failed{};  // On the loop, if ClampProgressToLog aborts the promotion.
    std::function<void(Completion<Done>)>
        after_store_promoted{};  // On the loop. An error aborts the promotion.
    // On the worker, while the tables still follow. An error aborts the promotion.
    std::function<Status()> before_tables_promoted{};
    std::function<Status()> after_tables_promoted{};  // On the worker. An error is only logged.
    bool may_lack_messages = false;  // That consumers have seen. Their offsets are then fenced.
  };
  // Enters kPromoting, runs ClampProgressToLog, and switches the store and the tables to the leader role.
  // After an error the state remains kPromoting. `steps` must outlive the operation.
  Async<Done> Promote(BrokerRole role, const PromotionSteps& steps);
  // Fences the consumer offsets, and clears the boot file once the fences are saved. After an error they are
  // in effect and saved later. Blocks: call it on the disk executor, or during startup.
  Status FenceOffsets();
  // Call if the log had lost records that another replica still had. It may have lost more.
  void DistrustLog() { log_unverified_.store(true); }
  CarriedFences& carried_fences() { return carried_fences_; }
  // Returns to kSlave after the store failed to become the leader.
  void AbortPromotion() { TransitionTo(RoleState::kSlave); }
  // Enters kMaster: starts the master services and accepts sends.
  void BecomeMaster();
  // Enters kStarting, kUndecided or kSteppedDown.
  void BlockLeadership(RoleState state);

  // Enters kDemoting: rejects sends and signals the master services to stop.
  void BeginDemotion();
  // Stops the master services and waits for their last append.
  Async<Done> DrainServices();
  // Completes a demotion. Slaves have up to `drain` to fetch the log tail. After an error the state remains
  // kDemoting and the store remains the leader.
  Async<Done> Demote(BrokerId id, Duration drain);

  // Changes a master's brokerRole or a slave's id.
  Async<Done> Reconfigure(BrokerRole role, BrokerId id);
  // Starts the master services on a slave (enableSlaveActingMaster).
  void ActAsMaster();
  void EndServices() { deps_.services.SetActive(false); }

 private:
  void TransitionTo(RoleState next);
  // On the worker.
  void ApplyRole(BrokerRole role, BrokerId id);

  const ReplicaDependencies& deps_;
  RoleState state_;
  // No other replica vouches for the log, so the next BecomeMaster takes provisional fences. They would be
  // wrong after an ordinary restart or failover of a replica, because slaves give out offsets too.
  std::atomic<bool> log_unverified_;
  const bool was_alone_;  // At startup, the log had never been replicated.
  CarriedFences carried_fences_;
  std::atomic<bool> changing_{false};
  std::atomic<bool> stopping_{false};
};

}  // namespace orbitmq::broker
