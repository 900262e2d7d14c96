// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/timer_recall.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/recall_error.h"
#include "tools/admin/actions/sending.h"
#include "tools/admin/diagnose/timer_findings.h"
#include "tools/admin/query/messages/message_search.h"

namespace orbitmq::tools {

Result<std::vector<RecallableTimer>> FindRecallableTimers(Cluster& cluster, const std::string& topic,
                                                          const std::string& key) {
  KeyQuery query{.topic = std::string(names::kWheelTimerTopic), .cluster = topic, .key = key};
  const auto found = FindByKey(cluster, query);
  if (!found.ok() && found.status().wire_code() != proto::ResponseCode::kNoMessage) return found.status();
  std::vector<RecallableTimer> timers;
  if (!found.ok()) return timers;
  std::set<std::string> shown;
  query.unique = true;
  for (const ShownMessage& message : found->partial()) {
    const std::string slot = message.Property(property::kTimerOutMs, "");
    const int64_t due_ms = ParseInt<int64_t>(message.Property(kTimerDueProperty, ""))
                               .value_or(std::min(ParseInt<int64_t>(slot).value_or(0), INT64_MAX - 1) + 1);
    query.key = message.UniqueKey();
    const std::string handle = EncodeRecallHandle({topic, message.broker_name, due_ms, query.key});
    if (message.Property(property::kRealTopic, "") != topic || !shown.insert(handle).second) continue;
    const auto same_id = FindByKey(cluster, query);
    if (!same_id.ok()) return same_id.status();
    // A recall follows its message, so results that reach back to the message contain it.
    const bool conclusive =
        same_id->complete() || std::ranges::any_of(same_id->partial(), [&](const ShownMessage& other) {
          return other.broker_name == message.broker_name && other.view.log_offset <= message.view.log_offset;
        });
    std::optional<bool> recalled;
    if (conclusive) recalled = false;
    bool moved = false;  // The copy on another replica group has its own entry.
    for (const ShownMessage& other : same_id->partial()) {
      if (!other.properties.contains(property::kTimerDelUniqueKey) ||
          other.broker_name != message.broker_name || other.Property(property::kTimerOutMs, "") != slot) {
        continue;
      }
      recalled = true;
      moved |= other.properties.contains(proto::kTimerMovedToProperty);
    }
    if (!moved) timers.push_back({due_ms, recalled, handle});
  }
  return timers;
}

Status RecallTimer(Cluster& cluster, const std::string& topic, const std::string& handle) {
  const auto target = ParseRecallHandle(handle);
  if (!target.ok()) return target.status();
  if (target->topic != topic) {
    return {StatusCode::kInvalidArgument,
            StrCat("the recall handle belongs to topic '", Printable(target->topic), "', not '",
                   Printable(topic), "'")};
  }
  const auto route = cluster.Route(topic);
  if (!route.ok()) return route.status();
  const auto broker =
      std::ranges::find(route->broker_datas, target->broker_name, &proto::BrokerData::broker_name);
  const auto master = broker == route->broker_datas.end() ? std::nullopt : MasterAddress(*broker);
  if (!master) {
    return {StatusCode::kUnavailable,
            StrCat("broker ", Printable(target->broker_name), " has no master in the route of ", topic)};
  }
  proto::RecallMessageRequestHeader header{
      .producer_group = ToolProducerOptions(cluster).group, .topic = topic, .recall_handle = handle};
  header.rpc.bname = target->broker_name;
  const Status reply = cluster
                           .Change(StrCat("recall a message in topic ", topic),
                                   &net::AdminStub::RecallMessage, *master, header)
                           .status();
  return reply.ok() ? reply : reply.Annotate(net::DescribeRecallError(reply));
}

}  // namespace orbitmq::tools
