// SPDX-License-Identifier: Apache-2.0
// orbitmq_sim: runs the system deterministically in one thread, injects faults, and reports violations.
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "test/sim/bug_names.h"
#include "test/sim/delivery/delivery_simulation.h"
#include "test/sim/failover_simulation.h"
#include "test/sim/filter_simulation.h"
#include "test/sim/groups/group_simulation.h"
#include "test/sim/groups/lease_simulation.h"
#include "test/sim/lite/lite_simulation.h"
#include "test/sim/order_simulation.h"
#include "test/sim/pop_simulation.h"
#include "test/sim/quorum_simulation.h"
#include "test/sim/replication_simulation.h"
#include "test/sim/simulation.h"
#include "test/sim/standby_simulation.h"
#include "test/sim/tiered/tiered_simulation.h"
#include "test/sim/users/upgrade_simulation.h"
#include "test/sim/users/user_simulation.h"

extern const char kSimulatedCommit[];  // Written by CMakeLists.txt.

namespace orbitmq::sim {
namespace {

// A run takes seconds of CPU time. Real time is no measure, because a run may have a low priority.
constexpr unsigned kCpuSecondsMax = 240;
// A run that uses no CPU time for this long is deadlocked.
constexpr unsigned kIdleSecondsMax = 60;

constexpr std::pair<std::string_view, Scenario> kScenarioFlags[] = {
    {"--cluster", Scenario::kCluster},   {"--replication", Scenario::kReplication},
    {"--filters", Scenario::kFilters},   {"--standby", Scenario::kStandby},
    {"--ordered", Scenario::kOrdered},   {"--pop", Scenario::kPop},
    {"--quorum", Scenario::kQuorum},     {"--failover", Scenario::kFailover},
    {"--features", Scenario::kFeatures}, {"--secured", Scenario::kSecured},
    {"--groups", Scenario::kGroups},     {"--leases", Scenario::kLeases},
    {"--users", Scenario::kUsers},       {"--upgrade", Scenario::kUpgrade},
    {"--tiered", Scenario::kTiered},     {"--lite", Scenario::kLite},
    {"--repairs", Scenario::kRepairs},   {"--delivery", Scenario::kDelivery}};

constexpr char kUsage[] =
    "Usage: orbitmq_sim [--seeds 1..50] [--more-seeds 7,99] [--seed N [--trace]] [--repeat] [--bug NAME]\n"
    "                   [--check-injected-bugs [--shard I/N]] [--list-bugs] [--list-scenarios] [SCENARIO]\n"
    "  --cluster       simulate two brokers with producers and consumer groups (the default scenario)\n"
    "  --replication   simulate a master and its slave\n"
    "  --filters       simulate consumer groups with SQL92 filters\n"
    "  --standby       simulate consumers that fail over between a master and its slave\n"
    "  --ordered       simulate ordered and broadcasting consumers\n"
    "  --pop           simulate pop consumers\n"
    "  --quorum        simulate a master and two slaves\n"
    "  --failover      simulate three brokers with an elected master\n"
    "  --features      like --failover, with all messaging features and admin changes\n"
    "  --secured       like --features, with access control on every server\n"
    "  --repairs       like --failover, with one sick replica that must repair itself\n"
    "  --groups        simulate two replica groups with retention, full disks, resets and stale routes\n"
    "  --leases        simulate gRPC push consumers behind a load balancer\n"
    "  --users         simulate a growing cluster whose users, quotas and cluster key change\n"
    "  --upgrade       simulate a rolling upgrade, a rollback and a raise of the format level\n"
    "  --tiered        simulate tiered storage with a faulty bucket\n"
    "  --lite          simulate lite topics with shared, exclusive and wildcard groups\n"
    "  --delivery      simulate rollouts, growth and other ways to skip a message, with default options\n"
    "  --seeds A..B    run each seed in a child process and print one line per seed (default 1..50)\n"
    "  --more-seeds L  also run the seeds in the comma-separated list L\n"
    "  --seed N        run one seed in this process; --trace prints every log line to stderr\n"
    "  --repeat        with --seed, run twice and verify that the runs are identical\n"
    "  --bug NAME      enable an injected bug (requires a build with -DORBITMQ_INJECTED_BUGS=ON)\n"
    "  --check-injected-bugs\n"
    "                  for each injected bug, run seeds until a checker catches it; fail if none does\n"
    "  --shard I/N     check only every Nth bug, starting at index I (0-based)\n"
    "Exit status: 0 passed, 1 usage error, 124 timeout, 125 crash or failed assertion,\n"
    "             126 liveness violation, 127 safety violation.\n";

struct Arguments {
  std::vector<uint64_t> seeds;
  std::optional<uint64_t> one_seed;
  bool trace = false;
  bool repeat = false;
  bool check_injected_bugs = false;
  bool list_bugs = false;
  bool list_scenarios = false;
  Scenario scenario = Scenario::kCluster;
  uint64_t shard_index = 0;
  uint64_t shard_count = 1;
  Bug bug = Bug::kNone;
};

uint64_t running_seed = 0;

void OnFatalSignal(int signal) {
  const bool timed_out = signal == SIGALRM || signal == SIGPROF;
  char line[160];
  const int length = std::snprintf(line, sizeof(line), "seed %llu %s (signal %d) commit %s\n",
                                   static_cast<unsigned long long>(running_seed),
                                   timed_out ? "TIMED OUT" : "CRASHED", signal, kSimulatedCommit);
  if (length > 0 && write(STDOUT_FILENO, line, static_cast<size_t>(length)) < 0) _exit(1);
  _exit(static_cast<int>(timed_out ? RunStatus::kTimedOut : RunStatus::kCrashed));
}

void CheckForDeadlock(int signal) {
  static std::clock_t used_before = 0;
  const std::clock_t used = std::clock();
  if (used - used_before < CLOCKS_PER_SEC / 1000) OnFatalSignal(signal);
  used_before = used;
  alarm(kIdleSecondsMax);
}

void CatchFatalSignals() {
  std::signal(SIGALRM, CheckForDeadlock);
  for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGPROF})
    std::signal(signal, OnFatalSignal);
}

const char* RunStatusName(RunStatus run_status) {
  switch (run_status) {
    case RunStatus::kOk:
      return "ok";
    case RunStatus::kTimedOut:
      return "TIMED OUT";
    case RunStatus::kCrashed:
      return "CRASHED";
    case RunStatus::kLivenessViolation:
      return "LIVENESS VIOLATION";
    case RunStatus::kSafetyViolation:
      return "SAFETY VIOLATION";
  }
  return "?";
}

// CPU time used by this process so far.
double CpuSeconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

SimulationReport RunScenario(Scenario scenario, const SimulationOptions& options) {
  switch (scenario) {
    case Scenario::kFilters:
      return RunFilterSimulation(options);
    case Scenario::kReplication:
      return RunReplicationSimulation(options);
    case Scenario::kOrdered:
      return RunOrderSimulation(options);
    case Scenario::kStandby:
      return RunStandbySimulation(options);
    case Scenario::kPop:
      return RunPopSimulation(options);
    case Scenario::kQuorum:
      return RunQuorumSimulation(options);
    case Scenario::kFailover:
      return RunFailoverSimulation(options, FailoverScope::kLog);
    case Scenario::kFeatures:
      return RunFailoverSimulation(options, FailoverScope::kAllFeatures);
    case Scenario::kSecured:
      return RunFailoverSimulation(options, FailoverScope::kSecured);
    case Scenario::kRepairs:
      return RunFailoverSimulation(options, FailoverScope::kRepairs);
    case Scenario::kGroups:
      return RunGroupSimulation(options);
    case Scenario::kLeases:
      return RunLeaseSimulation(options);
    case Scenario::kUpgrade:
      return RunUpgradeSimulation(options);
    case Scenario::kUsers:
      return RunUserSimulation(options);
    case Scenario::kTiered:
      return RunTieredSimulation(options);
    case Scenario::kLite:
      return RunLiteSimulation(options);
    case Scenario::kDelivery:
      return RunDeliverySimulation(options);
    case Scenario::kCluster:
      break;
  }
  return RunSimulation(options);
}

SimulationReport RunSeed(uint64_t seed, bool trace, Scenario scenario) {
  running_seed = seed;
  const double begin = CpuSeconds();
  const SimulationReport report = RunScenario(scenario, {.seed = seed, .trace = trace});
  std::printf("seed %llu %s %s cpu s %.1f hash %016llx\n", static_cast<unsigned long long>(seed),
              RunStatusName(report.run_status), report.summary.c_str(), CpuSeconds() - begin,
              static_cast<unsigned long long>(report.trace_hash));
  for (const std::string& finding : report.findings) std::printf("  FAIL %s\n", finding.c_str());
  std::fflush(stdout);
  return report;
}

struct Child {
  RunStatus run_status = RunStatus::kOk;
  std::string output;
};

// Runs the seed in a child process, so that a crash fails only that seed.
Child RunInChild(uint64_t seed, Scenario scenario) {
  Child child;
  int ends[2];
  if (pipe(ends) != 0) std::abort();
  std::fflush(stdout);
  const pid_t pid = fork();
  if (pid == 0) {
    dup2(ends[1], STDOUT_FILENO);
    dup2(ends[1], STDERR_FILENO);
    alarm(kIdleSecondsMax);
    const itimerval cpu_limit = {.it_interval = {}, .it_value = {.tv_sec = kCpuSecondsMax, .tv_usec = 0}};
    setitimer(ITIMER_PROF, &cpu_limit, nullptr);
    const SimulationReport report = RunSeed(seed, false, scenario);
    _exit(static_cast<int>(report.run_status));
  }
  close(ends[1]);
  char buffer[4096];
  for (ssize_t got; (got = read(ends[0], buffer, sizeof(buffer))) > 0;) {
    child.output.append(buffer, static_cast<size_t>(got));
  }
  close(ends[0]);
  int status = 0;
  waitpid(pid, &status, 0);
  // Sanitizers use their own exit codes; treat those as crashes.
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : static_cast<int>(RunStatus::kCrashed);
  const bool known = code == 0 || code == static_cast<int>(RunStatus::kTimedOut) ||
                     code == static_cast<int>(RunStatus::kLivenessViolation) ||
                     code == static_cast<int>(RunStatus::kSafetyViolation);
  child.run_status = known ? static_cast<RunStatus>(code) : RunStatus::kCrashed;
  return child;
}

int RunSeeds(const std::vector<uint64_t>& seeds, Scenario scenario) {
  int passed = 0;
  int failed = 0;
  RunStatus worst = RunStatus::kOk;
  uint64_t worst_seed = 0;
  for (const uint64_t seed : seeds) {
    const Child child = RunInChild(seed, scenario);
    std::fputs(child.output.c_str(), stdout);
    std::fflush(stdout);
    ++(child.run_status == RunStatus::kOk ? passed : failed);
    if (child.run_status == RunStatus::kOk) continue;
    worst = child.run_status;
    worst_seed = seed;
    std::printf("to reproduce, use the same flags and --seed %llu --trace (commit %s)\n",
                static_cast<unsigned long long>(seed), kSimulatedCommit);
  }
  if (worst != RunStatus::kOk) {
    std::printf("last failure: seed %llu commit %s\n", static_cast<unsigned long long>(worst_seed),
                kSimulatedCommit);
  }
  std::printf("%d passed, %d failed\n", passed, failed);
  return static_cast<int>(worst);
}

int RunOneSeed(uint64_t seed, const Arguments& arguments) {
  const SimulationReport report = RunSeed(seed, arguments.trace, arguments.scenario);
  if (report.run_status != RunStatus::kOk && !arguments.trace) {
    for (const std::string& line : report.log_tail) std::fprintf(stderr, "%s\n", line.c_str());
  }
  RunStatus run_status = report.run_status;
  if (arguments.repeat && RunSeed(seed, false, arguments.scenario).trace_hash != report.trace_hash) {
    std::printf("  FAIL determinism: the second run of seed %llu diverged\n",
                static_cast<unsigned long long>(seed));
    run_status = RunStatus::kSafetyViolation;
  }
  std::printf("seed %llu commit %s\n", static_cast<unsigned long long>(seed), kSimulatedCommit);
  if (arguments.repeat)
    std::printf("%s\n", run_status == RunStatus::kOk ? "1 passed, 0 failed" : "0 passed, 1 failed");
  return static_cast<int>(run_status);
}

#ifdef ORBITMQ_INJECTED_BUGS
// Returns the first finding of a checker. A timeout or a crash is not one: it says nothing about the
// checkers.
std::optional<std::string_view> FirstFinding(const Child& child) {
  if (child.run_status != RunStatus::kLivenessViolation && child.run_status != RunStatus::kSafetyViolation)
    return std::nullopt;
  for (const std::string_view line : Split(child.output, '\n')) {
    if (line.starts_with("  FAIL ")) return Trim(line);
  }
  return std::nullopt;
}

// Whether each seed passes without an injected bug.
using ControlRuns = std::map<std::pair<Scenario, uint64_t>, bool>;

bool Catches(uint64_t seed, const BugName& bug, ControlRuns& controls) {
  const auto report = [&](std::string_view verdict, std::string_view details) {
    std::printf("%-24s %s\n", bug.name,
                StrCat(verdict, " seed ", seed, ": ", details.substr(0, 200)).c_str());
    std::fflush(stdout);
  };
  InjectBug(bug.bug);
  const Child child = RunInChild(seed, bug.scenario);
  InjectBug(Bug::kNone);
  if (child.run_status == RunStatus::kOk) return false;
  const auto finding = FirstFinding(child);
  if (!finding) {
    report("not counting", RunStatusName(child.run_status));
    return false;
  }
  const auto [control, is_new] = controls.try_emplace({bug.scenario, seed});
  if (is_new) control->second = RunInChild(seed, bug.scenario).run_status == RunStatus::kOk;
  if (!control->second) {
    report("not counting", "it also fails without the bug");
    return false;
  }
  report("caught by", *finding);
  return true;
}

int CheckInjectedBugs(const Arguments& arguments) {
  int passed = 0;
  int failed = 0;
  uint64_t number = 0;
  ControlRuns controls;
  for (const BugName& bug : kBugNames) {
    if (number++ % arguments.shard_count != arguments.shard_index) continue;
    std::vector<uint64_t> seeds = arguments.seeds;
    const auto first = std::find(seeds.begin(), seeds.end(), bug.first_seed);
    if (first != seeds.end()) std::rotate(seeds.begin(), first, seeds.end());
    const bool caught =
        std::ranges::any_of(seeds, [&](uint64_t seed) { return Catches(seed, bug, controls); });
    if (!caught) std::printf("FAIL %s: caught by none of %zu seeds\n", bug.name, arguments.seeds.size());
    std::fflush(stdout);
    ++(caught ? passed : failed);
  }
  std::printf("commit %s\n%d passed, %d failed\n", kSimulatedCommit, passed, failed);
  return failed == 0 ? 0 : static_cast<int>(RunStatus::kSafetyViolation);
}
#endif

bool ParseRange(std::string_view text, std::vector<uint64_t>& seeds) {
  const size_t dots = text.find("..");
  if (dots == std::string_view::npos) return false;
  const auto first = ParseInt<uint64_t>(text.substr(0, dots));
  const auto last = ParseInt<uint64_t>(text.substr(dots + 2));
  if (!first || !last || *first > *last || *last - *first > 1'000'000) return false;
  for (uint64_t seed = *first; seed <= *last; ++seed) seeds.push_back(seed);
  return true;
}

bool ParseList(std::string_view text, std::vector<uint64_t>& seeds) {
  for (const std::string_view piece : Split(text, ',')) {
    const auto seed = ParseInt<uint64_t>(piece);
    if (!seed) return false;
    seeds.push_back(*seed);
  }
  return true;
}

bool ParseShard(std::string_view text, Arguments& arguments) {
  const size_t slash = text.find('/');
  if (slash == std::string_view::npos) return false;
  const auto index = ParseInt<uint64_t>(text.substr(0, slash));
  const auto count = ParseInt<uint64_t>(text.substr(slash + 1));
  if (!index || !count || *index >= *count) return false;
  arguments.shard_index = *index;
  arguments.shard_count = *count;
  return true;
}

bool ParseOption(std::string_view name, const char* value, Arguments& arguments) {
  if (name == "--seeds") return ParseRange(value, arguments.seeds);
  if (name == "--more-seeds") return ParseList(value, arguments.seeds);
  if (name == "--shard") return ParseShard(value, arguments);
  if (name == "--seed") {
    arguments.one_seed = ParseInt<uint64_t>(value);
    return arguments.one_seed.has_value();
  }
  if (name == "--bug") {
    for (const BugName& bug : kBugNames) {
      if (value == std::string_view(bug.name)) arguments.bug = bug.bug;
    }
    return arguments.bug != Bug::kNone;
  }
  return false;
}

bool Parse(int argc, char** argv, Arguments& arguments) {
  for (int i = 1; i < argc; ++i) {
    const std::string_view name = argv[i];
    const auto scenario =
        std::ranges::find(kScenarioFlags, name, [](const auto& flag) { return flag.first; });
    if (name == "--trace") {
      arguments.trace = true;
    } else if (name == "--repeat") {
      arguments.repeat = true;
    } else if (name == "--check-injected-bugs") {
      arguments.check_injected_bugs = true;
    } else if (name == "--list-bugs") {
      arguments.list_bugs = true;
    } else if (name == "--list-scenarios") {
      arguments.list_scenarios = true;
    } else if (scenario != std::end(kScenarioFlags)) {
      arguments.scenario = scenario->second;
    } else if (i + 1 >= argc || !ParseOption(name, argv[i + 1], arguments)) {
      std::fprintf(stderr, "error: bad option or value: %s %s\n%s", argv[i], i + 1 < argc ? argv[i + 1] : "",
                   kUsage);
      return false;
    } else {
      ++i;
    }
  }
  if (arguments.seeds.empty()) return ParseRange("1..50", arguments.seeds);
  return true;
}

int Main(int argc, char** argv) {
  Arguments arguments;
  if (!Parse(argc, argv, arguments)) return 1;
  CatchFatalSignals();
  if (arguments.list_scenarios) {
    for (const auto& flag : kScenarioFlags) std::puts(std::string(flag.first).c_str());
    return 0;
  }
  if (arguments.list_bugs) {
    for (const BugName& bug : kBugNames) std::printf("%s\n", bug.name);
    return 0;
  }
#ifdef ORBITMQ_INJECTED_BUGS
  InjectBug(arguments.bug);
  if (arguments.check_injected_bugs) return CheckInjectedBugs(arguments);
#else
  if (arguments.bug != Bug::kNone || arguments.check_injected_bugs) {
    std::fprintf(stderr,
                 "error: this build has no injected bugs; configure with -DORBITMQ_INJECTED_BUGS=ON\n");
    return 1;
  }
#endif
  return arguments.one_seed ? RunOneSeed(*arguments.one_seed, arguments)
                            : RunSeeds(arguments.seeds, arguments.scenario);
}

}  // namespace
}  // namespace orbitmq::sim

int main(int argc, char** argv) {
  const int code = orbitmq::sim::Main(argc, argv);
  std::fflush(nullptr);
  // Skip the leak check: simulated processes are killed at arbitrary points and leak what they held.
  _exit(code);
}
