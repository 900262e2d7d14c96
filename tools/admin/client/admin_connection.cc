// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/admin_connection.h"

#include "client/runtime/client_credentials.h"
#include "common/base/strings.h"
#include "tools/admin/client/busy_retry_client.h"

namespace orbitmq::tools {

AdminConnection::AdminConnection(Env& env, Options options)
    : AdminRpc(env, options.timeout), options_(std::move(options)) {}

AdminConnection::~AdminConnection() {
  if (rpc_ == nullptr) return;
  // Shut down the client on its own loop, after pending one-way requests have been sent.
  client::BlockingWait<Done> ended;
  loop_->Post([this, done = ended.done()]() mutable {
    name_servers_->Stop();
    rpc_->Shutdown();
    done(Done{});
  });
  (void)ended.Wait();
  loop_->Stop();
}

net::RpcClient& AdminConnection::rpc() {
  if (rpc_ == nullptr) {
    loop_ = env().NewExecutor({.name = "mqadmin", .kind = ExecutorKind::kIo});
    name_servers_ = std::make_unique<net::NameserverList>(
        net::NameserverList::Dependencies{
            env(), *loop_, [this](const std::vector<Endpoint>& current) { resolver_->SetNamesrvs(current); }},
        options_.name_servers);
    const net::RpcClientOptions rpc_options{
        .tls = options_.tls_context,
        .host_name_of = [this](const Endpoint& to) { return name_servers_->HostNameOf(to); },
        .sign = net::ExceptPublicQueries(client::NewSigner(options_.credentials)),
        .allow_plaintext_credentials = options_.allow_plaintext};
    rpc_ = NewBusyRetryClient(env(), *loop_, net::RpcClient::New(env(), rpc_options, *loop_),
                              {options_.denials.get(), replay_denials_});
    resolver_ = std::make_unique<net::RouteResolver>(
        net::RouteResolver::Dependencies{.env = env(),
                                         .loop = *loop_,
                                         .rpc = *rpc_,
                                         .namesrvs = options_.name_servers,
                                         .slow_after = net::RouteResolver::kAdminSlowAfter,
                                         .annotate = AtServer});
  }
  return *rpc_;
}

std::vector<Endpoint> AdminConnection::name_servers() {
  if (options_.name_servers.empty()) return {};
  rpc();
  return AwaitNameservers(*name_servers_);
}

Executor& AdminConnection::loop() {
  rpc();
  return *loop_;
}

template <class T, class StartOne>
std::vector<Result<T>> AdminConnection::Resolve(size_t count, StartOne start) {
  if (name_servers().empty())
    return std::vector<Result<T>>(count, Status(StatusCode::kInvalidArgument, kNoNameServer));
  std::vector<Result<T>> results;
  for (size_t first = 0; first < count; first += kConcurrentCallsMax) {
    std::vector<client::BlockingWait<T>> waits(std::min(kConcurrentCallsMax, count - first));
    for (size_t i = 0; i < waits.size(); ++i)
      loop_->Post(
          [&start, index = first + i, done = waits[i].done()]() mutable { start(index, std::move(done)); });
    for (auto& wait : waits) results.push_back(wait.Wait());
  }
  ReportSilentNameServers();
  return results;
}

Result<proto::ClusterInfo> AdminConnection::FetchCluster() {
  const auto start = [this](size_t, auto done) { resolver_->FetchCluster(timeout(), std::move(done)); };
  return std::move(Resolve<proto::ClusterInfo>(1, start).front());
}

std::vector<Result<proto::TopicRouteData>> AdminConnection::FetchRoutes(
    const std::vector<std::string>& topics) {
  std::vector<Result<proto::TopicRouteData>> routes;
  for (Result<net::ResolvedRoute>& resolved : FetchResolvedRoutes(topics))
    routes.push_back(resolved.ok() ? Result<proto::TopicRouteData>(std::move(resolved->route))
                                   : resolved.status());
  return routes;
}

Result<net::ResolvedRoute> AdminConnection::FetchResolvedRoute(const std::string& topic) {
  return std::move(FetchResolvedRoutes({topic}).front());
}

std::vector<Result<net::ResolvedRoute>> AdminConnection::FetchResolvedRoutes(
    const std::vector<std::string>& topics) {
  const auto start = [&](size_t i, auto done) {
    resolver_->FetchRoute(topics[i], timeout(), std::move(done));
  };
  return Resolve<net::ResolvedRoute>(topics.size(), start);
}

Result<proto::TopicList> AdminConnection::FetchTopics() {
  const auto start = [this](size_t, auto done) { resolver_->FetchTopics(timeout(), std::move(done)); };
  return std::move(Resolve<proto::TopicList>(1, start).front());
}

Result<std::string> AdminConnection::FetchValue(const proto::GetKVConfigRequestHeader& key) {
  const auto start = [&](size_t, auto done) { resolver_->FetchValue(key, timeout(), std::move(done)); };
  return std::move(Resolve<std::string>(1, start).front());
}

void AdminConnection::ReportSilentNameServers() {
  if (!options_.on_notice) return;
  client::BlockingWait<std::set<Endpoint>> wait;
  loop_->Post([this, done = wait.done()]() mutable { done(resolver_->silent()); });
  const Result<std::set<Endpoint>> silent = wait.Wait();
  if (!silent.ok()) return;
  const auto slow_after =
      std::chrono::duration_cast<std::chrono::seconds>(net::RouteResolver::kAdminSlowAfter);
  for (const Endpoint& server : *silent) {
    if (!silent_name_servers_.insert(server).second) continue;
    options_.on_notice(StrCat("NameServer ", server.ToString(), " did not respond within ",
                              slow_after.count(), " s; continuing without it"));
  }
}

}  // namespace orbitmq::tools
