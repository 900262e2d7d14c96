// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "common/message/consume_failure.h"
#include "remoting/protocol/command.h"

// OrbitMQ's optional fields of CONSUMER_SEND_MSG_BACK and CHANGE_MESSAGE_INVISIBLETIME, which say why the
// consumer failed. Apache's brokers ignore them.
namespace orbitmq::proto {

inline constexpr std::string_view kFailureReasonKey = "orbitmqFailureReason";
inline constexpr std::string_view kFailureConsumerKey = "orbitmqFailureConsumer";

inline Command WithFailureFields(Command request, const ConsumeFailure& failure) {
  if (!failure.reason.empty()) request.ext.Set(kFailureReasonKey, failure.reason);
  if (!failure.consumer.empty()) request.ext.Set(kFailureConsumerKey, failure.consumer);
  return request;
}

inline ConsumeFailure FailureInRequest(const CommandView& request) {
  return BoundedFailure(request.Ext(kFailureReasonKey).value_or(""),
                        request.Ext(kFailureConsumerKey).value_or(""));
}

}  // namespace orbitmq::proto
