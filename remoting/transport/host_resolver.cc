// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/host_resolver.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/env/platform.h"
#include "remoting/transport/system/sockets.h"
#include "remoting/transport/system/threads.h"

namespace orbitmq::net {
namespace {

Status ResolutionFailed(const std::string& host, std::string_view reason) {
  return {StatusCode::kUnavailable, StrCat("DNS resolution of host '", host, "' failed: ", reason)};
}

Result<SocketAddresses> AddressesOfHost(const std::string& host, int flags) {
  StartSocketLibrary();
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found);
  if (error != 0) return ResolutionFailed(host, LookupErrorText(error));
  SocketAddresses addresses;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    if (entry->ai_family != AF_INET && entry->ai_family != AF_INET6) continue;
    SocketAddress address;
    std::copy_n(reinterpret_cast<const char*>(entry->ai_addr), entry->ai_addrlen,
                reinterpret_cast<char*>(&address.storage));
    address.size = static_cast<socklen_t>(entry->ai_addrlen);
    addresses.push_back(address);
  }
  freeaddrinfo(found);
  if (addresses.empty()) return ResolutionFailed(host, "the host has no IPv4 or IPv6 address");
  return addresses;
}

}  // namespace

SocketAddress SocketAddress::WithPort(uint16_t port) const {
  // Both families keep the port at the same offset.
  static_assert(offsetof(sockaddr_in, sin_port) == offsetof(sockaddr_in6, sin6_port));
  SocketAddress copy = *this;
  const uint16_t wire_port = htons(port);
  std::copy_n(reinterpret_cast<const char*>(&wire_port), sizeof(wire_port),
              reinterpret_cast<char*>(&copy.storage) + offsetof(sockaddr_in, sin_port));
  return copy;
}

Result<SocketAddresses> ParseHostAddress(const std::string& host) {
  return AddressesOfHost(host, AI_NUMERICHOST);
}

Result<SocketAddresses> LookUpHost(const std::string& host) { return AddressesOfHost(host, 0); }

class HostResolver::Lookups final : public std::enable_shared_from_this<Lookups> {
 public:
  explicit Lookups(Options options) : options_(std::move(options)) {}

  void Add(Request request) {
    const std::string host = request.host;
    Status started;
    {
      const MutexLock lock(mutex_);
      const auto [entry, first] = requests_.try_emplace(host);
      // Callers that give up and retry must not accumulate behind a lookup that never returns.
      std::erase_if(entry->second, Abandoned);
      entry->second.push_back(std::move(request));
      if (!first) return;
      if (thread_count_ >= options_.threads_max) return queued_.push_back(host);
      // The thread starts under the lock, so that no name is queued for a thread that then fails to start.
      started = StartDetachedThread([self = shared_from_this(), host] { self->Work(host); });
      if (started.ok()) {
        ++thread_count_;
        return;
      }
    }
    Finish(host, ResolutionFailed(host, started.text()));
  }

  bool Contains(const std::string& host) {
    const MutexLock lock(mutex_);
    return requests_.contains(host);
  }

 private:
  static bool Abandoned(const Request& request) { return request.owner.expired(); }

  void Work(const std::string& first) {
    SetThreadName("orbitmq-dns");
    for (std::optional<std::string> host = first; host; host = NextOrRetire())
      Finish(*host, options_.look_up(*host));
  }

  void Finish(const std::string& host, const Result<SocketAddresses>& result) {
    std::vector<Request> requests;
    {
      const MutexLock lock(mutex_);
      requests = std::move(requests_.extract(host).mapped());
    }
    for (Request& request : requests) request.done(result);
  }

  // Returns the next queued name that is still wanted. If there is none, the calling thread must exit.
  std::optional<std::string> NextOrRetire() {
    const MutexLock lock(mutex_);
    while (!queued_.empty()) {
      std::string host = std::move(queued_.front());
      queued_.pop_front();
      if (!std::ranges::all_of(requests_[host], Abandoned)) return host;
      requests_.erase(host);
    }
    --thread_count_;
    return std::nullopt;
  }

  const Options options_;
  Mutex mutex_;
  std::map<std::string, std::vector<Request>> requests_ ORBITMQ_GUARDED_BY(mutex_);  // Keyed by host.
  std::deque<std::string> queued_ ORBITMQ_GUARDED_BY(mutex_);  // The hosts that have no thread yet.
  size_t thread_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

HostResolver::HostResolver(Options options) : lookups_(std::make_shared<Lookups>(std::move(options))) {}

void HostResolver::Resolve(Request request) { lookups_->Add(std::move(request)); }

bool HostResolver::IsResolving(const std::string& host) const { return lookups_->Contains(host); }

}  // namespace orbitmq::net
