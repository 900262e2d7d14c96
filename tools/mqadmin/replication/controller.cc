// SPDX-License-Identifier: Apache-2.0
// Commands for controllers and the replica groups that they manage.
#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/actions/election.h"
#include "tools/admin/actions/master_balance.h"
#include "tools/admin/query/cluster/controller_search.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/cluster/replica_groups.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/print/controller_view.h"
#include "tools/mqadmin/print/properties_printer.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

ReplicaGroupFilter ChosenReplicaGroups(const Arguments& args) {
  ReplicaGroupFilter filter;
  if (args.Has("brokerName")) filter.broker_name = args.Text("brokerName");
  if (args.Has("clusterName")) filter.cluster_name = args.Text("clusterName");
  return filter;
}

Result<std::vector<Endpoint>> ChosenControllers(Session& session) {
  const Arguments& args = session.args();
  if (args.Has("controllerAddress")) return ParseEndpoints(args.Text("controllerAddress"));
  return ControllerAddresses(session.cluster(), ChosenReplicaGroups(args));
}

Status RunGetControllerMetaData(Session& session) {
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  const std::vector<ControllerState> controllers = QueryControllers(session.admin(), *addresses);
  if (MostAuthoritative(controllers) == nullptr)
    return NoControllerReachable(controllers.front().probe_status);
  PrintControllers(session.out(), controllers);
  const ControllerState* leader = LeaderOf(controllers);
  if (leader == nullptr) return NoLeaderError(controllers);
  if (!session.out().for_scripts()) return {};
  for (const std::string& line : ControllerProblems(controllers, *leader)) session.Warn(line);
  return {};
}

// Apache's output format has no field for the reasons, so they are printed as warnings.
void WarnAboutReplicas(Session& session, const proto::BrokerReplicasInfo& groups) {
  for (const auto& [name, group] : groups.replicas_info_table) {
    if (const std::string why = NoMasterReason(group); !why.empty()) {
      session.Warn(StrCat(name, " has no working master: ", why));
    }
    for (const ReplicaState& replica : ReplicasOf(group)) {
      if (!replica.reason.empty()) session.Warn(StrCat(name, " ", replica.address, ": ", replica.reason));
    }
  }
}

Status ShowGroupsOnce(Session& session) {
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  const auto groups = FetchReplicaGroups(session.cluster(), *addresses, ChosenReplicaGroups(session.args()));
  if (!groups.ok()) return groups.status();
  if (groups->replicas_info_table.empty()) session.Warn("the controllers have no matching replica groups");
  PrintGroups(session.out(), *groups);
  if (session.out().for_scripts()) WarnAboutReplicas(session, *groups);
  return {};
}

Status RunGetSyncStateSet(Session& session) { return session.Repeat(ShowGroupsOnce); }

Result<std::vector<Endpoint>> BrokersWithEpochs(Session& session) {
  if (!session.args().Has("brokerName"))
    return session.cluster().MastersAndSlavesOf(session.args().Text("clusterName"));
  // Accept an address too: the NameServers may not list a broker that is waiting for an election.
  if (const auto address = session.Address("brokerName"); address.ok()) return std::vector{*address};
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  const std::string name = session.args().Text("brokerName");
  const auto group = view->broker_addr_table.find(name);
  if (group == view->broker_addr_table.end()) {
    return Status(StatusCode::kNotFound, StrCat("the NameServer lists no broker named '", Printable(name),
                                                "'; -b also accepts a broker's host:port"));
  }
  std::vector<Endpoint> brokers;
  for (const auto& [id, text] : group->second.broker_addrs) {
    if (auto address = ParseEndpoint(text); address.ok()) brokers.push_back(*std::move(address));
  }
  return brokers;
}

Status ShowEpochsOnce(Session& session) {
  const auto brokers = BrokersWithEpochs(session);
  if (!brokers.ok()) return brokers.status();
  const auto epochs = session.admin().CallAll(&net::AdminStub::GetEpochs, *brokers);
  for (size_t i = 0; i < epochs.size(); ++i) {
    if (epochs[i].ok()) {
      PrintEpochs(session.out(), (*brokers)[i].ToString(), *epochs[i]);
    } else {
      session.ReportServerFailure(epochs[i].status());
    }
  }
  return {};
}

Status RunGetBrokerEpoch(Session& session) { return session.Repeat(ShowEpochsOnce); }

void PrintElection(Session& session, const proto::ElectMasterRequestHeader& request,
                   const net::AdminStub::Election& election) {
  const proto::BrokerMemberGroup members =
      election.body.broker_member_group.value_or(proto::BrokerMemberGroup());
  const std::string cluster = members.cluster.empty() ? request.cluster_name : members.cluster;
  const proto::ElectedMasterHeader& master = election.header;
  const int32_t epoch = master.master_epoch.value_or(0);
  const int32_t set_epoch = master.sync_state_set_epoch.value_or(0);
  Output& out = session.out();
  out.Field("cluster", cluster, StrCat("\n#ClusterName\t", cluster));
  out.Field("brokerName", request.broker_name, StrCat("#BrokerName\t", request.broker_name));
  out.JsonField("masterBrokerId", master.master_broker_id.value_or(request.broker_id));
  out.Field("masterAddress", master.master_address, StrCat("#BrokerMasterAddr\t", master.master_address));
  out.Field("masterEpoch", epoch, StrCat("#MasterEpoch\t", epoch));
  out.Field("syncStateSetEpoch", set_epoch, StrCat("#SyncStateSetEpoch\t", set_epoch));
  out.JsonField("wasMaster", election.was_master);
  for (const auto& [id, address] : members.broker_addrs) {
    out.Line(StrCat("\t#Broker\t", id, "\t", address));
    out.Append("brokers", Json::Object({{"id", id}, {"address", address}}));
  }
  if (election.was_master) session.Warn(StrCat(master.master_address, " is already the master"));
}

Status ConfirmAndElect(Session& session, const Result<ElectionPlan>& plan) {
  if (!plan.ok()) return plan.status();
  if (!plan->data_loss.empty()) session.Warn(plan->data_loss);
  if (Status confirmed = session.Confirm(plan->description); !confirmed.ok()) return confirmed;
  const auto result = ApplyElection(session.cluster(), *plan);
  if (result.ok() && !session.dry_run()) PrintElection(session, result->request, result->election);
  return result.status();
}

// Implements --from. Succeeds without an election if that broker is a slave.
Status MoveMasterAway(Session& session) {
  const auto broker = session.Address("from");
  if (!broker.ok()) return broker.status();
  const auto is_master = ActsAsMaster(session.cluster(), *broker, session.args().Text("brokerName"));
  if (!is_master.ok()) return is_master.status();
  session.out().JsonField("fromMaster", *is_master);
  if (!*is_master) {
    session.out().Line(StrCat(broker->ToString(), " is not the master; nothing to do"));
    return {};
  }
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  const auto plan = PlanHandOver(session.cluster(), *addresses, ChosenReplicaGroups(session.args()));
  if (Status elected = ConfirmAndElect(session, plan); !elected.ok()) return elected;
  const std::chrono::seconds linger(session.args().Number("linger", 0));
  if (linger.count() == 0 || session.dry_run()) return {};
  session.ReportProgress(StrCat("waiting ", linger.count(), " s for clients to refresh their routes"));
  (void)session.Wait(linger);
  session.ClearProgress();
  return {};
}

Status RunElectMaster(Session& session) {
  if (session.args().Number("linger", 0) < 0) return UsageError("--linger must not be negative");
  if (session.args().Has("from")) return MoveMasterAway(session);
  if (session.args().Has("linger")) return UsageError("--linger requires --from");
  const std::string wanted = session.args().Text("brokerId");
  if (!ParseInt<BrokerId>(wanted) && !ParseEndpoint(wanted).ok()) {
    return UsageError(StrCat("-b/--brokerId: '", Printable(wanted), "' is neither an id nor host:port"));
  }
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  const auto plan = PlanElection(session.cluster(), *addresses, ChosenReplicaGroups(session.args()), wanted);
  return ConfirmAndElect(session, plan);
}

Status RunBalanceMasters(Session& session) {
  const std::string avoided = session.args().Text("avoid");
  if (session.args().Has("avoid") && avoided.empty()) return UsageError("option --avoid needs a host");
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  const ReplicaGroupFilter filter = ChosenReplicaGroups(session.args());
  const auto groups = FetchReplicaGroups(session.cluster(), *addresses, filter);
  const auto moves = groups.ok() ? PlanMasterMoves(groups->replicas_info_table, avoided) : groups.status();
  if (!moves.ok()) return moves.status();
  if (moves->empty()) {
    session.out().Message(avoided.empty() ? "the masters are spread as evenly as the in-sync replicas allow"
                                          : StrCat("no master is on ", avoided));
    return {};
  }
  if (Status s = session.Confirm(StrCat("move ", Pluralize(std::ssize(*moves), "master"))); !s.ok()) return s;
  for (const MasterMove& move : *moves) {
    const auto plan =
        PlanElection(session.cluster(), *addresses, {move.group, filter.cluster_name}, StrCat(move.to.id));
    if (!plan.ok()) return plan.status();
    if (!plan->data_loss.empty())
      return {StatusCode::kUnavailable, StrCat(move.to.address, " has just left the in-sync set; try again")};
    if (const auto elected = ApplyElection(session.cluster(), *plan); !elected.ok()) return elected.status();
    session.ReportSuccess(
        StrCat("moved the master of ", move.group, " from ", move.from.address, " to ", move.to.address));
    session.out().Append(
        "moves",
        Json::Object({{"brokerName", move.group}, {"from", move.from.address}, {"to", move.to.address}}));
  }
  return {};
}

// Parses the ids and addresses in -b. An empty list is rejected, because it would select the entire group.
Result<std::vector<std::string>> BrokersToClean(const Arguments& args) {
  std::vector<std::string> brokers;
  if (!args.Has("brokerControllerIdsToClean")) return brokers;
  const std::string text = args.Text("brokerControllerIdsToClean");
  const Status invalid = UsageError(StrCat(
      "-b: '", Printable(text), "' is not a list of ids or host:port addresses, such as '1;10.0.0.2:10911'"));
  for (std::string_view piece : Split(text, ';')) {
    piece = Trim(piece);
    if (piece.empty()) continue;
    if (!ParseInt<BrokerId>(piece) && !ParseEndpoint(piece).ok()) return invalid;
    brokers.emplace_back(piece);
  }
  if (brokers.empty()) return invalid;
  return brokers;
}

// Returns the ids of `brokers` in the request's format. Queries the controllers only to resolve addresses.
Result<std::string> IdsToClean(Session& session, const std::vector<Endpoint>& addresses,
                               const std::vector<std::string>& brokers) {
  std::vector<std::string> ids;
  const auto add = [&ids](BrokerId id) {
    if (std::ranges::find(ids, StrCat(id)) == ids.end()) ids.push_back(StrCat(id));
  };
  for (const std::string& broker : brokers) {
    if (const auto id = ParseInt<BrokerId>(broker)) {
      add(*id);
      continue;
    }
    const auto group = FetchReplicaGroup(session.cluster(), addresses, session.args().Text("brokerName"));
    if (!group.ok()) return group.status();
    const auto found = IdsToRemove(*group, broker);
    if (!found.ok()) return found.status().Annotate(session.args().Text("brokerName"));
    std::ranges::for_each(*found, add);
  }
  return Join(ids, ";");
}

// Rejects requests for which Apache's controller would remove more than the user intends.
Status CheckForApache(const proto::CleanControllerBrokerDataRequestHeader& request) {
  if (request.broker_controller_ids_to_clean.empty()) return {};
  if (request.is_clean_living_broker) {
    return UsageError(
        "with -l, Apache's controller ignores -b and removes the entire group; omit either -l or -b");
  }
  if (!request.cluster_name.empty()) return {};
  return UsageError("specify -c: without the cluster name, Apache's controller treats live brokers as dead");
}

Status RunCleanBrokerMetadata(Session& session) {
  const auto brokers = BrokersToClean(session.args());
  if (!brokers.ok()) return brokers.status();
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  const auto ids = IdsToClean(session, *addresses, *brokers);
  if (!ids.ok()) return ids.status();
  proto::CleanControllerBrokerDataRequestHeader request{
      .broker_name = session.args().Text("brokerName"),
      .broker_controller_ids_to_clean = *ids,
      .is_clean_living_broker = session.args().Has("cleanLivingBroker")};
  const std::string what = StrCat(
      "remove the controller metadata for ", ids->empty() ? "all brokers" : StrCat("broker ids ", *ids),
      " of ", request.broker_name, request.is_clean_living_broker ? ", including live brokers" : "");
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  const Status cleaned = WithLeader(session.cluster(), *addresses, [&](const ControllerState& leader) {
    request.cluster_name = ClusterFor(session.cluster(), leader, ChosenReplicaGroups(session.args()));
    if (Status safe = leader.is_orbitmq() ? Status() : CheckForApache(request); !safe.ok()) return safe;
    return Status(session.Change(what, &net::AdminStub::CleanBrokerData, leader.address, request).status());
  });
  if (cleaned.ok())
    session.ReportSuccess(
        StrCat("clear broker ", request.broker_name, " metadata from controller success! "));
  return cleaned;
}

Status RunGetControllerConfig(Session& session) {
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  return ShowConfigs(session, &net::AdminStub::GetControllerConfig, *addresses);
}

Status RunUpdateControllerConfig(Session& session) {
  const auto addresses = ChosenControllers(session);
  if (!addresses.ok()) return addresses.status();
  return UpdateConfigs(session, &net::AdminStub::UpdateControllerConfig, *addresses, "controller");
}

constexpr CliOption kControllers = {
    "a", "controllerAddress", ValueKind::kServers, Need::kOptional,
    "controller addresses, separated by ';' (default: a broker's controllerAddr setting)"};
constexpr CliOption kInterval = {"i", "interval", ValueKind::kSeconds, Need::kOptional,
                                 "repeat at this interval, in seconds"};
constexpr CliOption kGroupName = {"bn", "brokerName", ValueKind::kBroker, Need::kRequired,
                                  "replica group name"};
constexpr CliOption kGroupCluster = {
    "c", "clusterName", ValueKind::kCluster, Need::kOptional,
    "cluster name, needed only by Apache's controller (default: looked up on the NameServer)"};

constexpr CliOption kOnlyControllers[] = {kControllers};
constexpr CliOption kGetSyncStateSet[] = {
    kControllers,
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "show only the replica groups of this cluster"},
    {"b", "brokerName", ValueKind::kBroker, Need::kOptional, "show only this replica group"},
    kInterval};
constexpr CliOption kGetBrokerEpoch[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "show all brokers of this cluster"},
    {"b", "brokerName", ValueKind::kBroker, Need::kAnyOf,
     "replica group name, or the host:port of one broker"},
    kInterval};
constexpr CliOption kElectMaster[] = {
    kControllers,
    {"b", "brokerId", ValueKind::kText, Need::kOneOf,
     "broker to elect: its host:port, or its id as shown by getSyncStateSet"},
    {"", "from", ValueKind::kAddress, Need::kOneOf,
     "if this broker is the master, elect a healthy in-sync slave; otherwise do nothing"},
    {"", "linger", ValueKind::kSeconds, Need::kOptional,
     "with --from, wait this many seconds after an election, while clients refresh their routes"},
    kGroupName,
    kGroupCluster};
constexpr CliOption kBalanceMasters[] = {
    kControllers,
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "consider only the replica groups of this cluster"},
    {"", "avoid", ValueKind::kText, Need::kOptional,
     "instead, move all masters away from this host, named as in the brokers' addresses"}};
constexpr CliOption kCleanBrokerMetadata[] = {
    kControllers,
    {"b", "brokerControllerIdsToClean", ValueKind::kText, Need::kOptional,
     "broker ids or host:port addresses, separated by ';' (default: the entire replica group)"},
    kGroupName,
    kGroupCluster,
    {"l", "cleanLivingBroker", ValueKind::kFlag, Need::kOptional, "also remove brokers that are alive"}};
constexpr CliOption kUpdateControllerConfig[] = {
    kControllers,
    {"k", "key", ValueKind::kText, Need::kRequired, "name of the setting"},
    {"v", "value", ValueKind::kText, Need::kRequired, "new value"}};

constexpr CommandSpec kControllerCommands[] = {
    {"getControllerMetaData", "Controllers", "Show the controllers, their state and the current leader",
     kOnlyControllers, "mqadmin getControllerMetaData -a 10.0.0.1:9878",
     ServerRequirement::kNameServerOptional, RunGetControllerMetaData},
    {"getSyncStateSet", "Controllers", "Show the master and the in-sync replicas of each replica group",
     kGetSyncStateSet, "mqadmin getSyncStateSet -b broker-a", ServerRequirement::kNameServerOptional,
     RunGetSyncStateSet},
    {"getBrokerEpoch", "Controllers", "Show the epochs of each broker's log and their offset ranges",
     kGetBrokerEpoch, "mqadmin getBrokerEpoch -b broker-a", ServerRequirement::kNameServerOptional,
     RunGetBrokerEpoch},
    {"electMaster", "Controllers", "Elect a broker as the master of its replica group", kElectMaster,
     "mqadmin electMaster -bn broker-a -b 10.0.0.2:10911", ServerRequirement::kNameServerOptional,
     RunElectMaster},
    {"balanceMasters", "Controllers", "Spread the masters evenly over the hosts, or move them off one host",
     kBalanceMasters, "mqadmin balanceMasters --dry-run", ServerRequirement::kNameServerOptional,
     RunBalanceMasters},
    {"cleanBrokerMetadata", "Controllers", "Remove decommissioned brokers from the controllers' metadata",
     kCleanBrokerMetadata, "mqadmin cleanBrokerMetadata -bn broker-a -b 3",
     ServerRequirement::kNameServerOptional, RunCleanBrokerMetadata},
    {"getControllerConfig", "Controllers", "Show the configuration of each controller", kOnlyControllers,
     "mqadmin getControllerConfig -a '10.0.0.1:9878;10.0.0.2:9878'", ServerRequirement::kNameServerOptional,
     RunGetControllerConfig},
    {"updateControllerConfig", "Controllers", "Update a setting on each controller", kUpdateControllerConfig,
     "mqadmin updateControllerConfig -k enableElectUncleanMaster -v false",
     ServerRequirement::kNameServerOptional, RunUpdateControllerConfig},
};

}  // namespace

std::span<const CommandSpec> ControllerCommands() { return kControllerCommands; }

}  // namespace orbitmq::tools
