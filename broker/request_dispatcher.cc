// SPDX-License-Identifier: Apache-2.0
#include "broker/request_dispatcher.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/quota/request_throttle.h"
#include "broker/standby/standby_rules.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/access/access_options.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {

namespace {

// The requests that describe the broker itself, and reveal no messages, topics or users.
constexpr std::array kDiagnosticCodes = {proto::RequestCode::kGetBrokerRuntimeInfo,
                                         proto::RequestCode::kGetBrokerHaStatus,
                                         proto::RequestCode::kGetBrokerEpochCache,
                                         proto::RequestCode::kGetBrokerConfig,
                                         proto::RequestCode::kDescribeBrokerConfig,
                                         proto::RequestCode::kGetUnsavedConfig,
                                         proto::RequestCode::kGetLimits,
                                         proto::RequestCode::kGetTableCopies,
                                         proto::RequestCode::kGetServerVersion};

Status CheckFormatLevels(const FormatLevel& own, const proto::CommandView& request) {
  if (own.outdated() && std::ranges::count(kDiagnosticCodes, request.code) == 0)
    return {StatusCode::kUnavailable, own.why_outdated()};
  if (own.active() == kBaseFormatLevel || !request.Ext(proto::kReplicaCopyField)) return {};
  // A table can overtake the replication stream, which announces the level.
  const auto sender = proto::DecodeHeader<proto::SenderLevelsHeader>(request);
  if (!sender.ok() || sender->format_level >= own.active()) return sender.status();
  return Status(StatusCode::kUnavailable, StrCat("the replica group has format level ", own.active(),
                                                 ", which the requesting broker lacks"))
      .WithReason(sender->format_level_max < own.active() ? Reason::kReleaseTooOld : Reason::kNone);
}

}  // namespace

bool RequestDispatcher::IsServedWhileIsolated(const HandlerRow& row, const net::Principal* sender) const {
  if (row.request.scope == net::Scope::kServer || std::ranges::count(kDiagnosticCodes, row.request.code) > 0)
    return true;
  if (sender == nullptr || !sender->is_super_user()) return false;
  if (sender->user() == net::kServerAccessKey) return true;
  // Any other user may have been deleted or changed.
  const UserTable& users = replica_.deps.users;
  return replica_.deps.options.Get()->access.recovery_user ? users.IsRecoveryUser(sender->user())
                                                           : users.IsConfigured(sender->user());
}

void RequestDispatcher::Dispatch(const HandlerRow& row, Executor* executor, net::ServerRequest request) {
  if (const Status s = CheckFormatLevels(replica_.deps.format_level, request.command()); !s.ok())
    return ReplyError(request, proto::ResponseCode::kServiceNotAvailable, std::string(s.text()), s.reason());
  if ((role_view_.isolated() || role_view_.awaits_controllers()) &&
      !IsServedWhileIsolated(row, request.principal().get()) && !BugInjected(Bug::kServeWhileIsolated)) {
    return Reject(row, request,
                  {proto::ResponseCode::kServiceNotAvailable,
                   role_view_.isolated()
                       ? "this broker is isolated from its replica group; use another broker"
                       : "this broker has not reached the controllers since it started; use another broker"});
  }
  if (StoresMessages(row.rule) ||
      (row.rule == RoleRule::kPull && replica_.role.stopping() && WaitsForLostPulls(request.command()))) {
    sends_.Track(request);
    if (replica_.role.stopping())
      return Reject(row, request, {proto::ResponseCode::kServiceNotAvailable, "the broker is shutting down"});
  }
  if (quotas_->has_quotas() && !AdmitWithinQuotas(quotas_, row.request, request)) return;
  if (IsForControllers(row)) return row.run(handlers_, std::move(request));
  if (role_view_.state() != RoleView::State::kMaster)
    return ServeAsNonMaster(row, executor, std::move(request));
  Run(row, std::move(request));
}

// The controllers order and store such a change, so it needs neither a master nor in-sync replicas.
bool RequestDispatcher::IsForControllers(const HandlerRow& row) const {
  const SharedTable* table = nullptr;
  if (row.rule == RoleRule::kUserChange) table = &replica_.deps.users;
  if (row.request.code == proto::RequestCode::kUpdateQuota) table = &replica_.deps.quotas;
  return table != nullptr && !table->local() && table->joined();
}

// Every other request reaches its handler through here, so no handler can bypass AckGate.
void RequestDispatcher::Run(const HandlerRow& row, net::ServerRequest request) {
  if (ack_gate_ == nullptr) return row.run(handlers_, std::move(request));
  ack_gate_->Admit(std::move(request), row.ack, replica_.deps.worker,
                   [this, &row](net::ServerRequest admitted) { row.run(handlers_, std::move(admitted)); });
}

void RequestDispatcher::ServeAsNonMaster(const HandlerRow& row, Executor* executor,
                                         net::ServerRequest request) {
  const auto run = [this, &row](net::ServerRequest r) { Run(row, std::move(r)); };
  if (row.rule == RoleRule::kUserChange ? replica_.deps.users.enabled()
                                        : ack_gate_ != nullptr && ForwardedUnderController(row.rule)) {
    return replica_.relay.Handle(std::move(request), [run, executor](net::ServerRequest r) {
      if (executor == nullptr) return run(std::move(r));
      executor->Post([run, r = std::move(r)]() mutable { run(std::move(r)); });
    });
  }
  if (StoresMessages(row.rule) && role_view_.RecentlyDemoted(replica_.deps.env.clock().Monotonic()))
    return replica_.relay.Handle(std::move(request));
  if (const store::Watermarks watermarks = replica_.deps.store.watermarks();
      row.rule == RoleRule::kPull && watermarks.dispatched > watermarks.confirmed &&
      role_view_.state() != RoleView::State::kMaster) {
    return ReplyError(request, proto::ResponseCode::kServiceNotAvailable,
                      "this broker serves no messages until a master has confirmed the end of its log");
  }
  const RoleView::State state = role_view_.state();
  auto rejection = state != RoleView::State::kSlave
                       ? RejectionOfInactiveMaster(row.rule, state)
                       : RejectionOfSlave(row.rule, *replica_.deps.options.Get(), *replica_.replicas.Get(),
                                          role_view_.RecentlyDemoted(replica_.deps.env.clock().Monotonic()));
  if (!rejection) return run(std::move(request));
  if (row.rule == RoleRule::kPull && state == RoleView::State::kSlave) {
    return replica_.redirector.Handle(std::move(request), *std::move(rejection), run);
  }
  Reject(row, request, *std::move(rejection));
}

void RequestDispatcher::Reject(const HandlerRow& row, net::ServerRequest& request,
                               RequestRejection rejection) {
  if (row.rule == RoleRule::kSend) replica_.deps.stats.RecordSendFailure();
  ReplyError(request, rejection.code, std::move(rejection.remark));
}

}  // namespace orbitmq::broker
