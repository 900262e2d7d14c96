// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "broker/elected_durability/durable_state.h"
#include "broker/failover/controller_link.h"
#include "broker/failover/initial_groups.h"
#include "broker/failover/master_health.h"
#include "broker/failover/repair_agent.h"
#include "broker/failover/replica_context.h"

namespace orbitmq::broker {

// The role policy under a controller: assumes the role that the controllers have assigned (decision 0106).
// The broker starts as a slave without a master.
//
// Invariants:
//   1. One role change runs at a time. A newer view waits for it to finish, but a deposed master stops
//      serving its slaves immediately.
//   2. A broker leads at most once per epoch, and only in an epoch that is newer than its log.
//   3. A step that fails with a disk error is retried, and the broker accepts no sends in the meantime.
//   4. A broker that has reached neither the controllers' leader nor its master, or as master its in-sync
//      slaves (LeaderTerm::LastContact), for kIsolatedAfter is isolated (RoleView::isolated).
//      With access control, the controllers do not count for a slave whose group has a master.
//      A restart does not help: it serves no client until it has reached the leader.
//   5. A master opens to clients only once it has users and quotas.
//   6. A broker whose release lacks the format level of its cluster neither leads nor follows.
//
// Threads: see RolePolicy.
class ElectedRole final : public RolePolicy {
 public:
  ElectedRole(ReplicaContext& context, ElectionFiles& files, DurableState& durable, GroupTable& groups);

  // `registered` is not called until this broker is the master or follows one.
  void Start(Task registered) override;
  void MayRegister(const Endpoint& nameserver, Completion<Done> done) override;
  // Always fails.
  void ChangeRole(BrokerRole role, BrokerId id, Completion<Done> done) override;
  // Notifies the controllers that this broker should not lead.
  void BeginStop() override { link_.HeartbeatNow(); }
  // Stops replication and disconnects from the controllers, so that they elect a successor immediately.
  void LeaveReplicaGroup() override;
  void StopExecutors() override { link_.StopExecutor(); }

  // Polls the controllers immediately, for example after a role change notification. Threads: any.
  void PollNow() { link_.PollNow(); }
  std::shared_ptr<const EpochHistory> history() const { return files_.history(); }
  const ControllerView& view() const { return view_; }
  MonoTime leader_seen_at() const { return link_.leader_seen_at(); }
  bool awaits_consumer_groups() const { return initial_groups_.pending(); }

 private:
  HeartbeatState BuildHeartbeatState();
  void Tick();
  void CheckIsolation(MonoTime now);
  void OnTablesPolled();
  void PersistLogState();
  void UpdateView(const ControllerView& view);
  void FollowSecondCopy();
  void Reconcile();
  // Runs a role change and then reconciles again, after a short delay if the change failed.
  void StartRoleChange(std::string_view role_name, Async<Done> change);
  Async<Done> RunChange(std::string_view role_name, Async<Done> change);
  bool IsElected() const;
  void RegisterWithNameservers();

  Async<Done> Promote();
  Status ReplayMetadata(int32_t epoch);
  Status ReplayOffsets();
  void RestoreTopics();
  void ServeSlaves(const ControllerView& view);
  void OpenToClients(int32_t epoch);

  Async<Done> StepDown();
  Async<Done> Demote();
  void FollowMaster();
  void QueryMasterAddress();

  ReplicaContext& context_;
  const ReplicaDependencies& deps_;
  RoleMachine& role_;
  ElectionFiles& files_;
  DurableState& durable_;
  InitialGroups initial_groups_;
  RepairAgent repairs_{deps_};
  std::optional<store::TopicCommand> unfinished_topic_command_;  // Set by ReplayOffsets for OpenToClients.
  ControllerView view_;
  int32_t maybe_unclean_epoch_ = 0;    // Stands in for unclean_epoch under Apache's controllers.
  BrokerId elected_as_id_ = 0;         // The broker id under which this broker was elected.
  int32_t epoch_awaiting_tables_ = 0;  // The epoch in which OpenToClients waits for users and quotas.
  MonoTime leading_since_;
  int32_t followed_epoch_ = 0;  // The epoch whose master is being followed or queried for its address.
  MonoTime following_since_;
  MonoTime last_contact_at_;        // With a server that counts against isolation.
  Lifetime master_query_lifetime_;  // Guards the queries to that master.
  Task on_registered_;
  Timer query_retry_;
  Timer tick_;
  LogThrottle failure_throttle_;
  // Read by BuildHeartbeatState on the link's executor, which also owns health_ and unfit_logged_.
  std::atomic<int32_t> leading_epoch_{0};  // The epoch in which slaves are served; 0 = none.
  std::atomic<int32_t> resigned_epoch_;
  // Why the last promotion failed on the disk. Reported, so that the controllers elect another broker.
  std::atomic<const char*> promotion_failure_{nullptr};
  std::atomic<Duration> epoch_save_time_{Duration(0)};
  std::atomic<uint64_t> last_led_log_generation_{0};  // The log generation when this broker last led.
  std::atomic<LogOffset> log_begin_at_election_{};
  std::atomic<MonoTime> loop_alive_at_;
  MasterHealth health_;
  bool unfit_logged_ = false;
  Lifetime lifetime_;
  ControllerLink link_;
};

}  // namespace orbitmq::broker
