// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "client/producer/async_budget.h"
#include "client/producer/ordered_keys.h"
#include "client/producer/send_record.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_observer.h"
#include "orbitmq/producer.h"

namespace orbitmq::client {

// An asynchronous send that cannot share a request. It owns the messages, so that the encoded send can
// refer to their bodies and a failed send can return them, without a copy when the send succeeds.
struct AsyncSend {
  AsyncSend(Message&& first, SendCallback&& receiver)
      : message(std::move(first)), callback(std::move(receiver)) {}

  std::span<Message> messages() { return batch ? std::span(*batch) : std::span(&message, 1); }
  // Passes `outcome` to the callback.
  void Deliver();

  Message message;
  std::optional<std::vector<Message>> batch;  // Replaces `message` if set.
  SendCallback callback;
  std::optional<AsyncBudget::Permit> permit;
  std::optional<SendOutcome> outcome;
  std::shared_ptr<const FailedSend> failure;
  SendHooks hooks = SendHooks::kNone;
  OrderedKeys::Ticket ticket;  // Null unless the send is ordered.
};

// Whether a send that may share a request keeps the application's message, instead of copying its body.
inline bool IsKept(const Message& message, const SendOptions& send, const ProducerOptions& producer) {
  constexpr size_t kKeptBodyBytesMin = 4096;
  // A selector must see the key and the token, which no entry has.
  return message.body.size() >= kKeptBodyBytesMin || IsCompressible(message.body.size(), producer) ||
         (send.selector && (!message.idempotency_key.empty() || message.resend_token.rep));
}

// Admits a producer's asynchronous sends, and routes their results to hooks and callbacks.
//
// Threads: any. Acquire, Admit and CompletionOf may block application threads.
class AsyncSends final {
 public:
  // `observer` may be null. The referenced objects must outlive this one.
  AsyncSends(ClientRuntime& runtime, const ProducerOptions& options,
             std::shared_ptr<CallbackThread> callbacks, ClientObserver* observer);

  using Admission = Result<AsyncBudget::Charge>;
  struct Request {
    std::span<const Message> messages;
    const SendOptions& options;
    Duration timeout{0};
    bool solo = true;  // False if it may share a request.
  };
  // Charges a send to the budget, or fails with kBusy.
  Admission Acquire(const Request& request);
  // Like Acquire, for a send with a callback. Fails with another code if the callback thread cannot start.
  Admission Admit(const Request& request);

  // Returns the completion that passes a result to the send's callback. Takes over the charge from Admit.
  // After an error, call the completion with it.
  Completion<SendResult> CompletionOf(std::shared_ptr<AsyncSend> send, const Admission& admission);
  // Returns a completion that releases `charge` and then calls `done`.
  Completion<SendResult> Hold(AsyncBudget::Charge charge, Completion<SendResult> done);

  // Runs the hooks, if there is an observer.
  ClientObserver::SendStates BeforeSend(const ClientObserver::OutgoingSend& sending) {
    return observer_ != nullptr ? observer_->BeforeSend(sending) : ClientObserver::SendStates();
  }
  // Returns a completion that passes the result to the observer, if any, and then to `done`. Without a
  // `hook_thread`, the callback thread runs the hooks.
  Completion<SendResult> Track(std::span<const Message> messages, ClientObserver::SendStates states,
                               const SelectorThread& hook_thread, Completion<SendResult> done);
  // Does both.
  Completion<SendResult> Observe(const ClientObserver::OutgoingSend& sending,
                                 const SelectorThread& hook_thread, Completion<SendResult> done) {
    return Track(sending.messages, BeforeSend(sending), hook_thread, std::move(done));
  }

  const std::shared_ptr<AsyncBudget>& budget() const { return budget_; }
  ProducerStatistics Statistics() const;

 private:
  size_t MemoryOf(const Request& request) const;
  bool WaitsForCapacity() const;
  // Reserves memory for a rejected send until its callback starts.
  void ReserveForRejection(AsyncSend& send);

  ClientRuntime& runtime_;
  const ProducerOptions& options_;
  const std::shared_ptr<CallbackThread> callbacks_;
  ClientObserver* const observer_;
  const std::shared_ptr<AsyncBudget> budget_;
  const std::shared_ptr<AsyncBudget> rejections_;  // Limits the rejected sends that wait for their callbacks.
};

}  // namespace orbitmq::client
