// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/executor.h"

namespace orbitmq::broker {

// Shares the read executors among the consumer groups whose pulls and pops need the disk (decision 0172).
//
// Threads: any. The executors must stop before this object is destroyed.
// Invariants:
//   1. Groups take turns, one read at a time, and so do the connections of a group.
//   2. The last idle executor is reserved for a group that has no read in progress.
class ReadPool final {
 public:
  // Requires at least one executor. All of them may block.
  explicit ReadPool(const std::vector<Executor*>& readers) : idle_(readers) {}

  // `peer` is a connection id, or 0 for the broker's own reads. The queue is unbounded; callers limit it.
  void Post(const std::string& group, uint64_t peer, Task read);
  // Destroys the waiting reads, and those that are posted later. Call it after the executors have stopped.
  void Stop();

 private:
  struct Group {
    std::map<uint64_t, std::list<Task>> waiting;  // By connection.
    uint64_t last_peer = 0;
    size_t running = 0;
  };
  using Groups = std::map<std::string, Group>;
  // Returns false if no read can start now.
  bool StartNext();
  void Finish(Executor& reader, Groups::iterator group);

  Mutex mutex_;
  std::vector<Executor*> idle_ ORBITMQ_GUARDED_BY(mutex_);
  Groups groups_ ORBITMQ_GUARDED_BY(mutex_);
  std::deque<Groups::iterator> turns_ ORBITMQ_GUARDED_BY(mutex_);  // The groups with waiting reads.
  bool stopped_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

}  // namespace orbitmq::broker
