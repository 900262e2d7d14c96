// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "broker/grpc/client_session.h"
#include "remoting/grpc/service_schema.h"

// The subscriptions of lite consumers. Only the masters keep them, because no endpoint sees all calls of a
// client. Threads: the session's executor.
namespace orbitmq::broker::grpc {

// Sends the change to every master of the parent. A partial change succeeds if the masters to which its lite
// topics hash accept it. The others catch up when the client next sends its whole set.
Async<pb::StatusResponse> SyncLiteSubscription(ClientSession& session, net::GrpcRequest& rpc,
                                               pb::SyncLiteSubscriptionRequest request);
// For a client that has shut down. Does nothing unless `group` is a lite group.
Async<Done> EndLiteSubscriptions(ClientSession& session, TopicMaster master, std::string group);

// Fails with ILLEGAL_CONSUMER_GROUP for an ordinary group, and with ILLEGAL_TOPIC for another parent.
Status CheckLiteBinding(std::string_view group, const proto::SubscriptionGroupConfig& config,
                        std::string_view topic);
// TOPIC_NOT_FOUND, because a parent topic is never created automatically.
Status NoParentTopic(std::string_view topic);

}  // namespace orbitmq::broker::grpc
