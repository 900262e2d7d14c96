// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/env/env.h"
#include "remoting/protocol/command.h"
#include "remoting/rpc/limits.h"
#include "remoting/transport/tls.h"

namespace orbitmq::net {

// Adds fields to a request, for example a signature of its other fields and its body.
using RequestSigner = std::function<void(proto::Command& request)>;

// Returns a signer that leaves unsigned the requests that servers serve to anyone: route, cluster and leader
// queries, and pings. A signature does not cover the request code, so that of such a query would also be
// valid for a deletion. Returns null if `sign` is null.
RequestSigner ExceptPublicQueries(RequestSigner sign);

struct RpcClientOptions {
  Duration connect_timeout = std::chrono::seconds(3);  // Excludes the DNS lookup.
  Duration idle_timeout = std::chrono::seconds(120);
  // The delay before reconnecting after a failed connect. It doubles from min to max; half of it is jitter.
  // During the delay, calls fail immediately with kUnavailable and the reason for the last failure.
  Duration backoff_min = std::chrono::milliseconds(50);
  Duration backoff_max = std::chrono::seconds(5);
  // Limit on the total size of unsent requests. Above it, calls fail with kBusy.
  size_t in_flight_bytes_max = limits::kClientBytesInFlightMax;
  std::shared_ptr<TlsContext> tls = {};  // Null = plain text. The context verifies host names.
  // Returns the name that the certificate at an endpoint must have, for a caller that resolves host names
  // itself. Runs on the loop. If null, the name is the endpoint's host.
  std::function<std::string(const Endpoint& to)> host_name_of = {};
  proto::SerializeType serialize = proto::SerializeType::kJson;
  // Called for every request before it is encoded, including relayed ones. Runs on the sending thread, so
  // calls may be concurrent. If null, requests are sent unchanged.
  RequestSigner sign = {};
  // If false, a signed request to another machine needs `tls`. Otherwise it fails with kFailedPrecondition
  // and Reason::kPlaintextCredentials before it is sent.
  bool allow_plaintext_credentials = true;
  // Appended to that error.
  std::string plaintext_remedy = {};
  // If true instead, this runs on the loop before the first such request to each endpoint. May be null.
  std::function<void(const Endpoint& to)> on_plaintext_credentials = {};
  // Selects, by request code, the calls whose timeout does not run while their connection is receiving a
  // frame, for up to 90 seconds. On a slow link, a response can be late because of its own size or of the
  // responses ahead of it. May be null.
  bool (*timeout_excludes_transfers)(int32_t code) = nullptr;
};

// The client side of the remoting protocol. It opens one connection per endpoint on demand, sends requests
// without waiting for earlier replies, and matches replies to requests by their opaque.
//
// Threads: Call, Oneway and CloseConnection from any thread; everything else, completions included, on the
// executor given to New.
// Invariants:
// 1. Every Call completes exactly once: with a response, kTimeout (the request never left this process),
//    kUnknown (it may have reached the peer), kUnavailable (it did not), kBusy, or kCancelled after Shutdown.
// 2. A response with an error code is a success at this level. The caller maps the code
//    (proto::StatusFromResponse).
class RpcClient {
 public:
  // `loop` must be of kind kIo and outlive the client.
  static std::unique_ptr<RpcClient> New(Env& env, RpcClientOptions options, Executor& loop);
  virtual ~RpcClient() = default;

  virtual void Call(const Endpoint& to, proto::Command request, Duration timeout,
                    Completion<proto::Command> done) = 0;

  // A zero-copy variant of Call for hot paths. The caller encodes the frame head (proto::EncodeFrameHead)
  // with an opaque from NextOpaque, in the serialize() format, after applying signer() if one is set. `done`
  // reads the response directly from the receive buffer, so the view is valid only until `done` returns.
  struct Encoded {
    int32_t code = 0;
    Opaque opaque = 0;
    Result<std::string> head;
    BytesChain body;
  };
  virtual void CallEncoded(const Endpoint& to, Encoded request, Duration timeout,
                           Completion<proto::CommandView> done) = 0;
  virtual Opaque NextOpaque() = 0;
  virtual proto::SerializeType serialize() const = 0;
  virtual const RequestSigner& signer() const = 0;

  // Sends a request that expects no response. The request is dropped if the connection does not accept it
  // within 10 s. The Status reports only local errors. `sent` (optional) is called in a later task, when the
  // request has left this process or has been dropped.
  virtual Status Oneway(const Endpoint& to, proto::Command request, Completion<Done> sent = {}) = 0;

  // A request from the server to this client.
  struct Incoming {
    Endpoint from;
    const proto::CommandView& command;
    // Call at most once. If it is never called, the server gets no response.
    UniqueFunction<void(proto::Command response)> reply;
  };
  // Registers a handler. Must be called before the first call. Requests with no handler get
  // REQUEST_CODE_NOT_SUPPORTED.
  virtual void HandleIncoming(int32_t code, UniqueFunction<void(Incoming)> handler) = 0;
  virtual void OnConnectionClosed(UniqueFunction<void(const Endpoint&)> listener) = 0;

  virtual void CloseConnection(const Endpoint& to) = 0;
  // Completes when every earlier request has left this process or failed, or after `within` at the latest.
  // Call it before Shutdown, which drops unsent one-way requests. Must be called on the loop.
  virtual void Flush(Duration within, Completion<Done> done) = 0;
  // Fails every pending call with kCancelled (kUnknown if the request was already sent) and closes all
  // connections. Must be called on the loop.
  virtual void Shutdown() = 0;
};

}  // namespace orbitmq::net
