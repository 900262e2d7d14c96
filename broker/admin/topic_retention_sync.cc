// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/topic_retention_sync.h"

#include <chrono>

#include "common/message/names.h"
#include "remoting/protocol/operations/topic_retention.h"

namespace orbitmq::broker {
namespace {

// How long a replica that cannot reach a master postpones the deletion of expired segments.
constexpr Duration kCurrentTopicTableTimeout = std::chrono::minutes(10);

}  // namespace

TopicRetentionSync::TopicRetentionSync(Clock& clock, const TopicTable& topics,
                                       store::TopicRetention& retention)
    : clock_(clock),
      topics_(topics),
      retention_(retention),
      trust_saved_table_at_(clock.Monotonic() + kCurrentTopicTableTimeout) {
  retention_.Start(Times());
}

void TopicRetentionSync::Poll(Table table) {
  if (changed_.exchange(false)) retention_.SetTimes(Times());
  if (table == Table::kCurrent || clock_.Monotonic() >= trust_saved_table_at_) retention_.ConfirmTimes();
}

store::TopicRetentionTimes TopicRetentionSync::Times() const {
  store::TopicRetentionTimes times;
  for (const TopicRef& topic : topics_.List()) {
    const auto time = proto::ReserveTimeOf(topic->config);
    // System topics contain pending timers and transactions, which must not be hidden from their services.
    if (time && !IsSystemTopic(topic->config.topic_name)) times.emplace(topic->config.topic_name, *time);
  }
  return times;
}

}  // namespace orbitmq::broker
