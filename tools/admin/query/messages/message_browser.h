// SPDX-License-Identifier: Apache-2.0
// Pages through the messages of a topic in time order, across its queues. Commits no offset.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/filter/message_filter.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/query/messages/queue_reading.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Lists keep a larger body compressed, so that a page of messages cannot exhaust the memory.
inline constexpr size_t kListedBodyBytesMax = size_t{1} << 20;

// What a list shows of a message. Unlike the message, it is small.
struct MessageSummary {
  MessageQueue queue{};
  int64_t offset = 0;
  std::string id{};
  int64_t store_ms = 0;     // Epoch milliseconds.
  std::string born_host{};  // The producer's address.
  std::string tag{};
  std::string keys{};
  size_t body_bytes = 0;
  bool compressed = false;                  // The body is too large to decompress here, or corrupt.
  std::optional<std::string> body_start{};  // The first few hundred bytes; nullopt if they are not text.
  std::string lite_topic{};  // Empty for an ordinary message. `queue` and `offset` are those in the parent.
  std::optional<int64_t> lite_offset{};
};
MessageSummary SummarizeMessage(const ShownMessage& message);

// The boundary between the offsets that have been read and the others, for each queue.
using BrowseCursor = std::map<MessageQueue, int64_t>;

struct BrowseQuery {
  std::string topic{};  // Can be a lite queue. The offsets of the query are then those in the lite topic.
  std::string broker_name{};          // Empty for all.
  std::optional<int32_t> queue_id{};  // nullopt for all.
  bool backwards = false;             // Newest first.
  // A queue starts at its entry in `cursor`, or else at `offset`, or else at `start`.
  BrowseCursor cursor{};
  std::optional<int64_t> offset{};
  QueuePosition start = QueueEdge::kFirst;
  FilterRef filter{};       // Evaluated here, so that SQL92 also works with brokers that do not allow it.
  std::string body_text{};  // If not empty, a body must contain it. The case of ASCII letters is ignored.
  size_t count_max = 50;
};

struct BrowsePage {
  std::vector<MessageSummary> messages{};
  BrowseCursor cursor{};  // Continues after this page.
  bool more = false;      // Whether unread messages remain, which may not match.
  int64_t scanned = 0;    // Includes the messages that did not match.
  int64_t remaining = 0;  // The offsets that are left to scan.
};

// Returns a short page after scanning for about a second. A queue that fails is reported to the observer and
// keeps its position. Errors: kNotFound if no readable queue matches, or the first failure if nothing was
// read.
Result<BrowsePage> BrowseMessages(Cluster& cluster, const BrowseQuery& query);

Json::Members ToJson(const MessageSummary& message);

}  // namespace orbitmq::tools
