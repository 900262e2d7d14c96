// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "broker/clients/client_table.h"
#include "common/limits/shared_limit.h"

namespace orbitmq::broker {

// Records which member of a group may still commit to a queue, so that the next owner can wait for it
// (decision 0184). Unlike a lock, a claim is advisory: it restricts no request, and any member can take it.
// It belongs to a connection, and lapses when that connection's member leaves the group or the topic.
//
// Threads: any. The mutex is taken before those of the ClientTable.
class QueueClaims final {
 public:
  struct Key {
    std::string group;
    std::string topic;
    int32_t queue_id = 0;
    bool operator<(const Key& other) const {
      return std::tie(group, topic, queue_id) < std::tie(other.group, other.topic, other.queue_id);
    }
  };
  QueueClaims(const ClientTable& clients, SharedLimit& memory_limit)
      : clients_(clients), memory_limit_(memory_limit) {}

  // `action` and the result are values of proto::queue_claim. Errors: kInvalidArgument for an unknown action.
  Result<std::string_view> Apply(std::string_view action, const Key& key, uint64_t connection, Holder holder);
  // Frees the claims that have lapsed.
  void Sweep();

 private:
  struct Claim {
    uint64_t connection = 0;
    SharedLimit::Reservation reservation;
  };
  bool IsMember(const Key& key, uint64_t connection) const;

  const ClientTable& clients_;
  SharedLimit& memory_limit_;
  Mutex mutex_;
  std::map<Key, Claim> claims_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
