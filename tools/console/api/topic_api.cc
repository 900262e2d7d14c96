// SPDX-License-Identifier: Apache-2.0
// Lists, shows and changes topics.
#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/actions/topic_change.h"
#include "tools/admin/query/cluster/archive_report.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/cluster/stats_history.h"
#include "tools/admin/query/groups/lite_view.h"
#include "tools/admin/query/messages/dead_letters.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/admin/query/topics/inventory.h"
#include "tools/admin/query/topics/topic_retention.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/query/topics/traffic.h"
#include "tools/admin/text/java_text.h"
#include "tools/admin/text/plural.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

std::shared_ptr<const LagsByTopic> CachedLags(ApiCall& call) {
  return *call.workspace().Cached<LagsByTopic>("topics/lags", call.report(), [&] {
    auto found = FindLargestLags(call.cluster());
    if (!found.ok()) call.report().Warn(found.status().Annotate("the lags are unknown").text());
    return found.ok() ? *std::move(found) : LagsByTopic();
  });
}

// Has no entry for other topics than dead-letter topics, or for one whose count is unknown.
std::map<std::string, int64_t> PendingByDeadLetterTopic(ApiCall& call,
                                                        const std::vector<std::string>& topics) {
  std::vector<std::string> groups;
  for (const std::string& topic : topics) {
    if (IsDlqTopic(topic)) groups.emplace_back(GroupOfRetryOrDlqTopic(topic));
  }
  std::map<std::string, int64_t> pending;
  if (groups.empty()) return pending;
  const auto view = call.cluster().View();
  if (!view.ok()) {
    call.report().ReportServerFailure(view.status());
    return pending;
  }
  const auto counts = CountDeadLetters(call.cluster(), OneReplicaOfEachGroup(*view), groups);
  for (size_t i = 0; i < groups.size(); ++i) {
    if (counts[i].ok()) {
      pending[DlqTopic(groups[i])] = counts[i]->pending;
    } else {
      call.report().Warn(counts[i].status().Annotate("pending dead letters are unknown").text());
    }
  }
  return pending;
}

std::vector<Row> TopicRows(ApiCall& call, const std::vector<std::string>& names) {
  const bool brief = NamesOnly(call.parameters()) || names.empty();
  const auto lags = brief ? std::make_shared<const LagsByTopic>() : CachedLags(call);
  const auto totals =
      brief ? std::vector<std::optional<TopicTotals>>(names.size()) : SumUpTopics(call.cluster(), names);
  const auto pending = PendingByDeadLetterTopic(call, brief ? std::vector<std::string>() : names);
  std::vector<Row> rows;
  for (size_t i = 0; i < names.size(); ++i) {
    const std::optional<TopicTotals>& sum = totals[i];
    rows.push_back({{"name", names[i]},
                    {"queues", sum ? sum->queues : Json()},
                    {"messages", sum ? sum->messages : Json()},
                    {"deadLetters", pending.contains(names[i]) ? pending.at(names[i]) : Json()},
                    {"storedBytes", sum ? Json(sum->stored_bytes) : Json()},
                    {"lag", lags->contains(names[i]) ? lags->at(names[i]) : Json()},
                    {"inPerSecond", sum ? sum->in_per_second : Json()},
                    {"lastWriteMs", Json::Time(sum ? sum->last_write_ms : 0)}});
  }
  return rows;
}

Result<std::vector<ListedTopic>> LoadTopics(ApiCall& call) {
  std::atomic<bool>& denied = call.workspace().denied_by_name_servers();
  if (!denied) {
    auto topics = ListTopics(call.cluster(), TopicSource::kNameServers);
    if (topics.status().code() != StatusCode::kPermissionDenied) return topics;
    denied = true;
  }
  return ListTopics(call.cluster(), TopicSource::kBrokers);
}

ApiResult GetTopics(ApiCall& call) {
  constexpr std::string_view kKindNames[] = {"application", "retry", "deadLetter", "system"};
  const auto topics = call.workspace().Cached<std::vector<ListedTopic>>("topics", call.report(),
                                                                        [&] { return LoadTopics(call); });
  if (!topics.ok()) return topics.status();
  const std::string kind = call.parameters().Text("kind", "application");
  std::vector<std::string> names;
  for (const ListedTopic& topic : **topics) {
    if (kind == "all" || kind == kKindNames[static_cast<size_t>(topic.kind)]) names.push_back(topic.name);
  }
  return PageOfNames(call, "topics/" + kind, names, [&](const auto& page) { return TopicRows(call, page); });
}

// The broker's retention time applies to a topic without its own. Reading it needs a right on the cluster.
Json RetentionHours(ApiCall& call, const Endpoint& broker, const proto::TopicConfig& config) {
  if (const auto own = proto::ReserveTimeOf(config)) return own->count();
  const auto text = call.workspace().Cached<std::string>("config/" + broker.ToString(), call.report(), [&] {
    auto settings = call.admin().Call(&net::AdminStub::GetConfig, broker);
    return settings.ok() ? *std::move(settings) : std::string();
  });
  return DefaultRetentionHours(ParseProperties(**text), config.topic_name);
}

ApiResult GetTopic(ApiCall& call) {
  Cluster& cluster = call.cluster();
  const std::string topic = call.parameters().Text("topic");
  const auto route = cluster.Route(topic);
  if (!route.ok()) return route.status();
  const auto stats = FetchTopicStats(cluster, topic, topic);
  if (!stats.ok()) return stats.status();
  std::vector<Json> brokers;
  for (const proto::BrokerData& broker : route->broker_datas) {
    const auto address = SelectAddress(broker);
    if (!address) continue;
    const auto config = TopicAt(cluster, *address, {.topic_name = topic});
    if (!config.ok()) {
      call.report().ReportServerFailure(config.status());
      continue;
    }
    const auto report = call.admin().Call(&net::ArchiveStub::GetReport, *address,
                                          proto::GetArchiveReportRequestHeader{topic});
    if (AdminConnection::Unreachable(report.status())) call.report().ReportServerFailure(report.status());
    const proto::ArchiveReportBody archive = report.ok() ? *report : proto::ArchiveReportBody();
    const Json archived = archive.topics.empty() ? Json() : Json::Object(ToJson(archive.topics.front()));
    brokers.push_back(Json::Object({{"brokerName", broker.broker_name},
                                    {"cluster", broker.cluster},
                                    {"readQueues", config->read_queue_nums},
                                    {"writeQueues", config->write_queue_nums},
                                    {"perm", config->perm},
                                    {"order", config->order},
                                    {"retentionHours", RetentionHours(call, *address, *config)},
                                    {"archived", archived},
                                    {"attributes", Json::ObjectOf(config->attributes)}}));
  }
  const auto traffic = TrafficOfTopic(cluster, topic);
  if (!traffic.ok()) return traffic.status();
  const auto queue_to_json = [](const auto& entry) {
    return Json::Object(ToJson(entry.first, entry.second));
  };
  Json::Members members = ToJson(*traffic);
  // Unlike the statistics, this rate needs no right on the cluster.
  if (traffic->in.tps == 0)
    std::ranges::find(members, "inPerSecond", &Row::value_type::first)->second = stats->topic_put_tps;
  members.emplace_back("storedBytes", FetchStoredBytes(cluster, BrokersOfRoute(*route), topic));
  members.emplace_back("rejectedBy", Json::ArrayOf(FindRejectingQuotas(cluster, topic)));
  members.emplace_back("brokers", Json::Array(brokers));
  members.emplace_back("queues", Json::ArrayOf(stats->offset_table, queue_to_json));
  return members;
}

ApiResult GetTopicHistory(ApiCall& call) {
  const int64_t since_ms = call.parameters().Integer("since").value_or(0);
  const int64_t span_ms = std::max<int64_t>(0, call.cluster().env().clock().WallMillis() - since_ms);
  // The margin includes a sample of every broker.
  auto points = FetchHistory(call.cluster(), {.topic = call.parameters().Text("topic"),
                                              .span_ms = span_ms + 2 * proto::kHistoryIntervalMs});
  if (!points.ok()) return points.status();
  std::erase_if(*points, [since_ms](const HistoryPoint& point) { return point.time_ms <= since_ms; });
  const auto to_json = [](const HistoryPoint& point) {
    return Json::Object({{"timeMs", point.time_ms},
                         {"inPerSecond", point.in_per_second},
                         {"outPerSecond", point.out_per_second},
                         {"partial", point.partial}});
  };
  return Json::Members{{"samples", Json::ArrayOf(*points, to_json)}};
}

ApiResult GetLiteTopics(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  if (parameters.Has("prefix")) {
    if (Status valid = CheckLiteTopicName(parameters.Text("prefix")); !valid.ok()) return valid;
  }
  const auto list = ListLiteTopics(call.cluster(), {.topic = parameters.Text("topic"),
                                                    .prefix = parameters.Text("prefix"),
                                                    .after = parameters.Text("cursor"),
                                                    .max_count = parameters.Int32("limit").value_or(50)});
  if (!list.ok()) return list.status();
  return Json::Members{{"items", Json::ArrayOf(list->topics)},
                       {"cursor", list->more && !list->topics.empty() ? list->topics.back().name : Json()}};
}

struct TopicMasters {
  std::string cluster{};
  std::vector<Endpoint> addresses{};
  bool exists = false;
  bool entire_cluster = true;
};

// A change to an existing topic must not spread it to the other masters of its cluster.
Result<TopicMasters> MastersOfTopic(ApiCall& call, const std::string& topic) {
  auto route = call.cluster().Route(topic);
  if (route.status().wire_code() == proto::ResponseCode::kTopicNotExist) route = proto::TopicRouteData();
  if (!route.ok()) return route.status();
  std::set<std::string> clusters;
  for (const proto::BrokerData& broker : route->broker_datas) clusters.insert(broker.cluster);
  const auto name =
      clusters.size() == 1 ? call.parameters().Text("cluster", *clusters.begin()) : call.ClusterName();
  if (!name.ok()) return name.status();
  auto all = call.cluster().MastersOf(*name);
  if (!all.ok()) return all.status();
  if (!clusters.contains(*name)) return TopicMasters{*name, *std::move(all)};
  std::erase_if(route->broker_datas,
                [&name](const proto::BrokerData& broker) { return broker.cluster != *name; });
  const std::vector<Endpoint> own = call.cluster().MastersOfRoute(*route);
  return TopicMasters{*name, own, true, own.empty() || own.size() == all->size()};
}

Result<TopicMasters> MastersOfExistingTopic(ApiCall& call, const std::string& topic) {
  auto masters = MastersOfTopic(call, topic);
  if (!masters.ok() || masters->exists) return masters;
  return Status(StatusCode::kNotFound,
                StrCat("cluster ", masters->cluster, " has no topic ", Printable(topic)));
}

void AddTopicCommands(ApiCall& call, std::string_view command, const TopicMasters& masters,
                      CommandOptions options) {
  options.emplace_back("clusterName", masters.cluster);
  if (masters.entire_cluster) return call.AddCommand(command, options);
  for (const Endpoint& master : masters.addresses) {
    options.back() = {"brokerAddr", master.ToString()};
    call.AddCommand(command, options);
  }
}

ApiResult PutTopic(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  TopicUpdate update{.topic = parameters.Text("topic"),
                     .read_queues = parameters.Int32("queues"),
                     .write_queues = parameters.Int32("queues"),
                     .perm = parameters.Int32("perm"),
                     .order = parameters.Bool("order")};
  if (parameters.Has("attributes")) {
    auto attributes = ParseAttributes(parameters.Text("attributes"));
    if (!attributes.ok()) return attributes.status();
    update.attributes = *std::move(attributes);
  }
  if (Status valid = CheckTopicName(update.topic); !valid.ok()) return valid;
  if (Status valid = CheckTopicUpdate(update); !valid.ok()) return valid;
  const auto masters = MastersOfTopic(call, update.topic);
  if (!masters.ok()) return masters.status();
  if (masters->exists && parameters.Bool("onlyCreate").value_or(false))
    return Status(StatusCode::kAlreadyExists, StrCat("the topic ", update.topic, " already exists"));
  call.Describe(StrCat(masters->exists ? "change the existing topic " : "create the topic ", update.topic,
                       " on ", Pluralize(std::ssize(masters->addresses), "broker")));
  AddTopicCommands(call, "updateTopic", *masters,
                   {{"topic", update.topic},
                    {"readQueueNums", call.Given("queues")},
                    {"writeQueueNums", call.Given("queues")},
                    {"perm", call.Given("perm")},
                    {"order", call.Given("order")},
                    {"attributes", call.Given("attributes")}});
  if (const auto expiry =
          PreviewRetention(call.cluster(), masters->addresses, update.topic, update.attributes))
    call.report().Warn(StrCat("this change will ", expiry->what));
  Status changed;
  if (masters->entire_cluster) {
    update.cluster_name = masters->cluster;
    changed = ApplyTopicUpdate(call.cluster(), masters->addresses, update).status();
  }
  for (size_t i = 0; !masters->entire_cluster && changed.ok() && i < masters->addresses.size(); ++i) {
    update.broker_address = masters->addresses[i].ToString();
    changed = ApplyTopicUpdate(call.cluster(), {masters->addresses[i]}, update).status();
  }
  if (!changed.ok()) return changed;
  return Json::Members();
}

ApiResult PurgeTopic(ApiCall& call) {
  const std::string topic = call.parameters().Text("topic");
  const auto masters = MastersOfExistingTopic(call, topic);
  if (!masters.ok()) return masters.status();
  call.Describe(PreviewTopicPurge(call.cluster(), masters->addresses, topic).what);
  AddTopicCommands(call, "purgeTopic", *masters, {{"topic", topic}});
  if (Status purged = ApplyTopicPurge(call.cluster(), masters->addresses, topic); !purged.ok()) return purged;
  return Json::Members();
}

ApiResult DeleteTopic(ApiCall& call) {
  const std::string topic = call.parameters().Text("topic");
  const auto own = MastersOfExistingTopic(call, topic);
  if (!own.ok()) return own.status();
  call.Describe(PreviewTopicDeletion(call.cluster(), own->addresses, {topic, own->cluster}).what);
  call.AddCommand("deleteTopic", {{"topic", topic}, {"clusterName", own->cluster}});
  const auto masters = call.cluster().MastersOf(own->cluster);
  if (!masters.ok()) return masters.status();
  if (Status deleted = ApplyTopicDeletion(call.cluster(), *masters, {topic, own->cluster}); !deleted.ok())
    return deleted;
  return Json::Members();
}

}  // namespace

std::vector<Route> TopicRoutes() {
  using enum Route::Kind;
  const Parameter cluster = TextParameter("cluster");
  return {{"GET", "/topics", kQuery, GetTopics,
           ListParameters("name|queues|messages|deadLetters|storedBytes|lag|inPerSecond|lastWriteMs",
                          {ChoiceParameter("kind", "application|retry|deadLetter|system|all"),
                           BoolParameter("namesOnly")})},
          {"GET", "/topics/{topic}", kQuery, GetTopic},
          {"GET",
           "/topics/{topic}/history",
           kQuery,
           GetTopicHistory,
           {IntParameter("since")},
           "The history of a topic"},
          {"GET",
           "/topics/{topic}/lite-topics",
           kQuery,
           GetLiteTopics,
           {TextParameter("prefix"), TextParameter("cursor"),
            IntParameter("limit", 1, proto::kLiteTopicsPerPageMax)},
           "Listing lite topics"},
          {"PUT",
           "/topics/{topic}",
           kChange,
           PutTopic,
           {cluster, IntParameter("queues", 1, INT32_MAX), IntParameter("perm", 0, 7), BoolParameter("order"),
            TextParameter("attributes"), BoolParameter("onlyCreate")}},
          {"DELETE", "/topics/{topic}", kChange, DeleteTopic, {cluster}},
          {"POST", "/topics/{topic}/purge", kChange, PurgeTopic, {cluster}, "Purging a topic"}};
}

}  // namespace orbitmq::tools::console
