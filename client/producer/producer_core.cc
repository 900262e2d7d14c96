// SPDX-License-Identifier: Apache-2.0
#include "client/producer/producer_core.h"

#include <algorithm>
#include <utility>

#include "client/message/received_rep.h"
#include "client/producer/producer_options.h"
#include "client/producer/queue_query.h"
#include "client/producer/send_errors.h"
#include "client/producer/trace_writer.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/master_call.h"
#include "client/runtime/option_ranges.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "remoting/stubs/recall_error.h"

namespace orbitmq::client {
namespace {

constexpr Duration kUnregisterTimeout = std::chrono::seconds(1);

Status NotStored(const Status& status) { return status.WithPersisted(Persisted::kNo); }

}  // namespace

ProducerCore::ProducerCore(std::shared_ptr<ClientRuntime> runtime, std::shared_ptr<ClientInstance> instance,
                           ProducerOptions options, OnTransactionCheck on_check)
    : runtime_(std::move(runtime)),
      instance_(std::move(instance)),
      options_(std::move(options)),
      name_space_(options_.client.name_space),
      rules_{options_.message_bytes_max, options_.compress_bytes_min, options_.compression,
             options_.compression_level},
      key_{MemberKind::kProducer, options_.group},
      on_transaction_check_(std::move(on_check)),
      log_(std::make_shared<ClientLog>(options_.client, runtime_->env().clock(), runtime_->env().log())),
      ordered_keys_(options_.ordered ? std::make_shared<OrderedKeys>() : nullptr),
      callbacks_(std::make_shared<CallbackThread>(runtime_->env(), options_.client, log_)),
      observer_(ClientObserver::New(*instance_, options_.client, key_, *log_, TraceWriter::New)),
      async_(*runtime_, options_, callbacks_, observer_.get(),
             std::bind_front(&ProducerCore::RejectUnadmitted, this)) {}

ProducerCore::~ProducerCore() {
  // Only the simulator, when it kills a process, destroys this object without a shutdown.
  if (phase_ != Phase::kClosed) instance_->RemoveMember(this);
}

Result<std::shared_ptr<ProducerCore>> ProducerCore::Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                          ProducerOptions options,
                                                          OnTransactionCheck on_check) {
  if (Status named = Namespace::Check(options.client.name_space); !named.ok()) return named;
  options.group = Namespace(options.client.name_space).Qualify(std::move(options.group));
  const Status valid = CheckProducerOptions(options);
  if (!valid.ok()) return valid;
  auto instance = runtime->Join(options.client, {MemberKind::kProducer, options.group});
  if (!instance.ok()) return instance.status();
  auto core = std::shared_ptr<ProducerCore>(
      new ProducerCore(runtime, *std::move(instance), std::move(options), std::move(on_check)));
  if (core->options_.batch_linger > Millis(0)) core->StartCollector();
  runtime->loop().Post([core] { core->StartOnLoop(); });
  return core;
}

void ProducerCore::StartCollector() {
  const MessageBatch::CompactContext context{callbacks_, runtime_->env().clock(),
                                             options_.when_full == WhenFull::kWait};
  const BatchSettings batches{options_.batch_linger, options_.batch_bytes_max};
  const auto find_queues = [weak = weak_from_this(), &loop = runtime_->loop()](const std::string& topic) {
    loop.Post([weak, topic] {
      const auto self = weak.lock();
      if (!self || self->phase_ != Phase::kRunning) return;
      self->instance_->Lookup({topic, self->options_.default_topic_queue_count}, [weak, topic](const auto&) {
        if (const auto locked = weak.lock()) locked->ShareRouteWithCollector(topic);
      });
    });
  };
  collector_ = std::make_shared<BatchCollector>(
      *runtime_, batches, context, find_queues,
      [weak = weak_from_this()](std::shared_ptr<MessageBatch> batch) {
        const auto self = weak.lock();
        if (!self) return batch->Fail(SendCancelledError());
        self->runtime_->loop().Post([self, batch = std::move(batch)]() mutable {
          if (self->phase_ != Phase::kRunning) return batch->Fail(ProducerClosedError());
          std::exchange(batch, {})->Send(*self->sender_, self->pending_sends_.Add());
        });
      });
}

void ProducerCore::StartOnLoop() {
  SenderSettings settings;
  settings.group = options_.group;
  settings.name_space = name_space_;
  settings.attempt_timeout_max = options_.attempt_timeout_max;
  settings.retries = options_.retries;
  settings.retry_when_not_stored_ok = options_.retry_when_not_stored_ok;
  settings.default_topic_queue_count = options_.default_topic_queue_count;
  settings.latency_fault_avoidance = options_.latency_fault_avoidance;
  settings.on_throttled = [this](const Status& rejection) {
    async_.RecordThrottling();
    log_->Warn("sends are waiting for a quota", {{"reason", rejection.text()}});
  };
  settings.on_missing_window = [this](const MessageQueue& queue) {
    log_->Warn("idempotency keys do not prevent duplicates, because the topic has no dedup.window",
               {{"topic", queue.topic}, {"broker", queue.broker_name}});
  };
  sender_ = std::make_unique<Sender>(*instance_, std::move(settings));
  if (ordered_keys_) {
    ordered_sends_ = std::make_unique<OrderedSends>(
        *sender_, *ordered_keys_, BatchSettings{options_.batch_linger, options_.batch_bytes_max});
  }
  instance_->Attach(this);
}

Status ProducerCore::CheckOpen() const {
  return open_.load(std::memory_order_acquire) ? Status() : ProducerClosedError();
}

Duration ProducerCore::TimeoutOf(const SendOptions& options) const {
  return options.timeout > Millis(0) ? std::min(options.timeout, kTimeoutMax) : options_.send_timeout;
}

Result<SendTarget> ProducerCore::TargetOf(SendOptions& options, const Message* message,
                                          SelectorThread selector_thread) const {
  if (const Status valid = CheckSendOptions(options, message); !valid.ok()) return NotStored(valid);
  SendTarget target{
      std::move(options.queue), std::move(options.sharding_key), std::move(options.selector), {}, {}};
  if (message != nullptr && !message->lite_topic.empty()) target.sharding_key = message->lite_topic;
  if (target.queue) target.queue = name_space_.Qualify(*std::move(target.queue));
  if (target.selector && message != nullptr) {
    target.message = std::make_shared<const Message>(*message);
    target.selector_thread = std::move(selector_thread);
    if (!target.selector_thread) {
      const Status thread = callbacks_->Start();
      if (!thread.ok()) return NotStored(thread);
      target.selector_thread = [callbacks = callbacks_](Task task) { callbacks->Post(std::move(task)); };
    }
  }
  return target;
}

void ProducerCore::Enqueue(OutgoingMessage message, SendTarget target, Duration timeout,
                           Completion<SendResult> done) {
  runtime_->loop().Post(
      [self = shared_from_this(),
       op = Sender::NewSend(std::move(message), std::move(target), timeout, std::move(done))]() mutable {
        if (self->phase_ != Phase::kRunning) return Sender::Reject(*op, ProducerClosedError());
        self->sender_->Begin(std::move(op), self->pending_sends_.Add());
      });
}

void ProducerCore::EnqueueOrdered(OrderedSends::Entry entry) {
  runtime_->loop().Post([self = shared_from_this(), entry = std::move(entry)]() mutable {
    if (self->phase_ != Phase::kRunning) {
      entry.error = ProducerClosedError();
      entry.batchable = false;
    }
    if (!self->ordered_sends_) return entry.send.done(entry.error);
    entry.pending = self->pending_sends_.Add();
    self->ordered_sends_->Add(std::move(entry));
  });
}

void ProducerCore::Reject(OrderedKeys::Ticket ticket, const Status& error, Completion<SendResult> done) {
  if (!ticket) return done(error);
  EnqueueOrdered({std::move(ticket), {std::move(done), {}}, error});
}

void ProducerCore::RejectUnadmitted(const AsyncSend& send, const Status& error, Completion<SendResult> done) {
  if (!send.ticket) return done(error);
  EnqueueOrdered(
      {.ticket = send.ticket, .send = {std::move(done), {}}, .error = error, .over_budget = !send.permit});
}

Status ProducerCore::CheckOrderable(const OrderedKeys::Ticket& ticket, const SendTarget& target,
                                    const std::string& topic) const {
  if (ticket && (ticket->topic != topic || ticket->sharding_key != target.sharding_key))
    return {StatusCode::kInvalidArgument, "a send hook must not change the topic of an ordered send"};
  if (ticket || !options_.ordered || !target.has_fixed_queue()) return {};
  return {StatusCode::kInvalidArgument,
          "ProducerOptions::ordered cannot order one-way sends, requests, or sends with a queue or selector; "
          "use SendAsync with a sharding key, or another producer"};
}

OrderedKeys::Ticket ProducerCore::TicketOf(std::span<const Message> messages,
                                           const SendOptions& options) const {
  if (!ordered_keys_ || messages.empty()) return nullptr;
  const std::string& key = messages[0].lite_topic.empty() ? options.sharding_key : messages[0].lite_topic;
  return key.empty() ? nullptr : ordered_keys_->Enter({messages[0].topic, key});
}

Status ProducerCore::ResumeKey(const std::string& topic, const std::string& sharding_key) {
  if (Status open = CheckOpen(); !open.ok()) return open;
  if (ordered_keys_) return ordered_keys_->Resume({topic, sharding_key});
  return {StatusCode::kFailedPrecondition, "ResumeKey needs ProducerOptions::ordered"};
}

void ProducerCore::PrepareBlocking(std::span<const Message> messages, SendCall& call) const {
  call.ticket = TicketOf(messages, call.options);
  if (!MayBeStored(messages)) return;
  call.done = [done = std::move(call.done)](Result<SendResult> result) mutable {
    done(result.ok() ? std::move(result) : result.status().WithPersisted(Persisted::kMaybe));
  };
}

void ProducerCore::Send(Message message, SendOptions options, Completion<SendResult> done,
                        SelectorThread selector_thread) {
  SendCall call{SendMode::kBlocking, std::move(options), std::move(done), std::move(selector_thread)};
  PrepareBlocking({&message, 1}, call);
  (void)Submit(std::make_shared<Message>(std::move(message)), std::move(call));
}

void ProducerCore::SendHalf(Message message, SendOptions options, Completion<SendResult> done,
                            SelectorThread selector_thread) {
  SendCall call{SendMode::kBlocking, std::move(options), std::move(done), std::move(selector_thread)};
  call.half = true;
  (void)Submit(std::make_shared<Message>(std::move(message)), std::move(call));
}

Status ProducerCore::Submit(const std::shared_ptr<Message>& message, SendCall&& call) {
  if (observer_) {
    call.done = async_.Observe({.messages = {message.get(), 1}, .half = call.half}, call.selector_thread,
                               std::move(call.done));
  }
  const auto reject = [&](const Status& error) {
    Reject(std::move(call.ticket), error, std::move(call.done));
    return error;
  };
  if (const Status open = CheckOpen(); !open.ok()) return reject(open);
  const bool lingers =
      call.mode == SendMode::kAsync && !call.half && CanBatch(*message, call.options, options_);
  auto target = TargetOf(call.options, message.get(), std::move(call.selector_thread));
  if (!target.ok()) return reject(target.status());
  if (const Status order = CheckOrderable(call.ticket, *target, message->topic); !order.ok())
    return reject(order);
  auto outgoing = call.half ? EncodeHalfMessage(std::move(*message), options_.group, rules_, runtime_->ids())
                            : EncodeSharedMessage(message, rules_, runtime_->ids());
  if (!outgoing.ok()) return reject(NotStored(outgoing.status()));
  // Compressed messages cannot be batched. Nor can possible duplicates: the response to a batch has only one
  // queue offset, and brokers store repeats within a batch.
  const bool batchable =
      lingers && outgoing->sys_flag == 0 && !outgoing->has_idempotency_key && !outgoing->earlier_queue;
  Dispatch(*std::move(outgoing), *std::move(target), batchable ? message.get() : nullptr, std::move(call));
  return {};
}

void ProducerCore::Dispatch(OutgoingMessage&& outgoing, SendTarget&& target, Message* batchable,
                            SendCall&& call) {
  outgoing.topic = name_space_.Qualify(std::move(outgoing.topic));
  outgoing.oneway = call.mode == SendMode::kOneway;
  outgoing.waits_for_quota =
      call.mode == SendMode::kAsync && options_.when_full == WhenFull::kWait && !outgoing.earlier_queue;
  outgoing.ordered = call.ticket != nullptr;
  outgoing.failure = call.failure;
  const Duration timeout = TimeoutOf(call.options);
  if (batchable == nullptr && !call.ticket) {
    if (collector_) collector_->Flush(outgoing.topic);
    return Enqueue(std::move(outgoing), std::move(target), timeout, std::move(call.done));
  }
  BatchKey key{outgoing.topic, std::move(target.queue), target.sharding_key,
               batchable == nullptr || batchable->wait_store_ok, timeout};
  // An observer still needs the body after the send.
  BatchedSend send{std::move(call.done), std::move(target.sharding_key),
                   batchable == nullptr || observer_ ? nullptr : &batchable->body};
  if (!call.ticket) return collector_->Add(std::move(key), std::move(outgoing), std::move(send));
  EnqueueOrdered({std::move(call.ticket),
                  std::move(send),
                  {},
                  std::move(key),
                  std::move(outgoing),
                  batchable != nullptr});
}

void ProducerCore::SendBatch(std::vector<Message> messages, SendOptions options, Completion<SendResult> done,
                             SelectorThread selector_thread) {
  SendCall call{SendMode::kBlocking, std::move(options), std::move(done), std::move(selector_thread)};
  PrepareBlocking(messages, call);
  SubmitBatch(messages, std::move(call));
}

void ProducerCore::SubmitBatch(std::vector<Message>& messages, SendCall&& call) {
  if (observer_) call.done = async_.Observe({messages}, call.selector_thread, std::move(call.done));
  const auto reject = [&](const Status& error) {
    Reject(std::move(call.ticket), error, std::move(call.done));
  };
  if (const Status open = CheckOpen(); !open.ok()) return reject(open);
  auto target =
      TargetOf(call.options, messages.empty() ? nullptr : &messages.front(), std::move(call.selector_thread));
  if (!target.ok()) return reject(target.status());
  auto outgoing = EncodeMessages(messages, rules_, runtime_->ids());
  if (!outgoing.ok()) return reject(NotStored(outgoing.status()));
  if (const Status order = CheckOrderable(call.ticket, *target, outgoing->topic); !order.ok())
    return reject(order);
  if (outgoing->has_idempotency_key && !target->has_fixed_queue()) {
    return reject(
        {StatusCode::kInvalidArgument,
         "a batch with idempotency keys needs a sharding key, a queue or a selector in SendOptions"});
  }
  Dispatch(*std::move(outgoing), *std::move(target), nullptr, std::move(call));
}

bool ProducerCore::TryAddCompact(const Message& message, SendOptions& options, SendCallback& callback,
                                 AsyncBudget::Permit& permit) {
  if (!CheckOpen().ok() || !CheckSendOptions(options, &message).ok() ||
      !CheckMessageContents(message, rules_).ok())
    return false;
  const CompactSend send{message, options, TimeoutOf(options), callback, permit};
  if (name_space_.empty()) return collector_->TryAdd(message.topic, send);
  if (options.queue) options.queue = name_space_.Qualify(*std::move(options.queue));
  return collector_->TryAdd(name_space_.Qualify(message.topic), send);
}

void ProducerCore::ShareRouteWithCollector(const std::string& topic) {
  if (collector_) collector_->SetRoute(topic, instance_->routes().Find(topic));
}

std::optional<ProducerCore::SendCall> ProducerCore::Admit(const std::shared_ptr<AsyncSend>& send,
                                                          SendOptions&& options) {
  send->ticket = TicketOf(send->messages(), options);
  Completion<SendResult> done = async_.Admit(send, TimeoutOf(options));
  if (!done) return std::nullopt;
  return SendCall{SendMode::kAsync, std::move(options), std::move(done), {}, send->ticket, &send->failure};
}

void ProducerCore::SendAsync(Message&& message, SendOptions&& options, SendCallback&& callback) {
  if (observer_ || !CanBeCompact(message, options, options_) || !callbacks_->Start().ok()) {
    const auto send = std::make_shared<AsyncSend>(std::move(message), std::move(callback));
    if (auto call = Admit(send, std::move(options))) (void)Submit({send, &send->message}, *std::move(call));
    return;
  }
  auto permit = async_.Acquire({&message, 1}, TimeoutOf(options));
  if (permit && TryAddCompact(message, options, callback, *permit)) return;
  const auto send = std::make_shared<AsyncSend>(std::move(message), std::move(callback));
  if (auto done = async_.AdmitWith(std::move(permit), send, TimeoutOf(options))) {
    (void)Submit({send, &send->message},
                 {SendMode::kAsync, std::move(options), std::move(done), {}, {}, &send->failure});
  }
}

void ProducerCore::SendBatchAsync(std::vector<Message> messages, SendOptions options, SendCallback callback) {
  const auto send = std::make_shared<AsyncSend>(Message(), std::move(callback));
  send->batch = std::move(messages);
  if (auto call = Admit(send, std::move(options))) SubmitBatch(*send->batch, *std::move(call));
}

void ProducerCore::ReplyAsync(const ReceivedMessage& request, Message reply, SendCallback callback) {
  const auto send = std::make_shared<AsyncSend>(std::move(reply), std::move(callback));
  Completion<SendResult> done = async_.Admit(send, options_.send_timeout);
  if (done) Reply(request, send->message, options_.send_timeout, std::move(done));
}

void ProducerCore::RequestAsync(Message message, SendOptions options, ReplyCallback callback) {
  const auto reply = std::make_shared<std::optional<Result<ReceivedMessage>>>();
  const auto deliver = [reply, receiver = std::move(callback)](const SendOutcome& admission) {
    if (receiver) receiver(admission.ok() ? DecompressReply(**reply) : admission.status());
  };
  const auto send = std::make_shared<AsyncSend>(std::move(message), deliver);
  // The time until the reply says nothing about the link, so requests are not paced.
  Completion<SendResult> done = async_.Admit(send, TimeoutOf(options), AsyncBudget::Pacing::kUnpaced);
  if (!done) return;
  Request(std::move(send->message), std::move(options),
          [reply, then = std::move(done)](Result<ReceivedMessage> received) mutable {
            reply->emplace(std::move(received));
            then(SendResult{});
          });
}

void ProducerCore::SendHalfAsync(Message message, SendOptions options, Completion<SendResult> done) {
  auto permit = async_.Acquire({&message, 1}, TimeoutOf(options));
  if (!permit) return done(async_.ExhaustedError());
  done = async_.HoldPermit(*std::move(permit), {.timeout = TimeoutOf(options)}, std::move(done));
  (void)Submit(
      std::make_shared<Message>(std::move(message)),
      {.mode = SendMode::kAsync, .options = std::move(options), .done = std::move(done), .half = true});
}

Status ProducerCore::SendOneway(Message message, SendOptions options) {
  if (!options_.client.send_hooks.empty()) {
    if (const Status thread = callbacks_->Start(); !thread.ok()) return thread.WithPersisted(Persisted::kNo);
  }
  auto permit = async_.Acquire({&message, 1}, TimeoutOf(options));
  if (!permit) {
    const Status busy = async_.ExhaustedError();
    if (observer_) async_.Observe({{&message, 1}}, [](Task hooks) { hooks(); }, {})(busy);
    return busy;
  }
  Completion<SendResult> done = [loop = &runtime_->loop(), log = log_](const Result<SendResult>& sent) {
    // An error on the calling thread is returned to the caller instead.
    if (!sent.ok() && loop->Current())
      log->Warn("one-way send failed", {{"reason", sent.status().ToString()}});
  };
  done = async_.HoldPermit(*std::move(permit), {.timeout = TimeoutOf(options), .round_trip = false},
                           std::move(done));
  return Submit(std::make_shared<Message>(std::move(message)),
                {SendMode::kOneway, std::move(options), std::move(done)});
}

void ProducerCore::Flush(Duration timeout, Completion<Done> done) {
  if (collector_) collector_->FlushAll();
  // The tasks of all earlier sends are ahead of this one.
  runtime_->loop().Post([self = shared_from_this(), timeout, done = std::move(done)]() mutable {
    if (self->ordered_sends_) self->ordered_sends_->ReleaseLingering();
    self->pending_sends_.Await(self->instance_->Now() + timeout, std::move(done));
  });
}

void ProducerCore::Request(Message message, SendOptions options, Completion<ReceivedMessage> done,
                           SelectorThread selector_thread) {
  Completion<SendResult> observed = [](const Result<SendResult>&) {};
  if (observer_) observed = async_.Observe({{&message, 1}}, selector_thread, {});
  const auto reject = [&](const Status& error) {
    observed(error);
    done(error);
  };
  const Status open = CheckOpen();
  if (!open.ok()) return reject(open);
  auto target = TargetOf(options, &message, std::move(selector_thread));
  if (!target.ok()) return reject(target.status());
  if (const Status order = CheckOrderable({}, *target, message.topic); !order.ok()) return reject(order);
  const Duration timeout = TimeoutOf(options);
  auto outgoing = EncodeRequest(std::move(message), {client_id(), timeout}, rules_, runtime_->ids());
  if (!outgoing.ok()) return reject(outgoing.status().WithPersisted(Persisted::kNo));
  outgoing->topic = name_space_.Qualify(std::move(outgoing->topic));
  if (collector_) collector_->Flush(outgoing->topic);
  runtime_->loop().Post([self = shared_from_this(), request = *std::move(outgoing), to = *std::move(target),
                         timeout, observed = std::move(observed), done = std::move(done)]() mutable {
    const MonoTime deadline = self->instance_->Now() + timeout;
    auto sent = [first = std::move(observed),
                 then = self->pending_requests_.Add(request.message_id, deadline, std::move(done))](
                    Result<SendResult> result) mutable {
      first(result);
      then(std::move(result));
    };
    if (self->phase_ != Phase::kRunning) return sent(self->CheckOpen());
    self->sender_->Begin(Sender::NewSend(std::move(request), std::move(to), timeout, std::move(sent)),
                         self->pending_sends_.Add());
  });
}

void ProducerCore::Reply(const ReceivedMessage& request, Message reply, Duration timeout,
                         Completion<SendResult> done, SelectorThread selector_thread) {
  if (observer_) {
    done = async_.Observe({.messages = {&reply, 1}, .request = &request}, selector_thread, std::move(done));
  }
  const Status open = CheckOpen();
  if (!open.ok()) return done(open);
  auto outgoing = EncodeReply(std::move(reply), request, rules_, runtime_->ids());
  if (!outgoing.ok()) return done(outgoing.status().WithPersisted(Persisted::kNo));
  // The broker that accepted the request may be the only one to which the requester is connected.
  SendTarget target;
  target.queue = MessageQueue{outgoing->topic, request.queue().broker_name, 0};
  Enqueue(*std::move(outgoing), std::move(target), timeout,
          [done = std::move(done)](Result<SendResult> sent) mutable {
            // Brokers use one response code for every reply failure, so match on the text.
            const Status& error = sent.status();
            if (error.text().find("channel of <") == std::string::npos) return done(std::move(sent));
            done(Status(StatusCode::kNotFound, StrCat("the requester is not connected: ", error.text()))
                     .WithWireCode(error.wire_code())
                     .WithPersisted(Persisted::kNo));
          });
}

void ProducerCore::PublishQueues(const std::string& topic, Completion<std::vector<MessageQueue>> done) {
  runtime_->loop().Post([self = shared_from_this(), topic, done = std::move(done)]() mutable {
    const auto check_open = [weak = std::weak_ptr(self)] {
      const auto core = weak.lock();
      return core && core->phase_ == Phase::kRunning ? Status() : ProducerClosedError();
    };
    QueueQuery::Run(*self->instance_, {topic, self->options_.send_timeout, check_open}, std::move(done));
  });
}

void ProducerCore::Recall(const std::string& topic, const std::string& handle, Completion<Done> done) {
  const Status open = CheckOpen();
  if (!open.ok()) return done(open);
  const auto target = ParseRecallHandle(handle);
  if (!target.ok()) return done(target.status());
  if (target->topic != topic) {
    return done(Status(
        StatusCode::kInvalidArgument,
        StrCat("the recall handle belongs to topic '", target->topic, "', not '", Printable(topic), "'")));
  }
  if (observer_) {
    done = [observer = observer_, recalled = *target, then = std::move(done)](Result<Done> reply) mutable {
      observer->OnRecall(recalled.topic, recalled.unique_key, reply.status());
      then(std::move(reply));
    };
  }
  proto::RecallMessageRequestHeader header;
  header.producer_group = options_.group;
  header.topic = topic;
  header.recall_handle = handle;
  header.rpc.bname = target->broker_name;
  MasterCall call{topic, target->broker_name, options_.send_timeout, {}};
  call.send = [instance = std::weak_ptr(instance_), header = std::move(header)](
                  const Endpoint& master, Duration timeout, Completion<Done> sent) {
    const auto locked = instance.lock();
    if (locked) locked->broker().RecallMessage(master, header, timeout, std::move(sent));
  };
  runtime_->loop().Post(
      [self = shared_from_this(), call = std::move(call), done = std::move(done)]() mutable {
        if (self->phase_ != Phase::kRunning) return done(ProducerClosedError());
        CallMaster(self->instance_, std::move(call), [done = std::move(done)](Result<Done> reply) mutable {
          if (reply.ok()) return done(std::move(reply));
          done(reply.status().Annotate(net::DescribeRecallError(reply.status())));
        });
      });
}

void ProducerCore::Shutdown(Duration drain, Completion<Done> done) {
  open_.store(false, std::memory_order_release);
  if (collector_) collector_->FlushAll();
  runtime_->loop().Post([self = shared_from_this(), drain, done = std::move(done)]() mutable {
    if (self->phase_ == Phase::kClosed) return done(self->ShutdownResult());
    self->shutdown_waiters_.push_back(std::move(done));
    if (self->phase_ == Phase::kDraining) return;
    self->BeginDrain(drain);
  });
}

void ProducerCore::BeginDrain(Duration drain) {
  ORBITMQ_DCHECK(phase_ == Phase::kRunning, "the drain begins once");
  phase_ = Phase::kDraining;
  runtime_->Retain(shared_from_this());
  drain_timer_ = runtime_->loop().PostAt(instance_->Now() + drain, [this] {
    const size_t pending = pending_sends_.size();
    const size_t requests = pending_requests_.pending();
    if (pending + requests == 0) return;
    shutdown_status_ =
        Status(StatusCode::kTimeout,
               StrCat(pending, " sends", requests > 0 ? StrCat(" and ", requests, " requests") : "",
                      " were still pending and have been cancelled"));
    if (ordered_sends_) ordered_sends_->CancelWaiting();
    sender_->CancelAll();
    pending_requests_.CancelAll();
  });
  if (ordered_sends_) ordered_sends_->ReleaseLingering();
  pending_sends_.Await(kNever, [weak = weak_from_this()](Result<Done>) {
    const auto self = weak.lock();
    if (!self) return;
    self->pending_requests_.WhenIdle([weak](Result<Done>) {
      if (const auto locked = weak.lock()) locked->Unregister();
    });
  });
}

void ProducerCore::Unregister() {
  drain_timer_.Cancel();
  instance_->Detach(this, kUnregisterTimeout, [weak = weak_from_this()](Result<Done>) {
    if (const auto self = weak.lock()) self->FinishShutdown();
  });
}

void ProducerCore::FinishShutdown() {
  ORBITMQ_DCHECK(phase_ == Phase::kDraining, "the shutdown finishes once, after the drain");
  ORBITMQ_DCHECK(pending_sends_.size() == 0 && pending_requests_.pending() == 0,
                 "only callbacks outlast the shutdown");
  phase_ = Phase::kClosed;
  // Deferred because the caller may be inside one of the sender's completions.
  runtime_->loop().Post([self = shared_from_this()] {
    self->ordered_sends_.reset();
    self->sender_.reset();
  });
  auto waiters = std::exchange(shutdown_waiters_, {});
  for (auto& waiter : waiters) waiter(ShutdownResult());
  runtime_->Release(this);
}

Result<Done> ProducerCore::ShutdownResult() const { return ToResult(shutdown_status_); }

void ProducerCore::OnRouteChanged(const std::string& topic) {
  ShareRouteWithCollector(topic);
  // Any route may reveal a replica group's new master.
  if (sender_) sender_->OnRouteChanged();
}

void ProducerCore::AddTopics(std::set<std::string>& topics) const {
  if (sender_) topics.insert(sender_->topics().begin(), sender_->topics().end());
  // Every broker that supports transactions has this topic. Its route connects the producer to all brokers
  // that may send transaction checks, even if the process has sent nothing since restarting after a crash.
  if (on_transaction_check_) topics.emplace(names::kTransHalfTopic);
}

void ProducerCore::OnBrokerRequest(BrokerRequest request) {
  if (on_transaction_check_) return on_transaction_check_(request);
  log().Warn(
      "received a transaction check on a non-transactional producer; use a separate group for transaction "
      "producers",
      {{"group", options_.group}, {"broker", request.from.ToString()}});
}

void ProducerCore::FillHeartbeat(proto::HeartbeatData& heartbeat) const {
  heartbeat.producer_data_set.push_back({key_.group});
}

}  // namespace orbitmq::client
