// SPDX-License-Identifier: Apache-2.0
// The exportMetrics command: writes the metrics of a cluster's masters to a file, in Apache's format.
#include <set>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command.h"
#include "remoting/protocol/json/json.h"
#include "tools/admin/query/group_view.h"
#include "tools/admin/query/properties_view.h"
#include "tools/admin/query/traffic.h"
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

// Writes the members of a JSON object.
class Members final {
 public:
  explicit Members(proto::JsonWriter& json) : json_(json) {}
  Members& Real(std::string_view name, double value) {
    json_.Key(name);
    json_.Double(value);
    return *this;
  }
  Members& Integer(std::string_view name, int64_t value) {
    json_.Key(name);
    json_.Int(value);
    return *this;
  }
  // Omits the member if the broker does not report it, just as Apache's mqadmin omits null values.
  Members& CopyIfPresent(std::string_view name, const Texts& from, const std::string& key) {
    const auto at = from.find(key);
    if (at == from.end()) return *this;
    json_.Key(name);
    json_.String(at->second);
    return *this;
  }
  template <class Write>
  Members& Object(std::string_view name, Write write) {
    json_.Key(name);
    json_.BeginObject();
    write();
    json_.EndObject();
    return *this;
  }

 private:
  proto::JsonWriter& json_;
};

void WriteDay(Members& members, const MasterMetrics& metrics) {
  members.Integer("normalOneDayInNum", metrics.normal_in_day)
      .Integer("normalOneDayOutNum", metrics.normal_out_day)
      .Integer("scheduleOneDayInNum", metrics.delayed_in.daily_total)
      .Integer("transOneDayInNum", metrics.half_in.daily_total);
}

void WriteMaster(proto::JsonWriter& json, const MasterMetrics& metrics) {
  Members members(json);
  members.Object("runtimeEnv", [&] {
    members.CopyIfPresent("cpuNum", metrics.config, "clientCallbackExecutorThreads")
        .CopyIfPresent("totalMemKBytes", metrics.runtime, "totalMemKBytes");
  });
  members.Object("runtimeQuota", [&] {
    members.Object("diskRatio", [&] {
      members.CopyIfPresent("commitLogDiskRatio", metrics.runtime, "commitLogDiskRatio")
          .CopyIfPresent("consumeQueueDiskRatio", metrics.runtime, "consumeQueueDiskRatio");
    });
    members.Integer("groupSize", static_cast<int64_t>(metrics.group_count))
        .CopyIfPresent("messageAverageSize", metrics.runtime, "putMessageAverageSize");
    members.Object("oneDayNum", [&] { WriteDay(members, metrics); });
    members.Integer("topicSize", static_cast<int64_t>(metrics.topic_count));
    members.Object("tps", [&] {
      members.Real("normalInTps", metrics.normal_in_tps)
          .Real("normalOutTps", metrics.normal_out_tps)
          .Real("scheduleInTps", metrics.delayed_in.tps)
          .Real("transInTps", metrics.half_in.tps);
    });
  });
  members.Object("runtimeVersion", [&] {
    json.Key("clientInfo");
    json.BeginArray();
    for (const std::string& client : metrics.clients) json.String(client);
    json.EndArray();
    // Apache's mqadmin writes its own version here. The protocol version has the same value.
    json.Key("rocketmqVersion");
    json.String(proto::VersionName(proto::kProtocolVersion));
  });
}

std::string MetricsJson(const std::vector<MasterMetrics>& masters) {
  MasterMetrics total;
  for (const MasterMetrics& metrics : masters) {
    total.normal_in_tps += metrics.normal_in_tps;
    total.normal_out_tps += metrics.normal_out_tps;
    total.half_in.tps += metrics.half_in.tps;
    total.half_in.daily_total += metrics.half_in.daily_total;
    total.delayed_in.tps += metrics.delayed_in.tps;
    total.delayed_in.daily_total += metrics.delayed_in.daily_total;
    total.normal_in_day += metrics.normal_in_day;
    total.normal_out_day += metrics.normal_out_day;
  }
  proto::JsonWriter json({.layout = proto::JsonWriter::Layout::kPretty});
  Members members(json);
  json.BeginObject();
  members.Object("evaluateReport", [&] {
    for (const MasterMetrics& metrics : masters) {
      members.Object(metrics.name, [&] { WriteMaster(json, metrics); });
    }
  });
  members.Object("totalData", [&] {
    members.Object("totalOneDayNum", [&] { WriteDay(members, total); });
    members.Object("totalTps", [&] {
      members.Real("totalNormalInTps", total.normal_in_tps)
          .Real("totalNormalOutTps", total.normal_out_tps)
          .Real("totalScheduleInTps", total.delayed_in.tps)
          .Real("totalTransInTps", total.half_in.tps);
    });
  });
  json.EndObject();
  return json.Take() + "\n";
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

constexpr OptionSpec kExportMetrics[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kRequired, "cluster name"}, kExportDirectory};

constexpr CommandSpec kExportMetricsCommands[] = {
    {"exportMetrics", "Export", "Export a cluster's message rates, totals and client versions to a file",
     kExportMetrics, "mqadmin exportMetrics -c DefaultCluster -f ./export", ServerRequirement::kNameServer,
     RunExportMetrics},
};

}  // namespace

std::span<const CommandSpec> ExportMetricsCommands() { return kExportMetricsCommands; }

}  // namespace orbitmq::tools
