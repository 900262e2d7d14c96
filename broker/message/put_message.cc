// SPDX-License-Identifier: Apache-2.0
#include "broker/message/put_message.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/java_int.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "common/message/priority.h"
#include "common/message/sys_flag.h"
#include "store/api/archive.h"
#include "store/api/record_integrity.h"

namespace orbitmq::broker {

SystemProperties ReadSystemProperties(std::string_view properties) {
  constexpr std::string_view kTimerPrefix = "TIMER_";
  SystemProperties found;
  const auto raise_type = [&found](MessageType type) { found.type = std::max(found.type, type); };
  PropertyCursor cursor(properties);
  while (const auto entry = cursor.Next()) {
    // Switch on the first letter to skip most comparisons; few properties are system properties.
    switch (const std::string_view& name = entry->name; name.front()) {
      case 'U':
        if (name == property::kUniqueKey) found.unique_key = entry->value;
        break;
      case 'W':
        if (name == property::kWaitStoreMsgOk) found.wait = !EqualsIgnoreCase(entry->value, "false");
        break;
      case 'D':
        if (name != property::kDelayTimeLevel) break;
        found.delay_level = ParseJavaInt<int32_t>(entry->value);
        raise_type(MessageType::kDelay);
        break;
      case 'I':
        found.inner_batch |= name == property::kInnerNum;
        found.light_queues |=
            name == property::kInnerMultiDispatch || name == property::kInnerMultiQueueOffset;
        break;
      case 'T':
        found.has_broker_only |= name == property::kTraceSwitch;
        if (name == property::kTransactionPrepared) {
          found.prepared = EqualsIgnoreCase(entry->value, "true");
          if (found.prepared) raise_type(MessageType::kTransaction);
        } else if (name.starts_with(kTimerPrefix)) {
          found.timer = true;
          raise_type(MessageType::kDelay);
        }
        break;
      case '_':
        found.has_broker_only |= name == property::kCrc32;
        found.lite_topic |= name == kLiteTopicProperty;
        if (name == kPriorityProperty) found.priority = ParsePriority(entry->value);
        if (name == property::kShardingKey) raise_type(MessageType::kFifo);
        // Applications use a negative time for none.
        if (name != property::kStartDeliverTime || entry->value.starts_with('-')) break;
        found.timer = true;
        raise_type(MessageType::kDelay);
        break;
      case 'C':
      case 'M':
      case 'P':
        found.has_broker_only |=
            std::ranges::find(kBrokerOnlyProperties, name) != std::end(kBrokerOnlyProperties);
        break;
      default:
        break;
    }
  }
  return found;
}

void SetDelayLevel(PutMessage& message, int32_t level) {
  SetProperty(message.properties, property::kDelayTimeLevel, StrCat(level));
  message.system.delay_level = level;
}

void SetNoWait(PutMessage& message) {
  constexpr std::string_view kName = property::kWaitStoreMsgOk;
  constexpr std::string_view kNo = "false";
  constexpr size_t kSeparators = 3;  // Includes one in case the preceding property has no terminator.
  message.system.wait = false;
  RemoveProperty(message.properties, kName);
  if (message.properties.size() + kName.size() + kNo.size() + kSeparators > kPropertiesBytesMax) return;
  AppendProperty(message.properties, kName, kNo);
}

void SetTransactionOwner(PutMessage& message, std::string_view user) {
  if (message.topic != names::kTransHalfTopic) return;
  constexpr std::string_view kBrokerProperties[] = {kTransactionOwnerProperty, kTransactionMovedProperty};
  RemoveProperties(message.properties, kBrokerProperties);
  if (!user.empty()) AppendProperty(message.properties, kTransactionOwnerProperty, user);
}

RecordFields RecordFieldsOf(const PutMessage& message) {
  RecordFields fields;
  fields.topic = message.topic;
  fields.queue_id = message.queue_id;
  fields.flag = message.flag;
  fields.sys_flag = message.sys_flag;
  fields.born_time = message.born_time;
  fields.born_host = message.born_host;
  fields.store_host = message.store_host;
  fields.reconsume_times = message.reconsume_times;
  fields.prepared_transaction_offset = message.prepared_transaction_offset;
  fields.body = message.body;
  fields.properties = message.properties;
  return fields;
}

Status EncodeMessage(const PutMessage& message, RecordDraft& draft) {
  draft.offsets_in_properties |= message.system.light_queues || message.system.inner_batch;
  return AppendRecord(RecordFieldsOf(message), draft);
}

Result<StoredMessage> ReadMessage(store::MessageStore& store, LogOffset at) {
  auto record = store.ReadAt(at);
  if (!record.ok()) return record.status();
  auto view = DecodeMessage(record->view(), BodyCheck::kVerifyCrc);
  if (!view.ok()) return view.status();
  return StoredMessage{*std::move(record), *view};
}

Result<StoredMessage> ReadMessageAtQueueOffset(store::MessageStore& store, const QueueKey& queue,
                                               int64_t offset) {
  const auto failure = [&](StatusCode code, std::string_view what) {
    return Status(code, StrCat("offset ", offset, " of queue ", queue.queue_id, " of ", queue.topic, what));
  };
  store::QueueSlice slice = store.Read(queue, QueueOffset{offset}, {.messages_max = 1}, nullptr);
  if (!slice.offsets.empty() && slice.offsets[0].value == offset) {
    const auto view = DecodeMessage(slice.records[0].view(), BodyCheck::kTrust);
    if (!view.ok()) return view.status();
    return StoredMessage{std::move(slice.records[0]), *view};
  }
  if (Status read = CheckArchiveRead(slice); !read.ok()) return read;
  if (offset >= slice.max.value || slice.next_begin.value > offset)
    return failure(StatusCode::kNotFound, " does not exist");
  const bool corrupt = slice.failure.code() == StatusCode::kCorrupt;
  return failure(corrupt ? StatusCode::kFailedPrecondition : StatusCode::kIoError,
                 StrCat(" cannot be read: ", slice.failure.text()));
}

Result<StoredMessage> ReadQueuedMessage(store::MessageStore& store, const QueueKey& queue, int64_t offset,
                                        LogOffset expected) {
  using enum store::RecordIntegrity;
  auto record = store.ReadAt(expected);
  const auto view = record.ok() ? DecodeMessage(record->view(), BodyCheck::kTrust) : record.status();
  if (view.ok() && view->topic == queue.topic && view->queue_id == queue.queue_id &&
      view->queue_offset.value == offset && !IsPackedBatch(view->sys_flag)) {
    const auto integrity = store::IntegrityOf(record->view(), *view);
    if (integrity == kIntact || integrity == kBodyIntact) return StoredMessage{*std::move(record), *view};
  }
  // A half message may be read before it is in its queue.
  if (const store::Watermarks log = store.watermarks(); expected >= log.dispatched && expected < log.appended)
    return Status(StatusCode::kIoError, StrCat("cannot read the record at log offset ", expected.value));
  return ReadMessageAtQueueOffset(store, queue, offset);
}

Result<KeySearch> SearchUniqueKey(std::string_view topic, std::string_view unique_key,
                                  store::MessageStore& store,
                                  std::function<bool(const MessageView&)> wanted) {
  const auto found =
      store.Query({.topic = std::string(topic),
                   .key = std::string(unique_key),
                   .type = store::KeyType::kUnique,
                   .messages_max = 1,
                   .begin = WallTime{},  // Search all times: the clock may have been adjusted since.
                   .end = WallTime::max(),
                   .filter = std::move(wanted)});
  if (!found.ok()) return found.status().Annotate("search the key index");
  if (!found->records.partial().empty()) return KeySearch::kFound;
  return found->records.complete() ? KeySearch::kAbsent : KeySearch::kTruncated;
}

Status TooManyWithIdError() {
  return {StatusCode::kResourceExhausted,
          "too many newer messages have the same message id; give each message an id of its own"};
}

Result<QueueKey> DestinationOf(const MessageView& record) {
  const auto topic = FindProperty(record.properties, property::kRealTopic);
  const auto queue = FindProperty(record.properties, property::kRealQueueId);
  const auto queue_id = queue ? ParseInt<int32_t>(*queue) : std::nullopt;
  if (topic && queue_id && *queue_id >= 0) return QueueKey{std::string(*topic), *queue_id};
  return Status(StatusCode::kCorrupt, "the message has no valid REAL_TOPIC and REAL_QID");
}

Result<QueueKey> CurrentDestination(const MessageView& record, const store::MessageStore& store,
                                    const TopicTable& topics) {
  auto to = DestinationOf(record);
  if (!to.ok()) return to;
  // Apache's broker keeps its pop checkpoints as timer messages.
  const bool checkpoint =
      record.topic == names::kWheelTimerTopic && to->topic.starts_with(names::kReviveTopicPrefix);
  if (IsSendForbiddenTopic(to->topic) && !checkpoint) {
    return Status(StatusCode::kCorrupt, "the message's destination is a topic reserved for the broker");
  }
  if (store.DeletedSince(to->topic, record)) {
    return Status(StatusCode::kNotFound,
                  StrCat("the topic ", Printable(to->topic), " was deleted after the message had been sent"))
        .WithReason(Reason::kTopicDeleted);
  }
  to->queue_id = topics.CurrentQueueId(to->topic, to->queue_id);
  return to;
}

void RemoveUntrustedRetryTopic(PutMessage& copy, std::string_view stored_topic) {
  if (!IsRetryTopic(stored_topic) && !IsDlqTopic(stored_topic))
    RemoveProperty(copy.properties, property::kRetryTopic);
}

PutMessage CopyStoredMessage(const MessageView& stored, QueueKey to) {
  PutMessage message;
  message.topic = std::move(to.topic);
  message.queue_id = to.queue_id;
  message.properties = stored.properties;
  message.system = ReadSystemProperties(stored.properties);
  message.flag = stored.flag;
  message.sys_flag = stored.sys_flag;
  message.reconsume_times = stored.reconsume_times;
  message.born_time = stored.born_time;
  message.born_host = stored.born_host;
  message.store_host = stored.store_host;
  message.body = stored.body;
  RemoveProperty(message.properties, property::kCrc32);
  return message;
}

Result<store::AppendRequest> MakeSystemAppend(QueueKey queue, std::string_view body, std::string properties,
                                              const SystemRecordOrigin& origin) {
  PutMessage message;
  message.topic = std::move(queue.topic);
  message.queue_id = queue.queue_id;
  message.properties = std::move(properties);
  message.born_time = origin.time;
  message.born_host = message.store_host = origin.host;
  message.body = body;
  auto append = MakeAppend(std::move(message), origin.crc);
  if (append.ok()) append->disk_budget = store::DiskBudget::kIncludeReserve;
  return append;
}

bool IsPermanentReadError(const Status& why) {
  return why.code() == StatusCode::kNotFound || why.code() == StatusCode::kCorrupt ||
         why.code() == StatusCode::kInvalidArgument;
}

Result<store::AppendRequest> MakeAppend(PutMessage message, RecordCrc crc) {
  store::AppendRequest append;
  append.draft.crc = crc;
  if (Status encoded = EncodeMessage(message, append.draft); !encoded.ok()) return encoded;
  append.queue = QueueKey{std::move(message.topic), message.queue_id};
  return append;
}

}  // namespace orbitmq::broker
