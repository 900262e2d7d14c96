// SPDX-License-Identifier: Apache-2.0
#include "test/sim/lite/lite_simulation.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/lite/lite_load.h"
#include "test/sim/sim_object_store.h"
#include "test/sim/tiered/archive_image.h"

namespace orbitmq::sim {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class LiteRun final {
 public:
  explicit LiteRun(const SimulationOptions& options)
      : seed_(options.seed), cluster_(options, Spec()), clients_(cluster_) {
    bucket_.emplace(cluster_.world().scheduler);
  }
  ~LiteRun() { clients_.env.MarkKilled(); }

  SimulationReport Run() {
    static constexpr Episode kFaults[] = {{"failover", &LiteRun::FailOver},
                                          {"outage", &LiteRun::RestartAll},
                                          {"deposed", &LiteRun::DeposeMaster},
                                          {"network", &LiteRun::PartitionClients},
                                          {"disks", &LiteRun::FillDisks}};
    static constexpr Episode kRemovals[] = {{"expire", &LiteRun::ExpireIdle},
                                            {"forget", &LiteRun::ForgetAll},
                                            {"delete", &LiteRun::RecreateParent}};
    Start();
    RunFault(kFaults[seed_ % std::size(kFaults)], loads_.back());
    RunEpisode(kRemovals[seed_ % std::size(kRemovals)], loads_.front());
    RunFault(kFaults[random().Below(3)], loads_.front());  // One that makes a master recover the pop state.
    for (LiteLoad& load : loads_) {
      for (LiteConsumers& group : load.groups()) group.SubscribeToTheRest();
    }
    Drain();
    for (LiteLoad& load : loads_) {
      for (const auto& [name, sent] : load.messages()) AwaitAgreement(load, name);
    }
    SimulationReport report = ReportOf(cluster_.world());
    for (const auto& [name, count] : clients_.counts) StrAppend(summary_, " ", name, " ", count);
    report.summary = StrCat(summary_, " steps ", cluster_.world().scheduler.steps());
    return report;
  }

 private:
  static constexpr int64_t kSegmentBytes = 72 << 10;
  static constexpr hours kRetention{10};
  static constexpr char kFillerTopic[] = "filler";

  struct Episode {
    const char* name;
    void (LiteRun::*run)(LiteLoad&);
  };
  struct Range {
    int64_t min = 0;
    int64_t max = 0;
    bool operator==(const Range&) const = default;
  };

  Random& random() { return cluster_.random(); }
  bool OneIn(uint64_t count, std::string_view choice) const {
    return StableDraw(seed_, 0, choice) % count == 0;
  }
  void RunBetween(int64_t low_ms, int64_t high_ms) {
    cluster_.RunFor(cluster_.time().Between(low_ms, high_ms));
  }

  GroupClusterSpec Spec() {
    GroupClusterSpec spec{.groups = 0, .controllers = !single_};
    spec.install = [this](Node& node) {
      if (node.kind() == NodeKind::kBroker)
        Configure(static_cast<BrokerNode&>(node).options_for_next_start());
    };
    if (secured_) {
      spec.access = {.authentication_enabled = true,
                     .cluster_key = net::ClusterKey("the cluster key"),
                     .initial_user = proto::SessionCredentials{"admin", "admin-password"}};
    }
    return spec;
  }

  void Configure(broker::BrokerOptions& options) {
    options.enable_lmq = options.enable_multi_dispatch = true;
    options.remove_expired_lmq_files = OneIn(2, "files");
    options.lite_expiration_min = seconds(1);
    options.mapped_file_size_commit_log = kSegmentBytes;
    options.mapped_file_size_consume_queue = 20 * 20;
    options.max_message_size = 8 << 10;
    options.file_reserved_time = kRetention.count();
    if (!tiered_) return;
    // Lite queues need the local log, so they are forgotten while the archive still has their parent.
    options.tiered_store_url = "s3://bucket/sim";
    options.open_bucket = bucket_->opener();
    options.tiered_store_file_reserved_time = 10 * kRetention.count();
    if (OneIn(2, "size")) options.retention_bytes = 1;
  }

  void Start() {
    cluster_.StartAnotherGroup();
    if (seed_ % 7 == 6) cluster_.StartAnotherGroup();
    summary_ = StrCat("lite ", single_ ? "single" : StrCat("groups ", cluster_.groups().size()),
                      secured_ ? " secured" : "", tiered_ ? " tiered" : "");
    cluster_.AwaitHealthy();
    const proto::Command raise = proto::MakeRequest(
        proto::RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{proto::kLiteFormatLevel});
    Eventually("the format level is not raised", [&] {
      const Endpoint to = single_ ? cluster_.groups().front().master->address()
                                  : Endpoint{cluster_.AwaitLeader().host().ip, GroupCluster::kControllerPort};
      const auto call = [&](auto done) {
        cluster_.probe().Call(to, raise, net::ExpectSuccess(std::move(done)));
      };
      return std::string(cluster_.AwaitResult<Done>(call).status().text());
    });
    if (secured_) CreateUser();
    cluster_.PutConsumerGroup(GroupCluster::kReaderGroup);
    for (ElectedGroup& group : cluster_.groups()) {
      cluster_.PutTopic(group, kFillerTopic, 1);
      loads_.emplace_back(clients_, group).SendAndWait(kBlockedLiteTopic);
    }
    clients_.healthy_since = cluster_.now();
  }

  // The user has no right that names a lite queue.
  void CreateUser() {
    const proto::UserInfo user{.password = LiteClientHost::kPassword, .username = LiteClientHost::kUser};
    proto::Command request =
        proto::MakeRequest(proto::RequestCode::kAuthCreateUser, proto::UserRequestHeader{user.username});
    request.body.emplace_back(proto::EncodeBody(user));
    cluster_.CallMaster(cluster_.groups().front(), request);
    proto::AclInfo acl{.subject = StrCat("User:", user.username)};
    acl.policies.emplace_back().entries = {{{"Pub", "Sub"}, "Allow", StrCat("Topic:", kLiteParent)},
                                           {{"Sub"}, "Allow", "Group:*"}};
    request = proto::MakeRequest(proto::RequestCode::kAuthCreateAcl, proto::AclRequestHeader{acl.subject});
    request.body.emplace_back(proto::EncodeBody(acl));
    cluster_.CallMaster(cluster_.groups().front(), request);
  }

  // Waits until `problem` returns an empty string.
  void Eventually(std::string_view failure, const std::function<std::string()>& problem) {
    for (const MonoTime end = cluster_.now() + seconds(90); !cluster_.failed();
         cluster_.RunFor(Millis(500))) {
      const std::string text = problem();
      if (text.empty()) return;
      if (cluster_.now() > end) cluster_.Report("liveness", StrCat(failure, ": ", text));
    }
  }

  // Waits until all replicas that are up have the same offsets for the lite topic, and `expected` holds.
  void AwaitReplicas(LiteLoad& load, const std::string& name, std::string_view verb,
                     bool (*expected)(Range)) {
    const QueueKey queue{LiteQueueName(kLiteParent, name), 0};
    Eventually(StrCat("the replicas do not ", verb, " ", name), [&] {
      std::vector<Range> ranges;
      std::string text;
      for (BrokerNode* replica : load.replicas().replicas) {
        if (!replica->up()) continue;
        ranges.push_back({cluster_.QueueStart(*replica, queue), cluster_.QueueEnd(*replica, queue)});
        StrAppend(text, replica->name(), " has ", ranges.back().min, "..", ranges.back().max, " ");
      }
      const auto good = [&](Range range) { return range == ranges.front() && expected(range); };
      return std::ranges::all_of(ranges, good) ? std::string() : text;
    });
  }

  void AwaitAgreement(LiteLoad& load, const std::string& name) {
    AwaitReplicas(load, name, "agree on", [](Range) { return true; });
  }

  bool CheckProgress() {
    cluster_.RunFor(Millis(200));
    return std::ranges::count_if(loads_, &LiteLoad::CheckProgress) > 0;
  }

  void Drain() {
    for (const MonoTime end = cluster_.now() + seconds(90); !cluster_.failed() && CheckProgress();) {
      if (cluster_.now() > end) cluster_.Report("liveness", "the consumers do not finish");
    }
    for (LiteLoad& load : loads_) {
      for (LiteConsumers& group : load.groups()) group.ReadDeadLetters();
    }
  }

  void RunEpisode(const Episode& episode, LiteLoad& load) {
    if (cluster_.failed()) return;
    StrAppend(summary_, " ", episode.name);
    cluster_.world().log.Add(StrCat("episode ", episode.name, " strikes ", load.replicas().name));
    clients_.healthy_since = kNever;
    (this->*episode.run)(load);
    for (LiteLoad& each : loads_) each.set_active(false);
    cluster_.AwaitHealthy();
    // A delivery whose response was lost may still be invisible.
    clients_.healthy_since = cluster_.now() + LiteConsumers::kInvisibleTimeMax;
  }

  void RunFault(const Episode& fault, LiteLoad& load) {
    for (LiteLoad& each : loads_) each.set_active(true);
    for (int64_t i = random().Between(5, 15); i > 0; --i) CheckProgress();
    if (tiered_) FillSegment(load);
    if (!cluster_.failed()) load.Seek();
    AwaitLogWrite(load, seconds(1));
    RunEpisode(fault, load);
    for (const auto& [name, sent] : load.messages()) load.SendAndWait(name);
    Drain();
    load.CheckSeek();
  }

  // Returns while the master is replicating one of its next records, if that comes soon enough.
  void AwaitLogWrite(LiteLoad& load, Duration timeout) {
    SimDisk& disk = load.replicas().master->host().disk;
    int64_t left = random().Between(0, 6);
    disk.SetObserver([&left](const SimDisk::Operation& operation) {
      if (operation.kind == SimDisk::Operation::Kind::kSync && SegmentOfPath(operation.path)) --left;
    });
    cluster_.Await(timeout, [&left] { return left <= 0; });
    disk.SetObserver({});
    cluster_.RunFor(std::chrono::microseconds(random().Below(2000)));
  }

  void TakeDown(BrokerNode& broker) {
    const uint64_t draw = random().Below(4);
    cluster_.world().log.Add(StrCat(broker.name(), draw == 0   ? " stops"
                                                   : draw == 1 ? " is killed"
                                                               : " loses power"));
    if (draw > 0) return broker.Kill(draw == 1 ? SimEnv::Loss::kProcess : SimEnv::Loss::kPower);
    broker.Stop();
    cluster_.Await(Node::kStopTimeMax, [&] { return broker.state() == Node::State::kDown; });
  }

  void StartAll(LiteLoad& load) {
    for (BrokerNode* replica : load.replicas().replicas) replica->Start();
  }

  void FailOver(LiteLoad& load) {
    BrokerNode& master = *load.replicas().master;
    TakeDown(master);
    if (!single_) cluster_.AwaitSuccessor(load.replicas(), master);
    RunBetween(0, 1500);
    master.Start();
  }

  void RestartAll(LiteLoad& load) {
    for (BrokerNode* replica : load.replicas().replicas) TakeDown(*replica);
    RunBetween(0, 1000);
    StartAll(load);
  }

  void DeposeMaster(LiteLoad& load) {
    if (single_) return RestartAll(load);
    BrokerNode& deposed = *load.replicas().master;
    std::vector<Node*> others(cluster_.namesrvs().begin(), cluster_.namesrvs().end());
    for (BrokerNode* slave : load.replicas().Slaves()) others.push_back(slave);
    SimNetwork& network = cluster_.world().network;
    for (Node* other : others) {
      network.Block(deposed.host().ip, other->host().ip);
      network.Block(other->host().ip, deposed.host().ip);
    }
    cluster_.AwaitSuccessor(load.replicas(), deposed);
    RunBetween(1000, 4000);
    network.RemoveAllFaults();
  }

  void PartitionClients(LiteLoad& load) {
    SimNetwork& network = cluster_.world().network;
    std::string from = clients_.host.ip;
    std::string to = load.replicas().master->host().ip;
    if (random().Chance(2, 3)) std::swap(from, to);
    network.Block(from, to);
    RunBetween(300, 3000);
    for (int i = 0; i < 10; ++i) (void)network.ResetRandomConnection();
    network.RemoveAllFaults();
  }

  void OccupyDisks(LiteLoad& load, uint64_t percent) {
    for (BrokerNode* replica : load.replicas().replicas) replica->host().disk.OccupyPercent(percent);
  }

  void FillDisks(LiteLoad& load) {
    OccupyDisks(load, random().Between(91, 95));
    RunBetween(2000, 4000);
    OccupyDisks(load, 0);
    cluster_.RunFor(seconds(1));  // Until the next disk check.
  }

  void FillSegment(LiteLoad& load) {
    const std::string body(7000, 'x');
    for (int64_t bytes = 0; bytes < kSegmentBytes; bytes += std::ssize(body))
      cluster_.CallMaster(load.replicas(), SendToFirstQueue(kFillerTopic, body));
  }

  void AdvanceClocks(Duration time) {
    cluster_.world().log.Add(StrCat("advancing all clocks by ", time / seconds(60), " min"));
    cluster_.AdvanceAllClocks(time);
    clients_.host.skew += time;
  }

  void AllowRemoval(LiteLoad& load, const std::string& name) {
    for (auto& [number, message] : load.messages().at(name)) message.removable = true;
  }

  void AwaitRemoval(LiteLoad& load, const std::string& name) {
    AwaitReplicas(load, name, "empty", [](Range range) { return range.min == range.max; });
    for (auto& [number, message] : load.messages().at(name)) message.removed_at = cluster_.now();
  }

  // A slave may miss the removal that is about to happen, or the master may fail during it.
  void DisturbRemoval(LiteLoad& load) {
    const uint64_t draw = random().Below(4);
    if (draw == 0 && !single_) TakeDown(*load.replicas().Slaves()[random().Below(2)]);
    if (draw != 1) return;
    AwaitLogWrite(load, seconds(12));
    FailOver(load);
  }

  void ExpireIdle(LiteLoad& target) {
    AdvanceClocks(LiteLoad::kExpiration * 2 / 3);
    std::map<std::string, bool> idle;
    for (const auto& [name, sent] : target.messages()) {
      idle[name] = name == "t1" || random().Chance(1, 3);
      for (LiteLoad& load : loads_) idle[name] ? AllowRemoval(load, name) : load.SendAndWait(name);
    }
    AdvanceClocks(LiteLoad::kExpiration * 2 / 3);
    DisturbRemoval(target);
    for (const auto& [name, expires] : idle) {
      if (expires) AwaitRemoval(target, name);
    }
    for (const auto& [name, expires] : idle) {
      if (!expires &&
          cluster_.QueueStart(*target.replicas().master, {LiteQueueName(kLiteParent, name), 0}) > 0)
        cluster_.Report("lite-expiry", StrCat(name, " has expired although it is not idle"));
    }
    if (random().Chance(1, 3)) {
      StartAll(target);
      cluster_.AwaitHealthy();
      DisturbRemoval(target);
    }
    // The log still has its messages, which a restart or a returning replica replays.
    if (random().Chance(2, 3))
      AwaitReplicas(target, "t1", "forget", [](Range range) { return range.max == 0; });
    ReuseNames(target);
  }

  void ForgetAll(LiteLoad& target) {
    FillSegment(target);
    for (LiteLoad& load : loads_) {
      // A slow consumer may have sent one back since the last drain, and retention is about to delete it.
      for (LiteConsumers& group : load.groups()) group.ReadDeadLetters();
      for (const auto& [name, sent] : load.messages()) AllowRemoval(load, name);
    }
    AdvanceClocks(2 * kRetention);
    OccupyDisks(target, 86);  // Only disk pressure starts retention.
    DisturbRemoval(target);
    for (const auto& [name, sent] : target.messages()) AwaitRemoval(target, name);
    // Otherwise new messages race with the forgetting.
    if (random().Chance(2, 3)) {
      for (const auto& [name, sent] : target.messages())
        AwaitReplicas(target, name, "forget", [](Range range) { return range.max == 0; });
      for (LiteConsumers& group : target.groups()) group.checker().OnForgotten();
    }
    ReuseNames(target);
    // Retention is local, so a replica that was down has yet to delete the messages.
    for (const auto& [name, sent] : target.messages()) AwaitAgreement(target, name);
    OccupyDisks(target, 0);
  }

  void RecreateParent(LiteLoad& load) {
    if (random().Chance(1, 3) && !single_) TakeDown(*load.replicas().Slaves().front());
    for (const auto& [name, sent] : load.messages()) {
      load.SendAndWait(name);  // It may be in flight during the deletion.
      AllowRemoval(load, name);
    }
    cluster_.CallMaster(load.replicas(), proto::MakeRequest(proto::RequestCode::kDeleteTopicInBroker,
                                                            proto::DeleteTopicRequestHeader{kLiteParent}));
    for (auto& [name, sent] : load.messages()) {
      for (auto& [number, message] : sent) message.removed_at = cluster_.now();
    }
    for (LiteConsumers& group : load.groups()) group.checker().OnForgotten();
    if (random().Chance(1, 3)) {
      StartAll(load);
      FailOver(load);
    }
    load.CreateParent();
    ReuseNames(load);
  }

  // One lite topic grows past its old offsets, so that a leftover committed offset would skip messages.
  void ReuseNames(LiteLoad& load) {
    for (size_t i = load.messages().at("t1").size() + 1; i > 0; --i) load.SendAndWait("t1");
    StartAll(load);
    if (random().Chance(1, 4)) RestartAll(load);  // The saved offset tables may predate the removal.
  }

  const uint64_t seed_;
  const bool single_ = seed_ % 7 == 5;
  const bool secured_ = OneIn(4, "secured");
  const bool tiered_ = OneIn(5, "tiered");
  std::optional<SimBucket> bucket_;  // Outlives the brokers.
  GroupCluster cluster_;
  LiteClientHost clients_;
  std::deque<LiteLoad> loads_;
  std::string summary_;
};

}  // namespace

SimulationReport RunLiteSimulation(const SimulationOptions& options) { return LiteRun(options).Run(); }

}  // namespace orbitmq::sim
