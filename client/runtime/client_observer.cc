// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/client_observer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/message/batch_results.h"
#include "client/message/outgoing_message.h"
#include "client/message/trace_context.h"
#include "client/runtime/client_instance.h"
#include "client/runtime/user_code.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client {
namespace {

// The message, if any, whose trace context is propagated to sends on this thread.
thread_local const ReceivedMessage* message_being_handled = nullptr;

// Trace records use the ordinals of Java's MessageType and ConsumeReturnType enums.
constexpr std::string_view kTracedNormal = "0";
constexpr std::string_view kTracedHalf = "1";
constexpr std::string_view kTracedCommit = "2";
constexpr std::string_view kTracedDelayed = "3";

std::string_view TracedOutcome(ConsumeOutcome outcome) {
  if (outcome == ConsumeOutcome::kException) return "2";
  return outcome == ConsumeOutcome::kSentBack ? "4" : "0";
}

std::string_view TracedState(int32_t commit_or_rollback) {
  const TransactionType type = TransactionTypeOf(commit_or_rollback);
  if (type == TransactionType::kCommit) return "COMMIT_MESSAGE";
  return type == TransactionType::kRollback ? "ROLLBACK_MESSAGE" : "UNKNOW";
}

}  // namespace

void CountMessage(MessageMetrics& counts, bool success, size_t bytes, Duration took) {
  size_t bucket = 0;
  for (const int64_t bound : MessageMetrics::kLatencyBoundsMs) bucket += took > Millis(bound) ? 1U : 0U;
  ++(success ? counts.succeeded : counts.failed);
  if (success) counts.body_bytes += bytes;
  ++counts.latency_buckets[bucket];
  counts.latency_sum += took;
}

template <class Fn>
void ClientObserver::RunHook(Fn&& hook) {
  const Status call_status = RunUserCode(hook);
  if (!call_status.ok())
    log_.Warn("hook or metrics callback threw an exception",
              {{"group", group_}, {"error", call_status.text()}});
}

// Observes one listener call. The destructor records the outcome, so it is recorded even if the listener
// throws.
class ClientObserver::Delivery final {
 public:
  Delivery(ClientObserver& observer, std::span<const ReceivedMessage> messages,
           ConsumeOutcome default_outcome)
      : observer_(observer), messages_(messages), outcomes_(messages.size(), default_outcome) {
    const bool continues = observer_.options_.trace.w3c_context && messages_.size() == 1;
    outer_message_ = std::exchange(message_being_handled, continues ? messages_.data() : nullptr);
    if (observer_.trace_) id_ = observer_.runtime_->ids().Next();
    for (size_t i = 0; i < messages_.size(); ++i) {
      for (const ConsumeHook& hook : observer_.options_.consume_hooks) {
        observer_.RunHook([&] {
          if (AfterConsume after = hook(messages_[i])) after_hooks_.emplace_back(i, std::move(after));
        });
      }
      if (IsTraced(messages_[i])) TraceBefore(messages_[i]);
    }
    began_ = observer_.clock_.Monotonic();
  }
  Delivery(const Delivery&) = delete;
  Delivery& operator=(const Delivery&) = delete;

  void OnListenerReturned(ConsumeResult result, const ConsumeContext& context) {
    const std::vector<int64_t>& back = context.sent_back;
    for (size_t i = 0; i < messages_.size(); ++i) {
      const bool done = result == ConsumeResult::kSuccess && i < context.acked_count &&
                        std::find(back.begin(), back.end(), messages_[i].queue_offset()) == back.end();
      outcomes_[i] = done ? ConsumeOutcome::kSuccess : ConsumeOutcome::kSentBack;
    }
  }

  ~Delivery() noexcept(false) {  // A hook may exit the thread.
    const Duration took = observer_.clock_.Monotonic() - began_;
    for (auto after = after_hooks_.rbegin(); after != after_hooks_.rend(); ++after) {
      observer_.RunHook([&] { after->second(outcomes_[after->first]); });
    }
    message_being_handled = outer_message_;
    for (size_t i = 0; i < messages_.size(); ++i) {
      observer_.RecordMetrics(&ClientMetrics::consumed, Succeeded(i), messages_[i].body().size(), took);
      if (IsTraced(messages_[i])) TraceAfter(i, took);
    }
  }

 private:
  bool Succeeded(size_t index) const {
    return outcomes_[index] == ConsumeOutcome::kSuccess ||
           outcomes_[index] == ConsumeOutcome::kReturnedToCaller;
  }
  bool IsTraced(const ReceivedMessage& message) const {
    return observer_.TracesTopic(message.topic()) && message.Property(property::kTraceSwitch) != "false";
  }
  void TraceBefore(const ReceivedMessage& message) const {
    observer_.trace_->Add(
        {message.message_id(), message.keys()},
        {"SubBefore", StrCat(observer_.clock_.WallMillis()),
         message.Property(property::kMsgRegion).value_or(names::kDefaultRegion), observer_.group_, id_,
         message.message_id(), StrCat(message.reconsume_times()), message.keys()});
  }
  void TraceAfter(size_t index, Duration took) const {
    const ReceivedMessage& message = messages_[index];
    // As in the Java client, the call's duration is divided evenly among its messages.
    const int64_t took_ms = took / Millis(1) / static_cast<int64_t>(messages_.size());
    observer_.trace_->Add(
        {message.message_id(), message.keys()},
        {"SubAfter", id_, message.message_id(), StrCat(took_ms), StrCat(Succeeded(index)), message.keys(),
         TracedOutcome(outcomes_[index]), StrCat(observer_.clock_.WallMillis()), observer_.group_});
  }

  ClientObserver& observer_;
  const std::span<const ReceivedMessage> messages_;
  std::vector<ConsumeOutcome> outcomes_;
  std::vector<std::pair<size_t, AfterConsume>> after_hooks_;  // Paired with the message index.
  const ReceivedMessage* outer_message_ = nullptr;
  std::string id_;  // Links the SubBefore and SubAfter records of one delivery.
  MonoTime began_;
};

std::shared_ptr<ClientObserver> ClientObserver::New(ClientInstance& instance, const ClientOptions& options,
                                                    const MemberKey& key, Logger& log,
                                                    TraceSink::Factory new_trace_sink) {
  const bool hooks =
      key.kind == MemberKind::kProducer ? !options.send_hooks.empty() : !options.consume_hooks.empty();
  if (!hooks && !options.metrics && !options.trace.enabled && !options.trace.w3c_context) return nullptr;
  ClientOptions resolved = options;
  resolved.namesrv_addr = instance.namesrv_addr();
  resolved.credentials = instance.options().credentials;
  return std::shared_ptr<ClientObserver>(
      new ClientObserver(instance, std::move(resolved), key, log, new_trace_sink));
}

ClientObserver::ClientObserver(ClientInstance& instance, ClientOptions options, const MemberKey& key,
                               Logger& log, TraceSink::Factory new_trace_sink)
    : runtime_(instance.runtime().shared_from_this()),
      clock_(runtime_->env().clock()),
      options_(std::move(options)),
      name_space_(options_.name_space),
      group_(name_space_.Strip(key.group)),
      log_(log),
      random_(runtime_->env().NewRandom("trace ids")) {
  if (options_.trace.enabled) trace_ = new_trace_sink(runtime_, options_, key, log_);
}

void ClientObserver::Start() {
  if (!options_.metrics) return;
  report_timer_ =
      runtime_->loop().PostAt(clock_.Monotonic() + options_.metrics_interval, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (!self) return;
        self->ReportMetrics();
        self->Start();
      });
}

void ClientObserver::Shutdown(Completion<Done> done) {
  report_timer_.Cancel();
  // Both steps are deferred, because a Sender reports idle just before it completes its last send.
  Completion<Done> finish = [weak = weak_from_this(), done = std::move(done)](Result<Done>) mutable {
    const auto self = weak.lock();
    if (!self) return;
    self->runtime_->loop().Post([self, ended = std::move(done)]() mutable {
      if (self->options_.metrics) self->ReportMetrics();
      ended(Done{});
    });
  };
  if (!trace_) return finish(Done{});
  runtime_->loop().Post(
      [trace = trace_, then = std::move(finish)]() mutable { trace->Shutdown(std::move(then)); });
}

void ClientObserver::ReportMetrics() {
  ClientMetrics metrics;
  {
    MutexLock lock(mutex_);
    metrics = metrics_;
  }
  metrics.group = group_;
  if (trace_) {
    metrics.trace_records_written = trace_->written();
    metrics.trace_records_dropped = trace_->dropped();
  }
  RunHook([&] { options_.metrics(metrics); });
}

void ClientObserver::RecordMetrics(MessageMetrics ClientMetrics::*direction, bool success, size_t bytes,
                                   Duration took) {
  if (!options_.metrics) return;
  MutexLock lock(mutex_);
  CountMessage(metrics_.*direction, success, bytes, took);
}

void ClientObserver::AddSent(const MessageMetrics& counts) {
  MutexLock lock(mutex_);
  MessageMetrics& sent = metrics_.sent;
  sent.succeeded += counts.succeeded;
  sent.failed += counts.failed;
  sent.body_bytes += counts.body_bytes;
  for (size_t i = 0; i < sent.latency_buckets.size(); ++i)
    sent.latency_buckets[i] += counts.latency_buckets[i];
  sent.latency_sum += counts.latency_sum;
}

MessageListener ClientObserver::WrapListener(MessageListener listener) {
  return [self = shared_from_this(), inner = std::move(listener)](std::span<const ReceivedMessage> messages,
                                                                  ConsumeContext& context) {
    Delivery delivery(*self, messages, ConsumeOutcome::kException);
    const ConsumeResult result = inner(messages, context);
    delivery.OnListenerReturned(result, context);
    return result;
  };
}

void ClientObserver::OnDelivered(std::span<const ReceivedMessage> messages) {
  const Delivery delivery(*this, messages, ConsumeOutcome::kReturnedToCaller);
}

ClientObserver::SendStates ClientObserver::BeforeSend(const OutgoingSend& sending) {
  SendStates states;
  for (size_t i = 0; i < sending.messages.size(); ++i) {
    Message& message = sending.messages[i];
    const auto state = [&]() -> SendState& {
      states.resize(sending.messages.size());
      return states[i];
    };
    // A message that was handed back already has the hooks' changes, and must stay the same to be
    // deduplicated.
    std::unique_ptr<Message> copy;
    if (const EarlierSend* earlier = EarlierSendOf(message); earlier != nullptr && earlier->hooks_have_run)
      copy = std::make_unique<Message>(message);
    for (const SendHook& hook : options_.send_hooks) {
      RunHook([&] {
        if (AfterSend after = hook(copy ? *copy : message)) state().after_hooks.push_back(std::move(after));
      });
    }
    if (options_.trace.w3c_context) {
      const auto seed = [this] {
        MutexLock lock(mutex_);
        return random_.Next();
      };
      AddTraceContext(message, sending.request != nullptr ? sending.request : message_being_handled,
                      Random(seed()));
    }
    if (!trace_) continue;
    state().type = sending.half ? kTracedHalf : IsDelayed(message) ? kTracedDelayed : kTracedNormal;
    state().tag = message.tag;
    state().keys = Join(message.keys, " ");
  }
  if (states.size() > 1) states.front().positions = std::make_shared<std::string>();
  return states;
}

Completion<SendResult> ClientObserver::TrackSend(std::span<const Message> messages, SendStates states,
                                                 HookThread hook_thread) {
  std::vector<size_t> sizes;
  for (const Message& message : messages) sizes.push_back(message.body.size());
  return [self = shared_from_this(), sizes = std::move(sizes), states = std::move(states),
          run = std::move(hook_thread), began = clock_.Monotonic()](Result<SendResult> combined) mutable {
    const Duration took = self->clock_.Monotonic() - began;
    for (const size_t bytes : sizes) self->RecordMetrics(&ClientMetrics::sent, combined.ok(), bytes, took);
    if (states.empty()) return;
    std::vector<Result<SendResult>> each(states.size(), SendResult());
    const std::shared_ptr<std::string>& positions = states.front().positions;
    BatchResults batch(std::move(combined), positions ? std::move(*positions) : std::string());
    for (Result<SendResult>& result : each) batch.Next(result);
    for (size_t i = 0; i < states.size(); ++i) self->TraceSend(states[i], sizes[i], each[i], took);
    if (std::ranges::all_of(states, [](const SendState& state) { return state.after_hooks.empty(); })) return;
    run([self, calls = std::move(states), results = std::move(each)]() mutable {
      for (size_t i = calls.size(); i-- > 0;) self->RunAfterHooks(std::move(calls[i]), results[i]);
    });
  };
}

void ClientObserver::RunAfterHooks(SendState message, const Result<SendResult>& result) {
  for (auto hook = message.after_hooks.rbegin(); hook != message.after_hooks.rend(); ++hook)
    RunHook([&] { (*hook)(result); });
}

void ClientObserver::TraceSend(const SendState& message, size_t bytes, const Result<SendResult>& result,
                               Duration took) {
  if (!result.ok() || !result->trace_on || !TracesTopic(result->queue.topic)) return;
  const auto location = DecodeOffsetMessageId(result->offset_message_id);
  const int64_t took_ms = took / Millis(1);
  trace_->Add({result->message_id, message.keys},
              {"Pub", StrCat(clock_.WallMillis() - took_ms), result->region_id, group_, result->queue.topic,
               result->message_id, message.tag, message.keys,
               location.ok() ? location->store_host.ToString() : "", StrCat(bytes), StrCat(took_ms),
               message.type, result->offset_message_id, StrCat(result->status == SendStatus::kOk)});
}

void ClientObserver::OnEndTransaction(const proto::EndTransactionRequestHeader& end,
                                      std::string_view broker_address) {
  if (!TracesTopic(end.topic)) return;
  // The tag and keys are already in the half message's trace record.
  trace_->Add({end.msg_id},
              {"EndTransaction", StrCat(clock_.WallMillis()), names::kDefaultRegion, group_,
               name_space_.Strip(end.topic), end.msg_id, "", "", broker_address, kTracedCommit,
               end.transaction_id, TracedState(end.commit_or_rollback), StrCat(end.from_transaction_check)});
}

void ClientObserver::OnRecall(std::string_view topic, std::string_view message_id, const Status& outcome) {
  if (!TracesTopic(topic)) return;
  trace_->Add({message_id}, {"Recall", StrCat(clock_.WallMillis()), names::kDefaultRegion, group_,
                             name_space_.Strip(std::string(topic)), message_id, StrCat(outcome.ok())});
}

}  // namespace orbitmq::client
