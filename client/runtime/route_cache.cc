// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/route_cache.h"

#include <algorithm>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"

namespace orbitmq::client {
namespace {

// Bounds the memory that a malicious or faulty NameServer can make this client allocate.
constexpr size_t kQueuesPerRouteMax = size_t{64} * limits::kQueuesPerTopicMax;

Status TooManyQueues(const std::string& topic) {
  return {StatusCode::kCorrupt, StrCat("the route of topic '", topic, "' has more than ", kQueuesPerRouteMax,
                                       " queues; use another NameServer")};
}

std::map<std::string, BrokerAddresses> ParseBrokers(const proto::TopicRouteData& data) {
  std::map<std::string, BrokerAddresses> brokers;
  for (const proto::BrokerData& broker : data.broker_datas) {
    for (const auto& [id, address] : broker.broker_addrs) {
      auto endpoint = ParseEndpoint(address);
      if (endpoint.ok()) brokers[broker.broker_name][id] = *std::move(endpoint);
    }
  }
  return brokers;
}

// Appends queues 0..count-1. Returns false if a limit is exceeded.
bool AddQueues(const std::string& topic, const std::string& broker, int32_t count,
               std::vector<MessageQueue>& out) {
  if (count > limits::kQueuesPerTopicMax || out.size() > kQueuesPerRouteMax) return false;
  for (int32_t id = 0; id < count; ++id) out.push_back({topic, broker, id});
  return true;
}

}  // namespace

Result<TopicRoute> BuildTopicRoute(const std::string& topic, const proto::TopicRouteData& data,
                                   const net::AwaitedQueues& awaited) {
  TopicRoute route;
  route.topic = topic;
  route.brokers = ParseBrokers(data);
  for (const proto::BrokerData& broker : data.broker_datas) route.clusters.insert(broker.cluster);
  for (const net::RingSegment& segment : net::HashRingOf(data, awaited)) {
    if (!AddQueues(topic, segment.broker_name, segment.queue_count, route.hash_ring))
      return TooManyQueues(topic);
  }
  const bool ordered = data.order_topic_conf && !data.order_topic_conf->empty();
  if (ordered) route.publish_queues = route.hash_ring;
  bool awaits_master = false;
  for (const proto::QueueData& queues : data.queue_datas) {
    const auto broker = route.brokers.find(queues.broker_name);
    const bool has_master = broker != route.brokers.end() && broker->second.contains(kMasterId);
    if ((queues.topic_sys_flag & proto::kRouteFlagDeduplicates) != 0)
      route.dedup_windows[queues.broker_name] = proto::DedupWindowOfRoute(queues.topic_sys_flag);
    // Ignore the permission of a replica group without a master: a NameServer may have cleared the write bit
    // until the next master registers.
    awaits_master |= queues.write_queue_nums > 0 && (!has_master || perm::Writable(queues.perm));
    if (!ordered && perm::Writable(queues.perm) && has_master &&
        !AddQueues(topic, queues.broker_name, queues.write_queue_nums, route.publish_queues)) {
      return TooManyQueues(topic);
    }
    if (perm::Readable(queues.perm) &&
        !AddQueues(topic, queues.broker_name, queues.read_queue_nums, route.subscribe_queues)) {
      return TooManyQueues(topic);
    }
  }
  route.masterless = route.publish_queues.empty() && awaits_master;
  if (!ordered) std::sort(route.publish_queues.begin(), route.publish_queues.end());
  if (BugInjected(Bug::kRingNeedsMaster)) route.hash_ring = route.publish_queues;
  std::sort(route.subscribe_queues.begin(), route.subscribe_queues.end());
  return route;
}

Result<TopicRoute> BuildTemplateRoute(const std::string& topic, const proto::TopicRouteData& data,
                                      int32_t queue_count_max) {
  proto::TopicRouteData clamped = data;
  for (proto::QueueData& queues : clamped.queue_datas) {
    const int32_t count = std::min(queue_count_max, queues.read_queue_nums);
    queues.read_queue_nums = count;
    queues.write_queue_nums = count;
  }
  auto route = BuildTopicRoute(topic, clamped);
  if (!route.ok()) return route;
  route->source = RouteSource::kTemplate;
  // A topic that does not exist has no readable queues.
  route->subscribe_queues.clear();
  return route;
}

RoutePtr RouteCache::Find(const std::string& topic) const {
  const auto found = routes_.find(topic);
  return found == routes_.end() ? nullptr : found->second;
}

bool RouteCache::Put(TopicRoute route) {
  bool changed = false;
  for (const auto& [name, addresses] : route.brokers) {
    BrokerAddresses& known = brokers_[name];
    changed = changed || known != addresses;
    known = addresses;
  }
  RoutePtr& slot = routes_[route.topic];
  if (slot && *slot == route) return changed;
  slot = std::make_shared<const TopicRoute>(std::move(route));
  RemoveUnusedBrokers();
  return true;
}

void RouteCache::Remove(const std::string& topic) {
  if (routes_.erase(topic) > 0) RemoveUnusedBrokers();
}

void RouteCache::RemoveUnusedBrokers() {
  std::erase_if(brokers_, [this](const auto& broker) {
    return std::none_of(routes_.begin(), routes_.end(), [&broker](const auto& route) {
      return route.second->brokers.contains(broker.first);
    });
  });
}

std::optional<Endpoint> RouteCache::Master(const std::string& broker_name) const {
  const auto broker = brokers_.find(broker_name);
  if (broker == brokers_.end()) return std::nullopt;
  const auto master = broker->second.find(kMasterId);
  if (master == broker->second.end()) return std::nullopt;
  return master->second;
}

bool RouteCache::HasMaster(const std::string& broker_name) const {
  const auto broker = brokers_.find(broker_name);
  return broker != brokers_.end() && broker->second.contains(kMasterId);
}

std::optional<RouteCache::Replica> RouteCache::FindReplica(const std::string& broker_name,
                                                           BrokerId id) const {
  const auto broker = brokers_.find(broker_name);
  if (broker == brokers_.end() || broker->second.empty()) return std::nullopt;
  auto replica = broker->second.find(id);
  if (replica == broker->second.end() && id != kMasterId) replica = broker->second.find(id + 1);
  if (replica == broker->second.end()) replica = broker->second.begin();
  return Replica{replica->second, replica->first};
}

}  // namespace orbitmq::client
