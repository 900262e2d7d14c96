// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/runtime/blocking_wait.h"
#include "client/runtime/client_log.h"
#include "common/base/completion.h"
#include "common/env/env.h"
#include "orbitmq/client_options.h"

namespace orbitmq::client {

// Runs one client's callbacks on a dedicated thread, so that a slow callback cannot delay other clients, or
// passes them on to ClientOptions::callback_executor.
//
// Threads: any, except where stated.
// Invariant: tasks and callbacks leave the thread in the order in which they were added.
class CallbackThread final : public std::enable_shared_from_this<CallbackThread> {
 public:
  // The thread gets the signal mask of the caller. Exceptions thrown by callbacks are logged to `log`.
  CallbackThread(Env& env, const ClientOptions& options, std::shared_ptr<ClientLog> log);

  // Starts the thread if it is not running. Returns kResourceExhausted if no thread can be created, in which
  // case the next call retries, and kFailedPrecondition after Stop.
  Status Start();

  // The next two methods require a successful Start. After Stop, they run the task on the calling thread.
  // Runs an application callback on the thread or on the application's executor. Each of the `calls` (at
  // least 1) is a callback of its own: if it throws or exits the thread, the others still run.
  void Dispatch(Task callback, size_t calls = 1) { Add({std::move(callback), true, calls}); }
  // Runs a task on the thread itself. The task may block or call application code.
  void Post(Task task, size_t calls = 1) { Add({std::move(task), false, calls}); }

  // Passes the event to ClientOptions::on_event, if that is set.
  void Emit(ClientEvent event);
  bool has_event_callback() const { return static_cast<bool>(on_event_); }

  // Returns the completion for an asynchronous call of the public API. The completion dispatches `callback`,
  // after running `prepare` (optional) on the thread. Stop waits for it. If the thread cannot be started,
  // calls `callback` with the error and returns an empty completion.
  template <class T>
  Completion<T> Bind(Function<void(Result<T>)> callback, Function<void(Result<T>&)> prepare = {});

  // Runs an application callback on the calling thread.
  void RunInline(Task callback) const;

  // Whether the caller is the thread.
  bool Current() const;
  // Whether the caller is inside one of this client's callbacks, on any thread.
  bool InCallback() const;

  // The next two methods must not be called on the thread itself.
  // Waits up to `timeout` and returns whether the tasks and callbacks that are queued now have left the
  // thread.
  bool AwaitQueued(Duration timeout);
  // Waits until all tasks have run and all completions have been called, logging a warning every
  // `log_interval`, then stops the thread.
  void Stop(Duration log_interval, std::string_view group);

 private:
  struct Item {
    Task task;
    bool is_callback = false;
    size_t calls = 1;  // Those that have not started.
  };

  static void RunLogged(ClientLog& log, Item& item);
  Status BeginCall();
  void EndWork(size_t count);
  void Add(Item item);
  // Returns false if the work is unfinished after `timeout`.
  bool StopIfIdle(Duration timeout);
  void RunQueued();
  void SubmitToExecutor(std::vector<Item> callbacks);

  Env& env_;
  const std::optional<SignalMask> signal_mask_;
  const CallbackExecutor application_executor_;
  const EventCallback on_event_;
  const std::shared_ptr<ClientLog> log_;

  Mutex mutex_;
  std::vector<Item> queued_ ORBITMQ_GUARDED_BY(mutex_);
  size_t unfinished_ ORBITMQ_GUARDED_BY(mutex_) =
      0;  // Items that have not run, plus completions that have not been called.
  bool stopped_ ORBITMQ_GUARDED_BY(mutex_) = false;
  Condition idle_;
  std::atomic<Executor*> started_{nullptr};

  // Owned by the thread. These are members so that the work continues if a callback exits the thread.
  std::vector<Item> running_;
  size_t next_running_ = 0;
  std::vector<Item> for_executor_;

  // Declared last so that it stops before the members it uses are destroyed.
  std::unique_ptr<Executor> thread_ ORBITMQ_GUARDED_BY(mutex_);
};

template <class T>
Completion<T> CallbackThread::Bind(Function<void(Result<T>)> callback, Function<void(Result<T>&)> prepare) {
  if (!callback) callback = [](const Result<T>&) {};
  if (const Status started = BeginCall(); !started.ok()) {
    RunInline([&] { callback(started); });
    return {};
  }
  // The thread does not stop while work is unfinished, so its tasks can use a raw pointer.
  return [self = shared_from_this(), callback = std::move(callback),
          prepare = std::move(prepare)](Result<T> result) mutable {
    auto deliver = [thread = self.get(), receiver = std::move(callback)](Result<T> ready) mutable {
      thread->Dispatch(
          [last = std::move(receiver), value = std::move(ready)]() mutable { last(std::move(value)); });
    };
    if (prepare) {
      self->Post([first = std::move(prepare), then = std::move(deliver), raw = std::move(result)]() mutable {
        first(raw);
        then(std::move(raw));
      });
    } else {
      deliver(std::move(result));
    }
    self->EndWork(1);
  };
}

}  // namespace orbitmq::client
