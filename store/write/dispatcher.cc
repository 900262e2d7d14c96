// SPDX-License-Identifier: Apache-2.0
#include "store/write/dispatcher.h"

#include <algorithm>

#include "common/base/strings.h"
#include "store/api/inner_batch.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kStepBytes = int64_t{1} << 20;
constexpr int64_t kStepRecords = 512;
constexpr size_t kWriteOutQueues = 64;
// Queues cleared per step after a crash; fewer while records wait for dispatch.
constexpr size_t kQueuesClearedWhenBusy = 2;
constexpr size_t kQueuesClearedWhenIdle = 32;

// Another core wrote the records, so cache misses are much of the cost of dispatch. Prefetches the bytes
// around the end of the record after next, assuming that all records have the same size.
void PrefetchNext(std::string_view records, int32_t first_bytes) {
  constexpr int64_t kLineBytes = 64;
  constexpr int64_t kLinesBefore = 5;
  constexpr int64_t kLinesAfter = 2;
  // A record's properties directly precede the header of the next record.
  const int64_t boundary = int64_t{3} * first_bytes;
  for (int64_t line = -kLinesBefore; line < kLinesAfter; ++line) {
    const int64_t at = boundary + line * kLineBytes;
    if (at >= 0 && at < std::ssize(records)) __builtin_prefetch(records.data() + at);
  }
}

}  // namespace

Dispatcher::Dispatcher(Dependencies deps)
    : deps_(std::move(deps)), step_task_(deps_.dispatch_executor, [this] { return Step(); }) {}

void Dispatcher::Start() {
  ArmTimer();
  step_task_.Signal();  // Starts clearing stale queue units after a crash.
}

void Dispatcher::ArmTimer() {
  timer_ =
      deps_.dispatch_executor.PostAt(deps_.clock.Monotonic() + deps_.options.queue_flush_interval, [this] {
        stalled_ = false;
        write_out_due_ = true;
        if (!paused_) {
          if (Status s = deps_.index.WriteOut(IndexFile::WriteMode::kAll); !s.ok()) Stall(s);
        }
        step_task_.Signal();
        ArmTimer();
      });
}

void Dispatcher::RunAt(LogOffset at, UniqueFunction<Status()> task) {
  {
    const MutexLock lock(offset_tasks_mutex_);
    offset_tasks_.push_back({at, std::move(task)});
  }
  step_task_.Signal();
}

LogOffset Dispatcher::NextTaskOffset() const {
  const MutexLock lock(offset_tasks_mutex_);
  return offset_tasks_.empty() ? LogOffset{INT64_MAX} : offset_tasks_.front().at;
}

bool Dispatcher::RunDueTasks() {
  while (NextTaskOffset() <= deps_.commit_log.dispatched()) {
    OffsetTask due;
    {
      const MutexLock lock(offset_tasks_mutex_);
      due = std::move(offset_tasks_.front());
      offset_tasks_.pop_front();
    }
    if (Status s = due.task(); !s.ok()) {
      {
        const MutexLock lock(offset_tasks_mutex_);
        offset_tasks_.push_front(std::move(due));
      }
      Stall(s);
      return false;
    }
  }
  return true;
}

Result<bool> Dispatcher::WriteOut(size_t queues_max, IndexFile::WriteMode index_mode) {
  // The queues go first, because retention needs them on the disk before it can free space.
  Result<bool> written = deps_.queues.WriteOutTails(queues_max, unsynced_);
  if (!written.ok()) return written;
  if (Status s = deps_.index.WriteOut(index_mode); !s.ok()) return s.Annotate("write the index");
  return written;
}

void Dispatcher::AddUnsyncedFiles(UnsyncedFiles unsynced) {
  unsynced_.files.merge(unsynced.files);
  unsynced_.directories.merge(unsynced.directories);
}

Status Dispatcher::Truncate(const LogTruncation& truncation) {
  last_ = truncation.last;
  {
    // Otherwise tasks beyond the new end would block all later ones.
    const MutexLock lock(offset_tasks_mutex_);
    for (OffsetTask& pending : offset_tasks_) pending.at = std::min(pending.at, truncation.to);
  }
  for (const auto& queue : deps_.queues.All()) {
    const Status s = truncation.discard_all ? deps_.queues.Remove(queue->topic())
                                            : deps_.queues.Truncate(queue, truncation.to, unsynced_);
    if (!s.ok()) return s;
  }
  return truncation.discard_all ? deps_.index.DropAll() : deps_.index.DropAbove(truncation.to);
}

void Dispatcher::Stall(const Status& why) {
  stalled_ = true;
  if (why.code() == StatusCode::kResourceExhausted) {
    deps_.write_state.Pause(why.Annotate("dispatch is paused"));
    return;
  }
  deps_.write_state.Fail(why.Annotate("cannot write the queues or the index"));
}

Progress Dispatcher::Step() {
  CHECK_ON(deps_.dispatch_executor);
  if (stalled_ || paused_) return Progress::kIdle;  // The timer retries after a stall; Resume signals.
  if (!RunDueTasks()) return Progress::kIdle;
  const LogOffset from = deps_.commit_log.dispatched();
  // Read `visible` before NextTaskOffset(): a task is always added before records above its offset become
  // visible.
  const LogOffset visible = deps_.commit_log.visible();
  if (from >= visible) return RunMaintenance(Progress::kIdle);
  const LogOffset limit = std::min(visible, NextTaskOffset());
  auto to = DispatchRange(from, limit);
  if (!to.ok()) {
    Stall(to.status());
    return Progress::kIdle;
  }
  if (Status s = deps_.index.WriteOut(IndexFile::WriteMode::kIfBufferFull); !s.ok()) Stall(s);
  const bool ran = stalled_ || RunDueTasks();
  deps_.on_progress();
  if (!ran) return Progress::kIdle;
  // The rest of a partly visible record signals its arrival.
  const LogOffset awaited = *to == from && limit == visible ? visible : deps_.commit_log.dispatched();
  return RunMaintenance(awaited < deps_.commit_log.visible() ? Progress::kMore : Progress::kIdle);
}

Progress Dispatcher::RunMaintenance(Progress dispatched) {
  if (stalled_) return Progress::kIdle;
  if (write_out_due_ || deps_.queues.wants_write_out()) {
    auto all = deps_.queues.WriteOutTails(kWriteOutQueues, unsynced_);
    if (!all.ok()) {
      Stall(all.status());
      return Progress::kIdle;
    }
    if (*all) write_out_due_ = false;
  }
  deps_.queues.DiscardNextFiles(1);  // Deleting a file and two directories can take milliseconds.
  if (!deps_.queues.stale_units_cleared()) {
    const size_t count = dispatched == Progress::kMore ? kQueuesClearedWhenBusy : kQueuesClearedWhenIdle;
    if (Status s = deps_.queues.ClearStaleUnitsOfNextQueues(count, unsynced_); !s.ok()) {
      Stall(s);
      return Progress::kIdle;
    }
    if (deps_.queues.stale_units_cleared()) deps_.on_progress();  // Close waits for this.
  }
  if (deps_.queues.has_files_to_discard()) return Progress::kMore;
  return write_out_due_ || !deps_.queues.stale_units_cleared() ? Progress::kMore : dispatched;
}

// A slave can acknowledge part of a record: Apache's when the record spans chunks, and any while it compares
// its log with the master's.
bool Dispatcher::IsOnlyPartlyVisible(LogOffset at, LogOffset limit, SegmentFile& segment) const {
  const LogOffset written = std::min(segment.end(), deps_.commit_log.appended());
  if (limit >= std::min(written, NextTaskOffset())) return false;
  const auto head = segment.Pin(at, kRecordPeekBytes);
  const auto peek = head.ok() ? PeekRecord(head->view()) : head.status();
  return peek.ok() && at + peek->total_bytes > limit && at + peek->total_bytes <= written;
}

Result<LogOffset> Dispatcher::DispatchRange(LogOffset at, LogOffset limit) {
  const auto segment = deps_.commit_log.Find(at);
  if (segment == nullptr) {
    // A segment is missing. Retention is not the cause: it never deletes undispatched records.
    const auto next = deps_.commit_log.FirstAtOrAfter(at);
    const LogOffset to = next == nullptr ? limit : std::min(next->begin(), limit);
    deps_.log.Error("a commit log file is missing: its messages are not added to any queue",
                    {{"from", at.value}, {"to", to.value}});
    deps_.commit_log.AdvanceDispatched(to);
    return to;
  }
  const LogOffset end = std::min(segment->end(), limit);
  auto bytes = segment->Pin(at, static_cast<size_t>(end - at));
  if (!bytes.ok()) return bytes.status();
  const LogOffset begin = at;
  for (int64_t records = 0; at < end && at - begin < kStepBytes && records < kStepRecords; ++records) {
    const std::string_view rest = bytes->view().substr(static_cast<size_t>(at - begin));
    const auto peek = PeekRecord(rest);
    if (peek.ok()) PrefetchNext(rest, peek->total_bytes);
    if (peek.ok() && peek->IsFiller()) {
      at = segment->end();
    } else if (auto record = DecodeMessage(rest, BodyCheck::kTrust);
               record.ok() && record->log_offset == at) {
      if (Status s = DispatchOne(*record); !s.ok()) {
        if (at > begin) deps_.commit_log.AdvanceDispatched(at);
        return s;
      }
      at += record->total_bytes;
    } else if (IsOnlyPartlyVisible(at, limit, *segment)) {
      break;
    } else {
      // Skipping it would leave a hole in its queue, which consumers would pass.
      return Status(StatusCode::kCorrupt, StrCat("the record at log offset ", at.value,
                                                 " is corrupt; replace this replica, or run mqstore repair"));
    }
    deps_.commit_log.AdvanceDispatched(at);
  }
  return at;
}

Status Dispatcher::DispatchOne(const MessageView& record) {
  // Execute the command before its record appears in its queue.
  if (const auto command = CommittedCommandOf(record)) {
    if (Status s = deps_.execute(*command, record.log_offset); !s.ok()) return s;
  }
  auto result = deps_.builder.AddToQueueAndIndex(record);
  if (!result.ok()) return result.status();
  last_ = {record.log_offset, record.store_time};
  if (!deps_.on_arrival) return {};
  const auto announce = [&](std::string_view topic, QueueId id, QueueOffset first) {
    if (arrival_key_.topic != topic) arrival_key_.topic.assign(topic);
    arrival_key_.queue_id = id;
    deps_.on_arrival({.queue = arrival_key_,
                      .queue_offset = first + (result->message_count - 1),
                      .log_offset = record.log_offset,
                      .tags_code = result->tags_code,
                      .store_time = record.store_time,
                      .properties = record.properties,
                      .body_crc = record.body_crc,
                      .born_host = record.born_host,
                      .batch = IsInnerBatch(record.sys_flag),
                      .packed_tags_codes = result->packed_tags_codes});
  };
  if (result->entered_queue) announce(record.topic, record.queue_id, record.queue_offset);
  for (const LightQueuePosition& position : result->lmq_positions)
    announce(position.queue, 0, position.offset);
  return {};
}

}  // namespace orbitmq::store
