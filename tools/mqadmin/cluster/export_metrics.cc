// SPDX-License-Identifier: Apache-2.0
// The exportMetrics command: writes the metrics of a cluster's masters to a file, in Apache's format.
#include <set>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/topics/traffic.h"
#include "tools/admin/text/java_text.h"
#include "tools/mqadmin/session/export_file.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

using Texts = std::map<std::string, std::string>;

// The metrics of one master. Incoming traffic is counted separately for normal, half and delayed messages.
struct MasterMetrics {
  std::string name;
  Texts runtime;
  Texts config;
  double normal_in_tps = 0;
  double normal_out_tps = 0;
  Traffic half_in;
  Traffic delayed_in;
  int64_t normal_in_day = 0;
  int64_t normal_out_day = 0;
  size_t topic_count = 0;
  size_t group_count = 0;
  std::set<std::string> clients{};  // Such as "JAVA%V5_5_0".
};

std::string Get(const Texts& texts, const std::string& key) {
  const auto at = texts.find(key);
  return at == texts.end() ? std::string() : at->second;
}

// Parses the first of several space-separated rates, which is the average over the last ten seconds.
double FirstTps(const Texts& runtime, const std::string& key) {
  const std::string text = Get(runtime, key);
  return ParseDouble(text.substr(0, text.find(' '))).value_or(0);
}

// Returns yesterday's total, from midnight to midnight.
int64_t Yesterday(const Texts& runtime, std::string_view what) {
  const auto counter = [&](std::string_view when) {
    return ParseInt<int64_t>(Get(runtime, StrCat(what, when))).value_or(0);
  };
  return counter("TodayMorning") - counter("YesterdayMorning");
}

// Returns zeros if the broker has no statistics for the topic.
Traffic PutTraffic(Session& session, const Endpoint& master, std::string_view topic) {
  const proto::ViewBrokerStatsDataRequestHeader header{"TOPIC_PUT_NUMS", std::string(topic)};
  const auto stats = session.admin().Call(&net::AdminStub::ViewStats, master, header);
  if (!stats.ok()) return {};
  return {stats->stats_minute.tps, DailyTotal(*stats)};
}

Result<MasterMetrics> FetchMasterMetrics(Session& session, const Endpoint& master) {
  MasterMetrics metrics;
  auto runtime = session.admin().Call(&net::AdminStub::GetRuntimeStats, master);
  if (!runtime.ok()) return runtime.status();
  metrics.runtime = std::move(runtime->table);
  const auto config = session.admin().Call(&net::AdminStub::GetConfig, master);
  if (!config.ok()) return config.status();
  metrics.config = ParseProperties(*config);
  metrics.name = Get(metrics.config, "brokerName");
  metrics.normal_in_tps = FirstTps(metrics.runtime, "putTps");
  metrics.normal_out_tps = FirstTps(metrics.runtime, "getTransferredTps");
  metrics.normal_in_day = Yesterday(metrics.runtime, "msgPutTotal");
  metrics.normal_out_day = Yesterday(metrics.runtime, "msgGetTotal");
  metrics.half_in = PutTraffic(session, master, names::kTransHalfTopic);
  metrics.delayed_in = PutTraffic(session, master, names::kScheduleTopic);
  const auto topics = UserTopics(session, master, false);
  if (!topics.ok()) return topics.status();
  metrics.topic_count = topics->size();
  const auto groups = UserGroups(session, master);
  if (!groups.ok()) return groups.status();
  metrics.group_count = groups->size();
  for (const auto& [group, group_config] : *groups) {
    const auto members = ConsumersOfGroup(session.cluster(), group);
    if (!members.ok()) continue;  // No member is online.
    for (const proto::Connection& client : members->connection_set) {
      metrics.clients.insert(
          StrCat(proto::EnumName(client.language), "%", proto::VersionName(client.version)));
    }
  }
  return metrics;
}

// Omits the member if the broker does not report it, just as Apache's mqadmin omits null values.
void CopyIfPresent(std::string_view name, const Texts& from, const std::string& key, Json::Members& to) {
  if (const auto at = from.find(key); at != from.end()) to.emplace_back(name, at->second);
}

Json DayJson(const MasterMetrics& metrics) {
  return Json::Object({{"normalOneDayInNum", metrics.normal_in_day},
                       {"normalOneDayOutNum", metrics.normal_out_day},
                       {"scheduleOneDayInNum", metrics.delayed_in.daily_total},
                       {"transOneDayInNum", metrics.half_in.daily_total}});
}

Json MasterJson(const MasterMetrics& metrics) {
  Json::Members environment, disks;
  CopyIfPresent("cpuNum", metrics.config, "clientCallbackExecutorThreads", environment);
  CopyIfPresent("totalMemKBytes", metrics.runtime, "totalMemKBytes", environment);
  for (const char* key : {"commitLogDiskRatio", "consumeQueueDiskRatio"})
    CopyIfPresent(key, metrics.runtime, key, disks);
  Json::Members quota = {{"diskRatio", Json::Object(disks)}, {"groupSize", metrics.group_count}};
  CopyIfPresent("messageAverageSize", metrics.runtime, "putMessageAverageSize", quota);
  quota.emplace_back("oneDayNum", DayJson(metrics));
  quota.emplace_back("topicSize", metrics.topic_count);
  quota.emplace_back("tps", Json::Object({{"normalInTps", metrics.normal_in_tps},
                                          {"normalOutTps", metrics.normal_out_tps},
                                          {"scheduleInTps", metrics.delayed_in.tps},
                                          {"transInTps", metrics.half_in.tps}}));
  // Apache's mqadmin writes its own version here. The protocol version has the same value.
  const Json versions = Json::Object({{"clientInfo", Json::ArrayOf(metrics.clients)},
                                      {"rocketmqVersion", proto::VersionName(proto::kProtocolVersion)}});
  return Json::Object({{"runtimeEnv", Json::Object(environment)},
                       {"runtimeQuota", Json::Object(quota)},
                       {"runtimeVersion", versions}});
}

Json::Members MetricsJson(const std::vector<MasterMetrics>& masters) {
  Json::Members reports;
  MasterMetrics total;
  for (const MasterMetrics& metrics : masters) {
    reports.emplace_back(metrics.name, MasterJson(metrics));
    total.normal_in_tps += metrics.normal_in_tps;
    total.normal_out_tps += metrics.normal_out_tps;
    total.half_in.tps += metrics.half_in.tps;
    total.half_in.daily_total += metrics.half_in.daily_total;
    total.delayed_in.tps += metrics.delayed_in.tps;
    total.delayed_in.daily_total += metrics.delayed_in.daily_total;
    total.normal_in_day += metrics.normal_in_day;
    total.normal_out_day += metrics.normal_out_day;
  }
  const Json tps = Json::Object({{"totalNormalInTps", total.normal_in_tps},
                                 {"totalNormalOutTps", total.normal_out_tps},
                                 {"totalScheduleInTps", total.delayed_in.tps},
                                 {"totalTransInTps", total.half_in.tps}});
  return {{"evaluateReport", Json::Object(reports)},
          {"totalData", Json::Object({{"totalOneDayNum", DayJson(total)}, {"totalTps", tps}})}};
}

Status RunExportMetrics(Session& session) {
  const auto masters = session.cluster().MastersOf(session.args().Text("clusterName"));
  if (!masters.ok()) return masters.status();
  std::vector<MasterMetrics> all;
  for (const Endpoint& master : *masters) {
    auto metrics = FetchMasterMetrics(session, master);
    if (!metrics.ok()) return metrics.status();
    all.push_back(*std::move(metrics));
  }
  return WriteExport(session, "metrics.json", MetricsJson(all));
}

constexpr CliOption kExportMetrics[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kRequired, "cluster name"}, kExportDirectory};

constexpr CommandSpec kExportMetricsCommands[] = {
    {"exportMetrics", "Export", "Export a cluster's message rates, totals and client versions to a file",
     kExportMetrics, "mqadmin exportMetrics -c DefaultCluster -f ./export", ServerRequirement::kNameServer,
     RunExportMetrics},
};

}  // namespace

std::span<const CommandSpec> ExportMetricsCommands() { return kExportMetricsCommands; }

}  // namespace orbitmq::tools
