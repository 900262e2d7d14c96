// SPDX-License-Identifier: Apache-2.0
// Commands that list connected clients.
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/cluster/broker_details.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/text/java_text.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kClientFormat[] = "%-36s %-22s %-10s %s%n";
constexpr TableFormat kClients = {"connections", kClientFormat, kClientFormat,
                                  "#ClientId|#ClientAddr|#Language|#Version",
                                  "CLIENT|ADDRESS|LANGUAGE|VERSION"};
constexpr TableFormat kSubscriptions = {"subscriptions", "%-20s %s%n", "%-20s %s%n", "#Topic|#SubExpression",
                                        "TOPIC|FILTER"};
constexpr TableFormat kProducers = {"connections", "", "%04d  %-32s %-22s %-8s %s%n",
                                    "#Index|#ClientId|#ClientAddr|#Language|#Version"};

template <class Enum>
std::string NameOr(const std::optional<Enum>& value, std::string_view fallback) {
  return value ? std::string(proto::EnumName(*value)) : std::string(fallback);
}

Status RunConsumerConnection(Session& session) {
  const auto group = ConsumersOfGroup(session.cluster(), session.args().Text("consumerGroup"),
                                      session.args().Text("brokerAddr"));
  if (!group.ok()) return group.status();
  Output& out = session.out();
  out.TableHeader(kClients);
  for (const proto::Connection& client : group->connection_set) {
    out.Row(kClients,
            {client.client_id, client.client_addr, proto::EnumName(client.language),
             proto::VersionName(client.version)},
            ToJson(client));
  }
  out.Text(out.for_people() ? "\n" : "\nBelow is subscription:\n");
  out.TableHeader(kSubscriptions);
  for (const auto& [topic, subscription] : group->subscription_table) {
    if (IsRetryTopic(topic) && out.for_people()) continue;
    out.Row(kSubscriptions, {subscription.topic, subscription.sub_string});
  }
  const std::string type = NameOr(group->consume_type, "null");
  const std::string model = NameOr(group->message_model, "null");
  const std::string from = NameOr(group->consume_from_where, "null");
  out.Line("");
  out.Field("consumeType", type, StrCat("ConsumeType: ", type));
  out.Field("messageModel", model, StrCat("MessageModel: ", model));
  out.Field("consumeFromWhere", from, StrCat("ConsumeFromWhere: ", from));
  return {};
}

Status RunProducerConnection(Session& session) {
  const auto route = session.cluster().Route(session.args().Text("topic"));
  if (!route.ok()) return route.status();
  const std::vector<Endpoint> brokers = BrokersOfRoute(*route);
  const std::string group = session.args().Text("producerGroup");
  Status failure(StatusCode::kNotFound,
                 StrCat("no broker of this topic has a connected producer in group ", group));
  for (const auto& found : session.admin().CallAll(&net::AdminStub::GetProducers, brokers, group)) {
    if (!found.ok()) {
      failure = found.status();
      continue;
    }
    if (found->connection_set.empty()) continue;
    int number = 1;
    session.out().TableHeader(kProducers);
    for (const proto::Connection& client : found->connection_set) {
      session.out().Row(kProducers,
                        {number++, client.client_id, client.client_addr, proto::EnumName(client.language),
                         proto::VersionName(client.version)},
                        ToJson(client));
    }
    return {};
  }
  return failure;
}

std::string ProducerText(const proto::ProducerInfo& producer) {
  return StrCat("clientId=", producer.client_id, ",remoteIP=", producer.remote_ip,
                ", language=", proto::EnumName(producer.language), ", version=", producer.version,
                ", lastUpdateTimestamp=", producer.last_update_timestamp);
}

Status RunProducer(Session& session) {
  const auto broker = session.Address("broker");
  if (!broker.ok()) return broker.status();
  const auto all = session.admin().Call(&net::AdminStub::GetAllProducers, *broker);
  if (!all.ok()) return all.status();
  for (const auto& [group, producers] : all->data) {
    if (producers.empty()) session.out().Line(StrCat("producer group (", group, ") instances are empty"));
    for (const proto::ProducerInfo& producer : producers) {
      session.out().Line(StrCat("producer group (", group, ") instance : ", ProducerText(producer)));
    }
  }
  session.out().JsonField("producers", Json::OfBody(*all));
  return {};
}

constexpr CliOption kConsumerConnection[] = {
    {"g", "consumerGroup", ValueKind::kGroup, Need::kRequired, "consumer group name"},
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "query only this broker"}};
constexpr CliOption kProducerConnection[] = {
    {"g", "producerGroup", ValueKind::kText, Need::kRequired, "producer group name"},
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "a topic that the group sends to"}};
constexpr CliOption kProducer[] = {{"b", "broker", ValueKind::kAddress, Need::kRequired, "broker address"}};

constexpr CommandSpec kConnectionCommands[] = {
    {"consumerConnection", "Connections", "Show the connected clients and subscriptions of a consumer group",
     kConsumerConnection, "mqadmin consumerConnection -g billing", ServerRequirement::kNameServer,
     RunConsumerConnection},
    {"producerConnection", "Connections", "Show the connected clients of a producer group",
     kProducerConnection, "mqadmin producerConnection -g shop -t orders", ServerRequirement::kNameServer,
     RunProducerConnection},
    {"producer", "Connections", "List the producers connected to a broker", kProducer,
     "mqadmin producer -b 10.0.0.1:10911", ServerRequirement::kNameServerOptional, RunProducer},
};

}  // namespace

std::span<const CommandSpec> ConnectionCommands() { return kConnectionCommands; }

}  // namespace orbitmq::tools
