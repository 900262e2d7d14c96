// SPDX-License-Identifier: Apache-2.0
// Long-running store tests. test/campaign.sh runs them in full, and ctest runs shorter versions:
//
//   store_campaign power-loss [--images N] [--seed S] [--flush sync|async] [--operation N [--trace yes]]
//   store_campaign errors [--every K] [--flush sync|async] [--call N]
//   store_campaign bit-rot [--count N] [--first N] [--seed S]
//
// Each prints one line per case and ends with `N passed, N failed`. A failure prints how to reproduce it.
#include <cstdio>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "test/store/bit_rot.h"
#include "test/store/io_error_run.h"
#include "test/store/power_loss_run.h"

namespace orbitmq::store {
namespace {

using Flags = std::map<std::string, std::string, std::less<>>;

uint64_t NumberIn(const Flags& flags, std::string_view name, uint64_t fallback) {
  const auto found = flags.find(name);
  if (found == flags.end()) return fallback;
  const auto number = ParseInt<uint64_t>(found->second);
  if (!number)
    std::fprintf(stderr, "--%s: '%s' is not a number\n", found->first.c_str(), found->second.c_str());
  return number.value_or(fallback);
}

void PrintViolations(const std::vector<std::string>& violations) {
  for (const std::string& violation : violations) std::printf("  %s\n", violation.c_str());
}

int RunPowerLosses(const Flags& flags) {
  const uint64_t wanted = NumberIn(flags, "images", 1000);
  const auto flush = flags.find("flush");
  uint64_t images = 0;
  int passed = 0;
  int failed = 0;
  std::map<std::string, uint64_t> tally;
  for (uint64_t seed = NumberIn(flags, "seed", 1); images < wanted; ++seed) {
    const bool sync = flush == flags.end() ? seed % 2 == 1 : flush->second == "sync";
    const char* mode = sync ? "sync" : "async";
    PowerLossRun run({.seed = seed,
                      .mode = sync ? FlushMode::kSync : FlushMode::kAsync,
                      .only_operation = NumberIn(flags, "operation", 0),
                      .images_max = wanted - images,
                      .trace = flags.contains("trace")});
    const auto violations = run.Run();
    images += run.images();
    for (const auto& [crash, count] : run.tally()) tally[crash] += count;
    std::printf("%s seed %llu, %s flush: %llu images of %llu disk operations, %zu records acknowledged\n",
                violations.empty() ? "ok    " : "FAILED", static_cast<unsigned long long>(seed), mode,
                static_cast<unsigned long long>(run.images()),
                static_cast<unsigned long long>(run.operations()), run.acked_records());
    std::fflush(stdout);
    PrintViolations(violations);
    ++(violations.empty() ? passed : failed);
    if (!violations.empty()) {
      std::printf("  to reproduce: store_campaign power-loss --flush %s --seed %llu [--operation N]\n", mode,
                  static_cast<unsigned long long>(seed));
    }
    if (run.images() == 0 || flags.contains("operation")) break;
  }
  for (const auto& [crash, count] : tally) {
    std::printf("%8llu images: %s\n", static_cast<unsigned long long>(count), crash.c_str());
  }
  std::printf("%llu images\n", static_cast<unsigned long long>(images));
  std::printf("%d passed, %d failed\n", passed, failed);
  return failed == 0 ? 0 : 1;
}

// A kind of fault. It is injected at each file system call in turn, with one run per call.
struct FaultKind {
  const char* name;
  Fault::Error error;
  Fault::Persistence persistence;
};
constexpr FaultKind kFaultKinds[] = {
    {"EIO once", Fault::Error::kIo, Fault::Persistence::kOnce},
    {"EIO from then on", Fault::Error::kIo, Fault::Persistence::kPermanent},
    {"ENOSPC once", Fault::Error::kSpace, Fault::Persistence::kOnce},
    {"ENOSPC from then on", Fault::Error::kSpace, Fault::Persistence::kPermanent},
    {"EMFILE from then on", Fault::Error::kDescriptors, Fault::Persistence::kPermanent},
};

struct FaultTally {
  uint64_t calls = 0;
  uint64_t faults_injected = 0;
  uint64_t rejected_open = 0;
  uint64_t rejected_write = 0;
  std::map<std::string, uint64_t> by_operation;

  void Print(const char* kind, const char* mode, bool ok) const {
    std::printf("%s %s, %s flush: %llu of %llu calls failed; startup failed in %llu runs, a write in %llu\n",
                ok ? "ok    " : "FAILED", kind, mode, static_cast<unsigned long long>(faults_injected),
                static_cast<unsigned long long>(calls), static_cast<unsigned long long>(rejected_open),
                static_cast<unsigned long long>(rejected_write));
    std::printf("      ");
    for (const auto& [operation, count] : by_operation) {
      std::printf(" %s %llu", operation.c_str(), static_cast<unsigned long long>(count));
    }
    std::printf("\n");
  }
};

bool RunFaultKind(const FaultKind& kind, FlushMode mode, uint64_t every, uint64_t only) {
  IoErrorRun baseline({.mode = mode, .fault = {}});
  auto violations = baseline.Run();
  if (!baseline.all_opens_succeeded() || !baseline.all_writes_succeeded())
    violations.emplace_back("the run fails without a fault");
  FaultTally tally;
  tally.calls = baseline.plan().calls;
  for (uint64_t at = only != 0 ? only : 1; at <= tally.calls && violations.empty(); at += every) {
    IoErrorRun run({.mode = mode, .fault = {.at = at, .error = kind.error, .persistence = kind.persistence}});
    violations = run.Run();
    for (std::string& violation : violations) {
      violation = StrCat("call ", at, " (", run.plan().first_failure, "): ", violation);
    }
    if (!run.plan().first_failure.empty()) {
      ++tally.faults_injected;
      ++tally.by_operation[run.plan().first_failure.substr(0, run.plan().first_failure.find(' '))];
      if (!run.all_opens_succeeded()) ++tally.rejected_open;
      if (!run.all_writes_succeeded()) ++tally.rejected_write;
    }
    if (only != 0) break;
  }
  tally.Print(kind.name, mode == FlushMode::kSync ? "sync" : "async", violations.empty());
  PrintViolations(violations);
  std::fflush(stdout);
  return violations.empty();
}

int Errors(const Flags& flags) {
  int passed = 0;
  int failed = 0;
  const auto flush = flags.find("flush");
  for (const FlushMode mode : {FlushMode::kSync, FlushMode::kAsync}) {
    if (flush != flags.end() && (flush->second == "sync") != (mode == FlushMode::kSync)) continue;
    for (const FaultKind& kind : kFaultKinds) {
      const bool ok = RunFaultKind(kind, mode, NumberIn(flags, "every", 1), NumberIn(flags, "call", 0));
      ++(ok ? passed : failed);
    }
  }
  std::printf("%d passed, %d failed\n", passed, failed);
  return failed == 0 ? 0 : 1;
}

int RunBitRot(const Flags& flags) {
  const uint64_t first = NumberIn(flags, "first", 1);
  const uint64_t count = NumberIn(flags, "count", 2000);
  BitRot bit_rot(NumberIn(flags, "seed", 1));
  int failed = 0;
  for (uint64_t i = first; i < first + count && failed < 10; ++i) {
    const auto violations = bit_rot.RunCase(i);
    if (violations.empty()) continue;
    ++failed;
    std::printf("FAILED case %llu; to reproduce: store_campaign bit-rot --seed %llu --first %llu --count 1\n",
                static_cast<unsigned long long>(i),
                static_cast<unsigned long long>(NumberIn(flags, "seed", 1)),
                static_cast<unsigned long long>(i));
    PrintViolations(violations);
  }
  int passed = 0;
  for (const auto& [kind, tally] : bit_rot.tally()) {
    ++passed;
    std::printf(
        "%-22s corrupted %6llu times: open failed %llu, log truncated %llu; records not delivered %llu\n",
        kind.c_str(), static_cast<unsigned long long>(tally.cases),
        static_cast<unsigned long long>(tally.rejected), static_cast<unsigned long long>(tally.truncated),
        static_cast<unsigned long long>(tally.undelivered));
  }
  std::printf("%d passed, %d failed\n", passed, failed);
  return failed == 0 ? 0 : 1;
}

int Usage() {
  std::fprintf(stderr,
               "usage: store_campaign power-loss [--images N] [--seed S] [--flush sync|async]"
               " [--operation N [--trace yes]]\n"
               "       store_campaign errors [--every K] [--flush sync|async] [--call N]\n"
               "       store_campaign bit-rot [--count N] [--first N] [--seed S]\n");
  return 2;
}

int Main(int argc, char** argv) {
  Flags flags;
  for (int i = 2; i + 1 < argc; i += 2) {
    const std::string_view name = argv[i];
    if (!name.starts_with("--")) return Usage();
    flags[std::string(name.substr(2))] = argv[i + 1];
  }
  const std::string_view command = argc > 1 ? argv[1] : "";
  if (command == "power-loss") return RunPowerLosses(flags);
  if (command == "errors") return Errors(flags);
  if (command == "bit-rot") return RunBitRot(flags);
  return Usage();
}

}  // namespace
}  // namespace orbitmq::store

int main(int argc, char** argv) { return orbitmq::store::Main(argc, argv); }
