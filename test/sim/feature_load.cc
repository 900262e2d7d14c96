// SPDX-License-Identifier: Apache-2.0
#include "test/sim/feature_load.h"

#include <algorithm>
#include <utility>

#include "client/message/popped_message.h"
#include "client/transaction/transaction_core.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::sim {
namespace {

constexpr char kRetryTopic[] = "work";
constexpr char kRetryGroup[] = "workers";
constexpr char kEventTopic[] = "events";  // Transactions and timers.
constexpr char kPopTopic[] = "jobs";
constexpr char kOrderedTopic[] = "steps";
constexpr Millis kPopInvisibleTime{4000};
constexpr int kOrderedKeys = 2;

}  // namespace

class TransactionNode final : public ClientNode {
 public:
  TransactionNode(World& world, const NodeSpec& spec, ProducerOptions options, TransactionChecker checker)
      : ClientNode(world, NodeKind::kProducer, spec),
        options_(std::move(options)),
        checker_(std::move(checker)) {}
  client::TransactionCore& core() { return *core_; }

 protected:
  Status StartClient(const std::shared_ptr<client::ClientRuntime>& runtime) override {
    auto core = client::TransactionCore::Start(runtime, options_, checker_, {});
    if (core.ok()) core_ = *std::move(core);
    return core.status();
  }
  void DestroyClient() override { core_.reset(); }
  void BeginStop(Completion<Done> done) override { core_->Shutdown(Millis(1000), std::move(done)); }

 private:
  ProducerOptions options_;
  TransactionChecker checker_;
  std::shared_ptr<client::TransactionCore> core_;
};

struct FeatureLoad::GrpcMachine {
  GrpcMachine(World& world, test::GrpcLoad::Options options)
      : env(world.scheduler, world.network, host, world.log),
        io(env.NewExecutor({"grpc", ExecutorKind::kIo})),
        load(env, *io, std::move(options)) {}
  ~GrpcMachine() { env.MarkKilled(); }

  SimHost host{"grpc-clients", "10.0.4.1", 0, {}};
  SimEnv env;
  std::unique_ptr<Executor> io;
  test::GrpcLoad load;
};

FeatureLoad::~FeatureLoad() {
  lifetime_.Renew();
  for (const auto& node : nodes_) node->Kill(SimEnv::Loss::kProcess);
}

std::vector<std::string> FeatureLoad::Topics() {
  return {kRetryTopic,
          kEventTopic,
          kPopTopic,
          kOrderedTopic,
          DlqTopic(kRetryGroup),
          std::string(test::GrpcLoad::kPlainTopic),
          std::string(test::GrpcLoad::kTransactionTopic)};
}

template <class Kind, class... Args>
Kind& FeatureLoad::Add(const std::string& name, Args&&... args) {
  const NodeSpec spec{name, StrCat("10.0.3.", nodes_.size() + 1), {}};
  nodes_.push_back(std::make_unique<Kind>(deps_.world, spec, std::forward<Args>(args)...));
  nodes_.back()->Start();
  return static_cast<Kind&>(*nodes_.back());
}

void FeatureLoad::Start() {
  producing_ = true;
  ProducerOptions options;
  options.client = SmallClientOptions(deps_.namesrvs);
  options.client.credentials = deps_.credentials;
  options.group = "producers";
  // Longer than slaveTimeout, so that the applications see a deposed master's eventual response.
  options.send_timeout = options.client.request_timeout = Millis(5000);
  producer_ = &Add<ProducerNode>("producer", options);
  options.group = "outbox";
  transactions_ = &Add<TransactionNode>(
      "outbox", options, [this](const ReceivedMessage& message) { return CheckTransaction(message); });
  options.group = "dispatchers";
  options.retries = 0;
  single_attempt_producer_ = &Add<ProducerNode>("dispatcher", options);
  StartConsumers();
  for (const auto step : {&FeatureLoad::SendToRetry, &FeatureLoad::BeginTransaction, &FeatureLoad::SendTimer,
                          &FeatureLoad::SendToPop}) {
    Repeat(step);
  }
  for (int key = 0; key < kOrderedKeys; ++key) SendOrdered(key, 0);
  Receive();
  StartGrpcClients();
}

void FeatureLoad::StopProducing() {
  producing_ = false;
  grpc_->load.StopProducing();
}

void FeatureLoad::StartConsumers() {
  PushConsumerOptions options;
  options.client = SmallClientOptions(deps_.namesrvs);
  options.client.credentials = deps_.credentials;
  options.client.request_timeout = Millis(5000);
  options.consume_from = ConsumeFrom::kFirstOffset;
  options.consume_threads = 1;
  options.group = "observers";
  options.subscriptions = {{kEventTopic}, {DlqTopic(kRetryGroup)}};
  Add<ConsumerNode>("observer", options, [this](auto messages, auto&) {
    arrived_.emplace(messages.front().body());
    return ConsumeResult::kSuccess;
  });
  options.group = kRetryGroup;
  options.subscriptions = {{kRetryTopic}};
  options.reconsume_times_max = 1;
  Add<ConsumerNode>("worker", options, [this](auto messages, auto& context) {
    return FailSomeDeliveries(messages.front(), context);
  });
  options.group = "sequencers";
  options.subscriptions = {{kOrderedTopic}};
  options.reconsume_times_max = -1;
  options.ordered = true;
  options.ordered_pause = Millis(50);
  for (const char* name : {"sequencer1", "sequencer2"}) {
    Add<ConsumerNode>(name, options,
                      [this](auto messages, auto& context) { return CheckOrder(messages.front(), context); });
  }
  SimpleConsumerOptions simple;
  simple.client = options.client;
  simple.group = "poppers";
  simple.subscriptions = {{kPopTopic}};
  pop_consumer_ = &Add<SimpleConsumerNode>("popper", simple);
}

void FeatureLoad::Repeat(void (FeatureLoad::*step)()) {
  if (!producing_) return;
  (this->*step)();
  deps_.time.After(deps_.time.Between(10, 200), [this, step] { Repeat(step); });
}

Message FeatureLoad::NewMessage(const std::string& topic, const std::string& kind) {
  Message message;
  message.topic = topic;
  message.body = StrCat(kind, " ", ++count_);
  return message;
}

// --- retries: "flaky" messages fail once; "poison" ones always fail, and must arrive as dead letters.

void FeatureLoad::SendToRetry() {
  const uint64_t draw = deps_.random.Below(3);
  const Message message = NewMessage(kRetryTopic, draw == 0 ? "plain" : draw == 1 ? "flaky" : "poison");
  producer_->producer().Send(
      message, {}, lifetime_.Guard([this, draw, body = message.body](const Result<SendResult>& sent) {
        if (sent.ok()) Require(body, draw == 0 ? "send" : "retry");
      }));
}

ConsumeResult FeatureLoad::FailSomeDeliveries(const ReceivedMessage& message, ConsumeContext& context) {
  context.delay_level = 1;
  const std::string_view body = message.body();
  deps_.world.log.Add(StrCat("worker got '", body, "' queue=", message.queue().topic, ":",
                             message.queue().queue_id, " offset=", message.queue_offset(),
                             " retries=", message.reconsume_times()));
  if (body.starts_with("poison") || (body.starts_with("flaky") && message.reconsume_times() == 0)) {
    return ConsumeResult::kReconsumeLater;
  }
  arrived_.emplace(body);
  return ConsumeResult::kSuccess;
}

// --- transactions

void FeatureLoad::BeginTransaction() {
  const Message message = NewMessage(kEventTopic, "transaction");
  outbox_[message.body] = TransactionState::kUnknown;
  forbidden_[message.body] = "transaction";
  ++in_progress_;
  transactions_->core().Begin(
      message, {}, lifetime_.Guard([this, body = message.body](const Result<SendResult>& half) {
        if (half.ok()) {
          const Duration work = deps_.time.Between(0, deps_.random.Chance(1, 4) ? 3000 : 30);
          return deps_.time.After(
              work, lifetime_.Guard([this, body, stored = *half] { EndTransaction(body, stored); }));
        }
        outbox_.erase(body);
        --in_progress_;
      }));
}

void FeatureLoad::EndTransaction(const std::string& body, const SendResult& half) {
  --in_progress_;
  const bool commit = deps_.random.Chance(3, 4);
  outbox_[body] = commit ? TransactionState::kCommit : TransactionState::kRollback;
  if (commit) {
    forbidden_.erase(body);
    Require(body, "transaction");
  }
  transactions_->core().End(half, outbox_[body], {}, lifetime_.Guard([this, body](const Result<Done>& ended) {
    if (ended.ok()) outbox_.erase(body);
  }));
}

TransactionState FeatureLoad::CheckTransaction(const ReceivedMessage& message) const {
  const auto found = outbox_.find(std::string(message.body()));
  return found == outbox_.end() ? TransactionState::kRollback : found->second;
}

// --- timers

void FeatureLoad::SendTimer() {
  Message message = NewMessage(kEventTopic, "timer");
  // Use an absolute time, so that a recall also covers a duplicate stored by a retry.
  message.deliver_at =
      producer_->producer().runtime().env().clock().Wall() + Millis(deps_.random.Between(500, 12'000));
  ++in_progress_;
  producer_->producer().Send(
      message, {}, lifetime_.Guard([this, body = message.body](const Result<SendResult>& sent) {
        if (sent.ok() && !sent->recall_handle.empty() && deps_.random.Chance(1, 3)) {
          return deps_.time.After(
              deps_.time.Between(0, 2000),
              lifetime_.Guard([this, body, handle = sent->recall_handle] { Recall(body, handle); }));
        }
        --in_progress_;
        if (sent.ok()) Require(body, "timer");
      }));
}

void FeatureLoad::Recall(const std::string& body, const std::string& handle) {
  producer_->producer().Recall(kEventTopic, handle,
                               lifetime_.Guard([this, body](const Result<Done>& recalled) {
                                 --in_progress_;
                                 if (recalled.ok()) forbidden_[body] = "recall";
                               }));
}

// --- pop

void FeatureLoad::SendToPop() {
  const Message message = NewMessage(kPopTopic, "job");
  single_attempt_producer_->producer().Send(
      message, {}, lifetime_.Guard([this, body = message.body](const Result<SendResult>& sent) {
        if (sent.ok()) Require(body, "pop");
      }));
}

void FeatureLoad::Receive() {
  pop_consumer_->consumer().Receive({8, kPopInvisibleTime, Millis(1000)},
                                    lifetime_.Guard([this](const Result<std::vector<ReceivedMessage>>& got) {
                                      if (got.ok()) {
                                        for (const ReceivedMessage& message : *got) OnPopped(message);
                                      }
                                      deps_.time.After(deps_.time.Between(10, 100),
                                                       lifetime_.Guard([this] { Receive(); }));
                                    }));
}

void FeatureLoad::OnPopped(const ReceivedMessage& message) {
  const std::string body(message.body());
  if (acked_.contains(body)) {
    deps_.world.history.findings.Add("pop",
                                     StrCat("'", body, "' was delivered again after its ack had succeeded"));
  }
  const bool first = message.reconsume_times() == 0;
  if (first && deps_.random.Chance(1, 6)) return;  // No ack: expect a redelivery.
  const int64_t expires_ms = client::ReceiptOf(message)->ack.pop_time_ms + kPopInvisibleTime.count();
  auto acked = [this, body, first, expires_ms](const Result<Done>& result) {
    const bool in_time = producer_->producer().runtime().env().clock().WallMillis() < expires_ms;
    // Record first deliveries only, because a failover may have stored a retry twice.
    if (result.ok() && first && in_time) acked_.insert(body);
  };
  arrived_.insert(body);
  deps_.time.After(deps_.time.Between(0, 300), lifetime_.Guard([this, message, acked] {
    pop_consumer_->consumer().Ack({&message, 1}, lifetime_.Guard(acked));
  }));
}

// --- ordered: the bodies are "<key> step <number>"

void FeatureLoad::SendOrdered(int key, int64_t number) {
  if (!producing_) return;
  Message message;
  message.topic = kOrderedTopic;
  message.body = StrCat(key, " step ", number);
  SendOptions options;
  options.queue = MessageQueue{kOrderedTopic, "b0", key};
  producer_->producer().Send(message, options, lifetime_.Guard([=, this](const Result<SendResult>& sent) {
    if (sent.ok()) Require(message.body, "order");
    deps_.time.After(
        deps_.time.Between(10, 200),
        lifetime_.Guard([this, key, next = number + (sent.ok() ? 1 : 0)] { SendOrdered(key, next); }));
  }));
}

ConsumeResult FeatureLoad::CheckOrder(const ReceivedMessage& message, ConsumeContext&) {
  if (deps_.random.Chance(1, 10)) return ConsumeResult::kReconsumeLater;
  const std::string_view body = message.body();
  const int64_t number = ParseInt<int64_t>(body.substr(body.rfind(' ') + 1)).value_or(0);
  int64_t& next = next_in_key_[body.front()];
  if (number > next) {
    deps_.world.history.findings.Add("order", StrCat("'", body, "' was processed before step ", next));
  }
  next = std::max(next, number + 1);
  arrived_.emplace(body);
  return ConsumeResult::kSuccess;
}

// --- gRPC

void FeatureLoad::StartGrpcClients() {
  grpc_ = std::make_shared<GrpcMachine>(
      deps_.world,
      test::GrpcLoad::Options{
          .brokers = deps_.grpc_endpoints,
          .broker_name = "b0",
          .credentials = test::SignedMetadata(deps_.credentials.access_key, deps_.credentials.secret_key),
          .record = [this](const test::GrpcLoad::Event& event) { OnGrpcEvent(event); }});
  grpc_->io->Post([this] { grpc_->load.Start(); });
}

void FeatureLoad::OnGrpcEvent(const test::GrpcLoad::Event& event) {
  const std::string body = StrCat("grpc ", event.number);
  if (event.what == "try" && event.client == test::GrpcLoad::kTransactionTopic) {
    forbidden_[body] = "grpc";
  } else if (event.what == "sent" || event.what == "committing") {
    forbidden_.erase(body);
    Require(body, "grpc");
  } else if (event.what == "got") {
    arrived_.insert(body);
  }
}

// --- final checks

bool FeatureLoad::AllRequiredDelivered() const {
  return in_progress_ == 0 && grpc_->load.producers_done() &&
         std::ranges::all_of(required_, [this](const auto& entry) { return arrived_.contains(entry.first); });
}

void FeatureLoad::Finish() {
  lifetime_.Renew();
  for (const auto& node : nodes_) node->Kill(SimEnv::Loss::kProcess);
  grpc_.reset();
  Findings& findings = deps_.world.history.findings;
  if (std::ranges::none_of(required_, [](const auto& entry) { return entry.second == "grpc"; }))
    findings.Add("liveness", "no gRPC call was acknowledged");
  for (const auto& [body, checker] : required_) {
    if (!arrived_.contains(body)) findings.Add(checker, StrCat("'", body, "' was acknowledged but lost"));
  }
  for (const auto& [body, checker] : forbidden_) {
    if (arrived_.contains(body))
      findings.Add(checker, StrCat("'", body, "' was recalled or rolled back, but was delivered"));
  }
}

std::string FeatureLoad::Summary() const {
  std::map<std::string, int> counts{{"ack", static_cast<int>(acked_.size())}};
  for (const auto& [body, checker] : required_) ++counts[checker];
  for (const auto& [body, checker] : forbidden_) ++counts[checker == "recall" ? checker : "rollback"];
  std::string summary;
  for (const auto& [name, count] : counts) StrAppend(summary, " ", name, " ", count);
  return summary;
}

}  // namespace orbitmq::sim
