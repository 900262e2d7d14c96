// SPDX-License-Identifier: Apache-2.0
#include "broker/access/user_connections.h"

#include <utility>

namespace orbitmq::broker {

bool Login::IsRevokedBy(const User* now) const {
  if (user.get() == now || !IsRevocation(*user, now)) return false;
  if (password != Password::kCurrent || user->previous_password.empty()) return true;
  User without_previous = *user;
  without_previous.previous_password.clear();
  return IsRevocation(without_previous, now);
}

void UserConnections::Add(const std::shared_ptr<net::Peer>& peer, const Login& login) {
  const MutexLock lock(mutex_);
  Connection& connection = connections_[peer->id()];
  connection.peer = peer;
  const Login before = std::exchange(connection.logins[login.user->name], login);
  if (before.user != nullptr && before.IsRevokedBy(login.user.get())) connection.revoked = true;
}

void UserConnections::Remove(uint64_t peer_id) {
  const MutexLock lock(mutex_);
  close_deadlines_.erase(peer_id);
  connections_.erase(peer_id);
}

void UserConnections::DeferClose(uint64_t peer_id) {
  const MutexLock lock(mutex_);
  connections_[peer_id].defer_close = true;
}

std::vector<std::shared_ptr<net::Peer>> UserConnections::ConnectionsToClose(const std::string& user,
                                                                            const User* now,
                                                                            MonoTime deferred_until) {
  std::vector<std::shared_ptr<net::Peer>> peers;
  const MutexLock lock(mutex_);
  for (const auto& [id, connection] : connections_) {
    const auto login = connection.logins.find(user);
    if (login == connection.logins.end()) continue;
    if (!connection.revoked && !login->second.IsRevokedBy(now)) continue;
    if (connection.defer_close) {
      close_deadlines_.try_emplace(id, deferred_until);
    } else if (auto peer = connection.peer.lock()) {
      peers.push_back(std::move(peer));
    }
  }
  return peers;
}

std::vector<std::shared_ptr<net::Peer>> UserConnections::TakeOverdue(MonoTime now) {
  std::vector<std::shared_ptr<net::Peer>> peers;
  const MutexLock lock(mutex_);
  for (auto it = close_deadlines_.begin(); it != close_deadlines_.end();) {
    if (it->second > now) {
      ++it;
      continue;
    }
    if (auto peer = connections_.at(it->first).peer.lock()) peers.push_back(std::move(peer));
    it = close_deadlines_.erase(it);
  }
  return peers;
}

}  // namespace orbitmq::broker
