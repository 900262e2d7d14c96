// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <vector>

#include "common/env/lifetime.h"
#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// An ordered SDK producer that sends bursts to a topic with a dedup.window and a quota on both replica
// groups. Some sends have a timeout that they can barely meet. It resumes blocked keys and sends their
// messages again. The messages of each key must be acknowledged and stored once, in order and without gaps.
//
// Threads: see GroupCluster.
class OrderedLoad final {
 public:
  // Creates the topic and starts sending.
  explicit OrderedLoad(GroupCluster& cluster);

  // Waits for all sends, and reads their queues. Call it while the cluster is healthy.
  void Check();

  int64_t resume_count() const { return resume_count_; }

 private:
  static constexpr uint32_t kKeyCount = 4;  // Message n has the key n % kKeyCount.
  struct Key {
    uint32_t sent_count = 0;
    uint32_t acked_count = 0;
    uint32_t checked_count = 0;
    MessageQueue queue;
    std::vector<Message> failed;
  };

  void SendBurst();
  void Send(Message message, Millis timeout);
  void OnOutcome(uint32_t number, orbitmq::SendOutcome outcome);
  void CheckQueue(ElectedGroup& group);

  GroupCluster& cluster_;
  ProducerNode* producer_ = nullptr;
  std::array<Key, kKeyCount> keys_;
  std::map<const ElectedGroup*, int64_t> read_to_;
  bool checking_ = false;
  int64_t resume_count_ = 0;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
