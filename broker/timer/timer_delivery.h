// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "broker/service/master_services.h"
#include "broker/timer/timer_checkpoint.h"
#include "broker/timer/timer_index.h"
#include "broker/timer/timer_metrics.h"
#include "common/env/coalesced_task.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// Processes the entries of a TimerIndex one batch at a time: appends their copies, waits until all are
// stored, and then adds the batch to the index's progress. A master also writes that progress to the log.
//
// Threads: the service's executor. All errors are disk errors. After one, no batch is in progress, and both
// this object and its index must be replaced.
// Invariants:
//   1. A progress record follows the copies it covers in the log, so no prefix of the log (after a crash, or
//      on a slave) loses a message.
//   2. The index ingests no records during a batch.
class TimerDelivery final {
 public:
  enum class Role : uint8_t {
    kMaster,
    kActingMaster,  // A slave that sends its copies to other brokers. It cannot roll or log its progress.
    kFollower,      // Appends nothing.
  };
  struct Dependencies {
    const MasterService::Dependencies& service;
    store::MessageStore& store;
    store::LogAppender& copies;
    TimerIndex& index;
    TimerCheckpoint& checkpoint;
    TimerMetrics& metrics;
    CoalescedTask& wake;  // Signalled when a batch completes.
    Role role;
  };
  explicit TimerDelivery(Dependencies deps);

  Role role() const { return deps_.role; }
  // While a batch is in progress, no other method may be called.
  bool busy() const { return !batch_.empty(); }
  size_t batch_size() const { return batch_.size(); }
  // Whether the index contains all records that were in the queue at construction or re-appended since. Until
  // then a recall could be missed, so Deliver and Reappend require it.
  bool caught_up() const { return deps_.index.end() >= required_index_end_; }

  // Starts a batch of entries due by `until_ms`. Returns kIdle if there are none. `count_max` is ignored
  // under synchronous flush.
  Result<Progress> Deliver(int64_t until_ms, size_t count_max);
  enum class ReappendResult : uint8_t { kAll, kSome, kDeferred };
  // Starts a batch that re-appends the pending records below log offset `end`. A slave waits for its master
  // to do this.
  Result<ReappendResult> Reappend(LogOffset end);
  // The bytes that Reappend has appended since the last call.
  int64_t TakeReappendedBytes();

  // Writes any new progress now. Without this call, it is written within 100 ms.
  void WriteProgress();
  // Deliver has nothing to do before this time.
  std::optional<int64_t> next_ms() const;
  // The due time of the earliest undelivered message.
  std::optional<int64_t> oldest_ms() const;

 private:
  enum class Action : uint8_t {
    kNone,
    kDeliver,
    kReappend,
    kPostpone,    // Hold the entry until it is due.
    kRetryLater,  // No other broker accepted it.
    kSetAside,    // Its copy was invalid.
  };
  struct Job {
    TimerEntry entry;
    Action action = Action::kNone;
    std::optional<StoredMessage> message{};  // Held until its copy is stored.
    QueueKey to{};
    Status rejection{};  // For kSetAside.
  };
  Status AddJob(const TimerEntry& entry, Action action);
  Result<bool> IsObsolete(const TimerEntry& entry, const MessageView& record, Action action) const;
  bool batch_full() const;
  Status AbandonBatch(Status error);
  void AppendCopies();
  void OnCopiesAppended(std::vector<Result<store::AppendReceipt>> receipts);
  Status CheckFreeSpace();
  void Postpone(const TimerEntry& entry, int64_t until_ms);
  void FinishBatch();
  void ScheduleProgressWrite();

  Dependencies deps_;
  const TimerWheel wheel_;
  const size_t batch_max_;
  int64_t required_index_end_ = 0;
  std::vector<Job> batch_;
  size_t batch_bytes_ = 0;
  TimerProgress::FinishedRange batch_range_;  // The progress to record when the batch completes.
  int64_t reappended_bytes_ = 0;
  // Acting master only: entries that it cannot roll or that no other broker accepted, keyed by retry time.
  std::multimap<int64_t, TimerEntry> postponed_;
  std::set<TimerKey> postponed_due_;
  TimerKey first_left_to_master_ = kLastTimerKey;
  TimerKey finished_end_;                    // Just past the latest finished entry.
  size_t entries_since_progress_write_ = 0;  // Entries finished since the last progress record.
  MonoTime floor_raised_at_{};
  MonoTime skip_space_check_until_{};
  Timer retry_;
  Timer progress_timer_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
