// SPDX-License-Identifier: Apache-2.0
#include "store/archive/segment_checker.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "store/api/inner_batch.h"
#include "store/api/record_integrity.h"
#include "store/log/log_search.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kCheckedBytesPerStep = 4 << 20;

}  // namespace

void ReportSuspectMessage(const ArchiveContext& context, const QueueKey& queue, QueueOffset at) {
  (void)context.store.Read(queue, at, {.messages_max = 1}, nullptr);
}

SegmentChecker::SegmentChecker(const ArchiveContext& context, const CatalogWriter& writer,
                               const Manifest& manifest)
    : context_(context),
      writer_(writer),
      manifest_(manifest),
      end_(manifest.begin + context.commit_log.segment_bytes()),
      scanner_(context.commit_log, manifest.begin, LogScanner::BodyChecks::kTrust) {}

Result<Progress> SegmentChecker::Step() {
  for (const LogOffset pause_at = scanner_.position() + kCheckedBytesPerStep;
       scanner_.position() < pause_at;) {
    const LogScanner::Found found = scanner_.Next();
    if (found == LogScanner::Found::kFailed) return scanner_.why();
    if (found != LogScanner::Found::kRecord && scanner_.position() < end_) {
      return Status(StatusCode::kCorrupt,
                    StrCat("the record at log offset ", scanner_.position().value,
                           " is unreadable; switch to another master, or run mqstore repair"));
    }
    const MessageView& record = scanner_.record();
    if (found != LogScanner::Found::kRecord || record.log_offset >= end_) return Progress::kIdle;
    // Also for a record that is not archived: the flag or topic that exempts it may be what is corrupt.
    if (Status s = CheckIntegrity(); !s.ok()) return s;
    if (!IsQueued(record.sys_flag) || !IsArchivedTopic(record.topic) || IsUploaded(record)) continue;
    if (Status s = CheckOmission(record); !s.ok()) return s;
  }
  return Progress::kMore;
}

Status SegmentChecker::CheckIntegrity() const {
  if (context_.store_options.record_crc == RecordCrc::kNone) return {};
  const MessageView& record = scanner_.record();
  const RecordIntegrity integrity = scanner_.integrity();
  const bool corrupt =
      integrity == RecordIntegrity::kSuspect
          ? IsSuspectCorrupt(context_.commit_log, CrcRanges(), record, context_.commit_log.appended())
          : integrity == RecordIntegrity::kCorrupt;
  if (!corrupt || record.log_offset < context_.catalogs.EmptiedAt(record.topic)) return {};
  return {StatusCode::kCorrupt,
          StrCat("the record at log offset ", record.log_offset.value,
                 " has a wrong record CRC; switch to another master, and replace this store. Only if "
                 "every replica reports it, set enabledAppendPropCRC=false until it is uploaded")};
}

bool SegmentChecker::IsUploaded(const MessageView& record) const {
  const auto key_of = [](const ManifestQueue& queue) {
    return std::pair(std::string_view(queue.key.topic), queue.key.queue_id);
  };
  const std::pair key(record.topic, record.queue_id);
  const auto queue = std::ranges::lower_bound(manifest_.queues, key, {}, key_of);
  return queue != manifest_.queues.end() && key_of(*queue) == key && !queue->blocks.empty() &&
         record.log_offset >= queue->blocks.front().first_record &&
         record.log_offset <= queue->blocks.back().last_record;
}

Status SegmentChecker::CheckOmission(const MessageView& record) const {
  const auto emptied = [&] { return record.log_offset < context_.catalogs.EmptiedAt(record.topic); };
  const WallTime cutoff = context_.store.ExpiryTime() - writer_.RetentionOf(std::string(record.topic));
  if (record.store_time < cutoff || emptied()) return {};
  const Result<bool> dropped = WasDropped(record);
  // The topic may have been deleted meanwhile.
  if (!dropped.ok() || *dropped || emptied()) return dropped.status();
  ReportSuspectMessage(context_, {std::string(record.topic), record.queue_id}, record.queue_offset);
  return {StatusCode::kCorrupt,
          StrCat("queue ", record.queue_id, " of ", Printable(record.topic),
                 " does not lead to its message at log offset ", record.log_offset.value,
                 "; switch to another master, or run mqstore repair --rebuild")};
}

Result<bool> SegmentChecker::WasDropped(const MessageView& record) const {
  const auto queue = context_.queues.Find(record.topic, record.queue_id);
  const OffsetRange range = queue == nullptr ? OffsetRange{} : queue->range();
  if (queue == nullptr || record.queue_offset >= range.max) {
    const bool recreated = queue != nullptr && queue->end_log_offset() > record.log_offset;
    // Apache's broker deletes topics without a tombstone, but cannot have written a log with an archive.
    return recreated || record.log_offset < context_.catalogs.newest()->created_at;
  }
  if (record.queue_offset >= range.min) {
    const auto units = queue->ReadUnlessHidden(record.queue_offset, 1);
    if (!units.ok()) return units.status();
    if (units->empty()) return true;
    return PointsToSuccessor(units->front(), record);
  }
  // It may have expired under a shorter time. If a corrupt unit has misled the trimming instead, that unit is
  // the last hidden one, and points below the log.
  const auto hidden = queue->LastHiddenUnit();
  if (!hidden.ok()) return hidden.status();
  if (*hidden) return (*hidden)->log_offset >= record.log_offset;
  // It is a filler, or its file is lost. An expiry would have hidden the queue's archived messages too.
  return context_.options.reserve_time_of(queue->topic()) && !context_.catalogs.Find(queue->key());
}

Result<bool> SegmentChecker::PointsToSuccessor(const QueueUnit& unit, const MessageView& record) const {
  if (unit.log_offset == record.log_offset) return false;
  const auto segment = context_.commit_log.Find(unit.log_offset);
  if (segment == nullptr || unit.record_bytes <= 0 || unit.record_bytes > segment->end() - unit.log_offset)
    return false;
  const auto bytes = context_.commit_log.Read(unit.log_offset, static_cast<size_t>(unit.record_bytes));
  if (!bytes.ok()) return bytes.status();
  const auto other = DecodeMessage(bytes->view(), BodyCheck::kTrust);
  return other.ok() && other->topic == record.topic && other->queue_id == record.queue_id &&
         other->queue_offset < record.queue_offset + MessageCountOf(record) &&
         record.queue_offset < other->queue_offset + MessageCountOf(*other);
}

}  // namespace orbitmq::store
