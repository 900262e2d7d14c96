// SPDX-License-Identifier: Apache-2.0
#include "test/sim/simulation.h"

#include <algorithm>
#include <optional>

#include "common/base/strings.h"
#include "test/sim/faults.h"
#include "test/sim/rogue_clients.h"
#include "test/sim/timers.h"
#include "test/sim/transactions.h"
#include "test/sim/workload.h"

namespace orbitmq::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int kFaultsMin = 8;
constexpr uint64_t kFaultsMore = 8;
constexpr Duration kFaultSpan = seconds(24);
// After the faults end, all acknowledged messages must be delivered within this time.
constexpr Duration kDeliveryTimeout = seconds(240);
constexpr size_t kLogTail = 200;
constexpr int kBursts = 10;
constexpr int kBurstMessages = 40;
// How long a rogue client leaves its responses unread. Longer than the delivery latency check.
constexpr Duration kUnreadTime = seconds(20);
constexpr int kLatencyPolls = 30;
constexpr Duration kLatencyPollInterval = milliseconds(100);

class Simulation final {
 public:
  explicit Simulation(const SimulationOptions& options)
      : options_(options),
        world_(options.seed),
        cluster_(world_, options.seed),
        workload_(world_, cluster_),
        faults_(world_, cluster_.targets(), options.seed) {
    world_.log.EchoToStderr(options.trace);
    if (Transactions::EnabledFor(options.seed))
      transactions_.emplace(world_, cluster_.targets().brokers, seconds(6));
    if (Timers::EnabledFor(options.seed)) timers_.emplace(world_, cluster_, options.seed);
    if (!RogueClients::EnabledFor(options.seed)) return;
    RogueClients::Targets targets;
    targets.topics = {kOrdersTopic, kEventsTopic, kAutoTopic};
    for (const auto& broker : cluster_.brokers()) targets.brokers.push_back(broker->address());
    for (const auto& namesrv : cluster_.namesrvs()) targets.namesrvs.push_back(namesrv->address());
    rogues_.emplace(world_, options.seed, std::move(targets));
  }

  SimulationReport Run() {
    const bool live = RunPhases();
    return Report(live);
  }

 private:
  bool RunPhases() {
    if (!cluster_.Start()) return true;  // The failure is recorded as a finding.
    RunFor(seconds(2));
    workload_.Start(options_.messages_min);
    if (transactions_) transactions_->Start();
    if (timers_) timers_->Start();
    RunFor(seconds(1));
    faults_.Start(kFaultsMin + static_cast<int>(world_.scheduler.random().Below(kFaultsMore)), kFaultSpan);
    if (rogues_) rogues_->Schedule(kFaultSpan);
    RunFor(kFaultSpan + seconds(1));
    faults_.ClearFaults();
    for (Node* node : cluster_.nodes()) node->Start();
    workload_.Finish();
    if (transactions_) transactions_->Finish();
    if (timers_) timers_->Finish();
    if (!AwaitDelivery()) return false;
    if (!world_.history.findings.empty()) return true;  // Later checks would only repeat the finding.
    cluster_.CheckRoutes();
    cluster_.ForgeMasterClaims();
    if (rogues_) rogues_->FloodAllBrokers(kUnreadTime);
    CheckDeliveryLatency();
    cluster_.CheckRoutes();
    // Some of the last messages were sent back for a retry, too.
    if (!AwaitDelivery()) return false;
    // Wait for offsets to be committed and persisted.
    RunFor(seconds(5));
    cluster_.StopAll();
    cluster_.delivery().CheckFinalState(cluster_.LastImages());
    if (transactions_) transactions_->CheckFinalState(cluster_.LastImages());
    if (timers_) timers_->CheckFinalState(cluster_.LastImages());
    return true;
  }

  // Without faults, delivery must be immediate, because the broker wakes parked pulls.
  void CheckDeliveryLatency() {
    RunFor(seconds(4));
    cluster_.AddTag();
    for (int burst = 0; burst < kBursts && world_.history.findings.empty(); ++burst) {
      workload_.SendBurst(kBurstMessages);
      RunFor(milliseconds(120));
      const auto arrived = [this] {
        return workload_.done() && cluster_.delivery().DescribeUnseen().empty();
      };
      for (int waits = 0; waits < kLatencyPolls && !arrived(); ++waits) RunFor(kLatencyPollInterval);
      if (arrived()) continue;
      world_.history.findings.Add("latency", StrCat("not delivered within 3 s without faults: ",
                                                    cluster_.delivery().DescribeUnseen()));
    }
  }

  bool AwaitDelivery() {
    const MonoTime bound = world_.scheduler.now() + kDeliveryTimeout;
    while (world_.scheduler.now() < bound && world_.history.findings.empty()) {
      RunFor(milliseconds(200));
      // Restart any node that was still stopping when the faults ended.
      for (Node* node : cluster_.nodes()) node->Start();
      if (workload_.done() && cluster_.delivery().OutstandingCount() == 0) return true;
    }
    if (!world_.history.findings.empty()) return true;
    const Workload::Counters& counters = workload_.counters();
    world_.history.findings.Add(
        "liveness", StrCat("after ", seconds(240).count(), " s without faults ", counters.acked, " of ",
                           options_.messages_min, " messages are acknowledged, ", counters.pending,
                           " sends are pending; ", cluster_.delivery().DescribeOutstanding()));
    return false;
  }

  void RunFor(Duration time) { world_.scheduler.RunUntil(world_.scheduler.now() + time); }

  SimulationReport Report(bool live) {
    SimulationReport report = ReportOf(world_);
    if (!live && world_.history.findings.count() == 1) report.run_status = RunStatus::kLivenessViolation;
    const Workload::Counters& counters = workload_.counters();
    std::string kinds;
    for (const auto& [kind, count] : faults_.by_kind()) {
      kinds += StrCat(kinds.empty() ? "" : " ", FaultName(kind), " ", count);
    }
    uint64_t torn = 0;
    uint64_t lost = 0;
    for (const auto& broker : cluster_.brokers()) {
      torn += broker->host().disk.counters().torn_pages;
      lost += broker->host().disk.counters().lost_pages;
    }
    report.summary =
        StrCat("sent ", counters.sent, " acked ", counters.acked, " delivered ",
               cluster_.delivery().delivered_count(), " groups ", world_.history.groups.size(), " faults ",
               faults_.count(), " (", kinds, ") torn pages ", torn, " lost pages ", lost, " virtual s ",
               std::chrono::duration_cast<seconds>(world_.scheduler.now().time_since_epoch()).count(),
               rogues_ ? rogues_->Summary() : "", transactions_ ? transactions_->Summary() : "",
               timers_ ? timers_->Summary() : "", " steps ", world_.scheduler.steps());
    return report;
  }

  const SimulationOptions options_;
  World world_;
  Cluster cluster_;
  Workload workload_;
  FaultInjector faults_;
  std::optional<RogueClients> rogues_;
  std::optional<Transactions> transactions_;
  std::optional<Timers> timers_;
};

}  // namespace

SimulationReport ReportOf(const World& world) {
  SimulationReport report;
  const Findings& findings = world.history.findings;
  report.run_status = findings.empty()                         ? RunStatus::kOk
                      : findings.first_checker() == "liveness" ? RunStatus::kLivenessViolation
                                                               : RunStatus::kSafetyViolation;
  report.first_checker = findings.first_checker();
  report.findings = findings.texts();
  const auto& lines = world.log.lines();
  report.log_tail.assign(lines.end() - static_cast<long>(std::min(lines.size(), kLogTail)), lines.end());
  report.trace_hash = world.scheduler.trace_hash();
  return report;
}

SimulationReport RunSimulation(const SimulationOptions& options) { return Simulation(options).Run(); }

}  // namespace orbitmq::sim
