// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/process_context.h"

#include <vector>

#include "common/env/log.h"

namespace orbitmq::client {
namespace {

// Maximum time that fork() waits for a loop to pause. This usually takes microseconds, but takes longer if
// the loop is in a log callback that waits for the forking thread.
constexpr Millis kForkPauseTimeout{100};
// Maximum time that the last client's destructor waits for its last lines to reach stderr.
constexpr Millis kStderrFlushTimeout{100};

// Pauses an executor while fork() copies the process. The child has no copy of the executor's thread, so a
// library lock (for example in OpenSSL) held by that thread would stay locked in the child forever.
struct ForkBarrier {
  Mutex mutex;
  Condition changed;
  bool reached ORBITMQ_GUARDED_BY(mutex) = false;
  bool released ORBITMQ_GUARDED_BY(mutex) = false;

  void Block() {
    const MutexLock lock(mutex);
    reached = true;
    changed.NotifyAll();
    changed.Wait(mutex, [this]() ORBITMQ_REQUIRES(mutex) { return released; });
  }
  bool Await() {
    const MutexLock lock(mutex);
    return changed.WaitFor(mutex, kForkPauseTimeout, [this]() ORBITMQ_REQUIRES(mutex) { return reached; });
  }
  void Release() {
    const MutexLock lock(mutex);
    released = true;
    changed.NotifyAll();
  }
};

struct ForkState {
  ProcessContext* context = nullptr;
  Executor* executor = nullptr;
  std::shared_ptr<ForkBarrier> barrier;
  bool paused = false;
};

struct ProcessRegistry {
  Mutex mutex;  // Held across fork(), so that the child gets a consistent copy.
  std::weak_ptr<ProcessContext> current ORBITMQ_GUARDED_BY(mutex);
  std::vector<ProcessContext*> contexts ORBITMQ_GUARDED_BY(mutex);
  // Outlives the contexts, so that a blocked stderr holds only one thread.
  std::shared_ptr<StderrLog> stderr_log ORBITMQ_GUARDED_BY(mutex);
  std::vector<ForkState> fork_states ORBITMQ_GUARDED_BY(mutex);
  std::vector<std::shared_ptr<void>> leaked ORBITMQ_GUARDED_BY(mutex);
};

// Never destroyed, because a client may outlive every static object.
ProcessRegistry& Registry() {
  static auto* registry = new ProcessRegistry();
  return *registry;
}

std::atomic<bool> exit_handler_registered{false};
std::atomic<bool> exit_handlers_run{false};
// exit() destroys the calling thread's thread_local objects before any static object.
thread_local bool thread_locals_destroyed = false;
struct ThreadLocals {
  void Watch() {}
  ~ThreadLocals() { thread_locals_destroyed = true; }
};
thread_local ThreadLocals thread_locals;

}  // namespace

// Registers the handlers at library load, before any thread can hold the registry's mutex. Otherwise a fork()
// could leave that mutex permanently locked in the child.
[[maybe_unused]] const bool ProcessContext::fork_handlers_registered =
    (Registry(), AtFork({&BeforeFork, &AfterForkInParent, &AfterForkInChild}));

bool ProcessIsExiting() {
  return exit_handlers_run.load(std::memory_order_acquire) || (thread_locals_destroyed && IsMainThread());
}

void LeakObject(std::shared_ptr<void> object) {
  ProcessRegistry& registry = Registry();
  const MutexLock lock(registry.mutex);
  registry.leaked.push_back(std::move(object));
}

Result<std::shared_ptr<ProcessContext>> ProcessContext::GetOrCreate() {
  thread_locals.Watch();
  // Register with the first client and no earlier: exit() runs handlers and static destructors in reverse
  // order of registration.
  if (!exit_handler_registered.exchange(true)) {
    AtProcessExit([] { exit_handlers_run.store(true, std::memory_order_release); });
  }
  ProcessRegistry& registry = Registry();
  const MutexLock lock(registry.mutex);
  std::shared_ptr<ProcessContext> context = registry.current.lock();
  if (!context) {
    auto env = net::NewRealEnv(NullLogger());
    auto loop = env->TryNewExecutor({"orbitmq-loop", ExecutorKind::kIo});
    if (!loop.ok()) return loop.status();
    if (!registry.stderr_log) registry.stderr_log = std::make_shared<StderrLog>();
    context = std::make_shared<ProcessContext>(std::move(env), *std::move(loop), registry.stderr_log);
    registry.current = context;
    registry.contexts.push_back(context.get());
  }
  return context;
}

ProcessContext::ProcessContext(std::unique_ptr<Env> env, std::unique_ptr<Executor> loop,
                               std::shared_ptr<StderrLog> stderr_log)
    : env_(std::move(env)),
      loop_(std::move(loop)),
      runtime_(std::make_shared<ClientRuntime>(*env_, *loop_)),
      stderr_log_(std::move(stderr_log)) {}

ProcessContext::~ProcessContext() {
  for (Executor* executor : runtime_->SharedExecutors()) executor->Stop();
  stderr_log_->Flush(kStderrFlushTimeout);
  ProcessRegistry& registry = Registry();
  const MutexLock lock(registry.mutex);
  std::erase(registry.contexts, this);
}

void ProcessContext::SetDefaultLog(ClientOptions& options) const {
  if (options.log || !options.log_to_stderr) return;
  options.log_level = std::max(options.log_level, ClientLogLevel::kWarn);
  options.log = [this](ClientLogLevel level, std::string_view line) {
    stderr_log_->Write(level, line, env_->clock().Monotonic());
  };
}

Status ProcessContext::CheckUsable(const std::shared_ptr<ProcessContext>& context) {
  if (context && !context->inherited()) return {};
  if (OtherThreadsWereKilled())
    return Status(StatusCode::kFailedPrecondition, "the process is exiting").WithPersisted(Persisted::kNo);
  return Status(StatusCode::kFailedPrecondition,
                context ? "this client was started before fork() and its threads exist only in the parent "
                          "process; start a new client in the child"
                        : "this object was moved from and can no longer be used")
      .WithPersisted(Persisted::kNo);
}

Status ProcessContext::CheckMayBlock(const std::shared_ptr<ProcessContext>& context) {
  const Status usable = CheckUsable(context);
  if (!usable.ok() || !context->loop_->Current()) return usable;
  return Status(StatusCode::kFailedPrecondition,
                "a blocking call inside a log callback would deadlock; log callbacks must not call "
                "the SDK")
      .WithPersisted(Persisted::kNo);
}

// The analysis cannot follow the registry's mutex from this handler to the next two.
void ProcessContext::BeforeFork() ORBITMQ_THREAD_ANNOTATION(no_thread_safety_analysis) {
  ProcessRegistry& registry = Registry();
  registry.mutex.Lock();
  for (ProcessContext* context : registry.contexts) {
    for (Executor* executor : context->runtime_->SharedExecutors()) {
      ForkState fork_state{context, executor, std::make_shared<ForkBarrier>()};
      if (!executor->Current()) executor->Post([barrier = fork_state.barrier] { barrier->Block(); });
      registry.fork_states.push_back(std::move(fork_state));
    }
  }
  for (ForkState& fork_state : registry.fork_states) {
    fork_state.paused = !fork_state.executor->Current() && fork_state.barrier->Await();
  }
}

void ProcessContext::AfterForkInParent() ORBITMQ_THREAD_ANNOTATION(no_thread_safety_analysis) {
  ProcessRegistry& registry = Registry();
  for (const ForkState& fork_state : registry.fork_states) fork_state.barrier->Release();
  registry.fork_states.clear();
  registry.mutex.Unlock();
}

void ProcessContext::AfterForkInChild() ORBITMQ_THREAD_ANNOTATION(no_thread_safety_analysis) {
  ProcessRegistry& registry = Registry();
  for (const ForkState& fork_state : registry.fork_states) {
    fork_state.context->inherited_.store(true, std::memory_order_relaxed);
    if (fork_state.paused && fork_state.executor->kind() == ExecutorKind::kIo)
      net::ReleaseInheritedSockets(*fork_state.executor);
    // Leak the barrier: in the child, the executor's thread appears to wait on it forever.
    registry.leaked.push_back(fork_state.barrier);
  }
  registry.fork_states.clear();
  registry.contexts.clear();
  registry.current.reset();
  // Its thread and its pending lines belong to the parent, and its mutex may be locked.
  if (registry.stderr_log) registry.leaked.push_back(std::move(registry.stderr_log));
  registry.mutex.Unlock();
}

}  // namespace orbitmq::client
