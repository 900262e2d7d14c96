// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/readiness.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kReadinessPollInterval = std::chrono::milliseconds(250);
constexpr Duration kLogEndQueryTimeout = std::chrono::seconds(3);
constexpr Duration kReplicationReviewInterval = std::chrono::seconds(1);
// Gives a healthy slave time to connect to a new master and to rejoin the in-sync set.
constexpr Duration kOutOfSyncGrace = std::chrono::seconds(5);
// Shorter than the grace period, so that the death of the master never makes a slave unready.
constexpr Duration kMasterSightingValidity = std::chrono::seconds(3);
// Longer than a failover or a lost query, so that neither makes an out-of-sync slave ready.
constexpr Duration kMasterGoneAfter = std::chrono::seconds(10);

}  // namespace

void Readiness::Poll() {
  const ReplicaDependencies& deps = context_.deps;
  CHECK_ON(deps.loop);
  if (context_.role.stopping()) return;
  const MonoTime now = deps.env.clock().Monotonic();
  if (joined_) {
    ReviewReplication(now);
  } else if (!WhyNotReady().empty() && elected_ == nullptr) {
    QueryMasterLogEnd();
  }
  poll_ = deps.loop.PostAt(now + (joined_ ? kReplicationReviewInterval : kReadinessPollInterval),
                           [this] { Poll(); });
}

std::string_view Readiness::WhyNotReady() {
  CHECK_ON(context_.deps.loop);
  if (context_.role.stopping()) return "shutting down";
  if (context_.deps.format_level.outdated()) return "too old for the format level of its cluster";
  // These masters reject both sends and pulls.
  const RoleState state = context_.role.state();
  if (state == RoleState::kStarting) return "checking whether it may be the master";
  if (state == RoleState::kUndecided) return "its log conflicts with a slave's; an operator must choose one";
  if (state == RoleState::kSteppedDown) return "another broker is the master";
  if (const std::string_view reason = joined_ ? "" : WhyNotJoined(); !reason.empty()) return reason;
  joined_ = true;
  if (context_.deps.role_view.isolated()) return "isolated from its replica group";
  return state == RoleState::kMaster ? std::string_view() : out_of_sync_reason_;
}

std::string_view Readiness::WhyNotJoined() const {
  if (elected_ != nullptr && elected_->view().master == 0) return "no role from the controller";
  if (context_.deps.role_view.awaits_controllers() || context_.cluster_tables.lacks_copy() ||
      context_.deps.users.withheld())
    return "waiting for the cluster's users and quotas";
  const RoleState state = context_.role.state();
  if (state != RoleState::kMaster && state != RoleState::kSlave) return "changing its role";
  if (!context_.publisher.registered()) return "not registered with a NameServer";
  if (elected_ != nullptr && elected_->awaits_consumer_groups()) return "copying the consumer groups";
  return state == RoleState::kSlave ? WhyNotInSync() : std::string_view();
}

std::string_view Readiness::WhyNotInSync() const {
  const ReplicaDependencies& deps = context_.deps;
  const HaSlaveStatus slave = deps.ha.status().slave;
  if (slave.state != HaSlaveState::kFollowing) return "not replicating from a master";
  constexpr std::string_view kBehind = "catching up with the master";
  if (deps.store.replication().ackable() < master_.log_ends.front()) return kBehind;
  if (elected_ == nullptr) {
    if (joined_) return {};
    // With haMasterAddress and no NameServer, the slave does not know where to send the query.
    if (context_.nameservers.endpoints().empty()) return {};
    return master_log_end_ && deps.store.watermarks().appended >= *master_log_end_ ? std::string_view()
                                                                                   : kBehind;
  }
  // After a quick restart, the in-sync set can still list a replica that is behind.
  if (!slave.reached_master_end) return kBehind;
  const ControllerView& view = elected_->view();
  if (deps.options.Get()->async_learner || view.in_sync.sync_state_set.contains(view.own_id)) return {};
  return "not in the in-sync set";
}

void Readiness::QueryMasterLogEnd() {
  if (context_.deps.ha.status().slave.state != HaSlaveState::kFollowing) {
    master_log_end_.reset();  // The next master may have a shorter log.
    return;
  }
  const auto master = ParseEndpoint(context_.replicas.Get()->master);
  if (master_log_end_ || query_in_flight_ || !master.ok()) return;
  query_in_flight_ = true;
  auto on_response = [this](const Result<proto::KVTable>& runtime_info) {
    query_in_flight_ = false;
    if (!runtime_info.ok()) return;
    const auto found = runtime_info->table.find("commitLogMaxOffset");
    if (found == runtime_info->table.end()) return;
    if (const auto end = ParseInt<int64_t>(Trim(found->second))) master_log_end_ = LogOffset{*end};
  };
  context_.rpc->Call(*master, net::BareRequest(proto::RequestCode::kGetBrokerRuntimeInfo),
                     kLogEndQueryTimeout,
                     net::ExpectBody<proto::KVTable>(lifetime_.Guard(std::move(on_response))));
}

void Readiness::ReviewReplication(MonoTime now) {
  if (context_.role.state() == RoleState::kMaster) out_of_sync_reason_ = {};
  if (context_.role.state() != RoleState::kSlave) {
    master_ = {};
    return;
  }
  const std::string address = context_.replicas.Get()->master;
  const int32_t epoch = elected_ == nullptr ? 0 : elected_->view().epoch;
  if (address != master_.address || epoch != master_.epoch) master_ = {.address = address, .epoch = epoch};
  // Controllers replace a dead master within the grace period, so they vouch for one that this slave cannot
  // reach. NameServers list a dead master for much longer.
  if (elected_ != nullptr && !address.empty() && !master_.denies_role)
    master_seen_at_ = std::max(master_seen_at_, elected_->leader_seen_at());
  const Duration detection =
      elected_ == nullptr ? Millis(0) : context_.deps.options.Get()->controller_heartbeat_timeout;
  const Duration grace = std::max(kOutOfSyncGrace, 2 * detection);
  const std::string_view reason = WhyNotInSync();
  if (reason.empty() || now - master_seen_at_ > kMasterGoneAfter) out_of_sync_reason_ = {};
  if (reason.empty() || now - master_seen_at_ > kMasterSightingValidity) {
    master_.behind_since.reset();
  } else if (!master_.behind_since) {
    master_.behind_since = now;
  } else if (now - *master_.behind_since >= grace) {
    out_of_sync_reason_ = reason;
  }
  QueryMasterStatus();
}

// The replication connection cannot tell a dead master from a blocked port, and does not carry the log's end.
void Readiness::QueryMasterStatus() {
  const auto master = ParseEndpoint(master_.address);
  if (query_in_flight_ || !master.ok()) return;
  query_in_flight_ = true;
  auto on_response = [this, address = master_.address](const Result<proto::HARuntimeInfo>& status) {
    query_in_flight_ = false;
    if (address != master_.address) return;
    master_.denies_role = status.ok() && !status->master;
    if (!status.ok() || !status->master) return;
    master_seen_at_ = context_.deps.env.clock().Monotonic();
    master_.log_ends = {master_.log_ends.back(), LogOffset{status->master_commit_log_max_offset}};
  };
  context_.rpc->Call(*master, net::BareRequest(proto::RequestCode::kGetBrokerHaStatus), kLogEndQueryTimeout,
                     net::ExpectBody<proto::HARuntimeInfo>(lifetime_.Guard(std::move(on_response))));
}

}  // namespace orbitmq::broker
