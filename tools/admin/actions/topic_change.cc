// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/topic_change.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/scale_out_stub.h"
#include "tools/admin/actions/order_conf.h"
#include "tools/admin/preview/change_checks.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/topics/topic_retention.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/text/java_text.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

// Apache's clients send this name as the template from which a new topic inherits its settings.
constexpr char kTemplateTopic[] = "TBW102";

Result<proto::CreateTopicRequestHeader> CreateTopicHeader(
    const proto::TopicConfig& topic, const std::map<std::string, std::string>& attribute_changes) {
  if (topic.read_queue_nums < 0 || topic.write_queue_nums < 0) {
    return UsageError("the number of queues must not be negative");
  }
  proto::CreateTopicRequestHeader header;
  header.topic = topic.topic_name;
  header.default_topic = kTemplateTopic;
  header.read_queue_nums = topic.read_queue_nums;
  header.write_queue_nums = topic.write_queue_nums;
  header.perm = topic.perm;
  header.topic_filter_type = proto::EnumName(topic.topic_filter_type);
  header.topic_sys_flag = topic.topic_sys_flag;
  header.order = topic.order;
  for (const auto& [key, value] : attribute_changes) {
    StrAppend(header.attributes, header.attributes.empty() ? "" : ",", key, value.empty() ? "" : "=", value);
  }
  return header;
}

// Describes what keeps the queues with an id of `first` or higher from being removed.
Result<std::string> DescribeDrainingQueues(Cluster& cluster, const Endpoint& broker, const std::string& topic,
                                           int32_t first) {
  const auto groups = cluster.admin().Call(&net::AdminStub::GetGroupsOfTopic, broker, topic);
  if (!groups.ok()) return groups.status();
  if (groups->group_list.empty()) return std::string("no group has read their messages yet");
  return UnreadText(AccountMessages(cluster, {broker}, {topic, first}));
}

// Reports removed queues that remain readable until all groups have drained them.
Status ReportDrainingQueues(Cluster& cluster, const std::vector<Endpoint>& brokers,
                            const std::string& topic) {
  if (cluster.dry_run()) return {};
  for (const Endpoint& broker : brokers) {
    const auto config = cluster.admin().Call(&net::AdminStub::GetTopic, broker, topic);
    // Apache 4.x lacks the request, and keeps no such queues.
    if (config.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported) continue;
    if (!config.ok()) return config.status();
    if (!config->kept_queue_nums) continue;
    const auto unread = DescribeDrainingQueues(cluster, broker, topic, *config->kept_queue_nums);
    if (!unread.ok()) return unread.status();
    cluster.observer().ReportSuccess(StrCat(
        "queues ", *config->kept_queue_nums, " to ", config->read_queue_nums - 1, " at ", broker.ToString(),
        " no longer accept messages and remain until they are drained or expire: ", *unread, "."));
  }
  return {};
}

// Whether the change of a parent makes producers choose other replica groups.
bool MovesLiteTopics(Cluster& cluster, const std::optional<proto::TopicConfig>& known,
                     const proto::TopicConfig& changed) {
  if (!known || !proto::IsLiteParent(*known) || known->write_queue_nums == changed.write_queue_nums)
    return false;
  if (cluster.admin().options().name_servers.empty()) return true;
  const auto route = cluster.Route(changed.topic_name);
  return !route.ok() || route->broker_datas.size() > 1;
}

// The defaults for a new topic.
proto::TopicConfig NewTopic(const std::string& name) {
  proto::TopicConfig topic;
  topic.topic_name = name;
  topic.read_queue_nums = topic.write_queue_nums = 8;
  return topic;
}

proto::TopicConfig WithTopicUpdate(const TopicUpdate& update, proto::TopicConfig topic) {
  topic.read_queue_nums = update.read_queues.value_or(topic.read_queue_nums);
  topic.write_queue_nums = update.write_queues.value_or(topic.write_queue_nums);
  topic.perm = update.perm.value_or(topic.perm);
  topic.order = update.order.value_or(topic.order);
  const auto flag = [&topic](std::optional<bool> value, int32_t bit) {
    if (value) topic.topic_sys_flag = (topic.topic_sys_flag & ~bit) | (*value ? bit : 0);
  };
  flag(update.unit, 1);
  flag(update.has_unit_sub, 2);
  if (update.from_defaults) {
    topic.attributes = update.attributes;  // Apache's mqadmin prints the changes, not their result.
    return topic;
  }
  for (const auto& [change, value] : update.attributes) {
    topic.attributes.erase(change.substr(1));
    if (change.starts_with('+')) topic.attributes.emplace(change.substr(1), value);
  }
  return topic;
}

// A NameServer with several clusters lets a cluster's users set the order only of a topic that it has
// registered. Errors are left to that request.
void AwaitRegistration(Cluster& cluster, const proto::ClusterInfo& view, const std::string& topic) {
  constexpr Millis kWaitMax{1000};
  constexpr Millis kInterval{20};
  if (cluster.dry_run() || view.cluster_addr_table.size() < 2) return;
  const Clock& clock = cluster.env().clock();
  const MonoTime deadline = clock.Monotonic() + kWaitMax;
  for (const Endpoint& namesrv : cluster.admin().name_servers()) {
    const auto lacks_topic = [&](const auto& entry) {
      const auto routed = client::RoutedQueuesAt(cluster.admin(), namesrv, {topic, entry.first});
      return routed.ok() && routed->empty();
    };
    while (clock.Monotonic() < deadline && std::ranges::all_of(view.cluster_addr_table, lacks_topic))
      cluster.admin().Pause(kInterval);
  }
}

// Stores an ordered topic's queue count per broker on the NameServers.
Status SetOrderOf(Cluster& cluster, const TopicUpdate& update, const ChangedTopics& changed) {
  const std::string& topic = update.topic;
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  AwaitRegistration(cluster, *view, topic);
  if (update.cluster_name) {
    const auto brokers = view->cluster_addr_table.find(*update.cluster_name);
    if (brokers == view->cluster_addr_table.end()) {
      return {StatusCode::kNotFound,
              StrCat("cannot store the topic's orderConf: the NameServer no longer lists cluster ",
                     Printable(*update.cluster_name))};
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
    const Status put = PutOrderConf(cluster, topic, conf);
    if (put.ok())
      cluster.observer().ReportSuccess(StrCat("set cluster orderConf. isOrder=true, orderConf=[", conf, "]"));
    return put;
  }
  const std::string advertised = cluster.AdvertisedAddressOf(changed.begin()->first).ToString();
  for (const auto& [name, broker] : view->broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      if (address != update.broker_address && address != advertised) continue;
      const int32_t queues = changed.begin()->second.write_queue_nums;
      const Status put = MergeOrderConf(cluster, topic, name, queues);
      if (put.ok()) {
        cluster.observer().ReportSuccess(
            StrCat("set broker orderConf. isOrder=true, orderConf=[", name, ":", queues, "]"));
      }
      return put;
    }
  }
  return {StatusCode::kNotFound,
          StrCat("cannot store the topic's orderConf: the NameServer lists no broker at ",
                 update.broker_address)};
}

// How long `brokers` will keep the topic once its reserve.time is `own`, or is removed. nullopt if that hides
// nothing, and 0 if it is unknown. The replica groups may differ, so the result is their minimum.
std::optional<int64_t> NewRetentionHours(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                         const std::string& topic, std::optional<std::chrono::hours> own) {
  if (own) return own->count();
  std::optional<int64_t> shortest;
  for (const Endpoint& broker : brokers) {
    const auto known = cluster.admin().Call(&net::AdminStub::FindTopic, broker, topic);
    const auto before = known.ok() && *known ? proto::ReserveTimeOf(**known) : std::nullopt;
    if (known.ok() && !before) continue;
    const auto config = cluster.admin().Call(&net::AdminStub::GetConfig, broker);
    const int64_t hours =
        config.ok() ? DefaultRetentionHours(ParseProperties(*config), topic).value_or(0) : 0;
    if (hours >= 0 && (!before || hours < before->count()))
      shortest = std::min(shortest.value_or(hours), hours);
  }
  return shortest;
}

// False only if no master and no NameServer can have it.
bool MayExist(Cluster& cluster, const std::vector<Endpoint>& masters, const TopicInCluster& target) {
  AdminConnection& admin = cluster.admin();
  const auto is_routed = [&](const Endpoint& namesrv) {
    const auto routed = client::RoutedQueuesAt(admin, namesrv, target);
    return !routed.ok() || !routed->empty();
  };
  const auto has_topic = [](const auto& found) { return !found.ok() || found->has_value(); };
  return IsLightQueue(target.topic) || std::ranges::any_of(admin.name_servers(), is_routed) ||
         std::ranges::any_of(admin.CallAll(&net::AdminStub::FindTopic, masters, target.topic), has_topic);
}

}  // namespace

ChangePreview PreviewTopicDeletion(Cluster& cluster, const std::vector<Endpoint>& masters,
                                   const TopicInCluster& target) {
  LossAccount loss = AccountMessages(cluster, masters, {target.topic});
  AccountPending(cluster, masters, target.topic, loss);
  return {StrCat("delete topic ", target.topic, " and its messages from cluster ", target.cluster_name, ": ",
                 LossText(loss)),
          loss};
}

ChangePreview PreviewTopicPurge(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                const std::string& topic) {
  const LossAccount loss = AccountMessages(cluster, brokers, {topic});
  return {StrCat("delete all messages in topic ", topic, ": ", LossText(loss)), loss};
}

std::optional<ChangePreview> PreviewRetention(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                              const std::string& topic,
                                              const std::map<std::string, std::string>& attribute_changes) {
  const auto change = std::ranges::find_if(
      attribute_changes, [](const auto& entry) { return entry.first.ends_with("reserve.time"); });
  if (change == attribute_changes.end()) return std::nullopt;
  std::vector<Endpoint> applying;
  for (const Endpoint& broker : brokers) {
    const auto probe = cluster.admin().Call(&net::AdminStub::GetTopicRetention, broker, std::string());
    if (probe.status().wire_code() != proto::ResponseCode::kRequestCodeNotSupported) {
      applying.push_back(broker);
    } else {
      cluster.observer().Warn(StrCat(broker.ToString(), ": ", kReserveTimeUnsupported));
    }
  }
  const auto own = proto::ParseReserveTime(change->second);
  const auto hours = NewRetentionHours(cluster, applying, topic, own);
  if (!hours) return std::nullopt;
  if (*hours == 0) {
    return ChangePreview{StrCat("let an unknown number of messages of topic ", topic,
                                " expire by the retention time of the brokers"),
                         {.messages = std::nullopt, .knows_all_groups = false}};
  }
  const int64_t before_ms = ToEpochMillis(cluster.env().clock().Wall() - std::chrono::hours(*hours));
  const LossAccount loss = AccountMessages(
      cluster, applying, {.topic = topic, .stored_before_ms = std::max<int64_t>(0, before_ms)});
  if (loss.messages == 0 && loss.dead_letters == 0) return std::nullopt;
  return ChangePreview{StrCat(own ? "permanently hide" : "let the brokers delete", " the messages of topic ",
                              topic, " older than ", Pluralize(*hours, "hour"), ": ", LossText(loss)),
                       loss};
}

Result<proto::TopicConfig> TopicAt(Cluster& cluster, const Endpoint& broker, proto::TopicConfig fallback) {
  const auto found = cluster.admin().Call(&net::AdminStub::FindTopic, broker, fallback.topic_name);
  if (!found.ok()) return found.status();
  proto::TopicConfig topic = found->value_or(fallback);
  topic.topic_name = std::move(fallback.topic_name);
  return topic;
}

Result<std::set<std::string>> ClusteringGroupsAt(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                                 const std::string& topic) {
  std::set<std::string> groups;
  for (const auto& list : cluster.admin().CallAll(&net::ScaleOutStub::GetClusteringGroups, brokers, topic)) {
    if (!list.ok()) return list.status();
    groups.insert(list->group_list.begin(), list->group_list.end());
  }
  return groups;
}

Result<std::set<std::string>> ClusteringGroupsOf(Cluster& cluster, const std::string& topic,
                                                 const std::vector<Endpoint>& targets) {
  const std::set<std::string> none;
  if (cluster.admin().options().name_servers.empty()) return none;
  const auto route = cluster.Route(topic);
  if (route.status().code() == StatusCode::kNotFound) return none;
  const std::vector<Endpoint> holders = route.ok() ? BrokersOfRoute(*route) : std::vector<Endpoint>();
  const auto has_topic = [&](const Endpoint& target) { return std::ranges::count(holders, target) > 0; };
  if (std::ranges::all_of(targets, has_topic)) return none;
  auto groups = route.ok() ? ClusteringGroupsAt(cluster, holders, topic) : route.status();
  if (groups.ok()) return groups;
  return groups.status().Annotate(
      StrCat("cannot list the groups of topic ", topic, ", which might skip messages in its new queues"));
}

Status SetTopicAt(Cluster& cluster, const Endpoint& broker, const proto::TopicConfig& topic,
                  const std::map<std::string, std::string>& attribute_changes,
                  const std::set<std::string>& groups) {
  const auto header = CreateTopicHeader(topic, attribute_changes);
  if (!header.ok()) return header.status();
  if (Status valid = PrecheckTopic(cluster, broker, topic, attribute_changes); !valid.ok()) return valid;
  return cluster
      .Change(StrCat("set topic ", TopicConfigText(topic)), &net::ScaleOutStub::UpdateTopic, broker, *header,
              groups)
      .status();
}

Status CheckTopicUpdate(const TopicUpdate& update) {
  return CreateTopicHeader(WithTopicUpdate(update, NewTopic(update.topic)), update.attributes).status();
}

Result<ChangedTopics> ApplyTopicUpdate(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                       const TopicUpdate& update) {
  const proto::TopicConfig defaults = NewTopic(update.topic);
  ChangedTopics changed;
  // Fetched for the first broker that may lack the topic.
  std::optional<Result<std::set<std::string>>> groups;
  bool warned = false;
  const auto change = [&](const Endpoint& broker) -> Status {
    Result<std::optional<proto::TopicConfig>> known = std::optional<proto::TopicConfig>();
    if (!update.from_defaults) known = cluster.admin().Call(&net::AdminStub::FindTopic, broker, update.topic);
    if (!known.ok()) return known.status();
    if (!*known && !groups) groups = ClusteringGroupsOf(cluster, update.topic, brokers);
    if (!*known && !groups->ok()) return groups->status();
    proto::TopicConfig topic = WithTopicUpdate(update, known->value_or(defaults));
    topic.topic_name = update.topic;
    if (!update.from_defaults && topic.read_queue_nums >= 0 &&
        topic.read_queue_nums < topic.write_queue_nums) {
      topic.read_queue_nums = topic.write_queue_nums;
      if (update.read_queues) {
        cluster.observer().Warn(StrCat("all ", topic.write_queue_nums, " write queues of ", update.topic,
                                       " at ", broker.ToString(),
                                       " stay readable; to remove queues, lower -w too"));
      }
    }
    if (!warned && MovesLiteTopics(cluster, *known, topic)) {
      warned = true;
      cluster.observer().Warn(StrCat(
          "changing the write queues of ", update.topic,
          " moves some of its lite topics between replica groups, so new messages can overtake unread ones"));
    }
    const Status set = SetTopicAt(cluster, broker, topic, update.attributes,
                                  *known ? std::set<std::string>() : groups->value());
    if (!set.ok()) return set;
    cluster.observer().ReportSuccess(StrCat("create topic to ", broker.ToString(), " success."));
    changed[broker] = topic;
    return {};
  };
  Status done = cluster.ApplyToEach(brokers, change).status();
  if (!done.ok()) return done;
  const bool ordered =
      std::any_of(changed.begin(), changed.end(), [](const auto& entry) { return entry.second.order; });
  if (ordered && (update.order.has_value() || update.write_queues.has_value())) {
    done = SetOrderOf(cluster, update, changed);
  }
  if (done.ok()) done = ReportDrainingQueues(cluster, brokers, defaults.topic_name);
  if (!done.ok()) return done;
  return changed;
}

Status DeleteRoutes(Cluster& cluster, const TopicInCluster& target) {
  AdminConnection& admin = cluster.admin();
  const auto remove = [&](const Endpoint& namesrv) {
    return cluster.Apply(StrCat("delete topic ", target.topic), namesrv,
                         [&] { return client::DeleteRouteAt(admin, namesrv, target, admin.timeout()); });
  };
  return cluster.ApplyToEach(admin.name_servers(), remove).status();
}

Status ApplyTopicDeletion(Cluster& cluster, const std::vector<Endpoint>& masters,
                          const TopicInCluster& target) {
  const std::string& topic = target.topic;
  if (Status valid = PrecheckRemoval(cluster, masters, topic); !valid.ok()) return valid;
  // The requests are sent even so: they also remove leftover queues, and may be denied.
  const bool existed = MayExist(cluster, masters, target);
  const auto report = [&](const std::string& from) {
    if (existed)
      cluster.observer().ReportSuccess(StrCat("delete topic [", topic, "] from ", from, " success."));
  };
  const std::string what = StrCat("delete topic ", topic);
  const auto quiet = [](const Endpoint&) {};
  Status deleted = cluster.ChangeAll(what, masters, quiet, &net::AdminStub::DeleteTopic, topic).status();
  if (!deleted.ok()) return deleted;
  report(StrCat("cluster [", target.cluster_name, "]"));
  deleted = DeleteRoutes(cluster, target);
  if (!deleted.ok()) return deleted;
  report("NameServer");
  if (!existed)
    cluster.observer().Warn(StrCat("cluster ", target.cluster_name, " has no topic ", Printable(topic),
                                   ", so there is nothing to delete"));
  return {};
}

Status ApplyTopicPurge(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& topic) {
  if (Status valid = PrecheckRemoval(cluster, brokers, topic); !valid.ok()) return valid;
  for (const Endpoint& broker : cluster.dry_run() ? brokers : std::vector<Endpoint>()) {
    const auto known = cluster.admin().Call(&net::AdminStub::FindTopic, broker, topic);
    if (known.ok() && !*known && !IsLightQueue(topic))
      return {StatusCode::kNotFound, StrCat(broker.ToString(), " has no topic ", Printable(topic))};
  }
  const auto on_purged = [&](const Endpoint& broker) {
    cluster.observer().ReportSuccess(StrCat("purge topic [", topic, "] at ", broker.ToString(), " success."));
  };
  const Status purged =
      cluster.ChangeAll(StrCat("purge topic ", topic), brokers, on_purged, &net::AdminStub::PurgeTopic, topic)
          .status();
  if (purged.wire_code() != proto::ResponseCode::kRequestCodeNotSupported) return purged;
  return purged.Annotate(
      "only OrbitMQ brokers support purging; on Apache brokers, skip the messages with resetOffsetByTime -s "
      "now");
}

}  // namespace orbitmq::tools
