// SPDX-License-Identifier: Apache-2.0
// The commands for shared limits and quotas (OrbitMQ extensions).
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/actions/quotas.h"
#include "tools/admin/diagnose/limit_findings.h"
#include "tools/admin/query/cluster/broker_runtime.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kLimitFormat[] = "%-22s %-20s %-11s %-11s %-5s %-10s %-25s %s%n";
constexpr TableFormat kLimitTable = {
    "limits", kLimitFormat, kLimitFormat,
    "#Server|#Limit|#Used|#Capacity|#Use|#Rejected|#Option|#Largest Consumers"};

// The server given with -b, or else all brokers followed by the NameServers.
Result<std::vector<Endpoint>> ServersToShow(Session& session) {
  if (!session.args().Text("brokerAddr").empty()) {
    const auto server = session.Address("brokerAddr");
    if (!server.ok()) return server.status();
    return std::vector<Endpoint>{*server};
  }
  auto servers = BrokersAndNameServers(session.cluster());
  // NameServers have no user table.
  if (servers.ok() && session.args().Has("user")) {
    std::erase_if(*servers, [namesrvs = session.admin().name_servers()](const Endpoint& server) {
      return std::ranges::count(namesrvs, server) > 0;
    });
  }
  return servers;
}

constexpr char kUserLimitFormat[] = "%-22s %-20s %-11s %-11s %s%n";
constexpr TableFormat kUserLimitTable = {"limits", kUserLimitFormat, kUserLimitFormat,
                                         "#Server=where|#Limit=name|#Held|#Used|#Capacity"};

// Prints the limits of which `user` holds something, and returns the brokers on which there are any.
std::vector<Endpoint> ShowUserLimits(Session& session, const std::vector<Endpoint>& brokers,
                                     const std::string& user) {
  const auto lists = session.admin().CallAll(&net::AdminStub::GetUserLimits, brokers, user);
  std::vector<Endpoint> holding;
  session.out().TableHeader(kUserLimitTable);
  for (size_t i = 0; i < lists.size(); ++i) {
    if (!lists[i].ok()) {
      session.ReportServerFailure(lists[i].status());
      continue;
    }
    for (const proto::LimitStatus& limit : lists[i]->limits) {
      if (limit.used_by_user.value_or(0) == 0) continue;
      session.out().Row(kUserLimitTable,
                        {brokers[i].ToString(), limit.name, *limit.used_by_user, limit.used, limit.capacity});
      if (holding.empty() || holding.back() != brokers[i]) holding.push_back(brokers[i]);
    }
  }
  return holding;
}

Status RunUserLimits(Session& session) {
  std::string user = session.args().Text("user");
  if (user.starts_with("User:")) user.erase(0, user.find(':') + 1);  // As in the list of the largest holders.
  if (user.empty()) return UsageError("specify the user with --user");
  const auto brokers = ServersToShow(session);
  if (!brokers.ok()) return brokers.status();
  const std::vector<Endpoint> holding = ShowUserLimits(session, *brokers, user);
  if (holding.empty() && session.server_failure().ok())
    session.out().Message(StrCat("no user named ", Printable(user), " holds anything"));
  if (holding.empty() || !session.args().Has("release")) return {};
  const Status confirmed = session.Confirm(StrCat(
      "close the connections of user ", Printable(user),
      ", release their queue locks, long polls and in-flight messages, and discard their open transactions"));
  if (!confirmed.ok()) return confirmed;
  return session.ChangeAll(
      StrCat("release what user ", Printable(user), " holds"), holding,
      [&](const Endpoint& broker) {
        session.ReportSuccess(StrCat(broker.ToString(), " is releasing what user ", Printable(user),
                                     " holds, except for topics, groups and offsets"));
      },
      &net::AdminStub::ReleaseUserLimits, user);
}

Status RunLimits(Session& session) {
  if (session.args().Has("user") || session.args().Has("release")) return RunUserLimits(session);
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
      session.out().Row(kLimitTable,
                        {server, limit.name, limit.used, limit.capacity, StrCat(PercentUsed(limit), "%"),
                         limit.rejections, limit.option, LargestHoldersText(limit)},
                        ToJson(server, limit));
    }
  }
  return failure;
}

constexpr char kQuotaFormat[] = "%-22s %-8s %-24s %-16s %-12s %-12s %-9s %-9s %s%n";
constexpr TableFormat kQuotaTable = {"quotas", kQuotaFormat, kQuotaFormat,
                                     "#Broker|#Kind|#Name|#Limit|#Quota|#Used|#Delayed|#Rejected|#Inherited"};

// The kinds and names that the options select.
std::vector<std::pair<std::string, std::string>> QuotaSubjects(const Session& session) {
  std::vector<std::pair<std::string, std::string>> subjects;
  for (const std::string_view kind : proto::kQuotaKindNames) {
    if (session.args().Has(kind)) subjects.emplace_back(kind, session.args().Text(kind));
  }
  return subjects;
}

Result<std::pair<std::string, std::string>> OneQuotaSubject(const Session& session) {
  const auto subjects = QuotaSubjects(session);
  if (subjects.size() == 1) return subjects.front();
  return UsageError("specify exactly one of --topic, --group, --user and --address");
}

Status RunQuotas(Session& session) {
  const auto brokers = session.TargetsOrAll("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  const auto subjects = QuotaSubjects(session);
  session.out().TableHeader(kQuotaTable);
  for (const auto& [broker, list] : ListQuotas(session.cluster(), *brokers)) {
    if (!list.ok()) {
      session.ReportServerFailure(list.status());
      continue;
    }
    if (list->omitted > 0) {
      session.ReportIncomplete(
          StrCat(broker.ToString(), " omitted ", list->omitted, " users or addresses with a default quota"));
    }
    for (const proto::QuotaStatus& status : list->quotas) {
      const proto::Quota& quota = status.quota;
      if (!subjects.empty() && std::ranges::count(subjects, std::pair(quota.kind, quota.name)) == 0) continue;
      for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
        if (quota.limits.*limit.value == 0) continue;
        const auto amount = [&limit](const proto::QuotaValues& values) {
          return QuotaValueText(limit, values.*limit.value);
        };
        session.out().Row(
            kQuotaTable,
            {broker.ToString(), quota.kind, quota.name, limit.name, amount(quota.limits), amount(status.used),
             status.delayed.*limit.value, status.rejected.*limit.value, status.inherited},
            ToJson(broker, status, limit));
      }
    }
  }
  return {};
}

// `verb` is "update" or "delete".
Status ApplyQuota(Session& session, const std::vector<Endpoint>& masters,
                  const proto::UpdateQuotaRequestHeader& update, std::string_view verb) {
  return session.ApplyToEach(masters, [&](const Endpoint& master) -> Status {
    Status updated = UpdateQuota(session.cluster(), master, update);
    if (updated.ok())
      session.ReportSuccess(
          StrCat(verb, "d the quota of ", update.kind, " ", update.name, " on ", master.ToString()));
    return updated;
  });
}

Status RunUpdateQuota(Session& session) {
  const auto subject = OneQuotaSubject(session);
  if (!subject.ok()) return subject.status();
  proto::UpdateQuotaRequestHeader update{.kind = subject->first, .name = subject->second};
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
    if (!session.args().Has(limit.name)) continue;
    const auto value = ParseQuotaValue(limit, session.args().Text(limit.name));
    if (!value.ok()) return value.status();
    update.*limit.update = *value;
  }
  if (Status valid = CheckQuotaUpdate(update); !valid.ok()) return valid;
  const auto masters = session.Targets("brokerAddr", "clusterName");
  if (!masters.ok()) return masters.status();
  const auto targets = BrokersToChange(session.cluster(), *masters, proto::kQuotasTable);
  const Status applied = ApplyQuota(session, targets, update, "update");
  if (applied.ok()) WarnIfQuotaNameIsUnknown(session.cluster(), *masters, update);
  return applied;
}

Status RunDeleteQuota(Session& session) {
  const auto subject = OneQuotaSubject(session);
  if (!subject.ok()) return subject.status();
  const auto update = QuotaDeletion(subject->first, subject->second);
  if (Status valid = CheckQuotaUpdate(update); !valid.ok()) return valid;
  const auto masters = session.Targets("brokerAddr", "clusterName");
  if (!masters.ok()) return masters.status();
  const std::string name = StrCat(update.kind, " ", update.name);
  const auto targets = BrokersToChange(session.cluster(), *masters, proto::kQuotasTable);
  const auto holders = BrokersWithQuota(session.cluster(), targets, update);
  if (holders.empty()) {
    session.out().Message(StrCat(name, " has no quota"));
  } else if (Status confirmed = session.Confirm(StrCat("delete the quota of ", name)); !confirmed.ok()) {
    return confirmed;
  }
  return ApplyQuota(session, holders, update, "delete");
}

constexpr CliOption kQuotaListOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of one broker (default: all masters)"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional, "cluster name"},
    {"t", "topic", ValueKind::kTopic, Need::kOptional, "show only the quota of this topic"},
    {"g", "group", ValueKind::kGroup, Need::kOptional, "show only the quota of this consumer group"},
    {"", "user", ValueKind::kText, Need::kOptional, "show only the quota of this user"},
    {"", "address", ValueKind::kText, Need::kOptional, "show only the quota of this client IP address"}};

constexpr CliOption kQuotaChangeOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOneOf, "address of one master"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOneOf, "cluster name"},
    {"t", "topic", ValueKind::kTopic, Need::kOptional, "topic name"},
    {"g", "group", ValueKind::kGroup, Need::kOptional, "consumer group name"},
    {"", "user", ValueKind::kText, Need::kOptional, "user name, or * for each user without a quota"},
    {"", "address", ValueKind::kText, Need::kOptional,
     "client IP address, or * for each address without a quota"},
    {"", "sendMessages", ValueKind::kText, Need::kOptional, "messages sent per second: 500, 2k or unlimited"},
    {"", "sendBytes", ValueKind::kText, Need::kOptional, "bytes sent per second: 500kB, 10MiB or unlimited"},
    {"", "consumeMessages", ValueKind::kText, Need::kOptional, "messages consumed per second"},
    {"", "consumeBytes", ValueKind::kText, Need::kOptional, "bytes consumed per second"},
    {"", "connections", ValueKind::kText, Need::kOptional, "connections of producers and consumers"}};
constexpr auto kQuotaDeleteOptions =
    std::span(kQuotaChangeOptions).first(std::size(kQuotaChangeOptions) - proto::kQuotaLimits.size());

constexpr CliOption kLimitOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional,
     "address of one broker, NameServer or controller (default: all brokers and NameServers)"},
    {"", "user", ValueKind::kText, Need::kOptional, "show what this user holds on each broker"},
    {"", "release", ValueKind::kFlag, Need::kOptional,
     "with --user: close the user's connections, release their locks, long polls and in-flight messages, and "
     "discard their open transactions"}};

constexpr CommandSpec kLimitCommands[] = {
    {"limits", "Clusters", "Show the use of the limits that clients share", kLimitOptions, "mqadmin limits",
     ServerRequirement::kNameServerOptional, RunLimits},
    {"quotas", "Clusters", "Show the quotas and their current use", kQuotaListOptions, "mqadmin quotas",
     ServerRequirement::kNameServerOptional, RunQuotas},
    {"updateQuota", "Clusters", "Limit a topic, consumer group, user or address on each broker",
     kQuotaChangeOptions,
     "mqadmin updateQuota -c DefaultCluster -t orders --sendMessages 2k --sendBytes 10MiB",
     ServerRequirement::kNameServerOptional, RunUpdateQuota},
    {"deleteQuota", "Clusters", "Delete the quota of a topic, consumer group, user or address",
     kQuotaDeleteOptions, "mqadmin deleteQuota -c DefaultCluster -t orders",
     ServerRequirement::kNameServerOptional, RunDeleteQuota},
};

}  // namespace

std::span<const CommandSpec> LimitCommands() { return kLimitCommands; }

}  // namespace orbitmq::tools
