// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/extend_topics.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/actions/order_conf.h"
#include "tools/admin/actions/topic_change.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/query/cluster/replica_groups.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

class ExtensionPlanner final {
 public:
  ExtensionPlanner(Cluster& cluster, const ExtensionRequest& request, const TablesByBroker& tables)
      : cluster_(cluster),
        request_(request),
        tables_(tables),
        target_(tables.at(request.broker_name)),
        plan_{request.broker_name, target_.address} {}

  Result<ExtensionPlan> Run() && {
    PlanGroups();
    std::set<std::string> topics = request_.topics;
    if (topics.empty()) {
      for (const auto& [name, master] : tables_) topics.merge(ApplicationTopics(master));
    }
    for (const std::string& name : topics) {
      cluster_.observer().ReportProgress(
          StrCat("checking topic ", plan_.topics.size() + plan_.skipped.size() + 1, " of ", topics.size()));
      if (Status planned = PlanTopic(name); !planned.ok())
        return planned.Annotate(StrCat("topic ", Printable(name)));
    }
    return std::move(plan_);
  }

 private:
  bool IsInternal(const std::string& topic) const {
    return IsCreatedByBrokers(topic, request_.cluster_name, tables_);
  }

  std::set<std::string> ApplicationTopics(const MasterTables& master) const {
    std::set<std::string> topics;
    for (const auto& [name, config] : master.topics.topic_config_table) {
      if (!IsInternal(name)) topics.insert(name);
    }
    return topics;
  }

  void PlanGroups() {
    // A target that is already in use may have settings of its own on purpose.
    if (!ApplicationTopics(target_).empty()) groups_ = target_.groups;
    std::set<std::string> conflicts;
    for (const auto& [name, master] : tables_) {
      if (&master != &target_) conflicts.merge(net::MergeGroupSettings(master.groups, groups_));
    }
    for (const std::string& name : conflicts) {
      plan_.warnings.push_back(
          StrCat("the replica groups disagree on the settings or consume modes of consumer group ",
                 Printable(name), "; align them with updateSubGroup -c or setConsumeMode -c"));
    }
    for (const auto& [name, settings] : groups_) {
      GroupCopy copy{std::nullopt, settings};
      if (const auto own = target_.groups.find(name); own != target_.groups.end()) {
        copy.before = own->second;
        copy.after.modes.insert(own->second.modes.begin(),
                                own->second.modes.end());  // No request removes one.
      }
      if (copy.before != copy.after) plan_.groups.emplace(name, std::move(copy));
    }
  }

  // Takes the configuration from the replica group with the most writable queues.
  Result<TopicExtension> ChooseConfig(const std::string& name) const {
    const auto writable = [](const proto::TopicConfig& config) {
      return (config.perm & proto::kPermWrite) != 0 ? config.write_queue_nums : 0;
    };
    TopicExtension topic{.present = target_.topics.topic_config_table.contains(name)};
    for (const auto& [broker, master] : tables_) {
      const auto found = master.topics.topic_config_table.find(name);
      if (found == master.topics.topic_config_table.end()) continue;
      const proto::TopicConfig& config = found->second;
      if (master.topics.topic_queue_mapping_detail_map.contains(name))
        return Status(StatusCode::kFailedPrecondition,
                      "static topics are not supported; choose others with -t");
      const bool first = topic.masters.empty();
      if (!first && !topic.present &&
          (config.attributes != topic.config.attributes || config.order != topic.config.order)) {
        return Status(StatusCode::kFailedPrecondition,
                      StrCat("its attributes or order flag differ between ", topic.masters.front().ToString(),
                             " and ", master.address.ToString(),
                             "; align them with updateTopic -b, or choose other topics with -t"));
      }
      if (first || writable(config) > writable(topic.config)) topic.config = config;
      topic.queues_before += writable(config);
      topic.masters.push_back(master.address);
    }
    if (topic.masters.empty())
      return Status(StatusCode::kNotFound, "not in this cluster; see mqadmin topicList");
    if (topic.present) topic.config = target_.topics.topic_config_table.at(name);
    topic.config.topic_name = name;
    if (const auto kept = std::exchange(topic.config.kept_queue_nums, std::nullopt))
      topic.config.read_queue_nums = *kept;
    return topic;
  }

  Status PlanTopic(const std::string& name) {
    if (IsInternal(name)) {
      return {StatusCode::kFailedPrecondition,
              "each replica group creates its own system, retry and dead-letter topics; leave it out"};
    }
    auto topic = ChooseConfig(name);
    if (!topic.ok()) return topic.status();
    auto groups = ClusteringGroupsAt(cluster_, topic->masters, name);
    if (!groups.ok()) return groups.status();
    topic->groups = *std::move(groups);
    const auto conf = GetOrderConf(cluster_, name);
    if (!conf.ok() && conf.status().wire_code() != proto::ResponseCode::kQueryNotFound) return conf.status();
    const bool conf_changes =
        conf.ok() && StrCat(";", *conf).find(StrCat(";", request_.broker_name, ":")) == std::string::npos;
    if (conf.ok()) topic->order_conf = *conf;
    if (conf_changes) {
      StrAppend(*topic->order_conf, conf->ends_with(';') ? "" : ";", request_.broker_name, ":",
                topic->config.write_queue_nums);
    }
    if (!topic->present || conf_changes) FindOrderReasons(*topic);
    const std::string reasons = Join(topic->order_reasons, ", ");
    if (!reasons.empty() && request_.topics.empty() && !topic->present) {
      plan_.skipped.push_back(name);
      plan_.warnings.push_back(StrCat("skipping topic ", name, ", whose order depends on its queues (",
                                      reasons,
                                      "); to extend it, pause its producers, drain it, and name it with -t"));
      return {};
    }
    if (!reasons.empty()) {
      plan_.warnings.push_back(StrCat("more queues can change the order of topic ", name, " (", reasons,
                                      "); pause its producers and drain it first, or leave it out"));
    }
    if (!topic->present && proto::DedupWindowOf(topic->config) > Duration::zero()) {
      plan_.warnings.push_back(StrCat(
          "topic ", name,
          " has a dedup.window, which does not detect a send that is repeated on another replica group"));
    }
    plan_.topics.push_back(*std::move(topic));
    return {};
  }

  void FindOrderReasons(TopicExtension& topic) {
    const proto::TopicConfig& config = topic.config;
    std::vector<std::string>& reasons = topic.order_reasons;
    if (config.order) reasons.emplace_back("it is marked as ordered");
    if (const auto type = config.attributes.find("message.type");
        type != config.attributes.end() && (type->second == "FIFO" || type->second == "PRIORITY")) {
      reasons.push_back(StrCat("its message.type is ", type->second));
    }
    if (proto::IsLiteParent(config)) reasons.emplace_back("some of its lite topics will move");
    if (topic.order_conf) reasons.emplace_back("it has a fixed queue list");
    if (topic.queues_before == 1) reasons.emplace_back("it has a single queue");
    for (const std::string& group : topic.groups) {
      if (!orderly_.contains(group)) orderly_.emplace(group, ConsumesInOrder(group, topic.masters.front()));
      const Result<bool>& orderly = orderly_.at(group);
      if (!orderly.ok())
        reasons.push_back(StrCat("group ", Printable(group), " did not report how it consumes"));
      if (orderly.ok() && *orderly)
        reasons.push_back(StrCat("group ", Printable(group), " consumes in order"));
    }
  }

  // A remoting consumer chooses ordered consumption in its own code, so only a member knows.
  Result<bool> ConsumesInOrder(const std::string& group, const Endpoint& master) {
    const auto settings = groups_.find(group);
    if (settings != groups_.end() && settings->second.config.consume_message_orderly) return true;
    const auto members = cluster_.admin().Call(&net::AdminStub::GetConsumers, master, group);
    if (members.status().wire_code() == proto::ResponseCode::kConsumerNotOnline) return false;
    if (!members.ok()) return members.status();
    if (members->connection_set.empty()) return false;
    const proto::GetConsumerRunningInfoRequestHeader member{group, members->connection_set.front().client_id,
                                                            false};
    auto info = cluster_.admin().Call(&net::AdminStub::GetRunningInfo, master, member);
    if (!info.ok()) return info.status();
    return EqualsIgnoreCase(info->properties["PROP_CONSUMEORDERLY"], "true");
  }

  Cluster& cluster_;
  const ExtensionRequest& request_;
  const TablesByBroker& tables_;
  const MasterTables& target_;
  ExtensionPlan plan_;
  net::GroupSettingsTable groups_;               // Merged from all replica groups.
  std::map<std::string, Result<bool>> orderly_;  // Caches ConsumesInOrder.
};

using AttributeMap = std::map<std::string, std::string>;

AttributeMap AttributeDifference(const AttributeMap& before, const AttributeMap& after) {
  AttributeMap changes;
  for (const auto& [name, value] : after) changes[StrCat("+", name)] = value;
  for (const auto& [name, value] : before) {
    if (!after.contains(name)) changes.try_emplace(StrCat("-", name));
  }
  return changes;
}

Status ApplyGroupCopy(AdminConnection& admin, const Endpoint& master, const GroupCopy& copy) {
  const net::GroupSettings before = copy.before.value_or(net::GroupSettings{});
  proto::SubscriptionGroupConfig config = copy.after.config;
  config.attributes = AttributeDifference(before.config.attributes, config.attributes);
  Status status = admin.Call(&net::AdminStub::UpdateGroup, master, config).status();
  std::set<std::string> topics = copy.after.forbidden_topics;
  topics.insert(before.forbidden_topics.begin(), before.forbidden_topics.end());
  for (const std::string& topic : topics) {
    const proto::UpdateGroupForbiddenRequestHeader rule{
        .group = config.group_name, .topic = topic, .readable = !copy.after.forbidden_topics.contains(topic)};
    if (status.ok()) status = admin.Call(&net::ScaleOutStub::SetForbidden, master, rule).status();
  }
  for (const auto& [topic, mode] : copy.after.modes) {
    if (status.ok()) status = admin.Call(&net::ScaleOutStub::PresetMode, master, mode).status();
  }
  return status;
}

Status AddTopicQueues(Cluster& cluster, const Endpoint& master, const TopicExtension& topic) {
  // A group may have started while the user was reading the plan.
  auto groups = ClusteringGroupsAt(cluster, topic.masters, topic.config.topic_name);
  if (!groups.ok()) return groups.status();
  groups->insert(topic.groups.begin(), topic.groups.end());
  const AttributeMap added =
      topic.present ? AttributeMap() : AttributeDifference({}, topic.config.attributes);
  return SetTopicAt(cluster, master, topic.config, added, *groups);
}

Status AwaitExtendedRoute(Cluster& cluster, const ExtensionPlan& plan, const std::string& topic) {
  BrokerWait wait(cluster, plan.master);
  while (!cluster.dry_run()) {
    const auto route = cluster.Route(topic);
    if (!route.ok()) return route.status();
    if (std::ranges::count(route->queue_datas, plan.broker_name, &proto::QueueData::broker_name) > 0) break;
    if (Status paused = wait.Pause(StrCat("the registration of topic ", topic)); !paused.ok()) return paused;
  }
  return {};
}

}  // namespace

Result<TablesByBroker> ReadMasterTables(Cluster& cluster, const std::string& cluster_name) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  if (view->lost_broker_table) {
    for (const auto& [name, broker] : *view->lost_broker_table) {
      if (broker.cluster != cluster_name) continue;
      return Status(
          StatusCode::kUnavailable,
          StrCat("replica group ", Printable(name),
                 " is down; start it, or restart the NameServers one at a time if it is gone for good"));
    }
  }
  // The NameServers forget a group that was stopped cleanly, and the controllers do not report its cluster.
  for (const auto& [name, group] : ControlledGroups(cluster, {.cluster_name = cluster_name})) {
    if (!view->broker_addr_table.contains(name))
      cluster.observer().ReportIncomplete(
          StrCat("replica group ", Printable(name),
                 " is stopped; if it belongs to this cluster, repeat the command once it runs"));
  }
  TablesByBroker tables;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (broker.cluster != cluster_name) continue;
    const auto master = MasterAddress(broker);
    if (!master) {
      return Status(StatusCode::kUnavailable, StrCat("replica group ", Printable(name),
                                                     " has no registered master; try again once it has one"));
    }
    auto topics = cluster.admin().Call(&net::AdminStub::GetAllTopics, *master);
    if (!topics.ok()) return topics.status();
    auto groups = cluster.admin().Call(&net::ScaleOutStub::GetGroupSettings, *master);
    if (!groups.ok()) return groups.status();
    tables.emplace(name, MasterTables{*master, *std::move(topics), *std::move(groups)});
  }
  return tables;
}

bool IsCreatedByBrokers(const std::string& topic, const std::string& cluster_name,
                        const TablesByBroker& tables) {
  return !IsApplicationTopic(topic, {.cluster = cluster_name}) || tables.contains(topic);
}

Result<ExtensionPlan> PlanExtension(Cluster& cluster, const ExtensionRequest& request) {
  const auto tables = ReadMasterTables(cluster, request.cluster_name);
  if (!tables.ok()) return tables.status();
  if (!tables->contains(request.broker_name)) {
    return Status(StatusCode::kNotFound,
                  StrCat("cluster ", Printable(request.cluster_name), " has no replica group ",
                         Printable(request.broker_name), "; see mqadmin clusterList"));
  }
  // Apache's broker would add the queues but ignore their groups.
  const auto limits =
      cluster.admin().Call(&net::AdminStub::GetLimits, tables->at(request.broker_name).address);
  if (limits.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported) {
    return Status(
        StatusCode::kNotSupported,
        StrCat(request.broker_name, " is not an OrbitMQ broker; use updateSubGroup and updateTopic"));
  }
  if (!limits.ok()) return limits.status();
  return ExtensionPlanner(cluster, request, *tables).Run();
}

Status ApplyExtension(Cluster& cluster, const ExtensionPlan& plan) {
  size_t step = 0;
  const auto report = [&](std::string_view what) {
    cluster.observer().ReportProgress(
        StrCat(what, " (", ++step, " of ", plan.groups.size() + plan.topics.size(), ")"));
  };
  for (const auto& group : plan.groups) {
    const std::string what = StrCat("copy consumer group ", Printable(group.first));
    report(what);
    const Status copied = cluster.Apply(
        what, plan.master, [&] { return ApplyGroupCopy(cluster.admin(), plan.master, group.second); });
    if (!copied.ok()) return copied.Annotate(what);
  }
  for (const TopicExtension& topic : plan.topics) {
    const std::string what = StrCat("extend topic ", topic.config.topic_name);
    report(what);
    if (topic.present) {
      // Another tool may have added the queues without their start offsets.
      const auto known = ClusteringGroupsAt(cluster, {plan.master}, topic.config.topic_name);
      if (!known.ok()) return known.status();
      if (std::ranges::includes(*known, topic.groups)) continue;
    }
    const Status added =
        cluster.Apply(what, plan.master, [&] { return AddTopicQueues(cluster, plan.master, topic); });
    if (!added.ok()) return added.Annotate(what);
  }
  for (const TopicExtension& topic : plan.topics) {
    const std::string& name = topic.config.topic_name;
    // Sends would fail if a fixed queue list named a replica group that is not in the route.
    Status status = AwaitExtendedRoute(cluster, plan, name);
    // Write even an unchanged list, because an interrupted run may have missed a NameServer.
    if (status.ok() && topic.order_conf) status = PutOrderConf(cluster, name, *topic.order_conf);
    if (!status.ok()) return status;
  }
  return {};
}

}  // namespace orbitmq::tools
