// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/cluster/route.h"
#include "tools/admin/client/admin_connection.h"
#include "tools/admin/client/usage_error.h"

namespace orbitmq::tools {

struct ServerOutcome {
  std::string server;  // The address, or the name of a replica group that has no master.
  Status status;       // After a timeout, the server may still have applied the change.
};

// The result of applying one change to several servers.
struct ChangeOutcomes {
  std::vector<ServerOutcome> servers{};
  // Returns the first failure, or OK.
  Status status() const;
};

// In a dry run, no function of the admin library changes the cluster.
enum class ChangeMode : uint8_t { kApply, kDryRun };

// Receives what an administrative operation has to say besides its result. The admin library never prints;
// a front end such as mqadmin implements this interface and decides what to show.
// Threads: the thread that runs the operation.
class AdminObserver {
 public:
  virtual ~AdminObserver() = default;
  // Something that the user should know. The operation continues.
  virtual void Warn(std::string_view text) = 0;
  void Warn(const Status& status) { Warn(status.text()); }
  // The result will lack the part that `what` describes.
  virtual void ReportIncomplete(const std::string& what) = 0;
  // A request failed on one server. The result will still contain the data of the other servers.
  virtual void ReportServerFailure(const Status& status) = 0;
  // One line that describes how far a long operation has come. May be called very often.
  virtual void ReportProgress(std::string_view text) = 0;
  // Whether ReportProgress would show its text now. Hot loops check this before they format the text.
  virtual bool ProgressDue() const { return true; }
  // An action begins a step that should remain on record, unlike progress.
  virtual void ReportStep(std::string_view /*text*/) {}
  // An action has made a change, described as in Apache's mqadmin. Also called in a dry run.
  virtual void ReportSuccess(std::string_view /*message*/) {}
  // A dry run has skipped a request. `what` completes the sentence "would ...".
  virtual void ReportPlannedChange(std::string_view /*what*/, const Endpoint& /*server*/) {}
  // Cluster::ApplyToEach has finished. An action with several steps reports the outcomes of each.
  virtual void ReportOutcomes(const ChangeOutcomes& /*outcomes*/) {}
  // Whether the user wants the operation to stop at the next point from which it can be resumed.
  virtual bool Interrupted() const = 0;
};

// The first argument of the admin library's operations: finds servers through the NameServers, and gives
// access to the RPC client and the observer. Both must outlive it. Every lookup blocks on a NameServer.
// Threads: one at a time.
class Cluster final {
 public:
  Cluster(AdminConnection& admin, AdminObserver& observer, ChangeMode mode = ChangeMode::kApply)
      : admin_(admin), observer_(observer), mode_(mode) {}

  AdminConnection& admin() { return admin_; }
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

  // The address under which the NameServers list `broker`, which may be another name of it, such as
  // localhost. Returns `broker` if that cannot be asked or is Apache's.
  Endpoint AdvertisedAddressOf(const Endpoint& broker);

  // Reports the replica groups that the NameServers have lost, or that they list no broker. These have no
  // routes, so a result or a change without them would look complete. Uses the last View, or else fetches
  // one.
  void ReportLostBrokers();
  // Whether the last View listed no running broker.
  bool has_no_broker() const { return has_no_broker_; }
  static constexpr char kNoBrokerText[] = "no broker is running, so the topics and groups are unknown";
  // The replica groups that ReportOmittedGroups would report now.
  std::vector<std::string> OmittedGroups();
  // For the end of an operation. If it has looked up brokers, reports the lost replica groups, and those
  // without a master that it has not taken.
  void ReportOmittedGroups();

  // Options for SDK clients that use the same servers.
  ClientOptions SdkOptions() const;

  bool dry_run() const { return mode_ == ChangeMode::kDryRun; }
  // Returns step(), a Status. A dry run only reports `what` as a planned change to `server`.
  template <class Step>
  Status Apply(std::string_view what, const Endpoint& server, Step step) {
    if (!dry_run()) return step();
    observer_.ReportPlannedChange(what, server);
    return {};
  }
  // Calls `method` like AdminConnection::Call. A dry run only reports `what` as a planned change, and returns
  // an empty response.
  template <class Method, class... Args>
  Result<AdminConnection::ValueOf<Method>> Change(std::string_view what, Method method, const Endpoint& to,
                                                  const Args&... args) {
    if (!dry_run()) return admin_.Call(method, to, args...);
    observer_.ReportPlannedChange(what, to);
    return AdminConnection::ValueOf<Method>{};
  }
  // Calls change(server), which returns a Status, for each server in turn, continuing after failures. A
  // replica group that the last lookup found without a master also counts as a failure. Failures after the
  // first are also reported as warnings.
  template <class ChangeOne>
  ChangeOutcomes ApplyToEach(const std::vector<Endpoint>& servers, ChangeOne change) {
    ChangeOutcomes outcomes;
    for (const Endpoint& server : servers) RecordOutcome({server.ToString(), change(server)}, outcomes);
    FinishChanges(outcomes);
    return outcomes;
  }
  // Like ApplyToEach, with one RPC per server. Calls done(server) or done(server, response) after each
  // success.
  template <class Method, class Done, class... Args>
  ChangeOutcomes ChangeAll(std::string_view what, const std::vector<Endpoint>& servers, Done done,
                           Method method, const Args&... args) {
    return ApplyToEach(servers, [&](const Endpoint& server) -> Status {
      const auto result = Change(what, method, server, args...);
      if (!result.ok()) return result.status();
      if constexpr (std::is_invocable_v<Done&, const Endpoint&, const AdminConnection::ValueOf<Method>&>) {
        done(server, *result);
      } else {
        done(server);
      }
      return {};
    });
  }

 private:
  void RecordOutcome(ServerOutcome outcome, ChangeOutcomes& outcomes);
  void FinishChanges(ChangeOutcomes& outcomes);
  Result<std::vector<Endpoint>> BrokersOf(const std::string& cluster, bool masters_only);

  AdminConnection& admin_;
  AdminObserver& observer_;
  const ChangeMode mode_;
  std::vector<std::string> groups_without_master_;
  bool looked_up_brokers_ = false;
  std::optional<std::vector<std::string>> lost_groups_;  // Set by View.
  bool has_no_broker_ = false;                           // Likewise.
};

// Like Apache's BrokerData.selectBrokerAddr: returns the master's address, or else that of any replica.
std::optional<Endpoint> SelectAddress(const proto::BrokerData& broker);
std::optional<Endpoint> MasterAddress(const proto::BrokerData& broker);
// Applies SelectAddress to each broker of the route, omitting brokers without an address.
std::vector<Endpoint> BrokersOfRoute(const proto::TopicRouteData& route);
// The same for each replica group of all clusters.
std::vector<Endpoint> OneReplicaOfEachGroup(const proto::ClusterInfo& view);

}  // namespace orbitmq::tools
