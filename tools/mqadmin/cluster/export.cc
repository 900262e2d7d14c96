// SPDX-License-Identifier: Apache-2.0
// Commands that export broker configuration and metadata to files.
#include "common/base/strings.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/session/export_file.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

// The configuration keys that Apache's mqadmin exports.
constexpr std::string_view kConfigKeys[] = {"autoCreateSubscriptionGroup",
                                            "autoCreateTopicEnable",
                                            "brokerClusterName",
                                            "brokerId",
                                            "brokerName",
                                            "brokerRole",
                                            "fileReservedTime",
                                            "filterServerNums",
                                            "flushDiskType",
                                            "maxMessageSize",
                                            "messageDelayLevel",
                                            "msgTraceTopicName",
                                            "slaveReadEnable",
                                            "traceOn",
                                            "traceTopicEnable",
                                            "useTLS"};

Status RunExportConfigs(Session& session) {
  const std::string cluster = session.args().Text("clusterName");
  const auto masters = session.cluster().MastersOf(cluster);
  if (!masters.ok()) return masters.status();
  const auto replicas = session.cluster().MastersAndSlavesOf(cluster);
  if (!replicas.ok()) return replicas.status();
  Json::Members configs;
  for (const auto& text : session.admin().CallAll(&net::AdminStub::GetConfig, *masters)) {
    if (!text.ok()) return text.status();
    const auto properties = ParseProperties(*text);
    Json::Members object;
    for (const std::string_view key : kConfigKeys) {
      const auto value = properties.find(std::string(key));
      if (value != properties.end()) object.emplace_back(key, value->second);
    }
    const auto name = properties.find("brokerName");
    configs.emplace_back(name == properties.end() ? "" : name->second, Json::Object(object));
  }
  const Json scale = Json::Object({{"masterBrokerSize", masters->size()},
                                   {"namesrvSize", session.admin().name_servers().size()},
                                   {"slaveBrokerSize", replicas->size() - masters->size()}});
  return WriteExport(session, "configs.json",
                     {{"brokerConfigs", Json::Object(configs)}, {"clusterScale", scale}});
}

// Merges one broker's topics into `all`, summing the queue counts.
void AddTopics(std::map<std::string, proto::TopicConfig> from,
               std::map<std::string, proto::TopicConfig>& all) {
  for (auto& [name, topic] : from) {
    const auto [at, inserted] = all.emplace(name, topic);
    if (inserted) continue;
    at->second.read_queue_nums += topic.read_queue_nums;
    at->second.write_queue_nums += topic.write_queue_nums;
  }
}

template <class Body>
Json TableJson(const std::map<std::string, Body>& table) {
  Json::Members members;
  for (const auto& [name, body] : table) members.emplace_back(name, Json::OfBody(body));
  return Json::Object(members);
}

Status RunExportMetadata(Session& session) {
  const auto brokers = session.Targets("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  std::map<std::string, proto::TopicConfig> topics;
  std::map<std::string, proto::SubscriptionGroupConfig> groups;
  for (const Endpoint& broker : *brokers) {
    auto its_topics = UserTopics(session, broker, session.args().Has("specialTopic"));
    if (!its_topics.ok()) return its_topics.status();
    AddTopics(*std::move(its_topics), topics);
    const auto its_groups = UserGroups(session, broker);
    if (!its_groups.ok()) return its_groups.status();
    groups.insert(its_groups->begin(), its_groups->end());
  }
  const bool only_topics = session.args().Has("topic");
  const bool only_groups = session.args().Has("subscriptionGroup") && !only_topics;
  Json::Members content = {{"exportTime", session.env().clock().WallMillis()}};
  if (!only_topics) content.emplace_back("subscriptionGroupTable", TableJson(groups));
  if (!only_groups) content.emplace_back("topicConfigTable", TableJson(topics));
  return WriteExport(session,
                     only_topics   ? "topic.json"
                     : only_groups ? "subscriptionGroup.json"
                                   : "metadata.json",
                     content);
}

constexpr CliOption kExportConfigs[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kRequired, "cluster name"}, kExportDirectory};
constexpr CliOption kExportMetadata[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "export from all masters of this cluster"},
    {"b", "brokerAddr", ValueKind::kAddress, Need::kAnyOf, "export from this broker"},
    kExportDirectory,
    {"t", "topic", ValueKind::kFlag, Need::kOptional, "export only topics"},
    {"g", "subscriptionGroup", ValueKind::kFlag, Need::kOptional, "export only consumer groups"},
    {"s", "specialTopic", ValueKind::kFlag, Need::kOptional, "include retry and dead-letter topics"}};

constexpr CommandSpec kExportCommands[] = {
    {"exportConfigs", "Export", "Export the main broker settings of a cluster to a file", kExportConfigs,
     "mqadmin exportConfigs -c DefaultCluster -f ./export", ServerRequirement::kNameServer, RunExportConfigs},
    {"exportMetadata", "Export", "Export topic and consumer group configurations to a file", kExportMetadata,
     "mqadmin exportMetadata -c DefaultCluster -f ./export", ServerRequirement::kNameServerOptional,
     RunExportMetadata},
};

}  // namespace

std::span<const CommandSpec> ExportCommands() { return kExportCommands; }

}  // namespace orbitmq::tools
