// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/client_link.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/wake_batch.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/frame_decoder.h"
#include "remoting/protocol/limits.h"
#include "remoting/rpc/apache4_peers.h"
#include "remoting/rpc/limits.h"
#include "remoting/transport/address_list.h"
#include "remoting/transport/limits.h"

namespace orbitmq::net {
namespace {

// While more than this many bytes are unsent, new requests queue in the link, where a deadline can still
// cancel them.
constexpr size_t kWriteWindowBytes = size_t{4} << 20;
// A connection that closes within this time, before the peer has sent anything, counts as a failed attempt
// (TLS rejected, wrong service).
constexpr Duration kMinConnectionLifetime = std::chrono::seconds(1);
constexpr Duration kStalledAfter = std::chrono::seconds(1);
// Without a limit, a call that the peer never answers could wait for as long as other responses keep the link
// busy. A pending heartbeat delays the next, and brokers drop a client after 120 s without one.
constexpr Duration kDeadlineExtensionMax = std::chrono::seconds(90);
// No call uses a negative opaque, so the response to a ping is ignored.
constexpr Opaque kPingOpaque = -1;
constexpr std::string_view kStalledSymptom = "does not acknowledge TCP segments";

}  // namespace

void ClientCall::Complete(const proto::CommandView& reply) {
  if (done) {
    proto::Command owned = proto::ToOwned(reply);
    if (!parts.empty()) owned.body = std::move(parts);
    return done(std::move(owned));
  }
  if (parts.empty()) return done_with_view(reply);
  std::string body;
  for (const Bytes& part : parts) body += part.view();
  proto::CommandView joined = reply;
  joined.body = body;
  done_with_view(joined);
}

ClientLink::~ClientLink() {
  // Calls remain only if the loop was stopped without Shutdown. Their completions then get kCancelled.
  for (auto& [opaque, call] : calls_) core_.deadlines.Remove(*call);
}

void ClientLink::FailLater(std::unique_ptr<ClientCall> call, Status why) {
  if (call->oneway && !call->sent) return;
  (void)core_.loop.Post([call = std::move(call), why = std::move(why)] { call->Fail(why); });
}

void ClientLink::Submit(std::unique_ptr<ClientCall> call) {
  if (core_.shut_down) {
    FailLater(std::move(call), Status(StatusCode::kCancelled, "the client was shut down"));
    return;
  }
  if (calls_.size() >= limits::kPendingCallsPerConnectionMax) {
    FailLater(std::move(call), Status(StatusCode::kBusy, "too many pending calls to " + to_.ToString()));
    return;
  }
  if (state_ == State::kDown && core_.env.clock().Monotonic() < retry_at_) {
    FailLater(std::move(call), last_failure_);
    return;
  }
  if (!call->oneway && call->deadline <= core_.env.clock().Monotonic()) {
    FailLater(std::move(call), Status(StatusCode::kTimeout, "the deadline passed before the call to " +
                                                                to_.ToString() + " could begin"));
    return;
  }
  active_ = true;
  call->link = this;
  const Opaque opaque = call->opaque;
  core_.deadlines.Add(*call, call->deadline);
  const auto [slot, inserted] = calls_.emplace(opaque, std::move(call));
  ORBITMQ_CHECK(inserted, "duplicate opaque among pending calls");
  unwritten_calls_.push_back(opaque);
  if (state_ == State::kDown) {
    Connect();
  } else if (state_ == State::kUp) {
    WriteQueued();
  }
}

std::unique_ptr<ClientCall> ClientLink::TakeCall(Opaque opaque) {
  const auto found = calls_.find(opaque);
  if (found == calls_.end()) return nullptr;
  auto call = std::move(found->second);
  calls_.erase(found);
  core_.deadlines.Remove(*call);
  return call;
}

MonoTime ClientLink::ExtendedDeadline(const ClientCall& call) const {
  const auto selects = core_.options.timeout_excludes_transfers;
  if (!call.written || selects == nullptr || !selects(call.code)) return call.deadline;
  return call.deadline + std::min(transfer_time_ - call.transfer_time_before, kDeadlineExtensionMax);
}

void ClientLink::Expire(ClientCall& expired) {
  if (const MonoTime deadline = ExtendedDeadline(expired); deadline > core_.env.clock().Monotonic())
    return core_.deadlines.Add(expired, deadline);
  const auto call = TakeCall(expired.opaque);
  if (call->written) {
    // The caller may now retry elsewhere and send newer requests there. TCP must not deliver this one later.
    if (liveness_.stalled() && Stalled()) DropDeadConnection(kStalledSymptom);
    call->Fail(Status(StatusCode::kUnknown, to_.ToString() + " did not respond in time"));
  } else if (state_ == State::kConnecting) {
    call->Fail(Status(StatusCode::kTimeout, StrCat("still connecting to ", to_.ToString(), " at the deadline",
                                                   PendingDnsOf(core_.env.network(), to_.host))));
  } else {
    call->Fail(
        Status(StatusCode::kTimeout, "the request to " + to_.ToString() + " could not be sent in time"));
  }
}

void ClientLink::Connect() {
  state_ = State::kConnecting;
  const uint64_t id = ++connection_id_;
  core_.env.network().Connect(
      to_, core_.loop, core_.options.connect_timeout,
      [weak = core_.weak_from_this(), to = to_, id](Result<std::unique_ptr<Connection>> result) {
        const auto core = weak.lock();
        if (!core || core->shut_down) return;
        const auto found = core->links.find(to);
        if (found == core->links.end() || found->second->connection_id_ != id) return;
        found->second->OnConnected(std::move(result));
      });
}

void ClientLink::OnConnected(Result<std::unique_ptr<Connection>> result) {
  if (state_ != State::kConnecting) return;
  if (!result.ok()) {
    BackOff(result.status());
    state_ = State::kDown;
    FailCalls(last_failure_, CloseCause::kBroken, 0);
    return;
  }
  state_ = State::kUp;
  peer_ = Peer::kUnknown;
  connection_ = std::move(*result);
  transport_ = dynamic_cast<Transport*>(connection_.get());
  ORBITMQ_CHECK(transport_ != nullptr, "the RPC client needs the network of an Env, without a wrapper");
  transport_->EnableFastKeepalive();
  liveness_ = {};
  if (const RpcClientOptions& options = core_.options; options.tls != nullptr) {
    connection_ = WrapClientTls(options.tls, std::move(connection_),
                                options.host_name_of ? options.host_name_of(to_) : to_.host);
  }
  written_bytes_ = 0;
  partial_input_at_.reset();
  received_frame_ = false;
  active_ = true;
  idle_ticks_ = 0;
  connected_at_ = core_.env.clock().Monotonic();
  connection_->Start(this);
  WriteQueued();
}

void ClientLink::BackOff(const Status& why) {
  const RpcClientOptions& options = core_.options;
  backoff_ = std::clamp<Duration>(backoff_ * 2, options.backoff_min, options.backoff_max);
  // Half of the back-off is jitter, so that the clients of a restarted server do not all reconnect together.
  const Duration jitter(core_.random.Between(0, backoff_.count() / 2));
  retry_at_ = core_.env.clock().Monotonic() + backoff_ / 2 + jitter;
  last_failure_ = why.code() == StatusCode::kUnavailable
                      ? why
                      : Status(StatusCode::kUnavailable, why.text()).WithReason(why.reason());
}

bool ClientLink::IsExposed() const {
  return core_.options.tls == nullptr && !IsWithinHost(connection_->local(), connection_->remote());
}

bool ClientLink::MayCarryCredentials() const {
  return core_.options.allow_plaintext_credentials || !IsExposed();
}

void ClientLink::WriteQueued() {
  while (!unwritten_calls_.empty() && connection_->PendingBytes() < kWriteWindowBytes) {
    const auto found = calls_.find(unwritten_calls_.front());
    unwritten_calls_.pop_front();
    if (found == calls_.end()) continue;  // The deadline of this call has passed.
    ClientCall& call = *found->second;
    if (call.is_signed && !MayCarryCredentials()) {
      const std::string why = StrCat("credentials are not sent to ", to_.ToString(),
                                     " without TLS, because anyone who sees the request could use them",
                                     core_.options.plaintext_remedy);
      FailLater(TakeCall(call.opaque),
                Status(StatusCode::kFailedPrecondition, why).WithReason(Reason::kPlaintextCredentials));
      continue;
    }
    if (peer_ == Peer::kApache4 && !call.oneway && IsUnknownToApache4(call.code)) {
      RejectLater(TakeCall(call.opaque));
      continue;
    }
    if (call.is_signed && core_.options.on_plaintext_credentials && !exposed_credentials_ && IsExposed()) {
      exposed_credentials_ = true;
      core_.options.on_plaintext_credentials(to_);
    }
    call.written = true;
    call.stream_begin = written_bytes_;
    call.transfer_time_before = transfer_time_;
    Write(std::move(call.frame));
    unsent_frames_.push_back({written_bytes_, std::move(call.reservation), nullptr});
    if (!call.oneway) {
      liveness_.OnRequestWritten();
    } else if (auto taken = TakeCall(call.opaque); taken->sent) {
      unsent_frames_.back().oneway = std::move(taken);
    }
  }
  ReleaseSentFrames();
}

void ClientLink::Write(BytesChain frame) {
  written_bytes_ += ChainBytes(frame);
  connection_->Write(std::move(frame));
  ScheduleLivenessCheck();
}

uint64_t ClientLink::SentBytes() const {
  return written_bytes_ - std::min<uint64_t>(written_bytes_, connection_->PendingBytes());
}

void ClientLink::ReleaseSentFrames() {
  const uint64_t sent = SentBytes();
  std::vector<Completion<Done>> completed;
  for (; !unsent_frames_.empty() && unsent_frames_.front().end <= sent; unsent_frames_.pop_front()) {
    if (const auto& call = unsent_frames_.front().oneway) completed.push_back(std::move(call->sent));
  }
  if (completed.empty()) return;
  (void)core_.loop.Post([all = std::move(completed)]() mutable {
    for (Completion<Done>& done : all) done(Done{});
  });
}

void ClientLink::ScheduleLivenessCheck() {
  if (std::exchange(liveness_scheduled_, true)) return;
  liveness_timer_ = core_.loop.PostAt(core_.env.clock().Monotonic() + Liveness::kCheckInterval,
                                      [this] { CheckLiveness(); });
}

void ClientLink::CheckLiveness() {
  liveness_scheduled_ = false;
  if (peer_ == Peer::kUnknown && !CallsUnknownToApache4().empty()) {
    peer_ = Peer::kProbed;
    Ping(proto::RequestCode::kGetRouteinfoByTopic);
  }
  switch (liveness_.Check({transport_->StalledFor(), !calls_.empty(), written_bytes_, SentBytes()})) {
    case Liveness::Health::kIdle:
      return;
    case Liveness::Health::kAlive:
      return ScheduleLivenessCheck();
    case Liveness::Health::kPing:
      if (peer_ != Peer::kApache4) return Ping(kPingRequestCode);
      // The peer may be a NameServer or a broker.
      Ping(proto::RequestCode::kGetRouteinfoByTopic);
      return Ping(proto::RequestCode::kGetSystemTopicListFromBroker);
    case Liveness::Health::kStalled:
      return DropDeadConnection(kStalledSymptom);
    case Liveness::Health::kUnresponsive:
      return DropDeadConnection("does not respond to pings");
  }
}

void ClientLink::Ping(int32_t code) {
  proto::Command ping;
  ping.code = code;
  ping.opaque = kPingOpaque;
  if (code == proto::RequestCode::kGetRouteinfoByTopic) {
    // It needs no rights, and its signature would also be valid for a deletion.
    ping.ext.Set("topic", std::string(names::kSelfTestTopic));
  } else if (core_.options.sign && MayCarryCredentials()) {
    core_.options.sign(ping);
  }
  // The binary format has only 16 bits for the code.
  auto frame = proto::EncodeFrame(ping, proto::SerializeType::kJson);
  ORBITMQ_CHECK(frame.ok(), "a ping can always be encoded");
  Write(*std::move(frame));
}

std::vector<Opaque> ClientLink::CallsUnknownToApache4() const {
  std::vector<Opaque> found;
  for (const auto& [opaque, call] : calls_) {
    if (!call->oneway && IsUnknownToApache4(call->code)) found.push_back(opaque);
  }
  std::ranges::sort(found);
  return found;
}

void ClientLink::IdentifyPeer(const proto::CommandView& response) {
  peer_ = IsFromApache4(response) ? Peer::kApache4 : Peer::kCurrent;
  if (peer_ == Peer::kCurrent) return;
  for (const Opaque opaque : CallsUnknownToApache4()) RejectLater(TakeCall(opaque));
}

void ClientLink::RejectLater(std::unique_ptr<ClientCall> call) {
  (void)core_.loop.Post([call = std::move(call)] {
    const std::string remark = StrCat("request type ", call->code, " not supported by RocketMQ 4.x");
    proto::CommandView rejection;
    rejection.code = proto::ResponseCode::kRequestCodeNotSupported;
    rejection.flag = proto::kFlagResponse;
    rejection.opaque = call->opaque;
    rejection.remark = remark;
    call->Complete(rejection);
  });
}

bool ClientLink::Stalled() const { return transport_->StalledFor() >= kStalledAfter; }

void ClientLink::DropDeadConnection(std::string_view symptom) {
  const Status why(StatusCode::kUnavailable, StrCat(to_.ToString(), " ", symptom));
  core_.env.log().Info("closing a dead connection", {{"peer", to_.ToString()}, {"reason", why.text()}});
  Disconnect(why, CloseCause::kBroken);
}

size_t ClientLink::OnInput(std::string_view input) {
  // One read may contain many replies.
  const WakeBatch wakes;
  const auto alive = core_.shared_from_this();
  const uint64_t id = connection_id_;
  active_ = true;
  liveness_.OnInput();
  if (partial_input_at_) transfer_time_ += core_.env.clock().Monotonic() - *partial_input_at_;
  partial_input_at_.reset();
  size_t consumed = 0;
  // A completion may close this connection, which ends the loop.
  while (state_ == State::kUp && id == connection_id_) {
    const auto frame = proto::NextFrame(input.substr(consumed), limits::kFrameBytesMax);
    Status status = frame.status();
    if (frame.ok() && !frame->has_value()) {
      if (consumed < input.size()) partial_input_at_ = core_.env.clock().Monotonic();
      return consumed;
    }
    if (frame.ok()) {
      consumed += (*frame)->frame_bytes;
      status = OnFrame(**frame);
    }
    if (!status.ok() && state_ == State::kUp && id == connection_id_) {
      core_.env.log().Warn("closing a connection: cannot decode a frame",
                           {{"peer", to_.ToString()}, {"reason", status.ToString()}});
      Disconnect(status.Annotate("bad frame from " + to_.ToString()), CloseCause::kBroken);
    }
  }
  return input.size();
}

Status ClientLink::OnFrame(const proto::FrameView& frame) {
  const auto view = decoder_.Decode(frame);
  if (!view.ok()) return view.status();
  received_frame_ = true;
  backoff_ = Duration(0);
  if (view->response()) {
    OnResponse(*view);
  } else {
    OnRequest(*view);
  }
  return Status::Ok();
}

void ClientLink::OnResponse(const proto::CommandView& view) {
  if (peer_ == Peer::kUnknown || peer_ == Peer::kProbed) IdentifyPeer(view);
  const bool more = (view.flag & proto::kFlagInParts) != 0;
  const auto found = calls_.find(view.opaque);
  // No call matches this response: it is late, a duplicate or unsolicited.
  if (found == calls_.end()) return;
  BytesChain& parts = found->second->parts;
  if (more || !parts.empty()) {
    if (ChainBytes(parts) + view.body.size() > limits::kReplyInPartsBytesMax) {
      TakeCall(view.opaque)
          ->Fail(
              Status(StatusCode::kResourceExhausted, StrCat("the response from ", to_.ToString(), " exceeds ",
                                                            limits::kReplyInPartsBytesMax, " bytes")));
      return;
    }
    if (!view.body.empty()) parts.push_back(Bytes::Copy(view.body));
    if (more) return;
  }
  TakeCall(view.opaque)->Complete(view);
}

void ClientLink::OnRequest(const proto::CommandView& view) {
  const bool oneway = view.oneway();
  auto reply = [weak = core_.weak_from_this(), to = to_, id = connection_id_, oneway, opaque = view.opaque,
                serialize = view.serialize](proto::Command response) {
    const auto core = weak.lock();
    if (!core || oneway) return;
    response.flag = proto::kFlagResponse;
    response.opaque = opaque;
    (void)core->loop.Post([weak, to, id, serialize, response = std::move(response)]() mutable {
      const auto alive = weak.lock();
      if (!alive) return;
      const auto found = alive->links.find(to);
      if (found != alive->links.end()) found->second->SendReply(id, serialize, std::move(response));
    });
  };
  const auto handler = core_.incoming.find(view.code);
  if (handler == core_.incoming.end()) {
    proto::Command rejection;
    rejection.code = proto::ResponseCode::kRequestCodeNotSupported;
    rejection.remark = StrCat(" request type ", view.code, " not supported");
    reply(std::move(rejection));
    return;
  }
  handler->second({to_, view, std::move(reply)});
}

void ClientLink::SendReply(uint64_t connection_id, proto::SerializeType serialize, proto::Command reply) {
  if (state_ != State::kUp || connection_id_ != connection_id) return;
  // Only replies can accumulate in the connection, because WriteQueued holds requests back.
  if (connection_->PendingBytes() > limits::kConnectionWriteHighBytes) {
    const size_t unread = connection_->PendingBytes();
    const Status why(StatusCode::kResourceExhausted,
                     StrCat(to_.ToString(), " left ", unread, " bytes of replies unread"));
    core_.env.log().Warn("closing a connection", {{"peer", to_.ToString()}, {"reason", why.ToString()}});
    return Disconnect(why, CloseCause::kBroken);
  }
  auto frame = proto::EncodeFrame(reply, serialize);
  if (!frame.ok()) {
    proto::Command rejection;
    rejection.code = proto::ResponseCode::kSystemError;
    rejection.flag = reply.flag;
    rejection.opaque = reply.opaque;
    rejection.remark = StrCat("cannot send the response: ", frame.status().text());
    frame = proto::EncodeFrame(rejection, serialize);
    ORBITMQ_CHECK(frame.ok(), "a short error reply can always be encoded");
  }
  active_ = true;
  Write(std::move(*frame));
}

void ClientLink::OnDrained() {
  active_ = true;
  if (state_ == State::kUp) WriteQueued();
}

void ClientLink::OnClosed(const Status& why) {
  const auto alive = core_.shared_from_this();
  if (state_ != State::kUp) return;
  Status cause = why.ok() ? Status(StatusCode::kUnavailable, to_.ToString() + " closed the connection")
                                .WithReason(Reason::kClosedByPeer)
                          : why;
  // A server that closes a connection with unread input resets it.
  const bool rejected = why.ok() || core_.env.clock().Monotonic() - connected_at_ < kMinConnectionLifetime;
  if (rejected && !received_frame_ && core_.options.tls == nullptr) {
    cause = Status(cause.code(),
                   StrCat(cause.text(), "; the server may require TLS, which this client has not enabled"))
                .WithReason(cause.reason());
  }
  Disconnect(cause, CloseCause::kBroken);
}

bool ClientLink::AllSent() const {
  if (state_ == State::kDown) return true;
  const bool queued = std::any_of(unwritten_calls_.begin(), unwritten_calls_.end(),
                                  [this](Opaque id) { return calls_.contains(id); });
  return !queued && (state_ == State::kConnecting || connection_->PendingBytes() == 0);
}

void ClientLink::Close(const Status& why) {
  const CloseCause cause = core_.shut_down ? CloseCause::kShutdown : CloseCause::kBroken;
  if (state_ == State::kUp) {
    Disconnect(why, cause);
  } else {
    state_ = State::kDown;
    ++connection_id_;
    FailCalls(why, cause, 0);
  }
}

// Closes an established connection.
void ClientLink::Disconnect(const Status& why, CloseCause cause) {
  state_ = State::kDown;
  ++connection_id_;
  connection_->PauseReading();
  liveness_timer_.Cancel();
  liveness_scheduled_ = false;
  ReleaseSentFrames();
  const uint64_t sent = SentBytes();
  // Abort so that the requests of failed calls cannot arrive after their retries. On shutdown, let the kernel
  // finish delivering the last one-way requests.
  if (cause == CloseCause::kBroken || Stalled()) transport_->Abort();
  transport_ = nullptr;
  // Destroyed in a later task, because one of the connection's own functions may be running now.
  (void)core_.loop.Post(
      [core = core_.shared_from_this(), dead = std::move(connection_)]() mutable { dead.reset(); });
  for (UnsentFrame& frame : std::exchange(unsent_frames_, {})) {
    if (frame.oneway) FailLater(std::move(frame.oneway), why);
  }
  if (!received_frame_ && cause == CloseCause::kBroken &&
      core_.env.clock().Monotonic() - connected_at_ < kMinConnectionLifetime)
    BackOff(why);
  FailCalls(why, cause, sent);
  if (core_.on_closed) core_.on_closed(to_);
}

// Fails all pending calls. A call whose frame starts within the first `sent_bytes` of the stream may have
// reached the peer.
void ClientLink::FailCalls(const Status& why, CloseCause cause, uint64_t sent_bytes) {
  unwritten_calls_.clear();
  std::vector<std::unique_ptr<ClientCall>> failed_calls;
  failed_calls.reserve(calls_.size());
  for (auto& [opaque, call] : calls_) {
    core_.deadlines.Remove(*call);
    failed_calls.push_back(std::move(call));
  }
  calls_.clear();
  // Complete the calls in submission order, so that the order does not depend on the hash table.
  std::sort(failed_calls.begin(), failed_calls.end(),
            [](const auto& a, const auto& b) { return a->opaque < b->opaque; });
  for (const auto& call : failed_calls) {
    if (call->written && call->stream_begin < sent_bytes) {
      call->Fail(Status(StatusCode::kUnknown,
                        StrCat("the connection closed before the response arrived: ", why.text()))
                     .WithReason(why.reason()));
    } else if (cause == CloseCause::kShutdown) {
      call->Fail(why);
    } else {
      call->Fail(Status(StatusCode::kUnavailable, why.text()).WithReason(why.reason()));
    }
  }
}

bool ClientLink::Tick() {
  if (state_ == State::kConnecting) return true;
  if (state_ == State::kDown) return core_.env.clock().Monotonic() < retry_at_;
  const bool busy = std::exchange(active_, false) || !calls_.empty();
  idle_ticks_ = busy ? 0 : idle_ticks_ + 1;
  if (idle_ticks_ >= kLinkIdleTicksMax) {
    core_.env.log().Debug("closing an idle connection", {{"peer", to_.ToString()}});
    Disconnect(Status(StatusCode::kUnavailable, "the connection was idle"), CloseCause::kBroken);
  }
  return true;
}

}  // namespace orbitmq::net
