// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"

namespace orbitmq::tools {

// Empty if the consumer does not report it.
std::string Property(const proto::ConsumerRunningInfo& info, const std::string& name);

// Formats a consumer's status report like Apache's ConsumerRunningInfo.formatString.
std::string RunningInfoText(const proto::ConsumerRunningInfo& info);

// Returns a lower bound on the member's current clock: the time of its last pull or consumption, or
// `fallback` if there was none. The member's timestamps are compared with this value, because clocks differ
// between hosts.
int64_t EstimateMemberClock(const proto::ConsumerRunningInfo& info, int64_t fallback);

// Returns true if all members of a group have the same subscriptions. As in Apache's mqadmin, the check
// applies only if the first member is a push consumer that has run for more than two minutes, because a
// change takes time to reach all members. The filters of members that pop, such as gRPC clients, are always
// compared.
bool SameSubscriptions(const std::map<std::string, proto::ConsumerRunningInfo>& members, int64_t now_ms);

// Returns a warning, in Apache's wording, for each queue on which the member appears to be stuck.
std::vector<std::string> QueueWarnings(const std::string& client, const proto::ConsumerRunningInfo& info,
                                       int64_t now_ms);

// Formats a group's configuration like Apache's SubscriptionGroupConfig.toString.
std::string GroupText(const proto::SubscriptionGroupConfig& group);
std::string RetryPolicyText(const proto::GroupRetryPolicy& policy);

}  // namespace orbitmq::tools
