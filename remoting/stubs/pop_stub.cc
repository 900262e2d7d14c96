// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/pop_stub.h"

#include <utility>

#include "remoting/protocol/headers/failure_fields.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {
namespace {

using proto::MakeRequest;
using proto::RequestCode;
using proto::ResponseCode;

Completion<proto::CommandView> ExpectPopReply(Completion<PopReply> done) {
  return [done = std::move(done)](Result<proto::CommandView> reply) mutable {
    if (!reply.ok()) return done(reply.status());
    auto header = proto::DecodeHeader<proto::PopMessageResponseHeader>(*reply);
    if (reply->code == ResponseCode::kPollingTimeout || reply->code == ResponseCode::kPullNotFound) {
      return done(header.ok() ? PopReply{.header = *std::move(header)} : PopReply{});
    }
    if (reply->code != ResponseCode::kSuccess) return done(proto::StatusFromResponse(proto::ToOwned(*reply)));
    if (!header.ok())
      return done(Status(StatusCode::kCorrupt, header.status().text()).Annotate("pop response"));
    done(PopReply{*std::move(header), Bytes::Copy(reply->body)});
  };
}

}  // namespace

void PopStub::Pop(const Endpoint& to, const proto::PopMessageRequestHeaderView& header, Duration timeout,
                  Completion<PopReply> done) {
  rpc_.CallEncoded(to, Encode(rpc_, RequestCode::kPopMessage, header, proto::NameForm::kLong), timeout,
                   ExpectPopReply(std::move(done)));
}

void PopStub::PopLite(const Endpoint& to, const proto::PopLiteMessageRequestHeader& header, Duration timeout,
                      Completion<PopReply> done) {
  rpc_.CallEncoded(to, Encode(rpc_, RequestCode::kPopLiteMessage, header, proto::NameForm::kLong), timeout,
                   ExpectPopReply(std::move(done)));
}

void PopStub::ChangeLiteSubscriptions(const Endpoint& to, const proto::LiteSubscriptionChanges& changes,
                                      Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kLiteSubscriptionCtl, proto::EncodeBody(changes)), timeout,
         std::move(done));
}

void PopStub::Peek(const Endpoint& to, const proto::PeekMessageRequestHeader& header, Duration timeout,
                   Completion<PopReply> done) {
  rpc_.CallEncoded(to, Encode(rpc_, RequestCode::kPeekMessage, header, proto::NameForm::kLong), timeout,
                   ExpectPopReply(std::move(done)));
}

void PopStub::Ack(const Endpoint& to, const proto::AckMessageRequestHeaderView& header, Duration timeout,
                  Completion<Done> done) {
  rpc_.CallEncoded(to, Encode(rpc_, RequestCode::kAckMessage, header, proto::NameForm::kLong), timeout,
                   [done = std::move(done)](const Result<proto::CommandView>& reply) mutable {
                     const Status status =
                         reply.ok() ? proto::StatusFromResponse(reply->code, reply->remark) : reply.status();
                     done(ToResult(status));
                   });
}

void PopStub::AckBatch(const Endpoint& to, const proto::BatchAcks& acks, Duration timeout,
                       Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kBatchAckMessage, proto::EncodeBatchAcks(acks)), timeout,
         std::move(done));
}

void PopStub::ChangeInvisibleTime(const Endpoint& to, const proto::ChangeInvisibleTimeRequestHeader& header,
                                  const ConsumeFailure& failure, Duration timeout,
                                  Completion<proto::ChangeInvisibleTimeResponseHeader> done) {
  rpc_.Call(to,
            proto::WithFailureFields(MakeRequest(RequestCode::kChangeMessageInvisibletime, header), failure),
            timeout, ExpectHeader(std::move(done)));
}

void PopStub::Notification(const Endpoint& to, const proto::NotificationRequestHeader& header,
                           Duration timeout, Completion<proto::NotificationResponseHeader> done) {
  rpc_.Call(to, MakeRequest(RequestCode::kNotification, header), timeout, ExpectHeader(std::move(done)));
}

void PopStub::QueryAssignment(const Endpoint& to, const proto::QueryAssignmentRequestBody& body,
                              Duration timeout, Completion<proto::QueryAssignmentResponseBody> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kQueryAssignment, proto::EncodeBody(body)), timeout,
         std::move(done));
}

}  // namespace orbitmq::net
