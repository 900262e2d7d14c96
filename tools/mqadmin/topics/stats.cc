// SPDX-License-Identifier: Apache-2.0
// Commands that show topic and group traffic, and raw consume queue entries.
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/topics/traffic.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kTrafficFormat[] = "%-64s  %-64s %12s %11s %11s %14s %14s%n";
constexpr TableFormat kTraffic = {
    "topics", kTrafficFormat, kTrafficFormat,
    "#Topic|#Consumer Group|#Accumulation|#InTPS|#OutTPS|#InMsg24Hour|#OutMsg24Hour"};
constexpr std::string_view kSeparator = "======================================";

Status PrintTopic(Session& session, const std::string& topic) {
  auto traffic = TrafficOfTopic(session.cluster(), topic);
  if (!traffic.ok()) return traffic.status();
  const Traffic& in = traffic->in;
  if (session.args().Has("activeTopic") && in.daily_total == 0) {
    std::erase_if(traffic->groups, [](const GroupTraffic& group) { return group.out.daily_total == 0; });
    if (traffic->groups.empty()) return {};
  }
  if (session.out().json()) {
    session.out().Append(kTraffic.key, Json::Object(ToJson(*traffic)));
    return {};
  }
  const auto rate = [](const Traffic& of) {
    return of.denied ? Cell::Null("unknown") : Cell::Fixed(of.tps, 2);
  };
  const auto total = [](const Traffic& of) {
    return of.denied ? Cell::Null("unknown") : Cell(of.daily_total);
  };
  if (traffic->groups.empty())
    session.out().Row(kTraffic, {Cell::Truncated(topic, 64), "", 0, rate(in), "", total(in), "NO_CONSUMER"});
  for (const GroupTraffic& group : traffic->groups) {
    session.out().Row(
        kTraffic, {Cell::Truncated(topic, 64), Cell::Truncated(group.name, 64), Cell::OrUnknown(group.lag),
                   rate(in), rate(group.out), total(in), total(group.out)});
  }
  return {};
}

Status RunStatsAll(Session& session) {
  const std::string wanted = session.args().Text("topic");
  // Only super users may list the topics.
  const auto topics =
      wanted.empty() ? session.admin().FetchTopics() : proto::TopicList{.topic_list = {wanted}};
  if (!topics.ok()) return topics.status();
  session.admin().CacheUnreachableServers();
  if (topics->topic_list.empty()) session.cluster().ReportLostBrokers();
  session.out().TableHeader(kTraffic);
  for (const std::string& topic : topics->topic_list) {
    if (IsRetryTopic(topic) || IsDlqTopic(topic)) continue;
    const Status printed = PrintTopic(session, topic);
    if (AdminConnection::Unreachable(printed)) return printed;
    // Apache's mqadmin prints an empty table for an unknown topic.
    if (!wanted.empty() && printed.wire_code() == proto::ResponseCode::kTopicNotExist) continue;
    // Only a warning: the topic may have been deleted since it was listed.
    if (!printed.ok()) session.Warn(printed);
  }
  return {};
}

std::string EntryText(const proto::ConsumeQueueData& entry) {
  const auto quoted = [](const std::optional<std::string>& text) { return text.value_or("null"); };
  return StrCat("ConsumeQueueData{physicOffset=", entry.physic_offset, ", physicSize=", entry.physic_size,
                ", tagsCode=", entry.tags_code, ", extendDataJson='", quoted(entry.extend_data_json),
                "', bitMap='", quoted(entry.bit_map), "', eval=", entry.eval, ", msg='", quoted(entry.msg),
                "'}");
}

// Queries the topic's first master. If it is unreachable, falls back to its slaves, then to the next replica
// group, and so on. Prints a warning for each fallback.
Result<proto::QueryConsumeQueueResponseBody> QueryWithFallback(
    Session& session, const proto::QueryConsumeQueueRequestHeader& header) {
  const auto route = session.cluster().Route(header.topic);
  if (!route.ok()) return route.status();
  Status failure(StatusCode::kNotFound, "No topic route data!");
  bool is_first_master = true;  // The next candidate is the first master.
  for (const proto::BrokerData& broker : route->broker_datas) {
    for (const auto& [id, text] : broker.broker_addrs) {
      const auto address = ParseEndpoint(text);
      if (!address.ok()) continue;
      if (!std::exchange(is_first_master, false) || id != kMasterId) {
        session.Warn(StrCat("querying ", broker.broker_name, " at ", text,
                            id == kMasterId ? "" : ", a slave,", " because the topic's first master ",
                            AdminConnection::Unreachable(failure) ? failure.text() : "is not registered"));
      }
      auto reply = session.admin().Call(&net::AdminStub::QueryConsumeQueue, *address, header);
      if (reply.ok() || !AdminConnection::Unreachable(reply.status())) return reply;
      failure = reply.status();
    }
  }
  return failure;
}

Status RunQueryCq(Session& session) {
  const Arguments& args = session.args();
  proto::QueryConsumeQueueRequestHeader header;
  header.topic = args.Text("topic");
  header.queue_id = static_cast<int32_t>(args.Number("queue", 0));
  header.index = args.Number("index", 0);
  header.count = static_cast<int32_t>(args.Number("count", 10));
  header.consumer_group = args.Text("consumer");
  const auto broker = args.Has("broker") ? session.Address("broker") : Result<Endpoint>(Endpoint());
  if (!broker.ok()) return broker.status();
  const auto reply = args.Has("broker")
                         ? session.admin().Call(&net::AdminStub::QueryConsumeQueue, *broker, header)
                         : QueryWithFallback(session, header);
  if (!reply.ok()) return reply.status();
  Output& out = session.out();
  if (reply->subscription_data) {
    out.Line(StrCat("Subscription data: \n",
                    proto::EncodeBody(*reply->subscription_data, proto::JsonStyle::kPretty)));
    out.Line(kSeparator);
  }
  if (reply->filter_data) {
    out.Line(StrCat("Filter data: \n", *reply->filter_data));
    out.Line(kSeparator);
  }
  out.Line(StrCat("Queue data: \nmax: ", reply->max_queue_index, ", min: ", reply->min_queue_index));
  out.Line(kSeparator);
  int64_t index = header.index;
  for (const proto::ConsumeQueueData& entry : reply->queue_data) {
    out.Line(StrCat("idx: ", index++));
    out.Line(EntryText(entry));
    out.Line(kSeparator);
  }
  out.JsonField("queue", Json::OfBody(*reply));
  return {};
}

constexpr CliOption kStatsAll[] = {
    {"a", "activeTopic", ValueKind::kFlag, Need::kOptional,
     "show only topics and groups with traffic in the last 24 hours"},
    {"t", "topic", ValueKind::kTopic, Need::kOptional, "show only this topic"}};
constexpr CliOption kQueryCq[] = {
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"},
    {"q", "queue", ValueKind::kInt, Need::kRequired, "queue id"},
    {"i", "index", ValueKind::kLong, Need::kRequired, "queue offset of the first entry to show"},
    {"c", "count", ValueKind::kInt, Need::kOptional, "number of entries (default: 10)"},
    {"b", "broker", ValueKind::kAddress, Need::kOptional,
     "address of the broker to query (default: the topic's first master)"},
    {"g", "consumer", ValueKind::kGroup, Need::kOptional,
     "show which entries match this consumer group's filter"}};

constexpr CommandSpec kStatsCommands[] = {
    {"statsAll", "Statistics", "Show the traffic of topics and consumer groups", kStatsAll,
     "mqadmin statsAll -a", ServerRequirement::kNameServer, RunStatsAll},
    {"queryCq", "Queues", "Show the entries of a consume queue", kQueryCq,
     "mqadmin queryCq -t orders -q 0 -i 0 -c 3", ServerRequirement::kNameServer, RunQueryCq},
};

}  // namespace

std::span<const CommandSpec> StatsCommands() { return kStatsCommands; }

}  // namespace orbitmq::tools
