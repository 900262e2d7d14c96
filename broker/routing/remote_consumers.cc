// SPDX-License-Identifier: Apache-2.0
#include "broker/routing/remote_consumers.h"

#include <utility>

#include "remoting/stubs/scale_out_stub.h"

namespace orbitmq::broker {
namespace {

// The error must arrive within the 3 s request timeout of the tools.
constexpr Duration kConsumerLookupTimeout = std::chrono::milliseconds(1500);

}  // namespace

void RemoteConsumers::Find(std::vector<std::string> topics, Completion<proto::TopicConsumers> done) {
  (void)deps_.loop.Post([this, wanted = std::move(topics), then = std::move(done)]() mutable {
    Spawn(deps_.loop, lifetime_.token(), Fetch(std::move(wanted)), std::move(then));
  });
}

Async<proto::TopicConsumers> RemoteConsumers::Fetch(std::vector<std::string> topics) {
  proto::TopicConsumers consumers;
  if (deps_.resolver.namesrvs().empty()) co_return consumers;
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
  co_return consumers;
}

}  // namespace orbitmq::broker
