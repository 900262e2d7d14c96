// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/memory_budget.h"
#include "common/env/env.h"
#include "common/limits/limit_registry.h"
#include "common/message/message_codec.h"
#include "remoting/protocol/command.h"
#include "remoting/rpc/limits.h"
#include "remoting/rpc/local_client.h"
#include "remoting/rpc/principal.h"
#include "remoting/rpc/protocol_session.h"
#include "remoting/rpc/request_kind.h"
#include "remoting/transport/address_list.h"
#include "remoting/transport/tls.h"
#include "remoting/transport/tls_mode.h"

namespace orbitmq::net {

class UnauthenticatedPeers;

// A handler's view of one client connection. Shared, and may outlive the socket; calls fail once it is
// closed. Threads: any.
class Peer {
 public:
  virtual ~Peer() = default;
  virtual uint64_t id() const = 0;  // Unique in this process, never reused.
  virtual const Endpoint& remote() const = 0;
  // remote() as text, followed by any LocalClientOptions::name. It identifies the connection as the holder of
  // a shared limit.
  virtual const std::string& address() const = 0;
  // The address of remote() in record format; all zeros if remote() has no IP address.
  virtual const HostAddress& remote_host() const = 0;
  virtual const Endpoint& local() const = 0;
  // The common name in the peer's verified TLS certificate, or empty.
  virtual std::string_view certificate_name() const { return {}; }
  // Whether the connection has no TLS although it comes from another machine.
  virtual bool exposed() const { return false; }
  // Whether the connection has no TLS although the server enforces it (RpcServerOptions::plaintext_clients).
  virtual bool exempt_from_tls() const { return false; }
  // LocalClientOptions::user of an in-process connection, or empty.
  virtual std::string_view verified_user() const { return {}; }
  // The first user who has authenticated on the connection, or empty. It holds what the connection itself
  // uses of the shared limits.
  virtual std::string_view user() const { return {}; }
  virtual bool closed() const = 0;
  // Whether so much output is unsent that the server has stopped reading this peer's requests. If large
  // responses to earlier requests follow regardless, it closes the connection.
  virtual bool congested() const { return false; }
  // Sends a request to the peer. `done` runs on the connection's io executor with the peer's response,
  // kTimeout, or kUnavailable when the connection is closed.
  virtual void Call(proto::Command request, Duration timeout, Completion<proto::Command> done) = 0;
  virtual void Oneway(proto::Command request) = 0;
  virtual void Close() = 0;
};

// A handler's response. The server adds the opaque, flag, version, language and serialize type.
struct Response {
  int32_t code = 0;  // proto::ResponseCode.
  std::string remark;
  proto::ExtFields ext;
  BytesChain body;
};

// Delays a success response until a condition holds, such as the replication of the request's change, so that
// a handler cannot acknowledge the change too early.
// Threads: called on whichever thread the handler replies on; must not block.
class ReplyGate {
 public:
  // Called once, on any thread: with nullopt to send the handler's reply, or with a reply to send instead.
  using Release = UniqueFunction<void(std::optional<Response> instead)>;
  virtual ~ReplyGate() = default;
  // Returns whether the response may be sent now. `log_offset` is the value passed to
  // ServerRequest::SetReplyGate; the server does not interpret it.
  virtual bool MayReplyNow(int64_t log_offset) const = 0;
  // Holds a response for which MayReplyNow returned false, until it can be released.
  virtual void HoldReply(Release release) = 0;
};

// An in-flight request. Move-only. The handler must call Reply exactly once, from any thread. If a two-way
// request is destroyed without a reply, the server sends SYSTEM_ERROR so that the caller is not left waiting.
// The frame counts against the memory budgets until this object and its response are destroyed.
class ServerRequest final {
 public:
  class Rep;  // Shared with the server.
  explicit ServerRequest(std::unique_ptr<Rep> rep);
  ServerRequest(ServerRequest&&) noexcept;
  ServerRequest& operator=(ServerRequest&&) noexcept;
  ~ServerRequest();

  // If the handler runs on an executor of its own, the view is valid as long as this object. Otherwise it is
  // valid until the handler returns; call Retain() to keep it longer.
  const proto::CommandView& command() const;
  const std::shared_ptr<Peer>& peer() const;
  // The sender, as established by the server's RequestCheck. May be null.
  const PrincipalRef& principal() const;
  // Who holds what this request takes of a shared limit. The views are valid as long as this object.
  Holder holder() const;
  // The same for what an administrator creates: the connection has no share, and a super user has none
  // either.
  Holder administrative_holder() const;
  // `observer` is called with the response code when the request is answered, on the thread that answers it.
  void OnReply(UniqueFunction<void(int32_t code)> observer);
  // Copies the frame if needed so that command() lasts as long as this object.
  void Retain();
  // Frees the frame before replying. Intended for long-polling requests whose number is limited elsewhere.
  // Afterwards command() has no remark, ext fields or body.
  void ReleaseFrame();
  void Reply(Response response);
  // For ReplyTyped: sends a head that EncodeFrameHead wrote for response_command(), followed by the body.
  // `code` is the response code in that head.
  void ReplyFrame(int32_t code, std::string head, BytesChain body);
  // Routes a success response to a two-way request through `gate`, which must outlive the handler's reply.
  // Null removes the gate.
  void SetReplyGate(ReplyGate* gate, int64_t log_offset = 0);
  // An empty success response to this request.
  proto::Command response_command() const;
  // Deliberately finishes the request without a response, for example a pull whose consumer has disconnected.
  void Abandon();

 private:
  // Returns the gate that must hold a response with this code, or null if the response may be sent now.
  ReplyGate* TakeGateIfReplyMustWait(int32_t code);

  std::unique_ptr<Rep> rep_;
};

using RequestHandler = UniqueFunction<void(ServerRequest)>;

// Authorises a request. Returns nullopt to allow it, or the response to reject it with. On entry, `principal`
// is that of the connection's previous request, or null; on return it becomes this request's.
using RequestCheck = std::function<std::optional<Response>(const RequestKind& kind, ServerRequest& request,
                                                           PrincipalRef& principal)>;

struct RpcServerOptions {
  std::vector<Endpoint> listen = {};  // At least one; port 0 = any free port.
  // Optional endpoints (the VIP port). If one is in use, the server only logs a warning.
  std::vector<Endpoint> listen_if_free = {};
  TlsMode tls_mode = TlsMode::kPermissive;  // Without a context kPermissive is the same as kDisabled.
  std::shared_ptr<TlsContext> tls = {};     // Null = no TLS.
  // The peers that may use plaintext on the ports of `listen` in spite of kEnforcing. A PROXY header's
  // address counts instead of the balancer's. `check` must restrict them; see Peer::exempt_from_tls.
  AddressList plaintext_clients = {};
  Duration idle_timeout = std::chrono::seconds(120);
  // Limit on one connection's in-flight requests and responses. Above it, the server pauses reading from that
  // connection.
  size_t connection_bytes_max = limits::kConnectionBytesInFlightMax;
  // The server enforces the limits of LimitScope::kServer and sets their probes. Null means the defaults.
  std::shared_ptr<LimitRegistry> limits = {};
  // Shared by the servers of a process. Null means that this server has a budget of its own.
  std::shared_ptr<UnauthenticatedPeers> unauthenticated_peers = {};
  // The load balancers whose remoting connections must begin with a PROXY header, which sets Peer::remote.
  AddressList proxy_protocol_senders = {};
  // How long a peer may stall before it can be disconnected for its backlog.
  Duration peer_timeout = std::chrono::milliseconds(limits::kPeerTimeoutMs);
  std::string name = {};  // For logs: "broker", "namesrv".
  // Called on the connection's I/O executor before each request's handler, so it must not block. Calls may be
  // concurrent. If null, every request is allowed. Until it has allowed a request that is not Scope::kPublic,
  // a connection is unauthenticated: it has a small in-flight limit, and its memory counts against
  // `unauthenticated_peers`.
  RequestCheck check = {};
};

// How requests wait for a handler that has its own executor.
enum class Scheduling : uint8_t {
  // Connections take turns (FairQueue). Requests count against Limit::kQueuedRequests and are rejected with
  // SYSTEM_BUSY (2) beyond it.
  kFair,
  // In arrival order and ahead of the kFair requests, limited only by request memory. For cheap requests
  // between servers, which must not wait for clients and must not be reordered with OnPeerClosed.
  kUrgent,
};

// The server side of the remoting protocol: decodes frames, finds the handler, sends replies.
//
// Threads: call Handle before Start. Handlers run inline on the connection's I/O executor, or on the executor
// passed to Handle.
// Invariants:
// 1. Every two-way request gets exactly one response frame, or its connection closes.
// 2. A frame that cannot be decoded closes only its own connection. The peer and the reason are logged.
// 3. An unknown code gets REQUEST_CODE_NOT_SUPPORTED (3) with the remark " request type N not supported".
// 4. A connection yields its I/O executor after a few milliseconds, however many requests it has pipelined.
class RpcServer {
 public:
  // `io` executors must be of kind kIo and outlive the server.
  static std::unique_ptr<RpcServer> New(Env& env, RpcServerOptions options, std::vector<Executor*> io);
  virtual ~RpcServer() = default;

  // Routes requests of this kind to `handler`. If `executor` is null, the handler runs on the I/O executor
  // and must not block.
  virtual void Handle(const RequestKind& kind, Executor* executor, RequestHandler handler,
                      Scheduling scheduling = Scheduling::kFair) = 0;
  // `listener` is called on the connection's I/O executor when an accepted connection closes.
  virtual void OnPeerClosed(UniqueFunction<void(const std::shared_ptr<Peer>&)> listener) = 0;
  // Starts listening. Fails with kAlreadyExists, naming the port, if a port is in use. Afterwards
  // local_endpoints() returns the bound ports.
  virtual Status Start() = 0;
  // Serves another protocol on one more port, with this server's TLS settings, limits and executors. Call it
  // after Start. Destroying the result stops accepting and calls GoAway on the sessions; do that before the
  // executors stop. `proxy_protocol_senders` replaces the option of that name for this port.
  // Errors: those of Network::Listen.
  virtual Result<std::unique_ptr<Listener>> Listen(const Endpoint& at, ProtocolFactory protocol,
                                                   AddressList proxy_protocol_senders = {}) = 0;
  virtual const std::vector<Endpoint>& local_endpoints() const = 0;
  virtual size_t connection_count() const = 0;
  // Opens an in-process connection. Call it after Start, from any thread.
  virtual std::unique_ptr<LocalClient> NewLocalClient(LocalClientOptions options) = 0;
  // Stops accepting, sends pending replies and closes every connection. `done` may run on any executor.
  virtual void Shutdown(Completion<Done> done) = 0;
};

}  // namespace orbitmq::net
