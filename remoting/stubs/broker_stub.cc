// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/broker_stub.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "remoting/protocol/bodies/groups/lock_epochs.h"
#include "remoting/protocol/headers/failure_fields.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {
namespace {

using proto::MakeRequest;
using proto::RequestCode;
using proto::ResponseCode;

// Apache's protocol reports a server-side offset reset only through these remarks.
constexpr std::string_view kPullResetRemark = "OFFSET_RESET";
constexpr std::string_view kCommitIgnoredRemark = "Offset has been previously reset";

int32_t CodeOf(SendKind kind) {
  if (kind == SendKind::kReply) return RequestCode::kSendReplyMessageV2;
  return kind == SendKind::kBatch ? RequestCode::kSendBatchMessage : RequestCode::kSendMessageV2;
}

bool IsStoredCode(int32_t code) {
  return code == ResponseCode::kSuccess || code == ResponseCode::kFlushDiskTimeout ||
         code == ResponseCode::kFlushSlaveTimeout || code == ResponseCode::kSlaveNotAvailable;
}

std::optional<PullStatus> PullStatusOf(int32_t code) {
  switch (code) {
    case ResponseCode::kSuccess:
      return PullStatus::kFound;
    case ResponseCode::kPullNotFound:
      return PullStatus::kNoNewMessage;
    case ResponseCode::kPullRetryImmediately:
      return PullStatus::kNoMatchedMessage;
    case ResponseCode::kPullOffsetMoved:
      return PullStatus::kOffsetIllegal;
    default:
      return std::nullopt;
  }
}

Result<PullReply> ParsePullReply(const Result<proto::CommandView>& reply) {
  if (!reply.ok()) return reply.status();
  const auto status = PullStatusOf(reply->code);
  if (!status) return proto::StatusFromResponse(proto::ToOwned(*reply));
  auto header = proto::DecodeHeader<proto::PullMessageResponseHeader>(*reply);
  if (!header.ok()) return Status(StatusCode::kCorrupt, header.status().text()).Annotate("pull response");
  return PullReply{*status, *std::move(header), Bytes::Copy(reply->body), reply->remark == kPullResetRemark};
}

}  // namespace

template <class Header>
RpcClient::Encoded BrokerStub::EncodeSend(const Header& header, SendKind kind, BytesChain body) {
  return Encode(rpc_, CodeOf(kind), header, proto::NameForm::kShort, std::move(body));
}
template RpcClient::Encoded BrokerStub::EncodeSend(const proto::SendMessageRequestHeader&, SendKind,
                                                   BytesChain);
template RpcClient::Encoded BrokerStub::EncodeSend(const proto::SendMessageRequestHeaderView&, SendKind,
                                                   BytesChain);

Result<SendReply> BrokerStub::ParseSendReply(const Result<proto::CommandView>& reply) {
  if (!reply.ok()) {
    const bool maybe = reply.status().code() == StatusCode::kUnknown;
    return reply.status().WithPersisted(maybe ? Persisted::kMaybe : Persisted::kNo);
  }
  if (!IsStoredCode(reply->code)) return proto::StatusFromResponse(proto::ToOwned(*reply));
  auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(*reply);
  if (!header.ok()) {
    return Status(StatusCode::kCorrupt, header.status().text())
        .Annotate("send response")
        .WithPersisted(Persisted::kYes);
  }
  return SendReply{reply->code, *std::move(header)};
}

void BrokerStub::SendOneway(const Endpoint& to, const proto::SendMessageRequestHeaderView& header,
                            SendKind kind, BytesChain body, Completion<Done> sent) {
  const int32_t code = CodeOf(kind);
  proto::Command request = MakeRequest(code, header, proto::SendNameForm(code));
  request.body = std::move(body);
  (void)rpc_.Oneway(to, std::move(request), std::move(sent));  // `sent` receives the errors too.
}

void BrokerStub::Pull(const Endpoint& to, const proto::PullMessageRequestHeader& header, Duration timeout,
                      Completion<PullReply> done) {
  rpc_.CallEncoded(
      to, Encode(rpc_, RequestCode::kPullMessage, header, proto::NameForm::kLong), timeout,
      [done = std::move(done)](Result<proto::CommandView> reply) mutable { done(ParsePullReply(reply)); });
}

void BrokerStub::SendBack(const Endpoint& to, const proto::ConsumerSendMsgBackRequestHeader& header,
                          const ConsumeFailure& failure, Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, proto::WithFailureFields(MakeRequest(RequestCode::kConsumerSendMsgBack, header), failure),
         timeout, std::move(done));
}

void BrokerStub::EndTransaction(const Endpoint& to, const proto::EndTransactionRequestHeader& header,
                                std::string remark, Duration timeout, Completion<Done> done) {
  proto::Command request = MakeRequest(RequestCode::kEndTransaction, header);
  request.remark = std::move(remark);
  if (header.commit_or_rollback == 0) {
    const Status written = rpc_.Oneway(to, std::move(request));
    return written.ok() ? done(Done{}) : done(written);
  }
  Invoke<Done>(rpc_, to, std::move(request), timeout, [done = std::move(done)](Result<Done> reply) mutable {
    // For a send, this code means that the message was stored. Here it means that the broker is a slave.
    if (reply.status().wire_code() != ResponseCode::kSlaveNotAvailable) return done(std::move(reply));
    done(Status(StatusCode::kUnavailable, reply.status().text())
             .WithWireCode(ResponseCode::kSlaveNotAvailable)
             .WithRetriable(true));
  });
}

void BrokerStub::RecallMessage(const Endpoint& to, const proto::RecallMessageRequestHeader& header,
                               Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kRecallMessage, header), timeout, std::move(done));
}

void BrokerStub::Heartbeat(const Endpoint& to, Bytes encoded_body, Duration timeout, Completion<Done> done) {
  proto::Command request = BareRequest(RequestCode::kHeartBeat);
  request.body.push_back(std::move(encoded_body));
  Invoke(rpc_, to, std::move(request), timeout, std::move(done));
}

void BrokerStub::UnregisterClient(const Endpoint& to, const proto::UnregisterClientRequestHeader& header,
                                  Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kUnregisterClient, header), timeout, std::move(done));
}

void BrokerStub::GetConsumerList(const Endpoint& to, const std::string& group, Duration timeout,
                                 Completion<std::vector<std::string>> done) {
  proto::GetConsumerListByGroupRequestHeader header;
  header.consumer_group = group;
  rpc_.Call(to, MakeRequest(RequestCode::kGetConsumerListByGroup, header), timeout,
            ExpectReply<std::vector<std::string>>(
                std::move(done), [](const proto::Command& reply) -> Result<std::vector<std::string>> {
                  auto body =
                      proto::DecodeBody<proto::GetConsumerListByGroupResponseBody>(reply.JoinedBody().view());
                  if (!body.ok()) return body.status().Annotate("consumer list");
                  return std::move(body->consumer_id_list);
                }));
}

void BrokerStub::LockQueues(const Endpoint& to, const proto::LockBatchRequestBody& body, Duration timeout,
                            Completion<LockReply> done) {
  proto::Command request = BareRequest(RequestCode::kLockBatchMq);
  request.body.emplace_back(proto::EncodeBody(body));
  const auto parse = [](const proto::Command& reply) -> Result<LockReply> {
    auto locked = proto::DecodeBody<proto::LockBatchResponseBody>(reply.JoinedBody().view());
    if (!locked.ok()) return locked.status().Annotate("list of locked queues");
    const auto field = [&reply](std::string_view key) {
      const std::string* value = reply.ext.Find(key);
      return value == nullptr ? std::string() : *value;
    };
    return LockReply{std::move(locked->lock_ok_mq_set), field(proto::kLockEpochKey),
                     field(proto::kPreviousLockEpochKey)};
  };
  rpc_.Call(to, std::move(request), timeout, ExpectReply<LockReply>(std::move(done), parse));
}

void BrokerStub::UnlockQueues(const Endpoint& to, const proto::UnlockBatchRequestBody& body, Duration timeout,
                              Completion<Done> done) {
  proto::Command request = BareRequest(RequestCode::kUnlockBatchMq);
  request.body.emplace_back(proto::EncodeBody(body));
  Invoke(rpc_, to, std::move(request), timeout, std::move(done));
}

void BrokerStub::QueryConsumerOffset(const Endpoint& to,
                                     const proto::QueryConsumerOffsetRequestHeader& header, Duration timeout,
                                     Completion<std::optional<int64_t>> done) {
  rpc_.Call(to, MakeRequest(RequestCode::kQueryConsumerOffset, header), timeout,
            [done = std::move(done)](Result<proto::Command> reply) mutable {
              if (!reply.ok()) return done(reply.status());
              if (reply->code == ResponseCode::kQueryNotFound) return done(std::optional<int64_t>());
              const Status status = proto::StatusFromResponse(*reply);
              if (!status.ok()) return done(status);
              auto decoded = proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(*reply);
              if (!decoded.ok()) return done(Status(StatusCode::kCorrupt, decoded.status().text()));
              done(std::optional<int64_t>(decoded->offset));
            });
}

void BrokerStub::UpdateConsumerOffset(const Endpoint& to,
                                      const proto::UpdateConsumerOffsetRequestHeader& header,
                                      Duration timeout, Completion<Done> done) {
  const auto check_applied = [](const proto::Command& reply) -> Result<Done> {
    if (reply.remark != kCommitIgnoredRemark) return Done{};
    return Status(StatusCode::kFailedPrecondition,
                  "the broker ignored the commit because the group's offset has been reset; continue to "
                  "consume from the new offset");
  };
  rpc_.Call(to, MakeRequest(RequestCode::kUpdateConsumerOffset, header), timeout,
            ExpectReply<Done>(std::move(done), check_applied));
}

void BrokerStub::GetMaxOffset(const Endpoint& to, const std::string& topic, int32_t queue_id,
                              Duration timeout, Completion<int64_t> done) {
  proto::GetMaxOffsetRequestHeader header;
  header.topic = topic;
  header.queue_id = queue_id;
  rpc_.Call(to, MakeRequest(RequestCode::kGetMaxOffset, header), timeout,
            ExpectField(&proto::GetMaxOffsetResponseHeader::offset, std::move(done)));
}

void BrokerStub::GetMinOffset(const Endpoint& to, const std::string& topic, int32_t queue_id,
                              Duration timeout, Completion<int64_t> done) {
  proto::GetMinOffsetRequestHeader header;
  header.topic = topic;
  header.queue_id = queue_id;
  // Brokers return -1 for a BatchCQ queue that has never held a message. Its first offset will be 0.
  Completion<int64_t> clamp = [done = std::move(done)](Result<int64_t> offset) mutable {
    if (offset.ok()) *offset = std::max<int64_t>(*offset, 0);
    done(std::move(offset));
  };
  rpc_.Call(to, MakeRequest(RequestCode::kGetMinOffset, header), timeout,
            ExpectField(&proto::GetMinOffsetResponseHeader::offset, std::move(clamp)));
}

void BrokerStub::SearchOffset(const Endpoint& to, const proto::SearchOffsetRequestHeader& header,
                              Duration timeout, Completion<int64_t> done) {
  rpc_.Call(to, MakeRequest(RequestCode::kSearchOffsetByTimestamp, header), timeout,
            ExpectField(&proto::SearchOffsetResponseHeader::offset, std::move(done)));
}

}  // namespace orbitmq::net
