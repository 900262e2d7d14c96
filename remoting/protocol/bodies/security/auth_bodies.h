// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

// Headers and bodies of the requests that manage users and ACLs (3001 to 3010), as in Apache 5.5.0. Types,
// states, actions and decisions are strings, because Apache reads them without regard to case. A response
// without a body means that nothing was found.
namespace orbitmq::proto {

// AUTH_CREATE_USER, AUTH_UPDATE_USER, AUTH_DELETE_USER and AUTH_GET_USER.
struct UserRequestHeader {
  std::string username{};
  ORBITMQ_FIELDS(UserRequestHeader, ORBITMQ_OPTIONAL(username))
};

// OrbitMQ extension of AUTH_LIST_USER: selects the users in the broker's configuration, and the sender.
inline constexpr char kProtectedUsersField[] = "orbitmqProtected";

struct ListUsersRequestHeader {
  std::string filter{};  // A substring of the name.
  ORBITMQ_FIELDS(ListUsersRequestHeader, ORBITMQ_OPTIONAL(filter))
};

// AUTH_CREATE_ACL, AUTH_UPDATE_ACL, AUTH_DELETE_ACL and AUTH_GET_ACL. Only the deletion has a policy type and
// a resource.
struct AclRequestHeader {
  std::string subject{};  // "User:NAME".
  std::string policy_type{};
  std::string resource{};
  ORBITMQ_FIELDS(AclRequestHeader, ORBITMQ_OPTIONAL(subject), ORBITMQ_OPTIONAL(policy_type),
                 ORBITMQ_OPTIONAL(resource))
};

struct ListAclsRequestHeader {
  std::string subject_filter{};  // Both are substrings.
  std::string resource_filter{};
  ORBITMQ_FIELDS(ListAclsRequestHeader, ORBITMQ_OPTIONAL(subject_filter), ORBITMQ_OPTIONAL(resource_filter))
};

// An update changes only the members that are present.
struct UserInfo {
  std::optional<std::string> password{};
  std::optional<std::string> user_status{};  // "enable" or "disable".
  std::optional<std::string> user_type{};    // "Super" or "Normal".
  std::string username{};
  ORBITMQ_FIELDS(UserInfo, ORBITMQ_OPTIONAL(password), ORBITMQ_OPTIONAL(user_status),
                 ORBITMQ_OPTIONAL(user_type), ORBITMQ_OPTIONAL(username))
};
using UserInfoList = std::vector<UserInfo>;

struct PolicyEntryInfo {
  std::vector<std::string> actions{};  // "Pub", "Sub", "Create", "Update", "Delete", "Get", "List" or "All".
  std::string decision{};              // "Allow" or "Deny".
  std::string resource{};              // "*", "Type:*", "Type:prefix*" or "Type:name".
  std::optional<std::vector<std::string>> source_ips{};  // Addresses or CIDR ranges.
  ORBITMQ_FIELDS(PolicyEntryInfo, ORBITMQ_OPTIONAL(actions), ORBITMQ_OPTIONAL(decision),
                 ORBITMQ_OPTIONAL(resource), ORBITMQ_OPTIONAL(source_ips))
};

struct PolicyInfo {
  std::vector<PolicyEntryInfo> entries{};
  std::optional<std::string> policy_type{};  // "Custom" (the default) or "Default".
  ORBITMQ_FIELDS(PolicyInfo, ORBITMQ_OPTIONAL(entries), ORBITMQ_OPTIONAL(policy_type))
};

struct AclInfo {
  std::vector<PolicyInfo> policies{};
  std::string subject{};  // "User:NAME".
  ORBITMQ_FIELDS(AclInfo, ORBITMQ_OPTIONAL(policies), ORBITMQ_OPTIONAL(subject))
};
using AclInfoList = std::vector<AclInfo>;

}  // namespace orbitmq::proto
