// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/security/user_access.h"

#include <algorithm>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

std::string SortedList(std::vector<std::string> items) {
  std::ranges::sort(items);
  return Join(items, ",");
}

}  // namespace

UserAccess AccessOf(const proto::UserInfo& user, const proto::AclInfo& acl) {
  UserAccess access{.super_user = EqualsIgnoreCase(user.user_type.value_or(""), "Super"),
                    .enabled = !EqualsIgnoreCase(user.user_status.value_or(""), "disable")};
  for (const proto::PolicyInfo& policy : acl.policies) {
    for (const proto::PolicyEntryInfo& entry : policy.entries) {
      const std::string sources = SortedList(entry.source_ips.value_or(std::vector<std::string>()));
      access.entries.insert(StrCat(policy.policy_type.value_or("Custom"), " ", entry.resource, " ",
                                   entry.decision, " ", SortedList(entry.actions),
                                   sources.empty() ? "" : " from ", sources));
    }
  }
  return access;
}

const proto::TableCopyStatus* FindSharedCopy(const proto::TableCopies& tables, std::string_view table,
                                             std::string_view cluster) {
  for (const proto::TableCopyStatus& copy : tables.copies) {
    if (copy.id.table == table && (cluster.empty() || copy.id.cluster == cluster) &&
        copy.state != proto::copy_state::kLocal)
      return &copy;
  }
  return nullptr;
}

}  // namespace orbitmq::tools
