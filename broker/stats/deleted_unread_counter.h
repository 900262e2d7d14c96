// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/stats/deleted_names.h"
#include "common/base/mutex.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Counts messages that retention deleted before a group had committed them. Their segments either expired or
// were deleted early because of disk usage (diskSpaceCleanForciblyRatio) or retentionBytes. Messages
// that a topic's reserve.time has hidden count as deleted.
class DeletedUnreadCounter final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    const ConsumerOffsets& offsets;
    store::MessageStore& store;
  };
  explicit DeletedUnreadCounter(Dependencies deps) : deps_(deps) {}

  // Counts and logs the messages lost since the last call. The first call only records where each queue
  // starts. Cheap if the start of the log has not moved and no messages have been hidden.
  void Scan();
  // Adds losses by "parent@group". Scan skips lite queues, because LiteLag already visits them.
  void AddExpired(const std::map<std::string, int64_t>& lost) { Add(lost, Cause::kTopicExpiry); }
  // Adds the dead letters that a short disk has cost, by "dead-letter topic@group".
  void AddDeadLetters(const std::map<std::string, int64_t>& lost) { Add(lost, Cause::kSegmentDeletion); }
  // Totals since startup, by "topic@group". Groups that lost nothing are omitted.
  std::map<std::string, int64_t> Totals() const;
  void RemoveDeleted(DeletedNames& deleted);

 private:
  enum class Cause : bool { kTopicExpiry, kSegmentDeletion };
  void Add(const std::map<std::string, int64_t>& lost, Cause cause);
  void LogLosses(const std::map<std::string, int64_t>& lost, Cause cause) const;

  Dependencies deps_;
  LogOffset log_begin_{-1};
  uint64_t expiry_count_ = 0;  // TopicRetention::expiry_count at the last scan.
  bool scanned_ = false;
  // The queues are trimmed shortly after the log, so one more scan is needed after the log start moves.
  bool rescan_ = false;
  std::map<QueueKey, int64_t> queue_starts_;  // The start of each consumed queue at the last scan.
  mutable Mutex mutex_;
  std::map<std::string, int64_t> totals_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
