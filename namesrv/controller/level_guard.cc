// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/level_guard.h"

#include <algorithm>

#include "common/base/strings.h"
#include "remoting/access/cluster_access.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::controller {

bool LevelGuard::CheckLevelsOrReject(net::ServerRequest& request) {
  const auto sender = HeaderOrReply<proto::SenderLevelsHeader>(request);
  if (!sender) return false;
  const FormatLevel& own = deps_.format_level;
  if (sender->format_level_max < own.active()) {
    // The reason stops the sender, so a stray controller must not give it.
    ReplyError(request, proto::ResponseCode::kControllerInvalidRequest,
               StrCat("the controllers have format level ", own.active(),
                      ", but this server supports at most level ", sender->format_level_max,
                      "; install a newer release of OrbitMQ"),
               deps_.consensus.leads() ? Reason::kReleaseTooOld : Reason::kNone);
    return false;
  }
  if (sender->format_level > own.release().level_max) {
    ReplyError(request, proto::ResponseCode::kControllerInvalidRequest,
               StrCat("the controller runs OrbitMQ ", own.release().name, ", which lacks format level ",
                      sender->format_level, "; upgrade the controller"));
    return false;
  }
  if (const net::Peer& peer = *request.peer();
      request.command().code == proto::RequestCode::kPollClusterList && !peer.closed())
    user_pollers_[peer.id()] = {peer.remote().host, sender->format_level_max, deps_.env.clock().Monotonic()};
  return true;
}

std::vector<std::string> LevelGuard::ObstaclesTo(int32_t level) const {
  std::vector<std::string> obstacles = deps_.consensus.PeersWithout(level);
  for (const auto& [name, record] : deps_.records.all()) {
    const GroupHeartbeats heartbeats = deps_.heartbeats.Of(record);
    for (const auto& [id, replica] : record.replicas) {
      const auto last = heartbeats.find(id);
      const bool alive = last != heartbeats.end() && last->second.alive();
      if (alive && last->second.state.format_level_max.value_or(kBaseFormatLevel) >= level) continue;
      obstacles.push_back(StrCat("broker ", id, " of ", name, " at ", replica.address,
                                 alive ? " is too old" : " is not alive"));
    }
  }
  for (const auto& [connection, poller] : user_pollers_) {
    const bool running = deps_.env.clock().Monotonic() - poller.seen_at < 3 * net::kTablePollHoldMax;
    if (running && poller.format_level_max < level)
      obstacles.push_back(StrCat("a NameServer or controller at ", poller.host, " is too old"));
  }
  return obstacles;
}

// Empty brokers may be replaced disks, and empty controllers may have been reset. Only both together show
// that no server has data that another release must be able to read.
int32_t LevelGuard::LevelOfNewCluster() const {
  const int32_t expected = std::max(deps_.options.Get()->new_cluster_brokers, 1);
  int32_t level = deps_.format_level.release().level_max;
  int32_t brokers = 0;
  for (const auto& [name, record] : deps_.records.all()) {
    const GroupHeartbeats heartbeats = deps_.heartbeats.Of(record);
    for (const auto& [id, replica] : record.replicas) {
      const auto last = heartbeats.find(id);
      if (last == heartbeats.end()) return kBaseFormatLevel;
      level = std::min(level, last->second.state.initial_format_level.value_or(kBaseFormatLevel));
      ++brokers;
    }
  }
  return brokers >= expected ? level : kBaseFormatLevel;
}

bool LevelGuard::RaiseIfClusterIsNew() {
  if (!leads_installation_) leads_installation_ = deps_.records.all().empty();
  if (!*leads_installation_ || deps_.format_level.active() > kBaseFormatLevel) return false;
  const int32_t level = LevelOfNewCluster();
  if (level <= kBaseFormatLevel || !ObstaclesTo(level).empty()) return false;
  leads_installation_ = false;
  const Status raised = deps_.format_level.Raise("newClusterBrokers", level);
  if (!raised.ok()) {
    deps_.env.log().Error("cannot raise the format level of the new cluster; run mqadmin raiseFormatLevel",
                          {{"status", raised.ToString()}});
  }
  return raised.ok();
}

}  // namespace orbitmq::controller
