// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/filter/message_filter.h"
#include "common/message/consume_failure.h"
#include "common/message/message_codec.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Selects the dead letters of a group that match all members. Times are epoch milliseconds.
struct DeadLetterSelection {
  std::string group{};
  std::string topic{};          // The original topic; empty for all.
  std::set<std::string> ids{};  // Message ids or offset message ids; empty for all.
  int64_t begin_ms = 0;         // The messages became dead letters in [begin_ms, end_ms).
  int64_t end_ms = INT64_MAX;
  FilterRef filter{};
};

// One replica group's part of a dead-letter topic. Brokers write dead letters only to queue 0.
struct DeadLetterQueue {
  std::string broker_name{};
  Endpoint broker{};  // The master if `has_master`, and otherwise a slave.
  bool has_master = true;
  int64_t begin = 0;  // The range of queue offsets to read.
  int64_t end = INT64_MAX;
};

struct DeadLetter {
  Bytes page{};  // Owns the bytes to which `view` refers.
  MessageView view{};
  std::string broker_name{};
  std::string id{};  // The unique id, or `offset_id` if the message has none.
  std::string offset_id{};
  std::string topic{};  // The original topic; empty if the message does not name one.
  // When it was last resent, on the broker's clock; 0 if never, or if it has been discarded since. nullopt on
  // an Apache broker.
  std::optional<int64_t> resent_ms{};
  int64_t discarded_ms = 0;  // 0 unless it is discarded.
  ConsumeFailure failure{};  // Printable. Empty unless an OrbitMQ consumer has reported it.

  bool pending() const { return resent_ms.value_or(0) == 0 && discarded_ms == 0; }
};

// The pending dead letters of a group: those that were neither resent nor discarded.
struct DeadLetterCount {
  int64_t pending = 0;
  int64_t recent = 0;
  int64_t latest_ms = 0;  // When the latest one became a dead letter; 0 if there is none, or that is unknown.
  ConsumeFailure latest_failure{};
};
// Returns the count of each group over `brokers`, which has one replica of each replica group. `recent`
// counts those stored from `recent_from_ms` on. On Apache's brokers, every dead letter is pending. A group
// has an error if any broker has failed to answer.
std::vector<Result<DeadLetterCount>> CountDeadLetters(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                                      const std::vector<std::string>& groups,
                                                      int64_t recent_from_ms = INT64_MAX);

// Returns the queues in order of broker name, and reports brokers that are down to the observer. The result
// is empty if the group has never had a dead letter. kNotFound if the group is known not to exist.
Result<std::vector<DeadLetterQueue>> FindDeadLetterQueues(Cluster& cluster, const std::string& group);

// Receives the selected messages of one page, oldest first: at least one, and no more than one resend request
// can name. Returns false to stop the scan.
using DeadLetterVisitor = std::function<bool(const std::vector<DeadLetter>& page)>;
// Reads the queue page by page, up to the end that it had at the first read. Returns the offset after the
// last page that was read. Errors: those of the broker, and InterruptedError.
Result<int64_t> ScanDeadLetters(Cluster& cluster, const DeadLetterQueue& queue,
                                const DeadLetterSelection& selection, const DeadLetterVisitor& visit);

// One line of an export. It preserves every byte of the body and the properties. A body that would exceed
// `body_bytes_max` stays compressed.
Json::Members ToJson(const DeadLetter& message, size_t body_bytes_max = size_t{256} << 20);

}  // namespace orbitmq::tools
