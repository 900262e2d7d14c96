// SPDX-License-Identifier: Apache-2.0
#include "test/sim/failover_simulation.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/admin_load.h"
#include "test/sim/checkers/replica.h"
#include "test/sim/failover_load.h"
#include "test/sim/feature_load.h"
#include "test/sim/sick_replicas.h"

namespace orbitmq::sim {
namespace {

using std::chrono::seconds;

constexpr size_t kBrokers = 3;
constexpr uint16_t kControllerPort = 9878;
constexpr Duration kFaultPhase = seconds(25);
constexpr Duration kRecoveryTimeout = seconds(60);
constexpr uint64_t kAnyQuota = uint64_t{1} << 40;

net::AccessOptions AccessOf(FailoverScope scope) {
  if (scope != FailoverScope::kSecured) return {};
  return {.authentication_enabled = true,
          .cluster_key = net::ClusterKey("the cluster key"),
          .initial_user = proto::SessionCredentials{"admin", "admin-password"}};
}

class FailoverRun final {
 public:
  FailoverRun(const SimulationOptions& options, FailoverScope scope)
      : all_features_(scope == FailoverScope::kAllFeatures || scope == FailoverScope::kSecured),
        two_copies_(options.seed % 3 != 0 || scope == FailoverScope::kRepairs),
        sync_flush_(options.seed % 3 != 2),
        world_(options.seed, AccessOf(scope)),
        random_(options.seed * 15'485'863 + 11),
        time_(world_.scheduler, random_),
        probe_(world_),
        checker_(world_.history.findings),
        replicas_(world_, probe_) {
    world_.log.EchoToStderr(options.trace);
    world_.history.seed = options.seed;
    MakeNodes(options.seed % 4 == 0 ? 5 : 3, scope);
    if (scope != FailoverScope::kRepairs) return;
    sick_.emplace(SickReplicas::Dependencies{world_, time_, random_, probe_, brokers_,
                                             std::bind_front(&FailoverLoad::group, &*load_),
                                             std::bind_front(&FailoverRun::Master, this)},
                  options.seed);
    for (auto& broker : brokers_) sick_->Configure(*broker);
  }
  ~FailoverRun() {
    for (Node* node : nodes_) node->Kill(SimEnv::Loss::kProcess);
  }

  SimulationReport Run() {
    for (Node* node : nodes_) node->Start();
    load_->StartPolling();
    bool live = AwaitHealthy();
    if (live) {
      if (sick_) sick_->BeforeLoad();
      load_->Start(Master().address());
      if (all_features_) StartFeatures();
      time_.RunFor(seconds(1));
      if (sick_) sick_->UnderLoad();
      for (const MonoTime end = now() + kFaultPhase;
           !sick_ && now() < end && world_.history.findings.empty();) {
        Fault();
        time_.RunFor(random_.Chance(1, 3) ? time_.Between(0, 200) : time_.Between(200, 2000));
      }
      live = !world_.history.findings.empty() || StopAndVerify();
    }
    SimulationReport report = ReportOf(world_);
    if (!live && world_.history.findings.count() == 1) report.run_status = RunStatus::kLivenessViolation;
    report.summary = StrCat("failover ", sync_flush_ ? "sync " : "async ", two_copies_ ? "min2 " : "min1 ",
                            load_->Summary(), " faults ", fault_count_, " copies destroyed ",
                            destroyed_count_, " steps ", world_.scheduler.steps());
    if (sick_) StrAppend(report.summary, " repair ", sick_->fault_name());
    if (features_) StrAppend(report.summary, features_->Summary(), admin_->Summary());
    return report;
  }

 private:
  MonoTime now() const { return world_.scheduler.now(); }

  void MakeNodes(size_t controller_count, FailoverScope scope) {
    std::vector<Endpoint> controllers;
    std::string peers;
    std::string addresses;
    for (size_t i = 0; i < controller_count; ++i) {
      const Endpoint& at = controllers.emplace_back(Endpoint{StrCat("10.0.0.", i + 1), kControllerPort});
      StrAppend(peers, "n", i, "-", at.ToString(), ";");
      StrAppend(addresses, at.ToString(), ";");
      StrAppend(namesrvs_, at.host, ":", NamesrvNode::kPort, ";");
    }
    for (size_t i = 0; i < controller_count; ++i) {
      const std::string name = StrCat("n", i);
      controllers_.push_back(std::make_unique<NamesrvNode>(world_, NodeSpec{name, controllers[i].host, {}}));
      controller::ControllerOptions options{"sim", peers, name, "/controller"};
      if (scope == FailoverScope::kRepairs) options.new_cluster_brokers = kBrokers;  // Raises the level.
      controllers_.back()->EnableController(options);
      controllers_.back()->host().clock_counts_work = true;  // The election timeout follows the disks.
      nodes_.push_back(controllers_.back().get());
    }
    std::vector<Endpoint> brokers;
    for (size_t i = 0; i < kBrokers; ++i) {
      const NodeSpec spec{StrCat("broker", i + 1), StrCat("10.0.1.", i + 1), {}};
      // Use the host name, which stays the same when the machine's address changes.
      broker::BrokerOptions options =
          SmallBrokerOptions(FailoverLoad::kBrokerName, all_features_ ? spec.name : spec.ip, namesrvs_);
      options.enable_controller_mode = true;
      options.controller_addr = addresses;
      if (scope == FailoverScope::kRepairs) options.initial_format_level = ThisRelease().level_max;
      if (!two_copies_)
        options.written.insert("minInSyncReplicas");  // Pins the minimum at 1; the default rises to 2.
      options.slave_read_enable = true;
      options.access = world_.access;
      if (all_features_) {
        options.broker_ip2 = spec.name;
        options.grpc_server_port = broker::kStandardGrpcPort;
        options.transaction_timeout = options.transaction_check_interval = seconds(2);
        options.transaction_check_max = 1000;  // Keeps the checks from backing off.
      }
      if (!sync_flush_) options.flush_disk_type = store::FlushMode::kAsync;
      brokers_.push_back(std::make_unique<BrokerNode>(world_, spec, options, [](BrokerNode&, bool) {}));
      nodes_.push_back(brokers_.back().get());
      brokers.push_back(brokers_.back()->address());
    }
    load_.emplace(FailoverLoad::Dependencies{world_, time_, random_, probe_, checker_, brokers, controllers});
  }

  void StartFeatures() {
    for (const std::string& topic : FeatureLoad::Topics()) {
      const proto::CreateTopicRequestHeader header{topic, "TBW102", 2, 2, 6};
      probe_.Call(Master().address(), proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, header),
                  [](const Result<proto::Command>&) {});
    }
    time_.RunFor(seconds(1));
    const ClientCredentials user = world_.access.enforced() ? CreateApplicationUser() : ClientCredentials();
    std::vector<Endpoint> grpc;
    for (const auto& node : brokers_) grpc.push_back({node->address().host, broker::kStandardGrpcPort});
    features_.emplace(FeatureLoad::Dependencies{world_, time_, random_, namesrvs_, user, grpc}).Start();
    admin_.emplace(AdminLoad::Dependencies{world_, time_, random_, [this] { return Master().address(); }})
        .Start();
  }

  ClientCredentials CreateApplicationUser() {
    const auto call = [this](int32_t code, const auto& header, const auto& body) {
      proto::Command request = proto::MakeRequest(code, header);
      request.body.emplace_back(proto::EncodeBody(body));
      probe_.Call(Master().address(), std::move(request), [](const Result<proto::Command>&) {});
      time_.RunFor(seconds(1));
    };
    call(proto::RequestCode::kAuthCreateUser, proto::UserRequestHeader{"app"},
         proto::UserInfo{.password = "app-password"});
    const std::vector<proto::PolicyEntryInfo> rights = {{{"Pub", "Sub"}, "Allow", "Topic:*"},
                                                        {{"Sub"}, "Allow", "Group:*"}};
    call(proto::RequestCode::kAuthCreateAcl, proto::AclRequestHeader{"User:app"},
         proto::AclInfo{.policies = {{rights}}});
    return {"app", "app-password"};
  }

  size_t MasterIndex() {
    for (size_t i = 0; i < kBrokers; ++i) {
      if (load_->group().master_address == brokers_[i]->address().ToString()) return i;
    }
    return 0;
  }
  BrokerNode& Master() { return *brokers_[MasterIndex()]; }
  Node& Leader() {
    const auto leads = [this](Node* node) { return node->host().ip == load_->leader().host; };
    return **std::ranges::find_if(nodes_, leads);
  }
  // Picks a node, with a bias towards the master and the controller leader.
  Node& Victim() {
    const uint64_t draw = random_.Below(10);
    if (draw < 4) return Master();
    if (draw < 7) return *brokers_[random_.Below(kBrokers)];
    return draw < 8 ? Leader() : *controllers_[random_.Below(controllers_.size())];
  }

  // Whether all brokers are in sync and all controllers vote, according to a poll made after `since`.
  bool IsHealthy(MonoTime since) const {
    const proto::ReplicasInfo& group = load_->group();
    const auto alive = std::ranges::count(group.in_sync_replicas, true, &proto::ReplicaIdentity::alive);
    for (size_t i = 0; i < controllers_.size(); ++i) {
      if (load_->healthy_since(i) == kNever) return false;
    }
    return load_->group_polled_at() > since && alive == kBrokers && !group.reason;
  }

  bool AwaitHealthy() {
    const MonoTime since = now();
    if (world_.scheduler.RunUntil(since + kRecoveryTimeout, [&] { return IsHealthy(since); })) return true;
    world_.history.findings.Add("liveness",
                                StrCat("the replica group did not recover: ",
                                       proto::EncodeBody(proto::BrokerReplicasInfo{{{"", load_->group()}}})));
    return false;
  }

  // --- faults

  // Schedules the end of a fault. Skipped if ClearFaults has run by then.
  template <class F>
  void ScheduleRepair(Duration time, F fn) {
    time_.After(time, [this, fn = std::move(fn)]() mutable {
      if (!faults_cleared_) fn();
    });
  }

  void StartLater(Node& node, Duration after) {
    ScheduleRepair(after, [this, &node] {
      node.Start();
      if (!node.up()) StartLater(node, seconds(1));  // Its disk is full, or it is still stopping.
    });
  }

  // Waits 4 s after the previous loss, so that a healthy status means recovery rather than an undetected
  // loss.
  bool MayDestroyCopy() {
    if (!two_copies_ || !IsHealthy(destroyed_at_ + seconds(4)) || !std::ranges::all_of(nodes_, &Node::up))
      return false;
    destroyed_at_ = now();
    ++destroyed_count_;
    return true;
  }

  void Crash(Node& node) {
    const bool keeps_all = sync_flush_ || node.kind() == NodeKind::kNamesrv;
    const bool power = random_.Chance(1, 2) && (keeps_all || MayDestroyCopy());
    node.Kill(power ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
    StartLater(node, random_.Chance(1, 3) ? time_.Between(0, 50) : time_.Between(200, 3000));
  }

  static void KillAndWipe(Node& node) {
    node.Kill(SimEnv::Loss::kPower);
    node.host().disk.CloneFrom(SimDisk(0));
  }

  void ReplaceDisk(Node& node) {
    if (!MayDestroyCopy()) return;
    KillAndWipe(node);
    StartLater(node, time_.Between(0, 2000));
  }

  void Block(Node& from, Node& to, Duration span) {
    if (&from == &to) return;
    world_.network.Block(from.host().ip, to.host().ip);
    ScheduleRepair(span, [this, a = from.host().ip, b = to.host().ip] { world_.network.Unblock(a, b); });
  }

  // Partitions a machine from all or some of the others, in one or both directions.
  void Isolate(Node& node) {
    const Duration span = time_.Between(300, 4000);
    const bool all = random_.Chance(2, 3);
    const uint64_t way = random_.Below(4);
    for (Node* other : nodes_) {
      if (!all && random_.Chance(1, 2)) continue;
      if (way != 0) Block(node, *other, span);
      if (way != 1) Block(*other, node, span);
    }
  }

  // Isolates the controller leader and splits the other machines into two sides.
  void Split() {
    const Duration span = time_.Between(1000, 4000);
    std::vector<uint64_t> sides;
    for (Node* node : nodes_) sides.push_back(node == &Leader() ? 2 : random_.Below(2));
    for (size_t from = 0; from < nodes_.size(); ++from) {
      for (size_t to = 0; to < nodes_.size(); ++to) {
        if (sides[from] != sides[to]) Block(*nodes_[from], *nodes_[to], span);
      }
    }
  }

  void InjectDiskFault(SimDisk& disk) {
    if (random_.Chance(1, 4)) {
      disk.SlowLogWrites(time_.Between(5, 200));
      return ScheduleRepair(time_.Between(500, 4000), [&disk] { disk.SlowLogWrites(Duration(0)); });
    }
    if (random_.Chance(1, 2)) {
      disk.SlowSyncs(time_.Between(20, 900));
      return ScheduleRepair(time_.Between(500, 4000), [&disk] { disk.SlowSyncs(Duration(0)); });
    }
    disk.SetQuota(disk.UsedBytes() + random_.Below(16 * 1024));
    ScheduleRepair(time_.Between(500, 3000), [&disk] { disk.SetQuota(kAnyQuota); });
  }

  void ElectRandomReplica() {
    const auto& in_sync = load_->group().in_sync_replicas;
    const proto::ElectMasterRequestHeader header{"sim", FailoverLoad::kBrokerName,
                                                 in_sync[random_.Below(in_sync.size())].broker_id, true};
    probe_.Call(load_->leader(), proto::MakeRequest(proto::RequestCode::kControllerElectMaster, header),
                [](const Result<proto::Command>&) {});
  }

  // A lagging slave restarts with a slow disk. As soon as it joins the in-sync set, all brokers lose power,
  // and that slave restarts first. Random faults almost never produce this sequence.
  void RestartNewestReplicaFirst() {
    BrokerNode& late = *brokers_[(MasterIndex() + 1) % kBrokers];
    const auto in_sync = [&] {
      return std::ranges::count(load_->group().in_sync_replicas, late.address().ToString(),
                                &proto::ReplicaIdentity::broker_address) > 0;
    };
    late.Kill(SimEnv::Loss::kProcess);
    time_.RunFor(seconds(1));
    late.Start();
    late.host().disk.SlowSyncs(time_.Between(100, 400));
    world_.scheduler.RunUntil(now() + seconds(3), in_sync);
    late.host().disk.SlowSyncs(Duration(0));
    for (auto& broker : brokers_) {
      broker->Kill(SimEnv::Loss::kPower);
      StartLater(*broker, broker.get() == &late ? Duration(0) : seconds(3));
    }
  }

  // The master loses power while its slaves have records that it has not flushed. They fail with it, and it
  // restarts first, so that it leads again without those records.
  void PowerOffMasterBehindItsSlaves() {
    BrokerNode& master = Master();
    master.host().disk.SlowLogWrites(time_.Between(20, 200));
    time_.RunFor(time_.Between(200, 600));
    master.host().disk.SlowLogWrites(Duration(0));
    for (auto& broker : brokers_) {
      broker->Kill(SimEnv::Loss::kPower);
      StartLater(*broker, broker.get() == &master ? Duration(0) : time_.Between(0, 4000));
    }
  }

  // One broker loses its unsynced data and restarts before the others, which are only killed.
  void PowerOffOneAndKillOthers() {
    if (!MayDestroyCopy()) return;
    const BrokerNode* powered_off = brokers_[random_.Below(kBrokers)].get();
    for (auto& broker : brokers_) {
      broker->Kill(broker.get() == powered_off ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
      StartLater(*broker, broker.get() == powered_off ? Duration(0) : seconds(3));
    }
  }

  // Blackholes the old address and restarts the broker at a new one, under the same host name.
  void MoveToNewAddress(BrokerNode& broker) {
    if (!broker.up()) return;
    world_.network.BlackholeAddress(broker.host().ip);
    broker.Kill(SimEnv::Loss::kProcess);
    broker.host().ip = StrCat("10.0.2.", fault_count_);
    StartLater(broker, time_.Between(0, 2000));
  }

  // Faults that leave a peer partly reachable rather than dead.
  void NetworkFault(Node& node) {
    switch (random_.Below(3)) {
      case 0:
        return world_.network.BlackholeSomeConnections(node.host().ip);
      case 1:
        world_.network.SetLatency(node.host().ip, time_.Between(100, 1500));
        return ScheduleRepair(time_.Between(1000, 6000),
                              [this, ip = node.host().ip] { world_.network.SetLatency(ip, {}); });
      default:
        return MoveToNewAddress(*brokers_[random_.Chance(1, 2) ? MasterIndex() : random_.Below(kBrokers)]);
    }
  }

  void Fault() {
    ++fault_count_;
    Node& node = Victim();
    if (all_features_ && random_.Chance(1, 4)) return NetworkFault(node);
    const uint64_t draw = random_.Below(22);
    if (draw < 5) return Crash(node);
    if (draw < 9) return Isolate(node);
    if (draw < 10) return Split();
    if (draw < 12) return node.Pause(time_.Between(200, 4000));
    if (draw < 14) return ReplaceDisk(node);
    if (draw < 16) return InjectDiskFault(node.host().disk);
    if (draw < 17) return ElectRandomReplica();
    if (draw < 18) return (void)world_.network.ResetRandomConnection();
    if (draw < 19) {
      node.Stop();
      return StartLater(node, time_.Between(500, 3000));
    }
    if (draw < 20) return sync_flush_ ? RestartNewestReplicaFirst() : PowerOffOneAndKillOthers();
    if (draw < 21) return sync_flush_ ? PowerOffMasterBehindItsSlaves() : Crash(node);
    // Recalls and invisible times cannot be checked if clocks jump. Other scenarios cover clock jumps.
    if (all_features_) return Isolate(Master());
    node.host().skew = time_.Between(-3'600'000, 3'600'000);
    // Restore the clock, because timer messages fall due by the master's clock.
    ScheduleRepair(time_.Between(500, 3000), [&node] { node.host().skew = Duration(0); });
  }

  // --- final checks

  void ClearFaults() {
    faults_cleared_ = true;
    world_.network.RemoveAllFaults();
    for (Node* node : nodes_) {
      node->host().disk.SlowSyncs(Duration(0));
      node->host().disk.SlowLogWrites(Duration(0));
      node->host().disk.SetQuota(kAnyQuota);
      // Advance the clocks so that all timer messages fall due, even those stored while a clock was ahead.
      if (!all_features_ && !sick_) node->host().skew = std::chrono::hours(2);
      world_.scheduler.RunUntil(now() + Node::kStopTimeMax,
                                [node] { return node->state() != Node::State::kStopping; });
      node->Start();
    }
    time_.RunFor(seconds(4));  // The longest pause.
  }

  // Checks that a controller with a wiped disk rejoins automatically. Runs after the faults, because a change
  // of leader would mask a failure to rejoin.
  bool WipedControllerRejoins() {
    Node& follower = *controllers_[controllers_[0].get() == &Leader() ? 1 : 0];
    KillAndWipe(follower);
    follower.Start();
    time_.RunFor(seconds(1));
    return AwaitHealthy();
  }

  // Checks that controllers whose disks stay slow replace their leader. A random disk fault ends by itself,
  // which would mask a failure to elect.
  bool SlowControllersElect() {
    Node& old = Leader();
    const Duration sync = time_.Between(200, 1000);
    for (auto& controller : controllers_) {
      if (random_.Chance(2, 3)) controller->host().disk.SlowSyncs(sync);
    }
    old.Kill(SimEnv::Loss::kProcess);
    const MonoTime killed = now();
    const bool elected = world_.scheduler.RunUntil(
        killed + seconds(60), [&] { return &Leader() != &old && load_->group_polled_at() > killed; });
    if (!elected) world_.history.findings.Add("liveness", "controllers with slow disks elected no leader");
    for (auto& controller : controllers_) controller->host().disk.SlowSyncs(Duration(0));
    old.Start();
    time_.RunFor(seconds(1));
    return elected && AwaitHealthy();
  }

  void FinishFeatures() {
    features_->StopProducing();
    admin_->Stop();
    // The lock on an ordered queue can take a minute to expire.
    for (int i = 0; i < 120 && !features_->AllRequiredDelivered(); ++i) time_.RunFor(seconds(1));
    time_.RunFor(seconds(13));  // Long enough for a lost recall or ack to cause a delivery.
    features_->Finish();
    admin_->Check();
  }

  // Returns false on a liveness failure.
  bool StopAndVerify() {
    ClearFaults();
    if (!AwaitHealthy() || !WipedControllerRejoins()) return false;
    if (random_.Chance(1, 3) && !SlowControllersElect()) return false;
    const size_t acked = load_->acked().size();
    if (!world_.scheduler.RunUntil(now() + seconds(5), [&] { return load_->acked().size() > acked; })) {
      world_.history.findings.Add("liveness", "no send was acknowledged after the faults ended");
      return false;
    }
    load_->Stop();
    if (all_features_) FinishFeatures();
    time_.RunFor(seconds(4));
    if (!AwaitHealthy()) return false;
    // Kill the controllers first, or stopping the master would trigger an election.
    for (auto& controller : controllers_) controller->Kill(SimEnv::Loss::kProcess);
    BrokerNode& master = Master();
    if (!replicas_.AwaitCaughtUp(master, kRecoveryTimeout, kBrokers - 1)) return false;
    std::vector<BrokerNode*> slaves;
    for (auto& broker : brokers_) {
      if (broker.get() != &master) slaves.push_back(broker.get());
    }
    replicas_.StopAndVerify(master, slaves, load_->acked(), {});
    checker_.CheckFinalState(replicas_.ImageOf(master, false), load_->epochs_of(MasterIndex()),
                             FailoverLoad::kTopic);
    return true;
  }

  const bool all_features_;
  const bool two_copies_;
  const bool sync_flush_;
  World world_;
  Random random_;
  VirtualTime time_;
  std::optional<FailoverLoad> load_;  // Outlives the probe, which holds its callbacks.
  Probe probe_;
  FailoverChecker checker_;
  ReplicaChecker replicas_;
  std::optional<SickReplicas> sick_;  // Outlives the brokers, which use its bucket.
  std::vector<std::unique_ptr<NamesrvNode>> controllers_;
  std::vector<std::unique_ptr<BrokerNode>> brokers_;
  std::vector<Node*> nodes_;
  std::string namesrvs_;
  std::optional<FeatureLoad> features_;
  std::optional<AdminLoad> admin_;
  bool faults_cleared_ = false;
  MonoTime destroyed_at_ = MonoTime{} - seconds(60);
  int fault_count_ = 0;
  int destroyed_count_ = 0;
};

}  // namespace

SimulationReport RunFailoverSimulation(const SimulationOptions& options, FailoverScope scope) {
  return FailoverRun(options, scope).Run();
}

}  // namespace orbitmq::sim
