// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "orbitmq/export.h"
#include "orbitmq/function.h"
#include "orbitmq/message.h"
#include "orbitmq/producer.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/send_result.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
struct TransactionRep;
class ProcessContext;
class TransactionCore;
}  // namespace client

// Outcome of the local transaction that is associated with a message.
enum class TransactionState : uint8_t {
  kUnknown,   // Not yet known. The broker will call the TransactionChecker later.
  kCommit,    // The local transaction committed. The message is delivered.
  kRollback,  // The local transaction did not commit and never will. The message is discarded.
};

// Application work, typically a database transaction, that must take effect if and only if the message is
// delivered. `half` describes the stored half message. If the message has no key by which the checker can
// find the work, store `half.message_id` with the work.
using LocalTransaction = Function<TransactionState(const SendResult& half)>;

// Handles a transaction check. A broker sends one when it does not know the outcome of a transaction, because
// the producer crashed or its commit or rollback was lost.
//
// The producer does not call the checker for a transaction that is still running in it, and reports kUnknown
// instead. The message may come from another process in the group, however, so the checker must decide from
// durable state, such as a database row. A missing row does not prove a rollback: return kUnknown until the
// message is older than a local transaction can get. The checker must be free of side effects: brokers may
// check a transaction repeatedly, even after it has ended.
//
// Threads: runs on the producer's threads, with up to TransactionOptions::check_threads concurrent calls. It
// may block and may call any SDK method. If it throws, the SDK logs the exception and reports kUnknown.
using TransactionChecker = Function<TransactionState(const ReceivedMessage& message)>;

// Options that are specific to a TransactionProducer.
struct TransactionOptions {
  // Maximum number of concurrent checker calls. Threads are started on demand. When 2,000 checks are queued,
  // further ones are logged and dropped; the broker repeats them later. Range: 1 to 100.
  int check_threads = 4;
};

// The result of TransactionProducer::Send().
struct TransactionResult {
  // The result of storing the half message. Its queue and offset differ from those that consumers see.
  SendResult half{};

  // The value that the local transaction returned, or kUnknown if it threw.
  TransactionState state = TransactionState::kUnknown;

  // The text of the exception that the local transaction threw, or empty if it did not throw.
  std::string exception{};

  // The result of reporting `state` to the broker.
  //
  // - OK: the broker has applied `state`.
  // - kFailedPrecondition: an operator resolved the transaction the other way, or a transaction check has
  //   committed it. Reconcile the local transaction with what happened to the message.
  // - Any other error: the broker may not have received the outcome. No action is needed, because the broker
  //   will then call the checker.
  Status end_status{};
};

// An open transaction whose half message is stored, for local work that does not fit into one function.
// Returned by TransactionProducer::Begin(). Movable, not copyable.
//
// Threads: not thread-safe. Commit() and Rollback() block for at most ProducerOptions::send_timeout.
class ORBITMQ_EXPORT Transaction final {
 public:
  // Move constructor. Commit() and Rollback() on the moved-from object fail with kFailedPrecondition.
  Transaction(Transaction&&) noexcept;

  // Releases this transaction as the destructor does, then takes over the other one.
  Transaction& operator=(Transaction&&) noexcept;

  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  // Does not roll back. If neither Commit() nor Rollback() was called, the transaction stays open and the
  // broker resolves it through the checker.
  ~Transaction();

  // Returns the result of storing the half message. See TransactionResult::half.
  const SendResult& half() const;

  // Commits the transaction, so that the message is delivered. Returns:
  //
  // - OK: the broker has applied the commit.
  // - kFailedPrecondition: see TransactionResult::end_status. Also returned if this object was already
  //   committed, rolled back or moved from, or if the producer is shut down.
  // - Any other error: the broker may not have received the outcome. No action is needed, because the broker
  //   will then call the checker.
  Status Commit();

  // Rolls back the transaction, so that the message is discarded. Errors are the same as for Commit().
  Status Rollback();

  // Asynchronous version of Commit(). This object may be destroyed as soon as the call returns. `callback`
  // may be empty, and is otherwise called exactly once, on the producer's callback thread or on
  // ClientOptions::callback_executor. It runs inline if this object was moved from or inherited through
  // fork(), or if the producer has been shut down.
  void CommitAsync(StatusCallback callback);

  // Asynchronous version of Rollback(). See CommitAsync().
  void RollbackAsync(StatusCallback callback);

 private:
  friend class TransactionProducer;
  explicit Transaction(std::unique_ptr<client::TransactionRep> rep);
  Status End(TransactionState state, std::string exception);
  void EndAsync(TransactionState state, StatusCallback callback);
  std::unique_ptr<client::TransactionRep> rep_;
};

// Receives the result of TransactionProducer::BeginAsync(). May be move-only.
using BeginCallback = Function<void(Result<Transaction> transaction)>;

// Sends messages that are delivered if and only if a local transaction commits. Movable, not copyable.
//
// The producer first stores a half message, which consumers cannot see. It then runs the local transaction
// and sends the broker a commit or rollback. If neither arrives, the broker sends a transaction check to any
// producer in the group. Every member of the group must therefore be a transaction producer with the same
// checker.
//
// Threads: all methods are thread-safe and may be called from checkers and listeners.
class ORBITMQ_EXPORT TransactionProducer final {
 public:
  // Validates the options and starts a producer. It connects immediately to all brokers that have
  // transactions, so that they can send checks to `checker`, including checks for transactions that an
  // earlier process in the group left open. The options for batching have no effect.
  //
  // Fails as described for Producer::Start(), and with kInvalidArgument if `checker` is empty.
  static Result<TransactionProducer> Start(ProducerOptions options, TransactionChecker checker,
                                           TransactionOptions transaction_options = {});

  // Move constructor. Calls on the moved-from object fail with kFailedPrecondition, as after Shutdown().
  TransactionProducer(TransactionProducer&&) noexcept;

  // Shuts down this producer as the destructor does, then takes over the other one.
  TransactionProducer& operator=(TransactionProducer&&) noexcept;

  TransactionProducer(const TransactionProducer&) = delete;
  TransactionProducer& operator=(const TransactionProducer&) = delete;

  // Calls Shutdown() with ProducerOptions::shutdown_drain if it has not been called yet, then blocks until
  // all checker calls and callbacks have returned. Objects that the checker uses can be destroyed afterwards.
  // While blocked, the destructor logs the pending message every 10 s.
  //
  // The destructor does not wait for the checker if an earlier Shutdown() returned kTimeout, if it runs
  // inside this producer's checker, or if it runs during exit() on the main thread.
  ~TransactionProducer();

  // Stores a half message, runs `work` on the calling thread and reports its outcome to the broker. A message
  // with a delay level or delivery time is rejected.
  //
  // An error means that `work` was not called and the message will not be delivered. The errors are those of
  // Producer::Send(), plus kUnavailable if the half message was not stored with the configured durability
  // (see SendStatus). Unless Status::persisted() is Persisted::kNo, the checker may still be called for the
  // message.
  Result<TransactionResult> Send(Message message, const LocalTransaction& work, SendOptions options = {});

  // Stores a half message and returns the open transaction, which the caller must commit or roll back. Fails
  // like Send(), in which case there is nothing to roll back.
  Result<Transaction> Begin(Message message, SendOptions options = {});

  // Asynchronous version of Begin(). Counts against the limits of asynchronous sends, and calls `callback` as
  // described for Producer::SendAsync().
  void BeginAsync(Message message, SendOptions options, BeginCallback callback);

  // Stops accepting transactions, waits up to `drain` for open transactions and running checker calls, and
  // unregisters the producer. Takes up to 2 s longer than `drain` if brokers are unresponsive.
  //
  // Returns kTimeout if a transaction was still open or a checker was still running. The producer still
  // reports that checker's result, and brokers send their further checks to another member of the group. May
  // be called more than once. When called from this producer's checker, returns without waiting, and the
  // shutdown continues in the background.
  Status Shutdown(Millis drain);

  // Returns the id by which brokers identify this client. Empty for a moved-from object.
  const std::string& client_id() const;

 private:
  TransactionProducer(std::shared_ptr<client::ProcessContext> context,
                      std::shared_ptr<client::TransactionCore> core);
  std::shared_ptr<client::ProcessContext> context_;
  std::shared_ptr<client::TransactionCore> core_;
};

}  // namespace orbitmq
