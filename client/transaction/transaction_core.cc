// SPDX-License-Identifier: Apache-2.0
#include "client/transaction/transaction_core.h"

#include "client/message/received_rep.h"
#include "client/producer/producer_options.h"
#include "client/runtime/master_call.h"
#include "client/runtime/option_ranges.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::client {
namespace {

// Maximum number of checks waiting for the checker, as in the Java client.
constexpr size_t kPendingChecksMax = 2000;
constexpr char kThreadName[] = "orbitmq-check";
constexpr Duration kWithdrawTimeout = std::chrono::seconds(1);

int32_t WireState(TransactionState state) {
  switch (state) {
    case TransactionState::kCommit:
      return static_cast<int32_t>(TransactionType::kCommit);
    case TransactionState::kRollback:
      return static_cast<int32_t>(TransactionType::kRollback);
    case TransactionState::kUnknown:
      break;
  }
  return static_cast<int32_t>(TransactionType::kNone);
}

Status TransactionsClosedError() {
  return Status(StatusCode::kFailedPrecondition, "the producer is shut down").WithPersisted(Persisted::kNo);
}

std::string_view DescribeSendStatus(SendStatus status) {
  switch (status) {
    case SendStatus::kFlushDiskTimeout:
      return "the broker did not flush it to disk in time";
    case SendStatus::kFlushSlaveTimeout:
      return "no slave confirmed it in time";
    default:
      return "the broker has no in-sync slave";
  }
}

}  // namespace

Result<std::shared_ptr<TransactionCore>> TransactionCore::Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                                ProducerOptions options,
                                                                TransactionChecker checker,
                                                                TransactionOptions transaction_options) {
  if (!checker) return Status(StatusCode::kInvalidArgument, "the transaction checker is empty");
  if (options.ordered) {
    return Status(
        StatusCode::kInvalidArgument,
        "ProducerOptions::ordered does not apply to transactions, which are stored in commit order");
  }
  const Status range =
      CheckRanges("TransactionOptions", {{"check_threads", transaction_options.check_threads, 1, 100}});
  if (!range.ok()) return range;
  {
    // The pool creates its threads lazily. Verify now that a thread can be created, so that Start can fail.
    const auto thread = runtime->env().TryNewExecutor({kThreadName, ExecutorKind::kMayBlock});
    if (!thread.ok()) return thread.status();
  }
  auto core = std::shared_ptr<TransactionCore>(new TransactionCore(runtime));
  if (!options.client.name_space.empty()) {
    checker = [names = Namespace(options.client.name_space), inner = std::move(checker)](
                  const ReceivedMessage& half) { return inner(StripNamespace(names, half)); };
  }
  // An open transaction has no timeout, and loses nothing in a shutdown, because the brokers check it.
  if (options.shutdown_drain == kUnsetDrain) options.shutdown_drain = std::chrono::seconds(3);
  core->StartPool(std::move(checker), transaction_options.check_threads);
  auto producer = ProducerCore::Start(runtime, std::move(options),
                                      [weak = core->weak_from_this()](const BrokerRequest& request) {
                                        if (const auto self = weak.lock()) self->OnTransactionCheck(request);
                                      });
  if (!producer.ok()) return producer.status();
  core->producer_ = *std::move(producer);
  core->accepting_ = true;  // From here on, the loop may use producer_.
  return core;
}

void TransactionCore::StartPool(TransactionChecker checker, int threads) {
  ConsumePoolOptions pool;
  pool.thread_name = kThreadName;
  pool.threads = threads;
  pool.listener = [weak = weak_from_this(), &loop = runtime_->loop(), checker = std::move(checker)](
                      std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    const TransactionState state = checker(messages.front());
    const CheckKey key(context.queue.broker_name, messages.front().message_id());
    loop.Post([weak, key, state] {
      if (const auto self = weak.lock()) self->RespondToCheck(key, state, {});
    });
    return ConsumeResult::kSuccess;
  };
  pool.on_thread_error = [weak = weak_from_this()](const Status& reason, size_t thread_count) {
    if (const auto self = weak.lock()) {
      self->log().Warn("cannot create another transaction check thread; continuing with fewer threads",
                       {{"group", self->options().group},
                        {"threads", static_cast<uint64_t>(thread_count)},
                        {"reason", reason.text()}});
    }
  };
  pool.on_done = [weak = weak_from_this()](std::span<const ConsumeTask> tasks) {
    const auto self = weak.lock();
    if (!self) return;
    for (const ConsumeTask& task : tasks) self->OnChecked(task);
  };
  pool_ = std::make_unique<ConsumePool>(runtime_->env(), runtime_->loop(), std::move(pool));
}

void TransactionCore::Begin(Message message, SendOptions options, Completion<SendResult> done,
                            SelectorThread selector_thread) {
  if (auto on_stored = Open(std::move(done))) {
    producer_->SendHalf(std::move(message), std::move(options), std::move(on_stored),
                        std::move(selector_thread));
  }
}

void TransactionCore::BeginAsync(Message message, SendOptions options, Completion<SendResult> done) {
  if (auto on_stored = Open(std::move(done))) {
    producer_->SendHalfAsync(std::move(message), std::move(options), std::move(on_stored));
  }
}

Completion<SendResult> TransactionCore::Open(Completion<SendResult> done) {
  ++open_count_;
  if (!accepting_) {
    DecrementOpenCount();
    done(TransactionsClosedError());
    return {};
  }
  // Capture weakly: this object owns the sender, which owns the completion.
  return [weak = weak_from_this(), done = std::move(done)](Result<SendResult> half) mutable {
    const auto self = weak.lock();
    if (!self) return done(std::move(half));
    if (!half.ok()) {
      self->DecrementOpenCount();
      return done(std::move(half));
    }
    DCHECK_ON(self->runtime_->loop());
    self->running_.insert(half->message_id);
    if (half->status == SendStatus::kOk) return done(std::move(half));
    // As in the Java client, do not run the local transaction if a broker crash could lose the half message.
    Status reason =
        Status(StatusCode::kUnavailable,
               StrCat("the transactional message was rolled back because ", DescribeSendStatus(half->status)))
            .WithRetriable(true);
    self->EndOnLoop(*half, TransactionState::kRollback, {},
                    [reason = std::move(reason), done = std::move(done)](Result<Done> ended) mutable {
                      done(reason.WithPersisted(ended.ok() ? Persisted::kNo : Persisted::kMaybe));
                    });
  };
}

void TransactionCore::DecrementOpenCount() {
  // Order matters: Shutdown clears accepting_ first and then reads the count.
  --open_count_;
  if (accepting_) return;
  runtime_->loop().Post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->CheckDrained();
  });
}

void TransactionCore::StopRunning(const std::string& message_id) {
  DCHECK_ON(runtime_->loop());
  if (const auto found = running_.find(message_id); found != running_.end()) running_.erase(found);
}

void TransactionCore::Abandon(const SendResult& half) {
  runtime_->loop().Post([weak = weak_from_this(), id = half.message_id] {
    if (const auto self = weak.lock()) self->StopRunning(id);
  });
  DecrementOpenCount();
}

void TransactionCore::End(const SendResult& half, TransactionState state, std::string reason,
                          Completion<Done> done) {
  runtime_->loop().Post(
      [self = shared_from_this(), half, state, reason = std::move(reason), done = std::move(done)]() mutable {
        self->EndOnLoop(half, state, std::move(reason), std::move(done));
      });
}

void TransactionCore::EndOnLoop(const SendResult& half, TransactionState state, std::string reason,
                                Completion<Done> done) {
  StopRunning(half.message_id);
  Completion<Done> ended = [weak = weak_from_this(), done = std::move(done)](Result<Done> result) mutable {
    if (const auto self = weak.lock()) self->DecrementOpenCount();
    done(std::move(result));
  };
  if (phase_ != Phase::kRunning && phase_ != Phase::kDraining) return ended(TransactionsClosedError());
  const auto id = DecodeOffsetMessageId(half.offset_message_id);
  if (!id.ok()) return ended(id.status().Annotate("invalid broker response to the half message"));
  proto::EndTransactionRequestHeader header;
  header.topic = producer_->name_space().Qualify(half.queue.topic);
  header.producer_group = options().group;
  header.tran_state_table_offset = half.queue_offset;
  header.commit_log_offset = id->log_offset.value;
  header.commit_or_rollback = WireState(state);
  header.msg_id = half.message_id;
  header.transaction_id = half.transaction_id.empty() ? half.message_id : half.transaction_id;
  header.rpc.bname = half.queue.broker_name;
  if (ClientObserver* observer = producer_->observer(); observer != nullptr && half.trace_on) {
    observer->OnEndTransaction(header, id->store_host.ToString());
  }
  MasterCall call{header.topic, half.queue.broker_name, options().send_timeout, {}};
  call.send = [instance = std::weak_ptr(producer_->instance()), header = std::move(header),
               reason = std::move(reason)](const Endpoint& master, Duration timeout, Completion<Done> sent) {
    const auto locked = instance.lock();
    if (locked) locked->broker().EndTransaction(master, header, reason, timeout, std::move(sent));
  };
  CallMaster(producer_->instance(), std::move(call), std::move(ended));
}

void TransactionCore::OnTransactionCheck(const BrokerRequest& request) {
  if (!accepting_) return;  // The broker will check again, possibly with another producer of the group.
  const auto reject = [this, &request](std::string_view reason) {
    log().Warn("dropping a transaction check; the broker will check again",
               {{"group", options().group}, {"broker", request.from.ToString()}, {"reason", reason}});
  };
  auto header = proto::DecodeHeader<proto::CheckTransactionStateRequestHeader>(request.command);
  if (!header.ok()) return reject(header.status().text());
  MessageQueue queue;
  // Brokers before RocketMQ 5 do not send their name.
  queue.broker_name = header->rpc.bname.empty() ? request.from.ToString() : header->rpc.bname;
  PulledRecords records = DecodePulled(Bytes::Copy(request.command.body), queue, 0);
  if (!records.status.ok()) return reject(records.status.text());
  if (records.messages.size() != 1) return reject("the request does not contain exactly one message");
  const CheckKey key(queue.broker_name, records.messages.front().message_id());
  const auto [check, first] = pending_checks_.try_emplace(key);
  // Apache's broker re-appends the half message before each check, and only the newest copy can be resolved.
  check->second = {request.from, *std::move(header)};
  if (!first) return;
  // The checker would find no trace of unfinished work, and might take that for a rollback.
  if (running_.contains(key.second))
    return RespondToCheck(key, TransactionState::kUnknown, "the local transaction is still running");
  if (pending_checks_.size() > kPendingChecksMax) {
    pending_checks_.erase(check);
    return reject(StrCat(kPendingChecksMax, " checks are already pending"));
  }
  pool_->Submit(
      std::make_shared<ConsumeBatch>(ConsumeSource{std::move(queue)}, std::move(records.messages), 1));
}

void TransactionCore::OnChecked(const ConsumeTask& task) {
  if (task.outcome == ConsumeTask::Outcome::kReturned) return;  // The response has already been sent.
  const ReceivedMessage& message = task.messages.front();
  const CheckKey key(task.source->queue.broker_name, message.message_id());
  if (task.outcome == ConsumeTask::Outcome::kSkipped) {
    pending_checks_.erase(key);
    return CheckDrained();
  }
  log().Error(task.outcome == ConsumeTask::Outcome::kThrew ? "transaction checker threw an exception"
                                                           : "cannot decompress a transactional message",
              {{"group", options().group}, {"message", message.message_id()}, {"error", task.error}});
  RespondToCheck(key, TransactionState::kUnknown, task.error);
}

void TransactionCore::RespondToCheck(const CheckKey& key, TransactionState state, std::string reason) {
  DCHECK_ON(runtime_->loop());
  const auto found = pending_checks_.extract(key);
  if (found.empty() || phase_ == Phase::kClosing || phase_ == Phase::kClosed) return;
  const PendingCheck& check = found.mapped();
  proto::EndTransactionRequestHeader header;
  header.topic = check.header.topic;
  header.producer_group = options().group;
  header.tran_state_table_offset = check.header.tran_state_table_offset;
  header.commit_log_offset = check.header.commit_log_offset;
  header.commit_or_rollback = WireState(state);
  header.from_transaction_check = true;
  header.msg_id = key.second;
  header.transaction_id = check.header.transaction_id;
  header.rpc.bname = check.header.rpc.bname;
  if (ClientObserver* observer = producer_->observer()) {
    observer->OnEndTransaction(header, check.from.ToString());
  }
  ++responses_in_flight_;
  producer_->instance()->broker().EndTransaction(
      check.from, header, std::move(reason), producer_->instance()->options().request_timeout,
      [weak = weak_from_this(), id = key.second](Result<Done> reply) {
        const auto self = weak.lock();
        if (!self) return;
        --self->responses_in_flight_;
        if (!reply.ok()) {
          self->log().Warn("failed to respond to a transaction check; the broker will check again",
                           {{"message", id}, {"reason", reply.status().ToString()}});
        }
        self->CheckDrained();
      });
}

void TransactionCore::Shutdown(Duration drain, Completion<Done> done) {
  accepting_ = false;
  runtime_->loop().Post([self = shared_from_this(), drain, done = std::move(done)]() mutable {
    if (self->shutdown_reported_) return done(self->ShutdownResult());
    self->shutdown_waiters_.push_back(std::move(done));
    if (self->phase_ == Phase::kRunning) self->BeginDrain(drain);
  });
}

void TransactionCore::BeginDrain(Duration drain) {
  ORBITMQ_DCHECK(phase_ == Phase::kRunning, "the drain begins once");
  phase_ = Phase::kDraining;
  runtime_->Retain(shared_from_this());
  pool_->StopScheduling();
  drain_timer_ = runtime_->loop().PostAt(producer_->instance()->Now() + drain, [this] { OnDrainTimeout(); });
  CheckDrained();
}

void TransactionCore::OnDrainTimeout() {
  ORBITMQ_DCHECK(phase_ == Phase::kDraining, "the timer ends with the drain");
  shutdown_status_ =
      Status(StatusCode::kTimeout,
             StrCat(open_count_.load(), " transactions were still open and ", pending_checks_.size(),
                    " were being checked; the brokers will check with another producer in the group"));
  if (pending_checks_.empty()) return ShutDownProducer();
  // The destructor waits for the checker anyway, so stay connected to report its result.
  phase_ = Phase::kWithdrawn;
  producer_->instance()->Withdraw(producer_.get(), kWithdrawTimeout, [weak = weak_from_this()](Result<Done>) {
    if (const auto self = weak.lock()) self->ReportShutdown();
  });
}

void TransactionCore::CheckDrained() {
  const bool waiting = phase_ == Phase::kWithdrawn || (phase_ == Phase::kDraining && open_count_ == 0);
  if (waiting && pending_checks_.empty() && responses_in_flight_ == 0) ShutDownProducer();
}

void TransactionCore::ReportShutdown() {
  shutdown_reported_ = true;
  for (auto& waiter : std::exchange(shutdown_waiters_, {})) waiter(ShutdownResult());
}

void TransactionCore::ShutDownProducer() {
  ORBITMQ_DCHECK(phase_ == Phase::kDraining || phase_ == Phase::kWithdrawn,
                 "the producer shuts down once, after the drain");
  phase_ = Phase::kClosing;
  drain_timer_.Cancel();
  producer_->Shutdown(Duration::zero(), [weak = weak_from_this()](Result<Done>) {
    const auto self = weak.lock();
    if (!self) return;
    self->phase_ = Phase::kClosed;
    self->ReportShutdown();
    for (auto& waiter : std::exchange(self->close_waiters_, {})) waiter(Done{});
    self->runtime_->Release(self.get());
  });
}

void TransactionCore::JoinThreads(Duration log_interval) {
  ORBITMQ_DCHECK(!OnOwnThread(), "the thread would wait for itself");
  pool_->Join(log_interval, [this, log_interval, waited = Duration()](const ConsumeTask& task) mutable {
    waited += log_interval;
    const ReceivedMessage& message = task.messages.front();
    log().Warn("producer shutdown is waiting for the transaction checker to return",
               {{"group", options().group},
                {"topic", message.topic()},
                {"message", message.message_id()},
                // waited_ms differs on every line, so ClientLog does not suppress these as repeats.
                {"waited_ms", waited / Millis(1)}});
  });
  BlockingWait<Done> closed;
  runtime_->loop().Post([this, done = closed.done()]() mutable {
    if (phase_ == Phase::kClosed) return done(Done{});
    close_waiters_.push_back(std::move(done));
  });
  (void)closed.Wait();
  producer_->JoinThreads(log_interval);
}

Result<Done> TransactionCore::ShutdownResult() const {
  if (shutdown_status_.ok()) return Done{};
  return shutdown_status_;
}

}  // namespace orbitmq::client
