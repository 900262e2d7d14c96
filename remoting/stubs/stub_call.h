// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <type_traits>
#include <utility>

#include "common/base/completion.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/rpc/request_kind.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/config_reply.h"

namespace orbitmq::net {

// Converts a call's response to the stub's result type. An error code becomes a Status with the wire code; a
// header or body that cannot be decoded becomes kCorrupt. `parse` is called only for successful responses.
template <class T, class Parse>
Completion<proto::Command> ExpectReply(Completion<T> done, Parse parse) {
  return [done = std::move(done), parse = std::move(parse)](Result<proto::Command> reply) mutable {
    if (!reply.ok()) return done(reply.status());
    const Status status = proto::StatusFromResponse(*reply);
    if (!status.ok()) return done(status);
    done(parse(*reply));
  };
}

// For replies without content.
inline Completion<proto::Command> ExpectSuccess(Completion<Done> done) {
  return ExpectReply<Done>(std::move(done), [](const proto::Command&) { return Result<Done>(Done{}); });
}

// "not set any response code" is treated as an empty remark: it is the default remark of Apache's servers.
inline Completion<proto::Command> ExpectConfigReply(Completion<ConfigReply> done) {
  return ExpectReply<ConfigReply>(std::move(done), [](const proto::Command& reply) {
    return ConfigReply{reply.remark == "not set any response code" ? std::string() : reply.remark,
                       proto::ReasonOf(reply) == Reason::kUnknownConfigKey};
  });
}

template <class Header>
Completion<proto::Command> ExpectHeader(Completion<Header> done) {
  return ExpectReply<Header>(std::move(done), [](const proto::Command& reply) -> Result<Header> {
    auto header = proto::DecodeHeader<Header>(reply);
    if (!header.ok()) return Status(StatusCode::kCorrupt, header.status().text()).Annotate("response");
    return header;
  });
}

// Returns one field of the reply's header.
template <class Header, class T>
Completion<proto::Command> ExpectField(T Header::*field, Completion<T> done) {
  return ExpectHeader<Header>([field, done = std::move(done)](Result<Header> header) mutable {
    if (!header.ok()) return done(header.status());
    done(*header.*field);
  });
}

template <class Body>
Completion<proto::Command> ExpectBody(Completion<Body> done) {
  return ExpectReply<Body>(std::move(done), [](const proto::Command& reply) {
    return proto::DecodeBody<Body>(reply.JoinedBody().view());
  });
}

// Sends the request. `done` gets the decoded body of a successful reply, or Done if T is Done.
template <class T>
void Invoke(RpcClient& rpc, const Endpoint& to, proto::Command request, Duration timeout,
            Completion<T> done) {
  if constexpr (std::is_same_v<T, Done>) {
    rpc.Call(to, std::move(request), timeout, ExpectSuccess(std::move(done)));
  } else {
    rpc.Call(to, std::move(request), timeout, ExpectBody<T>(std::move(done)));
  }
}

inline Completion<proto::Command> ExpectText(Completion<std::string> done) {
  return ExpectReply<std::string>(std::move(done), [](const proto::Command& reply) {
    return Result<std::string>(std::string(reply.JoinedBody().view()));
  });
}

// Builds a request whose header has a single name field.
template <class Header>
proto::Command NameRequest(int32_t code, std::string Header::*member, const std::string& name) {
  Header header;
  header.*member = name;
  return proto::MakeRequest(code, header);
}

// Has the broker audit a request that it would otherwise take for a client's routine traffic.
inline proto::Command ByOperator(proto::Command request) {
  request.ext.Set(kByOperatorField, "true");
  return request;
}

// Allows a multi-frame response from OrbitMQ servers. Use it for responses that grow with the number of
// topics, groups or members.
inline proto::Command AllowMultiFrameResponse(proto::Command request) {
  request.flag |= proto::kFlagInParts;
  return request;
}

// A request without header fields.
inline proto::Command BareRequest(int32_t code, std::string body = {}) {
  proto::Command request;
  request.code = code;
  if (!body.empty()) request.body.push_back(Bytes(std::move(body)));
  return request;
}

// Encodes the header directly into the frame, unless a signer needs its fields first.
template <class Header>
RpcClient::Encoded Encode(RpcClient& rpc, int32_t code, const Header& header, proto::NameForm form,
                          BytesChain body = {}) {
  const RequestSigner& sign = rpc.signer();
  proto::Command command = sign ? proto::MakeRequest(code, header, form) : BareRequest(code);
  command.opaque = rpc.NextOpaque();
  command.body = std::move(body);
  if (sign) sign(command);
  auto head = sign ? proto::EncodeFrameHead(command, rpc.serialize())
                   : proto::EncodeFrameHead(command, header, rpc.serialize(), form);
  return {code, command.opaque, std::move(head), std::move(command.body)};
}

}  // namespace orbitmq::net
