// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "client/runtime/blocking_wait.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_log.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/option_ranges.h"
#include "common/env/env.h"
#include "common/env/platform.h"
#include "remoting/transport/real_env.h"

namespace orbitmq::client {

// The threads, sockets and ClientRuntime shared by all producers and consumers of a real process. The first
// handle (a producer or consumer) creates them, and they are destroyed by the time the last handle's
// destructor returns. All fork() and exit() handling lives here, because the simulator also runs the layers
// below.
//
// Threads: any. The destructor must not run on a thread that it joins; DestroyHandle ensures this.
class ProcessContext final {
 public:
  // Returns this process's context, creating it if necessary. Returns kResourceExhausted if a thread or file
  // descriptor cannot be allocated.
  static Result<std::shared_ptr<ProcessContext>> GetOrCreate();
  ProcessContext(std::unique_ptr<Env> env, std::unique_ptr<Executor> loop,
                 std::shared_ptr<StderrLog> stderr_log);
  ~ProcessContext();
  ProcessContext(const ProcessContext&) = delete;
  ProcessContext& operator=(const ProcessContext&) = delete;

  const std::shared_ptr<ClientRuntime>& runtime() const { return runtime_; }
  // Implements ClientOptions::log_to_stderr for a client of this context, by setting its log callback.
  void SetDefaultLog(ClientOptions& options) const;
  // Whether the context was inherited through fork(). Its threads exist only in the parent, so the child must
  // not call, wait for or destroy any part of it. The same holds at the end of a Windows process.
  bool inherited() const { return inherited_.load(std::memory_order_relaxed) || OtherThreadsWereKilled(); }
  // Returns an error if the handle that owns `context` was moved from or inherited through fork().
  static Status CheckUsable(const std::shared_ptr<ProcessContext>& context);
  // Like CheckUsable, but also checks that the calling thread may block.
  static Status CheckMayBlock(const std::shared_ptr<ProcessContext>& context);

 private:
  static const bool fork_handlers_registered;
  static void BeforeFork();
  static void AfterForkInParent();
  static void AfterForkInChild();

  const std::unique_ptr<Env> env_;
  const std::unique_ptr<Executor> loop_;
  const std::shared_ptr<ClientRuntime> runtime_;
  const std::shared_ptr<StderrLog> stderr_log_;
  std::atomic<bool> inherited_{false};
};

// Whether the process is destroying its static objects in exit(). Does not detect an exit() on a non-main
// thread for objects that were created after the first client.
bool ProcessIsExiting();
// Intentionally leaks an object that can no longer be used or safely destroyed.
void LeakObject(std::shared_ptr<void> object);

// The members of a new handle.
template <class Core>
struct StartedCore {
  std::shared_ptr<ProcessContext> context;
  std::shared_ptr<Core> core;
};

// Calls Core::Start(runtime, options, arguments...). For a consumer that pulls, also waits for its start
// offsets, unless that would block the loop.
template <class Core, class Options, class... Arguments>
Result<StartedCore<Core>> StartCore(Options options, Arguments... arguments) {
  auto context = ProcessContext::GetOrCreate();
  if (!context.ok()) return context.status();
  const std::shared_ptr<ClientRuntime>& runtime = (*context)->runtime();
  (*context)->SetDefaultLog(options.client);
  auto core = Core::Start(runtime, std::move(options), std::move(arguments)...);
  if (!core.ok()) return core.status();
  if constexpr (requires { &Core::WhenStartOffsetsResolved; }) {
    if (!runtime->loop().Current()) {
      BlockingWait<Done> resolved;
      (*core)->WhenStartOffsetsResolved(resolved.done());
      (void)resolved.Wait();
    }
  }
  return StartedCore<Core>{*std::move(context), *std::move(core)};
}

// Returns an empty string if the handle was moved from.
template <class Core>
const std::string& ClientIdOf(const std::shared_ptr<Core>& core) {
  static const std::string none;
  return core ? core->client_id() : none;
}

// Begins an asynchronous call of a handle; see CallbackThread::Bind. If the handle cannot be used, calls
// `callback` with the error and returns an empty completion.
template <class T, class Core>
Completion<T> BeginAsyncCall(const std::shared_ptr<ProcessContext>& context,
                             const std::shared_ptr<Core>& core, Function<void(Result<T>)> callback,
                             Function<void(Result<T>&)> prepare = {}) {
  const Status usable = ProcessContext::CheckUsable(context);
  if (usable.ok()) return core->callbacks().Bind(std::move(callback), std::move(prepare));
  if (callback) callback(usable);
  return {};
}

template <class Core>
Completion<Done> BeginAsyncCall(const std::shared_ptr<ProcessContext>& context,
                                const std::shared_ptr<Core>& core, StatusCallback callback) {
  return BeginAsyncCall<Done>(context, core, [receiver = std::move(callback)](const Result<Done>& result) {
    if (receiver) receiver(result.status());
  });
}

// Runs call(done) and waits for its result, if the handle can be used and the calling thread may block.
template <class T, class Call>
Result<T> BlockingCall(const std::shared_ptr<ProcessContext>& context, Call call) {
  if (Status usable = ProcessContext::CheckMayBlock(context); !usable.ok()) return usable;
  BlockingWait<T> wait;
  call(wait.done());
  return wait.Wait();
}

// Shuts down a handle whose core has a ConsumePool, and waits for the pool's threads unless the drain times
// out. Returns immediately on the core's own threads, which would wait for themselves.
template <class Core>
Status ShutDownHandle(const std::shared_ptr<ProcessContext>& context, const std::shared_ptr<Core>& core,
                      Millis drain) {
  if (Status usable = ProcessContext::CheckUsable(context); !usable.ok()) return usable;
  drain = std::clamp(drain, Millis(0), kTimeoutMax);
  if (core->OnOwnThread()) {
    core->Shutdown(drain, [](Result<Done>) {});
    return {};
  }
  BlockingWait<Done> wait;
  core->Shutdown(drain, wait.done());
  const Status status = wait.Wait().status();
  if (status.code() == StatusCode::kTimeout) {
    core->MarkDetached();
  } else {
    core->JoinThreads();
  }
  return status;
}

// Destroys a producer or consumer: shuts `core` down if necessary, waits for its application callbacks to
// return, and stops the shared threads if this was the last handle. If the caller would wait for itself, the
// work runs on a background thread; if that thread cannot be created, `core` and `context` are leaked. During
// exit(), waits only for the shutdown, because a callback or listener may never return.
//
// The arguments are the handle's own members. They stay valid during the wait, because a callback that is
// still running may use the handle. Does nothing if the handle was moved from.
template <class Core>
void DestroyHandle(std::shared_ptr<ProcessContext>&& context, std::shared_ptr<Core>&& core) {
  if (!core) return;
  if (context->inherited()) {
    LeakObject(std::move(core));
    return LeakObject(std::move(context));
  }
  Duration drain{};
  if constexpr (requires { core->options().shutdown_drain; }) drain = core->options().shutdown_drain;
  const auto shut_down = [drain](Core& it) {
    BlockingWait<Done> wait;
    it.Shutdown(drain, wait.done());
    (void)wait.Wait();
  };
  const bool in_background = core->OnOwnThread() || core->detached();
  if (in_background) {
    core->Shutdown(drain, [](Result<Done>) {});
    core->log().Close();
  }
  if (ProcessIsExiting()) {
    if (!in_background) shut_down(*core);
    core->log().Close();
    LeakObject(std::move(core));
    return LeakObject(std::move(context));
  }
  const auto destroy = [shut_down](std::shared_ptr<ProcessContext>&& last_context,
                                   std::shared_ptr<Core>&& last_core) {
    shut_down(*last_core);
    last_core->JoinThreads();
    last_core->log().Close();
    last_core.reset();
    last_context.reset();
  };
  if (!in_background) return destroy(std::move(context), std::move(core));
  // Shared with the new thread: if the thread cannot start, its function is destroyed, but `context` and
  // `core` must not be destroyed here.
  const auto left = std::make_shared<std::pair<std::shared_ptr<ProcessContext>, std::shared_ptr<Core>>>(
      std::move(context), std::move(core));
  const Status started = net::RunDetached(
      "orbitmq-end", [destroy, left] { destroy(std::move(left->first), std::move(left->second)); });
  if (started.ok()) return;
  LeakObject(std::move(left->second));
  LeakObject(std::move(left->first));
}

// Implements a handle's move assignment, given its own members and those of the other handle.
template <class Core>
void AssignHandle(std::shared_ptr<ProcessContext>& context, std::shared_ptr<Core>& core,
                  std::shared_ptr<ProcessContext>& other_context, std::shared_ptr<Core>& other_core) {
  if (&core == &other_core) return;
  DestroyHandle(std::move(context), std::move(core));
  context = std::move(other_context);
  core = std::move(other_core);
}

}  // namespace orbitmq::client
