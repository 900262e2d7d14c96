// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"
#include "remoting/rpc/protocol_session.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

class Http2Session;

// The values of the trailer grpc-status that this server sends.
enum class GrpcStatus : uint8_t {
  kOk = 0,
  kInvalidArgument = 3,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
};

// The responses that wait for one client, or for all clients of one connection. Threads: any.
struct ResponseBacklog final {
  explicit ResponseBacklog(size_t held_bytes_max) : held(held_bytes_max) {}
  MemoryBudget held;               // Not written yet.
  std::atomic<size_t> blocked{0};  // Written, but held back by flow control. In bytes.
};

// One gRPC call, from the server's side. If the last reference is dropped before Finish, the call ends with
// UNAVAILABLE.
//
// Threads: any. Writes from one thread stay in order.
class GrpcCall final {
 public:
  struct Head {
    size_t method = 0;  // An index into GrpcService::methods.
    // One value for each of GrpcService::metadata_keys; empty if the client sent none.
    std::vector<std::string> metadata{};
    std::optional<MonoTime> deadline{};  // From grpc-timeout.
    MonoTime began{};                    // When its first header arrived.
  };
  GrpcCall(std::shared_ptr<ServerConnection> connection, const std::shared_ptr<Http2Session>& session,
           int32_t stream_id, Head head);
  ~GrpcCall();
  GrpcCall(const GrpcCall&) = delete;
  GrpcCall& operator=(const GrpcCall&) = delete;

  const Head& head() const { return head_; }
  std::shared_ptr<Peer> peer() const;
  Executor& io() const;
  // Whether the stream has ended, for example because the client reset it or the connection closed.
  bool closed() const { return closed_.load(std::memory_order_acquire); }

  // A load balancer carries many clients on one connection, and one that stops reading must not stall the
  // others. Call this once, on io(), before Write, congested and TryHold.
  void AssignToClient(std::shared_ptr<ResponseBacklog> backlog);
  // Whether the client or its connection has so much unsent output that large responses should wait.
  bool congested() const;
  // Accounts for the data of a response that is not written yet. From the connection's next output on, that
  // data counts against Limit::kPeerBacklog. Returns nullopt if the client or the connection has too much.
  struct Hold {
    MemoryBudget::Units of_client;
    MemoryBudget::Units of_connection;
  };
  std::optional<Hold> TryHold(size_t bytes);

  // Lifts the small limits for unauthenticated peers from the connection. `principal` may be null. Closes the
  // connection if the user has too many. Threads: io().
  void SetAuthenticated(PrincipalRef principal);
  // `done` succeeds once the peer, which may be a load balancer, has the whole response. It gets kCancelled
  // if the call is reset or the connection closes first. It runs on `executor`, one of the server's, unless
  // that has stopped. Call this at most once, before Finish.
  void WhenReceived(Executor& executor, Completion<Done> done);
  // Sends an encoded message. Does nothing if the call has ended.
  void Write(std::string message);
  // Ends the call after the messages written so far. Later calls do nothing.
  void Finish(GrpcStatus status, std::string text = {});

 private:
  friend class Http2Session;
  template <class Step>
  void RunOnSession(Step step);

  const std::shared_ptr<ServerConnection> connection_;
  const std::weak_ptr<Http2Session> session_;
  const std::shared_ptr<ResponseBacklog> connection_backlog_;
  std::shared_ptr<ResponseBacklog> client_backlog_;
  const int32_t stream_id_;
  const Head head_;
  std::atomic<bool> finished_{false};
  std::atomic<bool> closed_{false};
};

// One request message of a call. Move-only.
struct GrpcRequest {
  std::shared_ptr<GrpcCall> call;
  Bytes message;
  RequestCharge charge;
  bool begins_call = true;  // False for the later messages of a stream.
};

struct GrpcMethod {
  std::string_view path;  // "/package.Service/Method".
  // Whether the client sends a stream of messages. Such a call begins with an empty message, so that the
  // service can write first, and ends with OK when the client ends its stream.
  bool client_streams = false;
};

struct GrpcService {
  std::vector<GrpcMethod> methods;              // Other paths get UNIMPLEMENTED.
  std::vector<std::string_view> metadata_keys;  // In lower case. Other metadata is discarded.
  // Called for each request message on the connection's I/O executor. Must not block.
  std::function<void(GrpcRequest)> handle;
};

// Returns the protocol to pass to RpcServer::Listen.
ProtocolFactory GrpcProtocol(GrpcService service);

}  // namespace orbitmq::net
