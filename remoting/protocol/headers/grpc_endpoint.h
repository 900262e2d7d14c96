// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "remoting/protocol/field_table.h"

// OrbitMQ extensions that a gRPC endpoint sends to masters. Apache's broker ignores the fields and rejects
// the requests. Format: docs/internals/wire-format/grpc.md "Extensions".
namespace orbitmq::proto {

// In HEART_BEAT, as "true" or "false". Their presence marks a gRPC client.
inline constexpr std::string_view kHasTelemetryKey = "orbitmqTelemetry";
inline constexpr std::string_view kUsesTransactionsKey = "orbitmqTransactions";
// In NOTIFICATION: the sender will pop, so one message need not wake all of the group's waiters.
inline constexpr std::string_view kWakeOneKey = "orbitmqWakeOne";
// In NOTIFICATION: waits for the lite topics of this client id, instead of the topic's queues.
inline constexpr std::string_view kLiteClientKey = "orbitmqLiteClient";
// In POP_LITE_MESSAGE: the response holds at most one message of each lite topic.
inline constexpr std::string_view kOneEachKey = "orbitmqOneEach";
// In POP_MESSAGE and POP_LITE_MESSAGE: the client id for which UPDATE_LEASE may lease the messages.
inline constexpr std::string_view kLeaseHolderKey = "orbitmqLeaseHolder";

// A lease ends this long after its holder's last heartbeat.
inline constexpr std::chrono::seconds kLeaseTimeout{60};
// As in Apache's proxy, a listener that hangs for this long loses its message.
inline constexpr std::chrono::hours kLeaseTimeMax{3};
// When a replica group has been absent for this long, endpoints tell clients to stop repeating their
// acknowledgements. No lease may survive such an outage, or heartbeats would hide those messages for hours.
inline constexpr std::chrono::minutes kLeaseOutageMax{5};

enum class LeaseAction : int32_t {
  kExtend = 0,     // The client has sent a heartbeat.
  kRelease = 1,    // The client has shut down, so its messages return without using up an attempt.
  kBegin = 2,      // The listed messages have reached the client.
  kStopPolls = 3,  // The endpoint is stopping, so the group's parked pops on this connection end.
};

// UPDATE_LEASE (900238). For kBegin, the body is an InFlightDeliveryList.
struct UpdateLeaseRequestHeader {
  std::string consumer_group{};
  std::string client_id{};
  int32_t action = 0;  // A LeaseAction.
  ORBITMQ_FIELDS(UpdateLeaseRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(client_id),
                 ORBITMQ_REQUIRED(action))
};

// REPORT_GRPC_USE (900239): what an endpoint has seen of a client, for the diagnoses of mqadmin.
struct ReportGrpcUseRequestHeader {
  std::string topic{};
  std::string consumer_group{};  // Empty for a producer.
  std::string client_namespace{};
  std::optional<std::string> oversized_id{};  // A large message that the consumer has failed to receive.
  int64_t oversized_bytes = 0;
  ORBITMQ_FIELDS(ReportGrpcUseRequestHeader, ORBITMQ_REQUIRED(topic), ORBITMQ_OPTIONAL(consumer_group),
                 ORBITMQ_OPTIONAL(client_namespace), ORBITMQ_OPTIONAL(oversized_id),
                 ORBITMQ_OPTIONAL(oversized_bytes))
};

// CLAIM_TOPIC (900270): sets the topic's attribute grpc.namespace to `owner`, unless it is set.
struct ClaimTopicRequestHeader {
  std::string topic{};
  std::string owner{};
  int32_t new_queue_nums = 0;  // If positive, a missing topic is created as if by a send.
  ORBITMQ_FIELDS(ClaimTopicRequestHeader, ORBITMQ_REQUIRED(topic), ORBITMQ_REQUIRED(owner),
                 ORBITMQ_OPTIONAL(new_queue_nums))
};

struct ClaimTopicResponseHeader {
  std::string owner{};  // The attribute's value after the request.
  ORBITMQ_FIELDS(ClaimTopicResponseHeader, ORBITMQ_REQUIRED(owner))
};

}  // namespace orbitmq::proto
