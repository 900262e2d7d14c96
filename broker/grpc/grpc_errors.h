// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string_view>

#include "common/base/strings.h"
#include "orbitmq/status.h"
#include "remoting/grpc/schema.h"

// Errors of the gRPC endpoint. They travel as a Status whose wire code is either a remoting response code or
// a pb::Code; the two ranges do not overlap. Threads: any.
namespace orbitmq::broker::grpc {

template <class... Text>
Status GrpcError(pb::Code code, const Text&... text) {
  return Status(StatusCode::kInvalidArgument, StrCat(text...)).WithWireCode(static_cast<int>(code));
}

// Translates any Status, including OK and a broker's response, for the client.
pb::Status ToClientStatus(const Status& status);

// The status of a response with several entries: their common status, or MULTIPLE_RESULTS.
template <class Entry>
pb::Status CombinedStatus(std::span<const Entry> entries) {
  for (const Entry& entry : entries) {
    if (entry.status.code != entries.front().status.code)
      return {pb::Code::kMultipleResults, "the entries have different results"};
  }
  return entries.front().status;
}

// Reject invalid names and those reserved for the broker.
Status CheckTopicResource(const pb::Resource& topic);
Status CheckGroupResource(const pb::Resource& group);

// Fails with ILLEGAL_LITE_TOPIC.
Status CheckLiteTopic(std::string_view name);

}  // namespace orbitmq::broker::grpc
