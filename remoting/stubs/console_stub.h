// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "common/base/completion.h"
#include "remoting/protocol/bodies/cluster/console_bodies.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// Selects a topic, or else a consumer group, or else the whole broker.
struct HistoryQuery {
  std::string topic{};
  std::string group{};
  int64_t span_ms = proto::kHistorySpanMsMax;
};

// The requests of console_bodies.h. Errors, threads and ownership are as for AdminStub.
class ConsoleStub final {
 public:
  explicit ConsoleStub(RpcClient& rpc) : rpc_(rpc) {}

  void GetHistory(const Endpoint& to, const HistoryQuery& query, Duration timeout,
                  Completion<proto::StatsHistory> done);
  // Returns the questions to which the answer is yes.
  void QueryRights(const Endpoint& to, const proto::RightsQuery& query, Duration timeout,
                   Completion<proto::RightsQuery> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
