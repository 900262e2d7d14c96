// SPDX-License-Identifier: Apache-2.0
#include "broker/message/record_resolver.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/limits.h"
#include "remoting/rpc/replies.h"
#include "store/api/archive.h"
#include "store/api/inner_batch.h"
#include "store/api/packed_batch.h"
#include "store/api/record_integrity.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kGeneratedIdBytesMin = 32;

bool IsInItsQueue(const MessageView& record, store::MessageStore& store) {
  const auto units = store.ReadUnits({std::string(record.topic), record.queue_id}, record.queue_offset, 1);
  return !units.empty() && units.front().log_offset == record.log_offset;
}

bool IsIntact(const StoredMessage& message, store::MessageStore& store) {
  using enum store::RecordIntegrity;
  const MessageView& view = message.view;
  const auto integrity = store::IntegrityOf(message.record.view(), view);
  if (integrity == kIntact || integrity == kBodyIntact) return true;
  // A read of the queue decides about a suspect record, and reports a corrupt one.
  const auto queued =
      ReadMessageAtQueueOffset(store, {std::string(view.topic), view.queue_id}, view.queue_offset.value);
  return queued.ok() && queued->record.view() == message.record.view();
}

// Verifies the batch.
std::optional<StoredMessage> Unpack(const StoredMessage& batch, LogOffset at) {
  auto record = store::MessageAt(batch.record, at);
  const auto view = record.ok() ? DecodeMessage(record->view(), BodyCheck::kTrust) : record.status();
  return view.ok() ? std::optional(StoredMessage{*std::move(record), *view}) : std::nullopt;
}

// Covers the records of deleted and purged topics, which are not in any consume queue.
bool IsInKeyIndex(const MessageView& record, store::MessageStore& store) {
  // The first message of a packed batch has the record's log offset.
  const auto packed =
      IsPackedBatch(record.sys_flag) ? store::InnerMessagesOf(record) : std::vector<BatchEntry>();
  const auto key =
      FindProperty(packed.empty() ? record.properties : packed[0].properties, property::kUniqueKey);
  if (!key) return false;
  // This grants access to the record, so an incomplete search must count as a miss.
  const auto search = SearchUniqueKey(record.topic, *key, store, [&](const MessageView& indexed) {
    return indexed.log_offset == record.log_offset;
  });
  return search.ok() && *search == KeySearch::kFound;
}

// Whether a record head starts at one of the positions 1 to `end` - 1 of `bytes`, which were read at `at`.
// It reads nothing behind the first one.
bool ContainsAnotherHead(std::string_view bytes, size_t end, LogOffset at) {
  for (size_t i = FindRecordBegin(bytes, 1); i < end; i = FindRecordBegin(bytes, i + 1)) {
    const auto head = ReadRecordHead(bytes.substr(i));
    if (head && head->log_offset == at + static_cast<int64_t>(i)) return true;
  }
  return false;
}

// Uses only the head, which lacks the topic, so it costs a lookup in every topic.
bool IsInAnyQueue(std::string_view head, LogOffset at, store::MessageStore& store) {
  constexpr size_t kQueueIdAt = 12;
  constexpr size_t kQueueOffsetAt = 20;
  const auto queue_id = LoadBigEndian<QueueId>(head.data() + kQueueIdAt);
  const QueueOffset queue_offset{LoadBigEndian<int64_t>(head.data() + kQueueOffsetAt)};
  return std::ranges::any_of(store.Topics(), [&](const auto& topic) {
    const auto units = store.ReadUnits({*topic, queue_id}, queue_offset, 1);
    return !units.empty() && units.front().log_offset == at;
  });
}

// A delayed message outlives a purge that precedes its due time, and moving a timer needs its record. So it
// is judged as if it had been stored at that time.
MessageView AsOfDueTime(MessageView record, store::MessageStore& store) {
  std::optional<int64_t> due_ms;
  if (record.topic == names::kWheelTimerTopic) {
    due_ms = ParseInt<int64_t>(FindProperty(record.properties, property::kTimerOutMs).value_or(""));
  } else if (record.topic == names::kScheduleTopic) {
    const auto units = store.ReadUnits({std::string(record.topic), record.queue_id}, record.queue_offset, 1);
    if (!units.empty()) due_ms = units.front().tags_code;
  }
  if (due_ms) record.store_time = FromEpochMillis(*due_ms);
  return record;
}

// The handler keeps copies of the fields while it waits for the bucket.
bool HasOversizedFields(const proto::CommandView& command) {
  constexpr size_t kFieldBytesMax = 4096;
  size_t bytes = 0;
  for (const auto& [name, value] : command.ext) bytes += name.size() + value.size() + 1;
  return bytes > kFieldBytesMax;
}

// The request has been authorized for its topic and its group. An ordinary user causes no downloads beyond
// those and what the group consumes.
store::RecordSearch SearchOf(const net::ServerRequest& request, LogOffset at, std::string group,
                             RecordResolver::Hint hint) {
  const net::PrincipalRef& sender = request.principal();
  const bool unrestricted = sender == nullptr || sender->is_super_user();
  store::RecordSearch search{at, unrestricted ? hint.topic : sender->user()};
  search.includes = [hint = std::move(hint), group = std::move(group), unrestricted](std::string_view topic) {
    if (topic == hint.topic || topic == RetryTopic(group) || topic == DlqTopic(group)) return true;
    // Clients omit the namespace, and name the original topic of a retry.
    return topic.ends_with(hint.topic) &&
           (unrestricted || (hint.offsets != nullptr && !hint.offsets->QueryTopic(group, topic).empty()));
  };
  return search;
}

}  // namespace

std::optional<StoredMessage> RecordResolver::ResolveOrReply(net::ServerRequest& request,
                                                            const Position& position) {
  std::optional<StoredMessage> message;
  const LogOffset start = position.known_boundary ? position.at : store_.RecordStartOf(position.at);
  if (position.known_boundary || MayDecode(start)) {
    auto record = store_.ReadAt(start);
    const auto view = record.ok() ? DecodeMessage(record->view(), BodyCheck::kTrust) : record.status();
    if (view.ok()) message = StoredMessage{*std::move(record), *view};
  }
  const net::PrincipalRef& sender = request.principal();
  const int32_t code = request.command().code;
  // The rights come first, because the time of a lookup reveals whether a topic has a key.
  if (message && sender != nullptr && !sender->CheckRecord(code, message->view, position.group).ok()) {
    message.reset();
  } else if (!message || !(position.known_boundary || IsAtRecordBoundary(message->view))) {
    if (sender != nullptr) sender->AuditInvalidPosition(code, position.at);
    message.reset();
  }
  // Last, so that the time that it takes says nothing about bytes that the sender may not read.
  if (message && IsPackedBatch(message->view.sys_flag)) {
    message = Unpack(*message, position.at);
  } else if (message && position.body_check == BodyCheck::kVerifyCrc && !IsIntact(*message, store_)) {
    message.reset();
  }
  if (!message) net::ReplyError(request, proto::ResponseCode::kSystemError, std::string(position.rejection));
  return message;
}

void RecordResolver::Resolve(net::ServerRequest request, const Position& position, Hint hint,
                             Continuation then) {
  if (!store_.archive().MayHoldRecord(position.at)) {
    if (auto message = ResolveOrReply(request, position)) then(std::move(request), *std::move(message));
    return;
  }
  if (HasOversizedFields(request.command()))
    return net::ReplyError(request, proto::ResponseCode::kSystemError, "the request's fields are too long");
  const std::string group(position.group);
  store::RecordSearch search = SearchOf(request, position.at, group, std::move(hint));
  request.ReleaseFrame();
  auto finish = [request = std::move(request), then = std::move(then), group, at = position.at,
                 rejection = std::string(position.rejection)](Result<Bytes> record) mutable {
    if (!record.ok() && record.status().code() != StatusCode::kNotFound)
      return net::ReplyError(request, proto::ResponseCode::kServiceNotAvailable,
                             std::string(record.status().text()));
    const auto view = record.ok() ? DecodeMessage(record->view(), BodyCheck::kTrust) : record.status();
    const net::PrincipalRef sender = request.principal();
    const int32_t code = request.command().code;
    if (view.ok() &&
        (sender == nullptr || (!sender->revoked() && sender->CheckRecord(code, *view, group).ok())))
      return then(std::move(request), {*std::move(record), *view});
    if (!view.ok() && sender != nullptr) sender->AuditInvalidPosition(code, at);
    net::ReplyError(request, proto::ResponseCode::kSystemError, std::move(rejection));
  };
  store_.archive().FindRecord(std::move(search), std::move(finish));
}

// A forged head can claim a record that extends into later messages. Decoding it would parse their bytes, and
// the time that this takes would reveal them. Such a record contains the head of the next real one.
bool RecordResolver::MayDecode(LogOffset at) {
  store::ReplicatedLog& log = store_.replication();
  const auto first = log.ReadLog(at, kRecordHeadBytes);
  const auto head = first.ok() ? ReadRecordHead(first->view()) : std::nullopt;
  // No client can have sent or received a larger record, and reading it could take most of a segment.
  if (!head || head->log_offset != at || head->total_bytes <= 0 ||
      std::cmp_greater(head->total_bytes, limits::kFrameBytesMax + kPropertiesBytesMax))
    return false;
  const auto size = static_cast<size_t>(head->total_bytes);
  const auto claimed = log.ReadLog(at, size + kRecordHeadBytes);
  if (!claimed.ok() || claimed->size() < size) return false;
  if (!ContainsAnotherHead(claimed->view(), size, at)) return true;
  // Or this record is real, and its body holds a forged head.
  const LogOffset dispatched = store_.watermarks().dispatched;
  return at >= dispatched ? IsUndispatchedRecord(at, dispatched) : IsInAnyQueue(first->view(), at, store_);
}

bool RecordResolver::IsAtRecordBoundary(const MessageView& record) {
  const LogOffset dispatched = store_.watermarks().dispatched;
  if (record.log_offset >= dispatched) return IsUndispatchedRecord(record.log_offset, dispatched);
  return IsInItsQueue(record, store_) || IsInKeyIndex(record, store_);
}

// Walks the log record by record from `dispatched`, which is a record boundary.
bool RecordResolver::IsUndispatchedRecord(LogOffset at, LogOffset dispatched) {
  store::ReplicatedLog& log = store_.replication();
  if (const uint64_t now = log.generation(); std::exchange(generation_, now) != now) record_starts_.clear();
  while (!record_starts_.empty() && record_starts_.front() < dispatched) record_starts_.pop_front();
  if (record_starts_.empty()) record_starts_.push_back(dispatched);
  while (record_starts_.back() < at) {
    const auto bytes = log.ReadLog(record_starts_.back(), kRecordPeekBytes);
    if (!bytes.ok()) return false;
    const auto peek = PeekRecord(bytes->view());
    if (!peek.ok() || peek->total_bytes <= 0) return false;
    record_starts_.push_back(record_starts_.back() + peek->total_bytes);
  }
  return std::ranges::binary_search(record_starts_, at);
}

bool MatchesId(const MessageView& record, std::string_view id) {
  const std::string_view key = FindProperty(record.properties, property::kUniqueKey).value_or("");
  const bool placeholder = id.empty() || (id.size() < kGeneratedIdBytesMin && id.size() != key.size());
  return placeholder || HasId(record, id);
}

bool HasId(const MessageView& record, std::string_view id) {
  if (FindProperty(record.properties, property::kUniqueKey) == id) return true;
  const auto decoded = DecodeOffsetMessageId(id);
  // The host identifies the master that stored the record. Ids built from only an offset have no host.
  return decoded.ok() && decoded->log_offset == record.log_offset &&
         (decoded->store_host.port == 0 || decoded->store_host == record.store_host);
}

bool HoldsUndelivered(std::string_view topic) {
  return topic == names::kScheduleTopic || topic == names::kWheelTimerTopic ||
         topic == names::kTransHalfTopic;
}

std::string_view WhyHidden(const MessageView& record, std::string_view topic, store::MessageStore& store) {
  // The id that a producer gets for a delayed or half message points at the record that awaits delivery.
  const std::string_view destination =
      HoldsUndelivered(record.topic) ? FindProperty(record.properties, property::kRealTopic).value_or("")
                                     : "";
  const MessageView when_due = AsOfDueTime(record, store);
  for (const std::string_view name : {record.topic, destination, topic}) {
    if (store.DeletedSince(name, record) || store.EmptiedSince(name, when_due))
      return "the topic was deleted or purged after the message was stored";
  }
  // The archive finds only messages that have not expired.
  if (!store.archive().MayHoldRecord(record.log_offset) && store.topic_retention().Hides(record))
    return "the message has expired (the topic's reserve.time)";
  return {};
}

bool MatchesTopic(const MessageView& record, std::string_view topic) {
  return topic.empty() || IsLightQueue(topic) || record.topic == topic ||
         (IsRetryTopic(record.topic) && record.topic.ends_with(topic)) ||
         FindProperty(record.properties, property::kRealTopic) == topic ||
         FindProperty(record.properties, property::kRetryTopic) == topic;
}

}  // namespace orbitmq::broker
