// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/event_loop.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <exception>
#include <mutex>
#include <utility>

#include <event2/event.h>
#include <sched.h>
#include <semaphore.h>

#include "common/base/strings.h"
#include "common/env/platform.h"
#include "common/env/thread_exit.h"

#if defined(__linux__)
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#endif

namespace orbitmq::net {
namespace {

// The most that one connection may read per loop iteration, so that a busy peer cannot starve the others.
constexpr size_t kScratchBytes = size_t{256} << 10;
constexpr int64_t kNanosPerSecond = 1'000'000'000;
constexpr int kSignalMax = std::min(64, NSIG - 1);

// The executor that owns the current thread.
thread_local const ThreadExecutor* current_executor = nullptr;

timespec TimespecOf(std::chrono::nanoseconds span) {
  const auto nanos = span.count();
  return {static_cast<time_t>(nanos / kNanosPerSecond), static_cast<long>(nanos % kNanosPerSecond)};
}

#if ORBITMQ_LINUX_IO && defined(__GLIBC__) && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 230

// The waiter for executors without sockets. Uses a semaphore, because a thread woken by a condition variable
// contends for the waker's mutex, which costs both threads an extra system call.
class TaskWaiter final : public Waiter {
 public:
  TaskWaiter() { sem_init(&wakes_, 0, 0); }
  ~TaskWaiter() override { sem_destroy(&wakes_); }
  void OnIterationEnd() override {}
  void Wait(MonoTime until) override {
    const timespec at = TimespecOf(until.time_since_epoch());
    // The result does not matter: the executor checks its queue and timers next.
    (void)(until == kNever ? sem_wait(&wakes_) : sem_clockwait(&wakes_, CLOCK_MONOTONIC, &at));
  }
  void Wake() override { sem_post(&wakes_); }

 private:
  sem_t wakes_;
};

#else

// At most an hour, because macOS rejects very long timeouts.
Duration DelayUntil(MonoTime until) {
  const MonoTime now = SteadyNow();
  return until <= now ? Duration(0) : std::min<Duration>(until - now, std::chrono::hours(1));
}

// The waiter for executors without sockets, if the C library lacks sem_clockwait. sem_timedwait and
// std::condition_variable then wait on the wall clock, so setting that clock back would delay the executor's
// timers.
class TaskWaiter final : public Waiter {
 public:
  TaskWaiter() {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
#if !defined(__APPLE__)
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
#endif
    pthread_cond_init(&changed_, &attributes);
    pthread_condattr_destroy(&attributes);
  }
  ~TaskWaiter() override { pthread_cond_destroy(&changed_); }
  void OnIterationEnd() override {}
  void Wait(MonoTime until) override {
    const MutexLock lock(mutex_);
    if (!woken_) Sleep(until);
    woken_ = false;
  }
  void Wake() override {
    const MutexLock lock(mutex_);
    woken_ = true;
    pthread_cond_signal(&changed_);
  }

 private:
  // May return early: the executor checks its queue and timers next.
  void Sleep(MonoTime until) ORBITMQ_REQUIRES(mutex_) {
    pthread_mutex_t* const held = mutex_.native().native_handle();
#if defined(__APPLE__)
    const timespec delay = TimespecOf(DelayUntil(until));
    pthread_cond_timedwait_relative_np(&changed_, held, &delay);
#else
    const timespec at = TimespecOf(SteadyNow().time_since_epoch() + DelayUntil(until));
    pthread_cond_timedwait(&changed_, held, &at);
#endif
  }

  Mutex mutex_;
  pthread_cond_t changed_;
  bool woken_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

#endif

// Formats the current soft limit: "now 1024" or "now unlimited".
std::string CurrentLimit(decltype(RLIMIT_NOFILE) which, rlim_t unit = 1) {
  rlimit limit{};
  if (getrlimit(which, &limit) != 0) return "now unknown";
  return limit.rlim_cur == RLIM_INFINITY ? "now unlimited" : StrCat("now ", limit.rlim_cur / unit);
}

Status OutOfDescriptors(int error) {
  const char* limit = error == ENFILE
                          ? "on open files for the system (sysctl fs.file-max)"
                          : "on open files for this process (ulimit -n, or LimitNOFILE in systemd";
  return {StatusCode::kResourceExhausted,
          StrCat("cannot create an event loop: out of file descriptors; raise the limit ", limit,
                 error == ENFILE ? "" : StrCat("; ", CurrentLimit(RLIMIT_NOFILE), ")"))};
}

// libevent terminates the process if it cannot open its file descriptors, so check that they are available
// first. Another thread may still take them before libevent does.
Status CheckDescriptorsForLibevent(int open_fd) {
  constexpr size_t kDescriptors = 3;  // libevent opens one for epoll or kqueue and two for signals.
  std::array<int, kDescriptors> taken{};
  for (int& fd : taken) fd = fcntl(open_fd, F_DUPFD_CLOEXEC, 0);
  const int error = errno;
  const bool enough = std::ranges::all_of(taken, [](int fd) { return fd >= 0; });
  for (const int fd : taken) {
    if (fd >= 0) close(fd);
  }
  return enough ? Status() : OutOfDescriptors(error);
}

size_t StackBytes() {
  pthread_attr_t attributes;
  size_t bytes = 0;
  pthread_attr_init(&attributes);
  pthread_attr_getstacksize(&attributes, &bytes);
  pthread_attr_destroy(&attributes);
  return bytes;
}

// Returns whether the address space can hold another thread stack. If it is limited (ulimit -v), some
// headroom must remain, or the next allocation would terminate the process.
bool StackFits() {
  constexpr size_t kHeadroomBytes = size_t{16} << 20;
  rlimit limit{};
  const bool limited = getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
  const size_t bytes = StackBytes() + (limited ? kHeadroomBytes : 0);
  void* probe = mmap(nullptr, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (probe == MAP_FAILED) return false;
  munmap(probe, bytes);
  return true;
}

// Thread creation reports the same error for every cause. If another stack does not fit, the cause was
// memory.
Status ThreadStartError() {
  if (!StackFits()) {
    return {StatusCode::kResourceExhausted,
            StrCat("cannot start a thread: not enough memory for its stack of ", StackBytes() >> 10,
                   " KiB; raise the address space limit (ulimit -v, ", CurrentLimit(RLIMIT_AS, 1024),
                   " KiB) or reduce the stack size (ulimit -s)")};
  }
  return {StatusCode::kResourceExhausted,
          StrCat("cannot start a thread: this user or container has reached its thread limit; raise the "
                 "process limit (ulimit -u, ",
                 CurrentLimit(RLIMIT_NPROC), "; TasksMax in systemd, --pids-limit in Docker)")};
}

// The two steps cannot race with an exec, because the child of a fork has one thread.
void RedirectInChild(int fd, int replacement) {
  if (fd >= 0 && dup2(replacement, fd) >= 0) fcntl(fd, F_SETFD, FD_CLOEXEC);
}

void SetSignalMask(SignalMask mask) {
  sigset_t blocked;
  sigemptyset(&blocked);
  for (int signal = 1; signal <= kSignalMax; ++signal) {
    if ((mask >> (signal - 1) & 1) != 0) sigaddset(&blocked, signal);
  }
  pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
}

// Requests time slices longer than the default of at most 3 ms. Since Linux 6.12, a waking thread preempts
// one with longer slices; older kernels ignore the request. Unlike a low priority, this cannot starve a
// thread that holds a lock that others need (decision 0110).
void RequestLongTimeSlices() {
#if defined(__linux__)
  // The first version of the kernel's sched_attr. C libraries before glibc 2.41 do not declare it.
  struct {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
  } scheduling{};
  if (syscall(SYS_sched_getattr, 0, &scheduling, sizeof(scheduling), 0) != 0) return;
  if (scheduling.policy != SCHED_OTHER) return;  // Respect a policy that the operator chose.
  scheduling.slice_ns = 8'000'000;
  (void)syscall(SYS_sched_setattr, 0, &scheduling, 0);  // A failure only costs latency.
#endif
}

}  // namespace

MonoTime SteadyNow() {
  return MonoTime(std::chrono::duration_cast<std::chrono::nanoseconds>(
      std::chrono::steady_clock::now().time_since_epoch()));
}

Result<std::unique_ptr<EventLoop>> EventLoop::New() {
  std::unique_ptr<EventLoop> loop(new EventLoop());
  const Status opened = loop->Open();
  if (!opened.ok()) return opened;
  return loop;
}

bool EventLoop::OpenDescriptors() {
#if ORBITMQ_LINUX_IO
  wake_read_fd_ = wake_write_fd_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  if (wake_read_fd_ < 0) return false;
  timer_fd_ = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
  return timer_fd_ >= 0;
#else
  std::array<int, 2> ends{};
  if (pipe(ends.data()) != 0) return false;
  wake_read_fd_ = ends[0];
  wake_write_fd_ = ends[1];
  return std::ranges::all_of(ends, SetNonBlockingAndCloseOnExec);
#endif
}

Status EventLoop::Open() {
  if (!OpenDescriptors()) return OutOfDescriptors(errno);
  const Status available = CheckDescriptorsForLibevent(wake_read_fd_);
  if (!available.ok()) return available;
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
  if (base_ == nullptr) return OutOfDescriptors(errno);
  wake_event_ = event_new(base_, wake_read_fd_, EV_READ | EV_PERSIST, &EventLoop::OnWakeUp, this);
  timer_event_ =
      event_new(base_, timer_fd_, ORBITMQ_LINUX_IO ? EV_READ | EV_PERSIST : 0, &EventLoop::OnTimer, this);
  if (wake_event_ == nullptr || timer_event_ == nullptr) return memory;
  if (event_add(wake_event_, nullptr) != 0 || (timer_fd_ >= 0 && event_add(timer_event_, nullptr) != 0)) {
    return {StatusCode::kResourceExhausted,
            "cannot create an event loop: this user has reached the epoll watch limit; raise "
            "fs.epoll.max_user_watches (sysctl)"};
  }
  return {};
}

EventLoop::~EventLoop() {
  if (timer_event_ != nullptr) event_free(timer_event_);
  if (wake_event_ != nullptr) event_free(wake_event_);
  if (timer_fd_ >= 0) close(timer_fd_);
  if (wake_write_fd_ != wake_read_fd_) close(wake_write_fd_);
  if (wake_read_fd_ >= 0) close(wake_read_fd_);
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
    sched_yield();
  }
}

void EventLoop::ArmTimer(MonoTime until) {
#if ORBITMQ_LINUX_IO
  itimerspec at{};  // All zero stops the timer.
  if (until != kNever) at.it_value = TimespecOf(until.time_since_epoch());
  const int armed = timerfd_settime(timer_fd_, TFD_TIMER_ABSTIME, &at, nullptr);
#else
  const auto micros = std::chrono::ceil<std::chrono::microseconds>(DelayUntil(until)).count();
  const timeval delay = {static_cast<time_t>(micros / 1000000), static_cast<suseconds_t>(micros % 1000000)};
  const int armed = event_add(timer_event_, &delay);
#endif
  ORBITMQ_CHECK(armed == 0, "cannot set the event loop's timer");
  timer_at_ = until;
}

void EventLoop::OnTimer(int fd, short, void* self) {
  uint64_t count = 0;
  [[maybe_unused]] const ssize_t got = fd < 0 ? 0 : read(fd, &count, sizeof(count));
  static_cast<EventLoop*>(self)->timer_at_ = kNever;
  static_cast<EventLoop*>(self)->RecordInput();
}

void EventLoop::Wake() {
  const uint64_t one = 1;
  // write can only fail with EAGAIN, when many wake-ups are pending already.
  [[maybe_unused]] const ssize_t written = write(wake_write_fd_, &one, sizeof(one));
}

void EventLoop::ReleaseDescriptors() {
  // Redirect each descriptor to /dev/null, so that a late write cannot reach a file that the child opens.
  const int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
  if (null_fd < 0) return;
  const auto release = [](const event_base*, const event* watched, void* replacement) {
    RedirectInChild(event_get_fd(watched), *static_cast<const int*>(replacement));
    return 0;
  };
  event_base_foreach_event(base_, release, const_cast<int*>(&null_fd));
  RedirectInChild(wake_write_fd_, null_fd);  // A pipe without a reader would raise SIGPIPE.
  close(null_fd);
}

void EventLoop::OnWakeUp(int fd, short, void* self) {
  static_cast<EventLoop*>(self)->RecordInput();
  uint64_t count = 0;
  [[maybe_unused]] const ssize_t got = read(fd, &count, sizeof(count));
}

bool Mailbox::Post(Task task) {
  const MutexLock lock(mutex_);
  return executor_ != nullptr && executor_->Post(std::move(task));
}

void Mailbox::Detach() {
  const MutexLock lock(mutex_);
  executor_ = nullptr;
}

SignalMask CurrentSignalMask() {
  sigset_t blocked;
  pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
  SignalMask mask = 0;
  for (int signal = 1; signal <= kSignalMax; ++signal) {
    if (sigismember(&blocked, signal) == 1) mask |= SignalMask{1} << (signal - 1);
  }
  return mask;
}

Result<std::thread> NewThread(UniqueFunction<void()> run) {
  if (!StackFits()) return ThreadStartError();
  sigset_t asynchronous;
  sigset_t before;
  sigfillset(&asynchronous);
  for (const int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGPROF}) {
    sigdelset(&asynchronous, signal);
  }
  pthread_sigmask(SIG_BLOCK, &asynchronous, &before);
  std::thread thread;
  try {
    thread = std::thread(std::move(run));
  } catch (const std::exception&) {  // std::system_error or std::bad_alloc.
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (!thread.joinable()) return ThreadStartError();
  return thread;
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
    waiter = std::make_shared<TaskWaiter>();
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
