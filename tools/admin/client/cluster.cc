// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/cluster.h"

#include <set>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

constexpr BrokerId kMasterId = 0;
constexpr char kUnknownCluster[] =
    "[error] Make sure the specified clusterName exists or the name server connected to is correct.";

// The endpoints of a cluster's brokers: only masters, or all replicas.
std::vector<Endpoint> EndpointsOf(const proto::ClusterInfo& view, const std::set<std::string>& names,
                                  bool masters_only) {
  std::set<Endpoint> found;
  for (const std::string& name : names) {
    const auto broker = view.broker_addr_table.find(name);
    if (broker == view.broker_addr_table.end()) continue;
    for (const auto& [id, address] : broker->second.broker_addrs) {
      if (masters_only && id != kMasterId) continue;
      if (auto endpoint = ParseEndpoint(address); endpoint.ok()) found.insert(*std::move(endpoint));
    }
  }
  return {found.begin(), found.end()};
}

}  // namespace

Result<proto::ClusterInfo> Cluster::View() {
  auto view = admin_.FetchCluster();
  if (view.ok() || !lost_groups_) lost_groups_.emplace();
  if (view.ok()) has_no_broker_ = view->broker_addr_table.empty();
  if (view.ok() && view->lost_broker_table) {
    for (const auto& [name, broker] : *view->lost_broker_table) lost_groups_->push_back(name);
  }
  return view;
}

void Cluster::ReportLostBrokers() {
  if (!lost_groups_) (void)View();
  // A broker that was stopped cleanly is not lost, but takes its topics with it.
  if (has_no_broker_ && lost_groups_->empty()) observer_.ReportIncomplete(kNoBrokerText);
  for (const std::string& name : *lost_groups_) {
    observer_.ReportIncomplete(
        StrCat("broker ", Printable(name), " is down: results omit it, and changes do not reach it"));
  }
}

std::vector<std::string> Cluster::OmittedGroups() {
  if (!looked_up_brokers_) return {};
  if (!lost_groups_) (void)View();
  std::vector<std::string> names = groups_without_master_;
  names.insert(names.end(), lost_groups_->begin(), lost_groups_->end());
  return names;
}

void Cluster::ReportOmittedGroups() {
  if (!std::exchange(looked_up_brokers_, false)) return;
  for (const std::string& name : TakeGroupsWithoutMaster())
    observer_.ReportIncomplete(StrCat("broker ", Printable(name), " has no master: results may omit it"));
  ReportLostBrokers();
}

Result<proto::TopicRouteData> Cluster::Route(const std::string& topic) {
  looked_up_brokers_ = true;
  return std::move(admin_.FetchRoutes({topic}).front());
}

Result<std::vector<Endpoint>> Cluster::BrokersOf(const std::string& cluster, bool masters_only) {
  const auto view = View();
  if (!view.ok()) return view.status();
  looked_up_brokers_ = true;
  const auto names = view->cluster_addr_table.find(cluster);
  if (names == view->cluster_addr_table.end()) {
    std::vector<std::string> known;
    for (const auto& [name, brokers] : view->cluster_addr_table) known.push_back(name);
    return Status(StatusCode::kNotFound,
                  StrCat(kUnknownCluster, " Unknown cluster '", Printable(cluster),
                         "'; known clusters: ", known.empty() ? std::string("none") : Join(known, ", ")));
  }
  groups_without_master_.clear();
  for (const std::string& name : names->second) {
    const auto broker = view->broker_addr_table.find(name);
    if (broker != view->broker_addr_table.end() && !MasterAddress(broker->second)) {
      groups_without_master_.push_back(name);
    }
  }
  return EndpointsOf(*view, names->second, masters_only);
}

Result<std::vector<Endpoint>> Cluster::MastersOf(const std::string& cluster) {
  return BrokersOf(cluster, true);
}

Result<std::vector<Endpoint>> Cluster::AllMasters() {
  const auto view = View();
  if (!view.ok()) return view.status();
  looked_up_brokers_ = true;
  groups_without_master_.clear();
  std::vector<Endpoint> masters;
  for (const auto& [name, broker] : view->broker_addr_table) {
    if (auto master = MasterAddress(broker)) {
      masters.push_back(*std::move(master));
    } else {
      groups_without_master_.push_back(name);
    }
  }
  return masters;
}

std::vector<Endpoint> Cluster::MastersOfRoute(const proto::TopicRouteData& route) {
  groups_without_master_.clear();
  std::vector<Endpoint> masters;
  for (const proto::BrokerData& broker : route.broker_datas) {
    if (auto master = MasterAddress(broker)) {
      masters.push_back(*std::move(master));
    } else {
      groups_without_master_.push_back(broker.broker_name);
    }
  }
  return masters;
}

Endpoint Cluster::AdvertisedAddressOf(const Endpoint& broker) {
  const auto state = admin_.Call(&net::AdminStub::GetHaStatus, broker);
  const auto advertised = state.ok() ? ParseEndpoint(state->broker_address.value_or("")) : state.status();
  return advertised.ok() ? *advertised : broker;
}

Result<std::vector<Endpoint>> Cluster::MastersAndSlavesOf(const std::string& cluster) {
  return BrokersOf(cluster, false);
}

ClientOptions Cluster::SdkOptions() const {
  std::vector<std::string> names;
  for (const Endpoint& server : admin_.options().name_servers) names.push_back(server.ToString());
  ClientOptions options;
  options.namesrv_addr = Join(names, ";");
  options.tls = admin_.options().tls;
  options.credentials = admin_.options().credentials;
  options.log_to_stderr = false;  // Commands report their own failures.
  options.sign_route_queries = false;
  options.allow_plaintext_credentials = admin_.options().allow_plaintext;
  return options;
}

Status ChangeOutcomes::status() const {
  for (const ServerOutcome& outcome : servers) {
    if (!outcome.status.ok()) return outcome.status;
  }
  return {};
}

void Cluster::RecordOutcome(ServerOutcome outcome, ChangeOutcomes& outcomes) {
  if (!outcome.status.ok() && !outcomes.status().ok()) observer_.Warn(outcome.status);
  outcomes.servers.push_back(std::move(outcome));
}

void Cluster::FinishChanges(ChangeOutcomes& outcomes) {
  for (const std::string& name : TakeGroupsWithoutMaster()) {
    const Status no_master(
        StatusCode::kUnavailable,
        StrCat("broker ", Printable(name), " has no registered master: nothing was changed there"));
    RecordOutcome({name, no_master}, outcomes);
  }
  observer_.ReportOutcomes(outcomes);
}

std::optional<Endpoint> MasterAddress(const proto::BrokerData& broker) {
  const auto master = broker.broker_addrs.find(kMasterId);
  if (master == broker.broker_addrs.end()) return std::nullopt;
  auto endpoint = ParseEndpoint(master->second);
  return endpoint.ok() ? std::optional(*std::move(endpoint)) : std::nullopt;
}

std::optional<Endpoint> SelectAddress(const proto::BrokerData& broker) {
  if (auto master = MasterAddress(broker)) return master;
  for (const auto& [id, address] : broker.broker_addrs) {
    if (auto endpoint = ParseEndpoint(address); endpoint.ok()) return *std::move(endpoint);
  }
  return std::nullopt;
}

std::vector<Endpoint> BrokersOfRoute(const proto::TopicRouteData& route) {
  std::vector<Endpoint> brokers;
  for (const proto::BrokerData& broker : route.broker_datas) {
    if (auto address = SelectAddress(broker)) brokers.push_back(*std::move(address));
  }
  return brokers;
}

std::vector<Endpoint> OneReplicaOfEachGroup(const proto::ClusterInfo& view) {
  std::vector<Endpoint> brokers;
  for (const auto& [name, broker] : view.broker_addr_table) {
    if (auto address = SelectAddress(broker)) brokers.push_back(*std::move(address));
  }
  return brokers;
}

}  // namespace orbitmq::tools
