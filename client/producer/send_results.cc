// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_results.h"

#include <algorithm>
#include <utility>

#include "client/message/batch_results.h"

namespace orbitmq::client {
namespace {

// Pairs a request's sends with their results.
class ResultCursor final {
 public:
  ResultCursor(std::shared_ptr<RecordList> sends, RequestResult ended)
      : sends_(std::move(sends)),
        results_(std::move(ended.result), std::move(ended.positions)),
        pinned_(std::move(ended.pinned)) {}

  RecordList& sends() const { return *sends_; }
  bool ok() const { return results_.ok(); }
  const std::optional<MessageQueue>& pinned() const { return pinned_; }
  bool done() const { return next_ == sends_->records.size(); }

  // Assigns to `result`, which keeps the memory of its strings.
  SendRecord& Next(Result<SendResult>& result) {
    SendRecord& send = sends_->records[next_++];
    results_.Next(result);
    if (result.ok()) result->message_id = IdOf(send, sends_->EntryOf(send));
    return send;
  }

 private:
  std::shared_ptr<RecordList> sends_;
  BatchResults results_;
  std::optional<MessageQueue> pinned_;
  size_t next_ = 0;
};

// The callbacks of a request's sends. They share one task, and refill one outcome.
class Callbacks final {
 public:
  Callbacks(const SendContext& context, std::string topic, ResultCursor results)
      : budget_(context.budget),
        hooks_(context.options.client.send_hooks.empty() ? SendHooks::kNone : SendHooks::kHaveRun),
        topic_(std::move(topic)),
        results_(std::move(results)) {}
  // An application's executor may drop its jobs.
  ~Callbacks() { ReleaseBudget(); }
  Callbacks(const Callbacks&) = delete;
  Callbacks& operator=(const Callbacks&) = delete;

  void CallNext() {
    ReleaseBudget();  // First, so that the callback can send another message.
    outcome_.messages.clear();
    SendRecord& send = results_.Next(outcome_);
    const SendCallback callback = std::move(send.callback);
    const std::unique_ptr<RecordExtras> extras = std::move(send.extras);
    const OrderedKeys::CallbackScope scope(extras ? std::move(extras->ticket) : nullptr);
    if (!outcome_.ok()) HandBack(send, extras.get());
    callback(std::move(outcome_));
  }

 private:
  void ReleaseBudget() {
    if (!budget_) return;
    const std::shared_ptr<AsyncBudget> budget = std::move(budget_);
    AsyncBudget::Charge sum;
    for (const SendRecord& send : results_.sends().records) {
      if (sum.count > 0 && sum.share != send.share) budget->Release(std::exchange(sum, {}));
      sum = {send.share, sum.count + 1, sum.bytes + send.charged_bytes};
    }
    budget->Release(sum);
  }

  void HandBack(const SendRecord& send, const RecordExtras* extras) {
    const std::string_view entry = results_.sends().EntryOf(send);
    Message& message = outcome_.messages.emplace_back(RestoreMessage(topic_, DecodeOwnEntry(entry)));
    if (extras != nullptr) {
      message.idempotency_key = extras->idempotency_key;
      message.resend_token = extras->resend_token;
    }
    const FailedSend failure{std::string(IdOf(send, entry)), results_.pinned()};
    PrepareResend(std::make_shared<const FailedSend>(failure), hooks_, outcome_);
  }

  std::shared_ptr<AsyncBudget> budget_;  // Null once it is released.
  const SendHooks hooks_;
  const std::string topic_;
  ResultCursor results_;
  SendOutcome outcome_{SendResult()};
};

bool IsObserved(const SendRecord& send) { return send.extras && !send.extras->observed.empty(); }

void Observe(const SendContext& context, const ResultCursor& results) {
  const MonoTime now = context.Now();
  const RecordList& sends = results.sends();
  const auto body_bytes = [&](const SendRecord& send) {
    return DecodeOwnEntry(sends.EntryOf(send)).body.size();
  };
  if (context.options.client.metrics) {
    MessageMetrics metrics;
    for (const SendRecord& send : sends.records)
      CountMessage(metrics, results.ok(), body_bytes(send), now - send.admitted);
    context.observer->AddSent(metrics);
  }
  if (std::ranges::none_of(sends.records, IsObserved)) return;
  if (context.options.client.trace.enabled) {
    Result<SendResult> result = SendResult();
    for (ResultCursor each = results; !each.done();) {
      const SendRecord& send = each.Next(result);
      context.observer->TraceSend(send.extras->observed.front(), body_bytes(send), result,
                                  now - send.admitted);
    }
  }
  if (context.options.client.send_hooks.empty()) return;
  auto run_next = [observer = context.observer, each = results,
                   result = Result<SendResult>(SendResult())]() mutable {
    const SendRecord& send = each.Next(result);
    if (IsObserved(send)) observer->RunAfterHooks(std::move(send.extras->observed.front()), result);
  };
  context.callbacks->Post(std::move(run_next), sends.records.size());
}

}  // namespace

void DeliverResults(const SendContext& context, const std::string& topic, std::shared_ptr<RecordList> sends,
                    RequestResult ended) {
  const size_t count = sends->records.size();
  for (const SendRecord& send : sends->records) context.pending->Remove(send.serial);
  ResultCursor results(std::move(sends), std::move(ended));
  if (context.observer) Observe(context, results);
  context.callbacks->Dispatch([callbacks = std::make_unique<Callbacks>(
                                   context, topic, std::move(results))] { callbacks->CallNext(); },
                              count);
}

}  // namespace orbitmq::client
