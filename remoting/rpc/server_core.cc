// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/server_core.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"
#include "remoting/rpc/server_connection.h"
#include "remoting/transport/unauthenticated_peers.h"

namespace orbitmq::net {
namespace {

constexpr int kLogLinesPerSecond = 10;
// How often an I/O executor checks its connections while the peer backlog exceeds its limit.
constexpr Duration kBacklogCheckInterval = std::chrono::milliseconds(100);

// Connections are closed until an eighth of the budget is free, so that one check makes space for many
// responses.
size_t UnsentOutputTarget(const MemoryBudget& budget) { return budget.bytes_max() - budget.bytes_max() / 8; }

int64_t Ms(Duration time) { return std::chrono::duration_cast<std::chrono::milliseconds>(time).count(); }

}  // namespace

ServerCore::ServerCore(Env& environment, RpcServerOptions settings, const std::vector<Executor*>& io)
    : env(environment),
      options(std::move(settings)),
      limits(options.limits != nullptr ? options.limits
                                       : std::make_shared<LimitRegistry>(LimitScope::kServer)),
      unauthenticated_peers(options.unauthenticated_peers != nullptr
                                ? options.unauthenticated_peers
                                : std::make_shared<UnauthenticatedPeers>()) {
  for (Executor* executor : io) shards.push_back(std::make_unique<ServerShard>(*this, *executor, io.size()));
  shards_open = shards.size();
}

bool ServerCore::MayLog() {
  const int64_t second = env.clock().Monotonic().time_since_epoch().count() / 1'000'000'000;
  const MutexLock lock(mutex);
  if (std::exchange(log_second, second) != second) log_lines = 0;
  return ++log_lines <= kLogLinesPerSecond;
}

std::optional<SharedLimit::Reservation> ServerCore::AdmitConnection(const Endpoint& remote) {
  auto slot = (*limits)[Limit::kConnections].Reserve({remote.host});
  if (slot.ok()) return *std::move(slot);
  LogRejection(remote, slot.status());
  return std::nullopt;
}

void ServerCore::LogRejection(const Endpoint& remote, const Status& why) {
  if (!MayLog()) return;
  env.log().Warn("rejected a connection",
                 {{"server", options.name}, {"peer", remote.ToString()}, {"reason", why.text()}});
}

std::unique_ptr<GuardedConnection> ServerCore::Guard(std::unique_ptr<Connection> accepted,
                                                     TlsMode mode) const {
  // Beyond a few, unauthenticated peers leave at least as many connections free as they hold.
  constexpr int64_t kFew = 64;
  const SharedLimit& connections = (*limits)[Limit::kConnections];
  GuardedConnection::Options guard{
      .peers = unauthenticated_peers,
      .connections_max = static_cast<size_t>(std::max(connections.capacity() - connections.reserved(), kFew)),
      .accepts_tls = mode != TlsMode::kDisabled,
      .requires_tls = mode == TlsMode::kEnforcing};
  return std::make_unique<GuardedConnection>(env.clock(), std::move(guard), std::move(accepted));
}

void ServerCore::ShardClosed(ServerShard& shard) {
  if (std::exchange(shard.closed, true)) return;
  Completion<Done> done;
  {
    const MutexLock lock(mutex);
    if (--shards_open > 0) return;
    done = std::move(shutdown_done);
  }
  if (done) done(Done{});
}

LimitUsage ServerCore::UsageByPeer(size_t (ServerConnection::*bytes)() const) {
  LimitUsage usage;
  const MutexLock lock(mutex);
  for (const auto& [id, connection] : all_connections) {
    if (const size_t used = (connection->*bytes)(); used > 0)
      usage[connection->address()] += static_cast<int64_t>(used);
  }
  return usage;
}

LimitUsage ServerCore::UsageByUser(size_t (ServerConnection::*bytes)() const) {
  LimitUsage usage;
  const MutexLock lock(mutex);
  for (const auto& [id, connection] : all_connections) {
    if (const size_t used = (connection->*bytes)(); used > 0 && !connection->user().empty())
      usage[std::string(connection->user())] += static_cast<int64_t>(used);
  }
  return usage;
}

bool ServerCore::ExceedsUserShare(std::string_view user, size_t frame_bytes) const {
  if (user.empty()) return false;
  SharedLimit& limit = (*limits)[Limit::kRequestMemory];
  const auto used = static_cast<int64_t>(budget->bytes_in_use());
  const auto amount = static_cast<int64_t>(frame_bytes);
  // No share ends in the lower half, and the users' amounts take a scan of all connections.
  if (used == 0 || used + amount <= limit.capacity() / 2) return false;
  const UserUsage usage = limits->RecentUsage(Limit::kRequestMemory, user, env.clock().Monotonic());
  const bool exceeds = amount > limit.Available({.holder = {.user = user}, .used = used, .user = usage});
  if (exceeds) limit.CountRejection();
  return exceeds;
}

ServerShard::ServerShard(ServerCore& core, Executor& executor, size_t shard_count)
    : io(executor),
      deadlines(core.env, executor, &ServerConnection::OnCallExpired),
      unsent_output_budget(core.CapacityOf(Limit::kPeerBacklog)),
      partial_frames(core.env.clock(), core.CapacityOf(Limit::kPeerBacklog), core.options.peer_timeout),
      // Small enough that large first requests wait for each other before UnauthenticatedPeers closes them.
      unauthenticated_frames(core.env.clock(), limits::kFrameBytesMax / shard_count,
                             core.options.peer_timeout) {}

void ServerShard::ResumeAfterMemoryAvailable() {
  for (const auto& weak : std::exchange(waiting_for_memory, {})) {
    if (const auto connection = weak.lock()) connection->ResumeAfterMemoryAvailable();
  }
}

void ServerShard::ScheduleBacklogCheck(const std::shared_ptr<ServerCore>& core) {
  if (closing || std::exchange(backlog_check_scheduled, true)) return;
  backlog_timer =
      io.PostAt(core->env.clock().Monotonic() + kBacklogCheckInterval, [this, weak = std::weak_ptr(core)] {
        const auto alive = weak.lock();
        if (alive == nullptr || closing) return;
        backlog_check_scheduled = false;
        CheckBacklogs(*alive);
        if (partial_frames.contended() || unauthenticated_frames.contended() ||
            unsent_output_budget.bytes_in_use() > unsent_output_budget.bytes_max())
          ScheduleBacklogCheck(alive);
      });
}

void ServerShard::CheckBacklogs(ServerCore& core) {
  // Updates the counts, because peers may have read more since the last reply was sent.
  for (const auto& [id, connection] : connections) (void)connection->UnsentOutputUsage();
  if (unsent_output_budget.bytes_in_use() > unsent_output_budget.bytes_max()) DropSlowReaders(core);
  if (unsent_output_budget.bytes_in_use() <= unsent_output_budget.bytes_max()) {
    // A peer may not read its responses until the server has read its requests.
    for (const auto& [id, connection] : connections) connection->MaybeResume();
  }
  partial_frames.Check();
  unauthenticated_frames.Check();
}

void ServerShard::DropSlowReaders(ServerCore& core) {
  struct Candidate {
    std::shared_ptr<ServerConnection> connection;
    PeerBacklog::Usage usage;
    std::string user{connection->user()};
    size_t bytes = usage.bytes;
    size_t rank = 0;
    // In bytes times milliseconds.
    uint64_t weight() const { return usage.bytes * static_cast<uint64_t>(Ms(usage.age)); }
  };
  const MemoryBudget& budget = unsent_output_budget;
  // Above four times the limit, shorten the grace period to one check interval.
  const bool emergency = budget.bytes_in_use() > 4 * budget.bytes_max();
  const Duration grace_period = emergency ? kBacklogCheckInterval : core.options.peer_timeout;
  std::vector<Candidate> candidates;
  for (const auto& [id, connection] : connections) {
    const PeerBacklog::Usage usage = connection->UnsentOutputUsage();
    if (usage.bytes > 0 && usage.age >= grace_period) candidates.push_back({connection, usage});
  }
  std::stable_sort(candidates.begin(), candidates.end(),
                   [](const Candidate& a, const Candidate& b) { return a.weight() > b.weight(); });
  SortByUsersRemainder(candidates);
  for (const Candidate& worst : candidates) {
    if (budget.bytes_in_use() <= UnsentOutputTarget(budget)) return;
    worst.connection->DropForBacklog({StatusCode::kResourceExhausted,
                                      StrCat("the peer left ", worst.usage.bytes,
                                             " bytes of replies unread for ", Ms(worst.usage.age), " ms")});
  }
}

}  // namespace orbitmq::net
