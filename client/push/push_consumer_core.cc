// SPDX-License-Identifier: Apache-2.0
#include "client/push/push_consumer_core.h"

#include <algorithm>
#include <span>
#include <utility>

#include "client/group/consumer_options.h"
#include "client/group/consumer_requests.h"
#include "client/group/offset_file.h"
#include "client/message/received_rep.h"
#include "client/runtime/blocking_wait.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

// An ordered consumer redelivers everything from the first failed message onwards. This wrapper records that
// in the context, so that the observer reports the right outcomes.
MessageListener FailFromFirstSendBack(MessageListener listener) {
  return [inner = std::move(listener)](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    const ConsumeResult result = inner(messages, context);
    for (size_t i = 0; i < std::min(messages.size(), context.acked_count); ++i) {
      if (std::ranges::count(context.sent_back, messages[i].queue_offset()) > 0) context.acked_count = i;
    }
    return result;
  };
}

MessageListener HideNamespace(Namespace name_space, MessageListener listener) {
  return [name_space = std::move(name_space), inner = std::move(listener)](
             std::span<const ReceivedMessage> messages, ConsumeContext& context) {
    std::vector<ReceivedMessage> stripped(messages.begin(), messages.end());
    StripNamespace(name_space, stripped);
    const MessageQueue queue = name_space.Strip(context.queue);
    ConsumeContext own{queue};
    // The listener may set the delay or the pause and then throw.
    struct CopyBack {
      ConsumeContext& from;
      ConsumeContext& to;
      ~CopyBack() {
        to.delay_level = from.delay_level;
        to.acked_count = from.acked_count;
        to.sent_back = std::move(from.sent_back);
        to.pause = from.pause;
        to.failure_reason = std::move(from.failure_reason);
        to.failure_reasons = std::move(from.failure_reasons);
      }
    } copy_back{own, context};
    return inner(stripped, own);
  };
}

// Same values as the Java client.
constexpr int32_t kReconsumeTimesDefault = 16;
constexpr int32_t kTimedOutLevel = 3;
constexpr size_t kTimeoutScanCountMax = 16;
constexpr Duration kTimeoutScanPeriodMin = std::chrono::milliseconds(100);
constexpr Duration kTimeoutScanPeriodMax = std::chrono::seconds(10);
// How long listener calls must occupy every thread before a warning is logged, and how often it repeats.
constexpr Duration kBlockedAfter = std::chrono::seconds(30);
constexpr Duration kBlockedLogInterval = std::chrono::minutes(10);

void LogTaskError(ClientLog& log, const ConsumeTask& task) {
  if (task.error.empty()) return;
  log.Error(task.outcome == ConsumeTask::Outcome::kThrew ? "message listener threw an exception"
                                                         : "cannot decompress a message",
            {{"queue", QueueToString(task.source->queue)},
             {"offset", task.messages.front().queue_offset()},
             {"error", task.error}});
}

}  // namespace

PushConsumerCore::PushConsumerCore(std::shared_ptr<ClientRuntime> runtime,
                                   std::shared_ptr<ClientInstance> instance, PushConsumerOptions options,
                                   std::shared_ptr<OffsetFile> offset_file)
    : runtime_(std::move(runtime)),
      instance_(std::move(instance)),
      options_(std::move(options)),
      member_(*this, instance_, options_.client, SettingsOf(options_, std::move(offset_file))),
      send_backs_(
          {member_, ReconsumeTimesMax(),
           [this](const QueuePtr& queue, const ReceivedMessage& message) { Submit(queue, {message}); },
           [this] { CheckDrained(); }}),
      lingering_(*instance_, options_,
                 [this](const MessageQueue& name, std::vector<ReceivedMessage> messages, MonoTime) {
                   // The broker may have moved the queue's offset in the meantime.
                   const QueuePtr queue = member_.queues().Find(name);
                   if (queue && !queue->dropped()) Submit(queue, std::move(messages));
                 }) {}

Result<std::shared_ptr<PushConsumerCore>> PushConsumerCore::Start(
    const std::shared_ptr<ClientRuntime>& runtime, PushConsumerOptions options, MessageListener listener) {
  if (!listener) return Status(StatusCode::kInvalidArgument, "the message listener is empty");
  Status valid = ApplyNamespace(options);
  if (valid.ok()) valid = CheckConsumerOptions(options);
  if (!valid.ok()) return valid;
  auto subscriptions = ParseSubscriptions(options.subscriptions);
  if (!subscriptions.ok()) return subscriptions.status();
  if (options.model == MessageModel::kClustering) {
    auto retry = BuildSubscription(RetryTopic(options.group), kSubscribeAll);
    if (retry.ok()) subscriptions->push_back({*std::move(retry)});
  }
  if (!options.listener_executor) {
    // The pool creates its threads lazily. Verify now that a thread can be created, so that Start can fail.
    const auto thread = runtime->env().TryNewExecutor({"orbitmq-use", ExecutorKind::kMayBlock});
    if (!thread.ok()) return thread.status();
  }
  auto offset_file = OffsetFile::OpenFor(*runtime, options);
  if (!offset_file.ok()) return offset_file.status();
  auto instance = runtime->Join(options.client, {MemberKind::kConsumer, options.group});
  if (!instance.ok()) return instance.status();
  auto core = std::shared_ptr<PushConsumerCore>(
      new PushConsumerCore(runtime, *std::move(instance), std::move(options), *std::move(offset_file)));
  core->SetUpDelivery(std::move(listener));
  core->member_.Start(core, *std::move(subscriptions), [core] {
    core->send_backs_.Open(core->runtime_);
    core->ArmTimeoutScan();
  });
  return core;
}

void PushConsumerCore::SetUpDelivery(MessageListener listener) {
  ConsumePoolOptions pool;
  pool.thread_name = "orbitmq-use";
  pool.threads = options_.consume_threads;
  if (ClientObserver* observer = member_.observer()) {
    listener = observer->WrapListener(options_.ordered ? FailFromFirstSendBack(std::move(listener))
                                                       : std::move(listener));
  }
  if (!member_.name_space().empty()) listener = HideNamespace(member_.name_space(), std::move(listener));
  pool.listener = std::move(listener);
  pool.executor = options_.listener_executor;
  pool.on_rejected = [weak = weak_from_this()](const Status& error) {
    if (const auto self = weak.lock()) {
      self->log().Error("listener executor threw an exception",
                        {{"group", self->options_.group}, {"error", error.text()}});
    }
  };
  pool.on_thread_error = [weak = weak_from_this()](const Status& error, size_t thread_count) {
    if (const auto self = weak.lock()) {
      self->log().Warn("cannot create another listener thread; continuing with fewer threads",
                       {{"group", self->options_.group},
                        {"threads", static_cast<uint64_t>(thread_count)},
                        {"consume_threads", self->options_.consume_threads},
                        {"reason", error.text()}});
    }
  };
  pool.on_done = [weak = weak_from_this()](std::span<const ConsumeTask> tasks) {
    if (const auto self = weak.lock()) self->OnTasksDone(tasks);
  };
  pool_ = std::make_unique<ConsumePool>(runtime_->env(), runtime_->loop(), std::move(pool));
  if (options_.ordered) {
    ordered_ = std::make_unique<OrderedDelivery>(member_, *pool_, options_, [this] { CheckDrained(); });
  }
  if (options_.allow_pop) {
    pop_ = std::make_unique<PopMode>(member_, options_, [this](ConsumeBatchPtr batch) {
      tasks_in_flight_ += batch->tasks().size();
      pool_->Submit(std::move(batch));
    });
  }
}

bool PushConsumerCore::OnOwnThread() const {
  return runtime_->loop().Current() || pool_->InListener() || member_.callbacks().Current();
}

void PushConsumerCore::JoinThreads(Duration log_interval) {
  ORBITMQ_DCHECK(!OnOwnThread(), "the thread would wait for itself");
  pool_->Join(log_interval, [this, log_interval, waited = Duration()](const ConsumeTask& task) mutable {
    waited += log_interval;
    const ReceivedMessage& message = task.messages.front();
    log().Warn("consumer shutdown is waiting for the listener to return",
               {{"group", options_.group},
                {"topic", message.topic()},
                {"message", message.message_id()},
                {"queue_offset", message.queue_offset()},
                // waited_ms differs on every line, so ClientLog does not suppress these as repeats.
                {"waited_ms", waited / Millis(1)}});
  });
  BlockingWait<Done> closed;
  member_.WhenClosed(closed.done());
  (void)closed.Wait();
  member_.callbacks().Stop(log_interval, options_.group);
}

Status PushConsumerCore::Unsubscribe(const std::string& topic) {
  Status status = member_.Unsubscribe(topic);
  if (status.ok() && pop_)
    runtime_->loop().Post([self = shared_from_this()] { self->pop_->OnMemberChanged(); });
  return status;
}

std::vector<MessageQueue> PushConsumerCore::Assignment() const {
  std::vector<MessageQueue> queues = member_.queues().Assignment();
  if (pop_) {
    for (MessageQueue& queue : pop_->Assignment()) queues.push_back(std::move(queue));
  }
  queues = member_.name_space().Strip(std::move(queues));
  std::sort(queues.begin(), queues.end());
  return queues;
}

void PushConsumerCore::Pause() {
  pool_->Suspend(true);
  runtime_->loop().Post([self = shared_from_this()] {
    self->member_.Suspend();
    if (self->pop_) self->pop_->OnMemberChanged();
  });
}

void PushConsumerCore::Resume() {
  pool_->Suspend(false);
  runtime_->loop().Post([self = shared_from_this()] {
    self->pool_->WakeAll();
    self->member_.Resume();
    if (self->pop_) self->pop_->OnMemberChanged();
  });
}

void PushConsumerCore::ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) {
  if (pop_) return pop_->ComputeAssignment(topic, std::move(done));
  member_.AllocateQueues(topic, std::move(done));
}

void PushConsumerCore::Acquire(const QueuePtr& queue) {
  if (ordered_) return ordered_->Acquire(queue);
  lingering_.Take(queue->queue());  // They are from before a move of the offset.
  queue->Start();
}

void PushConsumerCore::OnConnectionClosed(const Endpoint& broker) {
  if (ordered_) ordered_->OnConnectionClosed(broker);
}

void PushConsumerCore::OnMasterChanged() {
  if (ordered_) ordered_->OnMasterChanged();
}

void PushConsumerCore::Release(const QueuePtr& queue) {
  if (ordered_) return ordered_->Release(queue);
  handovers_.Begin(queue, *pool_, lingering_.Take(queue->queue()));
}

void PushConsumerCore::Describe(proto::ConsumerRunningInfo& info) {
  info.properties["PROP_THREADPOOL_CORE_SIZE"] = StrCat(options_.consume_threads);
  info.properties["PROP_CONSUMEORDERLY"] = StrCat(options_.ordered);
  if (ordered_) ordered_->Describe(info);
  info.properties["consumeMessageBatchMaxSize"] = StrCat(options_.consume_batch_size);
  info.properties["maxReconsumeTimes"] = StrCat(options_.reconsume_times_max);
  if (pop_) pop_->Describe(info);
  const ConsumeTaskPtr call = pool_ ? pool_->OldestCall() : nullptr;
  if (!call) return;
  const ReceivedMessage& message = call->messages.front();
  const Duration running = instance_->Now() - MonoTime(Duration(call->started_ns.load()));
  info.longest_call = {message.queue(), std::string(message.message_id()), message.queue_offset(),
                       running / Millis(1)};
}

void PushConsumerCore::AddStatistics(ConsumerStatistics& statistics) {
  if (pop_) pop_->AddStatistics(statistics);
}

void PushConsumerCore::ConsumeDirectly(BrokerRequest request) {
  if (!member_.running()) {
    return RespondToBroker(request, proto::ResponseCode::kSystemError, "the consumer is shutting down");
  }
  const Bytes body = Bytes::Copy(request.command.body);
  MessageQueue queue;
  queue.broker_name = request.command.Ext("brokerName").value_or("");
  PulledRecords records = DecodePulled(body, queue, 0);
  if (!records.status.ok() || records.messages.size() != 1) {
    return RespondToBroker(
        request, proto::ResponseCode::kSystemError,
        StrCat("the request body must contain exactly one stored message: ", records.status.ToString()));
  }
  const ReceivedRep& rep = ReceivedRep::Of(records.messages.front());
  queue.topic = rep.view.topic;
  queue.queue_id = rep.view.queue_id;
  const auto batch =
      std::make_shared<ConsumeBatch>(ConsumeSource{std::move(queue)}, std::move(records.messages), 1);
  direct_calls_[&batch->tasks().front()] = std::move(request.reply);
  ++tasks_in_flight_;
  pool_->Submit(batch);
}

void PushConsumerCore::FinishDirectCall(const ConsumeTask& task) {
  auto call = direct_calls_.extract(const_cast<ConsumeTask*>(&task));
  if (call.empty() || !call.mapped() || instance_->closed()) return;
  proto::ConsumeMessageDirectlyResult result;
  result.order = options_.ordered;
  result.spent_time_mills = std::chrono::duration_cast<Millis>(task.took).count();
  switch (task.outcome) {
    case ConsumeTask::Outcome::kReturned:
      result.consume_result = task.Succeeded(0) ? proto::CMResult::kCrSuccess : proto::CMResult::kCrLater;
      break;
    case ConsumeTask::Outcome::kSkipped:
    case ConsumeTask::Outcome::kThrew:
    case ConsumeTask::Outcome::kUnreadable:
      result.consume_result = proto::CMResult::kCrThrowException;
      result.remark = task.error.empty() ? "the consumer is shutting down" : task.error;
      break;
  }
  proto::Command response;
  response.code = proto::ResponseCode::kSuccess;
  response.body.push_back(Bytes(proto::EncodeBody(result)));
  call.mapped()(std::move(response));
}

void PushConsumerCore::Shutdown(Duration drain, Completion<Done> done) {
  auto on_stopped = [weak = weak_from_this(), done = std::move(done)](Result<Done> result) mutable {
    if (const auto self = weak.lock();
        self && result.status().code() != StatusCode::kCancelled && self->send_backs_.open()) {
      // Deferred because the caller may be inside one of the sender's completions.
      self->runtime_->loop().Post([self] { self->send_backs_.Close(); });
    }
    done(std::move(result));
  };
  member_.Stop([this, drain] { BeginDrain(drain); }, std::move(on_stopped));
}

void PushConsumerCore::BeginDrain(Duration drain) {
  if (pop_) pop_->OnMemberChanged();
  timeout_timer_.Cancel();
  lingering_.Clear();
  if (ordered_) ordered_->Reconcile();
  pool_->StopScheduling();
  drain_timer_ = runtime_->loop().PostAt(instance_->Now() + drain, [this] { OnDrainTimeout(); });
  CheckDrained();
}

// A call that is still running must neither hold up the member's other queues nor lose its result. So the
// member leaves the group now, and closes when the call has returned.
void PushConsumerCore::OnDrainTimeout() {
  if (tasks_in_flight_ == 0 && !(ordered_ && ordered_->HasRun())) {
    return Close({StatusCode::kTimeout, "timed out sending back failed messages; they will be redelivered"});
  }
  withdrawal_ = Withdrawal::kInProgress;
  if (ordered_) {
    ordered_->Reconcile();
    ordered_->ReleaseBusyQueues();
  }
  member_.CommitAll([this] {
    const auto withdraw = [this] {
      member_.Withdraw(
          {StatusCode::kTimeout, "a listener was still running; its messages may be redelivered"}, [this] {
            withdrawal_ = Withdrawal::kDone;
            CheckDrained();
          });
    };
    if (ordered_) return ordered_->ReleaseIdleQueues(withdraw);
    for (const auto& [name, queue] : member_.queues().all()) queue->Disown();
    if (pop_) return pop_->AwaitRequests(withdraw);
    withdraw();
  });
}

void PushConsumerCore::CheckDrained() {
  handovers_.Advance();
  if (member_.running() || withdrawal_ == Withdrawal::kInProgress || (ordered_ && ordered_->busy())) return;
  if (member_.phase() == MemberPhase::kDraining && tasks_in_flight_ == 0 && send_backs_.idle()) Close({});
}

void PushConsumerCore::Close(Status outcome) {
  drain_timer_.Cancel();
  handovers_.Close();
  if (ordered_) ordered_->Reconcile();
  member_.Close([this, outcome = std::move(outcome)] {
    send_backs_.CancelAll();
    if (ordered_) return ordered_->Close([this, outcome] { member_.Leave(outcome); });
    if (pop_) return pop_->AwaitRequests([this, outcome] { member_.Leave(outcome); });
    member_.Leave(outcome);
  });
}

void PushConsumerCore::OnPulled(const QueuePtr& queue, std::vector<ReceivedMessage> messages) {
  if (ordered_) return ordered_->OnPulled(queue);
  if (pop_ && IsRetryTopic(queue->queue().topic)) {
    for (ReceivedMessage& message : messages) message = WithPoppedTopic(message, options_.group);
  }
  lingering_.Add(queue->queue(), std::move(messages));
  FlushIfAtFetchLimit(*queue);
}

void PushConsumerCore::FlushIfAtFetchLimit(const ConsumerQueue& queue) {
  // While the listener has other messages of the queue, finishing those may free capacity.
  if (lingering_.count() > 0 && queue.AtFetchLimit() &&
      lingering_.CountOf(queue.queue()) == queue.window().count()) {
    lingering_.Flush(queue.queue());
  }
}

void PushConsumerCore::Submit(const QueuePtr& queue, std::vector<ReceivedMessage> messages) {
  const auto batch =
      std::make_shared<ConsumeBatch>(ConsumeSource{queue->queue(), queue->serial(), queue->dropped_flag()},
                                     std::move(messages), static_cast<size_t>(options_.consume_batch_size));
  for (ConsumeTask& task : batch->tasks()) {
    for (const ReceivedMessage& message : task.messages) {
      if (auto* entry = queue->window().Find(message.queue_offset())) entry->task = {batch, &task};
    }
  }
  tasks_in_flight_ += batch->tasks().size();
  pool_->Submit(batch);
}

void PushConsumerCore::OnTasksDone(std::span<const ConsumeTask> tasks) {
  DCHECK_ON(runtime_->loop());
  const ConsumeTask& first = tasks.front();
  if (first.source->ordered_run_deadline) {
    LogTaskError(log(), first);
    return ordered_->OnRunEnded(first);
  }
  if (first.source->queue_serial == 0) {
    for (const ConsumeTask& task : tasks) FinishDirectCall(task);
  } else if (pop_ && ReceiptOf(first.messages.front()) != nullptr) {
    for (const ConsumeTask& task : tasks) LogTaskError(log(), task);
    pop_->OnTasksDone(tasks);
  } else {
    FinishOrSendBack(tasks);
  }
  ORBITMQ_DCHECK(tasks_in_flight_ >= tasks.size(), "each task completes once");
  tasks_in_flight_ -= tasks.size();
  CheckDrained();
}

void PushConsumerCore::FinishOrSendBack(std::span<const ConsumeTask> tasks) {
  const ConsumeSource& source = *tasks.front().source;
  const QueuePtr queue = member_.queues().Find(source.queue);
  if (!queue || queue->serial() != source.queue_serial || queue->dropped()) return;
  for (const ConsumeTask& task : tasks) {
    if (task.outcome == ConsumeTask::Outcome::kSkipped) continue;
    LogTaskError(log(), task);
    for (size_t i = 0; i < task.messages.size(); ++i) {
      if (task.Succeeded(i)) {
        queue->Finish(task.messages[i].queue_offset());
      } else if (withdrawal_ == Withdrawal::kNone) {  // Otherwise the queue's next owner retries the message.
        send_backs_.SendBack(queue, task.AsFailed(task.messages[i], instance_->client_id()),
                             task.delay_level);
      }
    }
  }
  FlushIfAtFetchLimit(*queue);
  const ConsumeStats::Outcome outcome = OutcomeOf(tasks);
  if (outcome.calls == 0) return;
  queue->RecordConsumeTime();
  member_.stats().RecordConsumed(source.queue.topic, outcome, instance_->Now());
}

int32_t PushConsumerCore::ReconsumeTimesMax() const {
  return options_.reconsume_times_max < 0 ? kReconsumeTimesDefault : options_.reconsume_times_max;
}

void PushConsumerCore::ArmTimeoutScan() {
  const Duration period = std::clamp<Duration>(Duration(options_.consume_timeout) / 4, kTimeoutScanPeriodMin,
                                               kTimeoutScanPeriodMax);
  timeout_timer_ = runtime_->loop().PostAt(instance_->Now() + period, [this] {
    ScanTimeouts();
    WarnIfBlocked();
    ArmTimeoutScan();
  });
}

void PushConsumerCore::WarnIfBlocked() {
  if (instance_->Now() < next_blocked_warning_) return;
  const auto blocked = pool_->FindBlockedCalls(std::min<Duration>(kBlockedAfter, options_.consume_timeout));
  if (!blocked) return;
  next_blocked_warning_ = instance_->Now() + kBlockedLogInterval;
  const ReceivedMessage& message = blocked->first->messages.front();
  log().Warn("all listener threads are blocked in long-running calls; delivery is stalled until one returns",
             {{"group", options_.group},
              {"topic", message.topic()},
              {"message", message.message_id()},
              {"queue_offset", message.queue_offset()},
              {"running_ms", std::chrono::duration_cast<Millis>(blocked->running_for).count()},
              {"calls", static_cast<uint64_t>(blocked->calls)},
              {"waiting", static_cast<uint64_t>(blocked->queued_tasks)}});
}

void PushConsumerCore::ScanTimeouts() {
  if (ordered_) return ordered_->Reconcile();
  const int64_t now_ns = instance_->Now().time_since_epoch().count();
  const int64_t limit_ns = Duration(options_.consume_timeout).count();
  for (const auto& [name, queue] : std::map<MessageQueue, QueuePtr>(member_.queues().all())) {
    if (!queue->start_offset_resolved() || queue->dropped()) continue;
    std::vector<ReceivedMessage> stuck;
    for (const ProcessQueue::Entry& entry : queue->window().entries()) {
      if (entry.finished) continue;
      const int64_t started = entry.task ? entry.task->started_ns.load(std::memory_order_acquire) : 0;
      if (stuck.size() == kTimeoutScanCountMax || started == 0 || now_ns - started < limit_ns) break;
      if (!entry.sending_back) stuck.push_back(entry.message);
    }
    for (const ReceivedMessage& message : stuck) {
      log().Warn("listener exceeded consume_timeout; sending its message back for a retry",
                 {{"queue", QueueToString(name)}, {"offset", message.queue_offset()}});
      const auto failure = BoundedFailure("the listener exceeded consume_timeout", instance_->client_id());
      send_backs_.SendBack(queue, WithFailure(message, failure), kTimedOutLevel);
    }
  }
}

}  // namespace orbitmq::client
