// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <span>

#include "client/group/group_member.h"
#include "client/runtime/consume_pool.h"

namespace orbitmq::client {

// Releases the revoked queues of an unordered push consumer. If the queue's next owner may be waiting for
// this member's claim, the listener calls that are already running get time to finish, so that it need not
// repeat them (decision 0184).
//
// Threads: owned by the loop. Must have the same owner as the GroupMember.
class Handovers final {
 public:
  explicit Handovers(GroupMember& member) : member_(member) {}

  // See GroupConsumer::Release. `unsubmitted` are the queue's last messages, which the pool never received.
  void Begin(const QueuePtr& queue, ConsumePool& pool, std::span<const ReceivedMessage> unsubmitted);
  // Call when messages may have finished.
  void Advance();
  // Leaves the remaining queues to GroupMember::Close.
  void Close();

 private:
  struct Handover {
    QueuePtr queue{};
    int64_t end_offset = 0;  // The listener has been called for every message below this offset.
    MonoTime deadline{};
    Timer timer{};
    bool committing = false;
  };
  // Commits the queue's offset, and then runs `then` in a task of its own unless the member has closed.
  void Commit(Handover& handover, Task then);

  GroupMember& member_;
  std::map<uint64_t, Handover> handovers_;  // Keyed by ConsumerQueue::serial().
};

}  // namespace orbitmq::client
