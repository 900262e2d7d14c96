// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

// OrbitMQ extensions for transactions. Apache has no equivalent requests.

// The response to GET_ENDED_TRANSACTIONS (900216), and the file orbitmq/ended_transactions.json: the
// transactions that a slave ended while it was acting master.
struct EndedTransactions {
  std::vector<int64_t> log_offsets{};  // Log offsets of the half messages.
  ORBITMQ_FIELDS(EndedTransactions, ORBITMQ_OPTIONAL(log_offsets))
};

// The header of GET_OPEN_TRANSACTIONS (900217). An empty field matches all transactions.
struct OpenTransactionsRequestHeader {
  std::string msg_id{};
  std::string producer_group{};
  int64_t from_offset = 0;  // The list starts at this queue_offset. The counts include the earlier ones.
  ORBITMQ_FIELDS(OpenTransactionsRequestHeader, ORBITMQ_OPTIONAL(msg_id), ORBITMQ_OPTIONAL(producer_group),
                 ORBITMQ_OPTIONAL(from_offset))
};

// One entry in the response, which lists the oldest matching transactions.
struct OpenTransactionEntry {
  int64_t age_ms = 0;
  std::string last_check{};  // Result of the last transaction check: "none", "unknown" or "no producer".
  int32_t check_count = 0;   // The number of transaction checks sent to a producer.
  int64_t commit_log_offset = 0;
  std::string group{};  // The producer group.
  std::string keys{};
  std::string msg_id{};
  int64_t queue_offset = 0;  // The offset in the half message topic.
  int64_t stored_ms = 0;     // Epoch milliseconds.
  std::string topic{};
  ORBITMQ_FIELDS(OpenTransactionEntry, ORBITMQ_OPTIONAL(age_ms), ORBITMQ_OPTIONAL(last_check),
                 ORBITMQ_OPTIONAL(check_count), ORBITMQ_OPTIONAL(commit_log_offset), ORBITMQ_OPTIONAL(group),
                 ORBITMQ_OPTIONAL(keys), ORBITMQ_OPTIONAL(msg_id), ORBITMQ_OPTIONAL(queue_offset),
                 ORBITMQ_OPTIONAL(stored_ms), ORBITMQ_OPTIONAL(topic))
};
struct OpenTransactionList {
  int64_t count = 0;  // The total number of open transactions in the selected group.
  std::map<std::string, int64_t> count_by_topic{};
  std::vector<OpenTransactionEntry> transactions{};
  ORBITMQ_FIELDS(OpenTransactionList, ORBITMQ_OPTIONAL(count), ORBITMQ_OPTIONAL(count_by_topic),
                 ORBITMQ_OPTIONAL(transactions))
};

}  // namespace orbitmq::proto
