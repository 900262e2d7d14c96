// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <string>

#include "broker/transaction/transaction_checker.h"
#include "broker/transaction/transaction_requests.h"
#include "common/env/coalesced_task.h"

namespace orbitmq::broker {

// The service that resolves transactions. A producer sends a half message, which RouteTransaction diverts to
// the half topic, and then commits it or rolls it back. If it does neither, this service periodically sends a
// transaction check to a producer of its group. A commit appends a copy to the real topic, and every ended
// transaction is marked in the op topic. Both topics use Apache's format
// (docs/internals/store-format/transactions.md).
//
// Threads: see MasterService. The work runs on the service's own executor, because reading the log may block.
// Invariant: the service does no work while no transaction is open.
class Transactions final : public MasterService {
 public:
  static Result<std::unique_ptr<Transactions>> Load(Dependencies deps);
  explicit Transactions(Dependencies deps);

  void Attach(store::MessageStore& store, store::LogAppender& copies) override;
  void Begin() override;
  void End() override;
  SegmentUse PrepareSegmentDeletion(const SegmentRange& file) override;
  void Arrived(const store::Arrival& arrival) override;
  void Save(Completion<Done> done) override;
  Status ClampToLog(store::MessageStore& store) override;
  // END_TRANSACTION, RESUME_CHECK_HALF_MESSAGE, and the admin query for open transactions.
  std::span<const int32_t> codes() const override;
  void Serve(net::ServerRequest request) override;
  // One table: the transactions that an acting master has ended, for which it cannot write op messages.
  std::span<const ServiceTable> tables() const override;
  Status SyncFromMaster(int32_t code, const proto::Command& reply) override;
  void OnMasterChanged() override {}
  size_t MergeFromSlave(int32_t code, const proto::Command& reply) override;
  std::map<std::string, std::string> RuntimeInfo() const override;
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const override;
  void RemoveMetrics(DeletedNames& deleted) override { tracker_.metrics().RemoveDeleted(deleted); }

 private:
  void TryRecover();
  Progress Step();

  Dependencies deps_;
  store::MessageStore* store_ = nullptr;
  std::shared_ptr<const MasterTerm> term_ = deps_.terms.latest();
  TransactionsEndedOnSlave ended_on_slave_;
  TransactionTracker tracker_;
  TransactionChecker checker_;
  TransactionRequests requests_;
  Timer timer_;
  CoalescedTask step_task_;
};

}  // namespace orbitmq::broker
