// SPDX-License-Identifier: Apache-2.0
#include "client/pull/poll_buffer.h"

#include <algorithm>
#include <utility>

namespace orbitmq::client {

template <class Change>
bool PollBuffer::UpdateQueue(const MessageQueue& queue, Change change) {
  {
    const MutexLock lock(mutex_);
    const auto found = queues_.find(queue);
    if (found == queues_.end()) return false;
    QueueState& state = found->second;
    const bool was_ready = state.ready();
    change(state);
    if (state.ready() && !was_ready) ready_.push_back(&state);
    if (!state.ready() && was_ready) std::erase(ready_, &state);
    WakeIfReady();
  }
  changed_.NotifyOne();
  return true;
}

void PollBuffer::Add(const MessageQueue& queue, Notify notify) {
  const MutexLock lock(mutex_);
  ORBITMQ_DCHECK(!queues_.contains(queue), "a queue is removed before it is assigned again");
  queues_.emplace(queue, QueueState{.queue = queue, .notify = notify});
  if (notify == Notify::kYes) unreported_assignments_.insert(queue);
  WakeIfReady();
  changed_.NotifyOne();
}

void PollBuffer::Put(const MessageQueue& queue, std::vector<ReceivedMessage> messages, MonoTime linger_end) {
  UpdateQueue(queue, [&](QueueState& state) {
    for (ReceivedMessage& message : messages) state.buffered.push_back({std::move(message), linger_end});
  });
}

MonoTime PollBuffer::EndLingering(MonoTime now) {
  const MutexLock lock(mutex_);
  lingered_until_ = now;
  MonoTime next = kNever;
  for (const auto& [queue, state] : queues_) {
    const auto waiting = std::ranges::upper_bound(state.buffered, now, {}, &Buffered::linger_end);
    if (waiting != state.buffered.end()) next = std::min(next, waiting->linger_end);
  }
  WakeIfReady();
  changed_.NotifyOne();
  return next;
}

void PollBuffer::OnFetchLimit(const MessageQueue& queue, size_t unfinished) {
  UpdateQueue(queue, [unfinished](QueueState& state) {
    state.at_fetch_limit = unfinished > 0 && state.buffered.size() == unfinished;
  });
}

void PollBuffer::Clear(QueueState& state) {
  state.buffered.clear();
  state.at_fetch_limit = false;
  std::erase_if(returned_ranges_,
                [&state](const ReturnedRange& returned) { return returned.state == &state; });
  progress_.finished_below.erase(state.queue);
  returned_ends_.erase(state.queue);
}

void PollBuffer::Discard(const MessageQueue& queue) {
  UpdateQueue(queue, [this](QueueState& state) ORBITMQ_REQUIRES(mutex_) { Clear(state); });
}

void PollBuffer::Move(const MessageQueue& queue) {
  UpdateQueue(queue, [this](QueueState& state) ORBITMQ_REQUIRES(mutex_) {
    Clear(state);
    if (!state.revoked) unreported_moves_.insert(state.queue);
  });
}

bool PollBuffer::HasUnreportedMove(const MessageQueue& queue) const {
  const MutexLock lock(mutex_);
  return unreported_moves_.contains(queue);
}

PollBuffer::ReturnedEnds PollBuffer::returned_ends() const {
  const MutexLock lock(mutex_);
  return returned_ends_;
}

bool PollBuffer::Revoke(const MessageQueue& queue) {
  bool will_notify = false;
  UpdateQueue(queue, [&](QueueState& state) ORBITMQ_REQUIRES(mutex_) {
    state.revoked = true;
    unreported_moves_.erase(queue);
    will_notify = state.notify == Notify::kYes && unreported_assignments_.erase(queue) == 0;
    if (will_notify) unreported_revocations_.insert(queue);
  });
  return will_notify;
}

void PollBuffer::Remove(const MessageQueue& queue) {
  const MutexLock lock(mutex_);
  const auto found = queues_.find(queue);
  if (found == queues_.end()) return;
  Clear(found->second);
  std::erase(ready_, &found->second);
  queues_.erase(found);
  reported_revocations_.erase(queue);
}

void PollBuffer::PutError(Status error) {
  const MutexLock lock(mutex_);
  unreported_error_ = std::move(error);
  WakeIfReady();
  changed_.NotifyOne();
}

PollBuffer::Progress PollBuffer::TakeProgress() {
  const MutexLock lock(mutex_);
  loop_notified_ = false;
  return std::exchange(progress_, {});
}

std::optional<int64_t> PollBuffer::NextOffset(const MessageQueue& queue) const {
  const MutexLock lock(mutex_);
  const auto found = queues_.find(queue);
  if (found == queues_.end() || found->second.buffered.empty()) return std::nullopt;
  return found->second.buffered.front().message.queue_offset();
}

std::optional<int64_t> PollBuffer::DiscardIfPaused(const MessageQueue& queue) {
  std::optional<int64_t> first;
  UpdateQueue(queue, [&first](QueueState& state) {
    if (!state.paused || state.buffered.empty()) return;
    first = state.buffered.front().message.queue_offset();
    state.buffered.clear();
    state.at_fetch_limit = false;
  });
  return first;
}

bool PollBuffer::paused(const MessageQueue& queue) const {
  const MutexLock lock(mutex_);
  const auto found = queues_.find(queue);
  return found != queues_.end() && found->second.paused;
}

bool PollBuffer::HasBatch() const {
  size_t count = 0;
  for (const QueueState* state : ready_) {
    count += state->buffered.size();
    if (count >= messages_max_ || state->at_fetch_limit) return true;
    if (state->buffered.front().linger_end <= lingered_until_) return true;
  }
  return false;
}

bool PollBuffer::HasResult() const {
  return closed_ || HasBatch() || !unreported_assignments_.empty() || !unreported_revocations_.empty() ||
         !unreported_moves_.empty() || !unreported_error_.ok();
}

void PollBuffer::WakeIfReady() {
  if (wake_ && HasResult()) std::exchange(wake_, {})();
}

void PollBuffer::WakeWhenReady(Task wake) {
  const MutexLock lock(mutex_);
  wake_ = std::move(wake);
  WakeIfReady();
}

void PollBuffer::Wake() {
  const MutexLock lock(mutex_);
  if (wake_) std::exchange(wake_, {})();
}

void PollBuffer::CancelPoll() {
  const MutexLock lock(mutex_);
  polling_ = false;
}

void PollBuffer::BeginSeek(const MessageQueue& queue) {
  UpdateQueue(queue, [](QueueState& state) { ++state.seek_count; });
}

void PollBuffer::EndSeek(const MessageQueue& queue) {
  UpdateQueue(queue, [](QueueState& state) {
    // The queue may have been assigned after the seek began.
    if (state.seek_count > 0) --state.seek_count;
  });
}

void PollBuffer::FinishReturned() {
  const auto finishes = [](const ReturnedRange& returned) { return returned.state->seek_count == 0; };
  for (const ReturnedRange& returned : returned_ranges_) {
    if (finishes(returned)) progress_.finished_below[returned.state->queue] = returned.end_offset;
  }
  std::erase_if(returned_ranges_, finishes);
}

PollBuffer::ReturnedEnds PollBuffer::Finish() {
  const MutexLock lock(mutex_);
  FinishReturned();
  ReturnedEnds ends = returned_ends_;
  for (const auto& [queue, state] : queues_) {
    if (state.seek_count > 0) ends.erase(queue);
  }
  return ends;
}

Result<bool> PollBuffer::BeginPoll(size_t messages_max) {
  const MutexLock lock(mutex_);
  if (polling_) {
    return Status(StatusCode::kFailedPrecondition,
                  "another poll is already in progress; poll from one thread at a time, or use one consumer "
                  "per thread");
  }
  polling_ = true;
  messages_max_ = messages_max;
  if (returned_ranges_.empty() && reported_revocations_.empty()) return false;
  FinishReturned();
  progress_.released.merge(std::exchange(reported_revocations_, {}));
  if (loop_notified_) return false;
  loop_notified_ = true;
  return true;
}

Result<PollResult> PollBuffer::Take(Duration timeout) {
  const MutexLock lock(mutex_);
  ORBITMQ_DCHECK(polling_, "Take requires BeginPoll");
  if (timeout > Duration::zero())
    changed_.WaitFor(mutex_, timeout, [this]() ORBITMQ_REQUIRES(mutex_) { return HasResult(); });
  polling_ = false;
  if (closed_) return Status(StatusCode::kCancelled, "the buffer is closed");
  PollResult polled;
  // Report revocations first and separately, because the same queue may have been reassigned since.
  if (!unreported_revocations_.empty()) {
    polled.revoked.assign(unreported_revocations_.begin(), unreported_revocations_.end());
    reported_revocations_ = std::exchange(unreported_revocations_, {});
  } else if (!unreported_assignments_.empty()) {
    polled.assigned.assign(unreported_assignments_.begin(), unreported_assignments_.end());
    unreported_assignments_.clear();
  } else if (!unreported_moves_.empty()) {
    polled.moved.assign(unreported_moves_.begin(), unreported_moves_.end());
    unreported_moves_.clear();
  } else if (HasBatch()) {
    polled.messages = TakeMessages(messages_max_);
  } else if (!unreported_error_.ok()) {
    return std::exchange(unreported_error_, {});
  }
  return polled;
}

std::vector<ReceivedMessage> PollBuffer::TakeMessages(size_t count_max) {
  std::vector<ReceivedMessage> messages;
  if (!ready_.empty()) messages.reserve(std::min(count_max, ready_.front()->buffered.size()));
  while (!ready_.empty() && messages.size() < count_max) {
    QueueState* state = ready_.front();
    ready_.pop_front();
    state->at_fetch_limit = false;
    while (!state->buffered.empty() && messages.size() < count_max) {
      messages.push_back(std::move(state->buffered.front().message));
      state->buffered.pop_front();
    }
    returned_ranges_.push_back({state, messages.back().queue_offset() + 1});
    returned_ends_[state->queue] = returned_ranges_.back().end_offset;
    if (state->ready()) ready_.push_back(state);
  }
  return messages;
}

bool PollBuffer::Pause(const MessageQueue& queue) {
  return UpdateQueue(queue, [](QueueState& state) { state.paused = true; });
}

bool PollBuffer::Resume(const MessageQueue& queue) {
  return UpdateQueue(queue, [](QueueState& state) { state.paused = false; });
}

std::vector<MessageQueue> PollBuffer::Queues() const {
  const MutexLock lock(mutex_);
  std::vector<MessageQueue> queues;
  for (const auto& [queue, state] : queues_) {
    if (!state.revoked && !closed_) queues.push_back(queue);
  }
  return queues;
}

void PollBuffer::Close() {
  const MutexLock lock(mutex_);
  closed_ = true;
  WakeIfReady();
  changed_.NotifyOne();
}

}  // namespace orbitmq::client
