// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/limits.h"
#include "remoting/rpc/server_connection.h"

namespace orbitmq::net {
namespace {

// Splits a body that is too large for one frame. Returns complete frames for the leading parts and leaves the
// remainder in `command`.
BytesChain SplitParts(proto::Command& command, proto::SerializeType serialize) {
  BytesChain frames;
  size_t left = ChainBytes(command.body);
  if (left <= limits::kTablePartBytes) return frames;
  BytesChain rest;
  proto::Command part;
  part.code = command.code;
  part.flag = command.flag | proto::kFlagInParts;
  part.opaque = command.opaque;
  for (Bytes& piece : command.body) {
    size_t begin = 0;
    while (left > limits::kTablePartBytes && begin < piece.size()) {
      part.body = {piece.Slice(begin, std::min(piece.size() - begin, limits::kTablePartBytes))};
      begin += part.body[0].size();
      left -= part.body[0].size();
      auto frame = proto::EncodeFrame(part, serialize);
      ORBITMQ_CHECK(frame.ok(), "a body part must fit in a frame");
      for (Bytes& bytes : *frame) frames.push_back(std::move(bytes));
    }
    if (begin < piece.size()) rest.push_back(piece.Slice(begin, piece.size() - begin));
  }
  command.body = std::move(rest);
  return frames;
}

}  // namespace

ServerRequest::ServerRequest(std::unique_ptr<Rep> rep) : rep_(std::move(rep)) {}
ServerRequest::ServerRequest(ServerRequest&&) noexcept = default;

ServerRequest& ServerRequest::operator=(ServerRequest&& other) noexcept {
  if (this != &other) {
    ServerRequest dropped(std::move(rep_));
    rep_ = std::move(other.rep_);
  }
  return *this;
}

ServerRequest::~ServerRequest() {
  if (rep_ == nullptr || rep_->responded || rep_->view.oneway()) return;
  Reply({proto::ResponseCode::kSystemError, "the request was dropped without a response", {}, {}});
}

const proto::CommandView& ServerRequest::command() const { return rep_->view; }
const std::shared_ptr<Peer>& ServerRequest::peer() const { return rep_->peer; }
const PrincipalRef& ServerRequest::principal() const { return rep_->principal; }
Holder ServerRequest::holder() const {
  return {rep_->peer->address(), rep_->principal == nullptr ? std::string_view() : rep_->principal->user()};
}

Holder ServerRequest::administrative_holder() const {
  const PrincipalRef& sender = rep_->principal;
  return sender == nullptr || sender->is_super_user() ? kPrivileged : Holder{.user = sender->user()};
}

void ServerRequest::OnReply(UniqueFunction<void(int32_t)> observer) {
  if (rep_->on_reply) {
    observer = [first = std::move(rep_->on_reply), second = std::move(observer)](int32_t code) mutable {
      first(code);
      second(code);
    };
  }
  rep_->on_reply = std::move(observer);
}

void ServerRequest::Retain() { rep_->Retain(); }
void ServerRequest::ReleaseFrame() { rep_->ReleaseFrame(); }

void ServerRequest::SetReplyGate(ReplyGate* gate, int64_t log_offset) {
  rep_->gate = gate;
  rep_->log_offset = log_offset;
}

ReplyGate* ServerRequest::TakeGateIfReplyMustWait(int32_t code) {
  ORBITMQ_CHECK(rep_ != nullptr, "the request was already completed");
  ReplyGate* gate = std::exchange(rep_->gate, nullptr);
  if (gate == nullptr || code != proto::ResponseCode::kSuccess || rep_->view.oneway()) return nullptr;
  return gate->MayReplyNow(rep_->log_offset) ? nullptr : gate;
}

void ServerRequest::Reply(Response response) {
  ReplyGate* gate = TakeGateIfReplyMustWait(response.code);
  if (gate == nullptr) rep_->Observe(response.code, response.body);
  if (gate == nullptr) return Rep::Respond(std::move(rep_), std::move(response));
  gate->HoldReply(
      [held = std::move(*this), response = std::move(response)](std::optional<Response> instead) mutable {
        held.Reply(instead ? *std::move(instead) : std::move(response));
      });
}

void ServerRequest::ReplyFrame(int32_t code, std::string head, BytesChain body) {
  ReplyGate* gate = TakeGateIfReplyMustWait(code);
  if (gate == nullptr) rep_->Observe(code, body);
  if (gate == nullptr) return Rep::SendReply(std::move(rep_), std::move(head), std::move(body));
  gate->HoldReply([held = std::move(*this), code, head = std::move(head),
                   body = std::move(body)](std::optional<Response> instead) mutable {
    if (instead) return held.Reply(*std::move(instead));
    held.ReplyFrame(code, std::move(head), std::move(body));
  });
}

proto::Command ServerRequest::response_command() const { return rep_->ResponseCommand(); }

void ServerRequest::Abandon() {
  ORBITMQ_CHECK(rep_ != nullptr, "the request was already completed");
  rep_->responded = true;
  rep_.reset();
}

void SetReplyMeter(ServerRequest& request, ReplyMeter meter) {
  ServerRequest::Rep::Of(request).meter = std::move(meter);
}

void ServerRequest::Rep::Observe(int32_t code, const BytesChain& body) {
  if (on_reply) on_reply(code);
  if (meter) send_at = meter(code, body);
}

bool ServerRequest::Rep::ReserveForDelay(size_t response_bytes) {
  constexpr size_t kBookkeepingBytes = 1024;  // This object, its meter and its timer.
  const size_t bytes = response_bytes + kBookkeepingBytes;
  MemoryBudget& budget = connection().request_memory();
  ReleaseFrame();
  if (budget.bytes_in_use() + bytes > budget.bytes_max() / 4) return false;
  reservation = budget.ForceTake(bytes);
  return true;
}

ServerRequest::Rep::~Rep() {
  reservation.Release();
  connection().OnFrameFreed(frame_bytes);
}

void ServerRequest::Rep::ReleaseFrame() {
  reservation.Release();
  connection().OnFrameFreed(std::exchange(frame_bytes, 0));
  view.remark = view.body = {};
  view.ext = {};
  retained.reset();
  retained_ext = {};
}

proto::Command ServerRequest::Rep::ResponseCommand() const {
  proto::Command command;
  command.flag = proto::kFlagResponse;
  command.opaque = view.opaque;
  return command;
}

// Copies everything that the request points to: all strings into one block, the field entries into a vector.
void ServerRequest::Rep::Retain() {
  if (retained != nullptr) return;
  size_t bytes = view.remark.size() + view.body.size();
  for (const auto& [key, value] : view.ext) bytes += key.size() + value.size();
  retained = std::make_unique_for_overwrite<char[]>(std::max<size_t>(bytes, 1));
  char* to = retained.get();
  const auto relocate = [&to](std::string_view& text) {
    if (!text.empty()) std::memcpy(to, text.data(), text.size());
    text = {to, text.size()};
    to += text.size();
  };
  relocate(view.remark);
  retained_ext.assign(view.ext.begin(), view.ext.end());
  view.ext = retained_ext;
  for (auto& [key, value] : view.ext) {
    relocate(key);
    relocate(value);
  }
  relocate(view.body);
}

void ServerRequest::Rep::Respond(std::unique_ptr<Rep> rep, Response response) {
  if (rep->responded || rep->view.oneway()) {
    rep->responded = true;
    return;
  }
  proto::Command command = rep->ResponseCommand();
  command.code = response.code;
  command.remark = std::move(response.remark);
  command.ext = std::move(response.ext);
  command.body = std::move(response.body);
  BytesChain first_parts;
  if ((rep->view.flag & proto::kFlagInParts) != 0) first_parts = SplitParts(command, rep->view.serialize);
  auto head = proto::EncodeFrameHead(command, rep->view.serialize);
  if (!head.ok()) {
    proto::Command rejection = rep->ResponseCommand();
    rejection.code = proto::ResponseCode::kSystemError;
    rejection.remark = StrCat("cannot send the response (code ", response.code, "): ", head.status().text());
    head = proto::EncodeFrameHead(rejection, rep->view.serialize);
    ORBITMQ_CHECK(head.ok(), "a short error reply can always be encoded");
    command.body.clear();
  }
  if (first_parts.empty()) return SendReply(std::move(rep), *std::move(head), std::move(command.body));
  first_parts.emplace_back(*std::move(head));
  for (Bytes& piece : command.body) first_parts.push_back(std::move(piece));
  SendReply(std::move(rep), {}, std::move(first_parts));
}

void ServerRequest::Rep::SendReply(std::unique_ptr<Rep> rep, std::string head, BytesChain body) {
  if (std::exchange(rep->responded, true) || rep->view.oneway()) return;
  ServerConnection& connection = rep->connection();
  const bool on_io_thread = connection.io().Current();
  const bool delayed = rep->send_at && rep->ReserveForDelay(head.size() + ChainBytes(body));
  if (!delayed && !on_io_thread && body.empty()) return connection.SendFromAnyThread(std::move(head));
  BytesChain frame;
  frame.reserve(1 + body.size());
  frame.emplace_back(std::move(head));
  for (Bytes& piece : body) {
    if (!piece.empty()) frame.push_back(std::move(piece));
  }
  if (!delayed && on_io_thread) return connection.Send(std::move(frame));
  const std::optional<MonoTime> send_at = rep->send_at;
  // Release the request's memory on the I/O executor, at the point where the response starts counting against
  // the budget.
  Task send = [rep = std::move(rep), chain = std::move(frame)]() mutable {
    rep->connection().Send(std::move(chain));
  };
  if (delayed) return connection.io().PostAt(*send_at, std::move(send)).Detach();
  (void)connection.io().Post(std::move(send));
}

}  // namespace orbitmq::net
