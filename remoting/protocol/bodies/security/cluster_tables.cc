// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/security/cluster_tables.h"

#include <algorithm>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/body_binding.h"
#include "remoting/protocol/bodies/security/cluster_list.h"

namespace orbitmq::proto {

std::string Revision::ToString() const { return branch.empty() ? "none" : StrCat(number, "-", branch); }

bool RevisionHistory::Includes(const Revision& revision) const {
  const auto found = branches.find(revision.branch);
  return revision.number == 0 || (found != branches.end() && found->second >= revision.number);
}

void RevisionHistory::Advance(const std::string& branch) {
  for (const auto& [name, number] : branches) head.number = std::max(head.number, number);
  head = {branch, std::min(head.number, INT64_MAX - 1) + 1};
  branches[branch] = head.number;
}

void RevisionHistory::Supersede(const RevisionHistory& other) {
  for (const auto& [name, number] : other.branches) branches[name] = std::max(branches[name], number);
  groups.insert(other.groups.begin(), other.groups.end());
}

ORBITMQ_BODY_CODEC(ClusterList)
ORBITMQ_BODY_CODEC(ClusterTable)
ORBITMQ_BODY_CODEC(TableCopies)
ORBITMQ_BODY_CODEC(TableVariants)

}  // namespace orbitmq::proto
