// SPDX-License-Identifier: Apache-2.0
#include "common/base/reason.h"

#include <utility>

namespace orbitmq {
namespace {

constexpr std::pair<Reason, std::string_view> kReasonNames[] = {
    {Reason::kDiskFull, "DISK_FULL"},
    {Reason::kNoFileDescriptors, "NO_FILE_DESCRIPTORS"},
    {Reason::kNoMemory, "NO_MEMORY"},
    {Reason::kFlowControl, "FLOW_CONTROL"},
    {Reason::kLightQueueQuota, "LIGHT_QUEUE_QUOTA"},
    {Reason::kQuotaExceeded, "QUOTA_EXCEEDED"},
    {Reason::kTopicDeleted, "TOPIC_DELETED"},
    {Reason::kRoleBusy, "ROLE_BUSY"},
    {Reason::kMasterAlive, "MASTER_ALIVE"},
    {Reason::kUnknownConfigKey, "UNKNOWN_CONFIG_KEY"},
    {Reason::kBrokerNameInUse, "BROKER_NAME_IN_USE"},
    {Reason::kClosedByPeer, "CLOSED_BY_PEER"},
    {Reason::kClosedInHandshake, "CLOSED_IN_HANDSHAKE"},
    {Reason::kNoController, "NO_CONTROLLER"},
    {Reason::kPlaintextCredentials, "PLAINTEXT_CREDENTIALS"},
    {Reason::kReleaseTooOld, "RELEASE_TOO_OLD"},
    {Reason::kTooFewReplicas, "TOO_FEW_REPLICAS"},
};

}  // namespace

std::string_view ReasonName(Reason reason) {
  for (const auto& [value, name] : kReasonNames) {
    if (value == reason) return name;
  }
  return {};
}

Reason ParseReason(std::string_view name) {
  for (const auto& [value, known] : kReasonNames) {
    if (known == name) return value;
  }
  return Reason::kNone;
}

}  // namespace orbitmq
