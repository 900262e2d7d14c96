// SPDX-License-Identifier: Apache-2.0
#include "namesrv/namesrv.h"

#include <atomic>
#include <utility>

#include "common/base/snapshot_cell.h"
#include "common/base/strings.h"
#include "common/metrics/exposition.h"
#include "namesrv/config_handlers.h"
#include "namesrv/controller/controller.h"
#include "namesrv/kv_config.h"
#include "namesrv/request_target.h"
#include "namesrv/route_handlers.h"
#include "remoting/access/cluster_access.h"
#include "remoting/access/secret_reloader.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/format_levels.h"
#include "remoting/rpc/limits_reply.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/transport/port_check.h"

namespace orbitmq::namesrv {
namespace {

Result<std::vector<Endpoint>> ControllersOf(const NamesrvOptions& options) {
  if (!options.has_controllers()) return std::vector<Endpoint>();
  if (options.enable_controller) {
    const auto peers = controller::PeersOf(options.controller);
    if (!peers.ok()) return peers.status();
    return controller::AddressesOf(*peers);
  }
  auto listed = ParseEndpoints(options.controller_addr);
  if (!listed.ok()) return listed.status().Annotate("controllerAddr");
  return listed;
}

// Wires the components together. Members are declared in construction order and destroyed in reverse: first
// the server (no more requests), then the executors (their remaining tasks are run or destroyed), then the
// objects that the handlers use.
class NamesrvProcess final : public Namesrv {
 public:
  NamesrvProcess(Env& env, NamesrvOptions options, std::unique_ptr<KvConfig> kv)
      : env_(env),
        options_(std::move(options)),
        kv_(std::move(kv)),
        limits_(std::make_shared<LimitRegistry>(LimitScope::kServer, options_.Get()->limits)),
        route_executor_(env.NewExecutor({"route", ExecutorKind::kCpu})),
        disk_executor_(env.NewExecutor({"disk", ExecutorKind::kMayBlock})),
        routes_({env, *route_executor_, options_, *kv_},
                {.delete_topics_absent_from_registration =
                     options_.Get()->delete_topic_with_broker_registration}),
        configs_(env, *disk_executor_, options_, *kv_) {}

  ~NamesrvProcess() override {
    metrics_server_.reset();
    server_.reset();
    for (auto& executor : io_) executor->Stop();
    disk_executor_->Stop();
    route_executor_->Stop();
  }

  Status Listen() {
    const std::shared_ptr<const NamesrvOptions> options = options_.Get();
    auto tls = net::NewServerTlsContext(options->tls);
    if (!tls.ok()) return tls.status();
    certificates_.Watch(*tls);
    if (Status s = OpenAccess(*options); !s.ok()) return s;
    net::RpcServerOptions server = net::ClientPortOptions(options->access);
    server.check = access_->AsRequestCheck(
        [this](const proto::CommandView& request) { return TargetOf(*routes_.snapshot(), request); });
    server.name = "namesrv";
    server.limits = limits_;
    server.listen = {{options->bind_address, static_cast<uint16_t>(options->listen_port)}};
    server.tls_mode = options->tls.mode;
    server.tls = *std::move(tls);
    server.idle_timeout = std::chrono::seconds(options->server_channel_max_idle_time_seconds);
    std::vector<Executor*> io;
    for (int32_t i = 0; i < options->io_threads; ++i) {
      io_.push_back(env_.NewExecutor({"ns-io" + std::to_string(i), ExecutorKind::kIo}));
      io.push_back(io_.back().get());
    }
    if (Status s = net::CheckPort(env_.network(), *io.front(), server.listen.front(), options->port_option);
        !s.ok()) {
      return s;
    }
    if (options->external_listen_port != 0) {
      server.listen.push_back({options->bind_address, static_cast<uint16_t>(options->external_listen_port)});
      const Status usable =
          net::CheckPort(env_.network(), *io.front(), server.listen.back(), options->external_port_option);
      if (!usable.ok()) return usable;
    }
    if (Status s = StartController(*options); !s.ok()) return s;
    server_ = net::RpcServer::New(env_, std::move(server), std::move(io));
    AddHandlers();
    if (Status s = server_->Start(); !s.ok()) return s;
    access_->Start();
    local_ = server_->local_endpoints().front();
    // Readiness does not wait for routes, because brokers must reach the NameServer to register them.
    auto metrics =
        net::StartMetricsServer(env_, options->metrics,
                                {.host = options->bind_address,
                                 .io = io_.front().get(),
                                 .worker = disk_executor_.get(),
                                 .clients = options->access.metrics_clients,
                                 .why_not_ready = [this] { return stopping_.load() ? "shutting down" : ""; }},
                                [this] { return Metrics(); });
    if (!metrics.ok()) return metrics.status();
    metrics_server_ = *std::move(metrics);
    routes_.StartScan();
    certificates_.WatchClusterKey();
    limits_->StartMonitor(env_, *disk_executor_);
    env_.log().Info("NameServer is listening", {{"address", local_.ToString()}});
    return {};
  }

  const Endpoint& local() const override { return local_; }
  Status AwaitControllers() override {
    const Status agreed = controller_ == nullptr ? Status() : controller_->AwaitPeers();
    if (agreed.ok()) access_->AwaitUsers();
    return agreed;
  }

  void Shutdown(Completion<Done> done) override {
    stopping_.store(true);
    route_executor_->Post([this, done = std::move(done)]() mutable {
      routes_.StopScan();
      server_->Shutdown(std::move(done));
    });
  }

 private:
  void AddHandlers() {
    routes_.AddTo(*server_);
    configs_.AddTo(*server_);
    server_->Handle({proto::RequestCode::kGetLimits, net::Action::kGet}, disk_executor_.get(),
                    [this](net::ServerRequest request) {
                      request.Reply(net::LimitsResponse(*limits_, request.command()));
                    });
    server_->Handle({proto::RequestCode::kGetTableCopies, net::Action::kGet}, nullptr,
                    [this](net::ServerRequest request) { access_->ServeCopies(std::move(request)); });
    server_->Handle({proto::RequestCode::kGetServerVersion, net::Action::kGet}, nullptr,
                    [this](net::ServerRequest request) {
                      ReplyHeader(request, net::VersionOf(env_.identity().release));
                    });
  }

  Status OpenAccess(const NamesrvOptions& options) {
    auto controllers = ControllersOf(options);
    if (!controllers.ok()) return controllers.status();
    const Endpoint self{options.bind_address, static_cast<uint16_t>(options.listen_port)};
    net::SharedUsers::Source users{
        .controllers = *std::move(controllers),
        .server =
            StrCat("NameServer ", options.enable_controller ? options.controller.self_id : self.ToString())};
    if (options.has_controllers() && options.access.cluster_key) {
      auto outgoing = net::NewOutgoingTlsContext(options.tls);
      if (!outgoing.ok()) return outgoing.status();
      users.tls = *outgoing;
      certificates_.Watch(*std::move(outgoing));
    }
    auto access = net::ClusterAccess::Open({env_, *disk_executor_, options.access,
                                            DirectoryOf(options.KvConfigPath()), std::move(users),
                                            [this] { return routes_.snapshot()->ClustersSharingUsers(); }});
    if (!access.ok()) return access.status();
    access_ = *std::move(access);
    return {};
  }

  Status StartController(const NamesrvOptions& options) {
    if (!options.enable_controller) return {};
    // The controller's metrics are served on the NameServer's metrics endpoint.
    auto started = controller::Controller::Start(env_, options.controller,
                                                 {options.bind_address,
                                                  options.home,
                                                  options.config_file,
                                                  options.tls,
                                                  {},
                                                  options.limits,
                                                  options.access,
                                                  access_.get(),
                                                  options.overrides});
    if (!started.ok()) return started.status();
    controller_ = *std::move(started);
    return {};
  }

  // Renders the response to a /metrics scrape.
  std::string Metrics() const {
    using Type = Exposition::Type;
    const auto routes = routes_.snapshot();
    const proto::ClusterInfo clusters = routes->Clusters();
    Exposition scrape;
    scrape.Family("rocketmq_namesrv_broker_registered", Type::kGauge,
                  "Always 1, with one series for each broker that is registered with this NameServer.");
    for (const auto& [name, broker] : clusters.broker_addr_table) {
      for (const auto& [id, address] : broker.broker_addrs) {
        scrape.Sample({{"cluster", broker.cluster}, {"broker_name", name}, {"broker_id", std::to_string(id)}},
                      int64_t{1});
      }
    }
    scrape.Family("rocketmq_namesrv_topics", Type::kGauge,
                  "Number of topics that at least one broker has registered with this NameServer.");
    scrape.Sample({}, static_cast<int64_t>(routes->Topics().size()));
    scrape.Family("rocketmq_namesrv_connections", Type::kGauge,
                  "Number of open connections from brokers, clients and tools.");
    scrape.Sample({}, static_cast<int64_t>(server_->connection_count()));
    options_.Get()->access.certificates->AddMetrics(scrape, {});
    limits_->AddMetrics(scrape, {});
    net::AddReleaseMetrics(env_.identity().release, scrape);
    net::AddTableCopyMetrics(access_->DescribeCopies(), scrape);
    return controller_ == nullptr ? scrape.Take() : scrape.Take() + controller_->Metrics();
  }

  Env& env_;
  SnapshotCell<NamesrvOptions> options_;
  std::unique_ptr<KvConfig> kv_;
  const std::shared_ptr<LimitRegistry> limits_;
  std::unique_ptr<Executor> route_executor_;
  std::unique_ptr<Executor> disk_executor_;
  net::SecretReloader certificates_{env_, *disk_executor_, options_.Get()->access};
  std::unique_ptr<net::ClusterAccess> access_;
  RouteHandlers routes_;
  ConfigHandlers configs_;
  std::unique_ptr<controller::Controller> controller_;  // Null unless enabled.
  std::vector<std::unique_ptr<Executor>> io_;
  std::unique_ptr<net::RpcServer> server_;
  std::unique_ptr<net::HttpServer> metrics_server_;  // Null unless metrics are enabled.
  Endpoint local_;
  std::atomic<bool> stopping_{false};
};

}  // namespace

Result<std::unique_ptr<Namesrv>> Namesrv::Start(Env& env, NamesrvOptions options) {
  const Status restored =
      RestoreChangedOptions(env, OptionFilesOf(options), BindNamesrvOptions(options), options.overrides);
  if (!restored.ok()) return restored;
  if (options.external_listen_port != 0 && options.external_listen_port == options.listen_port) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("name server: the external port must differ from the main port, ",
                         options.listen_port, "; choose another with ", options.external_port_option));
  }
  if (Status s = net::ResolveAccessOptions(env.files(), options.tls, options.access); !s.ok()) return s;
  if (Status s = ResolveBindAddress(options); !s.ok()) return s;
  auto kv = KvConfig::Load(env.files(), env.log(), options.KvConfigPath());
  if (!kv.ok()) return kv.status().Annotate("name server");
  auto process = std::make_unique<NamesrvProcess>(env, std::move(options), *std::move(kv));
  if (Status s = process->Listen(); !s.ok()) return s.Annotate("name server");
  return std::unique_ptr<Namesrv>(std::move(process));
}

}  // namespace orbitmq::namesrv
