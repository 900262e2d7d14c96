// SPDX-License-Identifier: Apache-2.0
// Lists and configures brokers, and hands over or drains their replica groups.
#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command_codec.h"
#include "tools/admin/actions/config_change.h"
#include "tools/admin/actions/drain_broker.h"
#include "tools/admin/actions/election.h"
#include "tools/admin/actions/switch_master.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/diagnose/replica_health.h"
#include "tools/admin/diagnose/server_versions.h"
#include "tools/admin/query/cluster/archive_report.h"
#include "tools/admin/query/cluster/broker_details.h"
#include "tools/admin/query/cluster/broker_runtime.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/text/plural.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

Row BrokerRow(BrokerRuntime broker, const ReplicaHealth& replica) {
  const BrokerSnapshot* registered = replica.registered;
  if (registered != nullptr && registered->probe_status.ok()) broker.stats = registered->runtime;
  Row row = ToJson(replica);
  row.emplace_back("role", replica.master ? "master" : registered != nullptr ? "slave" : Json());
  row.emplace_back("brokerId", registered != nullptr ? registered->id : Json());
  for (auto& member : ToJson(broker)) {
    if (std::ranges::count(row, member.first, &Row::value_type::first) == 0) row.push_back(std::move(member));
  }
  return row;
}

// By address. Empty for Apache's brokers.
std::map<std::string, std::string> ReleasesOfBrokers(Cluster& cluster, const ClusterSnapshot& snapshot) {
  std::vector<ServerVersion> servers = ListServers(snapshot);
  std::erase_if(servers,
                [](const ServerVersion& server) { return server.kind != ServerVersion::Kind::kBroker; });
  FetchVersions(cluster, servers);
  std::map<std::string, std::string> releases;
  for (const ServerVersion& server : servers) releases[server.address] = server.reported.release;
  return releases;
}

Result<std::vector<Row>> LoadBrokers(ApiCall& call) {
  auto seen = call.workspace().known_replicas().Refresh(call.cluster());
  auto snapshot = CollectServers(call.cluster());
  if (!snapshot.ok()) return snapshot.status();
  snapshot->seen_replicas = std::move(seen);
  std::map<std::string, std::string> releases = ReleasesOfBrokers(call.cluster(), *snapshot);
  std::vector<Row> rows;
  for (const auto& [name, group] : AssessReplicas(*snapshot)) {
    for (const auto& [address, replica] : group.replicas) {
      rows.push_back(
          BrokerRow({.cluster = group.cluster, .broker = name, .address = address, .stats = {}}, replica));
      rows.back().emplace_back("readOnly", group.read_only);
      rows.back().emplace_back("release", Json::TextOrNull(releases[address]));
    }
  }
  return rows;
}

ApiResult GetBrokers(ApiCall& call) {
  const auto rows =
      call.workspace().Cached<std::vector<Row>>("brokers", call.report(), [&] { return LoadBrokers(call); });
  if (!rows.ok()) return rows.status();
  return PageOf(call.parameters(), **rows, {"brokerName", "address"});
}

ApiResult GetSettings(ApiCall& call) {
  const auto broker = call.RegisteredBroker();
  if (!broker.ok()) return broker.status();
  const auto settings = FetchBrokerSettings(call.cluster(), *broker);
  if (!settings.ok()) return settings.status();
  std::vector<Row> rows;
  for (const auto& [key, value, about] : *settings) {
    const bool changed = about && about->default_value != value;
    if (changed != call.parameters().Bool("changed").value_or(changed)) continue;
    rows.push_back({{"key", key},
                    {"value", value},
                    {"changed", changed},
                    {"default", about ? about->default_value : Json()},
                    {"description", about ? about->description : Json()},
                    {"reloadable", about ? about->reloadable : Json()}});
  }
  return PageOf(call.parameters(), rows, {"key"});
}

ApiResult PutSetting(ApiCall& call) {
  const auto broker = call.RegisteredBroker();
  if (!broker.ok()) return broker.status();
  const ConfigSetting setting{call.parameters().Text("key"), call.parameters().Text("value")};
  const auto before = call.admin().Call(&net::AdminStub::GetConfig, *broker);
  if (!before.ok()) return before.status();
  auto settings = ParseProperties(*before);
  const auto old = settings.find(setting.key);
  if (old == settings.end())
    return Status(StatusCode::kNotFound, StrCat("the broker has no setting ", Printable(setting.key)));
  Result<ReplicaTargets> targets = ReplicaTargets{.brokers = {*broker}};
  if (!IsPerReplicaOption(setting.key))
    targets = FindReplicaTargets(call.cluster(), {.broker_name = settings["brokerName"]});
  if (!targets.ok()) return targets.status();
  if (targets->brokers.empty()) targets->brokers = {*broker};
  const std::string where =
      targets->brokers.size() == 1 ? broker->ToString() : StrCat("all replicas of ", settings["brokerName"]);
  const std::string expiry = DescribeExpiry(call.cluster(), *targets, setting);
  call.Describe(StrCat("change ", setting.key, " on ", where, " from '", old->second, "' to '", setting.value,
                       "'", expiry.empty() ? "" : ", and ", expiry));
  if (!expiry.empty()) call.report().Warn("expired messages cannot be brought back");
  for (const Endpoint& replica : targets->brokers) {
    call.AddCommand("updateBrokerConfig",
                    {{"brokerAddr", replica.ToString()}, {"key", setting.key}, {"value", setting.value}});
  }
  const ConfigChange change = ChangeReplicas(call.cluster(), *targets, setting,
                                             [&call](const Endpoint&, const net::ConfigReply& reply) {
                                               if (!reply.remark.empty()) call.report().Warn(reply.remark);
                                             });
  if (Status changed = change.outcomes.status(); !changed.ok()) return changed;
  return Json::Members();
}

// The groups that clients and tools join by themselves, such as the one that sends traces.
bool IsInternalClientGroup(const std::string& group) {
  return IsSystemGroup(group) || IsPredefinedGroup(group) || group.starts_with("_INNER_");
}

ApiResult GetConnections(ApiCall& call) {
  const auto broker = call.RegisteredBroker();
  if (!broker.ok()) return broker.status();
  const auto clients = call.workspace().Cached<std::vector<BrokerClient>>(
      "clients/" + broker->ToString(), call.report(),
      [&] { return FetchBrokerClients(call.cluster(), *broker); });
  if (!clients.ok()) return clients.status();
  std::vector<Row> rows;
  for (const auto& [producer, group, connection] : **clients) {
    Row& row = rows.emplace_back(ToJson(connection));
    row.insert(row.end(), {{"role", producer ? "producer" : "consumer"},
                           {"group", group},
                           {"internal", IsInternalClientGroup(group)}});
  }
  return PageOf(call.parameters(), rows, {"role", "group", "clientId", "address"});
}

ApiResult GetArchive(ApiCall& call) {
  const auto broker = call.RegisteredBroker();
  if (!broker.ok()) return broker.status();
  const auto report = call.admin().Call(&net::ArchiveStub::GetReport, *broker,
                                        proto::GetArchiveReportRequestHeader{.topics_max = 20});
  if (!report.ok()) return report.status();
  Json::Members members = ToJson(*report);
  members.emplace_back(
      "topics", Json::ArrayOf(report->topics, [](const auto& topic) { return Json::Object(ToJson(topic)); }));
  return members;
}

Status HandOverByElection(ApiCall& call, const std::string& name, const std::string& target) {
  const ReplicaGroupFilter group{.broker_name = name};
  const auto controllers = ControllerAddresses(call.cluster(), group);
  if (!controllers.ok()) return controllers.status();
  const auto plan = PlanElection(call.cluster(), *controllers, group, target);
  if (!plan.ok()) return plan.status();
  // A hand-over is planned work. Accepting a loss is a decision for the command line.
  if (!plan->data_loss.empty()) return {StatusCode::kFailedPrecondition, plan->data_loss};
  call.Describe(plan->description);
  call.AddCommand("electMaster", {{"brokerName", name}, {"brokerId", target}});
  return ApplyElection(call.cluster(), *plan).status();
}

Status HandOverBySwitch(ApiCall& call, const std::string& name, const std::string& target) {
  const auto prepared = PrepareSwitch(call.cluster(), name, {.target = target});
  if (!prepared.ok()) return prepared.status();
  if (!prepared->plan.data_loss.empty()) return {StatusCode::kFailedPrecondition, prepared->plan.data_loss};
  call.Describe(prepared->description);
  call.AddCommand("switchMaster", {{"brokerName", name}, {"target", target}});
  return ApplySwitch(call.cluster(), *prepared).status;
}

ApiResult HandOver(ApiCall& call) {
  const auto target = call.RegisteredBroker();
  if (!target.ok()) return target.status();
  const auto config = call.admin().Call(&net::AdminStub::GetConfig, *target);
  if (!config.ok()) return config.status();
  const auto hand_over = InControllerMode(ParseProperties(*config)) ? HandOverByElection : HandOverBySwitch;
  if (Status done = hand_over(call, call.parameters().Text("brokerName"), target->ToString()); !done.ok())
    return done;
  return Json::Members();
}

ApiResult Drain(ApiCall& call) {
  const bool wait = call.parameters().Bool("wait").value_or(false);
  DrainOptions options{.broker_name = call.parameters().Text("brokerName"), .wait = wait};
  const auto quiet_seconds = call.parameters().Integer("quietSeconds");
  if (quiet_seconds) options.quiet_period = std::chrono::seconds(*quiet_seconds);
  const auto plan = PlanDrain(call.cluster(), options);
  if (!plan.ok()) return plan.status();
  for (const std::string& warning : DrainWarnings(*plan)) call.report().Warn(warning);
  call.Describe(DescribeDrain(*plan));
  call.AddCommand("drainBroker", {{"brokerName", options.broker_name},
                                  {"quiet-period",
                                   quiet_seconds ? std::optional(StrCat(*quiet_seconds, "s")) : std::nullopt},
                                  {"", wait ? std::optional<std::string>("wait") : std::nullopt}});
  if (call.dry_run()) return ToJson(InspectDrain(call.cluster(), options.broker_name));
  if (call.report().Interrupted())
    return Status(StatusCode::kCancelled, "stopped before it changed anything");
  if (Status revoked = SetWritePermission(call.cluster(), plan->target, WritePermission::kRevoked);
      !revoked.ok())
    return revoked.Annotate("not all replicas have stopped accepting writes; drain again, or resume writes");
  const DrainResult result = AwaitDrained(call.cluster(), options);
  for (const auto& [destination, count] : result.moved.by_destination)
    call.report().ReportStep(StrCat("moved ", Pluralize(count, "timer message"), " to ", destination));
  if (result.resumed) {
    call.report().Cancel();
    return Status(StatusCode::kCancelled, "writes were resumed, which has ended this drain");
  }
  Json::Members members = ToJson(result.status);
  members.emplace_back("safeToStop", result.safe_to_stop);
  return members;
}

ApiResult GetDrain(ApiCall& call) {
  const auto target = FindDrainTarget(call.cluster(), call.parameters().Text("brokerName"));
  if (!target.ok()) return target.status();
  const auto status = call.workspace().Cached<DrainStatus>(
      "drain/" + target->name, call.report(), [&] { return InspectDrain(call.cluster(), target->name); });
  return ToJson(**status);
}

ApiResult ResumeWrites(ApiCall& call) {
  const auto target = FindDrainTarget(call.cluster(), call.parameters().Text("brokerName"));
  if (!target.ok()) return target.status();
  call.Describe(StrCat("restore the write permission of ", target->name, " on ",
                       Pluralize(std::ssize(target->replicas), "replica")));
  call.AddCommand("drainBroker", {{"brokerName", target->name}, {"", "undo"}});
  // Any drain ends once it sees the permission, but one that is still planning would revoke it afterwards.
  if (!call.dry_run()) call.workspace().CancelJobs(StrCat("/replica-groups/", target->name, "/drain"));
  if (Status granted = SetWritePermission(call.cluster(), *target, WritePermission::kGranted); !granted.ok())
    return granted;
  return Json::Members();
}

}  // namespace

std::vector<Route> BrokerRoutes() {
  using enum Route::Kind;
  return {{"GET", "/brokers", kQuery, GetBrokers,
           ListParameters("address|brokerName|role|state|inPerSecond|outPerSecond|diskUsedRatio|startedMs")},
          {"GET", "/brokers/{broker}/settings", kQuery, GetSettings,
           ListParameters("key", {BoolParameter("changed")})},
          {"PUT",
           "/brokers/{broker}/settings/{key}",
           kChange,
           PutSetting,
           {Required({"value", Parameter::Type::kTextOrEmpty})}},
          {"GET", "/brokers/{broker}/archive", kQuery, GetArchive},
          {"GET", "/brokers/{broker}/connections", kQuery, GetConnections,
           ListParameters("clientId|address|role|group")},
          {"POST",
           "/replica-groups/{brokerName}/hand-over",
           kChange,
           HandOver,
           {Required(TextParameter("broker"))}},
          {"GET", "/replica-groups/{brokerName}/drain", kQuery, GetDrain, {}, "Draining a replica group"},
          {"POST",
           "/replica-groups/{brokerName}/drain",
           kJob,
           Drain,
           {BoolParameter("wait"), IntParameter("quietSeconds", 1, 86'400)},
           "Draining a replica group",
           // Two drains would each copy the timers.
           true},
          {"DELETE",
           "/replica-groups/{brokerName}/drain",
           kChange,
           ResumeWrites,
           {},
           "Draining a replica group"}};
}

}  // namespace orbitmq::tools::console
