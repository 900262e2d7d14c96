// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/groups/in_flight.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/client/name_checks.h"

namespace orbitmq::tools {
namespace {

Result<proto::InFlightDeliveryList> GetInFlightDeliveries(Cluster& cluster, const proto::BrokerData& broker,
                                                          const proto::GetInFlightRequestHeader& filter) {
  const auto master = MasterAddress(broker);
  if (!master) return Status(StatusCode::kUnavailable, StrCat(broker.broker_name, " has no master"));
  const auto reply = CallExtension(cluster.admin(), *master,
                                   proto::MakeRequest(proto::RequestCode::kGetInFlightMessages, filter),
                                   "listing in-flight messages");
  if (!reply.ok()) return reply.status();
  return proto::DecodeBody<proto::InFlightDeliveryList>(reply->JoinedBody().view());
}

}  // namespace

Result<HeldMessages> FindInFlightMessages(Cluster& cluster, const InFlightSelection& selection) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  if (selection.broker_name.empty()) {
    cluster.ReportLostBrokers();
  } else if (!view->broker_addr_table.contains(selection.broker_name)) {
    return Status(
        StatusCode::kNotFound,
        StrCat("no running broker is named ", Printable(selection.broker_name), "; see mqadmin clusterList"));
  }
  HeldMessages held;
  bool group_may_exist = false;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (!selection.broker_name.empty() && name != selection.broker_name) continue;
    proto::GetInFlightRequestHeader filter = selection.filter;
    if (name != selection.from_broker) filter.from_topic.clear();
    if (name < selection.from_broker) ++filter.from_pop_time;
    auto list = GetInFlightDeliveries(cluster, broker, filter);
    if (list.status().wire_code() == proto::ResponseCode::kSubscriptionGroupNotExist) continue;
    group_may_exist = true;
    if (!list.ok()) {
      cluster.observer().ReportServerFailure(list.status());
      continue;
    }
    held.total += list->total;
    for (proto::InFlightDelivery& delivery : list->messages)
      held.oldest.push_back({name, *MasterAddress(broker), std::move(delivery)});
  }
  if (!group_may_exist) {
    return Status(StatusCode::kNotFound,
                  StrCat("no broker has the group ", Printable(selection.filter.consumer_group)));
  }
  if (const std::string& topic = selection.filter.topic; held.total == 0 && !topic.empty()) {
    if (Status known = CheckTopicIsKnown(cluster, BrokersToCheckNames(*view), topic); !known.ok())
      return known;
  }
  std::ranges::stable_sort(held.oldest, {},
                           [](const HeldMessage& message) { return message.delivery.pop_time; });
  held.oldest.resize(std::min(held.oldest.size(), static_cast<size_t>(selection.filter.max_count)));
  return held;
}

Json::Members ToJson(const HeldMessage& message) {
  const proto::InFlightDelivery& delivery = message.delivery;
  return {{"brokerName", message.broker_name},
          {"topic", delivery.topic},
          {"queueId", delivery.queue_id},
          {"offset", delivery.offset},
          {"poppedMs", Json::Time(delivery.pop_time)},
          {"deadlineMs", Json::Time(delivery.deadline)},
          {"holder", Json::TextOrNull(delivery.address)},
          {"clientId", Json::TextOrNull(delivery.client_id)},
          {"offsetMsgId", Json::TextOrNull(delivery.offset_msg_id)},
          {"ordered", delivery.ordered}};
}

}  // namespace orbitmq::tools
