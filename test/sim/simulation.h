// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace orbitmq::sim {

struct World;

// The outcome of a run. The values are the exit codes of orbitmq_sim.
enum class RunStatus : int {
  kOk = 0,
  kTimedOut = 124,
  kCrashed = 125,
  kLivenessViolation = 126,
  kSafetyViolation = 127
};

struct SimulationOptions {
  uint64_t seed = 1;
  bool trace = false;  // Print every log line to stderr.
  uint64_t messages_min = 2000;
};

struct SimulationReport {
  RunStatus run_status = RunStatus::kOk;
  // "sent 2310 acked 2200 delivered 5100 groups 3 faults 8 (reset 2 ...) ...".
  std::string summary;
  std::string first_checker;          // The first checker that failed; empty if none did.
  std::vector<std::string> findings;  // The first few violations.
  std::vector<std::string> log_tail;  // The last log lines of all processes.
  uint64_t trace_hash = 0;            // Equal for identical runs.
};

// Fills in every field except `summary`, which the caller sets.
SimulationReport ReportOf(const World& world);

// Runs the default scenario for one seed in the calling thread: startup, faults under load, recovery, and
// graceful shutdown. The checkers run throughout and at the end.
SimulationReport RunSimulation(const SimulationOptions& options);

}  // namespace orbitmq::sim
