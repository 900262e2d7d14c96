// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/transaction_producer.h"

#include <utility>

#include "client/runtime/blocking_wait.h"
#include "client/runtime/process_context.h"
#include "client/runtime/user_code.h"
#include "client/transaction/transaction_core.h"

namespace orbitmq {

// The state of a Transaction. Keeps the SDK's threads alive, because ending the transaction needs them.
struct client::TransactionRep {
  TransactionRep(std::shared_ptr<ProcessContext> process, std::shared_ptr<TransactionCore> owner,
                 SendResult stored)
      : context(std::move(process)), core(std::move(owner)), half(std::move(stored)) {}
  TransactionRep(const TransactionRep&) = delete;
  TransactionRep& operator=(const TransactionRep&) = delete;
  ~TransactionRep() {
    if (!context->inherited() && !ended) core->Abandon(half);
    if (!context->inherited() && !ProcessIsExiting()) return;
    LeakObject(std::move(core));
    LeakObject(std::move(context));
  }

  std::shared_ptr<ProcessContext> context;
  std::shared_ptr<TransactionCore> core;
  const SendResult half;
  bool ended = false;
};

namespace {

Status AlreadyEndedError() { return {StatusCode::kFailedPrecondition, "the transaction has already ended"}; }

}  // namespace

Transaction::Transaction(std::unique_ptr<client::TransactionRep> rep) : rep_(std::move(rep)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

const SendResult& Transaction::half() const {
  static const SendResult none;
  return rep_ ? rep_->half : none;
}

Status Transaction::Commit() { return End(TransactionState::kCommit, {}); }
Status Transaction::Rollback() { return End(TransactionState::kRollback, {}); }

Status Transaction::End(TransactionState state, std::string exception) {
  const Status usable = client::ProcessContext::CheckMayBlock(rep_ ? rep_->context : nullptr);
  if (!usable.ok()) return usable;
  if (rep_->ended) return AlreadyEndedError();
  rep_->ended = true;
  client::BlockingWait<Done> wait;
  rep_->core->End(rep_->half, state, std::move(exception), wait.done());
  return wait.Wait().status();
}

void Transaction::CommitAsync(StatusCallback callback) {
  EndAsync(TransactionState::kCommit, std::move(callback));
}

void Transaction::RollbackAsync(StatusCallback callback) {
  EndAsync(TransactionState::kRollback, std::move(callback));
}

void Transaction::EndAsync(TransactionState state, StatusCallback callback) {
  // An inline callback may destroy this object. The context must outlive the core.
  const auto context = rep_ ? rep_->context : nullptr;
  const auto core = rep_ ? rep_->core : nullptr;
  Completion<Done> done = client::BeginAsyncCall(context, core, std::move(callback));
  if (!done) return;
  if (rep_->ended) return done(AlreadyEndedError());
  rep_->ended = true;
  core->End(rep_->half, state, {}, std::move(done));
}

Result<TransactionProducer> TransactionProducer::Start(ProducerOptions options, TransactionChecker checker,
                                                       TransactionOptions transaction_options) {
  auto started =
      client::StartCore<client::TransactionCore>(std::move(options), std::move(checker), transaction_options);
  if (!started.ok()) return started.status();
  return TransactionProducer(std::move(started->context), std::move(started->core));
}

TransactionProducer::TransactionProducer(std::shared_ptr<client::ProcessContext> context,
                                         std::shared_ptr<client::TransactionCore> core)
    : context_(std::move(context)), core_(std::move(core)) {}
TransactionProducer::TransactionProducer(TransactionProducer&&) noexcept = default;

TransactionProducer& TransactionProducer::operator=(TransactionProducer&& other) noexcept {
  client::AssignHandle(context_, core_, other.context_, other.core_);
  return *this;
}

TransactionProducer::~TransactionProducer() { client::DestroyHandle(std::move(context_), std::move(core_)); }

Result<TransactionResult> TransactionProducer::Send(Message message, const LocalTransaction& work,
                                                    SendOptions options) {
  if (!work) return Status(StatusCode::kInvalidArgument, "the local transaction is empty");
  auto transaction = Begin(std::move(message), std::move(options));
  if (!transaction.ok()) return transaction.status();
  TransactionResult result;
  result.half = transaction->half();
  const Status call_status = client::RunUserCode([&] { result.state = work(result.half); });
  if (!call_status.ok()) {
    result.state = TransactionState::kUnknown;
    result.exception = call_status.text();
    core_->log().Error("local transaction threw an exception",
                       {{"message", result.half.message_id}, {"error", result.exception}});
  }
  result.end_status = transaction->End(result.state, result.exception);
  return result;
}

Result<Transaction> TransactionProducer::Begin(Message message, SendOptions options) {
  if (const Status usable = client::ProcessContext::CheckMayBlock(context_); !usable.ok()) return usable;
  client::BlockingWait<SendResult> wait;
  const bool runs_user_code = options.selector || !core_->options().client.send_hooks.empty();
  client::SelectorThread selector_thread = runs_user_code ? wait.executor() : client::SelectorThread();
  core_->Begin(std::move(message), std::move(options), wait.done(), std::move(selector_thread));
  auto half = wait.Wait();
  if (!half.ok()) return half.status();
  return Transaction(std::make_unique<client::TransactionRep>(context_, core_, *std::move(half)));
}

void TransactionProducer::BeginAsync(Message message, SendOptions options, BeginCallback callback) {
  auto done = client::BeginAsyncCall<Transaction>(context_, core_, std::move(callback));
  if (!done) return;
  // Weak, because the core owns the completion. The handle keeps both alive until the callback has been run.
  auto on_stored = [context = std::weak_ptr(context_), core = std::weak_ptr(core_),
                    then = std::move(done)](Result<SendResult> half) mutable {
    if (!half.ok()) return then(half.status());
    then(
        Transaction(std::make_unique<client::TransactionRep>(context.lock(), core.lock(), *std::move(half))));
  };
  core_->BeginAsync(std::move(message), std::move(options), std::move(on_stored));
}

Status TransactionProducer::Shutdown(Millis drain) { return client::ShutDownHandle(context_, core_, drain); }

const std::string& TransactionProducer::client_id() const { return client::ClientIdOf(core_); }

}  // namespace orbitmq
