// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "common/message/consume_failure.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "orbitmq/message.h"

namespace orbitmq::client {

// Returns the properties that a new message inherits from a stored one: those of the application and the
// sharding key, but none that tell how the original was delivered.
inline Properties CopiedProperties(Properties properties) {
  // Applications may set these properties, but a copy that inherited them would be delayed, dispatched to the
  // same light queues, fail its checksum, or pass for a retry or a mirror's copy.
  static constexpr std::string_view kDeliveryProperties[] = {property::kInnerMultiDispatch,
                                                             property::kStartDeliverTime,
                                                             property::kCheckImmunityTime,
                                                             property::kTransactionId,
                                                             property::kTransactionCheckTimes,
                                                             property::kInnerNum,
                                                             property::kInnerBase,
                                                             kLiteTopicProperty,
                                                             "ORIGIN_GROUP",
                                                             "MIRRORED_FROM"};
  if (properties.contains(property::kFailureReconsumeTimes)) {
    std::string encoded = PropertiesFromMap(properties);
    RemoveFailure(encoded);
    properties = PropertiesToMap(encoded);
  }
  std::erase_if(properties, [](const auto& entry) {
    const std::string& name = entry.first;
    return !CheckUserProperty(name, entry.second).ok() || name.starts_with("ORBITMQ_") ||
           std::ranges::count(kDeliveryProperties, name) > 0;
  });
  return properties;
}

}  // namespace orbitmq::client
