// SPDX-License-Identifier: Apache-2.0
#include "client/push/handovers.h"

#include <memory>
#include <span>
#include <utility>

#include "client/message/received_rep.h"

namespace orbitmq::client {

void Handovers::Begin(const QueuePtr& queue, ConsumePool& pool,
                      std::span<const ReceivedMessage> unsubmitted) {
  if (!queue->claim()->held() || !queue->start_offset_resolved() || queue->dropped())
    return member_.queues().Remove(queue);
  const int64_t submitted_end =
      unsubmitted.empty() ? queue->window().next_read_offset() : unsubmitted.front().queue_offset();
  const int64_t end_offset = pool.SkipQueued(queue->queue(), queue->serial()).value_or(submitted_end);
  if (queue->commit_point() >= end_offset) return member_.queues().Remove(queue);
  Handover& handover = handovers_[queue->serial()];
  handover.queue = queue;
  handover.end_offset = end_offset;
  handover.deadline = member_.instance().Now() + kHandoverTimeMax;
  handover.timer = member_.instance().loop().PostAt(handover.deadline, [this] { Advance(); });
  // Apache's clients do not wait for a claim. Give them the current offset, and never undo their progress.
  Commit(handover, [this] { Advance(); });
  queue->Disown();
}

void Handovers::Advance() {
  if (handovers_.empty() || member_.phase() >= MemberPhase::kClosing) return;
  for (auto& [serial, handover] : handovers_) {
    const ConsumerQueue& queue = *handover.queue;
    const bool calls_running = !queue.dropped() && queue.commit_point() < handover.end_offset;
    if (handover.committing || (calls_running && member_.instance().Now() < handover.deadline)) continue;
    if (calls_running) {
      member_.log().Warn(
          "releasing a queue whose messages are still being processed; they will be redelivered",
          {{"queue", QueueToString(queue.queue())}, {"offset", queue.commit_point()}});
    }
    Commit(handover, [this, key = serial] {
      const QueuePtr released = std::move(handovers_.extract(key).mapped().queue);
      released->Drop();  // Keeps Remove from committing again.
      member_.queues().Remove(released);
    });
  }
}

void Handovers::Commit(Handover& handover, Task then) {
  handover.committing = true;
  handover.queue->Persist([weak = std::weak_ptr(member_.SharedPtrTo(this)), &handover,
                           then = std::move(then)](const Result<Done>&) mutable {
    const auto self = weak.lock();
    if (!self) return;
    // Deferred because Persist may complete synchronously.
    self->member_.instance().loop().Post([self, &handover, then = std::move(then)]() mutable {
      handover.committing = false;
      if (self->member_.phase() < MemberPhase::kClosing) then();
    });
  });
}

void Handovers::Close() {
  for (auto& [serial, handover] : handovers_) handover.timer.Cancel();
}

}  // namespace orbitmq::client
