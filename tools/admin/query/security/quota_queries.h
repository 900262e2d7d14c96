// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

// Lists the quotas of brokers. A broker without quota support fails with kNotSupported.
namespace orbitmq::tools {

struct BrokerQuotas {
  Endpoint broker;
  Result<proto::QuotaStatusList> list;
};
// Queries all brokers concurrently. The results are in the order of `brokers`.
std::vector<BrokerQuotas> ListQuotas(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                     const proto::GetQuotasRequestHeader& filter = {});

// Describes each quota that, on one of the masters and in the last minute, has throttled the filter's group
// or rejected a send to its topic. Brokers that cannot report their quotas are skipped.
std::vector<std::string> FindThrottling(Cluster& cluster, std::vector<Endpoint> masters,
                                        const proto::GetQuotasRequestHeader& filter);
// The same for the masters of a topic.
std::vector<std::string> FindRejectingQuotas(Cluster& cluster, const std::string& topic);

// Names the broker in the error of a quota request.
Status QuotaCallError(const Endpoint& broker, const Status& error);

// Parses "500", "2.5k", "10MB", "1MiB/s" or "unlimited", which is 0. Errors: kInvalidArgument.
Result<int64_t> ParseQuotaValue(const proto::QuotaLimit& limit, std::string_view text);
// For example "500/s", "1.5 MiB/s", or "20" for connections.
std::string QuotaValueText(const proto::QuotaLimit& limit, int64_t value);

// One limit of a quota on one broker.
Json::Members ToJson(const Endpoint& broker, const proto::QuotaStatus& status,
                     const proto::QuotaLimit& limit);

}  // namespace orbitmq::tools
