// SPDX-License-Identifier: Apache-2.0
#include "test/sim/standby_simulation.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/checkers/delivery.h"
#include "test/sim/checkers/queue_order.h"
#include "test/sim/checkers/replica.h"
#include "test/sim/rogue_clients.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {
namespace {

using broker::BrokerRole;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kFaultSpan = seconds(16);
constexpr Duration kRecoveryMax = seconds(120);
// Covers the slave's polling of its master and a starting master's probes, with a margin.
constexpr Duration kOffsetSyncMax = seconds(20);
constexpr char kTopic[] = "T";
constexpr char kTransient[] = "brief";
constexpr int32_t kQueues = 3;
constexpr size_t kMessagesMax = 3000;
constexpr size_t kSteady = 0;  // The group of the consumer that never crashes.
constexpr size_t kShared = 1;

class StandbyRun final {
 public:
  explicit StandbyRun(const SimulationOptions& options)
      : options_(options),
        world_(options.seed),
        random_(options.seed * 7919 + 23),
        time_(world_.scheduler, random_),
        probe_(world_),
        replicas_(world_, probe_),
        delivery_((world_.history.seed = options.seed, world_.history.groups = Groups(), world_.history)),
        queue_order_(world_.history) {
    world_.log.EchoToStderr(options.trace);
    namesrv_ = std::make_unique<NamesrvNode>(world_, NodeSpec{"ns", "10.0.0.1", {}});
    namesrv_addr_ = namesrv_->address().ToString();
    master_ = MakeBroker(BrokerRole::kSyncMaster, "master", "10.0.1.1");
    slave_ = MakeBroker(BrokerRole::kSlave, "slave", "10.0.1.2");
    ProducerOptions producer;
    producer.client = SmallClientOptions(namesrv_addr_);
    producer.group = "makers";
    producer.send_timeout = milliseconds(3000);
    producer_ = std::make_unique<ProducerNode>(world_, NodeSpec{"p", "10.0.2.1", {}}, std::move(producer));
    consumers_.push_back(MakeConsumer(kSteady, "c0"));
    consumers_.push_back(MakeConsumer(kShared, "c1"));
    consumers_.push_back(MakeConsumer(kShared, "c2"));
    if (!RogueClients::EnabledFor(options.seed)) return;
    rogues_.emplace(world_, options.seed,
                    RogueClients::Targets{.brokers = {master_->address(), slave_->address()},
                                          .namesrvs = {namesrv_->address()},
                                          .topics = {kTopic}});
  }
  ~StandbyRun() {
    for (Node* node : Nodes()) node->Kill(SimEnv::Loss::kProcess);
  }

  SimulationReport Run() {
    if (Begin() && Faults() && MasterDown() && MasterBack() && SwapRoles() && SplitBrain())
      VerifyAfterFaults();
    SimulationReport report = ReportOf(world_);
    report.summary = StrCat("standby sent ", world_.history.messages.size(), " acked ", acked_.size(),
                            " delivered ", delivery_.delivered_count(), " at the slave ", at_slave_,
                            " topics created ", created_, " switches ", switches_, " NameServer kills ",
                            namesrv_kills_, " lost at the old master ", lost_, " faults ", fault_count_,
                            rogues_ ? rogues_->Summary() : "", " steps ", world_.scheduler.steps());
    return report;
  }

 private:
  static std::vector<GroupSpec> Groups() {
    std::vector<GroupSpec> groups(2);
    groups[kSteady] = {"steady", {{kTopic, {}}}, 1, 16, 0, 0};
    groups[kShared] = {"shared", {{kTopic, {}}}, 2, 16, 0, 0};
    return groups;
  }
  std::unique_ptr<BrokerNode> MakeBroker(BrokerRole role, const char* name, const char* ip) {
    broker::BrokerOptions options = PairedBrokerOptions(role, ip, namesrv_addr_);
    options.flush_consumer_offset_interval = milliseconds(1500);
    options.slave_read_enable = true;
    // On half of the seeds, any lagging consumer is redirected to the slave.
    if (options_.seed % 4 < 2) options.access_message_in_memory_max_ratio = 0;
    // On every third seed the slave's clock is behind. The most recent promotion must still win.
    const Duration skew = role == BrokerRole::kSlave && options_.seed % 3 == 1 ? -seconds(600) : seconds(0);
    return std::make_unique<BrokerNode>(world_, NodeSpec{name, ip, skew}, std::move(options),
                                        [](BrokerNode&, bool) {});
  }
  std::unique_ptr<ConsumerNode> MakeConsumer(size_t group, const char* name) {
    PushConsumerOptions options;
    options.client = SmallClientOptions(namesrv_addr_);
    options.group = world_.history.groups[group].name;
    options.subscriptions.push_back({kTopic, "*"});
    options.consume_from = ConsumeFrom::kFirstOffset;
    // A single thread processes messages in queue order.
    options.consume_threads = group == kSteady ? 1 : 3;
    options.rebalance_interval = milliseconds(3000);
    return std::make_unique<ConsumerNode>(
        world_, NodeSpec{name, StrCat("10.0.3.", consumers_.size() + 1), {}}, std::move(options),
        [this, group](std::span<const ReceivedMessage> messages, ConsumeContext&) {
          for (const ReceivedMessage& message : messages) OnMessage(group, message);
          world_.scheduler.SimulateWork(std::chrono::microseconds(random_.Between(50, 3000)));
          return ConsumeResult::kSuccess;
        });
  }
  std::vector<Node*> Nodes() {
    std::vector<Node*> nodes{namesrv_.get(), master_.get(), slave_.get(), producer_.get()};
    for (auto& consumer : consumers_) nodes.push_back(consumer.get());
    return nodes;
  }
  bool NoFindings() const { return world_.history.findings.empty(); }
  // Runs until `done` returns true. On timeout, records `what` as a finding unless it is empty.
  template <class F>
  bool Await(Duration timeout, const std::string& what, F done) {
    const MonoTime until = world_.scheduler.now() + timeout;
    while (NoFindings() && world_.scheduler.now() < until) {
      if (done()) return true;
      time_.RunFor(milliseconds(200));
    }
    if (NoFindings() && !what.empty()) world_.history.findings.Add("liveness", what);
    return false;
  }
  void AwaitConsumed(const char* phase) {
    const auto consumed = [this] { return pending_ == 0 && delivery_.OutstandingCount() == 0; };
    if (Await(kRecoveryMax, "", consumed) || !NoFindings()) return;
    world_.history.findings.Add("liveness", StrCat(phase, ": ", delivery_.DescribeOutstanding()));
  }

  // Returns the response, or a command with code -1 if there is none.
  proto::Command Call(BrokerNode& node, proto::Command request) {
    auto response = std::make_shared<std::optional<proto::Command>>();
    probe_.Call(node.address(), std::move(request), [response](Result<proto::Command> reply) {
      *response = reply.ok() ? *std::move(reply) : proto::Command{};
      if (!reply.ok()) (*response)->code = -1;
    });
    world_.scheduler.RunUntil(world_.scheduler.now() + seconds(3), [&] { return response->has_value(); });
    if (!response->has_value()) response->emplace().code = -1;
    return *std::move(*response);
  }

  // --- deliveries

  void OnMessage(size_t group, const ReceivedMessage& message) {
    const SentMessage* sent = delivery_.OnDelivered(group, message);
    if (sent == nullptr) return;
    const int32_t queue = message.queue().queue_id;
    const QueueLocation location{message.queue().broker_name, {message.queue().topic, queue}};
    queue_order_.OnSeen(location, message.queue_offset(), {sent->number, message.log_offset()},
                        world_.history.groups[group].name);
    delivery_.OnListenerResult(group, sent->number, DeliveryChecker::ListenerResult::kSuccess);
    if (!master_->up()) ++at_slave_;
    if (group != kSteady) return;
    int64_t& next = steady_next_[queue];
    if (message.queue_offset() < next && !world_.log.Has("fencing their offsets")) {
      world_.history.findings.Add(
          "backwards", StrCat("the stable consumer got offset ", message.queue_offset(), " of queue ", queue,
                              ", after everything below ", next));
    }
    next = message.queue_offset() + 1;
  }

  // --- load

  void SendSome() {
    if (!sending_) return;
    const bool can_send = world_.history.messages.size() < kMessagesMax && pending_ < 100;
    for (uint64_t i = can_send && producer_->up() ? random_.Below(5) : 0; i > 0; --i) SendOne();
    time_.After(time_.Between(5, 60), [this] { SendSome(); });
  }

  void SendOne() {
    const auto number = static_cast<uint32_t>(world_.history.messages.size());
    SentMessage& sent = world_.history.messages.emplace_back();
    sent.number = number;
    sent.topic = kTopic;
    sent.body_bytes = kBodyBytesMin + random_.Below(random_.Chance(1, 20) ? 9000 : 300);
    Message message;
    message.topic = kTopic;
    message.body = MakeBody(options_.seed, number, sent.body_bytes);
    ++pending_;
    producer_->producer().SendAsync(std::move(message), {}, [this, number](const Result<SendResult>& result) {
      --pending_;
      OnSent(world_.history.messages[number], result);
    });
  }

  void OnSent(SentMessage& sent, const Result<SendResult>& result) {
    sent.outcome = SendOutcome::kUnknown;
    if (!result.ok()) return;
    sent.message_id = result->message_id;
    sent.location = {result->queue.broker_name, {result->queue.topic, result->queue.queue_id}};
    sent.queue_offset = result->queue_offset;
    queue_order_.OnSeen(sent.location, sent.queue_offset, {sent.number, -1}, "a send response");
    sent.outcome = SendOutcome::kAcked;
    acked_.insert(sent.number);
  }

  // --- a transient topic that is repeatedly deleted and re-created

  bool CreateTopic(const char* topic, int32_t queues) {
    proto::CreateTopicRequestHeader header;
    header.topic = topic;
    header.default_topic = "TBW102";
    header.read_queue_nums = header.write_queue_nums = queues;
    header.perm = 6;
    return Call(*master_, proto::MakeRequest(RequestCode::kUpdateAndCreateTopic, header)).code ==
           ResponseCode::kSuccess;
  }
  // Returns true if the broker handled the message as a master, with or without a slave.
  bool SendTransient(BrokerNode& node) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = kTransient;
    header.default_topic = "none";
    header.queue_id = 0;
    proto::Command request = proto::MakeRequest(RequestCode::kSendMessage, header);
    request.body.emplace_back(std::string("brief"));
    const proto::Command reply = Call(node, std::move(request));
    return reply.code == ResponseCode::kSuccess || IsStoredWithoutReplicas(reply) ||
           IsRejectedForReplicas(reply);
  }
  bool DeleteTransient() {
    proto::DeleteTopicRequestHeader header;
    header.topic = kTransient;
    return Call(*master_, proto::MakeRequest(RequestCode::kDeleteTopicInBroker, header)).code ==
           ResponseCode::kSuccess;
  }
  // Deletes and re-creates the topic and sends some messages. Any of these steps may fail.
  bool RecreateTransient() {
    (void)DeleteTransient();
    if (random_.Chance(1, 2)) time_.RunFor(time_.Between(0, 1500));
    if (!CreateTopic(kTransient, 1)) return false;
    ++created_;
    bool sent = false;
    for (uint64_t i = 1 + random_.Below(4); i > 0; --i) sent = SendTransient(*master_) || sent;
    return sent;
  }

  // --- phases; each returns true if the run should continue

  bool Begin() {
    for (Node* node : {static_cast<Node*>(namesrv_.get()), static_cast<Node*>(master_.get()),
                       static_cast<Node*>(slave_.get())}) {
      node->Start();
    }
    if (!Await(seconds(20), "cannot create the topic", [this] { return CreateTopic(kTopic, kQueues); })) {
      return false;
    }
    time_.RunFor(seconds(7));  // Wait for one metadata sync by the slave.
    producer_->Start();
    for (auto& consumer : consumers_) consumer->Start();
    sending_ = true;
    SendSome();
    time_.RunFor(seconds(2));
    return NoFindings();
  }

  void Crash(BrokerNode& node) {
    if (random_.Chance(1, 5)) {
      node.Stop();
    } else {
      node.Kill(random_.Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
    }
    // Sometimes stay down long enough for consumers to switch brokers.
    time_.After(random_.Chance(1, 3) ? time_.Between(3000, 6000) : time_.Between(100, 1500),
                [this, &node] { Restart(node); });
  }
  void Restart(Node& node) {
    if (held_down_ == &node) return;
    if (node.state() == Node::State::kStopping) {
      return time_.After(milliseconds(500), [this, &node] { Restart(node); });
    }
    node.Start();
  }

  // On every fourth seed the NameServer is killed at random. It restarts with no state, and either broker may
  // register first.
  bool MayLoseNamesrv(uint64_t out_of) { return options_.seed % 4 == 2 && random_.Chance(1, out_of); }
  void CrashNamesrv() {
    if (!namesrv_->up()) return;
    ++namesrv_kills_;
    namesrv_->Kill(SimEnv::Loss::kPower);
    time_.After(time_.Between(300, 5000), [this] { namesrv_->Start(); });
  }

  void Fault() {
    ++fault_count_;
    if (MayLoseNamesrv(5)) return CrashNamesrv();
    SimNetwork& network = world_.network;
    BrokerNode& node = random_.Chance(2, 3) ? *master_ : *slave_;
    BrokerNode& other = &node == master_.get() ? *slave_ : *master_;
    switch (random_.Below(10)) {
      case 0:
      case 1:
      case 2:
        return Crash(node);
      case 3: {
        ConsumerNode& consumer = *consumers_[1 + random_.Below(2)];
        consumer.Kill(SimEnv::Loss::kProcess);
        return time_.After(time_.Between(200, 3000), [this, &consumer] { Restart(consumer); });
      }
      case 4:
        network.Block(node.host().ip, other.host().ip);
        if (random_.Chance(1, 2)) network.Block(other.host().ip, node.host().ip);
        return time_.After(time_.Between(300, 4000), [&network] { network.RemoveAllFaults(); });
      case 5:
        network.Block(consumers_[0]->host().ip, node.host().ip);
        return time_.After(time_.Between(300, 3000), [&network] { network.RemoveAllFaults(); });
      case 6:
        (void)network.ResetRandomConnection();
        return;
      case 7: {
        NetworkFaults slow;
        slow.clog_one_in = 10;
        slow.clog_max = milliseconds(200);
        network.SetFaults(slow);
        return time_.After(time_.Between(500, 2000), [&network] { network.SetFaults({}); });
      }
      case 8:
        (void)RecreateTransient();
        return;
      default:
        node.host().disk.SlowSyncsAndReads(time_.Between(20, 300));
        return time_.After(time_.Between(500, 2500),
                           [&node] { node.host().disk.SlowSyncsAndReads(Duration(0)); });
    }
  }

  bool Faults() {
    if (rogues_) rogues_->Schedule(kFaultSpan);
    const MonoTime end = world_.scheduler.now() + kFaultSpan;
    while (world_.scheduler.now() < end && NoFindings()) {
      time_.RunFor(time_.Between(200, 1500));
      Fault();
    }
    world_.network.SetFaults({});
    world_.network.RemoveAllFaults();
    for (BrokerNode* node : {master_.get(), slave_.get()}) node->host().disk.SlowSyncsAndReads(Duration(0));
    return NoFindings() &&
           Await(kRecoveryMax, "not all nodes restarted",
                 [this] {
                   bool all = true;
                   for (Node* node : Nodes()) {
                     node->Start();
                     all = all && node->up();
                   }
                   return all;
                 }) &&
           replicas_.AwaitCaughtUp(*master_, kRecoveryMax);
  }

  // Consumers must receive all acknowledged messages from the slave.
  bool MasterDown() {
    time_.RunFor(time_.Between(300, 2500));
    master_->host().disk.SlowSyncs(milliseconds(15));  // Keep many writes in flight.
    time_.RunFor(time_.Between(100, 400));
    held_down_ = master_.get();
    master_->Kill(SimEnv::Loss::kPower);
    master_->host().disk.SlowSyncs(Duration(0));
    sending_ = false;
    if (MayLoseNamesrv(2)) time_.After(time_.Between(0, 2000), [this] { CrashNamesrv(); });
    AwaitConsumed("with the master down");
    time_.RunFor(seconds(4));  // Wait for offset commits.
    return NoFindings();
  }

  using Offsets = std::map<std::string, int64_t>;  // By "topic@group:queue".
  Offsets OffsetsAt(BrokerNode& node) {
    Offsets offsets;
    proto::Command request;
    request.code = RequestCode::kGetAllConsumerOffset;
    const auto table = proto::DecodeBody<proto::ConsumerOffsetSerializeWrapper>(
        Call(node, std::move(request)).JoinedBody().view());
    if (!table.ok()) return offsets;
    for (const auto& [key, queues] : table->offset_table) {
      for (const auto& [id, offset] : queues) offsets[StrCat(key, ":", id)] = offset;
    }
    return offsets;
  }
  int64_t EndAt(BrokerNode& node, int32_t queue) {
    proto::GetMaxOffsetRequestHeader header;
    header.topic = kTopic;
    header.queue_id = queue;
    const auto end = proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(
        Call(node, proto::MakeRequest(RequestCode::kGetMaxOffset, header)));
    return end.ok() ? end->offset : -1;
  }

  bool MasterBack() {
    const Offsets at_slave = OffsetsAt(*slave_);
    const bool restart_consumers = options_.seed % 2 == 1;
    if (restart_consumers) {
      for (auto& consumer : consumers_) consumer->Kill(SimEnv::Loss::kProcess);
    }
    held_down_ = nullptr;
    master_->Start();
    if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return false;
    time_.RunFor(kOffsetSyncMax);
    const Offsets at_master = OffsetsAt(*master_);
    for (const auto& [key, committed] : at_slave) {
      const bool from_workload = std::any_of(world_.history.groups.begin(), world_.history.groups.end(),
                                             [&key = key](const GroupSpec& group) {
                                               return key.starts_with(StrCat(kTopic, "@", group.name, ":"));
                                             });
      if (!from_workload) continue;
      const int32_t queue = key.back() - '0';
      // The master limits a committed offset to the end of its queue.
      const int64_t expected = std::min(committed, EndAt(*master_, queue));
      const auto found = at_master.find(key);
      if (found != at_master.end() && found->second >= expected) continue;
      world_.history.findings.Add("offset-sync",
                                  StrCat(key, ": ", committed, " was committed to the slave, the master has ",
                                         found == at_master.end() ? -1 : found->second));
    }
    for (auto& consumer : consumers_) consumer->Start();
    return NoFindings();
  }

  // An administrator swaps the roles under load, retrying until each change succeeds. Sometimes a broker
  // loses power during the swap.
  bool SwapRoles() {
    sending_ = true;
    SendSome();
    for (uint64_t i = 1 + random_.Below(3); i > 0; --i) {
      time_.RunFor(time_.Between(300, 2500));
      // Otherwise the next master could lack messages that were stored but not replicated.
      if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return false;
      if (MayLoseNamesrv(3)) CrashNamesrv();
      if (!BecomeRole(*master_, BrokerRole::kSlave)) return false;
      if (MayLoseNamesrv(3)) CrashNamesrv();
      if (random_.Chance(1, 4)) time_.RunFor(time_.Between(100, 3000));  // Let producers retry.
      if (random_.Chance(1, 4)) LosePower(*master_);
      if (random_.Chance(1, 4)) LosePower(*slave_);
      if (!BecomeRole(*slave_, BrokerRole::kSyncMaster)) return false;
      std::swap(master_, slave_);
      ++switches_;
    }
    time_.RunFor(time_.Between(100, 3000));
    sending_ = false;
    AwaitConsumed("after a role change");
    return NoFindings();
  }
  void LosePower(BrokerNode& node) {
    node.Kill(SimEnv::Loss::kPower);
    time_.RunFor(time_.Between(10, 500));
    node.Start();
  }
  bool BecomeRole(BrokerNode& node, BrokerRole role) {
    const bool slave = role == BrokerRole::kSlave;
    const bool became = Await(kRecoveryMax, StrCat(node.name(), " did not change its role"), [&] {
      proto::Command request;
      request.code = RequestCode::kUpdateBrokerConfig;
      request.body.emplace_back(std::string(slave ? "brokerRole=SLAVE\nbrokerId=1\n"
                                            : role == BrokerRole::kAsyncMaster ? "brokerRole=ASYNC_MASTER\n"
                                                                               : "brokerRole=SYNC_MASTER\n"));
      return Call(node, std::move(request)).code == ResponseCode::kSuccess;
    });
    node.SetRoleForNextStart(role, slave ? 1 : 0);
    return became;
  }

  // The master is partitioned from all nodes except an administrator, who promotes the slave. The old master
  // keeps storing messages. When the servers can reach each other again, one must step down.
  bool SplitBrain() {
    if (!Await(kRecoveryMax, "cannot create the topic", [this] { return CreateTopic(kTransient, 1); }))
      return false;
    time_.RunFor(seconds(7));  // Wait for one metadata sync by the slave.
    if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return false;
    BrokerNode& old = *master_;
    for (Node* other : Nodes()) Link(old, *other, &SimNetwork::Block);
    // An ASYNC_MASTER can acknowledge without a slave; the old master, a SYNC_MASTER, cannot.
    if (!BecomeRole(*slave_, BrokerRole::kAsyncMaster)) return false;
    std::swap(master_, slave_);
    sending_ = true;
    SendSome();
    if (random_.Chance(1, 3)) LosePower(old);
    for (uint64_t i = 1 + random_.Below(20); i > 0; --i) lost_ += SendTransient(old) ? 1 : 0;
    time_.RunFor(time_.Between(300, 5000));
    if (random_.Chance(1, 3)) LosePower(*master_);
    Reconnect(old);
    // A flapping network: the master that stepped down must not return with a newer claim.
    if (options_.seed % 4 == 1) {
      Link(old, *master_, &SimNetwork::Block);
      if (options_.seed % 8 == 1) Link(old, *namesrv_, &SimNetwork::Block);
      time_.RunFor(seconds(40));
      Reconnect(old);
    }
    if (!Await(kRecoveryMax, "the new master does not serve", [this] { return SendTransient(*master_); }))
      return false;
    world_.network.RemoveAllFaults();
    if (random_.Chance(1, 3)) LosePower(*master_);  // The old master must not take over meanwhile.
    if (!BecomeRole(old, BrokerRole::kSlave) || !BecomeRole(*master_, BrokerRole::kSyncMaster)) return false;
    if (!replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return false;
    time_.RunFor(time_.Between(100, 3000));
    sending_ = false;
    AwaitConsumed("after the split brain");
    return NoFindings();
  }
  void Reconnect(BrokerNode& old) {
    for (Node* server : {static_cast<Node*>(namesrv_.get()), static_cast<Node*>(master_.get())}) {
      Link(old, *server, &SimNetwork::Unblock);
    }
    time_.RunFor(2 * old.options().register_name_server_period);
    if (SendTransient(old)) {
      world_.history.findings.Add(
          "split brain", "both masters still serve two registration intervals after the partition ended");
    }
  }
  // Applies `change` in both directions.
  void Link(Node& node, Node& other, void (SimNetwork::*change)(const std::string&, const std::string&)) {
    if (&node == &other) return;
    (world_.network.*change)(node.host().ip, other.host().ip);
    (world_.network.*change)(other.host().ip, node.host().ip);
  }

  void VerifyAfterFaults() {
    sending_ = true;
    SendSome();
    time_.RunFor(seconds(3));
    sending_ = false;
    if (!Await(kRecoveryMax, "cannot re-create the topic", [this] { return RecreateTransient(); })) return;
    if (options_.seed % 3 == 0 &&
        !Await(kRecoveryMax, "cannot delete the topic", [this] { return DeleteTransient(); })) {
      return;
    }
    AwaitConsumed("after the faults");
    if (!NoFindings() || !replicas_.AwaitCaughtUp(*master_, kRecoveryMax)) return;
    time_.RunFor(seconds(12));  // Wait for two metadata syncs by the slave.
    for (auto& consumer : consumers_) consumer->Kill(SimEnv::Loss::kProcess);
    producer_->Kill(SimEnv::Loss::kProcess);
    replicas_.StopAndVerify(*master_, {slave_.get()}, acked_, {});
  }

  const SimulationOptions options_;
  World world_;
  Random random_;
  VirtualTime time_;
  Probe probe_;
  ReplicaChecker replicas_;
  DeliveryChecker delivery_;
  QueueOrderChecker queue_order_;
  std::string namesrv_addr_;
  std::unique_ptr<NamesrvNode> namesrv_;
  std::unique_ptr<BrokerNode> master_;
  std::unique_ptr<BrokerNode> slave_;
  std::unique_ptr<ProducerNode> producer_;
  std::vector<std::unique_ptr<ConsumerNode>> consumers_;
  const Node* held_down_ = nullptr;  // Must not be restarted automatically.
  bool sending_ = false;
  uint64_t lost_ = 0;
  size_t pending_ = 0;
  uint64_t fault_count_ = 0;
  uint64_t created_ = 0;
  uint64_t switches_ = 0;
  uint64_t namesrv_kills_ = 0;
  uint64_t at_slave_ = 0;  // Messages consumed while there was no master.
  std::set<uint32_t> acked_;
  std::map<int32_t, int64_t> steady_next_;
  std::optional<RogueClients> rogues_;
};

}  // namespace

SimulationReport RunStandbySimulation(const SimulationOptions& options) { return StandbyRun(options).Run(); }

}  // namespace orbitmq::sim
