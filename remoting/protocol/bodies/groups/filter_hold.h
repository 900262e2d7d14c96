// SPDX-License-Identifier: Apache-2.0
// What brokers and tools share about groups whose members have different filters (decision 0199).
#pragma once

#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "common/filter/subscription.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"

namespace orbitmq::proto {

// A group attribute. With "false", each member skips what its own filter rejects.
inline constexpr char kFilterHoldAttribute[] = "filter.hold";

// Keys of a broker's runtime statistics. The first has the number of groups that are subject to a hold, and
// is absent on brokers that never hold. The second, followed by a group's name, describes its disagreement.
inline constexpr char kFilterHoldCountKey[] = "filterHolds";
inline constexpr std::string_view kFilterHoldKeyPrefix = "filterHold@";

inline bool HoldsAtDisagreement(const SubscriptionGroupConfig& group) {
  const auto found = group.attributes.find(kFilterHoldAttribute);
  return found == group.attributes.end() || found->second != "false";
}

// Such as: 10.0.0.1@7 subscribes to Orders with "paid".
inline std::string DescribeSubscriber(std::string_view client_id, const SubscriptionData& subscription) {
  return StrCat(Printable(client_id), " subscribes to ", Printable(subscription.topic), " with \"",
                Printable(subscription.sub_string), "\"");
}

}  // namespace orbitmq::proto
