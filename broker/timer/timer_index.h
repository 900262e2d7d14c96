// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "broker/message/timer_messages.h"
#include "broker/timer/limits.h"
#include "broker/timer/timer_log.h"
#include "broker/timer/timer_metrics.h"
#include "broker/timer/timer_progress.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The pending records of the timer queue, ordered by time. Memory holds only the head and tail of each slot's
// list in the TimerLog, plus the entries of the slot being processed (decision 0093).
//
// Threads: one, which may block. After an error, use a new object; it rebuilds any corrupt state.
// Invariant: each record below end() is covered by progress(), is in its slot's list, or was removed by Pop.
class TimerIndex final {
 public:
  struct Dependencies {
    Env& env;
    store::MessageStore& store;
    TimerMetrics& metrics;  // Notified of each pending record.
    size_t loaded_max = limits::kTimersLoadedMax;
  };
  TimerIndex(Dependencies deps, const BrokerOptions& options, TimerProgress progress);

  // Indexes a bounded number of records: first from the valid part of the TimerLog, then from the queue.
  Result<Progress> CatchUp();
  // Whether the TimerLog has been replayed. The methods below require it.
  bool ready() const { return ready_; }
  int64_t end() const { return end_; }
  // Returns kCorrupt if the log was truncated below end(), which can happen on a slave.
  Status CheckMatchesLog();

  // The earliest pending entry, or null if the slots that start before `now_ms` have none.
  Result<const TimerEntry*> Front(int64_t now_ms);
  // Removes the entry that Front has just returned.
  void Pop();
  // Whether the slot of the front entry contains a recall for this message.
  bool IsRecalled(const MessageView& message) const;
  // The earliest time at which there can be work; nullopt if nothing is pending.
  std::optional<int64_t> next_ms() const;
  // Returns the entry at a queue offset. Meant for sequential scans from progress().floor() to end().
  Result<TimerEntry> At(int64_t offset);
  struct ScanPosition {
    int64_t slot = -1;
    int64_t offset = -1;  // The next entry of that slot; negative if there is none.
    bool finished = false;
  };
  struct DueRange {
    int64_t from_ms = 0;  // Both inclusive.
    int64_t to_ms = 0;
  };
  // Returns up to `count_max` entries, in no particular order, from the slots that can hold an entry due in
  // `range`, and advances `position`. Includes finished entries. The index may change between calls.
  Result<std::vector<TimerEntry>> Scan(ScanPosition& position, DueRange range, size_t count_max);
  struct Count {
    int64_t records = 0;   // Records left to process.
    int64_t messages = 0;  // Excludes recalls and recalled messages.
  };
  // Approximate counts for the slots that start in [from_ms, to_ms).
  Count CountBetween(int64_t from_ms, int64_t to_ms) const;

  TimerProgress& progress() { return progress_; }
  // Raises progress().floor() to the first offset of any remaining slot. All popped entries must be finished.
  void RaiseFloor();
  // Writes buffered units to the file system, and removes the files that hold only units below `floor`.
  Status WriteAndTrimLog(int64_t floor);

 private:
  struct Slot {
    int64_t first = 0;  // Queue offsets.
    int64_t last = 0;
    Count count{};
    int64_t due_ms_max = 0;  // Beyond the slot's end if an entry rolls.
  };
  // The slot being processed.
  struct LoadedSlot {
    int64_t slot = 0;
    // The entries found by LoadSlot, earliest last. Popping from one large heap would miss the cache at every
    // level.
    std::vector<TimerEntry> sorted{};
    std::vector<TimerEntry> heap{};  // Entries added since LoadSlot.
    // Entries from this key on did not fit in memory. They are loaded after the others are processed.
    TimerKey limit = kLastTimerKey;
    RecallSet recalls{};

    const TimerEntry* earliest() const;  // Null if there is none.
  };
  Result<Progress> Replay(int64_t queue_end);
  Result<TimerLog::Unit> UnitFromRecord(int64_t offset, const store::QueueUnit& queue_entry);
  Result<TimerLog::Unit> ReadUnit(int64_t offset, TimerLog::ReadAhead read_ahead);
  int64_t LastInSlotOf(const TimerEntry& entry) const;
  Status Insert(const TimerEntry& entry);
  Status LoadSlot(int64_t slot, TimerKey from);
  Status AddToLoadedSlot(const TimerEntry& entry, TimerKey from);

  Dependencies deps_;
  const TimerWheel wheel_;
  TimerLog log_;
  TimerProgress progress_;
  int64_t begin_ = 0;
  int64_t end_ = 0;
  int64_t first_new_offset_ = 0;  // Records from this offset on arrived after construction.
  int64_t last_at_ms_ = 1;
  bool ready_ = false;
  std::map<int64_t, Slot> slots_;  // Keyed by start time.
  std::optional<LoadedSlot> loaded_slot_;
};

}  // namespace orbitmq::broker
