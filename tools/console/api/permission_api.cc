// SPDX-License-Identifier: Apache-2.0
// Tells the pages which actions to offer. The brokers answer with the code that authorizes requests, and
// still check each request.
#include <algorithm>
#include <map>
#include <set>

#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/console_stub.h"
#include "tools/console/api/api_call.h"

namespace orbitmq::tools::console {
namespace {

using RequestsByAction = std::map<std::string_view, std::vector<proto::RightsQuestion>>;

// The requests of each action that decide whether it is permitted, including those of its preview.
RequestsByAction RequestsOfActions(const std::string& topic, const std::string& group) {
  using Code = proto::RequestCode;
  const proto::RightsQuestion view_cluster{Code::kGetBrokerRuntimeInfo};
  const proto::RightsQuestion view_topic{Code::kGetTopicStatsInfo, "", topic};
  const proto::RightsQuestion view_group{Code::kGetConsumeStats, group};
  return {
      {"viewCluster", {view_cluster}},
      {"changeBroker", {view_cluster, {Code::kUpdateBrokerConfig}}},
      {"changeQuota", {view_cluster, {Code::kUpdateQuota}}},
      {"manageUsers", {{Code::kAuthUpdateUser}}},
      {"changeTopic", {view_topic, {Code::kUpdateAndCreateTopic, "", topic}}},
      {"purgeTopic", {view_topic, {Code::kPurgeTopic, "", topic}}},
      {"deleteTopic", {{Code::kDeleteTopicInBroker, "", topic}}},
      {"browse", {view_topic, {Code::kPullMessage, std::string(names::kToolsConsumerGroup), topic}}},
      {"send", {{Code::kSendMessageV2, "", topic}}},
      {"recall", {{Code::kRecallMessage, "", topic}}},
      {"endTransaction", {view_cluster, {Code::kEndTransaction, "", topic}}},
      {"changeGroup", {view_group, {Code::kUpdateAndCreateSubscriptiongroup, group}}},
      {"deleteGroup", {{Code::kDeleteSubscriptiongroup, group}}},
      {"resetOffsets", {view_group, {Code::kInvokeBrokerToResetOffset, group, topic}}},
      {"release", {{Code::kReleaseInFlightMessages, group, topic}}},
      {"readDeadLetters", {{Code::kGetDeadLetterStates, group, DlqTopic(group)}}},
      {"discardDeadLetters", {{Code::kDiscardDeadLetters, group, DlqTopic(group)}}},
      {"resendDeadLetters", {{Code::kResendDeadLetters, group, DlqTopic(group)}}},
  };
}

ApiResult GetPermissions(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const RequestsByAction actions =
      RequestsOfActions(parameters.Text("topic", proto::kAnyName), parameters.Text("group", proto::kAnyName));
  proto::RightsQuery query;
  for (const auto& [action, questions] : actions)
    query.questions.insert(query.questions.end(), questions.begin(), questions.end());
  auto view = call.cluster().View();
  if (!view.ok()) return view.status();
  std::erase_if(view->broker_addr_table, [&parameters](const auto& broker) {
    return parameters.Has("cluster") && broker.second.cluster != parameters.Text("cluster");
  });
  std::set<std::string_view> permitted;
  Status outcome(StatusCode::kUnavailable, "no broker is registered");
  for (auto& reply :
       call.admin().CallAll(&net::ConsoleStub::QueryRights, OneReplicaOfEachGroup(*view), query)) {
    // Apache's brokers cannot tell in advance.
    if (reply.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported) reply = query;
    if (!outcome.ok()) outcome = reply.status();
    if (!reply.ok()) continue;
    const auto granted = [&reply](const proto::RightsQuestion& question) {
      return std::ranges::count(reply->questions, question) > 0;
    };
    for (const auto& [action, questions] : actions) {
      if (std::ranges::all_of(questions, granted)) permitted.insert(action);
    }
  }
  if (!outcome.ok()) return outcome;
  return Json::Members{{"actions", Json::ArrayOf(permitted)}};
}

}  // namespace

std::vector<Route> PermissionRoutes() {
  return {{"GET",
           "/permissions",
           Route::Kind::kQuery,
           GetPermissions,
           {TextParameter("topic"), TextParameter("group"), TextParameter("cluster")}}};
}

}  // namespace orbitmq::tools::console
