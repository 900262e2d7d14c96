// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/name_checks.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::tools {

Status CheckTopicIsKnown(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& topic) {
  if (brokers.empty()) return {};
  for (const auto& config : cluster.admin().CallAll(&net::AdminStub::GetTopic, brokers, topic)) {
    if (config.status().wire_code() != proto::ResponseCode::kTopicNotExist) return {};
  }
  return {StatusCode::kNotFound, StrCat("no broker has the topic ", Printable(topic))};
}

// Lists all groups, because a request for a single one makes Apache's broker create it.
Status CheckGroupIsKnown(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& group) {
  if (brokers.empty()) return {};
  for (const auto& groups : cluster.admin().CallAll(&net::AdminStub::GetAllGroups, brokers)) {
    if (!groups.ok() || groups->subscription_group_table.contains(group)) return {};
  }
  return {StatusCode::kNotFound, StrCat("no broker has the group ", Printable(group))};
}

std::vector<Endpoint> BrokersToCheckNames(const proto::ClusterInfo& view) {
  if (view.lost_broker_table && !view.lost_broker_table->empty()) return {};
  return OneReplicaOfEachGroup(view);
}

}  // namespace orbitmq::tools
