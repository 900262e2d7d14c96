// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/grpc_errors.h"

#include <string>

#include "common/message/limits.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker::grpc {
namespace {

// Follows Apache's proxy wherever that returns a specific code.
pb::Code ClientCodeOf(const Status& status) {
  using proto::ResponseCode;
  if (status.wire_code() >= static_cast<int>(pb::Code::kOk)) return static_cast<pb::Code>(status.wire_code());
  switch (status.wire_code()) {
    case ResponseCode::kTopicNotExist:
      return pb::Code::kTopicNotFound;
    case ResponseCode::kSubscriptionGroupNotExist:
      return pb::Code::kConsumerGroupNotFound;
    case ResponseCode::kSubscriptionParseFailed:
      return pb::Code::kIllegalFilterExpression;
    // Java's push consumer repeats an acknowledgement forever after any other error.
    case ResponseCode::kNoMessage:
      return pb::Code::kInvalidReceiptHandle;
    case ResponseCode::kSlaveNotAvailable:
      return pb::Code::kHaNotAvailable;
    case ResponseCode::kFlushDiskTimeout:
      return pb::Code::kMasterPersistenceTimeout;
    case ResponseCode::kFlushSlaveTimeout:
      return pb::Code::kSlavePersistenceTimeout;
    case ResponseCode::kLmqQuotaExceeded:
      return pb::Code::kLiteTopicQuotaExceeded;
    case ResponseCode::kLiteSubscriptionQuotaExceeded:
      return pb::Code::kLiteSubscriptionQuotaExceeded;
    case ResponseCode::kIllegalOperation:
      return pb::Code::kPreconditionFailed;
    // The endpoint's own checks have passed, so a topic, group or broker has its permission turned off.
    case ResponseCode::kNoPermission:
      return pb::Code::kForbidden;
    default:
      break;
  }
  switch (status.code()) {
    case StatusCode::kPermissionDenied:
      return pb::Code::kUnauthorized;
    case StatusCode::kInvalidArgument:
      return pb::Code::kBadRequest;
    case StatusCode::kBusy:
    case StatusCode::kResourceExhausted:
      return pb::Code::kTooManyRequests;
    case StatusCode::kNotSupported:
      return pb::Code::kNotImplemented;
    case StatusCode::kTimeout:
    case StatusCode::kUnknown:
      return pb::Code::kProxyTimeout;
    default:
      return pb::Code::kInternalServerError;
  }
}

}  // namespace

pb::Status ToClientStatus(const Status& status) {
  if (status.ok()) return {pb::Code::kOk, "OK"};
  return {ClientCodeOf(status), std::string(status.text())};
}

Status CheckTopicResource(const pb::Resource& topic) {
  if (const Status valid = CheckTopicName(topic.name); !valid.ok())
    return GrpcError(pb::Code::kIllegalTopic, Printable(valid.text(), 512));
  // A route repeats the namespace for every queue.
  if (topic.resource_namespace.size() > limits::kTopicBytesMax)
    return GrpcError(pb::Code::kIllegalTopic, "the namespace exceeds ", limits::kTopicBytesMax, " bytes");
  if (IsSystemTopic(topic.name))
    return GrpcError(pb::Code::kIllegalTopic, "topic ", topic.name, " is a system topic");
  return {};
}

Status CheckGroupResource(const pb::Resource& group) {
  if (const Status valid = CheckGroupName(group.name); !valid.ok())
    return GrpcError(pb::Code::kIllegalConsumerGroup, Printable(valid.text(), 512));
  if (IsSystemGroup(group.name))
    return GrpcError(pb::Code::kIllegalConsumerGroup, "group ", group.name, " is a system group");
  return {};
}

Status CheckLiteTopic(std::string_view name) {
  const Status valid = CheckLiteTopicName(name);
  return valid.ok() ? valid : GrpcError(pb::Code::kIllegalLiteTopic, valid.text());
}

}  // namespace orbitmq::broker::grpc
