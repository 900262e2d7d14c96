// SPDX-License-Identifier: Apache-2.0
// Commands that create, update and delete topics.
#include "tools/admin/actions/topic_change.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/stubs/scale_out_stub.h"
#include "tools/admin/actions/extend_topics.h"
#include "tools/admin/actions/order_conf.h"
#include "tools/admin/preview/change_checks.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/text/java_text.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/print/config_merge.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr TableFormat kUnread = {"groups", "%-48s  %-12s%n", "%-48s  %-12s%n", "#Group|#Unread"};
constexpr TableFormat kExtendedTopics = {"topics", "%-40s  %-8s  %-12s  %-8s  %s%n",
                                         "%-40s  %-8s  %-12s  %-8s  %s%n",
                                         "#Topic|#Queues|#New Queues|#Groups|#Order At Risk"};

Result<TopicUpdate> ReadTopicUpdate(const Arguments& args) {
  TopicUpdate update{.topic = args.Text("topic"), .from_defaults = args.Has("java-defaults")};
  if (args.Has("clusterName")) update.cluster_name = args.Text("clusterName");
  update.broker_address = args.Text("brokerAddr");
  update.read_queues = args.OptionalNumber<int32_t>("readQueueNums");
  update.write_queues = args.OptionalNumber<int32_t>("writeQueueNums");
  update.perm = args.OptionalNumber<int32_t>("perm");
  update.order = args.OptionalBool("order");
  update.unit = args.OptionalBool("unit");
  update.has_unit_sub = args.OptionalBool("hasUnitSub");
  if (args.Has("attributes")) {
    auto attributes = ParseAttributes(args.Text("attributes"));
    if (!attributes.ok()) return attributes.status();
    update.attributes = *std::move(attributes);
  }
  return update;
}

void PrintTopicTable(Output& out, const ChangedTopics& changed) {
  constexpr TableFormat kTable = TerminalTable("BROKER|READ QUEUES|WRITE QUEUES|PERMISSION|ATTRIBUTES");
  constexpr const char* kPermissions[] = {"none", "write", "read", "read, write"};
  out.TableHeader(kTable);
  for (const auto& [broker, topic] : changed) {
    std::vector<std::string> attributes;
    if (topic.order) attributes.emplace_back("ordered");
    for (const auto& [name, value] : topic.attributes) attributes.push_back(AttributeText(name, value));
    out.Row(kTable, {broker.ToString(), topic.read_queue_nums, topic.write_queue_nums,
                     kPermissions[(topic.perm & (proto::kPermRead | proto::kPermWrite)) >> 1],
                     attributes.empty() ? "-" : Join(attributes, ",")});
  }
}

// Prints each distinct configuration once.
void PrintTopicConfigs(Session& session, const ChangedTopics& changed) {
  if (session.dry_run() || changed.empty()) return;
  if (session.out().for_people()) return PrintTopicTable(session.out(), changed);
  std::set<std::string> texts;
  for (const auto& [broker, topic] : changed) texts.insert(TopicConfigText(topic));
  for (const std::string& text : texts) session.out().Line(text);
  session.out().JsonField("topicConfig", Json::OfBody(changed.begin()->second));
}

// Also warns a script, which may not expect that an update destroys anything.
Status ConfirmRetention(Session& session, const std::vector<Endpoint>& brokers, const std::string& topic,
                        const AttributeChanges& changes) {
  const auto preview = PreviewRetention(session.cluster(), brokers, topic, changes);
  if (!preview) return {};
  if (!session.shows_loss()) session.Warn(StrCat("this change will ", preview->what));
  session.out().JsonField("messagesToHide",
                          IsDlqTopic(topic) ? preview->loss.dead_letters : preview->loss.messages);
  return session.ConfirmLoss(*preview);
}

Status RunUpdateTopic(Session& session) {
  const auto update = ReadTopicUpdate(session.args());
  if (!update.ok()) return update.status();
  // Validate the options before contacting any server.
  if (Status valid = CheckTopicUpdate(*update); !valid.ok()) return valid;
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  if (Status confirmed = ConfirmRetention(session, *targets, update->topic, update->attributes);
      !confirmed.ok())
    return confirmed;
  const auto changed = ApplyTopicUpdate(session.cluster(), *targets, *update);
  if (changed.ok()) PrintTopicConfigs(session, *changed);
  return changed.status();
}

Status RunDeleteTopic(Session& session) {
  const std::string topic = session.args().Text("topic");
  const std::string cluster = session.args().Text("clusterName");
  const auto masters = session.cluster().MastersOf(cluster);
  if (!masters.ok()) return masters.status();
  if (session.shows_loss()) {
    const ChangePreview preview = PreviewTopicDeletion(session.cluster(), *masters, {topic, cluster});
    if (Status confirmed = session.ConfirmLoss(preview); !confirmed.ok()) return confirmed;
  }
  return ApplyTopicDeletion(session.cluster(), *masters, {topic, cluster});
}

Status RunPurgeTopic(Session& session) {
  const std::string topic = session.args().Text("topic");
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  const ChangePreview preview = PreviewTopicPurge(session.cluster(), *targets, topic);
  session.out().TableHeader(kUnread);
  for (const auto& [group, count] : preview.loss.unread)
    session.out().Row(kUnread, {group, count ? Cell(*count) : Cell::Null()});
  if (Status confirmed = session.ConfirmLoss(preview); !confirmed.ok()) return confirmed;
  return ApplyTopicPurge(session.cluster(), *targets, topic);
}

// Reconstructs the topic's configuration on a broker, including its current permission, from the route.
Result<proto::TopicConfig> TopicFromRoute(const proto::TopicRouteData& route, const std::string& topic,
                                          const std::string& broker) {
  for (const proto::QueueData& queue : route.queue_datas) {
    if (!broker.empty() && queue.broker_name != broker) continue;
    proto::TopicConfig config;
    config.topic_name = topic;
    config.read_queue_nums = queue.read_queue_nums;
    config.write_queue_nums = queue.write_queue_nums;
    config.topic_sys_flag = queue.topic_sys_flag;
    config.perm = queue.perm;
    return config;
  }
  return Status(StatusCode::kNotFound, StrCat("the route of ", topic, " has no queues",
                                              broker.empty() ? "" : StrCat(" on broker ", broker)));
}

Status RunUpdateTopicPerm(Session& session) {
  const std::string name = session.args().Text("topic");
  const auto route = session.cluster().Route(name);
  if (!route.ok()) return route.status();
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  std::string broker_name;
  if (session.args().Has("brokerAddr")) {
    const Endpoint advertised = session.cluster().AdvertisedAddressOf(targets->front());
    for (const proto::BrokerData& broker : route->broker_datas) {
      const auto master = MasterAddress(broker);
      if (master == targets->front() || master == advertised) broker_name = broker.broker_name;
    }
    if (broker_name.empty()) {
      return {StatusCode::kNotFound, "updateTopicPerm error broker not exit or broker is not master!"};
    }
  }
  const auto routed = TopicFromRoute(*route, name, broker_name);
  if (!routed.ok()) return routed.status();
  // As in Apache's mqadmin, -c also creates the topic on the masters that lack it.
  const auto groups = ClusteringGroupsOf(session.cluster(), name, *targets);
  if (!groups.ok()) return groups.status();
  return session.ApplyToEach(*targets, [&](const Endpoint& broker) -> Status {
    auto topic = session.args().Has("java-defaults") ? routed : TopicAt(session.cluster(), broker, *routed);
    if (!topic.ok()) return topic.status();
    const int32_t old_perm =
        std::exchange(topic->perm, static_cast<int32_t>(session.args().Number("perm", 0)));
    if (!broker_name.empty() && topic->perm == old_perm) {
      session.out().Message("new perm equals to the old one!");
      return {};
    }
    if (Status set = SetTopicAt(session.cluster(), broker, *topic, {}, *groups); !set.ok()) return set;
    session.ReportSuccess(StrCat("update topic perm from ", old_perm, " to ", topic->perm, " in ",
                                 broker.ToString(), " success."));
    if (!broker_name.empty()) session.ReportSuccess(StrCat(TopicConfigText(*topic), "."));
    return {};
  });
}

Status RunUpdateOrderConf(Session& session) {
  const std::string topic = session.args().Text("topic");
  const std::string method = session.args().Text("method");
  if (method == "get") {
    const auto conf = GetOrderConf(session.cluster(), topic);
    if (!conf.ok()) return conf.status();
    session.out().Field("orderConf", *conf,
                        StrCat("get orderConf success. topic=[", topic, "], orderConf=[", *conf, "] "));
    return {};
  }
  if (method == "put") {
    const std::string conf = session.args().Text("orderConf");
    if (conf.empty()) return UsageError("please set orderConf with option -v, as broker-a:4;broker-b:4");
    const Status put = PutOrderConf(session.cluster(), topic, conf);
    if (put.ok()) {
      session.ReportSuccess(StrCat("update orderConf success. topic=[", topic, "], orderConf=[", conf, "]"));
    }
    return put;
  }
  const Status deleted = DeleteOrderConf(session.cluster(), topic);
  if (deleted.ok()) session.ReportSuccess(StrCat("delete orderConf success. topic=[", topic, "]"));
  return deleted;
}

Status PrepareTopicList(Session& session, const std::vector<Endpoint>& targets,
                        proto::TopicsWithConsumers& body) {
  Cluster& cluster = session.cluster();
  for (const proto::TopicConfig& topic : body.topic_config_list) {
    Status checked =
        targets.empty() ? Status() : PrecheckTopic(cluster, targets.front(), topic, topic.attributes);
    if (checked.ok()) checked = ConfirmRetention(session, targets, topic.topic_name, topic.attributes);
    if (!checked.ok()) return checked;
  }
  if (cluster.admin().options().name_servers.empty()) return {};  // An elected master then looks them up.
  for (const proto::TopicConfig& topic : body.topic_config_list) {
    auto groups = ClusteringGroupsOf(cluster, topic.topic_name, targets);
    if (!groups.ok()) return groups.status();
    body.orbitmq_consumers[topic.topic_name] = *std::move(groups);
  }
  return {};
}

Status RunUpdateTopicList(Session& session) {
  return UpdateFromFile(session, {"topic", "topics", "topicName", "topicConfigList"},
                        &proto::TopicsWithConsumers::topic_config_list,
                        &proto::TopicConfigAndMappingSerializeWrapper::topic_config_table,
                        &net::AdminStub::GetAllTopics, &net::ScaleOutStub::UpdateTopics, PrepareTopicList);
}

void PrintExtensionPlan(Session& session, const ExtensionPlan& plan) {
  Output& out = session.out();
  out.TableHeader(kExtendedTopics);
  for (const TopicExtension& topic : plan.topics) {
    out.Row(kExtendedTopics,
            {topic.config.topic_name, topic.queues_before, topic.present ? 0 : topic.config.write_queue_nums,
             topic.groups.size(), Cell::YesNo(!topic.order_reasons.empty())});
  }
  for (const auto& [name, change] : plan.groups) {
    out.Line(StrCat("consumer group ", Printable(name), change.before ? ": update" : ": create"));
    out.Append(change.before ? "groupsToUpdate" : "groupsToCreate", name);
  }
  for (const std::string& topic : plan.skipped) out.Append("skippedTopics", topic);
  for (const std::string& warning : plan.warnings) {
    session.Warn(warning);
    out.Append("warnings", warning);
  }
}

Status RunExtendTopics(Session& session) {
  const Arguments& args = session.args();
  ExtensionRequest request{.cluster_name = args.Text("clusterName"), .broker_name = args.Text("brokerName")};
  if (args.Has("topic")) {
    const std::string list = args.Text("topic");
    for (const std::string_view name : Split(list, ',')) request.topics.emplace(Trim(name));
    if (request.topics.empty() || request.topics.contains(""))
      return UsageError("-t needs topic names separated by commas, such as orders,payments");
  }
  const auto plan = PlanExtension(session.cluster(), request);
  session.ClearProgress();
  if (!plan.ok()) return plan.status().Annotate("nothing was changed");
  PrintExtensionPlan(session, *plan);
  const auto count = std::ranges::count(plan->topics, false, &TopicExtension::present);
  if (count > 0 || !plan->groups.empty() || plan->warnings.size() > plan->skipped.size()) {
    const Status confirmed = session.Confirm(StrCat("extend ", Pluralize(count, "topic"), " and copy ",
                                                    Pluralize(std::ssize(plan->groups), "consumer group"),
                                                    " to ", request.broker_name));
    if (!confirmed.ok()) return confirmed;
  }
  const Status applied = ApplyExtension(session.cluster(), *plan);
  session.ClearProgress();
  if (!applied.ok()) return applied.Annotate("not finished; run the command again to continue");
  session.ReportSuccess(StrCat("extended ", Pluralize(count, "topic"), " to ", request.broker_name, "."));
  return {};
}

constexpr CliOption kTopicOption = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};
constexpr CliOption kOneBroker = {"b", "brokerAddr", ValueKind::kAddress, Need::kOneOf,
                                  "address of the target broker"};
constexpr CliOption kOneCluster = {"c", "clusterName", ValueKind::kCluster, Need::kOneOf,
                                   "target all masters of this cluster"};

constexpr CliOption kUpdateTopic[] = {
    kOneBroker,
    kOneCluster,
    {"a", "attributes", ValueKind::kText, Need::kOptional,
     "comma-separated attribute changes: +key=value sets, -key removes. Keys include message.type, "
     "grpc.namespace (the only namespace whose gRPC clients may use the topic, or * for all), "
     "lite.topic.expiration (idle minutes after which a lite topic expires), "
     "reserve.time (hours to keep the messages, or a duration such as 7d) and dedup.window (seconds, from 0 "
     "to 86400, within which a "
     "send with the unique id of a stored message is not stored again; 0 = off)"},
    kTopicOption,
    {"r", "readQueueNums", ValueKind::kInt, Need::kOptional,
     "number of readable queues; at least -w (default for a new topic: 8)"},
    {"w", "writeQueueNums", ValueKind::kInt, Need::kOptional,
     "number of writable queues (default for a new topic: 8)"},
    {"p", "perm", ValueKind::kPerm, Need::kOptional,
     "permission: 2 write, 4 read, 6 both, 0 none (default for a new topic: 6)"},
    {"o", "order", ValueKind::kBool, Need::kOptional, "mark the topic as ordered"},
    {"u", "unit", ValueKind::kBool, Need::kOptional, "mark the topic as a unit topic"},
    {"s", "hasUnitSub", ValueKind::kBool, Need::kOptional, "mark the topic as having unit subscribers"}};
constexpr CliOption kDeleteTopic[] = {
    kTopicOption,
    {"c", "clusterName", ValueKind::kCluster, Need::kRequired, "cluster to delete the topic from"}};
constexpr CliOption kPurgeTopic[] = {kOneBroker, kOneCluster, kTopicOption};
constexpr CliOption kUpdateTopicPerm[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kAnyOf, "address of the target master"},
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "target all masters of this cluster"},
    kTopicOption,
    {"p", "perm", ValueKind::kPerm, Need::kRequired, "permission: 2 write, 4 read, 6 both, 0 none"}};
constexpr CliOption kUpdateOrderConf[] = {
    kTopicOption,
    {"v", "orderConf", ValueKind::kText, Need::kOptional,
     "with -m put, the queue count per broker, as broker:queues;broker:queues"},
    {"m", "method", ValueKind::kChoice, Need::kRequired, "operation to perform", "get|put|delete"}};
constexpr CliOption kUpdateTopicList[] = {
    kOneBroker,
    kOneCluster,
    {"f", "filename", ValueKind::kPath, Need::kRequired, "file with a JSON array of topic configurations"}};
constexpr CliOption kExtendTopics[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kRequired, "cluster that has the topics"},
    {"bn", "brokerName", ValueKind::kBroker, Need::kRequired, "replica group that gets the new queues"},
    {"t", "topic", ValueKind::kText, Need::kOneOf, "comma-separated topic names"},
    {"", "all", ValueKind::kFlag, Need::kOneOf,
     "all topics except ordered, system, retry and dead-letter topics"}};

constexpr CommandSpec kTopicChangeCommands[] = {
    {"updateTopic", "Topics", "Create a topic or update the given settings", kUpdateTopic,
     "mqadmin updateTopic -c DefaultCluster -t orders -r 8 -w 8", ServerRequirement::kNameServer,
     RunUpdateTopic},
    {"extendTopics", "Topics", "Extend topics and their consumer groups to another replica group",
     kExtendTopics, "mqadmin extendTopics -c DefaultCluster -bn broker-b --all --dry-run",
     ServerRequirement::kNameServer, RunExtendTopics},
    {"deleteTopic", "Topics", "Delete a topic from the brokers and NameServers", kDeleteTopic,
     "mqadmin deleteTopic -c DefaultCluster -t orders --yes", ServerRequirement::kNameServer, RunDeleteTopic},
    {"purgeTopic", "Topics", "Delete all messages in a topic without disconnecting its clients", kPurgeTopic,
     "mqadmin purgeTopic -c DefaultCluster -t orders --yes", ServerRequirement::kNameServer, RunPurgeTopic},
    {"updateTopicPerm", "Topics", "Update the read and write permission of a topic", kUpdateTopicPerm,
     "mqadmin updateTopicPerm -c DefaultCluster -t orders -p 4", ServerRequirement::kNameServer,
     RunUpdateTopicPerm},
    {"updateOrderConf", "Topics", "Get, set or delete an ordered topic's queue count per broker",
     kUpdateOrderConf, "mqadmin updateOrderConf -t orders -m put -v 'broker-a:4;broker-b:4'",
     ServerRequirement::kNameServer, RunUpdateOrderConf},
    {"updateTopicList", "Topics", "Create or update topics from a JSON file", kUpdateTopicList,
     "mqadmin updateTopicList -c DefaultCluster -f topics.json", ServerRequirement::kNameServer,
     RunUpdateTopicList},
};

}  // namespace

std::span<const CommandSpec> TopicChangeCommands() { return kTopicChangeCommands; }

}  // namespace orbitmq::tools
