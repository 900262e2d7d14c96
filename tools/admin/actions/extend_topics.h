// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "remoting/stubs/scale_out_stub.h"
#include "tools/admin/client/cluster.h"

// Extends topics to another replica group of their cluster, the target (decision 0161). The functions block.
namespace orbitmq::tools {

struct MasterTables {
  Endpoint address;
  proto::TopicConfigAndMappingSerializeWrapper topics;
  net::GroupSettingsTable groups;
};
using TablesByBroker = std::map<std::string, MasterTables>;

// Returns the tables of each replica group of the cluster; none for an unknown cluster. Errors: kUnavailable
// if a group has no master; that of any request that fails.
Result<TablesByBroker> ReadMasterTables(Cluster& cluster, const std::string& cluster_name);

// Whether the brokers of this cluster create the topic by themselves.
bool IsCreatedByBrokers(const std::string& topic, const std::string& cluster_name,
                        const TablesByBroker& tables);

struct ExtensionRequest {
  std::string cluster_name;
  std::string broker_name;
  std::set<std::string> topics{};  // Empty: all topics of applications that have no order_reasons.
};

struct TopicExtension {
  proto::TopicConfig config{};               // On the target.
  bool present = false;                      // The target already has the topic, and keeps its configuration.
  int32_t queues_before = 0;                 // Writable queues in the whole cluster.
  std::vector<Endpoint> masters{};           // Those that have the topic.
  std::set<std::string> groups{};            // Its clustering groups.
  std::optional<std::string> order_conf{};   // Its fixed queue list, including the target.
  std::vector<std::string> order_reasons{};  // Signs that the new queues would break an order.
};

struct GroupCopy {
  std::optional<net::GroupSettings> before;  // nullopt if the target lacks the group.
  net::GroupSettings after;
};

struct ExtensionPlan {
  std::string broker_name;
  Endpoint master;
  std::vector<TopicExtension> topics{};       // Sorted by name.
  std::map<std::string, GroupCopy> groups{};  // Only the consumer groups that change on the target.
  std::vector<std::string> warnings{};
  std::vector<std::string> skipped{};  // Topics whose order depends on their queues. Each has a warning.
};

// Changes nothing. Errors: kNotFound for an unknown cluster, replica group or topic; kUnavailable if a
// replica group has no master; kFailedPrecondition if a topic cannot be extended; kNotSupported if the target
// is Apache's broker; that of any request that fails.
Result<ExtensionPlan> PlanExtension(Cluster& cluster, const ExtensionRequest& request);

// Copies the consumer groups, adds the queues, and waits for their routes. Stops at the first error, after
// which a new plan covers the rest.
Status ApplyExtension(Cluster& cluster, const ExtensionPlan& plan);

}  // namespace orbitmq::tools
