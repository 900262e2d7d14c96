// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq::tools {

// One record in a client's message trace.
// Format: the body of a trace message holds several records, each terminated by 0x02. Fields are separated by
// 0x01, and the first field is the record type (see Apache's TraceDataEncoder). Clients write "null" for
// unknown values.
// Threads: a value.
struct TraceRecord {
  enum class Kind : uint8_t {
    kPub,             // A producer has sent the message.
    kSubBefore,       // A listener is about to receive it.
    kSubAfter,        // The listener has returned.
    kEndTransaction,  // A producer has committed or rolled back the transaction.
    kRecall,          // A producer has recalled the message.
  };
  Kind kind = Kind::kPub;
  std::string message_id{};
  std::string group = "null";  // Older clients do not write the group of a consumer.
  int64_t time_ms = 0;         // Epoch milliseconds; 0 if missing.
  int64_t cost_ms = 0;         // Only for kPub and kSubAfter.
  bool success = true;
};

// Returns kCorrupt, identifying the first invalid record and the reason, if decoding fails.
Result<std::vector<TraceRecord>> DecodeTrace(std::string_view body);

}  // namespace orbitmq::tools
