// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "common/base/completion.h"

namespace orbitmq::tools {

// Waits for the first acceptable response to several concurrent calls. A timer can interrupt the wait.
// Threads: the completions returned by done() and waker() may run on any thread. Call all member functions on
// the waiting thread.
template <class T>
class HedgedCalls final {
 public:
  using Predicate = bool (*)(const Result<T>& response);
  explicit HedgedCalls(Predicate acceptable) : state_(std::make_shared<State>()) {
    state_->acceptable = acceptable;
  }

  // Registers another call and returns its completion.
  Completion<T> done() {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    state_->responses.emplace_back();
    return [state = state_, i = state_->responses.size() - 1](Result<T> result) {
      const std::lock_guard<std::mutex> held(state->mutex);
      state->responses[i] = std::move(result);
      state->changed.notify_all();
    };
  }
  // Returns a completion that interrupts the current or the next Wait.
  Completion<Done> waker() {
    return [state = state_](const Result<Done>& over) {
      if (!over.ok()) return;  // The timer was cancelled.
      const std::lock_guard<std::mutex> held(state->mutex);
      state->woken = true;
      state->changed.notify_all();
    };
  }
  // Blocks until an acceptable response arrives, all calls have completed, or a waker runs.
  void Wait() {
    std::unique_lock<std::mutex> lock(state_->mutex);
    state_->changed.wait(lock, [this] { return state_->woken || state_->Best() || state_->AllCompleted(); });
    state_->woken = false;
  }
  // The index of the first call with an acceptable response, or nullopt if there is none.
  std::optional<size_t> best() const {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    return state_->Best();
  }
  bool completed(size_t call) const {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    return state_->responses[call].has_value();
  }
  bool all_completed() const {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    return state_->AllCompleted();
  }
  // Moves out the result of a completed call.
  Result<T> Take(size_t call) {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    return *std::move(state_->responses[call]);
  }

 private:
  struct State {
    std::optional<size_t> Best() const {
      for (size_t i = 0; i < responses.size(); ++i) {
        if (responses[i] && acceptable(*responses[i])) return i;
      }
      return std::nullopt;
    }
    bool AllCompleted() const {
      for (const auto& response : responses) {
        if (!response) return false;
      }
      return true;
    }
    Predicate acceptable = nullptr;
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<std::optional<Result<T>>> responses;
    bool woken = false;
  };
  std::shared_ptr<State> state_;
};

}  // namespace orbitmq::tools
