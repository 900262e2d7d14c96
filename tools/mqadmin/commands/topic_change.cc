// SPDX-License-Identifier: Apache-2.0
// Commands that create, update and delete topics.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/codes.h"
#include "tools/mqadmin/query/config_merge.h"
#include "tools/mqadmin/query/order_conf.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/java_text.h"

namespace orbitmq::tools {
namespace {

// Apache's clients send this name as the template from which a new topic inherits its settings.
constexpr char kDefaultTopic[] = "TBW102";
constexpr TableFormat kUnread = {"groups", "%-48s  %-12s%n", "%-48s  %-12s%n", "#Group|#Unread"};

Result<proto::CreateTopicRequestHeader> HeaderOf(const proto::TopicConfig& topic) {
  if (topic.read_queue_nums < 0 || topic.write_queue_nums < 0) {
    return UsageError("the number of queues must not be negative");
  }
  proto::CreateTopicRequestHeader header;
  header.topic = topic.topic_name;
  header.default_topic = kDefaultTopic;
  header.read_queue_nums = topic.read_queue_nums;
  header.write_queue_nums = topic.write_queue_nums;
  header.perm = topic.perm;
  header.topic_filter_type = proto::EnumName(topic.topic_filter_type);
  header.topic_sys_flag = topic.topic_sys_flag;
  header.order = topic.order;
  for (const auto& [key, value] : topic.attributes) {
    StrAppend(header.attributes, header.attributes.empty() ? "" : ",", key, value.empty() ? "" : "=", value);
  }
  return header;
}

// Returns each group's lag in the topic, summed over `brokers` and over the queues with an id of `first` or
// higher. Groups without lag are omitted.
Result<std::map<std::string, int64_t>> UnreadIn(Session& session, const std::vector<Endpoint>& brokers,
                                                const std::string& topic, int32_t first) {
  std::map<std::string, int64_t> unread;
  for (const Endpoint& broker : brokers) {
    const auto groups = session.admin().Call(&net::AdminStub::GetGroupsOfTopic, broker, topic);
    if (!groups.ok()) return groups.status();
    for (const std::string& group : groups->group_list) {
      proto::GetConsumeStatsRequestHeader header;
      header.consumer_group = group;
      header.topic = topic;
      const auto stats = session.admin().Call(&net::AdminStub::GetConsumeStats, broker, header);
      if (!stats.ok()) return stats.status();
      for (const auto& [queue, offset] : stats->offset_table) {
        const int64_t lag = offset.broker_offset - offset.consumer_offset;
        if (queue.queue_id >= first && lag > 0) unread[group] += lag;
      }
    }
  }
  return unread;
}

std::string UnreadText(const std::map<std::string, int64_t>& unread) {
  std::string text;
  for (const auto& [group, count] : unread) {
    StrAppend(text, text.empty() ? "" : ", ", "group ", Printable(group), " has ", count, " unread");
  }
  return text.empty() ? "no group has unread messages" : text;
}

// Reports removed queues that remain readable until all groups have drained them.
Status ReportDrainingQueues(Session& session, const std::vector<Endpoint>& brokers,
                            const std::string& topic) {
  if (session.dry_run()) return {};
  for (const Endpoint& broker : brokers) {
    const auto config = session.admin().Call(&net::AdminStub::GetTopic, broker, topic);
    if (!config.ok()) return config.status();
    if (!config->kept_queue_nums) continue;
    const auto unread = UnreadIn(session, {broker}, topic, *config->kept_queue_nums);
    if (!unread.ok()) return unread.status();
    session.ReportSuccess(StrCat(
        "queues ", *config->kept_queue_nums, " to ", config->read_queue_nums - 1, " at ", broker.ToString(),
        " no longer accept messages and remain until they are drained or expire: ", UnreadText(*unread),
        "."));
  }
  return {};
}

// The defaults for a new topic. With --java-defaults they also replace the unspecified settings of an
// existing topic.
proto::TopicConfig NewTopic(const std::string& name) {
  proto::TopicConfig topic;
  topic.topic_name = name;
  topic.read_queue_nums = topic.write_queue_nums = 8;
  return topic;
}

// Returns `topic` with the command-line options applied.
Result<proto::TopicConfig> WithOptions(const Arguments& args, proto::TopicConfig topic) {
  topic.read_queue_nums = static_cast<int32_t>(args.Number("readQueueNums", topic.read_queue_nums));
  topic.write_queue_nums = static_cast<int32_t>(args.Number("writeQueueNums", topic.write_queue_nums));
  topic.perm = static_cast<int32_t>(args.Number("perm", topic.perm));
  topic.order = args.Bool("order", topic.order);
  const auto flag = [&](std::string_view option, int32_t bit) {
    if (args.Has(option))
      topic.topic_sys_flag = (topic.topic_sys_flag & ~bit) | (args.Bool(option, false) ? bit : 0);
  };
  flag("unit", 1);
  flag("hasUnitSub", 2);
  topic.attributes.clear();  // A request carries only attribute changes.
  if (args.Has("attributes")) {
    auto attributes = ParseAttributes(args.Text("attributes"));
    if (!attributes.ok()) return attributes.status();
    topic.attributes = *std::move(attributes);
  }
  return topic;
}

// Returns the topic's configuration on `broker`, or `fallback` if the topic does not exist there or
// --java-defaults is set.
Result<proto::TopicConfig> TopicAt(Session& session, const Endpoint& broker, proto::TopicConfig fallback) {
  if (session.args().Has("java-defaults")) return fallback;
  auto topics = session.admin().Call(&net::AdminStub::GetAllTopics, broker);
  if (!topics.ok()) return topics.status();
  const auto found = topics->topic_config_table.find(fallback.topic_name);
  if (found == topics->topic_config_table.end()) return fallback;
  proto::TopicConfig topic = std::move(found->second);
  topic.topic_name = std::move(fallback.topic_name);
  return topic;
}

// The new configuration on each master.
using ChangedTopics = std::map<Endpoint, proto::TopicConfig>;

// Stores an ordered topic's queue count per broker on the NameServers.
Status SetOrderOf(Session& session, const std::string& topic, const ChangedTopics& changed) {
  const auto view = session.cluster().View();
  if (!view.ok()) return view.status();
  if (session.args().Has("clusterName")) {
    const std::string cluster = session.args().Text("clusterName");
    const auto brokers = view->cluster_addr_table.find(cluster);
    if (brokers == view->cluster_addr_table.end()) {
      return {StatusCode::kNotFound,
              StrCat("cannot store the topic's orderConf: the NameServer no longer lists cluster ",
                     Printable(cluster))};
    }
    std::string conf;
    for (const std::string& name : brokers->second) {
      const auto broker = view->broker_addr_table.find(name);
      const auto master =
          broker == view->broker_addr_table.end() ? std::nullopt : MasterAddress(broker->second);
      const auto at = master ? changed.find(*master) : changed.end();
      if (at == changed.end()) continue;
      StrAppend(conf, conf.empty() ? "" : ";", name, ":", at->second.write_queue_nums);
    }
    const Status put = PutOrderConf(session, topic, conf);
    if (put.ok())
      session.ReportSuccess(StrCat("set cluster orderConf. isOrder=true, orderConf=[", conf, "]"));
    return put;
  }
  for (const auto& [name, broker] : view->broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      if (address != session.args().Text("brokerAddr")) continue;
      const int32_t queues = changed.begin()->second.write_queue_nums;
      const Status put = MergeOrderConf(session, topic, name, queues);
      if (put.ok()) {
        session.ReportSuccess(
            StrCat("set broker orderConf. isOrder=true, orderConf=[", name, ":", queues, "]"));
      }
      return put;
    }
  }
  return {StatusCode::kNotFound,
          StrCat("cannot store the topic's orderConf: the NameServer lists no broker at ",
                 session.args().Text("brokerAddr"))};
}

// Prints each distinct configuration once.
void PrintTopicConfigs(Session& session, const ChangedTopics& changed) {
  if (session.dry_run() || changed.empty()) return;
  std::set<std::string> texts;
  for (const auto& [broker, topic] : changed) texts.insert(TopicConfigText(topic));
  for (const std::string& text : texts) session.out().Line(text);
  session.out().JsonField("topicConfig",
                          proto::EncodeBody(changed.begin()->second, proto::JsonStyle::kStandard));
}

Status SetTopicAt(Session& session, const Endpoint& broker, const proto::TopicConfig& topic) {
  const auto header = HeaderOf(topic);
  if (!header.ok()) return header.status();
  return session
      .Change(StrCat("set topic ", TopicConfigText(topic)), &net::AdminStub::UpdateTopic, broker, *header)
      .status();
}

Status RunUpdateTopic(Session& session) {
  const Arguments& args = session.args();
  const proto::TopicConfig defaults = NewTopic(args.Text("topic"));
  // Validate the options before contacting any server.
  const auto validated = WithOptions(args, defaults);
  if (!validated.ok()) return validated.status();
  if (const auto header = HeaderOf(*validated); !header.ok()) return header.status();
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  ChangedTopics changed;
  Status done = session.ApplyToEach(*targets, [&](const Endpoint& broker) -> Status {
    const auto known = TopicAt(session, broker, defaults);
    if (!known.ok()) return known.status();
    const auto topic = WithOptions(args, *known);
    if (!topic.ok()) return topic.status();
    if (Status set = SetTopicAt(session, broker, *topic); !set.ok()) return set;
    session.ReportSuccess(StrCat("create topic to ", broker.ToString(), " success."));
    changed[broker] = *topic;
    return {};
  });
  if (!done.ok()) return done;
  const bool ordered =
      std::any_of(changed.begin(), changed.end(), [](const auto& entry) { return entry.second.order; });
  if (ordered && (args.Has("order") || args.Has("writeQueueNums"))) {
    done = SetOrderOf(session, defaults.topic_name, changed);
  }
  if (done.ok()) done = ReportDrainingQueues(session, *targets, defaults.topic_name);
  if (done.ok()) PrintTopicConfigs(session, changed);
  return done;
}

Status RunDeleteTopic(Session& session) {
  const std::string topic = session.args().Text("topic");
  const std::string cluster = session.args().Text("clusterName");
  const auto masters = session.cluster().MastersOf(cluster);
  if (!masters.ok()) return masters.status();
  if (Status confirmed =
          session.Confirm(StrCat("delete topic ", topic, " and its messages from cluster ", cluster));
      !confirmed.ok()) {
    return confirmed;
  }
  const std::string what = StrCat("delete topic ", topic);
  const auto quiet = [](const Endpoint&) {};
  Status deleted = session.ChangeAll(what, *masters, quiet, &net::AdminStub::DeleteTopic, topic);
  if (!deleted.ok()) return deleted;
  session.ReportSuccess(StrCat("delete topic [", topic, "] from cluster [", cluster, "] success."));
  proto::DeleteTopicFromNamesrvRequestHeader header;
  header.topic = topic;
  header.cluster_name = cluster;
  deleted =
      session.ChangeAll(what, session.admin().name_servers(), quiet, &net::NamesrvStub::DeleteTopic, header);
  if (deleted.ok()) session.ReportSuccess(StrCat("delete topic [", topic, "] from NameServer success."));
  return deleted;
}

Status RunPurgeTopic(Session& session) {
  const std::string topic = session.args().Text("topic");
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  const auto unread = UnreadIn(session, *targets, topic, 0);
  if (!unread.ok()) return unread.status().Annotate("nothing was purged");
  session.out().TableHeader(kUnread);
  for (const auto& [group, count] : *unread) session.out().Row(kUnread, {group, count});
  if (Status confirmed =
          session.Confirm(StrCat("delete all messages in topic ", topic, "; ", UnreadText(*unread)));
      !confirmed.ok()) {
    return confirmed;
  }
  const auto on_purged = [&](const Endpoint& broker) {
    session.ReportSuccess(StrCat("purge topic [", topic, "] at ", broker.ToString(), " success."));
  };
  const Status purged = session.ChangeAll(StrCat("purge topic ", topic), *targets, on_purged,
                                          &net::AdminStub::PurgeTopic, topic);
  if (purged.wire_code() != proto::ResponseCode::kRequestCodeNotSupported) return purged;
  return purged.Annotate(
      "only OrbitMQ brokers support purging; on Apache brokers, skip the messages with resetOffsetByTime -s "
      "now");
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
    for (const proto::BrokerData& broker : route->broker_datas) {
      if (MasterAddress(broker) == targets->front()) broker_name = broker.broker_name;
    }
    if (broker_name.empty()) {
      return {StatusCode::kNotFound, "updateTopicPerm error broker not exit or broker is not master!"};
    }
  }
  const auto routed = TopicFromRoute(*route, name, broker_name);
  if (!routed.ok()) return routed.status();
  return session.ApplyToEach(*targets, [&](const Endpoint& broker) -> Status {
    auto topic = TopicAt(session, broker, *routed);
    if (!topic.ok()) return topic.status();
    topic->attributes.clear();
    const int32_t old_perm =
        std::exchange(topic->perm, static_cast<int32_t>(session.args().Number("perm", 0)));
    if (!broker_name.empty() && topic->perm == old_perm) {
      session.out().Message("new perm equals to the old one!");
      return {};
    }
    if (Status set = SetTopicAt(session, broker, *topic); !set.ok()) return set;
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
    const auto conf = GetOrderConf(session, topic);
    if (!conf.ok()) return conf.status();
    session.out().Field("orderConf", *conf,
                        StrCat("get orderConf success. topic=[", topic, "], orderConf=[", *conf, "] "));
    return {};
  }
  if (method == "put") {
    const std::string conf = session.args().Text("orderConf");
    if (conf.empty()) return UsageError("please set orderConf with option -v, as broker-a:4;broker-b:4");
    const Status put = PutOrderConf(session, topic, conf);
    if (put.ok()) {
      session.ReportSuccess(StrCat("update orderConf success. topic=[", topic, "], orderConf=[", conf, "]"));
    }
    return put;
  }
  const Status deleted = DeleteOrderConf(session, topic);
  if (deleted.ok()) session.ReportSuccess(StrCat("delete orderConf success. topic=[", topic, "]"));
  return deleted;
}

Status RunUpdateTopicList(Session& session) {
  return UpdateFromFile(session, {"topic", "topics", "topicName", "topicConfigList"},
                        &proto::CreateTopicListRequestBody::topic_config_list,
                        &proto::TopicConfigAndMappingSerializeWrapper::topic_config_table,
                        &net::AdminStub::GetAllTopics, &net::AdminStub::UpdateTopics);
}

constexpr OptionSpec kTopicOption = {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"};
constexpr OptionSpec kOneBroker = {"b", "brokerAddr", ValueKind::kAddress, Need::kOneOf,
                                   "address of the target broker"};
constexpr OptionSpec kOneCluster = {"c", "clusterName", ValueKind::kCluster, Need::kOneOf,
                                    "target all masters of this cluster"};

constexpr OptionSpec kUpdateTopic[] = {
    kOneBroker,
    kOneCluster,
    {"a", "attributes", ValueKind::kText, Need::kOptional,
     "comma-separated attribute changes: +key=value sets, -key removes"},
    kTopicOption,
    {"r", "readQueueNums", ValueKind::kInt, Need::kOptional,
     "number of readable queues (default for a new topic: 8)"},
    {"w", "writeQueueNums", ValueKind::kInt, Need::kOptional,
     "number of writable queues (default for a new topic: 8)"},
    {"p", "perm", ValueKind::kPerm, Need::kOptional,
     "permission: 2 write, 4 read, 6 both, 0 none (default for a new topic: 6)"},
    {"o", "order", ValueKind::kBool, Need::kOptional, "mark the topic as ordered"},
    {"u", "unit", ValueKind::kBool, Need::kOptional, "mark the topic as a unit topic"},
    {"s", "hasUnitSub", ValueKind::kBool, Need::kOptional, "mark the topic as having unit subscribers"}};
constexpr OptionSpec kDeleteTopic[] = {
    kTopicOption,
    {"c", "clusterName", ValueKind::kCluster, Need::kRequired, "cluster to delete the topic from"}};
constexpr OptionSpec kPurgeTopic[] = {kOneBroker, kOneCluster, kTopicOption};
constexpr OptionSpec kUpdateTopicPerm[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kAnyOf, "address of the target master"},
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "target all masters of this cluster"},
    kTopicOption,
    {"p", "perm", ValueKind::kPerm, Need::kRequired, "permission: 2 write, 4 read, 6 both, 0 none"}};
constexpr OptionSpec kUpdateOrderConf[] = {
    kTopicOption,
    {"v", "orderConf", ValueKind::kText, Need::kOptional,
     "with -m put, the queue count per broker, as broker:queues;broker:queues"},
    {"m", "method", ValueKind::kChoice, Need::kRequired, "operation to perform", "get|put|delete"}};
constexpr OptionSpec kUpdateTopicList[] = {
    kOneBroker,
    kOneCluster,
    {"f", "filename", ValueKind::kPath, Need::kRequired, "file with a JSON array of topic configurations"}};

constexpr CommandSpec kTopicChangeCommands[] = {
    {"updateTopic", "Topics", "Create a topic or update the given settings", kUpdateTopic,
     "mqadmin updateTopic -c DefaultCluster -t orders -r 8 -w 8", ServerRequirement::kNameServer,
     RunUpdateTopic},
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
