// SPDX-License-Identifier: Apache-2.0
// Commands that show topics. The commands that modify them are in topic_change.cc.
#include <algorithm>

#include "common/base/strings.h"
#include "common/message/allocation.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/json/json.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/admin/query/topics/inventory.h"
#include "tools/admin/query/topics/topic_retention.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/java_text.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr TableFormat kTopicsByCluster = {"topics", "%-20s  %-48s  %-48s%n", "%-20s  %-64s  %-64s%n",
                                          "#Cluster Name=cluster|#Topic|#Consumer Group=group",
                                          "CLUSTER|TOPIC|GROUP"};
constexpr TableFormat kTopicNames = TerminalTable("TOPIC");
constexpr char kRouteFormat[] = "%-45s %-32s %-50s %-10s %-11s %-5s%n";
constexpr TableFormat kRoute = {
    "brokers", kRouteFormat, kRouteFormat,
    "#ClusterName=cluster|#BrokerName|#BrokerAddrs|#ReadQueue=readQueues|#WriteQueue=writeQueues|#Perm"};
constexpr TableFormat kTopicQueues = {"queues", "%-32s  %-4s  %-20s  %-20s    %s%n",
                                      "%-32s  %-4s  %-20s  %-20s    %s%n",
                                      "#Broker Name|#QID|#Min Offset|#Max Offset|#Last Updated",
                                      "BROKER|QUEUE|FIRST OFFSET|NEXT OFFSET|LAST WRITE"};

constexpr char kRetentionFormat[] = "%-22s  %-40s  %-14s  %-14s  %s%n";
constexpr TableFormat kRetention = {"topics", kRetentionFormat, kRetentionFormat,
                                    "#Broker|#Topic|#Reserve Hours|#Oldest Hours|#Held Bytes"};

bool IsRetryOrDeadLetter(std::string_view topic) {
  return topic.starts_with(names::kRetryPrefix) || topic.starts_with(names::kDlqPrefix);
}

Status ListTopicsByCluster(Session& session, const std::vector<std::string>& all) {
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  std::vector<std::string> topics;
  std::copy_if(all.begin(), all.end(), std::back_inserter(topics),
               [](const std::string& topic) { return !IsRetryOrDeadLetter(topic); });
  auto usages = UsageOfTopics(session.cluster(), *view, topics);
  session.out().TableHeader(kTopicsByCluster);
  for (const std::string& topic : topics) {
    TopicUsage& usage = usages[topic];
    if (usage.groups.empty()) usage.groups.emplace_back();
    for (const std::string& group : usage.groups) {
      session.out().Row(kTopicsByCluster, {Cell::Truncated(usage.cluster, 20), Cell::Truncated(topic, 64),
                                           Cell::Truncated(group, 64)});
    }
  }
  return {};
}

Status ListApplicationTopics(Session& session) {
  const auto listed = ListTopics(session.cluster(), TopicSource::kNameServers);
  if (!listed.ok()) return listed.status();
  std::vector<std::string> topics;
  for (const ListedTopic& topic : *listed) {
    if (topic.kind == TopicKind::kApplication) topics.push_back(topic.name);
  }
  if (session.args().Has("clusterModel")) {
    if (Status shown = ListTopicsByCluster(session, topics); !shown.ok()) return shown;
  } else {
    session.out().TableHeader(kTopicNames);
    for (const std::string& topic : topics) session.out().Row(kTopicNames, {topic});
  }
  if (const int64_t hidden = std::ssize(*listed) - std::ssize(topics); hidden > 0)
    session.out().Line(StrCat("\n", Pluralize(hidden, "internal topic"), " not shown; see --all"));
  return {};
}

Status RunTopicList(Session& session) {
  if (session.out().for_people() && !session.args().Has("all")) return ListApplicationTopics(session);
  const auto topics = session.admin().FetchTopics();
  if (!topics.ok()) return topics.status();
  session.cluster().ReportLostBrokers();
  if (session.args().Has("clusterModel")) return ListTopicsByCluster(session, topics->topic_list);
  for (const std::string& topic : topics->topic_list) session.out().Line(topic);
  session.out().JsonField("topics", Json::ArrayOf(topics->topic_list));
  return {};
}

void PrintRouteList(Session& session, proto::TopicRouteData& route) {
  std::map<std::string, proto::QueueData> queues;
  for (const proto::QueueData& queue : route.queue_datas) queues[queue.broker_name] = queue;
  std::sort(route.broker_datas.begin(), route.broker_datas.end(),
            [](const auto& a, const auto& b) { return a.broker_name < b.broker_name; });
  int32_t reads = 0;
  int32_t writes = 0;
  session.out().TableHeader(kRoute);
  for (const proto::BrokerData& broker : route.broker_datas) {
    const proto::QueueData& queue = queues[broker.broker_name];
    reads += queue.read_queue_nums;
    writes += queue.write_queue_nums;
    std::map<std::string, std::string> addresses;
    for (const auto& [id, address] : broker.broker_addrs) addresses[StrCat(id)] = address;
    session.out().Row(kRoute, {broker.cluster, broker.broker_name, JavaMapText(addresses),
                               queue.read_queue_nums, queue.write_queue_nums, queue.perm});
  }
  session.out().Line(std::string(158, '-'));
  const std::string total[] = {"Total:", StrCat(queues.size()), "", StrCat(reads), StrCat(writes), ""};
  session.out().Text(JavaFormat(kRouteFormat, total));
}

Status RunTopicRoute(Session& session) {
  auto route = session.cluster().Route(session.args().Text("topic"));
  if (!route.ok()) return route.status();
  if (session.args().Has("list")) {
    PrintRouteList(session, *route);
    return {};
  }
  session.out().Line(proto::EncodeBody(*route, proto::JsonStyle::kPretty));
  session.out().JsonField("route", Json::OfBody(*route));
  return {};
}

// Prints nothing for a topic that no gRPC namespace has.
void PrintGrpcNamespaces(Session& session, const std::string& topic, const proto::TopicStatsTable& stats) {
  const auto route = session.cluster().Route(session.args().Text("cluster", topic));
  if (!route.ok()) return session.Warn(route.status().ToString());
  std::map<std::string, std::string> by_broker;
  for (const proto::BrokerData& broker : route->broker_datas) {
    const auto address = SelectAddress(broker);
    // A broker without statistics has been reported already.
    if (!address || !stats.offset_table.contains({topic, broker.broker_name, 0})) continue;
    const auto config = session.admin().Call(&net::AdminStub::FindTopic, *address, topic);
    if (!config.ok()) session.Warn(StrCat("cannot read the topic's attributes: ", config.status().text()));
    if (!config.ok() || !*config) continue;
    const auto name = (*config)->attributes.find("grpc.namespace");
    if (name == (*config)->attributes.end()) continue;
    session.out().Line(StrCat("gRPC namespace on ", broker.broker_name, ": ", Printable(name->second)));
    by_broker.emplace(broker.broker_name, name->second);
  }
  if (!by_broker.empty()) session.out().JsonField("grpcNamespaces", Json::ObjectOf(by_broker));
}

Status RunTopicStatus(Session& session) {
  const std::string topic = session.args().Text("topic");
  const auto stats = FetchTopicStats(session.cluster(), topic, session.args().Text("cluster", topic));
  if (!stats.ok()) return stats.status();
  const proto::TopicStatsTable& all = *stats;
  if (all.offset_table.empty() && !session.args().Has("cluster")) {
    return {StatusCode::kNotFound,
            "Not found the topic stats info: the topic does not exist on any broker in its route"};
  }
  session.out().TableHeader(kTopicQueues);
  for (const auto& [queue, offset] : all.offset_table) {
    session.out().Row(kTopicQueues,
                      {Cell::Truncated(queue.broker_name, 32), queue.queue_id, offset.min_offset,
                       offset.max_offset, Cell::Time(offset.last_update_timestamp)},
                      ToJson(queue, offset));
  }
  const std::string tps = proto::FormatJavaDouble(all.topic_put_tps);
  session.out().Line("");
  session.out().Field("inPerSecond", Cell(tps, all.topic_put_tps),
                      session.out().for_people()
                          ? StrCat(JavaFixed(all.topic_put_tps, 2), " messages per second")
                          : StrCat("Topic Put TPS: ", tps));
  PrintGrpcNamespaces(session, topic, all);
  for (const std::string& quota : FindRejectingQuotas(session.cluster(), topic)) {
    session.Warn(StrCat("in the last minute, sends were rejected by ", quota));
    session.out().Append("rejectedBy", quota);
  }
  return {};
}

Status RunTopicClusterList(Session& session) {
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  const auto route = session.cluster().Route(session.args().Text("topic"));
  if (!route.ok()) return route.status();
  std::set<std::string> clusters;
  for (const proto::BrokerData& broker : route->broker_datas) {
    clusters.insert(ClusterOf(*view, broker.broker_name));
  }
  for (const std::string& cluster : clusters) session.out().Line(cluster);
  session.out().JsonField("clusters", Json::ArrayOf(clusters));
  return {};
}

Status RunAllocateMq(Session& session) {
  const std::string topic = session.args().Text("topic");
  const auto route = session.cluster().Route(topic);
  if (!route.ok()) return route.status();
  std::vector<MessageQueue> queues;
  for (const proto::QueueData& data : route->queue_datas) {
    if ((data.perm & proto::kPermRead) == 0) continue;
    for (int32_t i = 0; i < data.read_queue_nums; ++i) queues.push_back({topic, data.broker_name, i});
  }
  std::vector<std::string> clients;
  const std::string list = session.args().Text("ipList");
  for (const std::string_view client : Split(list, ',')) clients.emplace_back(client);
  const auto queue_json = [](const MessageQueue& queue) {
    return Json::Object(
        {{"brokerName", queue.broker_name}, {"queueId", queue.queue_id}, {"topic", queue.topic}});
  };
  Json::Members owned;
  for (const std::string& client : clients) {
    owned.emplace_back(
        client, Json::ArrayOf(Allocate(AllocationStrategy::kAveragely, queues, clients, client), queue_json));
  }
  const Json result = Json::Object(owned);
  session.out().Line(Json::Object({{"result", result}}).text());
  session.out().JsonField("result", result);
  return {};
}

Status RunTopicRetention(Session& session) {
  const auto brokers = session.TargetsOrAll("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  const std::string only = session.args().Text("topic");
  session.out().TableHeader(kRetention);
  for (const Endpoint& broker : *brokers) {
    const auto retention = QueryCurrentTopicRetention(session.cluster(), broker);
    if (!retention.ok()) {
      session.ReportServerFailure(retention.status());
      continue;
    }
    for (const proto::TopicRetentionEntry& entry : retention->topics) {
      if (!only.empty() && entry.topic != only) continue;
      session.out().Row(kRetention, {broker.ToString(), entry.topic, entry.reserve_hours,
                                     entry.oldest_age_ms.value_or(0) / 3'600'000, entry.held_bytes});
    }
  }
  return {};
}

constexpr CliOption kTopicOption = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};

constexpr CliOption kAllocateMq[] = {
    kTopicOption, {"i", "ipList", ValueKind::kText, Need::kRequired, "comma-separated client addresses"}};
constexpr CliOption kOnlyTopic[] = {kTopicOption};
constexpr CliOption kTopicList[] = {{"c", "clusterModel", ValueKind::kFlag, Need::kOptional,
                                     "also show each topic's cluster and consumer groups"},
                                    {"", "all", ValueKind::kFlag, Need::kOptional,
                                     "on a terminal, also list the retry, dead-letter and system topics"}};
constexpr CliOption kTopicRetention[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "show only this broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional, "show only the masters of this cluster"},
    {"t", "topic", ValueKind::kTopic, Need::kOptional, "show only this topic"}};
constexpr CliOption kTopicRoute[] = {
    kTopicOption, {"l", "list", ValueKind::kFlag, Need::kOptional, "print a table instead of JSON"}};
constexpr CliOption kTopicStatus[] = {kTopicOption,
                                      {"c", "cluster", ValueKind::kCluster, Need::kOptional,
                                       "look up the brokers in the route of this cluster or parent topic"}};

constexpr CommandSpec kTopicCommands[] = {
    {"allocateMQ", "Topics", "Show how a topic's queues would be assigned to a list of clients", kAllocateMq,
     "mqadmin allocateMQ -t orders -i 10.0.0.1,10.0.0.2", ServerRequirement::kNameServer, RunAllocateMq},
    {"topicClusterList", "Topics", "List the clusters that host a topic", kOnlyTopic,
     "mqadmin topicClusterList -t orders", ServerRequirement::kNameServer, RunTopicClusterList},
    {"topicList", "Topics", "List all topics", kTopicList, "mqadmin topicList -c",
     ServerRequirement::kNameServer, RunTopicList},
    {"topicRetention", "Topics",
     "List the topics that have a reserve.time, and the disk space that they hold", kTopicRetention,
     "mqadmin topicRetention -c DefaultCluster", ServerRequirement::kNameServer, RunTopicRetention},
    {"topicRoute", "Topics", "Show the brokers and queues of a topic", kTopicRoute,
     "mqadmin topicRoute -t orders -l", ServerRequirement::kNameServer, RunTopicRoute},
    {"topicStatus", "Topics", "Show the offset range of each queue of a topic", kTopicStatus,
     "mqadmin topicStatus -t orders --watch 2", ServerRequirement::kNameServer, RunTopicStatus},
};

}  // namespace

std::span<const CommandSpec> TopicCommands() { return kTopicCommands; }

}  // namespace orbitmq::tools
