// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/clients/client_table.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/stats/lag.h"
#include "common/base/clock.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Computes the lag of all groups for a metrics scrape.
//
// Finding the age of a message may read from disk, so each call performs a limited number of lookups. For the
// other messages it uses the results of earlier calls, or an upper bound, but never zero.
//
// Threads: an executor that may block, one call at a time.
class ConsumerLag final {
 public:
  struct Dependencies {
    const Clock& clock;
    const ConsumerOffsets& offsets;
    const ClientTable& clients;
    store::MessageStore& store;
    int64_t lookups_max = 20'000;
  };
  explicit ConsumerLag(Dependencies deps) : deps_(deps) {}

  struct Row {
    std::string topic;
    std::string group;
    Lag lag;
  };
  struct Report {
    // Half of the rows have the most messages, and the others the oldest. Sorted by topic and group.
    std::vector<Row> rows;
    Lag overflow;  // The aggregate of all other rows.
    size_t overflow_count = 0;
    int64_t estimated_ages = 0;
  };
  // `lite_rows` are sorted by group. They replace the positions of their groups in the parents.
  Report Compute(size_t rows_max, const std::vector<Row>& lite_rows);

 private:
  class Pass;
  // Store times in epoch milliseconds, by queue and offset.
  using StoreTimes = std::map<QueueKey, std::map<int64_t, int64_t>>;

  Dependencies deps_;
  StoreTimes store_times_;  // Those that the previous call used.
  // How many lookups the next call skips first, so that every queue gets its turn.
  int64_t lookups_to_skip_ = 0;
};

}  // namespace orbitmq::broker
