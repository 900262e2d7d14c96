// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/route.h"
#include "tools/admin/client/admin_client.h"

namespace orbitmq::tools {

// Receives what an administrative operation has to say besides its result. The admin library never prints;
// a front end such as mqadmin implements this interface and decides what to show.
// Threads: the thread that runs the operation.
class AdminObserver {
 public:
  virtual ~AdminObserver() = default;
  // Something that the user should know. The operation continues.
  virtual void Warn(std::string_view text) = 0;
  // The result will lack the part that `what` describes.
  virtual void ReportIncomplete(const std::string& what) = 0;
  // A request failed on one server. The result will still contain the data of the other servers.
  virtual void ReportServerFailure(const Status& status) = 0;
  // One line that describes how far a long operation has come. May be called very often.
  virtual void ReportProgress(std::string_view text) = 0;
  // Whether the user wants the operation to stop at the next point from which it can be resumed.
  virtual bool Interrupted() const = 0;
};

// The first argument of the admin library's operations: finds servers through the NameServers, and gives
// access to the RPC client and the observer. Both must outlive it. Every lookup blocks on a NameServer.
// Threads: one at a time.
class Cluster final {
 public:
  Cluster(AdminClient& admin, AdminObserver& observer) : admin_(admin), observer_(observer) {}

  AdminClient& admin() { return admin_; }
  AdminObserver& observer() { return observer_; }
  Env& env() { return admin_.env(); }

  Result<proto::ClusterInfo> View();
  Result<proto::TopicRouteData> Route(const std::string& topic);
  // Returns the masters of a cluster, sorted by address, or kNotFound with Apache's text for an unknown
  // cluster.
  Result<std::vector<Endpoint>> MastersOf(const std::string& cluster);
  // The masters of all clusters.
  Result<std::vector<Endpoint>> AllMasters();
  Result<std::vector<Endpoint>> MastersAndSlavesOf(const std::string& cluster);
  // In the same order as in the route.
  std::vector<Endpoint> MastersOfRoute(const proto::TopicRouteData& route);
  // Returns and forgets the replica groups that the last of the four lookups above found without a master.
  std::vector<std::string> TakeGroupsWithoutMaster() { return std::exchange(groups_without_master_, {}); }

 private:
  Result<std::vector<Endpoint>> BrokersOf(const std::string& cluster, bool masters_only);

  AdminClient& admin_;
  AdminObserver& observer_;
  std::vector<std::string> groups_without_master_;
};

// Like Apache's BrokerData.selectBrokerAddr: returns the master's address, or else that of any replica.
std::optional<Endpoint> SelectAddress(const proto::BrokerData& broker);
std::optional<Endpoint> MasterAddress(const proto::BrokerData& broker);
// Applies SelectAddress to each broker of the route, omitting brokers without an address.
std::vector<Endpoint> BrokersOfRoute(const proto::TopicRouteData& route);

}  // namespace orbitmq::tools
