// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/groups/redelivery.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

struct InFlightSelection {
  proto::GetInFlightRequestHeader filter{};  // Its max_count applies to all brokers together.
  std::string broker_name{};                 // Empty for all brokers.
  // Messages with one pop time are ordered by their broker. The filter's position is on this one.
  std::string from_broker{};
};

struct HeldMessage {
  std::string broker_name{};
  Endpoint broker{};
  proto::InFlightDelivery delivery{};
};
Json::Members ToJson(const HeldMessage& message);
struct HeldMessages {
  std::vector<HeldMessage> oldest{};  // Oldest first.
  int64_t total = 0;                  // The number of matches, including those beyond max_count.
};

// Lists the messages that a pop group has received but not acknowledged. Reports the brokers that fail to the
// observer. kNotFound if no broker has the group or the topic, or if no broker has the given name.
Result<HeldMessages> FindInFlightMessages(Cluster& cluster, const InFlightSelection& selection);

}  // namespace orbitmq::tools
