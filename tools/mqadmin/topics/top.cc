// SPDX-License-Identifier: Apache-2.0
// The top command (an OrbitMQ extension): shows the busiest topics and groups, refreshing on a terminal.
#include <algorithm>
#include <optional>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/query/topics/traffic.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kTopFormat[] = "%-40s %-40s %12s %12s %14s%n";
constexpr TableFormat kBusiest = {"busiest", kTopFormat, kTopFormat,
                                  "#Topic|#Group|#InTPS=inPerSecond|#OutTPS=outPerSecond|#Lag",
                                  "TOPIC|GROUP|IN/S|OUT/S|LAG"};

struct BusyRow {
  std::string topic;
  std::string group;  // Empty if no group reads the topic.
  double in_tps = 0;
  double out_tps = 0;
  std::optional<int64_t> lag = 0;
};

double WeightOf(const BusyRow& row, std::string_view order) {
  if (order == "in") return row.in_tps;
  if (order == "out") return row.out_tps;
  if (order == "lag") return static_cast<double>(row.lag.value_or(0));
  return row.in_tps + row.out_tps;
}

Result<std::vector<BusyRow>> CollectRows(Session& session) {
  const auto topics = session.admin().FetchTopics();
  if (!topics.ok()) return topics.status();
  std::vector<BusyRow> rows;
  for (const std::string& topic : topics->topic_list) {
    if (IsRetryTopic(topic) || IsDlqTopic(topic)) continue;
    if (IsInternalTopic(topic) && session.out().for_people()) continue;
    const auto traffic = TrafficOfTopic(session.cluster(), topic);
    if (AdminConnection::Unreachable(traffic.status())) return traffic.status();
    if (!traffic.ok()) continue;  // The topic has since been deleted, or has no broker.
    const double in_tps = traffic->in.tps;
    if (traffic->groups.empty() && in_tps > 0) rows.push_back({topic, std::string(), in_tps, 0, 0});
    for (const GroupTraffic& group : traffic->groups) {
      if (in_tps <= 0 && group.out.tps <= 0 && group.lag == 0) continue;
      rows.push_back({topic, group.name, in_tps, group.out.tps, group.lag});
    }
  }
  return rows;
}

Status ShowOnce(Session& session, bool refreshed) {
  auto rows = CollectRows(session);
  if (!rows.ok()) return rows.status();
  const std::string order = session.args().Text("sort", "traffic");
  std::stable_sort(rows->begin(), rows->end(), [&order](const BusyRow& a, const BusyRow& b) {
    const double mine = WeightOf(a, order);
    const double other = WeightOf(b, order);
    return mine != other ? mine > other : a.lag > b.lag;
  });
  const auto count = static_cast<size_t>(session.args().Number("count", 20));
  if (refreshed) {
    session.out().ClearScreen();
    session.out().set_columns(session.process().columns());
    session.out().Line(StrCat(HumanSeconds(session.env().clock().WallMillis()), "  ", rows->size(),
                              " active topic/group pairs; one-minute averages"));
  }
  session.out().TableHeader(kBusiest);
  for (size_t i = 0; i < rows->size() && i < count; ++i) {
    const BusyRow& row = (*rows)[i];
    session.out().Row(
        kBusiest,
        {Cell::Truncated(row.topic, 40), row.group.empty() ? Cell::Null() : Cell::Truncated(row.group, 40),
         Cell::Fixed(row.in_tps, 2), Cell::Fixed(row.out_tps, 2), Cell::OrUnknown(row.lag)});
  }
  return session.out().Flush();
}

Status RunTop(Session& session) {
  const int64_t seconds = session.args().Number("interval", 3);
  if (seconds < 1) return UsageError("--interval must be at least 1 second");
  if (session.args().Number("count", 20) < 1) return UsageError("--count must be at least 1");
  session.admin().CacheUnreachableServers();
  // With --watch, the driver repeats the command instead, even if the output is a file.
  const bool refreshed =
      session.process().output_is_terminal && !session.out().json() && !session.args().Has("watch");
  Status shown = ShowOnce(session, refreshed);
  while (refreshed && shown.ok() && session.Wait(std::chrono::seconds(seconds))) {
    session.BeginRound();
    shown = ShowOnce(session, refreshed);
  }
  return shown;
}

constexpr CliOption kTop[] = {
    {"s", "sort", ValueKind::kChoice, Need::kOptional,
     "sort key; 'traffic' is the sum of the in and out rates (default: traffic)", "traffic|in|out|lag"},
    {"c", "count", ValueKind::kInt, Need::kOptional, "number of rows (default: 20)"},
    {"i", "interval", ValueKind::kSeconds, Need::kOptional,
     "refresh interval on a terminal, in seconds (default: 3)"}};

constexpr CommandSpec kTopCommands[] = {
    {"top", "Statistics", "Show a live view of the busiest topics and consumer groups", kTop,
     "mqadmin top -s lag", ServerRequirement::kNameServer, RunTop},
};

}  // namespace

std::span<const CommandSpec> TopCommands() { return kTopCommands; }

}  // namespace orbitmq::tools
