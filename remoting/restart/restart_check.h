// SPDX-License-Identifier: Apache-2.0
// Finds out, while a server still runs, what would go wrong if this program replaced it (decision 0193).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "remoting/access/exposure.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::net {

struct RestartObstacle {
  std::string what;
  std::string remedy{};  // Names the line to add. Empty if `what` does.
};
RestartObstacle FailureToStart(const Status& why);

// The server that is still running.
struct Predecessor {
  std::vector<Endpoint> listeners{};
  // It is Apache's, and its access options have yet to be converted, so they are not validated.
  bool converts_users = false;
  int32_t port = 0;  // Where it answers requests. Unless that is among `listeners`, it is asked nothing.
  int32_t config_query = proto::RequestCode::kGetBrokerConfig;  // It needs a signature.
};

// The configuration of the server that would replace it.
struct Successor {
  Exposure server;                // With an empty bind_address if that option is omitted.
  std::vector<Endpoint> peers{};  // The servers that it connects to, except for the following.
  std::vector<Endpoint> namesrvs{};
  std::string cluster{};                  // Its brokers, as listed by `namesrvs`, are peers too.
  std::set<std::string> own_addresses{};  // Under which this server may be listed there.
  std::string embedded_namesrv{};
};

// Checks that the successor would start, stay on the network, keep the cluster key, and accept its peers'
// certificates. It reads the successor's keys, and sends each peer an unsigned request and the predecessor a
// signed one. A peer that is down is no obstacle. Blocks.
std::vector<RestartObstacle> FindRestartObstacles(Env& env, const Successor& next,
                                                  const Predecessor& running);

struct RunningBrokerFindings {
  // The broker has users but ignores ACLs, and the successor would apply them although no option says so.
  std::optional<RestartObstacle> obstacle;
  // The consumer groups whose queues only the successor would hold. They are no obstacles, because the
  // operator can only opt out afterwards.
  std::vector<std::string> warnings;
};

// Signs its requests like a server. Blocks.
RunningBrokerFindings AskRunningBroker(Env& env, const Exposure& next, const Predecessor& running);

// OK without obstacles. Otherwise kFailedPrecondition, with a line for each. `config_file` may be empty.
Status RestartVerdict(std::span<const RestartObstacle> obstacles, std::string_view config_file);

}  // namespace orbitmq::net
