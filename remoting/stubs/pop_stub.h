// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "common/base/completion.h"
#include "common/message/consume_failure.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/headers/pop.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

struct PopReply {
  proto::PopMessageResponseHeader header{};
  Bytes body{};  // Concatenated records (common/message/message_codec.h); empty if there are no messages.
};

// Pop requests to a broker. Calls complete like those of BrokerStub. An empty result is not an error, but
// POLLING_FULL is (kBusy). Threads: any; completions run on the RpcClient's loop. The client must outlive the
// stub.
class PopStub final {
 public:
  explicit PopStub(RpcClient& rpc) : rpc_(rpc) {}

  void Pop(const Endpoint& to, const proto::PopMessageRequestHeaderView& header, Duration timeout,
           Completion<PopReply> done);
  void PopLite(const Endpoint& to, const proto::PopLiteMessageRequestHeader& header, Duration timeout,
               Completion<PopReply> done);
  void ChangeLiteSubscriptions(const Endpoint& to, const proto::LiteSubscriptionChanges& changes,
                               Duration timeout, Completion<Done> done);
  void Peek(const Endpoint& to, const proto::PeekMessageRequestHeader& header, Duration timeout,
            Completion<PopReply> done);
  void Ack(const Endpoint& to, const proto::AckMessageRequestHeaderView& header, Duration timeout,
           Completion<Done> done);
  void AckBatch(const Endpoint& to, const proto::BatchAcks& acks, Duration timeout, Completion<Done> done);
  void ChangeInvisibleTime(const Endpoint& to, const proto::ChangeInvisibleTimeRequestHeader& header,
                           const ConsumeFailure& failure, Duration timeout,
                           Completion<proto::ChangeInvisibleTimeResponseHeader> done);
  void Notification(const Endpoint& to, const proto::NotificationRequestHeader& header, Duration timeout,
                    Completion<proto::NotificationResponseHeader> done);
  void QueryAssignment(const Endpoint& to, const proto::QueryAssignmentRequestBody& body, Duration timeout,
                       Completion<proto::QueryAssignmentResponseBody> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
