// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transaction_recovery.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/message/put_message.h"
#include "broker/message/queue_scan.h"
#include "broker/transaction/transaction_messages.h"
#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

// How many op messages to search for the last one written by OrbitMQ. If an Apache broker has written more
// since, its offsets are more recent anyway.
constexpr int64_t kOpSearchMax = 1000;
constexpr size_t kUnitsPerScan = 1024;

class Recovery final {
 public:
  Recovery(store::MessageStore& store, const ApacheTransactionProgress& apache,
           const std::atomic<bool>& keep_running, OpenTransactions& open)
      : store_(store), apache_(apache), keep_running_(keep_running), open_(open) {}

  Status Run() {
    const store::OffsetRange halves = store_.Range(half_queue_).value_or(store::OffsetRange{});
    const store::OffsetRange ops = store_.Range(op_queue_).value_or(store::OffsetRange{});
    TransactionScanStart scan_start{apache_.half.value_or(halves.min.value),
                                    apache_.op.value_or(ops.min.value)};
    const auto recorded = LastScanStart(ops);
    if (!recorded.ok()) return recorded.status();
    scan_start = recorded->value_or(scan_start);
    scan_start.half = std::clamp(scan_start.half, halves.min.value, halves.max.value);
    scan_start.op = std::clamp(scan_start.op, ops.min.value, ops.max.value);
    open_.Reset(scan_start);
    Status read = ForEachMessage(op_queue_, scan_start.op, ops.max.value,
                                 [this](int64_t offset, const MessageView& op) {
                                   const OpMessageBody op_body = DecodeOpBody(op.body);
                                   for (const int64_t half : op_body.ended) ended_[half] = op.log_offset;
                                   for (const int64_t half : op_body.checked) ++check_counts_[half];
                                   open_.AddOp(offset, op_body);
                                 });
    if (!read.ok()) return read;
    return ForEachMessage(half_queue_, scan_start.half, halves.max.value,
                          [this](int64_t offset, const MessageView& half) { AddHalf(offset, half); });
  }

 private:
  Result<std::optional<TransactionScanStart>> LastScanStart(const store::OffsetRange& ops) {
    const int64_t until = std::max(ops.min.value, ops.max.value - kOpSearchMax);
    for (int64_t offset = ops.max.value - 1; offset >= until && keep_running_.load(); --offset) {
      const auto scanned = ScanQueue(store_, op_queue_, offset, 1);
      if (!scanned.ok()) return scanned.status();
      if (scanned->units.empty() || scanned->first != offset) break;
      const auto op = ReadMessage(store_, scanned->units.front().log_offset);
      if (!op.ok() && !IsPermanentReadError(op.status())) return op.status();
      if (!op.ok()) break;
      const auto text = FindProperty(op->view.properties, kScanStartProperty);
      if (!text) continue;
      const auto older_end = store_.FirstOffsetFrom(half_queue_, op->view.log_offset);
      if (!older_end.ok()) return older_end.status();
      auto scan_start = DecodeScanStart(*text);
      if (scan_start) scan_start->half = std::min(scan_start->half, older_end->value);
      return scan_start;
    }
    return std::optional<TransactionScanStart>();
  }

  // Calls `fn` for each message, skipping those that are deleted or corrupt.
  template <class Fn>
  Status ForEachMessage(const QueueKey& queue, int64_t from, int64_t end, Fn fn) {
    while (from < end && keep_running_.load()) {
      const auto scanned = ScanQueue(store_, queue, from, kUnitsPerScan);
      if (!scanned.ok()) return scanned.status();
      if (scanned->units.empty()) break;
      from = scanned->first;
      for (const store::QueueUnit& unit : scanned->units) {
        const int64_t offset = from++;
        if (const auto op = ended_.find(offset);
            queue == half_queue_ && op != ended_.end() && unit.log_offset < op->second) {
          open_.Skip(offset);
          continue;
        }
        const auto message = ReadQueuedMessage(store_, queue, offset, unit.log_offset);
        if (message.ok()) {
          fn(offset, message->view);
        } else if (NeedsRepair(message.status())) {
          // Without an op message, its transactions are only checked again.
          if (queue == half_queue_) AddCorruptHalf(offset);
        } else if (!IsPermanentReadError(message.status())) {
          return message.status().Annotate(StrCat(queue.topic, ", message ", offset));
        }
      }
    }
    return {};
  }

  // Keeps the transaction open for another master, without blocking the others. Its unit may be what is
  // corrupt, so it holds the entire log. The offset gives it a key of its own.
  void AddCorruptHalf(int64_t offset) {
    OpenTransaction half = open_.FromRecord(offset, store_.watermarks().min, store_.stats().opened_at, {},
                                            static_cast<uint32_t>(offset));
    half.maybe_committed = true;
    open_.Add(std::move(half));
  }

  void AddHalf(int64_t offset, const MessageView& message) {
    OpenTransaction half = open_.FromRecord(offset, message.log_offset, message.store_time,
                                            message.properties, message.body_crc);
    half.producer = message.born_host;
    const bool moved = half.moved_from >= 0;
    const int32_t apache_checks = moved ? 0 : half.check_count;
    // The op message that ends the predecessor may have been lost.
    if (const OpenTransaction* predecessor = open_.Find(half.moved_from);
        predecessor && predecessor->key == half.key)
      open_.End(half.moved_from);
    const auto first = FindProperty(message.properties, property::kTransactionPreparedQueueOffset);
    const bool reappended = apache_checks > 0 || first.has_value();
    if (reappended) half.stored = std::min(half.stored, message.born_time);
    const auto first_offset = first ? ParseInt<int64_t>(*first) : std::nullopt;
    bool ended = first_offset && ended_.contains(*first_offset);
    const Origin origin(half.key, message.born_time);
    const auto earlier = by_key_.find(origin);
    if (reappended && earlier != by_key_.end()) {
      const auto [before, apache_checks_before] = earlier->second;
      if (const OpenTransaction* replaced = open_.Find(before)) {
        half.check_count = replaced->check_count + std::max(0, apache_checks - apache_checks_before);
        open_.End(before);
      }
    }
    if (const auto count = check_counts_.find(offset); count != check_counts_.end())
      half.check_count += count->second;
    const bool scanned_by_apache = apache_.half && offset < *apache_.half;
    if (scanned_by_apache && (apache_checks >= apache_.check_max || message.store_time < apache_.oldest))
      ended = true;
    half.maybe_committed = true;
    by_key_[origin] = {offset, apache_checks};
    open_.Add(std::move(half));
    if (ended) open_.End(offset);
  }

  store::MessageStore& store_;
  const ApacheTransactionProgress& apache_;
  const std::atomic<bool>& keep_running_;
  OpenTransactions& open_;
  const QueueKey half_queue_{std::string(names::kTransHalfTopic), 0};
  const QueueKey op_queue_{std::string(names::kTransOpHalfTopic), 0};
  // By half message, the position of its op message. An op message applies only to older half messages,
  // because a replica of a repaired log may have reused the offsets of removed ones.
  std::unordered_map<int64_t, LogOffset> ended_;
  std::unordered_map<int64_t, int32_t> check_counts_;
  // Key and born time. Copies preserve both, while other transactions with the same content differ in born
  // time.
  using Origin = std::pair<uint64_t, WallTime>;
  // The offset of the last half message of each origin, and the check count that Apache's broker stored in
  // it.
  std::map<Origin, std::pair<int64_t, int32_t>> by_key_;
};

}  // namespace

Status RecoverTransactions(store::MessageStore& store, const ApacheTransactionProgress& apache,
                           const std::atomic<bool>& keep_running, OpenTransactions& open) {
  return Recovery(store, apache, keep_running, open).Run();
}

}  // namespace orbitmq::broker
