// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <string_view>
#include <vector>

#include "broker/elected_durability/topic_commands.h"
#include "broker/metadata/topic_table.h"
#include "common/base/clock.h"
#include "store/api/topic_retention.h"

namespace orbitmq::broker {

// Whether these changes raise the reserve.time of `topic`, which is null if it is new, so that it holds the
// log beyond fileReservedTime even on a full disk.
bool HoldsLogLonger(const BrokerOptions& options, const TopicRef& topic, std::string_view attribute_changes);

// Passes the topics' reserve.time attributes to the store, on masters and on slaves. On an elected
// master, it also writes the records that hide expired messages on all replicas.
//
// Threads: TopicsChanged on any thread; Poll on one executor.
class TopicRetentionSync final {
 public:
  // Blocks; see store::TopicRetention::Start.
  TopicRetentionSync(Clock& clock, const TopicTable& topics, store::TopicRetention& retention);

  void TopicsChanged() { changed_.store(true); }

  struct Role {
    // A replica's saved table may lack the changes that were made while the replica was down.
    bool table_is_current = false;
    TopicCommands* commands = nullptr;  // Null unless this broker is an elected master.
  };
  // Call every second. Polling coalesces changes, each of which would cost a pass over all topics.
  void Poll(const Role& role);

 private:
  store::TopicRetentionTimes Times() const;
  void Expire(TopicCommands& commands, const std::vector<store::ExpiredMessages>& proposals);

  Clock& clock_;
  const TopicTable& topics_;
  store::TopicRetention& retention_;
  const MonoTime trust_saved_table_at_;
  std::atomic<bool> changed_{true};
  std::atomic<int> commands_in_flight_{0};
};

}  // namespace orbitmq::broker
