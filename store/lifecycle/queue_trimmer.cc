// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/queue_trimmer.h"

#include <utility>

namespace orbitmq::store {
namespace {

constexpr size_t kQueuesPerStep = 64;

}  // namespace

QueueTrimmer::QueueTrimmer(Dependencies deps)
    : deps_(deps),
      trimmed_to_(deps_.commit_log.min()),
      task_(deps_.disk_executor, [this] { return Step(); }) {}

void QueueTrimmer::Poll() {
  if (deps_.commit_log.min() > trimmed_to_) task_.Signal();
}

// The dispatch executor writes the queue files, so a removal there cannot race with a new message. Trimming
// waits for each batch, which keeps the delay for dispatch short.
void QueueTrimmer::RemoveFilesOnDispatchExecutor(std::vector<std::shared_ptr<ConsumeQueue>> queues) {
  removing_files_ = true;
  deps_.dispatch_executor.Post([this, queues = std::move(queues), log_min = trim_target_] {
    for (const auto& queue : queues) {
      if (Status s = queue->RemoveFilesIfExpired(log_min); !s.ok())
        deps_.log.Warn("cannot delete an expired light queue", {{"status", s.ToString()}});
    }
    deps_.disk_executor.Post([this] {
      removing_files_ = false;
      task_.Signal();
    });
  });
}

Progress QueueTrimmer::Step() {
  if (removing_files_) return Progress::kIdle;
  if (queues_to_trim_.empty()) {
    trim_target_ = deps_.commit_log.min();
    if (trim_target_ <= trimmed_to_) return Progress::kIdle;
    queues_to_trim_ = deps_.queues.All();
    deps_.index.RemoveBelow(trim_target_);
  }
  std::vector<std::shared_ptr<ConsumeQueue>> expired;
  for (size_t i = 0; i < kQueuesPerStep && !queues_to_trim_.empty(); ++i) {
    const auto queue = std::move(queues_to_trim_.back());
    queues_to_trim_.pop_back();
    deps_.queues.AdvanceMin(queue, trim_target_);
    if (Status s = queue->RemoveExpired(); !s.ok()) {
      deps_.log.Warn("cannot delete an expired consume queue file", {{"status", s.ToString()}});
    }
    if (deps_.options.remove_expired_light_queues && queue->HasOnlyExpiredFiles(trim_target_))
      expired.push_back(queue);
  }
  if (!expired.empty()) RemoveFilesOnDispatchExecutor(std::move(expired));
  if (!queues_to_trim_.empty()) return Progress::kMore;
  trimmed_to_ = trim_target_;
  return Progress::kIdle;
}

}  // namespace orbitmq::store
