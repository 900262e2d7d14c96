// SPDX-License-Identifier: Apache-2.0
// Finds the consumer groups whose members have different filters, by asking the members. Brokers without the
// hold (decision 0199) do not report them.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/filter/filter_key.h"
#include "remoting/protocol/bodies/groups/filter_hold.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/admin_stub.h"

namespace orbitmq::net {

inline constexpr char kFilterSurveyEffect[] =
    "the running broker skips messages that only some members want, and this release would hold their queues "
    "until the members agree";
inline constexpr char kFilterSurveyRemedy[] =
    "give all members the same filter, or use separate groups; to keep skipping, run mqadmin updateSubGroup "
    "--attributes +filter.hold=false for the group on the new broker";

// Names two members that have different filters for one topic. Empty if there are none.
inline std::string DescribeFilterConflict(const std::map<std::string, proto::ConsumerRunningInfo>& members) {
  std::map<std::string, std::pair<const std::string*, const SubscriptionData*>> first_by_topic;
  for (const auto& [client, info] : members) {
    for (const SubscriptionData& own : info.subscription_set) {
      const auto [other, first] = first_by_topic.try_emplace(own.topic, &client, &own).first->second;
      if (FilterKey(*first) == FilterKey(own)) continue;
      return StrCat(proto::DescribeSubscriber(*other, *first), ", but ",
                    proto::DescribeSubscriber(client, own));
    }
  }
  return {};
}

// Threads: one that may block.
struct FilterSurvey {
  // By group, for the clustering groups with several members: the result of DescribeFilterConflict.
  std::map<std::string, std::string> conflicts{};
  Status incomplete{};  // The first failure to ask the broker or a member.

  // Adds the groups that have members on `broker`. `calls` has the Call and CallEach of client::AdminRpc.
  template <class Calls>
  void Add(Calls& calls, const Endpoint& broker) {
    const auto groups = calls.Call(&AdminStub::GetAllGroups, broker);
    if (!groups.ok()) return RecordFailure(groups.status());
    std::vector<std::pair<Endpoint, std::string>> queries;
    for (const auto& [name, config] : groups->subscription_group_table) {
      if (!conflicts.contains(name)) queries.emplace_back(broker, name);
    }
    const auto online = calls.CallEach(&AdminStub::GetConsumers, queries);
    std::vector<std::pair<Endpoint, proto::GetConsumerRunningInfoRequestHeader>> requests;
    for (size_t i = 0; i < online.size(); ++i) {
      if (!online[i].ok()) RecordFailure(online[i].status());
      if (!online[i].ok() || online[i]->connection_set.size() < 2 ||
          online[i]->message_model == proto::MessageModel::kBroadcasting) {
        continue;
      }
      for (const proto::Connection& member : online[i]->connection_set) {
        auto& header = requests.emplace_back(broker, proto::GetConsumerRunningInfoRequestHeader()).second;
        header.consumer_group = queries[i].second;
        header.client_id = member.client_id;
      }
    }
    auto infos = calls.CallEach(&AdminStub::GetRunningInfo, requests);
    std::map<std::string, std::map<std::string, proto::ConsumerRunningInfo>> by_group;
    for (size_t i = 0; i < infos.size(); ++i) {
      const auto& header = requests[i].second;
      if (infos[i].ok()) {
        by_group[header.consumer_group][header.client_id] = *std::move(infos[i]);
      } else {
        RecordFailure(infos[i].status().Annotate(
            StrCat("member ", Printable(header.client_id), " of ", Printable(header.consumer_group))));
      }
    }
    for (const auto& [group, members] : by_group) conflicts[group] = DescribeFilterConflict(members);
  }

  void RecordFailure(const Status& error) {
    if (incomplete.ok() && error.wire_code() != proto::ResponseCode::kConsumerNotOnline) incomplete = error;
  }
};

}  // namespace orbitmq::net
