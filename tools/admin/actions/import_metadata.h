// SPDX-License-Identifier: Apache-2.0
// Creates the topics and consumer groups of a file that exportMetadata wrote. The functions block.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

struct ImportedTopic {
  std::string name{};
  int32_t exported_queues = 0;                      // Writable queues in the whole source cluster.
  std::map<Endpoint, proto::TopicConfig> shares{};  // By master. Empty if the topic exists already.
};

struct MetadataImport {
  std::vector<Endpoint> masters{};
  std::vector<ImportedTopic> topics{};                   // Sorted by name.
  std::vector<proto::SubscriptionGroupConfig> groups{};  // Those that no master has.
  std::vector<std::string> existing_groups{};
};

// Changes nothing. Omits what brokers create by themselves. Errors: kFailedPrecondition if `json` is no
// export, kNotFound for an unknown cluster, and those of ReadMasterTables.
Result<MetadataImport> PlanMetadataImport(Cluster& cluster, const std::string& cluster_name,
                                          std::string_view json);

// Reports each topic or group that a broker rejects as incomplete, continues, and returns their number. Fails
// when a master does not respond.
Result<int64_t> ApplyMetadataImport(Cluster& cluster, const MetadataImport& plan);

}  // namespace orbitmq::tools
