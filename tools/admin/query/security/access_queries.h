// SPDX-License-Identifier: Apache-2.0
// Queries for users and ACLs.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/client/cluster.h"
#include "tools/admin/query/security/user_access.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Returns `name`, or if that is empty the name of the only cluster.
Result<std::string> ClusterOrOnlyOne(Cluster& cluster, std::string name);

// Reduces the `brokers` of one cluster to those that must receive a change of the cluster table `table`. One
// is enough for all that share it through the controllers.
std::vector<Endpoint> BrokersToChange(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                      std::string_view table);

// Returns the brokers to which a change of a user or ACL must go: the BrokersToChange of
// ClusterOrOnlyOne. Slaves are included because Apache's do not replicate users and ACLs, and
// come last because OrbitMQ's expect the master to have the change already.
Result<std::vector<Endpoint>> AccessBrokers(Cluster& cluster, std::string name);

// Returns all users of a broker with their ACLs. Only a super user can.
Result<AccessTable> FetchAccessTable(AdminConnection& admin, const Endpoint& broker);

// Returns a usage error for a resource that can never match. Brokers accept any name, even a mistyped one.
Status CheckGrantable(const std::string& resource);

// Whether the broker serves requests signed with the client's credentials, regardless of the user's rights. A
// broker without access control accepts all credentials.
// If `browser_address` is not empty, the broker audits the attempt as a login to the console.
enum class PasswordVerdict : uint8_t { kAccepted, kRejected, kTooManyFailures };
Result<PasswordVerdict> CheckPassword(AdminConnection& admin, const Endpoint& broker,
                                      const std::string& browser_address);

// A user, or one entry of its ACL, with Apache's defaults filled in.
struct ListedUser {
  std::string name;
  std::string type;
  std::string status;
  friend bool operator==(const ListedUser&, const ListedUser&) = default;
};
struct ListedAclEntry {
  std::string subject;  // "User:" and the name.
  std::string policy_type;
  std::string resource;
  std::vector<std::string> actions;
  std::vector<std::string> source_ips;
  std::string decision;
  friend bool operator==(const ListedAclEntry&, const ListedAclEntry&) = default;
};
std::vector<ListedUser> ListedEntries(const proto::UserInfoList& users);
std::vector<ListedAclEntry> ListedEntries(const proto::AclInfoList& acls);
Json::Members ToJson(const ListedUser& user);
Json::Members ToJson(const ListedAclEntry& entry);

// Queries `brokers` and returns the ListedEntries of the first reply. Reports each broker whose entries
// differ.
template <class Method, class Arg>
auto QueryAccess(Cluster& cluster, const std::vector<Endpoint>& brokers, Method method, const Arg& arg)
    -> Result<decltype(ListedEntries(AdminConnection::ValueOf<Method>()))> {
  if (brokers.empty()) return Status(StatusCode::kUnavailable, "the cluster has no registered master");
  const auto replies = cluster.admin().CallAll(method, brokers, arg);
  const auto first = std::ranges::find_if(replies, [](const auto& reply) { return reply.ok(); });
  if (first == replies.end()) return replies.front().status();
  auto entries = ListedEntries(**first);
  for (size_t i = 0; i < replies.size(); ++i) {
    if (!replies[i].ok()) {
      cluster.observer().ReportServerFailure(replies[i].status());
    } else if (!std::ranges::is_permutation(entries, ListedEntries(*replies[i]))) {
      cluster.observer().ReportIncomplete(
          StrCat(brokers[i].ToString(), " differs from ",
                 brokers[static_cast<size_t>(first - replies.begin())].ToString(),
                 ", which is shown; use -b to inspect it"));
    }
  }
  return entries;
}

}  // namespace orbitmq::tools
