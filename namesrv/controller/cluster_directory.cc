// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/cluster_directory.h"

#include <algorithm>
#include <utility>

#include "namesrv/controller/limits.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::controller {

void ClusterDirectory::Work() {
  PublishGroups();
  if (polls_.empty()) return;
  const proto::ClusterList previous = std::exchange(list_, List());
  for (; !polls_.empty() && (list_ != previous || polls_.front().until <= deps_.clock.Monotonic());
       polls_.pop_front())
    ReplyBody(polls_.front().request, proto::EncodeBody(list_));
}

void ClusterDirectory::PublishGroups() {
  const auto is_same = [](const auto& published, const auto& group) {
    return published.first == group.first && published.second == group.second.cluster;
  };
  if (std::ranges::equal(*cluster_of_group_.Get(), deps_.groups.all(), is_same)) return;
  std::map<std::string, std::string> next;
  for (const auto& [name, record] : deps_.groups.all()) next[name] = record.cluster;
  cluster_of_group_.Set(std::move(next));
}

proto::ClusterList ClusterDirectory::List() const {
  if (!deps_.consensus.leads()) return {};
  proto::ClusterList list{.leader_term = deps_.consensus.term()};
  for (const auto& [name, record] : deps_.groups.all()) list.with_groups.insert(record.cluster);
  for (const auto& [id, record] : deps_.tables.all()) {
    if (id.table == proto::kUsersTable) list.with_users.insert(id.cluster);
  }
  return list;
}

void ClusterDirectory::Poll(net::ServerRequest request) {
  Work();
  list_ = List();
  if (std::string body = proto::EncodeBody(list_); body != request.command().body)
    return ReplyBody(request, std::move(body));
  if (polls_.size() >= limits::kControllerRequestsMax)
    return ReplyError(request, proto::ResponseCode::kSystemBusy, "too many servers poll this controller");
  request.ReleaseFrame();
  polls_.push_back({std::move(request), deps_.clock.Monotonic() + net::kTablePollHoldMax});
}

net::RequestTarget ClusterDirectory::TargetOf(const proto::CommandView& request) const {
  using enum net::RequestTarget::Reach;
  switch (request.code) {
    case proto::RequestCode::kControllerGetSyncStateData:
    case proto::RequestCode::kGetControllerConfig:
    case proto::RequestCode::kGetUnsavedConfig:
    case proto::RequestCode::kGetLimits:
    case proto::RequestCode::kGetServerVersion:
    case proto::RequestCode::kGetTableCopies:
      return {kAnyCluster};
    case proto::RequestCode::kControllerElectMaster:
    case proto::RequestCode::kControllerGetReplicaInfo:
    case proto::RequestCode::kCleanBrokerData: {
      const auto groups = cluster_of_group_.Get();
      const auto group = groups->find(std::string(request.Ext("brokerName").value_or("")));
      // An unknown group may have joined any cluster by the time that the handler runs.
      if (group == groups->end()) return {kClusters};
      return {kClusters, {group->second}};
    }
    case proto::RequestCode::kReconcileClusterTable:
      return {kClusters, {std::string(request.Ext("cluster").value_or(""))}};
    case proto::RequestCode::kGetAuditLog:
    case proto::RequestCode::kUpdateControllerConfig:
    case proto::RequestCode::kRaiseFormatLevel:
      return {kClusters};
    default:
      return {kServers};
  }
}

}  // namespace orbitmq::controller
