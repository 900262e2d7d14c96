// SPDX-License-Identifier: Apache-2.0
#include "broker/routing/remote_consumers.h"

#include <utility>

#include "remoting/stubs/scale_out_stub.h"

namespace orbitmq::broker {
namespace {

// The error must arrive within the 3 s request timeout of the tools.
constexpr Duration kConsumerLookupTimeout = std::chrono::milliseconds(1500);
constexpr Duration kClusterLookupTimeout = std::chrono::milliseconds(500);

}  // namespace

void RemoteConsumers::Find(std::vector<std::string> topics, Completion<Found> done) {
  (void)deps_.loop.Post([this, wanted = std::move(topics), then = std::move(done)]() mutable {
    Spawn(deps_.loop, lifetime_.token(), Fetch(std::move(wanted)), std::move(then));
  });
}

Async<bool> RemoteConsumers::AllGroupsHaveMasters() {
  std::optional<std::set<std::string>> absent = deps_.replica_groups();
  if (!absent) co_return false;
  absent->erase(deps_.identity.name);
  if (absent->empty()) co_return true;
  const Result<proto::ClusterInfo> cluster = co_await Await<proto::ClusterInfo>(
      [&](auto done) { deps_.resolver.FetchCluster(kClusterLookupTimeout, std::move(done)); });
  if (!cluster.ok()) co_return false;
  for (const auto& [name, group] : cluster->broker_addr_table) {
    if (group.broker_addrs.contains(kMasterId)) absent->erase(name);
  }
  co_return absent->empty();
}

Async<RemoteConsumers::Found> RemoteConsumers::Fetch(std::vector<std::string> topics) {
  proto::TopicConsumers consumers;
  if (deps_.resolver.namesrvs().empty()) co_return Found{};
  // A group may arrive or leave during the lookups.
  const Result<bool> before = co_await AllGroupsHaveMasters();
  for (const std::string& topic : topics) {
    const Result<net::ResolvedRoute> resolved = co_await Await<net::ResolvedRoute>(
        [&](auto done) { deps_.resolver.FetchRoute(topic, kConsumerLookupTimeout, std::move(done)); });
    if (resolved.status().code() == StatusCode::kNotFound) continue;
    if (!resolved.ok()) co_return resolved.status();
    for (const proto::BrokerData& group : resolved->route.broker_datas) {
      if (group.cluster != deps_.identity.cluster || group.broker_name == deps_.identity.name ||
          group.broker_addrs.empty())
        continue;
      const Result<Endpoint> broker =
          ParseEndpoint(group.broker_addrs.begin()->second);  // The master, if any.
      if (!broker.ok()) co_return broker.status();
      const Result<proto::GroupList> found = co_await Await<proto::GroupList>([&](auto done) {
        net::ScaleOutStub(deps_.rpc).GetClusteringGroups(*broker, topic, kConsumerLookupTimeout,
                                                         std::move(done));
      });
      if (!found.ok()) co_return found.status().Annotate(group.broker_name);
      consumers[topic].insert(found->group_list.begin(), found->group_list.end());
    }
  }
  const Result<bool> after = co_await AllGroupsHaveMasters();
  co_return Found{std::move(consumers), *before && *after};
}

}  // namespace orbitmq::broker
