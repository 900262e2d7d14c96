// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/completion.h"
#include "common/base/system/c_library.h"
#include "orbitmq/result.h"
#include "remoting/transport/limits.h"

namespace orbitmq::net {

// An IPv4 or IPv6 socket address.
struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  SocketAddress WithPort(uint16_t port) const;
};
using SocketAddresses = std::vector<SocketAddress>;

// Both functions return at least one address, with port 0, or fail with kUnavailable. ParseHostAddress
// accepts only a numeric address and never blocks. LookUpHost asks the system's resolver and may block for
// minutes.
Result<SocketAddresses> ParseHostAddress(const std::string& host);
Result<SocketAddresses> LookUpHost(const std::string& host);

// Resolves host names in the background. Each name in progress has its own thread, so that a slow name does
// not delay another. Results are not cached, so that a changed address takes effect at the next request.
//
// Threads: any. The threads are detached and exit as soon as no name is waiting. A lookup cannot be
// interrupted, so it may outlive the resolver; the destructor never waits.
// Invariant: at most one lookup per name is in progress, and all requests for that name share its result.
class HostResolver final {
 public:
  struct Options {
    std::function<Result<SocketAddresses>(const std::string& host)> look_up = LookUpHost;
    size_t threads_max = limits::kResolverThreadsMax;
  };
  struct Request {
    std::string host;
    // Once this object is gone, the request may be dropped without a call to `done`.
    std::weak_ptr<void> owner;
    // Runs on a resolver thread, or inside Resolve if no thread can be started. Must not block.
    UniqueFunction<void(Result<SocketAddresses>)> done;
  };

  explicit HostResolver(Options options);
  HostResolver(const HostResolver&) = delete;
  HostResolver& operator=(const HostResolver&) = delete;

  void Resolve(Request request);
  // Returns whether a lookup of `host` is running or waiting for a thread.
  bool IsResolving(const std::string& host) const;

 private:
  class Lookups;
  const std::shared_ptr<Lookups> lookups_;  // Shared with the threads.
};

}  // namespace orbitmq::net
