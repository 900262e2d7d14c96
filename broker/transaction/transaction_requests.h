// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/message/record_resolver.h"
#include "broker/transaction/transaction_tracker.h"
#include "common/env/log_throttle.h"

namespace orbitmq::broker {

// Serves END_TRANSACTION and the admin requests for transactions.
//
// Threads: Serve may be called on any thread. It continues on the service's executor, because reading the log
// may block.
class TransactionRequests final {
 public:
  TransactionRequests(const MasterService::Dependencies& deps, TransactionTracker& tracker,
                      const TransactionsEndedOnSlave& ended_on_slave)
      : deps_(deps), tracker_(tracker), open_(tracker.open()), ended_on_slave_(ended_on_slave) {}
  void Attach(store::MessageStore& store) { resolver_.emplace(store); }

  void Serve(net::ServerRequest request);

 private:
  // The relevant fields of an END_TRANSACTION request.
  struct Decision {
    std::string group;
    int64_t offset = 0;  // The queue offset of the half message.
    LogOffset log_offset;
    TransactionType type = TransactionType::kNone;
    std::string msg_id;
    std::string transaction_id;
    bool from_check = false;  // Sent in response to a transaction check.
    int index_waits = 0;      // How often it has waited for the key index in vain.
  };
  struct EndRequest {
    Decision decision;
    net::ServerRequest request;
  };
  void DrainEndRequests();
  void ApplyDecision(const Decision& decision, net::ServerRequest request);
  void EndOpen(const Decision& decision, const MessageView& message, OpenTransaction& half,
               net::ServerRequest request);
  void RollBack(const Decision& decision, OpenTransaction& half, net::ServerRequest request);
  // For a transaction that is not open.
  void EndWhenIndexed(Decision decision, net::ServerRequest request);
  void EndRevocable(const Decision& decision, const MessageView& message, net::ServerRequest request);
  // Returns the open half message that replaces `original`, or null. Blocks.
  OpenTransaction* ReplacementOf(const MessageView& original);
  static std::optional<PutRejection> CheckEndRequest(const Decision& decision, const MessageView& half);
  void RejectConflict(const MessageView& half, std::string reason, net::ServerRequest& request);
  void Resume(net::ServerRequest request);
  bool RejectIfIndexBehind(bool indexed, net::ServerRequest& request) const;
  void ResumeAt(LogOffset at, std::string_view id, net::ServerRequest request);
  void HandleRepeatedEnd(const Decision& decision, net::ServerRequest request);
  // Appends the message as a new half message. On success, replies with `stored`.
  void Reopen(const MessageView& message, net::ServerRequest request, PutRejection stored);
  void List(net::ServerRequest request);

  const MasterService::Dependencies& deps_;
  TransactionTracker& tracker_;
  OpenTransactions& open_;
  const TransactionsEndedOnSlave& ended_on_slave_;
  const bool controller_mode_ = deps_.options.Get()->enable_controller_mode;
  const RecordCrc record_crc_ = RecordCrcOf(*deps_.options.Get());
  std::optional<RecordResolver> resolver_;  // Set by Attach.
  LogThrottle conflict_log_throttle_;
  LogThrottle revocation_log_throttle_;
  Mutex mutex_;
  std::vector<EndRequest> end_requests_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
