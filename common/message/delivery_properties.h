// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <iterator>
#include <string_view>

#include "common/message/message_properties.h"

namespace orbitmq {

// Format: docs/internals/mirror.md "Copies"
inline constexpr std::string_view kMirroredFromProperty = "MIRRORED_FROM";

// Whether the property tells how one stored message was delayed, committed, retried, copied or stored. A copy
// that inherited it would be hidden again, fail its checksum, or pass for a retry.
inline bool IsDeliveryProperty(std::string_view name) {
  static constexpr std::string_view kNames[] = {
      // The store.
      property::kWaitStoreMsgOk, property::kMinOffset, property::kMaxOffset, property::kMsgRegion,
      property::kTraceSwitch, property::kCluster, property::kInnerNum, property::kInnerBase,
      property::kInnerMultiQueueOffset, property::kCrc32, kMirroredFromProperty,
      // Delays and timers.
      property::kDelayTimeLevel, property::kRealTopic, property::kRealQueueId, property::kStartDeliverTime,
      property::kTimerDelaySec, property::kTimerDelayMs, property::kTimerDeliverMs, property::kTimerOutMs,
      property::kTimerEnqueueMs, property::kTimerDequeueMs, property::kTimerRollTimes,
      property::kTimerDelayLevel, property::kTimerDelUniqueKey, "TIMER_ROLL_LABEL",
      // Transactions.
      property::kTransactionPrepared, property::kProducerGroup, property::kCheckImmunityTime,
      property::kTransactionPreparedQueueOffset, property::kTransactionId, property::kTransactionCheckTimes,
      // Retries.
      property::kRetryTopic, property::kReconsumeTime, property::kMaxReconsumeTimes,
      property::kConsumeStartTime, property::kPopCk, property::kPopCkOffset, property::kFirstPopTime};
  // The prefix is reserved for what OrbitMQ's brokers add.
  return name.starts_with("ORBITMQ_") || std::ranges::find(kNames, name) != std::end(kNames);
}

}  // namespace orbitmq
