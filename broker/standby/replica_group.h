// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/routing/route_publisher.h"
#include "common/base/ids.h"
#include "common/base/snapshot_cell.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/headers/namesrv.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/route_resolver.h"

namespace orbitmq::broker {

// The live members of this broker's replica group. Members share a broker name and differ in their ids. A
// value type.
struct ReplicaView {
  // The smallest live id. As in Apache, it is kMasterId until a NameServer reports otherwise.
  BrokerId min_id = kMasterId;
  // The master's "ip:port" for clients and for replication; empty = no master is alive or known.
  std::string master;
  std::string master_ha;
  // All live members by id; empty until a NameServer has been queried.
  std::map<BrokerId, std::string> members;
  friend bool operator==(const ReplicaView&, const ReplicaView&) = default;
  bool master_alive() const { return min_id == kMasterId; }
};

// Whether a failed request received an error response, as opposed to no response.
bool IsErrorResponse(const Status& failure);

// Tracks the live members of this broker's replica group. Polls the NameServers every kPollInterval
// (GET_BROKER_MEMBER_GROUP, Apache's syncBrokerMemberGroupPeriod), and more often for a while after PollSoon.
// Also uses registration responses and NOTIFY_MIN_BROKER_ID_CHANGE. While no NameServer responds, the last
// view is kept. Apache's 4.x NameServers lack that request, and are asked for the whole cluster instead.
//
// Threads: Get from any thread; everything else, including listeners, on the RpcClient's loop.
class ReplicaGroup final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    net::RpcClient& rpc;
    net::RouteResolver& resolver;
  };
  using Listener = UniqueFunction<void(const ReplicaView& before, const ReplicaView& now)>;

  explicit ReplicaGroup(Dependencies deps);

  // Whether a NameServer that lists `address` means this broker. Threads: any.
  bool IsOwnAddress(const std::string& address) const {
    return address == deps_.identity.address || address == deps_.options.Get()->readvertised_address;
  }

  // `listener` is called on every change. Set it before Start.
  void OnChange(Listener listener) { listeners_.push_back(std::move(listener)); }
  // Start begins periodic polling, which only slaves need. Stop ends it and clears the view. The two may be
  // called alternately any number of times.
  void Start();
  void Stop();
  // Polls more often for a while after a suspected change, because NameServers may take a moment to notice
  // it.
  void PollSoon();
  std::shared_ptr<const ReplicaView> Get() const { return view_.Get(); }

  // Queries the NameServers, and fails like RouteResolver::FetchMembers. Does not change the view.
  void Query(Duration timeout, Completion<proto::BrokerMemberGroup> done);

  // Queries only this NameServer, to check what a registration there would replace.
  void QueryNameserver(const Endpoint& nameserver, Duration timeout,
                       Completion<proto::BrokerMemberGroup> done);

  // Under a controller, which determines the master, the owner sets the view and never calls Start.
  void Set(ReplicaView next);

  // Updates from NameServers that arrive outside of polling.
  void OnRegistrationResponse(const MasterAddresses& master);
  void MinIdChanged(const proto::NotifyMinBrokerIdChangeRequestHeader& header);

 private:
  proto::GetBrokerMemberGroupRequestHeader MembersRequest() const;
  void Tick();
  void ApplyMemberGroup(const proto::BrokerMemberGroup& group);

  static constexpr Duration kPollInterval = std::chrono::seconds(1);
  static constexpr Duration kPollIntervalMin = std::chrono::milliseconds(20);
  static constexpr Duration kRequestTimeout = std::chrono::seconds(3);
  Dependencies deps_;
  std::vector<Listener> listeners_;
  SnapshotCell<ReplicaView> view_;
  Timer tick_;
  Duration interval_ = kPollInterval;  // The current delay between polls; grows up to kPollInterval.
  bool polling_ = false;               // Between Start and Stop.
  bool in_flight_ = false;             // A poll is in flight.
  bool early_poll_scheduled_ = false;  // The next poll is due within kPollIntervalMin.
  Lifetime poll_lifetime_;             // Renewed by Start, so that responses to earlier polls are ignored.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
