// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/grpc/grpc_context.h"
#include "broker/grpc/refreshing_cache.h"
#include "common/env/async.h"
#include "remoting/grpc/schema.h"

namespace orbitmq::broker::grpc {

// The master of a replica group, and the queues that it has for one topic.
struct TopicMaster {
  std::string name{};
  Endpoint address{};
  bool local = false;            // Whether it is this process.
  int32_t read_queues = 0;       // 0 without read permission.
  int32_t write_queues = 0;      // 0 without write permission.
  MonoTime kept_until = kNever;  // Set once the route no longer lists this master.
};

// Where a topic's queues are. Each instance belongs to one ClusterView.
struct TopicLayout {
  std::vector<TopicMaster> masters{};  // Sorted by name. Replica groups without a master are absent.
  // The queues over which message groups are hashed, sorted by broker name. A failover does not change them.
  std::vector<net::RingSegment> ring{};
  // The attribute message.type. kUnspecified means that the topic accepts every type.
  pb::MessageType type = pb::MessageType::kUnspecified;
  // Whether the topic does not exist yet, and the first send to `masters` will create it.
  bool provisional = false;
  bool exists = false;
  // For ClusterView::IsGone: when each replica group counts as removed. kNever while a broker of it is
  // listed.
  mutable std::map<std::string, MonoTime> gone_at{};
  // A group that was never listed may have stopped just before the first lookup.
  MonoTime others_gone_at = kNever;
  mutable MonoTime asked_at{};            // When the last successful lookup began.
  mutable bool reported_missing = false;  // For ClusterView::ReportMissing.
  mutable uint64_t next_turn = 0;         // For ClusterView::NextQueue.
};
using TopicLayoutRef = std::shared_ptr<const TopicLayout>;

struct TopicQueue {
  const TopicMaster* master = nullptr;  // Points into a TopicLayout.
  QueueId id = 0;
};

// The queue that Apache's proxy chooses for a message group while all replica groups have a master, so that a
// group stays in order when its producers move between the proxy and this endpoint. `master` is null if no
// queue is writable. Fails with HA_NOT_AVAILABLE if the queue's replica group has no master.
Result<TopicQueue> QueueOfMessageGroup(const TopicLayout& layout, std::string_view message_group);

// The topic routes and group settings of the whole cluster, cached for one I/O executor.
//
// Threads: that executor. Destroy the view after it has stopped.
class ClusterView final {
 public:
  ClusterView(const GrpcContext& context, Executor& io);

  // Errors: TOPIC_NOT_FOUND, or kUnavailable if no NameServer has ever responded for this topic.
  Async<TopicLayoutRef> FindTopic(std::string topic);
  // The same, and HA_NOT_AVAILABLE if that replica group has no master for the topic.
  Async<TopicMaster> FindMaster(std::string topic, std::string broker_name);
  // Skips topics without a route. This broker comes first if it is among the masters. Never fails.
  Async<std::vector<TopicMaster>> MastersOf(std::set<std::string> topics);
  // A group that does not exist has the default settings. Another broker may create it for this query.
  Async<GroupRef> FindGroup(TopicMaster master, std::string group);
  // The same for a consumer of `topic`. A group is a lite group if any master of that parent topic says so. A
  // new master may have created it without attributes, and would deliver the lite topics of all clients.
  Async<GroupRef> FindConsumerGroup(std::string topic, TopicMaster master, std::string group);

  // Makes the next FindTopic ask the NameServers.
  void Refresh(const std::string& topic) { topics_.Suspect(topic); }
  // Like Refresh, because `master` may have been deposed.
  void ReportFailure(const std::string& topic, const TopicMaster& master);
  // Like Refresh, because a broker does not have the topic. Only then does an empty route replace a known
  // one.
  void ReportMissing(const std::string& topic);
  // Whether the topic existed when it was last looked up.
  bool IsKnown(const std::string& topic) const;
  // Whether the topic's route has not mentioned this replica group for five minutes, and a new lookup
  // confirms that. Never fails.
  Async<bool> IsGone(std::string topic, std::string broker_name);
  // Makes NextQueue prefer other masters for a few seconds.
  void Avoid(const TopicMaster& master);
  // Chooses among the writable queues in turn. `master` is null if there is none.
  TopicQueue NextQueue(const TopicLayout& layout) const;

 private:
  Async<TopicLayoutRef> FetchTopic(std::string topic);
  Async<pb::MessageType> FetchType(std::string topic, std::vector<TopicMaster> masters);
  Async<GroupRef> FetchGroup(std::string key);
  Async<TopicLayout> FetchLayout(std::string topic, Duration age_max);
  bool MayHaveBeenDeleted(const std::string& topic, const TopicLayout& previous) const;
  void KeepUnlistedGroups(const TopicLayout& previous, TopicLayout& layout) const;
  void KeepUnlistedMasters(const TopicLayout& previous, TopicLayout& layout) const;
  bool IsAvoided(const TopicMaster& master) const;
  TopicLayout LayoutOf(const proto::TopicRouteData& route, const net::AwaitedQueues& awaited = {}) const;
  proto::TopicRouteData LocalRoute(std::string_view topic) const;

  const GrpcContext& context_;
  Executor& io_;
  RefreshingCache<TopicLayout> topics_;
  RefreshingCache<proto::SubscriptionGroupConfig> groups_;  // By "ADDRESS GROUP".
  std::map<Endpoint, MonoTime> avoided_until_;
  Random random_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker::grpc
