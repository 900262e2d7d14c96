// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/message_track.h"

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/groups/lite_view.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {
namespace {

// Returns true if the group's offset is past the message, in the replica group whose master stored it.
Result<bool> Consumed(Cluster& cluster, const ShownMessage& message, const std::string& group) {
  const auto stats = ConsumeStatsOfGroup(cluster, {.group = group});
  if (!stats.ok()) return stats.status();
  if (!LiteParentIn(*stats).empty())
    return Status(StatusCode::kNotSupported, "for a lite group, run mqadmin why GROUP -l LITE_TOPIC");
  for (const auto& [queue, offset] : stats->offset_table) {
    if (queue != MessageQueue{std::string(message.view.topic), message.broker_name, message.view.queue_id})
      continue;
    if (offset.committed() > message.view.queue_offset.value) return true;
  }
  return false;
}

bool FilteredOut(const proto::ConsumerConnection& members, const ShownMessage& message) {
  const auto subscription = members.subscription_table.find(std::string(message.view.topic));
  if (subscription == members.subscription_table.end()) return false;
  const std::set<std::string>& tags = subscription->second.tags_set;
  return !tags.empty() && !tags.contains("*") && !tags.contains(message.Property(property::kTags, ""));
}

MessageTrack TrackOf(Cluster& cluster, const ShownMessage& message, const std::string& group) {
  const auto describe = [&group](const Status& why) {
    const bool offline = why.wire_code() == proto::ResponseCode::kConsumerNotOnline;
    return MessageTrack{group, offline ? "NOT_ONLINE" : "UNKNOWN",
                        StrCat("CODE:", why.wire_code(), " DESC:", proto::RemarkOf(why))};
  };
  const auto members = ConsumersOfGroup(cluster, group);
  if (!members.ok()) return describe(members.status());
  if (members->consume_type == proto::ConsumeType::kConsumeActively) return {group, "PULL"};
  if (members->consume_type != proto::ConsumeType::kConsumePassively) return {group, "UNKNOWN"};
  if (members->message_model == proto::MessageModel::kBroadcasting) return {group, "CONSUME_BROADCASTING"};
  const auto consumed = Consumed(cluster, message, group);
  if (!consumed.ok()) return describe(consumed.status());
  if (!*consumed) return {group, "NOT_CONSUME_YET"};
  return {group, FilteredOut(*members, message) ? "CONSUMED_BUT_FILTERED" : "CONSUMED"};
}

}  // namespace

Result<std::vector<MessageTrack>> TracksOf(Cluster& cluster, const ShownMessage& message) {
  const auto route = cluster.Route(std::string(message.view.topic));
  if (!route.ok()) return route.status();
  std::set<std::string> groups;
  for (const proto::BrokerData& broker : route->broker_datas) {
    const auto address = SelectAddress(broker);
    if (!address) continue;
    const auto found =
        cluster.admin().Call(&net::AdminStub::GetGroupsOfTopic, *address, std::string(message.view.topic));
    if (!found.ok()) return found.status();
    groups.insert(found->group_list.begin(), found->group_list.end());
  }
  std::vector<MessageTrack> tracks;
  for (const std::string& group : groups) tracks.push_back(TrackOf(cluster, message, group));
  return tracks;
}

}  // namespace orbitmq::tools
