// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/random.h"
#include "common/base/release.h"
#include "common/env/executor.h"
#include "common/env/file_system.h"
#include "common/env/log.h"
#include "common/env/network.h"
#include "orbitmq/result.h"

namespace orbitmq {

// Identifies this process. Part of client ids and message ids.
struct ProcessIdentity {
  std::string host_name;
  std::string ip;  // The first IPv4 address that is not loopback, or "127.0.0.1".
  int64_t pid = 0;
  std::vector<std::string>
      bridge_ips{};       // The IPv4 addresses of the networks for containers and virtual machines.
  std::string boot_id{};  // Changes on every reboot. Empty if unavailable.
  Release release = ThisRelease();
};

// The sole interface to the operating system. Production uses one RealEnv (remoting/transport/real_env.h).
// The simulator (test/sim) has one Env per simulated process, so that a single thread can run an entire
// cluster and a seed reproduces a run exactly.
//
// Threads: all methods are thread-safe. Everything obtained from an Env must be destroyed before the Env.
class Env {
 public:
  virtual ~Env() = default;
  virtual Clock& clock() = 0;
  // Each `use` gets its own random sequence, so adding a caller does not perturb the others.
  virtual Random NewRandom(std::string_view use) = 0;
  virtual FileSystem& files() = 0;
  virtual Network& network() = 0;
  // For OrbitMQ's own binaries, which cannot run without the executor. If a thread or file descriptor cannot
  // be created, the process exits with code 1 and a message that names the limit to raise.
  virtual std::unique_ptr<Executor> NewExecutor(ExecutorOptions options) = 0;
  // For library code, which must not exit the host process. Returns kResourceExhausted with the same message.
  virtual Result<std::unique_ptr<Executor>> TryNewExecutor(ExecutorOptions options) {
    return NewExecutor(std::move(options));
  }
  // The signals that the calling thread blocks, or nullopt if this Env has no signals.
  virtual std::optional<SignalMask> CallerSignalMask() const { return std::nullopt; }

  virtual Logger& log() = 0;
  virtual const ProcessIdentity& identity() const = 0;
};

}  // namespace orbitmq
