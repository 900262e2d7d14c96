// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/transaction/transaction_tracker.h"
#include "common/env/log_throttle.h"

namespace orbitmq::broker {

// Sends transaction checks to producers, and discards transactions at the limits that apply. It also retries
// commits whose copy could not be stored.
//
// Threads: the service's executor.
// Invariant: a check counts towards transactionCheckMax, and is recorded in the log, only after the producer
// has had a whole transactionCheckInterval to respond to this master (decision 0118).
class TransactionChecker final {
 public:
  TransactionChecker(const MasterService::Dependencies& deps, TransactionTracker& tracker)
      : deps_(deps), tracker_(tracker), open_(tracker.open()) {}

  // Processes a bounded number of due transactions. Returns true if more may be due.
  bool CheckDue(MonoTime now);
  // When CheckDue next has work, or nullopt if no transaction is scheduled.
  std::optional<MonoTime> NextDue() const;

 private:
  void Process(OpenTransaction& half, MonoTime now);
  void EndCheckInterval(OpenTransaction& half);
  void PollProducers(MonoTime now);
  // The connected producers of the group, ordered by client id.
  std::vector<ClientEntry> ProducersOf(const std::string& group) const;
  void SendChecks(const MessageView& message, OpenTransaction& half,
                  const std::vector<ClientEntry>& producers);
  void Discard(const MessageView& message, OpenTransaction& half);

  const MasterService::Dependencies& deps_;
  TransactionTracker& tracker_;
  OpenTransactions& open_;
  // Groups that had no connected producer at their last transaction check.
  std::set<std::string> groups_without_producer_;
  MonoTime next_poll_{};  // When to poll for their producers again.
  LogThrottle discard_log_throttle_;
  LogThrottle retry_log_throttle_;
};

}  // namespace orbitmq::broker
