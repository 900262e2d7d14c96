// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/access/access_control.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/routing/topic_routes.h"
#include "broker/stats/broker_stats.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker::grpc {

// The parts of the broker that the gRPC endpoint uses. It only reads the tables; every change is a request to
// a broker's handlers. Threads: any.
struct GrpcContext {
  Env& env;
  const Clock& signature_clock;  // The clock of `env`, unless a test can advance that.
  const SnapshotCell<BrokerOptions>& options;
  const BrokerIdentity& identity;
  const TopicTable& topics;
  const GroupTable& groups;
  LimitRegistry& limits;
  BrokerStats& stats;
  TopicRoutes& routes;
  net::RpcClient& server_rpc;                     // Acts as this broker, never for a client.
  std::shared_ptr<net::TlsContext> outgoing_tls;  // Null means plaintext.
  net::RpcServer& server;
  AccessControl* access;                             // Null if the broker checks nothing.
  const net::RequestKind& (*kind_of)(int32_t code);  // The handler table's row for a served code.
  std::function<bool()> isolated;                    // RoleView::isolated.
  std::function<bool()> awaits_users;  // The broker has not caught up with the controllers since it started.
};

}  // namespace orbitmq::broker::grpc
