// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "orbitmq/time.h"

namespace orbitmq::process {

enum class Signal { kStop /* SIGTERM, SIGINT */, kReopenLogs /* SIGHUP */ };

// Blocks the signals, so that only WaitForSignal receives them. Call it in main before the first thread
// starts, because new threads inherit the setting. It also ignores SIGPIPE.
void BlockSignals();

// Sends SIGTERM to this process. Threads: any.
void RaiseStopSignal();

// Waits for the next signal. Returns nullopt after `timeout`. On the main thread only.
std::optional<Signal> WaitForSignal(Duration timeout);

}  // namespace orbitmq::process
