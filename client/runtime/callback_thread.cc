// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/callback_thread.h"

#include <utility>

#include "client/runtime/user_code.h"

namespace orbitmq::client {
namespace {

// The CallbackThread whose job is running on this thread of the application's executor. Only compared.
thread_local const void* executor_job_owner = nullptr;

}  // namespace

CallbackThread::CallbackThread(Env& env, const ClientOptions& options, std::shared_ptr<ClientLog> log)
    : env_(env),
      signal_mask_(env.CallerSignalMask()),
      application_executor_(options.callback_executor),
      on_event_(options.on_event),
      log_(std::move(log)) {}

Status CallbackThread::Start() {
  if (started_.load(std::memory_order_acquire) != nullptr) return {};
  const MutexLock lock(mutex_);
  if (stopped_) return {StatusCode::kFailedPrecondition, "the client is shut down"};
  if (thread_) return {};
  auto thread = env_.TryNewExecutor(
      {.name = "orbitmq-call", .kind = ExecutorKind::kMayBlock, .signal_mask = signal_mask_});
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  started_.store(thread_.get(), std::memory_order_release);
  return {};
}

Status CallbackThread::BeginCall() {
  {
    const MutexLock lock(mutex_);
    ++unfinished_;
  }
  Status started = Start();
  if (!started.ok()) EndWork(1);
  return started;
}

void CallbackThread::EndWork(size_t count) {
  const MutexLock lock(mutex_);
  unfinished_ -= count;
  if (unfinished_ == 0) idle_.NotifyAll();
}

void CallbackThread::Emit(ClientEvent event) {
  if (!on_event_) return;
  if (const Status started = Start(); !started.ok()) {
    return log_->Warn("dropping an event", {{"reason", started.text()}});
  }
  Dispatch([receiver = on_event_, value = std::move(event)] { receiver(value); });
}

void CallbackThread::Add(Item item) {
  Executor* thread = nullptr;
  {
    const MutexLock lock(mutex_);
    ORBITMQ_DCHECK(thread_ || stopped_, "Dispatch and Post require a successful Start");
    if (thread_ && !stopped_) {
      ++unfinished_;
      queued_.push_back(std::move(item));
      if (queued_.size() > 1) return;  // A pending RunQueued will run this item too.
      thread = thread_.get();
    }
  }
  if (thread == nullptr) return RunLogged(*log_, item);
  if (thread->Post([this] { RunQueued(); })) return;
  // Posting fails only in the simulator, when it has killed the process.
  std::vector<Item> items;
  {
    const MutexLock lock(mutex_);
    items.swap(queued_);
  }
  for (Item& queued : items) RunLogged(*log_, queued);
  EndWork(items.size());
}

void CallbackThread::RunInline(Task callback) const {
  Item item{std::move(callback)};
  RunLogged(*log_, item);
}

void CallbackThread::RunLogged(ClientLog& log, Item& item) {
  while (item.calls > 0) {
    // Destroy the task after its last call: the application may be waiting for its captures to be released.
    Task last = --item.calls == 0 ? std::move(item.task) : Task();
    const Status call_status = RunUserCode(last ? last : item.task);
    if (!call_status.ok()) log.Error("callback threw an exception", {{"error", call_status.text()}});
  }
}

void CallbackThread::RunQueued() {
  if (running_.empty()) {
    const MutexLock lock(mutex_);
    running_.swap(queued_);
  }
  const auto run = [this] {
    for (; next_running_ < running_.size(); ++next_running_) {
      Item& item = running_[next_running_];
      if (item.is_callback && application_executor_) {
        for_executor_.push_back(std::move(item));
      } else {
        RunLogged(*log_, item);
      }
    }
    if (!for_executor_.empty()) SubmitToExecutor(std::exchange(for_executor_, {}));
  };
  // The interrupted batch consumes one RunQueued, which may have been meant for the next batch.
  OnThreadExit(run, [this] { started_.load()->Post([this] { RunQueued(); }); });
  running_.clear();
  EndWork(std::exchange(next_running_, 0));
}

void CallbackThread::SubmitToExecutor(std::vector<Item> callbacks) {
  // The job may outlive this object.
  std::function<void()> job = [owner = static_cast<const void*>(this), weak = weak_from_this(), log = log_,
                               shared = std::make_shared<std::vector<Item>>(std::move(callbacks))] {
    std::vector<Item> items = std::exchange(*shared, {});
    const auto run = [&] {
      for (Item& item : items) RunLogged(*log, item);
    };
    const auto requeue_the_rest = [&] {
      const auto self = weak.lock();
      for (Item& item : items) {
        if (item.calls == 0) continue;
        if (self) {
          self->Add(std::move(item));
        } else {
          RunLogged(*log, item);
        }
      }
    };
    const void* outer = std::exchange(executor_job_owner, owner);
    OnThreadExit(run, requeue_the_rest);
    executor_job_owner = outer;
  };
  const Status submitted = RunUserCode([&] { application_executor_(std::move(job)); });
  if (submitted.ok()) return;
  log_->Error("callback executor threw an exception; dropping its callbacks", {{"error", submitted.text()}});
}

bool CallbackThread::Current() const {
  const Executor* thread = started_.load(std::memory_order_acquire);
  return thread != nullptr && thread->Current();
}

bool CallbackThread::InCallback() const { return Current() || executor_job_owner == this; }

bool CallbackThread::AwaitQueued(Duration timeout) {
  ORBITMQ_DCHECK(!Current(), "the thread would wait for itself");
  if (started_.load(std::memory_order_acquire) == nullptr) return true;
  BlockingWait<Done> reached;
  Post([this, done = reached.done()]() mutable {
    if (!for_executor_.empty()) SubmitToExecutor(std::exchange(for_executor_, {}));
    done(Done{});
  });
  return reached.WaitFor(timeout);
}

bool CallbackThread::StopIfIdle(Duration timeout) {
  Executor* thread = nullptr;
  {
    const MutexLock lock(mutex_);
    if (!idle_.WaitFor(mutex_, timeout, [this]() ORBITMQ_REQUIRES(mutex_) { return unfinished_ == 0; }))
      return false;
    stopped_ = true;
    started_.store(nullptr, std::memory_order_release);
    thread = thread_.get();
  }
  if (thread != nullptr) thread->Stop();
  return true;
}

void CallbackThread::Stop(Duration log_interval, std::string_view group) {
  ORBITMQ_DCHECK(!Current(), "the thread would wait for itself");
  for (Duration waited = log_interval; !StopIfIdle(log_interval); waited += log_interval) {
    // waited_ms differs on every line, so ClientLog does not suppress these as repeats.
    log_->Warn("shutdown is waiting for callbacks to return",
               {{"group", group}, {"waited_ms", waited / Millis(1)}});
  }
}

}  // namespace orbitmq::client
