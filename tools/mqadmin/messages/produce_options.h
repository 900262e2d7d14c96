// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "orbitmq/message.h"
#include "orbitmq/result.h"
#include "tools/mqadmin/cli/arguments.h"
#include "tools/mqadmin/messages/json_lines.h"
#include "tools/mqadmin/text/line_ranges.h"

namespace orbitmq::tools {

inline constexpr int64_t kProduceInFlightMax = 8192;

// The command line of `produce`.
struct ProduceOptions {
  std::optional<std::string> file;  // Without one, standard input.
  LineRanges lines;
  Message message;        // Template without a body.
  std::string separator;  // If not empty, each line begins with a key.
  JsonFieldNames fields;
  bool dump = false;
  bool by_key = false;
  bool raw = false;
  int64_t rate = 0;  // Messages per second; 0 = no limit.
  int64_t in_flight = kProduceInFlightMax;
};
Result<ProduceOptions> ParseProduceOptions(const Arguments& args);

// Converts a line that is not empty.
Result<Message> MessageOfLine(const ProduceOptions& settings, std::string line);
// Empty if the message may go to any queue, or names its queue in another way.
std::string ShardingKeyOf(const ProduceOptions& settings, const Message& message);

}  // namespace orbitmq::tools
