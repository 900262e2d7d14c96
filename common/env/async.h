// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <coroutine>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "common/base/check.h"
#include "common/base/completion.h"
#include "common/env/executor.h"

// In unity builds, GCC mistakes a coroutine frame that holds a lambda for a type in a header, and warns.
#if !defined(__clang__)
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif

namespace orbitmq {

// Coroutines for a sequence of asynchronous steps (decision 0001). Each step allocates and posts a task, so
// the remoting send and pull paths use callbacks.
//
//   Async<int64_t> Consumer::Length(Queue queue) {
//     const Result<Range> range = co_await Await<Range>([&](auto done) { Fetch(queue, std::move(done)); });
//     if (!range.ok()) co_return range.status();
//     co_return range->end - range->begin;
//   }
//   Spawn(loop_, lifetime_.token(), Length(queue), std::move(done));
//
// Rules: pass parameters by value, because the caller's arguments may be destroyed after the first step. GCC
// 12 miscompiles temporaries with destructors inside a co_await expression (GCC bugs 99576, 101976), so put
// each co_await in its own statement and pass it only named variables and lambdas that capture by reference.

// A spawned coroutine and the coroutines that it awaits. Owned by the pending step.
class AsyncChain : public std::enable_shared_from_this<AsyncChain> {
 public:
  AsyncChain(Executor& executor, std::weak_ptr<const void> owner)
      : executor_(executor), owner_(std::move(owner)) {}
  virtual ~AsyncChain() = default;

  // Resumes `coroutine` on the executor, unless the owner has been destroyed by then. Threads: any.
  void Post(std::coroutine_handle<> coroutine) {
    if (owner_.expired()) return;  // The executor may have been destroyed too.
    executor_.Post([self = shared_from_this(), coroutine] { self->Resume(coroutine); });
  }
  void Resume(std::coroutine_handle<> coroutine) {
    CHECK_ON(executor_);
    const auto alive = owner_.lock();
    if (!alive) return;
    coroutine.resume();
    CompleteIfDone();
  }

 private:
  virtual void CompleteIfDone() = 0;

  Executor& executor_;
  const std::weak_ptr<const void> owner_;
};

// A coroutine that produces a Result<T>. It starts when it is awaited or passed to Spawn.
template <class T>
class [[nodiscard]] Async final {
 public:
  struct promise_type;
  using Handle = std::coroutine_handle<promise_type>;
  struct ResumeCaller : std::suspend_always {
    std::coroutine_handle<> await_suspend(Handle done) const noexcept { return done.promise().caller; }
  };
  struct promise_type {
    Async get_return_object() { return Async(Handle::from_promise(*this)); }
    std::suspend_always initial_suspend() const noexcept { return {}; }
    ResumeCaller final_suspend() const noexcept { return {}; }
    void return_value(Result<T> value) { result.emplace(std::move(value)); }
    void unhandled_exception() const { ORBITMQ_UNREACHABLE("unhandled exception in a coroutine"); }

    AsyncChain* chain = nullptr;
    std::coroutine_handle<> caller = std::noop_coroutine();
    std::optional<Result<T>> result{};
  };

  Async(Async&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  ~Async() {
    if (handle_) handle_.destroy();
  }
  Handle handle() const { return handle_; }

  bool await_ready() const noexcept { return false; }
  template <class Promise>
  Handle await_suspend(std::coroutine_handle<Promise> caller) const {
    handle_.promise().chain = caller.promise().chain;
    handle_.promise().caller = caller;
    return handle_;
  }
  Result<T> await_resume() const { return *std::move(handle_.promise().result); }

 private:
  explicit Async(Handle handle) : handle_(handle) {}
  Handle handle_;
};

// Runs `task` on `executor` and passes the result to `done`, which may be empty. Starts inline if the caller
// is on that executor. The task runs only while `owner` is alive. If the owner is destroyed or the executor
// stops first, the suspended task is destroyed, on any thread, and `done` receives kCancelled.
template <class T>
void Spawn(Executor& executor, std::weak_ptr<const void> owner, Async<T> task,
           std::type_identity_t<Completion<T>> done = {}) {
  struct Chain final : AsyncChain {
    Chain(Executor& on, std::weak_ptr<const void> of, Async<T> root, Completion<T> then)
        : AsyncChain(on, std::move(of)), task(std::move(root)), done(std::move(then)) {}
    void CompleteIfDone() override {
      if (done && task.handle().done()) done(task.await_resume());
    }
    Async<T> task;
    Completion<T> done;
  };
  const auto handle = task.handle();
  const auto chain = std::make_shared<Chain>(executor, std::move(owner), std::move(task), std::move(done));
  handle.promise().chain = chain.get();
  if (executor.Current()) return chain->Resume(handle);
  chain->Post(handle);
}

// The awaitable returned by Await.
template <class T, class Start>
class [[nodiscard]] AsyncStep final {
 public:
  explicit AsyncStep(Start start) : start_(start) {}
  bool await_ready() const noexcept { return false; }
  template <class Promise>
  void await_suspend(std::coroutine_handle<Promise> caller) {
    start_(
        Completion<T>([this, caller, chain = caller.promise().chain->shared_from_this()](Result<T> result) {
          result_.emplace(std::move(result));
          chain->Post(caller);
        }));
  }
  Result<T> await_resume() { return *std::move(result_); }

 private:
  Start start_;
  std::optional<Result<T>> result_;
};

// Calls start(Completion<T>) and yields that completion's result, always in a later task. The completion may
// be called or dropped on any thread.
template <class T, class Start>
AsyncStep<T, Start> Await(Start start) {
  static_assert(std::is_trivially_copyable_v<Start>, "capture by reference; see the rules above");
  return AsyncStep<T, Start>(start);
}

// Runs `work`, which returns a Status, on another executor, and yields that status.
template <class Work>
auto RunOn(Executor& executor, Work work) {
  return Await<Done>([&executor, work](Completion<Done> done) {
    executor.Post([work, done = std::move(done)]() mutable {
      const Status status = work();
      if (!status.ok()) return done(status);
      done(Done{});
    });
  });
}

// Adapts a Completion for operations that signal completion by running a Task.
inline Task AsTask(Completion<Done> done) {
  return [done = std::move(done)]() mutable { done(Done{}); };
}

inline auto SleepUntil(Executor& executor, MonoTime when) {
  return Await<Done>(
      [&executor, when](Completion<Done> done) { executor.PostAt(when, AsTask(std::move(done))).Detach(); });
}

}  // namespace orbitmq
