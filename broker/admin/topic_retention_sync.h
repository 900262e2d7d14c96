// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>

#include "broker/metadata/topic_table.h"
#include "common/base/clock.h"
#include "store/api/topic_retention.h"

namespace orbitmq::broker {

// Passes the topics' reserve.time attributes to the store, on masters and on slaves.
//
// Threads: TopicsChanged on any thread; Poll on one executor.
class TopicRetentionSync final {
 public:
  // Hides the expired messages before it returns. Blocks.
  TopicRetentionSync(Clock& clock, const TopicTable& topics, store::TopicRetention& retention);

  void TopicsChanged() { changed_.store(true); }

  // A replica's saved table may lack the changes that were made while the replica was down.
  enum class Table : bool { kMayBeStale, kCurrent };
  // Call every second. Polling coalesces changes, each of which would cost a pass over all topics.
  void Poll(Table table);

 private:
  store::TopicRetentionTimes Times() const;

  Clock& clock_;
  const TopicTable& topics_;
  store::TopicRetention& retention_;
  const MonoTime trust_saved_table_at_;
  std::atomic<bool> changed_{true};
};

}  // namespace orbitmq::broker
