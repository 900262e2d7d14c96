// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/memory_budget.h"
#include "common/base/mutex.h"
#include "common/base/snapshot_cell.h"
#include "common/env/env.h"
#include "namesrv/kv_config.h"
#include "namesrv/limits.h"
#include "namesrv/namesrv_options.h"
#include "namesrv/route_table.h"
#include "remoting/protocol/headers/namesrv.h"
#include "remoting/rpc/limits.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::namesrv {

// Handles requests about brokers, topics and routes.
//
// Threads: handlers that modify state run on `route`, which owns the table and the brokers' connections.
// Read-only handlers run on the I/O executors and use the published snapshot. A change is published before
// its reply is sent.
class RouteHandlers final {
 public:
  struct Dependencies {
    Env& env;
    Executor& route;
    const SnapshotCell<NamesrvOptions>& options;
    const KvConfig& kv;
  };
  RouteHandlers(Dependencies deps, RouteTable::Options table_options);

  // Registers every handler and the listener for closed connections. Call it before server.Start().
  void AddTo(net::RpcServer& server);
  // The current routes. Threads: any.
  std::shared_ptr<const RouteSnapshot> snapshot() const { return snapshot_.Get(); }
  // Starts the periodic scan for unresponsive brokers.
  void StartScan();
  // On `route` only.
  void StopScan();

 private:
  using Topics = proto::TopicConfigAndMappingSerializeWrapper;
  using Peers = std::map<uint64_t, std::shared_ptr<net::Peer>>;
  template <class Header>
  using WriteHandler = net::Response (RouteHandlers::*)(const Header&, net::ServerRequest&);

  void AddReadHandlers(net::RpcServer& server);
  void AddTopicListHandlers(net::RpcServer& server);
  void AddWriteHandlers(net::RpcServer& server);
  template <class Header>
  void AddWriteHandler(net::RpcServer& server, const net::RequestKind& kind, WriteHandler<Header> handler);

  net::Response Route(const net::ServerRequest& request) const;
  net::Response RegisterBroker(const proto::RegisterBrokerRequestHeader& header, net::ServerRequest& request);
  Result<std::optional<Topics>> AssembleParts(const proto::RegisterBrokerRequestHeader& header, Topics topics,
                                              uint64_t peer);
  net::Response UnregisterBroker(const proto::UnRegisterBrokerRequestHeader& header,
                                 net::ServerRequest& request);
  net::Response Heartbeat(const proto::BrokerHeartbeatRequestHeader& header, net::ServerRequest& request);
  net::Response QueryVersion(const proto::QueryDataVersionRequestHeader& header, net::ServerRequest& request);
  net::Response WipeWritePerm(const proto::WipeWritePermOfBrokerRequestHeader& header,
                              net::ServerRequest& request);
  net::Response AddWritePerm(const proto::AddWritePermOfBrokerRequestHeader& header,
                             net::ServerRequest& request);
  net::Response DeleteTopic(const proto::DeleteTopicFromNamesrvRequestHeader& header,
                            net::ServerRequest& request);
  net::Response RegisterTopic(const proto::RegisterTopicRequestHeader& header, net::ServerRequest& request);

  void PeerClosed(uint64_t peer);
  void Scan();
  void ArmScan();
  void Publish();
  void SendNotices(const std::vector<MinIdNotice>& notices);

  Dependencies deps_;
  RouteTable table_;
  SnapshotCell<RouteSnapshot> snapshot_;
  Peers broker_peers_;  // The connections over which brokers have registered.
  // An incomplete multi-part registration. There is at most one per connection.
  struct PartialRegistration {
    std::string broker_name;
    std::string broker_addr;
    int32_t expected = 0;  // The total number of parts.
    int32_t parts = 0;     // The number of parts received.
    Topics topics;
    MonoTime since;
    std::vector<MemoryBudget::Units> reservation;
  };
  // Reserves memory for the next part of this connection's registration. If the budget is exhausted, evicts
  // expired partial registrations of other connections.
  std::optional<MemoryBudget::Units> ReserveForPart(uint64_t peer, size_t bytes);
  MemoryBudget partial_budget_{limits::kPartialRegistrationsBytesMax};
  std::map<uint64_t, PartialRegistration> partial_registrations_;
  Timer scan_timer_;
  const MonoTime started_;
};

}  // namespace orbitmq::namesrv
