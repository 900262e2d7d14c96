// SPDX-License-Identifier: Apache-2.0
// Starts threads and lets them wait. Implemented once for POSIX and once for Windows (decision 0157).
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include "common/env/executor.h"
#include "common/env/wake_batch.h"
#include "orbitmq/result.h"

namespace orbitmq::net {

// The monotonic clock that executors and RealEnv share.
inline MonoTime SteadyNow() {
  return MonoTime(std::chrono::duration_cast<std::chrono::nanoseconds>(
      std::chrono::steady_clock::now().time_since_epoch()));
}

// At most an hour, because macOS and Windows reject very long timeouts.
inline Duration DelayUntil(MonoTime until) {
  const MonoTime now = SteadyNow();
  return until <= now ? Duration(0) : std::min<Duration>(until - now, std::chrono::hours(1));
}

// How an executor's thread waits for work. Threads: Wake from any thread, the rest on the executor's thread.
class Waiter : public Sleeper {
 public:
  // Called once per iteration of the executor's loop, after the tasks and timers have run.
  virtual void OnIterationEnd() = 0;
  // Returns at `until`, after Wake, or when there is input. With a time in the past it only checks for input.
  virtual void Wait(MonoTime until) = 0;
};

// The waiter for executors without sockets.
std::shared_ptr<Waiter> NewTaskWaiter();

// Starts a thread with the asynchronous signals blocked, so that only the embedding application's threads
// receive them. Faults and SIGPROF stay as in the calling thread, so that crash handlers and profilers work.
// Fails with kResourceExhausted, naming the exhausted resource and the limit to raise; `run` is then
// destroyed.
// On Windows, the result is never joinable: a thread needs the loader's lock to exit, and the static
// destructors of a DLL hold it. The library stays loaded, so a thread's last instructions may run late.
Result<std::thread> NewThread(UniqueFunction<void()> run);

inline Status StartDetachedThread(UniqueFunction<void()> run) {
  auto thread = NewThread(std::move(run));
  if (thread.ok() && thread->joinable()) thread->detach();
  return thread.status();
}

// The signals that the calling thread blocks.
SignalMask CurrentSignalMask();
void SetSignalMask(SignalMask mask);

// Lets other threads preempt the calling one. Unlike a low priority, this cannot starve a thread that holds a
// lock that others need (decision 0110).
void RequestLongTimeSlices();

}  // namespace orbitmq::net
