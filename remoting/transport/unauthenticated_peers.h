// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/mutex.h"
#include "common/env/executor.h"

namespace orbitmq::net {

// Bounds the number and the memory of the connections whose peers have not authenticated (decision 0126).
// Beyond either bound it closes the oldest connection of the address that holds the most, so an attacker
// displaces its own connections and not those of a real client. An IPv6 /64 counts as one address.
//
// Threads: any; one lock, under which it only posts tasks.
// Invariant: the reported memory exceeds Limits::bytes_max only by that of connections that were told to
// close.
class UnauthenticatedPeers final {
 public:
  struct Limits {
    size_t bytes_max = size_t{96} << 20;
    size_t connections_max = 16'384;
    size_t handshakes_max = 384;  // Further TLS handshakes wait, because each needs about 100 KiB.
  };
  UnauthenticatedPeers() = default;
  explicit UnauthenticatedPeers(const Limits& limits) : limits_(limits) {}

  using Id = uint64_t;
  // Registers a new connection. If it must be closed, `close` is posted to `executor`, which must exist until
  // Remove. `connections_max` may lower the limit, for a server that is running out of connections.
  Id Add(const Endpoint& remote, Executor& executor, Task close, size_t connections_max = SIZE_MAX);
  void Remove(Id id);

  struct Usage {
    size_t bytes = 0;
    bool counted = true;  // False once the connection has completed a public query.
    friend bool operator==(const Usage&, const Usage&) = default;
  };
  // Returns false if the connection must be closed before it processes more input.
  [[nodiscard]] bool Update(Id id, Usage usage);

  // Returns false if the connection must wait and ask again. `waited` is the time since it first asked.
  [[nodiscard]] bool TryBeginHandshake(Id id, MonoTime now, Duration waited);
  void EndHandshake(Id id, MonoTime now);

  // Including that of the connections that are being closed.
  size_t bytes_in_use() const;

 private:
  // The amounts that connections hold, by address.
  class Tally final {
   public:
    using Member = std::pair<MonoTime, Id>;  // The oldest is the smallest.
    void Change(const std::string& address, Member member, size_t before, size_t after);
    size_t total() const { return total_; }
    size_t Of(const std::string& address) const;
    // Both describe the address that holds the most, and require total() > 0.
    size_t largest() const { return -std::get<0>(*ranking_.begin()); }
    Member oldest_of_largest() const { return std::get<1>(*ranking_.begin()); }

   private:
    struct Share {
      int64_t amount = 0;
      std::set<Member> members;
    };
    std::map<std::string, Share> shares_;
    std::set<std::tuple<int64_t, Member>> ranking_;  // Each share's negated amount and oldest member.
    size_t total_ = 0;
  };
  struct Entry {
    std::string address;
    Executor* executor = nullptr;
    Task close;  // Empty once it has been posted.
    Usage usage{.bytes = 0, .counted = false};
    size_t closing_bytes = 0;
    MonoTime handshake_start = kNever;
  };

  void SetUsage(Id id, Entry& entry, Usage usage) ORBITMQ_REQUIRES(mutex_);
  void SetHandshakeStart(Id id, Entry& entry, MonoTime start) ORBITMQ_REQUIRES(mutex_);
  void Evict(Id id) ORBITMQ_REQUIRES(mutex_);

  const Limits limits_{};
  mutable Mutex mutex_;
  std::map<Id, Entry> entries_ ORBITMQ_GUARDED_BY(mutex_);
  Id last_id_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  Tally bytes_ ORBITMQ_GUARDED_BY(mutex_);
  Tally connections_ ORBITMQ_GUARDED_BY(mutex_);
  Tally handshakes_ ORBITMQ_GUARDED_BY(mutex_);
  // When each address that has handshakes in progress last completed one.
  std::map<std::string, MonoTime> last_completions_ ORBITMQ_GUARDED_BY(mutex_);
  size_t closing_bytes_ ORBITMQ_GUARDED_BY(mutex_) = 0;  // Not in bytes_, but not freed yet.
};

}  // namespace orbitmq::net
