// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/completion.h"
#include "common/message/consume_failure.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/headers/client.h"
#include "remoting/protocol/headers/message.h"
#include "remoting/protocol/headers/offset.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// The outcomes of a pull that are not errors: codes 0, 19, 20 and 21.
enum class PullStatus : uint8_t { kFound, kNoNewMessage, kNoMatchedMessage, kOffsetIllegal };

struct PullReply {
  PullStatus status = PullStatus::kNoNewMessage;
  proto::PullMessageResponseHeader header;
  Bytes body;                 // For kFound: concatenated records (common/message/message_codec.h).
  bool offset_reset = false;  // For kOffsetIllegal: the broker names an offset reset as the cause.
};

struct LockReply {
  std::set<MessageQueue> granted;  // The requested queues that the client now holds.
  // See remoting/protocol/bodies/groups/lock_epochs.h. Empty if the broker did not send them.
  std::string epoch;
  std::string previous_epoch;
};

// Whether a send carries one message, a batch, or a request-reply response.
enum class SendKind : uint8_t { kSingle, kBatch, kReply };

struct SendReply {
  // SUCCESS, FLUSH_DISK_TIMEOUT, FLUSH_SLAVE_TIMEOUT or SLAVE_NOT_AVAILABLE. The message is stored in all
  // four cases.
  int32_t code = 0;
  proto::SendMessageResponseHeader header;
};

// Client requests to a broker. Calls complete like RpcClient::Call, except that a broker error code becomes a
// Status with that wire_code. A send that fails with kUnknown has Persisted::kMaybe. Threads: any;
// completions run on the RpcClient's loop. The client must outlive the stub.
class BrokerStub final {
 public:
  explicit BrokerStub(RpcClient& rpc) : rpc_(rpc) {}

  // Sends with the V2 header (code 310, or 320 for batches).
  void Send(const Endpoint& to, const proto::SendMessageRequestHeader& header, SendKind kind, BytesChain body,
            Duration timeout, Completion<SendReply> done) {
    SendEncoded(to, EncodeSend(header, kind, std::move(body)), timeout, std::move(done));
  }
  // A faster Send, for producers: the header is copied only into the frame, and `done` needs no allocation.
  template <class OnReply>
  void SendFast(const Endpoint& to, const proto::SendMessageRequestHeaderView& header, SendKind kind,
                BytesChain body, Duration timeout, OnReply done) {
    SendEncoded(to, EncodeSend(header, kind, std::move(body)), timeout, std::move(done));
  }
  // Calls `sent` when the request has left this process or has been dropped.
  void SendOneway(const Endpoint& to, const proto::SendMessageRequestHeaderView& header, SendKind kind,
                  BytesChain body, Completion<Done> sent);
  void Pull(const Endpoint& to, const proto::PullMessageRequestHeader& header, Duration timeout,
            Completion<PullReply> done);
  void SendBack(const Endpoint& to, const proto::ConsumerSendMsgBackRequestHeader& header,
                const ConsumeFailure& failure, Duration timeout, Completion<Done> done);

  // Commits or rolls back a transaction, or leaves it open. `remark` explains, for the broker's log, why it
  // is left open. Brokers do not respond in that case, so `done` is called as soon as the request has been
  // written.
  void EndTransaction(const Endpoint& to, const proto::EndTransactionRequestHeader& header,
                      std::string remark, Duration timeout, Completion<Done> done);
  // Cancels a timer message that has not been delivered yet.
  void RecallMessage(const Endpoint& to, const proto::RecallMessageRequestHeader& header, Duration timeout,
                     Completion<Done> done);

  void Heartbeat(const Endpoint& to, Bytes encoded_body, Duration timeout, Completion<Done> done);
  void UnregisterClient(const Endpoint& to, const proto::UnregisterClientRequestHeader& header,
                        Duration timeout, Completion<Done> done);
  // The client ids of a group; SYSTEM_ERROR if the group has no member.
  void GetConsumerList(const Endpoint& to, const std::string& group, Duration timeout,
                       Completion<std::vector<std::string>> done);
  // Acquires or renews an ordered consumer's queue locks.
  void LockQueues(const Endpoint& to, const proto::LockBatchRequestBody& body, Duration timeout,
                  Completion<LockReply> done);
  void UnlockQueues(const Endpoint& to, const proto::UnlockBatchRequestBody& body, Duration timeout,
                    Completion<Done> done);

  // Returns nullopt only if the broker has no offset for this group and queue; every failure is a Status. If
  // a network error were reported as "no offset", a consumer would skip messages.
  void QueryConsumerOffset(const Endpoint& to, const proto::QueryConsumerOffsetRequestHeader& header,
                           Duration timeout, Completion<std::optional<int64_t>> done);
  // Fails with kFailedPrecondition if the broker ignored the commit, because no pull has received the group's
  // last offset reset yet.
  void UpdateConsumerOffset(const Endpoint& to, const proto::UpdateConsumerOffsetRequestHeader& header,
                            Duration timeout, Completion<Done> done);
  void GetMaxOffset(const Endpoint& to, const std::string& topic, int32_t queue_id, Duration timeout,
                    Completion<int64_t> done);
  void GetMinOffset(const Endpoint& to, const std::string& topic, int32_t queue_id, Duration timeout,
                    Completion<int64_t> done);
  // Returns the offset of the first message that was stored at or after the given time.
  void SearchOffset(const Endpoint& to, const proto::SearchOffsetRequestHeader& header, Duration timeout,
                    Completion<int64_t> done);

 private:
  template <class Header>
  RpcClient::Encoded EncodeSend(const Header& header, SendKind kind, BytesChain body);
  static Result<SendReply> ParseSendReply(const Result<proto::CommandView>& reply);
  template <class OnReply>
  void SendEncoded(const Endpoint& to, RpcClient::Encoded request, Duration timeout, OnReply done) {
    rpc_.CallEncoded(
        to, std::move(request), timeout,
        [done = std::move(done)](Result<proto::CommandView> reply) mutable { done(ParseSendReply(reply)); });
  }

  RpcClient& rpc_;
};

}  // namespace orbitmq::net
