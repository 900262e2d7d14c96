// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transaction_messages.h"

#include <algorithm>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/message.h"

namespace orbitmq::broker {
namespace {

// Searches the topic for a message of this type that belongs to the same transaction as `copy`.
Result<KeySearch> SearchTransaction(std::string_view topic, TransactionType type, const PutMessage& copy,
                                    store::MessageStore& store) {
  bool reached_earlier = false;
  const auto search = SearchUniqueKey(topic, copy.system.unique_key, store, [&](const MessageView& other) {
    // Producers retry a send only before they end the transaction. An older record that precedes the half
    // message therefore belongs to an earlier transaction with the same unique key.
    const bool ended_before =
        other.log_offset.value < copy.prepared_transaction_offset && other.born_time < copy.born_time;
    reached_earlier |= ended_before;
    return !ended_before && TransactionTypeOf(other.sys_flag) == type && other.body == copy.body &&
           TransactionKeyOf(other.topic, other.properties, 0) ==
               TransactionKeyOf(copy.topic, copy.properties, 0);
  });
  if (search.ok() && *search == KeySearch::kTruncated && reached_earlier) return KeySearch::kAbsent;
  return search;
}

}  // namespace

Result<PutMessage> CommittedCopy(const MessageView& half, const store::MessageStore& store,
                                 const TopicTable& topics, const PutContext& put) {
  auto to = CurrentDestination(half, store, topics);
  if (!to.ok()) return to.status();
  PutMessage copy = CopyStoredMessage(half, *std::move(to));
  constexpr std::string_view kInternalProperties[] = {property::kRealTopic, property::kRealQueueId,
                                                      kTransactionOwnerProperty, kTransactionMovedProperty};
  RemoveProperties(copy.properties, kInternalProperties);
  copy.sys_flag = WithTransactionType(copy.sys_flag, TransactionType::kCommit);
  copy.prepared_transaction_offset = half.log_offset.value;
  if (auto rejection = RunPutHooks(kCommitHooks, copy, put)) {
    return Status(StatusCode::kInvalidArgument, std::move(rejection->remark));
  }
  return copy;
}

PutMessage MovedCopy(const MessageView& message, const OpenTransaction& half) {
  PutMessage copy = CopyStoredMessage(message, {std::string(names::kTransHalfTopic), 0});
  // The end of the half message that this names would otherwise end the copy too.
  RemoveProperty(copy.properties, property::kTransactionPreparedQueueOffset);
  const int32_t counted_checks = std::max(0, half.check_count - (half.check_pending ? 1 : 0));
  SetProperty(copy.properties, kTransactionMovedProperty,
              EncodeMovedHalf({half.offset, half.stored, counted_checks}));
  return copy;
}

Result<KeySearch> SearchCommit(const PutMessage& copy, store::MessageStore& store) {
  if (BugInjected(Bug::kDuplicateCommit)) return KeySearch::kAbsent;
  const auto first = SearchTransaction(copy.topic, TransactionType::kCommit, copy, store);
  if (!first.ok() || *first == KeySearch::kFound || !copy.system.timer) return first;
  // Whether a commit goes to the timer queue depends on the time of the commit, so search both topics.
  const auto destination = FindProperty(copy.properties, property::kRealTopic);
  const auto second =
      SearchTransaction(destination.value_or(names::kWheelTimerTopic), TransactionType::kCommit, copy, store);
  return second.ok() && *second == KeySearch::kAbsent ? first : second;
}

Result<KeySearch> SearchDiscard(const PutMessage& copy, store::MessageStore& store) {
  return SearchTransaction(names::kTransCheckMaxTimeTopic, TransactionType::kNone, copy, store);
}

Result<KeySearch> SearchEndMark(EndMark mark, const MessageView& half, store::MessageStore& store) {
  // An older op message refers to another half message, whose offset has been reused.
  const auto follows = [&half](const MessageView& op) { return op.log_offset > half.log_offset; };
  const auto found = store.Query({.topic = std::string(names::kTransOpHalfTopic),
                                  .key = EncodeEndMark(mark, half.queue_offset.value),
                                  .type = store::KeyType::kKey,
                                  .messages_max = 1,
                                  .begin = WallTime{},
                                  .end = WallTime::max(),
                                  .filter = follows});
  if (!found.ok()) return found.status().Annotate("search the key index");
  if (!found->records.partial().empty()) return KeySearch::kFound;
  return found->records.complete() ? KeySearch::kAbsent : KeySearch::kTruncated;
}

Result<std::optional<HalfPosition>> FindLastCopy(const MessageView& half, store::MessageStore& store) {
  std::optional<HalfPosition> last;
  const auto id = FindProperty(half.properties, property::kUniqueKey);
  if (!id) return last;
  const uint64_t key = TransactionKeyOf(half.topic, half.properties, half.body_crc);
  const auto search = SearchUniqueKey(names::kTransHalfTopic, *id, store, [&](const MessageView& other) {
    if (other.log_offset <= half.log_offset) return true;  // The rest is older still.
    // A send retry has none of these properties, and another transaction has another born time.
    const bool reappended = FindProperty(other.properties, kTransactionMovedProperty) ||
                            FindProperty(other.properties, property::kTransactionCheckTimes) ||
                            FindProperty(other.properties, property::kTransactionPreparedQueueOffset);
    if (!reappended || other.born_time != half.born_time ||
        TransactionKeyOf(other.topic, other.properties, other.body_crc) != key)
      return false;
    if (!last) last = HalfPosition{other.queue_offset.value, other.log_offset};
    return true;
  });
  if (!search.ok()) return search.status();
  return last;
}

Result<proto::Command> BuildCheckRequest(const MessageView& half, std::string_view broker_name) {
  // The producer gets the message with its real topic.
  auto to = DestinationOf(half);
  if (!to.ok()) return to.status();
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kNone};
  PutMessage copy = CopyStoredMessage(half, *std::move(to));
  RemoveProperty(copy.properties, kTransactionOwnerProperty);
  RemoveProperty(copy.properties, kTransactionMovedProperty);
  if (Status s = EncodeMessage(copy, draft); !s.ok()) return s;
  PatchRecord(draft.bytes.data(), {half.queue_offset, half.log_offset, half.store_time}, RecordCrc::kNone);
  proto::CheckTransactionStateRequestHeader header;
  header.topic = names::kTransHalfTopic;
  header.tran_state_table_offset = half.queue_offset.value;
  header.commit_log_offset = half.log_offset.value;
  header.msg_id = FindProperty(half.properties, property::kUniqueKey).value_or("");
  header.transaction_id = header.msg_id;
  header.offset_msg_id = EncodeOffsetMessageId({half.store_host, half.log_offset});
  header.rpc.bname = broker_name;
  proto::Command check = proto::MakeRequest(proto::RequestCode::kCheckTransactionState, header);
  check.body.emplace_back(std::move(draft.bytes));
  return check;
}

PutMessage OpMessage(std::string_view op_body, const TransactionScanStart& scan_start,
                     const HostAddress& store_host, WallTime now) {
  PutMessage op;
  op.topic = names::kTransOpHalfTopic;
  AppendProperty(op.properties, property::kTags, "d");
  AppendProperty(op.properties, kScanStartProperty, EncodeScanStart(scan_start));
  op.born_time = now;
  op.born_host = op.store_host = store_host;
  op.body = op_body;
  return op;
}

}  // namespace orbitmq::broker
