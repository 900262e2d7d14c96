// SPDX-License-Identifier: Apache-2.0
// Commands that create, update and delete consumer groups.
#include <map>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "tools/mqadmin/query/config_merge.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/java_text.h"
#include "tools/mqadmin/text/running_info_text.h"

namespace orbitmq::tools {
namespace {

// The defaults for a new group. With --java-defaults they also replace the unspecified settings of an
// existing group.
proto::SubscriptionGroupConfig NewGroup(const std::string& name) {
  proto::SubscriptionGroupConfig group;
  group.group_name = name;
  // Apache's mqadmin overrides these two defaults of SubscriptionGroupConfig.
  group.consume_from_min_enable = false;
  group.consume_broadcast_enable = false;
  return group;
}

// Returns `group` with the command-line options applied.
Result<proto::SubscriptionGroupConfig> WithOptions(const Arguments& args,
                                                   proto::SubscriptionGroupConfig group) {
  group.consume_enable = args.Bool("consumeEnable", group.consume_enable);
  group.consume_from_min_enable = args.Bool("consumeFromMinEnable", group.consume_from_min_enable);
  group.consume_broadcast_enable = args.Bool("consumeBroadcastEnable", group.consume_broadcast_enable);
  group.consume_message_orderly = args.Bool("consumeMessageOrderly", group.consume_message_orderly);
  group.retry_queue_nums = static_cast<int32_t>(args.Number("retryQueueNums", group.retry_queue_nums));
  group.retry_max_times = static_cast<int32_t>(args.Number("retryMaxTimes", group.retry_max_times));
  group.broker_id = args.Number("brokerId", group.broker_id);
  group.which_broker_when_consume_slowly =
      args.Number("whichBrokerWhenConsumeSlowly", group.which_broker_when_consume_slowly);
  group.notify_consumer_ids_changed_enable =
      args.Bool("notifyConsumerIdsChanged", group.notify_consumer_ids_changed_enable);
  if (args.Has("groupRetryPolicy")) {
    auto policy = proto::DecodeBody<proto::GroupRetryPolicy>(args.Text("groupRetryPolicy"));
    if (!policy.ok()) return UsageError(StrCat("option -p/--groupRetryPolicy: ", policy.status().text()));
    group.group_retry_policy = *std::move(policy);
  }
  group.attributes.clear();  // A request carries only attribute changes.
  if (args.Has("attributes")) {
    auto attributes = ParseAttributes(args.Text("attributes"));
    if (!attributes.ok()) return attributes.status();
    group.attributes = *std::move(attributes);
  }
  return group;
}

// Returns the group's configuration on `broker`, or `fallback` if the group does not exist there or
// --java-defaults is set. Fetches the entire table, because requesting a single group would create it.
Result<proto::SubscriptionGroupConfig> GroupAt(Session& session, const Endpoint& broker,
                                               const proto::SubscriptionGroupConfig& fallback) {
  if (session.args().Has("java-defaults")) return fallback;
  const auto groups = session.admin().Call(&net::AdminStub::GetAllGroups, broker);
  if (!groups.ok()) return groups.status();
  const auto found = groups->subscription_group_table.find(fallback.group_name);
  if (found == groups->subscription_group_table.end()) return fallback;
  proto::SubscriptionGroupConfig group = found->second;
  group.group_name = fallback.group_name;
  return group;
}

Status RunUpdateSubGroup(Session& session) {
  const proto::SubscriptionGroupConfig defaults = NewGroup(session.args().Text("groupName"));
  // Validate the options before contacting any server.
  if (const auto validated = WithOptions(session.args(), defaults); !validated.ok())
    return validated.status();
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  // The resulting configuration can differ between brokers. Maps each distinct text form to its JSON.
  std::map<std::string, std::string> configs;
  const Status changed = session.ApplyToEach(*targets, [&](const Endpoint& broker) -> Status {
    const auto known = GroupAt(session, broker, defaults);
    if (!known.ok()) return known.status();
    const auto group = WithOptions(session.args(), *known);
    if (!group.ok()) return group.status();
    const std::string text = GroupText(*group);
    const auto set = session.Change(StrCat("set group ", text), &net::AdminStub::UpdateGroup, broker, *group);
    if (!set.ok()) return set.status();
    session.ReportSuccess(StrCat("create subscription group to ", broker.ToString(), " success."));
    configs.emplace(text, proto::EncodeBody(*group, proto::JsonStyle::kStandard));
    return {};
  });
  if (!changed.ok() || session.dry_run() || configs.empty()) return changed;
  for (const auto& [text, json] : configs) session.out().Line(text);
  session.out().JsonField("group", configs.begin()->second);
  return {};
}

// Deletes the retry and dead-letter topics of a deleted group from all brokers of the cluster and from the
// NameServers. A missing topic is not an error.
void DeleteTopicsOfGroup(Session& session, const std::string& group, const std::string& cluster) {
  const auto brokers = session.cluster().MastersAndSlavesOf(cluster);
  if (!brokers.ok()) return session.Warn(brokers.status());
  for (const std::string& topic : {RetryTopic(group), StrCat(names::kDlqPrefix, group)}) {
    const std::string what = StrCat("delete topic ", topic);
    const auto quiet = [](const Endpoint&) {};
    Status deleted = session.ChangeAll(what, *brokers, quiet, &net::AdminStub::DeleteTopic, topic);
    if (deleted.ok()) {
      proto::DeleteTopicFromNamesrvRequestHeader header;
      header.topic = topic;
      header.cluster_name = cluster;
      deleted = session.ChangeAll(what, session.admin().name_servers(), quiet, &net::NamesrvStub::DeleteTopic,
                                  header);
    }
    if (!deleted.ok()) session.Warn(deleted);
  }
}

Status RunDeleteSubGroup(Session& session) {
  const std::string group = session.args().Text("groupName");
  const std::string cluster = session.args().Text("clusterName");
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  proto::DeleteSubscriptionGroupRequestHeader header;
  header.group_name = group;
  header.clean_offset = session.args().Bool("removeOffset", false);
  const std::string what = StrCat("delete group ", group, header.clean_offset ? " and its offsets" : "");
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  const bool in_cluster = !session.args().Has("brokerAddr");
  const auto on_deleted = [&](const Endpoint& broker) {
    session.ReportSuccess(StrCat("delete subscription group [", group, "] from broker [", broker.ToString(),
                                 "]", in_cluster ? StrCat(" in cluster [", cluster, "]") : "", " success."));
  };
  const Status deleted = session.ChangeAll(what, *targets, on_deleted, &net::AdminStub::DeleteGroup, header);
  if (deleted.ok() && in_cluster) DeleteTopicsOfGroup(session, group, cluster);
  return deleted;
}

Status RunSetConsumeMode(Session& session) {
  proto::SetMessageRequestModeRequestBody body;
  body.topic = session.args().Text("topicName");
  body.consumer_group = session.args().Text("groupName");
  const std::string mode = session.args().Text("mode");
  body.mode = mode == "POP" ? proto::MessageRequestMode::kPop : proto::MessageRequestMode::kPull;
  body.pop_share_queue_num = static_cast<int32_t>(session.args().Number("popShareQueueNum", 0));
  const auto targets = session.Targets("brokerAddr", "clusterName");
  if (!targets.ok()) return targets.status();
  const auto on_updated = [&session](const Endpoint& broker) {
    session.ReportSuccess(StrCat("set consume mode to ", broker.ToString(), " success."));
  };
  const std::string text = StrCat("topic[", body.topic, "] group[", body.consumer_group, "] consume mode[",
                                  mode, "] popShareQueueNum[", body.pop_share_queue_num, "]");
  const Status changed =
      session.ChangeAll(StrCat("set ", text), *targets, on_updated, &net::AdminStub::SetRequestMode, body);
  if (changed.ok()) session.ReportSuccess(text);
  return changed;
}

Status RunConsumeModes(Session& session) {
  constexpr std::string_view kModeFormat = "%-22s  %-32s  %-32s  %-5s  %s%n";
  constexpr TableFormat kModes = {"modes", kModeFormat, kModeFormat,
                                  "#Broker|#Topic|#Group|#Mode|#Share=popShareQueueNum"};
  const auto brokers = session.TargetsOrAll("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  session.out().TableHeader(kModes);
  for (const Endpoint& broker : *brokers) {
    const auto modes = session.admin().Call(&net::AdminStub::GetRequestModes, broker);
    if (!modes.ok()) {
      session.ReportServerFailure(modes.status());
      continue;
    }
    for (const auto& [topic, groups] : modes->message_request_mode_map) {
      for (const auto& [group, set] : groups) {
        const char* mode = !set.mode ? "?" : set.mode == proto::MessageRequestMode::kPop ? "POP" : "PULL";
        session.out().Row(kModes, {broker.ToString(), topic, group, mode, set.pop_share_queue_num});
      }
    }
  }
  return {};
}

Status RunUpdateSubGroupList(Session& session) {
  const std::string_view kind = session.args().Has("brokerAddr") ? "group" : "subscription group";
  return UpdateFromFile(session, {kind, "groups", "groupName", "groupConfigList"},
                        &proto::SubscriptionGroupList::group_config_list,
                        &proto::SubscriptionGroupWrapper::subscription_group_table,
                        &net::AdminStub::GetAllGroups, &net::AdminStub::UpdateGroups);
}

constexpr OptionSpec kThisBroker = {"b", "brokerAddr", ValueKind::kAddress, Need::kAnyOf,
                                    "address of the target broker"};
constexpr OptionSpec kThisCluster = {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf,
                                     "target all masters of this cluster"};
constexpr OptionSpec kGroup = {"g", "groupName", ValueKind::kGroup, Need::kRequired, "consumer group name"};

constexpr OptionSpec kUpdateSubGroup[] = {
    kThisBroker,
    kThisCluster,
    kGroup,
    {"s", "consumeEnable", ValueKind::kBool, Need::kOptional, "allow the group to consume"},
    {"m", "consumeFromMinEnable", ValueKind::kBool, Need::kOptional,
     "start consuming at the earliest message"},
    {"d", "consumeBroadcastEnable", ValueKind::kBool, Need::kOptional,
     "allow broadcasting mode (default for a new group: false)"},
    {"o", "consumeMessageOrderly", ValueKind::kBool, Need::kOptional, "consume messages in order"},
    {"q", "retryQueueNums", ValueKind::kInt, Need::kOptional,
     "number of queues in the retry topic (default for a new group: 1)"},
    {"r", "retryMaxTimes", ValueKind::kInt, Need::kOptional,
     "number of retries before a message moves to the dead-letter queue (default for a new group: 16)"},
    {"p", "groupRetryPolicy", ValueKind::kText, Need::kOptional,
     "retry backoff as JSON, in milliseconds: "
     "{\"type\":\"EXPONENTIAL\",\"exponentialRetryPolicy\":{\"initial\":5000,"
     "\"max\":7200000,\"multiplier\":2}} or {\"type\":\"CUSTOMIZED\",\"customizedRetryPolicy\":{\"next\":"
     "[1000,5000]}}"},
    {"i", "brokerId", ValueKind::kLong, Need::kOptional,
     "id of the replica to consume from; 0 is the master"},
    {"w", "whichBrokerWhenConsumeSlowly", ValueKind::kLong, Need::kOptional,
     "id of the replica to consume from when the group is far behind"},
    {"a", "notifyConsumerIdsChanged", ValueKind::kBool, Need::kOptional,
     "notify the members immediately when a member joins or leaves"},
    {"", "attributes", ValueKind::kText, Need::kOptional,
     "comma-separated attribute changes: +key=value sets, -key removes"}};
constexpr OptionSpec kDeleteSubGroup[] = {kThisBroker,
                                          kThisCluster,
                                          kGroup,
                                          {"r", "removeOffset", ValueKind::kBool, Need::kOptional,
                                           "also delete the group's offsets (default: false)"}};
constexpr OptionSpec kSetConsumeMode[] = {
    kThisBroker,
    kThisCluster,
    {"t", "topicName", ValueKind::kTopic, Need::kRequired, "topic name"},
    kGroup,
    {"m", "mode", ValueKind::kChoice, Need::kRequired, "consume mode", "PULL|POP"},
    {"q", "popShareQueueNum", ValueKind::kInt, Need::kOptional,
     "in POP mode, the number of other members whose queues each member also pops; 0 means all queues "
     "(default: 0)"}};
constexpr OptionSpec kConsumeModes[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "target all masters of this cluster (default: all clusters)"}};
constexpr OptionSpec kUpdateSubGroupList[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOneOf, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOneOf, "target all masters of this cluster"},
    {"f", "filename", ValueKind::kPath, Need::kRequired, "file with a JSON array of group configurations"}};

constexpr CommandSpec kGroupChangeCommands[] = {
    {"updateSubGroup", "Consumer groups", "Create a consumer group or update the given settings",
     kUpdateSubGroup, "mqadmin updateSubGroup -c DefaultCluster -g billing -r 3",
     ServerRequirement::kNameServerOptional, RunUpdateSubGroup},
    {"deleteSubGroup", "Consumer groups", "Delete a consumer group", kDeleteSubGroup,
     "mqadmin deleteSubGroup -c DefaultCluster -g billing -r true", ServerRequirement::kNameServerOptional,
     RunDeleteSubGroup},
    {"setConsumeMode", "Consumer groups", "Set the consume mode (PULL or POP) for a group and topic",
     kSetConsumeMode, "mqadmin setConsumeMode -c DefaultCluster -t orders -g billing -m POP -q 2",
     ServerRequirement::kNameServerOptional, RunSetConsumeMode},
    {"consumeModes", "Consumer groups", "List the consume modes set with setConsumeMode", kConsumeModes,
     "mqadmin consumeModes -c DefaultCluster", ServerRequirement::kNameServerOptional, RunConsumeModes},
    {"updateSubGroupList", "Consumer groups", "Create or update consumer groups from a JSON file",
     kUpdateSubGroupList, "mqadmin updateSubGroupList -c DefaultCluster -f groups.json",
     ServerRequirement::kNameServerOptional, RunUpdateSubGroupList},
};

}  // namespace

std::span<const CommandSpec> GroupChangeCommands() { return kGroupChangeCommands; }

}  // namespace orbitmq::tools
