// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <set>

#include "broker/metadata/persisted_file.h"
#include "broker/service/master_services.h"
#include "common/base/mutex.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"

namespace orbitmq::broker {

// Transactions that an acting master ended, for which it could not write an op message. The slave keeps them
// in a file until the master has fetched them. They are identified by the log offset of the half message.
//
// Threads: any.
class TransactionsEndedOnSlave final {
 public:
  explicit TransactionsEndedOnSlave(const MasterService::Dependencies& deps);
  // Reads the file. Blocks.
  Status Load(const MasterService::Dependencies& deps);
  // Writes the file if it has changed. `done` may be empty.
  void Save(Completion<Done> done);
  // See MasterService::ClampToLog.
  Status ClampToLog(LogOffset end);

  // Records a transaction that this broker ended as acting master.
  void Add(LogOffset half);
  proto::EndedTransactions LocallyEnded() const;
  // Call after the master has written their op messages.
  void ClearLocallyEnded();
  // Records the transactions that another broker ended.
  void MergeFromSlave(const proto::EndedTransactions& ended);
  // Returns the transactions ended here and on other slaves, and clears the latter.
  std::set<int64_t> TakeAllOnPromotion();

 private:
  PersistedFile file_;
  mutable Mutex mutex_;
  std::set<int64_t> locally_ended_ ORBITMQ_GUARDED_BY(mutex_);
  std::set<int64_t> ended_on_other_slaves_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<bool> dirty_{false};
};

}  // namespace orbitmq::broker
