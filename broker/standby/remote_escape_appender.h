// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/routing/topic_routes.h"
#include "common/env/lifetime.h"
#include "orbitmq/message_queue.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/rpc/rpc_client.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Stores the messages that a slave produces as acting master, such as delayed messages that are due. A slave
// must not write to its own log, so it sends them to the master of another replica group that has the topic,
// as Apache does with enableRemoteEscape. Without that option every append is rejected, and the caller
// retries until the master returns.
//
// Threads: Append from any thread; everything else on the RpcClient's loop.
// Invariants: (1) `done` receives OK only after the other broker has acknowledged the message; (2) routes are
// at most kRouteAge old.
class RemoteEscapeAppender final : public store::LogAppender {
 public:
  struct Dependencies {
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    net::RpcClient& rpc;
    TopicRoutes& routes;
  };
  explicit RemoteEscapeAppender(Dependencies deps) : deps_(deps) {}

  void Append(store::AppendRequest request) override;

 private:
  struct Target {
    Endpoint at;
    std::string broker_name;
    int32_t queues = 0;
  };
  void Send(const proto::TopicRouteData& route, store::AppendRequest request);
  void SendTo(const Target& target, store::AppendRequest request);
  std::vector<Target> TargetsOf(const proto::TopicRouteData& data) const;

  static constexpr Duration kRouteAge = std::chrono::seconds(10);
  static constexpr Duration kTimeout = std::chrono::seconds(3);
  Dependencies deps_;
  uint64_t next_target_ = 0;  // Distributes messages round-robin across brokers.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
