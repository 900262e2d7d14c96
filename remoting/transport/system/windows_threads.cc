// SPDX-License-Identifier: Apache-2.0
// Implements remoting/transport/system/threads.h for Windows.
#include <windows.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include "common/env/windows_text.h"
#include "remoting/transport/system/threads.h"

namespace orbitmq::net {
namespace {

// Some standard libraries' condition variables wait on the wall clock.
class TaskWaiter final : public Waiter {
 public:
  void OnIterationEnd() override {}
  void Wait(MonoTime until) override {
    const auto delay = static_cast<DWORD>(std::chrono::ceil<Millis>(DelayUntil(until)).count());
    AcquireSRWLockExclusive(&lock_);
    if (!woken_) SleepConditionVariableSRW(&changed_, &lock_, delay, 0);
    woken_ = false;
    ReleaseSRWLockExclusive(&lock_);
  }
  void Wake() override {
    AcquireSRWLockExclusive(&lock_);
    woken_ = true;
    WakeConditionVariable(&changed_);
    ReleaseSRWLockExclusive(&lock_);
  }

 private:
  SRWLOCK lock_ = SRWLOCK_INIT;
  CONDITION_VARIABLE changed_ = CONDITION_VARIABLE_INIT;
  bool woken_ = false;
};

// The new thread owns `run` if it sets `claimed` first. Otherwise its creator has timed out, and keeps it.
struct ThreadStart {
  std::atomic<bool> claimed{false};
  UniqueFunction<void()> run;
  TaskWaiter creator;
};

// While such a thread has still not started, no other one could.
std::atomic<int> abandoned_thread_count{0};

DWORD WINAPI RunThread(void* reference) noexcept {
  const std::unique_ptr<std::shared_ptr<ThreadStart>> owner(
      static_cast<std::shared_ptr<ThreadStart>*>(reference));
  ThreadStart& start = **owner;
  if (start.claimed.exchange(true)) {
    --abandoned_thread_count;
    return 0;
  }
  auto run = std::move(start.run);
  start.creator.Wake();
  run();
  return 0;
}

}  // namespace

std::shared_ptr<Waiter> NewTaskWaiter() { return std::make_shared<TaskWaiter>(); }

// A thread needs the loader's lock to start. If its creator returned first, a DLL's static destructor
// could take that lock and then wait for the thread forever.
Result<std::thread> NewThread(UniqueFunction<void()> run) {
  constexpr Duration kStartTimeout = std::chrono::seconds(10);
  const Status locked_out(StatusCode::kResourceExhausted,
                          "cannot start a thread while a DLL is being loaded or unloaded");
  if (abandoned_thread_count > 0) return locked_out;
  const auto start = std::make_shared<ThreadStart>();
  start->run = std::move(run);
  auto reference = std::make_unique<std::shared_ptr<ThreadStart>>(start);
  // Unlike std::thread, this never waits for that lock itself.
  HANDLE thread = CreateThread(nullptr, 0, &RunThread, reference.get(), 0, nullptr);
  if (thread == nullptr) {
    return Status(StatusCode::kResourceExhausted,
                  "cannot start a thread: " + WindowsErrorText(GetLastError()));
  }
  (void)reference.release();
  CloseHandle(thread);
  const MonoTime deadline = SteadyNow() + kStartTimeout;
  while (!start->claimed && SteadyNow() < deadline) start->creator.Wait(deadline);
  if (start->claimed.exchange(true)) return std::thread();
  ++abandoned_thread_count;
  start->run = {};
  return locked_out;
}

SignalMask CurrentSignalMask() { return 0; }

void SetSignalMask(SignalMask /*mask*/) {}

void RequestLongTimeSlices() {}

}  // namespace orbitmq::net
