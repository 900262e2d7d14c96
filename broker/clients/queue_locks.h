// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "broker/metadata/topic_table.h"
#include "common/base/clock.h"
#include "common/limits/shared_limit.h"
#include "orbitmq/message_queue.h"

namespace orbitmq::broker {

// Queue locks for ordered consumption. One member of a group holds a lease on a queue and renews it. As in
// Apache, locks are kept in memory only, and members reacquire them after a broker restart.
// Threads: any (one leaf lock).
class QueueLocks final {
 public:
  static constexpr Duration kLease = std::chrono::seconds(60);
  QueueLocks(const Clock& clock, SharedLimit& memory_limit) : clock_(clock), memory_limit_(memory_limit) {}

  // Locks the queues that are free, expired or already held by this client, and returns them. New locks are
  // granted only if the memory limit admits `holder`, the address of the client's connection.
  std::set<MessageQueue> Lock(std::string_view group, std::string_view client_id,
                              const std::set<MessageQueue>& queues, std::string_view holder);
  // Releases those of `queues` that this client holds.
  void Unlock(std::string_view group, std::string_view client_id, const std::set<MessageQueue>& queues);
  // Whether any queue of the group is locked, which indicates ordered consumption.
  bool HasLockedQueue(std::string_view group) const;
  // Removes expired leases.
  void Sweep();

 private:
  struct Lease {
    std::string client_id;
    MonoTime renewed_at;
    SharedLimit::Reservation reservation;
  };
  const Clock& clock_;
  SharedLimit& memory_limit_;
  mutable Mutex mutex_;
  NameMap<std::map<MessageQueue, Lease>> groups_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
