// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/message/consume_failure.h"
#include "common/message/delivery_properties.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "orbitmq/message.h"

namespace orbitmq::client {

// Returns the properties that a new message inherits from a stored one: those of the application and the
// sharding key, but none that tell how the original was delivered.
inline Properties CopiedProperties(Properties properties) {
  if (properties.contains(property::kFailureReconsumeTimes)) {
    std::string encoded = PropertiesFromMap(properties);
    RemoveFailure(encoded);
    properties = PropertiesToMap(encoded);
  }
  std::erase_if(properties, [](const auto& entry) {
    const std::string& name = entry.first;
    // With the last three, the message would go to the original's light queues, or pass for a dead letter.
    return !CheckUserProperty(name, entry.second).ok() || IsDeliveryProperty(name) ||
           name == property::kInnerMultiDispatch || name == kLiteTopicProperty || name == "ORIGIN_GROUP";
  });
  return properties;
}

}  // namespace orbitmq::client
