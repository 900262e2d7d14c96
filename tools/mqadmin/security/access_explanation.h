// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "remoting/access/acl.h"

// Predicts a broker's access control decision from its settings and its users. This file does no I/O.
namespace orbitmq::tools {

struct AccessQuery {
  net::ResourceType type = net::ResourceType::kTopic;
  std::string name{};
  net::Action action = net::Action::kGet;
  std::optional<HostAddress> source{};
};

// What one broker knows that affects the decision.
struct AccessState {
  bool authentication_enabled = true;
  bool authorization_enabled = true;
  std::optional<proto::UserInfo> user{};  // nullopt if the user does not exist.
  proto::AclInfo acl{};
};

enum class DecidingRule : uint8_t {
  kAuthenticationOff,
  kUnknownUser,
  kDisabledUser,
  kSuperUser,
  kAuthorizationOff,
  kSuperUserOnly,
  kEntry,
  kNoMatchingEntry,
};

// The decision on one of the rights that a request needs.
struct AccessDecision {
  std::string resource{};  // For example "Group:billing".
  net::Action action = net::Action::kGet;
  bool allowed = false;
  DecidingRule rule = DecidingRule::kNoMatchingEntry;
  // In order of precedence. With kEntry, the first one decides.
  std::vector<net::AclEntry> matching{};
  // The entries that would match if they were not restricted to other addresses, without their `sources`.
  std::vector<net::AclEntry> for_other_addresses{};
};

// Returns one decision for each right that the query needs; the request is allowed if all of them are. Fails
// with a usage error if the query has no source although the address could change the deciding entry.
Result<std::vector<AccessDecision>> ExplainAccess(const AccessQuery& query, const AccessState& state);

}  // namespace orbitmq::tools
