// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/rpc_server.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "remoting/rpc/proxy_protocol.h"
#include "remoting/rpc/server_connection.h"

namespace orbitmq::net {
namespace {

// The listener of another protocol.
class ProtocolListener final : public Listener {
 public:
  ProtocolListener(std::unique_ptr<Listener> listener, std::shared_ptr<ServerCore> core)
      : listener_(std::move(listener)), core_(std::move(core)) {}
  ~ProtocolListener() override {
    listener_.reset();
    for (const auto& shard : core_->shards) {
      (void)shard->io.Post([core = core_, shard = shard.get()] {
        for (const auto& [id, connection] : shard->connections) connection->GoAway();
      });
    }
  }
  const Endpoint& local() const override { return listener_->local(); }

 private:
  std::unique_ptr<Listener> listener_;
  const std::shared_ptr<ServerCore> core_;
};

class RemotingServer final : public RpcServer {
 public:
  RemotingServer(Env& env, RpcServerOptions options, const std::vector<Executor*>& io)
      : core_(std::make_shared<ServerCore>(env, std::move(options), io)), io_(io) {
    core_->budget.emplace(MemoryBudget::Options{core_->CapacityOf(Limit::kRequestMemory), 0,
                                                [weak = std::weak_ptr<ServerCore>(core_)] {
                                                  if (const auto core = weak.lock()) OnMemoryAvailable(core);
                                                }});
    SetProbes();
    core_->limits->OnRelease([weak = std::weak_ptr(core_)](const std::string& user) {
      if (const auto core = weak.lock()) CloseConnectionsOf(core, user);
    });
  }
  ~RemotingServer() override { Shutdown({}); }

  void Handle(const RequestKind& kind, Executor* executor, RequestHandler handler,
              Scheduling scheduling) override {
    ORBITMQ_CHECK(!started_, "handlers must be registered before Start");
    auto entry = std::make_unique<ServerCore::Handler>();
    entry->kind = kind;
    entry->executor = executor;
    entry->handle = std::move(handler);
    if (executor != nullptr && scheduling == Scheduling::kFair)
      entry->queue = &core_->fair_queues.try_emplace(executor, *executor, core_->env.clock()).first->second;
    ORBITMQ_CHECK(core_->handlers.emplace(kind.code, std::move(entry)).second,
                  "duplicate handler for a request code");
  }
  void OnPeerClosed(UniqueFunction<void(const std::shared_ptr<Peer>&)> listener) override {
    ORBITMQ_CHECK(!started_, "listeners must be registered before Start");
    core_->on_peer_closed = std::move(listener);
  }

  Status Start() override {
    ORBITMQ_CHECK(!std::exchange(started_, true), "Start called twice");
    if (core_->options.listen.empty())
      return {StatusCode::kInvalidArgument, "the server has no address to listen on"};
    for (const auto& shard : core_->shards) ScheduleTick(core_, *shard);
    for (const Endpoint& endpoint : core_->options.listen) {
      if (Status status = ListenOn(endpoint, {.client_port = true}); !status.ok()) {
        listeners_.clear();
        return status;
      }
    }
    for (const Endpoint& endpoint : core_->options.listen_if_free) {
      const Status status = ListenOn(endpoint, {});
      if (!status.ok())
        core_->env.log().Warn("cannot listen on an optional port", {{"server", core_->options.name},
                                                                    {"endpoint", endpoint.ToString()},
                                                                    {"reason", status.ToString()}});
    }
    return Status::Ok();
  }
  Result<std::unique_ptr<Listener>> Listen(const Endpoint& at, ProtocolFactory protocol,
                                           AddressList proxy_protocol_senders) override {
    ORBITMQ_CHECK(started_, "other protocols must listen after Start");
    auto listener =
        NewListener(at, {.protocol = std::make_shared<const ProtocolFactory>(std::move(protocol))},
                    std::move(proxy_protocol_senders));
    if (!listener.ok()) return listener;
    return std::unique_ptr<Listener>(std::make_unique<ProtocolListener>(*std::move(listener), core_));
  }
  const std::vector<Endpoint>& local_endpoints() const override { return local_endpoints_; }
  size_t connection_count() const override { return core_->connection_count.load(std::memory_order_relaxed); }

  std::unique_ptr<LocalClient> NewLocalClient(LocalClientOptions options) override {
    ORBITMQ_CHECK(started_, "local clients must connect after Start");
    const size_t index = options.io == nullptr
                             ? next_local_shard_++ % io_.size()
                             : static_cast<size_t>(std::ranges::find(io_, options.io) - io_.begin());
    ServerShard& shard = *core_->shards.at(index);
    ServerConnection::Origin origin{.in_process = true, .user = options.user, .name = options.name};
    return std::make_unique<LocalClient>(
        core_->env.clock(), shard.io, core_->options.connection_bytes_max, std::move(options),
        [core = core_, &shard, origin = std::move(origin)](std::unique_ptr<Connection> connection) {
          ServerConnection::Accept(core, shard, std::move(connection), origin);
        });
  }

  void Shutdown(Completion<Done> done) override {
    listeners_.clear();
    {
      const MutexLock lock(core_->mutex);
      // A repeated call, such as the destructor's, is a no-op and completes immediately.
      if (!std::exchange(shutdown_, true)) core_->shutdown_done = std::move(done);
    }
    for (const auto& shard : core_->shards) {
      if (shard->io.Post([core = core_, shard = shard.get()] { CloseShard(core, *shard); })) continue;
      // The executor has stopped, so this thread can safely clean up its connections.
      shard->closing = true;
      shard->tick.Cancel();
      shard->awaiting_proxy_header.clear();
      core_->connection_count.fetch_sub(std::exchange(shard->connections, {}).size());
      core_->ShardClosed(*shard);
    }
    if (done) done(Done{});
  }

 private:
  // The core owns the registry, and the registry may outlive the core, so the probes hold weak references.
  void SetProbes() {
    const auto with_core = [weak = std::weak_ptr(core_)](auto read) {
      return [weak, read] {
        const auto core = weak.lock();
        return core == nullptr ? decltype(read(*core))() : read(*core);
      };
    };
    core_->limits->SetProbe(
        Limit::kRequestMemory,
        {with_core([](ServerCore& core) { return static_cast<int64_t>(core.budget->bytes_in_use()); }),
         with_core([](ServerCore& core) { return core.UsageByPeer(&ServerConnection::in_flight_bytes); }),
         with_core([](ServerCore& core) { return core.UsageByUser(&ServerConnection::in_flight_bytes); })});
    const auto largest_backlog = [](ServerCore& core) {
      size_t bytes = 0;
      for (const auto& shard : core.shards) {
        bytes = std::max(
            {bytes, shard->unsent_output_budget.bytes_in_use(), shard->partial_frames.unreserved_bytes()});
      }
      return static_cast<int64_t>(bytes);
    };
    core_->limits->SetProbe(
        Limit::kPeerBacklog,
        {with_core(largest_backlog),
         with_core([](ServerCore& core) { return core.UsageByPeer(&ServerConnection::backlog_bytes); }),
         with_core([](ServerCore& core) { return core.UsageByUser(&ServerConnection::backlog_bytes); })});
  }

  Result<std::unique_ptr<Listener>> NewListener(const Endpoint& endpoint,
                                                const ServerConnection::Origin& origin,
                                                AddressList balancers) {
    auto on_accept = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(
        [core = core_, origin, balancers = std::move(balancers)](std::unique_ptr<Connection> connection) {
          for (const auto& shard : core->shards) {
            if (&shard->io != &connection->executor()) continue;
            if (balancers.Contains(connection->remote()))
              return AcceptFromBalancer(core, *shard, std::move(connection), origin);
            return ServerConnection::Accept(core, *shard, std::move(connection), origin);
          }
        });
    return core_->env.network().Listen({endpoint, io_}, std::move(on_accept));
  }

  // Until the header has arrived, the connection counts as the balancer's own.
  static void AcceptFromBalancer(const std::shared_ptr<ServerCore>& core, ServerShard& shard,
                                 std::unique_ptr<Connection> raw, const ServerConnection::Origin& origin) {
    auto slot = core->AdmitConnection(raw->remote());
    if (!slot || shard.closing) return;
    const uint64_t id = core->next_id.fetch_add(1, std::memory_order_relaxed);
    auto accept = [core, &shard, id, origin, slot = *std::move(slot)](const Status& header) mutable {
      slot.Release();
      std::unique_ptr<Connection> connection = std::move(shard.awaiting_proxy_header.extract(id).mapped());
      if (header.ok()) return ServerConnection::Accept(core, shard, std::move(connection), origin);
      // A health check may connect and send nothing.
      if (header.code() != StatusCode::kUnavailable) core->LogRejection(connection->remote(), header);
    };
    auto proxied = std::make_unique<ProxiedConnection>(std::move(raw));
    proxied->ReadHeader(core->env.clock().Monotonic(), std::move(accept));
    shard.awaiting_proxy_header[id] = std::move(proxied);
  }

  Status ListenOn(const Endpoint& endpoint, const ServerConnection::Origin& origin) {
    auto listener = NewListener(endpoint, origin, core_->options.proxy_protocol_senders);
    if (!listener.ok()) return listener.status();
    SharedLimit& connections = (*core_->limits)[Limit::kConnections];
    connections.set_capacity(std::min(connections.capacity(), (*listener)->connections_max()));
    local_endpoints_.push_back((*listener)->local());
    listeners_.push_back(std::move(*listener));
    return Status::Ok();
  }

  static void CloseConnectionsOf(const std::shared_ptr<ServerCore>& core, const std::string& user) {
    for (const auto& shard : core->shards) {
      (void)shard->io.Post([core, shard = shard.get(), user] {
        for (const auto& connection : Connections(*shard)) {
          if (connection->user() == user) connection->Drop(Status::Ok());
        }
      });
    }
  }

  static void OnMemoryAvailable(const std::shared_ptr<ServerCore>& core) {
    for (const auto& shard : core->shards)
      (void)shard->io.Post([core, shard = shard.get()] { shard->ResumeAfterMemoryAvailable(); });
  }

  // Returns a copy, because the caller's work may remove entries from `shard.connections`.
  static std::vector<std::shared_ptr<ServerConnection>> Connections(const ServerShard& shard) {
    std::vector<std::shared_ptr<ServerConnection>> all;
    all.reserve(shard.connections.size());
    for (const auto& [id, connection] : shard.connections) all.push_back(connection);
    return all;
  }

  static void ScheduleTick(const std::shared_ptr<ServerCore>& core, ServerShard& shard) {
    const Duration period = std::max<Duration>(core->options.idle_timeout / 4, std::chrono::milliseconds(1));
    shard.tick = shard.io.PostAt(core->env.clock().Monotonic() + period,
                                 [weak = std::weak_ptr<ServerCore>(core), &shard] {
                                   const auto alive = weak.lock();
                                   if (!alive || shard.closing) return;
                                   // A safety net for connections that are waiting for the memory budget.
                                   shard.ResumeAfterMemoryAvailable();
                                   for (const auto& connection : Connections(shard)) {
                                     if (!connection->closed()) connection->Tick();
                                   }
                                   ScheduleTick(alive, shard);
                                 });
  }

  static void CloseShard(const std::shared_ptr<ServerCore>& core, ServerShard& shard) {
    shard.closing = true;
    shard.tick.Cancel();
    shard.backlog_timer.Cancel();
    shard.awaiting_proxy_header.clear();
    for (const auto& connection : Connections(shard)) connection->CloseAfterFlush();
    if (shard.connections.empty()) core->ShardClosed(shard);
  }

  const std::shared_ptr<ServerCore> core_;
  const std::vector<Executor*> io_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::vector<Endpoint> local_endpoints_;
  std::atomic<size_t> next_local_shard_{0};
  bool started_ = false;
  bool shutdown_ = false;
};

}  // namespace

std::unique_ptr<RpcServer> RpcServer::New(Env& env, RpcServerOptions options, std::vector<Executor*> io) {
  ORBITMQ_CHECK(!io.empty(), "a server needs an io executor");
  return std::make_unique<RemotingServer>(env, std::move(options), io);
}

}  // namespace orbitmq::net
