// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/completion.h"
#include "common/config/config.h"
#include "common/env/env.h"
#include "common/process/file_logger.h"
#include "common/process/signals.h"

namespace orbitmq::process {

// Building blocks for a server's main function, from reading the configuration to shutdown. Main thread only.

// Reads the entries of a configuration file (empty path = none), then the ORBITMQ_SET_* environment
// variables, then comma-separated "key=value" settings. Later entries override earlier ones. Errors are
// kInvalidArgument and name the file and line, the variable, or the setting.
// A setting must not be one of the secrets in `tables`, because the process list shows the command line.
Result<std::vector<ConfigEntry>> ReadConfigEntries(FileSystem& files, const std::string& path,
                                                   std::string_view settings,
                                                   std::span<const OptionBinding> tables);

// Returns the entries of ReadConfigEntries that do not come from the file. Call it after that function or
// ReadOptions has accepted the same arguments.
std::vector<ConfigEntry> ReadOverrides(std::string_view settings, std::span<const OptionBinding> tables);

// The inputs of ReadOptions, which applies the configuration entries to the option `tables` and logs any
// warnings and notes.
struct OptionSources {
  const std::string& path;
  std::string_view settings;
  bool strict;  // An unknown key is an error.
};
Status ReadOptions(FileSystem& files, const OptionSources& sources, std::span<const OptionBinding> tables,
                   Logger& log);

// Prints a fatal error and returns the exit code. Flushes `log` first, if there is one, so that the error is
// the last line.
int Fail(std::string_view program, const Status& why, FileLogger* log = nullptr);

// Raises the open file limit to the hard limit, because shells and service managers often default to 1024.
// Call it before opening any connection. Returns kResourceExhausted if the hard limit is too low, so that the
// server fails at startup instead of rejecting clients later.
Status RaiseDescriptorLimit(Logger& log);

// Opens the log at `path` ("-" or "" for standard error) with minimum severity `level`. Creates the file but
// not its directory, so that a mistyped path leaves nothing behind. Returns kInvalidArgument for an unknown
// level or a missing directory.
Result<std::unique_ptr<FileLogger>> OpenLog(FileSystem& files, const std::string& path,
                                            std::string_view level);

// Blocks until SIGTERM or SIGINT, reopening the log on each SIGHUP. Call it when the server is ready: it
// notifies the service manager of readiness on entry and of shutdown on return.
void WaitForStop(FileLogger& log);

// Stop signals that arrive within this time of the first are treated as duplicates. GNU timeout, for example,
// signals the process and then its process group, so the process receives the signal twice.
inline constexpr Duration kDuplicateSignalWindow = std::chrono::seconds(1);

// Calls `stop` with a completion and waits for it. Returns its status, or nullopt if `within` elapses first
// or a second stop signal requests an immediate exit.
template <class Stop>
std::optional<Status> StopAndWait(const Clock& clock, Duration within, Stop stop) {
  struct StopResult {
    Status status;
    std::atomic<bool> completed{false};
  };
  auto result = std::make_shared<StopResult>();
  stop([result](const Result<Done>& done) {
    result->status = done.status();
    result->completed.store(true);
  });
  const MonoTime start = clock.Monotonic();
  while (!result->completed.load()) {
    const bool signalled_again = WaitForSignal(Millis(10)) == Signal::kStop;
    const Duration waited = clock.Monotonic() - start;
    if (waited >= within || (signalled_again && waited >= kDuplicateSignalWindow)) return std::nullopt;
  }
  return result->status;
}

// Whether this process runs in OrbitMQ's container image, which sets ORBITMQ_IN_CONTAINER.
bool InContainerImage();

}  // namespace orbitmq::process
