// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "broker/failover/cluster_tables.h"
#include "broker/failover/initial_level.h"
#include "broker/failover/role_machine.h"
#include "broker/failover/role_policy.h"
#include "broker/routing/route_publisher.h"
#include "broker/routing/topic_routes.h"
#include "broker/standby/pull_redirector.h"
#include "broker/standby/replica_group.h"
#include "broker/standby/send_forwarder.h"
#include "broker/standby/standby_sync.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/nameserver_list.h"

namespace orbitmq::broker {

// The components that every member of a replica group needs, together with the policy that decides its role.
//
// Threads: the loop, unless a member states otherwise. Destroy the context after the loop has stopped.
struct ReplicaContext final {
  explicit ReplicaContext(ReplicaDependencies dependencies);

  // On a slave, copies the master's tables immediately. Threads: any.
  void SyncTablesNow();
  // Registers again, with the NameServers that the options now name. Threads: any.
  void OptionsChanged();
  // Stops following the master, and stops the master services.
  void Stop();

  const ReplicaDependencies deps;
  RoleMachine role;
  net::NameserverList nameservers;
  const std::unique_ptr<net::RpcClient> rpc;
  net::RouteResolver resolver;
  ReplicaGroup replicas;
  TopicRoutes routes;
  StandbySync tables;
  ClusterTables cluster_tables;
  InitialLevel initial_level;
  RoutePublisher publisher;
  SendForwarder relay;
  PullRedirector redirector;
  std::unique_ptr<RolePolicy> policy;  // Set once, before the loop uses this object.

 private:
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
