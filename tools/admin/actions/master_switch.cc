// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/master_switch.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/client/usage_error.h"
#include "tools/admin/diagnose/replica_findings.h"

namespace orbitmq::tools {
namespace {

using Members = std::span<const ProbedReplica>;

Status Reject(std::string_view text) { return {StatusCode::kFailedPrecondition, text}; }

// Checks that the broker responds and can change its role at run time.
Status CheckCanChangeRole(const ProbedReplica& member) {
  if (!member.probe_status.ok()) return member.probe_status.Annotate("nothing was changed");
  if (member.can_change_role) return {};
  return Reject(StrCat(member.address.ToString(),
                       " is not an OrbitMQ broker (its runtime statistics have no haRole): it would store "
                       "the new role without applying it. Nothing was changed; change brokerRole and "
                       "brokerId in its configuration file and restart it"));
}

// A manually assigned role would conflict with the controllers' decisions.
Status CheckNoController(const std::string& broker, Members members) {
  if (std::ranges::none_of(members, &ProbedReplica::has_controller)) return {};
  return Reject(
      StrCat("controllers elect the master of ", broker,
             " (enableControllerMode), and an old master rejoins automatically. Nothing was changed; to "
             "choose the master: mqadmin electMaster -bn ",
             ShellWord(broker), " -b HOST:PORT"));
}

// Returns the master's report on this slave's connection, or null if it cannot be identified. The
// connection's port is ephemeral, so only the host identifies the slave.
const proto::HAConnectionRuntimeInfo* ConnectionOf(const ProbedReplica& master, Members members,
                                                   const ProbedReplica& slave) {
  const auto shares_host = [&slave](const ProbedReplica& member) {
    return member.id != kMasterId && member.address.host == slave.address.host;
  };
  if (std::count_if(members.begin(), members.end(), shares_host) != 1) return nullptr;
  const proto::HAConnectionRuntimeInfo* found = nullptr;
  for (const proto::HAConnectionRuntimeInfo& connection : master.replication.ha_connection_info) {
    const auto from = ParseEndpoint(connection.addr);
    if (!from.ok() || from->host != slave.address.host) continue;
    if (found != nullptr) return nullptr;
    found = &connection;
  }
  return found;
}

// Returns the index of the slave specified with -t.
Result<size_t> FindTarget(const std::string& broker, Members members, const std::string& target) {
  const auto id = ParseInt<int64_t>(target);
  const auto address = ParseEndpoint(target);
  if (!id && !address.ok()) {
    return UsageError(StrCat("-t/--target: '", Printable(target), "' is neither a brokerId nor host:port"));
  }
  std::vector<std::string> known;
  for (size_t i = 0; i < members.size(); ++i) {
    if (id ? members[i].id == *id : members[i].address == *address) {
      if (members[i].id != kMasterId) return i;
      return Reject(StrCat(members[i].address.ToString(), " is already the master of ", broker));
    }
    if (members[i].id == kMasterId) continue;
    known.push_back(StrCat(members[i].id, " ", members[i].address.ToString()));
  }
  return Status(StatusCode::kNotFound, StrCat(broker, " has no slave '", Printable(target),
                                              "'; its slaves are: ", Join(known, ", ")));
}

// Returns the slave with the longest log among those that pass `check`. If there is only one slave, its
// rejection is returned unchanged.
template <class Check>
Result<size_t> BestSlave(const std::string& broker, Members members, Check check) {
  std::optional<size_t> best;
  std::vector<std::string> rejections;
  Status first;
  for (size_t i = 0; i < members.size(); ++i) {
    if (members[i].id == kMasterId) continue;
    if (Status eligible = check(members[i]); !eligible.ok()) {
      rejections.emplace_back(eligible.text());
      if (first.ok()) first = eligible;
    } else if (!best || members[i].log_end() > members[*best].log_end()) {
      best = i;
    }
  }
  if (best) return *best;
  if (rejections.size() == 1) return first;
  return Reject(StrCat("no slave of ", broker, " can be promoted: ", Join(rejections, "; ")));
}

template <class Check>
Result<size_t> Choose(const std::string& broker, Members members, const SwitchOptions& options, Check check) {
  if (options.target.empty()) return BestSlave(broker, members, check);
  const auto named = FindTarget(broker, members, options.target);
  if (!named.ok()) return named;
  if (Status eligible = check(members[*named]); !eligible.ok()) return eligible;
  return named;
}

std::string DescribeDataLoss(Members members, const ProbedReplica* master, const ProbedReplica& target) {
  std::string data_loss = StrCat(
      "messages that the old master ", master == nullptr ? "" : StrCat(master->address.ToString(), " "),
      "accepted but did not replicate to ", target.address.ToString(), " (its log ends at ", target.log_end(),
      ") will be lost: with ASYNC_MASTER, those sent just before the crash; with SYNC_MASTER, only those not "
      "acknowledged with SEND_OK; a topic created in the last 5 s before the crash may be missing if it "
      "received no messages");
  for (const ProbedReplica& other : members) {
    if (other.id == kMasterId || !other.probe_status.ok() || other.log_end() <= target.log_end()) continue;
    StrAppend(data_loss, "; slave ", other.address.ToString(), " has a longer log, up to ", other.log_end(),
              ", and will truncate it");
  }
  return data_loss;
}

}  // namespace

Status CheckCaughtUp(const ProbedReplica& master, Members members, const ProbedReplica& slave) {
  if (!slave.replication.ha_client_runtime_info.activated.value_or(false)) {
    return Reject(StrCat("slave ", slave.address.ToString(), " is not replicating from its master ",
                         master.address.ToString()));
  }
  const proto::HAConnectionRuntimeInfo* seen = ConnectionOf(master, members, slave);
  // If the master has no report on this slave, compare the ends of the two logs instead.
  const proto::HAConnectionRuntimeInfo known =
      seen != nullptr
          ? *seen
          : proto::HAConnectionRuntimeInfo{.diff = std::max<int64_t>(0, master.log_end() - slave.log_end()),
                                           .in_sync = true};
  if (proto::CaughtUp(known)) return {};
  return Reject(StrCat("slave ", slave.address.ToString(), " has not caught up with its master ",
                       master.address.ToString(), ": ", LagText(known), " behind"));
}

int64_t ProbedReplica::log_end() const {
  // One of the two values is always 0, for masters and for slaves.
  return std::max(replication.master_commit_log_max_offset, replication.ha_client_runtime_info.max_offset);
}

Result<SwitchPlan> PlanSwitch(const std::string& broker, Members members, const SwitchOptions& options) {
  if (Status manual = CheckNoController(broker, members); !manual.ok()) return manual;
  const auto at = std::find_if(members.begin(), members.end(),
                               [](const ProbedReplica& member) { return member.id == kMasterId; });
  const ProbedReplica* master = at == members.end() ? nullptr : &*at;
  const bool alive = master != nullptr && master->probe_status.ok();
  if (alive && !master->is_master()) {
    return Reject(StrCat(master->address.ToString(), " is registered as the master of ", broker,
                         ", but reports that it is not the master. Nothing was changed; check again in 10 s "
                         "with mqadmin clusterList"));
  }
  if (members.size() == (master == nullptr ? 0u : 1u)) {
    return Reject(StrCat(broker, " has no slave. Nothing was changed; start one with brokerName=", broker,
                         ", brokerRole=SLAVE and a brokerId above 0"));
  }
  const auto target = Choose(broker, members, options, [&](const ProbedReplica& member) -> Status {
    if (Status supported = CheckCanChangeRole(member); !supported.ok()) return supported;
    if (member.is_master()) {
      return Reject(StrCat(member.address.ToString(),
                           " is already the master; the NameServers will be updated shortly"));
    }
    const Status caught_up = alive ? CheckCaughtUp(*master, members, member) : Status();
    if (caught_up.ok()) return caught_up;
    return Reject(
        StrCat(caught_up.text(), ". Nothing was changed; wait until mqadmin haStatus -b ",
               ShellWord(master->address.ToString()),
               " no longer warns about a lagging slave, and check the slave's log if the lag persists"));
  });
  if (!target.ok()) return target.status();
  SwitchPlan plan{.target = *target, .role = options.role};
  if (alive) {
    if (Status supported = CheckCanChangeRole(*master); !supported.ok()) return supported;
    plan.master = static_cast<size_t>(master - members.data());
    if (plan.role.empty()) plan.role = master->role;
    return plan;
  }
  plan.data_loss = DescribeDataLoss(members, master, members[*target]);
  if (plan.role.empty()) plan.role = kSyncMasterRole;
  plan.continues_alone = std::ranges::count_if(members, &Status::ok, &ProbedReplica::probe_status) == 1;
  if (options.force) return plan;
  const std::string why = master == nullptr ? StrCat("no NameServer lists a master of ", broker)
                                            : StrCat("the master of ", broker,
                                                     " is not responding: ", master->probe_status.text());
  return Reject(StrCat(why, ". Nothing was changed; start the master, or promote slave ",
                       members[*target].address.ToString(), " with --force, in which case ", plan.data_loss));
}

Result<RejoinPlan> PlanRejoin(const std::string& broker, Members members, const ProbedReplica& returning,
                              const std::string& role) {
  if (Status manual = CheckNoController(broker, members); !manual.ok()) return manual;
  if (Status manual = CheckNoController(broker, {&returning, 1}); !manual.ok()) return manual;
  if (Status supported = CheckCanChangeRole(returning); !supported.ok()) return supported;
  const std::string address = returning.address.ToString();
  if (returning.name != broker) {
    return Reject(StrCat(address, " belongs to ", Printable(returning.name), ", not ", broker));
  }
  if (returning.role == kSlaveRole) return Reject(StrCat(address, " is already a slave"));
  if (returning.is_master()) {
    return Reject(StrCat(address, " is the current master of ", broker,
                         "; to replace it, run switchMaster without --rejoin"));
  }
  std::set<BrokerId> used_ids{kMasterId};
  const ProbedReplica* master = nullptr;
  for (const ProbedReplica& member : members) {
    if (member.address == returning.address) continue;
    used_ids.insert(member.id);
    if (member.id == kMasterId && member.is_master()) master = &member;
  }
  if (master == nullptr)
    return Reject(StrCat("no other master of ", broker, " is reachable for ", address, " to replicate from"));
  RejoinPlan plan{.master = static_cast<size_t>(master - members.data())};
  while (used_ids.contains(plan.id)) ++plan.id;
  plan.master_role = role.empty() ? returning.role : role;
  // An Apache broker would store the new role, but not act on it.
  if (plan.master_role == master->role || !master->can_change_role) plan.master_role.clear();
  return plan;
}

Status PromotionFailed(const std::string& broker, const Status& rejection) {
  const std::string text = StrCat(rejection.text(), ". ", broker, " has no new master");
  if (!IsTransientRejection(rejection)) return Reject(text);
  return Reject(
      StrCat(text,
             ". The master is unreachable from this host, but its slave can still reach it. If the master is "
             "healthy, fix connectivity to it from this host and rerun this command without --force; to "
             "replace it anyway, stop its process first and rerun this command"));
}

bool IsTransientRejection(const Status& rejection) {
  if (rejection.wire_code() == proto::ResponseCode::kSystemBusy) return true;
  return rejection.reason() == Reason::kRoleBusy || rejection.reason() == Reason::kMasterAlive;
}

}  // namespace orbitmq::tools
