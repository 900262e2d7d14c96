// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <list>
#include <utility>

#include "common/base/clock.h"
#include "common/base/task.h"
#include "common/env/executor.h"

namespace orbitmq::broker {

// Runs functions repeatedly on one executor, each with its own pause between runs.
//
// Threads: Add during startup, Cancel on the executor. Stop the executor before destroying this object.
class PeriodicTasks final {
 public:
  PeriodicTasks(const Clock& clock, Executor& executor) : clock_(clock), executor_(executor) {}

  void Add(Duration period, UniqueFunction<void()> work) {
    ScheduleNextRun(entries_.emplace_back(Entry{period, std::move(work), {}}));
  }
  void Cancel() {
    for (Entry& entry : entries_) entry.timer.Cancel();
  }

 private:
  struct Entry {
    Duration period{};
    UniqueFunction<void()> work;
    Timer timer;
  };
  void ScheduleNextRun(Entry& entry) {
    entry.timer = executor_.PostAt(clock_.Monotonic() + entry.period, [this, &entry] {
      entry.work();
      ScheduleNextRun(entry);
    });
  }

  const Clock& clock_;
  Executor& executor_;
  std::list<Entry> entries_;
};

}  // namespace orbitmq::broker
