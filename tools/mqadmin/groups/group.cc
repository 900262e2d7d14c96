// SPDX-License-Identifier: Apache-2.0
// Commands that show consumer groups. The commands that modify them are in group_change.cc.
#include <algorithm>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/json/json.h"
#include "tools/admin/query/groups/group_summary.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/groups/lite_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/java_text.h"
#include "tools/admin/text/running_info_text.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr TableFormat kQueues = {
    "queues", "%-64s  %-32s  %-4s  %-20s  %-20s  %-20s %-20s%s%n",
    "%-64s  %-32s  %-4s  %-20s  %-20s  %-20s %-20s %s%n",
    "#Topic|#Broker Name|#QID=queueId|#Broker Offset=maxOffset|#Consumer Offset|#Diff=lag|#Inflight=inFlight|"
    "#LastTime=lastTimeMs",
    "TOPIC|BROKER|QUEUE|END|COMMITTED|LAG|IN FLIGHT|LAST CONSUMED"};
constexpr TableFormat kOwnedQueues = {
    "queues", "%-64s  %-32s  %-4s  %-20s  %-20s  %-20s %-20s %-20s%s%n",
    "%-64s  %-32s  %-4s  %-20s  %-20s  %-20s %-20s %-20s %s%n",
    "#Topic|#Broker Name|#QID=queueId|#Broker Offset=maxOffset|#Consumer "
    "Offset|#Client IP=clientIp|#Diff=lag|#Inflight=inFlight|#LastTime=lastTimeMs",
    "TOPIC|BROKER|QUEUE|END|COMMITTED|CLIENT|LAG|IN FLIGHT|LAST CONSUMED"};
constexpr TableFormat kGroups = {
    "groups", "%-64s  %-6s  %-24s %-5s  %-14s  %-7s  %s%n", "%-64s  %-6s  %-24s %-5s  %-14s  %-7s  %s%n",
    "#Group=name|#Count=members|#Version|#Type|#Model|#TPS=outPerSecond|#Diff Total=lag",
    "GROUP|MEMBERS||TYPE|MODEL|OUT/S|LAG"};
constexpr TableFormat kClients = {"clients", "%-10s %-40s %-20s %s%n", "%-10s %-40s %-20s %s%n",
                                  "#Index|#ClientId|#Version|#ConsumerRunningInfoFile"};

MemberQuery QueryOf(Session& session) {
  return {.broker = session.args().Text("brokerAddr"), .jstack = session.args().Has("jstack")};
}

Cell LastTime(int64_t epoch_ms) {
  return epoch_ms == 0 ? Cell::Null("N/A") : Cell(HumanSeconds(epoch_ms), epoch_ms);
}

Status ShowProgress(Session& session, const std::string& group) {
  const auto shown = ConsumeStatsToShow(
      session.cluster(),
      {.group = group, .topic = session.args().Text("topicName"), .cluster = session.args().Text("cluster")});
  if (!shown.ok()) return WithoutOffsets(session.cluster(), group, shown.status());
  const proto::ConsumeStats& stats = shown->stats;
  const bool owned = session.args().Bool("showClientIP", false);
  const auto owners =
      owned ? OwnersOf(session.cluster(), group, QueryOf(session)) : std::map<MessageQueue, std::string>();
  const TableFormat& shape = owned ? kOwnedQueues : kQueues;
  int64_t diff_total = 0;
  int64_t in_flight_total = 0;
  session.out().TableHeader(shape);
  for (const auto& [queue, offset] : stats.offset_table) {
    const int64_t diff = offset.broker_offset - offset.consumer_offset;
    // Apache 4.x reports no pull offset.
    const int64_t in_flight = std::max<int64_t>(offset.pull_offset - offset.consumer_offset, 0);
    diff_total += diff;
    in_flight_total += in_flight;
    if (IsRetryTopic(queue.topic) && diff == 0 && session.out().for_people()) continue;
    std::vector<Cell> row = {Cell::Truncated(queue.topic, 64), Cell::Truncated(queue.broker_name, 32),
                             queue.queue_id, offset.broker_offset, offset.consumer_offset};
    if (owned) {
      const auto owner = owners.find(queue);
      row.push_back(owner == owners.end() ? Cell::Null("N/A") : Cell(owner->second));
    }
    row.insert(row.end(), {diff, in_flight, LastTime(offset.last_timestamp)});
    session.out().Row(shape, row);
  }
  Output& out = session.out();
  out.Line("");
  const Cell tps = Cell::Fixed(stats.consume_tps, 2);
  if (out.for_people()) {
    out.Line(
        StrCat("lag ", diff_total, ", ", in_flight_total, " in flight, ", tps.text, " messages per second"));
  } else {
    out.Field("outPerSecond", tps, StrCat("Consume TPS: ", tps.text));
    out.Field("lag", diff_total, StrCat("Consume Diff Total: ", diff_total));
    out.Field("inFlight", in_flight_total, StrCat("Consume Inflight Total: ", in_flight_total));
  }
  if (const std::string parent = LiteParentIn(stats); !parent.empty() && !out.for_scripts())
    out.Line(StrCat("Queue -1 sums up all lite topics; see mqadmin getLiteGroupInfo -p ", ShellWord(parent),
                    " -g ", ShellWord(group)));
  return {};
}

void PrintGroup(Session& session, const std::string& group) {
  const GroupSummary summary = SummarizeGroup(session.cluster(), group);
  session.out().Row(
      kGroups, {Cell::Truncated(group, 64), summary.members, summary.version, summary.type, summary.model,
                Cell(StrCat(static_cast<int64_t>(summary.consume_tps)), summary.consume_tps),
                Cell::OrUnknown(summary.lag)});
}

Status RunConsumerProgress(Session& session) {
  if (session.args().Has("groupName")) return ShowProgress(session, session.args().Text("groupName"));
  session.admin().CacheUnreachableServers();
  const auto groups = ConsumingGroups(session.cluster());
  if (!groups.ok()) return groups.status();
  session.out().TableHeader(kGroups);
  for (const std::string& group : *groups) PrintGroup(session, group);
  return {};
}

void PrintConsistency(Session& session, const RunningInfos& infos) {
  const int64_t now_ms = session.env().clock().WallMillis();
  Output& out = session.out();
  const bool same = SameSubscriptions(infos, now_ms);
  out.JsonField("sameSubscription", same);
  if (!same) {
    out.Line("\n\nWARN: Different subscription in the same group of consumer!!!");
    return;
  }
  out.Line("\n\nSame subscription in the same group of consumer\n\nRebalance OK");
  for (const auto& [client, info] : infos) {
    for (const std::string& warning : QueueWarnings(client, info, EstimateMemberClock(info, now_ms)))
      out.Message(warning);
  }
}

Status ShowMember(Session& session, const std::string& group, const std::string& client) {
  const auto brokers = BrokersOfGroup(session.cluster(), group, "", session.args().Text("brokerAddr"));
  if (!brokers.ok()) return brokers.status();
  Status failure(StatusCode::kNotFound, "no broker serves the group");
  const auto header = proto::GetConsumerRunningInfoRequestHeader{
      .consumer_group = group, .client_id = client, .jstack_enable = session.args().Has("jstack")};
  for (const Endpoint& broker : *brokers) {
    const auto info = session.admin().Call(&net::AdminStub::GetRunningInfo, broker, header);
    if (!info.ok()) {
      failure = info.status();
      continue;
    }
    session.out().Text(RunningInfoText(*info));
    session.out().JsonField(client, Json::OfBody(*info));
    return {};
  }
  return failure;
}

Status RunConsumerStatus(Session& session) {
  const std::string group = session.args().Text("consumerGroup");
  if (session.args().Has("clientId")) return ShowMember(session, group, session.args().Text("clientId"));
  const auto members = ConsumersOfGroup(session.cluster(), group, session.args().Text("brokerAddr"));
  if (!members.ok()) return members.status();
  const auto infos = FetchRunningInfos(session.cluster(), group, *members, QueryOf(session));
  if (!infos.ok()) return infos.status();
  const std::string directory = StrCat(session.env().clock().WallMillis());
  session.out().TableHeader(kClients);
  int index = 1;
  for (const proto::Connection& client : members->connection_set) {
    const auto info = infos->find(client.client_id);
    if (info == infos->end()) continue;
    const std::string path = StrCat(directory, "/", client.client_id);
    const Status written = session.WriteFile(path, RunningInfoText(info->second));
    if (!written.ok()) return written;
    session.out().Row(kClients, {index++, client.client_id, proto::VersionName(client.version), path});
  }
  if (!infos->empty()) PrintConsistency(session, *infos);
  return {};
}

// Returns the group's fields in the order of Apache's SubscriptionGroupConfig.
std::vector<std::pair<std::string, std::string>> FieldsOf(const proto::SubscriptionGroupConfig& group) {
  const auto text = [](bool value) { return std::string(value ? "true" : "false"); };
  return {{"groupName", group.group_name},
          {"consumeEnable", text(group.consume_enable)},
          {"consumeFromMinEnable", text(group.consume_from_min_enable)},
          {"consumeBroadcastEnable", text(group.consume_broadcast_enable)},
          {"consumeMessageOrderly", text(group.consume_message_orderly)},
          {"retryQueueNums", StrCat(group.retry_queue_nums)},
          {"retryMaxTimes", StrCat(group.retry_max_times)},
          {"groupRetryPolicy", RetryPolicyText(group.group_retry_policy)},
          {"brokerId", StrCat(group.broker_id)},
          {"whichBrokerWhenConsumeSlowly", StrCat(group.which_broker_when_consume_slowly)},
          {"notifyConsumerIdsChangedEnable", text(group.notify_consumer_ids_changed_enable)},
          {"groupSysFlag", StrCat(group.group_sys_flag)},
          {"consumeTimeoutMinute", StrCat(group.consume_timeout_minute)},
          {"subscriptionDataSet", ""},
          {"attributes", JavaMapText(group.attributes)}};
}

Status RunGetConsumerConfig(Session& session) {
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  std::vector<std::string> titles;
  std::vector<Endpoint> brokers;
  for (const auto& [cluster, names] : view->cluster_addr_table) {
    for (const std::string& name : names) {
      const auto broker = view->broker_addr_table.find(name);
      if (broker == view->broker_addr_table.end()) continue;
      auto address = SelectAddress(broker->second);
      if (!address) continue;
      titles.push_back(StrCat(cluster, ":", name));
      brokers.push_back(*std::move(address));
    }
  }
  const std::string group = session.args().Text("groupName");
  const auto all = session.admin().CallAll(&net::AdminStub::FindGroup, brokers, group);
  const std::string line(29, '=');
  bool known = false;
  for (size_t i = 0; i < all.size(); ++i) {
    if (!all[i].ok()) return all[i].status();
    const std::optional<proto::SubscriptionGroupConfig>& config = *all[i];
    if (!config) continue;
    known = true;
    session.out().Line(StrCat(line, titles[i], line));
    for (const auto& [name, value] : FieldsOf(*config)) {
      const std::string arguments[] = {name, value};
      session.out().Text(JavaFormat("%-40s=  %s%n", arguments));
    }
    session.out().JsonField(titles[i], Json::OfBody(*config));
  }
  if (known) return {};
  return {StatusCode::kNotFound, StrCat("group ", group, " does not exist on any broker")};
}

constexpr CliOption kConsumerProgress[] = {
    {"g", "groupName", ValueKind::kGroup, Need::kOptional,
     "consumer group name (default: one summary line for each group)"},
    {"t", "topicName", ValueKind::kTopic, Need::kOptional, "with -g, show only this topic"},
    {"s", "showClientIP", ValueKind::kBool, Need::kOptional,
     "with -g, show the client that owns each queue (default: false)"},
    {"c", "cluster", ValueKind::kCluster, Need::kOptional,
     "look up the brokers in the route of this cluster or parent topic"}};
constexpr CliOption kConsumerStatus[] = {
    {"g", "consumerGroup", ValueKind::kGroup, Need::kRequired, "consumer group name"},
    {"i", "clientId", ValueKind::kText, Need::kOptional,
     "print the status of this client only, instead of writing one file per client"},
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "relay the requests through this broker"},
    {"s", "jstack", ValueKind::kFlag, Need::kOptional, "include the clients' thread dumps"}};
constexpr CliOption kGetConsumerConfig[] = {
    {"g", "groupName", ValueKind::kGroup, Need::kRequired, "consumer group name"}};

constexpr CommandSpec kGroupCommands[] = {
    {"consumerProgress", "Consumer groups", "Show the offsets and lag of one or all consumer groups",
     kConsumerProgress, "mqadmin consumerProgress -g billing --watch 2", ServerRequirement::kNameServer,
     RunConsumerProgress},
    {"consumerStatus", "Consumer groups", "Show the runtime status of each client in a consumer group",
     kConsumerStatus, "mqadmin consumerStatus -g billing -i 10.0.0.7@4711", ServerRequirement::kNameServer,
     RunConsumerStatus},
    {"getConsumerConfig", "Consumer groups", "Show a consumer group's configuration on every broker",
     kGetConsumerConfig, "mqadmin getConsumerConfig -g billing", ServerRequirement::kNameServer,
     RunGetConsumerConfig},
};

}  // namespace

std::span<const CommandSpec> GroupCommands() { return kGroupCommands; }

}  // namespace orbitmq::tools
