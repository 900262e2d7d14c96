// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "orbitmq/status.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "tools/admin/query/cluster/controller_state.h"
#include "tools/admin/query/security/user_access.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// The cluster snapshot that `doctor` collects, and the checks that it runs on it. This file does no I/O.

enum class Severity : uint8_t {
  kHint,     // Works as configured, but the configuration could be improved.
  kWarning,  // Works, but is degraded or likely to fail.
  kError,    // Something that clients need is unavailable.
};

struct Finding {
  Severity severity = Severity::kWarning;
  std::string where;  // A server, a broker name or a topic.
  std::string what;
  std::string remedy;  // An instruction for the operator.
};
Json::Members ToJson(const Finding& finding);
using FindingList = std::vector<Finding>;

struct NameServerSnapshot {
  std::string address;
  Status probe_status{};
  // The advertised address for each broker name and id.
  std::map<std::pair<std::string, BrokerId>, std::string> brokers{};
  std::map<std::string, std::string> config{};
  // Broker names whose write permission was revoked by wipeWritePerm; see ClusterInfo.
  std::set<std::string> write_wiped{};
  std::vector<proto::BrokerData> name_conflicts{};  // See ClusterInfo.
};

struct BrokerSnapshot {
  std::string cluster;
  std::string name;
  BrokerId id = 0;
  std::string address;
  Status probe_status{};  // The result of contacting the address advertised to clients.
  std::map<std::string, std::string> runtime{};
  std::map<std::string, std::string> config{};
  std::map<std::string, proto::TopicConfig> topics{};
  std::optional<proto::HARuntimeInfo> replication{};  // nullopt if the broker does not report it.
  std::optional<int64_t> clock_ahead_ms{};  // Minimum skew from the local clock; see MinClockSkewMs.
  std::optional<AccessTable> users{};       // Only for masters that let the caller list them.
  std::optional<std::vector<proto::Quota>> quotas{};  // Likewise.
  std::optional<proto::ArchiveReportBody> archive{};  // Without its topics.
  // The groups with a lite.* attribute, mapped to their parent, which is empty without a binding.
  std::map<std::string, std::string> lite_groups{};
};

struct RoutedTopic {
  std::string topic;
  std::set<std::string> broker_names{};
  bool rejects_producers = false;    // An application's topic without a writable queue.
  bool partly_deduplicates = false;  // dedup.window is in effect on some of its brokers, but not on all.
};

// The controllers that form one Raft group.
struct QuorumSnapshot {
  std::vector<ControllerState> controllers{};
  Status groups_status{};  // The result of fetching `groups` from the leader, if there is one.
  std::map<std::string, proto::ReplicasInfo> groups{};  // By broker name.
};

struct ServerVersion {
  enum class Kind : uint8_t { kNameServer, kController, kBroker };
  Kind kind = Kind::kBroker;
  std::string name{};  // Of the controller or the replica group.
  std::string address{};
  Status status{};  // Why `reported` is unknown.
  proto::ServerVersionHeader reported{};
};

struct ClusterSnapshot {
  std::vector<NameServerSnapshot> name_servers{};
  std::vector<BrokerSnapshot> brokers{};
  std::vector<RoutedTopic> routes{};
  int64_t collected_ms = 0;  // Epoch milliseconds.
  // Replica groups with no registered broker, mapped to the last known address; see ClusterInfo.
  std::map<std::string, std::string> lost{};
  std::vector<QuorumSnapshot> quorums{};  // Empty unless a broker is in controller mode.
  // The configuration of each OrbitMQ controller that reports it, by address.
  std::map<std::string, std::map<std::string, std::string>> controller_configs{};
  // The shared limits of every OrbitMQ server that responded, by its location.
  std::map<std::string, proto::LimitList> limits{};
  std::map<std::string, proto::TableCopies> table_copies{};  // Likewise.
  std::vector<Finding> unsaved_settings{};                   // Run-time changes that a restart would undo.
  std::vector<Finding> topic_retention{};  // Topics that hold log segments with reserve.time.
  std::vector<Finding> group_findings{};
  // Replicas that were registered earlier, for a caller that watches the cluster: broker names by address.
  std::map<std::string, std::string> seen_replicas{};
  std::vector<ServerVersion> versions{};
};

// Runs all checks. Findings are sorted by descending severity, then by location.
std::vector<Finding> ExamineCluster(const ClusterSnapshot& snapshot);

// Derives the broker's clock from its boot time and its uptime ("[ 0 days, 1 hours, 2 minutes, 3 seconds ]").
// Returns epoch milliseconds, or nullopt if a value is missing or invalid.
std::optional<int64_t> BrokerClock(const std::map<std::string, std::string>& runtime);
// Returns the minimum amount by which a broker's clock is ahead of the local clock; negative if it is behind.
// The broker read its clock at some point between request and response, and reports its uptime in whole
// seconds.
int64_t MinClockSkewMs(int64_t clock_ms, int64_t sent_ms, int64_t received_ms);

}  // namespace orbitmq::tools
