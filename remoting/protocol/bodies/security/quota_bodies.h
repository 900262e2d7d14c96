// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/data_version.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"

// OrbitMQ extensions for quotas. Format: docs/internals/wire-format/quotas.md "Requests".
namespace orbitmq::proto {

// The longest that a broker delays a response because of a quota. The SDK gives a send's attempt as little as
// a third of the default timeout, and Java's fault avoidance shuns a broker from a latency of 550 ms.
inline constexpr std::chrono::milliseconds kQuotaDelayMax{500};

// What a quota applies to.
enum class QuotaKind : uint8_t { kTopic, kGroup, kUser, kAddress };
inline constexpr std::array<std::string_view, 4> kQuotaKindNames = {"topic", "group", "user", "address"};
std::optional<QuotaKind> ParseQuotaKind(std::string_view name);
// The name of the quota that applies to each user or address without one of its own.
inline constexpr std::string_view kDefaultQuotaName = "*";

// One number for each limit of a quota. Messages and bytes are per second. A limit of 0 is unlimited.
struct QuotaValues {
  int64_t connections = 0;
  int64_t consume_bytes = 0;
  int64_t consume_messages = 0;
  int64_t send_bytes = 0;
  int64_t send_messages = 0;
  ORBITMQ_FIELDS(QuotaValues, ORBITMQ_OPTIONAL(connections), ORBITMQ_OPTIONAL(consume_bytes),
                 ORBITMQ_OPTIONAL(consume_messages), ORBITMQ_OPTIONAL(send_bytes),
                 ORBITMQ_OPTIONAL(send_messages))
};

struct Quota {
  std::string kind{};  // One of kQuotaKindNames.
  QuotaValues limits{};
  std::string name{};
  ORBITMQ_FIELDS(Quota, ORBITMQ_REQUIRED(kind), ORBITMQ_REQUIRED(limits), ORBITMQ_REQUIRED(name))
};

// UPDATE_QUOTA (900230). An absent limit stays as it is. A quota whose limits are all 0 is deleted.
struct UpdateQuotaRequestHeader {
  std::string kind{};
  std::string name{};
  std::optional<int64_t> send_messages{};
  std::optional<int64_t> send_bytes{};
  std::optional<int64_t> consume_messages{};
  std::optional<int64_t> consume_bytes{};
  std::optional<int64_t> connections{};
  ORBITMQ_FIELDS(UpdateQuotaRequestHeader, ORBITMQ_REQUIRED(kind), ORBITMQ_REQUIRED(name),
                 ORBITMQ_OPTIONAL(send_messages), ORBITMQ_OPTIONAL(send_bytes),
                 ORBITMQ_OPTIONAL(consume_messages), ORBITMQ_OPTIONAL(consume_bytes),
                 ORBITMQ_OPTIONAL(connections))
};

// Describes a limit, so that code can loop over all of them.
struct QuotaLimit {
  std::string_view name;  // As in mqadmin's options and in metric labels.
  std::string_view unit;
  int64_t QuotaValues::*value;
  std::optional<int64_t> UpdateQuotaRequestHeader::*update;
};
inline constexpr std::array<QuotaLimit, 5> kQuotaLimits = {{
    {"sendMessages", "messages sent per second", &QuotaValues::send_messages,
     &UpdateQuotaRequestHeader::send_messages},
    {"sendBytes", "bytes sent per second", &QuotaValues::send_bytes, &UpdateQuotaRequestHeader::send_bytes},
    {"consumeMessages", "messages consumed per second", &QuotaValues::consume_messages,
     &UpdateQuotaRequestHeader::consume_messages},
    {"consumeBytes", "bytes consumed per second", &QuotaValues::consume_bytes,
     &UpdateQuotaRequestHeader::consume_bytes},
    {"connections", "connections", &QuotaValues::connections, &UpdateQuotaRequestHeader::connections},
}};
// Indexes of kQuotaLimits. The byte limit follows the message limit of the same direction.
inline constexpr size_t kSendMessagesLimit = 0;
inline constexpr size_t kConsumeMessagesLimit = 2;
inline constexpr size_t kConnectionsLimit = 4;

// kInvalidArgument: the kind, name or a limit is invalid, or the limit does not apply to the kind.
Status CheckQuota(const Quota& quota);

// The file config/orbitmqQuotas.json, and the response to a replica's GET_QUOTAS (900231).
struct StoredQuotas {
  DataVersion data_version{};
  std::vector<Quota> quotas{};
  TableOrigin origin{};
  ORBITMQ_FIELDS(StoredQuotas, ORBITMQ_REQUIRED(data_version), ORBITMQ_OPTIONAL(quotas),
                 ORBITMQ_OPTIONAL(origin))
};

// GET_QUOTAS (900231) from a tool. A replica sends its table's DataVersion as the header instead.
struct GetQuotasRequestHeader {
  // These select the quotas that, in the last minute, have throttled this consumer group, or rejected a send
  // to this topic. Empty selects all.
  std::string throttled_group{};
  std::string rejected_topic{};
  ORBITMQ_FIELDS(GetQuotasRequestHeader, ORBITMQ_OPTIONAL(throttled_group), ORBITMQ_OPTIONAL(rejected_topic))
};

struct QuotaStatus {
  QuotaValues delayed{};   // Responses since the broker started, by the limit that caused the delay.
  bool inherited = false;  // The limits are those of the default quota.
  Quota quota{};
  QuotaValues rejected{};  // Requests, like `delayed`.
  QuotaValues used{};      // The rates of the last few seconds, and the current connections.
  ORBITMQ_FIELDS(QuotaStatus, ORBITMQ_OPTIONAL(delayed), ORBITMQ_OPTIONAL(inherited), ORBITMQ_REQUIRED(quota),
                 ORBITMQ_OPTIONAL(rejected), ORBITMQ_OPTIONAL(used))
};

struct QuotaStatusList {
  int64_t omitted = 0;  // The number of inherited entries that did not fit.
  std::vector<QuotaStatus> quotas{};
  ORBITMQ_FIELDS(QuotaStatusList, ORBITMQ_OPTIONAL(omitted), ORBITMQ_OPTIONAL(quotas))
};

}  // namespace orbitmq::proto
