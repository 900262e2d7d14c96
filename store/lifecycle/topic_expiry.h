// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/base/snapshot_cell.h"
#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "store/api/replicated_log.h"
#include "store/api/store_options.h"
#include "store/api/topic_retention.h"
#include "store/archive/catalog_log.h"
#include "store/lifecycle/expiry_clock.h"
#include "store/lifecycle/light_queue_hold.h"
#include "store/log/commit_log.h"
#include "store/queue/queue_table.h"

namespace orbitmq::store {

// Implements TopicRetention by scanning the topics periodically. A scan finds each topic's expired
// messages and its oldest visible message, whose segment Retention must keep.
// It reads the disk only for topics that have changed or have a message to hide.
//
// Threads: see TopicRetention for its methods; the others run on the disk executor.
class TopicExpiry final : public TopicRetention {
 public:
  struct Dependencies {
    Clock& clock;
    const ExpiryClock& expiry_clock;
    Executor& disk_executor;
    const CommitLog& commit_log;
    QueueTable& queues;
    CatalogLog& catalogs;
    // The functions are called on any thread. `store_time_at` returns nullopt if the record cannot be read.
    std::function<std::optional<WallTime>(const QueueKey&, QueueOffset)> store_time_at;
    std::function<LogUsage()> log_usage;
    std::function<LogRole()> role;
    const StoreOptions& options;
  };
  explicit TopicExpiry(Dependencies deps);

  void Start(TopicRetentionTimes times) override;
  void SetTimes(TopicRetentionTimes times) override;
  void ConfirmTimes() override { confirmed_.store(true); }
  std::vector<ExpiredMessages> TakeProposals() override;
  std::optional<LogOffset> FloorAt(const std::string& topic, WallTime cutoff) const override;
  bool Hides(const MessageView& record) const override;
  TopicRetentionReport Report() const override;
  uint64_t expiry_count() const override { return expiry_count_.load() + deps_.queues.trim_count(); }
  int64_t override_count() const override { return override_count_.load(); }

  // Raises the minimum offsets of the topic's queues past the records below `floor`. Threads: also the
  // dispatch executor.
  void Hide(const std::string& topic, LogOffset floor);

  // Starts a scan if one is due.
  void Tick();
  // Whether Start and ConfirmTimes have been called.
  bool started() const { return started_.load(); }
  bool confirmed() const { return confirmed_.load(); }
  // Whether HolderBelow is up to date for the log below `end`.
  bool HasScanned(LogOffset end) const;
  // The topic with the oldest unexpired message, if that message is below `end`. A topic whose messages there
  // can be read from the archive does not count.
  std::optional<std::string> HolderBelow(LogOffset end) const;
  const LightQueueHold& light_queues() const { return light_queues_; }
  void CountOverride() { override_count_.fetch_add(1); }

 private:
  // Changes if a topic's oldest message may have changed.
  struct Fingerprint {
    uint64_t min_offset_sum = 0;
    size_t nonempty_queues = 0;
    void Add(const OffsetRange& range);
    bool operator==(const Fingerprint&) const = default;
  };
  struct TopicState {
    Fingerprint fingerprint{};
    std::optional<WallTime> oldest_time{};
    LogOffset oldest_offset{INT64_MAX};  // INT64_MAX if the topic has no messages.
    MonoTime valid_until{};
  };
  struct Scan {
    std::shared_ptr<const TopicRetentionTimes> times{};
    LogOffset log_end{0};              // The scan has seen every message below this offset.
    std::vector<TopicState> topics{};  // In the order of `times`.
    std::vector<ExpiredMessages> proposals{};
  };
  Scan NewScan() const;
  Progress Step();
  void TrimNextLiteQueues();
  // The topic's state at the previous scan, if it is still valid. Never reads the disk.
  std::optional<TopicState> CachedState(const std::string& topic, WallTime cutoff) const;
  // Hides the topic's expired messages or proposes that, if this replica may, and describes the visible ones.
  TopicState ScanTopic(const std::string& topic, std::chrono::hours time, Scan& scan);
  // The first offset after the last message that was stored before `cutoff`.
  QueueOffset FirstUnexpired(const ConsumeQueue& queue, WallTime cutoff) const;
  // A log offset below `end` under which all of the topic's messages have expired, if any message has.
  std::optional<LogOffset> FloorOf(const std::string& topic, WallTime cutoff, LogOffset end) const;
  bool HidesByOwnClock() const;
  // How far the archive serves the topic's readers, if it reaches that far.
  LogOffset ArchiveServesBelow(const std::string& topic) const;
  WallTime CutoffFor(std::chrono::hours time) const;

  Dependencies deps_;
  LightQueueHold light_queues_{
      {deps_.clock, deps_.disk_executor, deps_.commit_log, deps_.queues, deps_.catalogs}};
  SnapshotCell<TopicRetentionTimes> times_;
  SnapshotCell<Scan> last_scan_;  // The last complete scan.
  std::atomic<bool> started_{false};
  std::atomic<bool> confirmed_{false};
  std::atomic<uint64_t> expiry_count_{0};  // Counts what hides archived messages.
  std::atomic<int64_t> override_count_{0};

  Mutex mutex_;
  std::vector<ExpiredMessages> proposals_ ORBITMQ_GUARDED_BY(mutex_);
  std::optional<Scan> scan_;  // The scan in progress.
  // The lite queues of the topic that was just scanned, which must hide what their parent has hidden.
  std::vector<std::shared_ptr<ConsumeQueue>> lite_page_;
  LogOffset lite_floor_{0};
  TopicRetentionTimes::const_iterator next_topic_{};
  std::map<std::string, TopicState, std::less<>> cache_;
  MonoTime scan_begin_{};
  MonoTime next_scan_{};
  CoalescedTask task_;
};

}  // namespace orbitmq::store
