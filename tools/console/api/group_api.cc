// SPDX-License-Identifier: Apache-2.0
// Lists, diagnoses and changes consumer groups, their offsets and their in-flight messages.
#include <algorithm>
#include <set>
#include <span>

#include "common/base/strings.h"
#include "common/base/time_text.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command_codec.h"
#include "tools/admin/actions/group_change.h"
#include "tools/admin/actions/offset_reset.h"
#include "tools/admin/actions/redelivery.h"
#include "tools/admin/client/name_checks.h"
#include "tools/admin/diagnose/group_report.h"
#include "tools/admin/diagnose/groups/group_collector.h"
#include "tools/admin/query/cluster/broker_details.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/groups/in_flight.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/admin/query/topics/inventory.h"
#include "tools/admin/text/java_text.h"
#include "tools/admin/text/plural.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

Result<std::shared_ptr<const GroupTable>> CachedGroups(ApiCall& call) {
  return call.workspace().Cached<GroupTable>("groups", call.report(),
                                             [&] { return ListGroups(call.cluster()); });
}

Status UnknownGroup(const std::string& group) {
  return {StatusCode::kNotFound, StrCat("there is no consumer group ", Printable(group))};
}

Row GroupRow(const GroupReport& report) {
  const GroupSnapshot& snapshot = report.snapshot;
  std::set<std::string_view> topics;
  for (const GroupQueue& queue : snapshot.queues) {
    if (!IsRetryTopic(queue.queue.topic)) topics.insert(queue.queue.topic);
  }
  const int64_t lag = TotalLag(snapshot);
  const int64_t age_ms = LagAgeMs(snapshot);
  return {{"name", report.group},
          {"state", GroupStateName(report.diagnosis.state)},
          {"members", snapshot.members},
          {"topics", topics.size()},
          {"outPerSecond", snapshot.delivered_tps},
          {"lag", lag > 0 || snapshot.unknown.empty() ? lag : Json()},
          {"lagAgeMs", age_ms > 0 ? age_ms : Json()}};
}

std::vector<Row> GroupRows(ApiCall& call, const std::vector<std::string>& names) {
  const auto reports = NamesOnly(call.parameters()) ? std::vector<std::optional<GroupReport>>(names.size())
                                                    : ExplainGroups(call.cluster(), names);
  std::vector<Row> rows;
  for (size_t i = 0; i < names.size(); ++i) {
    Row& row = rows.emplace_back(GroupRow(
        reports[i].value_or(GroupReport{.group = names[i], .diagnosis = {.state = GroupState::kUnknown}})));
    if (reports[i]) continue;
    for (auto& [name, value] : std::span(row).subspan(2)) value = Json();
  }
  return rows;
}

ApiResult GetGroups(ApiCall& call) {
  const auto groups = CachedGroups(call);
  if (!groups.ok()) return groups.status();
  std::vector<std::string> names;
  for (const auto& [name, config] : **groups) names.push_back(name);
  return PageOfNames(call, "groups/totals", names, [&](const auto& page) { return GroupRows(call, page); });
}

Json MembersToJson(Cluster& cluster, const std::string& group) {
  const auto members = ConsumersOfGroup(cluster, group);
  if (MembersAreUnknown(members.status())) cluster.observer().ReportServerFailure(members.status());
  if (!members.ok()) return Json::Array({});
  return Json::ArrayOf(members->connection_set,
                       [](const auto& member) { return Json::Object(ToJson(member)); });
}

ApiResult GetGroup(ApiCall& call) {
  const std::string group = call.parameters().Text("group");
  auto report = ExplainGroup(call.cluster(), group);
  if (report.status().code() == StatusCode::kNotFound) {
    const auto groups = CachedGroups(call);
    if (!groups.ok()) return report.status();
    if (!(*groups)->contains(group)) return UnknownGroup(group);
    const std::optional<GroupReport> listed = ExplainGroups(call.cluster(), {group}).front();
    if (!listed) return Status(StatusCode::kUnavailable, "not all brokers have reported on the group");
    report = *listed;
    if (report->diagnosis.state == GroupState::kOffline) {
      report->diagnosis = {GroupState::kOffline, "the group has no members and has committed no offset",
                           "start a consumer in this group"};
    }
  }
  if (!report.ok()) return report.status();
  call.workspace().history().Watch(group, call.cluster().env().clock().WallMillis());
  Json::Members members = ToJson(*report);
  members.emplace_back("connections", MembersToJson(call.cluster(), group));
  return members;
}

ApiResult GetGroupHistory(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const auto samples = call.workspace().history().Samples(call.cluster(), parameters.Text("group"),
                                                          parameters.Integer("since").value_or(0));
  if (!samples.ok()) return samples.status();
  return Json::Members{{"samples", *samples}};
}

ApiResult GetGroupSettings(ApiCall& call) {
  const std::string group = call.parameters().Text("group");
  const auto view = call.cluster().View();
  if (!view.ok()) return view.status();
  Status failure = UnknownGroup(group);
  for (const auto& found :
       call.admin().CallAll(&net::AdminStub::FindGroup, OneReplicaOfEachGroup(*view), group)) {
    if (!found.ok()) failure = found.status();
    if (!found.ok() || !*found) continue;
    return Json::Members{{"consumeEnable", (*found)->consume_enable},
                         {"consumeMessageOrderly", (*found)->consume_message_orderly},
                         {"retryMaxTimes", (*found)->retry_max_times},
                         {"attributes", Json::ObjectOf((*found)->attributes)}};
  }
  return failure;
}

ApiResult PutGroupSettings(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  GroupUpdate update{.group = parameters.Text("group"),
                     .consume_enable = parameters.Bool("consumeEnable"),
                     .consume_message_orderly = parameters.Bool("consumeMessageOrderly"),
                     .retry_max_times = parameters.Int32("retryMaxTimes")};
  if (parameters.Has("attributes")) {
    auto attributes = ParseAttributes(parameters.Text("attributes"));
    if (!attributes.ok()) return attributes.status();
    update.attributes = *std::move(attributes);
  }
  if (Status valid = CheckGroupName(update.group); !valid.ok()) return valid;
  const auto cluster = call.ClusterName();
  if (!cluster.ok()) return cluster.status();
  const auto masters = call.cluster().MastersOf(*cluster);
  if (!masters.ok()) return masters.status();
  if (parameters.Bool("onlyCreate").value_or(false) &&
      CheckGroupIsKnown(call.cluster(), *masters, update.group).ok())
    return Status(StatusCode::kAlreadyExists,
                  StrCat("the group ", update.group, " already exists, or a broker did not list its groups"));
  call.Describe(
      StrCat("create or change the group ", update.group, " on ", Pluralize(std::ssize(*masters), "broker")));
  CommandOptions options = {{"groupName", update.group}, {"clusterName", *cluster}};
  for (const char* name : {"consumeEnable", "consumeMessageOrderly", "retryMaxTimes", "attributes"})
    options.emplace_back(name, call.Given(name));
  call.AddCommand("updateSubGroup", options);
  if (const auto changed = ApplyGroupUpdate(call.cluster(), *masters, update); !changed.ok())
    return changed.status();
  return Json::Members();
}

ApiResult DeleteGroup(ApiCall& call) {
  const auto cluster = call.ClusterName();
  if (!cluster.ok()) return cluster.status();
  const auto masters = call.cluster().MastersOf(*cluster);
  if (!masters.ok()) return masters.status();
  const GroupDeletion deletion{call.parameters().Text("group"),
                               call.parameters().Bool("removeOffset").value_or(false), *cluster};
  call.Describe(PreviewGroupDeletion(call.cluster(), *masters, deletion).what);
  call.AddCommand("deleteSubGroup", {{"groupName", deletion.group},
                                     {"clusterName", *cluster},
                                     {"removeOffset", call.Given("removeOffset")}});
  if (Status deleted = ApplyGroupDeletion(call.cluster(), *masters, deletion); !deleted.ok()) return deleted;
  return Json::Members();
}

ApiResult ResetOffsets(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const std::string to = parameters.Text("to");
  if (parameters.Has("time") != (to == "time")) return UsageError("to=time and time need each other");
  const OffsetReset reset{.group = parameters.Text("group"),
                          .topic = parameters.Text("topic"),
                          .timestamp = to == "newest" ? kResetToEnd : parameters.Integer("time").value_or(0)};
  if (Status valid = CheckEpochMillis(reset.timestamp); !valid.ok()) return valid;
  const auto queues = PlanOffsetReset(call.cluster(), reset);
  if (!queues.ok()) return queues.status();
  call.Describe(PreviewOffsetMoves(call.cluster(), reset, *queues).what);
  const bool skips = to == "newest";
  call.AddCommand(skips ? "skipAccumulatedMessage" : "resetOffsetByTime",
                  {{"group", reset.group},
                   {"topic", reset.topic},
                   {"timestamp", skips ? std::nullopt : std::optional(StrCat(reset.timestamp))}});
  OffsetResetResult moved;
  if (Status done = ApplyOffsetReset(call.cluster(), reset, moved); !done.ok()) return done;
  return Json::Members{{"queues", Json::ArrayOf(*queues, [](const QueueReset& queue) {
                          return Json::Object(ToJson(queue));
                        })}};
}

InFlightSelection InFlightOf(const Parameters& parameters) {
  return {{.consumer_group = parameters.Text("group"),
           .topic = parameters.Text("topic"),
           .holder = parameters.Text("holder"),
           .queue_id = parameters.Int32("queueId"),
           .offset = parameters.Integer("offset"),
           .min_age_millis = parameters.Integer("olderThanSeconds").value_or(0) * 1000,
           .max_count = parameters.Int32("limit").value_or(100)},
          parameters.Text("brokerName")};
}

ApiResult GetInFlight(ApiCall& call) {
  InFlightSelection selection = InFlightOf(call.parameters());
  const auto from = CursorValues(call.parameters(), 5);
  if (!from.ok()) return from.status();
  if (!from->empty()) {
    const auto pop_time = ParseInt<int64_t>((*from)[0]), offset = ParseInt<int64_t>((*from)[4]);
    const auto queue_id = ParseInt<int32_t>((*from)[3]);
    if (!pop_time || pop_time == INT64_MAX || !queue_id || !offset) return InvalidCursor();
    selection.filter.from_pop_time = *pop_time;
    selection.from_broker = (*from)[1];
    selection.filter.from_topic = (*from)[2];
    selection.filter.from_queue_id = *queue_id;
    selection.filter.from_offset = *offset;
  }
  const auto held = FindInFlightMessages(call.cluster(), selection);
  if (!held.ok()) return held.status();
  std::string cursor;
  if (!held->oldest.empty() && held->total > std::ssize(held->oldest)) {
    const auto& [broker_name, broker, last] = held->oldest.back();
    cursor = CursorOf(
        {StrCat(last.pop_time), broker_name, last.topic, StrCat(last.queue_id), StrCat(last.offset + 1)});
  }
  return Json::Members{
      {"items", Json::ArrayOf(held->oldest)}, {"total", held->total}, {"cursor", NextCursor(call, cursor)}};
}

ApiResult ReleaseInFlight(ApiCall& call) {
  const auto held = FindInFlightMessages(call.cluster(), InFlightOf(call.parameters()));
  if (!held.ok()) return held.status();
  if (held->oldest.empty()) return Status(StatusCode::kNotFound, "no matching message is in flight");
  const std::string group = call.parameters().Text("group");
  const bool ordered =
      std::ranges::any_of(held->oldest, [](const HeldMessage& one) { return one.delivery.ordered; });
  call.Describe(StrCat("make ", Pluralize(std::ssize(held->oldest), "in-flight message"), " of group ", group,
                       " available again", ordered ? ", and the others of their ordered queues" : ""));
  CommandOptions options = {{"consumerGroup", group},
                            {"count", call.Given("limit")},
                            {"older-than", call.Given("olderThanSeconds")}};
  for (const char* name : {"topic", "brokerName", "queueId", "offset", "holder"})
    options.emplace_back(name, call.Given(name));
  call.AddCommand("releaseInFlight", options);
  if (call.dry_run()) return Json::Members();
  const std::vector<ReleaseOutcome> outcomes = ReleaseInFlightMessages(call.cluster(), group, held->oldest);
  if (const int64_t unknown = std::ranges::count(outcomes, ReleaseOutcome::kUnknown); unknown > 0)
    return Status(StatusCode::kUnknown, StrCat(Pluralize(unknown, "message"), " may not have been released"));
  return Json::Members{{"released", std::ranges::count(outcomes, ReleaseOutcome::kReleased)}};
}

}  // namespace

std::vector<Route> GroupRoutes() {
  using enum Route::Kind;
  const Parameter cluster = TextParameter("cluster");
  const std::vector<Parameter> in_flight = {TextParameter("topic"),
                                            TextParameter("brokerName"),
                                            IntParameter("queueId", 0, INT32_MAX),
                                            IntParameter("offset"),
                                            TextParameter("holder"),
                                            IntParameter("olderThanSeconds", 0, INT32_MAX),
                                            IntParameter("limit", 1, proto::kInFlightPerRequestMax)};
  std::vector<Parameter> in_flight_page = in_flight;
  in_flight_page.push_back(TextParameter("cursor"));
  return {
      {"GET", "/groups", kQuery, GetGroups,
       ListParameters("name|state|members|topics|outPerSecond|lag|lagAgeMs", {BoolParameter("namesOnly")})},
      {"GET", "/groups/{group}", kQuery, GetGroup},
      {"DELETE", "/groups/{group}", kChange, DeleteGroup, {cluster, BoolParameter("removeOffset")}},
      {"GET", "/groups/{group}/history", kQuery, GetGroupHistory, {IntParameter("since")}},
      {"GET", "/groups/{group}/settings", kQuery, GetGroupSettings},
      {"PUT",
       "/groups/{group}/settings",
       kChange,
       PutGroupSettings,
       {cluster, BoolParameter("consumeEnable"), BoolParameter("consumeMessageOrderly"),
        IntParameter("retryMaxTimes", 0, INT32_MAX), TextParameter("attributes"),
        BoolParameter("onlyCreate")}},
      {"POST",
       "/groups/{group}/reset",
       kChange,
       ResetOffsets,
       {Required(TextParameter("topic")), Required(ChoiceParameter("to", "oldest|newest|time")),
        IntParameter("time")}},
      {"GET", "/groups/{group}/in-flight", kQuery, GetInFlight, in_flight_page, "Listing in-flight messages"},
      {"POST", "/groups/{group}/in-flight/release", kChange, ReleaseInFlight, in_flight,
       "Releasing in-flight messages"}};
}

}  // namespace orbitmq::tools::console
