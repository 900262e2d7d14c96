// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/switch_master.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr Millis kSwitchPollInterval{200};

// Long enough for the target to detect that its master has stepped down, and for the NameServers to update
// their routes.
constexpr Duration kSettleTimeout = std::chrono::seconds(15);

// A role change waits for the slaves to replicate the rest of the log, and for the NameServers.
constexpr Duration kChangeTimeout = std::chrono::seconds(30);

Status RejectSwitch(std::string_view text) { return {StatusCode::kFailedPrecondition, text}; }

// Fetches the state of every member that has responded so far. An unresponsive member gets no further
// requests, because each would wait for the full timeout.
void ProbeMembers(Cluster& cluster, std::vector<ProbedReplica>& members) {
  const auto query = [&]<class Method>(Method method) {
    std::vector<Endpoint> servers;
    for (const ProbedReplica& member : members) {
      if (member.probe_status.ok()) servers.push_back(member.address);
    }
    auto responses = cluster.admin().CallAll(method, servers);
    std::vector<std::optional<AdminConnection::ValueOf<Method>>> given(members.size());
    for (size_t i = 0, next = 0; i < members.size(); ++i) {
      if (!members[i].probe_status.ok()) continue;
      auto& response = responses[next++];
      members[i].probe_status = response.ok() ? Status() : response.status();
      if (response.ok()) given[i] = *std::move(response);
    }
    return given;
  };
  auto replication = query(&net::AdminStub::GetHaStatus);
  const auto configs = query(&net::AdminStub::GetConfig);
  const auto runtime = query(&net::AdminStub::GetRuntimeStats);
  for (size_t i = 0; i < members.size(); ++i) {
    ProbedReplica& member = members[i];
    if (!member.probe_status.ok()) continue;
    member.replication = *std::move(replication[i]);
    const auto config = ParseProperties(*configs[i]);
    if (const auto at = config.find("brokerName"); at != config.end()) member.name = at->second;
    if (const auto at = config.find("brokerRole"); at != config.end()) member.role = at->second;
    member.has_controller = InControllerMode(config);
    const auto& table = runtime[i]->table;
    member.can_change_role = table.contains("haRole");
    if (const auto at = table.find("haMaster"); at != table.end()) member.master_ha_address = at->second;
  }
}

// One NameServer's view of the replica group. ViewsOf returns one view per NameServer, in order.
using ReplicaAddresses = std::map<BrokerId, std::string>;
std::vector<Result<ReplicaAddresses>> ViewsOf(Cluster& cluster, const std::string& broker) {
  AdminConnection& admin = cluster.admin();
  std::vector<Result<ReplicaAddresses>> views;
  for (const auto& view : admin.CallAll(&net::NamesrvStub::GetClusterInfo, admin.name_servers())) {
    if (!view.ok()) {
      views.emplace_back(view.status());
      continue;
    }
    const auto at = view->broker_addr_table.find(broker);
    views.emplace_back(at == view->broker_addr_table.end() ? ReplicaAddresses() : at->second.broker_addrs);
  }
  return views;
}

// Returns the members of the replica group with their state, merged from all NameServers that respond.
Result<std::vector<ProbedReplica>> FindMembers(Cluster& cluster, const std::string& broker) {
  Status last_failure;
  bool any_responded = false;
  std::map<Endpoint, BrokerId> ids;
  std::map<BrokerId, Endpoint> addresses;
  const std::vector<Endpoint> servers = cluster.admin().name_servers();
  const auto views = ViewsOf(cluster, broker);
  for (size_t i = 0; i < views.size(); ++i) {
    const Endpoint& server = servers[i];
    const auto& view = views[i];
    if (!view.ok()) {
      last_failure = view.status();
      continue;
    }
    any_responded = true;
    for (const auto& [id, text] : *view) {
      const auto address = ParseEndpoint(text);
      if (!address.ok()) return address.status().Annotate(server.ToString());
      if (ids.emplace(*address, id).first->second != id ||
          addresses.emplace(id, *address).first->second != *address) {
        return RejectSwitch(
            StrCat("the NameServers disagree on the members of ", Printable(broker),
                   ". Nothing was changed; retry in 10 s, and run mqadmin doctor if this persists"));
      }
    }
  }
  if (!any_responded) return last_failure;
  if (ids.empty()) {
    return Status(StatusCode::kNotFound, StrCat("no NameServer lists a replica group named '",
                                                Printable(broker), "'; see mqadmin clusterList"));
  }
  std::vector<ProbedReplica> members;
  for (auto& [id, address] : addresses) members.push_back({.id = id, .address = std::move(address)});
  ProbeMembers(cluster, members);
  return members;
}

// Executes one master switch or rejoin.
class MasterSwitch final {
 public:
  MasterSwitch(Cluster& cluster, std::string broker, std::vector<ProbedReplica> members)
      : cluster_(cluster), broker_(std::move(broker)), members_(std::move(members)), after_(members_) {}

  SwitchResult Run(const SwitchPlan& plan) {
    const ProbedReplica& target = members_[plan.target];
    const ProbedReplica* master = plan.master ? &members_[*plan.master] : nullptr;
    const Status changed =
        master == nullptr ? TakeOver(target, plan.role) : HandOver(*master, target, plan.role);
    if (!changed.ok()) return {changed};
    if (plan.continues_alone) RemoveLostMaster(target);
    After(target).id = kMasterId;
    if (master != nullptr) After(*master).id = target.id;
    return Finish();
  }

  SwitchResult Rejoin(const RejoinPlan& plan, const ProbedReplica& returning) {
    if (Status demoted = Demote(returning, plan.id); !demoted.ok()) return {demoted};
    if (!plan.master_role.empty()) ChangeRoleWhenCaughtUp(members_[plan.master], plan.master_role, returning);
    std::erase_if(members_, [&](const ProbedReplica& member) { return member.address == returning.address; });
    members_.push_back(returning);
    after_ = members_;
    after_.back().id = plan.id;
    return Finish();
  }

 private:
  ProbedReplica& After(const ProbedReplica& member) {
    return after_[static_cast<size_t>(&member - members_.data())];
  }

  // A broker can return an error even though it changed its role, for example if it could not write its
  // configuration file. Such errors are only reported as warnings.
  Status ChangeRole(const ProbedReplica& member, const std::string& role, BrokerId id) {
    AdminConnection& admin = cluster_.admin();
    const Duration before = admin.timeout();
    admin.set_timeout(std::max(before, kChangeTimeout));
    const auto response = cluster_.Change(
        StrCat("set brokerRole=", role, ", brokerId=", id), &net::AdminStub::UpdateConfig, member.address,
        StrCat(PropertyLine("brokerRole", role), PropertyLine("brokerId", StrCat(id))));
    admin.set_timeout(before);
    // For example, the broker could not write its configuration file.
    if (response.ok() && !response->remark.empty()) {
      cluster_.observer().Warn(
          StrCat(member.address.ToString(), " changed its role with a warning: ", response->remark));
    }
    const Status changed = response.status();
    if (changed.ok() || IsTransientRejection(changed)) return changed;
    std::vector<ProbedReplica> now = {{.address = member.address}};
    ProbeMembers(cluster_, now);
    if (!now.front().probe_status.ok() || now.front().role != role) return changed;
    cluster_.observer().Warn(
        StrCat(member.address.ToString(), " changed its role with a warning: ", changed.text()));
    return {};
  }

  void ReportRoleChange(const ProbedReplica& member, const std::string& role, BrokerId id) {
    if (cluster_.dry_run()) return;
    cluster_.observer().ReportStep(
        StrCat("updating ", member.address.ToString(), ": brokerRole=", role, ", brokerId=", id));
  }

  Status Demote(const ProbedReplica& master, BrokerId id) {
    ReportRoleChange(master, kSlaveRole, id);
    return ChangeRole(master, kSlaveRole, id);
  }

  // Retries until the target has detected that its master has stepped down.
  Status Promote(const ProbedReplica& target, const std::string& role) {
    ReportRoleChange(target, role, kMasterId);
    const MonoTime deadline = cluster_.env().clock().Monotonic() + kSettleTimeout;
    Status promoted = ChangeRole(target, role, kMasterId);
    while (IsTransientRejection(promoted) && cluster_.env().clock().Monotonic() < deadline) {
      cluster_.admin().Pause(kSwitchPollInterval);
      promoted = ChangeRole(target, role, kMasterId);
    }
    return promoted;
  }

  // Changes the master's role once the slave has caught up. A SYNC_MASTER whose slave is far behind would
  // reject sends.
  void ChangeRoleWhenCaughtUp(const ProbedReplica& master, const std::string& role,
                              const ProbedReplica& slave) {
    Status given;
    if (!cluster_.dry_run()) given = AwaitCaughtUp(master.address, slave.address);
    if (given.ok()) {
      ReportRoleChange(master, role, kMasterId);
      given = ChangeRole(master, role, kMasterId);
    }
    if (given.ok()) return;
    const std::string at = master.address.ToString();
    cluster_.observer().Warn(StrCat(at, " is not a ", role, " yet: ", given.text(),
                                    ". Once its slave has caught up, run: mqadmin updateBrokerConfig -b ",
                                    ShellWord(at), " -k brokerRole -v ", ShellWord(role)));
  }

  Status AwaitCaughtUp(const Endpoint& master, const Endpoint& slave) {
    cluster_.observer().ReportStep("waiting for the slave to catch up");
    const MonoTime deadline = cluster_.env().clock().Monotonic() + kSettleTimeout;
    for (;;) {
      std::vector<ProbedReplica> pair = {{.id = kMasterId, .address = master}, {.id = 1, .address = slave}};
      ProbeMembers(cluster_, pair);
      Status caught_up = pair[0].probe_status.ok() ? pair[1].probe_status : pair[0].probe_status;
      if (caught_up.ok()) caught_up = CheckCaughtUp(pair[0], pair, pair[1]);
      if (caught_up.ok() || cluster_.env().clock().Monotonic() >= deadline) return caught_up;
      cluster_.admin().Pause(kSwitchPollInterval);
    }
  }

  Status TakeOver(const ProbedReplica& target, const std::string& role) {
    const Status promoted = Promote(target, role);
    return promoted.ok() ? promoted : PromotionFailed(broker_, promoted);
  }

  // The new master needs two copies again as soon as a slave is in sync.
  void RemoveLostMaster(const ProbedReplica& target) {
    const Status removed = cluster_
                               .Change("set totalReplicas=1", &net::AdminStub::UpdateConfig, target.address,
                                       PropertyLine("totalReplicas", "1"))
                               .status();
    if (removed.ok()) return;
    const std::string at = target.address.ToString();
    cluster_.observer().Warn(StrCat(at, " rejects sends until it has a slave: ", removed.text(),
                                    ". Run: mqadmin updateBrokerConfig -b ", ShellWord(at),
                                    " -k totalReplicas -v 1"));
  }

  Status HandOver(const ProbedReplica& master, const ProbedReplica& target, const std::string& role) {
    if (Status demoted = Demote(master, target.id); !demoted.ok()) return demoted;
    Status promoted = cluster_.dry_run() ? Status() : CheckLogComplete(master, target);
    if (promoted.ok()) promoted = Promote(target, role);
    if (promoted.ok()) return {};
    cluster_.observer().ReportStep(StrCat("promotion failed: ", promoted.text()));
    if (Status restored = Promote(master, master.role); !restored.ok()) {
      return RejectSwitch(StrCat(broker_, " now has no master: ", promoted.text(),
                                 "; restoring the old master ", master.address.ToString(),
                                 " also failed: ", restored.text(), ". Rerun the command with --force"));
    }
    return RejectSwitch(
        StrCat(promoted.text(), "; ", master.address.ToString(), " is the master of ", broker_, " again"));
  }

  // Checks that the target has the complete log. At this point the old master no longer accepts messages and
  // has replicated everything to its in-sync slaves.
  Status CheckLogComplete(const ProbedReplica& master, const ProbedReplica& target) {
    const auto logs =
        cluster_.admin().CallAll(&net::AdminStub::GetHaStatus, {master.address, target.address});
    for (const auto& reply : logs) {
      if (!reply.ok()) return reply.status();
    }
    const int64_t end = ProbedReplica{.replication = *logs[0]}.log_end();
    const int64_t has = ProbedReplica{.replication = *logs[1]}.log_end();
    if (has >= end) return {};
    return RejectSwitch(StrCat(target.address.ToString(), " is missing the last ", FormatByteCount(end - has),
                               " of the log"));
  }

  // Waits for the NameServers and fetches the new state.
  SwitchResult Finish() {
    if (cluster_.dry_run()) return {};
    const Status shown = AwaitNameServers();
    for (const ProbedReplica& member : after_) {
      if (member.id != kMasterId && member.probe_status.ok()) AwaitReplication(member.address);
    }
    std::vector<ProbedReplica> now;
    for (const ProbedReplica& member : after_) {
      now.push_back({.id = member.id, .address = member.address, .probe_status = member.probe_status});
    }
    ProbeMembers(cluster_, now);
    return {shown, members_, std::move(now)};
  }

  // Waits until a demoted master is replicating from the new one. It must first find the new master, compare
  // the logs, and truncate the records that only it has.
  void AwaitReplication(const Endpoint& slave) {
    const MonoTime deadline = cluster_.env().clock().Monotonic() + kSettleTimeout;
    for (;;) {
      const auto status = cluster_.admin().Call(&net::AdminStub::GetHaStatus, slave);
      if (status.ok() && status->ha_client_runtime_info.activated.value_or(false)) return;
      if (cluster_.env().clock().Monotonic() >= deadline) break;
      cluster_.admin().Pause(kSwitchPollInterval);
    }
    cluster_.observer().Warn(
        StrCat("slave ", slave.ToString(),
               " is not replicating from the master yet; see mqadmin doctor and the slave's log"));
  }

  Status AwaitNameServers() {
    cluster_.observer().ReportStep("waiting for the NameServers to update their routes");
    const MonoTime deadline = cluster_.env().clock().Monotonic() + kSettleTimeout;
    for (;;) {
      const Status known = CheckNameServers();
      if (known.ok() || cluster_.env().clock().Monotonic() >= deadline) return known;
      cluster_.admin().Pause(kSwitchPollInterval);
    }
  }

  // Checks the NameServers that respond. The others will learn the new roles from the brokers.
  Status CheckNameServers() {
    const auto views = ViewsOf(cluster_, broker_);
    for (size_t i = 0; i < views.size(); ++i) {
      if (!views[i].ok()) continue;
      for (const ProbedReplica& member : after_) {
        if (!member.probe_status.ok() || Lists(*views[i], member)) continue;
        return RejectSwitch(StrCat("the roles were changed, but NameServer ",
                                   cluster_.admin().name_servers()[i].ToString(), " does not list ",
                                   member.address.ToString(), " with id ", member.id,
                                   "; check that the broker can reach this NameServer"));
      }
    }
    return {};
  }
  static bool Lists(const ReplicaAddresses& view, const ProbedReplica& member) {
    const auto at = view.find(member.id);
    if (at == view.end()) return false;
    const auto address = ParseEndpoint(at->second);
    return address.ok() && *address == member.address;
  }

  Cluster& cluster_;
  const std::string broker_;
  std::vector<ProbedReplica> members_;  // The state before the switch, in the same order as after_.
  std::vector<ProbedReplica> after_;    // The ids after the switch.
};

}  // namespace

Result<PreparedSwitch> PrepareSwitch(Cluster& cluster, const std::string& broker,
                                     const SwitchOptions& options) {
  auto members = FindMembers(cluster, broker);
  if (!members.ok()) return members.status();
  const auto plan = PlanSwitch(broker, *members, options);
  if (!plan.ok()) return plan.status();
  std::string what =
      StrCat("promote ", (*members)[plan->target].address.ToString(), " to ", plan->role, " of ", broker);
  if (plan->master) StrAppend(what, ", replacing ", (*members)[*plan->master].address.ToString());
  return PreparedSwitch{broker, *std::move(members), *plan, what};
}

SwitchResult ApplySwitch(Cluster& cluster, const PreparedSwitch& prepared) {
  return MasterSwitch(cluster, prepared.broker, prepared.members).Run(prepared.plan);
}

Result<PreparedRejoin> PrepareRejoin(Cluster& cluster, const std::string& broker, const Endpoint& address,
                                     const std::string& role) {
  auto members = FindMembers(cluster, broker);
  if (!members.ok()) return members.status();
  std::vector<ProbedReplica> probed = {{.id = kMasterId, .address = address}};
  ProbeMembers(cluster, probed);
  const auto plan = PlanRejoin(broker, *members, probed.front(), role);
  if (!plan.ok()) return plan.status();
  std::string what = StrCat("demote ", address.ToString(), " to a slave of ", broker,
                            ", discarding the records that exist only in its log");
  if (!plan->master_role.empty()) {
    StrAppend(what, ", and change the master ", (*members)[plan->master].address.ToString(), " to ",
              plan->master_role);
  }
  return PreparedRejoin{broker, *std::move(members), probed.front(), *plan, what};
}

SwitchResult ApplyRejoin(Cluster& cluster, const PreparedRejoin& prepared) {
  return MasterSwitch(cluster, prepared.broker, prepared.members).Rejoin(prepared.plan, prepared.returning);
}

}  // namespace orbitmq::tools
