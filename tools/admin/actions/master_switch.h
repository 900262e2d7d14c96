// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/endpoint.h"
#include "common/base/ids.h"
#include "orbitmq/result.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"

namespace orbitmq::tools {

// The replica group state that `switchMaster` collects, and the plan derived from it. This file does no I/O.

inline constexpr char kSlaveRole[] = "SLAVE";
inline constexpr char kAsyncMasterRole[] = "ASYNC_MASTER";
inline constexpr char kSyncMasterRole[] = "SYNC_MASTER";

struct ProbedReplica {
  BrokerId id = 0;  // As registered with the NameServers.
  Endpoint address{};
  Status probe_status{};
  std::string name{};  // brokerName.
  std::string role{};  // brokerRole from its configuration.
  // True if the broker can change its role at run time. Only OrbitMQ brokers can; Apache brokers merely store
  // the new setting.
  bool can_change_role = false;
  bool has_controller = false;  // Its role is managed by controllers.
  proto::HARuntimeInfo replication{};
  std::string
      master_ha_address{};  // For a slave: its master's replication address, even if the master is down.

  bool is_master() const { return probe_status.ok() && replication.master; }
  // The end of the broker's log.
  int64_t log_end() const;
};

struct SwitchOptions {
  std::string target{};  // The id or address of the new master; if empty, the best slave is chosen.
  std::string role{};    // The role of the new master; if empty, the old master's, or SYNC_MASTER.
  bool force = false;    // Switch even if the master is down.
};

struct SwitchPlan {
  std::optional<size_t> master{};  // nullopt if the master is down.
  size_t target = 0;
  std::string role{};       // The target's role after the switch.
  std::string data_loss{};  // Describes the messages that may be lost; empty if there are none.
  // The lost master was the target's only partner, so the target must stop waiting for a second copy.
  bool continues_alone = false;
};

// Chooses the new master of replica group `broker`, or returns an error that explains why no member is
// eligible. `members` are the brokers registered with the NameServers.
Result<SwitchPlan> PlanSwitch(const std::string& broker, std::span<const ProbedReplica> members,
                              const SwitchOptions& options);

struct RejoinPlan {
  BrokerId id = 0;            // The brokerId that the old master gets as a slave.
  size_t master = 0;          // The current master.
  std::string master_role{};  // The current master's role once the slave catches up; empty if unchanged.
};

// Plans how `returning`, a master that was replaced while it was down, becomes a slave of the current master,
// or returns an error that explains why it cannot. A forced switch could not ask for the old master's role,
// so the plan passes it on to the current master, unless `role` specifies another.
Result<RejoinPlan> PlanRejoin(const std::string& broker, std::span<const ProbedReplica> members,
                              const ProbedReplica& returning, const std::string& role);

// Returns OK if the slave has caught up with its master, or else an error that states the lag.
Status CheckCaughtUp(const ProbedReplica& master, std::span<const ProbedReplica> members,
                     const ProbedReplica& slave);

// Returns the error, including a remedy, for a target that rejects promotion while there is no master.
Status PromotionFailed(const std::string& broker, const Status& rejection);

// Returns true if a role change that failed with this error may succeed when retried shortly.
bool IsTransientRejection(const Status& rejection);

}  // namespace orbitmq::tools
