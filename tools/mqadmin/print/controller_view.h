// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string>

#include "remoting/protocol/bodies/cluster/controller.h"
#include "tools/admin/query/cluster/controller_state.h"
#include "tools/mqadmin/text/output.h"

namespace orbitmq::tools {

// Prints controller state. Apache's output format has no fields for lag and reasons, so terminals get tables
// instead. Files and pipes get Apache's format, which scripts expect; the tests ControllerView.*AsJava verify
// it.

// At least one controller must have responded.
void PrintControllers(Output& out, std::span<const ControllerState> controllers);
void PrintGroups(Output& out, const proto::BrokerReplicasInfo& groups);

// Always uses Apache's format, even on a terminal.
void PrintEpochs(Output& out, const std::string& address, proto::EpochEntryCache epochs);

}  // namespace orbitmq::tools
