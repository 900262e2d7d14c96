// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/broker_details.h"

#include <algorithm>
#include <utility>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/stubs/stub_call.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {

Result<std::vector<BrokerSetting>> FetchBrokerSettings(Cluster& cluster, const Endpoint& broker) {
  const auto text = cluster.admin().Call(&net::AdminStub::GetConfig, broker);
  if (!text.ok()) return text.status();
  const auto reply =
      CallExtension(cluster.admin(), broker, net::BareRequest(proto::RequestCode::kDescribeBrokerConfig),
                    "describing the settings");
  const auto described = reply.ok()
                             ? proto::DecodeBody<proto::OptionDescriptionList>(reply->JoinedBody().view())
                             : reply.status();
  if (!described.ok()) cluster.observer().Warn(described.status());
  std::vector<BrokerSetting> settings;
  for (auto& [key, value] : ParseProperties(*text)) {
    settings.push_back({key, std::move(value)});
    if (!described.ok()) continue;
    const auto option = std::ranges::find(described->options, key, &proto::OptionDescription::name);
    if (option != described->options.end()) settings.back().description = *option;
  }
  return settings;
}

Result<std::vector<BrokerClient>> FetchBrokerClients(Cluster& cluster, const Endpoint& broker) {
  const auto producers = cluster.admin().Call(&net::AdminStub::GetAllProducers, broker);
  if (!producers.ok()) return producers.status();
  std::vector<BrokerClient> clients;
  for (const auto& [group, members] : producers->data) {
    for (const proto::ProducerInfo& member : members) {
      // Java formats a socket address with a leading slash.
      const std::string address = member.remote_ip.substr(member.remote_ip.starts_with('/') ? 1 : 0);
      clients.push_back({true, group, {address, member.client_id, member.language, member.version}});
    }
  }
  const auto groups = cluster.admin().Call(&net::AdminStub::GetAllGroups, broker);
  if (!groups.ok()) return groups.status();
  auto next = groups->subscription_group_table.begin();
  while (next != groups->subscription_group_table.end()) {
    // In batches, so that a broker that stops responding costs only one timeout.
    std::vector<std::pair<Endpoint, std::string>> requests;
    for (; next != groups->subscription_group_table.end() && requests.size() < 64; ++next)
      requests.emplace_back(broker, next->first);
    const auto consumers = cluster.admin().CallEach(&net::AdminStub::GetConsumers, requests);
    for (size_t i = 0; i < consumers.size(); ++i) {
      if (AdminConnection::Unreachable(consumers[i].status())) return consumers[i].status();
      if (consumers[i].ok()) {
        for (const proto::Connection& member : consumers[i]->connection_set)
          clients.push_back({false, requests[i].second, member});
      } else if (consumers[i].status().wire_code() != proto::ResponseCode::kConsumerNotOnline) {
        cluster.observer().ReportServerFailure(consumers[i].status());
      }
    }
  }
  return clients;
}

Result<proto::AuditLogPage> FetchAuditLog(Cluster& cluster, const Endpoint& broker,
                                          std::optional<int64_t> before) {
  const auto reply = CallExtension(
      cluster.admin(), broker,
      proto::MakeRequest(proto::RequestCode::kGetAuditLog, proto::AuditLogRequestHeader{before}),
      "reading the audit log needs access control, and it");
  if (!reply.ok()) return reply.status();
  return proto::DecodeBody<proto::AuditLogPage>(reply->JoinedBody().view());
}

Json::Members ToJson(const proto::Connection& client) {
  return {{"clientId", client.client_id},
          {"address", client.client_addr},
          {"language", proto::LanguageName(client.language)},
          {"version", proto::VersionName(client.version)}};
}

}  // namespace orbitmq::tools
