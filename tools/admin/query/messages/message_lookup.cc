// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/message_lookup.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/strings.h"
#include "common/filter/message_filter.h"
#include "common/message/message_id.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::tools {
namespace {

constexpr int32_t kScanBatch = 32;

// Returns nullopt if the text is not an offset id. A unique key can have the same length and format.
std::optional<OffsetMessageId> PlausibleOffsetId(const std::string& text) {
  const auto id = DecodeOffsetMessageId(text);
  if (!id.ok() || id->store_host.port <= 0 || id->store_host.port > 65535) return std::nullopt;
  return *id;
}

// Returns nullopt if the broker has no such message of `topic`, which is empty for any topic.
Result<std::optional<ShownMessage>> ViewRecord(Cluster& cluster, const Endpoint& broker,
                                               const std::string& name, const std::string& topic,
                                               const OffsetMessageId& id) {
  const auto records = cluster.admin().Call(&net::AdminStub::ViewMessage, broker,
                                            proto::ViewMessageRequestHeader{topic, id.log_offset.value});
  const int code = records.status().wire_code();
  // After SERVICE_NOT_AVAILABLE, the message may exist in tiered storage.
  if (!records.ok() && (code < 0 || code == proto::ResponseCode::kServiceNotAvailable))
    return records.status();
  auto messages = records.ok() ? DecodeMessages(records->view(), name) : records.status();
  if (!messages.ok() || messages->empty() || (!topic.empty() && messages->front().view.topic != topic))
    return std::optional<ShownMessage>();
  return std::optional(std::move(messages->front()));
}

Result<std::vector<proto::BrokerData>> GroupsToSearch(Cluster& cluster, const IdQuery& query) {
  if (!query.topic.empty()) {
    auto route = cluster.Route(query.cluster.empty() ? query.topic : query.cluster);
    if (!route.ok()) return route.status();
    return std::move(route->broker_datas);
  }
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  std::vector<proto::BrokerData> groups;
  for (const auto& [name, group] : view->broker_addr_table) groups.push_back(group);
  return groups;
}

}  // namespace

Result<std::optional<ShownMessage>> FindByOffsetId(Cluster& cluster, const IdQuery& query) {
  const auto id = PlausibleOffsetId(query.id);
  if (!id) return std::optional<ShownMessage>();
  auto groups = GroupsToSearch(cluster, query);
  if (!groups.ok()) return groups.status();
  // The id has the address of the master that stored the message. That broker may be gone, or advertise a
  // host name. Then any group may have the record, which repeats the address.
  const auto lacks_address = [address = id->store_host.ToString()](const proto::BrokerData& group) {
    return std::ranges::none_of(group.broker_addrs,
                                [&](const auto& replica) { return replica.second == address; });
  };
  if (!std::ranges::all_of(*groups, lacks_address)) std::erase_if(*groups, lacks_address);
  Status failure;
  for (const proto::BrokerData& group : *groups) {
    const auto broker = SelectAddress(group);
    if (!broker) continue;
    auto message = ViewRecord(cluster, *broker, group.broker_name, query.topic, *id);
    if (message.ok() && *message && (*message)->view.store_host == id->store_host) return message;
    // With a topic, the search by key that follows reports a broker that does not respond.
    if (!message.ok() && (query.topic.empty() || message.status().wire_code() >= 0))
      failure = message.status();
  }
  if (!failure.ok()) return failure;
  return std::optional<ShownMessage>();
}

Result<ShownMessage> FindById(Cluster& cluster, const IdQuery& query) {
  const std::string& topic = query.topic;
  const bool has_name_server = !cluster.admin().options().name_servers.empty();
  auto message = has_name_server ? FindByOffsetId(cluster, query) : std::optional<ShownMessage>();
  if (message.status().wire_code() == proto::ResponseCode::kServiceNotAvailable) return message.status();
  // Like Apache's mqadmin, this also finds a message whose broker or topic the NameServers do not list.
  if (const auto id = PlausibleOffsetId(query.id); id && !(message.ok() && *message)) {
    const Endpoint broker{id->store_host.IpText(), static_cast<uint16_t>(id->store_host.port)};
    message = ViewRecord(cluster, broker, "", topic, *id);
    if (message.status().wire_code() == proto::ResponseCode::kServiceNotAvailable) return message.status();
  }
  if (message.ok() && *message) return std::move(**message);
  // This also reports the brokers that cannot be asked.
  auto found = FindByKey(
      cluster,
      {.topic = topic, .cluster = query.cluster, .key = query.id, .unique = true, .count = kUniqueKeyMax});
  if (!found.ok()) return found.status();
  return std::move(found->partial().front());
}

Result<ShownMessage> FindByOffset(Cluster& cluster, const MessageQueue& queue, int64_t offset,
                                  const std::string& route_topic) {
  const std::string& topic = queue.topic;
  const std::string& name = queue.broker_name;
  const auto route = cluster.Route(route_topic);
  if (!route.ok()) return route.status();
  for (const proto::BrokerData& broker : route->broker_datas) {
    const auto address = SelectAddress(broker);
    if (broker.broker_name != name || !address) continue;
    const auto pulled = PullOnce(cluster, *address, {.queue = queue, .offset = offset, .count = 1});
    if (!pulled.ok()) return pulled.status();
    const auto messages = DecodePulled(*pulled, name);
    if (!messages.ok()) return messages.status();
    if (messages->empty() || pulled->status != net::PullStatus::kFound) {
      return Status{StatusCode::kNotFound,
                    StrCat("queue ", queue.queue_id, " of ", name, " has no message at offset ", offset,
                           "; its offsets range from ", pulled->header.min_offset, " up to ",
                           pulled->header.max_offset)};
    }
    // Apache's broker returns the entire batch that contains the offset.
    const auto exact = std::ranges::find(
        *messages, offset, [](const auto& candidate) { return candidate.view.queue_offset.value; });
    return exact != messages->end() ? *exact : messages->front();
  }
  return Status{StatusCode::kNotFound, StrCat("topic ", topic, " is not on broker ", name)};
}

Result<Capped<std::vector<TraceEvent>>> FindTrace(Cluster& cluster, const KeyQuery& query) {
  const auto messages = FindByKey(cluster, query);
  if (!messages.ok()) return messages.status();
  std::vector<TraceEvent> found;
  for (const ShownMessage& message : messages->partial()) {
    auto records = DecodeTrace(message.body);
    if (!records.ok()) {
      cluster.observer().Warn(records.status().Annotate(message.Id()));
      continue;
    }
    for (TraceRecord& record : *records) {
      if (record.message_id == query.key)
        found.push_back({std::move(record), message.view.born_host.IpText()});
    }
  }
  return Capped(std::move(found), messages->why_incomplete());
}

Status ScanQueue(Cluster& cluster, const QueueSpan& span, const std::string& expression,
                 const std::function<void(const std::vector<ShownMessage>&)>& on_messages,
                 const std::function<void(net::PullStatus, int64_t)>& on_empty) {
  const auto filter = NewFilter(span.queue.topic, expression, kExpressionTypeTag);
  if (!filter.ok()) return filter.status();
  for (int64_t offset = span.begin; offset < span.end;) {
    const auto count = static_cast<int32_t>(std::min<int64_t>(kScanBatch, span.end - offset));
    const auto pulled =
        PullOnce(cluster, span.broker,
                 {.queue = span.queue, .offset = offset, .count = count, .expression = expression});
    if (!pulled.ok()) return pulled.status();
    const int64_t next = pulled->header.next_begin_offset;
    if (pulled->status == net::PullStatus::kFound) {
      auto messages = DecodePulled(*pulled, span.queue.broker_name);
      if (!messages.ok()) return messages.status();
      // Brokers compare only the hashes of tags.
      std::erase_if(*messages, [&](const ShownMessage& message) {
        return *filter != nullptr && !(*filter)->MatchesProperties(message.view.properties);
      });
      on_messages(*messages);
    } else {
      on_empty(pulled->status, next);
      if (pulled->status != net::PullStatus::kNoMatchedMessage) return {};
    }
    if (next <= offset) return {};
    offset = next;
  }
  return {};
}

Json::Members ToJson(const TraceEvent& event) {
  constexpr const char* kKinds[] = {"sent", "received", "consumed", "transactionEnded", "recalled"};
  return {{"kind", kKinds[static_cast<size_t>(event.record.kind)]},
          {"group", event.record.group},
          {"host", event.client_host},
          {"timeMs", Json::Time(event.record.time_ms)},
          {"durationMs", event.record.cost_ms},
          {"success", event.record.success}};
}

}  // namespace orbitmq::tools
