// SPDX-License-Identifier: Apache-2.0
// The broker's part of remoting/restart/restart_check.h, for --check-restart and the migration check.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/config/broker_options.h"
#include "common/env/env.h"
#include "remoting/restart/restart_check.h"

namespace orbitmq::broker {

// The commit log of a running broker.
struct LogExtent {
  int64_t begin = 0;  // Log offsets.
  int64_t end = 0;
  WallTime oldest{};  // The store time of the first record.
  DiskSpace disk{};
};

// Reads it without locking the data directory. Returns nullopt if the log is empty or unreadable. Blocks.
std::optional<LogExtent> ReadLogExtent(FileSystem& files, const BrokerOptions& options);

// `options` are those of the next start, before ResolveDefaults. Blocks.
std::vector<net::RestartObstacle> FindRestartObstacles(Env& env, BrokerOptions options,
                                                       const net::Predecessor& running,
                                                       const std::optional<LogExtent>& log);

// `options` are as above. Blocks.
net::RunningBrokerFindings AskRunningBroker(Env& env, BrokerOptions options, const net::Predecessor& running);

}  // namespace orbitmq::broker
