// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_results.h"

#include <algorithm>
#include <utility>

#include "client/message/batch_results.h"
#include "client/producer/send_batch.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

// Pairs a request's sends with their results.
class ResultCursor final {
 public:
  ResultCursor(RecordList& sends, Result<SendResult> result, std::string positions)
      : sends_(&sends), results_(std::move(result), std::move(positions)) {}

  RecordList& sends() const { return *sends_; }
  bool ok() const { return results_.ok(); }
  bool done() const { return next_ == sends_->records.size(); }

  // Assigns to `result`, which keeps the memory of its strings.
  SendRecord& Next(Result<SendResult>& result) {
    SendRecord& send = sends_->records[next_++];
    results_.Next(result);
    if (result.ok()) result->message_id = send.Id();
    return send;
  }

 private:
  RecordList* sends_;
  BatchResults results_;
  size_t next_ = 0;
};

std::shared_ptr<const FailedSend> FailureOf(const SendRecord& send) {
  const SendHistory* const history = send.history();
  return std::make_shared<const FailedSend>(
      FailedSend{std::string(send.Id()), history != nullptr ? history->pinned : std::nullopt});
}

std::string_view OriginalBodyOf(const SendRecord& send) {
  return send.details && !send.details->uncompressed_body.empty() ? send.details->uncompressed_body.view()
                                                                  : send.Parts().body;
}

// The result of a send that had a request of its own, which may be an explicit batch.
Result<SendResult> WholeResultOf(const SendRecord& send, Result<SendResult> result) {
  if (result.ok() && result->message_id.empty()) result->message_id = send.Id();
  return result;
}

void Complete(SendRecord& send, Result<SendResult> result) {
  const OutgoingMessage& message = send.details->message;
  if (!result.ok() && message.failure != nullptr && send.history() != nullptr)
    *message.failure = FailureOf(send);
  // A connection may keep the request for longer.
  const std::unique_ptr<SendDetails> details = std::move(send.details);
  send.selection.reset();
  details->done(std::move(result));
}

// The callbacks of a request's sends. They share one task, and refill one outcome.
class Callbacks final {
 public:
  Callbacks(const SendContext& context, std::string topic, std::shared_ptr<RecordList> sends,
            ResultCursor results)
      : budget_(context.budget),
        hooks_(context.options.client.send_hooks.empty() ? SendHooks::kNone : SendHooks::kHaveRun),
        topic_(std::move(topic)),
        sends_(std::move(sends)),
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
    const OrderedKeys::CallbackScope scope(send.details ? std::move(send.details->ticket) : nullptr);
    if (!outcome_.ok()) HandBack(send);
    send.details.reset();
    send.selection.reset();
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

  void HandBack(const SendRecord& send) {
    BatchEntry parts = send.Parts();
    parts.body = OriginalBodyOf(send);
    Message& message = outcome_.messages.emplace_back(Message{.topic = topic_});
    RestoreMessage(parts, message);
    if (!send.details || !send.details->has_key_property)
      message.properties.erase(std::string(property::kShardingKey));
    if (send.details) {
      message.idempotency_key = send.details->idempotency_key;
      message.resend_token = send.details->resend_token;
    }
    PrepareResend(FailureOf(send), hooks_, outcome_);
  }

  std::shared_ptr<AsyncBudget> budget_;  // Null once it is released.
  const SendHooks hooks_;
  const std::string topic_;
  const std::shared_ptr<RecordList> sends_;
  ResultCursor results_;
  SendOutcome outcome_{SendResult()};
};

bool IsObserved(const SendRecord& send) { return send.details && !send.details->observed.empty(); }

void Observe(const SendContext& context, const std::shared_ptr<RecordList>& owner,
             const ResultCursor& results) {
  const MonoTime now = context.Now();
  const RecordList& sends = results.sends();
  const auto body_bytes = [](const SendRecord& send) { return OriginalBodyOf(send).size(); };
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
      context.observer->TraceSend(send.details->observed.front(), body_bytes(send), result,
                                  now - send.admitted);
    }
  }
  if (context.options.client.send_hooks.empty()) return;
  auto run_next = [observer = context.observer, owner, each = results,
                   result = Result<SendResult>(SendResult())]() mutable {
    const SendRecord& send = each.Next(result);
    if (IsObserved(send)) observer->RunAfterHooks(std::move(send.details->observed.front()), result);
  };
  context.callbacks->Post(std::move(run_next), sends.records.size());
}

}  // namespace

void DeliverResults(const SendContext& context, const std::string& topic, std::shared_ptr<RecordList> sends,
                    Result<SendResult> result, std::string positions) {
  const size_t count = sends->records.size();
  for (const SendRecord& send : sends->records) context.pending->Remove(send.serial);
  SendRecord& first = sends->records.front();
  if (!first.has_callback() && count == 1) {
    if (const auto& wanted = first.details->message.positions) *wanted = std::move(positions);
    return Complete(first, WholeResultOf(first, std::move(result)));
  }
  ResultCursor results(*sends, std::move(result), std::move(positions));
  if (!first.has_callback()) {
    for (Result<SendResult> own = SendResult(); !results.done();) {
      SendRecord& send = results.Next(own);
      Complete(send, own);
    }
    return;
  }
  if (context.observer) Observe(context, sends, results);
  context.callbacks->Dispatch(
      [callbacks = std::make_unique<Callbacks>(context, topic, std::move(sends), std::move(results))] {
        callbacks->CallNext();
      },
      count);
}

void KeepResults(RecordList& sends, SendResult result, std::string positions) {
  if (SendRecord& first = sends.records.front(); sends.records.size() == 1) {
    first.Details().stored = std::make_unique<SendResult>(*WholeResultOf(first, std::move(result)));
    return;
  }
  ResultCursor results(sends, std::move(result), std::move(positions));
  for (Result<SendResult> own = SendResult(); !results.done();) {
    SendRecord& send = results.Next(own);
    send.Details().stored = std::make_unique<SendResult>(*own);
  }
}

void FailedSends::Block(const SendRecord& send, const Status& cause, OrderedKeys::When when) {
  if (BugInjected(Bug::kOvertakeFailedSend) || !context_.keys->Block(*send.key, cause, when)) return;
  has_blocked_a_key_ = true;
  if (cause.code() == StatusCode::kCancelled) return;
  context_.log->Warn("a failed send has blocked its key until Producer::ResumeKey",
                     {{"topic", topic_},
                      {"key", Printable(send.key->sharding_key)},
                      {"reason", StatusCodeName(cause.code())},
                      {"detail", cause.text()}});
}

void FailedSends::Add(RecordQueue& from, const Status& cause) {
  SendRecord& send = from.front();
  const SendHistory* const history = send.history();
  const bool joins = !sends_.records.empty() && send.has_callback() &&
                     sends_.records.back().history() == history && cause.code() == cause_.code() &&
                     cause.text() == cause_.text();
  if (!joins) {
    Deliver();
    cause_ = cause;
    error_ = history != nullptr
                 ? history->Describe(cause, context_.name_space.Qualify(topic_), context_.Now())
                 : cause;
  }
  if (OrderedKey* const key = send.key) {
    const bool harmless = !send.has_callback() && error_.persisted() == Persisted::kNo;
    Block(send, error_, harmless ? send.details->blocks_key : OrderedKeys::When::kAlways);
    key->released = ++key->completed;
    if (send.has_callback()) send.Details().ticket = context_.keys->TicketOf(*key);
    context_.keys->Leave(*key);  // Before the completion, so that the application can resume the key.
  }
  const bool alone = !send.has_callback() || (send.details && send.details->stored);
  from.PopInto(sends_);
  if (alone) Deliver();
}

void FailedSends::Deliver() {
  if (sends_.records.empty()) return;
  const auto sends = std::make_shared<RecordList>(std::exchange(sends_, {}));
  const SendDetails* const details = sends->records.front().details.get();
  DeliverResults(context_, topic_, sends,
                 details != nullptr && details->stored ? Result<SendResult>(*details->stored) : error_, {});
}

}  // namespace orbitmq::client
