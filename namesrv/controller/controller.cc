// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/controller.h"

#include <atomic>
#include <future>
#include <utility>

#include "common/base/strings.h"
#include "common/config/config_file.h"
#include "namesrv/controller/cluster_directory.h"
#include "namesrv/controller/supervisor.h"
#include "namesrv/controller/table_authority.h"
#include "remoting/access/secret_reloader.h"
#include "remoting/access/security_warnings.h"
#include "remoting/rpc/format_levels.h"
#include "remoting/rpc/limits_reply.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/unsaved_config_reply.h"
#include "remoting/transport/port_check.h"

namespace orbitmq::controller {
namespace {

using proto::RequestCode;

// A restarted peer must hear from its leader before its election timeout expires.
constexpr Duration kReconnectPauseMax = std::chrono::milliseconds(200);
constexpr Duration kPeerConnectTimeout = std::chrono::seconds(1);
constexpr Duration kMetricsEvery = std::chrono::seconds(1);
constexpr Duration kAwaitPeersMax = std::chrono::seconds(2);

std::string DirectoryOf(const ControllerOptions& options, const ControllerHost& host) {
  if (!options.store_path.empty()) return options.store_path;
  return StrCat(host.home.empty() ? "." : host.home, "/controller/", options.self_id);
}

OptionFiles OptionFilesOf(const ControllerOptions& options, const ControllerHost& host) {
  return {host.config_file, DirectoryOf(options, host) + "/changed_controller_options.properties"};
}

std::string LevelPathOf(const ControllerOptions& options, const ControllerHost& host) {
  return DirectoryOf(options, host) + "/format_level";
}

// Tools also send CONTROLLER_GET_REPLICA_INFO, but without a broker id.
bool IsSentByServer(const net::RequestKind& kind, const proto::CommandView& request) {
  return kind.scope == net::Scope::kServer ||
         (kind.code == RequestCode::kControllerGetReplicaInfo && request.Ext("brokerId"));
}

// Wires the components together.
class ControllerProcess final : public Controller {
 public:
  ControllerProcess(Env& env, const ControllerOptions& options, ControllerHost host, const Peers& peers,
                    std::shared_ptr<net::TlsContext> outgoing)
      : env_(env),
        options_(options),
        host_(std::move(host)),
        local_{host_.bind_address, peers.at(options.self_id).port},
        format_level_(env, LevelPathOf(options, host_)),
        limits_(std::make_shared<LimitRegistry>(LimitScope::kServer, host_.limits)),
        io_(env.NewExecutor({"ctl-io", ExecutorKind::kIo})),
        executor_(env.NewExecutor({"ctl-raft", ExecutorKind::kMayBlock})),
        rpc_(net::RpcClient::New(env,
                                 {.connect_timeout = kPeerConnectTimeout,
                                  .backoff_max = kReconnectPauseMax,
                                  .tls = outgoing,
                                  .sign = net::WithSenderLevels(env.identity().release, &format_level_,
                                                                net::ServerSignerOf(host_.access))},
                                 *io_)),
        records_(env.log()),
        supervisor_({env, *rpc_, options_, records_, consensus_, format_level_}),
        tables_({env, host_.access.cluster_key, table_records_, records_, consensus_,
                 std::bind_front(&Supervisor::MasterLacksTable, &supervisor_)}),
        consensus_({env, *executor_, *rpc_, options.group, options.self_id, peers,
                    DirectoryOf(options, host_), format_level_, table_records_, [this] { Work(); }}) {
    certificates_.Watch(std::move(outgoing));
  }

  ~ControllerProcess() override {
    metrics_server_.reset();
    server_.reset();
    executor_->Stop();
    io_->Stop();
  }

  Status Open(net::SharedUsers::Source users) {
    if (Status s = net::CheckPort(env_.network(), *io_, local_, "controllerDLegerPeers"); !s.ok()) return s;
    auto tls = net::NewServerTlsContext(host_.tls);
    if (!tls.ok()) return tls.status();
    if (Status s = consensus_.Open(); !s.ok()) return s;
    certificates_.Watch(*tls);
    if (host_.shared_access == nullptr) {
      auto opened = net::ClusterAccess::Open(
          {env_, *executor_, host_.access, DirectoryOf(*options_.Get(), host_), std::move(users)});
      if (!opened.ok()) return opened.status();
      own_access_ = *std::move(opened);
    }
    const auto target_of = std::bind_front(&ClusterDirectory::TargetOf, &directory_);
    server_ = net::RpcServer::New(env_,
                                  {.listen = {local_},
                                   .tls_mode = host_.tls.mode,
                                   .tls = *std::move(tls),
                                   .limits = limits_,
                                   .unauthenticated_peers = host_.access.unauthenticated_peers,
                                   .proxy_protocol_senders = host_.access.proxy_protocol_senders,
                                   .name = "controller",
                                   .check = access().AsRequestCheck(target_of)},
                                  {io_.get()});
    AddHandlers();
    // Readiness does not wait for a leader, because the peers must reach this controller to elect one.
    auto metrics =
        net::StartMetricsServer(env_, host_.metrics,
                                {.host = host_.bind_address,
                                 .io = io_.get(),
                                 .worker = executor_.get(),
                                 .clients = host_.access.metrics_clients,
                                 .why_not_ready = [this] { return listening_.load() ? "" : "starting"; }},
                                [this] {
                                  Exposition scrape;
                                  supervisor_.AddMetrics(scrape);
                                  limits_->AddMetrics(scrape, {});
                                  net::AddReleaseMetrics(format_level_.release(), scrape);
                                  host_.access.certificates->AddMetrics(scrape, {});
                                  net::AddTableCopyMetrics(access().DescribeCopies(), scrape);
                                  return scrape.Take();
                                });
    if (!metrics.ok()) return metrics.status();
    metrics_server_ = *std::move(metrics);
    executor_->Post([this] {
      consensus_.Start([this](const Result<Done>& probed) { probed_.set_value(probed.status()); });
    });
    if (Status s = server_->Start(); !s.ok()) return s;
    if (own_access_ != nullptr) own_access_->Start();
    listening_.store(true);
    certificates_.WatchClusterKey();
    limits_->StartMonitor(env_, *executor_);
    env_.log().Info("controller is listening",
                    {{"address", local_.ToString()}, {"name", options_.Get()->self_id}});
    return {};
  }

  const Endpoint& local() const override { return local_; }

  Status AwaitPeers() override {
    std::future<Status> probed = probed_.get_future();
    const Status agreed =
        probed.wait_for(kAwaitPeersMax) == std::future_status::ready ? probed.get() : Status();
    if (agreed.ok() && own_access_ != nullptr) own_access_->AwaitUsers();
    return agreed;
  }

  std::string Metrics() const override { return *metrics_.Get(); }

 private:
  net::ClusterAccess& access() const { return own_access_ != nullptr ? *own_access_ : *host_.shared_access; }

  void AddHandlers() {
    using enum net::Action;
    // Raft messages and heartbeats are urgent: if they waited behind queries, the controller would lose its
    // leadership or declare brokers dead.
    constexpr auto kUrgent = net::Scheduling::kUrgent;
    const auto from_server = [](int32_t code, net::Action action) {
      return net::RequestKind{code, action, {}, net::Scope::kServer};
    };
    const auto add = [this](const net::RequestKind& kind, auto& part, auto method,
                            net::Scheduling scheduling = net::Scheduling::kFair) {
      auto handle = [this, kind, &part, method](net::ServerRequest request) {
        if (IsSentByServer(kind, request.command()) && !supervisor_.levels().CheckLevelsOrReject(request))
          return;
        (part.*method)(std::move(request));
      };
      server_->Handle(kind, executor_.get(), std::move(handle), scheduling);
    };
    add(from_server(RequestCode::kBrokerHeartbeat, kUpdate), supervisor_, &Supervisor::Heartbeat, kUrgent);
    add(from_server(RequestCode::kControllerAlterSyncStateSet, kUpdate), supervisor_, &Supervisor::AlterSet);
    add({RequestCode::kControllerElectMaster, kUpdate}, supervisor_, &Supervisor::ElectMaster);
    add(from_server(RequestCode::kControllerRegisterBroker, kUpdate), supervisor_,
        &Supervisor::RegisterBroker);
    add({RequestCode::kControllerGetReplicaInfo, kGet}, supervisor_, &Supervisor::ReplicaInfo);
    add({RequestCode::kControllerGetMetadataInfo, kGet, {}, net::Scope::kPublic}, *this,
        &ControllerProcess::Describe);
    add({RequestCode::kControllerGetSyncStateData, kGet}, supervisor_, &Supervisor::SyncStateData);
    add({RequestCode::kUpdateControllerConfig, kUpdate}, *this, &ControllerProcess::UpdateOptions);
    add({RequestCode::kGetControllerConfig, kGet}, *this, &ControllerProcess::GetOptions);
    add({RequestCode::kCleanBrokerData, kDelete}, supervisor_, &Supervisor::CleanBrokers);
    add({RequestCode::kControllerGetNextBrokerId, kGet}, supervisor_, &Supervisor::NextId);
    add(from_server(RequestCode::kControllerApplyBrokerId, kUpdate), supervisor_, &Supervisor::ApplyId);
    add({RequestCode::kControllerHello, kGet}, *this, &ControllerProcess::HandleHello, kUrgent);
    add(from_server(RequestCode::kControllerRaft, kUpdate), *this, &ControllerProcess::HandleRaftMessage,
        kUrgent);
    add({RequestCode::kGetLimits, kGet}, *this, &ControllerProcess::GetLimits);
    add({RequestCode::kGetUnsavedConfig, kGet}, *this, &ControllerProcess::GetUnsavedOptions);
    add(from_server(RequestCode::kPollClusterTable, kUpdate), tables_, &TableAuthority::Poll);
    add(from_server(RequestCode::kChangeClusterTable, kUpdate), tables_, &TableAuthority::Change);
    add({RequestCode::kReconcileClusterTable, kUpdate, {}, net::Scope::kSuperUser}, tables_,
        &TableAuthority::Reconcile);
    add(from_server(RequestCode::kPollClusterList, kGet), directory_, &ClusterDirectory::Poll);
    add({RequestCode::kGetTableCopies, kGet}, access(), &net::ClusterAccess::ServeCopies);
    add({RequestCode::kGetAuditLog, kGet, {}, net::Scope::kSuperUser}, access(),
        &net::ClusterAccess::ServeAudit);
    add({RequestCode::kGetServerVersion, kGet}, *this, &ControllerProcess::GetVersion);
    add({RequestCode::kRaiseFormatLevel, kUpdate, {}, net::Scope::kSuperUser}, supervisor_,
        &Supervisor::RaiseFormatLevel);
    server_->OnPeerClosed([this](const std::shared_ptr<net::Peer>& peer) {
      executor_->Post([this, connection = peer->id()] { supervisor_.PeerClosed(connection); });
    });
  }

  void Work() {
    directory_.Work();
    supervisor_.Work();
    tables_.Work();
    const MonoTime now = env_.clock().Monotonic();
    if (now < next_metrics_) return;
    next_metrics_ = now + kMetricsEvery;
    Exposition scrape;
    supervisor_.AddMetrics(scrape);
    metrics_.Set(scrape.Take());
  }

  void Describe(net::ServerRequest request) { ReplyHeader(request, consensus_.Describe()); }
  void GetLimits(net::ServerRequest request) {
    request.Reply(net::LimitsResponse(*limits_, request.command()));
  }
  void GetVersion(net::ServerRequest request) { ReplyHeader(request, net::VersionOf(format_level_)); }
  void HandleHello(net::ServerRequest request) { ReplyHeader(request, consensus_.hello()); }

  void HandleRaftMessage(net::ServerRequest request) {
    auto message = DecodeRaftMessage(request.command().body);
    if (!message.ok()) return ReplyBadRequest(request, message.status());
    ReplyOk(request);
    consensus_.Receive(*std::move(message));
  }

  void GetOptions(net::ServerRequest request) {
    ControllerOptions options = *options_.Get();
    ReplyBody(request, RenderProperties({ControllerOptionTable().Bind(options)}) +
                           net::RenderAccessMode(host_.access) + net::RenderRecoveryWarning(host_.access) +
                           net::RenderSecurityWarnings(env_, {host_.access, host_.tls, host_.config_file}) +
                           StrCat("bindAddress=", host_.bind_address, "\n"));
  }

  void GetUnsavedOptions(net::ServerRequest request) {
    ControllerOptions running = *options_.Get();
    ControllerOptions restart;
    const OptionBinding running_tables[] = {ControllerOptionTable().Bind(running)};
    const OptionBinding restart_tables[] = {ControllerOptionTable().Bind(restart)};
    request.Reply(net::UnsavedConfigResponse(env_.files(), changes_,
                                             {.paths = OptionFilesOf(running, host_),
                                              .running = running_tables,
                                              .restart = restart_tables,
                                              .is_partial = true}));
  }

  void UpdateOptions(net::ServerRequest request) {
    const std::string peer = request.peer()->remote().ToString();
    const auto entries = ParseProperties(request.command().body, "request from " + peer);
    if (!entries.ok()) return ReplyBadRequest(request, entries.status());
    ControllerOptions next = *options_.Get();
    const OptionBinding tables[] = {ControllerOptionTable().Bind(next)};
    const ConfigReport report = ApplyConfig(tables, *entries, ApplyMode::kReload);
    if (Status s = report.status(); !s.ok()) return ReplyBadRequest(request, s);
    std::vector<std::string> remarks = report.warnings;
    const Status written =
        host_.config_file.empty()
            ? Status(StatusCode::kPermissionDenied, "the controller was started without -c")
            : WriteChangedOptions(env_.files(), OptionFilesOf(next, host_), tables, *entries);
    if (written.code() == StatusCode::kPermissionDenied) {
      remarks.push_back(StrCat("effective only until restart: ", written.text()));
    } else if (!written.ok()) {
      return ReplyBadRequest(request, written.Annotate("nothing was changed"));
    }
    changes_.Record(tables, *entries);
    options_.Set(std::move(next));
    for (const std::string& name : report.changed) {
      env_.log().Info("option changed by a peer", {{"option", name}, {"peer", peer}});
    }
    ReplyOk(request, Join(remarks, "; "), report.warning_reason);
  }

  Env& env_;
  SnapshotCell<ControllerOptions> options_;
  const ControllerHost host_;
  OptionChanges changes_{host_.overrides};
  const Endpoint local_;
  std::promise<Status> probed_;
  SnapshotCell<std::string> metrics_;
  MonoTime next_metrics_;
  std::atomic<bool> listening_{false};
  FormatLevel format_level_;
  const std::shared_ptr<LimitRegistry> limits_;
  std::unique_ptr<Executor> io_;
  std::unique_ptr<Executor> executor_;
  net::SecretReloader certificates_{env_, *executor_, host_.access};
  std::unique_ptr<net::ClusterAccess> own_access_;  // Null in a NameServer.
  std::unique_ptr<net::RpcClient> rpc_;
  GroupRecords records_;
  TableRecords table_records_{env_.log(), records_};
  // These two outlive the consensus, which holds their completions.
  Supervisor supervisor_;
  TableAuthority tables_;
  Consensus consensus_;
  ClusterDirectory directory_{{env_.clock(), records_, table_records_, consensus_}};
  std::unique_ptr<net::RpcServer> server_;
  std::unique_ptr<net::HttpServer> metrics_server_;  // Null unless configured.
};

}  // namespace

const OptionTable<ControllerHost>& ControllerHostTable() {
  // Apache's controller scans for unresponsive brokers at this interval; OrbitMQ's checks continuously.
  static constexpr std::string_view kIgnored[] = {"configStorePath", "scanNotActiveBrokerInterval"};
  static const OptionTable<ControllerHost> table(
      {TextOption<&ControllerHost::bind_address>(
           "bindAddress", Reload::kNo,
           "The local IP address on which the controller listens. If empty: 0.0.0.0 with authentication, "
           "required client certificates or allowAnonymous, and otherwise loopback."),
       TextOption<&ControllerHost::home>(
           "rocketmqHome", Reload::kNo,
           "The base directory that contains the controller/ data directory. Defaults to the ROCKETMQ_HOME "
           "environment variable, or else the working directory.")},
      kIgnored);
  return table;
}

net::Exposure ExposureOf(const ControllerOptions& options, const ControllerHost& host) {
  net::Exposure server{.access = host.access,
                       .tls = host.tls,
                       .bind_address = host.bind_address,
                       .metrics_host = host.metrics.own_host()};
  AddPeers(options, server);
  return server;
}

Status ResolveBindAddress(const ControllerOptions& options, ControllerHost& host) {
  if (host.bind_address.empty()) host.bind_address = net::DefaultBindAddress(ExposureOf(options, host));
  return net::CheckExposure(ExposureOf(options, host));
}

Result<std::unique_ptr<Controller>> Controller::Start(Env& env, ControllerOptions options,
                                                      ControllerHost host) {
  const auto level = ReadFormatLevel(env.files(), LevelPathOf(options, host), env.identity().release);
  if (!level.ok()) return level.status().Annotate("controller");
  const OptionBinding tables[] = {ControllerOptionTable().Bind(options)};
  const Status restored = RestoreChangedOptions(env, OptionFilesOf(options, host), tables, host.overrides);
  if (!restored.ok()) return restored;
  const auto peers = PeersOf(options);
  if (!peers.ok()) return peers.status();
  if (Status s = net::ResolveAccessOptions(env.files(), host.tls, host.access); !s.ok()) return s;
  if (Status s = ResolveBindAddress(options, host); !s.ok()) return s;
  auto outgoing = net::NewOutgoingTlsContext(host.tls);
  if (!outgoing.ok()) return outgoing.status();
  auto process = std::make_unique<ControllerProcess>(env, options, std::move(host), *peers, *outgoing);
  if (Status s = process->Open({AddressesOf(*peers), *outgoing, StrCat("controller ", options.self_id)});
      !s.ok())
    return s.Annotate("controller");
  return std::unique_ptr<Controller>(std::move(process));
}

}  // namespace orbitmq::controller
