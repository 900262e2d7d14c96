// SPDX-License-Identifier: Apache-2.0
// Implements remoting/transport/system/threads.h for Linux and macOS.
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <exception>
#include <memory>
#include <thread>
#include <utility>

#include <sched.h>
#include <semaphore.h>

#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/env/platform.h"
#include "remoting/transport/system/posix_calls.h"
#include "remoting/transport/system/threads.h"

#if defined(__linux__)
#include <sys/syscall.h>
#endif

namespace orbitmq::net {
namespace {

constexpr int kSignalMax = std::min(64, NSIG - 1);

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

}  // namespace

std::shared_ptr<Waiter> NewTaskWaiter() { return std::make_shared<TaskWaiter>(); }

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

void SetSignalMask(SignalMask mask) {
  sigset_t blocked;
  sigemptyset(&blocked);
  for (int signal = 1; signal <= kSignalMax; ++signal) {
    if ((mask >> (signal - 1) & 1) != 0) sigaddset(&blocked, signal);
  }
  pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
}

// Requests time slices longer than the default of at most 3 ms. Since Linux 6.12, a waking thread preempts
// one with longer slices; older kernels ignore the request.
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

}  // namespace orbitmq::net
