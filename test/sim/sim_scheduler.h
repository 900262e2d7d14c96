// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "common/env/executor.h"

namespace orbitmq::sim {

class Scheduler;

// The run queue of one simulated executor. Outlives its SimExecutor while events still point to it.
struct RunQueue {
  std::string name;
  ExecutorKind kind = ExecutorKind::kCpu;
  std::deque<Task> tasks;
  MonoTime busy_until{};  // No task runs before this time. Blocking calls such as fdatasync advance it.
  bool open = true;       // Whether Post accepts tasks.
  uint64_t ordinal = 0;   // Creation order; identifies the queue in the trace.
};

// Runs every executor of every simulated process in one OS thread. The next runnable queue is chosen at
// random from the seed, so different seeds explore different interleavings. When nothing is runnable, virtual
// time jumps to the next event.
//
// Threads: one. Invariants: (1) the tasks of a queue run in order, one at a time; (2) time never goes back;
// (3) the same seed and the same calls produce the same run.
class Scheduler final {
 public:
  explicit Scheduler(uint64_t seed);
  ~Scheduler();

  MonoTime now() const { return now_; }
  Random& random() { return random_; }
  uint64_t seed() const { return seed_; }

  std::shared_ptr<RunQueue> NewQueue(std::string name, ExecutorKind kind);
  bool Post(const std::shared_ptr<RunQueue>& queue, Task task);
  // Runs `task` on `queue` at `when`. With a null queue, the scheduler runs it directly (network and faults).
  Timer PostAt(const std::shared_ptr<RunQueue>& queue, MonoTime when, Task task);
  // The queue of the running task, or null outside tasks.
  const RunQueue* current() const { return current_; }
  // Marks the running task's executor as busy for `time`, to model a blocking call.
  void SimulateWork(Duration time);
  // now(), plus the work of the running task so far.
  MonoTime now_in_task() const;

  // Runs the queue's pending tasks immediately and closes it (Executor::Stop).
  void DrainAndClose(const std::shared_ptr<RunQueue>& queue);
  // Closes the queue and destroys its tasks and timers without running them (a killed process).
  void DropAndClose(const std::shared_ptr<RunQueue>& queue);

  // Runs tasks and events until virtual time reaches `until`.
  void RunUntil(MonoTime until);
  // Runs until `done` returns true, checking after every step. Returns false on timeout.
  template <class Predicate>
  bool RunUntil(MonoTime until, Predicate done) {
    while (!done()) {
      if (now_ >= until || !Step(until)) return done();
    }
    return true;
  }
  uint64_t steps() const { return steps_; }
  // A digest of which queue ran when. Identical runs have the same digest.
  uint64_t trace_hash() const { return trace_hash_; }

 private:
  struct Event;
  struct Later;
  // Runs one task or jumps to the next event. Returns false if there is neither before `until`.
  bool Step(MonoTime until);
  void FireDueEvents();
  void RunFront(const std::shared_ptr<RunQueue>& queue);
  std::shared_ptr<RunQueue> DrawRunnable();

  uint64_t seed_;
  Random random_;
  MonoTime now_{};
  uint64_t next_sequence_ = 0;
  uint64_t next_ordinal_ = 0;
  uint64_t steps_ = 0;
  uint64_t trace_hash_ = 0;
  const RunQueue* current_ = nullptr;
  RunQueue* current_mutable_ = nullptr;
  std::vector<std::unique_ptr<Event>> events_;    // A heap by (time, sequence).
  std::vector<std::shared_ptr<RunQueue>> ready_;  // Queues with tasks, in the order they became ready.
};

// Executor over a RunQueue.
class SimExecutor final : public Executor {
 public:
  SimExecutor(Scheduler& scheduler, std::shared_ptr<RunQueue> queue)
      : scheduler_(scheduler), queue_(std::move(queue)) {}
  ~SimExecutor() override { Stop(); }
  bool Post(Task task) override { return scheduler_.Post(queue_, std::move(task)); }
  Timer PostAt(MonoTime when, Task task) override { return scheduler_.PostAt(queue_, when, std::move(task)); }
  bool Current() const override { return scheduler_.current() == queue_.get(); }
  void Stop() override { scheduler_.DrainAndClose(queue_); }
  ExecutorKind kind() const override { return queue_->kind; }
  const std::shared_ptr<RunQueue>& queue() const { return queue_; }

 private:
  Scheduler& scheduler_;
  std::shared_ptr<RunQueue> queue_;
};

}  // namespace orbitmq::sim
