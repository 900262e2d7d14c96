// SPDX-License-Identifier: Apache-2.0
#include "broker/message/put_hooks.h"

#include <algorithm>
#include <string_view>

#include "broker/config/limits.h"
#include "broker/message/timer_messages.h"
#include "common/base/strings.h"
#include "common/message/delay_levels.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/priority.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {

PutContext PutContextOf(const SnapshotCell<BrokerOptions>& options, const Clock& clock) {
  const auto delays = ParseDelayLevels(options.Get()->message_delay_level);
  return {options, clock, delays.ok() ? static_cast<int32_t>(delays->size()) : 0};
}

namespace {

// Clients before 4.6.1 leave TRAN_MSG set on retries. Apache ignores it on delayed retries too. A dead letter
// has no delay, and would otherwise wait for a commit forever.
bool IsRetry(const PutMessage& message) {
  return message.reconsume_times > 0 && (message.system.delay_level > 0 || IsDlqTopic(message.topic));
}

constexpr std::string_view kTimerProperties[] = {property::kTimerDelaySec, property::kTimerDelayMs,
                                                 property::kTimerDeliverMs, property::kTimerDelUniqueKey};

PutRejection IllegalTimer(std::string_view why) {
  return {proto::ResponseCode::kMessageIllegal, StrCat("timer message illegal, ", why)};
}

}  // namespace

std::optional<PutRejection> RouteTransaction(PutMessage& message, const PutContext& context) {
  if (IsRetry(message)) return std::nullopt;
  if (!message.system.prepared) {
    // Records with these flags are not dispatched to any queue, so the message could never be committed or
    // read.
    const auto type = TransactionTypeOf(message.sys_flag);
    if (type == TransactionType::kNone || type == TransactionType::kCommit) return std::nullopt;
    return PutRejection{proto::ResponseCode::kMessageIllegal,
                        StrCat("sysFlag marks the message as transactional, but property ",
                               property::kTransactionPrepared, " is not true")};
  }
  if (context.options.Get()->reject_transaction_message) return RejectTransaction(message, context);
  // The broker keeps the group of every open transaction in memory.
  if (const size_t bytes = FindProperty(message.properties, property::kProducerGroup).value_or("").size();
      bytes > limits::kTransactionGroupBytesMax) {
    return PutRejection{proto::ResponseCode::kMessageIllegal,
                        StrCat("the producer group (", property::kProducerGroup, ") is ", bytes,
                               " bytes long, but the limit is ", limits::kTransactionGroupBytesMax)};
  }
  SetProperty(message.properties, property::kTransactionId, message.system.unique_key);
  SetProperty(message.properties, property::kRealTopic, message.topic);
  SetProperty(message.properties, property::kRealQueueId, StrCat(message.queue_id));
  message.sys_flag = WithTransactionType(message.sys_flag, TransactionType::kNone);
  message.topic = names::kTransHalfTopic;
  message.queue_id = 0;
  return std::nullopt;
}

std::optional<PutRejection> RejectTransaction(PutMessage& message, const PutContext& context) {
  const auto type = TransactionTypeOf(message.sys_flag);
  if ((!message.system.prepared && type == TransactionType::kNone) || IsRetry(message)) return std::nullopt;
  return PutRejection{
      proto::ResponseCode::kNoPermission,
      StrCat("the broker[", context.options.Get()->broker_ip1, "] sending transaction message is forbidden")};
}

std::optional<PutRejection> RejectInnerBatch(PutMessage& message, const PutContext&) {
  const bool flagged = (message.sys_flag & (sys_flag::kInnerBatch | sys_flag::kNeedUnwrap)) != 0;
  if (!flagged && !message.system.inner_batch) return std::nullopt;
  return PutRejection{proto::ResponseCode::kMessageIllegal,
                      "the message is marked as an inner batch; only the broker creates inner batches, from "
                      "batches sent to a topic with queue.type=BatchCQ"};
}

std::optional<PutRejection> RejectBadLightQueues(PutMessage& message, const PutContext& context) {
  const bool direct = IsLightQueue(message.topic);
  const SystemProperties& system = message.system;
  if (!direct && !system.light_queues) return std::nullopt;
  if (!context.options.Get()->HasLightQueues()) {
    // They may be on by the time of its delivery, although no right and no limit has been checked.
    const bool deferred = system.prepared || system.timer || system.delay_level > 0;
    if (deferred && !store::IsRetryOrDeadLetter(message.topic, message.properties))
      RemoveProperty(message.properties, property::kInnerMultiDispatch);
    return std::nullopt;
  }
  constexpr int32_t kIllegal = proto::ResponseCode::kMessageIllegal;
  if (direct)
    return PutRejection{kIllegal,
                        "cannot send directly to a light queue; send to a topic and list the light queues in "
                        "INNER_MULTI_DISPATCH"};
  const auto queues = store::LightQueuesOf(message.properties);
  if (!queues.ok()) return PutRejection{kIllegal, std::string(queues.status().text())};
  return std::nullopt;
}

void ApplyPriority(PutMessage& message, const proto::TopicConfig& topic) {
  if (!message.system.priority) return;
  if (message.system.type == MessageType::kNormal) {
    message.queue_id = std::min(*message.system.priority, ReadWriteQueueCount(topic) - 1);
  } else {
    RemoveProperty(message.properties, kPriorityProperty);
    message.system.priority.reset();
  }
}

std::optional<PutRejection> RouteLiteTopic(PutMessage& message, const proto::TopicConfig& topic,
                                           const PutContext& context) {
  SystemProperties& system = message.system;
  if (!system.lite_topic && !system.light_queues) return std::nullopt;
  const auto illegal = [](const auto&... remark) {
    return PutRejection{proto::ResponseCode::kMessageIllegal, StrCat(remark...)};
  };
  const auto value = [&message](std::string_view name) {
    return FindProperty(message.properties, name).value_or("");
  };
  const bool is_retry = IsRetryTopic(message.topic) || IsDlqTopic(message.topic);
  if (!system.lite_topic) {
    const auto reserved = [](std::string_view name) { return name.starts_with(kLiteQueuePrefix); };
    if (is_retry || std::ranges::none_of(Split(value(property::kInnerMultiDispatch), ','), reserved))
      return std::nullopt;
    return illegal("light queues that start with ", kLiteQueuePrefix,
                   " are reserved for lite topics; use the property ", kLiteTopicProperty);
  }
  if (is_retry || !proto::IsLiteParent(topic)) {
    if (!is_retry && value(property::kInnerMultiQueueOffset).empty()) {
      return illegal("topic ", message.topic,
                     " has no lite topics; set its attribute +message.type=LITE with mqadmin updateTopic");
    }
    // A consumer of the parent is passing on a message with all of its properties.
    RemoveProperty(message.properties, property::kInnerMultiDispatch);
    return std::nullopt;
  }
  if (!context.options.Get()->HasLightQueues())
    return illegal("lite topics need enableLmq=true and enableMultiDispatch=true on this broker");
  if (const Status valid = CheckLiteTopicName(value(kLiteTopicProperty)); !valid.ok())
    return illegal(valid.text());
  if (system.prepared || system.timer || system.delay_level > 0)
    return illegal("a message to a lite topic cannot be delayed or transactional");
  SetProperty(message.properties, property::kInnerMultiDispatch,
              LiteQueueName(message.topic, value(kLiteTopicProperty)));
  system.light_queues = true;
  return std::nullopt;
}

std::optional<PutRejection> RejectBadTimer(PutMessage& message, const PutContext& context) {
  if (!message.system.timer) return std::nullopt;
  if (message.system.delay_level > 0) {
    // __STARTDELIVERTIME stays, as in Apache: applications emulate it by repeating delay levels until then.
    RemoveProperties(message.properties, kTimerProperties);
    return std::nullopt;
  }
  const auto options = context.options.Get();
  const int64_t now_ms = context.clock.WallMillis();
  const int64_t delay_ms_max = int64_t{options->timer_max_delay_sec} * 1000;
  const auto due_ms = DeliveryTimeOf(message.properties, now_ms);
  if (!due_ms.ok() || *due_ms > now_ms + 1 + delay_ms_max) {
    return IllegalTimer(StrCat(
        "the delay time should not be bigger than the max delay ", delay_ms_max, "ms (timerMaxDelaySec, ",
        options->timer_max_delay_sec / 8640 / 10.0, " days): ",
        due_ms.ok() ? StrCat("it is ", **due_ms - now_ms - 1, "ms") : std::string(due_ms.status().text())));
  }
  if (message.system.prepared && FindProperty(message.properties, property::kTimerDelUniqueKey)) {
    return IllegalTimer("a recall (TIMER_DEL_UNIQKEY) cannot be part of a transaction");
  }
  if (!(*due_ms > now_ms)) return std::nullopt;
  if (!options->timer_wheel_enable) {
    return PutRejection{proto::ResponseCode::kSystemError,
                        "accurate timer message is not enabled, timerWheelEnable is false"};
  }
  return std::nullopt;
}

std::optional<PutRejection> RouteTimer(PutMessage& message, const PutContext& context) {
  if (!message.system.timer || message.system.delay_level > 0 || message.topic == names::kTransHalfTopic) {
    return std::nullopt;
  }
  const int64_t now_ms = context.clock.WallMillis();
  const auto due_ms = DeliveryTimeOf(message.properties, now_ms);
  if (due_ms.ok() && *due_ms > now_ms) {
    MoveToTimerQueue(message, **due_ms, TimerWheel::Of(*context.options.Get()));
  } else if (FindProperty(message.properties, property::kTimerDelUniqueKey)) {
    return IllegalTimer("a recall (TIMER_DEL_UNIQKEY) needs a delivery time in the future");
  }
  return std::nullopt;
}

std::optional<PutRejection> RejectTimer(PutMessage& message, const PutContext& context) {
  if (!message.system.timer) return std::nullopt;
  const auto rejection = [](std::string_view name) {
    return IllegalTimer(
        StrCat("a batch cannot have the property ", name, ": send such messages individually"));
  };
  for (const std::string_view name : kTimerProperties) {
    if (FindProperty(message.properties, name)) return rejection(name);
  }
  // Apache's clients treat this one as a user property, so a batch of forwarded messages may still have it.
  const auto due_ms = DeliveryTimeOf(message.properties, 0);
  if (!due_ms.ok() || *due_ms > context.clock.WallMillis()) return rejection(property::kStartDeliverTime);
  return std::nullopt;
}

std::optional<PutRejection> RejectBadDelayLevel(PutMessage& message, const PutContext& context) {
  if (message.system.delay_level) return std::nullopt;
  const auto text = FindProperty(message.properties, property::kDelayTimeLevel);
  return PutRejection{
      proto::ResponseCode::kMessageIllegal,
      StrCat("property ", property::kDelayTimeLevel, " is '", Printable(text.value_or(""), 64),
             "', not a delay level: expected an integer from 1 to ", context.delay_level_max)};
}

std::optional<PutRejection> RouteDelayed(PutMessage& message, const PutContext& context) {
  const int32_t requested = message.system.delay_level.value_or(0);
  if (requested <= 0 || message.topic == names::kTransHalfTopic) return std::nullopt;
  const int32_t level = std::min(requested, context.delay_level_max);
  if (level != requested) SetDelayLevel(message, level);
  SetProperty(message.properties, property::kRealTopic, message.topic);
  SetProperty(message.properties, property::kRealQueueId, StrCat(message.queue_id));
  message.topic = names::kScheduleTopic;
  message.queue_id = level - 1;
  return std::nullopt;
}

std::optional<PutRejection> RejectLiteBatch(PutMessage& message, const PutContext&) {
  if (!message.system.lite_topic) return std::nullopt;
  return PutRejection{proto::ResponseCode::kMessageIllegal,
                      StrCat("set ", kLiteTopicProperty, " on each message, not on the batch")};
}

std::optional<PutRejection> RejectDelayedBatch(PutMessage& message, const PutContext&) {
  if (!(message.system.delay_level > 0)) return std::nullopt;
  return PutRejection{proto::ResponseCode::kMessageIllegal, "batch messages cannot be delayed"};
}

std::optional<PutRejection> RejectDelayedEntry(PutMessage& message, const PutContext&) {
  if (!(message.system.delay_level > 0)) return std::nullopt;
  return PutRejection{proto::ResponseCode::kMessageIllegal, "a message inside a batch cannot be delayed"};
}

std::optional<PutRejection> RunPutHooks(std::span<const PutHook> hooks, PutMessage& message,
                                        const PutContext& context) {
  for (const PutHook hook : hooks) {
    if (auto rejection = hook(message, context)) return rejection;
  }
  return std::nullopt;
}

}  // namespace orbitmq::broker
