// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/real_env.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "common/env/platform.h"
#include "common/env/posix_file_system.h"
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

// The networks of containers and virtual machines. A bridge with another name, such as br0, is the host's
// own.
bool IsGuestNetwork(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {"docker", "br-",   "podman",  "cni",    "virbr",
                                            "lxcbr",  "lxdbr", "incusbr", "flannel"};
  return std::ranges::any_of(kPrefixes, [name](std::string_view prefix) { return name.starts_with(prefix); });
}

// Sets ip and bridge_ips.
void FindAddresses(ProcessIdentity& identity) {
  std::string first_bridge;
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) interfaces = nullptr;
  for (const ifaddrs* entry = interfaces; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET) continue;
    char text[INET_ADDRSTRLEN] = "";
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(entry->ifa_addr)->sin_addr, text, sizeof(text));
    const bool for_guests = IsGuestNetwork(entry->ifa_name);
    if (for_guests) identity.bridge_ips.emplace_back(text);
    if ((entry->ifa_flags & IFF_LOOPBACK) != 0 || (entry->ifa_flags & IFF_UP) == 0) continue;
    std::string& first = for_guests ? first_bridge : identity.ip;
    if (first.empty()) first = text;
  }
  if (interfaces != nullptr) freeifaddrs(interfaces);
  if (identity.ip.empty()) identity.ip = first_bridge;
  if (identity.ip.empty()) identity.ip = "127.0.0.1";
}

ProcessIdentity DetectProcessIdentity() {
  ProcessIdentity identity;
  char name[256] = "";
  if (gethostname(name, sizeof(name) - 1) == 0) identity.host_name = name;
  if (identity.host_name.empty()) identity.host_name = "localhost";
  FindAddresses(identity);
  identity.pid = getpid();
  if (FILE* file = std::fopen("/proc/sys/kernel/random/boot_id", "re")) {
    char id[64] = "";
    if (std::fscanf(file, "%63s", id) == 1) identity.boot_id = id;
    std::fclose(file);
  }
  return identity;
}

class RealEnv final : public Env {
 public:
  RealEnv(Logger& log, LinkRules links) : log_(log), files_(NewPosixFileSystem(std::move(links))) {}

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
  const ProcessIdentity identity_ = DetectProcessIdentity();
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
  auto thread = NewThread([thread_name, task = std::move(task)]() mutable {
    SetThreadName(thread_name);
    task();
  });
  if (thread.ok()) thread->detach();
  return thread.status();
}

void WriteToStderr(std::string_view text) {
  // If stderr was closed, one of our sockets or files may have taken its number. Unlike an inherited or
  // redirected stream, those are closed on exec.
  const int flags = fcntl(STDERR_FILENO, F_GETFD);
  if (flags < 0 || (flags & FD_CLOEXEC) != 0) return;
#ifdef F_SETNOSIGPIPE
  // macOS sends SIGPIPE to the process instead of the writing thread.
  const int suppressed = fcntl(STDERR_FILENO, F_GETNOSIGPIPE);
  if (fcntl(STDERR_FILENO, F_SETNOSIGPIPE, 1) < 0) return;
#endif
  while (!text.empty()) {
    const ssize_t written = write(STDERR_FILENO, text.data(), text.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) break;
    text.remove_prefix(static_cast<size_t>(written));
  }
#ifdef F_SETNOSIGPIPE
  if (suppressed == 0) fcntl(STDERR_FILENO, F_SETNOSIGPIPE, 0);
#endif
}

void ReleaseInheritedSockets(Executor& loop) {
  auto* real = dynamic_cast<ThreadExecutor*>(&loop);
  ORBITMQ_CHECK(real != nullptr && real->loop() != nullptr, "only a kIo executor of a RealEnv has sockets");
  real->loop()->ReleaseDescriptors();
}

}  // namespace orbitmq::net
