// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/endpoint.h"
#include "common/base/ids.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/result.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/stubs/hash_ring.h"

namespace orbitmq::client {

using BrokerAddresses = std::map<BrokerId, Endpoint>;

enum class RouteSource : uint8_t {
  kTopic,  // The topic exists.
  // The topic does not exist yet. The route is derived from TBW102, and the broker creates the topic on the
  // first send.
  kTemplate,
};

// An immutable snapshot of a topic's route, in the form that the client needs.
struct TopicRoute {
  std::string topic;
  RouteSource source = RouteSource::kTopic;
  // Writable queues on brokers with a master, sorted. With orderTopicConf, the queues it lists, in its order.
  std::vector<MessageQueue> publish_queues;
  // The queues that sharding keys and selectors choose from (net::HashRingOf). Unlike publish_queues, they
  // stay the same during a failover.
  std::vector<MessageQueue> hash_ring;
  std::vector<MessageQueue> subscribe_queues;  // Readable queues, sorted.
  bool masterless = false;  // No queue is writable now, but one may be once its broker has a master.
  std::map<std::string, BrokerAddresses> brokers;
  std::set<std::string> clusters;                 // The clusters that the brokers belong to.
  std::map<std::string, Duration> dedup_windows;  // Of the brokers on which the topic has one.
  friend bool operator==(const TopicRoute&, const TopicRoute&) = default;
};
using RoutePtr = std::shared_ptr<const TopicRoute>;

// Builds a route using the Java client's rules. Producers use the writable queues of brokers that have a
// master or, if the topic has an orderTopicConf, the queues listed there. Consumers use all readable queues,
// with or without a master. Unparsable addresses are skipped. Returns kCorrupt if the route has more queues
// than limits.h allows.
Result<TopicRoute> BuildTopicRoute(const std::string& topic, const proto::TopicRouteData& data,
                                   const net::AwaitedQueues& awaited = {});
// Builds the route of a topic that does not exist yet from the route of the template topic TBW102, with at
// most `queue_count_max` queues per broker.
Result<TopicRoute> BuildTemplateRoute(const std::string& topic, const proto::TopicRouteData& data,
                                      int32_t queue_count_max);

// Caches this client's routes and their broker addresses. Does no I/O.
// Threads: owned by the client's loop.
class RouteCache final {
 public:
  // Returns null if the route is not cached.
  RoutePtr Find(const std::string& topic) const;
  // Stores a route and returns whether anything changed.
  bool Put(TopicRoute route);
  void Remove(const std::string& topic);
  const std::map<std::string, RoutePtr>& routes() const { return routes_; }

  // Addresses by broker name, taken from the most recent route, because the routes of other topics still list
  // a failed master until their next poll. Brokers that are no longer in any route are removed.
  const std::map<std::string, BrokerAddresses>& brokers() const { return brokers_; }
  std::optional<Endpoint> Master(const std::string& broker_name) const;
  bool HasMaster(const std::string& broker_name) const;
  // FindReplica returns the replica with the given id if it is known. Otherwise it falls back as the Java
  // client does: for a slave, to the next id; failing that, to any replica.
  struct Replica {
    Endpoint endpoint;
    BrokerId id = kMasterId;
  };
  std::optional<Replica> FindReplica(const std::string& broker_name, BrokerId id) const;

 private:
  void RemoveUnusedBrokers();
  std::map<std::string, RoutePtr> routes_;
  std::map<std::string, BrokerAddresses> brokers_;
};

}  // namespace orbitmq::client
