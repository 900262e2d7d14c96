// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/runtime/name_space.h"
#include "common/filter/subscription.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/push_consumer.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"

namespace orbitmq::client {

class OffsetFile;

// Same limits as the Java client.
inline constexpr Millis kOrderedPauseMin{10};
inline constexpr Millis kOrderedPauseMax{30000};

// Options shared by all consumer types. See PushConsumerOptions.
struct ConsumerSettings {
  std::string group{};
  proto::ConsumeType consume_type = proto::ConsumeType::kConsumePassively;
  bool auto_commit = true;    // See PullConsumerOptions.
  bool locks_queues = false;  // An ordered push consumer, which needs no QueueClaim.
  MessageModel model = MessageModel::kClustering;
  ConsumeFrom consume_from = ConsumeFrom::kLastOffset;
  std::optional<WallTime> consume_timestamp{};
  bool untrimmed_queues_from_first = true;
  Allocation allocation{};
  int pull_batch_size = 32;
  int32_t queue_messages_max = 1000;
  int32_t queue_span_max = 2000;
  Millis rebalance_interval{20000};
  Millis batch_linger{0};
  std::shared_ptr<OffsetFile> offset_file{};  // Already open; null if there is none.
};

ConsumerSettings SettingsOf(const PullConsumerOptions& options, std::shared_ptr<OffsetFile> offset_file);
ConsumerSettings SettingsOf(const PushConsumerOptions& options, std::shared_ptr<OffsetFile> offset_file);

// Qualifies the group and the subscriptions with the namespace. Call before the options are checked.
Subscription QualifySubscription(const Namespace& name_space, Subscription subscription);
template <class Options>
Status ApplyNamespace(Options& options) {
  if (Status named = Namespace::Check(options.client.name_space); !named.ok()) return named;
  const Namespace name_space(options.client.name_space);
  options.group = name_space.Qualify(options.group);
  for (Subscription& wanted : options.subscriptions) wanted = QualifySubscription(name_space, wanted);
  return {};
}

// These return kInvalidArgument with the name of the option and its allowed range.
Status CheckConsumerGroup(std::string_view owner, const std::string& name);
Status CheckConsumerOptions(const PullConsumerOptions& options);
Status CheckConsumerOptions(const PushConsumerOptions& options);
Result<SubscriptionData> ParseSubscription(const Subscription& subscription);

struct CheckedSubscription {
  SubscriptionData data;       // Sent to brokers.
  std::string parent_topic{};  // See Subscription.
};
Result<std::vector<CheckedSubscription>> ParseSubscriptions(const std::vector<Subscription>& subscriptions);

}  // namespace orbitmq::client
