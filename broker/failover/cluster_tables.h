// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/metadata/shared_table.h"
#include "common/env/async.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Keeps the broker's users and quotas up to date with the controllers', and makes changes to them: through
// the controllers, or directly if the table is local (decision 0159).
//
// Threads: the worker, except where noted. Destroy it after the worker has stopped.
class ClusterTables final {
 public:
  struct Dependencies {
    Env& env;
    Executor& worker;
    net::RpcClient& rpc;
    const BrokerIdentity& identity;
    SharedTable& users;
    SharedTable& quotas;
    bool enforces_access = false;
    std::string restored_marker{};  // The path of store::StoreFile::kRestored.
  };
  explicit ClusterTables(Dependencies deps);

  // `listener` is called after each poll. Set it before the first SetLeader, from any thread.
  void OnPolled(Task listener) { on_polled_ = std::move(listener); }
  void SetLeader(const Endpoint& leader);
  void SetMaster(bool master);
  // For controllers that hold no tables.
  void UseLocalTables();

  // These five may be called from any thread.
  // Whether each table has had a chance to catch up since the broker started.
  bool polled() const;
  bool lacks_copy() const;  // Whether the broker must wait for a table.
  proto::TableCopies Describe() const;
  // The cluster's replica groups, including those that are down. Empty without OrbitMQ's controllers, and
  // nullopt until they have responded.
  std::optional<std::set<std::string>> ReplicaGroups() const;
  void ServeCopies(net::ServerRequest request) const;

  // Derives a change from the request and the table's current contents. It is called again if those were
  // outdated. An error's wire code is the response code.
  using Plan = UniqueFunction<Result<EntryChange>(const proto::CommandView& request)>;
  // Answers `request`. Success means that the change is durable.
  void Change(SharedTable& table, net::ServerRequest request, Plan plan);

 private:
  struct Followed {
    explicit Followed(SharedTable& of) : table(of) {}
    SharedTable& table;
    std::unique_ptr<net::TableFollower> follower{};
    std::atomic<bool> polled{false};
    std::atomic<bool> unobtainable{false};  // The polls have kept failing.
    MonoTime failing_since = kNever;
  };
  struct QueuedChange {
    SharedTable& table;
    net::ServerRequest request;
    Plan plan;
    MonoTime deadline;
  };
  void Follow(SharedTable& table);
  void RecordPoll(Followed& followed, bool unsupported);
  void RemoveRestoredMarker();
  void ProposeNext();
  Async<Done> Propose(QueuedChange& change);
  // kUnavailable: nothing has changed, and another attempt may succeed.
  Async<proto::Revision> ProposeOnce(QueuedChange& change);

  Dependencies deps_;
  bool restored_;                  // The marker exists.
  std::deque<Followed> followed_;  // Constant after construction.
  std::optional<Endpoint> leader_;
  Task on_polled_;
  // One at a time, because each would invalidate the others. The server's request memory limits their number.
  std::deque<QueuedChange> changes_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
