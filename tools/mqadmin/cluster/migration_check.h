// SPDX-License-Identifier: Apache-2.0
// doctor --broker-conf: what a running Apache cluster needs before it can move to OrbitMQ.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/diagnose/cluster_findings.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

struct MigrationRoute {
  std::string_view id;       // For scripts.
  std::string_view heading;  // In docs/operating/migration.md.
  std::string_view summary;
};

struct MigrationReport {
  MigrationRoute route{};
  // An error is something that no route carries over, an obstacle to a swap, or a broker that could not be
  // checked.
  std::vector<Finding> findings{};
};

// Checks the file of the option --broker-conf, the ACL files beside it, and the Apache brokers of its
// cluster. Changes nothing. Fails if there is no such broker. Blocks.
Result<MigrationReport> CheckMigration(Session& session);

}  // namespace orbitmq::tools
