// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/memory_budget.h"
#include "common/base/mutex.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/rpc/peer_backlog.h"
#include "remoting/rpc/reply_meter.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/rpc/server_core.h"
#include "remoting/transport/address_list.h"
#include "remoting/transport/deadline_wheel.h"
#include "remoting/transport/guarded_connection.h"

namespace orbitmq::net {

// One accepted connection. Threads: the methods of Peer, SendFromAnyThread, OnFrameFreed, in_flight_bytes,
// unsent_bytes and backlog_bytes from any thread, the rest on the shard's executor.
class ServerConnection final : public Peer,
                               public ConnectionEvents,
                               public PartialFrames::Reader,
                               public std::enable_shared_from_this<ServerConnection> {
 public:
  struct Origin {
    bool in_process = false;  // Such a connection needs no TLS and is never closed for being idle.
    std::string user{};       // LocalClientOptions::user.
    std::string name{};       // LocalClientOptions::name.
    std::shared_ptr<const ProtocolFactory> protocol{};  // Null for remoting.
    bool client_port = false;  // One of RpcServerOptions::listen, to which plaintext_clients applies.
  };
  static void Accept(const std::shared_ptr<ServerCore>& core, ServerShard& shard,
                     std::unique_ptr<Connection> connection, Origin origin);
  static void OnCallExpired(DeadlineWheel::Entry& entry);
  ServerConnection(std::shared_ptr<ServerCore> core, ServerShard& shard,
                   std::unique_ptr<Connection> connection, Origin origin);
  ~ServerConnection() override;

  uint64_t id() const override { return id_; }
  const Endpoint& remote() const override { return remote_; }
  const std::string& address() const override { return address_; }
  const HostAddress& remote_host() const override { return remote_host_; }
  const Endpoint& local() const override { return local_; }
  std::string_view certificate_name() const override { return identity_.certificate_name; }
  bool congested() const override;
  bool exposed() const override {
    return !origin_.in_process && !identity_.encrypted && !IsWithinHost(local_, remote_);
  }
  bool exempt_from_tls() const override { return identity_.exempt_from_tls; }
  std::string_view verified_user() const override { return origin_.user; }
  std::string_view user() const override {
    return identity_.has_user.load(std::memory_order_acquire) ? identity_.user : std::string_view();
  }
  bool closed() const override { return closed_.load(std::memory_order_acquire); }
  void Call(proto::Command request, Duration timeout, Completion<proto::Command> done) override;
  void Oneway(proto::Command request) override;
  void Close() override;

  size_t OnInput(std::string_view input) override;
  void OnDrained() override;
  void OnClosed(const Status& why) override;

  Executor& io() const { return shard_.io; }
  MemoryBudget& request_memory() const { return *core_->budget; }
  // Sends a complete frame to the peer.
  void Send(BytesChain frame);
  // Sends a small, complete frame from any thread. Frames queued in the same loop iteration are batched, so
  // many responses share one task and one write.
  void SendFromAnyThread(std::string frame);
  // Called, from any thread, when a request frame of this size has been freed.
  void OnFrameFreed(size_t bytes);
  bool paused() const override { return paused_; }
  void ResumeAfterMemoryAvailable() override;
  void DropForBacklog(const Status& why) override;
  size_t in_flight_bytes() const { return in_flight_bytes_.load(std::memory_order_relaxed); }
  // Unread responses or an incomplete request, whichever is larger.
  size_t backlog_bytes() const;
  void CloseAfterFlush();
  // One step of the idle check. Closes the connection after four steps without traffic.
  void Tick();

  PeerBacklog::Usage UnsentOutputUsage() { return backlog_.UnsentOutputUsage(UnsentOutput()); }
  // Resumes reading if it was paused for this connection's own limit and its usage has since dropped.
  void MaybeResume();
  // Closes the connection immediately. Logs `why` unless it is OK.
  void Drop(const Status& why);

  // For a ProtocolSession.
  const Clock& clock() const { return core_->env.clock(); }
  // Returns false if the connection was closed instead, because its user has too many.
  bool SetAuthenticated(PrincipalRef principal);
  PartialFrames& partial_frames() const {
    return identity_.authenticated ? shard_.partial_frames : shard_.unauthenticated_frames;
  }
  void ScheduleBacklogCheck() { shard_.ScheduleBacklogCheck(core_); }
  // Counts a rejection by Limit::kPeerBacklog, and returns `why` with the name of that limit.
  Status CountBacklogRejection(const Status& why);
  void GoAway();
  // Updates unsent_bytes() and the backlog budget.
  void TrackUnsentOutput();
  size_t unsent_bytes() const { return unsent_bytes_.load(std::memory_order_relaxed); }

 private:
  friend class RequestCharge;
  struct PendingCall;
  enum class SniffResult : uint8_t { kPlain, kRedirected, kRejected };
  std::optional<Connection::Footprint> ShrinkBuffers();
  void ReleaseGuard();
  void FlushOutbox();
  SniffResult SniffFirstBytes(std::string_view input);
  size_t ReadFrames(std::string_view input);
  size_t ReadOtherProtocol(std::string_view input);
  PeerBacklog::Unsent UnsentOutput() const {
    if (protocol_ == nullptr) return {.pending = connection_->PendingBytes()};
    return {connection_->PendingBytes(), protocol_->unsent_bytes(), protocol_->held_bytes()};
  }
  bool Admit(size_t frame_bytes, MemoryBudget::Units& reservation);
  bool ExceedsFairShare(size_t frame_bytes) const;
  size_t bytes_in_flight_max() const {
    return identity_.authenticated ? core_->options.connection_bytes_max
                                   : limits::kUnauthenticatedBytesInFlightMax;
  }
  void OnPartialFrame(std::string_view partial);
  void ReleasePartialFrame(PartialFrames::Outcome outcome);
  void Yield(Duration delay = Duration::zero());
  void PauseForConnectionLimit();
  void PauseForServerBudget();
  Status OnFrame(const proto::FrameView& frame, MemoryBudget::Units reservation);
  void OnRequest(proto::CommandView view, size_t frame_bytes, MemoryBudget::Units reservation);
  void OnResponse(const proto::CommandView& view);
  void StartCall(proto::Command request, MonoTime deadline, Completion<proto::Command> done);
  void Detach();

  const std::shared_ptr<ServerCore> core_;
  ServerShard& shard_;
  const uint64_t id_;
  const Origin origin_;
  std::unique_ptr<Connection> connection_;
  const Endpoint remote_;
  const Endpoint local_;
  const HostAddress remote_host_;
  const std::string address_;
  // What the peer has proven so far.
  struct Identity {
    bool authenticated = false;      // Changes only between frames.
    std::string certificate_name{};  // Set before the first request.
    bool encrypted = false;          // Likewise.
    bool exempt_from_tls = false;    // Likewise.
    PrincipalRef principal{};        // Of the last request.
    std::string user{};              // Constant once has_user is set.
    std::atomic<bool> has_user{false};
  };
  Identity identity_;
  bool plaintext_received_ = false;
  GuardedConnection* guard_ = nullptr;  // Part of connection_. Null once the peer has authenticated.
  SharedLimit::Reservation connection_slot_;
  std::atomic<bool> closed_{false};
  Mutex outbox_mutex_;
  std::string outbox_ ORBITMQ_GUARDED_BY(outbox_mutex_);  // If not empty, a FlushOutbox is scheduled.
  std::atomic<size_t> in_flight_bytes_{0};                // Size of the requests awaiting a response.
  std::atomic<bool> over_connection_limit_{false};
  bool first_byte_received_;
  bool paused_ = false;
  bool active_ = true;
  int idle_ticks_ = 0;
  PeerBacklog backlog_;
  PartialFrames::FrameId partial_frame_ = PartialFrames::kNoFrame;
  size_t next_frame_bytes_ = 0;  // The size of the frame for which reading is paused.
  std::atomic<size_t> unsent_bytes_{0};
  std::atomic<size_t> unread_bytes_{0};  // unsent_bytes_ and ProtocolSession::held_bytes().
  std::atomic<size_t> partial_bytes_{0};
  Opaque next_opaque_ = 1;
  std::unordered_map<Opaque, std::unique_ptr<PendingCall>> calls_;
  std::shared_ptr<ProtocolSession> protocol_;  // Null for remoting, and before the first plaintext.
};

// The state of an in-flight request; see rpc_server.h.
class ServerRequest::Rep final {
 public:
  Rep(std::shared_ptr<ServerConnection> from, proto::CommandView request, size_t frame,
      MemoryBudget::Units taken)
      : peer(std::move(from)), view(std::move(request)), frame_bytes(frame), reservation(std::move(taken)) {}
  ~Rep();
  Rep(const Rep&) = delete;
  Rep& operator=(const Rep&) = delete;

  static Rep& Of(ServerRequest& request) { return *request.rep_; }
  ServerConnection& connection() const { return static_cast<ServerConnection&>(*peer); }
  void Retain();
  void ReleaseFrame();
  proto::Command ResponseCommand() const;
  // Reports the final response to `on_reply` and `meter`.
  void Observe(int32_t code, const BytesChain& body);
  // Replaces the request's memory with that of a delayed response. Returns false if memory is short.
  bool ReserveForDelay(size_t response_bytes);
  // Respond and SendReply both complete the request.
  static void Respond(std::unique_ptr<Rep> rep, Response response);
  static void SendReply(std::unique_ptr<Rep> rep, std::string head, BytesChain body);

  const std::shared_ptr<Peer> peer;  // A ServerConnection.
  PrincipalRef principal;
  UniqueFunction<void(int32_t code)> on_reply;
  ReplyMeter meter;
  std::optional<MonoTime> send_at;
  proto::CommandView view;
  size_t frame_bytes;
  MemoryBudget::Units reservation;
  std::unique_ptr<char[]> retained;
  std::vector<proto::ExtEntry> retained_ext;
  bool responded = false;
  ReplyGate* gate = nullptr;
  int64_t log_offset = 0;
};

}  // namespace orbitmq::net
