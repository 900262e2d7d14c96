// SPDX-License-Identifier: Apache-2.0
#include "test/sim/tiered/tiered_simulation.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/stubs/stub_call.h"
#include "store/api/archive.h"
#include "store/api/packed_batch.h"
#include "test/sim/sim_object_store.h"
#include "test/sim/tiered/archive_image.h"
#include "test/sim/tiered/tiered_load.h"

namespace orbitmq::sim {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class TieredRun final {
 public:
  explicit TieredRun(const SimulationOptions& options) : seed_(options.seed), cluster_(options, Spec()) {
    bucket_.emplace(cluster_.world().scheduler);
    RepairBucket();
  }

  SimulationReport Run() {
    static constexpr Episode kEpisodes[] = {{"outage", &TieredRun::InterruptBucket},
                                            {"crashes", &TieredRun::CrashDuringRequests},
                                            {"deposed", &TieredRun::DeposeMaster, true},
                                            {"new-replica", &TieredRun::ReplaceSlave, true},
                                            {"disks", &TieredRun::FillDisks}};
    Start();
    std::string summary =
        StrCat("tiered ", single_ ? "single" : StrCat("groups ", loads_.size()), secured_ ? " secured" : "",
               async_ ? " async" : "", forcibly_ ? " forcibly" : "");
    for (int i = 0; i < 3 && !cluster_.failed(); ++i) {
      const Episode* episode = &kEpisodes[(i == 0 ? seed_ : random().Next()) % std::size(kEpisodes)];
      if (single_ && episode->needs_slaves) episode = &kEpisodes[1];
      TieredLoad& load = loads_[random().Below(loads_.size())];
      StrAppend(summary, " ", episode->name);
      cluster_.world().log.Add(StrCat("episode ", episode->name, " strikes ", load.group().name));
      bucket_->behavior.fault_percent = random().Below(25);
      bucket_->behavior.latency_max = random().Chance(1, 3) ? kLatencyMax : Millis(30);
      (this->*episode->run)(load);
      RepairBucket();
      cluster_.AwaitHealthy();
      AwaitUploads(load.group());
      CheckReplica(load, AnyOf(load.group().replicas));
    }
    Finish();
    SimulationReport report = ReportOf(cluster_.world());
    report.summary = StrCat(summary, " acked ", counts_.acked, " archive pulls ", counts_.archive_pulls,
                            " pops ", counts_.archive_pops, " seeks ", counts_.seeks, " send-backs ",
                            counts_.send_backs, " lost segments ", lost_segments_, " requests ",
                            bucket_->history.size(), " steps ", cluster_.world().scheduler.steps());
    return report;
  }

 private:
  static constexpr int64_t kSegmentBytes = ArchiveChecker::kSegmentBytes;
  static constexpr Millis kLatencyMax{400};
  static constexpr Millis kLatenessMax{8000};
  static constexpr hours kClockStep{3};  // The second step expires a message with the short retention.

  struct Episode {
    const char* name;
    void (TieredRun::*run)(TieredLoad&);
    bool needs_slaves = false;
  };

  Random& random() { return cluster_.random(); }
  bool OneIn(uint64_t count, std::string_view choice) const {
    return StableDraw(seed_, 0, choice) % count == 0;
  }
  BrokerNode& AnyOf(const std::vector<BrokerNode*>& nodes) { return *nodes[random().Below(nodes.size())]; }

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
    options.mapped_file_size_commit_log = kSegmentBytes;
    options.max_message_size = 8 << 10;
    options.retention_bytes = random().Between(1, 2 * kSegmentBytes);
    options.slave_read_enable = true;
    options.clean_file_forcibly_enable = forcibly_;
    if (async_) options.flush_disk_type = store::FlushMode::kAsync;
    options.tiered_store_url = "s3://bucket/sim";
    options.open_bucket = bucket_->opener();
    options.tiered_store_file_reserved_time = TieredLoad::kLongRetention.count();
    options.tiered_store_delete_delay = OneIn(3, "delay") ? 1 : 0;
    options.tiered_store_cache_bytes = random().Chance(2, 3) ? kSegmentBytes * 2 : 16 << 20;
  }

  void Start() {
    cluster_.StartAnotherGroup();
    if (seed_ % 7 == 6) cluster_.StartAnotherGroup();
    cluster_.AwaitHealthy();
    for (ElectedGroup& group : cluster_.groups()) loads_.emplace_back(cluster_, group, counts_);
    cluster_.RunFor(cluster_.time().Between(0, 6000));
    const int32_t level = seed_ % 2 == 0 ? store::kArchiveFormatLevel : store::kPackedBatchFormatLevel;
    const proto::Command raise = proto::MakeRequest(proto::RequestCode::kRaiseFormatLevel,
                                                    proto::RaiseFormatLevelRequestHeader{level});
    Eventually("the format level is not raised", [&] { return std::string(CallLeader(raise).text()); });
    cluster_.RunFor(seconds(8));
    for (ElectedGroup& group : cluster_.groups()) AwaitUploads(group);
  }

  // Calls the controllers' leader, or the single broker.
  Status CallLeader(const proto::Command& request) {
    const Endpoint to = single_ ? cluster_.groups().front().master->address()
                                : Endpoint{cluster_.AwaitLeader().host().ip, GroupCluster::kControllerPort};
    return Call(to, request);
  }

  Status Call(const Endpoint& to, const proto::Command& request) {
    const auto call = [&](auto done) {
      cluster_.probe().Call(to, request, net::ExpectSuccess(std::move(done)));
    };
    return cluster_.AwaitResult<Done>(call).status();
  }

  // Waits until `problem` returns an empty string.
  template <class Problem>
  void Eventually(std::string_view failure, Problem problem) {
    for (const MonoTime end = cluster_.now() + seconds(90); !cluster_.failed();
         cluster_.RunFor(Millis(500))) {
      const std::string text = problem();
      if (text.empty()) return;
      if (cluster_.now() > end) cluster_.Report("liveness", StrCat(failure, ": ", text));
    }
  }

  void AwaitUploads(ElectedGroup& group) {
    Eventually("the uploads do not catch up", [&] {
      const auto [catalog, last_segment] = ReadArchiveImage(*group.master);
      if (catalog.exists() && catalog.end.value >= last_segment) return std::string();
      return StrCat(group.master->name(), " is at ", catalog.end.value, " of ", last_segment);
    });
  }

  void AwaitShortLog(BrokerNode& broker) {
    Eventually("archived segments stay on the disk", [&] {
      // retentionBytes keeps up to three, and the next one is preallocated.
      const auto segments = LocalSegments(broker);
      return segments.size() <= 4 ? std::string() : StrCat(broker.name(), " has ", segments.begin()->second);
    });
  }

  void CheckReplica(TieredLoad& load, BrokerNode& replica) {
    const int64_t missing = load.ReadAll(replica);
    const int64_t reported = ReadArchiveImage(replica).catalog.gap_bytes / kSegmentBytes;
    lost_segments_ = std::max(lost_segments_, missing);
    if (missing <= reported && (reported == 0 || load.checker().any_excused())) return;
    cluster_.Report("gap", StrCat(replica.name(), " lacks ", missing, " segments and reports ", reported));
  }

  void RepairBucket() {
    bucket_->behavior = {.deadline = seconds(5),
                         .lateness_max = kLatenessMax,
                         .page_objects_max = 8,
                         .short_pages = true,
                         .listing_lag = listing_lag_};
  }

  void BeginOutage(const std::vector<BrokerNode*>& hosts) {
    for (BrokerNode* host : hosts)
      bucket_->behavior.outages[host->name()] = static_cast<BucketFault>(random().Between(1, 4));
  }

  // Lets `time` pass, during which messages may be removed or expire. The group must have a master.
  void RunWithRemovals(TieredLoad& load, Duration time) {
    const Duration before = time * random().Between(0, 100) / 100;
    cluster_.RunFor(before);
    if (random().Chance(1, 2)) load.EmptyTopic();
    if (random().Chance(1, 2)) AdvanceClocks(kClockStep);
    cluster_.RunFor(time - before);
  }

  void AdvanceClocks(hours time) {
    cluster_.world().log.Add(StrCat("advancing all clocks by ", time.count(), " h"));
    cluster_.AdvanceAllClocks(time);
  }

  // Returns while a Put or a Delete is in flight or has just completed, if one comes soon.
  void AwaitBucketChange() {
    const auto& history = bucket_->history;
    cluster_.Await(seconds(5), [&, seen = history.size()]() mutable {
      if (seen == history.size()) return false;
      const BucketRequest& request = history[seen++];
      if (request.operation == BucketOperation::kDelete) return true;
      return request.operation == BucketOperation::kPut &&
             (request.key.ends_with("manifest") || random().Chance(1, 6));
    });
    cluster_.RunFor(cluster_.time().Between(0, 2 * bucket_->behavior.latency_max.count()));
  }

  void InterruptBucket(TieredLoad& load) {
    // The probe backs off from a broker that was down, and repeats its last error meanwhile.
    for (ElectedGroup& group : cluster_.groups()) {
      const proto::Command request = net::BareRequest(proto::RequestCode::kGetServerVersion);
      Eventually("the master is unreachable",
                 [&] { return std::string(Call(group.master->address(), request).text()); });
    }
    const Duration time = cluster_.time().Between(10'000, 25'000);
    for (TieredLoad& each : loads_) each.ExpectSendsToSucceedUntil(cluster_.now() + time);
    BeginOutage(random().Chance(1, 2) ? load.group().replicas : std::vector{load.group().master});
    RunWithRemovals(load, time);
  }

  void CrashDuringRequests(TieredLoad& load) {
    ElectedGroup& group = load.group();
    for (int i = 0; i < 2; ++i) {
      RunWithRemovals(load, cluster_.time().Between(0, 2000));
      AwaitBucketChange();
      const auto victims = random().Chance(1, 3) ? group.replicas : std::vector{group.master};
      const bool survives_power_loss = !async_ || victims.size() < group.replicas.size();
      for (BrokerNode* victim : victims) {
        const uint64_t draw = random().Below(4);
        if (draw == 0) victim->Stop();
        if (draw > 0)
          victim->Kill(draw > 1 && survives_power_loss ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
      }
      cluster_.RunFor(cluster_.time().Between(0, 3000));
      for (BrokerNode* victim : victims) {
        cluster_.Await(Node::kStopTimeMax, [victim] { return victim->state() == Node::State::kDown; });
        victim->Start();
      }
      cluster_.AwaitHealthy();
    }
  }

  void Restart(BrokerNode& broker) {
    cluster_.world().log.Add(StrCat("restarting ", broker.name()));
    broker.Kill(!async_ && random().Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
    cluster_.RunFor(cluster_.time().Between(0, 2000));
    broker.Start();
  }

  void DeposeMaster(TieredLoad& load) {
    ElectedGroup& group = load.group();
    RunWithRemovals(load, seconds(1));
    AwaitBucketChange();
    BrokerNode& deposed = *group.master;
    std::vector<Node*> others(cluster_.namesrvs().begin(), cluster_.namesrvs().end());
    for (BrokerNode* slave : group.Slaves()) others.push_back(slave);
    SimNetwork& network = cluster_.world().network;
    for (Node* other : others) {
      network.Block(deposed.host().ip, other->host().ip);
      network.Block(other->host().ip, deposed.host().ip);
    }
    if (random().Chance(1, 2)) deposed.Pause(cluster_.time().Between(2000, 10'000));
    cluster_.AwaitSuccessor(group, deposed);
    RunWithRemovals(load, cluster_.time().Between(2000, 15'000));
    network.RemoveAllFaults();
  }

  void ReplaceSlave(TieredLoad& load) {
    ElectedGroup& group = load.group();
    BrokerNode& slave = AnyOf(group.Slaves());
    slave.Kill(SimEnv::Loss::kPower);
    const bool wipe = random().Chance(1, 2);
    cluster_.world().log.Add(StrCat(slave.name(), wipe ? " has lost its disk" : " is away"));
    if (wipe) slave.host().disk.CloneFrom(SimDisk(0));
    RunWithRemovals(load, wipe ? seconds(3) : seconds(20));
    slave.Start();
    if (random().Chance(1, 2)) {  // Interrupt its catch-up.
      cluster_.Await(seconds(2), [&, writes = slave.host().disk.counters().writes + random().Below(60)] {
        return slave.host().disk.counters().writes > writes;
      });
      Restart(random().Chance(2, 3) ? slave : *group.master);
    }
    cluster_.AwaitHealthy();
    Eventually("the new replica is not elected", [&] {
      const auto& members = group.state.in_sync_replicas;
      const auto member =
          std::ranges::find(members, slave.address().ToString(), &proto::ReplicaIdentity::broker_address);
      if (group.master == &slave) return std::string();
      if (member == members.end()) return std::string("it is not in sync");
      const proto::ElectMasterRequestHeader header{"sim", group.name, member->broker_id, true};
      return CallLeader(proto::MakeRequest(proto::RequestCode::kControllerElectMaster, header)).ToString();
    });
  }

  void FillDisks(TieredLoad& load) {
    ElectedGroup& group = load.group();
    BeginOutage(group.replicas);
    const auto victims = random().Chance(2, 3) ? group.replicas : std::vector{&AnyOf(group.replicas)};
    const int64_t archived_end = ReadArchiveImage(*group.master).catalog.end.value;
    RunWithRemovals(load, cluster_.time().Between(1000, 6000));
    const uint64_t occupied_percent = random().Between(83, 89);
    for (BrokerNode* victim : victims) {
      SimDisk& disk = victim->host().disk;
      disk.SetSpaceLimit(disk.UsedBytes() * 40);
      disk.OccupyPercent(occupied_percent);
      disk.SetObserver([this, &load, archived_end](const SimDisk::Operation& operation) {
        if (!forcibly_ || operation.kind != SimDisk::Operation::Kind::kRemove) return;
        const auto segment = SegmentOfPath(operation.path);
        if (segment && *segment >= archived_end) load.checker().ExcuseSegment(*segment);
      });
    }
    cluster_.RunFor(cluster_.time().Between(4000, 12'000));
    if (random().Chance(1, 3)) Restart(*group.master);
    RepairBucket();
    AwaitUploads(group);
    for (BrokerNode* victim : victims) {
      victim->host().disk.OccupyPercent(0);
      victim->host().disk.SetSpaceLimit(uint64_t{1} << 40);
    }
    cluster_.RunFor(seconds(2));  // Until the next disk check.
    for (BrokerNode* victim : victims) victim->host().disk.SetObserver({});
  }

  // Whether a listing may have missed the object, which then remains until its whole segment expires.
  bool MayBeOverlooked(const std::string& key) const {
    MonoTime listed_from{};
    for (const BucketRequest& request : bucket_->history) {
      if (request.operation == BucketOperation::kPut && request.key == key) {
        const Millis lateness = request.fault == BucketFault::kApplyLate ? kLatenessMax : Millis(0);
        listed_from = std::max(listed_from, request.at + kLatencyMax + lateness + listing_lag_);
      }
      if (request.operation == BucketOperation::kList && key.starts_with(request.key) &&
          request.at < listed_from)
        return true;
    }
    return false;
  }

  // Names an object of a topic that has been emptied or has expired.
  std::string FindGarbage(const store::Catalog& catalog) const {
    for (auto segment = catalog.SegmentFrom({}); segment;
         segment = catalog.SegmentFrom(segment->begin + kSegmentBytes)) {
      const auto object = bucket_->objects.find(segment->manifest_key());
      if (object == bucket_->objects.end()) return StrCat(segment->manifest_key(), " is missing");
      const store::Manifest manifest = store::Manifest::Decode(object->second).value();
      for (const store::ManifestQueue& queue : manifest.queues) {
        if (queue.key.topic == TieredLoad::kKeptTopic || IsRetryTopic(queue.key.topic)) continue;
        for (const store::BlockRef& block : queue.blocks) {
          const std::string key = segment->ObjectKey(block.object);
          if (bucket_->objects.contains(key) && !MayBeOverlooked(key))
            return StrCat(key, " of ", queue.key.topic);
        }
      }
    }
    return {};
  }

  // Advances the clocks until `find` returns an empty string, which lets the deletion delay pass too.
  template <class Find>
  void AwaitDeletion(Find find) {
    Eventually("objects remain in the bucket", [&] {
      cluster_.AdvanceAllClocks(std::chrono::minutes(10));
      return find();
    });
  }

  void Finish() {
    const MonoTime late_requests_end = cluster_.now() + kLatencyMax + kLatenessMax;
    bucket_->behavior.listing_lag = {};
    for (TieredLoad& load : loads_) load.StopSending();
    for (TieredLoad& load : loads_) {
      AwaitShortLog(*load.group().master);
      CheckReplica(load, *load.group().master);
      load.EmptyTopic();
    }
    AdvanceClocks(2 * kClockStep);
    for (TieredLoad& load : loads_) {
      AwaitDeletion([&] { return FindGarbage(ReadArchiveImage(*load.group().master).catalog); });
      load.Drain();
      for (BrokerNode* replica : load.group().replicas) CheckReplica(load, *replica);
      AwaitUploads(load.group());
    }
    cluster_.RunFor(late_requests_end - cluster_.now());
    AdvanceClocks(TieredLoad::kLongRetention);
    AwaitDeletion([this] {
      // Pending retries are stored after that step, and are archived if their segment fills.
      for (ElectedGroup& group : cluster_.groups()) {
        const auto queues = ReadArchiveImage(*group.master).catalog.queues;
        const auto is_retry = [](const store::ArchivedQueue& queue) { return IsRetryTopic(queue.key.topic); };
        if (!queues.empty() && std::ranges::all_of(queues, is_retry))
          AdvanceClocks(TieredLoad::kLongRetention);
      }
      const auto object = std::ranges::find_if(
          bucket_->objects, [](const auto& entry) { return !entry.first.ends_with("/archive"); });
      return object == bucket_->objects.end() ? std::string() : object->first;
    });
    for (const std::string& key : bucket_->rewritten_keys)
      cluster_.Report("immutable", StrCat(key, " was written with two contents"));
    if (counts_.archive_pulls == 0) cluster_.Report("coverage", "no message was read from the archive");
  }

  const uint64_t seed_;
  const bool single_ = seed_ % 7 == 5;
  const bool secured_ = seed_ % 6 == 2;
  const bool async_ = OneIn(3, "async");
  const bool forcibly_ = OneIn(2, "forcibly");
  const Millis listing_lag_{OneIn(3, "listings") ? 5000 : 0};
  std::optional<SimBucket> bucket_;  // Outlives the brokers.
  GroupCluster cluster_;
  TieredLoad::Counts counts_;
  int64_t lost_segments_ = 0;
  std::deque<TieredLoad> loads_;
};

}  // namespace

SimulationReport RunTieredSimulation(const SimulationOptions& options) { return TieredRun(options).Run(); }

}  // namespace orbitmq::sim
