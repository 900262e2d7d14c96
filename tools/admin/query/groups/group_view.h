// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <set>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// Functions that collect data about a consumer group from all its brokers.

// Returns the brokers that serve a group: those of its retry topic, or else those of `topic` (which may be
// empty), or else all masters. If `broker` is not empty, returns only that broker.
Result<std::vector<Endpoint>> BrokersOfGroup(Cluster& cluster, const std::string& group,
                                             const std::string& topic, const std::string& broker = {});

// Returns the connected members from the first broker that has any, or CONSUMER_NOT_ONLINE if none does.
Result<proto::ConsumerConnection> ConsumersOfGroup(Cluster& cluster, const std::string& group,
                                                   const std::string& broker = {});

// Whether ConsumersOfGroup has failed to find out if the group has members.
bool MembersAreUnknown(const Status& error);

// Selects a group's offsets: those of all queues, or only those of `topic` if it is set. If `cluster` is set,
// the brokers are looked up in its route. The query fails with kNotFound if no broker has offsets.
struct ConsumeStatsQuery {
  std::string group;
  std::string topic{};
  std::string cluster{};
  // When queried for one topic, brokers return offset 0 for each of its queues even if the group has no
  // offsets or does not exist. This flag omits topics without committed offsets.
  bool committed_only = false;
  // The group's subscribed topics, which are included with offset 0 if they have no committed offset. Used
  // only by ConsumeStatsToShow.
  std::set<std::string> subscribed{};
  // Also asks the cluster's brokers that lack the retry topic. Used only by ConsumeStatsToShow.
  bool whole_cluster = false;
};
Result<proto::ConsumeStats> ConsumeStatsOfGroup(Cluster& cluster, const ConsumeStatsQuery& query);
Status NoOffsetsError(const ConsumeStatsQuery& query);  // The error for a group without offsets.

// A best-effort variant for display: skips unresponsive brokers, and falls back to a slave if its master is
// down. Reports missing data through AdminObserver::ReportIncomplete and AdminObserver::ReportServerFailure.
struct ShownConsumeStats {
  proto::ConsumeStats stats;
  std::vector<std::string> unknown;  // Brokers whose offsets are unavailable.
  std::vector<Endpoint> brokers{};   // The brokers that were queried.
};
Result<ShownConsumeStats> ConsumeStatsToShow(Cluster& cluster, const ConsumeStatsQuery& query);

// Each member's report about itself, by client id. Members that do not respond are omitted with a warning. If
// MemberQuery::broker is set, that broker relays the requests.
using RunningInfos = std::map<std::string, proto::ConsumerRunningInfo>;
struct MemberQuery {
  std::string broker{};
  bool jstack = false;
};
Result<RunningInfos> FetchRunningInfos(Cluster& cluster, const std::string& group,
                                       const proto::ConsumerConnection& connection, const MemberQuery& query);
// The same for many groups concurrently, in their order.
struct GroupMembers {
  std::string group{};
  proto::ConsumerConnection connection{};
  Endpoint relay{};  // A broker that knows the members.
};
std::vector<RunningInfos> FetchRunningInfos(Cluster& cluster, const std::vector<GroupMembers>& groups,
                                            bool jstack = false);
// The first broker that has not failed to respond, or else the first.
Endpoint FirstResponsive(Cluster& cluster, const std::vector<Endpoint>& brokers);
std::set<std::string> SubscribedTopics(const GroupMembers& members);

// Adds one broker's part of a group's offsets to `all`.
void AddStats(const proto::ConsumeStats& part, proto::ConsumeStats& all);
// Adds the topics in ConsumeStatsQuery::subscribed that `all` lacks. Skips the brokers that fail.
void AddUncommitted(Cluster& cluster, const ConsumeStatsQuery& query, const std::vector<Endpoint>& brokers,
                    proto::ConsumeStats& all);

// Returns the replica groups whose last broker was lost, as "broker-b (last seen at 10.0.0.1:10911)".
// Apache's NameServers do not track them.
std::vector<std::string> LostBrokers(const proto::ClusterInfo& view);

// Returns all consumer groups: first those with a retry topic, which Apache's mqadmin also finds, then those
// that only have committed offsets, such as groups used by `mqadmin consume`. The latter are collected only
// from brokers that respond.
Result<std::vector<std::string>> ConsumingGroups(Cluster& cluster);

int64_t TotalDiff(const proto::ConsumeStats& stats);

}  // namespace orbitmq::tools
