// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/snapshot_cell.h"
#include "common/env/coalesced_task.h"
#include "store/archive/catalog_log.h"

namespace orbitmq::store {

// Finds the oldest visible message of any light queue. The archive does not serve light queues, so it
// replaces the log only below that message.
//
// Threads: the disk executor, except for the const methods.
class LightQueueHold final {
 public:
  struct Dependencies {
    Clock& clock;
    Executor& disk_executor;
    const CommitLog& commit_log;
    const QueueTable& queues;
    const CatalogLog& catalogs;
  };
  explicit LightQueueHold(Dependencies deps)
      : deps_(deps), task_(deps_.disk_executor, [this] { return Step(); }) {}

  // Starts a search if the result may have changed. Call it every second.
  void Tick();
  // No light queue needs an archived segment that ends at or below this offset.
  LogOffset begin() const;
  // The light queue that determines begin(); empty if there is none.
  std::string holder() const;

 private:
  struct Hold {
    LogOffset begin{};
    std::shared_ptr<ConsumeQueue> holder{};
  };
  Progress Step();

  Dependencies deps_;
  SnapshotCell<Hold> hold_;
  std::vector<std::shared_ptr<ConsumeQueue>> unvisited_;  // Of the search in progress.
  Hold found_;
  MonoTime search_begin_{};
  MonoTime next_search_{};
  CoalescedTask task_;
};

}  // namespace orbitmq::store
