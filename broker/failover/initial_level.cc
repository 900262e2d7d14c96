// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/initial_level.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/stubs/admin_stub.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kSurveyTimeout = std::chrono::seconds(3);
// Longer than a NameServer lists a broker that hangs.
constexpr Duration kSilenceMax = std::chrono::minutes(3);

}  // namespace

InitialLevel::InitialLevel(Dependencies deps)
    : deps_(deps),
      is_new_(deps.broker.options.Get()->started_empty),
      level_(std::min(deps.broker.options.Get()->initial_format_level,
                      deps.broker.format_level.release().level_max)),
      settled_(!is_new_ || level_.load() <= deps.broker.format_level.active() ||
               deps.nameservers.endpoints().empty()) {}

std::optional<int32_t> InitialLevel::proposed() const {
  return is_new_ ? std::optional(level_.load()) : std::nullopt;
}

void InitialLevel::BeforeRegistration(Task proceed) {
  CHECK_ON(deps_.broker.loop);
  if (settled_.load()) return proceed();
  if (reached_cluster_ && waiting_.empty()) {
    proceed();
  } else {
    waiting_.push_back(std::move(proceed));
  }
  if (!std::exchange(surveying_, true)) Spawn(deps_.broker.loop, lifetime_.token(), Settle());
}

Async<Done> InitialLevel::Settle() {
  const ReplicaDependencies& broker = deps_.broker;
  const Result<int32_t> level = co_await Survey();
  Status status = level.status();
  if (level.ok()) {
    level_.store(*level);
    // Roles change on the worker too, so the broker cannot become a slave during this task.
    const Result<Done> raised = co_await RunOn(broker.worker, [&] {
      const auto options = broker.options.Get();
      if (options->enable_controller_mode || options->broker_role == BrokerRole::kSlave) return Status();
      return broker.format_level.Raise("initialFormatLevel", *level);
    });
    status = raised.status();
  }
  settled_.store(status.ok());
  if (!status.ok() && reached_cluster_ && failure_throttle_.Allows(broker.env.clock())) {
    broker.env.log().Warn("cannot choose the format level of this new broker yet",
                          {{"error", status.ToString()}});
  }
  surveying_ = false;
  for (Task& proceed : std::exchange(waiting_, {})) proceed();
  co_return ToResult(status);
}

Async<int32_t> InitialLevel::Survey() {
  const Result<proto::ClusterInfo> cluster = co_await Await<proto::ClusterInfo>(
      [&](auto done) { deps_.resolver.FetchCluster(kSurveyTimeout, std::move(done)); });
  if (!cluster.ok()) co_return cluster.status();
  reached_cluster_ = true;
  std::vector<Endpoint> servers = deps_.nameservers.endpoints();
  for (const auto& [name, group] : cluster->broker_addr_table) {
    for (const auto& [id, address] : group.broker_addrs) {
      const Result<Endpoint> endpoint = ParseEndpoint(address);
      if (endpoint.ok() && address != deps_.broker.identity.address) servers.push_back(*endpoint);
    }
  }
  int32_t level = level_.load();
  for (const Endpoint& server : servers) {
    Async<int32_t> ask = LevelAllowedBy(server);
    const Result<int32_t> allowed = co_await ask;
    if (!allowed.ok()) co_return allowed;
    if (*allowed >= level) continue;
    level = *allowed;
    deps_.broker.env.log().Info(
        "this new broker joins a server that has a lower format level, or states none",
        {{"server", server.ToString()}, {"level", level}});
    if (level == kBaseFormatLevel) break;
  }
  co_return level;
}

Async<int32_t> InitialLevel::LevelAllowedBy(Endpoint server) {
  using Version = proto::ServerVersionHeader;
  const Result<Version> version = co_await Await<Version>(
      [&](auto done) { net::AdminStub(deps_.rpc).GetVersion(server, kSurveyTimeout, std::move(done)); });
  // Apache's 4.x servers ignore a request that they do not know, and others may reject the signature. Only
  // time tells them from a server that is busy.
  if (version.status().code() == StatusCode::kUnknown || version.status().wire_code() > 0) {
    const MonoTime now = deps_.broker.env.clock().Monotonic();
    if (now - silent_since_.try_emplace(server, now).first->second >= kSilenceMax) co_return kBaseFormatLevel;
  }
  if (!version.ok()) co_return version.status().Annotate(server.ToString());
  silent_since_.erase(server);
  if (version->format_level == 0) co_return version->format_level_max;  // A NameServer stores no level.
  // Brokers that are installed together must not hold each other at the base level.
  co_return std::max(version->format_level, version->initial_format_level.value_or(kBaseFormatLevel));
}

}  // namespace orbitmq::broker
