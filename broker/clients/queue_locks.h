// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <bitset>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/clients/run_ids.h"
#include "broker/metadata/topic_table.h"
#include "common/base/clock.h"
#include "common/limits/shared_limit.h"
#include "orbitmq/message_queue.h"

namespace orbitmq::broker {

// Queue locks for ordered consumption. One member of a group holds a lease on a queue and renews it. As in
// Apache, locks are kept in memory only, and members reacquire them after a broker restart. A member is
// identified by its user and its client id.
// Threads: any (one leaf lock).
class QueueLocks final {
 public:
  static constexpr Duration kLease = std::chrono::seconds(60);
  QueueLocks(const Clock& clock, SharedLimit& memory_limit, RunIds run_ids = {})
      : clock_(clock),
        memory_limit_(memory_limit),
        run_ids_(std::move(run_ids)),
        created_at_(clock.Monotonic()) {}

  const RunIds& run_ids() const { return run_ids_; }
  // Whether the current holders of `queues` are their first holders since this table was created. Always
  // false once a lease may have expired.
  bool HeldByFirstHolders(std::string_view group, const std::set<MessageQueue>& queues) const;

  // Locks the queues that are free, expired or already held by this client, and returns them. New locks are
  // granted only if the memory limit admits `holder`.
  std::set<MessageQueue> Lock(std::string_view group, std::string_view client_id,
                              const std::set<MessageQueue>& queues, Holder holder);
  // Releases those of `queues` that this client holds.
  void Unlock(std::string_view group, std::string_view client_id, const std::set<MessageQueue>& queues,
              Holder holder);
  // Whether any queue of the group is locked, which indicates ordered consumption.
  bool HasLockedQueue(std::string_view group) const;
  // Removes the leases that `user` has acquired.
  void Release(std::string_view user);
  // Removes expired leases.
  void Sweep();

 private:
  struct Lease {
    bool IsHeldBy(std::string_view id, Holder holder) const {
      return client_id == id && reservation.user() == holder.user;
    }

    std::string client_id;
    MonoTime renewed_at;
    SharedLimit::Reservation reservation;
  };
  const Clock& clock_;
  SharedLimit& memory_limit_;
  const RunIds run_ids_;
  const MonoTime created_at_;
  mutable Mutex mutex_;
  // Hashes of the locks that have been released. A collision only makes
  // HeldByFirstHolders return false.
  std::bitset<65536> released_ ORBITMQ_GUARDED_BY(mutex_);
  NameMap<std::map<MessageQueue, Lease>> groups_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
