// SPDX-License-Identifier: Apache-2.0
#include "store/read/read_failure_monitor.h"

#include <chrono>

#include "common/base/strings.h"
#include "common/env/exhausted_resource.h"

namespace orbitmq::store {
namespace {

constexpr Duration kFirstRereadDelay = std::chrono::seconds(1);
constexpr Duration kRereadInterval = std::chrono::seconds(10);

}  // namespace

void ReadFailureMonitor::Report(const QueueKey& queue, QueueOffset at, const Status& why) {
  bool logs = false;
  bool begins = false;
  {
    const MutexLock lock(mutex_);
    logs = log_throttle_.Allows(deps_.clock);
    // A lack of file descriptors comes from load, which would follow the master role.
    begins = ExhaustedResourceOf(why) == ExhaustedResource::kNone && !std::exchange(monitoring_, true);
    if (begins) {
      queue_ = queue;
      at_ = at;
    }
  }
  if (logs) {
    deps_.log.Error("cannot read a queued record; consumers will retry", {{"topic", queue.topic},
                                                                          {"queue", queue.queue_id},
                                                                          {"queue_offset", at.value},
                                                                          {"status", why.ToString()}});
  }
  if (begins) (void)deps_.executor.Post([this] { ReadAgainAfter(kFirstRereadDelay); });
}

void ReadFailureMonitor::WarnOfTagsCode(const QueueKey& queue, QueueOffset at) {
  {
    const MutexLock lock(mutex_);
    if (!log_throttle_.Allows(deps_.clock)) return;
  }
  deps_.log.Warn("a consume queue entry has a wrong tag hash; check the disk, and run mqstore verify",
                 {{"topic", queue.topic}, {"queue", queue.queue_id}, {"queue_offset", at.value}});
}

void ReadFailureMonitor::ReadAgainAfter(Duration delay) {
  QueueKey queue;
  QueueOffset at;
  {
    const MutexLock lock(mutex_);
    queue = queue_;
    at = at_;
  }
  timer_ = deps_.executor.PostAt(deps_.clock.Monotonic() + delay, [this, queue, at] {
    Status failure = deps_.read(queue, at);
    if (!failure.ok()) {
      failure = {failure.code(), StrCat("cannot read offset ", at.value, " of queue ", queue.queue_id, " of ",
                                        queue.topic, ": ", failure.text())};
      ReadAgainAfter(kRereadInterval);
      deps_.on_lasting_failure(queue, at);
    }
    const MutexLock lock(mutex_);
    monitoring_ = !failure.ok();
    lasting_failure_ = std::move(failure);
  });
}

}  // namespace orbitmq::store
