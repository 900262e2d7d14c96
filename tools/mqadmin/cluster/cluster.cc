// SPDX-License-Identifier: Apache-2.0
// The clusterList command.

#include "common/base/strings.h"
#include "tools/admin/query/cluster/broker_runtime.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr TableFormat kLoad = {
    "brokers", "%-22s  %-22s  %-4s  %-22s %-16s  %16s  %30s  %-22s  %-11s  %-12s  %-8s  %-10s%n",
    "%-22s  %-22s  %-4s  %-22s %-16s  %16s  %30s  %-22s  %11s  %-12s  %-8s  %10s%n",
    "#Cluster Name|#Broker Name|#BID|#Addr|#Version|#InTPS(LOAD)|#OutTPS(LOAD)|"
    "#Timer(Progress)|#PCWait(ms)|#Hour|#SPACE|#ACTIVATED"};
constexpr TableFormat kTotals = {
    "brokers", "%-16s  %-32s %14s %14s %14s %14s%n", "%-16s  %-32s %14s %14s %14s %14s%n",
    "#Cluster Name=cluster|#Broker Name|#InTotalYest|#OutTotalYest|#InTotalToday|#OutTotalToday",
    "CLUSTER|BROKER|IN YESTERDAY|OUT YESTERDAY|IN TODAY|OUT TODAY"};
constexpr TableFormat kSummary = TerminalTable("CLUSTER|BROKER|ROLE|ADDRESS|IN/S|OUT/S|DISK %");

std::string TimerText(const BrokerRuntime& broker) {
  return StrCat(broker.Number("timerReadBehind"), "-", broker.Number("timerOffsetBehind"), "(",
                JavaFixed(broker.Real("timerCongestNum") / 10000, 1), "w, ",
                JavaFixed(broker.Real("timerEnqueueTps"), 1), ", ",
                JavaFixed(broker.Real("timerDequeueTps"), 1), ")");
}

// Formats like "%9.2f".
std::string TpsText(double tps) {
  const std::string arguments[] = {JavaFixed(tps, 2)};
  return JavaFormat("%9s", arguments);
}

void PrintLoad(Session& session, const BrokerRuntime& broker) {
  const std::string in_text =
      StrCat(TpsText(broker.FirstTps("putTps")), "(", broker.Get("sendThreadPoolQueueSize"), ",",
             broker.Get("sendThreadPoolQueueHeadWaitTimeMills"), "ms)");
  const std::string out_text = StrCat(
      TpsText(broker.FirstTps("getTransferredTps")), "(", broker.Get("pullThreadPoolQueueSize"), ",",
      broker.Get("pullThreadPoolQueueHeadWaitTimeMills"), "ms|", broker.Get("ackThreadPoolQueueSize", "N"),
      ",", broker.Get("ackThreadPoolQueueHeadWaitTimeMills", "N"), "ms)");
  const auto earliest = ParseInt<int64_t>(broker.Get("earliestMessageTimeStamp"));
  // A broker without messages reports -1.
  const double hours = earliest && *earliest > 0
                           ? static_cast<double>(session.env().clock().WallMillis() - *earliest) / 3600000.0
                           : 0.0;
  session.out().Row(
      kLoad,
      {broker.cluster, broker.broker, broker.id, broker.address, broker.Get("brokerVersionDesc"), in_text,
       out_text, TimerText(broker), broker.Get("pageCacheLockTimeMills"), Cell::Fixed(hours, 2),
       Cell::Fixed(broker.Real("commitLogDiskRatio"), 4), broker.Get("brokerActive") == "true"},
      ToJson(broker));
}

void PrintSummary(Session& session, const BrokerRuntime& broker) {
  const auto figure = [&broker](double value, int digits) {
    return broker.stats ? Cell::Fixed(value, digits) : Cell::Null();
  };
  session.out().Row(kSummary,
                    {broker.cluster, broker.broker, broker.id == 0 ? "master" : "slave", broker.address,
                     figure(broker.FirstTps("putTps"), 2), figure(broker.FirstTps("getTransferredTps"), 2),
                     figure(broker.Real("commitLogDiskRatio") * 100, 0)});
}

void PrintTotals(Session& session, const BrokerRuntime& broker) {
  const auto between = [&broker](std::string_view what, std::string_view from, std::string_view to) {
    return broker.Number(StrCat(what, to)) - broker.Number(StrCat(what, from));
  };
  session.out().Row(
      kTotals, {broker.cluster, broker.broker, between("msgPutTotal", "YesterdayMorning", "TodayMorning"),
                between("msgGetTotal", "YesterdayMorning", "TodayMorning"),
                between("msgPutTotal", "TodayMorning", "TodayNow"),
                between("msgGetTotal", "TodayMorning", "TodayNow")});
}

Status ListOnce(Session& session) {
  const auto replicas = FetchBrokerRuntimes(session.cluster(), session.args().Text("clusterName"));
  if (!replicas.ok()) return replicas.status();
  Status first_failure;
  for (const BrokerRuntime& broker : *replicas) {
    if (first_failure.ok()) {
      first_failure = broker.status;
    } else if (!broker.status.ok()) {
      session.Warn(broker.status);
    }
  }
  const bool totals = session.args().Has("moreStats");
  session.out().TableHeader(totals ? kTotals : session.out().for_people() ? kSummary : kLoad);
  for (const BrokerRuntime& broker : *replicas) {
    if (totals) {
      PrintTotals(session, broker);
    } else if (session.out().for_people()) {
      PrintSummary(session, broker);
    } else {
      PrintLoad(session, broker);
    }
  }
  // With --interval, keep running while a broker is temporarily down.
  if (first_failure.ok() || !session.args().Has("interval")) return first_failure;
  session.Warn(first_failure);
  return {};
}

Status RunClusterList(Session& session) { return session.Repeat(ListOnce); }

template <class Body>
Status PrintResponse(Session& session, const Result<Body>& body) {
  if (!body.ok()) return body.status();
  const Json json = Json::OfBody(*body);
  session.out().Line(json.text());
  session.out().JsonField("response", json);
  return {};
}

// cluster.sh uses this for a secured cluster, because a shell script can neither sign nor use TLS.
Status RunQueryServer(Session& session) {
  const auto server = session.Address("address");
  if (!server.ok()) return server.status();
  AdminConnection& admin = session.admin();
  if (session.args().Has("sync-state"))
    return PrintResponse(session,
                         admin.Call(&net::AdminStub::GetSyncStateData, *server, proto::BrokerNames()));
  return PrintResponse(session, admin.Call(&net::NamesrvStub::GetClusterInfo, *server));
}

constexpr CliOption kQueryServer[] = {
    {"a", "address", ValueKind::kAddress, Need::kRequired, "address of the NameServer or controller"},
    {"", "sync-state", ValueKind::kFlag, Need::kOptional,
     "print a controller leader's replica groups instead of a NameServer's brokers"}};

constexpr CliOption kClusterList[] = {
    {"m", "moreStats", ValueKind::kFlag, Need::kOptional,
     "show the incoming and outgoing message totals for yesterday and today"},
    {"i", "interval", ValueKind::kSeconds, Need::kOptional, "repeat at this interval, in seconds"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional, "show only this cluster"}};

constexpr CommandSpec kClusterCommands[] = {
    {"clusterList", "Clusters", "List the brokers of all clusters and their load", kClusterList,
     "mqadmin clusterList -m", ServerRequirement::kNameServer, RunClusterList},
    {"queryServer", "Clusters",
     "Print one server's view of the cluster as JSON, without contacting any other", kQueryServer,
     "mqadmin queryServer -a 127.0.0.1:9876", ServerRequirement::kNameServerOptional, RunQueryServer},
};

}  // namespace

std::span<const CommandSpec> ClusterCommands() { return kClusterCommands; }

}  // namespace orbitmq::tools
