// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/clients/client_table.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/topic_table.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Drains queues that an administrator has removed from a topic. They receive no new messages, but stay
// readable until every group on the topic, and at least one, has consumed them, or until their messages have
// expired. RemoveDrained derives its state from the tables on each call, so it survives restarts and
// failovers.
//
// Threads: any. Only a master may call RemoveDrained, because a slave copies its topics from the master.
class DrainingQueues final {
 public:
  struct Dependencies {
    Env& env;
    TopicTable& topics;
    const ConsumerOffsets& offsets;
    const ClientTable& clients;
    store::QueueReader& queues;
  };
  explicit DrainingQueues(Dependencies deps)
      : deps_(deps), grace_period_end_(deps.env.clock().Monotonic() + kStartupGracePeriod) {}

  // Removes all draining queues that have no unread messages.
  void RemoveDrained();

 private:
  bool AnyUnread(const proto::TopicConfig& topic) const;

  // Non-empty queues are not removed for this long after startup: consumers are still reconnecting, and a
  // crash may have lost a group's first committed offsets.
  static constexpr Duration kStartupGracePeriod = std::chrono::minutes(1);
  Dependencies deps_;
  const MonoTime grace_period_end_;
};

}  // namespace orbitmq::broker
