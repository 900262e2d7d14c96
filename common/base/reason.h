// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string_view>

#include "orbitmq/status.h"

namespace orbitmq {

// The specific cause of a failure, for code that must react to it. Never match on OrbitMQ's error texts: add
// a reason, set it with Status::WithReason, and test Status::reason().
//
// Reasons are sent over the wire by name (docs/internals/wire-format/fields.md "Reason codes"), so a name
// must never change.
enum class Reason : uint8_t {
  kNone = 0,
  kDiskFull,              // ENOSPC, EDQUOT, EFBIG, or a disk usage limit of the store.
  kNoFileDescriptors,     // EMFILE, ENFILE.
  kNoMemory,              // ENOMEM.
  kFlowControl,           // The append queue is too long. The text is the remark that Apache's broker sends.
  kLightQueueQuota,       // The store has reached its limit of light message queues.
  kTopicDeleted,          // The destination of a delayed or timer message was deleted.
  kRoleBusy,              // The broker is starting, resynchronizing or changing its role. Retry shortly.
  kMasterAlive,           // A slave cannot be promoted while its master is responsive.
  kUnknownConfigKey,      // A configuration update succeeded, but ignored a key.
  kBrokerNameInUse,       // A broker of another cluster is registered under this broker's name and id.
  kClosedByPeer,          // The peer closed the connection.
  kClosedInHandshake,     // The peer closed the connection during the TLS handshake.
  kNoController,          // No controller could be reached.
  kQuotaExceeded,         // A quota of a topic, consumer group, user or address is exhausted.
  kPlaintextCredentials,  // A client did not send a signed request, because the connection has no TLS.
  kReleaseTooOld,         // The sender's release does not support the format level of the cluster.
  kTooFewReplicas,        // An append was rejected, because it could not get the copies that it needs.
};

// For example "DISK_FULL"; empty for kNone.
std::string_view ReasonName(Reason reason);
// Returns kNone for an unknown name, which a newer peer may send.
Reason ParseReason(std::string_view name);

}  // namespace orbitmq
