// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/stats/deleted_names.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Reports the losses in the GapLedger. A group that is stopped skips nothing yet, so this class also has the
// ledger count what lies between each committed offset and the start of its queue.
//
// Threads: Scan on one executor at a time; the other methods on any.
class DeletedUnreadCounter final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    const ConsumerOffsets& offsets;
    store::MessageStore& store;
  };
  // Starts the ledger. What is gone by now has been reported by an earlier process.
  explicit DeletedUnreadCounter(Dependencies deps);

  // Counts the losses of the stopped groups, and logs all losses since the last call. Cheap if no queue has
  // been trimmed. It skips lite queues, because LiteLag already visits them.
  void Scan();
  // Totals since startup, by "topic@group". Groups that lost nothing are omitted.
  std::map<std::string, int64_t> Totals() const { return ledger_.Totals(); }
  // Like Totals, but does not wait for the next scan to count the losses of this group.
  std::map<std::string, int64_t> TotalsAfterScanOf(std::string_view group) const;
  void RemoveDeleted(DeletedNames& deleted);

 private:
  void CountAhead(std::string_view group, std::string_view topic, const TopicPositions& positions) const;
  void LogLosses(const GapLedger::Counts& lost, GapLedger::Cause cause, bool segments_deleted) const;

  Dependencies deps_;
  GapLedger& ledger_;
  LogOffset log_begin_;
  bool log_begin_moved_ = false;  // At the last scan. The queues are trimmed shortly after the log.
  uint64_t trim_count_ = 0;
};

}  // namespace orbitmq::broker
