// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/snapshot_cell.h"
#include "remoting/access/table_follower.h"
#include "remoting/access/user.h"
#include "remoting/protocol/bodies/security/cluster_list.h"

namespace orbitmq::net {

// A NameServer's or controller's copies of the users of all clusters (decision 0159). They exist only in
// memory and come only from the controllers' leader, so a restart cannot bring back an old password.
//
// Threads: any, except its own executor.
class SharedUsers final {
 public:
  struct Source {
    std::vector<Endpoint> controllers{};
    std::shared_ptr<TlsContext> tls{};  // For outgoing connections. May be null.
    std::string server{};               // Identifies this process to people.
  };
  using Users = std::map<std::string, UserRef, std::less<>>;
  struct Cluster {
    const TableFollower* follower = nullptr;  // Only for its status().
    std::shared_ptr<const Users> users{};     // Null until there is a copy.
  };
  struct View {
    std::optional<proto::ClusterList> list{};  // The last one from a leader.
    // Also has the clusters that have left the list, whose copies reset controllers may need.
    std::map<std::string, Cluster> clusters{};
  };

  // `options` must have been resolved, have a cluster key, and outlive this object.
  SharedUsers(Env& env, const AccessOptions& options, Source source);
  ~SharedUsers();

  void Start();
  // Waits up to two seconds for the first copies, unless there is no leader and a controller is unreachable.
  // Call it at most once. Blocks the thread, so simulations cannot use it.
  void AwaitCopies();
  std::shared_ptr<const View> view() const { return view_.Get(); }

 private:
  class Copy;
  struct Controller {
    Endpoint address;
    std::optional<Result<proto::ClusterList>> response{};  // The last one.
    Timer retry{};
  };
  void Poll(Controller& controller);
  void OnResponse(Controller& controller, const Result<proto::Command>& reply);
  const Controller* FindLeader() const;
  void Follow(const Controller& leader);
  void Publish();
  bool AwaitsCopies() const;

  Env& env_;
  const ClusterKey& key_;
  const std::string server_;
  const std::unique_ptr<Executor> executor_;
  const std::unique_ptr<RpcClient> rpc_;
  std::vector<Controller> controllers_;
  const Controller* followed_ = nullptr;
  std::optional<proto::ClusterList> list_;
  MonoTime leader_seen_at_;
  LogThrottle warning_throttle_;
  std::map<std::string, std::unique_ptr<Copy>> copies_;  // By cluster. Never shrinks.
  SnapshotCell<View> view_;
  std::promise<void> startup_;
  bool started_up_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::net
