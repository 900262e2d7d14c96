// SPDX-License-Identifier: Apache-2.0
#include "client/push/send_backs.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/message/received_rep.h"
#include "client/producer/producer_options.h"
#include "client/producer/send_errors.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client {
namespace {

// Same values as the Java client.
constexpr Duration kSendBackTimeout = std::chrono::seconds(5);
constexpr Millis kRetryPublishTimeout = std::chrono::seconds(3);
constexpr Duration kLocalRetryDelay = std::chrono::seconds(5);

// The 16 retries of a broadcast message take 135 s, during which it may stall its queue (queue_span_max).
Duration BroadcastRetryDelay(int32_t reconsume_times) {
  return std::chrono::seconds(std::min(1 << std::clamp(reconsume_times, 0, 4), 10));
}

}  // namespace

void DropBroadcastMessage(GroupMember& member, ConsumerQueue& queue, ReceivedMessage message) {
  const int64_t offset = message.queue_offset();
  member.log().Error("dropping a broadcast message after its last attempt",
                     {{"group", member.options().group},
                      {"queue", QueueToString(queue.queue())},
                      {"offset", offset},
                      {"message", message.message_id()}});
  std::vector<ReceivedMessage> dropped{std::move(message)};
  StripNamespace(member.name_space(), dropped);
  member.OnEvent({.type = EventType::kMessageDropped,
                  .queues = {member.name_space().Strip(queue.queue())},
                  .message = std::move(dropped.front())});
  queue.Finish(offset);
}

void SendBacks::Open(std::shared_ptr<ClientRuntime> runtime) {
  retry_sender_ = std::make_shared<Accumulator>(SendContext{
      std::move(runtime), ResolveProducerOptions({.group = std::string(names::kClientInnerProducerGroup)})});
  retry_sender_->Start(deps_.member.instance());
}

void SendBacks::CancelAll() {
  // Deferred because the caller may be inside the completion of a send.
  if (retry_sender_) deps_.member.instance().loop().Post([sends = retry_sender_] { sends->CancelAll(); });
}

void SendBacks::SendBack(const QueuePtr& queue, const ReceivedMessage& message, int32_t delay_level) {
  ProcessQueue::Entry* entry = queue->window().Find(message.queue_offset());
  // The message may already have been sent back because its listener timed out.
  if (entry == nullptr || entry->sending_back) return;
  entry->message = message;  // A repeated request and a local retry need the failure too.
  if (deps_.member.options().model == MessageModel::kBroadcasting) {
    if (delay_level < 0 || message.reconsume_times() >= deps_.reconsume_times_max)
      return DropBroadcastMessage(deps_.member, *queue, message);
    entry->sending_back = true;
    return RetryLocally(queue, message.queue_offset(), BroadcastRetryDelay(message.reconsume_times()));
  }
  entry->sending_back = true;
  ++in_flight_;
  const auto master = deps_.member.instance().routes().Master(queue->queue().broker_name);
  if (!master) return PublishToRetryTopic(queue, message, delay_level);
  auto header = SendBackHeader(deps_.member.options().group, message);
  header.delay_level = delay_level;
  header.max_reconsume_times = deps_.reconsume_times_max;
  deps_.member.instance().broker().SendBack(
      *master, header, FailureToReport(message), kSendBackTimeout,
      [weak = Weak(), queue, message, delay_level](Result<Done> result) {
        const auto self = weak.lock();
        if (!self) return;
        if (result.ok() || BugInjected(Bug::kIgnoreFailedSendBack)) {
          queue->Finish(message.queue_offset());
          return self->FinishSendBack();
        }
        if (IsThrottled(result.status())) {
          self->RepeatLater(queue, message.queue_offset(), delay_level);
          return self->FinishSendBack();
        }
        self->log().Warn("send-back failed; publishing the message to the retry topic",
                         {{"queue", QueueToString(queue->queue())}, {"reason", result.status().ToString()}});
        self->PublishToRetryTopic(queue, message, delay_level);
      });
}

void SendBacks::PublishToRetryTopic(const QueuePtr& queue, const ReceivedMessage& message,
                                    int32_t delay_level) {
  if (queue->dropped() || !retry_sender_ || deps_.member.phase() == MemberPhase::kClosed)
    return FinishSendBack();
  const ReceivedRep& rep = ReceivedRep::Of(message);
  SendRecord send{.timeout = kRetryPublishTimeout, .blocking = true};
  OutgoingMessage& retry = send.Details().message;
  retry.topic = RetryTopic(deps_.member.options().group);
  retry.message_id = message.message_id();
  retry.body = Bytes::Copy(rep.view.body);
  retry.flag = message.flag();
  retry.sys_flag = rep.view.sys_flag & (sys_flag::kCompressed | sys_flag::kCompressionMask);
  retry.reconsume_times = message.reconsume_times() + 1;
  retry.max_reconsume_times = deps_.reconsume_times_max;
  retry.properties = rep.view.properties;
  if (!FindProperty(retry.properties, property::kOriginMessageId)) {
    AppendProperty(retry.properties, property::kOriginMessageId, message.offset_message_id());
  }
  SetProperty(retry.properties, property::kRetryTopic, message.topic());
  SetProperty(retry.properties, property::kDelayTimeLevel,
              StrCat(kFirstRetryLevel + message.reconsume_times()));
  RemoveProperty(retry.properties, property::kTransactionPrepared);
  RemoveProperty(retry.properties, property::kReconsumeTime);
  RemoveProperty(retry.properties, property::kMaxReconsumeTimes);
  ReplaceFailure(retry.properties, retry.reconsume_times, FailureToReport(message));
  const int64_t offset = message.queue_offset();
  send.details->done = [weak = Weak(), queue, offset, delay_level](Result<SendResult> result) {
    const auto self = weak.lock();
    if (!self) return;
    if (result.ok()) {
      queue->Finish(offset);
    } else if (IsThrottled(result.status())) {
      self->RepeatLater(queue, offset, delay_level);
    } else {
      self->log().Warn("cannot publish a message to the retry topic; retrying it locally",
                       {{"queue", QueueToString(queue->queue())},
                        {"offset", offset},
                        {"reason", result.status().ToString()}});
      self->RetryLocally(queue, offset, kLocalRetryDelay);
    }
    self->FinishSendBack();
  };
  retry_sender_->Add(retry.topic, std::move(send));
}

void SendBacks::RepeatLater(const QueuePtr& queue, int64_t offset, int32_t delay_level) {
  ResumeAfter(kThrottledSendBackDelay, queue, offset, [this, queue, delay_level](ProcessQueue::Entry& entry) {
    SendBack(queue, entry.message, delay_level);
  });
}

void SendBacks::RetryLocally(const QueuePtr& queue, int64_t offset, Duration delay) {
  ResumeAfter(delay, queue, offset, [this, queue](ProcessQueue::Entry& entry) {
    entry.message = WithReconsumeTimes(entry.message, entry.message.reconsume_times() + 1);
    deps_.redeliver(queue, entry.message);
  });
}

void SendBacks::ResumeAfter(Duration delay, const QueuePtr& queue, int64_t offset,
                            std::function<void(ProcessQueue::Entry&)> then) {
  if (!deps_.member.running()) return;
  Timer timer = deps_.member.instance().loop().PostAt(
      deps_.member.instance().Now() + delay, [weak = Weak(), queue, offset, then = std::move(then)] {
        const auto self = weak.lock();
        if (!self || !self->deps_.member.running() || queue->dropped()) return;
        ProcessQueue::Entry* entry = queue->window().Find(offset);
        if (entry == nullptr) return;
        entry->sending_back = false;
        then(*entry);
      });
  timer.Detach();
}

void SendBacks::FinishSendBack() {
  ORBITMQ_DCHECK(in_flight_ > 0, "each send-back completes exactly once");
  if (in_flight_ > 0) --in_flight_;
  deps_.on_complete();
}

}  // namespace orbitmq::client
