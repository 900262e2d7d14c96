// SPDX-License-Identifier: Apache-2.0
#include "client/group/group_member.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/group/consumer_requests.h"
#include "client/group/consumer_statistics.h"
#include "client/group/offset_file.h"
#include "client/producer/trace_writer.h"
#include "client/runtime/client_credentials.h"
#include "client/runtime/memory_limits.h"
#include "common/base/strings.h"
#include "common/filter/suspicious_tag.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

constexpr Duration kRebalanceSpacing = std::chrono::milliseconds(100);
// Delay before a failed rebalance is retried.
constexpr Duration kRebalanceRetry = std::chrono::seconds(1);
constexpr Duration kUnregisterTimeout = std::chrono::seconds(1);
constexpr Duration kLastCommitTimeout = std::chrono::seconds(2);

Status NothingToAllocate() {
  return {StatusCode::kUnavailable, "the topic has no broker or is no longer subscribed"};
}

}  // namespace

GroupMember::GroupMember(GroupConsumer& consumer, std::shared_ptr<ClientInstance> instance,
                         const ClientOptions& client, ConsumerSettings options)
    : consumer_(consumer),
      instance_(std::move(instance)),
      options_(std::move(options)),
      key_{MemberKind::kConsumer, options_.group},
      name_space_(client.name_space),
      log_(std::make_shared<ClientLog>(client, instance_->env().clock(), instance_->env().log())),
      callbacks_(std::make_shared<CallbackThread>(instance_->env(), client, log_)),
      observer_(ClientObserver::New(*instance_, client, key_, *log_, TraceWriter::New)),
      start_time_(instance_->env().clock().Wall()),
      queues_(*this, consumer, MessageBytesMax(client)),
      random_(instance_->env().NewRandom("rebalance")),
      diagnostics_(*instance_, *log_, options_.group) {}

GroupMember::~GroupMember() {
  if (phase_ == MemberPhase::kClosed) return;
  // Only the simulator, when it kills a process, destroys this object without a shutdown. Outstanding
  // requests complete when the instance is destroyed, by which time most of this object's members no longer
  // exist.
  for (const auto& [key, queue] : queues_.all()) queue->Drop();
  instance_->RemoveMember(this);
}

void GroupMember::Start(const std::shared_ptr<void>& owner, std::vector<CheckedSubscription> subscriptions,
                        Task prepare) {
  owner_ = owner;
  instance_->loop().Post(
      [self = SharedPtrTo(this), wanted = std::move(subscriptions), prepare = std::move(prepare)]() mutable {
        if (prepare) prepare();
        for (auto& [subscription, parent_topic] : wanted) {
          self->instance_->SetParentTopic(subscription.topic, parent_topic);
          self->SetSubscription(std::move(subscription));
        }
        self->instance_->Attach(self.get());
        bool routed = false;
        for (const auto& [topic, subscription] : self->subscriptions_) {
          self->queues_.RequestSnapshot(topic);
          routed = routed || self->instance_->routes().Find(topic) != nullptr;
        }
        // The arrival of the first route triggers a rebalance anyway.
        self->RebalanceSoon(routed ? Duration::zero() : kRebalanceRetry);
        self->queues_.BeginResolvingStartOffsets();
      });
}

Status GroupMember::CheckOpen() const {
  if (open_.load()) return {};
  return {StatusCode::kFailedPrecondition, "the consumer is shut down"};
}

void GroupMember::SetSubscription(SubscriptionData subscription) {
  DCHECK_ON(instance_->loop());
  if (const auto suspicious = FindSuspiciousTag(subscription.tags_set)) {
    log().Warn(
        "subscription contains a suspicious tag; only messages with exactly this tag will be delivered",
        {{"group", options_.group},
         {"topic", subscription.topic},
         {"tag", suspicious->tag},
         {"looks_like", suspicious->looks_like}});
  }
  TopicSubscription& wanted = subscriptions_[subscription.topic];
  // Brokers use the version to identify the newer of two subscriptions.
  subscription.sub_version = std::max(instance_->env().clock().WallMillis(), wanted.data.sub_version + 1);
  auto filter = NewFilter(subscription);
  // If the filter cannot be built, rely on the brokers' filtering.
  wanted.filter = filter.ok() ? *std::move(filter) : nullptr;
  wanted.data = std::move(subscription);
}

Status GroupMember::Subscribe(const Subscription& wanted) {
  const Subscription subscription = QualifySubscription(name_space_, wanted);
  if (Status open = CheckOpen(); !open.ok()) return open;
  auto parsed = ParseSubscription(subscription);
  if (!parsed.ok()) return parsed.status();
  instance_->loop().Post(
      [self = SharedPtrTo(this), parsed = *std::move(parsed), parent = subscription.parent_topic]() mutable {
        if (!self->running()) return;
        self->instance_->SetParentTopic(parsed.topic, parent);
        self->AddSubscription(std::move(parsed));
      });
  return {};
}

void GroupMember::AddSubscription(SubscriptionData subscription) {
  const std::string topic = subscription.topic;
  SetSubscription(std::move(subscription));
  queues_.RequestSnapshot(topic);
  instance_->RefreshRoute({topic});
  instance_->HeartbeatSoon();
  RebalanceSoon(Duration::zero());
}

Status GroupMember::Unsubscribe(const std::string& name) {
  if (Status open = CheckOpen(); !open.ok()) return open;
  instance_->loop().Post([self = SharedPtrTo(this), topic = name_space_.Qualify(name)] {
    if (!self->running() || topic == RetryTopic(self->options_.group)) return;
    self->subscriptions_.erase(topic);
    self->queues_.OnUnsubscribed(topic);
    self->instance_->HeartbeatSoon();
  });
  return {};
}

void GroupMember::Resume() {
  DCHECK_ON(instance_->loop());
  suspended_ = false;
  for (const auto& [name, queue] : queues_.all()) queue->MaybePull();
  RebalanceSoon(Duration::zero());
}

void GroupMember::AddTopics(std::set<std::string>& topics) const {
  for (const auto& [topic, subscription] : subscriptions_) topics.insert(topic);
}

const TopicSubscription* GroupMember::SubscriptionOf(const std::string& topic) const {
  const auto found = subscriptions_.find(topic);
  return found == subscriptions_.end() ? nullptr : &found->second;
}

void GroupMember::FillHeartbeat(proto::HeartbeatData& heartbeat) const {
  if (subscriptions_.empty() || !consumer_.joins_group()) return;
  proto::ConsumerData consumer;
  consumer.group_name = options_.group;
  consumer.consume_type = options_.consume_type;
  consumer.message_model = options_.model == MessageModel::kClustering ? proto::MessageModel::kClustering
                                                                       : proto::MessageModel::kBroadcasting;
  switch (options_.consume_from) {
    case ConsumeFrom::kLastOffset:
      consumer.consume_from_where = proto::ConsumeFromWhere::kConsumeFromLastOffset;
      break;
    case ConsumeFrom::kFirstOffset:
      consumer.consume_from_where = proto::ConsumeFromWhere::kConsumeFromFirstOffset;
      break;
    case ConsumeFrom::kTimestamp:
      consumer.consume_from_where = proto::ConsumeFromWhere::kConsumeFromTimestamp;
      break;
  }
  for (const auto& [topic, subscription] : subscriptions_) {
    consumer.subscription_data_set.push_back(subscription.data);
  }
  heartbeat.consumer_data_set.push_back(std::move(consumer));
}

void GroupMember::OnRouteChanged(const std::string& topic) {
  if (subscriptions_.contains(topic)) RebalanceSoon(Duration::zero());
}

void GroupMember::OnTopicMissing(const std::string& topic) {
  // Brokers create retry topics on demand.
  if (!running() || !subscriptions_.contains(topic) || IsRetryTopic(topic)) return;
  log().Warn("subscribed topic does not exist or its brokers are down; check the name or create the topic",
             {{"group", options_.group}, {"topic", instance_->RouteTopicOf(topic)}});
}

void GroupMember::OnRegisteredWithBroker() { RebalanceSoon(Duration::zero()); }

void GroupMember::OnHeartbeatFailed(const Status& error) {
  if (consumer_.joins_group()) ReportIfDenied(error);
}

void GroupMember::ReportIfDenied(const Status& error) {
  if (!running() || !IsAccessDenial(error)) return;
  const Status denial = error.Annotate(StrCat("group '", options_.group, "'")).WithRetriable(false);
  consumer_.OnAccessDenied(denial);
  if (!log().AdmitRepeated(StrCat("access denied: ", error.text()))) return;
  log().Error("access denied; check the client's credentials and the user's rights on the group and topics",
              {{"group", options_.group}, {"reason", error.ToString()}});
  OnEvent({.type = EventType::kAccessDenied, .error = denial});
}

void GroupMember::PersistOffsets() {
  for (const auto& [queue, consumer] : queues_.all()) consumer->Persist({});
}

void GroupMember::OnConnectionClosed(const Endpoint& broker) {
  queues_.OnConnectionClosed(broker);
  consumer_.OnConnectionClosed(broker);
}

void GroupMember::WhenStartOffsetsResolved(Completion<Done> done) {
  instance_->loop().Post([self = SharedPtrTo(this), done = std::move(done)]() mutable {
    self->queues_.WhenStartOffsetsResolved(std::move(done));
  });
}

void GroupMember::RebalanceSoon(Duration delay) {
  DCHECK_ON(instance_->loop());
  if (!running()) return;
  if (topics_left_ > 0) {
    rebalance_again_ = true;
    return;
  }
  const MonoTime due = std::max(instance_->Now() + delay, last_rebalance_ + kRebalanceSpacing);
  if (due >= rebalance_due_) return;
  rebalance_due_ = due;
  rebalance_timer_ = instance_->loop().PostAt(due, [this] { RunRebalance(); });
}

void GroupMember::RunRebalance() {
  ORBITMQ_DCHECK(topics_left_ == 0, "at most one rebalance runs at a time");
  rebalance_due_ = kNever;
  if (!running()) return;
  last_rebalance_ = instance_->Now();
  all_topics_balanced_ = true;
  rebalance_again_ = false;
  queues_.DropUnsubscribed();
  if (suspended_ || subscriptions_.empty()) return RebalanceSoon(options_.rebalance_interval);
  std::vector<std::string> topics;
  for (const auto& [topic, subscription] : subscriptions_) topics.push_back(topic);
  topics_left_ = topics.size();
  for (const std::string& topic : topics) RebalanceTopic(topic);
}

void GroupMember::OnTopicRebalanced(bool balanced) {
  ORBITMQ_DCHECK(topics_left_ > 0, "each topic is rebalanced once in a round");
  all_topics_balanced_ = all_topics_balanced_ && balanced;
  if (--topics_left_ > 0) return;
  DiagnoseGroup();
  if (rebalance_again_) return RebalanceSoon(Duration::zero());
  RebalanceSoon(all_topics_balanced_ ? Duration(options_.rebalance_interval) : kRebalanceRetry);
}

void GroupMember::DiagnoseGroup() {
  // Members of a broadcasting group do not share queues.
  if (!running() || !consumer_.joins_group() || options_.model == MessageModel::kBroadcasting) return;
  GroupDiagnostics::Subscriptions own;
  std::optional<Endpoint> broker;
  for (const auto& [topic, subscription] : subscriptions_) {
    if (IsRetryTopic(topic)) continue;
    own[topic] = subscription.data;
    const RoutePtr route = instance_->routes().Find(topic);
    if (broker || !route || route->brokers.empty()) continue;
    const auto nearest = instance_->routes().FindReplica(route->brokers.begin()->first, kMasterId);
    if (nearest) broker = nearest->endpoint;
  }
  if (broker) diagnostics_.Check(SharedPtrTo(&diagnostics_), *broker, own);
}

void GroupMember::RebalanceTopic(const std::string& topic) {
  const RoutePtr route = instance_->routes().Find(topic);
  // The broker creates the retry topic after the group's first heartbeat; the route poll finds it.
  if (!route || route->subscribe_queues.empty()) {
    if (route) queues_.RecordSnapshot(topic, route.get());
    queues_.CheckStartOffsetsResolved();
    return OnTopicRebalanced(IsRetryTopic(topic));
  }
  consumer_.ComputeAssignment(topic, [weak = Weak(), topic](Result<QueueAssignment> assignment) {
    const auto self = weak.lock();
    if (!self) return;
    self->ReportIfDenied(assignment.status());
    const bool usable = assignment.ok() && self->running() && self->subscriptions_.contains(topic);
    if (usable) self->queues_.ApplyAssignment(topic, assignment->queues, assignment->no_previous_owner);
    self->OnTopicRebalanced(usable && assignment->is_final);
  });
}

void GroupMember::AllocateQueues(const std::string& topic, Completion<QueueAssignment> done) {
  const RoutePtr route = instance_->routes().Find(topic);
  if (!running() || !route || route->brokers.empty()) return done(NothingToAllocate());
  if (options_.model == MessageModel::kBroadcasting) {
    return done(QueueAssignment{.queues = route->subscribe_queues, .no_previous_owner = true});
  }
  // Every broker of the topic has the full member list.
  auto broker = route->brokers.begin();
  std::advance(broker, static_cast<ptrdiff_t>(random_.Below(route->brokers.size())));
  const auto address = instance_->routes().FindReplica(broker->first, kMasterId);
  if (!address) return done(NothingToAllocate());
  instance_->broker().GetConsumerList(
      address->endpoint, options_.group, instance_->options().request_timeout,
      [weak = Weak(), topic, done = std::move(done)](Result<std::vector<std::string>> members) mutable {
        if (const auto self = weak.lock()) done(self->AllocateAmong(topic, std::move(members)));
      });
}

Result<QueueAssignment> GroupMember::AllocateAmong(const std::string& topic,
                                                   Result<std::vector<std::string>> members) {
  const RoutePtr route = instance_->routes().Find(topic);
  if (!running() || !route || !subscriptions_.contains(topic)) return NothingToAllocate();
  if (!members.ok()) {
    log().Debug("cannot fetch the group's member list",
                {{"topic", topic}, {"reason", members.status().ToString()}});
    instance_->HeartbeatSoon();
    return members.status();
  }
  const std::string& me = instance_->client_id();
  QueueAssignment assignment;
  assignment.is_final = std::find(members->begin(), members->end(), me) != members->end();
  if (!assignment.is_final) instance_->HeartbeatSoon();
  assignment.no_previous_owner = members->size() == 1;
  // The application's queue lists and functions use its own names. Consistent hashing, however, must hash the
  // same names as the Java client.
  const Namespace names = options_.allocation.name().ends_with("CONSISTENT_HASH") ? Namespace() : name_space_;
  auto own = options_.allocation.Allocate(
      {names.Strip(options_.group), me, names.Strip(route->subscribe_queues), *std::move(members)});
  if (!own.ok()) {
    log().Error("queue allocation failed", {{"topic", topic}, {"reason", own.status().text()}});
    return own.status();
  }
  assignment.queues = names.Qualify(*std::move(own));
  return assignment;
}

void GroupMember::Stop(Task drain, Completion<Done> done) {
  open_.store(false);
  instance_->loop().Post(
      [self = SharedPtrTo(this), drain = std::move(drain), done = std::move(done)]() mutable {
        if (self->shutdown_reported_) return done(self->ShutdownResult());
        self->shutdown_waiters_.push_back(std::move(done));
        if (!self->running()) return;
        self->phase_ = MemberPhase::kDraining;
        self->instance_->runtime().Retain(self);
        self->queues_.EndResolvingStartOffsets();
        self->rebalance_timer_.Cancel();
        for (const auto& [name, queue] : self->queues_.all()) queue->StopPulling();
        drain();
      });
}

void GroupMember::WhenClosed(Completion<Done> done) {
  instance_->loop().Post([self = SharedPtrTo(this), done = std::move(done)]() mutable {
    if (self->closed_) return done(Done{});
    self->close_waiters_.push_back(std::move(done));
  });
}

void GroupMember::Statistics(Completion<ConsumerStatistics> done) {
  instance_->loop().Post([self = SharedPtrTo(this), done = std::move(done)]() mutable {
    if (!self->running()) return done(self->CheckOpen());
    CollectStatistics(*self, self->consumer_, std::move(done));
  });
}

// Waits briefly for the final commits, but does not let a dead broker block the application.
Completion<Done> GroupMember::AfterLastCommits(Task then) {
  const auto run_once = [weak = Weak(), pending = std::make_shared<Task>(std::move(then))] {
    const auto self = weak.lock();
    if (!self || !*pending) return;
    Task task = std::move(*pending);
    self->close_timer_.Cancel();
    task();
  };
  close_timer_ = instance_->loop().PostAt(instance_->Now() + kLastCommitTimeout, run_once);
  return [run_once](Result<Done>) { run_once(); };
}

void GroupMember::CommitAll(Task then) { queues_.CommitAll(AfterLastCommits(std::move(then))); }

void GroupMember::Withdraw(Status outcome, Task then) {
  ORBITMQ_DCHECK(phase_ == MemberPhase::kDraining, "only a draining member withdraws");
  shutdown_status_ = std::move(outcome);
  instance_->Withdraw(this, kUnregisterTimeout,
                      [weak = Weak(), then = std::move(then)](Result<Done>) mutable {
                        const auto self = weak.lock();
                        if (!self) return;
                        self->ReportShutdown();
                        then();
                      });
}

void GroupMember::Close(Task then) {
  DCHECK_ON(instance_->loop());
  ORBITMQ_DCHECK(phase_ == MemberPhase::kDraining, "Close follows Stop, once");
  phase_ = MemberPhase::kClosing;
  queues_.Close(AfterLastCommits(std::move(then)));
}

void GroupMember::Leave(Status outcome) {
  ORBITMQ_DCHECK(phase_ == MemberPhase::kClosing, "Leave follows Close, once");
  phase_ = MemberPhase::kClosed;
  const Status saved = options_.offset_file ? options_.offset_file->Close() : Status();
  if (shutdown_status_.ok()) shutdown_status_ = outcome.ok() ? saved : outcome;
  instance_->Detach(this, kUnregisterTimeout, [weak = Weak()](Result<Done>) {
    if (const auto self = weak.lock()) self->FinishShutdown();
  });
}

void GroupMember::ReportShutdown() {
  shutdown_reported_ = true;
  for (auto& waiter : std::exchange(shutdown_waiters_, {})) waiter(ShutdownResult());
}

void GroupMember::FinishShutdown() {
  closed_ = true;
  ReportShutdown();
  for (auto& waiter : std::exchange(close_waiters_, {})) waiter(Done{});
  instance_->runtime().Release(this);
}

Result<Done> GroupMember::ShutdownResult() const {
  if (shutdown_status_.ok()) return Done{};
  return shutdown_status_;
}

void GroupMember::OnBrokerRequest(BrokerRequest request) {
  HandleBrokerRequest(*this, consumer_, std::move(request));
}

void GroupConsumer::ConsumeDirectly(BrokerRequest request) {
  RespondToBroker(request, proto::ResponseCode::kSystemError,
                  "this consumer has no listener; only a push consumer can consume a message directly");
}

}  // namespace orbitmq::client
