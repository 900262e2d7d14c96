// SPDX-License-Identifier: Apache-2.0
#include "remoting/restart/restart_check.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/config/config.h"
#include "remoting/restart/filter_survey.h"
#include "remoting/rpc/client_link.h"
#include "remoting/stubs/route_resolver.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {
namespace {

constexpr Duration kProbeTimeout = std::chrono::seconds(5);

// Blocking calls over one TLS context. Threads: the thread that created it.
class Prober final {
 public:
  Prober(Env& env, std::shared_ptr<TlsContext> tls, RequestSigner sign = {})
      : env_(env),
        loop_(env.NewExecutor({"restart-check", ExecutorKind::kIo})),
        rpc_(RpcClient::New(env, {.tls = std::move(tls), .sign = std::move(sign)}, *loop_)) {}
  ~Prober() {
    Start<Done>([this](Completion<Done> done) {
      rpc_->Shutdown();
      done(Done{});
    }).wait();
    loop_->Stop();
  }

  Result<proto::ClusterInfo> FetchCluster(const std::vector<Endpoint>& namesrvs) {
    return Start<proto::ClusterInfo>([&](Completion<proto::ClusterInfo> done) {
             resolver_ =
                 std::make_unique<RouteResolver>(RouteResolver::Dependencies{env_, *loop_, *rpc_, namesrvs});
             resolver_->FetchCluster(kProbeTimeout, std::move(done));
           })
        .get();
  }

  std::future<Result<proto::Command>> Send(int32_t code, const Endpoint& to) {
    return Start<proto::Command>([this, code, to](Completion<proto::Command> done) {
      rpc_->Call(to, BareRequest(code), kProbeTimeout, std::move(done));
    });
  }

  // The peers to which a request could not be sent. A missing response is no failure, because Apache's 4.x
  // brokers ignore pings.
  std::map<Endpoint, Status> FailuresOf(const std::set<Endpoint>& peers) {
    std::map<Endpoint, std::future<Result<proto::Command>>> replies;
    for (const Endpoint& peer : peers) replies[peer] = Send(kPingRequestCode, peer);
    std::map<Endpoint, Status> failures;
    for (auto& [peer, reply] : replies) {
      if (const Status status = reply.get().status(); status.code() == StatusCode::kUnavailable)
        failures[peer] = status;
    }
    return failures;
  }

  template <class T>
  Result<T> Call(void (AdminStub::*method)(const Endpoint&, Duration, Completion<T>), const Endpoint& to) {
    return Start<T>([&](Completion<T> done) { (admin_.*method)(to, kProbeTimeout, std::move(done)); }).get();
  }

  template <class T, class Arg>
  std::vector<Result<T>> CallEach(void (AdminStub::*method)(const Endpoint&, const Arg&, Duration,
                                                            Completion<T>),
                                  const std::vector<std::pair<Endpoint, Arg>>& calls) {
    constexpr size_t kConcurrentCallsMax = 32;
    std::vector<std::future<Result<T>>> replies;
    std::vector<Result<T>> results;
    for (const auto& call : calls) {
      replies.push_back(Start<T>([this, method, &call](Completion<T> done) {
        (admin_.*method)(call.first, call.second, kProbeTimeout, std::move(done));
      }));
      if (replies.size() - results.size() == kConcurrentCallsMax)
        results.push_back(replies[results.size()].get());
    }
    while (results.size() < replies.size()) results.push_back(replies[results.size()].get());
    return results;
  }

 private:
  template <class T, class Begin>
  std::future<Result<T>> Start(Begin begin) {
    auto outcome = std::make_shared<std::promise<Result<T>>>();
    auto future = outcome->get_future();
    loop_->Post(
        [begin, outcome] { begin([outcome](Result<T> result) { outcome->set_value(std::move(result)); }); });
    return future;
  }

  Env& env_;
  const std::unique_ptr<Executor> loop_;
  const std::unique_ptr<RpcClient> rpc_;
  AdminStub admin_{*rpc_};
  std::unique_ptr<RouteResolver> resolver_;  // Owned by the loop.
};

std::set<Endpoint> AllPeers(const Successor& next, Prober& prober) {
  std::set<Endpoint> peers(next.peers.begin(), next.peers.end());
  peers.insert(next.namesrvs.begin(), next.namesrvs.end());
  const auto listed = prober.FetchCluster(next.namesrvs);
  if (!listed.ok()) return peers;
  for (const auto& [name, group] : listed->broker_addr_table) {
    for (const auto& [id, address] : group.broker_addrs) {
      const auto broker = ParseEndpoint(address);
      if (broker.ok() && group.cluster == next.cluster && !next.own_addresses.contains(address))
        peers.insert(*broker);
    }
  }
  return peers;
}

// A certificate is at fault if its server can be reached only without verification.
void CheckCertificates(Env& env, const Successor& next, std::vector<RestartObstacle>& obstacles) {
  const TlsServerSettings& tls = next.server.tls;
  if (!OutgoingUsesTls(tls)) return;
  TlsServerSettings trusting = tls;
  trusting.client_verify = false;
  const auto strict = NewOutgoingTlsContext(tls, next.embedded_namesrv);
  const auto lenient = strict.ok() ? NewOutgoingTlsContext(trusting) : strict;
  if (!lenient.ok()) return obstacles.push_back(FailureToStart(lenient.status()));
  if (!VerifiesServers(tls)) return;
  Prober prober(env, *lenient);
  std::set<Endpoint> peers = AllPeers(next, prober);
  for (const auto& [peer, why] : prober.FailuresOf(peers)) peers.erase(peer);
  const std::string remedy =
      tls.client_trusted_ca_path.empty()
          ? StrCat("add tls.client.trustCertPath=",
                   tls.trusted_ca_path.empty() ? "CA_FILE" : tls.trusted_ca_path)
          : "give that server a certificate for this address from a CA in tls.client.trustCertPath";
  for (const auto& [peer, why] : Prober(env, *strict).FailuresOf(peers)) {
    obstacles.push_back({StrCat("it would reject the certificate of ", peer.ToString(), ": ", why.text()),
                         StrCat(remedy, ", or add tls.client.authServer=false to verify no server")});
  }
}

void CheckNetwork(Exposure server, const Predecessor& running, std::vector<RestartObstacle>& obstacles) {
  const bool omitted = server.bind_address.empty();
  const std::string default_address = DefaultBindAddress(server);
  if (omitted) server.bind_address = default_address;
  if (Status allowed = CheckExposure(server); !allowed.ok())
    return obstacles.push_back(FailureToStart(allowed));
  const auto open =
      std::ranges::find_if(running.listeners, [](const Endpoint& at) { return !IsLoopback(at.host); });
  if (!omitted || !IsLoopback(default_address) || open == running.listeners.end()) return;
  const bool needs_address = server.prefers_loopback;
  obstacles.push_back(
      {StrCat("it would leave the network: it listens on ", open->ToString(),
              " now, and would listen only on ", default_address),
       StrCat(
           needs_address ? "add bindAddress=0.0.0.0, and " : "",
           "secure it (mqadmin initSecurity) or add allowAnonymous=true; if only this machine uses it, add "
           "bindAddress=",
           default_address)});
}

// Signs like a server. Null if the options are invalid, which FindRestartObstacles reports.
std::unique_ptr<Prober> NewProberOfOwnServer(Env& env, const Exposure& next) {
  AccessOptions access = next.access;
  TlsServerSettings trusting = next.tls;
  // The address is the running process's own, which no certificate need name.
  trusting.client_verify = false;
  const auto tls = OutgoingUsesTls(trusting) ? NewOutgoingTlsContext(trusting)
                                             : Result<std::shared_ptr<TlsContext>>(nullptr);
  if (!tls.ok() || !ResolveAccessOptions(env.files(), next.tls, access).ok()) return nullptr;
  return std::make_unique<Prober>(env, *tls, ServerSignerOf(access));
}

std::optional<Endpoint> AddressOf(const Predecessor& running) {
  const auto listener = std::ranges::find(running.listeners, running.port, &Endpoint::port);
  if (listener == running.listeners.end()) return std::nullopt;
  return Endpoint{IsWildcard(listener->host) ? "127.0.0.1" : listener->host, listener->port};
}

bool BlamesClusterKey(std::string_view error) { return error.find("same clusterKeyFile") != error.npos; }

// The running server stands in for its peers, because it accepts the same keys.
void CheckClusterKey(Env& env, const Exposure& next, const Predecessor& running,
                     std::vector<RestartObstacle>& obstacles) {
  const auto server = next.access.cluster_key_file.empty() ? std::nullopt : AddressOf(running);
  const auto prober = server ? NewProberOfOwnServer(env, next) : nullptr;
  if (!prober) return;
  const auto reply = prober->Send(running.config_query, *server).get();
  if (!reply.ok() || !BlamesClusterKey(reply->remark)) return;
  obstacles.push_back({"it would sign with another cluster key than it does now, and be rejected",
                       "restore clusterKeyFile; if the file is unchanged, but has a byte-order mark or CRLF, "
                       "restart all servers together"});
}

std::optional<RestartObstacle> FindAclObstacle(Prober& prober, const AccessOptions& next,
                                               const Endpoint& broker) {
  if (!next.enforced() || next.authorization.has_value()) return std::nullopt;
  const auto text = prober.Call(&AdminStub::GetConfig, broker);
  const auto entries = text.ok() ? ParseProperties(*text, broker.ToString()) : text.status();
  if (!entries.ok()) return std::nullopt;
  std::map<std::string, std::string> config;
  for (const ConfigEntry& entry : *entries) config[entry.key] = entry.value;
  if (config["authenticationEnabled"] != "true" || config["authorizationEnabled"] != "false")
    return std::nullopt;
  return RestartObstacle{"it would deny the users that have no ACL, whom it serves now",
                         "create their ACLs and add authorizationEnabled=true, or add "
                         "authorizationEnabled=false to let every user use every topic"};
}

std::vector<std::string> FindFilterWarnings(Prober& prober, const Endpoint& broker) {
  const auto runtime = prober.Call(&AdminStub::GetRuntimeStats, broker);
  if (runtime.ok() && runtime->table.contains(proto::kFilterHoldCountKey)) return {};
  if (BlamesClusterKey(runtime.status().text())) return {};  // That is an obstacle already.
  FilterSurvey survey{.incomplete = runtime.status()};
  if (runtime.ok()) survey.Add(prober, broker);
  std::vector<std::string> warnings;
  for (const auto& [group, conflict] : survey.conflicts) {
    if (conflict.empty()) continue;
    warnings.push_back(StrCat("in consumer group ", Printable(group), ", ", conflict, "; ",
                              kFilterSurveyEffect, "\n  ", kFilterSurveyRemedy));
  }
  if (!survey.incomplete.ok())
    warnings.push_back(
        StrCat("the consumer groups' filters are not all checked: ", survey.incomplete.text()));
  return warnings;
}

}  // namespace

RestartObstacle FailureToStart(const Status& why) {
  return {StrCat("it would refuse to start: ", why.text())};
}

std::vector<RestartObstacle> FindRestartObstacles(Env& env, const Successor& next,
                                                  const Predecessor& running) {
  std::vector<RestartObstacle> obstacles;
  CheckNetwork(next.server, running, obstacles);
  if (AccessOptions access = next.server.access; !running.converts_users) {
    if (Status valid = ResolveAccessOptions(env.files(), next.server.tls, access); !valid.ok())
      obstacles.push_back(FailureToStart(valid));
  }
  if (const auto own = NewServerTlsContext(next.server.tls); !own.ok()) {
    obstacles.push_back(FailureToStart(own.status()));
  } else {
    CheckCertificates(env, next, obstacles);
  }
  CheckClusterKey(env, next.server, running, obstacles);
  return obstacles;
}

RunningBrokerFindings AskRunningBroker(Env& env, const Exposure& next, const Predecessor& running) {
  const auto broker = AddressOf(running);
  const auto prober = broker ? NewProberOfOwnServer(env, next) : nullptr;
  if (!prober) return {};
  return {FindAclObstacle(*prober, next.access, *broker), FindFilterWarnings(*prober, *broker)};
}

Status RestartVerdict(std::span<const RestartObstacle> obstacles, std::string_view config_file) {
  if (obstacles.empty()) return {};
  std::string text = StrCat("do not restart this server before you have changed ",
                            config_file.empty() ? "its options" : config_file, ":");
  for (const RestartObstacle& obstacle : obstacles)
    StrAppend(text, "\n- ", obstacle.what, obstacle.remedy.empty() ? "" : "\n  ", obstacle.remedy);
  return {StatusCode::kFailedPrecondition, text};
}

}  // namespace orbitmq::net
