// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/apply/live_settings.h"

#include <algorithm>
#include <ranges>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/headers/mirror_send.h"
#include "tools/admin/actions/extend_topics.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools::apply {
namespace {

// Spells a server's values as the file's reader does. Apache's brokers can have values that it rejects.
Values Respelled(Kind kind, Values values) {
  for (auto& [path, value] : values) {
    if (auto spelled = ParseValue(kind, path, value); spelled.ok()) value = *std::move(spelled);
  }
  return WithoutDefaults(kind, std::move(values));
}

Values ValuesOfTopic(const proto::TopicConfig& topic) {
  // Queues that are being drained are as good as removed.
  Values values = {{{"queues"}, StrCat(topic.write_queue_nums)},
                   {{"readQueues"}, StrCat(topic.kept_queue_nums.value_or(topic.read_queue_nums))},
                   {{"perm"}, StrCat(topic.perm)},
                   {{"order"}, StrCat(topic.order)}};
  for (const auto& [name, value] : topic.attributes) values[{"attributes", name}] = value;
  return Respelled(Kind::kTopic, std::move(values));
}

Values ValuesOfGroup(const net::GroupSettings& settings, const proto::GroupStart& start) {
  const proto::SubscriptionGroupConfig& group = settings.config;
  Values values = {{{"consumeEnable"}, StrCat(group.consume_enable)},
                   {{"consumeFromMinEnable"}, StrCat(start.from_min)},
                   {{"consumeBroadcastEnable"}, StrCat(group.consume_broadcast_enable)},
                   {{"consumeMessageOrderly"}, StrCat(group.consume_message_orderly)},
                   {{"retryQueueNums"}, StrCat(group.retry_queue_nums)},
                   {{"retryMaxTimes"}, StrCat(group.retry_max_times)},
                   {{"brokerId"}, StrCat(group.broker_id)},
                   {{"whichBrokerWhenConsumeSlowly"}, StrCat(group.which_broker_when_consume_slowly)},
                   {{"notifyConsumerIdsChanged"}, StrCat(group.notify_consumer_ids_changed_enable)}};
  const proto::GroupRetryPolicy& policy = group.group_retry_policy;
  if (policy.type == proto::GroupRetryPolicyType::kExponential) {
    const auto backoff = policy.exponential_retry_policy.value_or(proto::ExponentialRetryPolicy());
    values[{"retryBackoff", "initial"}] = StrCat(backoff.initial);
    values[{"retryBackoff", "max"}] = StrCat(backoff.max);
    values[{"retryBackoff", "multiplier"}] = StrCat(backoff.multiplier);
  } else if (policy.customized_retry_policy) {
    std::string& delays = values[{"retryDelays"}];
    for (const int64_t ms : policy.customized_retry_policy->next)
      StrAppend(delays, delays.empty() ? "" : ",", ms);
  }
  for (const auto& [name, value] : group.attributes) values[{"attributes", name}] = value;
  for (const auto& [topic, set] : settings.modes) {
    values[{"consumeModes", topic, "mode"}] = set.mode == proto::MessageRequestMode::kPop ? "POP" : "PULL";
    values[{"consumeModes", topic, "popShareQueueNum"}] = StrCat(set.pop_share_queue_num);
  }
  return Respelled(Kind::kGroup, std::move(values));
}

Status ReadTopicsAndGroups(AdminConnection& admin, const TablesByBroker& masters, LiveSettings& live) {
  for (const auto& [name, master] : masters) {
    const auto system = admin.Call(&net::AdminStub::GetSystemTopics, master.address);
    if (!system.ok()) return system.status();
    live.system_topics.insert(system->topic_list.begin(), system->topic_list.end());
    live.system_topics.insert(name);
    live.masters.push_back(master.address);
  }
  for (const auto& [name, master] : masters) {
    LiveTable& topics = live.tables[Kind::kTopic][name] = {.brokers = {master.address}};
    for (const auto& [topic, config] : master.topics.topic_config_table) {
      if (!live.IsSystemObject(Kind::kTopic, topic)) topics.objects[topic] = ValuesOfTopic(config);
    }
    auto starts = admin.Call(&net::ScaleOutStub::GetGroupStarts, master.address);
    if (!starts.ok()) return starts.status();
    LiveTable& groups = live.tables[Kind::kGroup][name] = {.brokers = {master.address}};
    for (const auto& [group, settings] : master.groups) {
      if (live.IsSystemObject(Kind::kGroup, group)) continue;
      const auto& start = starts->subscription_group_table[group].orbitmq_start;
      groups.objects[group] = ValuesOfGroup(settings, start.value_or(proto::GroupStart()));
    }
  }
  return {};
}

Status ReadQuotaTable(Cluster& cluster, LiveTable& table) {
  const auto list = ListQuotas(cluster, {table.brokers.front()}).front().list;
  if (!list.ok()) return list.status();
  for (const proto::QuotaStatus& status : list->quotas) {
    if (status.inherited) continue;
    Values values;
    for (const proto::QuotaLimit& limit : proto::kQuotaLimits)
      values[{std::string(limit.name)}] = StrCat(status.quota.limits.*limit.value);
    table.objects[StrCat(status.quota.kind, ":", status.quota.name)] = Respelled(Kind::kQuota, values);
  }
  return {};
}

Status ReadUserTable(Cluster& cluster, LiveTable& table) {
  AdminConnection& admin = cluster.admin();
  const Endpoint& broker = table.brokers.front();
  const auto text = admin.Call(&net::AdminStub::GetConfig, broker);
  if (!text.ok()) return text.status();
  auto config = ParseProperties(*text);
  const bool authenticates = config["authenticationEnabled"] == "true";
  table.checks_passwords = authenticates && config["accessControlDryRun"] != "true";
  const auto users = admin.Call(&net::AuthStub::ListUsers, broker, std::string());
  // Apache's brokers report a missing user table with a general error.
  if (!users.ok() && !authenticates && users.status().wire_code() > 0)
    return {StatusCode::kNotSupported, users.status().text()};
  if (!users.ok()) return users.status();
  const auto acls = admin.Call(&net::AuthStub::ListAcls, broker, proto::ListAclsRequestHeader());
  if (!acls.ok()) return acls.status();
  for (const ListedUser& user : ListedEntries(*users))
    table.objects[user.name] = {{{"type"}, user.type}, {{"status"}, user.status}};
  for (const ListedAclEntry& entry : ListedEntries(*acls)) {
    const auto user = table.objects.find(entry.subject.substr(entry.subject.find(':') + 1));
    if (user == table.objects.end()) continue;
    const std::string policy = EqualsIgnoreCase(entry.policy_type, "Default") ? "defaultAcl" : "acl";
    user->second[{policy, entry.resource, AsciiLower(entry.decision)}] = Join(entry.actions, ",");
    user->second[{policy, entry.resource, "sourceIps"}] = Join(entry.source_ips, ",");
  }
  for (auto& [name, values] : table.objects) values = Respelled(Kind::kUser, values);
  return {};
}

// Asks every master, because each has its own configuration.
Status FindProtectedUsers(AdminConnection& admin, LiveSettings& live) {
  for (const Endpoint& master : live.masters) {
    const auto users = admin.Call(&net::AuthStub::ListProtectedUsers, master);
    if (users.status().code() == StatusCode::kNotSupported) continue;
    if (!users.ok()) return users.status();
    // Apache's broker lists all users. Any of the super users may be its own account.
    const auto version = admin.Call(&net::AdminStub::GetVersion, master);
    const bool exact = version.ok() && !version->release.empty();
    for (const proto::UserInfo& user : *users) {
      if (exact || AccessOf(user, {}).super_user) live.protected_users.insert(user.username);
    }
  }
  return {};
}

Result<LiveTables> ReadQuotasOrUsers(Cluster& cluster, const LiveSettings& live, Kind kind) {
  const auto brokers = kind == Kind::kUser ? AccessBrokers(cluster, live.cluster_name)
                                           : BrokersToChange(cluster, live.masters, proto::kQuotasTable);
  if (!brokers.ok()) return brokers.status();
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  LiveTables tables;
  for (const Endpoint& broker : *brokers) {
    const auto group = std::ranges::find_if(view->broker_addr_table, [&broker](const auto& entry) {
      return std::ranges::contains(entry.second.broker_addrs | std::views::values, broker.ToString());
    });
    if (group == view->broker_addr_table.end())
      return Status(StatusCode::kUnavailable, StrCat(broker.ToString(), " has just left; try again"));
    tables[group->first].brokers.push_back(broker);
  }
  std::vector<std::string> lacking;
  for (auto& [name, table] : tables) {
    const Status read = kind == Kind::kUser ? ReadUserTable(cluster, table) : ReadQuotaTable(cluster, table);
    if (read.code() == StatusCode::kNotSupported) {
      lacking.push_back(name);
    } else if (!read.ok()) {
      return read.Annotate(StrCat("cannot read the ", SectionOf(kind)));
    }
  }
  for (const std::string& name : lacking) tables.erase(name);
  if (!lacking.empty() && !tables.empty())
    cluster.observer().Warn(StrCat(SectionOf(kind), " are not supported by ", Join(lacking, ", ")));
  return tables;
}

// Moves the values that all replica groups share to the object itself.
void FactorOutSharedValues(Declaration& object, size_t replica_group_count) {
  auto& groups = object.replica_groups;
  object.values = groups.begin()->second;
  for (const auto& [name, values] : groups) {
    for (const Path& path : DifferingPaths(object.values, values)) object.values.erase(path);
  }
  for (auto& [name, values] : groups)
    std::erase_if(values, [&object](const auto& entry) { return object.values.contains(entry.first); });
  const auto adds_nothing = [](const auto& entry) { return entry.second.empty(); };
  if (groups.size() == replica_group_count && std::ranges::all_of(groups, adds_nothing)) groups.clear();
}

}  // namespace

bool LiveSettings::IsSystemObject(Kind kind, const std::string& name) const {
  if (kind != Kind::kTopic && kind != Kind::kGroup) return false;
  if (name.starts_with(proto::mirror_send::kNamePrefix)) return true;
  if (kind == Kind::kGroup) return IsSystemGroup(name) || IsPredefinedGroup(name);
  return system_topics.contains(name) || !IsApplicationTopic(name, {.cluster = cluster_name});
}

Result<LiveSettings> ReadLiveSettings(Cluster& cluster, const std::string& cluster_name,
                                      const std::set<Kind>& kinds) {
  if (const auto known = cluster.MastersOf(cluster_name); !known.ok()) return known.status();
  const auto masters = ReadMasterTables(cluster, cluster_name);
  if (!masters.ok()) return masters.status();
  if (masters->empty()) return Status(StatusCode::kUnavailable, "no broker of the cluster is registered");
  LiveSettings live{.cluster_name = cluster_name};
  if (Status read = ReadTopicsAndGroups(cluster.admin(), *masters, live); !read.ok()) return read;
  for (const Kind kind : {Kind::kQuota, Kind::kUser}) {
    if (!kinds.contains(kind)) continue;
    auto tables = ReadQuotasOrUsers(cluster, live, kind);
    if (!tables.ok()) return tables.status();
    live.tables[kind] = *std::move(tables);
  }
  if (!live.tables[Kind::kUser].empty()) {
    if (Status found = FindProtectedUsers(cluster.admin(), live); !found.ok()) return found;
  }
  return live;
}

SettingsFile ExportOf(const LiveSettings& live) {
  SettingsFile file;
  for (const auto& [kind, tables] : live.tables) {
    if (tables.empty()) continue;
    auto& objects = file.sections[kind];
    for (const auto& [replica_group, table] : tables) {
      for (const auto& [name, values] : table.objects) objects[name].replica_groups[replica_group] = values;
    }
    for (auto& [name, object] : objects) FactorOutSharedValues(object, tables.size());
  }
  return file;
}

}  // namespace orbitmq::tools::apply
