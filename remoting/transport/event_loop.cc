// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/event_loop.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

#include <event2/event.h>

#include "common/env/platform.h"
#include "common/env/thread_exit.h"

#if ORBITMQ_LINUX_IO
#include <sys/timerfd.h>

#include "remoting/transport/system/posix_calls.h"
#endif

namespace orbitmq::net {
namespace {

// The most that one connection may read per loop iteration, so that a busy peer cannot starve the others.
constexpr size_t kScratchBytes = size_t{256} << 10;

// The executor that owns the current thread.
thread_local const ThreadExecutor* current_executor = nullptr;

}  // namespace

Result<std::unique_ptr<EventLoop>> EventLoop::New() {
  std::unique_ptr<EventLoop> loop(new EventLoop());
  const Status opened = loop->Open();
  if (!opened.ok()) return opened;
  return loop;
}

Status EventLoop::Open() {
#if ORBITMQ_LINUX_IO
  timer_ = Socket(timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC));
  if (timer_.fd() < 0) return EventLoopError(LastSocketError());
#endif
  if (Status opened = wake_.Open(); !opened.ok()) return opened;
  const Status memory(StatusCode::kResourceExhausted, "cannot create an event loop: out of memory");
  event_config* config = event_config_new();
  if (config == nullptr) return memory;
  // Only one thread uses the event_base; Wake writes to a descriptor instead.
  event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
#if !ORBITMQ_LINUX_IO
  event_config_set_flag(config, EVENT_BASE_FLAG_PRECISE_TIMER);
  event_config_avoid_method(config, "epoll");  // It would implement precise timers with a timerfd.
#endif
  base_ = event_base_new_with_config(config);
  event_config_free(config);
  if (base_ == nullptr) return EventLoopError(LastSocketError());
  wake_event_ = event_new(base_, wake_.readable(), EV_READ | EV_PERSIST, &EventLoop::OnWakeUp, this);
  timer_event_ =
      event_new(base_, timer_.fd(), ORBITMQ_LINUX_IO ? EV_READ | EV_PERSIST : 0, &EventLoop::OnTimer, this);
  if (wake_event_ == nullptr || timer_event_ == nullptr) return memory;
  if (event_add(wake_event_, nullptr) != 0 || (timer_.fd() >= 0 && event_add(timer_event_, nullptr) != 0)) {
    return {StatusCode::kResourceExhausted,
            "cannot create an event loop: this user has reached the epoll watch limit; raise "
            "fs.epoll.max_user_watches (sysctl)"};
  }
  return {};
}

EventLoop::~EventLoop() {
  if (timer_event_ != nullptr) event_free(timer_event_);
  if (wake_event_ != nullptr) event_free(wake_event_);
  if (base_ != nullptr) event_base_free(base_);
}

std::span<char> EventLoop::scratch() {
  if (scratch_ == nullptr) scratch_ = std::make_unique_for_overwrite<char[]>(kScratchBytes);
  return {scratch_.get(), kScratchBytes};
}

void EventLoop::RunAtIterationEnd(IterationHook* hook) {
  if (hook->slot_ != IterationHook::kNotQueued) return;
  hook->slot_ = hooks_.size();
  hooks_.push_back(hook);
}

void EventLoop::CancelHook(IterationHook* hook) {
  if (hook->slot_ != IterationHook::kNotQueued) hooks_[hook->slot_] = nullptr;
  hook->slot_ = IterationHook::kNotQueued;
  std::replace(running_hooks_.begin(), running_hooks_.end(), hook, static_cast<IterationHook*>(nullptr));
}

void EventLoop::OnIterationEnd() {
  running_hooks_.swap(hooks_);
  for (IterationHook* hook : running_hooks_) {
    if (hook != nullptr) hook->slot_ = IterationHook::kNotQueued;
  }
  // Loops by index, because a hook may call CancelHook for others, which clears their slots.
  for (size_t i = 0; i < running_hooks_.size(); ++i) {
    if (IterationHook* hook = std::exchange(running_hooks_[i], nullptr)) hook->OnIterationEnd();
  }
  running_hooks_.clear();
}

void EventLoop::Wait(MonoTime until) {
  int flags = EVLOOP_ONCE;
  const Duration span = spin_.Take();
  if (span > Duration(0) && hooks_.empty() && until > SteadyNow()) {
    const bool found = Spin(std::min(span, until - SteadyNow()));
    spin_.RecordResult(found);
    if (found) return;
  }
  if (!hooks_.empty() || until <= SteadyNow()) {
    // EVLOOP_ONCE is needed too: without it libevent would continue for as long as any socket stays ready.
    flags |= EVLOOP_NONBLOCK;
  } else if (until != timer_at_) {
    ArmTimer(until);
  }
  event_base_loop(base_, flags);
}

bool EventLoop::Spin(Duration span) {
  has_input_ = false;
  for (const MonoTime end = SteadyNow() + span;;) {
    event_base_loop(base_, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    if (has_input_ || !hooks_.empty()) return true;
    if (SteadyNow() >= end) return false;
    // Another thread or process may need this CPU to produce the expected input.
    std::this_thread::yield();
  }
}

void EventLoop::ArmTimer(MonoTime until) {
#if ORBITMQ_LINUX_IO
  itimerspec at{};  // All zero stops the timer.
  if (until != kNever) at.it_value = TimespecOf(until.time_since_epoch());
  const int armed = timerfd_settime(timer_.fd(), TFD_TIMER_ABSTIME, &at, nullptr);
#else
  const auto micros = std::chrono::ceil<std::chrono::microseconds>(DelayUntil(until)).count();
  timeval delay{};
  delay.tv_sec = static_cast<decltype(delay.tv_sec)>(micros / 1000000);
  delay.tv_usec = static_cast<decltype(delay.tv_usec)>(micros % 1000000);
  const int armed = event_add(timer_event_, &delay);
#endif
  ORBITMQ_CHECK(armed == 0, "cannot set the event loop's timer");
  timer_at_ = until;
}

void EventLoop::OnTimer([[maybe_unused]] SocketHandle fd, short, void* self) {
#if ORBITMQ_LINUX_IO
  uint64_t count = 0;
  [[maybe_unused]] const ssize_t got = read(fd, &count, sizeof(count));
#endif
  static_cast<EventLoop*>(self)->timer_at_ = kNever;
  static_cast<EventLoop*>(self)->RecordInput();
}

void EventLoop::OnWakeUp(SocketHandle, short, void* self) {
  static_cast<EventLoop*>(self)->RecordInput();
  static_cast<EventLoop*>(self)->wake_.Drain();
}

bool Mailbox::Post(Task task) {
  const MutexLock lock(mutex_);
  return executor_ != nullptr && executor_->Post(std::move(task));
}

void Mailbox::Detach() {
  const MutexLock lock(mutex_);
  executor_ = nullptr;
}

ThreadExecutor::ThreadExecutor(ExecutorOptions options, std::shared_ptr<Waiter> waiter, EventLoop* loop)
    : options_(std::move(options)), waiter_(std::move(waiter)), loop_(loop) {}

Result<std::unique_ptr<ThreadExecutor>> ThreadExecutor::New(ExecutorOptions options) {
  std::shared_ptr<Waiter> waiter;
  EventLoop* own_loop = nullptr;
  if (options.kind == ExecutorKind::kIo) {
    auto loop = EventLoop::New();
    if (!loop.ok()) return loop.status();
    own_loop = loop->get();
    waiter = *std::move(loop);
  } else {
    waiter = NewTaskWaiter();
  }
  std::unique_ptr<ThreadExecutor> executor(
      new ThreadExecutor(std::move(options), std::move(waiter), own_loop));
  auto thread = executor->StartThread();
  if (!thread.ok()) {
    executor->exited_.store(true);
    return thread.status();
  }
  executor->thread_ = *std::move(thread);
  return executor;
}

Result<std::thread> ThreadExecutor::StartThread() {
  // An application's callback may call pthread_exit, as CPython does to foreign threads when it exits.
  return NewThread([this] { OnThreadExit([this] { Run(); }, [this] { ReplaceThread(); }); });
}

void ThreadExecutor::ReplaceThread() {
  current_executor = nullptr;
  const std::lock_guard<std::mutex> lock(thread_mutex_);
  auto successor = StartThread();
  // The queued tasks have no other way to run, so wait for the system to have room for a thread.
  for (; !successor.ok(); successor = StartThread())
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  thread_.detach();
  thread_ = *std::move(successor);
}

ThreadExecutor::~ThreadExecutor() {
  ORBITMQ_CHECK(!Current(), "an executor must not be destroyed by one of its own tasks");
  mailbox_->Detach();
  Stop();
}

void ThreadExecutor::Wake() {
  if (!WakeBatch::Defer(waiter_)) waiter_->Wake();
}

bool ThreadExecutor::Post(Task task) {
  const RunQueue::PushResult pushed = queue_.Push(std::move(task));
  if (pushed == RunQueue::PushResult::kMustWake) Wake();
  return pushed != RunQueue::PushResult::kRejected;
}

Timer ThreadExecutor::PostAt(MonoTime when, Task task) {
  RunQueue::TimerPushResult result = queue_.PushAt(when, std::move(task));
  if (result.pushed == RunQueue::PushResult::kMustWake) Wake();
  return std::move(result.timer);
}

bool ThreadExecutor::Current() const { return current_executor == this; }

void ThreadExecutor::Stop() {
  // Wake the thread even if another thread is responsible for the wake-up, because that thread may itself be
  // blocked in Stop.
  if (queue_.Close() != RunQueue::PushResult::kRejected) waiter_->Wake();
  if (Current()) return;
  // The thread can be replaced until the last task has run, so it cannot be joined any earlier.
  exited_.wait(false, std::memory_order_acquire);
  const std::lock_guard<std::mutex> lock(thread_mutex_);
  if (thread_.joinable()) thread_.join();
}

void ThreadExecutor::Run() {
  current_executor = this;
  SetThreadName(options_.name);
  if (options_.urgency == Urgency::kBackground) RequestLongTimeSlices();
  if (options_.signal_mask) SetSignalMask(*options_.signal_mask);
  for (;;) {
    queue_.RunTasks();
    if (queue_.next_timer() != kNever) queue_.RunTimers(SteadyNow());
    waiter_->OnIterationEnd();
    const RunQueue::NextAction next = queue_.BeforeSleep();
    if (next == RunQueue::NextAction::kEnd) break;
    if (next == RunQueue::NextAction::kSleep) {
      waiter_->Wait(queue_.next_timer());
      queue_.AfterSleep();
    } else if (loop_ != nullptr) {
      loop_->Wait(MonoTime::min());  // Poll the sockets even if the task queue never empties.
    }
  }
  queue_.DropTimers();
  current_executor = nullptr;
  exited_.store(true);
  exited_.notify_all();
}

}  // namespace orbitmq::net
