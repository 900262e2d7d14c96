// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/name_checks.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {

Status CheckTopicIsKnown(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& topic) {
  if (brokers.empty()) return {};
  for (const auto& found : cluster.admin().CallAll(&net::AdminStub::FindTopic, brokers, topic)) {
    if (!found.ok() || *found) return {};
  }
  return {StatusCode::kNotFound, StrCat("no broker has the topic ", Printable(topic))};
}

Status CheckGroupIsKnown(Cluster& cluster, const std::vector<Endpoint>& brokers, const std::string& group) {
  if (brokers.empty()) return {};
  for (const auto& found : cluster.admin().CallAll(&net::AdminStub::FindGroup, brokers, group)) {
    if (!found.ok() || *found) return {};
  }
  return {StatusCode::kNotFound, StrCat("no broker has the group ", Printable(group))};
}

std::vector<Endpoint> BrokersToCheckNames(const proto::ClusterInfo& view) {
  if (view.lost_broker_table && !view.lost_broker_table->empty()) return {};
  return OneReplicaOfEachGroup(view);
}

}  // namespace orbitmq::tools
