// SPDX-License-Identifier: Apache-2.0
#include "test/sim/delivery/delivery_cluster.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>

#include "common/message/message_id.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

using Code = proto::RequestCode;
using std::chrono::seconds;

constexpr const char* kKindNames[] = {"push", "ordered", "pop", "broadcasting"};

void RestoreDefaults(Node& server) {
  if (server.kind() != NodeKind::kBroker) return;
  broker::BrokerOptions& options = static_cast<BrokerNode&>(server).options_for_next_start();
  const broker::BrokerOptions defaults;
  options.file_reserved_time = defaults.file_reserved_time;
  options.initial_format_level = defaults.initial_format_level;
}

}  // namespace

DeliveryCluster::DeliveryCluster(const SimulationOptions& options, Replication replication)
    : base_(options, {.install = RestoreDefaults,
                      .controllers = replication == Replication::kControllers,
                      .retention_written = false,
                      .default_clients = true}),
      delivery_(history()),
      producer_(base_.AddClient<ProducerNode>("producer", ProducerOptions{.group = "makers"})) {
  base_.AwaitHealthy();
  AwaitFormatLevel();
}

// The callbacks of clients refer to this object.
DeliveryCluster::~DeliveryCluster() { producer_.Kill(SimEnv::Loss::kProcess); }

void DeliveryCluster::AwaitFormatLevel() {
  for (ElectedGroup& broker : base_.groups()) {
    for (int second = 0; !base_.failed(); ++second) {
      const proto::Command reply = base_.CallMaster(broker, net::BareRequest(Code::kGetServerVersion));
      const std::string* level = reply.ext.Find("formatLevel");
      if (level != nullptr && ParseInt<int32_t>(*level) >= 3) break;
      if (second == 60) base_.Report("start", StrCat(broker.name, " has not reached format level 3"));
      base_.RunFor(seconds(1));
    }
  }
}

void DeliveryCluster::BeginEpisode(std::string_view name, std::string topic) {
  episode_ = name;
  topic_ = std::move(topic);
  StrAppend(notes_, " | ", name, ":");
  Note("");
}

void DeliveryCluster::EndEpisode() {
  AwaitDelivery();
  for (const ConsumerGroup& group : groups_) {
    for (ConsumerNode* member : group.members) member->Kill(SimEnv::Loss::kProcess);
  }
  groups_.clear();
}

void DeliveryCluster::Note(std::string_view what) {
  if (base_.failed()) return;  // The rest of the episode did not happen.
  if (!what.empty()) StrAppend(notes_, notes_.ends_with(':') ? " " : ", ", what);
  base_.world().log.Add(
      StrCat(base_.now().time_since_epoch().count() / 1000, "us EPISODE ", episode_, " ", what));
}

ConsumerGroup& DeliveryCluster::AddGroup(GroupKind kind) {
  const size_t index = history().groups.size();
  GroupSpec& spec = history().groups.emplace_back();
  spec.name = StrCat(kKindNames[static_cast<size_t>(kind)], index);
  spec.subscriptions[topic_] = {};
  spec.reconsume_times_max = -1;
  if (kind == GroupKind::kPush || kind == GroupKind::kPop) spec.fail_once_per_mille = 40;
  if (kind == GroupKind::kPush && random().Chance(1, 2)) {
    spec.reconsume_times_max = 1;
    spec.fail_always_per_mille = 20;
  }
  Note(spec.name);
  return groups_.emplace_back(ConsumerGroup{.index = index, .kind = kind, .members = {}});
}

void DeliveryCluster::CreateGroup(const ConsumerGroup& group) {
  base_.PutConsumerGroup(SpecOf(group).name);
  SpecOf(group).start = next_number();
}

void DeliveryCluster::PutTopic(ElectedGroup& broker, int32_t queues) {
  base_.PutTopic(broker, topic_, queues);
  for (const ConsumerGroup& group : groups_) {
    if (group.kind != GroupKind::kPop) continue;
    const proto::SetMessageRequestModeRequestBody body{
        .consumer_group = SpecOf(group).name, .mode = proto::MessageRequestMode::kPop, .topic = topic_};
    base_.CallMaster(broker, net::BareRequest(Code::kSetMessageRequestMode, proto::EncodeBody(body)));
  }
  base_.RunFor(Millis(300));  // For the registration with the NameServers.
}

ConsumerNode& DeliveryCluster::AddMember(ConsumerGroup& group, std::string expression, ExpressionType type) {
  PushConsumerOptions options;
  options.group = SpecOf(group).name;
  options.subscriptions = {{topic_, std::move(expression), type}};
  options.ordered = group.kind == GroupKind::kOrdered;
  options.allow_pop = group.kind == GroupKind::kPop;
  if (group.kind == GroupKind::kBroadcasting) options.model = MessageModel::kBroadcasting;
  options.reconsume_times_max = SpecOf(group).reconsume_times_max;
  const MessageListener listener = [this, &group](std::span<const ReceivedMessage> messages,
                                                  ConsumeContext&) {
    return OnMessage(group, messages.front());
  };
  return *group.members.emplace_back(
      &base_.AddClient<ConsumerNode>(StrCat("c", ++member_count_), options, listener));
}

void DeliveryCluster::RemoveMember(ConsumerGroup& group) {
  ConsumerNode& member = *group.members.front();
  group.members.erase(group.members.begin());
  member.Stop();
  base_.Await(Node::kStopTimeMax, [&] { return member.state() == Node::State::kDown; });
  member.Kill(SimEnv::Loss::kProcess);
}

ConsumeResult DeliveryCluster::OnMessage(const ConsumerGroup& group, const ReceivedMessage& message) {
  using Outcome = DeliveryChecker::ListenerResult;
  const SentMessage* sent = delivery_.OnDelivered(group.index, message);
  if (sent == nullptr) return ConsumeResult::kSuccess;
  base_.world().scheduler.SimulateWork(group.work);
  const GroupSpec& spec = SpecOf(group);
  const uint64_t draw = StableDraw(history().seed, sent->number, spec.name) % 1000;
  const bool retried = message.reconsume_times() > 0;
  const bool fails = draw < spec.fail_always_per_mille + (retried ? 0 : spec.fail_once_per_mille);
  dead_letter_count_ += fails && retried;
  delivery_.OnListenerResult(group.index, sent->number,
                             !fails    ? Outcome::kSuccess
                             : retried ? Outcome::kLaterOnLastAttempt
                                       : Outcome::kLater);
  return fails ? ConsumeResult::kReconsumeLater : ConsumeResult::kSuccess;
}

void DeliveryCluster::Send(int count, Duration span, int batch_size) {
  for (int i = 0; i < count; ++i) {
    if (producer_.up()) SendBatch(batch_size);
    base_.RunFor(span / count);
  }
  if (!base_.Await(std::chrono::minutes(1), [this] { return pending_sends_ == 0; }))
    base_.Report("liveness", "a send has no outcome after a minute");
}

void DeliveryCluster::SendBatch(int size) {
  const uint32_t first = next_number();
  std::vector<Message> messages(static_cast<size_t>(size));
  for (Message& message : messages) {
    SentMessage sent;
    sent.number = next_number();
    message.topic = sent.topic = topic_;
    message.tag = sent.tag = kTags[random().Below(std::size(kTags))];
    sent.body_bytes = kBodyBytesMin + random().Below(100);
    message.body = MakeBody(history().seed, sent.number, sent.body_bytes);
    history().messages.push_back(std::move(sent));
  }
  ++pending_sends_;
  auto done = [this, first, size](const Result<SendResult>& result) { OnSent(first, size, result); };
  if (size == 1) return producer_.producer().SendAsync(std::move(messages.front()), {}, done);
  producer_.producer().SendBatchAsync(std::move(messages), {}, done);
}

void DeliveryCluster::OnSent(uint32_t first, int size, const Result<SendResult>& result) {
  --pending_sends_;
  const auto batch = std::span(history().messages).subspan(first, static_cast<size_t>(size));
  for (SentMessage& sent : batch) sent.outcome = SendOutcome::kUnknown;
  if (!result.ok() || result->status != SendStatus::kOk) return;
  const auto ids = Split(result->message_id, ',');
  const auto offset_ids = Split(result->offset_message_id, ',');
  for (size_t i = 0; i < batch.size(); ++i) {
    batch[i].outcome = SendOutcome::kAcked;
    batch[i].message_id = ids.at(i);
    batch[i].log_offset = DecodeOffsetMessageId(offset_ids.at(i)).value().log_offset.value;
    batch[i].location = {result->queue.broker_name, {result->queue.topic, result->queue.queue_id}};
    batch[i].queue_offset = result->queue_offset + static_cast<int64_t>(i);
  }
}

void DeliveryCluster::SendUnderFaults() {
  constexpr Duration kSpan = seconds(6);
  FaultTargets targets{
      .namesrvs = base_.namesrvs(), .brokers = {}, .producers = {&producer_}, .consumers = {}};
  for (const ElectedGroup& broker : base_.groups())
    targets.brokers.insert(targets.brokers.end(), broker.replicas.begin(), broker.replicas.end());
  for (const ConsumerGroup& group : groups_) {
    // After a crash, the start of a broadcasting consumer covers nothing in particular.
    if (group.kind == GroupKind::kBroadcasting) continue;
    targets.consumers.insert(targets.consumers.end(), group.members.begin(), group.members.end());
  }
  const std::vector<Node*> nodes = targets.nodes();
  FaultInjector& faults = faults_.emplace_back(base_.world(), std::move(targets), random().Next());
  faults.Start(static_cast<int>(random().Between(1, 4)), kSpan);
  Send(60, kSpan);
  faults.ClearFaults();
  base_.Await(Node::kStopTimeMax, [&] {
    return std::ranges::none_of(nodes, [](Node* node) { return node->state() == Node::State::kStopping; });
  });
  for (Node* node : nodes) node->Start();
  // A NameServer that has restarted is complete after one registration period.
  base_.RunFor(seconds(10));
  base_.AwaitHealthy();
}

void DeliveryCluster::Crash(const std::vector<BrokerNode*>& brokers, SimEnv::Loss loss) {
  for (BrokerNode* broker : brokers) broker->Kill(loss);
  for (BrokerNode* broker : brokers) broker->Start();
  base_.AwaitHealthy();
}

void DeliveryCluster::RestartProducer() {
  producer_.Kill(SimEnv::Loss::kProcess);
  producer_.Start();
}

Transactions& DeliveryCluster::StartTransactions(Millis work_max) {
  transactions_.emplace(base_.world(), masters(), work_max).Start();
  return *transactions_;
}

void DeliveryCluster::AwaitDelivery() {
  const auto unfinished_count = [this] {
    size_t count = 0;
    for (const ConsumerGroup& group : groups_) count += UnfinishedCount(group);
    return count;
  };
  const MonoTime end = base_.now() + std::chrono::minutes(5);
  Duration pause = seconds(1);
  for (size_t count = unfinished_count(); count > 0 && !base_.failed();) {
    base_.RunFor(pause);
    const size_t before = std::exchange(count, unfinished_count());
    if (count != before && base_.now() < end) continue;  // Reading the stores is expensive.
    const std::string problem = DescribeUnaccounted();
    if (problem.empty()) return;
    if (base_.now() >= end) base_.Report("delivery", StrCat(episode_, ": ", problem));
    pause = std::min<Duration>(pause * 2, seconds(16));
  }
}

std::string DeliveryCluster::DescribeUnaccounted() {
  std::vector<StoreImage> images;
  for (BrokerNode* broker : masters()) {
    images.push_back(TakeStoreImage(broker->host().disk, {.broker = broker->options().broker_name,
                                                          .store = broker::ToStoreOptions(broker->options()),
                                                          .config_dir = StrCat(kBrokerRoot, "/config"),
                                                          .seed = history().seed}));
  }
  for (const ConsumerGroup& group : groups_) {
    std::string problem = delivery_.DescribeUnaccounted(group.index, images, DeletedUnread(group));
    if (!problem.empty()) return problem;
  }
  return "";
}

int64_t DeliveryCluster::DeletedUnread(const ConsumerGroup& group) {
  const proto::GetConsumeStatsRequestHeader header{.consumer_group = SpecOf(group).name, .topic = topic_};
  int64_t count = 0;
  for (BrokerNode* broker : masters()) {
    const auto stats = base_.AwaitResult<proto::ConsumeStats>([&](Completion<proto::ConsumeStats> done) {
      base_.probe().Call(broker->address(), proto::MakeRequest(Code::kGetConsumeStats, header),
                         net::ExpectBody<proto::ConsumeStats>(std::move(done)));
    });
    if (stats.ok()) count += stats->deleted_unread.value_or(0);
  }
  return count;
}

std::vector<BrokerNode*> DeliveryCluster::masters() {
  std::vector<BrokerNode*> all;
  for (const ElectedGroup& broker : base_.groups()) all.push_back(broker.master);
  return all;
}

std::string DeliveryCluster::Summary() {
  uint64_t fault_count = 0;
  for (const FaultInjector& faults : faults_) fault_count += faults.count();
  return StrCat("sent ", next_number(), " acked ", CountAcked(0, [](const SentMessage&) { return true; }),
                " delivered ", delivery_.delivered_count(), " dead letters ", dead_letter_count_, " faults ",
                fault_count, base_.groups().front().replicas.size() > 1 ? " controllers" : "", notes_,
                " | virtual s ", std::chrono::duration_cast<seconds>(base_.now().time_since_epoch()).count());
}

}  // namespace orbitmq::sim
