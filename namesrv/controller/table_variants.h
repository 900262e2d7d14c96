// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/security/cluster_tables.h"

// Compares and resolves conflicting versions of a cluster table, as pure functions.
namespace orbitmq::controller {

struct HeldTable {
  proto::ClusterTable contents;  // In plaintext.
  std::set<std::string> holders;
};

// The result contains no password. `table` is proto::kUsersTable or proto::kQuotasTable.
proto::TableVariants DescribeVariants(std::string_view table, const std::vector<HeldTable>& variants);

// Returns the chosen contents. Their history supersedes all variants once the caller has advanced it.
// kFailedPrecondition: the variants are not those that the operator saw, or the merge is ambiguous.
Result<proto::ClusterTable> ChooseVariant(const std::vector<HeldTable>& variants,
                                          const proto::ReconcileTableRequestHeader& choice);

}  // namespace orbitmq::controller
