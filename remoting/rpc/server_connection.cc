// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/server_connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/base/strings.h"
#include "common/env/wake_batch.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/frame_decoder.h"
#include "remoting/protocol/limits.h"
#include "remoting/rpc/limits.h"
#include "remoting/rpc/proxy_protocol.h"
#include "remoting/rpc/replies.h"
#include "remoting/transport/connection_router.h"

namespace orbitmq::net {
namespace {

constexpr int kIdleTicksMax = 4;
constexpr Duration kUserShareRetryDelay = std::chrono::milliseconds(20);
// How long one connection's requests may occupy the I/O executor. Ordinary pipelined requests need less, so
// they are still read and answered in large batches.
constexpr Duration kReadTimeSlice = std::chrono::milliseconds(10);

HostAddress HostOf(const Endpoint& endpoint) {
  const auto host = ParseHostAddress(endpoint.host, endpoint.port);
  return host.ok() ? *host : HostAddress{};
}

// What a server accepts from one peer on one port.
TlsMode TlsModeFor(const ServerCore& core, const ServerConnection::Origin& origin, const Endpoint& remote) {
  const bool exempt = core.tls_mode() == TlsMode::kEnforcing && origin.client_port &&
                      core.options.plaintext_clients.Contains(remote);
  return exempt ? TlsMode::kPermissive : core.tls_mode();
}

// Enough for a few send responses. The memory is freed once they are sent.
constexpr size_t kOutboxBytes = 4096;

}  // namespace

struct ServerConnection::PendingCall final : DeadlineWheel::Entry {
  ServerConnection* connection = nullptr;
  Opaque opaque = 0;
  Completion<proto::Command> done;
};

ServerConnection::ServerConnection(std::shared_ptr<ServerCore> core, ServerShard& shard,
                                   std::unique_ptr<Connection> connection, Origin origin)
    : core_(std::move(core)),
      shard_(shard),
      id_(core_->next_id.fetch_add(1, std::memory_order_relaxed)),
      origin_(std::move(origin)),
      connection_(std::move(connection)),
      remote_(connection_->remote()),
      local_(connection_->local()),
      remote_host_(HostOf(remote_)),
      address_(StrCat(remote_.ToString(), origin_.name.empty() ? "" : "/", origin_.name)),
      first_byte_received_(origin_.in_process),
      backlog_(core_->env.clock(), shard.unsent_output_budget) {
  identity_.authenticated = !core_->options.check;
  const MutexLock lock(core_->mutex);
  core_->all_connections.emplace(id_, this);
}

ServerConnection::~ServerConnection() {
  {
    const MutexLock lock(core_->mutex);
    core_->all_connections.erase(id_);
  }
  // Calls remain only if the executor was stopped before Detach could fail them.
  for (auto& [opaque, call] : calls_) shard_.deadlines.Remove(*call);
}

void ServerConnection::Accept(const std::shared_ptr<ServerCore>& core, ServerShard& shard,
                              std::unique_ptr<Connection> connection, Origin origin) {
  CHECK_ON(shard.io);
  if (shard.closing) return;
  auto slot = core->AdmitConnection(connection->remote());
  if (!slot) return;
  core->connection_count.fetch_add(1, std::memory_order_relaxed);
  GuardedConnection* guard = nullptr;
  if (!origin.in_process) {
    const TlsMode tls_mode = TlsModeFor(*core, origin, connection->remote());
    auto guarded = core->Guard(std::move(connection), tls_mode);
    guard = guarded.get();
    connection = std::move(guarded);
    if (tls_mode != TlsMode::kDisabled) connection = NewConnectionRouter(std::move(connection));
  }
  auto accepted = std::make_shared<ServerConnection>(core, shard, std::move(connection), std::move(origin));
  accepted->guard_ = guard;
  if (guard != nullptr) guard->SetMeter([self = accepted.get()] { return self->ShrinkBuffers(); });
  accepted->connection_slot_ = *std::move(slot);
  shard.connections.emplace(accepted->id_, accepted);
  accepted->connection_->Start(accepted.get());
}

size_t ServerConnection::OnInput(std::string_view input) {
  if (closed()) return input.size();
  const auto self = shared_from_this();
  active_ = true;
  if (!first_byte_received_ && !input.empty()) {
    first_byte_received_ = true;
    const SniffResult first = SniffFirstBytes(input);
    if (first == SniffResult::kRedirected) return 0;
    if (first == SniffResult::kRejected) return input.size();
  }
  if (!std::exchange(plaintext_received_, true)) {
    identity_.certificate_name = connection_->certificate_name();
    if (origin_.protocol != nullptr) protocol_ = (*origin_.protocol)(*this);
    if (identity_.authenticated) ReleaseGuard();  // Without access control, only TLS can turn a peer away.
  }
  const WakeBatch wakes;  // Batch the wake-ups for requests that arrived together.
  const size_t consumed = protocol_ == nullptr ? ReadFrames(input) : ReadOtherProtocol(input);
  return closed() ? input.size() : consumed;
}

ServerConnection::SniffResult ServerConnection::SniffFirstBytes(std::string_view input) {
  if (const auto header = ParseProxyHeader(input); header.ok() && *header) {
    Drop({StatusCode::kPermissionDenied,
          "unexpected PROXY header; if the peer is a load balancer, add it to proxyProtocolAddresses "
          "(grpcProxyProtocolAddresses for the gRPC port)"});
    return SniffResult::kRejected;
  }
  if (static_cast<unsigned char>(input.front()) == kTlsHandshakeByte) {
    if (core_->tls_mode() == TlsMode::kDisabled) {
      Drop(Status(StatusCode::kNotSupported, "the peer uses TLS, but TLS is disabled on this server"));
      return SniffResult::kRejected;
    }
    connection_ = WrapServerTls(core_->options.tls, std::move(connection_),
                                origin_.protocol == nullptr ? Alpn::kNone : Alpn::kHttp2);
    identity_.encrypted = true;
    connection_->Start(this);
    return SniffResult::kRedirected;
  }
  if (TlsModeFor(*core_, origin_, remote_) == TlsMode::kEnforcing) {
    Drop(Status(StatusCode::kPermissionDenied, "the peer uses plaintext, but this server requires TLS"));
    return SniffResult::kRejected;
  }
  identity_.exempt_from_tls = core_->tls_mode() == TlsMode::kEnforcing;
  return SniffResult::kPlain;
}

size_t ServerConnection::ReadFrames(std::string_view input) {
  size_t consumed = 0;
  const Clock& clock = core_->env.clock();
  const MonoTime slice_end = clock.Monotonic() + kReadTimeSlice;
  while (!closed() && !paused_) {
    auto frame = proto::NextFrame(input.substr(consumed), limits::kFrameBytesMax);
    if (!frame.ok()) {
      Drop(frame.status().Annotate("bad frame"));
      return consumed;
    }
    if (!frame->has_value()) {
      // Partial frames count against a budget too, so a peer cannot use them to pin memory.
      OnPartialFrame(input.substr(consumed));
      return consumed;
    }
    if (consumed > 0 && clock.Monotonic() >= slice_end) {
      Yield();
      return consumed;
    }
    MemoryBudget::Units reservation;
    if (!Admit((*frame)->frame_bytes, reservation)) return consumed;
    ReleasePartialFrame(PartialFrames::Outcome::kCompleted);
    consumed += (*frame)->frame_bytes;
    if (const Status status = OnFrame(**frame, std::move(reservation)); !status.ok())
      Drop(status.Annotate("bad frame header"));
  }
  return consumed;
}

size_t ServerConnection::ReadOtherProtocol(std::string_view input) {
  size_t consumed = 0;
  const MonoTime slice_end = clock().Monotonic() + kReadTimeSlice;
  while (!closed() && !paused_ && consumed < input.size()) {
    if (consumed > 0 && clock().Monotonic() >= slice_end) {
      Yield();
      break;
    }
    const std::string_view piece = input.substr(consumed, ProtocolSession::kInputBytesMax);
    // Only a check: the session charges each request once it is complete.
    if (MemoryBudget::Units reservation; !Admit(piece.size(), reservation)) break;
    consumed += piece.size();
    protocol_->OnInput(piece);
    // One piece can open thousands of streams. The guard closes the connection when this function returns.
    if (guard_ != nullptr && !guard_->Measure()) return input.size();
  }
  partial_bytes_.store(protocol_->unfinished_bytes(), std::memory_order_relaxed);
  return consumed;
}

std::optional<Connection::Footprint> ServerConnection::ShrinkBuffers() {
  if (closed()) return std::nullopt;
  Connection::Footprint footprint = connection_->ShrinkBuffers();
  footprint.bytes += in_flight_bytes();
  if (protocol_ != nullptr) footprint.bytes += protocol_->memory_bytes();
  return footprint;
}

void ServerConnection::ReleaseGuard() {
  if (guard_ != nullptr) std::exchange(guard_, nullptr)->Release();
}

bool ServerConnection::SetAuthenticated(PrincipalRef principal) {
  identity_.principal = std::move(principal);
  identity_.authenticated = true;
  ReleaseGuard();
  if (identity_.has_user.load(std::memory_order_relaxed) || closed()) return true;
  if (identity_.principal == nullptr || identity_.principal->is_forwarded()) return true;
  identity_.user = identity_.principal->user();
  identity_.has_user.store(true, std::memory_order_release);
  const Status admitted = (*core_->limits)[Limit::kConnections].AssignUser(connection_slot_, identity_.user);
  if (!admitted.ok()) Drop(admitted.Annotate(StrCat("User:", identity_.user)));
  return admitted.ok();
}

void ServerConnection::GoAway() {
  if (protocol_ != nullptr) protocol_->GoAway();
}

void ServerConnection::Yield(Duration delay) {
  paused_ = true;
  connection_->PauseReading();
  Task resume = [self = shared_from_this()] { self->ResumeAfterMemoryAvailable(); };
  if (delay > Duration::zero()) return io().PostAt(clock().Monotonic() + delay, std::move(resume)).Detach();
  (void)io().Post(std::move(resume));
}

// Whether the frame would fit only into the part of the server's budget that is reserved for other
// connections.
bool ServerConnection::ExceedsFairShare(size_t frame_bytes) const {
  if (origin_.in_process) return false;
  const auto used = static_cast<int64_t>(core_->budget->bytes_in_use());
  const auto amount = static_cast<int64_t>(frame_bytes);
  const SharedLimit& limit = (*core_->limits)[Limit::kRequestMemory];
  return used + amount <= limit.capacity() &&
         amount > limit.Available({{address_}, used, static_cast<int64_t>(in_flight_bytes_.load())});
}

// Returns whether the server may process the next frame. If not, pauses reading until memory is available.
bool ServerConnection::Admit(size_t frame_bytes, MemoryBudget::Units& reservation) {
  const size_t pending = connection_->PendingBytes();
  const size_t used = in_flight_bytes_.load(std::memory_order_relaxed) + pending;
  const bool exceeds_share = ExceedsFairShare(frame_bytes);
  if (exceeds_share) (*core_->limits)[Limit::kRequestMemory].CountRejection();
  if ((used > 0 && used + frame_bytes > bytes_in_flight_max()) || exceeds_share ||
      backlog_.MustWaitForOutputToDrain(pending)) {
    next_frame_bytes_ = frame_bytes;
    PauseForConnectionLimit();
    return false;
  }
  // This connection may have nothing in flight, so no event would resume it.
  if (!origin_.in_process && core_->ExceedsUserShare(user(), frame_bytes)) {
    Yield(kUserShareRetryDelay);
    return false;
  }
  auto taken = core_->budget->TryTake(frame_bytes);
  // A frame larger than the entire budget must be admitted when nothing else is in flight. An in-process
  // request must not wait either: the request that it translates holds part of the budget until it is done.
  if (!taken && (origin_.in_process || core_->budget->bytes_in_use() == 0))
    taken = core_->budget->ForceTake(frame_bytes);
  if (!taken) {
    PauseForServerBudget();
    return false;
  }
  reservation = std::move(*taken);
  return true;
}

void ServerConnection::OnPartialFrame(std::string_view partial) {
  partial_bytes_.store(partial.size(), std::memory_order_relaxed);
  if (partial.size() > PartialFrames::kUntrackedBytes &&
      !partial_frames().Update(*this, partial_frame_, {partial.size(), proto::FrameBytes(partial)})) {
    paused_ = true;
    connection_->PauseReading();
  }
  if (partial_frames().contended()) ScheduleBacklogCheck();
}

void ServerConnection::ReleasePartialFrame(PartialFrames::Outcome outcome) {
  partial_bytes_.store(0, std::memory_order_relaxed);
  partial_frames().Remove(partial_frame_, outcome);
}

void ServerConnection::TrackUnsentOutput() {
  const PeerBacklog::Unsent unsent = UnsentOutput();
  unsent_bytes_.store(unsent.queued(), std::memory_order_relaxed);
  unread_bytes_.store(unsent.total(), std::memory_order_relaxed);
  backlog_.TrackUnsentOutput(unsent);
}

bool ServerConnection::congested() const { return unsent_bytes() > core_->options.connection_bytes_max; }

size_t ServerConnection::backlog_bytes() const {
  if (closed()) return 0;
  return std::max(unread_bytes_.load(std::memory_order_relaxed),
                  partial_bytes_.load(std::memory_order_relaxed));
}

void ServerConnection::DropForBacklog(const Status& why) { Drop(CountBacklogRejection(why)); }

Status ServerConnection::CountBacklogRejection(const Status& why) {
  SharedLimit& limit = (*core_->limits)[Limit::kPeerBacklog];
  limit.CountRejection();
  return {why.code(), StrCat(why.text(), ", and the limit ", limit.spec().name, " is reached (",
                             limit.spec().option, ")")};
}

void ServerConnection::PauseForConnectionLimit() {
  paused_ = true;
  connection_->PauseReading();
  over_connection_limit_.store(true);
  // Check again: memory freed before the store above did not trigger a wake-up.
  MaybeResume();
}

void ServerConnection::PauseForServerBudget() {
  (*core_->limits)[Limit::kRequestMemory].CountRejection();
  paused_ = true;
  connection_->PauseReading();
  shard_.waiting_for_memory.push_back(weak_from_this());
}

void ServerConnection::MaybeResume() {
  if (closed() || !over_connection_limit_.load()) return;
  const size_t pending = connection_->PendingBytes();
  const size_t used = in_flight_bytes_.load() + pending;
  if ((used > 0 && used > bytes_in_flight_max() / 2) || ExceedsFairShare(next_frame_bytes_) ||
      backlog_.MustWaitForOutputToDrain(pending))
    return;
  over_connection_limit_.store(false);
  paused_ = false;
  connection_->ResumeReading();
}

void ServerConnection::ResumeAfterMemoryAvailable() {
  if (closed() || over_connection_limit_.load()) return;
  paused_ = false;
  connection_->ResumeReading();
}

void ServerConnection::OnFrameFreed(size_t bytes) {
  in_flight_bytes_.fetch_sub(bytes);
  if (!over_connection_limit_.load()) return;
  io().Post([self = shared_from_this()] { self->MaybeResume(); });
}

Status ServerConnection::OnFrame(const proto::FrameView& frame, MemoryBudget::Units reservation) {
  auto view = shard_.decoder.Decode(frame);
  if (!view.ok()) return view.status();
  if (view->response()) {
    OnResponse(*view);
  } else {
    OnRequest(std::move(*view), frame.frame_bytes, std::move(reservation));
  }
  return Status::Ok();
}

void ServerConnection::OnRequest(proto::CommandView view, size_t frame_bytes,
                                 MemoryBudget::Units reservation) {
  frame_bytes =
      std::max(frame_bytes, core_->options.connection_bytes_max / limits::kConnectionRequestsInFlightMax);
  in_flight_bytes_.fetch_add(frame_bytes, std::memory_order_relaxed);
  const int32_t code = view.code;
  auto rep = std::make_unique<ServerRequest::Rep>(shared_from_this(), std::move(view), frame_bytes,
                                                  std::move(reservation));
  const auto found = core_->handlers.find(code);
  if (found == core_->handlers.end()) {
    ServerRequest::Rep::Respond(std::move(rep), {proto::ResponseCode::kRequestCodeNotSupported,
                                                 StrCat(" request type ", code, " not supported"),
                                                 {},
                                                 {}});
    return;
  }
  ServerCore::Handler& handler = *found->second;
  ServerRequest::Rep& state = *rep;
  ServerRequest admitted(std::move(rep));
  if (core_->options.check) {
    auto rejection = core_->options.check(handler.kind, admitted, identity_.principal);
    if (rejection) return admitted.Reply(*std::move(rejection));
    state.principal = identity_.principal;
    if (handler.kind.scope != Scope::kPublic) {
      if (!SetAuthenticated(std::move(identity_.principal))) return admitted.Abandon();
    } else if (guard_ != nullptr) {
      guard_->MarkServed();
    }
  }
  if (handler.executor == nullptr) return handler.handle(std::move(admitted));
  SharedLimit::Reservation slot;
  if (handler.queue != nullptr) {
    auto reserved = (*core_->limits)[Limit::kQueuedRequests].Reserve(admitted.holder());
    if (!reserved.ok()) return admitted.Reply(BusyResponse(reserved.status()));
    slot = *std::move(reserved);
  }
  admitted.Retain();
  // If the executor has stopped, the request is destroyed, which sends an error reply.
  Task run = [request = std::move(admitted), slot = std::move(slot), &handler]() mutable {
    slot.Release();
    // A client can disconnect with thousands of expensive queries still queued.
    const bool read_only = handler.kind.action == Action::kGet || handler.kind.action == Action::kList;
    if (read_only && request.peer()->closed()) return;
    handler.handle(std::move(request));
  };
  if (handler.queue != nullptr) return handler.queue->Post(id_, std::move(run));
  (void)handler.executor->Post(std::move(run));
}

void ServerConnection::OnResponse(const proto::CommandView& view) {
  const auto found = calls_.find(view.opaque);
  if (found == calls_.end()) return;  // Late, duplicate or unsolicited.
  const std::unique_ptr<PendingCall> call = std::move(found->second);
  calls_.erase(found);
  shard_.deadlines.Remove(*call);
  call->done(proto::ToOwned(view));
}

void ServerConnection::Call(proto::Command request, Duration timeout, Completion<proto::Command> done) {
  const MonoTime deadline = core_->env.clock().Monotonic() + timeout;
  // Always as a separate task, so that `done` never runs inside Call.
  (void)io().Post(
      [self = shared_from_this(), request = std::move(request), deadline, done = std::move(done)]() mutable {
        self->StartCall(std::move(request), deadline, std::move(done));
      });
}

void ServerConnection::StartCall(proto::Command request, MonoTime deadline, Completion<proto::Command> done) {
  if (closed()) {
    done(Status(StatusCode::kUnavailable, "the connection from " + remote_.ToString() + " is closed"));
    return;
  }
  if (calls_.size() >= limits::kPendingCallsPerConnectionMax) {
    done(Status(StatusCode::kBusy, "too many pending calls to " + remote_.ToString()));
    return;
  }
  auto call = std::make_unique<PendingCall>();
  call->connection = this;
  call->opaque = request.opaque = next_opaque_;
  next_opaque_ = next_opaque_ == INT32_MAX ? 1 : next_opaque_ + 1;
  request.flag = 0;
  auto frame = proto::EncodeFrame(request, proto::SerializeType::kJson);
  if (!frame.ok()) {
    done(frame.status());
    return;
  }
  call->done = std::move(done);
  PendingCall& queued = *call;
  if (!calls_.emplace(queued.opaque, std::move(call)).second) return;
  shard_.deadlines.Add(queued, deadline);
  Send(std::move(*frame));
}

void ServerConnection::OnCallExpired(DeadlineWheel::Entry& entry) {
  auto& call = static_cast<PendingCall&>(entry);
  ServerConnection& connection = *call.connection;
  const auto found = connection.calls_.find(call.opaque);
  const std::unique_ptr<PendingCall> expired = std::move(found->second);
  connection.calls_.erase(found);
  expired->done(Status(StatusCode::kTimeout, connection.remote_.ToString() + " did not respond in time"));
}

void ServerConnection::Oneway(proto::Command request) {
  request.flag = proto::kFlagOneway;
  request.opaque = 0;
  auto frame = proto::EncodeFrame(request, proto::SerializeType::kJson);
  if (!frame.ok()) {
    core_->env.log().Error("cannot encode a one-way request", {{"reason", frame.status().ToString()}});
    return;
  }
  // Peers may rely on this order: a request that a handler sends goes out before that handler's response.
  if (io().Current()) return Send(std::move(*frame));
  std::string joined;
  joined.reserve(ChainBytes(*frame));
  for (const Bytes& piece : *frame) joined.append(piece.view());
  SendFromAnyThread(std::move(joined));
}

void ServerConnection::SendFromAnyThread(std::string frame) {
  {
    const MutexLock lock(outbox_mutex_);
    if (!outbox_.empty()) {
      outbox_.append(frame);
      return;
    }
    outbox_.reserve(kOutboxBytes);
    outbox_.append(frame);
  }
  (void)io().Post([self = shared_from_this()] { self->FlushOutbox(); });
}

void ServerConnection::FlushOutbox() {
  std::string frames;
  {
    const MutexLock lock(outbox_mutex_);
    frames.swap(outbox_);
  }
  Send({Bytes(std::move(frames))});
}

void ServerConnection::Send(BytesChain frame) {
  if (closed()) return;
  active_ = true;
  // The server paused reading requests long before this limit, yet the peer is still not reading while more
  // data is sent to it.
  const size_t pending = UnsentOutput().queued();
  if (pending > 2 * core_->options.connection_bytes_max + limits::kFrameBytesMax) {
    return Drop(Status(StatusCode::kResourceExhausted, StrCat("the peer left ", pending, " bytes unread")));
  }
  backlog_.RecordWritten(ChainBytes(frame));
  connection_->Write(std::move(frame));
  TrackUnsentOutput();
  if (guard_ != nullptr) (void)guard_->Measure();
  if (shard_.unsent_output_budget.bytes_in_use() > shard_.unsent_output_budget.bytes_max())
    ScheduleBacklogCheck();
}

void ServerConnection::OnDrained() {
  if (closed()) return;
  active_ = true;
  if (protocol_ != nullptr && connection_->PendingBytes() == 0) protocol_->OnDrained();
  TrackUnsentOutput();
  MaybeResume();
}

void ServerConnection::Close() {
  (void)io().Post([self = shared_from_this()] { self->Drop(Status::Ok()); });
}

void ServerConnection::CloseAfterFlush() {
  if (protocol_ != nullptr) protocol_->Flush();
  if (!closed()) connection_->CloseAfterFlush();
}

void ServerConnection::Tick() {
  idle_ticks_ = std::exchange(active_, false) ? 0 : std::min(idle_ticks_ + 1, kIdleTicksMax);
  if (idle_ticks_ > 0 && protocol_ != nullptr) protocol_->OnIdle();
  if (idle_ticks_ < kIdleTicksMax || origin_.in_process) return;
  core_->env.log().Debug("closing an idle connection", {{"peer", remote_.ToString()}});
  Drop(Status::Ok());
}

void ServerConnection::OnClosed(const Status& why) {
  if (closed()) return;
  if (why.code() == StatusCode::kResourceExhausted) return Drop(why);  // From the guard.
  if (!why.ok())
    core_->env.log().Debug("connection closed", {{"peer", remote_.ToString()}, {"reason", why.ToString()}});
  Detach();
}

void ServerConnection::Drop(const Status& why) {
  if (closed()) return;
  if (!why.ok() && core_->MayLog())
    core_->env.log().Warn(
        "closing a connection",
        {{"server", core_->options.name}, {"peer", remote_.ToString()}, {"reason", why.ToString()}});
  connection_->PauseReading();
  Detach();
}

void ServerConnection::Detach() {
  const auto self = shared_from_this();
  closed_.store(true, std::memory_order_release);
  guard_ = nullptr;
  ReleasePartialFrame(PartialFrames::Outcome::kAbandoned);
  if (protocol_ != nullptr) protocol_->OnClosed();
  backlog_.ReleaseUnsentOutput();
  connection_slot_.Release();
  // Destroyed in a later task, because one of the connection's own functions may be running now.
  (void)io().Post([self, dead = std::move(connection_)]() mutable { dead.reset(); });
  auto calls = std::exchange(calls_, {});
  for (auto& [opaque, call] : calls) {
    shard_.deadlines.Remove(*call);
    call->done(Status(StatusCode::kUnavailable, "the connection from " + remote_.ToString() + " was closed"));
  }
  shard_.connections.erase(id_);
  core_->connection_count.fetch_sub(1, std::memory_order_relaxed);
  core_->limits->ForgetCreator(address_);
  if (core_->on_peer_closed) core_->on_peer_closed(self);
  if (shard_.closing && shard_.connections.empty()) core_->ShardClosed(shard_);
}

}  // namespace orbitmq::net
