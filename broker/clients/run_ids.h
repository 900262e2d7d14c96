// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/env/env.h"
#include "orbitmq/result.h"

namespace orbitmq::broker {

// Identifies this run of the broker and the one before it, from which lock epochs are derived
// (remoting/protocol/bodies/groups/lock_epochs.h).
//
// Format: <root>/orbitmq/run_id, the id of the latest run as a decimal number.
struct RunIds {
  std::string current;
  std::string previous;  // Empty if unknown.
};

// Reads the id of the previous run from `path` and durably replaces it with a new one. If the file cannot be
// written, for example on a full disk, removes it instead, so that the next run does not mistake an older run
// for its predecessor. Fails only if that is impossible too. Blocks.
Result<RunIds> RecordNewRun(Env& env, const std::string& path);

}  // namespace orbitmq::broker
