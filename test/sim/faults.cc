// SPDX-License-Identifier: Apache-2.0
#include "test/sim/faults.h"

#include <iterator>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* kNames[kFaultKindCount] = {
    "kill-broker",      "power-broker",  "restart-broker", "blackout", "kill-namesrv", "kill-consumer",
    "restart-consumer", "kill-producer", "partition",      "one-way",  "reset",        "clog",
    "clock-jump",       "slow-sync",     "fail-sync",      "full-disk"};

// Relative frequency of each FaultKind.
constexpr uint64_t kWeights[kFaultKindCount] = {5, 8, 4, 2, 3, 4, 4, 2, 4, 4, 6, 2, 2, 2, 2, 2};

// Sync latency of a healthy disk. It leaves a window for power loss during a sync.
constexpr Duration kSyncTime = milliseconds(4);

}  // namespace

const char* FaultName(FaultKind kind) { return kNames[static_cast<size_t>(kind)]; }

std::vector<Node*> FaultTargets::nodes() const {
  std::vector<Node*> all(namesrvs.begin(), namesrvs.end());
  all.insert(all.end(), brokers.begin(), brokers.end());
  all.insert(all.end(), producers.begin(), producers.end());
  all.insert(all.end(), consumers.begin(), consumers.end());
  return all;
}

FaultInjector::FaultInjector(World& world, FaultTargets targets, uint64_t seed)
    : world_(world),
      targets_(std::move(targets)),
      random_(Random(seed ^ 0xFA17ULL).Next()),
      time_(world.scheduler, random_),
      async_broker_(!targets_.brokers.back()->sync_flush()) {}

template <class F>
void FaultInjector::After(Duration time, F fn) {
  time_.After(time, [this, fn = std::move(fn)]() mutable {
    if (!faults_cleared_) fn();
  });
}

void FaultInjector::Start(int count, Duration span) {
  for (const auto& broker : targets_.brokers) broker->host().disk.SlowSyncs(kSyncTime);
  const int64_t span_ms = std::chrono::duration_cast<milliseconds>(span).count();
  for (int i = 0; i < count; ++i) {
    const FaultKind kind = async_broker_ && i % 4 == 0 ? FaultKind::kBlackout : DrawKind();
    const int64_t slot = span_ms / count;
    After(milliseconds(slot * i) + time_.Between(0, slot), [this, kind] { Inject(kind); });
  }
}

FaultKind FaultInjector::DrawKind() {
  uint64_t sum = 0;
  for (const uint64_t weight : kWeights) sum += weight;
  uint64_t drawn = random_.Below(sum);
  for (size_t i = 0; i < kFaultKindCount; ++i) {
    if (drawn < kWeights[i]) return static_cast<FaultKind>(i);
    drawn -= kWeights[i];
  }
  return FaultKind::kReset;
}

void FaultInjector::StartLater(Node& node, Duration after) {
  After(after, [this, &node] {
    if (pending_blackouts_ > 0 && node.kind() == NodeKind::kConsumer)
      return StartLater(node, milliseconds(500));
    node.Start();
    // A broker with a full disk fails to start; retry.
    if (node.state() == Node::State::kDown) StartLater(node, seconds(1));
  });
}

void FaultInjector::Inject(FaultKind kind) {
  if (targets_.consumers.empty() && (kind == FaultKind::kKillConsumer || kind == FaultKind::kRestartConsumer))
    return;
  ++total_;
  ++by_kind_[kind];
  world_.log.Add(
      StrCat(world_.scheduler.now().time_since_epoch().count() / 1000, "us FAULT ", FaultName(kind)));
  switch (kind) {
    case FaultKind::kKillBroker:
      return CrashBroker(Any(targets_.brokers), SimEnv::Loss::kProcess);
    case FaultKind::kPowerBroker:
      return CrashBroker(Any(targets_.brokers), SimEnv::Loss::kPower);
    case FaultKind::kBlackout:
      return Blackout();
    case FaultKind::kRestartBroker: {
      BrokerNode& broker = Any(targets_.brokers);
      if (sync_failed_.contains(broker.name())) return ClearSyncFailure(broker);
      broker.Stop();
      return StartLater(broker, time_.Between(2000, 6000));
    }
    case FaultKind::kKillNamesrv: {
      NamesrvNode& namesrv = Any(targets_.namesrvs);
      targets_.kill(namesrv, SimEnv::Loss::kPower);
      return StartLater(namesrv, time_.Between(300, 5000));
    }
    case FaultKind::kKillConsumer: {
      ConsumerNode& consumer = Any(targets_.consumers);
      targets_.kill(consumer, SimEnv::Loss::kPower);
      return StartLater(consumer, time_.Between(300, 6000));
    }
    case FaultKind::kRestartConsumer: {
      ConsumerNode& consumer = Any(targets_.consumers);
      consumer.Stop();
      return StartLater(consumer, time_.Between(6000, 9000));
    }
    case FaultKind::kKillProducer: {
      ProducerNode& producer = Any(targets_.producers);
      targets_.kill(producer, SimEnv::Loss::kPower);
      return StartLater(producer, time_.Between(300, 4000));
    }
    case FaultKind::kPartition:
    case FaultKind::kOneWay:
      return Partition(kind);
    case FaultKind::kReset: {
      const uint64_t count = 1 + random_.Below(4);
      for (uint64_t i = 0; i < count; ++i) world_.network.ResetRandomConnection();
      return;
    }
    case FaultKind::kClog: {
      NetworkFaults faults;
      faults.delay_max = milliseconds(20);
      faults.clog_one_in = 20;
      faults.clog_max = milliseconds(400);
      faults.chunks_max = 6;
      world_.network.SetFaults(faults);
      return After(time_.Between(500, 3000), [this] { world_.network.SetFaults({}); });
    }
    case FaultKind::kClockJump: {
      Node* node = targets_.nodes()[random_.Below(targets_.nodes().size())];
      node->host().skew += time_.Between(-3000, 3000);
      return;
    }
    case FaultKind::kSlowSync:
    case FaultKind::kFailSync:
    case FaultKind::kFullDisk:
      return InjectDiskFault(kind);
  }
}

void FaultInjector::CrashBroker(BrokerNode& broker, SimEnv::Loss loss) {
  if (sync_failed_.contains(broker.name())) return ClearSyncFailure(broker);
  targets_.kill(broker, loss);
  StartLater(broker, time_.Between(300, 5000));
}

void FaultInjector::Blackout() {
  BrokerNode& broker = async_broker_ ? *targets_.brokers.back() : Any(targets_.brokers);
  for (const auto& consumer : targets_.consumers) targets_.kill(*consumer, SimEnv::Loss::kPower);
  ++pending_blackouts_;
  // Long enough for the broker to persist the committed offsets, and for producers to append to the log.
  After(time_.Between(1600, 2500), [this, &broker] {
    --pending_blackouts_;
    sync_failed_.erase(broker.name());
    broker.host().disk.FailSyncs(0);
    targets_.kill(broker, SimEnv::Loss::kPower);
    StartLater(broker, time_.Between(300, 1500));
    for (const auto& consumer : targets_.consumers) StartLater(*consumer, time_.Between(2500, 4500));
  });
}

void FaultInjector::Partition(FaultKind kind) {
  const std::vector<Node*> nodes = targets_.nodes();
  // One end must be a server, because clients do not connect to each other.
  Node& server = random_.Chance(2, 3) ? static_cast<Node&>(Any(targets_.brokers))
                                      : static_cast<Node&>(Any(targets_.namesrvs));
  Node* other = nodes[random_.Below(nodes.size())];
  if (other == &server) other = targets_.producers.front();
  std::string from = server.host().ip;
  std::string to = other->host().ip;
  if (random_.Chance(1, 2)) std::swap(from, to);
  world_.network.Block(from, to);
  if (kind == FaultKind::kPartition) world_.network.Block(to, from);
  After(time_.Between(500, 6000), [this, from, to] {
    world_.network.Unblock(from, to);
    world_.network.Unblock(to, from);
  });
}

void FaultInjector::InjectDiskFault(FaultKind kind) {
  BrokerNode& broker = Any(targets_.brokers);
  SimDisk& disk = broker.host().disk;
  if (kind == FaultKind::kSlowSync) {
    disk.SlowSyncs(time_.Between(50, 600));
    return After(time_.Between(500, 3000), [&disk] { disk.SlowSyncs(kSyncTime); });
  }
  if (kind == FaultKind::kFullDisk) {
    disk.SetQuota(disk.UsedBytes() + random_.Below(64 * 1024));
    return After(time_.Between(500, 2500), [&disk] { disk.SetQuota(uint64_t{1} << 40); });
  }
  // Skip a broker with asynchronous flush, which would lose a page while consumers are reading. Also skip a
  // broker that is down, which would hit the error during recovery and correctly fail to start.
  if (!broker.sync_flush() || !broker.up()) return;
  disk.FailSyncs(1);
  sync_failed_.insert(broker.name());
  After(time_.Between(200, 1500), [this, &broker] { ClearSyncFailure(broker); });
}

void FaultInjector::ClearSyncFailure(BrokerNode& broker) {
  if (sync_failed_.erase(broker.name()) == 0) return;
  broker.host().disk.FailSyncs(0);
  CrashBroker(broker, SimEnv::Loss::kPower);
}

void FaultInjector::ClearFaults() {
  faults_cleared_ = true;
  world_.network.SetFaults({});
  world_.network.RemoveAllFaults();
  for (const auto& broker : targets_.brokers) {
    broker->host().disk.SlowSyncs(Duration(0));
    broker->host().disk.SetQuota(uint64_t{1} << 40);
    ClearSyncFailure(*broker);
  }
}

}  // namespace orbitmq::sim
