// SPDX-License-Identifier: Apache-2.0
#include "common/env/fair_queue.h"

#include <deque>
#include <list>
#include <unordered_map>
#include <utility>

#include "common/base/mutex.h"

namespace orbitmq {

struct FairQueue::State {
  struct Entry {
    uint64_t sequence = 0;
    Task task;
  };
  using TasksByClient = std::unordered_map<uint64_t, std::list<Entry>>;

  State(Executor& on, const Clock& time) : executor(on), clock(time) {}

  // Returns the next client's task, or an empty one if that task was posted after `sequence_max`.
  Task TakeNext(uint64_t sequence_max) {
    const MutexLock lock(mutex);
    if (turns.empty()) return {};
    const auto client = tasks.find(turns.front());
    if (client->second.front().sequence > sequence_max) return {};
    Task task = std::move(client->second.front().task);
    client->second.pop_front();
    turns.pop_front();
    if (client->second.empty()) {
      tasks.erase(client);
    } else {
      turns.push_back(client->first);
    }
    return task;
  }

  Executor& executor;
  const Clock& clock;
  Mutex mutex;
  TasksByClient tasks ORBITMQ_GUARDED_BY(mutex);
  std::deque<uint64_t> turns ORBITMQ_GUARDED_BY(mutex);  // The clients in `tasks`, in round-robin order.
  uint64_t last_sequence ORBITMQ_GUARDED_BY(mutex) = 0;
  bool scheduled ORBITMQ_GUARDED_BY(mutex) = false;  // Whether a Slice exists.
};

// The executor task that drains the queue. It runs only tasks that were queued before it was posted, which
// maintains invariant 2.
class FairQueue::Slice final {
 public:
  Slice(std::shared_ptr<State> state, uint64_t sequence_max)
      : state_(std::move(state)), sequence_max_(sequence_max) {}
  Slice(Slice&&) noexcept = default;
  // A slice that never ran belongs to a stopped executor, so no queued task will run either.
  ~Slice() {
    if (state_ == nullptr) return;
    State::TasksByClient dropped;  // Destroyed after the lock is released.
    const MutexLock lock(state_->mutex);
    dropped.swap(state_->tasks);
    state_->turns.clear();
    state_->scheduled = false;
  }

  void operator()() {
    const std::shared_ptr<State> state = std::move(state_);
    const MonoTime end = state->clock.Monotonic() + kTimeSlice;
    while (Task task = state->TakeNext(sequence_max_)) {
      task();
      if (state->clock.Monotonic() >= end) break;
    }
    uint64_t last_sequence = 0;
    {
      const MutexLock lock(state->mutex);
      state->scheduled = !state->turns.empty();
      if (!state->scheduled) return;
      last_sequence = state->last_sequence;
    }
    state->executor.Post(Slice(state, last_sequence));
  }

 private:
  std::shared_ptr<State> state_;
  uint64_t sequence_max_;
};

FairQueue::FairQueue(Executor& executor, const Clock& clock)
    : state_(std::make_shared<State>(executor, clock)) {}

void FairQueue::Post(uint64_t client, Task task) {
  uint64_t sequence = 0;
  {
    const MutexLock lock(state_->mutex);
    sequence = ++state_->last_sequence;
    auto& queued = state_->tasks[client];
    if (queued.empty()) state_->turns.push_back(client);
    queued.push_back({sequence, std::move(task)});
    if (std::exchange(state_->scheduled, true)) return;
  }
  state_->executor.Post(Slice(state_, sequence));
}

}  // namespace orbitmq
