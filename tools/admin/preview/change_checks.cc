// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/preview/change_checks.h"

#include <algorithm>
#include <cstdint>
#include <ranges>

#include "broker/config/attributes.h"
#include "broker/config/broker_options.h"
#include "broker/config/topic_rules.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/access/user.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {
namespace {

// Apache's brokers have other attributes and options.
bool PrechecksAt(Cluster& cluster, const Endpoint& broker) {
  if (!cluster.dry_run()) return false;
  const auto version = cluster.admin().Call(&net::AdminStub::GetVersion, broker);
  return version.ok() && !version->release.empty();
}

// Not a usage error, like the rejection by a server.
Status AsRejection(const Status& check) {
  return check.ok() ? check : Status(StatusCode::kFailedPrecondition, check.text());
}

// nullopt if the first broker cannot be asked.
std::optional<proto::UserInfoList> UsersNamed(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                              const std::string& name) {
  if (brokers.empty()) return std::nullopt;
  auto found = cluster.admin().Call(&net::AuthStub::GetUser, brokers.front(), name);
  return found.ok() ? std::optional(*std::move(found)) : std::nullopt;
}

// Without names if the NameServers do not list the broker.
proto::BrokerData ReplicaGroupOf(Cluster& cluster, const Endpoint& broker) {
  const auto view = cluster.View();
  if (!view.ok()) return {};
  const std::string address = cluster.AdvertisedAddressOf(broker).ToString();
  for (const auto& [name, group] : view->broker_addr_table) {
    if (std::ranges::contains(group.broker_addrs | std::views::values, address)) return group;
  }
  return {};
}

Status UnknownUser(std::string_view name) {
  return {StatusCode::kNotFound, StrCat("there is no user ", Printable(name))};
}

}  // namespace

Status PrecheckTopic(Cluster& cluster, const Endpoint& broker, const proto::TopicConfig& topic,
                     const AttributeChanges& changes) {
  if (!PrechecksAt(cluster, broker)) return {};
  const proto::BrokerData host = ReplicaGroupOf(cluster, broker);
  if (Status valid = broker::CheckTopicConfig({host.cluster, host.broker_name}, topic); !valid.ok())
    return AsRejection(valid);
  if (changes.empty()) return {};
  const auto known = cluster.admin().Call(&net::AdminStub::FindTopic, broker, topic.topic_name);
  if (!known.ok()) return {};
  broker::Attributes attributes = *known ? (*known)->attributes : broker::Attributes();
  return AsRejection(
      broker::ApplyTopicAttributeChanges(broker::AttributeChangesOf(changes), !*known, attributes));
}

Status PrecheckRemoval(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& topic) {
  if (!cluster.dry_run()) return {};
  for (const Endpoint& broker : brokers) {
    const proto::BrokerData host = ReplicaGroupOf(cluster, broker);
    if (broker::IsSystemTopicOf({host.cluster, host.broker_name}, topic))
      return {StatusCode::kFailedPrecondition, StrCat(topic, " is a system topic")};
  }
  return {};
}

Status PrecheckGroup(Cluster& cluster, const Endpoint& broker, const std::string& group,
                     const AttributeChanges& changes) {
  if (!PrechecksAt(cluster, broker)) return {};
  if (Status valid = CheckGroupName(group); !valid.ok() || changes.empty()) return AsRejection(valid);
  const auto known = cluster.admin().Call(&net::AdminStub::FindGroup, broker, group);
  if (!known.ok()) return {};
  broker::Attributes attributes = *known ? (*known)->attributes : broker::Attributes();
  return AsRejection(
      broker::ApplyGroupAttributeChanges(broker::AttributeChangesOf(changes), !*known, attributes));
}

Status PrecheckGroupExists(Cluster& cluster, const Endpoint& broker, const std::string& group) {
  // The groups of light message queues need no configuration.
  if (IsLightQueue(group) || !PrechecksAt(cluster, broker)) return {};
  const auto known = cluster.admin().Call(&net::AdminStub::FindGroup, broker, group);
  if (!known.ok() || *known) return {};
  return {StatusCode::kNotFound,
          StrCat("the group ", Printable(group), " does not exist at ", broker.ToString())};
}

Status PrecheckOffset(Cluster& cluster, const Endpoint& broker, const MessageQueue& queue, int64_t offset) {
  if (!PrechecksAt(cluster, broker)) return {};
  const auto stats = cluster.admin().Call(&net::AdminStub::GetTopicStats, broker, queue.topic);
  if (!stats.ok()) return {};
  for (const auto& [known, range] : stats->offset_table) {
    if (known.queue_id != queue.queue_id) continue;
    if (offset >= range.min_offset && offset <= range.max_offset) return {};
    return {StatusCode::kFailedPrecondition, StrCat("offset ", offset, " is not in the queue's range ",
                                                    range.min_offset, "..", range.max_offset)};
  }
  return {StatusCode::kFailedPrecondition,
          StrCat("queueId ", queue.queue_id, " is not in topic ", queue.topic)};
}

Status PrecheckBrokerOption(Cluster& cluster, const Endpoint& broker, const std::string& key,
                            const std::string& value) {
  // An empty value withdraws the replica group's.
  if ((value.empty() && proto::IsRetentionOption(key)) || !PrechecksAt(cluster, broker)) return {};
  const auto config = cluster.admin().Call(&net::AdminStub::GetConfig, broker);
  if (!config.ok()) return {};
  broker::BrokerOptions options;
  const auto tables = broker::BindBrokerOptions(options);
  ConfigEntry entry{key, ParseProperties(*config)[key], broker.ToString()};
  (void)ApplyConfig(tables, {&entry, 1}, ApplyMode::kStart);
  entry.value = value;
  // The broker handles a change of its address before it applies its tables.
  const bool readvertises = key == "brokerIP1" || key == "listenPort";
  const ConfigReport report =
      ApplyConfig(tables, {&entry, 1}, readvertises ? ApplyMode::kStart : ApplyMode::kReload);
  if (report.warning_reason == Reason::kUnknownConfigKey)
    return {StatusCode::kFailedPrecondition,
            StrCat("key ", Printable(key), " is unknown on ", broker.ToString())};
  return AsRejection(report.status());
}

Status PrecheckDelay(Cluster& cluster, const Endpoint& broker, const PropertyMap& properties) {
  const auto number = [&properties](std::string_view name) {
    const auto found = properties.find(name);
    return found == properties.end() ? 0 : ParseInt<int64_t>(found->second).value_or(0);
  };
  const int64_t delay_ms =
      std::max(number(property::kTimerDelayMs),
               std::max<int64_t>(number(property::kTimerDeliverMs), 0) - cluster.env().clock().WallMillis());
  if (!cluster.dry_run() || delay_ms <= 0) return {};
  const auto config = cluster.admin().Call(&net::AdminStub::GetConfig, broker);
  const auto limit_s =
      config.ok() ? ParseInt<int64_t>(ParseProperties(*config)["timerMaxDelaySec"]) : std::nullopt;
  if (!limit_s || (delay_ms - 1) / 1000 < *limit_s) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat("the delay of ", delay_ms / 1000, " s exceeds timerMaxDelaySec, which is ", *limit_s, " at ",
                 broker.ToString())};
}

Status PrecheckAccess(Cluster& cluster, const std::vector<Endpoint>& brokers,
                      decltype(&net::AuthStub::CreateUser) method, const proto::UserInfo& user) {
  if (!cluster.dry_run()) return {};
  const bool creates = method == &net::AuthStub::CreateUser;
  if (Status valid = creates ? net::CheckNewUserName(user.username) : Status(); !valid.ok())
    return AsRejection(valid);
  const auto found = UsersNamed(cluster, brokers, user.username);
  if (!found || found->empty() == creates) return {};
  if (!creates) return UnknownUser(user.username);
  return {StatusCode::kAlreadyExists,
          StrCat("the user ", Printable(user.username),
                 " already exists; creating it fails unless all its settings are the same")};
}

Status PrecheckAccess(Cluster& cluster, const std::vector<Endpoint>& brokers,
                      decltype(&net::AuthStub::CreateAcl), const proto::AclInfo& acl) {
  if (!cluster.dry_run()) return {};
  if (Status valid = net::Acl().Merge(acl); !valid.ok()) return AsRejection(valid);
  const std::string name = acl.subject.substr(acl.subject.find(':') + 1);
  const auto found = UsersNamed(cluster, brokers, name);
  return found && found->empty() ? UnknownUser(name) : Status();
}

}  // namespace orbitmq::tools
