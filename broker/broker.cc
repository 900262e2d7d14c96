// SPDX-License-Identifier: Apache-2.0
#include "broker/broker.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <optional>
#include <utility>
#include <vector>

#include "broker/access/access_control.h"
#include "broker/admin/broker_metrics.h"
#include "broker/admin/topic_retention_sync.h"
#include "broker/archive_setup.h"
#include "broker/broker_executors.h"
#include "broker/broker_tables.h"
#include "broker/clients/draining_queues.h"
#include "broker/clients/parked_requests.h"
#include "broker/config/advertised_address.h"
#include "broker/config/broker_ports.h"
#include "broker/config/level_defaults.h"
#include "broker/failover/elected_role.h"
#include "broker/failover/readiness.h"
#include "broker/failover/static_role.h"
#include "broker/grpc/grpc_endpoint.h"
#include "broker/handler_table.h"
#include "broker/limit_probes.h"
#include "broker/metadata/saves.h"
#include "broker/monitoring.h"
#include "broker/periodic_tasks.h"
#include "broker/replication/ha_service.h"
#include "broker/replication/second_copy.h"
#include "broker/request_dispatcher.h"
#include "broker/stats/deleted_unread_counter.h"
#include "broker/test_controls.h"
#include "common/base/strings.h"
#include "common/env/async.h"
#include "remoting/access/secret_reloader.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kSweepInterval = std::chrono::seconds(10);
constexpr Duration kSampleInterval = std::chrono::seconds(1);
constexpr Duration kUnregisterTimeout = std::chrono::seconds(2);
constexpr Duration kRoleChangePollInterval = std::chrono::milliseconds(10);
// How long a stopping broker waits for its slaves to fetch the end of the log.
constexpr Duration kSlaveCatchUpTimeout = std::chrono::seconds(3);

// The composition root: creates the broker's components, wires them together, and shuts them down in
// dependency order.
class BrokerProcess final : public Broker {
 public:
  BrokerProcess(Env& env, BrokerOptions options, std::shared_ptr<FormatLevel> level, TestControls* controls)
      : env_(env),
        test_controls_(controls),
        options_(std::move(options)),
        executors_(env, options_.Get()->server_selector_threads) {
    tables_.format_level = std::move(level);
  }
  ~BrokerProcess() override;

  Status Open();
  Status Serve(std::vector<ConfigEntry> overrides);

  const Endpoint& local() const override { return server_->local_endpoints().front(); }
  std::optional<Endpoint> grpc_address() const override {
    return grpc_ == nullptr ? std::nullopt : std::optional(grpc_->address());
  }
  const BrokerIdentity& identity() const override { return identity_; }
  std::string boot_line() const override;
  std::unique_ptr<net::LocalClient> NewLocalClient(net::LocalClientOptions options) override {
    return server_->NewLocalClient(std::move(options));
  }
  void AwaitRegistration(Duration timeout) override {
    (void)first_registration_done_.get_future().wait_for(timeout);
  }
  void Shutdown(Duration deadline, Completion<Done> done) override;

 private:
  void ChooseRolePolicy(Handlers::Dependencies& handlers);
  void CreateHandlers(std::vector<ConfigEntry> overrides);
  void Register(const HandlerRow& row, size_t& reader);
  Status StartAccessControl();
  Status Listen();
  Status StartGrpcEndpoint();
  Status StartReplication();
  void SyncTablesIfTopicUnknown(const store::Arrival& arrival);
  void FillIdentity(uint16_t port);
  Status StartMetricsServer();
  void StartMonitoring();
  void StartTimers();

  Async<Done> Stop(Duration timeout);
  Executor& loop() const { return *executors_.io.front(); }
  // For signatures, whose time a peer checks or has set.
  Env& real_env() const { return test_controls_ != nullptr ? test_controls_->real_env() : env_; }

  Env& env_;
  TestControls* const test_controls_;  // Null unless a TestBroker has started this process.
  SnapshotCell<BrokerOptions> options_;
  const std::shared_ptr<LimitRegistry> limits_ =
      std::make_shared<LimitRegistry>(LimitScope::kBroker, options_.Get()->limits);
  BrokerIdentity identity_;
  size_t offsets_lowered_ = 0;  // Consumer offsets that were clamped to the end of their queue at startup.

  RoleView
      role_view_;  // Not in replica_, because the store's listener reads it until the store is destroyed.
  BrokerExecutors executors_;
  ReadPool read_pool_{PointersTo(executors_.read)};
  net::SecretReloader certificates_{env_, *executors_.disk, options_.Get()->access};
  // Null if there is nothing to check or audit. Outlives every member that can hold a request.
  std::unique_ptr<AccessControl> access_;
  std::unique_ptr<ParkedRequests> parked_requests_;
  // Set once all arrival listeners exist. Master services find earlier messages by scanning their queues.
  std::atomic<bool> listeners_ready_{false};
  std::unique_ptr<BrokerStats> stats_;
  std::unique_ptr<ClientTable> clients_;
  std::unique_ptr<QueueLocks> locks_;
  BrokerTables tables_;
  std::unique_ptr<PromotionTime> promotion_time_;
  std::unique_ptr<ElectionFiles> election_files_;  // Null without a controller.
  std::unique_ptr<HaService> ha_;  // Outlives the store, which still calls it while it closes.
  std::unique_ptr<store::MessageStore> store_;
  std::unique_ptr<DeletedUnreadCounter> deleted_unread_;
  std::unique_ptr<TopicRetentionSync> topic_retention_;
  std::unique_ptr<DrainingQueues> draining_queues_;
  std::unique_ptr<Handlers> handlers_;
  std::unique_ptr<ReplicaContext> replica_;
  std::unique_ptr<DurableState> durable_state_;  // Null without a controller.
  std::promise<void>
      first_registration_done_;  // Set once registration has been attempted on every NameServer.
  std::unique_ptr<RequestDispatcher> dispatcher_;
  std::unique_ptr<net::RpcServer> server_;
  std::unique_ptr<grpc::GrpcEndpoint> grpc_;  // Null unless it is listening.
  Monitoring monitoring_;
  PeriodicTasks periodic_{env_.clock(), *executors_.housekeeping};
  Lifetime lifetime_;
};

BrokerProcess::~BrokerProcess() {
  // Stop accepting requests, then stop the executors, then destroy the components. The store is destroyed
  // before the objects that its listener and completions call.
  monitoring_.server.reset();
  if (store_ != nullptr) store_->archive().Stop();
  if (grpc_ != nullptr) grpc_->BeginStop();
  if (server_ != nullptr) server_->Shutdown({});
  if (replica_ != nullptr) replica_->policy->StopExecutors();
  for (auto& executor : executors_.io) executor->Stop();
  grpc_.reset();
  server_.reset();
  for (auto& executor : executors_.read) executor->Stop();
  read_pool_.Stop();
  executors_.housekeeping->Stop();
  executors_.admin->Stop();
  executors_.dedup->Stop();
  if (tables_.services != nullptr) tables_.services->Stop();
  executors_.disk->Stop();
  if (ha_ != nullptr) ha_->Stop();
  replica_.reset();
  store_.reset();
}

void BrokerProcess::FillIdentity(uint16_t port) {
  const auto options = options_.Get();
  identity_.name = options->broker_name;
  identity_.cluster = options->broker_cluster_name;
  identity_.ip = options->broker_ip1;
  identity_.address = AdvertisedEndpoint(*options, port).ToString();
  int32_t ha = options->ha_listen_port > 0 ? options->ha_listen_port : port + 1;
  if (ha_ != nullptr && ha_->port() != 0) ha = ha_->port();
  if (options->ha_advertised_port > 0) ha = options->ha_advertised_port;
  identity_.ha_address = Endpoint{options->broker_ip2, static_cast<uint16_t>(ha)}.ToString();
  identity_.store_host = StoreHostOf(*options, env_.identity(), port);
}

// Locks the data directory and loads its contents.
Status BrokerProcess::Open() {
  if (Status ports_free = CheckBrokerPorts(env_.network(), loop(), *options_.Get()); !ports_free.ok())
    return ports_free;
  if (Status exporting = StartMetricsServer(); !exporting.ok()) return exporting;
  const auto options = options_.Get();
  FillIdentity(static_cast<uint16_t>(options->listen_port));
  stats_ = std::make_unique<BrokerStats>(env_.clock(), options->broker_cluster_name);
  clients_ = std::make_unique<ClientTable>(env_.clock(), (*limits_)[Limit::kClientMemory]);
  parked_requests_ = std::make_unique<ParkedRequests>(
      env_, *executors_.housekeeping, PointersTo(executors_.io), (*limits_)[Limit::kParkedRequests]);
  auto bucket = OpenArchiveBucket(real_env(), *options);
  if (!bucket.ok()) return bucket.status().Annotate("tieredStoreUrl");
  if (Status compatible = ElectionFiles::CheckMode(env_, *options); !compatible.ok()) return compatible;
  if (Status created = BrokerTables::PrepareDataDirectory(env_.files(), *options); !created.ok())
    return created;
  store::StoreOptions store_options = ToStoreOptions(*options);
  store_options.is_batch_topic = tables_.BatchTopicPredicate(env_.files(), *options);
  store_options.await_topic_retention = true;
  // The store locks the directory, so open it before anything else writes there.
  auto store =
      store::MessageStore::Open(env_, std::move(store_options), [this](const store::Arrival& arrival) {
        parked_requests_->Arrived(arrival);
        if (!listeners_ready_.load()) return;
        tables_.services->Arrived(arrival);
        if (durable_state_ != nullptr) durable_state_->Arrived(arrival);
        handlers_->lite_expiry.Arrived(arrival);
        SyncTablesIfTopicUnknown(arrival);
      });
  if (!store.ok()) return store.status().Annotate("store");
  store_ = *std::move(store);
  auto election_files = ElectionFiles::Load(env_, *options);
  if (!election_files.ok()) return election_files.status();
  election_files_ = *std::move(election_files);
  const LogOffset confirmed = election_files_ != nullptr ? election_files_->saved_confirmed() : LogOffset{0};
  const Status loaded = tables_.Load({env_, *executors_.disk, *executors_.admin, options_, identity_,
                                      *clients_, *stats_, *limits_, read_pool_, *store_, confirmed});
  if (!loaded.ok()) return loaded;
  if (test_controls_ != nullptr) test_controls_->Attach(*tables_.services);
  StartArchive({env_, options_, identity_, role_view_, tables_}, *std::move(bucket), store_->archive());
  // An outdated broker no longer learns what it must retain.
  store_->AddDeletionListener("this outdated broker version", [this](store::ExpiringSegment segment) {
    if (!tables_.format_level->outdated()) segment.release();
  });
  auto promotion_time = PromotionTime::Load(
      {env_, *executors_.disk, store::PathOf(options->store_path_root_dir, store::StoreFile::kLeaderClaim)});
  if (!promotion_time.ok()) return promotion_time.status();
  promotion_time_ = *std::move(promotion_time);
  auto run_ids = RecordNewRun(env_, store::PathOf(options->store_path_root_dir, store::StoreFile::kRunId));
  if (!run_ids.ok()) return run_ids.status();
  locks_ =
      std::make_unique<QueueLocks>(env_.clock(), (*limits_)[Limit::kQueueLockMemory], *std::move(run_ids));
  // A slave starts even on a full disk, because it tries again before it replicates.
  const Result<size_t> clamped = ClampProgressToLog(*tables_.offsets, *tables_.services, *store_);
  if (!clamped.ok() && options->broker_role != BrokerRole::kSlave) return clamped.status();
  offsets_lowered_ = clamped.ok() ? *clamped : 0;
  deleted_unread_ = std::make_unique<DeletedUnreadCounter>(
      DeletedUnreadCounter::Dependencies{env_, options_, *tables_.offsets, *store_});
  topic_retention_ =
      std::make_unique<TopicRetentionSync>(env_.clock(), *tables_.topics, store_->topic_retention());
  env_.log().Info("consumer offsets checked", {{"lowered", static_cast<uint64_t>(offsets_lowered_)}});
  return {};
}

// The only place that decides between static and elected roles.
void BrokerProcess::ChooseRolePolicy(Handlers::Dependencies& handlers) {
  if (election_files_ == nullptr) {
    auto policy = std::make_unique<StaticRole>(*replica_, *promotion_time_);
    handlers.split_brain = &policy->split_brain();
    replica_->policy = std::move(policy);
    return;
  }
  durable_state_ = std::make_unique<DurableState>(
      DurableState::Dependencies{env_, loop(), *executors_.admin, options_, identity_, *store_, tables_.all,
                                 *tables_.offsets, *tables_.format_level});
  auto policy = std::make_unique<ElectedRole>(*replica_, *election_files_, *durable_state_, *tables_.groups);
  handlers.durable_state = durable_state_.get();
  handlers.elected_role = policy.get();
  replica_->policy = std::move(policy);
}

void BrokerProcess::CreateHandlers(std::vector<ConfigEntry> overrides) {
  draining_queues_ = std::make_unique<DrainingQueues>(
      DrainingQueues::Dependencies{env_, *tables_.topics, *tables_.offsets, *clients_, *store_});
  Handlers::Dependencies deps{.env = env_,
                              .options = options_,
                              .identity = identity_,
                              .topics = *tables_.topics,
                              .groups = *tables_.groups,
                              .users = *tables_.users,
                              .quotas = *tables_.quotas,
                              .retention = *tables_.retention,
                              .quota_ledger = *tables_.quota_ledger,
                              .offsets = *tables_.offsets,
                              .clients = *clients_,
                              .locks = *locks_,
                              .parked_requests = *parked_requests_,
                              .services = *tables_.services,
                              .draining_queues = *draining_queues_,
                              .deleted_unread = *deleted_unread_,
                              .stats = *stats_,
                              .limits = *limits_,
                              .store = *store_,
                              .ha = *ha_,
                              .promotion_time = *promotion_time_,
                              .replica = *replica_,
                              .access = access_.get(),
                              .housekeeping = *executors_.housekeeping,
                              .dedup_executor = *executors_.dedup,
                              .assignment_executor = *executors_.read.front(),
                              .read_pool = read_pool_,
                              .offsets_lowered = offsets_lowered_,
                              .option_overrides = std::move(overrides)};
  ChooseRolePolicy(deps);
  handlers_ = std::make_unique<Handlers>(deps);
  dispatcher_ = std::make_unique<RequestDispatcher>(
      *handlers_, *replica_, durable_state_ == nullptr ? nullptr : &durable_state_->ack_gate,
      tables_.quota_ledger);
}

void BrokerProcess::Register(const HandlerRow& row, size_t& reader) {
  Executor* runs_on = nullptr;
  if (row.runs_on == ExecutionClass::kRead)
    runs_on = executors_.read[reader++ % executors_.read.size()].get();
  if (row.runs_on == ExecutionClass::kAdmin) runs_on = executors_.admin.get();
  server_->Handle(row.request, runs_on, [this, &row, runs_on](net::ServerRequest request) {
    if (test_controls_ != nullptr && test_controls_->RejectsSend(request)) return;
    dispatcher_->Dispatch(row, runs_on, std::move(request));
  });
}

Status BrokerProcess::StartAccessControl() {
  const auto options = options_.Get();
  if (options->access.audit_log_file.empty() && !tables_.users->enabled()) return {};
  auto audit = net::AuditLog::Open(env_, *executors_.disk, AuditLogPath(*options));
  if (!audit.ok()) return audit.status().Annotate("auditLogFile");
  access_ = std::make_unique<AccessControl>(
      AccessControl::Dependencies{env_, options_, *tables_.users, *tables_.groups, *tables_.offsets,
                                  KindOfRequest},
      *std::move(audit));
  return {};
}

Status BrokerProcess::Listen() {
  const auto options = options_.Get();
  auto tls = net::NewServerTlsContext(options->tls);
  if (!tls.ok()) return tls.status();
  certificates_.Watch(*tls);
  net::RpcServerOptions server = net::ClientPortOptions(options->access);
  server.name = "broker";
  const auto port = static_cast<uint16_t>(options->listen_port);
  server.listen = {{options->bind_address, port}};
  if (port > 2) server.listen_if_free = {{options->bind_address, static_cast<uint16_t>(port - 2)}};
  server.tls_mode = options->tls.mode;
  server.tls = *std::move(tls);
  server.idle_timeout = std::chrono::seconds(options->server_channel_max_idle_seconds);
  server.limits = limits_;
  if (access_ != nullptr) server.check = std::bind_front(&AccessControl::Check, access_.get());
  server_ = net::RpcServer::New(env_, std::move(server), PointersTo(executors_.io));
  SetLimitProbes({tables_, *clients_, *store_, *locks_, *parked_requests_}, *limits_);
  size_t reader = 0;
  for (const HandlerRow& row : HandlerTable()) Register(row, reader);
  server_->OnPeerClosed([this](const std::shared_ptr<net::Peer>& peer) {
    handlers_->clients.PeerClosed(*peer);
    tables_.quota_ledger->PeerClosed(peer->id());
    if (access_ != nullptr) access_->PeerClosed(*peer);
  });
  if (Status started = server_->Start(); !started.ok()) return started;
  // The port differs only if listenPort is 0. Updating identity_ cannot race with requests, because no client
  // knows the port yet.
  if (local().port != port) FillIdentity(local().port);
  return StartGrpcEndpoint();
}

Status BrokerProcess::StartGrpcEndpoint() {
  auto endpoint = grpc::GrpcEndpoint::Start(
      {env_, real_env().clock(), options_, identity_, *tables_.topics, *tables_.groups, *limits_, *stats_,
       replica_->routes, *replica_->rpc, replica_->deps.tls, *server_, access_.get(), KindOfRequest,
       [this] { return role_view_.isolated() || tables_.format_level->outdated(); },
       [this] { return role_view_.awaits_controllers() || tables_.users->unusable(); }},
      PointersTo(executors_.io));
  if (endpoint.ok()) grpc_ = *std::move(endpoint);
  return endpoint.status();
}

// Runs before recovery, so that liveness probes succeed however long that takes.
Status BrokerProcess::StartMetricsServer() {
  const auto options = options_.Get();
  auto server = net::StartMetricsServer(env_, options->metrics,
                                        {.host = options->bind_address,
                                         .io = &loop(),
                                         .worker = executors_.admin.get(),
                                         .clients = options->access.metrics_clients,
                                         .why_not_ready = [this] { return monitoring_.WhyNotReady(); }},
                                        [this] { return monitoring_.Scrape(); });
  if (!server.ok()) return server.status();
  monitoring_.server = *std::move(server);
  return {};
}

void BrokerProcess::StartMonitoring() {
  if (monitoring_.server == nullptr) return;
  monitoring_.metrics = std::make_unique<BrokerMetrics>(BrokerMetrics::Dependencies{
      env_, identity_, options_, *tables_.topics, *tables_.groups, *clients_, *tables_.offsets,
      *parked_requests_, *stats_, *store_, *deleted_unread_, handlers_->lite_lag, *tables_.services, *ha_,
      *limits_, *tables_.quota_ledger, replica_->cluster_tables, *tables_.format_level,
      [this] { return server_->connection_count(); }});
  monitoring_.readiness =
      std::make_unique<Readiness>(*replica_, dynamic_cast<const ElectedRole*>(replica_->policy.get()));
  loop().Post([this] {
    monitoring_.started.store(true);
    monitoring_.readiness->Poll();
  });
}

Status BrokerProcess::StartReplication() {
  const auto options = options_.Get();
  auto tls = ReplicationTls(*options);
  if (!tls.ok()) return tls.status();
  certificates_.Watch(tls->server);
  certificates_.Watch(tls->client);
  auto clamp_progress = [this](Completion<Done> done) {
    executors_.disk->Post([this, then = std::move(done)]() mutable {
      then(ToResult(ClampProgressToLog(*tables_.offsets, *tables_.services, *store_).status()));
    });
  };
  auto on_second_copy = [this] {
    executors_.admin->Post([this] { SetSecondCopy({env_, options_, *store_}, SecondCopy::kKnownToBroker); });
  };
  ha_ = std::make_unique<HaService>(HaService::Dependencies{env_, options_, *store_, *tables_.format_level,
                                                            clamp_progress, on_second_copy, *std::move(tls),
                                                            election_files_.get()});
  int32_t port = options->ha_listen_port;
  if (port == 0 && options->listen_port != 0) port = options->listen_port + 1;
  if (Status s = ha_->Start(options->bind_address, static_cast<uint16_t>(port)); !s.ok()) return s;
  FillIdentity(static_cast<uint16_t>(options->listen_port));
  return {};
}

// A slave replicates the log continuously but syncs its master's tables only every few seconds. If it were
// promoted in between, messages of a topic that it does not know would be unreadable, so such a message
// triggers an immediate table sync. Only the first message of a queue is checked, to keep the hot path cheap.
void BrokerProcess::SyncTablesIfTopicUnknown(const store::Arrival& arrival) {
  if (role_view_.state() != RoleView::State::kSlave) return;
  if (arrival.queue_offset.value == 0 && tables_.topics->Find(arrival.queue.topic) == nullptr)
    loop().Post([this] { replica_->tables.SyncNow(); });
}

Status BrokerProcess::Serve(std::vector<ConfigEntry> overrides) {
  if (Status s = StartAccessControl(); !s.ok()) return s;
  if (Status s = StartReplication(); !s.ok()) return s;
  const auto options = options_.Get();
  auto tls = net::NewOutgoingTlsContext(options->tls, options->embedded_namesrv_addr);
  if (!tls.ok()) return tls.status();
  certificates_.Watch(*tls);
  replica_ = std::make_unique<ReplicaContext>(ReplicaDependencies{.env = env_,
                                                                  .loop = loop(),
                                                                  .worker = *executors_.admin,
                                                                  .disk = *executors_.disk,
                                                                  .options = options_,
                                                                  .identity = identity_,
                                                                  .tls = *std::move(tls),
                                                                  .tables = tables_.all,
                                                                  .topics = *tables_.topics,
                                                                  .users = *tables_.users,
                                                                  .quotas = *tables_.quotas,
                                                                  .offsets = *tables_.offsets,
                                                                  .services = *tables_.services,
                                                                  .store = *store_,
                                                                  .ha = *ha_,
                                                                  .parked_requests = *parked_requests_,
                                                                  .role_view = role_view_,
                                                                  .stats = *stats_,
                                                                  .format_level = *tables_.format_level,
                                                                  .boot = *tables_.boot});
  CreateHandlers(std::move(overrides));
  listeners_ready_.store(true);
  tables_.topics->OnChange([this] {
    topic_retention_->TopicsChanged();
    replica_->publisher.TopicsChanged();
    if (durable_state_ != nullptr)
      durable_state_->metadata.Flush();  // Log it before the topic's first message.
  });
  // Requests can arrive from here on, so everything they use must already exist.
  if (Status listening = Listen(); !listening.ok()) return listening;
  loop().Post([this] {
    replica_->nameservers.Refresh();
    replica_->policy->Start([this] { first_registration_done_.set_value(); });
  });
  StartMonitoring();
  StartTimers();
  return {};
}

void BrokerProcess::StartTimers() {
  const auto options = options_.Get();
  const SaveStep save = std::bind_front(&UserTable::Flush, tables_.users.get());
  certificates_.WatchClusterKey([save] { SaveSequentially({save, save}, {}); });  // Twice, for the .bak file.
  limits_->StartMonitor(env_, *executors_.housekeeping);
  periodic_.Add(kSampleInterval, [this] {
    stats_->Sample();
    const bool master = role_view_.state() == RoleView::State::kMaster;
    topic_retention_->Poll(
        {.table_is_current = master || replica_->tables.copied_generation() != 0,
         .commands = master && durable_state_ ? &durable_state_->topic_commands : nullptr});
    store_->archive().Poll();
    tables_.quota_ledger->Sample();
  });
  periodic_.Add(kSweepInterval, [this] {
    handlers_->clients.Sweep();
    executors_.disk->Post([this] { deleted_unread_->Scan(); });
    if (role_view_.state() == RoleView::State::kMaster) draining_queues_->RemoveDrained();
    executors_.admin->Post([this] { handlers_->Sweep(); });
  });
  if (access_) periodic_.Add(std::chrono::seconds(1), [this] { access_->CloseOverdueConnections(); });
  periodic_.Add(options->flush_consumer_offset_interval, [this] { tables_.offsets->Flush({}); });
  periodic_.Add(options->flush_delay_offset_interval, [this] { tables_.services->Save({}); });
}

std::string BrokerProcess::boot_line() const {
  std::string line =
      StrCat("The broker[", identity_.name, ", ", identity_.address, "] boot success. serializeType=JSON");
  const auto options = options_.Get();
  if (!options->namesrv_addr.empty()) StrAppend(line, " and name server is ", options->namesrv_addr);
  return line;
}

void BrokerProcess::Shutdown(Duration deadline, Completion<Done> done) {
  replica_->role.BeginStop();
  replica_->policy->BeginStop();
  Spawn(loop(), lifetime_.token(), Stop(deadline), std::move(done));
}

Async<Done> BrokerProcess::Stop(Duration timeout) {
  const Clock& clock = env_.clock();
  const MonoTime deadline = clock.Monotonic() + timeout;
  const auto time_left = [&] {
    return std::max<Duration>(deadline - clock.Monotonic(), std::chrono::milliseconds(1));
  };
  env_.log().Info("shutting down the broker");
  if (grpc_ != nullptr) grpc_->BeginStop();
  // A producer would send a message again if its delayed response were lost.
  const MonoTime responses_due = std::min(tables_.quota_ledger->StopDelaying() + Millis(1), deadline);
  while (replica_->role.changing() && time_left() > kUnregisterTimeout) {
    (void)co_await SleepUntil(loop(), clock.Monotonic() + kRoleChangePollInterval);
  }
  (void)co_await dispatcher_->sends().AwaitResponses(loop(), time_left());
  if (grpc_ != nullptr) (void)co_await grpc_->AwaitReceives(loop(), clock.Monotonic() + time_left() / 4);
  replica_->Stop();
  (void)co_await Await<Done>([&](auto done) {
    replica_->publisher.Unregister(std::min<Duration>(kUnregisterTimeout, time_left() / 4), std::move(done));
  });
  parked_requests_->WakeAll();
  (void)co_await replica_->role.DrainServices();
  if (durable_state_ != nullptr) durable_state_->EndWriting();
  (void)co_await Await<Done>([&](auto done) {
    ha_->BeginStop(std::min<Duration>(kSlaveCatchUpTimeout, time_left() / 3), std::move(done));
  });
  replica_->policy->LeaveReplicaGroup();
  // Only now, so that this wait does not delay a failover.
  (void)co_await dispatcher_->sends().AwaitPause(loop(), time_left());

  // The store gets three quarters of the remaining time; the later steps take milliseconds.
  const Result<Done> closed = co_await Await<Done>(
      [&](auto done) { store_->CloseAsync(time_left() - time_left() / 4, std::move(done)); });
  // Queued ahead of the table saves below. A failure is harmless: after a reboot, the next startup merely
  // assumes a power loss.
  if (closed.ok()) executors_.disk->Post([this] { (void)tables_.boot->SaveCleanShutdown(); });
  // Consumption and delivery have stopped, so these files are final.
  const Result<Done> saved = co_await Await<Done>([&](auto done) {
    executors_.housekeeping->Post([this, done = std::move(done)]() mutable {
      periodic_.Cancel();
      tables_.Save(std::move(done));
    });
  });
  if (responses_due > clock.Monotonic()) (void)co_await SleepUntil(loop(), responses_due);
  (void)co_await Await<Done>([&](auto done) { server_->Shutdown(std::move(done)); });

  const Status status = CombineStatuses(closed.status(), saved.status());
  if (!status.ok()) {
    env_.log().Error("the broker has stopped, but the shutdown was not clean",
                     {{"error", status.ToString()}});
    co_return status;
  }
  env_.log().Info("the broker has stopped");
  co_return Done{};
}

}  // namespace

Result<std::unique_ptr<Broker>> Broker::Start(Env& env, BrokerOptions options,
                                              std::vector<ConfigEntry> overrides,
                                              TestControls* test_controls) {
  options.second_copy = LoadSecondCopy(env.files(), options);
  const auto level = PrepareFormatLevel(env, options);
  if (!level.ok()) return level.status();
  const Status restored =
      RestoreChangedOptions(env, OptionFilesOf(options), BindBrokerOptions(options), overrides);
  if (!restored.ok()) return restored;
  if (Status resolved = ResolveDefaults(env.identity(), options); !resolved.ok()) return resolved;
  if (Status s = net::ResolveAccessOptions(env.files(), options.tls, options.access); !s.ok()) return s;
  if (Status s = net::CheckExposure(ExposureOf(options)); !s.ok()) return s;
  if (const auto warning = AdvertisedAddressWarning(options, env.identity())) env.log().Warn(*warning);
  auto broker = std::make_unique<BrokerProcess>(env, std::move(options), *level, test_controls);
  if (Status opened = broker->Open(); !opened.ok()) return opened;
  if (Status serving = broker->Serve(std::move(overrides)); !serving.ok()) return serving;
  return std::unique_ptr<Broker>(std::move(broker));
}

}  // namespace orbitmq::broker
