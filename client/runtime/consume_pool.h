// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/runtime/consume_batch.h"
#include "common/env/env.h"
#include "orbitmq/message_listener.h"

namespace orbitmq::client {

struct ConsumePoolOptions {
  std::string thread_name;  // Prefix; the thread's index is appended.
  int threads = 1;
  MessageListener listener;
  // If set, the listener runs on this executor instead of the pool's threads.
  ListenerExecutor executor{};
  // Called on any thread when `executor` throws. The pool resubmits the work later.
  std::function<void(const Status&)> on_rejected{};
  // Called on the loop when a thread cannot be created. The pool continues with its `thread_count` existing
  // threads and retries periodically.
  std::function<void(const Status& error, size_t thread_count)> on_thread_error{};
  // Gets every submitted task exactly once, on the loop, together with the following tasks of its batch that
  // have completed next. Of an ordered run it gets only the task that ended it; all earlier tasks succeeded.
  std::function<void(std::span<const ConsumeTask>)> on_done;
};

// Runs one consumer's listener for a queue of tasks, on the pool's own threads or on an executor supplied by
// the application. Waking a thread often costs more than the listener call itself, so the pool uses just
// enough threads to keep the queueing delay around a millisecond: one for fast calls, all of them for
// blocking calls. Message queues take turns, and the calls for each queue start in the order of submission.
//
// Threads: call Submit, SkipQueued, CollectCompleted, WakeAll and StopScheduling on the loop. The listener
// runs on the pool's threads or on the application's executor.
class ConsumePool final {
 public:
  // The pool's threads get the signal mask of the caller.
  ConsumePool(Env& env, Executor& loop, ConsumePoolOptions options);
  ~ConsumePool();
  ConsumePool(const ConsumePool&) = delete;
  ConsumePool& operator=(const ConsumePool&) = delete;

  void Submit(ConsumeBatchPtr batch);
  // Completes the tasks of one ConsumeSource that no thread has claimed as kSkipped. Returns the lowest
  // offset of their messages, or nullopt if there are none.
  std::optional<int64_t> SkipQueued(const MessageQueue& queue, uint64_t queue_serial);
  // Reports completed tasks in the next loop iteration, instead of up to a millisecond later.
  void CollectCompleted();
  // While the pool is suspended, no call starts, even for tasks that are already queued. Thread-safe. After
  // Suspend(false), call WakeAll on the loop.
  void Suspend(bool suspended);
  void WakeAll() { Wake(); }
  // Prevents any further call from starting. Tasks that have not started complete as kSkipped.
  void StopScheduling();
  // Waits for all listener calls to return and stops the threads. Call after StopScheduling, and not on a
  // pool thread. While waiting, calls `still_waiting` every `period` with the oldest running call.
  void Join(Duration period, const std::function<void(const ConsumeTask&)>& still_waiting);
  // Describes long-running calls that block all others.
  // The running call that started first, or null. Thread-safe.
  ConsumeTaskPtr OldestCall() const;
  struct BlockedCalls {
    ConsumeTaskPtr first;  // The oldest running call.
    Duration running_for{0};
    size_t calls = 0;
    size_t queued_tasks = 0;  // Number of queued calls.
  };
  // Returns nullopt unless the pool is at its concurrency limit and every call has been running for at least
  // `threshold`. Call on the loop.
  std::optional<BlockedCalls> FindBlockedCalls(Duration threshold) const;
  // Whether the calling thread is inside this pool's listener, possibly with another pool's listener nested
  // in it.
  bool InListener() const;

 private:
  struct Worker;
  struct State;
  struct ExecutorJob;
  // Wakes as many threads as the queued tasks need.
  void Wake();
  // Schedules a timer that collects results and checks whether more threads are needed.
  void ScheduleCheck(MonoTime now);
  // Returns false if a thread cannot be created.
  bool WakeOne();
  bool AddThread();
  static void RunWorker(const std::shared_ptr<State>& state, Worker& worker);
  static void ScheduleJob(const std::shared_ptr<State>& state);
  // The caller must already have counted this call in State::submitting.
  static void SubmitJob(std::shared_ptr<ExecutorJob> job);
  static void RunJob(const std::shared_ptr<ExecutorJob>& job);
  static void RunTasks(const std::shared_ptr<State>& state, Worker& worker, ConsumeTask& first);
  static void CallListener(State& state, ConsumeTask& task);
  // Fails the call during which the listener has exited its thread, and arranges for the work to continue.
  static void OnListenerExited(const std::shared_ptr<State>& state, Worker& worker, ConsumeTask& task);
  // Passes a completed task back to the loop. Thread-safe.
  static void Complete(const std::shared_ptr<State>& state, const ConsumeBatchPtr& batch, ConsumeTask& task);
  static void Collect(State& state);

  const std::shared_ptr<State> state_;
  // The members below are owned by the loop until Join.
  std::vector<std::unique_ptr<Worker>> threads_;
  Timer check_timer_;
  Timer thread_retry_;
  bool thread_error_logged_ = false;
};

}  // namespace orbitmq::client
