// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/consume_pool.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <list>
#include <map>
#include <utility>

#include "client/message/received_rep.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/user_code.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

// Number of calls that a thread makes before it yields to its executor.
constexpr int kTasksPerYield = 16;
// How long a task may wait for a thread while other threads are idle.
constexpr Duration kQueueDelayMax = std::chrono::milliseconds(1);
// After a call faster than this, more results are likely to follow soon, so the thread does not wake the
// loop.
constexpr Duration kFastCallMax = std::chrono::microseconds(100);
// An ordered run ends after this long, so that other queues get the thread.
constexpr Duration kOrderedRunTimeMax = std::chrono::milliseconds(10);
// A thread moves on to the next queue once its calls for one batch have taken this long. Until then, it
// needs no lock.
constexpr Duration kTurnTime = std::chrono::milliseconds(1);
// Each new call has a weight of 1 / kAverageWindow in the moving average of call durations.
constexpr int kAverageWindow = 8;
// Delay before work that the application's executor dropped or rejected is resubmitted.
constexpr Duration kResubmitDelay = std::chrono::milliseconds(100);
// Delay before a failed thread creation is retried.
constexpr Duration kThreadRetryDelay = std::chrono::seconds(1);

// The stack of listener calls on this thread. Calls can nest, because an application's executor may run one
// call while another is waiting on the same thread.
struct ListenerCall {
  const void* pool;
  const ListenerCall* outer;
};
thread_local const ListenerCall* innermost_call = nullptr;

}  // namespace

// One pool thread, or one job on the application's executor.
struct ConsumePool::Worker {
  // The worker writes these members under State::mutex and may read them without it.
  bool busy = false;      // Calling the listener, or about to.
  ConsumeBatchPtr batch;  // The batch from which the worker claims tasks.
  Duration turn_time{0};  // Time spent on `batch` in this turn. Only the worker uses it.
  // The task whose listener call is running, or null. Dereference only with State::mutex held.
  std::atomic<const ConsumeTask*> running_task{nullptr};
  // Null on the application's executor. Destroyed before the other members.
  std::unique_ptr<Executor> thread;
};

struct ConsumePool::State : std::enable_shared_from_this<State> {
  State(Env& e, Executor& l, ConsumePoolOptions o)
      : env(e), loop(l), options(std::move(o)), thread_count_max(static_cast<size_t>(options.threads)) {}

  Env& env;
  Executor& loop;
  const ConsumePoolOptions options;
  const std::optional<SignalMask> signal_mask = env.CallerSignalMask();
  std::atomic<bool> suspended{false};
  std::atomic<size_t> queued_tasks{0};  // Number of unclaimed tasks.
  // Moving average of recent call durations. The initial value assumes that calls block.
  std::atomic<Duration::rep> average_duration{kQueueDelayMax.count()};

  Mutex completed_mutex;  // A leaf lock, like `mutex`.
  struct Completed {
    ConsumeBatchPtr batch;
    std::span<const ConsumeTask> tasks;
  };
  std::vector<Completed> completed ORBITMQ_GUARDED_BY(completed_mutex);
  // The loop will collect the results within kQueueDelayMax.
  bool collect_timer_armed ORBITMQ_GUARDED_BY(completed_mutex) = false;
  // A task that collects the results has been posted to the loop.
  bool collect_posted ORBITMQ_GUARDED_BY(completed_mutex) = false;

  Mutex mutex;
  Condition quiesced;
  bool scheduling ORBITMQ_GUARDED_BY(mutex) = true;
  // For each queue, the batches that may have unclaimed tasks, oldest first.
  using Backlogs = std::map<MessageQueue, std::list<ConsumeBatchPtr>>;
  Backlogs backlogs ORBITMQ_GUARDED_BY(mutex);
  std::deque<Backlogs::iterator> turns ORBITMQ_GUARDED_BY(mutex);  // Each of `backlogs`, next turn first.
  // Workers that are running or scheduled.
  std::vector<Worker*> active_workers ORBITMQ_GUARDED_BY(mutex);
  std::vector<Worker*> idle ORBITMQ_GUARDED_BY(mutex);  // All other pool threads.
  // Calls to the application's executor that have not returned.
  int submitting ORBITMQ_GUARDED_BY(mutex) = 0;
  // Lowered from the configured value while thread creation is failing.
  size_t thread_count_max ORBITMQ_GUARDED_BY(mutex);

  // Whether no thread is using the listener or the application's executor.
  bool Quiet() const ORBITMQ_REQUIRES(mutex) {
    return submitting == 0 && std::none_of(active_workers.begin(), active_workers.end(),
                                           [](const Worker* worker) { return worker->busy; });
  }

  // Returns how many more workers the queued tasks need.
  size_t WorkersNeeded(MonoTime now) const ORBITMQ_REQUIRES(mutex) {
    const size_t left = queued_tasks.load(std::memory_order_relaxed);
    const int64_t stuck_before = (now - kQueueDelayMax).time_since_epoch().count();
    // Workers that are in a long call cannot pick up queued tasks.
    const auto stuck = static_cast<size_t>(
        std::count_if(active_workers.begin(), active_workers.end(), [stuck_before](const Worker* worker) {
          const ConsumeTask* task = worker->running_task.load(std::memory_order_acquire);
          if (task == nullptr) return false;
          if (task->source->ordered_run_deadline) task = &worker->batch->tasks().front();
          const int64_t began = task->started_ns.load(std::memory_order_relaxed);
          return began != 0 && began <= stuck_before;
        }));
    const Duration work =
        static_cast<int64_t>(left) * Duration(average_duration.load(std::memory_order_relaxed));
    // If many workers are stuck, expect the next calls to block too, regardless of the average.
    const size_t wanted = std::min(left, std::max(static_cast<size_t>(work / kQueueDelayMax) + 1, stuck));
    const size_t available_workers = active_workers.size() - stuck;
    return wanted <= available_workers
               ? 0
               : std::min(wanted - available_workers, thread_count_max - active_workers.size());
  }

  // Returns the worker's next task. If there is none, marks the worker idle and returns null.
  ConsumeTask* Next(Worker& worker) {
    if (worker.batch && worker.turn_time < kTurnTime && !suspended.load(std::memory_order_acquire)) {
      if (ConsumeTask* task = worker.batch->Claim()) return MarkClaimed(task);
    }
    ConsumeBatchPtr finished;  // Destroyed after the mutex is unlocked.
    const MutexLock lock(mutex);
    finished = std::move(worker.batch);
    worker.turn_time = Duration::zero();
    while (!turns.empty() && !suspended.load(std::memory_order_relaxed)) {
      const Backlogs::iterator backlog = turns.front();
      turns.pop_front();
      for (auto& batches = backlog->second; !batches.empty(); batches.pop_front()) {
        if (ConsumeTask* task = batches.front()->Claim()) {
          worker.batch = batches.front();
          turns.push_back(backlog);
          return MarkClaimed(task);
        }
      }
      backlogs.erase(backlog);
    }
    MarkIdle(worker);
    return nullptr;
  }
  ConsumeTask* MarkClaimed(ConsumeTask* task) {
    queued_tasks.fetch_sub(1, std::memory_order_relaxed);
    return task;
  }

  // Returns the batches that were waiting, so that the caller destroys them without the mutex.
  Backlogs EndScheduling() {
    const MutexLock lock(mutex);
    scheduling = false;
    turns.clear();
    return std::exchange(backlogs, {});
  }

  void MarkIdle(Worker& worker) ORBITMQ_REQUIRES(mutex) {
    worker.busy = false;
    worker.batch.reset();
    std::erase(active_workers, &worker);
    if (worker.thread) idle.push_back(&worker);
    // Notify with the mutex held: once Join sees that nothing is running, the application may destroy the
    // objects that this method uses.
    if (!scheduling) quiesced.NotifyAll();
  }

  void CollectNow() ORBITMQ_REQUIRES(completed_mutex) {
    if (collect_posted) return;
    collect_posted = true;
    loop.Post([self = shared_from_this()] { Collect(*self); });
  }
};

// A job on the application's executor. If the executor drops the job, the destructor reschedules the work.
struct ConsumePool::ExecutorJob {
  explicit ExecutorJob(std::shared_ptr<State> s) : state(std::move(s)) {}
  ~ExecutorJob() {
    const MutexLock lock(state->mutex);
    if (std::erase(state->active_workers, &worker) == 0) return;  // The job finished normally.
    // The loop is alive as long as `scheduling` is true, which the mutex keeps stable.
    if (!state->scheduling || state->queued_tasks.load(std::memory_order_relaxed) == 0) return;
    const MonoTime retry_at = state->env.clock().Monotonic() + kResubmitDelay;
    state->loop.PostAt(retry_at, [state = state] { ScheduleJob(state); }).Detach();
  }
  ExecutorJob(const ExecutorJob&) = delete;
  ExecutorJob& operator=(const ExecutorJob&) = delete;
  const std::shared_ptr<State> state;
  Worker worker;
};

ConsumePool::ConsumePool(Env& env, Executor& loop, ConsumePoolOptions options)
    : state_(std::make_shared<State>(env, loop, std::move(options))) {}

ConsumePool::~ConsumePool() { state_->EndScheduling(); }

void ConsumePool::CollectCompleted() {
  DCHECK_ON(state_->loop);
  const MutexLock lock(state_->completed_mutex);
  if (!state_->completed.empty()) state_->CollectNow();
}

void ConsumePool::Submit(ConsumeBatchPtr batch) {
  // The loop is already awake, so collecting the results now saves a wake-up.
  CollectCompleted();
  {
    const MutexLock lock(state_->mutex);
    state_->queued_tasks.fetch_add(batch->claim_count(), std::memory_order_relaxed);
    const auto [backlog, added] = state_->backlogs.try_emplace(batch->source().queue);
    if (added) state_->turns.push_back(backlog);
    backlog->second.push_back(std::move(batch));
  }
  Wake();
}

std::optional<int64_t> ConsumePool::SkipQueued(const MessageQueue& queue, uint64_t queue_serial) {
  DCHECK_ON(state_->loop);
  std::vector<State::Completed> skipped;
  {
    // With the mutex held, no thread can start on a later batch while an earlier one is being skipped.
    const MutexLock lock(state_->mutex);
    const auto backlog = state_->backlogs.find(queue);
    if (backlog == state_->backlogs.end()) return std::nullopt;
    for (const ConsumeBatchPtr& batch : backlog->second) {
      if (batch->source().queue_serial != queue_serial) continue;
      const std::span<ConsumeTask> rest = batch->ClaimRest();
      state_->queued_tasks.fetch_sub(rest.size(), std::memory_order_relaxed);
      if (!rest.empty()) skipped.push_back({batch, rest});
    }
  }
  if (skipped.empty()) return std::nullopt;
  int64_t lowest = INT64_MAX;
  const MutexLock lock(state_->completed_mutex);
  for (State::Completed& rest : skipped) {
    lowest = std::min(lowest, rest.tasks.front().messages.front().queue_offset());
    state_->completed.push_back(std::move(rest));
  }
  state_->CollectNow();
  return lowest;
}

void ConsumePool::Wake() {
  DCHECK_ON(state_->loop);
  const MonoTime now = state_->env.clock().Monotonic();
  size_t missing = 0;
  bool needs_check = false;
  {
    const MutexLock lock(state_->mutex);
    if (!state_->scheduling || state_->suspended.load(std::memory_order_relaxed)) return;
    missing = state_->WorkersNeeded(now);
    const bool quick =
        state_->average_duration.load(std::memory_order_relaxed) < Duration(kFastCallMax).count();
    needs_check = state_->queued_tasks.load(std::memory_order_relaxed) > 0 &&
                  (quick || state_->active_workers.size() + missing < state_->thread_count_max);
  }
  while (missing > 0 && WakeOne()) --missing;
  if (needs_check) ScheduleCheck(now);
}

void ConsumePool::ScheduleCheck(MonoTime now) {
  {
    const MutexLock lock(state_->completed_mutex);
    if (state_->collect_timer_armed) return;
    state_->collect_timer_armed = true;
  }
  check_timer_ = state_->loop.PostAt(now + kQueueDelayMax, [this, state = state_] {
    {
      const MutexLock lock(state->completed_mutex);
      state->collect_timer_armed = false;
    }
    Collect(*state);
    {
      // The pool is alive as long as `scheduling` is true.
      const MutexLock lock(state->mutex);
      if (!state->scheduling) return;
    }
    Wake();
  });
}

bool ConsumePool::AddThread() {
  auto thread = state_->env.TryNewExecutor({.name = StrCat(state_->options.thread_name, threads_.size()),
                                            .kind = ExecutorKind::kMayBlock,
                                            .signal_mask = state_->signal_mask});
  Worker* worker = nullptr;
  if (thread.ok()) {
    worker = threads_.emplace_back(std::make_unique<Worker>()).get();
    worker->thread = *std::move(thread);
    thread_error_logged_ = false;
  } else if (!thread_error_logged_) {
    thread_error_logged_ = true;
    state_->options.on_thread_error(thread.status(), threads_.size());
  }
  const MutexLock lock(state_->mutex);
  if (worker != nullptr) {
    state_->idle.push_back(worker);
    return true;
  }
  state_->thread_count_max = threads_.size();
  const MonoTime retry_at = state_->env.clock().Monotonic() + kThreadRetryDelay;
  thread_retry_ = state_->loop.PostAt(retry_at, [this, state = state_] {
    {
      // The pool is alive as long as `scheduling` is true.
      const MutexLock guard(state->mutex);
      if (!state->scheduling) return;
      state->thread_count_max = static_cast<size_t>(state->options.threads);
    }
    Wake();
  });
  return false;
}

bool ConsumePool::WakeOne() {
  if (state_->options.executor) {
    ScheduleJob(state_);
    return true;
  }
  const auto idle = [this] {
    const MutexLock lock(state_->mutex);
    return !state_->idle.empty();
  };
  if (!idle() && !AddThread()) return false;
  Worker* worker = nullptr;
  {
    // Only the loop removes idle threads, so one is still available. Pick the most recently used, so that a
    // lightly loaded consumer always runs on the same thread.
    const MutexLock lock(state_->mutex);
    worker = state_->idle.back();
    state_->idle.pop_back();
    state_->active_workers.push_back(worker);
  }
  worker->thread->Post([state = state_, worker] {
    {
      const MutexLock lock(state->mutex);
      worker->busy = true;
    }
    RunWorker(state, *worker);
  });
  return true;
}

void ConsumePool::RunWorker(const std::shared_ptr<State>& state, Worker& worker) {
  for (int calls = 0; calls < kTasksPerYield; ++calls) {
    ConsumeTask* task = state->Next(worker);
    if (task == nullptr) return;
    RunTasks(state, worker, *task);
  }
  worker.thread->Post([state, &worker] { RunWorker(state, worker); });
}

void ConsumePool::ScheduleJob(const std::shared_ptr<State>& state) {
  const auto job = std::make_shared<ExecutorJob>(state);
  {
    const MutexLock lock(state->mutex);
    if (!state->scheduling || state->active_workers.size() >= state->thread_count_max) return;
    state->active_workers.push_back(&job->worker);
    ++state->submitting;
  }
  SubmitJob(job);
}

void ConsumePool::SubmitJob(std::shared_ptr<ExecutorJob> job) {
  const std::shared_ptr<State> state = job->state;
  const Status submitted =
      RunUserCode([&] { state->options.executor([job = std::move(job)] { RunJob(job); }); });
  if (!submitted.ok()) state->options.on_rejected(submitted);
  const MutexLock lock(state->mutex);
  --state->submitting;
  if (!state->scheduling) state->quiesced.NotifyAll();
}

// Makes one call per job, to be fair to other users of the executor.
void ConsumePool::RunJob(const std::shared_ptr<ExecutorJob>& job) {
  State& state = *job->state;
  {
    const MutexLock lock(state.mutex);
    job->worker.busy = true;
  }
  ConsumeTask* task = state.Next(job->worker);
  if (task == nullptr) return;
  RunTasks(job->state, job->worker, *task);
  {
    const MutexLock lock(state.mutex);
    if (state.queued_tasks.load(std::memory_order_relaxed) == 0 || state.suspended.load()) {
      return state.MarkIdle(job->worker);
    }
    job->worker.busy = false;
    ++state.submitting;
  }
  SubmitJob(job);
}

void ConsumePool::RunTasks(const std::shared_ptr<State>& state, Worker& worker, ConsumeTask& first) {
  const ConsumeSource& source = *first.source;
  const ConsumeTask* const last = source.ordered_run_deadline ? &worker.batch->tasks().back() : &first;
  ConsumeTask* task = &first;
  Duration took{0};
  for (; !source.dropped || !source.dropped->load(std::memory_order_acquire); ++task) {
    worker.running_task.store(task, std::memory_order_release);
    OnThreadExit([&] { CallListener(*state, *task); }, [&] { OnListenerExited(state, worker, *task); });
    took += task->took;
    if (task == last || !task->AllSucceeded() || took >= kOrderedRunTimeMax || state->suspended.load()) break;
  }
  worker.running_task.store(nullptr, std::memory_order_release);
  worker.turn_time += took;
  if (first.outcome != ConsumeTask::Outcome::kSkipped) {
    const Duration::rep average_duration = state->average_duration.load(std::memory_order_relaxed);
    state->average_duration.store(average_duration + (took.count() - average_duration) / kAverageWindow,
                                  std::memory_order_relaxed);
  }
  Complete(state, worker.batch, *task);
}

void ConsumePool::OnListenerExited(const std::shared_ptr<State>& state, Worker& worker, ConsumeTask& task) {
  worker.running_task.store(nullptr, std::memory_order_release);
  task.outcome = ConsumeTask::Outcome::kThrew;
  task.result = ConsumeResult::kReconsumeLater;
  task.error = "the call exited its thread";
  Complete(state, worker.batch, task);
  if (worker.thread) {
    worker.thread->Post([state, &worker] { RunWorker(state, worker); });
    return;
  }
  {
    const MutexLock lock(state->mutex);
    state->MarkIdle(worker);
  }
  ScheduleJob(state);
}

void ConsumePool::CallListener(State& state, ConsumeTask& task) {
  const Clock& clock = state.env.clock();
  const MonoTime began = clock.Monotonic();
  if (task.source->ordered_run_deadline && began >= task.source->ordered_run_deadline->load()) return;
  task.started_ns.store(std::max<int64_t>(1, began.time_since_epoch().count()), std::memory_order_release);
  // The task keeps the compressed messages to save memory; the listener gets decompressed copies.
  std::vector<ReceivedMessage> plain;
  std::vector<int64_t> unreadable;
  if (std::any_of(task.messages.begin(), task.messages.end(), IsCompressed)) {
    for (const ReceivedMessage& message : task.messages) {
      auto decompressed = DecompressMessage(message);
      if (decompressed.ok()) {
        plain.push_back(*std::move(decompressed));
      } else {
        unreadable.push_back(message.queue_offset());
        task.error = decompressed.status().ToString();
        task.failure_reasons[message.queue_offset()] = task.error;
      }
    }
  }
  // Deliver the intact messages without the unreadable ones, unless ordering must be preserved.
  if (!unreadable.empty() && (plain.empty() || task.source->ordered_run_deadline)) {
    task.outcome = ConsumeTask::Outcome::kUnreadable;
    return;
  }
  ConsumeContext context{task.source->queue};
  const ListenerCall call{&state, innermost_call};
  innermost_call = &call;
  const Status call_status = RunUserCode(
      [&] { task.result = state.options.listener(plain.empty() ? task.messages : plain, context); });
  innermost_call = call.outer;
  task.outcome = call_status.ok() ? ConsumeTask::Outcome::kReturned : ConsumeTask::Outcome::kThrew;
  if (!call_status.ok()) {
    task.result = ConsumeResult::kReconsumeLater;
    task.error = call_status.text();
  }
  if (!unreadable.empty()) {
    // acked_count refers to the shorter list that the listener saw, so translate it into offsets.
    for (size_t i = context.acked_count; i < plain.size(); ++i) context.SendBack(plain[i]);
    context.acked_count = task.messages.size();
    context.sent_back.insert(context.sent_back.end(), unreadable.begin(), unreadable.end());
  }
  task.delay_level = context.delay_level;
  task.pause = context.pause;
  task.acked_count = context.acked_count;
  task.sent_back = std::move(context.sent_back);
  task.failure_reason = std::move(context.failure_reason);
  task.failure_reasons.merge(context.failure_reasons);
  task.took = clock.Monotonic() - began;
}

void ConsumePool::Complete(const std::shared_ptr<State>& state, const ConsumeBatchPtr& batch,
                           ConsumeTask& task) {
  const MutexLock lock(state->completed_mutex);
  State::Completed* const last = state->completed.empty() ? nullptr : &state->completed.back();
  if (last != nullptr && last->batch == batch && &last->tasks.back() + 1 == &task) {
    last->tasks = {last->tasks.data(), last->tasks.size() + 1};
  } else {
    state->completed.push_back({batch, {&task, 1}});
  }
  if (!state->collect_timer_armed || task.took >= kFastCallMax) state->CollectNow();
}

void ConsumePool::Collect(State& state) {
  std::vector<State::Completed> completed;
  {
    const MutexLock lock(state.completed_mutex);
    state.collect_posted = false;
    completed.swap(state.completed);
  }
  for (const State::Completed& done : completed) state.options.on_done(done.tasks);
}

void ConsumePool::Suspend(bool suspended) { state_->suspended.store(suspended, std::memory_order_release); }

void ConsumePool::StopScheduling() {
  DCHECK_ON(state_->loop);
  for (const auto& [queue, batches] : state_->EndScheduling()) {
    for (const ConsumeBatchPtr& batch : batches) {
      for (ConsumeTask& task : batch->ClaimRest()) Complete(state_, batch, *state_->MarkClaimed(&task));
    }
  }
}

void ConsumePool::Join(Duration period, const std::function<void(const ConsumeTask&)>& still_waiting) {
  ORBITMQ_DCHECK(!InListener(), "the listener would wait for itself");
  State& state = *state_;
  for (;;) {
    {
      const MutexLock lock(state.mutex);
      ORBITMQ_DCHECK(!state.scheduling, "Join requires StopScheduling");
      const auto quiet = [&state]() ORBITMQ_REQUIRES(state.mutex) { return state.Quiet(); };
      if (state.quiesced.WaitFor(state.mutex, period, quiet)) break;
    }
    if (const ConsumeTaskPtr first = OldestCall()) still_waiting(*first);
  }
  for (const auto& worker : threads_) worker->thread->Stop();
}

ConsumeTaskPtr ConsumePool::OldestCall() const {
  ConsumeTaskPtr first;
  const MutexLock lock(state_->mutex);
  for (const Worker* worker : state_->active_workers) {
    const ConsumeTask* task = worker->running_task.load(std::memory_order_acquire);
    if (task == nullptr || task->started_ns == 0 || (first && first->started_ns < task->started_ns)) continue;
    first = ConsumeTaskPtr(worker->batch, const_cast<ConsumeTask*>(task));
  }
  return first;
}

std::optional<ConsumePool::BlockedCalls> ConsumePool::FindBlockedCalls(Duration threshold) const {
  DCHECK_ON(state_->loop);
  const int64_t now = state_->env.clock().Monotonic().time_since_epoch().count();
  BlockedCalls blocked;
  const MutexLock lock(state_->mutex);
  for (const Worker* worker : state_->active_workers) {
    const ConsumeTask* task = worker->running_task.load(std::memory_order_acquire);
    // The job is queued on the application's executor, which may have no free thread for it.
    if (task == nullptr && !worker->busy && !worker->thread) continue;
    const int64_t began = task == nullptr ? 0 : task->started_ns.load(std::memory_order_relaxed);
    if (began == 0 || Duration(now - began) < threshold) return std::nullopt;
    ++blocked.calls;
    if (Duration(now - began) < blocked.running_for) continue;
    blocked.running_for = Duration(now - began);
    blocked.first = ConsumeTaskPtr(worker->batch, const_cast<ConsumeTask*>(task));
  }
  blocked.queued_tasks = state_->queued_tasks.load(std::memory_order_relaxed);
  const bool all =
      blocked.calls >= state_->thread_count_max || (state_->options.executor && blocked.queued_tasks > 0);
  if (blocked.calls == 0 || !all) return std::nullopt;
  return blocked;
}

bool ConsumePool::InListener() const {
  for (const ListenerCall* call = innermost_call; call != nullptr; call = call->outer) {
    if (call->pool == state_.get()) return true;
  }
  return false;
}

}  // namespace orbitmq::client
