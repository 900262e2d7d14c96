// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/security/access_queries.h"

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/access/acl.h"
#include "remoting/access/authenticator.h"
#include "remoting/access/table_follower.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/cluster/replica_groups.h"

namespace orbitmq::tools {
namespace {

// Returns the `silent` brokers that will not get a change from the controllers later, and reports each such
// replica group that has no master.
std::vector<Endpoint> UncontrolledOf(Cluster& cluster, std::vector<Endpoint> silent,
                                     const std::string& cluster_name) {
  const std::vector<std::string> masterless = cluster.TakeGroupsWithoutMaster();
  if (silent.empty() && masterless.empty()) return {};
  const auto groups = ControlledGroups(cluster, {.cluster_name = cluster_name});
  for (const std::string& name : masterless) {
    if (groups.contains(name)) continue;
    cluster.observer().ReportServerFailure(
        {StatusCode::kUnavailable,
         StrCat("broker ", Printable(name), " has no registered master, and may miss the change")});
  }
  for (const auto& [name, group] : groups) {
    for (const ReplicaState& replica : ReplicasOf(group)) {
      const auto address = ParseEndpoint(replica.address);
      if (!address.ok() || std::erase(silent, *address) == 0) continue;
      cluster.observer().Warn(
          StrCat(replica.address, " is unavailable; it gets the change later, unless it is Apache's"));
    }
  }
  return silent;
}

}  // namespace

Result<std::string> ClusterOrOnlyOne(Cluster& cluster, std::string name) {
  if (!name.empty()) return name;
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  std::vector<std::string> names;
  for (const auto& [known, brokers] : view->cluster_addr_table) names.push_back(Printable(known));
  if (names.size() == 1) return view->cluster_addr_table.begin()->first;
  if (names.empty()) {
    return Status(StatusCode::kNotFound,
                  "the NameServers know no cluster; check that a broker is running and registers with them");
  }
  return UsageError(StrCat("the NameServers know ", names.size(), " clusters (", Join(names, ", "),
                           "); specify --clusterName"));
}

std::vector<Endpoint> BrokersToChange(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                      std::string_view table) {
  // A broker whose copy is older has probably lost contact with the controllers.
  constexpr Millis kFreshAgeMax = std::chrono::duration_cast<Millis>(net::kTablePollHoldMax) + Millis(500);
  const auto replies = cluster.admin().CallAll(&net::AuthStub::GetTableCopies, brokers);
  std::vector<Endpoint> separate;
  std::vector<Endpoint> silent;
  std::optional<Endpoint> chosen;
  std::string cluster_name;
  std::pair<bool, int64_t> chosen_rank;
  for (size_t i = 0; i < brokers.size(); ++i) {
    const proto::TableCopyStatus* copy = replies[i].ok() ? FindSharedCopy(*replies[i], table) : nullptr;
    if (copy == nullptr) {
      const int code = replies[i].status().wire_code();
      const bool unavailable =
          !replies[i].ok() && (code <= 0 || code == proto::ResponseCode::kServiceNotAvailable);
      (unavailable ? silent : separate).push_back(brokers[i]);
      continue;
    }
    const bool fresh = copy->state == proto::copy_state::kCurrent && copy->problem.empty() &&
                       copy->age_millis <= kFreshAgeMax.count();
    const std::pair rank(fresh, copy->revision.number);
    if (chosen && rank <= chosen_rank) continue;
    chosen = brokers[i];
    cluster_name = copy->id.cluster;
    chosen_rank = rank;
  }
  if (!chosen) return brokers;
  separate.insert(separate.begin(), *chosen);
  for (const Endpoint& broker : UncontrolledOf(cluster, silent, cluster_name)) separate.push_back(broker);
  return separate;
}

Result<std::vector<Endpoint>> AccessBrokers(Cluster& cluster, std::string name) {
  const auto chosen = ClusterOrOnlyOne(cluster, std::move(name));
  if (!chosen.ok()) return chosen.status();
  const auto masters = cluster.MastersOf(*chosen);
  if (!masters.ok()) return masters.status();
  auto brokers = cluster.MastersAndSlavesOf(*chosen);
  if (!brokers.ok()) return brokers.status();
  std::stable_partition(brokers->begin(), brokers->end(), [&masters](const Endpoint& broker) {
    return std::ranges::find(*masters, broker) != masters->end();
  });
  return BrokersToChange(cluster, *brokers, proto::kUsersTable);
}

Result<AccessTable> FetchAccessTable(AdminConnection& admin, const Endpoint& broker) {
  const auto users = admin.Call(&net::AuthStub::ListUsers, broker, std::string());
  if (!users.ok()) return users.status();
  const auto acls = admin.Call(&net::AuthStub::ListAcls, broker, proto::ListAclsRequestHeader());
  if (!acls.ok()) return acls.status();
  AccessTable table;
  for (const proto::UserInfo& user : *users) {
    const auto acl = std::ranges::find(*acls, StrCat("User:", user.username), &proto::AclInfo::subject);
    table[user.username] = AccessOf(user, acl == acls->end() ? proto::AclInfo() : *acl);
  }
  return table;
}

Status CheckGrantable(const std::string& resource) {
  const auto pattern = net::ResourcePattern::Parse(resource);
  if (!pattern.ok()) return UsageError(pattern.status().text());
  // The names of light message queues are not restricted like those of topics.
  if (pattern->name.empty() || IsLightQueue(pattern->name)) return {};
  Status valid;
  if (pattern->type == net::ResourceType::kTopic) valid = CheckTopicName(pattern->name);
  if (pattern->type == net::ResourceType::kGroup) valid = CheckGroupName(pattern->name);
  return valid.ok() ? valid : UsageError(valid.text());
}

Result<PasswordVerdict> CheckPassword(AdminConnection& admin, const Endpoint& broker,
                                      const std::string& browser_address) {
  Status reply;
  if (!browser_address.empty())
    reply = admin.Call(&net::AuthStub::LogInToConsole, broker, browser_address).status();
  if (browser_address.empty() || reply.wire_code() == proto::ResponseCode::kRequestCodeNotSupported) {
    // This request needs a valid signature but no right, and does nothing without a group.
    const proto::UnregisterClientRequestHeader header{.client_id = "credentials-check"};
    reply = admin.Call(&net::BrokerStub::UnregisterClient, broker, header).status();
  }
  if (reply.ok()) return PasswordVerdict::kAccepted;
  if (reply.code() != StatusCode::kPermissionDenied) return reply;
  const bool unchecked = reply.text().find(net::kTooManyFailuresText) != std::string_view::npos;
  return unchecked ? PasswordVerdict::kTooManyFailures : PasswordVerdict::kRejected;
}

std::vector<ListedUser> ListedEntries(const proto::UserInfoList& users) {
  std::vector<ListedUser> listed;
  for (const proto::UserInfo& user : users)
    listed.push_back({user.username, user.user_type.value_or("Normal"), user.user_status.value_or("enable")});
  return listed;
}

std::vector<ListedAclEntry> ListedEntries(const proto::AclInfoList& acls) {
  std::vector<ListedAclEntry> listed;
  for (const proto::AclInfo& acl : acls) {
    for (const proto::PolicyInfo& policy : acl.policies) {
      for (const proto::PolicyEntryInfo& entry : policy.entries) {
        listed.push_back({acl.subject, policy.policy_type.value_or("Custom"), entry.resource, entry.actions,
                          entry.source_ips.value_or(std::vector<std::string>()), entry.decision});
      }
    }
  }
  return listed;
}

Json::Members ToJson(const ListedUser& user) {
  return {{"name", user.name}, {"type", user.type}, {"status", user.status}};
}

Json::Members ToJson(const ListedAclEntry& entry) {
  return {{"user", entry.subject.substr(entry.subject.find(':') + 1)},
          {"resource", entry.resource},
          {"actions", Json::ArrayOf(entry.actions)},
          {"decision", entry.decision},
          {"sourceIps", Json::ArrayOf(entry.source_ips)},
          {"policyType", entry.policy_type}};
}

}  // namespace orbitmq::tools
