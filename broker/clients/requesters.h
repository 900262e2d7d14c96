// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "broker/clients/client_entry.h"
#include "broker/config/limits.h"
#include "common/base/memory_budget.h"
#include "common/base/mutex.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Routes replies to producer connections. A reply names only its requester's client id, although different
// users may have the same one. For request-reply, an id therefore belongs to the first user whose producer
// sends a request with it, until that producer disconnects. Brokers decide that independently and connections
// come and go, so the senders of recent requests are remembered too.
//
// Threads: any; a leaf mutex.
// Invariants:
// 1. A connection has at most one entry, so the connection limit bounds this table.
// 2. If two connections of a user share a client id, the one with the more recent heartbeat wins.
// 3. At most one entry of a client id owns it.
class Requesters final {
 public:
  struct Requester {
    std::shared_ptr<net::Peer> peer{};
    // Replies that were forwarded but not yet confirmed.
    MemoryBudget unconfirmed_reply_budget{limits::kRepliesPerRequesterBytesMax};
  };
  // What a request and its reply have in common. The views point into their properties.
  struct Address {
    std::string_view client_id;
    std::string_view correlation_id;
  };
  // nullopt for any other message.
  static std::optional<Address> AddressOf(std::string_view properties);

  // Called for each heartbeat that includes a producer.
  void Register(const ClientEntry& client);
  // kPermissionDenied if the client id belongs to another user.
  Status RecordRequest(const Address& address, std::string_view user);
  // Called when the connection closes.
  void Remove(uint64_t peer_id);
  // kNotFound if no such producer is connected, or if the reply might be for another user.
  Result<std::shared_ptr<Requester>> Find(const Address& address) const;

 private:
  using Name = std::pair<std::string, std::string>;  // The client id and the user.
  struct Producer {
    std::shared_ptr<Requester> requester;
    bool owns_id = false;
  };
  void Erase(uint64_t peer_id) ORBITMQ_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::map<Name, Producer> producers_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<uint64_t, Name> name_of_peer_ ORBITMQ_GUARDED_BY(mutex_);  // Reverse index.
  // The users of the latest requests, by the hash of their Address, and those hashes from the oldest.
  std::unordered_map<size_t, std::string> senders_ ORBITMQ_GUARDED_BY(mutex_);
  std::deque<size_t> request_order_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
