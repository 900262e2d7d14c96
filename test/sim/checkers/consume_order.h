// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "orbitmq/message_queue.h"
#include "test/sim/facts.h"

namespace orbitmq::sim {

// Watches the listeners of one ordered group. In each queue no two calls overlap, and each call gets the
// message after the last one that succeeded. After a fault a queue may go back, but it never skips a message.
class ConsumeOrderChecker final {
 public:
  explicit ConsumeOrderChecker(Findings& findings) : findings_(findings) {}

  void Begin(const std::string& member, const MessageQueue& queue, int64_t offset);
  void Succeed(const MessageQueue& queue);
  void Fail(const MessageQueue& queue) { queues_[queue].caller.clear(); }
  // Queues may go back from a fault until the group has settled.
  void OnFault() { may_repeat_ = true; }
  void OnSettled() { may_repeat_ = false; }

  int64_t Next(const MessageQueue& queue) { return queues_[queue].next; }
  int64_t repeat_count() const { return repeat_count_; }

 private:
  struct Progress {
    int64_t next = 0;
    std::string caller{};  // The member whose call runs.
  };
  Findings& findings_;
  std::map<MessageQueue, Progress> queues_;
  bool may_repeat_ = false;
  int64_t repeat_count_ = 0;
};

// What is wrong with the shares of a group that has settled; empty = each queue has exactly one member.
std::string FaultOfShares(const std::vector<MessageQueue>& queues,
                          const std::vector<std::vector<MessageQueue>>& shares);

}  // namespace orbitmq::sim
