// SPDX-License-Identifier: Apache-2.0
#include "store/write/append_queue.h"

#include <algorithm>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "store/api/limits.h"

namespace orbitmq::store {
namespace {

// A batch vector with a larger capacity is freed after use.
constexpr size_t kKeptCapacity = 4096;

int64_t BytesOf(const AppendRequest& pending) { return static_cast<int64_t>(pending.draft.bytes.size()); }

int64_t MillisOf(Duration span) { return std::chrono::duration_cast<Millis>(span).count(); }

}  // namespace

AppendQueue::AppendQueue(Dependencies deps)
    : deps_(std::move(deps)),
      closed_(deps_.options.follower),
      step_task_(deps_.log_executor, [this] { return Step(); }) {}

void AppendQueue::Close() {
  const MutexLock lock(mutex_);
  closed_ = true;
}

void AppendQueue::Open() {
  const MutexLock lock(mutex_);
  closed_ = false;
}

Status AppendQueue::FollowerRejection() {
  return Status(StatusCode::kUnavailable, "message store is slave mode, so putMessage is forbidden")
      .WithPersisted(Persisted::kNo);
}

void AppendQueue::Push(AppendRequest&& request) {
  if (Status s = deps_.write_state.Check(request.disk_budget); !s.ok()) {
    request.done(s);
    return;
  }
  const auto bytes = static_cast<int64_t>(request.draft.bytes.size());
  if (bytes + kFillerHeaderBytes > deps_.options.segment_bytes) {
    request.done(Status(StatusCode::kInvalidArgument,
                        StrCat("a record or batch of ", bytes, " bytes does not fit a log file of ",
                               deps_.options.segment_bytes, " bytes (mappedFileSizeCommitLog)")));
    return;
  }
  const MonoTime now = deps_.clock.Monotonic();
  request.queued_at = now;
  MonoTime oldest = oldest_in_batch_.load(std::memory_order_relaxed);
  bool accepted = false;
  bool first = false;
  bool closed = false;
  {
    const MutexLock lock(mutex_);
    closed = closed_;
    first = incoming_.empty();
    if (!first) oldest = std::min(oldest, incoming_.front().queued_at);
    const int64_t queued_bytes = bytes_.load(std::memory_order_relaxed);
    const bool has_capacity =
        queued_bytes == 0 || queued_bytes + bytes <= deps_.options.append_queue_bytes_max;
    const bool within_age_limit = oldest == kNever || now - oldest <= AgeLimit();
    accepted =
        !closed && has_capacity && within_age_limit &&
        pending_count_.load(std::memory_order_relaxed) < static_cast<int64_t>(limits::kAppendQueueCountMax);
    if (!has_capacity) rejected_full_count_.fetch_add(1, std::memory_order_relaxed);
    if (accepted) {
      pending_count_.fetch_add(1, std::memory_order_acq_rel);
      bytes_.fetch_add(bytes, std::memory_order_relaxed);
      incoming_.push_back(std::move(request));
    }
  }
  if (closed) return request.done(FollowerRejection());
  if (!accepted) {
    Reject(request, std::min(oldest, now), now);
    if (!expiry_check_posted_.exchange(true))
      (void)deps_.expiry_executor.Post([this] { RejectExpiredIncoming(); });
    return;
  }
  // Only the append that finds the queue empty wakes the log executor, which then drains the queue.
  if (first) step_task_.Signal();
}

Duration AppendQueue::AgeLimit() const {
  const double by_bytes = static_cast<double>(bytes()) /
                          static_cast<double>(std::max<int64_t>(1, deps_.options.append_queue_bytes_max));
  const double by_count = static_cast<double>(pending_count_.load(std::memory_order_relaxed)) /
                          static_cast<double>(limits::kAppendQueueCountMax);
  const double free_fraction = 1.0 - std::min(1.0, std::max(by_bytes, by_count));
  const double factor = 1.0 + (kEmptyQueueAgeFactor - 1) * free_fraction;
  return Duration(
      static_cast<int64_t>(static_cast<double>(deps_.options.append_queue_age_max.count()) * factor));
}

void AppendQueue::Reject(AppendRequest& pending, MonoTime oldest, MonoTime now) {
  rejected_count_.fetch_add(1, std::memory_order_relaxed);
  const StageTracker::StageDuration slow = deps_.stages.Slowest(oldest, now);
  const int64_t waited_ms = MillisOf(now - oldest);
  // The bracketed prefixes are Apache's: operators search for them, while clients check for response code 2.
  const Duration limit = AgeLimit();
  const bool old = now - oldest > limit;
  const std::string_view prefix =
      old ? "[TIMEOUT_CLEAN_QUEUE]broker busy, start flow control for a while, period in queue: "
          : "[OVERLOAD]system busy, start flow control for a while, period in queue: ";
  const std::string text = StrCat(
      prefix, waited_ms, "ms, size of queue: ", pending_count_.load(std::memory_order_relaxed),
      ", bytes in queue: ", bytes(), ", slow stage: ", NameOf(slow.stage), " for ", MillisOf(slow.took),
      "ms (limits: ", MillisOf(limit), "ms, ", limits::kAppendQueueCountMax, " messages, ",
      deps_.options.append_queue_bytes_max, " bytes); see waitTimeMillsInSendQueue and maxAppendQueueBytes");
  pending.done(Status(StatusCode::kBusy, text).WithReason(Reason::kFlowControl));
}

void AppendQueue::RemoveFromCounts(std::span<const AppendRequest> removed) {
  int64_t bytes = 0;
  for (const AppendRequest& pending : removed) bytes += BytesOf(pending);
  bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  pending_count_.fetch_sub(static_cast<int64_t>(removed.size()), std::memory_order_acq_rel);
}

void AppendQueue::PublishOldestQueuedTime() {
  oldest_in_batch_.store(next_ < batch_.size() ? batch_[next_].queued_at : kNever, std::memory_order_relaxed);
}

// True while dispatch lags so far that records would be evicted from the page cache before being dispatched.
bool AppendQueue::BlockedByDispatchLag() {
  const auto behind = [this] {
    return deps_.commit_log.visible() - deps_.commit_log.dispatched() >
           deps_.options.dispatch_behind_bytes_max;
  };
  if (!behind()) {
    blocked_by_dispatch_lag_.store(false);
    return false;
  }
  // Set before the second check: a dispatcher that catches up in between sees the flag and signals.
  blocked_by_dispatch_lag_.store(true);
  return behind();
}

void AppendQueue::RejectExpiredInBatch(MonoTime now) {
  const Duration limit = deps_.options.append_queue_age_max * kExpiryAgeFactor;
  const size_t begin = next_;
  while (next_ < batch_.size() && now - batch_[next_].queued_at > limit) {
    Reject(batch_[next_], batch_[next_].queued_at, now);
    ++next_;
  }
  RemoveFromCounts(std::span(batch_).subspan(begin, next_ - begin));
}

void AppendQueue::RejectExpiredIncoming() {
  expiry_check_posted_.store(false);
  std::vector<AppendRequest> expired;
  const MonoTime now = deps_.clock.Monotonic();
  const Duration limit = deps_.options.append_queue_age_max * kExpiryAgeFactor;
  {
    const MutexLock lock(mutex_);
    const auto end = std::find_if(incoming_.begin(), incoming_.end(), [&](const AppendRequest& pending) {
      return now - pending.queued_at <= limit;
    });
    expired.assign(std::make_move_iterator(incoming_.begin()), std::make_move_iterator(end));
    incoming_.erase(incoming_.begin(), end);
  }
  for (AppendRequest& pending : expired) Reject(pending, pending.queued_at, now);
  RemoveFromCounts(expired);
  // No signal is needed: any remaining appends were already signalled, and otherwise the next Push signals.
}

Progress AppendQueue::Step() {
  if (batch_.empty()) {
    const MutexLock lock(mutex_);
    batch_.swap(incoming_);
  }
  if (batch_.empty()) return Progress::kIdle;
  const MonoTime now = deps_.clock.Monotonic();
  PublishOldestQueuedTime();
  if (BlockedByDispatchLag()) {
    deps_.stages.Enter(AppendStage::kDispatch, now);
    return Progress::kIdle;
  }
  RejectExpiredInBatch(now);
  deps_.stages.Enter(AppendStage::kWrite, now);
  LogWriter::WriteResult written;
  // Under SYNC_FLUSH a sync follows each step, so a slow disk would otherwise take only one write per sync.
  do {
    written = deps_.writer.WriteSome(std::span(batch_).subspan(next_), now);
    RemoveFromCounts(std::span(batch_).subspan(next_, written.request_count));
    next_ += written.request_count;
    PublishOldestQueuedTime();
  } while (deps_.options.flush_mode == FlushMode::kSync && next_ < batch_.size() && !written.rolled &&
           written.outcome != LogWriter::Outcome::kNeedsSegment);
  const bool needs_segment = written.outcome == LogWriter::Outcome::kNeedsSegment;
  deps_.stages.Enter(needs_segment ? AppendStage::kDisk : AppendStage::kQueue, deps_.clock.Monotonic());
  deps_.on_appended();
  if (needs_segment && !waits_for_segment_.exchange(true))
    segment_waits_.fetch_add(1, std::memory_order_relaxed);
  if (needs_segment || written.rolled) deps_.on_need_segment();
  if (needs_segment) return Progress::kIdle;
  waits_for_segment_.store(false);
  if (next_ < batch_.size()) return Progress::kMore;
  batch_.clear();
  if (batch_.capacity() > kKeptCapacity) batch_ = std::vector<AppendRequest>();
  next_ = 0;
  const MutexLock lock(mutex_);
  return incoming_.empty() ? Progress::kIdle : Progress::kMore;
}

}  // namespace orbitmq::store
