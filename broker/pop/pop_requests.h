// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/clients/request_filters.h"
#include "broker/pop/lite_requests.h"
#include "broker/pop/pop_leases.h"
#include "broker/service/master_services.h"
#include "common/filter/message_filter.h"
#include "common/message/consume_failure.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/rpc/rpc_server.h"

// Decoding and stateless validation of pop requests. Threads: any.
namespace orbitmq::broker {

// A request that searches queues for messages.
struct PopPoll {
  enum class Kind : uint8_t { kPop, kPeek, kNotification, kCountWaiting };
  Kind kind = Kind::kPop;
  std::string group{};
  std::string topic{};
  QueueId queue_id = 0;  // Negative: all queues.
  int32_t messages_max = 1;
  Millis invisible{};
  MonoTime deadline{};
  bool from_first = true;
  FilterRef filter{};
  std::string expression{};  // The text of `filter`.
  size_t filter_bytes = 0;   // The estimated memory of the filter.
  bool ordered = false;
  std::string attempt_id{};
  std::string lease_holder{};  // A client id, or empty.
  bool wake_one = false;       // See proto::kWakeOneKey.
  // Set for a pop of the lite topics below `topic`: LiteClient::Name::client_id.
  std::optional<std::string> lite_client{};
  std::string lite_user{};  // LiteClient::Name::user.
  bool one_each = false;    // See proto::kOneEachKey.
};

// Messages of one queue whose receipt handles have the same popTime.
struct PopReceipt {
  std::string group{};
  QueueKey queue{};
  int64_t pop_ms = 0;
  std::vector<int64_t> offsets{};

  OffsetKey key() const { return {group, queue.topic, queue.queue_id}; }
};
using PopAcks = std::vector<PopReceipt>;

struct PopRenewal {
  PopReceipt receipt{};  // Holds exactly one offset.
  int32_t revive_queue = 0;
  Millis invisible{};
  bool skip_retry_count = false;
  ConsumeFailure failure{};
};

// An operator's request to end deliveries early.
struct PopRelease {
  std::string group{};
  std::vector<proto::InFlightDelivery> messages{};
};

struct PopLeaseUpdate {
  LeaseHolder::Name holder{};
  proto::LeaseAction action{};
  std::vector<proto::InFlightDelivery> messages{};
};

using PopOperation = std::variant<PopPoll, PopAcks, PopRenewal, PopRelease, PopLeaseUpdate, LiteChanges,
                                  proto::GetInFlightRequestHeader>;

// If the request is invalid, replies with an error and returns nullopt. Blocks only for
// LITE_SUBSCRIPTION_CTL.
std::optional<PopOperation> DecodePopOrReply(net::ServerRequest& request, const MasterService::Broker& broker,
                                             store::MessageStore& store, const RequestFilters& filters);

// Returns the topic. If the group may not read it, replies with an error and returns null.
TopicRef PollTopicOrReply(net::ServerRequest& request, const PopPoll& poll,
                          const MasterService::Broker& broker);

// Rejects a request that this broker cannot serve now, although another broker might.
void ReplyPopUnavailable(net::ServerRequest& request, const Status& error);

}  // namespace orbitmq::broker
