// SPDX-License-Identifier: Apache-2.0
#include "client/producer/async_sends.h"

#include <algorithm>
#include <utility>

#include "client/message/received_rep.h"
#include "client/producer/send_errors.h"
#include "client/runtime/memory_limits.h"
#include "common/message/message_codec.h"

namespace orbitmq::client {
namespace {

// Rejected sends that wait for their callbacks may use this fraction of the memory budget in addition.
constexpr size_t kBudgetToRejectedBytes = 16;

// A caller stops waiting for that memory if no callback starts for this long: the callbacks may be waiting
// for the caller.
constexpr Duration kRejectionStallTimeout = std::chrono::milliseconds(100);

// What the SDK allocates for a message in addition to its body and properties. The entry has the id and the
// framing. Spare capacity and the callback's captures take about as much again.
constexpr size_t kRecordOverheadBytes = sizeof(SendRecord) + 2 * 96;
constexpr size_t kSoloOverheadBytes = kMessageOverheadBytes + sizeof(SendDetails) + sizeof(SendRecord);

}  // namespace

void AsyncSend::Deliver() {
  permit.reset();  // Released first, so that the callback can send another message.
  const OrderedKeys::CallbackScope scope(std::move(ticket));
  const SendCallback receiver = std::move(callback);
  if (!receiver) return;
  if (!outcome->ok()) {
    // Copy the messages, because a connection may still be writing the bodies.
    outcome->messages.assign(messages().begin(), messages().end());
    PrepareResend(failure, hooks, *outcome);
  }
  receiver(*std::move(outcome));
}

AsyncSends::AsyncSends(ClientRuntime& runtime, const ProducerOptions& options,
                       std::shared_ptr<CallbackThread> callbacks, ClientObserver* observer)
    : runtime_(runtime),
      options_(options),
      callbacks_(std::move(callbacks)),
      observer_(observer),
      budget_(std::make_shared<AsyncBudget>(options.async_count_max, MessageBytesMax(options.client),
                                            runtime.env().clock())),
      rejections_(std::make_shared<AsyncBudget>(
          SIZE_MAX, options.client.memory_bytes_max / kBudgetToRejectedBytes, runtime.env().clock())) {}

size_t AsyncSends::MemoryOf(const Request& request) const {
  const bool batch = request.messages.size() > 1;
  const bool selects = static_cast<bool>(request.options.selector);
  size_t bytes =
      (request.solo ? kSoloOverheadBytes : kRecordOverheadBytes) + (selects ? sizeof(Selection) : 0);
  const size_t key_bytes = std::min(request.options.sharding_key.size(), kPropertiesBytesMax);
  for (const Message& message : request.messages) {
    size_t properties =
        key_bytes + message.tag.size() + message.lite_topic.size() + 2 * message.idempotency_key.size();
    for (const std::string& key : message.keys) properties += key.size() + sizeof(key);
    for (const auto& entry : message.properties)
      properties += entry.first.size() + entry.second.size() + sizeof(entry);
    bytes += message.body.size() + properties;
    if (!request.solo && !IsKept(message, request.options, options_)) continue;
    // The message is kept in addition to its encoded form, which may share the body.
    const bool copied = batch || IsCompressible(message.body.size(), options_) || (selects && request.solo);
    bytes += (copied ? message.body.size() : 0) + properties;
    if (batch) bytes += kMessageOverheadBytes;
    if (!request.solo) bytes += sizeof(SendDetails) + sizeof(Message);
  }
  return bytes;
}

void AsyncSends::ReserveForRejection(AsyncSend& send) {
  // The caller may be the thread that runs the callbacks.
  const bool waits =
      !options_.client.callback_executor && !runtime_.loop().Current() && !callbacks_->Current();
  const auto charge = rejections_->Acquire({}, {}, MemoryOf({send.messages(), {}}),
                                           waits ? kRejectionStallTimeout : Duration());
  if (charge) send.permit.emplace(rejections_, *charge);
}

bool AsyncSends::WaitsForCapacity() const {
  return options_.when_full == WhenFull::kWait && !runtime_.loop().Current() && !callbacks_->InCallback();
}

AsyncSends::Admission AsyncSends::Acquire(const Request& request) {
  const bool waits = WaitsForCapacity();
  const size_t bytes = MemoryOf(request) + (options_.ordered ? request.options.sharding_key.size() : 0);
  const Duration stall_timeout = waits ? request.timeout : Duration();
  const auto charge = request.messages.empty()
                          ? budget_->Acquire({}, request.options, bytes, stall_timeout)
                          : budget_->Acquire(request.messages.front(), request.options, bytes, stall_timeout);
  if (charge) return *charge;
  if (!waits) return BudgetError(options_);
  return Status(StatusCode::kBusy,
                "timed out waiting for capacity: none of the sends in flight has completed")
      .WithRetriable(true)
      .WithPersisted(Persisted::kNo);
}

AsyncSends::Admission AsyncSends::Admit(const Request& request) {
  if (const Status thread = callbacks_->Start(); !thread.ok()) return thread.WithPersisted(Persisted::kNo);
  return Acquire(request);
}

Completion<SendResult> AsyncSends::CompletionOf(std::shared_ptr<AsyncSend> send, const Admission& admission) {
  if (!options_.client.send_hooks.empty()) send->hooks = SendHooks::kHaveRun;
  const bool busy = admission.status().code() == StatusCode::kBusy;
  if (admission.ok()) send->permit.emplace(budget_, *admission);
  if (busy) ReserveForRejection(*send);
  // Do not capture the producer: it owns the accumulator, which owns the completion.
  return [thread = callbacks_, pending = std::move(send),
          started = admission.ok() || busy](Result<SendResult>&& result) mutable {
    pending->outcome.emplace(std::move(result));
    Task deliver = [completed = std::move(pending)] { completed->Deliver(); };
    if (!started) return thread->RunInline(std::move(deliver));
    thread->Dispatch(std::move(deliver));
  };
}

Completion<SendResult> AsyncSends::Hold(AsyncBudget::Charge charge, Completion<SendResult> done) {
  return [held = std::optional<AsyncBudget::Permit>(std::in_place, budget_, charge),
          callbacks = options_.client.send_hooks.empty() ? nullptr : callbacks_,
          then = std::move(done)](Result<SendResult> result) mutable {
    // Hold the permit until the hooks have run, so that slow hooks cannot pile up.
    if (callbacks) callbacks->Post([last = std::move(held)] {});
    held.reset();
    then(std::move(result));
  };
}

Completion<SendResult> AsyncSends::Track(std::span<const Message> messages, ClientObserver::SendStates states,
                                         const SelectorThread& hook_thread, Completion<SendResult> done) {
  if (observer_ == nullptr) return done;
  auto run = [hook_thread, callbacks = callbacks_](std::function<void()> hooks) {
    if (hook_thread) return hook_thread(std::move(hooks));
    if (callbacks->Start().ok()) return callbacks->Post(std::move(hooks));
    hooks();
  };
  return [observed = observer_->TrackSend(messages, std::move(states), std::move(run)),
          done = std::move(done)](Result<SendResult> result) mutable {
    observed(result);
    done(std::move(result));
  };
}

ProducerStatistics AsyncSends::Statistics() const {
  ProducerStatistics statistics = budget_->Statistics();
  statistics.memory_bytes += rejections_->Statistics().memory_bytes;
  return statistics;
}

}  // namespace orbitmq::client
