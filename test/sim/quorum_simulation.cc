// SPDX-License-Identifier: Apache-2.0
#include "test/sim/quorum_simulation.h"

#include <array>
#include <memory>
#include <set>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "test/sim/checkers/replica.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {
namespace {

using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr size_t kLanes = 6;
constexpr size_t kSlaves = 2;
constexpr size_t kMachines = 1 + kSlaves;
constexpr Duration kFaultSpan = seconds(15);
constexpr Duration kRecoveryMax = seconds(90);
constexpr char kTopic[] = "T";
constexpr uint64_t kMessagesMax = 6000;
constexpr uint64_t kNoQuota = uint64_t{1} << 40;

// The replication that an acknowledgement requires.
struct AckPolicy {
  const char* name;
  int32_t in_sync;
  int32_t in_sync_min;
  bool adapt;
  bool all_ack;
  size_t copies;                 // Guaranteed copies at all times.
  size_t copies_when_caught_up;  // Guaranteed copies while both slaves are caught up.
};
constexpr AckPolicy kAckPolicies[] = {
    {"all", 3, 1, false, false, 3, 3},
    {"reject", 2, 2, false, false, 2, 2},
    {"caught-up", 2, 1, false, true, 2, 3},
    {"adapt", 3, 2, true, false, 2, 3},
};

class QuorumRun final {
 public:
  explicit QuorumRun(const SimulationOptions& options)
      : options_(options),
        policy_(kAckPolicies[options.seed % std::size(kAckPolicies)]),
        world_(options.seed),
        random_(options.seed * 104'729 + 5),
        time_(world_.scheduler, random_),
        probe_(world_),
        replicas_(world_, probe_) {
    world_.log.EchoToStderr(options.trace);
    world_.history.seed = options.seed;
    namesrv_ = std::make_unique<NamesrvNode>(world_, NodeSpec{"ns", "10.0.0.1", {}});
    for (size_t i = 0; i < kMachines; ++i) machines_[i] = MakeBroker(i);
  }
  ~QuorumRun() {
    for (Node* node : Nodes()) node->Kill(SimEnv::Loss::kProcess);
  }

  SimulationReport Run() {
    for (Node* node : Nodes()) node->Start();
    time_.RunFor(seconds(3));
    sending_ = true;
    for (size_t lane = 0; lane < kLanes; ++lane) SendNext();
    Faults();
    End();
    return Report();
  }

 private:
  BrokerNode& master() { return *machines_[0]; }
  BrokerNode& AnySlave() { return *machines_[1 + random_.Below(kSlaves)]; }
  BrokerNode& AnyMachine() { return *machines_[random_.Below(kMachines)]; }
  std::vector<BrokerNode*> Slaves() { return {machines_[1].get(), machines_[2].get()}; }
  std::vector<Node*> Nodes() {
    return {namesrv_.get(), machines_[0].get(), machines_[1].get(), machines_[2].get()};
  }

  std::unique_ptr<BrokerNode> MakeBroker(size_t number) {
    const auto role = number == 0 ? broker::BrokerRole::kSyncMaster : broker::BrokerRole::kSlave;
    const std::string ip = StrCat("10.0.1.", number + 1);
    broker::BrokerOptions options = PairedBrokerOptions(role, ip, namesrv_->address().ToString());
    options.broker_id = static_cast<int64_t>(number);
    options.in_sync_replicas = policy_.in_sync;
    options.min_in_sync_replicas = policy_.in_sync_min;
    options.enable_auto_in_sync_replicas = policy_.adapt;
    options.all_ack_in_sync_state_set = policy_.all_ack;
    const std::string name = number == 0 ? "master" : StrCat("slave", number);
    return std::make_unique<BrokerNode>(world_, NodeSpec{name, ip, {}}, options, [](BrokerNode&, bool) {});
  }

  // Schedules the end of a fault. Skipped if ClearFaults has run by then.
  template <class F>
  void ScheduleRepair(Duration time, F fn) {
    time_.After(time, [this, fn = std::move(fn)]() mutable {
      if (!faults_cleared_) fn();
    });
  }

  // --- load

  void SendNext() {
    if (!sending_ || world_.history.messages.size() >= kMessagesMax) return;
    const auto number = static_cast<uint32_t>(world_.history.messages.size());
    SentMessage& sent = world_.history.messages.emplace_back();
    sent.number = number;
    sent.body_bytes = kBodyBytesMin + random_.Below(random_.Chance(1, 20) ? 20'000 : 1500);
    proto::Command request = NumberedSend(options_.seed, kTopic, sent);
    probe_.Call(master().address(), std::move(request), [this, number](Result<proto::Command> reply) {
      if (reply.ok()) OnResponse(number, *reply);
      // Rejections are immediate, so back off to avoid a busy loop.
      const bool ok = reply.ok() && reply->code == ResponseCode::kSuccess;
      time_.After(caught_up_ ? time_.Between(1, 8)
                  : ok       ? time_.Between(5, 60)
                             : time_.Between(50, 200),
                  [this] { SendNext(); });
    });
  }

  void OnResponse(uint32_t number, const proto::Command& reply) {
    if (IsStoredWithoutReplicas(reply)) unreplicated_.insert(number);
    if (IsRejectedForReplicas(reply)) rejected_.insert(number);
    if (reply.code != ResponseCode::kSuccess) return;
    acked_.insert(number);
    if (caught_up_) acked_caught_up_.insert(number);
  }

  // --- faults

  void StartLater(Node& node, Duration after) {
    time_.After(after, [this, &node] {
      if (ended_) return;
      node.Start();
      // Its disk is full.
      if (!node.up()) StartLater(node, seconds(1));
    });
  }

  void Crash(Node& node, SimEnv::Loss loss) {
    node.Kill(loss);
    StartLater(node, time_.Between(200, 1500));
  }

  void CrashMachine(BrokerNode& node) {
    if (sync_failed_.contains(&node)) return ClearSyncFailure(node);
    Crash(node, random_.Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
  }

  // Ends a sync failure with a power loss. Until then, it is unknown which data the failed sync has lost.
  void ClearSyncFailure(BrokerNode& node) {
    if (sync_failed_.erase(&node) == 0) return;
    node.host().disk.FailSyncs(0);
    Crash(node, SimEnv::Loss::kPower);
  }

  void Partition() {
    SimNetwork& network = world_.network;
    const std::string one = AnyMachine().host().ip;
    const std::string other = random_.Chance(1, 4) ? namesrv_->host().ip : AnyMachine().host().ip;
    if (one == other) return;
    network.Block(one, other);
    if (random_.Chance(1, 2)) network.Block(other, one);
    ScheduleRepair(time_.Between(200, 3000), [&network, one, other] {
      network.Unblock(one, other);
      network.Unblock(other, one);
    });
  }

  void InjectDiskFault(SimDisk& disk, BrokerNode& slave) {
    switch (random_.Below(3)) {
      case 0:
        disk.SlowSyncs(time_.Between(20, 300));
        return ScheduleRepair(time_.Between(500, 2000), [&disk] { disk.SlowSyncs(Duration(0)); });
      case 1:
        disk.SetQuota(disk.UsedBytes() + random_.Below(64 * 1024));
        return ScheduleRepair(time_.Between(500, 3000), [&disk] { disk.SetQuota(kNoQuota); });
      default:
        // A slave that is down would hit the error during recovery and correctly fail to start.
        if (!slave.up()) return;
        disk.FailSyncs(1);
        sync_failed_.insert(&slave);
        return ScheduleRepair(time_.Between(200, 1500), [this, &slave] { ClearSyncFailure(slave); });
    }
  }

  void Fault() {
    ++fault_count_;
    switch (random_.Below(10)) {
      case 0:
        return CrashMachine(master());
      case 1:
      case 2:
        return CrashMachine(AnySlave());
      case 3:
        namesrv_->Kill(SimEnv::Loss::kPower);
        return StartLater(*namesrv_, time_.Between(300, 5000));
      case 4:
      case 5:
        return Partition();
      case 6:
        (void)world_.network.ResetRandomConnection();
        return;
      case 7: {
        NetworkFaults slow;
        slow.clog_one_in = 10;
        slow.clog_max = milliseconds(200);
        world_.network.SetFaults(slow);
        return ScheduleRepair(time_.Between(500, 2000), [this] { world_.network.SetFaults({}); });
      }
      default: {
        BrokerNode& slave = AnySlave();
        return InjectDiskFault(slave.host().disk, slave);
      }
    }
  }

  void Faults() {
    const MonoTime end = world_.scheduler.now() + kFaultSpan;
    while (world_.scheduler.now() < end && world_.history.findings.empty()) {
      time_.RunFor(time_.Between(200, 1500));
      Fault();
    }
  }

  void ClearFaults() {
    faults_cleared_ = true;
    world_.network.SetFaults({});
    world_.network.RemoveAllFaults();
    for (auto& machine : machines_) {
      SimDisk& disk = machine->host().disk;
      disk.SlowSyncs(Duration(0));
      disk.SetQuota(kNoQuota);
      ClearSyncFailure(*machine);
    }
    for (Node* node : Nodes()) node->Start();
    // Long enough for the master to detect closed connections.
    time_.RunFor(seconds(1));
  }

  // --- final checks

  void End() {
    if (!world_.history.findings.empty()) return;
    ClearFaults();
    if (!replicas_.AwaitCaughtUp(master(), kRecoveryMax, kSlaves)) return;
    if (options_.seed / std::size(kAckPolicies) % 4 == 0) return StopAndVerify();
    caught_up_ = true;
    // Give each disk a different sync latency, so that many writes are in flight at the power loss.
    for (auto& machine : machines_) machine->host().disk.SlowSyncs(time_.Between(5, 60));
    time_.RunFor(time_.Between(300, 900));
    ended_ = true;
    for (auto& machine : machines_) machine->Kill(SimEnv::Loss::kPower);
    sending_ = false;
    time_.RunFor(seconds(3));
    std::vector<StoreImage> images;
    for (auto& machine : machines_) images.push_back(replicas_.ImageOf(*machine, true));
    replicas_.CheckCopies(images, acked_, policy_.copies);
    replicas_.CheckCopies(images, acked_caught_up_, policy_.copies_when_caught_up);
    replicas_.CheckContains(images[0], unreplicated_, "stored without replication");
    for (const StoreImage& image : images) replicas_.CheckAbsent(image, rejected_);
    replicas_.CheckSameLog(images[0], images[1]);
    replicas_.CheckSameLog(images[0], images[2]);
  }

  void StopAndVerify() {
    sending_ = false;
    time_.RunFor(seconds(3));
    if (!replicas_.AwaitCaughtUp(master(), kRecoveryMax, kSlaves)) return;
    ended_ = true;
    replicas_.StopAndVerify(master(), Slaves(), acked_, unreplicated_);
  }

  SimulationReport Report() {
    SimulationReport report = ReportOf(world_);
    report.summary =
        StrCat("quorum ", policy_.name, " sent ", world_.history.messages.size(), " acked ", acked_.size(),
               " acked while caught up ", acked_caught_up_.size(), " unreplicated ", unreplicated_.size(),
               " rejected ", rejected_.size(), " faults ", fault_count_, " steps ", world_.scheduler.steps());
    return report;
  }

  const SimulationOptions options_;
  const AckPolicy& policy_;
  World world_;
  Random random_;
  VirtualTime time_;
  Probe probe_;
  ReplicaChecker replicas_;
  std::unique_ptr<NamesrvNode> namesrv_;
  std::array<std::unique_ptr<BrokerNode>, kMachines> machines_;  // The master first.
  std::set<const BrokerNode*> sync_failed_;  // A sync has failed, with no power loss since.
  bool sending_ = false;
  bool faults_cleared_ = false;
  bool caught_up_ = false;  // All replicas are caught up, and the faults have ended.
  bool ended_ = false;
  uint64_t fault_count_ = 0;
  std::set<uint32_t> acked_;
  std::set<uint32_t> acked_caught_up_;  // While caught_up_.
  std::set<uint32_t> unreplicated_;
  std::set<uint32_t> rejected_;
};

}  // namespace

SimulationReport RunQuorumSimulation(const SimulationOptions& options) { return QuorumRun(options).Run(); }

}  // namespace orbitmq::sim
