// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <utility>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/env.h"
#include "common/env/log_throttle.h"

namespace orbitmq::store {

// Logs the messages at which readers stop, and reads one of them again until that succeeds or the message is
// gone. This tells a lasting failure from a transient one, such as a read during a truncation, and keeps it
// known after the readers have moved to another replica.
//
// Threads: any. Stop the executor before destroying it.
class ReadFailureMonitor final {
 public:
  struct Dependencies {
    Clock& clock;
    Logger& log;
    Executor& executor;                                                    // May block.
    std::function<Status(const QueueKey&, QueueOffset)> read;              // Returns QueueSlice::failure.
    std::function<void(const QueueKey&, QueueOffset)> on_lasting_failure;  // After each such read that fails.
  };
  explicit ReadFailureMonitor(Dependencies deps) : deps_(std::move(deps)) {}

  void Report(const QueueKey& queue, QueueOffset at, const Status& why);
  // Call after a repair. Threads: the executor.
  void ReadAgainNow() {
    if (has_failure()) ReadAgainAfter(Duration(0));
  }
  // For a unit whose tags code differs from its record. Readers go by the record, so this only logs.
  void WarnOfTagsCode(const QueueKey& queue, QueueOffset at);
  // See MessageStore::readable.
  Status lasting_failure() const {
    const MutexLock lock(mutex_);
    return lasting_failure_;
  }
  // Whether a read has failed and not succeeded since, even if that was only a moment ago.
  bool has_failure() const {
    const MutexLock lock(mutex_);
    return monitoring_;
  }

 private:
  void ReadAgainAfter(Duration delay);

  Dependencies deps_;
  Timer timer_;  // Owned by the executor.
  mutable Mutex mutex_;
  LogThrottle log_throttle_ ORBITMQ_GUARDED_BY(mutex_);
  QueueKey queue_ ORBITMQ_GUARDED_BY(mutex_);  // These two name the monitored message.
  QueueOffset at_ ORBITMQ_GUARDED_BY(mutex_);
  bool monitoring_ ORBITMQ_GUARDED_BY(mutex_) = false;
  Status lasting_failure_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::store
