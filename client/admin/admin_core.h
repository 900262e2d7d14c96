// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/admin/admin_rpc.h"
#include "client/runtime/client_log.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/name_space.h"
#include "common/base/endpoint.h"
#include "orbitmq/admin_client.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/nameserver_list.h"
#include "remoting/stubs/route_resolver.h"

namespace orbitmq::client {

// The connections of an AdminClient. It does not join a ClientInstance, because it needs no client id,
// heartbeats or cached routes.
//
// Threads: thread-safe. Calls block, and must not be made on the loop or after Shutdown.
class AdminCore final : public AdminRpc, public std::enable_shared_from_this<AdminCore> {
 public:
  static Result<std::shared_ptr<AdminCore>> Start(std::shared_ptr<ClientRuntime> runtime,
                                                  AdminClientOptions options);
  AdminCore(std::shared_ptr<ClientRuntime> runtime, AdminClientOptions options,
            const std::vector<Endpoint>& namesrvs);

  const AdminClientOptions& options() const { return options_; }
  // With every address of a host name.
  std::vector<Endpoint> namesrvs();
  const Namespace& name_space() const { return name_space_; }
  MonoTime Now() const { return runtime_->env().clock().Monotonic(); }
  net::RpcClient& rpc() override { return *rpc_; }
  Result<proto::ClusterInfo> FetchCluster();

  // The interface that DestroyHandle requires.
  void Shutdown(Duration drain, Completion<Done> done);
  bool OnOwnThread() const { return runtime_->loop().Current(); }
  bool detached() const { return false; }
  void JoinThreads() {}
  ClientLog& log() { return log_; }

 private:
  Executor& loop() override { return runtime_->loop(); }

  const std::shared_ptr<ClientRuntime> runtime_;
  const AdminClientOptions options_;
  net::NameserverList namesrvs_;  // Owned by the loop, and stopped by Shutdown.
  const Namespace name_space_;
  ClientLog log_;
  std::unique_ptr<net::RpcClient> rpc_;           // Destroyed on the loop, by Shutdown.
  std::unique_ptr<net::RouteResolver> resolver_;  // Likewise.
};

}  // namespace orbitmq::client
