// SPDX-License-Identifier: Apache-2.0
// Queries about one broker: its settings, its clients and its audit log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

struct BrokerSetting {
  std::string key;
  std::string value;
  std::optional<proto::OptionDescription> description{};  // Apache's brokers provide none.
};
// Sorted by key.
Result<std::vector<BrokerSetting>> FetchBrokerSettings(Cluster& cluster, const Endpoint& broker);

// A client that belongs to several groups appears once for each.
struct BrokerClient {
  bool producer = false;
  std::string group;
  proto::Connection connection;
};
// The producers and consumers that have sent a heartbeat to the broker.
Result<std::vector<BrokerClient>> FetchBrokerClients(Cluster& cluster, const Endpoint& broker);

// Reads the audit log backwards. kNotSupported if the broker is Apache's or has no user table.
Result<proto::AuditLogPage> FetchAuditLog(Cluster& cluster, const Endpoint& broker,
                                          std::optional<int64_t> before);

Json::Members ToJson(const proto::Connection& client);

}  // namespace orbitmq::tools
