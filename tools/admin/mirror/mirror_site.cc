// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/mirror_site.h"

#include <ranges>
#include <set>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {

MirrorSite::MirrorSite(Cluster& cluster, std::string cluster_name)
    : cluster_(cluster),
      cluster_name_(std::move(cluster_name)),
      connection_(cluster.env(), cluster.admin().options()),
      transfers_(connection_.rpc()) {}

Status MirrorSite::Refresh() {
  const auto view = cluster_.admin().FetchCluster();
  if (!view.ok()) return view.status();
  std::map<std::string, std::optional<Endpoint>> masters;
  std::set<std::string> clusters;
  const auto add = [&](const proto::BrokerData& group, const std::optional<Endpoint>& master) {
    if (!cluster_name_.empty() && group.cluster != cluster_name_) return;
    masters.emplace(group.broker_name, master);
    clusters.insert(group.cluster);
  };
  for (const auto& [name, group] : view->broker_addr_table) add(group, MasterAddress(group));
  if (view->lost_broker_table) {
    for (const auto& [name, group] : *view->lost_broker_table) add(group, std::nullopt);
  }
  if (masters.empty()) {
    return {StatusCode::kUnavailable,
            StrCat("no broker", cluster_name_.empty() ? "" : " of ", cluster_name_, " is running")};
  }
  spans_clusters_ = clusters.size() > 1;
  const MutexLock lock(mutex_);
  masters_ = std::move(masters);
  return {};
}

std::vector<std::string> MirrorSite::replica_groups() const {
  const MutexLock lock(mutex_);
  return {std::from_range, std::views::keys(masters_)};
}

Result<Endpoint> MirrorSite::MasterOf(const std::string& broker_name) const {
  const MutexLock lock(mutex_);
  const auto found = masters_.find(broker_name);
  if (found == masters_.end()) return Status(StatusCode::kNotFound, StrCat(broker_name, " is not running"));
  if (const std::optional<Endpoint>& master = found->second) return *master;
  return Status(StatusCode::kUnavailable, StrCat(broker_name, " has no master"));
}

Result<ServedQueue> MirrorSite::Serve(const MessageQueue& queue) const {
  auto master = MasterOf(queue.broker_name);
  if (!master.ok()) return master.status();
  return ServedQueue{queue, *std::move(master)};
}

}  // namespace orbitmq::tools
