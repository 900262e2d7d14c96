// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "common/base/clock.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"
#include "common/base/task.h"

namespace orbitmq::client {

// How often a destructor logs that it is still waiting for application code.
inline constexpr Duration kShutdownLogInterval = std::chrono::seconds(10);

// A condition variable for Mutex. Only the SDK's blocking calls wait, so it is not in common/. `ready` runs
// with the mutex held; annotate it with ORBITMQ_REQUIRES.
class Condition final {
 public:
  void NotifyOne() { variable_.notify_one(); }
  void NotifyAll() { variable_.notify_all(); }

  template <class Ready>
  void Wait(Mutex& mutex, Ready ready) ORBITMQ_REQUIRES(mutex) {
    Borrowed held(mutex);
    variable_.wait(held.lock, ready);
  }
  // Returns false if `ready` is still false after `timeout`.
  template <class Ready>
  bool WaitFor(Mutex& mutex, Duration timeout, Ready ready) ORBITMQ_REQUIRES(mutex) {
    Borrowed held(mutex);
    return variable_.wait_for(held.lock, timeout, ready);
  }

 private:
  // Leaves the unlocking to the caller's MutexLock, even if the thread is cancelled while it waits.
  struct Borrowed {
    explicit Borrowed(Mutex& mutex) : lock(mutex.native(), std::adopt_lock) {}
    ~Borrowed() { lock.release(); }
    std::unique_lock<std::mutex> lock;
  };
  std::condition_variable variable_;
};

// Blocks an application thread until an asynchronous call completes. Wait needs no timeout, because every
// Completion is eventually called, if only with kCancelled. Application code that the call needs in the
// meantime (a queue selector or a hook) runs on the waiting thread.
//
// Threads: done() and executor() on any thread; Wait on any thread except the client's loop.
template <class T>
class BlockingWait final {
 public:
  // Returns the completion for the asynchronous call. Use it once.
  Completion<T> done() {
    return [state = state_](Result<T> result) {
      {
        const MutexLock lock(state->mutex);
        state->result = std::move(result);
      }
      // Notify after unlocking, so that the woken thread does not block on the mutex.
      state->changed.NotifyAll();
    };
  }
  // Returns a function that runs a task on the waiting thread, unless Wait has already returned. A new task
  // replaces one that has not started.
  std::function<void(Task)> executor() {
    return [state = state_](Task task) {
      const MutexLock lock(state->mutex);
      state->task = std::move(task);
      state->changed.NotifyAll();
    };
  }
  Result<T> Wait() {
    State& state = *state_;
    for (;;) {
      // Run and destroyed unlocked: it may own application objects whose destructors call the SDK.
      Task task;
      {
        const MutexLock lock(state.mutex);
        state.changed.Wait(state.mutex,
                           [&state]() ORBITMQ_REQUIRES(state.mutex) { return state.result || state.task; });
        if (!state.task) return *std::move(state.result);
        task = std::move(state.task);
      }
      task();
    }
  }
  // Waits up to `timeout`. Returns true if the call has completed, in which case Wait returns immediately.
  bool WaitFor(Duration timeout) {
    State& state = *state_;
    const MutexLock lock(state.mutex);
    return state.changed.WaitFor(
        state.mutex, timeout, [&state]() ORBITMQ_REQUIRES(state.mutex) { return state.result.has_value(); });
  }

 private:
  struct State {
    Mutex mutex;
    Condition changed;
    std::optional<Result<T>> result ORBITMQ_GUARDED_BY(mutex);
    Task task ORBITMQ_GUARDED_BY(mutex);
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace orbitmq::client
