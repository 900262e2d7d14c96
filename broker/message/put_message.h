// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "broker/metadata/topic_table.h"
#include "broker/stats/broker_stats.h"
#include "common/base/ids.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Properties that only brokers write. They are not accepted from a client.
inline constexpr std::string_view kBrokerOnlyProperties[] = {
    property::kPopCk, property::kCrc32, property::kCluster, property::kMsgRegion, property::kTraceSwitch};

// The properties that determine how the broker stores a message, parsed in one pass by ReadSystemProperties.
// To handle another property, add a member here and parse it there.
struct SystemProperties {
  std::string_view unique_key;              // UNIQ_KEY; empty if absent.
  std::optional<int32_t> delay_level = 0;   // DELAY; 0 if absent, nullopt if not a number.
  std::optional<int32_t> priority;          // _SYS_MSG_PRIORITY_; nullopt if absent or invalid.
  MessageType type = MessageType::kNormal;  // For statistics. Only kNormal messages keep their priority.
  bool timer = false;                       // TIMER_... or __STARTDELIVERTIME: a timer message or a recall.
  bool prepared = false;                    // TRAN_MSG=true: a half message.
  bool inner_batch = false;                 // INNER_NUM: many messages in one record.
  bool light_queues = false;                // INNER_MULTI_...: lists light message queues or their offsets.
  bool lite_topic = false;                  // __LITE_TOPIC.
  bool wait = true;                         // False with WAIT=false: the producer does not wait for the disk.
  bool has_broker_only = false;             // Has at least one of kBrokerOnlyProperties.
};

// Parses in one pass without allocating. If a property occurs twice, the last value wins, as it does
// everywhere else. The result points into `properties`.
SystemProperties ReadSystemProperties(std::string_view properties);

// A message about to be appended: all record fields that are known before the log assigns its position.
struct PutMessage {
  std::string topic;
  QueueId queue_id = 0;
  std::string properties;   // As they will be stored.
  SystemProperties system;  // Parsed from the original properties; see SetDelayLevel.
  int32_t flag = 0;
  int32_t sys_flag = 0;
  int32_t reconsume_times = 0;
  int64_t prepared_transaction_offset = 0;  // For a committed message, the log offset of its half message.
  int64_t due_ms = 0;                       // For a message in the timer queue, its delivery time.
  WallTime born_time;
  HostAddress born_host;
  HostAddress store_host;
  std::string_view body;  // Points into the source request or record, which must outlive this object.
};

// Updates both the DELAY property and `message.system`.
void SetDelayLevel(PutMessage& message, int32_t level);
// Sets WAIT=false, as brokers do for messages that they store on their own behalf. The property is
// informational, so it is omitted if it does not fit.
void SetNoWait(PutMessage& message);

// The user who sent a half message, so that its transaction counts against their share after a restart too.
// Consumers never see this property. Format: docs/internals/store-format/transactions.md.
inline constexpr std::string_view kTransactionOwnerProperty = "ORBITMQ_OWNER";
// Marks a half message that the broker has copied forward; see MovedHalf. Producers cannot set it.
inline constexpr std::string_view kTransactionMovedProperty = "ORBITMQ_MOVED";
// Replaces what the client has put into that property. Does nothing unless `message` is a half message.
void SetTransactionOwner(PutMessage& message, std::string_view user);

// The result points into `message`.
RecordFields RecordFieldsOf(const PutMessage& message);
// Appends the message's record to the draft. Errors: those of AppendRecord.
Status EncodeMessage(const PutMessage& message, RecordDraft& draft);

// A record with its decoded fields, which point into it.
struct StoredMessage {
  Bytes record;
  MessageView view;
};
// Verifies the body CRC, because a copy would give corrupt data a valid new CRC. Errors: those of ReadAt and
// DecodeMessage. Blocks.
Result<StoredMessage> ReadMessage(store::MessageStore& store, LogOffset at);
// The message at a queue offset. Errors: kNotFound if it was deleted, or removed by a repair; see
// NeedsRepair; kIoError; for an archived message, kBusy during its download and kUnavailable if that has
// failed. Blocks.
Result<StoredMessage> ReadMessageAtQueueOffset(store::MessageStore& store, const QueueKey& queue,
                                               int64_t offset);
// The same, but needs no read of the queue if the record is intact and at `expected`.
Result<StoredMessage> ReadQueuedMessage(store::MessageStore& store, const QueueKey& queue, int64_t offset,
                                        LogOffset expected);
// Whether an error of these two means that the record or its queue unit is corrupt. This is not a permanent
// error, because another replica may have the message (decision 0179).
inline bool NeedsRepair(const Status& why) { return why.code() == StatusCode::kFailedPrecondition; }

enum class KeySearch : uint8_t {
  kFound,
  kAbsent,
  kTruncated,  // So many messages share the id that the search ended early. Retrying does not help.
};
// Searches the key index for a record of `topic` that has this UNIQ_KEY and that `wanted` accepts, newest
// first. The view is valid only during the call. Errors: the index or the log cannot be read now. Blocks.
Result<KeySearch> SearchUniqueKey(std::string_view topic, std::string_view unique_key,
                                  store::MessageStore& store, std::function<bool(const MessageView&)> wanted);
// The error for a request that KeySearch::kTruncated prevents.
Status TooManyWithIdError();

// The queue that a half, delayed or timer message was sent to. kCorrupt if the record does not specify one.
Result<QueueKey> DestinationOf(const MessageView& record);
// Like DestinationOf, but maps the queue id to one that the topic currently has. Fails with
// Reason::kTopicDeleted if the topic has since been deleted. Also returns kCorrupt if clients may not send to
// that topic, because a client may have forged the properties.
Result<QueueKey> CurrentDestination(const MessageView& record, const store::MessageStore& store,
                                    const TopicTable& topics);

// Copies a stored message for the queue `to`, for example when a consumer sends it back or its delay expires.
// All such copies are made here so that no field is missed. The copy has every field of the record except its
// CRC and prepared_transaction_offset. The caller adjusts it, runs any put hooks that apply, and passes it to
// MakeAppend. The result points into `stored`.
PutMessage CopyStoredMessage(const MessageView& stored, QueueKey to);
// For a copy that becomes a retry. Clients present a retry as a message of its RETRY_TOPIC, so a producer
// must not be able to choose it. It is kept only if the broker set it, which `stored_topic` shows.
void RemoveUntrustedRetryTopic(PutMessage& copy, std::string_view stored_topic);

// Whether this error means that a stored message can never be copied: its record is deleted or malformed, its
// topic was deleted, or it no longer fits into a record. Other errors may be transient.
bool IsPermanentReadError(const Status& why);

// Builds the append request for one message; the caller sets `done`. Errors: those of AppendRecord.
Result<store::AppendRequest> MakeAppend(PutMessage message, RecordCrc crc);

struct SystemRecordOrigin {
  WallTime time;
  HostAddress host;  // This broker's store host.
  RecordCrc crc;
};
// Builds the append request for a record of the broker's own state. It may use the reserved disk space,
// because consumers and administrators must be able to continue while the disk is too full for sends.
Result<store::AppendRequest> MakeSystemAppend(QueueKey queue, std::string_view body, std::string properties,
                                              const SystemRecordOrigin& origin);

}  // namespace orbitmq::broker
