// SPDX-License-Identifier: Apache-2.0
#include "test/sim/replication_simulation.h"

#include <map>
#include <memory>
#include <optional>
#include <set>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/checkers/replica.h"
#include "test/sim/rogue_clients.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr size_t kLanes = 6;
constexpr Duration kFaultSpan = seconds(15);
constexpr Duration kRecoveryMax = seconds(90);
constexpr char kTopic[] = "T";
constexpr uint64_t kMessagesMax = 3000;

class ReplicationRun final {
 public:
  explicit ReplicationRun(const SimulationOptions& options)
      : options_(options),
        async_flush_(options.seed % 6 == 0),
        world_(options.seed),
        random_(options.seed * 7919 + 17),
        time_(world_.scheduler, random_),
        probe_(world_),
        replicas_(world_, probe_) {
    world_.log.EchoToStderr(options.trace);
    world_.history.seed = options.seed;
    namesrv_ = std::make_unique<NamesrvNode>(world_, NodeSpec{"ns", "10.0.0.1", {}});
    const std::string list = namesrv_->address().ToString();
    master_ = MakeBroker(broker::BrokerRole::kSyncMaster, "master", "10.0.1.1", list);
    slave_ = MakeBroker(broker::BrokerRole::kSlave, "slave", "10.0.1.2", list);
    if (!RogueClients::EnabledFor(options.seed)) return;
    rogues_.emplace(world_, options.seed,
                    RogueClients::Targets{.brokers = {master_->address(), slave_->address()},
                                          .namesrvs = {namesrv_->address()},
                                          .topics = {kTopic}});
  }
  ~ReplicationRun() {
    for (Node* node : {static_cast<Node*>(master_.get()), static_cast<Node*>(slave_.get()),
                       static_cast<Node*>(namesrv_.get())}) {
      node->Kill(SimEnv::Loss::kProcess);
    }
  }

  SimulationReport Run() {
    for (Node* node : {static_cast<Node*>(namesrv_.get()), static_cast<Node*>(master_.get()),
                       static_cast<Node*>(slave_.get())}) {
      node->Start();
    }
    time_.RunFor(seconds(5));  // The master needs two copies only once its slave has connected.
    sending_ = true;
    for (size_t lane = 0; lane < kLanes; ++lane) SendNext();
    PollMaxOffsets();
    Faults();
    End();
    if (world_.history.findings.empty()) ReplaceMastersDisk();
    return Report();
  }

 private:
  std::unique_ptr<BrokerNode> MakeBroker(broker::BrokerRole role, const char* name, const char* ip,
                                         const std::string& namesrv) {
    broker::BrokerOptions options = PairedBrokerOptions(role, ip, namesrv);
    if (async_flush_ && role != broker::BrokerRole::kSlave)
      options.flush_disk_type = store::FlushMode::kAsync;
    return std::make_unique<BrokerNode>(world_, NodeSpec{name, ip, {}}, options, [](BrokerNode&, bool) {});
  }

  // --- load

  void SendNext() {
    if (!sending_ || world_.history.messages.size() >= kMessagesMax) return;
    const auto number = static_cast<uint32_t>(world_.history.messages.size());
    SentMessage& sent = world_.history.messages.emplace_back();
    sent.number = number;
    sent.body_bytes = kBodyBytesMin + random_.Below(random_.Chance(1, 20) ? 20'000 : 1500);
    proto::Command request = NumberedSend(options_.seed, kTopic, sent);
    probe_.Call(master_->address(), std::move(request), [this, number](Result<proto::Command> reply) {
      const bool acked = reply.ok() && reply->code == ResponseCode::kSuccess;
      if (acked) acked_.insert(number);
      if (reply.ok() && IsStoredWithoutReplicas(*reply)) unreplicated_.insert(number);
      if (reply.ok() && IsRejectedForReplicas(*reply)) rejected_.insert(number);
      // Failures are immediate, so back off to avoid a busy loop.
      time_.After(acked ? time_.Between(2, 25) : time_.Between(100, 300), [this] { SendNext(); });
    });
  }

  // --- queue offsets as a consumer of the master sees them

  void PollMaxOffsets() {
    if (!sending_) return;
    for (int32_t queue = 0; queue < 2; ++queue) {
      proto::GetMaxOffsetRequestHeader header;
      header.topic = kTopic;
      header.queue_id = queue;
      probe_.Call(master_->address(), proto::MakeRequest(RequestCode::kGetMaxOffset, header),
                  [this, queue](Result<proto::Command> reply) {
                    if (!reply.ok() || reply->code != ResponseCode::kSuccess) return;
                    const auto body = proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(*reply);
                    if (!body.ok()) return;
                    int64_t& seen = seen_[queue];
                    if (body->offset < seen && !async_flush_) {
                      world_.history.findings.Add("backwards",
                                                  StrCat("queue ", queue, " of the master ended at ", seen,
                                                         " and now at ", body->offset));
                    }
                    seen = body->offset;
                  });
    }
    time_.After(milliseconds(150), [this] { PollMaxOffsets(); });
  }

  // --- faults

  void Crash(BrokerNode& node) {
    node.Kill(random_.Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
    time_.After(time_.Between(200, 1500), [this, &node] {
      if (!ended_) node.Start();
    });
  }

  void Fault() {
    ++fault_count_;
    SimNetwork& network = world_.network;
    BrokerNode& node = random_.Chance(1, 2) ? *master_ : *slave_;
    BrokerNode& other = &node == master_.get() ? *slave_ : *master_;
    switch (random_.Below(8)) {
      case 0:
      case 1:
      case 2:
        return Crash(node);
      case 3:
        network.Block(node.host().ip, other.host().ip);
        if (random_.Chance(1, 2)) network.Block(other.host().ip, node.host().ip);
        return time_.After(time_.Between(200, 3000), [&network] { network.RemoveAllFaults(); });
      case 4:
        (void)network.ResetRandomConnection();
        return;
      case 5: {
        NetworkFaults slow;
        slow.clog_one_in = 10;
        slow.clog_max = milliseconds(200);
        network.SetFaults(slow);
        return time_.After(time_.Between(500, 2000), [&network] { network.SetFaults({}); });
      }
      default:
        node.host().disk.SlowSyncsAndReads(time_.Between(20, 300));
        return time_.After(time_.Between(500, 2000),
                           [&node] { node.host().disk.SlowSyncsAndReads(Duration(0)); });
    }
  }

  void Faults() {
    // A master that has lost its entire log waits for an operator (decision 0067), so let some records reach
    // the disk before the first power loss.
    if (async_flush_) time_.RunFor(seconds(2));
    if (rogues_) rogues_->Schedule(kFaultSpan);
    const MonoTime end = world_.scheduler.now() + kFaultSpan;
    while (world_.scheduler.now() < end && world_.history.findings.empty()) {
      time_.RunFor(time_.Between(200, 1800));
      Fault();
    }
  }

  void ClearFaults() {
    world_.network.SetFaults({});
    world_.network.RemoveAllFaults();
    for (BrokerNode* node : {master_.get(), slave_.get()}) node->host().disk.SlowSyncsAndReads(Duration(0));
    master_->Start();
    slave_->Start();
  }

  // --- final checks

  void End() {
    if (!world_.history.findings.empty()) return;
    ClearFaults();
    if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return;
    if (async_flush_) LoseMastersPower();
    if (options_.seed % 3 == 0) return StopAndVerify();
    if (rogues_) rogues_->Schedule(milliseconds(300));
    // Slow down syncs, so that many writes are in flight at the power loss.
    for (BrokerNode* node : {master_.get(), slave_.get()}) node->host().disk.SlowSyncs(milliseconds(20));
    time_.RunFor(time_.Between(300, 900));
    ended_ = true;
    master_->Kill(SimEnv::Loss::kPower);
    slave_->Kill(SimEnv::Loss::kPower);
    sending_ = false;
    time_.RunFor(seconds(3));
    const bool master_lost = options_.seed % 3 == 1;
    const StoreImage left = ImageOf(master_lost ? *slave_ : *master_);
    replicas_.CheckContains(left, acked_, "acknowledged");
    replicas_.CheckAbsent(left, rejected_);
    if (!master_lost) replicas_.CheckContains(left, unreplicated_, "stored without replication");
    replicas_.CheckSameLog(ImageOf(*master_), ImageOf(*slave_));
    StartBoth(time_.Between(0, 5000));
    if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return;
    for (BrokerNode* node : {master_.get(), slave_.get()}) node->Kill(SimEnv::Loss::kProcess);
  }

  // The master loses its unsynced records, which its running slave has. Every message acknowledged from here
  // on must end up in both logs. Earlier messages are exempt, because the master may have restarted without
  // probing its slave.
  void LoseMastersPower() {
    acked_earlier_.swap(acked_);
    time_.RunFor(time_.Between(300, 900));
    master_->Kill(SimEnv::Loss::kPower);
    time_.RunFor(time_.Between(0, 1500));
    master_->Start();
  }

  // Starts both brokers in random order. Returns true if the slave was first.
  bool StartBoth(Duration between) {
    const bool slave_first = random_.Chance(1, 2);
    (slave_first ? slave_ : master_)->Start();
    time_.RunFor(between);
    (slave_first ? master_ : slave_)->Start();
    return slave_first;
  }

  // Simulates a volume that failed to mount. The slave has the only copy of the log and must keep it,
  // regardless of the start order and of sends to the empty master.
  void ReplaceMastersDisk() {
    const SimHost empty("empty", "10.0.1.9", options_.seed, {});
    master_->host().disk.CloneFrom(empty.disk);
    const bool slave_first = StartBoth(seconds(5));
    for (uint32_t i = 0; i < 40; ++i) {
      SentMessage sent;
      sent.number = static_cast<uint32_t>(kMessagesMax) + i;
      sent.body_bytes = kBodyBytesMin;
      probe_.Call(master_->address(), NumberedSend(options_.seed, kTopic, sent),
                  [](const Result<proto::Command>&) {});
      time_.RunFor(milliseconds(250));
    }
    for (BrokerNode* node : {master_.get(), slave_.get()}) node->Kill(SimEnv::Loss::kProcess);
    const StoreImage images[] = {ImageOf(*master_), ImageOf(*slave_)};
    replicas_.CheckContains(images[1], acked_, "acknowledged");
    replicas_.CheckNotDestroyed(images, acked_earlier_);
    if (slave_first && !images[0].records.empty()) {
      world_.history.findings.Add("empty-master",
                                  "a master with an empty log accepted messages although its slave has data");
    }
  }

  void StopAndVerify() {
    sending_ = false;
    // Wait for messages that rogue clients delayed, so that none is delivered between the two stops.
    time_.RunFor(rogues_ ? seconds(12) : seconds(3));
    if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return;
    ended_ = true;
    if (async_flush_) return replicas_.StopAndVerify(*master_, {slave_.get()}, acked_, {});
    replicas_.StopAndVerify(*master_, {slave_.get()}, acked_, unreplicated_);
  }

  StoreImage ImageOf(BrokerNode& node) { return replicas_.ImageOf(node, true); }

  SimulationReport Report() {
    SimulationReport report = ReportOf(world_);
    report.summary = StrCat("replication sent ", world_.history.messages.size(), " acked ", acked_.size(),
                            " unreplicated ", unreplicated_.size(), " faults ", fault_count_,
                            rogues_ ? rogues_->Summary() : "", " steps ", world_.scheduler.steps());
    return report;
  }

  const SimulationOptions options_;
  // The master flushes asynchronously, so it can lose records that its slave already has.
  const bool async_flush_;
  World world_;
  Random random_;
  VirtualTime time_;
  Probe probe_;
  ReplicaChecker replicas_;
  std::unique_ptr<NamesrvNode> namesrv_;
  std::unique_ptr<BrokerNode> master_;
  std::unique_ptr<BrokerNode> slave_;
  bool sending_ = false;
  bool ended_ = false;
  uint64_t fault_count_ = 0;
  std::set<uint32_t> acked_;
  std::set<uint32_t> acked_earlier_;  // Acknowledged before LoseMastersPower.
  std::set<uint32_t> unreplicated_;
  std::set<uint32_t> rejected_;
  std::map<int32_t, int64_t> seen_;
  std::optional<RogueClients> rogues_;
};

}  // namespace

SimulationReport RunReplicationSimulation(const SimulationOptions& options) {
  return ReplicationRun(options).Run();
}

}  // namespace orbitmq::sim
