// SPDX-License-Identifier: Apache-2.0
// Apache's commands for lite topics.
#include "tools/mqadmin/groups/lite.h"

#include <set>
#include <string>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr TableFormat LiteTable(std::string_view format, std::string_view headings) {
  return {"brokers", format, format, headings};
}

Cell NamesCell(const std::set<std::string>& names) {
  return {Join(std::vector(names.begin(), names.end()), ","), Json::ArrayOf(names)};
}

Cell TimeOrDash(int64_t epoch_ms) { return epoch_ms > 0 ? Cell::Time(epoch_ms) : Cell::Null(); }

Status RunGetBrokerLiteInfo(Session& session) {
  constexpr TableFormat kBrokerRows =
      LiteTable("%-22s %-10s %-13s %-19s %-16s %s%n",
                "#Broker|#Max LMQ=maxLightQueues|#Current LMQ=lightQueues|#SubscriptionCount=subscriptions|"
                "#OrderInfoCount=blockedTopics|#OffsetTableSize=offsets");
  constexpr std::string_view kFormat = "%-22s %-32s %-8s %s%n";
  constexpr TableFormat kParentRows = {"parents", kFormat, kFormat,
                                       "#Broker|#Parent Topic|#TTL=expirationMinutes|#Groups"};
  const auto brokers = session.TargetsOrAll("brokerAddr", "cluster");
  if (!brokers.ok()) return brokers.status();
  for (const std::string& name : session.cluster().TakeGroupsWithoutMaster())
    session.ReportServerFailure({StatusCode::kUnavailable, StrCat(name, " has no master")});
  if (!session.args().Has("brokerAddr")) session.cluster().ReportLostBrokers();
  auto reports = session.admin().CallAll(&net::LiteAdminStub::GetBroker, *brokers);
  Output& out = session.out();
  out.TableHeader(kBrokerRows);
  std::vector<std::vector<Cell>> parents;
  for (size_t i = 0; i < reports.size(); ++i) {
    if (!reports[i].ok()) {
      session.ReportServerFailure(reports[i].status());
      continue;
    }
    proto::BrokerLiteReport& report = *reports[i];
    const std::string broker = (*brokers)[i].ToString();
    out.Row(kBrokerRows, {broker, report.max_lmq_num, report.current_lmq_num, report.lite_subscription_count,
                          report.order_info_count, report.offset_table_size});
    for (const auto& [parent, minutes] : report.topic_meta)
      parents.push_back({broker, parent, minutes, NamesCell(report.group_meta[parent])});
  }
  if (!session.args().Has("showDetail")) return {};
  out.Line("");
  out.TableHeader(kParentRows);
  for (const auto& row : parents) out.Row(kParentRows, row);
  return {};
}

Status RunGetParentTopicInfo(Session& session) {
  constexpr TableFormat kTable =
      LiteTable("%-24s %-8s %-12s %-10s %s%n",
                "#Broker Name|#TTL=expirationMinutes|#Lite Count=liteTopics|#LMQ NUM=lightQueues|#Groups");
  const proto::GetParentTopicRequestHeader query{session.args().Text("parentTopic")};
  const auto reports = QueryParent(session.cluster(), query.topic, &net::LiteAdminStub::GetParent, query);
  if (!reports.ok()) return reports.status();
  session.out().TableHeader(kTable);
  for (const auto& [broker, report] : *reports)
    session.out().Row(
        kTable, {broker, report.ttl, report.lite_topic_count, report.lmq_num, NamesCell(report.groups)});
  return {};
}

Status RunGetLiteTopicInfo(Session& session) {
  constexpr TableFormat kTable =
      LiteTable("%-24s %-12s %-12s %-24s %s%n",
                "#Broker Name|#MinOffset|#MaxOffset|#LastUpdate=lastWriteMs|#SubClientCount=subscribers");
  constexpr std::string_view kFormat = "%-24s %-32s %s%n";
  constexpr TableFormat kSubscriberRows = {"subscribers", kFormat, kFormat, "#Broker Name|#Group|#ClientId"};
  const proto::GetLiteTopicRequestHeader query{session.args().Text("parentTopic"),
                                               session.args().Text("liteTopic")};
  const auto reports =
      QueryParent(session.cluster(), query.parent_topic, &net::LiteAdminStub::GetTopic, query);
  if (!reports.ok()) return reports.status();
  Output& out = session.out();
  out.TableHeader(kTable);
  for (const auto& [broker, report] : *reports) {
    const proto::TopicOffset& range = report.topic_offset;
    out.Row(kTable, {broker, range.min_offset, range.max_offset, TimeOrDash(range.last_update_timestamp),
                     report.subscriber.size()});
  }
  if (!session.args().Has("showClientId")) return {};
  out.Line("");
  out.TableHeader(kSubscriberRows);
  for (const auto& [broker, report] : *reports) {
    for (const auto& client : report.subscriber)
      out.Row(kSubscriberRows, {broker, client.group, client.client_id});
  }
  return {};
}

Status RunGetLiteClientInfo(Session& session) {
  constexpr TableFormat kTable = LiteTable(
      "%-24s %-16s %-24s %s%n",
      "#Broker Name|#LiteTopicCount=liteTopics|#LastAccessTime=lastAccessMs|#LastConsumeTime=lastConsumeMs");
  const Arguments& args = session.args();
  const bool detailed = args.Has("showDetail");
  const proto::GetLiteClientRequestHeader query{args.Text("parentTopic"), args.Text("group"),
                                                args.Text("clientId"),
                                                detailed ? proto::kLiteClientTopicsMax : 1};
  const auto reports =
      QueryParent(session.cluster(), query.parent_topic, &net::LiteAdminStub::GetClient, query);
  if (!reports.ok()) return reports.status();
  session.out().TableHeader(kTable);
  std::set<std::string> names;
  for (const auto& [broker, report] : *reports) {
    session.out().Row(kTable,
                      {broker, report.lite_topic_count < 0 ? Cell::Null() : Cell(report.lite_topic_count),
                       TimeOrDash(report.last_access_time), TimeOrDash(report.last_consume_time)});
    for (const std::string& queue : report.lite_topic_set)
      names.emplace(ParseLiteQueue(queue).value_or(LiteQueueParts{{}, queue}).name);
    if (detailed && std::ssize(report.lite_topic_set) < report.lite_topic_count)
      session.ReportIncomplete(StrCat(broker, " listed only ", report.lite_topic_set.size(), " lite topics"));
  }
  const Cell list = NamesCell(names);
  if (detailed) session.out().Field("liteTopics", list, StrCat("\nLite Topics: ", list.text));
  return {};
}

void PrintLiteProgress(Output& out, const LiteGroupView& view) {
  constexpr TableFormat kTable = LiteTable(
      "%-24s %-14s %-15s %-10s %-24s %s%n",
      "#Broker "
      "Name|#BrokerOffset=maxOffset|#ConsumeOffset=consumerOffset|#LagCount=lag|#Oldest=oldestMs|#State");
  out.TableHeader(kTable);
  for (const auto& [broker, report] : view.reports) {
    const auto offsets = report.lite_topic_offset_wrapper.value_or(proto::OffsetWrapper{});
    out.Row(kTable, {broker, offsets.broker_offset, offsets.consumer_offset,
                     offsets.broker_offset - offsets.consumer_offset,
                     TimeOrDash(report.earliest_unconsumed_timestamp),
                     report.state ? Cell(*report.state) : Cell::Null()});
  }
  out.Field("lag", view.lag, StrCat("\nTotal Lag Count: ", view.lag));
}

Status RunGetLiteGroupInfo(Session& session) {
  const Arguments& args = session.args();
  const int64_t top_k = args.Number("topK", 20);
  if (top_k < 1 || top_k > proto::kLiteTopKMax)
    return UsageError(StrCat("option -k/--topK must be from 1 to ", proto::kLiteTopKMax));
  const proto::GetLiteGroupRequestHeader query{args.Text("group"), args.Text("liteTopic"),
                                               static_cast<int32_t>(top_k)};
  const auto view = ViewLiteGroup(session.cluster(), args.Text("parentTopic"), query);
  if (!view.ok()) return view.status();
  Output& out = session.out();
  if (!query.lite_topic.empty()) {
    PrintLiteProgress(out, *view);
  } else if (out.json()) {
    out.JsonFields(ToJson(*view));
  } else {
    out.Line(StrCat("Total Lag Count: ", view->lag));
    out.Line(StrCat("Oldest Unconsumed: ", TimeOrDash(view->oldest_ms).text));
    PrintLaggingLiteTopics(out, "Largest lag:", view->largest);
    PrintLaggingLiteTopics(out, "Oldest unconsumed messages:", view->oldest);
  }
  return {};
}

Status RunTriggerLiteDispatch(Session& session) {
  const Arguments& args = session.args();
  const auto masters = MastersOfParent(session.cluster(), args.Text("parentTopic"));
  if (!masters.ok()) return masters.status();
  std::vector<Endpoint> targets;
  for (const auto& [name, address] : *masters) {
    if (!args.Has("brokerName") || args.Text("brokerName") == name) targets.push_back(address);
  }
  if (targets.empty())
    return {StatusCode::kNotFound, StrCat("the parent has no master named ", args.Text("brokerName"))};
  const proto::TriggerLiteDispatchRequestHeader header{args.Text("group"), args.Text("clientId")};
  return session.ChangeAll(
      StrCat("trigger the dispatch to group ", header.group), targets,
      [&session](const Endpoint& broker) { session.ReportSuccess(StrCat(broker.ToString(), " dispatched")); },
      &net::LiteAdminStub::TriggerDispatch, header);
}

constexpr CliOption kLiteParent = {"p", "parentTopic", ValueKind::kTopic, Need::kRequired,
                                   "parent topic name"};
constexpr CliOption kLiteGroup = {"g", "group", ValueKind::kGroup, Need::kRequired, "lite group name"};
constexpr CliOption kBrokerLiteOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "broker address (default: all masters)"},
    {"c", "cluster", ValueKind::kCluster, Need::kOptional, "only the masters of this cluster"},
    {"d", "showDetail", ValueKind::kFlag, Need::kOptional, "also list the parent topics and their groups"}};
constexpr CliOption kParentTopicOptions[] = {kLiteParent};
constexpr CliOption kLiteTopicOptions[] = {
    kLiteParent,
    {"l", "liteTopic", ValueKind::kText, Need::kRequired, "lite topic name"},
    {"s", "showClientId", ValueKind::kFlag, Need::kOptional, "also list the subscribers"}};
constexpr CliOption kLiteClientOptions[] = {
    kLiteParent,
    kLiteGroup,
    {"c", "clientId", ValueKind::kText, Need::kRequired, "client id"},
    {"s", "showDetail", ValueKind::kFlag, Need::kOptional, "also list the client's lite topics"}};
constexpr CliOption kLiteGroupOptions[] = {
    kLiteParent,
    kLiteGroup,
    {"l", "liteTopic", ValueKind::kText, Need::kOptional, "show the offsets in this lite topic"},
    {"k", "topK", ValueKind::kInt, Need::kOptional, "lite topics to list, from 1 to 100 (default: 20)"}};
constexpr CliOption kLiteDispatchOptions[] = {
    kLiteParent,
    kLiteGroup,
    {"c", "clientId", ValueKind::kText, Need::kOptional, "only this client"},
    {"b", "brokerName", ValueKind::kText, Need::kOptional, "only this replica group"}};

constexpr CommandSpec kLiteCommands[] = {
    {"getBrokerLiteInfo", "Lite topics", "Count each broker's light queues and lite subscriptions",
     kBrokerLiteOptions, "mqadmin getBrokerLiteInfo -c DefaultCluster -d",
     ServerRequirement::kNameServerOptional, RunGetBrokerLiteInfo},
    {"getParentTopicInfo", "Lite topics", "Show a parent's groups and number of lite topics",
     kParentTopicOptions, "mqadmin getParentTopicInfo -p chat", ServerRequirement::kNameServer,
     RunGetParentTopicInfo},
    {"getLiteTopicInfo", "Lite topics", "Show a lite topic's offsets and subscribers", kLiteTopicOptions,
     "mqadmin getLiteTopicInfo -p chat -l session-42 -s", ServerRequirement::kNameServer,
     RunGetLiteTopicInfo},
    {"getLiteClientInfo", "Lite topics", "Show a client's subscriptions to lite topics", kLiteClientOptions,
     "mqadmin getLiteClientInfo -p chat -g agents -c host@4711 -s", ServerRequirement::kNameServer,
     RunGetLiteClientInfo},
    {"getLiteGroupInfo", "Lite topics", "Show the lite topics in which a group lags most", kLiteGroupOptions,
     "mqadmin getLiteGroupInfo -p chat -g agents -k 10", ServerRequirement::kNameServer, RunGetLiteGroupInfo},
    {"triggerLiteDispatch", "Lite topics", "Wake a lite group's consumers on Apache's brokers",
     kLiteDispatchOptions, "mqadmin triggerLiteDispatch -p chat -g agents", ServerRequirement::kNameServer,
     RunTriggerLiteDispatch},
};

}  // namespace

void PrintLaggingLiteTopics(Output& out, std::string_view title,
                            const std::vector<LaggingLiteTopic>& topics) {
  constexpr TableFormat kTable =
      LiteTable("%-40s %-20s %-10s %-24s %s%n", "#Lite Topic|#Broker Name|#Lag|#Oldest|#State");
  if (topics.empty()) return;
  out.Line(StrCat("\n", title));
  out.TableHeader(kTable);
  for (const LaggingLiteTopic& topic : topics)
    out.Row(kTable, {topic.lite_topic, topic.broker_name, topic.lag_count,
                     TimeOrDash(topic.earliest_unconsumed_timestamp), topic.state});
}

std::span<const CommandSpec> LiteCommands() { return kLiteCommands; }

}  // namespace orbitmq::tools
