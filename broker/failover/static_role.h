// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include "broker/failover/replica_context.h"
#include "broker/failover/split_brain_detector.h"
#include "broker/failover/startup_log_check.h"
#include "broker/standby/remote_escape_appender.h"
#include "broker/standby/table_fetch.h"

namespace orbitmq::broker {

// The role policy without controllers: the configuration sets the role, and an operator may change it
// (UPDATE_BROKER_CONFIG; mqadmin switchMaster sends it to two brokers in turn).
//
// A starting master first recovers state from its slaves: the log tail, the offsets that consumers committed
// to them, and the progress of any master services that one of them ran. It then starts its own master
// services.
//
// A slave copies its master's tables. When the master returns, the slave redirects parked consumers to it.
// With enableSlaveActingMaster, the live slave with the smallest id runs the master services while the master
// is down.
//
// Threads: see RolePolicy.
// Invariants:
//   1. A slave starts the master services only after its last known master has failed a probe, because a
//      restarted NameServer lists no brokers for a while.
//   2. Two masters of one replica group do not lead concurrently (split brain), because they would store
//      different messages at the same offsets. A master does not start leading while another broker responds
//      as master, such as a slave that was promoted during its downtime, and it steps down if it finds one
//      later (split_brain_detector.h). Of the two, the more recently promoted master continues.
class StaticRole final : public RolePolicy {
 public:
  StaticRole(ReplicaContext& context, PromotionTime& promotion_time);

  void Start(Task registered) override;
  void MayRegister(const Endpoint& nameserver, Completion<Done> done) override;
  void ChangeRole(BrokerRole role, BrokerId id, Completion<Done> done) override;
  bool operator_change_pending() const override { return role_.changing(); }
  void Stop() override;

  SplitBrainDetector& split_brain() { return split_brain_; }

 private:
  // Routes the messages that master services append: to the local log on a master, and to another broker on a
  // slave.
  class RedirectableAppender final : public store::LogAppender {
   public:
    void SetTarget(store::LogAppender& target) { target_.store(&target); }
    void Append(store::AppendRequest request) override { target_.load()->Append(std::move(request)); }

   private:
    std::atomic<store::LogAppender*> target_{nullptr};
  };
  // Role changes requested by an operator.
  Async<Done> RunChange(BrokerRole role, BrokerId id, Completion<Done> done);
  Async<Done> PerformChange(BrokerRole role, BrokerId id);
  Status CheckChange(BrokerRole role) const;
  Async<Done> RequireMasterDown();
  Async<bool> HasLogOfDemotedMaster();
  void CopyFromDemotedMaster(Completion<Done> done);
  Async<Done> Promote(BrokerRole role);
  Async<Done> Demote(BrokerId id);
  // Resumes the previous role after the store failed to switch to the new one. Returns `why`.
  Async<Done> RevertRole(Status why);
  Async<Done> RegisterWithNameservers();

  // Starts operating in the current role. `ready` is called when clients may discover this broker. By then a
  // master has the newest offsets, except those of slaves that did not respond within kPeerRequestTimeout.
  // While another master is alive, a starting master waits, whereas a slave that is being promoted fails with
  // kFailedPrecondition.
  void EnterRole(Completion<Done> ready);
  // Stops operating in the current role, and waits for its pending table updates to finish.
  Async<Done> LeaveRole();
  bool following() const { return role_entered_ && role_.state() == RoleState::kSlave; }
  bool promoting() const { return role_.state() == RoleState::kPromoting; }

  void DiscoverMembers(Completion<Done> ready);
  // `other_unlisted`: a NameServer responded and lists no other master for this replica group.
  void ProbeOtherMaster(const std::string& other, bool other_unlisted, std::vector<Endpoint> slaves,
                        Completion<Done> ready);
  void StepDown(const OtherMaster& other);
  // Whether the master that this broker stepped down for may still be leading although it does not respond.
  bool OtherMasterMayBeAlive(bool other_unlisted) const;
  void ProbeAgain(Completion<Done> ready);
  // Compares the local log with the slaves' logs before leading. A promoted slave skips the comparison,
  // because the operator chose it with its current log.
  void CompareLogs(std::vector<Endpoint> slaves, Completion<Done> ready);
  void FenceOffsetsIfTailLost();  // Blocks.
  Async<Done> FenceAndMerge(std::vector<Endpoint> slaves, Completion<Done> ready);
  // Merges the tables that the slaves hold for this master, one slave at a time, starting with the last.
  void MergeFromSlaves(std::vector<Endpoint> slaves, Completion<Done> ready);
  void BecomeMaster(Completion<Done> ready);
  void OnReplicaGroupChanged(const ReplicaView& before, const ReplicaView& now);
  void ActAsMasterIfDown();

  static constexpr Duration kPeerRequestTimeout = std::chrono::seconds(2);
  static constexpr Duration kProbeEvery = std::chrono::seconds(1);
  // How long to wait after the other master has stopped responding and is no longer registered, in case it is
  // restarting.
  static constexpr Duration kOtherMasterGracePeriod = std::chrono::seconds(30);
  // How long a master counts as listed after a NameServer last listed it. The NameServer may have restarted,
  // and Apache's brokers take up to 60 s to register again.
  static constexpr Duration kMasterListingTtl = std::chrono::seconds(90);
  // How long slaves have to fetch the log tail before this broker becomes a slave.
  static constexpr Duration kSlaveDrainTimeout = std::chrono::seconds(3);
  // How long a master has to respond on its slave's new connection.
  static constexpr Duration kMasterProbeTimeout = std::chrono::milliseconds(1500);

  ReplicaContext& context_;
  const ReplicaDependencies& deps_;
  RoleMachine& role_;
  PromotionTime& promotion_time_;
  bool recovered_tail_ = false;  // The log tail was recovered from a slave, whose tables may also be newer.
  bool role_entered_ = false;    // EnterRole has succeeded, and the broker is still in that role.
  SplitBrainDetector split_brain_;
  RemoteEscapeAppender escape_route_;
  RedirectableAppender service_appender_;
  StartupLogCheck log_check_;
  TableFetch slave_table_fetch_;
  Endpoint last_master_;  // The last master that this slave followed; port 0 = none yet.
  bool probing_ = false;
  bool split_brain_logged_ = false;
  std::string stepped_down_for_;  // The other master's address; empty: none was found.
  MonoTime other_responded_at_;   // When that broker last responded as master.
  MonoTime other_listed_at_;      // When a NameServer last listed it as master, or none responded.
  bool stopped_ = false;
  Timer probe_timer_;
  // Renewed when the broker leaves a role, so that responses to earlier requests are ignored.
  Lifetime role_lifetime_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
