// SPDX-License-Identifier: Apache-2.0
#include "broker/lite/lite_admin.h"

#include <algorithm>
#include <map>
#include <vector>

#include "broker/service/lite_subscriber_view.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

void ReplySubscriptionsUnknown(net::ServerRequest& request) {
  ReplyError(request, proto::ResponseCode::kServiceNotAvailable,
             "only an active master knows the subscriptions to lite topics; retry on the master");
}

// Replies with the body that `build` returns on the pop executor.
template <class Build>
void ReplyFromSubscribers(MasterServices& services, net::ServerRequest request, Build build) {
  services.ReadLiteSubscribers(
      [request = std::move(request), build = std::move(build)](const LiteSubscriberView* view) mutable {
        if (view == nullptr) return ReplySubscriptionsUnknown(request);
        ReplyBody(request, proto::EncodeBody(build(*view)));
      });
}

int32_t ExpirationMinutes(const TopicRef& parent) {
  const auto minutes = parent == nullptr ? std::nullopt : proto::LiteExpirationOf(parent->config);
  return minutes ? static_cast<int32_t>(minutes->count()) : -1;
}

}  // namespace

TopicRef LiteAdmin::ParentOrReply(net::ServerRequest& request, const std::string& topic) const {
  TopicRef parent = deps_.topics.Find(topic);
  if (parent == nullptr) {
    ReplyError(request, proto::ResponseCode::kTopicNotExist,
               StrCat("topic ", Printable(topic), " does not exist on this broker"));
  } else if (!proto::IsLiteParent(parent->config) || !deps_.options.Get()->HasLightQueues()) {
    ReplyError(
        request, proto::ResponseCode::kInvalidParameter,
        StrCat("topic ", Printable(topic), " has no lite topics; they need message.type=LITE and enableLmq"));
    return nullptr;
  }
  return parent;
}

GroupRef LiteAdmin::LiteGroupOrReply(net::ServerRequest& request, const std::string& group) const {
  GroupRef config = deps_.groups.Find(group);
  if (config == nullptr) {
    ReplyError(request, proto::ResponseCode::kSubscriptionGroupNotExist,
               StrCat("group ", Printable(group), " does not exist on this broker"));
  } else if (const auto settings = proto::LiteSettingsOf(*config); !settings) {
    ReplyError(request, proto::ResponseCode::kInvalidParameter,
               StrCat("group ", Printable(group), " is not a lite group; it lacks the attribute ",
                      proto::lite_attribute::kBindTopic));
  } else if (ParentOrReply(request, settings->parent) != nullptr) {
    return config;
  }
  return nullptr;
}

int64_t LiteAdmin::StoredMs(const QueueKey& queue, int64_t offset) const {
  const auto stored = offset < 0 ? std::nullopt : deps_.store.StoreTimeAt(queue, QueueOffset{offset});
  return stored ? ToEpochMillis(*stored) : 0;
}

void LiteAdmin::GetBroker(net::ServerRequest request) {
  deps_.lag.WhenMeasured([this, request = std::move(request)]() mutable {
    const auto measured = deps_.lag.snapshot();
    proto::BrokerLiteReport report{
        .cq_table_size = deps_.limits.Used(Limit::kLightQueues),
        .current_lmq_num = measured->light_queues,
        .lite_subscription_count = deps_.limits.Used(Limit::kLiteSubscriptions),
        .max_lmq_num = std::min<int64_t>(deps_.limits[Limit::kLightQueues].capacity(), INT32_MAX),
        .offset_table_size = deps_.offsets.table().size(),
        .store_type = "default"};
    for (const auto& [name, parent] : measured->parents)
      report.topic_meta[name] = ExpirationMinutes(deps_.topics.Find(name));
    for (const auto& [name, sums] : measured->groups) {
      report.group_meta[sums.parent].insert(name);
      report.order_info_count += sums.summary.blocked_topics;
    }
    ReplyBody(request, proto::EncodeBody(report));
  });
}

void LiteAdmin::GetParent(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetParentTopicRequestHeader>(request);
  const TopicRef parent = header ? ParentOrReply(request, header->topic) : nullptr;
  if (parent == nullptr) return;
  deps_.lag.WhenMeasured([this, parent, request = std::move(request)]() mutable {
    const auto measured = deps_.lag.snapshot();
    proto::ParentTopicReport report{.lmq_num = measured->light_queues,
                                    .topic = parent->config.topic_name,
                                    .ttl = ExpirationMinutes(parent)};
    if (const auto found = measured->parents.find(report.topic); found != measured->parents.end())
      report.lite_topic_count = found->second.lite_topics;
    for (const auto& [name, sums] : measured->groups) {
      if (sums.parent == report.topic) report.groups.insert(name);
    }
    ReplyBody(request, proto::EncodeBody(report));
  });
}

void LiteAdmin::GetTopic(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetLiteTopicRequestHeader>(request);
  if (!header || ParentOrReply(request, header->parent_topic) == nullptr) return;
  if (const Status valid = CheckLiteTopicName(header->lite_topic); !valid.ok())
    return ReplyBadRequest(request, valid);
  const QueueKey queue{LiteQueueName(header->parent_topic, header->lite_topic), 0};
  proto::LiteTopicReport report{.lite_topic = header->lite_topic, .parent_topic = header->parent_topic};
  if (const auto range = deps_.store.Range(queue)) {
    report.sharding_to_broker = true;
    report.topic_offset = {StoredMs(queue, range->max.value - 1), range->max.value, range->min.value};
  }
  std::map<std::string, bool> is_wildcard;
  for (const GroupRef& group : deps_.groups.List()) {
    const auto settings = proto::LiteSettingsOf(*group);
    if (settings && settings->parent == report.parent_topic &&
        deps_.may_see_members(request, group->group_name))
      is_wildcard[group->group_name] = settings->wildcard;
  }
  ReplyFromSubscribers(deps_.services, std::move(request), [=](const LiteSubscriberView& view) mutable {
    for (const auto& [group, wildcard] : is_wildcard) {
      if (!wildcard) {
        for (std::string& id : view.ClientsOf(group, queue.topic))
          report.subscriber.push_back({std::move(id), group});
      } else if (view.IsOnline(group, report.parent_topic)) {
        report.subscriber.push_back({"*", group});
      }
    }
    return report;
  });
}

void LiteAdmin::ListTopics(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetLiteTopicsRequestHeader>(request);
  if (!header || ParentOrReply(request, header->topic) == nullptr) return;
  if (const Status valid = CheckLiteTopicName(header->prefix); !valid.ok() && !header->prefix.empty())
    return ReplyBadRequest(request, valid.Annotate("prefix"));
  const std::string prefix = LiteQueueName(header->topic, header->prefix);
  // The store starts after a name, and the prefix may itself be one. No name sorts between these two.
  std::string before_prefix = prefix + '\xff';
  --before_prefix[prefix.size() - 1];
  const std::string after = std::max(before_prefix, LiteQueueName(header->topic, header->after));
  const auto count = static_cast<size_t>(std::clamp(header->max_count, 1, proto::kLiteTopicsPerPageMax));
  proto::LiteTopicPage page;
  for (const store::LiteQueueState& queue : deps_.store.LiteQueuesAfter(after, count + 1)) {
    if (!queue.name->starts_with(prefix)) break;
    page.more = page.lite_topics.size() == count;
    if (page.more) break;
    const auto [min, max] = queue.range;
    page.lite_topics[queue.name->substr(prefix.size() - header->prefix.size())] = {
        min == max ? 0 : StoredMs({*queue.name, 0}, max.value - 1), max.value, min.value};
  }
  ReplyBody(request, proto::EncodeBody(page));
}

void LiteAdmin::GetClient(net::ServerRequest request) {
  auto header = HeaderOrReply<proto::GetLiteClientRequestHeader>(request);
  if (!header || LiteGroupOrReply(request, header->group) == nullptr) return;
  if (ParentOfGroup(deps_.groups, header->group) != header->parent_topic) {
    return ReplyError(
        request, proto::ResponseCode::kInvalidParameter,
        StrCat("group ", header->group, " is not bound to topic ", Printable(header->parent_topic)));
  }
  header->max_count = std::clamp(header->max_count, 0, proto::kLiteClientTopicsMax);
  ReplyFromSubscribers(deps_.services, std::move(request),
                       [header](const LiteSubscriberView& view) { return view.Describe(*header); });
}

void LiteAdmin::GetGroup(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetLiteGroupRequestHeader>(request);
  const GroupRef group = header ? LiteGroupOrReply(request, header->group) : nullptr;
  if (group == nullptr) return;
  if (!header->lite_topic.empty()) return GetProgress(std::move(request), group, header->lite_topic);
  deps_.lag.WhenMeasured([this, group, top_k = header->top_k, request = std::move(request)]() mutable {
    const auto measured = deps_.lag.snapshot();
    if (!measured->knows_subscriptions) return ReplySubscriptionsUnknown(request);
    const auto found = measured->groups.find(group->group_name);
    if (found == measured->groups.end() || found->second.parent != proto::LiteSettingsOf(*group)->parent)
      return ReplyError(request, proto::ResponseCode::kServiceNotAvailable, "the group has changed; retry");
    const LiteGroupLag& sums = found->second;
    const auto top = [top_k](const std::vector<proto::LiteTopicLag>& all) {
      return std::vector(all.begin(), all.begin() + std::clamp<std::ptrdiff_t>(top_k, 0, std::ssize(all)));
    };
    proto::LiteGroupReport report{.group = group->group_name,
                                  .lag_count_top_k = top(sums.largest),
                                  .lag_timestamp_top_k = top(sums.oldest),
                                  .parent_topic = sums.parent,
                                  .summary = sums.summary,
                                  .total_lag_count = sums.lag.messages};
    if (!sums.oldest.empty())
      report.earliest_unconsumed_timestamp = sums.oldest.front().earliest_unconsumed_timestamp;
    const LiteLagSnapshot::Parent& parent = measured->parents.at(sums.parent);
    report.summary->unclaimed_messages = parent.unclaimed_messages;
    report.summary->outdated = parent.received != deps_.lag.ReceivedBy(sums.parent);
    ReplyBody(request, proto::EncodeBody(report));
  });
}

void LiteAdmin::GetProgress(net::ServerRequest request, const GroupRef& group,
                            const std::string& lite_topic) {
  if (const Status valid = CheckLiteTopicName(lite_topic); !valid.ok())
    return ReplyBadRequest(request, valid);
  const proto::LiteGroupSettings settings = *proto::LiteSettingsOf(*group);
  const QueueKey queue{LiteQueueName(settings.parent, lite_topic), 0};
  proto::LiteGroupReport report{.group = group->group_name,
                                .lite_topic = lite_topic,
                                .parent_topic = settings.parent,
                                .state = proto::lite_state::kAbsent};
  const auto range = deps_.store.Range(queue);
  if (!range) return ReplyBody(request, proto::EncodeBody(report));
  const QueuePosition position = deps_.offsets.Position({report.group, queue.topic, 0});
  const LiteProgress progress = LiteProgress::Of(position, *range);
  report.total_lag_count = progress.lag();
  if (progress.lag() > 0) report.earliest_unconsumed_timestamp = StoredMs(queue, progress.begin);
  report.lite_topic_offset_wrapper = {.broker_offset = progress.end,
                                      .committed_offset = progress.begin,
                                      .consumer_offset = progress.end - progress.lag(),
                                      .last_timestamp = StoredMs(queue, progress.begin - 1),
                                      .pull_offset = progress.delivered};
  ReplyFromSubscribers(deps_.services, std::move(request), [=](const LiteSubscriberView& view) mutable {
    const bool subscribed = settings.wildcard ? view.IsOnline(report.group, settings.parent)
                                              : !view.ClientsOf(report.group, queue.topic).empty();
    report.state = range->min == range->max ? proto::lite_state::kExpired : progress.State(subscribed);
    return report;
  });
}

void LiteAdmin::TriggerDispatch(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::TriggerLiteDispatchRequestHeader>(request);
  if (header && LiteGroupOrReply(request, header->group) != nullptr) ReplyOk(request);
}

}  // namespace orbitmq::broker
