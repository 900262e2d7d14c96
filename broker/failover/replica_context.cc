// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/replica_context.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "remoting/rpc/format_levels.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

// The longest delay between two attempts to connect to a NameServer.
constexpr Duration kNameserverBackOffMax = std::chrono::seconds(1);

// An attempt that began during a partition must not delay the next registration by more than one period.
Duration ConnectTimeoutOf(const BrokerOptions& options) {
  return std::min<Duration>(net::RpcClientOptions().connect_timeout, options.register_name_server_period);
}

// The option has been validated, so parsing fails only if it is empty.
std::vector<Endpoint> ConfiguredNameservers(const BrokerOptions& options) {
  const auto configured = ParseEndpoints(options.namesrv_addr);
  return configured.ok() ? *configured : std::vector<Endpoint>();
}

}  // namespace

ReplicaContext::ReplicaContext(ReplicaDependencies dependencies)
    : deps(std::move(dependencies)),
      role(deps),
      nameservers(
          {.env = deps.env,
           .loop = deps.loop,
           .on_change =
               [this](const std::vector<Endpoint>& current) {
                 std::vector<std::string> texts;
                 for (const Endpoint& endpoint : current) texts.push_back(endpoint.ToString());
                 deps.env.log().Info("the NameServers' addresses changed", {{"addresses", Join(texts, ";")}});
                 resolver.SetNamesrvs(current);
                 publisher.SetNameservers(current);
                 replicas.PollSoon();
               },
           // Clients may still be connected to it, and a DNS server may return only some records.
           .keeps = [this](const Endpoint& at) { return publisher.IsRegisteredWith(at); }},
          ConfiguredNameservers(*deps.options.Get())),
      rpc(net::RpcClient::New(
          deps.env,
          {.connect_timeout = ConnectTimeoutOf(*deps.options.Get()),
           .backoff_max = kNameserverBackOffMax,
           .tls = deps.tls,
           .host_name_of = [this](const Endpoint& to) { return nameservers.HostNameOf(to); },
           .sign = net::WithSenderLevels(deps.env.identity().release, &deps.format_level,
                                         net::ServerSignerOf(deps.options.Get()->access))},
          deps.loop)),
      resolver({deps.env, deps.loop, *rpc, nameservers.endpoints()}),
      replicas({deps.env, deps.loop, deps.options, deps.identity, *rpc, resolver}),
      routes({deps.env, deps.loop, resolver}),
      tables({deps.env, deps.loop, deps.worker, *rpc, deps.tables, deps.topics, deps.offsets, deps.services,
              deps.store, deps.ha}),
      cluster_tables({deps.env, deps.worker, *rpc, deps.identity, deps.users, deps.quotas,
                      deps.options.Get()->access.enforced(),
                      store::PathOf(deps.options.Get()->store_path_root_dir, store::StoreFile::kRestored)}),
      initial_level({deps, nameservers, *rpc, resolver}),
      publisher({deps.env, deps.loop, deps.options, deps.identity, deps.topics, *rpc, nameservers.endpoints(),
                 [this](const MasterAddresses& master) {
                   deps.ha.SetMaster(master.ha);
                   replicas.OnRegistrationResponse(master);
                 },
                 [this](const Endpoint& nameserver, Completion<Done> allowed) {
                   initial_level.BeforeRegistration(
                       [this, nameserver, allowed = std::move(allowed)]() mutable {
                         role.carried_fences().SaveIfAllowed();
                         policy->MayRegister(nameserver, std::move(allowed));
                       });
                 }}),
      relay({deps.env, deps.loop, deps.identity, replicas, *rpc, role.role_view(), deps.stats}),
      redirector(deps.loop, replicas, *rpc) {
  replicas.OnChange([this](const ReplicaView& before, const ReplicaView& now) {
    // The master's replication address is available only from the response to a registration.
    if (now.master_alive() && now.master != before.master && now.master_ha.empty()) publisher.RegisterSoon();
  });
}

void ReplicaContext::SyncTablesNow() {
  deps.loop.Post(lifetime_.Guard([this] { tables.SyncNow(); }));
}

void ReplicaContext::OptionsChanged() {
  deps.loop.Post(
      lifetime_.Guard([this] { nameservers.Configure(ConfiguredNameservers(*deps.options.Get())); }));
  publisher.RegisterSoon();
}

void ReplicaContext::Stop() {
  CHECK_ON(deps.loop);
  nameservers.Stop();
  policy->Stop();
  replicas.Stop();
  tables.Stop();
  role.EndServices();
}

}  // namespace orbitmq::broker
