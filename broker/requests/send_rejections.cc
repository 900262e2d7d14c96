// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/send_rejections.h"

#include <string>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker {

using proto::ResponseCode;

PutRejection TooLongRejection(int32_t body_bytes_max) {
  return {
      ResponseCode::kMessageIllegal,
      StrCat(
          "the message is illegal, maybe msg body or properties length not matched. msg body length limit ",
          body_bytes_max, "B, msg properties length limit 32KB.")};
}

PutRejection RejectionOf(const Status& status, int32_t message_bytes_max) {
  // The message was written, but a crash or an election may still lose it. Clients retry after SYSTEM_ERROR;
  // SERVICE_NOT_AVAILABLE would imply that the message was not stored.
  if (!status.ok() && (status.code() == StatusCode::kUnknown || status.persisted() == Persisted::kMaybe)) {
    return {ResponseCode::kSystemError, std::string(status.text())};
  }
  switch (status.reason()) {
    case Reason::kFlowControl:
      return {ResponseCode::kSystemBusy, std::string(status.text())};
    case Reason::kLightQueueQuota:
      return {ResponseCode::kLmqQuotaExceeded, std::string(status.text())};
    case Reason::kNoFileDescriptors:
    case Reason::kNoMemory:
      return {ResponseCode::kServiceNotAvailable, StrCat("service not available now, ", status.text())};
    default:
      break;
  }
  switch (status.code()) {
    case StatusCode::kOk:
      return {ResponseCode::kSuccess, {}};
    case StatusCode::kBusy:
      return {ResponseCode::kSystemBusy,
              StrCat("[TIMEOUT_CLEAN_QUEUE]broker busy, start flow control for a while, ", status.text())};
    case StatusCode::kInvalidArgument:
      return TooLongRejection(message_bytes_max);
    case StatusCode::kResourceExhausted:
    case StatusCode::kIoError:
    case StatusCode::kUnavailable:
    case StatusCode::kFailedPrecondition:
    case StatusCode::kCancelled:
      return {
          ResponseCode::kServiceNotAvailable,
          StrCat("service not available now. It may be caused by one of the following reasons: the broker's "
                 "disk is full [",
                 status.text(), "], messages are put to the slave, message store has been shut down, etc.")};
    default:
      return {ResponseCode::kSystemError, std::string(status.text())};
  }
}

}  // namespace orbitmq::broker
