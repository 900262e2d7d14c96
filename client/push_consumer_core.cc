// SPDX-License-Identifier: Apache-2.0
#include "client/push_consumer_core.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/blocking_wait.h"
#include "client/consumer_options.h"
#include "common/names.h"
#include "common/strings.h"
#include "common/tag_doubt.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

constexpr Duration kRebalanceSpacing = std::chrono::milliseconds(100);
// The time until the next try if a rebalance failed.
constexpr Duration kRebalanceRetry = std::chrono::seconds(1);
constexpr Duration kUnregisterTimeout = std::chrono::seconds(1);
constexpr Duration kLastCommitTimeout = std::chrono::seconds(2);

}  // namespace

PushConsumerCore::PushConsumerCore(std::shared_ptr<ClientRuntime> runtime,
                                   std::shared_ptr<ClientInstance> instance, PushConsumerOptions options)
    : runtime_(std::move(runtime)),
      instance_(std::move(instance)),
      options_(std::move(options)),
      key_{MemberKind::kConsumer, options_.group},
      log_(options_.client, runtime_->env().clock(), runtime_->env().log()),
      start_time_(runtime_->env().clock().Wall()),
      random_(runtime_->env().NewRandom("rebalance")),
      watch_(*instance_, log_, options_.group) {}

PushConsumerCore::~PushConsumerCore() {
  if (phase_ == Phase::kClosed) return;
  // Only a process that the simulator kills destroys this object without a shutdown. Replies that are still
  // to come end with the instance, when most members of this object are gone already.
  for (const auto& [key, queue] : queues_) queue->Drop();
  instance_->Forget(this);
}

Result<std::shared_ptr<PushConsumerCore>> PushConsumerCore::Start(
    const std::shared_ptr<ClientRuntime>& runtime, PushConsumerOptions options, MessageListener listener) {
  if (!listener) return Status(StatusCode::kInvalidArgument, "the message listener is empty");
  Status valid = CheckConsumerOptions(options);
  if (!valid.ok()) return valid;
  std::vector<SubscriptionData> subscriptions;
  for (const Subscription& subscription : options.subscriptions) {
    auto parsed = ParseSubscription(subscription);
    if (!parsed.ok()) return parsed.status();
    subscriptions.push_back(*std::move(parsed));
  }
  if (!options.listener_executor) {
    // The pool creates its threads later. Check now that the system has one, so that Start() can fail.
    const auto thread = runtime->env().TryNewExecutor({"orbitmq-use", ExecutorKind::kMayBlock});
    if (!thread.ok()) return thread.status();
  }
  auto instance = runtime->Join(options.client, {MemberKind::kConsumer, options.group});
  if (!instance.ok()) return instance.status();
  auto core = std::shared_ptr<PushConsumerCore>(
      new PushConsumerCore(runtime, *std::move(instance), std::move(options)));
  core->Open(std::move(listener));
  runtime->loop().Post([core, subscriptions = std::move(subscriptions)]() mutable {
    for (SubscriptionData& subscription : subscriptions) core->SetSubscription(std::move(subscription));
    if (core->options_.model == MessageModel::kClustering) {
      auto retry = BuildSubscription(RetryTopic(core->options_.group), kSubscribeAll);
      if (retry.ok()) core->SetSubscription(*std::move(retry));
    }
    SenderSettings settings;
    settings.group = names::kClientInnerProducerGroup;
    core->retry_sender_ = std::make_unique<Sender>(*core->instance_, std::move(settings));
    core->ArmTimeoutScan();
    core->instance_->Attach(core.get());
    core->Place();
  });
  return core;
}

void PushConsumerCore::Open(MessageListener listener) {
  ConsumePoolOptions pool;
  pool.thread_name = "orbitmq-use";
  pool.threads = options_.consume_threads;
  pool.listener = std::move(listener);
  pool.executor = options_.listener_executor;
  pool.on_refused = [weak = weak_from_this()](const Status& why) {
    if (const auto self = weak.lock()) {
      self->log().Error("the listener executor threw",
                        {{"group", self->options_.group}, {"what", why.text()}});
    }
  };
  pool.on_no_thread = [weak = weak_from_this()](const Status& why, size_t have) {
    if (const auto self = weak.lock()) {
      self->log().Warn("a consumer goes on with fewer threads than it could use",
                       {{"group", self->options_.group},
                        {"threads", static_cast<uint64_t>(have)},
                        {"consume_threads", self->options_.consume_threads},
                        {"why", why.text()}});
    }
  };
  pool.on_done = [weak = weak_from_this()](const ConsumeTaskPtr& task) {
    if (const auto self = weak.lock()) self->OnTaskDone(task);
  };
  pool_ = std::make_unique<ConsumePool>(runtime_->env(), runtime_->loop(), std::move(pool));
}

bool PushConsumerCore::OnOwnThread() const { return runtime_->loop().Current() || pool_->InListener(); }

void PushConsumerCore::EndThreads(Duration patience) {
  pool_->End(patience, [this, patience, waited = Duration()](const ConsumeTask& task) mutable {
    waited += patience;
    const ReceivedMessage& message = task.messages.front();
    log().Warn("the end of a consumer waits for its listener to return",
               {{"group", options_.group},
                {"topic", message.topic()},
                {"message", message.message_id()},
                {"queue_offset", message.queue_offset()},
                // ClientLog does not hold back these lines, because each has another time.
                {"waited_ms", waited / Millis(1)}});
  });
}

void PushConsumerCore::SetSubscription(SubscriptionData subscription) {
  if (const auto doubt = SuspiciousTag(subscription.tags_set)) {
    log().Warn(
        "a subscription names a strange tag; only messages whose tag is exactly that text are delivered",
        {{"group", options_.group},
         {"topic", subscription.topic},
         {"tag", doubt->tag},
         {"looks_like", doubt->looks_like}});
  }
  TopicSubscription& wanted = subscriptions_[subscription.topic];
  // By this number brokers recognise the newer of two subscriptions.
  subscription.sub_version = std::max(runtime_->env().clock().WallMillis(), wanted.data.sub_version + 1);
  auto filter = NewFilter(subscription);
  // Without a filter here, only the brokers filter.
  wanted.filter = filter.ok() ? *std::move(filter) : nullptr;
  wanted.data = std::move(subscription);
}

Status PushConsumerCore::Subscribe(const Subscription& subscription) {
  if (!open_.load()) return {StatusCode::kFailedPrecondition, "the consumer is shut down"};
  auto parsed = ParseSubscription(subscription);
  if (!parsed.ok()) return parsed.status();
  runtime_->loop().Post([self = shared_from_this(), parsed = *std::move(parsed)]() mutable {
    if (self->phase_ != Phase::kRunning) return;
    const std::string topic = parsed.topic;
    self->SetSubscription(std::move(parsed));
    self->LookAtFirst(topic);
    self->instance_->RefreshRoute({topic});
    self->instance_->HeartbeatSoon();
    self->RebalanceSoon(Duration::zero());
  });
  return {};
}

Status PushConsumerCore::Unsubscribe(const std::string& topic) {
  if (!open_.load()) return {StatusCode::kFailedPrecondition, "the consumer is shut down"};
  runtime_->loop().Post([self = shared_from_this(), topic] {
    if (self->phase_ != Phase::kRunning || topic == RetryTopic(self->options_.group)) return;
    self->subscriptions_.erase(topic);
    self->first_looks_.erase(topic);
    self->DropUnsubscribed();
    std::erase_if(self->left_at_, [&topic](const auto& left) { return left.first.topic == topic; });
    self->instance_->HeartbeatSoon();
  });
  return {};
}

void PushConsumerCore::Suspend() {
  pool_->Suspend(true);
  runtime_->loop().Post([self = shared_from_this()] { self->suspended_ = true; });
}

void PushConsumerCore::Resume() {
  pool_->Suspend(false);
  runtime_->loop().Post([self = shared_from_this()] {
    self->suspended_ = false;
    self->pool_->WakeAll();
    for (const auto& [queue, consumer] : self->queues_) consumer->Pump();
    self->RebalanceSoon(Duration::zero());
  });
}

std::vector<MessageQueue> PushConsumerCore::Assignment() const {
  MutexLock lock(assignment_mutex_);
  return assignment_;
}

void PushConsumerCore::PublishAssignment() {
  std::vector<MessageQueue> mine;
  for (const auto& [queue, consumer] : queues_) {
    if (!IsRetryTopic(queue.topic)) mine.push_back(queue);
  }
  MutexLock lock(assignment_mutex_);
  assignment_ = std::move(mine);
}

void PushConsumerCore::AddTopics(std::set<std::string>& topics) const {
  for (const auto& [topic, subscription] : subscriptions_) topics.insert(topic);
}

const TopicSubscription* PushConsumerCore::SubscriptionOf(const std::string& topic) const {
  const auto found = subscriptions_.find(topic);
  return found == subscriptions_.end() ? nullptr : &found->second;
}

void PushConsumerCore::FillHeartbeat(proto::HeartbeatData& heartbeat) const {
  if (subscriptions_.empty()) return;
  proto::ConsumerData consumer;
  consumer.group_name = options_.group;
  consumer.consume_type = proto::ConsumeType::kConsumePassively;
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

void PushConsumerCore::OnRouteChanged(const std::string& topic) {
  if (subscriptions_.contains(topic)) RebalanceSoon(Duration::zero());
}

void PushConsumerCore::OnBrokerJoined() { RebalanceSoon(Duration::zero()); }

void PushConsumerCore::OnConnectionClosed(const Endpoint& broker) {
  // The broker may have been restarted and may have lost the last commits.
  for (const auto& [queue, consumer] : queues_) {
    const auto address = instance_->routes().Nearest(queue.broker_name, kMasterId);
    if (address && address->endpoint == broker) consumer->ForgetPersisted();
  }
}

void PushConsumerCore::PersistOffsets() {
  for (const auto& [queue, consumer] : queues_) consumer->Persist({});
}

void PushConsumerCore::Place() {
  bool routed = false;
  for (const auto& [topic, subscription] : subscriptions_) {
    LookAtFirst(topic);
    routed = routed || instance_->routes().Find(topic) != nullptr;
  }
  // The first route starts a rebalance by itself.
  RebalanceSoon(routed ? Duration::zero() : kRebalanceRetry);
  if (first_looks_.empty()) return;
  placing_ = true;
  placing_timer_ = runtime_->loop().PostAt(instance_->Now() + instance_->options().request_timeout, [this] {
    log().Warn("it is not known yet where the queues end; what is sent meanwhile is looked for by its time",
               {{"group", options_.group}});
    EndPlacing();
  });
}

void PushConsumerCore::LookAtFirst(const std::string& topic) {
  if (options_.consume_from != ConsumeFrom::kLastOffset || IsRetryTopic(topic)) return;
  const auto [look, fresh] = first_looks_.try_emplace(topic);
  if (!fresh) return;
  look->second.since = runtime_->env().clock().Wall();
  instance_->Lookup({topic}, [weak = weak_from_this(), topic](const Result<RoutePtr>& route) {
    const auto self = weak.lock();
    if (self && route.status().wire_code() == proto::ResponseCode::kTopicNotExist) {
      self->NoteFirstLook(topic, nullptr);
      self->CheckPlaced();
    }
  });
}

// `route` is null if the topic does not exist.
void PushConsumerCore::NoteFirstLook(const std::string& topic, const TopicRoute* route) {
  const auto look = first_looks_.find(topic);
  if (look == first_looks_.end() || std::exchange(look->second.done, true)) return;
  look->second.no_topic = route == nullptr;
  if (route != nullptr) {
    for (const MessageQueue& queue : route->subscribe_queues) ++look->second.queue_counts[queue.broker_name];
  }
}

NewsBegin PushConsumerCore::NewsBeginIn(const MessageQueue& queue) const {
  const auto look = first_looks_.find(queue.topic);
  if (look == first_looks_.end()) return {};
  const FirstLook& first = look->second;
  if (first.no_topic) return {NewsBegin::At::kFirst};
  const auto count = first.queue_counts.find(queue.broker_name);
  // A broker that was not in the route may be new, or have been down.
  if (count == first.queue_counts.end()) return {NewsBegin::At::kSince, first.since};
  if (queue.queue_id >= count->second) return {NewsBegin::At::kFirst};
  return {placing_ ? NewsBegin::At::kEnd : NewsBegin::At::kSince, first.since};
}

void PushConsumerCore::CheckPlaced() {
  if (!placing_) return;
  for (const auto& [topic, look] : first_looks_) {
    if (!look.done) return;
  }
  for (const auto& [name, queue] : queues_) {
    // A queue that was taken over begins at the offset of the group.
    if (!IsRetryTopic(name.topic) && !queue->located() && !queue->taken_over()) return;
  }
  EndPlacing();
}

void PushConsumerCore::EndPlacing() {
  placing_ = false;
  placing_timer_.Cancel();
  auto waiters = std::exchange(placement_waiters_, {});
  for (auto& waiter : waiters) waiter(Done{});
}

void PushConsumerCore::WhenPlaced(Completion<Done> done) {
  runtime_->loop().Post([self = shared_from_this(), done = std::move(done)]() mutable {
    if (!self->placing_) return done(Done{});
    self->placement_waiters_.push_back(std::move(done));
  });
}

void PushConsumerCore::RebalanceSoon(Duration delay) {
  if (phase_ != Phase::kRunning) return;
  if (topics_left_ > 0) {
    pass_again_ = true;
    return;
  }
  const MonoTime due = std::max(instance_->Now() + delay, last_pass_ + kRebalanceSpacing);
  if (due >= rebalance_due_) return;
  rebalance_due_ = due;
  rebalance_timer_ = runtime_->loop().PostAt(due, [this] { RunRebalance(); });
}

void PushConsumerCore::RunRebalance() {
  rebalance_due_ = kNever;
  if (phase_ != Phase::kRunning) return;
  last_pass_ = instance_->Now();
  pass_balanced_ = true;
  pass_again_ = false;
  DropUnsubscribed();
  if (suspended_ || subscriptions_.empty()) return RebalanceSoon(options_.rebalance_interval);
  std::vector<std::string> topics;
  for (const auto& [topic, subscription] : subscriptions_) topics.push_back(topic);
  topics_left_ = topics.size();
  for (const std::string& topic : topics) RebalanceTopic(topic);
}

void PushConsumerCore::TopicDone(bool balanced) {
  pass_balanced_ = pass_balanced_ && balanced;
  if (--topics_left_ > 0) return;
  LookAtGroup();
  if (pass_again_) return RebalanceSoon(Duration::zero());
  RebalanceSoon(pass_balanced_ ? Duration(options_.rebalance_interval) : kRebalanceRetry);
}

void PushConsumerCore::LookAtGroup() {
  // Members of a broadcasting group share nothing.
  if (phase_ != Phase::kRunning || options_.model == MessageModel::kBroadcasting) return;
  GroupWatch::Subscriptions mine;
  std::optional<Endpoint> broker;
  for (const auto& [topic, subscription] : subscriptions_) {
    if (IsRetryTopic(topic)) continue;
    mine[topic] = subscription.data;
    const RoutePtr route = instance_->routes().Find(topic);
    if (broker || !route || route->brokers.empty()) continue;
    const auto nearest = instance_->routes().Nearest(route->brokers.begin()->first, kMasterId);
    if (nearest) broker = nearest->endpoint;
  }
  if (broker) watch_.Look(std::shared_ptr<GroupWatch>(shared_from_this(), &watch_), *broker, mine);
}

void PushConsumerCore::RebalanceTopic(const std::string& topic) {
  const RoutePtr route = instance_->routes().Find(topic);
  // The broker creates the retry topic after the group's first heartbeat; the route poll finds it.
  if (!route || route->subscribe_queues.empty()) {
    if (route) NoteFirstLook(topic, route.get());
    CheckPlaced();
    return TopicDone(IsRetryTopic(topic));
  }
  if (options_.model == MessageModel::kBroadcasting) {
    Apply(topic, route->subscribe_queues, /*alone=*/true);
    return TopicDone(true);
  }
  // Any broker of the topic knows the whole group.
  auto broker = route->brokers.begin();
  std::advance(broker, static_cast<ptrdiff_t>(random_.Below(route->brokers.size())));
  const auto address = instance_->routes().Nearest(broker->first, kMasterId);
  if (!address) return TopicDone(false);
  instance_->broker().GetConsumerList(
      address->endpoint, options_.group, instance_->options().request_timeout,
      [weak = weak_from_this(), topic](Result<std::vector<std::string>> members) {
        if (const auto self = weak.lock()) self->OnMembers(topic, std::move(members));
      });
}

void PushConsumerCore::OnMembers(const std::string& topic, Result<std::vector<std::string>> members) {
  const RoutePtr route = instance_->routes().Find(topic);
  if (phase_ != Phase::kRunning || !route || !subscriptions_.contains(topic)) return TopicDone(false);
  if (!members.ok()) {
    // The members of the group are not known, so this member keeps its queues.
    log().Debug("no list of the group's members", {{"topic", topic}, {"why", members.status().ToString()}});
    instance_->HeartbeatSoon();
    return TopicDone(false);
  }
  const bool known = std::find(members->begin(), members->end(), client_id()) != members->end();
  if (!known) instance_->HeartbeatSoon();
  const bool alone = members->size() == 1;
  const auto mine = options_.allocation.Allocate(
      {options_.group, client_id(), route->subscribe_queues, *std::move(members)});
  if (!mine.ok()) {
    log().Error("the queues cannot be divided", {{"topic", topic}, {"why", mine.status().text()}});
    return TopicDone(false);
  }
  Apply(topic, *mine, alone);
  TopicDone(known);
}

void PushConsumerCore::Apply(const std::string& topic, const std::vector<MessageQueue>& mine, bool alone) {
  if (const RoutePtr route = instance_->routes().Find(topic)) NoteFirstLook(topic, route.get());
  const std::set<MessageQueue> wanted(mine.begin(), mine.end());
  std::vector<QueuePtr> revoked;
  for (const auto& [queue, consumer] : queues_) {
    if (queue.topic == topic && !wanted.contains(queue)) revoked.push_back(consumer);
  }
  for (const QueuePtr& consumer : revoked) Revoke(consumer);
  size_t added = 0;
  for (const MessageQueue& queue : wanted) {
    if (queues_.contains(queue)) continue;
    Add({.queue = queue, .taken_over = !alone});
    ++added;
  }
  CheckPlaced();
  if (revoked.empty() && added == 0) return;
  log().Info("queues assigned", {{"group", options_.group},
                                 {"topic", topic},
                                 {"have", static_cast<uint64_t>(wanted.size())},
                                 {"added", static_cast<uint64_t>(added)},
                                 {"revoked", static_cast<uint64_t>(revoked.size())}});
  PublishAssignment();
}

void PushConsumerCore::Add(ConsumerQueueOptions options) {
  options.serial = next_serial_++;
  if (const auto left = left_at_.extract(options.queue); !left.empty() && !options.begin_offset) {
    options.begin_offset = left.mapped();
  }
  auto consumer = std::make_shared<ConsumerQueue>(*this, std::move(options));
  queues_[consumer->queue()] = consumer;
  consumer->Start();
}

void PushConsumerCore::Revoke(const QueuePtr& queue) {
  // Commit what is finished. After Drop the commit point does not move any more.
  queue->Persist({});
  queue->Drop();
  if (options_.model == MessageModel::kBroadcasting && queue->located()) {
    left_at_[queue->queue()] = queue->window().commit_point();
  }
  queues_.erase(queue->queue());
}

void PushConsumerCore::DropUnsubscribed() {
  std::vector<QueuePtr> gone;
  for (const auto& [queue, consumer] : queues_) {
    if (!subscriptions_.contains(queue.topic)) gone.push_back(consumer);
  }
  for (const QueuePtr& consumer : gone) Revoke(consumer);
  if (!gone.empty()) PublishAssignment();
}

void PushConsumerCore::OnOffsetMoved(ConsumerQueue& queue, int64_t offset) {
  const auto found = queues_.find(queue.queue());
  if (found == queues_.end() || found->second.get() != &queue) return;
  const QueuePtr moved = found->second;
  log().Warn(
      "the broker moved the offset of a queue",
      {{"queue", StrCat(queue.queue().topic, "/", queue.queue().broker_name, "/", queue.queue().queue_id)},
       {"asked", moved->window().read_up_to()},
       {"moved", offset}});
  // Calls that still run must not overwrite the corrected offset.
  moved->Drop();
  const MessageQueue name = moved->queue();
  if (options_.model == MessageModel::kBroadcasting) return Add({.queue = name, .begin_offset = offset});
  const auto remove = [weak = weak_from_this(), moved](Result<Done>) {
    const auto self = weak.lock();
    if (!self) return;
    const auto still = self->queues_.find(moved->queue());
    if (still == self->queues_.end() || still->second != moved) return;
    self->queues_.erase(still);
    self->RebalanceSoon(Duration::zero());
  };
  const auto broker = instance_->routes().Nearest(name.broker_name, kMasterId);
  if (!broker) return remove(Done{});
  proto::UpdateConsumerOffsetRequestHeader header;
  header.consumer_group = options_.group;
  header.topic = name.topic;
  header.queue_id = name.queue_id;
  header.commit_offset = offset;
  header.rpc.bname = name.broker_name;
  instance_->broker().UpdateConsumerOffset(broker->endpoint, header, instance_->options().request_timeout,
                                           remove);
}

void PushConsumerCore::Shutdown(Duration drain, Completion<Done> done) {
  open_.store(false);
  runtime_->loop().Post([self = shared_from_this(), drain, done = std::move(done)]() mutable {
    if (self->ended_) return done(self->ShutdownResult());
    self->shutdown_waiters_.push_back(std::move(done));
    if (self->phase_ == Phase::kRunning) self->BeginDrain(drain);
  });
}

void PushConsumerCore::BeginDrain(Duration drain) {
  phase_ = Phase::kDraining;
  runtime_->Keep(shared_from_this());
  EndPlacing();
  rebalance_timer_.Cancel();
  timeout_timer_.Cancel();
  for (const auto& [queue, consumer] : queues_) consumer->StopPulling();
  pool_->StopStarting();
  drain_timer_ = runtime_->loop().PostAt(instance_->Now() + drain, [this] {
    if (phase_ != Phase::kDraining) return;
    shutdown_status_ =
        Status(StatusCode::kTimeout, "a listener was still running; its messages will be delivered again");
    CloseQueues();
  });
  CheckDrained();
}

void PushConsumerCore::CheckDrained() {
  if (phase_ == Phase::kDraining && tasks_out_ == 0 && giving_back_ == 0) CloseQueues();
}

void PushConsumerCore::CloseQueues() {
  phase_ = Phase::kClosing;
  std::vector<QueuePtr> queues;
  for (const auto& [name, queue] : queues_) {
    queues.push_back(queue);
    queue->Drop();
  }
  queues_.clear();
  PublishAssignment();
  // Wait a moment for the last commits, but do not let a dead broker hold up the application.
  drain_timer_ = runtime_->loop().PostAt(instance_->Now() + kLastCommitTimeout, [this] {
    if (phase_ == Phase::kClosing) Leave();
  });
  // Twice: one confirmation is not enough (ConsumerQueue::Told).
  PersistAll(queues, [weak = weak_from_this(), queues](Result<Done>) {
    const auto self = weak.lock();
    if (!self || self->phase_ != Phase::kClosing) return;
    PersistAll(queues, [weak](Result<Done>) {
      if (const auto still = weak.lock(); still && still->phase_ == Phase::kClosing) still->Leave();
    });
  });
}

void PushConsumerCore::PersistAll(const std::vector<QueuePtr>& queues, Completion<Done> done) {
  auto left = std::make_shared<size_t>(queues.size() + 1);
  auto shared = std::make_shared<Completion<Done>>(std::move(done));
  const auto one_less = [left, shared](Result<Done>) {
    if (--*left == 0) (*shared)(Done{});
  };
  for (const QueuePtr& queue : queues) queue->Persist(one_less);
  one_less(Done{});
}

void PushConsumerCore::Leave() {
  phase_ = Phase::kClosed;
  drain_timer_.Cancel();
  retry_sender_->CancelAll();
  instance_->Detach(this, kUnregisterTimeout, [weak = weak_from_this()](Result<Done>) {
    if (const auto self = weak.lock()) self->EndShutdown();
  });
}

void PushConsumerCore::EndShutdown() {
  ended_ = true;
  // Posted, because the caller may be inside one of the sender's completions.
  runtime_->loop().Post([self = shared_from_this()] { self->retry_sender_.reset(); });
  auto waiters = std::exchange(shutdown_waiters_, {});
  for (auto& waiter : waiters) waiter(ShutdownResult());
  runtime_->Release(this);
}

Result<Done> PushConsumerCore::ShutdownResult() const {
  if (shutdown_status_.ok()) return Done{};
  return shutdown_status_;
}

}  // namespace orbitmq::client
