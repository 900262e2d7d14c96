// SPDX-License-Identifier: Apache-2.0
#include "broker/message/record_resolver.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kGeneratedIdBytesMin = 32;

bool IsInItsQueue(const MessageView& record, store::MessageStore& store) {
  const auto units = store.ReadUnits({std::string(record.topic), record.queue_id}, record.queue_offset, 1);
  return !units.empty() && units.front().log_offset == record.log_offset;
}

// Covers the records of deleted and purged topics, which are not in any consume queue.
bool IsInKeyIndex(const MessageView& record, store::MessageStore& store) {
  const auto key = FindProperty(record.properties, property::kUniqueKey);
  return key && std::ranges::any_of(RecordsWithKey(record.topic, *key, store), [&](const Bytes& indexed) {
           const auto head = ReadRecordHead(indexed.view());
           return head && head->log_offset == record.log_offset;
         });
}

}  // namespace

Result<StoredMessage> RecordResolver::Read(LogOffset at) {
  auto record = store_.ReadAt(at);
  if (!record.ok()) return record.status();
  const auto view = DecodeMessage(record->view(), BodyCheck::kTrust);
  if (!view.ok()) return view.status();
  if (!IsAtRecordBoundary(*view)) {
    return Status(StatusCode::kNotFound, StrCat("there is no record at log offset ", at.value));
  }
  return StoredMessage{*std::move(record), *view};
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
  if (placeholder || id == key) return true;
  const auto decoded = DecodeOffsetMessageId(id);
  // The host identifies the master that stored the record. Ids built from only an offset have no host.
  return decoded.ok() && decoded->log_offset == record.log_offset &&
         (decoded->store_host.port == 0 || decoded->store_host == record.store_host);
}

bool RejectIfDenied(net::ServerRequest& request, const MessageView& record, std::string_view group) {
  if (request.principal() == nullptr) return false;
  const Status allowed = request.principal()->CheckRecord(request.command().code, record, group);
  if (!allowed.ok())
    net::ReplyError(request, proto::ResponseCode::kNoPermission, std::string(allowed.text()));
  return !allowed.ok();
}

bool MatchesTopic(const MessageView& record, std::string_view topic) {
  return topic.empty() || IsLightQueue(topic) || record.topic == topic ||
         (IsRetryTopic(record.topic) && record.topic.ends_with(topic)) ||
         FindProperty(record.properties, property::kRealTopic) == topic ||
         FindProperty(record.properties, property::kRetryTopic) == topic;
}

}  // namespace orbitmq::broker
