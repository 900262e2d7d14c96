// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "common/base/completion.h"

namespace orbitmq::client {

// Joins concurrent operations. Calls `done` with the first error, if any, once this object has been destroyed
// and every completion from Add has been called.
//
// Threads: one executor, for this object and its completions.
class CompletionGroup final {
 public:
  explicit CompletionGroup(Completion<Done> done) : state_(std::make_shared<State>(std::move(done))) {}
  ~CompletionGroup() { state_->Complete({}); }
  CompletionGroup(const CompletionGroup&) = delete;
  CompletionGroup& operator=(const CompletionGroup&) = delete;

  // Returns the completion for one operation. Its value is ignored.
  template <class T = Done>
  Completion<T> Add() {
    ++state_->pending;
    return [state = state_](const Result<T>& result) { state->Complete(result.status()); };
  }

 private:
  struct State {
    explicit State(Completion<Done> all) : done(std::move(all)) {}
    void Complete(const Status& outcome) {
      if (error.ok()) error = outcome;
      if (--pending > 0) return;
      if (!error.ok()) return done(error);
      done(Done{});
    }
    Completion<Done> done;
    size_t pending = 1;  // Includes the CompletionGroup itself.
    Status error;
  };
  const std::shared_ptr<State> state_;
};

}  // namespace orbitmq::client
