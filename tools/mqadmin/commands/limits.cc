// SPDX-License-Identifier: Apache-2.0
// The limits command (an OrbitMQ extension): shows how much of each shared limit is in use.
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/diagnose/limit_findings.h"
#include "tools/admin/query/broker_stats.h"
#include "tools/mqadmin/commands/tables.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kLimitFormat[] = "%-22s %-20s %-11s %-11s %-5s %-10s %-25s %s%n";
constexpr TableFormat kLimitTable = {
    "limits", kLimitFormat, kLimitFormat,
    "#Server|#Limit|#Used|#Capacity|#Use=percent|#Rejected|#Option|#Largest Consumers=largest"};

// The server given with -b, or else all brokers followed by the NameServers.
Result<std::vector<Endpoint>> ServersToShow(Session& session) {
  if (!session.args().Text("brokerAddr").empty()) {
    const auto server = session.Address("brokerAddr");
    if (!server.ok()) return server.status();
    return std::vector<Endpoint>{*server};
  }
  return BrokersAndNameServers(session.cluster());
}

Cell LargestHoldersCell(const proto::LimitStatus& limit) {
  std::vector<std::string> objects;
  for (const proto::LimitHolder& holder : limit.largest)
    objects.push_back(StrCat(R"({"name":)", Cell(holder.name).json, R"(,"used":)", holder.used, "}"));
  return {LargestHoldersText(limit), StrCat("[", Join(objects, ","), "]")};
}

Status RunLimits(Session& session) {
  const auto servers = ServersToShow(session);
  if (!servers.ok()) return servers.status();
  const auto lists = session.admin().CallAll(&net::AdminStub::GetLimits, *servers);
  Status failure;
  session.out().TableHeader(kLimitTable);
  for (size_t i = 0; i < lists.size(); ++i) {
    const std::string server = (*servers)[i].ToString();
    if (lists[i].status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported) {
      session.ReportIncomplete(StrCat(server, " does not report its limits; only OrbitMQ servers do"));
      continue;
    }
    if (!lists[i].ok()) {
      if (failure.ok()) failure = lists[i].status();
      session.ReportServerFailure(lists[i].status());
      continue;
    }
    for (const proto::LimitStatus& limit : lists[i]->limits) {
      const int64_t percent = PercentUsed(limit);
      session.out().Row(kLimitTable, {server, limit.name, limit.used, limit.capacity,
                                      Cell(StrCat(percent, "%"), StrCat(percent)), limit.rejections,
                                      limit.option, LargestHoldersCell(limit)});
    }
  }
  return failure;
}

constexpr OptionSpec kLimitOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional,
     "address of one broker, NameServer or controller (default: all brokers and NameServers)"}};

constexpr CommandSpec kLimitCommands[] = {
    {"limits", "Clusters", "Show the use of the limits that clients share", kLimitOptions, "mqadmin limits",
     ServerRequirement::kNameServerOptional, RunLimits},
};

}  // namespace

std::span<const CommandSpec> LimitCommands() { return kLimitCommands; }

}  // namespace orbitmq::tools
