// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <utility>

#include "common/base/task.h"
#include "common/env/executor.h"

namespace orbitmq {

// Protects an object from callbacks that arrive after it is destroyed, such as RPC responses, results from
// other executors and posted tasks. The object holds a Lifetime member and wraps its callbacks:
//
//   rpc.Call(at, request, timeout, lifetime_.Guard([this](Result<Command> reply) { OnReply(reply); }));
//
// A late callback does nothing. Any Completion that it holds delivers kCancelled when it is destroyed.
//
// Threads: renew and destroy a Lifetime on the object's executor, or after that executor has stopped.
// Functions returned by Guard must be called on the same executor, because on any other thread the object
// could be destroyed during the call. Functions returned by GuardOn may be called on any thread.
class Lifetime final {
 public:
  // Detects whether a lifetime has expired, for use after a call that may have destroyed or renewed it.
  class Watch final {
   public:
    explicit Watch(const Lifetime& lifetime) : token_(lifetime.token_) {}
    bool expired() const noexcept { return token_.expired(); }

   private:
    std::weak_ptr<const char> token_;
  };

  template <class F>
  class Guarded final {
   public:
    // Casts replace std::move and std::forward to save build time, as in UniqueFunction.
    Guarded(const Lifetime& lifetime, F&& f) : watch_(lifetime), f_(static_cast<F&&>(f)) {}
    template <class... Args>
    requires CallableAs<F, void, Args...>
    void operator()(Args&&... args) {
      if (!expired()) f_(static_cast<Args&&>(args)...);
    }
    bool expired() const noexcept { return watch_.expired(); }

   private:
    Watch watch_;
    F f_;
  };

  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  // Starts a new lifetime, which disables all previously guarded callbacks. Use it when an object restarts,
  // for example on a new connection, and must ignore responses from the old one.
  void Renew() { token_ = std::make_shared<const char>(); }

  Watch watch() const { return Watch(*this); }
  // A token that expires with this lifetime, for Spawn (common/env/async.h).
  std::weak_ptr<const void> token() const { return token_; }

  // Returns a function that calls `f` only while this lifetime lasts.
  template <class F>
  [[nodiscard]] Guarded<F> Guard(F f) const {
    return {*this, static_cast<F&&>(f)};
  }

  // Like Guard, for callbacks that arrive on other threads. The returned function posts `f` and its arguments
  // to `executor`, which must be the object's executor and live as long as the object. Call it at most once.
  template <class F>
  [[nodiscard]] auto GuardOn(Executor& executor, F f) const {
    return [&executor, guarded = Guard(std::move(f))](auto... args) mutable {
      if (guarded.expired()) return;  // The executor may have been destroyed too.
      (void)executor.Post([guarded = std::move(guarded), ... args = std::move(args)]() mutable {
        guarded(std::move(args)...);
      });
    };
  }

 private:
  std::shared_ptr<const char> token_ = std::make_shared<const char>();
};

}  // namespace orbitmq
