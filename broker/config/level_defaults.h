// SPDX-License-Identifier: Apache-2.0
// The format level of a new broker, and the options whose defaults depend on the level.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/config/broker_options.h"
#include "common/env/format_level.h"

namespace orbitmq::broker {

// Returns the broker's level, which must still be loaded once the data directory is locked. Sets
// `started_empty` and `level_enables_lmq` in `options`, and turns on light queues if the level allows them
// already. Call it before anything is written to the directory. Errors: those of ReadFormatLevel. Blocks.
Result<std::shared_ptr<FormatLevel>> PrepareFormatLevel(Env& env, BrokerOptions& options);

// The level that this broker takes by itself at startup. It is the base level unless the broker is new and
// belongs to no cluster. Otherwise InitialLevel asks the other servers first.
int32_t StartupLevelOf(const BrokerOptions& options);

// Returns the options with the values that are in effect at the active level.
BrokerOptions WithLevelDefaults(BrokerOptions options);

}  // namespace orbitmq::broker
