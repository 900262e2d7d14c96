// SPDX-License-Identifier: Apache-2.0
#include "store/write/write_path.h"

#include <algorithm>
#include <utility>

namespace orbitmq::store {

WritePath::WritePath(Dependencies deps)
    : deps_(std::move(deps)),
      follower_(deps_.options.follower),
      acks_(deps_.options),
      waiters_([this](std::vector<CommitWaiters::Waiter>& flushed) { acks_.Add(flushed); }),
      writer_({deps_.env.clock(), deps_.env.log(), deps_.commit_log, waiters_, acks_, deps_.write_state,
               deps_.options}),
      append_queue_({deps_.env.clock(), *deps_.executors.log, deps_.executors.expiry, deps_.commit_log,
                     writer_, deps_.write_state, stages_, deps_.options, [this] { OnAppended(); },
                     [this] { RequestSpareSegment(); }}),
      replica_writer_({*deps_.executors.log, deps_.env.log(), deps_.commit_log, deps_.write_state,
                       deps_.options, [this] { OnAppended(); }, [this] { RequestSpareSegment(); }}),
      flusher_({deps_.env.clock(), deps_.env.log(), deps_.executors.sync, deps_.env.files(), deps_.commit_log,
                waiters_, deps_.write_state,
                deps_.options.flush_mode == FlushMode::kSync ? &stages_ : nullptr, deps_.options,
                [this](int64_t bytes) { OnFlushed(bytes); }}) {}

void WritePath::FailAllPending() {
  waiters_.FailAll(Status(StatusCode::kUnknown, "the store was closed before the record was synced"));
  acks_.FailAll(Status(StatusCode::kUnknown, "the store was closed before the record was replicated"));
  replica_writer_.FailAll(Status(StatusCode::kCancelled, "the store was closed"));
}

void WritePath::Append(AppendRequest&& request) {
  if (role() == LogRole::kFollower) {
    request.done(AppendQueue::FollowerRejection());
    return;
  }
  if (Status s = acks_.CheckInSyncReplicas(request); !s.ok()) {
    request.done(s);
    return;
  }
  append_queue_.Push(std::move(request));
}

void WritePath::Signal() {
  append_queue_.Signal();
  replica_writer_.Signal();
}

void WritePath::OnDispatched() {
  append_queue_.OnDispatched();
  if (!replica_writer_.idle()) replica_writer_.Signal();
}

void WritePath::OnAppended() {
  flusher_.SignalAppended();
  deps_.on_appended();
  if (HasWaiters() && !expiry_armed_.exchange(true)) {
    (void)deps_.executors.expiry.Post([this] { ArmExpiry(); });
  }
}

// Prepares blocks after the acknowledgements, so that the disk writes them while the senders are busy. Under
// SYNC_FLUSH this is the log executor, so LogWriter cannot run meanwhile.
void WritePath::OnFlushed(int64_t bytes) {
  deps_.on_flushed();
  if (deps_.options.flush_mode != FlushMode::kSync || !deps_.write_state.Check().ok()) return;
  if (!preparer_.CountSync(bytes)) return;
  replica_writer_.IfNotWriting([this] {
    if (const Status prepared = preparer_.Prepare(); !prepared.ok()) deps_.write_state.Fail(prepared);
  });
}

// Uses one timer for all waiters, because nearly all of them complete long before it fires.
void WritePath::ArmExpiry() {
  const MonoTime now = deps_.env.clock().Monotonic();
  // Later records may have to wait for replicas, even if the present ones do not.
  MonoTime when = now + std::min<Duration>(deps_.options.sync_flush_timeout, deps_.options.replica_timeout);
  for (const auto& deadline : {waiters_.next_deadline(), acks_.next_deadline()}) {
    if (deadline) when = std::min(when, *deadline);
  }
  expiry_timer_ = deps_.executors.expiry.PostAt(when, [this] { ExpireWaiters(); });
}

void WritePath::ExpireWaiters() {
  waiters_.Expire(deps_.env.clock().Monotonic(), deps_.options.sync_flush_timeout);
  acks_.Expire(deps_.env.clock().Monotonic());
  expiry_armed_.store(false);
  // Check after clearing the flag: a later append arms the timer itself.
  if (HasWaiters() && !expiry_armed_.exchange(true)) ArmExpiry();
}

void WritePath::RequestSpareSegment() {
  if (preparing_spare_.exchange(true)) return;
  (void)deps_.executors.disk->Post([this] { PrepareSpareSegment(); });
}

void WritePath::PrepareSpareSegment() {
  const Status status = deps_.commit_log.PrepareSpareSegment();
  preparing_spare_.store(false);
  deps_.commit_log.UnmapOldSegments();
  if (!status.ok()) {
    deps_.env.log().Error("cannot create the next commit log file", {{"status", status.ToString()}});
    if (status.code() != StatusCode::kResourceExhausted) {
      deps_.write_state.Fail(status);
    } else if (append_queue_.waits_for_segment() || !replica_writer_.idle()) {
      deps_.write_state.Pause(
          status);  // Otherwise the active segment still has space, so there is time to retry.
    }
  }
  Signal();
}

void WritePath::LoadQueueOffsets() {
  QueueOffsets& offsets = writer_.offsets();
  offsets.Clear();
  for (const auto& queue : deps_.queues.All()) {
    offsets.Set(queue->key(), queue->range().max);
    offsets.SetLogEnd(queue->topic(), queue->end_log_offset());
  }
}

void WritePath::BecomeFollower() {
  follower_.store(true, std::memory_order_release);
  append_queue_.Close();
}

void WritePath::BecomeLeader() {
  LoadQueueOffsets();
  ResumeLeading();
}

void WritePath::ResumeLeading() {
  append_queue_.Open();
  follower_.store(false, std::memory_order_release);
}

void WritePath::AddStats(MessageStore::Stats& stats) const {
  stats.append_count = writer_.append_count();
  stats.append_bytes = writer_.append_bytes();
  stats.append_us_max = writer_.append_us_max();
  stats.append_queue_bytes = append_queue_.bytes();
  stats.append_rejected = append_queue_.rejected_count();
  stats.append_rejected_full = append_queue_.rejected_full_count();
  // A follower's writer knows only the queues of its last term.
  const bool follower = follower_.load(std::memory_order_acquire);
  stats.topics_and_light_queues =
      static_cast<int64_t>(follower ? deps_.queues.TopicCount() : writer_.topic_count());
  stats.segment_waits = append_queue_.segment_waits();
  stats.flush_count = flusher_.flush_count();
}

}  // namespace orbitmq::store
