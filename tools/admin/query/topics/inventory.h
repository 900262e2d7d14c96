// SPDX-License-Identifier: Apache-2.0
// Lists topics and consumer groups, and summarizes many of them with concurrent requests.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"
#include "tools/admin/query/groups/group_view.h"

namespace orbitmq::tools {

enum class TopicKind : uint8_t { kApplication, kRetry, kDeadLetter, kSystem };
struct ListedTopic {
  std::string name;
  TopicKind kind = TopicKind::kApplication;
};
// The NameServers are cheaper to ask, but without controllers they can deny a super user of the brokers.
enum class TopicSource : uint8_t { kNameServers, kBrokers };
// Sorted by name.
Result<std::vector<ListedTopic>> ListTopics(Cluster& cluster, TopicSource source);
// The groups that are configured on a broker, except the predefined ones, with the first broker's settings.
using GroupTable = std::map<std::string, proto::SubscriptionGroupConfig>;
Result<GroupTable> ListGroups(Cluster& cluster);

// Sums over all brokers.
struct TopicTotals {
  int64_t queues = 0;
  int64_t messages = 0;  // Those that are still stored.
  double in_per_second = 0;
  int64_t last_write_ms = 0;                // Epoch milliseconds; 0 if there is no message.
  std::optional<int64_t> stored_bytes = 0;  // See FetchStoredBytes.
};
struct GroupTotals {
  GroupMembers members{};
  proto::ConsumeStats stats{};  // Includes the subscribed topics that have no committed offset.
};
// Both return one result per name, which is nullopt if a part of it is unavailable, and report each failure
// to the observer.
std::vector<std::optional<TopicTotals>> SumUpTopics(Cluster& cluster, const std::vector<std::string>& topics);
std::vector<std::optional<GroupTotals>> SumUpGroups(Cluster& cluster, const std::vector<std::string>& groups);

// The largest lag of any group in each topic that has one. Fails if a replica group cannot be asked.
using LagsByTopic = std::map<std::string, int64_t>;
Result<LagsByTopic> FindLargestLags(Cluster& cluster);

}  // namespace orbitmq::tools
