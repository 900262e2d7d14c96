// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <vector>

#include "common/env/coalesced_task.h"
#include "common/env/executor.h"
#include "common/env/log.h"
#include "store/index/key_index.h"
#include "store/log/commit_log.h"
#include "store/queue/queue_table.h"

namespace orbitmq::store {

// Deletes the queue units, queue files and index files that point below the start of the log.
//
// Threads: the disk executor.
class QueueTrimmer final {
 public:
  struct Dependencies {
    Logger& log;
    Executor& disk_executor;
    Executor& dispatch_executor;
    const CommitLog& commit_log;
    QueueTable& queues;
    KeyIndex& index;
    const StoreOptions& options;
  };
  explicit QueueTrimmer(Dependencies deps);

  // Starts a pass if the start of the log has moved.
  void Poll();

 private:
  void RemoveFilesOnDispatchExecutor(std::vector<std::shared_ptr<ConsumeQueue>> queues);
  Progress Step();

  Dependencies deps_;
  LogOffset trimmed_to_;
  LogOffset trim_target_{0};
  bool removing_files_ = false;
  std::vector<std::shared_ptr<ConsumeQueue>> queues_to_trim_;
  CoalescedTask task_;
};

}  // namespace orbitmq::store
