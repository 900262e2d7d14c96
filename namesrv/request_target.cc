// SPDX-License-Identifier: Apache-2.0
#include "namesrv/request_target.h"

#include <string>
#include <string_view>

#include "namesrv/kv_config.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::namesrv {

// An unknown topic or replica group concerns every cluster, because any of them may register it next.
net::RequestTarget TargetOf(const RouteSnapshot& routes, const proto::CommandView& request) {
  using enum net::RequestTarget::Reach;
  const auto field = [&request](std::string_view key) { return std::string(request.Ext(key).value_or("")); };
  switch (request.code) {
    case proto::RequestCode::kGetAllTopicListFromNameserver:
    case proto::RequestCode::kGetUnitTopicList:
    case proto::RequestCode::kGetHasUnitSubTopicList:
    case proto::RequestCode::kGetHasUnitSubUnunitTopicList:
    case proto::RequestCode::kGetTableCopies:
    case proto::RequestCode::kGetNamesrvConfig:
    case proto::RequestCode::kGetUnsavedConfig:
    case proto::RequestCode::kGetLimits:
    case proto::RequestCode::kGetServerVersion:
    // These two return a part of the public list of brokers.
    case proto::RequestCode::kGetBrokerMemberGroup:
    case proto::RequestCode::kGetSystemTopicListFromNs:
      return {kAnyCluster};
    case proto::RequestCode::kGetTopicsByCluster:
      return {kClusters, {field("cluster")}};
    case proto::RequestCode::kWipeWritePermOfBroker:
    case proto::RequestCode::kAddWritePermOfBroker:
      if (const auto cluster = routes.ClusterOfGroup(field("brokerName"))) return {kClusters, {*cluster}};
      return {kClusters};
    case proto::RequestCode::kDeleteTopicInNamesrv:
      if (field("clusterName").empty()) return {kClusters, {}, field("topic")};
      return {kClusters, {field("clusterName")}, field("topic")};
    case proto::RequestCode::kGetKvConfig:
    case proto::RequestCode::kPutKvConfig:
    case proto::RequestCode::kDeleteKvConfig:
      if (field("namespace") == kOrderTopicNamespace)
        return {kClusters, routes.ClustersOfTopic(field("key"))};
      return {kClusters};
    case proto::RequestCode::kGetKvlistByNamespace:
    case proto::RequestCode::kUpdateNamesrvConfig:
      return {kClusters};
    default:
      return {kServers};
  }
}

}  // namespace orbitmq::namesrv
