// SPDX-License-Identifier: Apache-2.0
#include "client/producer/producer_core.h"

#include <algorithm>
#include <utility>

#include "client/message/apache_rules.h"
#include "client/message/received_rep.h"
#include "client/message/sharding_key.h"
#include "client/producer/producer_options.h"
#include "client/producer/queue_query.h"
#include "client/producer/queue_selector.h"
#include "client/producer/send_errors.h"
#include "client/producer/trace_writer.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/master_call.h"
#include "client/runtime/option_ranges.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "remoting/stubs/recall_error.h"

namespace orbitmq::client {
namespace {

constexpr Duration kUnregisterTimeout = std::chrono::seconds(1);

Status NotStored(const Status& status) { return status.WithPersisted(Persisted::kNo); }

// In an ordinary batch, brokers reject or ignore these.
bool NeedsMixedBatch(const Message& message, int32_t sys_flag) {
  return sys_flag != 0 || IsDelayed(message) || message.priority || !message.lite_topic.empty();
}

}  // namespace

ProducerCore::ProducerCore(std::shared_ptr<ClientRuntime> runtime, std::shared_ptr<ClientInstance> instance,
                           ProducerOptions options, OnTransactionCheck on_check)
    : runtime_(std::move(runtime)),
      instance_(std::move(instance)),
      options_(ResolveProducerOptions(std::move(options))),
      name_space_(options_.client.name_space),
      rules_{options_.message_bytes_max, options_.compress_bytes_min, options_.compression,
             options_.compression_level, ApacheRulesScope::Active()},
      key_{MemberKind::kProducer, options_.group},
      on_transaction_check_(std::move(on_check)),
      log_(std::make_shared<ClientLog>(options_.client, runtime_->env().clock(), runtime_->env().log())),
      ordered_keys_(options_.ordered ? std::make_shared<OrderedKeys>() : nullptr),
      callbacks_(std::make_shared<CallbackThread>(runtime_->env(), options_.client, log_)),
      observer_(ClientObserver::New(*instance_, options_.client, key_, *log_, TraceWriter::New)),
      async_(*runtime_, options_, callbacks_, observer_.get()),
      accumulator_(std::make_shared<Accumulator>(SendContext{runtime_, options_, name_space_, log_,
                                                             callbacks_, async_.budget(), ordered_keys_,
                                                             observer_, rules_.lenient})) {}

ProducerCore::~ProducerCore() {
  if (phase_ == Phase::kClosed) return;
  // Only the simulator, when it kills a process, destroys this object without a shutdown.
  instance_->RemoveMember(this);
  accumulator_->Close();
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
  runtime->loop().Post([core] {
    core->accumulator_->Start(*core->instance_);
    core->instance_->Attach(core.get());
  });
  return core;
}

Status ProducerCore::CheckOpen() const {
  return open_.load(std::memory_order_acquire) ? Status() : ProducerClosedError();
}

Millis ProducerCore::TimeoutOf(const SendOptions& options, Millis usual) {
  return options.timeout > Millis(0) ? std::min(options.timeout, kTimeoutMax) : usual;
}

void ProducerCore::SetTarget(SendRecord& send, SendOptions& options, std::string_view lite_topic) const {
  send.key_hash = HashOfKey(lite_topic.empty() ? options.sharding_key : lite_topic);
  if (!lite_topic.empty()) send.Details().lite_topic = lite_topic;
  if (options.queue) send.Details().queue = name_space_.Qualify(*std::move(options.queue));
}

void ProducerCore::AdoptKey(std::span<const Message> messages, SendOptions& options) const {
  // In rocketmq-client-cpp, the property selects no queue.
  if (!rules_.lenient) AdoptShardingKey(messages, options);
}

Result<SendRecord> ProducerCore::TargetOf(SendOptions& options, const Message* message,
                                          SelectorThread selector_thread) const {
  if (const Status valid = CheckSendOptions(options, message); !valid.ok()) return NotStored(valid);
  SendRecord send;
  SetTarget(send, options, message != nullptr ? message->lite_topic : std::string_view());
  if (!options.selector || message == nullptr) return send;
  if (const Status thread = selector_thread ? Status() : callbacks_->Start(); !thread.ok())
    return NotStored(thread);
  send.selection = std::make_shared<Selection>(
      std::move(options.selector), std::make_shared<const Message>(*message), std::move(selector_thread));
  return send;
}

void ProducerCore::Enqueue(OutgoingMessage&& outgoing, SendRecord&& send, SendCall&& call) {
  const std::string topic =
      outgoing.kind == net::SendKind::kReply ? outgoing.topic : name_space_.Qualify(outgoing.topic);
  outgoing.oneway = call.mode == SendMode::kOneway;
  outgoing.waits_for_quota =
      call.mode == SendMode::kAsync && options_.when_full == WhenFull::kWait && !outgoing.earlier_queue;
  outgoing.failure = call.failure;
  outgoing.positions = std::move(call.positions);
  send.key = call.key;
  send.timeout = call.timeout;
  send.blocking = call.mode == SendMode::kBlocking;
  SendDetails& details = send.Details();
  details.message = std::move(outgoing);
  details.done = std::move(call.done);
  details.blocks_key = call.blocks_key;
  accumulator_->Add(topic, std::move(send));
}

void ProducerCore::Reject(const Status& error, SendCall&& call) {
  if (call.key == nullptr) return call.done(error);
  SendRecord send{.key_hash = HashOfKey(call.key->sharding_key)};
  send.Details().error = error;
  send.details->over_budget = call.over_budget;
  OutgoingMessage none;
  none.topic = call.key->topic;
  call.mode = SendMode::kAsync;
  Enqueue(std::move(none), std::move(send), std::move(call));
}

Status ProducerCore::CheckOrderable(const OrderedKey* key, const SendRecord& send) const {
  if (key != nullptr || !options_.ordered || !send.has_fixed_queue()) return {};
  return {StatusCode::kInvalidArgument,
          "ProducerOptions::ordered cannot order one-way sends, requests, or sends with a queue or selector; "
          "use SendAsync with a sharding key, or another producer"};
}

OrderedKey* ProducerCore::EnterKey(std::span<const Message> messages, const SendOptions& options) const {
  if (!ordered_keys_ || messages.empty()) return nullptr;
  const std::string& key = messages[0].lite_topic.empty() ? options.sharding_key : messages[0].lite_topic;
  return key.empty() ? nullptr : ordered_keys_->Enter(messages[0].topic, key);
}

Status ProducerCore::ResumeKey(const std::string& topic, const std::string& sharding_key) {
  if (Status open = CheckOpen(); !open.ok()) return open;
  if (ordered_keys_) return ordered_keys_->Resume(topic, sharding_key);
  return {StatusCode::kFailedPrecondition, "ResumeKey needs ProducerOptions::ordered"};
}

ProducerStatistics ProducerCore::Statistics() const {
  ProducerStatistics statistics = async_.Statistics();
  if (ordered_keys_) statistics.blocked_keys = ordered_keys_->blocked_count();
  return statistics;
}

void ProducerCore::PrepareBlocking(std::span<Message> messages, SendCall& call) {
  call.blocks_key = OrderedKeys::When::kIfAnotherSendWaits;
  if (!call.half && MayBeStored(messages)) {
    call.blocks_key = OrderedKeys::When::kAlways;
    call.done = [done = std::move(call.done)](Result<SendResult> result) mutable {
      done(result.ok() ? std::move(result) : result.status().WithPersisted(Persisted::kMaybe));
    };
  }
  ClientObserver::SendStates observed = async_.BeforeSend({messages, call.half});
  AdoptKey(messages, call.options);
  if (!observed.empty()) call.positions = observed.front().positions;
  call.done = async_.Track(messages, std::move(observed), call.selector_thread, std::move(call.done));
  call.timeout = TimeoutOf(call.options, options_.send_timeout);
  call.key = EnterKey(messages, call.options);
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
  PrepareBlocking({&message, 1}, call);
  (void)Submit(std::make_shared<Message>(std::move(message)), std::move(call));
}

Status ProducerCore::Submit(const std::shared_ptr<Message>& message, SendCall&& call) {
  const auto reject = [&](const Status& error) {
    Reject(error, std::move(call));
    return error;
  };
  if (const Status open = CheckOpen(); !open.ok()) return reject(open);
  auto target = TargetOf(call.options, message.get(), std::move(call.selector_thread));
  if (!target.ok()) return reject(target.status());
  if (const Status order = CheckOrderable(call.key, *target); !order.ok()) return reject(order);
  const bool stores_key = StoresShardingKey(call.options.sharding_key, *message);
  auto outgoing = call.half ? EncodeHalfMessage(std::move(*message), options_.group, rules_, runtime_->ids())
                            : EncodeSharedMessage(message, rules_, runtime_->ids());
  if (!outgoing.ok()) return reject(NotStored(outgoing.status()));
  if (stores_key) AppendProperty(outgoing->properties, property::kShardingKey, call.options.sharding_key);
  if (call.mode == SendMode::kBlocking && !call.half && CanBatch(*message, call.options, options_)) {
    target->sharing =
        NeedsMixedBatch(*message, outgoing->sys_flag) ? Sharing::kMixedBatches : Sharing::kOurBrokers;
    target->wait_store_ok = message->wait_store_ok;
  }
  Enqueue(*std::move(outgoing), *std::move(target), std::move(call));
  return {};
}

void ProducerCore::SendBatch(std::vector<Message> messages, SendOptions options, Completion<SendResult> done,
                             SelectorThread selector_thread) {
  SendCall call{SendMode::kBlocking, std::move(options), std::move(done), std::move(selector_thread)};
  PrepareBlocking(messages, call);
  SubmitBatch(messages, std::move(call));
}

void ProducerCore::SubmitBatch(std::vector<Message>& messages, SendCall&& call) {
  const auto reject = [&](const Status& error) { Reject(error, std::move(call)); };
  if (const Status open = CheckOpen(); !open.ok()) return reject(open);
  auto target =
      TargetOf(call.options, messages.empty() ? nullptr : &messages.front(), std::move(call.selector_thread));
  if (!target.ok()) return reject(target.status());
  auto outgoing = EncodeMessages(messages, rules_, runtime_->ids());
  if (!outgoing.ok()) return reject(NotStored(outgoing.status()));
  if (const Status order = CheckOrderable(call.key, *target); !order.ok()) return reject(order);
  if (outgoing->has_idempotency_key && !target->has_fixed_queue()) {
    return reject(
        {StatusCode::kInvalidArgument,
         "a batch with idempotency keys needs a sharding key, a queue or a selector in SendOptions"});
  }
  StoreShardingKey(call.options.sharding_key, messages, rules_, *outgoing);
  Enqueue(*std::move(outgoing), *std::move(target), std::move(call));
}

bool ProducerCore::IsBatchable(const Message& message, const SendOptions& options) const {
  return CanBatch(message, options, options_) && !(options_.ordered && (options.queue || options.selector)) &&
         CheckOpen().ok() && CheckSendOptions(options, &message).ok() &&
         CheckMessageContents(message, rules_).ok();
}

std::optional<ProducerCore::SendCall> ProducerCore::PrepareAsync(const std::shared_ptr<AsyncSend>& send,
                                                                 SendOptions&& options,
                                                                 ClientObserver::SendStates observed,
                                                                 const AsyncSends::Admission& admission) {
  SendCall call{SendMode::kAsync, std::move(options), async_.CompletionOf(send, admission)};
  if (!observed.empty()) call.positions = observed.front().positions;
  call.done = async_.Track(send->messages(), std::move(observed), {}, std::move(call.done));
  call.timeout = TimeoutOf(call.options, options_.async_timeout);
  call.key = EnterKey(send->messages(), call.options);
  if (call.key != nullptr) send->ticket = ordered_keys_->TicketOf(*call.key);
  call.failure = &send->failure;
  if (admission.ok()) return call;
  call.over_budget = !send->permit;
  // Without a callback thread, the callback cannot wait for its turn.
  if (admission.status().code() != StatusCode::kBusy)
    std::exchange(call.done, [](const Result<SendResult>&) {})(admission.status());
  Reject(admission.status(), std::move(call));
  return std::nullopt;
}

SendCallback ProducerCore::FailureLogger() const {
  // The log outlives the callbacks, because CallbackThread and its jobs hold it.
  return [log = log_.get()](const SendOutcome& sent) {
    if (sent.ok()) return;
    log->Warn("an asynchronous send without a callback failed",
              {{"reason", StatusCodeName(sent.status().code())}, {"detail", sent.status().text()}});
  };
}

void ProducerCore::SendAsync(Message&& message, SendOptions&& options, SendCallback&& callback) {
  if (!callback) callback = FailureLogger();
  ClientObserver::SendStates observed = async_.BeforeSend({{&message, 1}});
  AdoptKey({&message, 1}, options);
  const bool solo = !IsBatchable(message, options);
  const Millis timeout = TimeoutOf(options, options_.async_timeout);
  const AsyncSends::Admission admission = async_.Admit({{&message, 1}, options, timeout, solo});
  if (solo || !admission.ok()) {
    const auto send = std::make_shared<AsyncSend>(std::move(message), std::move(callback));
    if (auto call = PrepareAsync(send, std::move(options), std::move(observed), admission))
      (void)Submit({send, &send->message}, *std::move(call));
    return;
  }
  SendRecord send{.key = EnterKey({&message, 1}, options),
                  .timeout = timeout,
                  .charged_bytes = static_cast<uint32_t>(admission->bytes),
                  .share = admission->share,
                  .callback = std::move(callback),
                  .wait_store_ok = message.wait_store_ok};
  SetTarget(send, options, message.lite_topic);
  if (!message.idempotency_key.empty()) send.Details().idempotency_key = message.idempotency_key;
  if (message.resend_token.rep) send.Details().resend_token = message.resend_token;
  if (!ShardingKeyPropertyOf(message).empty()) send.Details().has_key_property = true;
  if (!observed.empty()) send.Details().observed = std::move(observed);
  const auto kept =
      IsKept(message, options, options_) ? std::make_shared<const Message>(std::move(message)) : nullptr;
  if (options.selector) send.selection = std::make_shared<Selection>(std::move(options.selector), kept);
  if (kept) {
    SendDetails& details = send.Details();
    details.uncompressed_body = details.message.body = Bytes(kept, kept->body);
    CompressBody(rules_, details.message);
  }
  const Message& sent = kept ? *kept : message;
  const bool mixed = NeedsMixedBatch(sent, kept ? send.details->message.sys_flag : 0);
  send.sharing = mixed ? Sharing::kMixedBatches : Sharing::kAnyBroker;
  const std::string_view key = options.sharding_key;
  accumulator_->Add(sent, StoresShardingKey(key, sent) ? key : std::string_view(), std::move(send));
}

void ProducerCore::SendBatchAsync(std::vector<Message> messages, SendOptions options, SendCallback callback) {
  if (!callback) callback = FailureLogger();
  ClientObserver::SendStates observed = async_.BeforeSend({messages});
  AdoptKey(messages, options);
  const auto admission = async_.Admit({messages, options, TimeoutOf(options, options_.async_timeout)});
  const auto send = std::make_shared<AsyncSend>(Message(), std::move(callback));
  send->batch = std::move(messages);
  if (auto call = PrepareAsync(send, std::move(options), std::move(observed), admission))
    SubmitBatch(*send->batch, *std::move(call));
}

void ProducerCore::ReplyAsync(const ReceivedMessage& request, Message reply, SendCallback callback) {
  const auto send = std::make_shared<AsyncSend>(std::move(reply), std::move(callback));
  const auto admission = async_.Admit({send->messages(), {}, options_.send_timeout});
  Completion<SendResult> done = async_.CompletionOf(send, admission);
  if (!admission.ok()) return async_.Observe({send->messages()}, {}, std::move(done))(admission.status());
  Reply(request, send->message, options_.send_timeout, std::move(done));
}

void ProducerCore::RequestAsync(Message message, SendOptions options, ReplyCallback callback) {
  const auto reply = std::make_shared<std::optional<Result<ReceivedMessage>>>();
  const auto deliver = [reply, receiver = std::move(callback)](const SendOutcome& admission) {
    if (receiver) receiver(admission.ok() ? DecompressReply(**reply) : admission.status());
  };
  const auto send = std::make_shared<AsyncSend>(std::move(message), deliver);
  const auto admission = async_.Admit({send->messages(), options, TimeoutOf(options, options_.send_timeout)});
  Completion<SendResult> done = async_.CompletionOf(send, admission);
  if (!admission.ok()) return async_.Observe({send->messages()}, {}, std::move(done))(admission.status());
  Request(std::move(send->message), std::move(options),
          [reply, then = std::move(done)](Result<ReceivedMessage> received) mutable {
            reply->emplace(std::move(received));
            then(SendResult{});
          });
}

Status ProducerCore::SubmitWithoutCallback(Message message, SendCall&& call) {
  call.timeout = TimeoutOf(call.options, options_.send_timeout);
  ClientObserver::SendStates observed = async_.BeforeSend({{&message, 1}, call.half});
  if (!options_.ordered) AdoptKey({&message, 1}, call.options);  // It would reject a keyed one-way send.
  const auto admission = async_.Acquire({{&message, 1}, call.options, call.timeout});
  if (!admission.ok()) {
    const auto inline_hooks = [](Task hooks) { hooks(); };
    async_.Track({&message, 1}, std::move(observed), inline_hooks, std::move(call.done))(admission.status());
    return admission.status();
  }
  call.done =
      async_.Track({&message, 1}, std::move(observed), {}, async_.Hold(*admission, std::move(call.done)));
  return Submit(std::make_shared<Message>(std::move(message)), std::move(call));
}

void ProducerCore::SendHalfAsync(Message message, SendOptions options, Completion<SendResult> done) {
  (void)SubmitWithoutCallback(
      std::move(message),
      {.mode = SendMode::kAsync, .options = std::move(options), .done = std::move(done), .half = true});
}

Status ProducerCore::SendOneway(Message message, SendOptions options) {
  if (!options_.client.send_hooks.empty()) {
    if (const Status thread = callbacks_->Start(); !thread.ok()) return thread.WithPersisted(Persisted::kNo);
  }
  Completion<SendResult> done = [loop = &runtime_->loop(), log = log_](const Result<SendResult>& sent) {
    // An error on the calling thread is returned to the caller instead.
    if (!sent.ok() && loop->Current())
      log->Warn("one-way send failed", {{"reason", sent.status().ToString()}});
  };
  return SubmitWithoutCallback(std::move(message), {SendMode::kOneway, std::move(options), std::move(done)});
}

void ProducerCore::Flush(Duration timeout, Completion<Done> done) {
  runtime_->loop().Post([self = shared_from_this(), timeout, done = std::move(done)]() mutable {
    self->accumulator_->Flush();
    self->accumulator_->pending().Await(self->instance_->Now() + timeout, std::move(done));
  });
}

void ProducerCore::Request(Message message, SendOptions options, Completion<ReceivedMessage> done,
                           SelectorThread selector_thread) {
  Completion<SendResult> observed =
      async_.Observe({{&message, 1}}, selector_thread, [](const Result<SendResult>&) {});
  const auto reject = [&](const Status& error) {
    observed(error);
    done(error);
  };
  const Status open = CheckOpen();
  if (!open.ok()) return reject(open);
  if (!options_.ordered) AdoptKey({&message, 1}, options);
  auto target = TargetOf(options, &message, std::move(selector_thread));
  if (!target.ok()) return reject(target.status());
  if (const Status order = CheckOrderable(nullptr, *target); !order.ok()) return reject(order);
  const Duration timeout = TimeoutOf(options, options_.send_timeout);
  const bool stores_key = StoresShardingKey(options.sharding_key, message);
  auto outgoing = EncodeRequest(std::move(message), {client_id(), timeout}, rules_, runtime_->ids());
  if (!outgoing.ok()) return reject(outgoing.status().WithPersisted(Persisted::kNo));
  if (stores_key) AppendProperty(outgoing->properties, property::kShardingKey, options.sharding_key);
  // The wait for the reply begins on the loop, and limits the send, so that does not join a backlog.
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
    self->Enqueue(std::move(request), std::move(to),
                  {.done = std::move(sent), .timeout = std::chrono::ceil<Millis>(timeout)});
    self->accumulator_->Drain();  // Before a shutdown can come between.
  });
}

void ProducerCore::Reply(const ReceivedMessage& request, Message reply, Duration timeout,
                         Completion<SendResult> done, SelectorThread selector_thread) {
  done = async_.Observe({.messages = {&reply, 1}, .request = &request}, selector_thread, std::move(done));
  const Status open = CheckOpen();
  if (!open.ok()) return done(open);
  auto outgoing = EncodeReply(std::move(reply), request, rules_, runtime_->ids());
  if (!outgoing.ok()) return done(outgoing.status().WithPersisted(Persisted::kNo));
  // The broker that accepted the request may be the only one to which the requester is connected.
  SendRecord target;
  target.Details().queue = MessageQueue{outgoing->topic, request.queue().broker_name, 0};
  // A reply is useless after the requester's timeout, so it never joins a backlog.
  SendCall call{.mode = SendMode::kBlocking, .timeout = std::chrono::ceil<Millis>(timeout)};
  call.done = [done = std::move(done)](Result<SendResult> sent) mutable {
    // Brokers use one response code for every reply failure, so match on the text.
    const Status& error = sent.status();
    if (error.text().find("channel of <") == std::string::npos) return done(std::move(sent));
    done(Status(StatusCode::kNotFound, StrCat("the requester is not connected: ", error.text()))
             .WithWireCode(error.wire_code())
             .WithPersisted(Persisted::kNo));
  };
  Enqueue(*std::move(outgoing), std::move(target), std::move(call));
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
  if (const Status open = CheckOpen(); !open.ok()) return done(open);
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
    const size_t pending = accumulator_->pending().size();
    const size_t requests = pending_requests_.pending();
    if (pending + requests == 0) return;
    shutdown_status_ =
        Status(StatusCode::kTimeout,
               StrCat(pending, " sends", requests > 0 ? StrCat(" and ", requests, " requests") : "",
                      " were still pending and have been cancelled"));
    accumulator_->CancelAll();
    pending_requests_.CancelAll();
  });
  accumulator_->StopAccepting();
  accumulator_->pending().Await(kNever, [weak = weak_from_this()](Result<Done>) {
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
  ORBITMQ_DCHECK(accumulator_->pending().size() == 0 && pending_requests_.pending() == 0,
                 "only callbacks outlast the shutdown");
  phase_ = Phase::kClosed;
  // Deferred because the caller may be inside the completion of a send.
  runtime_->loop().Post([self = shared_from_this()] { self->accumulator_->Close(); });
  auto waiters = std::exchange(shutdown_waiters_, {});
  for (auto& waiter : waiters) waiter(ShutdownResult());
  runtime_->Release(this);
}

Result<Done> ProducerCore::ShutdownResult() const { return ToResult(shutdown_status_); }

void ProducerCore::AddTopics(std::set<std::string>& topics) const {
  accumulator_->AddTopics(topics);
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
