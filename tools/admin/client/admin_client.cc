// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/admin_client.h"

#include "client/runtime/client_credentials.h"
#include "common/base/strings.h"
#include "tools/admin/client/busy_retry_client.h"

namespace orbitmq::tools {

Status AtServer(const Endpoint& server, const Status& error) {
  const std::string address = server.ToString();
  return error.text().starts_with(address + " ") ? error : error.Annotate(address);
}

AdminClient::AdminClient(Env& env, Options options) : env_(env), options_(std::move(options)) {}

AdminClient::~AdminClient() {
  if (rpc_ == nullptr) return;
  // Shut down the client on its own loop, after pending one-way requests have been sent.
  client::BlockingWait<Done> ended;
  loop_->Post([this, done = ended.done()]() mutable {
    rpc_->Shutdown();
    done(Done{});
  });
  (void)ended.Wait();
  loop_->Stop();
}

net::RpcClient& AdminClient::rpc() {
  if (rpc_ == nullptr) {
    loop_ = env_.NewExecutor({.name = "mqadmin", .kind = ExecutorKind::kIo});
    const net::RpcClientOptions rpc_options{
        .tls = options_.tls_context,
        .sign = net::ExceptPublicQueries(client::NewSigner(options_.credentials)),
        .allow_plaintext_credentials = options_.allow_plaintext};
    rpc_ = NewBusyRetryClient(env_, *loop_, net::RpcClient::New(env_, rpc_options, *loop_));
    admin_ = std::make_unique<net::AdminStub>(*rpc_);
    auth_ = std::make_unique<net::AuthStub>(*rpc_);
    broker_ = std::make_unique<net::BrokerStub>(*rpc_);
    namesrv_ = std::make_unique<net::NamesrvStub>(*rpc_);
    resolver_ = std::make_unique<net::RouteResolver>(
        net::RouteResolver::Dependencies{.env = env_,
                                         .loop = *loop_,
                                         .rpc = *rpc_,
                                         .namesrvs = options_.name_servers,
                                         .slow_after = net::RouteResolver::kAdminSlowAfter,
                                         .annotate = AtServer});
  }
  return *rpc_;
}

bool AdminClient::Unreachable(const Status& status) {
  return status.wire_code() < 0 &&
         (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kTimeout ||
          status.code() == StatusCode::kUnknown);
}

void AdminClient::Pause(Duration span) {
  rpc();
  client::BlockingWait<Done> over;
  const Timer timer =
      loop_->PostAt(env_.clock().Monotonic() + span, [done = over.done()]() mutable { done(Done{}); });
  (void)over.Wait();
}

template <class T, class StartOne>
std::vector<Result<T>> AdminClient::Resolve(size_t count, StartOne start) {
  if (name_servers().empty())
    return std::vector<Result<T>>(count, Status(StatusCode::kInvalidArgument, kNoNameServer));
  rpc();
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

Result<proto::ClusterInfo> AdminClient::FetchCluster() {
  const auto start = [this](size_t, auto done) { resolver_->FetchCluster(timeout(), std::move(done)); };
  return std::move(Resolve<proto::ClusterInfo>(1, start).front());
}

std::vector<Result<proto::TopicRouteData>> AdminClient::FetchRoutes(const std::vector<std::string>& topics) {
  const auto start = [&](size_t i, Completion<proto::TopicRouteData> done) {
    resolver_->FetchRoute(topics[i], timeout(),
                          [then = std::move(done)](Result<net::ResolvedRoute> resolved) mutable {
                            if (resolved.ok()) {
                              then(std::move(resolved->route));
                            } else {
                              then(resolved.status());
                            }
                          });
  };
  return Resolve<proto::TopicRouteData>(topics.size(), start);
}

Result<proto::TopicList> AdminClient::FetchTopics() {
  const auto start = [this](size_t, auto done) { resolver_->FetchTopics(timeout(), std::move(done)); };
  return std::move(Resolve<proto::TopicList>(1, start).front());
}

Result<std::string> AdminClient::FetchValue(const proto::GetKVConfigRequestHeader& key) {
  const auto start = [&](size_t, auto done) { resolver_->FetchValue(key, timeout(), std::move(done)); };
  return std::move(Resolve<std::string>(1, start).front());
}

void AdminClient::ReportSilentNameServers() {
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
