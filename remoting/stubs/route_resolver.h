// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/completion.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/headers/namesrv.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/hash_ring.h"

namespace orbitmq::net {

// A topic's route, combined from the responses of the NameServers.
struct ResolvedRoute {
  proto::TopicRouteData route{};
  AwaitedQueues awaited{};  // For HashRingOf.
};

// Reads from a set of NameServers, some of which may be down, hung or stale (decision 0151). Every
// program uses it; the lint rule namesrv-reads keeps other code from trusting a single NameServer.
//
// A lookup asks all NameServers and takes each replica group from the response that knows it best. It fails
// with kNotFound if no response has the object, with one NameServer's error if there is no response, and with
// kFailedPrecondition if no NameServer is configured. `timeout` applies to each request.
//
// Threads: owned by the RpcClient's loop, where completions run in a later task.
// Invariants:
// 1. A replica group never reverts to the master of an older epoch while a newer epoch has recently been
//    confirmed by a NameServer.
// 2. A NameServer that has stopped responding delays only the lookups that began before this was noticed.
class RouteResolver final {
 public:
  // `slow_after` for programs that change the cluster, for which a complete view matters more than speed.
  static constexpr Duration kAdminSlowAfter = std::chrono::seconds(1);

  struct Dependencies {
    Env& env;
    Executor& loop;
    RpcClient& rpc;
    std::vector<Endpoint> namesrvs;
    size_t preferred = 0;  // The index of the NameServer whose response wins a tie at first.
    // How long a lookup waits for a NameServer if another one is available or has already responded.
    Duration slow_after = std::chrono::milliseconds(300);
    // Optional. Called for every failed request, even if its lookup succeeds.
    std::function<void(const Endpoint& namesrv, const Status& error)> on_failure{};
    // Optional. Adds the NameServer's address to the error of a lookup.
    Status (*annotate)(const Endpoint& namesrv, const Status& error) = nullptr;
  };

  explicit RouteResolver(Dependencies deps) : deps_(std::move(deps)), preferred_(deps_.preferred) {
    SetNamesrvs(deps_.namesrvs);
  }
  RouteResolver(const RouteResolver&) = delete;
  RouteResolver& operator=(const RouteResolver&) = delete;

  void FetchRoute(const std::string& topic, Duration timeout, Completion<ResolvedRoute> done);
  // A cheaper FetchRoute for the periodic refresh of a client, which must call FetchRoute when a broker fails
  // or is slow. Asks the other NameServers only if the preferred one fails, is slow, has lost a replica
  // group of the topic, or lacks the topic and has yet to show that it knows any broker.
  void PollRoute(const std::string& topic, Duration timeout, Completion<ResolvedRoute> done);
  void FetchCluster(Duration timeout, Completion<proto::ClusterInfo> done);
  // An unknown replica group has no members.
  void FetchMembers(const proto::GetBrokerMemberGroupRequestHeader& group, Duration timeout,
                    Completion<proto::BrokerMemberGroup> done);
  void FetchTopics(Duration timeout, Completion<proto::TopicList> done);
  // Reads from the key-value configuration.
  void FetchValue(const proto::GetKVConfigRequestHeader& key, Duration timeout, Completion<std::string> done);

  // Records that a request to `master` failed or is overdue. For a few seconds, responses that list a
  // different master rank higher. This matters only for responses without epochs, such as those of Apache's
  // NameServers.
  void MarkSuspect(const Endpoint& master);
  // Whether a NameServer has reported that this replica group's master is elected.
  bool HasElectedMaster(const std::string& broker_name) const { return latest_epochs_.contains(broker_name); }
  // Replaces the NameServers. Lookups in progress continue with the previous ones.
  void SetNamesrvs(std::vector<Endpoint> namesrvs);
  // The reference is valid until the next SetNamesrvs.
  const std::vector<Endpoint>& namesrvs() const { return *namesrvs_; }
  // The NameServers for which lookups do not wait, because they have not responded since one gave up on them.
  const std::set<Endpoint>& silent() const { return silent_; }

 private:
  // The state of a replica group at the highest epoch seen.
  struct LatestEpoch {
    int64_t epoch = 0;
    std::map<BrokerId, std::string> addresses;
    MonoTime confirmed_at{};
  };
  // A replica group that was in a topic's hash ring at the last lookup.
  struct RingMember {
    int32_t queue_count = 0;
    MonoTime kept_until = kNever;  // Set once no NameServer mentions the group.
  };
  struct Response;
  struct Query;
  using QueryPtr = std::shared_ptr<Query>;
  using Responses = std::vector<Response>;  // Not empty, and the best one comes first.
  // One replica group in one response.
  struct Listing {
    const Response* response = nullptr;
    const proto::BrokerData* group = nullptr;
  };
  using Rank = std::pair<int, bool>;  // Higher is better.

  Query RouteQuery(const std::string& topic, Duration timeout, Completion<ResolvedRoute> done);
  void Start(Query query);
  void AskNext(const QueryPtr& query);
  void AskRemaining(const QueryPtr& query);
  void OnReply(const QueryPtr& query, size_t attempt, Result<Response> reply);
  void FinishOrWait(const QueryPtr& query);
  void Finish(Query& query);
  const Endpoint& NamesrvOf(const Query& query, size_t attempt) const;

  // Records the epochs in the response. Returns true if it reveals a new election.
  bool RecordEpochs(const Response& response);
  // Returns the group's newer state if the listing has a deposed master, otherwise null.
  const LatestEpoch* NewerEpochFor(const Listing& listing) const;
  Rank RankOf(const Listing& listing) const;
  Rank RankOf(const Response& response) const;
  // The best listing of each replica group, in the order of first appearance.
  std::vector<Listing> BestListings(const Responses& responses) const;
  proto::BrokerData WithLatestMaster(const Listing& listing) const;
  ResolvedRoute MergeRoutes(const Responses& responses) const;
  proto::ClusterInfo MergeClusters(const Responses& responses) const;

  bool LacksRingMember(const std::string& topic, const Result<Response>& reply) const;
  // Adds the replica groups that have just vanished from the route to its awaited queues.
  void KeepRingMembers(const std::string& topic, ResolvedRoute& resolved);
  MonoTime Now() const { return deps_.env.clock().Monotonic(); }

  const Dependencies deps_;
  std::shared_ptr<const std::vector<Endpoint>> namesrvs_;
  size_t preferred_;  // Index into namesrvs_, modulo its size.
  std::set<Endpoint> silent_;
  std::set<Endpoint> has_brokers_;  // The NameServers that have listed a broker since their last failure.
  std::map<std::string, LatestEpoch> latest_epochs_;                // Keyed by broker name.
  std::map<std::string, MonoTime> suspects_;                        // Expiry time, keyed by address.
  std::map<std::string, std::map<std::string, RingMember>> rings_;  // Keyed by topic and broker name.
  Lifetime lifetime_;
};

}  // namespace orbitmq::net
