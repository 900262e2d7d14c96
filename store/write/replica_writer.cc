// SPDX-License-Identifier: Apache-2.0
#include "store/write/replica_writer.h"

#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "store/log/padding.h"

namespace orbitmq::store {
namespace {

// Bytes written per step before yielding to the executor's other tasks.
constexpr size_t kWriteStepBytes = size_t{4} << 20;
// A larger chunk is part of a stream: the log executor writes it while the caller reads the next one.
constexpr size_t kInlineWriteBytesMax = size_t{32} << 10;

bool EndsWithPadding(const ReplicaChunk& chunk) {
  const int64_t last = chunk.last_record - chunk.begin;
  if (last < 0 || last >= std::ssize(chunk.bytes)) return false;
  const auto record =
      DecodeMessage(std::string_view(chunk.bytes).substr(static_cast<size_t>(last)), BodyCheck::kTrust);
  return record.ok() && IsPadding(*record);
}

}  // namespace

ReplicaWriter::ReplicaWriter(Dependencies deps)
    : deps_(std::move(deps)), step_task_(deps_.log_executor, [this] { return Step(); }) {}

void ReplicaWriter::Push(ReplicaChunk chunk, Completion<LogOffset> done) {
  const bool write_inline = idle() && chunk.bytes.size() <= kInlineWriteBytesMax;
  {
    const MutexLock lock(mutex_);
    incoming_.push_back({std::move(chunk), std::move(done)});
    pending_count_.fetch_add(1, std::memory_order_acq_rel);
  }
  if (!write_inline || Step() == Progress::kMore) step_task_.Signal();
}

void ReplicaWriter::FailAll(const Status& why) {
  std::deque<Pending> all;
  {
    const MutexLock lock(mutex_);
    all.swap(incoming_);
    ++fail_all_count_;
  }
  pending_count_.fetch_sub(static_cast<int64_t>(all.size()), std::memory_order_acq_rel);
  for (Pending& pending : all) pending.done(why);
}

bool ReplicaWriter::BeginWriting() {
  const MutexLock lock(mutex_);
  contended_ = writing_;
  return !std::exchange(writing_, true);
}

bool ReplicaWriter::EndWriting() {
  const MutexLock lock(mutex_);
  writing_ = false;
  return std::exchange(contended_, false);
}

// Writes all queued chunks together, so that one sync covers them. A follower that synced each chunk would
// fall behind its leader.
Progress ReplicaWriter::Step() {
  if (!BeginWriting()) return Progress::kIdle;
  size_t written = 0;
  bool blocked = false;
  while (written < kWriteStepBytes && !blocked) {
    Pending pending;
    uint64_t failed = 0;
    {
      const MutexLock lock(mutex_);
      if (incoming_.empty()) break;
      pending = std::move(incoming_.front());
      incoming_.pop_front();
      failed = fail_all_count_;
    }
    const size_t bytes = pending.chunk.bytes.size();
    blocked = !Write(pending);
    if (!blocked) written += bytes;
    if (blocked && Requeue(pending, failed)) break;
    pending_count_.fetch_sub(1, std::memory_order_acq_rel);
  }
  if (written > 0) deps_.on_appended();
  const bool contended = EndWriting();
  return written >= kWriteStepBytes || contended ? Progress::kMore : Progress::kIdle;
}

// Fails the chunk and returns false if FailAll was called during the write attempt.
bool ReplicaWriter::Requeue(Pending& pending, uint64_t failed) {
  {
    const MutexLock lock(mutex_);
    if (failed == fail_all_count_) {
      incoming_.push_front(std::move(pending));
      return true;
    }
  }
  pending.done(Status(StatusCode::kCancelled, "the pending replicated write was cancelled"));
  return false;
}

bool ReplicaWriter::Write(Pending& pending) {
  CommitLog& log = deps_.commit_log;
  const ReplicaChunk& chunk = pending.chunk;
  if (deps_.write_state.failed()) {
    pending.done(deps_.write_state.failure());
    return true;
  }
  // The disk thresholds do not apply here; see DiskBudget.
  if (deps_.write_state.rejected_by_system()) return false;
  if (BugInjected(Bug::kSlaveAppliesDiskLimit) && deps_.write_state.paused()) return false;
  if (chunk.begin != log.appended()) {
    pending.done(Status(StatusCode::kInvalidArgument,
                        StrCat("a chunk for log offset ", chunk.begin.value,
                               " does not start at the log end ", log.appended().value)));
    return true;
  }
  if (log.visible() - log.dispatched() > deps_.options.dispatch_behind_bytes_max) return false;
  auto active = log.active();
  if (chunk.begin == active->end()) {
    if (!log.Roll()) {
      deps_.on_need_segment();
      return false;
    }
    deps_.on_need_segment();
    active = log.active();
  }
  const LogOffset end = chunk.begin + static_cast<int64_t>(chunk.bytes.size());
  if (end > active->end()) {
    pending.done(
        Status(StatusCode::kInvalidArgument,
               StrCat("a chunk up to log offset ", end.value, " does not fit its file, which ends at ",
                      active->end().value, " (mappedFileSizeCommitLog must match the master's)")));
    return true;
  }
  const std::string_view pieces[] = {chunk.bytes};
  if (Status s = EndsWithPadding(chunk) ? active->WriteSparse(chunk.begin, chunk.bytes)
                                        : active->Write(chunk.begin, pieces);
      !s.ok()) {
    deps_.log.Error("append to the commit log failed",
                    {{"status", s.ToString()}, {"log_offset", chunk.begin.value}});
    if (s.code() == StatusCode::kResourceExhausted) {
      // No need to zero the range: the same bytes are written to the same offset once there is space.
      deps_.write_state.Pause(s);
      return false;
    }
    deps_.write_state.Fail(s);
    pending.done(s);
    return true;
  }
  log.AdvanceAppended(end);
  pending.done(end);
  return true;
}

}  // namespace orbitmq::store
