// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "orbitmq/export.h"
#include "orbitmq/message.h"
#include "orbitmq/producer.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/send_result.h"
#include "orbitmq/time.h"

namespace orbitmq {

namespace client {
struct BegunTransaction;
class ProcessWorld;
class TransactionCore;
}  // namespace client

// What became of the local work that a message belongs to.
enum class TransactionState : uint8_t {
  kUnknown,   // Not decided yet: the broker asks the TransactionChecker later.
  kCommit,    // The work is done: consumers get the message.
  kRollback,  // The work is not done and never will be: nobody gets the message.
};

// The application's work that must happen exactly if the message is delivered, such as a transaction of a
// database. `half` says how the message is stored; keep its message_id with the work if the message has no
// key by which the checker finds it.
using LocalTransaction = std::function<TransactionState(const SendResult& half)>;

// Answers a broker that does not know what became of a transaction: the process that began it has crashed, or
// its last word got lost. It must decide by what the work has left, such as a row of a database, because the
// message may be from another process of the group. It only looks and changes nothing: brokers may ask
// several times, and also about transactions that were ended already. If the work was never begun, the answer
// is kRollback; if it may still be running, kUnknown.
//
// Threads: called on threads of the producer, up to TransactionOptions::check_threads calls at a time. It may
// block and may call any method of the SDK. If it throws, the SDK logs the exception and answers kUnknown.
using TransactionChecker = std::function<TransactionState(const ReceivedMessage& message)>;

struct TransactionOptions {
  // How many calls of the checker may run at a time: 1..100. The producer starts threads when it needs them.
  // If 2,000 questions wait, further ones are dropped with a line in the log; the broker asks again.
  int check_threads = 4;
};

// How a transaction ended.
struct TransactionResult {
  // The message as it was stored. Queue and offset are those of the half message, not what consumers see.
  SendResult half;
  // What the local work returned, or kUnknown if it threw.
  TransactionState state = TransactionState::kUnknown;
  // The text of the exception that the local work threw; empty = none.
  std::string exception;
  // OK: the broker has done what `state` says. kFailedPrecondition: a checker or an operator has decided
  // first, and perhaps otherwise; compare the message's fate with your work. After any other error the broker
  // has perhaps not heard of it; then it asks the checker, and nothing needs to be done.
  Status ended;
};

// A transaction whose message is stored and whose end is still open, for work that does not fit into one
// function. Can be moved, not copied. If it is destroyed before Commit or Rollback, it stays open, and the
// broker asks the checker.
//
// Threads: one at a time. Both methods wait for the broker's answer, for at most send_timeout.
class ORBITMQ_EXPORT Transaction final {
 public:
  Transaction(Transaction&&) noexcept;
  Transaction& operator=(Transaction&&) noexcept;
  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;
  ~Transaction();

  // The message as it was stored; see TransactionResult::half.
  const SendResult& half() const;

  // Ends the transaction. OK: the broker has done it. kFailedPrecondition: a checker or an operator has
  // decided first, and perhaps otherwise, so compare the message's fate with your work; also if this object
  // was ended or moved from before, or the producer is shut down. After any other error the broker perhaps
  // does not know; then it asks the checker, and nothing needs to be done.
  Status Commit();
  Status Rollback();

 private:
  friend class TransactionProducer;
  explicit Transaction(std::unique_ptr<client::BegunTransaction> begun);
  Status End(TransactionState state, std::string exception);
  std::unique_ptr<client::BegunTransaction> begun_;
};

// Sends messages that are delivered exactly if some work of the application is done. The message goes to the
// broker first, which hides it; then the work is done, and then the broker is told to deliver the message or
// to drop it. If it does not hear of the end, it asks the checker of any producer of the group. Can be moved,
// not copied.
//
// The group must be one of transaction producers with the same checker only: a broker may ask any member.
//
// Threads: you may call every method on any thread, also in checkers and listeners.
class ORBITMQ_EXPORT TransactionProducer final {
 public:
  // Checks the options and starts the producer. It connects at once to all brokers that have transactions, so
  // that they can ask `checker`, also about what an earlier process of the group has left. Of the options
  // those for asynchronous sends and batches have no effect. Errors: those of Producer::Start;
  // kInvalidArgument also if there is no checker.
  static Result<TransactionProducer> Start(ProducerOptions options, TransactionChecker checker,
                                           TransactionOptions more = {});

  // After a move, the old object answers every call with kFailedPrecondition, as after Shutdown.
  TransactionProducer(TransactionProducer&&) noexcept;
  TransactionProducer& operator=(TransactionProducer&&) noexcept;
  TransactionProducer(const TransactionProducer&) = delete;
  TransactionProducer& operator=(const TransactionProducer&) = delete;
  // Calls Shutdown(ProducerOptions::shutdown_drain) if you did not. Then it waits until no checker runs, so
  // that you can destroy what the checker uses; every 10 s it logs the message that it waits for. It does not
  // wait for checkers after a Shutdown that ended with kTimeout, inside its own checker, or in exit() on the
  // main thread.
  ~TransactionProducer();

  // Stores the message, calls `work` on this thread, and tells the broker what it returned. An error means
  // that `work` was not called and the message is not delivered: those of Producer::Send, and kUnavailable if
  // the message was not stored as safely as the broker is configured (SendStatus). If the error's persisted()
  // is not kNo, the broker may ask the checker about the message.
  //
  // A message with a delay level or a delivery time is refused.
  Result<TransactionResult> Send(Message message, const LocalTransaction& work, SendOptions options = {});

  // Stores the message and leaves the rest to you. Errors are those of Send; then there is nothing to end.
  Result<Transaction> Begin(Message message, SendOptions options = {});

  // Refuses new transactions, waits up to `drain` for those that are open and for running checkers, and
  // unregisters the producer. You may call it again. Inside its own checker it does not wait: the shutdown
  // goes on in the background. Returns kTimeout if a transaction was still open or a checker was running; the
  // brokers ask another member of the group. It takes up to 2 s longer if brokers do not answer.
  Status Shutdown(Millis drain);

  // The name by which brokers know this client. Empty after a move.
  const std::string& client_id() const;

 private:
  TransactionProducer(std::shared_ptr<client::ProcessWorld> world,
                      std::shared_ptr<client::TransactionCore> core);
  std::shared_ptr<client::ProcessWorld> world_;
  std::shared_ptr<client::TransactionCore> core_;
};

}  // namespace orbitmq
