// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/async.h"
#include "tools/admin/client/cluster.h"
#include "tools/admin/mirror/queue_page.h"

namespace orbitmq::tools {

// The source or the target of a mirror: its masters, and connections for messages. These are separate from
// the connections of `cluster`, whose requests would otherwise time out behind a backlog on a slow link.
// Threads: cluster and Refresh on the thread of `cluster`; the rest on any.
class MirrorSite final {
 public:
  // How long the transfer of one page may take.
  static constexpr Duration kTransferTimeout = std::chrono::seconds(30);

  // With a `cluster_name`, the site consists of only that cluster's replica groups.
  explicit MirrorSite(Cluster& cluster, std::string cluster_name = {});

  Cluster& cluster() { return cluster_; }
  net::RpcClient& transfers() { return transfers_; }

  // Asks the NameServers. After a failure, the masters stay as they were.
  Status Refresh();
  // In order of name, including those that are known to be down.
  std::vector<std::string> replica_groups() const;
  bool spans_clusters() const { return spans_clusters_; }
  // kNotFound if there is no such replica group, kUnavailable if it has no master.
  Result<Endpoint> MasterOf(const std::string& broker_name) const;
  Result<ServedQueue> Serve(const MessageQueue& queue) const;

  // Calls a method of BrokerStub on the replica group's master.
  template <class Method, class... Args>
  Async<AdminConnection::ValueOf<Method>> Call(Method method, std::string broker_name, Args... args) {
    using Value = AdminConnection::ValueOf<Method>;
    const auto master = MasterOf(broker_name);
    if (!master.ok()) co_return master.status();
    auto reply = co_await Await<Value>([&](Completion<Value> done) {
      (net::BrokerStub(transfers_).*method)(*master, args..., kTransferTimeout, std::move(done));
    });
    if (!reply.ok()) co_return AtServer(*master, reply.status());
    co_return reply;
  }

 private:
  Cluster& cluster_;
  const std::string cluster_name_;
  AdminConnection connection_;
  net::RpcClient& transfers_;
  bool spans_clusters_ = false;
  mutable Mutex mutex_;
  std::map<std::string, std::optional<Endpoint>> masters_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::tools
