// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "common/base/memory_budget.h"
#include "common/base/mutex.h"
#include "common/env/fair_queue.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/rpc/partial_frames.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/transport/deadline_wheel.h"
#include "remoting/transport/guarded_connection.h"

namespace orbitmq::net {

class ServerConnection;

struct ServerCore;

// The server state that belongs to one I/O executor. Threads: that executor.
struct ServerShard final {
  ServerShard(ServerCore& core, Executor& executor, size_t shard_count);
  // Resumes the connections that are waiting for the server-wide budget.
  void ResumeAfterMemoryAvailable();
  // Runs CheckBacklogs periodically for as long as the peer backlog exceeds its limit.
  void ScheduleBacklogCheck(const std::shared_ptr<ServerCore>& core);
  void CheckBacklogs(ServerCore& core);
  // Closes the connections with the largest and oldest unread responses until enough memory is free.
  void DropSlowReaders(ServerCore& core);
  Executor& io;
  DeadlineWheel deadlines;  // The deadlines of calls to peers.
  std::map<uint64_t, std::shared_ptr<ServerConnection>> connections;
  // Connections from a load balancer whose PROXY header has not arrived yet.
  std::map<uint64_t, std::unique_ptr<Connection>> awaiting_proxy_header;
  MemoryBudget unsent_output_budget;  // Replies that peers have not read.
  PartialFrames partial_frames;
  // Separate, so that unauthenticated peers cannot delay the others. It admits one frame of any size.
  PartialFrames unauthenticated_frames;
  // Connections that are waiting for the server-wide budget.
  std::vector<std::weak_ptr<ServerConnection>> waiting_for_memory;
  bool backlog_check_scheduled = false;
  Timer backlog_timer;
  proto::CommandDecoder decoder;  // Shared by all connections, so that idle ones need no memory for decoding.
  Timer tick;
  bool closing = false;
  bool closed = false;
};

// State shared by all connections of a server. Threads: each member is immutable after Start, atomic or
// guarded by `mutex`.
struct ServerCore final {
  struct Handler {
    RequestKind kind;
    Executor* executor = nullptr;
    RequestHandler handle;
    FairQueue* queue = nullptr;  // Only with an executor and Scheduling::kFair.
  };

  ServerCore(Env& environment, RpcServerOptions settings, const std::vector<Executor*>& io);
  // Rate-limits log lines per second, so that peers cannot fill the disk.
  bool MayLog();
  void ShardClosed(ServerShard& shard);
  TlsMode tls_mode() const { return options.tls == nullptr ? TlsMode::kDisabled : options.tls_mode; }
  // Counts a connection against Limit::kConnections, or logs why it is rejected.
  std::optional<SharedLimit::Reservation> AdmitConnection(const Endpoint& remote);
  void LogRejection(const Endpoint& remote, const Status& why);
  // Wraps a connection that has just been accepted and counted against Limit::kConnections. `mode` is the one
  // that applies to its peer.
  std::unique_ptr<GuardedConnection> Guard(std::unique_ptr<Connection> accepted, TlsMode mode) const;
  size_t CapacityOf(Limit limit) const { return static_cast<size_t>((*limits)[limit].capacity()); }
  // The connections for which `bytes` is not zero, by address.
  LimitUsage UsageByPeer(size_t (ServerConnection::*bytes)() const);
  LimitUsage UsageByUser(size_t (ServerConnection::*bytes)() const);
  // Whether a request would fit only into the request memory that is reserved for other users. If so, counts
  // a rejection. `user` may be empty.
  bool ExceedsUserShare(std::string_view user, size_t frame_bytes) const;

  Env& env;
  const RpcServerOptions options;
  const std::shared_ptr<LimitRegistry> limits;
  const std::shared_ptr<UnauthenticatedPeers> unauthenticated_peers;
  std::map<Executor*, FairQueue> fair_queues;
  std::vector<std::unique_ptr<ServerShard>> shards;
  std::unordered_map<int32_t, std::unique_ptr<Handler>> handlers;
  UniqueFunction<void(const std::shared_ptr<Peer>&)> on_peer_closed;
  std::optional<MemoryBudget> budget;
  std::atomic<size_t> connection_count{0};
  std::atomic<uint64_t> next_id{1};

  Mutex mutex;
  // Every ServerConnection that exists, for UsageByPeer.
  std::map<uint64_t, const ServerConnection*> all_connections ORBITMQ_GUARDED_BY(mutex);
  Completion<Done> shutdown_done ORBITMQ_GUARDED_BY(mutex);
  size_t shards_open ORBITMQ_GUARDED_BY(mutex) = 0;
  int64_t log_second ORBITMQ_GUARDED_BY(mutex) = 0;
  int log_lines ORBITMQ_GUARDED_BY(mutex) = 0;
};

}  // namespace orbitmq::net
