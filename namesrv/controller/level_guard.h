// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/snapshot_cell.h"
#include "namesrv/controller/consensus.h"
#include "namesrv/controller/group_records.h"
#include "namesrv/controller/heartbeats.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::controller {

// Keeps servers that are too old out of the cluster, and decides whether its format level may be raised.
//
// Threads: the controller's executor.
class LevelGuard final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<ControllerOptions>& options;
    const GroupRecords& records;
    const Heartbeats& heartbeats;
    const Consensus& consensus;
    FormatLevel& format_level;
  };
  explicit LevelGuard(Dependencies deps) : deps_(deps) {}

  // Call it for each request of another server. Rejects the request and returns false if either side is too
  // old for the other's format level.
  bool CheckLevelsOrReject(net::ServerRequest& request);
  void PeerClosed(uint64_t connection) { user_pollers_.erase(connection); }

  // Describes each server that is down or lacks the level. Only the leader knows them all.
  std::vector<std::string> ObstaclesTo(int32_t level) const;
  // Call it periodically on the leader, first before it registers a broker. Returns true if it has raised the
  // level (see newClusterBrokers).
  bool RaiseIfClusterIsNew();

 private:
  int32_t LevelOfNewCluster() const;

  Dependencies deps_;
  // Whether no broker had registered when this process first led. Unset until then.
  std::optional<bool> leads_installation_;
  // A server that copies the users. This is how the controllers know of NameServers.
  struct UserPoller {
    std::string host;
    int32_t format_level_max = kBaseFormatLevel;
    MonoTime seen_at;
  };
  std::map<uint64_t, UserPoller> user_pollers_;  // By connection.
};

}  // namespace orbitmq::controller
