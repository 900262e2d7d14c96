// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/security/access_explanation.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

struct NeededRight {
  net::Resource resource;
  net::Action action;
  bool super_user_only = false;
};

// Mirrors the broker's RequiredRights::AddTopic for a request that names no group. The test
// explanations_agree_with_the_broker compares the two.
void AddTopicRights(std::string_view topic, net::Action action, std::vector<NeededRight>& rights) {
  if (!IsRetryTopic(topic))
    return rights.push_back({{net::ResourceType::kTopic, topic}, action, IsSendForbiddenTopic(topic)});
  if (action == net::Action::kPub) action = net::Action::kSub;
  const std::string_view rest = GroupOfRetryOrDlqTopic(topic);
  const std::string_view group = rest.substr(0, rest.find('+'));
  const bool too_long = topic.size() > limits::kRetryTopicBytesMax;
  rights.push_back({{net::ResourceType::kGroup, group}, action, too_long || IsSystemGroup(group)});
  if (!too_long && rest.size() > group.size() + 1)
    AddTopicRights(rest.substr(group.size() + 1), action, rights);
}

std::vector<NeededRight> RightsNeededBy(const AccessQuery& query) {
  std::vector<NeededRight> rights;
  if (query.type == net::ResourceType::kTopic) {
    AddTopicRights(query.name, query.action, rights);
  } else {
    const bool internal = query.type == net::ResourceType::kGroup && IsSystemGroup(query.name);
    rights.push_back({{query.type, query.name}, query.action, internal});
  }
  return rights;
}

// Returns the rule that decides regardless of the resource, if there is one.
std::optional<DecidingRule> RuleForUser(const AccessState& state) {
  if (!state.authentication_enabled) return DecidingRule::kAuthenticationOff;
  if (!state.user) return DecidingRule::kUnknownUser;
  if (EqualsIgnoreCase(state.user->user_status.value_or(""), "disable")) return DecidingRule::kDisabledUser;
  if (EqualsIgnoreCase(state.user->user_type.value_or(""), "Super")) return DecidingRule::kSuperUser;
  if (!state.authorization_enabled) return DecidingRule::kAuthorizationOff;
  return std::nullopt;
}

// Removes the deciding entry until none is left, so that Acl::Decide remains the only definition of the
// order.
Result<std::vector<net::AclEntry>> MatchingEntries(const proto::AclInfo& info, const NeededRight& right,
                                                   const HostAddress& source) {
  net::Acl acl;
  if (const Status merged = acl.Merge(info); !merged.ok())
    return Status(StatusCode::kNotSupported, StrCat("cannot evaluate the user's ACL: ", merged.text()));
  std::vector<net::AclEntry> entries;
  while (const net::AclEntry* entry = acl.Decide(right.resource, net::SetOf(right.action), source)) {
    entries.push_back(*entry);
    acl.Remove(entries.back().policy, entries.back().resource);
  }
  return entries;
}

bool IsSameEntry(const net::AclEntry& a, const net::AclEntry& b) {
  return a.policy == b.policy && a.resource == b.resource;
}

Status DecideByAcl(const NeededRight& right, const std::optional<HostAddress>& source, proto::AclInfo acl,
                   AccessDecision& decision) {
  proto::AclInfo unrestricted = acl;
  for (proto::PolicyInfo& policy : unrestricted.policies) {
    for (proto::PolicyEntryInfo& entry : policy.entries) entry.source_ips.reset();
  }
  for (proto::PolicyInfo& policy : acl.policies) {
    std::erase_if(policy.entries, [&source](const proto::PolicyEntryInfo& entry) {
      return !source && entry.source_ips && !entry.source_ips->empty();
    });
  }
  auto matching = MatchingEntries(acl, right, source.value_or(HostAddress()));
  if (!matching.ok()) return matching.status();
  auto candidates = MatchingEntries(unrestricted, right, HostAddress());
  if (!candidates.ok()) return candidates.status();
  if (!source && !candidates->empty() &&
      (matching->empty() || !IsSameEntry(matching->front(), candidates->front()))) {
    return UsageError(StrCat("the entry for ", Printable(candidates->front().resource.ToString()),
                             " applies only to some addresses; specify the client's with -i/--sourceIp"));
  }
  std::erase_if(*candidates, [&matching](const net::AclEntry& candidate) {
    return std::ranges::any_of(*matching, [&](const auto& entry) { return IsSameEntry(entry, candidate); });
  });
  decision.rule = matching->empty() ? DecidingRule::kNoMatchingEntry : DecidingRule::kEntry;
  decision.allowed = !matching->empty() && matching->front().allow;
  decision.matching = *std::move(matching);
  decision.for_other_addresses = *std::move(candidates);
  return {};
}

}  // namespace

Result<std::vector<AccessDecision>> ExplainAccess(const AccessQuery& query, const AccessState& state) {
  if (const auto rule = RuleForUser(state)) {
    return std::vector<AccessDecision>{
        {.resource = net::Resource{query.type, query.name}.ToString(),
         .action = query.action,
         .allowed = rule != DecidingRule::kUnknownUser && rule != DecidingRule::kDisabledUser,
         .rule = *rule}};
  }
  std::vector<AccessDecision> decisions;
  for (const NeededRight& right : RightsNeededBy(query)) {
    decisions.push_back({.resource = right.resource.ToString(), .action = right.action});
    if (right.super_user_only) {
      decisions.back().rule = DecidingRule::kSuperUserOnly;
    } else if (Status decided = DecideByAcl(right, query.source, state.acl, decisions.back());
               !decided.ok()) {
      return decided;
    }
  }
  return decisions;
}

}  // namespace orbitmq::tools
