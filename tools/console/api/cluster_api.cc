// SPDX-License-Identifier: Apache-2.0
// The overview of a cluster, its history, and jobs.
#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/client/name_checks.h"
#include "tools/admin/diagnose/cluster_collector.h"
#include "tools/admin/diagnose/limit_findings.h"
#include "tools/admin/diagnose/replica_health.h"
#include "tools/admin/diagnose/server_versions.h"
#include "tools/console/api/api_call.h"

namespace orbitmq::tools::console {
namespace {

Json ProblemOf(const Status& status) { return status.ok() ? Json() : Json(status.text()); }

std::string ValueIn(const std::map<std::string, std::string>& table, const std::string& key) {
  const auto found = table.find(key);
  return found == table.end() ? std::string() : found->second;
}

Json ControllersToJson(const ClusterSnapshot& snapshot) {
  std::vector<Json> controllers;
  for (const QuorumSnapshot& quorum : snapshot.quorums) {
    for (const ControllerSummary& controller : SummarizeControllers(quorum.controllers))
      controllers.push_back(Json::Object(ToJson(controller)));
  }
  return Json::Array(controllers);
}

Json ReplicaGroupToJson(const ReplicaGroupHealthTable::value_type& named) {
  const auto& [name, group] = named;
  const auto replica_to_json = [](const auto& entry) {
    Json::Members members = ToJson(entry.second);
    members.insert(members.begin(), {{"address", entry.first}, {"master", entry.second.master}});
    return Json::Object(members);
  };
  return Json::Object({{"name", name},
                       {"cluster", group.cluster},
                       {"epoch", group.epoch},
                       {"readOnly", group.read_only},
                       {"replicas", Json::ArrayOf(group.replicas, replica_to_json)}});
}

Json DisksToJson(const ClusterSnapshot& snapshot) {
  std::vector<Json> disks;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (const auto ratio = ParseDouble(ValueIn(broker.runtime, "commitLogDiskRatio"))) {
      disks.push_back(Json::Object({{"brokerName", broker.name},
                                    {"address", broker.address},
                                    {"usedRatio", *ratio},
                                    {"capacity", ValueIn(broker.runtime, "commitLogDirCapacity")}}));
    }
  }
  return Json::Array(disks);
}

// For each limit, the server that is closest to it.
Json LimitsToJson(const ClusterSnapshot& snapshot) {
  std::map<std::string, std::pair<const std::string*, const proto::LimitStatus*>> fullest;
  const auto fraction = [](const proto::LimitStatus& limit) {
    return static_cast<double>(limit.used) / static_cast<double>(std::max<int64_t>(limit.capacity, 1));
  };
  for (const auto& [where, list] : snapshot.limits) {
    for (const proto::LimitStatus& limit : list.limits) {
      auto& known = fullest[limit.name];
      if (known.second == nullptr || fraction(limit) > fraction(*known.second)) known = {&where, &limit};
    }
  }
  return Json::ArrayOf(fullest, [](const auto& entry) {
    return Json::Object(ToJson(*entry.second.first, *entry.second.second));
  });
}

ApiResult LoadOverview(ApiCall& call) {
  Cluster& cluster = call.cluster();
  // First, so that a broker that registers in between is not taken for a missing one.
  auto seen = call.workspace().known_replicas().Refresh(cluster);
  auto snapshot = CollectSnapshot(cluster);
  if (!snapshot.ok()) return snapshot.status();
  snapshot->seen_replicas = std::move(seen);
  const auto name_server_to_json = [](const NameServerSnapshot& server) {
    return Json::Object({{"address", server.address}, {"problem", ProblemOf(server.probe_status)}});
  };
  return Json::Members{{"checkedMs", cluster.env().clock().WallMillis()},
                       {"findings", Json::ArrayOf(ExamineCluster(*snapshot))},
                       {"nameServers", Json::ArrayOf(snapshot->name_servers, name_server_to_json)},
                       {"controllers", ControllersToJson(*snapshot)},
                       {"replicaGroups", Json::ArrayOf(AssessReplicas(*snapshot), ReplicaGroupToJson)},
                       {"disks", DisksToJson(*snapshot)},
                       {"limits", LimitsToJson(*snapshot)},
                       {"versions", Json::ArrayOf(snapshot->versions)}};
}

ApiResult GetOverview(ApiCall& call) {
  const auto overview =
      call.workspace().Cached<Json::Members>("overview", call.report(), [&] { return LoadOverview(call); });
  if (!overview.ok()) return overview.status();
  return **overview;
}

ApiResult GetClusterNames(ApiCall& call) {
  const auto view = call.cluster().View();
  if (!view.ok()) return view.status();
  const Parameters& parameters = call.parameters();
  const bool several = view->cluster_addr_table.size() > 1;
  std::vector<std::string> names;
  for (const auto& [name, brokers] : view->cluster_addr_table) {
    if (several && (parameters.Has("topic") || parameters.Has("group"))) {
      const auto masters = call.cluster().MastersOf(name);
      const auto check = parameters.Has("topic") ? CheckTopicIsKnown : CheckGroupIsKnown;
      if (masters.ok() &&
          !check(call.cluster(), *masters, parameters.Text("topic", parameters.Text("group"))).ok())
        continue;
    }
    names.push_back(name);
  }
  return Json::Members{{"items", Json::ArrayOf(names)}, {"total", view->cluster_addr_table.size()}};
}

ApiResult GetHistory(ApiCall& call) {
  const History& history = call.workspace().history();
  if (const std::string denial = history.denial(); !denial.empty())
    return Status(StatusCode::kPermissionDenied, denial);
  const auto samples = history.Samples(call.cluster(), "", call.parameters().Integer("since").value_or(0));
  if (!samples.ok()) return samples.status();
  return Json::Members{{"samples", *samples}};
}

Result<std::shared_ptr<Report>> JobOf(ApiCall& call) {
  auto job = call.workspace().FindJob(call.parameters().Integer("job").value_or(0));
  if (job == nullptr)
    return Status(StatusCode::kNotFound, "there is no such job; the console keeps only recent ones");
  return job;
}

ApiResult GetJobs(ApiCall& call) {
  std::vector<Json> items;
  for (const auto& [id, job] : call.workspace().Jobs() | std::views::reverse) {
    Json::Members members = job.report->JobSummary();
    members.insert(members.end(), {{"job", id}, {"path", job.path}, {"startedMs", job.started_ms}});
    items.push_back(Json::Object(members));
  }
  return Json::Members{{"items", Json::Array(items)}};
}

ApiResult GetJob(ApiCall& call) {
  const auto job = JobOf(call);
  if (!job.ok()) return job.status();
  return (*job)->JobState(static_cast<size_t>(call.parameters().Integer("offset").value_or(0)));
}

ApiResult CancelJob(ApiCall& call) {
  const auto job = JobOf(call);
  if (!job.ok()) return job.status();
  (*job)->Cancel();
  return Json::Members();
}

}  // namespace

std::vector<Route> ClusterRoutes() {
  using enum Route::Kind;
  return {{"GET", "/overview", kQuery, GetOverview},
          {"GET", "/clusters", kQuery, GetClusterNames, {TextParameter("topic"), TextParameter("group")}},
          {"GET", "/history", kQuery, GetHistory, {IntParameter("since")}},
          {"GET", "/jobs", kLocal, GetJobs},
          {"GET", "/jobs/{job}", kLocal, GetJob, {IntParameter("offset")}},
          {"DELETE", "/jobs/{job}", kLocal, CancelJob}};
}

}  // namespace orbitmq::tools::console
