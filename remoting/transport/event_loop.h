// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "common/env/executor.h"
#include "common/env/wake_batch.h"
#include "orbitmq/result.h"
#include "remoting/transport/adaptive_spin.h"
#include "remoting/transport/run_queue.h"
#include "remoting/transport/system/sockets.h"
#include "remoting/transport/system/threads.h"

struct event;
struct event_base;

namespace orbitmq::net {

class EventLoop;

// A callback for the end of the current loop iteration, for example a connection with a batch of responses to
// send. The object must call CancelHook on its loop before it is destroyed.
class IterationHook {
 public:
  virtual void OnIterationEnd() = 0;

 protected:
  IterationHook() = default;
  ~IterationHook() = default;
  IterationHook(const IterationHook&) = delete;
  IterationHook& operator=(const IterationHook&) = delete;

 private:
  friend class EventLoop;
  static constexpr size_t kNotQueued = SIZE_MAX;
  size_t slot_ = kNotQueued;
};

// The event_base of libevent on which a kIo executor waits.
// Threads: the executor's own, except Wake.
class EventLoop final : public Waiter {
 public:
  // Fails with kResourceExhausted, naming the exhausted resource and the limit to raise.
  static Result<std::unique_ptr<EventLoop>> New();
  ~EventLoop() override;
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  event_base* base() const { return base_; }
  // A read buffer that all connections of the loop share, so that idle connections need no memory.
  std::span<char> scratch();
  // Likewise, room for the pieces of one send.
  std::span<std::string_view> send_pieces() { return send_pieces_; }
  // Calls hook->OnIterationEnd() once at the end of this loop iteration. A hook registered by a running hook
  // is called in the next iteration.
  void RunAtIterationEnd(IterationHook* hook);
  void CancelHook(IterationHook* hook);

  // The caller expects input within `span`; the thread may spin for it (adaptive_spin.h).
  void ExpectEventWithin(Duration span) { spin_.Expect(span); }
  // Records that input arrived, which ends a spin. Callbacks of the event_base must call this.
  void RecordInput() { has_input_ = true; }
  // See ReleaseInheritedSockets (real_env.h).
  void ReleaseDescriptors() { wake_.ReleaseInChild(base_); }

  void OnIterationEnd() override;
  void Wait(MonoTime until) override;
  void Wake() override { wake_.Signal(); }

 private:
  EventLoop() = default;
  Status Open();
  // Spins for at most `span`. Returns whether an event arrived.
  bool Spin(Duration span);
  static void OnWakeUp(SocketHandle fd, short what, void* self);
  static void OnTimer(SocketHandle fd, short what, void* self);
  void ArmTimer(MonoTime until);

  event_base* base_ = nullptr;
  WakeChannel wake_;
  event* wake_event_ = nullptr;
  // A timerfd, because libevent's own timers use a clock with a resolution of only 1 to 10 ms.
  // Without ORBITMQ_LINUX_IO there is none, and timer_event_ is a timer of libevent.
  Socket timer_;
  event* timer_event_ = nullptr;
  MonoTime timer_at_ = kNever;  // The time for which the timer is set.
  std::unique_ptr<char[]> scratch_;
  std::array<std::string_view, kPiecesPerSend> send_pieces_;
  std::vector<IterationHook*> hooks_;
  std::vector<IterationHook*> running_hooks_;
  AdaptiveSpin spin_;
  bool has_input_ = false;
};

class ThreadExecutor;

// Posts to an executor that may already have been destroyed. Used by the resolver thread, which can block in
// the system resolver for a long time. Threads: any.
class Mailbox final {
 public:
  explicit Mailbox(ThreadExecutor* executor) : executor_(executor) {}
  bool Post(Task task);

 private:
  friend class ThreadExecutor;
  void Detach();
  Mutex mutex_;
  ThreadExecutor* executor_ ORBITMQ_GUARDED_BY(mutex_);
};

// A serial executor with its own thread. Executors of kind kIo also have an EventLoop.
class ThreadExecutor final : public Executor {
 public:
  // Fails with the errors of NewThread and EventLoop::New.
  static Result<std::unique_ptr<ThreadExecutor>> New(ExecutorOptions options);
  ~ThreadExecutor() override;  // Must not run on the executor itself.

  bool Post(Task task) override;
  Timer PostAt(MonoTime when, Task task) override;
  void ExpectEventWithin(Duration span) override {
    if (loop_ != nullptr) loop_->ExpectEventWithin(span);
  }
  bool Current() const override;
  void Stop() override;
  ExecutorKind kind() const override { return options_.kind; }
  // Null unless kind() is kIo.
  EventLoop* loop() const { return loop_; }
  const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }
  // Returns whether the thread has exited. After that, any thread may destroy the objects it owned.
  bool exited() const { return exited_.load(std::memory_order_acquire); }

 private:
  // `loop` is the waiter of a kIo executor; null for other kinds.
  ThreadExecutor(ExecutorOptions options, std::shared_ptr<Waiter> waiter, EventLoop* loop);
  Result<std::thread> StartThread();
  // Called on a thread that is exiting in the middle of a task.
  void ReplaceThread();
  void Run();
  void Wake();

  const ExecutorOptions options_;
  RunQueue queue_;
  const std::shared_ptr<Waiter> waiter_;  // Shared with deferred wake-ups (WakeBatch).
  EventLoop* const loop_;
  const std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>(this);
  std::atomic<bool> exited_{false};
  std::mutex thread_mutex_;  // Guards thread_ once the executor has started.
  std::thread thread_;
};

}  // namespace orbitmq::net
