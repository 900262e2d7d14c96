// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

// Checks the controllers and the replica groups that they manage.
void ExamineControllers(const ClusterSnapshot& snapshot, std::vector<Finding>& findings);

// Returns true if ExamineControllers reports that replica group `name` has no working master.
bool ControllersReportNoMaster(const ClusterSnapshot& snapshot, const std::string& name);

// The controllers keep the metadata of a group whose brokers no longer run in controller mode.
bool LeftControllerMode(const ClusterSnapshot& snapshot, const std::string& name);

}  // namespace orbitmq::tools
