// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/open_transactions.h"

#include <array>
#include <iterator>
#include <utility>

#include "broker/message/put_message.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"

namespace orbitmq::broker {
namespace {

// Apache's transactionOpMsgMaxSize. A body may exceed it by one offset of up to 19 digits.
constexpr size_t kOpBodyBytesMax = 4096;
constexpr size_t kDigitsMax = 20;
constexpr int64_t kOpsPerRange = 32;
// Bounds the number of records read for one END_TRANSACTION.
constexpr size_t kDuplicatesExaminedMax = 32;

void AppendOffset(std::string& body, int64_t value) { StrAppend(body, value, ","); }

// Extracts the transaction-related properties in one pass.
struct HalfProperties {
  HalfProperties(std::string_view own_topic, std::string_view properties) : topic(own_topic) {
    PropertyCursor cursor(properties);
    while (const auto entry = cursor.Next()) {
      const auto [name, value] = *entry;
      if (name == property::kRealTopic) topic = value;
      if (name == property::kUniqueKey) unique_key = value;
      if (name == property::kProducerGroup) group = value;
      if (name == kTransactionOwnerProperty) user = value;
      if (name == kTransactionMovedProperty) moved = DecodeMovedHalf(value);
      if (name == property::kTags) tag = value;
      if (name == property::kKeys) keys = value;
      if (name == property::kTransactionCheckTimes) check_count = ParseInt<int32_t>(value).value_or(0);
      reappended |=
          name == property::kTransactionCheckTimes || name == property::kTransactionPreparedQueueOffset;
      if (name == property::kCheckImmunityTime) immunity_seconds = ParseInt<int32_t>(value).value_or(0);
    }
  }
  uint64_t Key(uint32_t body_crc) const {
    uint64_t key = body_crc;
    for (const std::string_view value : {topic, unique_key, group, tag, keys}) {
      key = key * 31 + std::hash<std::string_view>()(value);
    }
    return key;
  }
  std::string_view topic, unique_key, group, tag, keys, user;
  int32_t check_count = 0;
  int32_t immunity_seconds = 0;
  bool reappended = false;
  std::optional<MovedHalf> moved;
};

// Ignores the user, because a retried send may be signed with other credentials.
bool InSameGroupAndTopic(const OpenTransaction& a, const OpenTransaction& b) {
  return a.context->group == b.context->group && a.context->topic == b.context->topic;
}

}  // namespace

std::string_view NameOf(CheckOutcome outcome) {
  constexpr std::array<std::string_view, 3> kNames = {"none", "unknown", "no producer"};
  return kNames[static_cast<size_t>(outcome)];
}

std::string EncodeOpBody(const OpMessageBody& op_body) {
  std::string body;
  for (const int64_t offset : op_body.ended) AppendOffset(body, offset);
  // Checks are encoded as negative numbers, which Apache's broker ignores because they precede every half
  // message.
  for (const int64_t offset : op_body.checked) AppendOffset(body, -offset - 1);
  // Apache 4.x brokers accept only a single offset without a comma.
  if (op_body.ended.size() + op_body.checked.size() == 1) body.pop_back();
  return body;
}

OpMessageBody DecodeOpBody(std::string_view body) {
  OpMessageBody op_body;
  while (!body.empty()) {
    const size_t end = std::min(body.find(','), body.size());
    if (const auto value = ParseInt<int64_t>(body.substr(0, end))) {
      if (*value >= 0) {
        op_body.ended.push_back(*value);
      } else {
        op_body.checked.push_back(-(*value + 1));
      }
    }
    body.remove_prefix(std::min(end + 1, body.size()));
  }
  return op_body;
}

std::string EncodeEndMark(EndMark mark, int64_t offset) {
  return StrCat(mark == EndMark::kRevocable ? "R" : "F", offset);
}

std::string EncodeScanStart(const TransactionScanStart& scan_start) {
  return StrCat(scan_start.half, ",", scan_start.op);
}

std::optional<TransactionScanStart> DecodeScanStart(std::string_view text) {
  const size_t comma = text.find(',');
  if (comma == std::string_view::npos) return std::nullopt;
  const auto half = ParseInt<int64_t>(text.substr(0, comma));
  const auto op = ParseInt<int64_t>(text.substr(comma + 1));
  if (!half || !op || *half < 0 || *op < 0) return std::nullopt;
  return TransactionScanStart{*half, *op};
}

std::string EncodeMovedHalf(const MovedHalf& moved) {
  return StrCat(moved.from, ",", ToEpochMillis(moved.stored), ",", moved.check_count);
}

std::optional<MovedHalf> DecodeMovedHalf(std::string_view text) {
  const auto fields = Split(text, ',');
  if (fields.size() != 3) return std::nullopt;
  const auto from = ParseInt<int64_t>(fields[0]);
  const auto stored_ms = ParseInt<int64_t>(fields[1]);
  const auto check_count = ParseInt<int32_t>(fields[2]);
  constexpr int64_t kStoredMillisMax = int64_t{1} << 43;  // Later times would overflow a Duration.
  if (from < 0 || stored_ms < 0 || stored_ms > kStoredMillisMax || check_count < 0) return std::nullopt;
  return MovedHalf{*from, FromEpochMillis(*stored_ms), *check_count};
}

uint64_t TransactionKeyOf(std::string_view topic, std::string_view properties, uint32_t body_crc) {
  return HalfProperties(topic, properties).Key(body_crc);
}

void OpenTransactions::Reset(const TransactionScanStart& scan_start) {
  *this = OpenTransactions();
  half_next_ = trimmed_below_ = scan_start.half;
  op_next_ = scan_start.op;
}

OpenTransaction* OpenTransactions::Find(int64_t offset) {
  const auto found = open_.find(offset);
  return found == open_.end() ? nullptr : &found->second;
}

std::vector<int64_t> OpenTransactions::Duplicates(const OpenTransaction& half) const {
  std::vector<int64_t> duplicates;
  for (const int64_t offset : by_key_.at(half.key).offsets) {
    if (offset != half.offset && InSameGroupAndTopic(open_.at(offset), half)) duplicates.push_back(offset);
  }
  return duplicates;
}

OpenTransaction* OpenTransactions::OldestDuplicate(const OpenTransaction& half) {
  for (const int64_t offset : by_key_.at(half.key).offsets) {
    if (offset != half.offset && InSameGroupAndTopic(open_.at(offset), half)) return Find(offset);
  }
  return nullptr;
}

std::vector<int64_t> OpenTransactions::ReappendedWithKey(uint64_t key) const {
  const auto same = by_key_.find(key);
  if (same == by_key_.end()) return {};
  std::vector<int64_t> found;
  auto offset = same->second.offsets.rbegin();
  for (size_t i = 0; i < std::min(same->second.offsets.size(), kDuplicatesExaminedMax); ++i, ++offset) {
    if (open_.at(*offset).reappended) found.push_back(*offset);
  }
  return found;
}

OpenTransaction* OpenTransactions::FindAppending(const OpenTransaction& half) {
  const std::optional<int64_t> offset = by_key_.at(half.key).appending;
  return offset ? Find(*offset) : nullptr;
}

OpenTransaction OpenTransactions::FromRecord(int64_t offset, LogOffset log_offset, WallTime stored,
                                             std::string_view properties, uint32_t body_crc) {
  const HalfProperties read({}, properties);
  auto known = contexts_.find({read.topic, read.group, read.user});
  if (known == contexts_.end()) {
    const auto context = std::make_shared<TransactionContext>(TransactionContext{
        .group = std::string(read.group), .topic = std::string(read.topic), .user = std::string(read.user)});
    known = contexts_.emplace(ContextKey{context->topic, context->group, context->user}, context).first;
  }
  return {.offset = offset,
          .log_offset = log_offset,
          .stored = read.moved ? read.moved->stored : stored,
          .key = read.Key(body_crc),
          .immunity_seconds = read.immunity_seconds,
          .context = known->second,
          .check_count = read.moved ? read.moved->check_count : read.check_count,
          .reappended = read.reappended || read.moved,
          .moved_from = read.moved ? read.moved->from : -1};
}

OpenTransaction& OpenTransactions::AddOutOfOrder(OpenTransaction half) {
  OpenTransaction& added = open_.emplace_hint(open_.end(), half.offset, std::move(half))->second;
  Schedule(added, std::exchange(added.due, kNever));
  by_key_[added.key].offsets.insert(added.offset);
  return added;
}

void OpenTransactions::Schedule(OpenTransaction& half, MonoTime until) {
  if (half.due != kNever) {
    const std::pair waiting(half.due, half.offset);
    // Fast path: most transactions end in the order in which they began.
    due_.erase(*due_.begin() == waiting ? due_.begin() : due_.find(waiting));
  }
  half.due = until;
  if (until != kNever) due_.emplace_hint(due_.end(), until, half.offset);
}

OpenTransaction* OpenTransactions::FirstDue(MonoTime now) {
  if (due_.empty() || due_.begin()->first > now) return nullptr;
  return Find(due_.begin()->second);
}

std::optional<MonoTime> OpenTransactions::next_due() const {
  if (due_.empty()) return std::nullopt;
  return due_.begin()->first;
}

void OpenTransactions::RecordCheck(OpenTransaction& half) {
  ++half.check_count;
  checked_.push_back(half.offset);
}

void OpenTransactions::End(int64_t offset, EndMark mark) {
  RemoveWithoutOp(offset);
  if (mark != EndMark::kNone) marks_[offset] = {mark};
  ended_.emplace_hint(ended_.end(), offset);
}

void OpenTransactions::RemoveWithoutOp(int64_t offset) {
  const auto found = open_.find(offset);
  if (found == open_.end()) return;
  Schedule(found->second, kNever);
  const auto same = by_key_.find(found->second.key);
  same->second.offsets.erase(offset);
  if (same->second.appending == offset) same->second.appending.reset();
  if (same->second.offsets.empty()) by_key_.erase(same);
  const TransactionContext& context = *found->second.context;
  constexpr int64_t kSelfAndMapReferences = 2;
  if (found->second.context.use_count() == kSelfAndMapReferences) {
    contexts_.erase({context.topic, context.group, context.user});
  }
  open_.erase(found);
}

std::string OpenTransactions::TakeOpBody() {
  if (op_in_flight_ || (ended_.empty() && checked_.empty())) return {};
  OpMessageBody& op_body = op_in_flight_.emplace();
  size_t capacity = kOpBodyBytesMax / kDigitsMax;
  for (; capacity > 0 && !ended_.empty(); --capacity) {
    op_body.ended.push_back(*ended_.begin());
    ended_.erase(ended_.begin());
  }
  // Write a single ended offset on its own, because Apache 4.x brokers cannot parse a list.
  const size_t checks = op_body.ended.size() == 1 ? 0 : std::min(checked_.size(), capacity);
  op_body.checked.assign(checked_.end() - static_cast<std::ptrdiff_t>(checks), checked_.end());
  checked_.resize(checked_.size() - checks);
  return EncodeOpBody(op_body);
}

std::string OpenTransactions::OpKeys() const {
  std::string keys;
  for (const int64_t offset : op_in_flight_->ended) {
    if (const EndMark mark = RecentMark(offset); mark != EndMark::kNone)
      StrAppend(keys, keys.empty() ? "" : " ", EncodeEndMark(mark, offset));
  }
  return keys;
}

void OpenTransactions::OnMarksStored(LogOffset op_end, LogOffset dispatched) {
  std::erase_if(marks_, [dispatched](const auto& entry) {
    return entry.second.op_end && *entry.second.op_end <= dispatched;
  });
  for (const int64_t offset : op_in_flight_->ended) {
    const auto found = marks_.find(offset);
    if (found != marks_.end() && !ended_.contains(offset)) found->second.op_end = op_end;
  }
}

EndMark OpenTransactions::RecentMark(int64_t offset) const {
  const auto found = marks_.find(offset);
  return found == marks_.end() ? EndMark::kNone : found->second.mark;
}

void OpenTransactions::OnOpStored(int64_t op_offset) {
  const OpMessageBody op_body = *std::exchange(op_in_flight_, std::nullopt);
  AddOp(op_offset, op_body);
}

bool OpenTransactions::AwaitsOpMessage(int64_t offset) const {
  return ended_.contains(offset) ||
         (op_in_flight_ && std::ranges::binary_search(op_in_flight_->ended, offset));
}

void OpenTransactions::OnOpFailed() {
  ended_.insert(op_in_flight_->ended.begin(), op_in_flight_->ended.end());
  checked_.insert(checked_.end(), op_in_flight_->checked.begin(), op_in_flight_->checked.end());
  op_in_flight_.reset();
}

void OpenTransactions::AddOp(int64_t op_offset, const OpMessageBody& op_body) {
  op_next_ = std::max(op_next_, op_offset + 1);
  int64_t half_max = -1;
  for (const auto* offsets : {&op_body.ended, &op_body.checked}) {
    for (const int64_t offset : *offsets) half_max = std::max(half_max, offset);
  }
  if (!ops_.empty() && ops_.back().first / kOpsPerRange == op_offset / kOpsPerRange) {
    ops_.back().half_max = std::max(ops_.back().half_max, half_max);
  } else {
    ops_.push_back({op_offset, half_max});
  }
  TrimOpRanges();
}

void OpenTransactions::TrimOpRanges() {
  trimmed_below_ = scan_start().half;
  while (!ops_.empty() && ops_.front().half_max < trimmed_below_) ops_.pop_front();
}

TransactionScanStart OpenTransactions::scan_start() const {
  TransactionScanStart scan_start{half_next_, op_next_};
  if (!open_.empty()) scan_start.half = std::min(scan_start.half, open_.begin()->first);
  if (!ended_.empty()) scan_start.half = std::min(scan_start.half, *ended_.begin());
  // A revived transaction must not lower the start, or recovery would reopen those that ended after it.
  scan_start.half = std::max(scan_start.half, trimmed_below_);
  for (const OpRange& ops : ops_) {
    if (ops.half_max < scan_start.half) continue;
    scan_start.op = std::min(scan_start.op, ops.first);
    break;
  }
  return scan_start;
}

int64_t OpenTransactions::ScanLength() const {
  const TransactionScanStart start = scan_start();
  return (half_next_ - start.half) + (op_next_ - start.op);
}

void RecentCommits::Add(uint64_t key, LogOffset log_end) {
  by_key_.insert_or_assign(key, log_end);
  order_.emplace_back(log_end, key);
}

bool RecentCommits::Covers(const OpenTransaction& half) const {
  const auto found = by_key_.find(half.key);
  return found != by_key_.end() && half.log_offset < found->second;
}

void RecentCommits::ForgetBelow(LogOffset dispatched) {
  for (; !order_.empty() && order_.front().first <= dispatched; order_.pop_front()) {
    const auto found = by_key_.find(order_.front().second);
    if (found != by_key_.end() && found->second <= dispatched) by_key_.erase(found);
  }
}

}  // namespace orbitmq::broker
