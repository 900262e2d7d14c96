// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/standby_rules.h"

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

RequestRejection SlaveBusyRejection() { return {ResponseCode::kSystemBusy, std::string(kRejectedBySlave)}; }

}  // namespace

std::optional<RequestRejection> RejectionOfSlave(RoleRule rule, const BrokerOptions& options,
                                                 const ReplicaView& group, bool recently_demoted) {
  switch (rule) {
    case RoleRule::kSend:
      if (!options.enable_slave_acting_master) return SlaveBusyRejection();
      return RequestRejection{
          ResponseCode::kServiceNotAvailable,
          "service not available now. It may be caused by one of the following reasons: the broker's disk is "
          "full [], messages are put to the slave, message store has been shut down, etc."};
    case RoleRule::kSendBack:
      if (!options.enable_slave_acting_master) return SlaveBusyRejection();
      return RequestRejection{ResponseCode::kSystemError,
                              StrCat("no master available along with ", options.broker_ip1)};
    case RoleRule::kPull:
      if (!options.slave_read_enable && group.master_alive() && !recently_demoted)
        return SlaveBusyRejection();
      return std::nullopt;
    case RoleRule::kTableChange:
      return RequestRejection{
          ResponseCode::kSystemError,
          "Can't modify topic or subscription group from slave broker, please execute it from "
          "master broker."};
    case RoleRule::kTopicDeletion:
      if (group.master_alive()) return std::nullopt;
      return RequestRejection{ResponseCode::kSystemError,
                              "a slave only replicates its master's topic deletions, and no master is alive; "
                              "delete the topic again when the master is back"};
    case RoleRule::kOffsetReset:
      return RequestRejection{ResponseCode::kSystemError, "Can not reset offset in slave broker"};
    case RoleRule::kAnyRole:
    case RoleRule::kUserChange:
    case RoleRule::kMasterPreferred:
      break;
  }
  return std::nullopt;
}

std::optional<RequestRejection> RejectionOfInactiveMaster(RoleRule rule, RoleView::State state) {
  if (!StoresMessages(rule) && rule != RoleRule::kPull) return std::nullopt;
  return RequestRejection{
      ResponseCode::kServiceNotAvailable,
      state == RoleView::State::kSteppedDown
          ? "split brain: this replica group has another master, so this broker rejects sends and pulls"
          : "this master is not active yet and rejects sends and pulls; check its log if this persists"};
}

PullAdvice AdvisePull(const BrokerOptions& options, const ReplicaView& group, const PullProgress& pull) {
  const bool slow = pull.found && pull.bytes_behind > pull.bytes_behind_max;
  PullAdvice advice;
  if (options.slave_read_enable) advice.broker = slow ? pull.broker_when_slow : pull.default_broker;
  const bool slave = options.broker_id != kMasterId;
  if (slave && !slow && group.master_alive()) advice = {kMasterId, !pull.found};
  return advice;
}

}  // namespace orbitmq::broker
