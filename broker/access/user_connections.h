// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/metadata/user_table.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// A user as they were when a connection authenticated, and what it signed with.
struct Login {
  enum class Password : uint8_t { kUnknown, kCurrent, kPrevious };
  // Like IsRevocation, but the end of the previous password spares a connection that has the current one.
  // Closing it would fail the sends that a client cannot retry.
  bool IsRevokedBy(const User* now) const;

  UserRef user{};
  Password password = Password::kUnknown;
};

// Tracks which users have authenticated on which connections.
//
// Threads: any; one leaf lock. Remove must be the last call for a connection.
class UserConnections final {
 public:
  void Add(const std::shared_ptr<net::Peer>& peer, const Login& login);
  // Called when the connection closes.
  void Remove(uint64_t peer_id);
  // From now on, ConnectionsToClose does not return the connection, and TakeOverdue returns it instead once
  // `deferred_until` has passed.
  void DeferClose(uint64_t peer_id);
  // The connections whose Login is revoked by `now`, which is null for a deleted user.
  std::vector<std::shared_ptr<net::Peer>> ConnectionsToClose(const std::string& user, const User* now,
                                                             MonoTime deferred_until);
  std::vector<std::shared_ptr<net::Peer>> TakeOverdue(MonoTime now);

 private:
  struct Connection {
    std::weak_ptr<net::Peer> peer;
    bool defer_close = false;
    bool revoked = false;  // It logged in again after a revocation, before ConnectionsToClose was called.
    std::map<std::string, Login> logins;  // The latest of each user.
  };

  mutable Mutex mutex_;
  std::map<uint64_t, Connection> connections_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<uint64_t, MonoTime> close_deadlines_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
