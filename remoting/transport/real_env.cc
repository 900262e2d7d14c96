// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/real_env.h"

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "common/env/platform.h"
#include "common/env/real_file_system.h"
#include "remoting/transport/event_loop.h"
#include "remoting/transport/tcp_network.h"

namespace orbitmq::net {
namespace {

class SystemClock final : public Clock {
 public:
  MonoTime Monotonic() const override { return SteadyNow(); }
  WallTime Wall() const override {
    return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  }
};

ProcessIdentity CompleteIdentity(ProcessIdentity identity) {
  if (identity.host_name.empty()) identity.host_name = "localhost";
  if (identity.ip.empty()) identity.ip = "127.0.0.1";
  return identity;
}

class RealEnv final : public Env {
 public:
  RealEnv(Logger& log, LinkRules links) : log_(log), files_(NewRealFileSystem(std::move(links))) {}

  Clock& clock() override { return clock_; }
  Random NewRandom(std::string_view) override {
    if (const auto seed = KernelRandom()) return Random(*seed);
    // Fall back to the clock so that the seeds still differ.
    return Random(static_cast<uint64_t>(SteadyNow().time_since_epoch().count()) +
                  next_seed_.fetch_add(0x9E3779B9));
  }
  FileSystem& files() override { return *files_; }
  Network& network() override { return *network_; }
  std::unique_ptr<Executor> NewExecutor(ExecutorOptions options) override {
    auto executor = TryNewExecutor(std::move(options));
    if (executor.ok()) return *std::move(executor);
    const std::string why(executor.status().text());
    std::fprintf(stderr, "%s: %s\n", ExecutableName(), why.c_str());
    std::_Exit(1);
  }
  Result<std::unique_ptr<Executor>> TryNewExecutor(ExecutorOptions options) override {
    auto executor = ThreadExecutor::New(std::move(options));
    if (!executor.ok()) return executor.status();
    return std::unique_ptr<Executor>(*std::move(executor));
  }
  std::optional<SignalMask> CallerSignalMask() const override { return CurrentSignalMask(); }
  Logger& log() override { return log_; }
  const ProcessIdentity& identity() const override { return identity_; }

 private:
  Logger& log_;
  const ProcessIdentity identity_ = CompleteIdentity(DetectProcessIdentity());
  SystemClock clock_;
  std::atomic<uint64_t> next_seed_{0};
  std::unique_ptr<FileSystem> files_;
  std::unique_ptr<Network> network_ = NewTcpNetwork(log_);
};

}  // namespace

std::unique_ptr<Env> NewRealEnv(Logger& log, LinkRules links) {
  return std::make_unique<RealEnv>(log, std::move(links));
}

Status RunDetached(const char* thread_name, Task task) {
  return StartDetachedThread([thread_name, task = std::move(task)]() mutable {
    SetThreadName(thread_name);
    task();
  });
}

void ReleaseInheritedSockets(Executor& loop) {
  auto* real = dynamic_cast<ThreadExecutor*>(&loop);
  ORBITMQ_CHECK(real != nullptr && real->loop() != nullptr, "only a kIo executor of a RealEnv has sockets");
  real->loop()->ReleaseDescriptors();
}

}  // namespace orbitmq::net
