// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <utility>

#include "common/base/task.h"
#include "orbitmq/result.h"

namespace orbitmq {

// The callback of an asynchronous operation, called exactly once with a Result. If it is destroyed without
// having been called, it delivers kCancelled, so no caller waits forever. Every function that accepts a
// Completion documents the executor on which it runs. `R` may be a subclass of Result<T> that carries error
// details.
template <class T, class R = Result<T>>
class Completion final {
 public:
  Completion() noexcept = default;
  template <class F>
  requires(!std::is_same_v<std::remove_cvref_t<F>, Completion> && CallableAs<F, void, R>) Completion(F&& f)
      : fn_(static_cast<F&&>(f)) {}  // NOLINT: implicit by design

  Completion(Completion&&) noexcept = default;
  Completion& operator=(Completion&& other) noexcept {
    if (this != &other) {
      CancelIfPending();
      fn_ = std::move(other.fn_);
    }
    return *this;
  }
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;
  ~Completion() { CancelIfPending(); }

  explicit operator bool() const noexcept { return static_cast<bool>(fn_); }

  // A second call is a programming error.
  void operator()(R result) {
    ORBITMQ_CHECK(static_cast<bool>(fn_), "completion called twice or empty");
    auto fn = std::move(fn_);
    fn(std::move(result));
  }

 private:
  void CancelIfPending() noexcept {
    if (fn_) (*this)(Status(StatusCode::kCancelled, "the operation was dropped before it completed"));
  }
  UniqueFunction<void(R)> fn_;
};

// The value type of operations that produce only a Status.
struct Done final {};

inline Result<Done> ToResult(Status status) {
  if (status.ok()) return Done{};
  return status;
}

}  // namespace orbitmq
