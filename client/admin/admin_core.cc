// SPDX-License-Identifier: Apache-2.0
#include "client/admin/admin_core.h"

#include <cstdlib>

#include "client/runtime/client_instance.h"
#include "client/runtime/option_ranges.h"

namespace orbitmq::client {

Result<std::shared_ptr<AdminCore>> AdminCore::Start(std::shared_ptr<ClientRuntime> runtime,
                                                    AdminClientOptions options) {
  const Status in_range = CheckRanges(
      "AdminClientOptions", {{"route_timeout (ms)", options.route_timeout.count(), 1, kTimeoutMax.count()}});
  if (!in_range.ok()) return in_range;
  InstanceSettings settings;
  settings.options = options.client;
  settings.namesrv_addr = options.client.namesrv_addr;
  if (const char* variable = std::getenv("NAMESRV_ADDR"); variable && settings.namesrv_addr.empty())
    settings.namesrv_addr = variable;
  if (Status valid = settings.Prepare(); !valid.ok()) return valid;

  auto core = std::make_shared<AdminCore>(std::move(runtime), std::move(options), settings.namesrvs);
  net::RpcClientOptions rpc_options = settings.RpcOptions(core->log_);
  // The application decides when to retry, so a call must not fail because an earlier connect did.
  rpc_options.backoff_min = rpc_options.backoff_max = Millis(1);
  rpc_options.host_name_of = [&list = core->namesrvs_](const Endpoint& to) { return list.HostNameOf(to); };
  const Status watched =
      core->runtime_->WatchCertificates(settings.tls, std::shared_ptr<Logger>(core, &core->log_));
  if (!watched.ok()) return watched;
  core->rpc_ = net::RpcClient::New(core->env(), rpc_options, core->loop());
  core->resolver_ = std::make_unique<net::RouteResolver>(net::RouteResolver::Dependencies{
      .env = core->env(),
      .loop = core->loop(),
      .rpc = *core->rpc_,
      .namesrvs = core->namesrvs_.endpoints(),
      .slow_after = net::RouteResolver::kAdminSlowAfter,
      .on_failure = [&log = core->log_](const Endpoint& namesrv, const Status& error) {
        log.Warn("continuing without a NameServer",
                 {{"namesrv", namesrv.ToString()}, {"reason", error.ToString()}});
      }});
  return core;
}

AdminCore::AdminCore(std::shared_ptr<ClientRuntime> runtime, AdminClientOptions options,
                     const std::vector<Endpoint>& namesrvs)
    : AdminRpc(runtime->env(), options.client.request_timeout),
      runtime_(std::move(runtime)),
      options_(std::move(options)),
      namesrvs_({runtime_->env(), runtime_->loop(),
                 [this](const std::vector<Endpoint>& current) { resolver_->SetNamesrvs(current); }},
                namesrvs),
      name_space_(options_.client.name_space),
      log_(options_.client, runtime_->env().clock(), runtime_->env().log()) {}

std::vector<Endpoint> AdminCore::namesrvs() { return AwaitNameservers(namesrvs_); }

Result<proto::ClusterInfo> AdminCore::FetchCluster() {
  (void)AwaitNameservers(namesrvs_);
  BlockingWait<proto::ClusterInfo> wait;
  loop().Post([this, done = wait.done()]() mutable { resolver_->FetchCluster(timeout(), std::move(done)); });
  return wait.Wait();
}

void AdminCore::Shutdown(Duration /*drain*/, Completion<Done> done) {
  runtime_->loop().Post([self = shared_from_this(), done = std::move(done)]() mutable {
    self->namesrvs_.Stop();
    self->resolver_.reset();
    if (const auto rpc = std::move(self->rpc_)) rpc->Shutdown();
    // Leave the last reference to the handle, so that the application's callbacks are destroyed with it.
    self.reset();
    done(Done{});
  });
}

}  // namespace orbitmq::client
