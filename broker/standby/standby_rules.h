// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/config/broker_options.h"
#include "broker/standby/replica_group.h"
#include "broker/standby/role_view.h"

namespace orbitmq::broker {

// Apache's remark for a send that a slave rejects.
inline constexpr std::string_view kRejectedBySlave =
    "[REJECTREQUEST]system busy, start flow control for a while";

// The response code and remark for a rejected request.
struct RequestRejection {
  int32_t code = 0;
  std::string remark;
};

// Classifies a request by how the broker's role determines whether it is served.
enum class RoleRule : uint8_t {
  kAnyRole,          // Served in every role.
  kSend,             // Stores messages.
  kSendBack,         // Stores a message that a consumer sends back.
  kPull,             // Reads messages.
  kTableChange,      // Changes topics or groups.
  kTopicDeletion,    // Deletes a topic.
  kOffsetReset,      // Resets the offsets of a group.
  kUserChange,       // Changes users or ACLs. Other brokers forward it to the master, with static roles too.
  kMasterPreferred,  // Like kAnyRole, but under a controller only the master can respond correctly.
};
constexpr bool StoresMessages(RoleRule rule) {
  return rule == RoleRule::kSend || rule == RoleRule::kSendBack;
}
// Under a controller, a broker that is not the master forwards these requests to the master.
constexpr bool ForwardedUnderController(RoleRule rule) {
  return StoresMessages(rule) || rule == RoleRule::kMasterPreferred || rule == RoleRule::kTopicDeletion;
}

// Decides whether a slave rejects a request before it reaches a handler, using Apache's codes and remarks.
// Returns nullopt if the request is served. A pure function.
//
// - Sends and send-backs are rejected, because only replication may write to a slave's log. The code makes
//   producers try another broker.
// - Pulls are rejected only while the master is alive and slaveReadEnable is false. An Apache slave also
//   rejects them without a master, which leaves consumers with no broker to read from. A broker that was
//   master until recently (`recently_demoted`) serves the consumers that do not know the new master yet.
// - Admin changes to topics, groups and offsets are rejected, because the next copy of the master's tables
//   would undo them.
// - A topic deletion, which mqadmin sends to both masters and slaves, succeeds while a master is alive. The
//   slave then replicates the master's deletion (StandbySync).
std::optional<RequestRejection> RejectionOfSlave(RoleRule rule, const BrokerOptions& options,
                                                 const ReplicaView& group, bool recently_demoted);
// The equivalent for a master that is not leading, which rejects sends, send-backs and pulls.
std::optional<RequestRejection> RejectionOfInactiveMaster(RoleRule rule, RoleView::State state);

// The broker that a consumer should pull from next.
struct PullAdvice {
  BrokerId broker = kMasterId;
  // No messages were found, and the consumer should pull from that broker immediately instead of long polling
  // here.
  bool redirect_now = false;
};

struct PullProgress {
  bool found = false;        // The pull found messages.
  int64_t bytes_behind = 0;  // From the last message found to the end of the log.
  // Messages up to this far behind are in memory (accessMessageInMemoryMaxRatio).
  int64_t bytes_behind_max = 0;
  BrokerId default_broker = kMasterId;  // The group's brokerId.
  BrokerId broker_when_slow = 1;        // The group's whichBrokerWhenConsumeSlowly.
};

// Implements Apache's rules. With slaveReadEnable, a consumer that is far behind is directed to the slave
// that its group configures, and any other consumer to the group's default broker. While a master is alive, a
// slave directs every consumer that is not far behind to the master.
PullAdvice AdvisePull(const BrokerOptions& options, const ReplicaView& group, const PullProgress& pull);

}  // namespace orbitmq::broker
