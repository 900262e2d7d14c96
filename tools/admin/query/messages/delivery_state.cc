// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/delivery_state.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/groups/in_flight.h"
#include "tools/admin/query/groups/lite_view.h"
#include "tools/admin/query/messages/message_browser.h"
#include "tools/admin/query/messages/message_search.h"
#include "tools/admin/query/messages/queue_reading.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kGroupsMax = 100;

std::string_view CommittedState(Cluster& cluster, const ShownMessage& message, const std::string& group) {
  if (message.UniqueKey().empty()) return "committed";
  const auto dead_letters = FindByKey(cluster, {.topic = DlqTopic(group),
                                                .cluster = "",
                                                .key = message.UniqueKey(),
                                                .unique = true,
                                                .count = 1,
                                                .body_bytes_max = kListedBodyBytesMax});
  if (dead_letters.ok()) return "deadLetter";
  // The group has no dead-letter topic, or the message is not in it.
  const auto code = dead_letters.status().wire_code();
  return code == proto::ResponseCode::kTopicNotExist || code == proto::ResponseCode::kNoMessage ? "committed"
                                                                                                : "unknown";
}

std::string_view LiteStateIn(Cluster& cluster, const ShownMessage& message, const Endpoint& broker,
                             const std::string& group) {
  const auto position = proto::LitePositionOf(message.view);
  if (!position) return "unknown";
  const auto report =
      cluster.admin().Call(&net::LiteAdminStub::GetGroup, broker,
                           proto::GetLiteGroupRequestHeader{group, std::string(position->lite_topic)});
  if (!report.ok()) cluster.observer().ReportServerFailure(report.status());
  if (!report.ok() || !report->lite_topic_offset_wrapper || report->state == proto::lite_state::kExpired)
    return "unknown";
  if (position->offset >= report->lite_topic_offset_wrapper->pull_offset) return "waiting";
  if (position->offset >= report->lite_topic_offset_wrapper->committed()) return "inFlight";
  return CommittedState(cluster, message, group);
}

std::string_view StateIn(Cluster& cluster, const ShownMessage& message, const QueueSpan& source,
                         const std::string& group) {
  const MessageQueue& queue = source.queue;
  proto::GetConsumeStatsRequestHeader header;
  header.consumer_group = group;
  header.topic = queue.topic;
  const auto stats = cluster.admin().Call(&net::AdminStub::GetConsumeStats, source.broker, header);
  if (!stats.ok()) cluster.observer().ReportServerFailure(stats.status());
  if (stats.ok() && !LiteParentIn(*stats).empty()) return LiteStateIn(cluster, message, source.broker, group);
  if (!stats.ok() || !stats->offset_table.contains(queue)) return "unknown";
  const proto::OffsetWrapper& progress = stats->offset_table.at(queue);
  const int64_t offset = message.view.queue_offset.value;
  if (offset >= progress.committed()) {
    if (offset >= progress.pull_offset) return "waiting";
    // Only a pop consumer acknowledges messages out of order.
    if (!progress.committed_offset) return "inFlight";
    const auto held = FindInFlightMessages(
        cluster,
        {{.consumer_group = group, .topic = queue.topic, .queue_id = queue.queue_id, .offset = offset},
         queue.broker_name});
    if (!held.ok()) return "unknown";
    if (held->total > 0) return "inFlight";
  }
  return CommittedState(cluster, message, group);
}

}  // namespace

Result<std::vector<GroupDelivery>> FindDeliveries(Cluster& cluster, const ShownMessage& message) {
  const MessageQueue queue{std::string(message.view.topic), message.broker_name, message.view.queue_id};
  const auto spans = ReadableQueues(cluster, queue.topic, queue.topic);
  if (!spans.ok()) return spans.status();
  const auto source = std::ranges::find(*spans, queue, &QueueSpan::queue);
  if (source == spans->end())
    return Status(StatusCode::kNotFound, "the message's queue is no longer readable");
  auto groups = cluster.admin().Call(&net::AdminStub::GetGroupsOfTopic, source->broker, queue.topic);
  if (!groups.ok()) return groups.status();
  std::vector<std::string>& names = groups->group_list;
  std::ranges::sort(names);
  if (names.size() > kGroupsMax) {
    cluster.observer().ReportIncomplete(StrCat("showing ", kGroupsMax, " of ", names.size(), " groups"));
    names.resize(kGroupsMax);
  }
  std::vector<GroupDelivery> deliveries;
  for (const std::string& group : names)
    deliveries.push_back({group, StateIn(cluster, message, *source, group)});
  return deliveries;
}

}  // namespace orbitmq::tools
