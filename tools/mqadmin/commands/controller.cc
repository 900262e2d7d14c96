// SPDX-License-Identifier: Apache-2.0
// Commands for controllers and the replica groups that they manage.
#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "tools/mqadmin/commands/tables.h"
#include "tools/mqadmin/query/controller_search.h"
#include "tools/mqadmin/query/controller_view.h"
#include "tools/mqadmin/query/properties_view.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

// OrbitMQ's controller responds only after the old master has handed over its log, which can take half of
// this timeout.
constexpr Duration kElectionTimeoutMin = std::chrono::seconds(5);

Status UnknownGroup(const std::string& name) {
  return {StatusCode::kNotFound, StrCat("the controllers have no replica group named '", Printable(name),
                                        "'; see mqadmin getSyncStateSet")};
}

Status RunGetControllerMetaData(Session& session) {
  const auto addresses = ControllerAddresses(session);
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

// Returns the replica groups that the NameServers list, restricted to --clusterName if it is given.
Result<proto::BrokerNames> ListedNames(Session& session) {
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  const std::string cluster = session.args().Text("clusterName");
  proto::BrokerNames names;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (cluster.empty() || broker.cluster == cluster) names.push_back(name);
  }
  if (!names.empty()) return names;
  return Status(StatusCode::kNotFound,
                StrCat("the NameServer lists no broker",
                       cluster.empty() ? "" : StrCat(" in cluster '", Printable(cluster), "'"),
                       "; specify one with -b"));
}

// An empty list selects all groups.
Result<proto::BrokerNames> NamesToShow(Session& session, const ControllerState& leader) {
  if (session.args().Has("brokerName")) return proto::BrokerNames{session.args().Text("brokerName")};
  if (session.args().Has("clusterName")) return ListedNames(session);
  if (leader.is_orbitmq()) return proto::BrokerNames();
  if (!session.admin().name_servers().empty()) return ListedNames(session);
  return UsageError(
      "Apache's controller cannot list its replica groups; specify one with -b, or a NameServer with -n");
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
  const auto addresses = ControllerAddresses(session);
  if (!addresses.ok()) return addresses.status();
  return WithLeader(session, *addresses, [&session](const ControllerState& leader) -> Status {
    const auto names = NamesToShow(session, leader);
    if (!names.ok()) return names.status();
    const auto groups = session.admin().Call(&net::AdminStub::GetSyncStateData, leader.address, *names);
    if (!groups.ok()) return groups.status();
    if (groups->replicas_info_table.empty()) {
      if (session.args().Has("brokerName")) return UnknownGroup(names->front());
      session.Warn("the controllers have no matching replica groups");
    }
    PrintGroups(session.out(), *groups);
    if (session.out().for_scripts()) WarnAboutReplicas(session, *groups);
    return {};
  });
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

// Returns the cluster name for a request to `leader`, or an empty string if it is unknown. OrbitMQ's
// controller does not need it.
std::string ClusterFor(Session& session, const ControllerState& leader) {
  const std::string given = session.args().Text("clusterName");
  if (!given.empty() || leader.is_orbitmq() || session.admin().name_servers().empty()) return given;
  const auto view = session.cluster().View();
  if (!view.ok()) return {};
  const auto group = view->broker_addr_table.find(session.args().Text("brokerName"));
  return group == view->broker_addr_table.end() ? std::string() : group->second.cluster;
}

// Fetches the leader's view of the replica group selected by --brokerName.
Result<proto::ReplicasInfo> FetchReplicaGroup(Session& session, const std::vector<Endpoint>& addresses) {
  const std::string name = session.args().Text("brokerName");
  proto::BrokerReplicasInfo groups;
  const Status status = WithLeader(session, addresses, [&](const ControllerState& leader) {
    const auto response =
        session.admin().Call(&net::AdminStub::GetSyncStateData, leader.address, proto::BrokerNames{name});
    if (response.ok()) groups = *response;
    return response.status();
  });
  if (!status.ok()) return status;
  const auto group = groups.replicas_info_table.find(name);
  if (group == groups.replicas_info_table.end()) return UnknownGroup(name);
  return group->second;
}

void PrintElection(Session& session, const proto::ElectMasterRequestHeader& request,
                   const net::AdminStub::Election& election) {
  const proto::BrokerMemberGroup members =
      election.body.broker_member_group.value_or(proto::BrokerMemberGroup());
  const std::string cluster = members.cluster.empty() ? request.cluster_name : members.cluster;
  const proto::ElectedMasterHeader& master = election.header;
  const int32_t epoch = master.master_epoch.value_or(0);
  const int32_t set_epoch = master.sync_state_set_epoch.value_or(0);
  Output& out = session.out();
  out.Field("clusterName", cluster, StrCat("\n#ClusterName\t", cluster));
  out.Field("brokerName", request.broker_name, StrCat("#BrokerName\t", request.broker_name));
  out.JsonField("masterBrokerId", StrCat(master.master_broker_id.value_or(request.broker_id)));
  out.Field("masterAddress", master.master_address, StrCat("#BrokerMasterAddr\t", master.master_address));
  out.Field("masterEpoch", epoch, StrCat("#MasterEpoch\t", epoch));
  out.Field("syncStateSetEpoch", set_epoch, StrCat("#SyncStateSetEpoch\t", set_epoch));
  out.JsonField("wasMaster", StrCat(election.was_master));
  for (const auto& [id, address] : members.broker_addrs) {
    out.Line(StrCat("\t#Broker\t", id, "\t", address));
    out.Append("brokers", StrCat("{\"id\":", id, ",\"address\":", JsonText(address), "}"));
  }
  if (election.was_master) session.Warn(StrCat(master.master_address, " is already the master"));
}

Status RunElectMaster(Session& session) {
  const std::string wanted = session.args().Text("brokerId");
  if (!ParseInt<BrokerId>(wanted) && !ParseEndpoint(wanted).ok()) {
    return UsageError(StrCat("-b/--brokerId: '", Printable(wanted), "' is neither an id nor host:port"));
  }
  const auto addresses = ControllerAddresses(session);
  if (!addresses.ok()) return addresses.status();
  const auto group = FetchReplicaGroup(session, *addresses);
  if (!group.ok()) return group.status();
  const std::string name = session.args().Text("brokerName");
  const auto candidate = FindReplica(*group, wanted);
  if (!candidate.ok()) return candidate.status().Annotate(name);
  const std::string what =
      StrCat("elect broker ", candidate->id, " (", candidate->address, ") as the master of ", name);
  if (MayLackMessages(*group, *candidate)) {
    session.Warn(StrCat(candidate->address,
                        " is not in sync: electing it loses the messages that it has not replicated"));
  }
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  AdminClient& admin = session.admin();
  admin.set_timeout(std::max(admin.timeout(), kElectionTimeoutMin));
  return WithLeader(session, *addresses, [&](const ControllerState& leader) {
    const proto::ElectMasterRequestHeader request{.cluster_name = ClusterFor(session, leader),
                                                  .broker_name = name,
                                                  .broker_id = candidate->id,
                                                  .designate_elect = true};
    const auto election = session.Change(what, &net::AdminStub::ElectMaster, leader.address, request);
    if (election.ok() && !session.dry_run()) PrintElection(session, request, *election);
    return election.status();
  });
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
    const auto group = FetchReplicaGroup(session, addresses);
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
  const auto addresses = ControllerAddresses(session);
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
  const Status cleaned = WithLeader(session, *addresses, [&](const ControllerState& leader) {
    request.cluster_name = ClusterFor(session, leader);
    if (Status safe = leader.is_orbitmq() ? Status() : CheckForApache(request); !safe.ok()) return safe;
    return Status(session.Change(what, &net::AdminStub::CleanBrokerData, leader.address, request).status());
  });
  if (cleaned.ok())
    session.ReportSuccess(
        StrCat("clear broker ", request.broker_name, " metadata from controller success! "));
  return cleaned;
}

Status RunGetControllerConfig(Session& session) {
  const auto addresses = ControllerAddresses(session);
  if (!addresses.ok()) return addresses.status();
  return ShowConfigs(session, &net::AdminStub::GetControllerConfig, *addresses);
}

Status RunUpdateControllerConfig(Session& session) {
  const auto addresses = ControllerAddresses(session);
  if (!addresses.ok()) return addresses.status();
  return UpdateConfigs(session, &net::AdminStub::UpdateControllerConfig, *addresses, "controller");
}

constexpr OptionSpec kControllers = {
    "a", "controllerAddress", ValueKind::kServers, Need::kOptional,
    "controller addresses, separated by ';' (default: a broker's controllerAddr setting)"};
constexpr OptionSpec kInterval = {"i", "interval", ValueKind::kInt, Need::kOptional,
                                  "repeat at this interval, in seconds"};
constexpr OptionSpec kGroupName = {"bn", "brokerName", ValueKind::kBroker, Need::kRequired,
                                   "replica group name"};
constexpr OptionSpec kGroupCluster = {
    "c", "clusterName", ValueKind::kCluster, Need::kOptional,
    "cluster name, needed only by Apache's controller (default: looked up on the NameServer)"};

constexpr OptionSpec kOnlyControllers[] = {kControllers};
constexpr OptionSpec kGetSyncStateSet[] = {
    kControllers,
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "show only the replica groups of this cluster"},
    {"b", "brokerName", ValueKind::kBroker, Need::kOptional, "show only this replica group"},
    kInterval};
constexpr OptionSpec kGetBrokerEpoch[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "show all brokers of this cluster"},
    {"b", "brokerName", ValueKind::kBroker, Need::kAnyOf,
     "replica group name, or the host:port of one broker"},
    kInterval};
constexpr OptionSpec kElectMaster[] = {
    kControllers,
    {"b", "brokerId", ValueKind::kText, Need::kRequired,
     "broker to elect: its host:port, or its id as shown by getSyncStateSet"},
    kGroupName,
    kGroupCluster};
constexpr OptionSpec kCleanBrokerMetadata[] = {
    kControllers,
    {"b", "brokerControllerIdsToClean", ValueKind::kText, Need::kOptional,
     "broker ids or host:port addresses, separated by ';' (default: the entire replica group)"},
    kGroupName,
    kGroupCluster,
    {"l", "cleanLivingBroker", ValueKind::kFlag, Need::kOptional, "also remove brokers that are alive"}};
constexpr OptionSpec kUpdateControllerConfig[] = {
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
