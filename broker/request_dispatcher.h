// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <utility>

#include "broker/failover/replica_context.h"
#include "broker/handler_table.h"
#include "broker/quota/quota_ledger.h"
#include "broker/requests/send_drain.h"

namespace orbitmq::broker {

// Dispatches each request, remote or in-process, according to its row in the handler table. Depending on the
// quotas and the broker's role, it runs the handler, forwards the request to the master, or rejects it.
//
// Threads: any.
class RequestDispatcher final {
 public:
  // `ack_gate` is null without a controller.
  RequestDispatcher(Handlers& handlers, ReplicaContext& replica, AckGate* ack_gate,
                    std::shared_ptr<QuotaLedger> quotas)
      : handlers_(handlers),
        replica_(replica),
        role_view_(replica.role.role_view()),
        ack_gate_(ack_gate),
        quotas_(std::move(quotas)),
        sends_(replica.deps.env.clock()) {}

  // Called on `executor`, which the row selects; null means the connection's io executor.
  void Dispatch(const HandlerRow& row, Executor* executor, net::ServerRequest request);
  const SendDrain& sends() const { return sends_; }

 private:
  bool IsServedWhileIsolated(const HandlerRow& row, const net::Principal* sender) const;
  bool IsForControllers(const HandlerRow& row) const;
  void Reject(const HandlerRow& row, net::ServerRequest& request, RequestRejection rejection);
  void Run(const HandlerRow& row, net::ServerRequest request);
  void ServeAsNonMaster(const HandlerRow& row, Executor* executor, net::ServerRequest request);

  Handlers& handlers_;
  ReplicaContext& replica_;
  const RoleView& role_view_;
  AckGate* const ack_gate_;
  const std::shared_ptr<QuotaLedger> quotas_;
  SendDrain sends_;
};

}  // namespace orbitmq::broker
