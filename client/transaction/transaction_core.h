// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "client/producer/producer_core.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/consume_pool.h"
#include "orbitmq/transaction_producer.h"

namespace orbitmq::client {

// The implementation of TransactionProducer: a ProducerCore for the messages and a thread pool for the
// checker. The asynchronous methods never block, so the simulator can use them.
//
// Threads: public methods are thread-safe; everything else is owned by the loop.
// Invariants: (1) every transaction is counted as open from Begin until End or Abandon; (2) a transaction
// check gets at most one response, which goes to the broker that sent the check; (3) a check does not reach
// the checker while its transaction is running in this producer.
class TransactionCore final : public std::enable_shared_from_this<TransactionCore> {
 public:
  static Result<std::shared_ptr<TransactionCore>> Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                        ProducerOptions options, TransactionChecker checker,
                                                        TransactionOptions transaction_options);

  // Stores a half message. On error, no transaction is open. Calls `done` on the loop, or synchronously if
  // the message or the options are invalid.
  void Begin(Message message, SendOptions options, Completion<SendResult> done,
             SelectorThread selector_thread = {});
  // Like Begin, but subject to the limits of asynchronous sends.
  void BeginAsync(Message message, SendOptions options, Completion<SendResult> done);
  // Ends the transaction of a half message. `reason` explains a kUnknown state in the broker's log. Calls
  // `done` on the loop.
  void End(const SendResult& half, TransactionState state, std::string reason, Completion<Done> done);
  // Leaves a transaction to the checker. Called when the application drops one without ending it.
  void Abandon(const SendResult& half);

  // See PushConsumerCore.
  void Shutdown(Duration drain, Completion<Done> done);
  void JoinThreads(Duration log_interval = kShutdownLogInterval);
  bool OnOwnThread() const { return producer_->OnOwnThread() || pool_->InListener(); }
  void MarkDetached() { detached_.store(true, std::memory_order_relaxed); }
  bool detached() const { return detached_.load(std::memory_order_relaxed); }

  ClientLog& log() { return producer_->log(); }
  CallbackThread& callbacks() const { return producer_->callbacks(); }
  const std::string& client_id() const { return producer_->client_id(); }
  const ProducerOptions& options() const { return producer_->options(); }

 private:
  explicit TransactionCore(std::shared_ptr<ClientRuntime> runtime) : runtime_(std::move(runtime)) {}
  // Broker name and message id.
  using CheckKey = std::pair<std::string, std::string>;
  struct PendingCheck {
    Endpoint from;
    proto::CheckTransactionStateRequestHeader header;
  };

  void StartPool(TransactionChecker checker, int threads);
  // Counts a transaction as open, and returns the completion for its half message. After Shutdown, fails
  // `done` and returns an empty completion.
  Completion<SendResult> Open(Completion<SendResult> done);
  void DecrementOpenCount();
  void StopRunning(const std::string& message_id);
  void EndOnLoop(const SendResult& half, TransactionState state, std::string reason, Completion<Done> done);
  void OnTransactionCheck(const BrokerRequest& request);
  void OnChecked(const ConsumeTask& task);
  void RespondToCheck(const CheckKey& key, TransactionState state, std::string reason);
  void BeginDrain(Duration drain);
  void OnDrainTimeout();
  void ReportShutdown();
  void CheckDrained();
  void ShutDownProducer();
  Result<Done> ShutdownResult() const;

  const std::shared_ptr<ClientRuntime> runtime_;
  std::shared_ptr<ProducerCore> producer_;  // Set in Start, as is pool_.
  std::unique_ptr<ConsumePool> pool_;
  std::atomic<bool> accepting_{false};  // Accepts transactions and checks; true from Start until Shutdown.
  std::atomic<bool> detached_{false};
  std::atomic<size_t> open_count_{0};

  // Owned by the loop.
  // The message ids of the transactions that the application has begun, and has not ended or abandoned.
  std::unordered_multiset<std::string> running_;
  std::map<CheckKey, PendingCheck> pending_checks_;  // Checks waiting for the checker.
  size_t responses_in_flight_ = 0;
  // kWithdrawn: the shutdown has timed out and the producer has left its group, but a checker is still
  // running.
  enum class Phase : uint8_t { kRunning, kDraining, kWithdrawn, kClosing, kClosed };
  Phase phase_ = Phase::kRunning;
  Timer drain_timer_;
  std::vector<Completion<Done>> shutdown_waiters_;
  std::vector<Completion<Done>> close_waiters_;
  bool shutdown_reported_ = false;
  Status shutdown_status_;
};

}  // namespace orbitmq::client
