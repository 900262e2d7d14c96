// SPDX-License-Identifier: Apache-2.0
#include "client/producer/async_sends.h"

#include <utility>

#include "client/message/received_rep.h"
#include "client/runtime/memory_limits.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

// Rejected sends that wait for their callbacks may use this fraction of the memory budget in addition.
constexpr size_t kBudgetToRejectedBytes = 16;

// A caller stops waiting for that memory if no callback starts for this long: the callbacks may be waiting
// for the caller.
constexpr Duration kRejectionStallTimeout = std::chrono::milliseconds(100);

}  // namespace

void AsyncSend::Deliver() {
  permit.reset();  // Released first, so that the callback can send another message.
  const OrderedKeys::CallbackScope scope(std::move(ticket));
  const SendCallback receiver = std::move(callback);
  if (!receiver) return;
  if (!outcome->ok()) {
    if (MayBeStored(messages())) *outcome = SendOutcome(outcome->status().WithPersisted(Persisted::kMaybe));
    // Copy the messages, because a connection may still be writing the bodies.
    outcome->messages.assign(messages().begin(), messages().end());
    if (!BugInjected(Bug::kResendWithNewId)) SetResendTokens(failure, hooks, *outcome);
  }
  receiver(*std::move(outcome));
}

Completion<SendResult> CompletionOf(std::shared_ptr<AsyncSend> send,
                                    std::shared_ptr<CallbackThread> callbacks, const Clock& clock) {
  // Do not capture the producer: it owns the sender, which owns the completion.
  return [thread = std::move(callbacks), pending = std::move(send),
          &clock](Result<SendResult>&& result) mutable {
    if (pending->permit && pending->permit->paced()) {
      pending->permit->RecordResult({result.ok(), clock.Monotonic() - pending->began, pending->timeout});
    }
    pending->outcome.emplace(std::move(result));
    thread->Dispatch([completed = std::move(pending)] { completed->Deliver(); });
  };
}

AsyncSends::AsyncSends(ClientRuntime& runtime, const ProducerOptions& options,
                       std::shared_ptr<CallbackThread> callbacks, ClientObserver* observer, Rejecter reject)
    : runtime_(runtime),
      options_(options),
      callbacks_(std::move(callbacks)),
      observer_(observer),
      reject_(std::move(reject)),
      budget_(std::make_shared<AsyncBudget>(options.async_count_max, MessageBytesMax(options.client),
                                            options.batch_linger)),
      rejections_(std::make_shared<AsyncBudget>(SIZE_MAX,
                                                options.client.memory_bytes_max / kBudgetToRejectedBytes)) {}

size_t AsyncSends::MemoryOf(std::span<const Message> messages) const {
  const bool may_batch = messages.size() > 1 || options_.batch_linger > Millis(0);
  size_t bytes = 0;
  for (const Message& message : messages) {
    // The message is kept in addition to its encoded form, which shares the body unless it is batched or
    // compressed.
    const bool compressed = IsCompressible(message.body.size(), options_);
    size_t properties = message.tag.size() + 2 * message.idempotency_key.size();
    for (const std::string& key : message.keys) properties += key.size() + sizeof(key);
    for (const auto& entry : message.properties)
      properties += entry.first.size() + entry.second.size() + sizeof(entry);
    bytes += kMessageOverheadBytes + (may_batch || compressed ? 2 : 1) * message.body.size() + 2 * properties;
  }
  return bytes;
}

std::optional<AsyncBudget::Permit> AsyncSends::ReserveForRejection(std::span<const Message> messages) {
  // The caller may be the thread that runs the callbacks.
  if (options_.client.callback_executor || runtime_.loop().Current() || callbacks_->Current()) {
    return rejections_->TryAcquire(MemoryOf(messages));
  }
  return rejections_->Acquire(MemoryOf(messages), AsyncBudget::Pacing::kUnpaced, kRejectionStallTimeout);
}

bool AsyncSends::WaitsForCapacity() const {
  return options_.when_full == WhenFull::kWait && !runtime_.loop().Current() && !callbacks_->InCallback();
}

std::optional<AsyncBudget::Permit> AsyncSends::Acquire(std::span<const Message> messages, Duration timeout,
                                                       AsyncBudget::Pacing pacing) {
  if (!WaitsForCapacity()) return budget_->TryAcquire(MemoryOf(messages));
  return budget_->Acquire(MemoryOf(messages), pacing, timeout);
}

Status AsyncSends::ExhaustedError() const {
  const Status busy(
      StatusCode::kBusy,
      WaitsForCapacity()
          ? "timed out waiting for capacity: none of the sends in flight has completed"
          : StrCat("more than ", options_.async_count_max, " sends or ", MessageBytesMax(options_.client),
                   " bytes are in flight; reduce the send rate, or let sends wait "
                   "(ProducerOptions::when_full)"));
  return busy.WithRetriable(true).WithPersisted(Persisted::kNo);
}

Completion<SendResult> AsyncSends::Admit(const std::shared_ptr<AsyncSend>& send, Duration timeout,
                                         AsyncBudget::Pacing pacing) {
  const ClientObserver::OutgoingSend observed{send->messages()};
  if (!options_.client.send_hooks.empty()) send->hooks = SendHooks::kHaveRun;
  if (const Status thread = callbacks_->Start(); !thread.ok()) {
    send->outcome.emplace(thread.WithPersisted(Persisted::kNo));
    if (observer_) Observe(observed, {}, {})(send->outcome->status());
    reject_(*send, thread, [](const Result<SendResult>&) {});
    callbacks_->RunInline([&send] { send->Deliver(); });
    return {};
  }
  return AdmitWith(Acquire(observed.messages, timeout, pacing), send, timeout);
}

Completion<SendResult> AsyncSends::AdmitWith(std::optional<AsyncBudget::Permit> permit,
                                             const std::shared_ptr<AsyncSend>& send, Duration timeout) {
  const ClientObserver::OutgoingSend observed{send->messages()};
  const bool admitted = permit.has_value();
  if (auto held = admitted ? std::move(permit) : ReserveForRejection(observed.messages)) {
    send->permit.emplace(*std::move(held));
  }
  if (admitted && send->permit->paced()) {
    send->began = runtime_.env().clock().Monotonic();
    send->timeout = timeout;
  }
  Completion<SendResult> done = CompletionOf(send, callbacks_, runtime_.env().clock());
  if (admitted) return done;
  if (observer_) done = Observe(observed, {}, std::move(done));
  reject_(*send, ExhaustedError(), std::move(done));
  return {};
}

Completion<SendResult> AsyncSends::HoldPermit(AsyncBudget::Permit permit,
                                              AsyncBudget::Permit::Sample expected,
                                              Completion<SendResult> done) {
  const Clock& clock = runtime_.env().clock();
  return [held = std::optional(std::move(permit)), &clock, began = clock.Monotonic(), expected,
          callbacks = options_.client.send_hooks.empty() ? nullptr : callbacks_,
          then = std::move(done)](Result<SendResult> result) mutable {
    held->RecordResult({result.ok(), clock.Monotonic() - began, expected.timeout, expected.round_trip});
    // Hold the permit until the hooks have run, so that slow hooks cannot pile up.
    if (callbacks) callbacks->Post([last = std::move(held)] {});
    held.reset();
    then(std::move(result));
  };
}

Completion<SendResult> AsyncSends::Observe(const ClientObserver::OutgoingSend& sending,
                                           const SelectorThread& hook_thread, Completion<SendResult> done) {
  auto run = [hook_thread, callbacks = callbacks_](std::function<void()> hooks) {
    if (hook_thread) return hook_thread(std::move(hooks));
    if (callbacks->Start().ok()) return callbacks->Post(std::move(hooks));
    hooks();
  };
  return [observed = observer_->BeforeSend(sending, std::move(run)),
          done = std::move(done)](Result<SendResult> result) mutable {
    observed(result);
    if (done) done(std::move(result));
  };
}

ProducerStatistics AsyncSends::Statistics() const {
  ProducerStatistics statistics = budget_->Statistics();
  statistics.memory_bytes += rejections_->Statistics().memory_bytes;
  return statistics;
}

}  // namespace orbitmq::client
