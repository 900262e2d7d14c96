// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

// The number of ordered queues of a topic on each broker: "broker-a:4;broker-b:4". The NameServers store it
// in the namespace ORDER_TOPIC_CONFIG under the topic's name and add it to the topic's route.

Result<std::string> GetOrderConf(Cluster& cluster, const std::string& topic);
// Changes the value on every NameServer.
Status PutOrderConf(Cluster& cluster, const std::string& topic, const std::string& conf);
Status DeleteOrderConf(Cluster& cluster, const std::string& topic);
// Sets the queue count of one broker and preserves the others.
Status MergeOrderConf(Cluster& cluster, const std::string& topic, const std::string& broker, int32_t queues);

}  // namespace orbitmq::tools
