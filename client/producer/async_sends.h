// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "client/producer/async_budget.h"
#include "client/producer/ordered_keys.h"
#include "client/producer/sender.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_observer.h"
#include "orbitmq/producer.h"

namespace orbitmq::client {

// One asynchronous send. It owns the messages, so that the encoded send can refer to their bodies and a
// failed send can return them, without a copy when the send succeeds.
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
  MonoTime began{};  // This and `timeout` are set only if the permit is paced.
  Duration timeout{0};
  std::optional<SendOutcome> outcome;
  std::shared_ptr<const FailedSend> failure;
  SendHooks hooks = SendHooks::kNone;
  OrderedKeys::Ticket ticket;  // Null unless the send is ordered.
};

// Returns the completion that passes a result to the send's callback.
Completion<SendResult> CompletionOf(std::shared_ptr<AsyncSend> send,
                                    std::shared_ptr<CallbackThread> callbacks, const Clock& clock);

// Admits a producer's asynchronous sends, and routes their results to hooks and callbacks.
//
// Threads: any. Acquire and Admit may block application threads.
class AsyncSends final {
 public:
  // Passes an error to the completion of a send that has not been admitted.
  using Rejecter = std::function<void(const AsyncSend&, const Status&, Completion<SendResult>)>;

  // `observer` may be null. The referenced objects must outlive this one.
  AsyncSends(ClientRuntime& runtime, const ProducerOptions& options,
             std::shared_ptr<CallbackThread> callbacks, ClientObserver* observer, Rejecter reject);

  // Returns the completion that passes a result to the send's callback. If the send cannot be admitted, fails
  // it and returns an empty completion.
  Completion<SendResult> Admit(const std::shared_ptr<AsyncSend>& send, Duration timeout,
                               AsyncBudget::Pacing pacing = AsyncBudget::Pacing::kPaced);
  // Like Admit, for a caller that has started the callback thread and called Acquire.
  Completion<SendResult> AdmitWith(std::optional<AsyncBudget::Permit> permit,
                                   const std::shared_ptr<AsyncSend>& send, Duration timeout);

  // Returns nullopt if the send must fail with ExhaustedError.
  std::optional<AsyncBudget::Permit> Acquire(std::span<const Message> messages, Duration timeout,
                                             AsyncBudget::Pacing pacing = AsyncBudget::Pacing::kPaced);
  Status ExhaustedError() const;
  // Returns a completion that releases `permit` and then calls `done`.
  // `expected` is the permit's sample, except for the outcome and the latency.
  Completion<SendResult> HoldPermit(AsyncBudget::Permit permit, AsyncBudget::Permit::Sample expected,
                                    Completion<SendResult> done);

  // Reports any kind of send to the observer, which must exist. Returns a completion that passes the result
  // to the observer and then to `done` (optional). Without a `hook_thread`, the callback thread runs the
  // hooks.
  Completion<SendResult> Observe(const ClientObserver::OutgoingSend& sending,
                                 const SelectorThread& hook_thread, Completion<SendResult> done);

  void RecordThrottling() { budget_->RecordThrottling(); }
  ProducerStatistics Statistics() const;

 private:
  size_t MemoryOf(std::span<const Message> messages) const;
  bool WaitsForCapacity() const;
  // Reserves memory for a rejected send until its callback starts.
  std::optional<AsyncBudget::Permit> ReserveForRejection(std::span<const Message> messages);

  ClientRuntime& runtime_;
  const ProducerOptions& options_;
  const std::shared_ptr<CallbackThread> callbacks_;
  ClientObserver* const observer_;
  const Rejecter reject_;
  const std::shared_ptr<AsyncBudget> budget_;
  const std::shared_ptr<AsyncBudget> rejections_;  // Limits the rejected sends that wait for their callbacks.
};

}  // namespace orbitmq::client
