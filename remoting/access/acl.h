// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/rpc/request_kind.h"
#include "remoting/transport/address_list.h"

// Access control lists with the model and the decision order of Apache's ACL 2.0. Value types.
namespace orbitmq::net {

// "Sub", or "Sub or Get" for several actions.
std::string ActionsText(ActionSet actions);

enum class ResourceType : uint8_t { kAny, kCluster, kNamespace, kTopic, kGroup };

// Something that a request accesses. The type is never kAny.
struct Resource {
  ResourceType type = ResourceType::kCluster;
  std::string_view name;
  std::string ToString() const;  // "Topic:orders", with unprintable characters escaped.
};

// The resources that an entry applies to.
struct ResourcePattern {
  // Accepts "*", "Type:*", "Type:prefix*" and "Type:name". Otherwise returns kInvalidArgument.
  static Result<ResourcePattern> Parse(std::string_view text);
  bool Matches(const Resource& resource) const;
  std::string ToString() const;
  friend bool operator==(const ResourcePattern&, const ResourcePattern&) = default;

  ResourceType type = ResourceType::kAny;
  std::string name{};
  bool is_prefix = true;
};

// The entries of the default policy apply only to requests that no custom entry matches.
enum class PolicyType : uint8_t { kCustom, kDefault };
// An empty text means kCustom. Errors: kInvalidArgument.
Result<PolicyType> ParsePolicyType(std::string_view text);

struct AclEntry {
  PolicyType policy = PolicyType::kCustom;
  ResourcePattern resource{};
  ActionSet actions = 0;
  AddressList sources{};  // Empty matches every address.
  bool allow = false;
};

// The rights of one user. It has at most one entry per policy and resource pattern.
class Acl final {
 public:
  // Adds the entries of `info`, each of which replaces the entry with the same policy and resource. On
  // kInvalidArgument nothing changes; the text starts with Apache's remark.
  Status Merge(const proto::AclInfo& info);
  void Remove(PolicyType policy, const ResourcePattern& resource);

  // Returns the entry that decides whether `source` may perform one of `actions` on `resource`, or null if no
  // entry matches, which also denies. Custom entries precede default ones. Within a policy the most specific
  // pattern decides: a name, a longer prefix, a shorter prefix, "Type:*", "*".
  const AclEntry* Decide(const Resource& resource, ActionSet actions, const HostAddress& source) const;
  // Returns true only if this list allows every request that `before` allowed. It may return false for two
  // lists that are equivalent.
  bool AllowsAllOf(const Acl& before) const;

  // Includes only the entries whose resource contains `resource_filter`.
  proto::AclInfo ToInfo(std::string_view user, std::string_view resource_filter = {}) const;
  bool empty() const { return entries_.empty(); }

 private:
  const AclEntry* FindCounterpart(const AclEntry& other) const;

  std::vector<AclEntry> entries_;
};

}  // namespace orbitmq::net
