// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string_view>

#include "common/base/bytes.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/headers/pop.h"

// The form in which a pop returns a retry. Threads: any.
namespace orbitmq::broker {

struct PoppedRetry {
  std::string_view topic;  // The one that the consumer requested.
  std::string_view broker_name;
  const proto::PopMessageResponseHeader& header;
  const proto::PoppedQueue& queue;  // The retry is its last message.
  int32_t added_retries = 0;        // Those that the record does not count.
};

// As in Apache's broker, a retry is returned under the topic that the consumer requested and carries its
// receipt handle. If that does not fit, the record is returned unchanged and the client derives the handle
// from its topic.
Bytes AsPoppedRetry(Bytes record, const PoppedRetry& retry);

}  // namespace orbitmq::broker
