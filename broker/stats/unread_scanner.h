// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/topic_table.h"
#include "common/env/coalesced_task.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Finds the oldest dead letter and the oldest message that a group with offsets has not read, and has the
// store hold the log from there (decision 0190). It runs on every replica, and only while KeepsUnread is
// true. It also reports the dead letters that the store has deleted nevertheless.
//
// Threads: the worker.
class UnreadScanner final {
 public:
  struct Dependencies {
    Clock& clock;
    Executor& worker;  // May block.
    const SnapshotCell<BrokerOptions>& options;
    const TopicTable& topics;
    const ConsumerOffsets& offsets;
    store::MessageStore& store;
    // A replica's saved tables may lack the groups and resets from while it was down.
    std::function<bool()> tables_are_current;
  };
  explicit UnreadScanner(Dependencies deps);

  // Starts a scan if one is due. Call it every few seconds.
  void Poll();

 private:
  // The messages of a queue from `from` on, which are kept for `group`.
  struct Backlog {
    std::string group;
    QueueKey queue;
    QueueOffset from;
    LogOffset begin{};  // Of the message at `from`, once the scan has read it.
  };
  void ListBacklogs();
  void AddBacklog(std::string_view group, QueueKey queue, int64_t from);
  void AddUnvisitedQueues(std::string_view group, const std::string& topic);
  Progress Step();
  void Finish();
  std::vector<QueueKey> DeadLetterQueues() const;
  void CountLostDeadLetters();
  bool IsNearlyExpired(WallTime stored_at) const;

  Dependencies deps_;
  bool scanning_ = false;
  std::vector<Backlog> backlogs_;
  size_t next_ = 0;
  LogOffset log_end_;  // The scan has seen every message below it.
  MonoTime scan_begin_{};
  MonoTime next_scan_{};
  // Up to where each dead-letter queue's deletions have been judged, and the store's expiry_count by then.
  std::map<QueueKey, QueueOffset> dead_letter_starts_;
  std::optional<uint64_t> expiry_count_;
  CoalescedTask task_;
};

}  // namespace orbitmq::broker
