// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "common/base/capped.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {

// A key index lookup on every broker of a topic.
struct KeyQuery {
  std::string topic;
  std::string cluster;  // The cluster whose route is used; may be empty.
  std::string key;
  std::string type = "K";  // "T" searches by tag. Brokers before 5.x do not index tags.
  bool unique = false;
  int32_t count = 64;
  int64_t begin = 0;  // The range of store times, in epoch milliseconds.
  int64_t end = std::numeric_limits<int64_t>::max();
  size_t body_bytes_max = kPlainBodyBytesMax;  // A larger body stays compressed.
};

// Returns the matching messages, grouped by broker; there is at least one. They are incomplete if a broker
// failed or may have older matches, which is also reported to the AdminObserver. If nothing was found, the
// error is that reason, or NO_MESSAGE (208) if the search was complete.
Result<Capped<std::vector<ShownMessage>>> FindByKey(Cluster& cluster, const KeyQuery& query);

}  // namespace orbitmq::tools
