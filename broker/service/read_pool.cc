// SPDX-License-Identifier: Apache-2.0
#include "broker/service/read_pool.h"

#include <algorithm>
#include <utility>

namespace orbitmq::broker {

void ReadPool::Post(const std::string& group, uint64_t peer, Task read) {
  {
    const MutexLock lock(mutex_);
    if (stopped_) return;
    const auto entry = groups_.try_emplace(group).first;
    if (entry->second.waiting.empty()) turns_.push_back(entry);
    entry->second.waiting[peer].push_back(std::move(read));
  }
  StartNext();
}

void ReadPool::Stop() {
  Groups dropped;  // Destroyed after the lock is released.
  const MutexLock lock(mutex_);
  stopped_ = true;
  turns_.clear();
  dropped.swap(groups_);
}

bool ReadPool::StartNext() {
  Executor* reader = nullptr;
  Groups::iterator group;
  Task read;
  {
    const MutexLock lock(mutex_);
    if (idle_.empty()) return false;
    const bool last = idle_.size() == 1;
    const auto turn = std::ranges::find_if(
        turns_, [last](Groups::iterator next) { return !last || next->second.running == 0; });
    if (turn == turns_.end()) return false;
    group = *turn;
    turns_.erase(turn);
    auto& [waiting, last_peer, running] = group->second;
    auto peer = waiting.upper_bound(last_peer);
    if (peer == waiting.end()) peer = waiting.begin();
    last_peer = peer->first;
    read = std::move(peer->second.front());
    peer->second.pop_front();
    if (peer->second.empty()) waiting.erase(peer);
    if (!waiting.empty()) turns_.push_back(group);
    ++running;
    reader = idle_.back();
    idle_.pop_back();
  }
  return reader->Post([this, reader, group, task = std::move(read)]() mutable {
    task();
    // The executor is idle only after the other requests that it has received meanwhile.
    reader->Post([this, reader, group] { Finish(*reader, group); });
  });
}

void ReadPool::Finish(Executor& reader, Groups::iterator group) {
  {
    const MutexLock lock(mutex_);
    idle_.push_back(&reader);
    if (--group->second.running == 0 && group->second.waiting.empty()) groups_.erase(group);
  }
  while (StartNext()) {
  }
}

}  // namespace orbitmq::broker
