// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/clients/client_table.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/request_modes.h"
#include "broker/routing/topic_routes.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Handles QUERY_ASSIGNMENT (400): returns the queues of a topic, across all brokers, that are assigned to a
// group member, and whether it should pull or pop them. Stateless, so brokers that see the same members
// compute the same assignment. Threads: any. The assignment is computed on `worker`, because it is slow for a
// large group.
class AssignmentHandler final {
 public:
  struct Dependencies {
    const SnapshotCell<BrokerOptions>& options;
    GroupTable& groups;
    const ClientTable& clients;
    TopicRoutes& routes;
    Executor& worker;
  };
  explicit AssignmentHandler(Dependencies deps) : deps_(deps) {}

  void Query(net::ServerRequest request);

 private:
  RequestModes::Entry ModeOf(const proto::QueryAssignmentRequestBody& query) const;
  net::Response BuildResponse(const proto::QueryAssignmentRequestBody& query,
                              const proto::TopicRouteData& route) const;

  Dependencies deps_;
};

}  // namespace orbitmq::broker
