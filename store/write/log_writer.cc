// SPDX-License-Identifier: Apache-2.0
#include "store/write/log_writer.h"

#include <algorithm>
#include <optional>

#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/env/wake_batch.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/api/topic_command.h"

namespace orbitmq::store {
namespace {

constexpr size_t kPiecesPerWrite = 512;
constexpr int64_t kBytesPerWrite = int64_t{4} << 20;
constexpr size_t kCompletionsPerWake = 128;
constexpr int64_t kPageBytes = 4096;

bool TakesQueueOffset(std::string_view record) {
  const auto head = ReadRecordHead(record);
  return !head || IsQueued(head->sys_flag);
}

// nullopt unless the draft is a command that removes queues.
std::optional<TopicCommand> RemovalIn(const RecordDraft& draft) {
  using enum TopicCommand::Action;
  const auto record = DecodeMessage(draft.bytes, BodyCheck::kTrust);
  const auto command = record.ok() ? CommittedCommandOf(*record) : std::nullopt;
  return command && (command->action == kDelete || command->action == kForget) ? command : std::nullopt;
}

int64_t Micros(Duration span) { return std::chrono::duration_cast<std::chrono::microseconds>(span).count(); }

}  // namespace

void LogWriter::ResetBatch() {
  write_batch_.begin = write_batch_.end = deps_.commit_log.appended();
  write_batch_.store_time = deps_.clock.Wall();
  write_batch_.pieces.clear();
  write_batch_.staged.clear();
  write_batch_.reencoded.clear();
  write_batch_.padding.clear();
  write_batch_.removal.reset();
  write_batch_.sparse = false;
}

LogWriter::WriteResult LogWriter::WriteSome(std::span<AppendRequest> batch, MonoTime now) {
  auto active = deps_.commit_log.active();
  WriteResult written;
  ResetBatch();
  for (; written.request_count < batch.size() && !write_batch_.removal; ++written.request_count) {
    if (write_batch_.pieces.size() >= kPiecesPerWrite ||
        write_batch_.end - write_batch_.begin >= kBytesPerWrite)
      break;
    AppendRequest& request = batch[written.request_count];
    if (write_batch_.sparse || (request.padding != nullptr && !write_batch_.staged.empty())) break;
    if (RejectIfNotWritable(request)) continue;
    if (request.draft.bytes.empty() && request.padding == nullptr) {
      StagedAppend& staged = write_batch_.staged.emplace_back();
      staged.request = &request;
      staged.end = write_batch_.end;
      continue;
    }
    if (write_batch_.end == active->end()) {
      if (!write_batch_.pieces.empty() || !write_batch_.staged.empty()) break;
      if (!deps_.commit_log.Roll()) {
        written.outcome = Outcome::kNeedsSegment;
        return written;
      }
      written.rolled = true;
      active = deps_.commit_log.active();
    }
    const int64_t left = active->end() - write_batch_.end;
    if (TryStage(write_batch_, request, left - kFillerHeaderBytes)) continue;
    if (write_batch_.end == active->begin()) {
      request.done(
          Status(StatusCode::kInvalidArgument,
                 "the message contains log records and is too large to store them safely; compress it")
              .WithPersisted(Persisted::kNo));
      continue;
    }
    AddFiller(write_batch_, left);
    break;
  }
  if (!write_batch_.pieces.empty() || !write_batch_.staged.empty()) Commit(write_batch_, *active, now);
  return written;
}

bool LogWriter::RejectIfNotWritable(AppendRequest& request) {
  if (Status s = deps_.write_state.Check(request.disk_budget); !s.ok() && !deps_.write_state.closing()) {
    request.done(s);
    return true;
  }
  if (deps_.write_state.failed()) {
    request.done(deps_.write_state.failure());
    return true;
  }
  return false;
}

void LogWriter::AddFiller(WriteBatch& write_batch, int64_t left) {
  write_batch.filler = FillerHeader(left);
  write_batch.pieces.push_back(write_batch.filler);
  write_batch.end += left;
}

void LogWriter::AddPadding(WriteBatch& write_batch, int64_t bytes) {
  if (bytes == 0) return;
  write_batch.pieces.push_back(write_batch.padding.emplace_back(
      EncodePadding(write_batch.end, bytes, write_batch.store_time, deps_.options.record_crc)));
  write_batch.end += bytes;
}

// Stages or rejects the request. Returns false, and changes nothing, if it needs more than `available` bytes.
bool LogWriter::TryStage(WriteBatch& write_batch, AppendRequest& request, int64_t available) {
  if (request.padding != nullptr) return TryStagePadding(write_batch, request, available);
  DraftWithOffsets* reencoded = nullptr;
  if (request.draft.offsets_in_properties) {
    auto with_offsets = AddOffsetProperties(request, offsets_, deps_.options);
    if (!with_offsets.ok()) {
      request.done(with_offsets.status());
      return true;
    }
    reencoded = &write_batch.reencoded.emplace_back(*std::move(with_offsets));
  }
  RecordDraft& draft = reencoded != nullptr ? reencoded->draft : request.draft;
  const Padding padding = PaddingAgainstForgery(draft, write_batch.end);
  if (padding.before + std::ssize(draft.bytes) + padding.after > available) {
    if (reencoded != nullptr) {
      reencoded->RollBack(offsets_);
      write_batch.reencoded.pop_back();
    }
    return false;
  }
  AddPadding(write_batch, padding.before);
  Stage(write_batch, request, draft, reencoded != nullptr ? reencoded->message_count : draft.record_count);
  if (reencoded != nullptr) reencoded->end = write_batch.end;
  AddPadding(write_batch, padding.after);
  return true;
}

bool LogWriter::TryStagePadding(WriteBatch& write_batch, AppendRequest& request, int64_t available) {
  PaddingRequest& padding = *request.padding;
  if (padding.at != write_batch.end) {
    request.done(Status(StatusCode::kFailedPrecondition, "the log has grown").WithPersisted(Persisted::kNo));
    return true;
  }
  if (padding.bytes > available) {
    padding.at += available + kFillerHeaderBytes;
    return false;
  }
  write_batch.pieces.push_back(write_batch.padding.emplace_back(
      EncodePadding(padding, write_batch.store_time, deps_.options.record_crc)));
  write_batch.end += padding.bytes;
  write_batch.sparse = true;
  StagedAppend& staged = write_batch.staged.emplace_back();
  staged.request = &request;
  staged.end = write_batch.end;
  return true;
}

void LogWriter::Stage(WriteBatch& write_batch, AppendRequest& request, RecordDraft& draft,
                      int64_t message_count) {
  // Within a CrcRanges range, recovery would treat a record without a record CRC as corrupt.
  ORBITMQ_CHECK(draft.crc == deps_.options.record_crc, "a draft and the store differ in their record CRC");
  StagedAppend& staged = write_batch.staged.emplace_back();
  staged.request = &request;
  staged.receipt.store_time = write_batch.store_time;
  const bool queued = TakesQueueOffset(draft.bytes);
  if (queued) staged.queue_offsets_allocated = message_count;
  QueueOffset next = offsets_.Allocate(request.queue, staged.queue_offsets_allocated);
  if (!queued) next = {0};
  staged.receipt.queue_offset = next;
  staged.receipt.log_offsets.reserve(static_cast<size_t>(draft.record_count));
  size_t at = 0;
  for (int32_t i = 0; i < draft.record_count; ++i) {
    const auto head = ReadRecordHead(std::string_view(draft.bytes).substr(at));
    ORBITMQ_CHECK(head.has_value(), "a draft holds fewer records than its record_count");
    const int32_t offsets = IsPackedBatch(head->sys_flag) ? PackedCountOf(head->flag) : 1;
    for (int32_t index = 0; index < offsets; ++index)
      staged.receipt.log_offsets.push_back(write_batch.end + index);
    if (queued && offsets > 1) {
      (void)offsets_.Allocate(request.queue, offsets - 1);
      staged.queue_offsets_allocated += offsets - 1;
    }
    PatchRecord(draft.bytes.data() + at,
                {.queue_offset = next, .log_offset = write_batch.end, .store_time = write_batch.store_time},
                draft.crc);
    at += static_cast<size_t>(head->total_bytes);
    write_batch.end += head->total_bytes;
    if (queued) next += offsets;
  }
  ORBITMQ_CHECK(at == draft.bytes.size(), "a draft holds more bytes than its records");
  staged.end = write_batch.end;
  write_batch.pieces.push_back(draft.bytes);
  if (IsTopicCommandQueue(request.queue.topic, request.queue.queue_id))
    write_batch.removal = RemovalIn(draft);
}

// Zeroes the range. Otherwise, if a shorter record is written here later, the leftover bytes after it could
// be mistaken for records.
Status LogWriter::ZeroRange(SegmentFile& active, LogOffset begin, LogOffset end) {
  static constexpr char kZeros[kPageBytes] = {};
  for (LogOffset at = begin; at < end;) {
    const int64_t in_page = kPageBytes - (at - active.begin()) % kPageBytes;
    const std::string_view zeros[] = {
        std::string_view(kZeros, static_cast<size_t>(std::min(in_page, end - at)))};
    const Status s = active.Write(at, zeros);
    // The disk is full, so this page has no block and the failed write left nothing in it.
    if (s.code() == StatusCode::kResourceExhausted) {
      if (at > begin) return {};
      // Make sure for the first page, because a copy-on-write file system needs space to overwrite too.
      std::string page(zeros[0].size(), '\0');
      if (active.Read(at, page).ok() && page == zeros[0]) return {};
    }
    if (!s.ok()) return s;
    at += static_cast<int64_t>(zeros[0].size());
  }
  return {};
}

void LogWriter::Commit(WriteBatch& write_batch, SegmentFile& active, MonoTime before) {
  const Status s = write_batch.pieces.empty() ? Status()
                   : write_batch.sparse       ? active.WriteSparse(write_batch.begin, write_batch.pieces[0])
                                              : active.Write(write_batch.begin, write_batch.pieces);
  if (!s.ok()) {
    // The result reports that nothing was stored, so recovery must not find any part of the batch.
    const Status zeroed = ZeroRange(active, write_batch.begin, write_batch.end);
    const bool exhausted = s.code() == StatusCode::kResourceExhausted;
    if (!exhausted || !zeroed.ok()) deps_.write_state.Fail(s);
    if (exhausted) deps_.write_state.Pause(s);
    deps_.log.Error("append to the commit log failed",
                    {{"status", s.ToString()}, {"log_offset", write_batch.begin.value}});
    FailBatch(write_batch, exhausted ? deps_.write_state.DescribeExhaustion(s) : s);
    return;
  }
  for (const DraftWithOffsets& written : write_batch.reencoded) {
    for (const QueueKey& queue : written.light_queues) offsets_.SetLogEnd(queue.topic, written.end);
  }
  if (const auto& removal = write_batch.removal) {
    if (!removal->has_floors()) offsets_.RemoveTopic(removal->topic);
    for (const auto& [name, floor] : removal->floors) offsets_.Forget(name, floor);
  }
  deps_.commit_log.AdvanceAppended(write_batch.end);
  const MonoTime after = deps_.clock.Monotonic();
  append_us_max_.store(std::max(append_us_max(), Micros(after - before)), std::memory_order_relaxed);
  if (!write_batch.sparse)
    append_bytes_.fetch_add(write_batch.end - write_batch.begin, std::memory_order_relaxed);
  std::optional<WakeBatch> wakes;
  for (size_t i = 0; i < write_batch.staged.size(); ++i) {
    if (i % kCompletionsPerWake == 0) wakes.emplace();
    Complete(write_batch.staged[i], after);
  }
  deps_.waiters.Add(awaiting_flush_);
  if (!awaiting_replicas_.empty()) deps_.acks.Add(awaiting_replicas_);
}

void LogWriter::FailBatch(WriteBatch& write_batch, const Status& why) {
  for (auto draft = write_batch.reencoded.rbegin(); draft != write_batch.reencoded.rend(); ++draft)
    draft->RollBack(offsets_);
  for (StagedAppend& staged : write_batch.staged) {
    if (staged.queue_offsets_allocated > 0)
      offsets_.RollBack(staged.request->queue, staged.queue_offsets_allocated);
  }
  for (StagedAppend& staged : write_batch.staged) staged.request->done(why.WithPersisted(Persisted::kNo));
}

void LogWriter::Complete(StagedAppend& staged, MonoTime now) {
  AppendRequest& request = *staged.request;
  append_count_.fetch_add(static_cast<int64_t>(staged.receipt.log_offsets.size()), std::memory_order_relaxed);
  const bool needs_flush =
      request.durability == Durability::kFlushed ||
      (request.durability == Durability::kStoreDefault && deps_.options.flush_mode == FlushMode::kSync);
  const bool needs_replicas = request.durability == Durability::kStoreDefault &&
                              deps_.acks.waits_for_replicas() && !BugInjected(Bug::kAckBeforeReplica);
  if ((!needs_flush || BugInjected(Bug::kAckBeforeSync)) && !needs_replicas) {
    request.done(std::move(staged.receipt));
    return;
  }
  const bool skips_flush = needs_replicas && BugInjected(Bug::kAckBeforeOwnFlush);
  auto& stage = needs_flush && !skips_flush ? awaiting_flush_ : awaiting_replicas_;
  stage.push_back({.end = staged.end,
                   .deadline = now + deps_.options.sync_flush_timeout,
                   .receipt = std::move(staged.receipt),
                   .done = std::move(request.done),
                   .needs_replicas = needs_replicas,
                   .replica_deadline = now + deps_.options.replica_timeout});
}

}  // namespace orbitmq::store
