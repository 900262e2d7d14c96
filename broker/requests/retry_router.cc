// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/retry_router.h"

#include <algorithm>
#include <utility>

#include "broker/message/admission.h"
#include "broker/message/record_resolver.h"
#include "broker/message/timer_messages.h"
#include "broker/metadata/retry_limit.h"
#include "broker/requests/send_handler.h"
#include "common/base/injected_bug.h"
#include "common/base/random.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/headers/failure_fields.h"
#include "remoting/rpc/replies.h"
#include "store/api/inner_batch.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

// Informational properties that a consumer does not need to process a retry.
constexpr std::string_view kInformationalProperties[] = {property::kCluster, property::kMsgRegion,
                                                         property::kTraceSwitch, property::kOriginMessageId,
                                                         property::kWaitStoreMsgOk};

// The messages of an inner batch share a log offset, so only the id identifies one of them. On an error,
// clients fall back to sending the message to their retry topic themselves.
Result<MessageView> FindMessageInRecord(const MessageView& record, std::string_view id) {
  if (!store::IsInnerBatch(record.sys_flag)) {
    // A short id is not a placeholder here, but an idempotency key.
    if (id.empty() || HasId(record, id)) return record;
    return Status(StatusCode::kNotFound, kPositionReusedText);
  }
  const auto messages = store::InnerMessagesOf(record);
  const auto has_id = [id](const BatchEntry& entry) {
    return FindProperty(entry.properties, property::kUniqueKey) == id;
  };
  if (std::ranges::count_if(messages, has_id) == 1) {
    const auto found = std::ranges::find_if(messages, has_id);
    return AsSingle(record, *found, static_cast<size_t>(found - messages.begin()));
  }
  return Status(StatusCode::kNotFound,
                "originMsgId does not identify exactly one message in this inner batch");
}

// Replies and returns true if the user's send quota is exhausted.
bool RejectIfOverQuota(QuotaLedger& quotas, net::ServerRequest& request, QuotaLedger::Cost cost) {
  const Status admitted = quotas.AdmitBrokerWrite(request.holder().user, cost);
  if (!admitted.ok())
    ReplyError(request, ResponseCode::kSystemBusy, std::string(admitted.text()), admitted.reason());
  return !admitted.ok();
}

}  // namespace

RetryRouter::RetryRouter(Dependencies deps)
    : deps_(deps), queue_seed_(deps_.env.NewRandom("broker-retry-queue").Next()) {}

void RetryRouter::Handle(net::ServerRequest request) {
  const auto header = HeaderOrReply<Header>(request);
  if (!header) return;
  const auto options = deps_.options.Get();
  const auto group = deps_.groups.FindOrCreate(header->group, request.holder());
  if (!group.ok()) {
    return ReplyError(request, ResponseCode::kSubscriptionGroupNotExist,
                      WithLimitReason(StrCat("subscription group not exist, ", header->group, " ", net::kFaq),
                                      group.status()));
  }
  if (!perm::Writable(options->broker_permission)) {
    return ReplyError(request, ResponseCode::kNoPermission,
                      StrCat("the broker[", options->broker_ip1, "] sending message is forbidden"));
  }
  if (BugInjected(Bug::kDropSendBack)) return ReplyOk(request);
  if (RejectIfOverQuota(deps_.quotas, request, {})) return;  // Saves reading the message.
  const auto remark = [offset = header->offset](std::string_view why) {
    return StrCat("look message by offset failed, ", offset, ": ", why);
  };
  auto resend = [this, header = *header, group = *group, remark](net::ServerRequest resolved,
                                                                 const StoredMessage& record) {
    auto message = FindMessageInRecord(record.view, header.origin_msg_id);
    if (!message.ok())
      return ReplyError(resolved, ResponseCode::kSystemError, remark(message.status().text()));
    auto destination = Route(resolved, header, *message, *group);
    if (!destination.ok()) return ReplyBadRequest(resolved, destination.status());
    Resend(std::move(resolved), header, *message, *std::move(destination));
  };
  RecordResolver(deps_.store)
      .Resolve(std::move(request),
               {LogOffset{header->offset}, remark(kNoRecordText), header->group, BodyCheck::kVerifyCrc},
               {header->origin_topic, &deps_.offsets}, std::move(resend));
}

Result<RetryRouter::Destination> RetryRouter::Route(const net::ServerRequest& request, const Header& header,
                                                    const MessageView& message,
                                                    const proto::SubscriptionGroupConfig& group) {
  constexpr int32_t kVersionMaxReconsumeTimes = 121;  // 3.4.9.
  const int32_t version = request.command().version;
  const int32_t max_times =
      RetryLimit(group, version >= kVersionMaxReconsumeTimes ? header.max_reconsume_times : std::nullopt);
  // Without a retry queue, Apache's broker acknowledges the message and drops it. A lite group reads none.
  if (message.reconsume_times >= max_times || header.delay_level < 0 || group.retry_queue_nums <= 0 ||
      proto::LiteSettingsOf(group)) {
    return DeadLetterDestination(header.group, request.holder());
  }
  Destination destination;
  const std::string name = RetryTopic(header.group);
  const int32_t sys_flag = header.unit_mode ? topic_flag::kUnitSubscribed : 0;
  auto topic = deps_.topics.CreateWithoutTemplate(name, group.retry_queue_nums, perm::kReadWrite, sys_flag,
                                                  request.holder());
  if (!topic.ok()) return topic.status().Annotate(StrCat("topic[", name, "] not exist"));
  destination.topic = *std::move(topic);
  // The topic may have been created before the group's number of retry queues was changed.
  const auto queue_count = static_cast<uint64_t>(ReadWriteQueueCount(destination.topic->config));
  Random random(queue_seed_.fetch_add(0x9E3779B97F4A7C15ULL, std::memory_order_relaxed));
  destination.queue_id = static_cast<QueueId>(random.Below(queue_count));
  destination.delay_level =
      header.delay_level == 0 ? 3 + std::min(message.reconsume_times, INT32_MAX - 3) : header.delay_level;
  const auto delay =
      GroupRetryDelay(group, message.reconsume_times, deps_.options.Get()->message_delay_level);
  if (delay && header.delay_level == 0) {
    destination.delay_level = delay->level;
    destination.exact_delay = delay->exact;
  }
  return destination;
}

Result<RetryRouter::Destination> RetryRouter::DeadLetterDestination(std::string_view group, Holder consumer) {
  const std::string name = DlqTopic(group);
  auto topic = deps_.topics.CreateWithoutTemplate(name, 1, perm::kReadWrite, 0, consumer);
  if (!topic.ok()) return topic.status().Annotate(StrCat("topic[", name, "] not exist"));
  return Destination{.topic = *std::move(topic), .queue_id = 0, .delay_level = 0};
}

std::optional<PutRejection> RetryRouter::BuildRetryMessage(const MessageView& message, std::string_view group,
                                                           const ConsumeFailure& failure,
                                                           const Destination& destination,
                                                           PutMessage& put) const {
  put = CopyStoredMessage(message, {destination.topic->config.topic_name, destination.queue_id});
  put.store_host = deps_.identity.store_host;
  ++put.reconsume_times;
  AdmitFailure(put, failure);
  RemoveUntrustedRetryTopic(put, message.topic);
  if (!FindProperty(put.properties, property::kRetryTopic)) {
    AppendProperty(put.properties, property::kRetryTopic, message.topic);
  }
  if (!FindProperty(put.properties, property::kOriginMessageId)) {
    AppendProperty(put.properties, property::kOriginMessageId,
                   EncodeOffsetMessageId({message.store_host, message.log_offset}));
  }
  // Ordered gRPC consumers and Apache's proxy send popped messages back. When such a dead letter is resent
  // while the group is offline, this property is the only sign that the group reads the pop retry topic.
  if (IsDlqTopic(put.topic) && !FindProperty(put.properties, property::kFirstPopTime) &&
      deps_.offsets.Position({group, message.topic, message.queue_id}).pop_in_flight !=
          QueuePosition::kNotPopped) {
    AppendProperty(put.properties, property::kFirstPopTime, StrCat(deps_.env.clock().WallMillis()));
  }
  SetNoWait(put);
  const auto options = deps_.options.Get();
  if (destination.exact_delay && options->timer_wheel_enable &&
      put.properties.size() <= TimerPropertiesBytesMax(put.topic)) {
    const Millis delay =
        std::min<Millis>(*destination.exact_delay, std::chrono::seconds(options->timer_max_delay_sec));
    SetDelayLevel(put, 0);  // The level of an earlier retry would take precedence over the timer.
    MoveToTimerQueue(put, deps_.env.clock().WallMillis() + 1 + delay.count(), TimerWheel::Of(*options));
    return std::nullopt;
  }
  SetDelayLevel(put, destination.delay_level);
  if (auto rejection = RunPutHooks(kSendBackHooks, put, deps_.put)) return rejection;
  if (put.properties.size() > kPropertiesBytesMax) RemoveProperties(put.properties, kInformationalProperties);
  return std::nullopt;
}

void RetryRouter::Resend(net::ServerRequest request, const Header& header, const MessageView& message,
                         Destination destination) {
  PutMessage put;
  const ConsumeFailure failure = proto::FailureInRequest(request.command());
  auto rejection = BuildRetryMessage(message, header.group, failure, destination, put);
  if (!rejection && put.properties.size() > kPropertiesBytesMax && destination.delay_level > 0) {
    deps_.env.log().Warn(
        "moving a message directly to the dead-letter queue: its properties are too large for a retry",
        {{"group", header.group},
         {"topic", message.topic},
         {"log_offset", message.log_offset.value},
         {"properties_bytes", static_cast<uint64_t>(message.properties.size())}});
    auto dead_letters = DeadLetterDestination(header.group, request.holder());
    if (!dead_letters.ok()) return ReplyBadRequest(request, dead_letters.status());
    destination = *std::move(dead_letters);
    rejection = BuildRetryMessage(message, header.group, failure, destination, put);
  }
  if (put.properties.size() > kPropertiesBytesMax) {
    // Fall back to the stored properties, which are known to fit.
    put.properties = message.properties;
    RemoveProperty(put.properties, property::kCrc32);
  }
  if (rejection) return ReplyError(request, rejection->code, std::move(rejection->remark));
  const std::string origin_topic(
      FindProperty(message.properties, property::kRetryTopic).value_or(message.topic));
  auto append = MakeAppend(std::move(put), RecordCrcOf(*deps_.options.Get()));
  if (!append.ok()) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("MESSAGE_ILLEGAL: ", append.status().text()));
  }
  const int64_t bytes = std::ssize(append->draft.bytes);
  if (RejectIfOverQuota(deps_.quotas, request, {1, bytes})) return;
  // After an error the client sends the message to its retry topic itself. If both copies were stored, their
  // number would double with each retry while a slave is down.
  append->reject_without_replicas = true;
  if (BugInjected(Bug::kAckUnreplicatedSendBack)) {
    append->durability = store::Durability::kAppended;
    request.SetReplyGate(nullptr);
  }
  append->done = [this, request = std::move(request), origin_topic, group = header.group, bytes,
                  topic = std::move(destination.topic)](Result<store::AppendReceipt> receipt) mutable {
    if (!receipt.ok()) {
      // The message may not have been stored. The consumer keeps it and retries.
      deps_.stats.RecordPutFailure();
      return ReplyError(request, ResponseCode::kSystemError, receipt.status().ToString());
    }
    deps_.stats.RecordSendBack(origin_topic, group);
    deps_.stats.RecordCopy(topic->config.topic_name, bytes);
    if (IsDlqTopic(topic->config.topic_name)) deps_.stats.RecordDeadLetter(origin_topic, group);
    ReplyOk(request);
  };
  deps_.store.Append(*std::move(append));
}

}  // namespace orbitmq::broker
