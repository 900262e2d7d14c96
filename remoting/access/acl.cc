// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/acl.h"

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

// In enumerator order.
constexpr std::string_view kResourceTypeNames[] = {"", "Cluster", "Namespace", "Topic", "Group"};
constexpr std::string_view kPolicyTypeNames[] = {"Custom", "Default"};

constexpr std::pair<Action, std::string_view> kActionNames[] = {
    {Action::kPub, "Pub"},       {Action::kSub, "Sub"},       {Action::kCreate, "Create"},
    {Action::kUpdate, "Update"}, {Action::kDelete, "Delete"}, {Action::kGet, "Get"},
    {Action::kList, "List"}};
// Has one bit more than the union of the actions, so that an entry is listed as it was written.
constexpr ActionSet kAllActions = 0xff;

// Merging is quadratic. The user table limits the size of an ACL to fewer entries than this.
constexpr size_t kEntriesPerMergeMax = 1000;

template <class... Text>
Status InvalidAcl(const Text&... text) {
  return {StatusCode::kInvalidArgument, StrCat(text...)};
}

std::optional<size_t> IndexOfName(std::span<const std::string_view> names, std::string_view name) {
  for (size_t i = 0; i < names.size(); ++i) {
    if (EqualsIgnoreCase(names[i], name)) return i;
  }
  return std::nullopt;
}

std::vector<std::string> NamesOfActions(ActionSet actions) {
  if (actions == kAllActions) return {"All"};
  std::vector<std::string> names;
  for (const auto& [action, name] : kActionNames) {
    if ((actions & SetOf(action)) != 0) names.emplace_back(name);
  }
  return names;
}

// Apache drops unknown actions. That would turn a misspelt Deny into no rule at all.
Result<ActionSet> ParseActions(std::span<const std::string> names) {
  if (names.empty()) return InvalidAcl("The actions is empty.");
  ActionSet actions = 0;
  for (const std::string& text : names) {
    const std::string_view name = Trim(text);
    if (EqualsIgnoreCase(name, "Any")) return InvalidAcl("The actions can not be Any.");
    ActionSet named = EqualsIgnoreCase(name, "All") ? kAllActions : 0;
    for (const auto& [action, known] : kActionNames) {
      if (EqualsIgnoreCase(name, known)) named = SetOf(action);
    }
    if (named == 0) {
      return InvalidAcl("Unknown action '", Printable(name),
                        "': use Pub, Sub, Create, Update, Delete, Get, List or All.");
    }
    actions |= named;
  }
  return actions;
}

Result<AclEntry> ParseEntry(PolicyType policy, const proto::PolicyEntryInfo& info) {
  auto resource = ResourcePattern::Parse(info.resource);
  if (!resource.ok()) return resource.status();
  const auto actions = ParseActions(info.actions);
  if (!actions.ok()) return actions.status();
  const std::vector<std::string> addresses = info.source_ips.value_or(std::vector<std::string>());
  auto sources = AddressList::Parse(std::span(addresses));
  if (!sources.ok()) return InvalidAcl("The source ip is invalid. ", sources.status().text());
  const bool allow = EqualsIgnoreCase(info.decision, "Allow");
  if (!allow && !EqualsIgnoreCase(info.decision, "Deny"))
    return InvalidAcl("The decision is null or illegal. Use Allow or Deny.");
  return AclEntry{policy, *std::move(resource), *actions, *std::move(sources), allow};
}

// Of two entries that match a request, the one with the greater precedence decides. They never tie, because
// they would then have the same policy and pattern.
auto PrecedenceOf(const AclEntry& entry) {
  const ResourcePattern& pattern = entry.resource;
  return std::tuple(entry.policy == PolicyType::kCustom, !pattern.is_prefix, pattern.name.size(),
                    pattern.type != ResourceType::kAny);
}

}  // namespace

std::string ActionsText(ActionSet actions) { return Join(NamesOfActions(actions), " or "); }

std::string Resource::ToString() const {
  return StrCat(kResourceTypeNames[static_cast<size_t>(type)], ":", Printable(name, 255));
}

Result<ResourcePattern> ResourcePattern::Parse(std::string_view text) {
  if (text == "*") return ResourcePattern();
  const size_t colon = text.find(':');
  const auto type = IndexOfName(kResourceTypeNames, text.substr(0, colon));
  if (colon == std::string_view::npos || colon + 1 == text.size() || type.value_or(0) == 0) {
    return InvalidAcl("The resource is null. '", Printable(text),
                      "' must be *, or Topic:, Group: or Cluster: followed by a name, a prefix and *, or *.");
  }
  std::string_view name = text.substr(colon + 1);
  const bool is_prefix = name.ends_with('*');
  if (is_prefix) name.remove_suffix(1);
  // Apache stores "a*b*" as "a*", which grants more than was asked for.
  if (name.find('*') != std::string_view::npos)
    return InvalidAcl("The resource '", Printable(text), "' may have a * only at its end.");
  return ResourcePattern{static_cast<ResourceType>(*type), std::string(name), is_prefix};
}

bool ResourcePattern::Matches(const Resource& resource) const {
  if (type != ResourceType::kAny && type != resource.type) return false;
  return is_prefix ? resource.name.starts_with(name) : resource.name == name;
}

std::string ResourcePattern::ToString() const {
  if (type == ResourceType::kAny) return "*";
  return StrCat(kResourceTypeNames[static_cast<size_t>(type)], ":", name, is_prefix ? "*" : "");
}

Result<PolicyType> ParsePolicyType(std::string_view text) {
  if (text.empty()) return PolicyType::kCustom;
  if (const auto index = IndexOfName(kPolicyTypeNames, text)) return static_cast<PolicyType>(*index);
  return InvalidAcl("Unknown policy type '", Printable(text), "': use Custom or Default.");
}

Status Acl::Merge(const proto::AclInfo& info) {
  std::vector<AclEntry> added;
  for (const proto::PolicyInfo& policy : info.policies) {
    const auto type = ParsePolicyType(policy.policy_type.value_or(""));
    if (!type.ok()) return type.status();
    for (const proto::PolicyEntryInfo& entry : policy.entries) {
      if (added.size() == kEntriesPerMergeMax) return InvalidAcl("The ACL has too many entries.");
      auto parsed = ParseEntry(*type, entry);
      if (!parsed.ok()) return parsed.status();
      added.push_back(*std::move(parsed));
    }
  }
  for (AclEntry& entry : added) {
    Remove(entry.policy, entry.resource);
    entries_.push_back(std::move(entry));
  }
  return {};
}

void Acl::Remove(PolicyType policy, const ResourcePattern& resource) {
  std::erase_if(entries_,
                [&](const AclEntry& entry) { return entry.policy == policy && entry.resource == resource; });
}

const AclEntry* Acl::Decide(const Resource& resource, ActionSet actions, const HostAddress& source) const {
  const AclEntry* deciding = nullptr;
  for (const AclEntry& entry : entries_) {
    if ((entry.actions & actions) == 0 || !entry.resource.Matches(resource)) continue;
    if (!entry.sources.empty() && !entry.sources.Contains(source)) continue;
    if (deciding == nullptr || PrecedenceOf(entry) > PrecedenceOf(*deciding)) deciding = &entry;
  }
  return deciding;
}

// An entry with the same policy, resource, sources and decision, and at least the same actions.
const AclEntry* Acl::FindCounterpart(const AclEntry& other) const {
  const auto found = std::ranges::find_if(entries_, [&other](const AclEntry& entry) {
    return entry.policy == other.policy && entry.resource == other.resource &&
           entry.sources == other.sources && entry.allow == other.allow &&
           (other.actions & ~entry.actions) == 0;
  });
  return found == entries_.end() ? nullptr : &*found;
}

// Adding an Allow or removing a Deny never denies a request that was allowed.
bool Acl::AllowsAllOf(const Acl& before) const {
  return std::ranges::all_of(before.entries_,
                             [this](const AclEntry& old) { return !old.allow || FindCounterpart(old); }) &&
         std::ranges::all_of(entries_, [&before](const AclEntry& entry) {
           return entry.allow || before.FindCounterpart(entry);
         });
}

proto::AclInfo Acl::ToInfo(std::string_view user, std::string_view resource_filter) const {
  proto::AclInfo info{.subject = StrCat("User:", user)};
  for (const PolicyType type : {PolicyType::kCustom, PolicyType::kDefault}) {
    proto::PolicyInfo policy{.policy_type = std::string(kPolicyTypeNames[static_cast<size_t>(type)])};
    for (const AclEntry& entry : entries_) {
      std::string resource = entry.resource.ToString();
      if (entry.policy != type || resource.find(resource_filter) == std::string::npos) continue;
      policy.entries.push_back(
          {NamesOfActions(entry.actions), entry.allow ? "Allow" : "Deny", std::move(resource)});
      if (!entry.sources.empty()) policy.entries.back().source_ips = entry.sources.entries();
    }
    if (!policy.entries.empty()) info.policies.push_back(std::move(policy));
  }
  return info;
}

}  // namespace orbitmq::net
