// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// Common broker and NameServer responses. The ...Response functions build one; the Reply... functions also
// send it.

// Apache appends this to errors that its documentation explains. Tools and people search for the text.
inline constexpr std::string_view kFaq =
    "\nSee https://rocketmq.apache.org/docs/bestPractice/06FAQ for further details.";

inline Response ErrorResponse(int32_t code, std::string remark, Reason reason = Reason::kNone) {
  Response response{.code = code, .remark = std::move(remark), .ext = {}, .body = {}};
  proto::SetReason(response.ext, reason);
  return response;
}

// For a header or body that cannot be decoded. Apache responds with SYSTEM_ERROR and the exception text.
inline Response BadRequestResponse(const Status& why) {
  return ErrorResponse(proto::ResponseCode::kSystemError, std::string(why.text()));
}

// For a request that a limit has rejected. The remark starts with Apache's text, which operators search for.
inline Response BusyResponse(const Status& why) {
  return ErrorResponse(proto::ResponseCode::kSystemBusy,
                       "[OVERLOAD]system busy, start flow control for a while; " + std::string(why.text()));
}

inline Response BodyResponse(std::string body) {
  Response response;
  if (!body.empty()) response.body.emplace_back(std::move(body));
  return response;
}

template <class H>
Response HeaderResponse(const H& header, std::string body = {}) {
  Response response = BodyResponse(std::move(body));
  proto::EncodeHeader(header, response.ext);
  return response;
}

inline void ReplyError(ServerRequest& request, int32_t code, std::string remark,
                       Reason reason = Reason::kNone) {
  request.Reply(ErrorResponse(code, std::move(remark), reason));
}
inline void ReplyBadRequest(ServerRequest& request, const Status& why) {
  request.Reply(BadRequestResponse(why));
}
// Replies with SUCCESS. The remark is informational; clients ignore it.
inline void ReplyOk(ServerRequest& request, std::string remark = {}, Reason reason = Reason::kNone) {
  request.Reply(ErrorResponse(proto::ResponseCode::kSuccess, std::move(remark), reason));
}
inline void ReplyBody(ServerRequest& request, std::string body) {
  request.Reply(BodyResponse(std::move(body)));
}
template <class H>
void ReplyHeader(ServerRequest& request, const H& header, std::string body = {}) {
  request.Reply(HeaderResponse(header, std::move(body)));
}

// Decodes the header of a request. On failure it sends an error reply and returns nullopt.
template <class H>
std::optional<H> HeaderOrReply(ServerRequest& request) {
  auto header = proto::DecodeHeader<H>(request.command());
  if (header.ok()) return *std::move(header);
  ReplyBadRequest(request, header.status());
  return std::nullopt;
}

// Decodes the body of a request. On failure it sends an error reply and returns nullopt.
template <class Body>
std::optional<Body> BodyOrReply(ServerRequest& request) {
  auto body = proto::DecodeBody<Body>(request.command().body);
  if (body.ok()) return *std::move(body);
  ReplyBadRequest(request, body.status());
  return std::nullopt;
}

}  // namespace orbitmq::net
