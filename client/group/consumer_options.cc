// SPDX-License-Identifier: Apache-2.0
#include "client/group/consumer_options.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "client/runtime/light_queue.h"
#include "client/runtime/option_ranges.h"
#include "common/base/strings.h"
#include "common/filter/message_filter.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

// Half of the default invisible time in pop mode.
constexpr Millis kConsumerLingerMax{30000};

template <class Options>
ConsumerSettings CommonSettings(const Options& options) {
  return {.group = options.group,
          .model = options.model,
          .consume_from = options.consume_from,
          .consume_timestamp = options.consume_timestamp,
          .untrimmed_queues_from_first = options.untrimmed_queues_from_first,
          .allocation = options.allocation,
          .pull_batch_size = options.pull_batch_size,
          .queue_messages_max = options.queue_messages_max,
          .queue_span_max = options.queue_span_max,
          .rebalance_interval = options.rebalance_interval,
          .batch_linger = options.batch_linger};
}

template <class Options>
Status CheckCommonOptions(std::string_view owner, const Options& options) {
  if (Status s = CheckConsumerGroup(owner, options.group); !s.ok()) return s;
  if (!options.offset_file.empty() && options.model != MessageModel::kBroadcasting) {
    return {StatusCode::kInvalidArgument,
            StrCat(owner,
                   "::offset_file requires kBroadcasting; with kClustering the broker stores the offsets")};
  }
  const Status& allocation = options.allocation.status();
  if (!allocation.ok()) return allocation.Annotate(StrCat(owner, "::allocation"));
  return CheckRanges(
      owner, {{"pull_batch_size", options.pull_batch_size, 1, 1024},
              {"queue_messages_max", options.queue_messages_max, 1, 65535},
              {"queue_span_max", options.queue_span_max, 1, 65535},
              {"rebalance_interval (ms)", options.rebalance_interval.count(), 1000, kTimeoutMax.count()},
              {"batch_linger (ms)", options.batch_linger.count(), 0, kConsumerLingerMax.count()}});
}

Status CheckParentTopic(const Subscription& subscription) {
  const std::string& parent = subscription.parent_topic;
  if (!IsLightQueue(subscription.topic)) {
    if (parent.empty()) return {};
    return {StatusCode::kInvalidArgument,
            StrCat("Subscription::parent_topic applies only to light message queues, whose names start with "
                   "%LMQ%; leave it empty for topic '",
                   subscription.topic, "'")};
  }
  if (parent.empty() || IsLightQueue(parent)) return MissingParentTopicError(subscription.topic);
  const Status name = CheckTopicName(parent);
  return name.ok() ? name : name.Annotate("Subscription::parent_topic");
}

}  // namespace

ConsumerSettings SettingsOf(const PushConsumerOptions& options, std::shared_ptr<OffsetFile> offset_file) {
  ConsumerSettings settings = CommonSettings(options);
  settings.locks_queues = options.ordered;
  settings.offset_file = std::move(offset_file);
  return settings;
}

ConsumerSettings SettingsOf(const PullConsumerOptions& options, std::shared_ptr<OffsetFile> offset_file) {
  ConsumerSettings settings = CommonSettings(options);
  settings.consume_type = proto::ConsumeType::kConsumeActively;
  settings.offset_file = std::move(offset_file);
  settings.auto_commit = options.auto_commit;
  return settings;
}

Subscription QualifySubscription(const Namespace& name_space, Subscription subscription) {
  subscription.topic = name_space.Qualify(std::move(subscription.topic));
  subscription.parent_topic = name_space.Qualify(std::move(subscription.parent_topic));
  return subscription;
}

Status CheckConsumerGroup(std::string_view owner, const std::string& name) {
  const Status group = CheckGroupName(name);
  if (!group.ok()) return group.Annotate(StrCat(owner, "::group"));
  if (name == names::kDefaultConsumerGroup) {
    return {StatusCode::kInvalidArgument,
            StrCat(owner, "::group must not be DEFAULT_CONSUMER; choose another name")};
  }
  return {};
}

Status CheckConsumerOptions(const PullConsumerOptions& options) {
  return CheckCommonOptions("PullConsumerOptions", options);
}

Status CheckConsumerOptions(const PushConsumerOptions& options) {
  if (Status s = CheckCommonOptions("PushConsumerOptions", options); !s.ok()) return s;
  for (const auto& [set, name] :
       {std::pair(options.ordered, "ordered"),
        std::pair(options.model == MessageModel::kBroadcasting, "kBroadcasting"),
        std::pair(options.consume_from == ConsumeFrom::kTimestamp, "kTimestamp"),
        std::pair(!options.untrimmed_queues_from_first, "untrimmed_queues_from_first = false")}) {
    if (!options.allow_pop || !set) continue;
    return {StatusCode::kInvalidArgument,
            StrCat("PushConsumerOptions::allow_pop cannot be combined with ", name)};
  }
  if (options.subscriptions.empty()) {
    return {StatusCode::kInvalidArgument,
            "PushConsumerOptions::subscriptions is empty; subscribe to at least one topic"};
  }
  // The invisible time of a lingering message is not renewed.
  if (options.allow_pop && options.batch_linger > std::max(options.pop_invisible_time / 2, Millis(0))) {
    return {StatusCode::kInvalidArgument,
            StrCat("PushConsumerOptions::batch_linger (ms) is ", options.batch_linger.count(),
                   "; with allow_pop it must be at most half of pop_invisible_time, which is ",
                   options.pop_invisible_time.count())};
  }
  constexpr int64_t kDayMillis = kTimeoutMax.count();
  return CheckRanges("PushConsumerOptions",
                     {{"consume_threads", options.consume_threads, 1, 1000},
                      {"consume_batch_size", options.consume_batch_size, 1, 1024},
                      {"reconsume_times_max", options.reconsume_times_max, -1, INT32_MAX},
                      {"ordered_pause (ms)", options.ordered_pause.count(), kOrderedPauseMin.count(),
                       kOrderedPauseMax.count()},
                      {"pop_invisible_time (ms)", options.pop_invisible_time.count(), 1000, kDayMillis},
                      {"consume_timeout (ms)", options.consume_timeout.count(), 1, 7 * kDayMillis},
                      {"shutdown_drain (ms)", options.shutdown_drain.count(), 0, kDayMillis}});
}

Result<SubscriptionData> ParseSubscription(const Subscription& subscription) {
  const Status topic = CheckTopicName(subscription.topic);
  if (!topic.ok()) return topic.Annotate("Subscription::topic");
  if (Status parent = CheckParentTopic(subscription); !parent.ok()) return parent;
  if (subscription.type == ExpressionType::kSql92) {
    const auto filter = NewFilter(subscription.topic, subscription.expression, kExpressionTypeSql92);
    if (!filter.ok()) return filter.status().Annotate("Subscription::expression");
    return BuildSubscription(subscription.topic, subscription.expression, kExpressionTypeSql92);
  }
  const bool all = Trim(subscription.expression) == kSubscribeAll;
  auto parsed = BuildSubscription(subscription.topic, all ? kSubscribeAll : subscription.expression);
  if (!parsed.ok()) return parsed.status().Annotate("Subscription::expression");
  // The Java client treats this as a literal tag "*", which matches no message.
  if (parsed->tags_set.contains(std::string(kSubscribeAll))) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("Subscription::expression \"", Printable(subscription.expression), "\" of topic '",
                         subscription.topic,
                         "' mixes \"*\" with other tags, where it matches nothing; use either \"*\" alone to "
                         "match every message, or only the tags"));
  }
  for (const std::string& tag : parsed->tags_set) {
    // Producers and brokers reject such a tag, so it can never match.
    if (Status valid = CheckProperty(property::kTags, tag); !valid.ok()) {
      return valid.Annotate("Subscription::expression");
    }
  }
  return parsed;
}

Result<std::vector<CheckedSubscription>> ParseSubscriptions(const std::vector<Subscription>& subscriptions) {
  std::vector<CheckedSubscription> all;
  for (const Subscription& subscription : subscriptions) {
    auto parsed = ParseSubscription(subscription);
    if (!parsed.ok()) return parsed.status();
    all.push_back({*std::move(parsed), subscription.parent_topic});
  }
  return all;
}

}  // namespace orbitmq::client
