// SPDX-License-Identifier: Apache-2.0
// Compares a settings file with a cluster.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tools/mqadmin/apply/change.h"

namespace orbitmq::tools::apply {

// What becomes of the objects that the file omits. A section that it omits is always left alone.
enum class Omitted : uint8_t { kKeep, kDelete };

struct Plan {
  std::vector<Change> changes{};  // In the order in which to make them.
  std::set<std::string> kept{};   // The labels of what Omitted::kDelete would delete.
};

// Blocks, and changes nothing. Errors: kFailedPrecondition with the line of a mistake in the file; that of
// any request that fails.
Result<Plan> PlanChanges(Cluster& cluster, const SettingsFile& file, const LiveSettings& live,
                         Omitted omitted);

}  // namespace orbitmq::tools::apply
