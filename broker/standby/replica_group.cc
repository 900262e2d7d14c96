// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/replica_group.h"

#include <algorithm>
#include <utility>

#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/namesrv_stub.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {
namespace {

bool LacksMemberRequest(const Status& failure) {
  return failure.wire_code() == proto::ResponseCode::kRequestCodeNotSupported;
}

// Completes `done` with the members of `own` that the cluster view lists.
Completion<proto::ClusterInfo> MembersInCluster(proto::GetBrokerMemberGroupRequestHeader own,
                                                Completion<proto::BrokerMemberGroup> done) {
  return [own = std::move(own), done = std::move(done)](Result<proto::ClusterInfo> view) mutable {
    if (!view.ok()) return done(view.status());
    done(proto::BrokerMemberGroup{view->broker_addr_table[own.broker_name].broker_addrs, own.broker_name,
                                  own.cluster_name});
  };
}

}  // namespace

bool IsErrorResponse(const Status& failure) {
  return failure.code() != StatusCode::kUnavailable && failure.code() != StatusCode::kUnknown &&
         failure.code() != StatusCode::kTimeout;
}

ReplicaGroup::ReplicaGroup(Dependencies deps) : deps_(std::move(deps)) {}

void ReplicaGroup::Start() {
  CHECK_ON(deps_.loop);
  polling_ = true;
  poll_lifetime_.Renew();
  Tick();
}

void ReplicaGroup::Stop() {
  CHECK_ON(deps_.loop);
  polling_ = early_poll_scheduled_ = in_flight_ = false;
  tick_.Cancel();
  view_.Set(std::make_shared<const ReplicaView>());
}

void ReplicaGroup::PollSoon() {
  if (!polling_) return;
  interval_ = kPollIntervalMin;
  // If a poll is in flight, the next one follows it after the new interval.
  if (in_flight_ || std::exchange(early_poll_scheduled_, true)) return;
  tick_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kPollIntervalMin, [this] { Tick(); });
}

void ReplicaGroup::Tick() {
  CHECK_ON(deps_.loop);
  early_poll_scheduled_ = false;
  if (!polling_ || deps_.resolver.namesrvs().empty()) return;
  in_flight_ = true;
  Query(kRequestTimeout, poll_lifetime_.Guard([this](const Result<proto::BrokerMemberGroup>& group) {
    if (!polling_) return;
    in_flight_ = false;
    if (group.ok()) ApplyMemberGroup(*group);
    tick_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + interval_, [this] { Tick(); });
    early_poll_scheduled_ = interval_ <= kPollIntervalMin;
    interval_ = std::min<Duration>(2 * interval_, kPollInterval);
  }));
}

proto::GetBrokerMemberGroupRequestHeader ReplicaGroup::MembersRequest() const {
  proto::GetBrokerMemberGroupRequestHeader header;
  header.cluster_name = deps_.identity.cluster;
  header.broker_name = deps_.identity.name;
  return header;
}

void ReplicaGroup::Query(Duration timeout, Completion<proto::BrokerMemberGroup> done) {
  auto on_reply = [this, timeout, done = std::move(done)](Result<proto::BrokerMemberGroup> group) mutable {
    if (!LacksMemberRequest(group.status())) return done(std::move(group));
    deps_.resolver.FetchCluster(timeout, MembersInCluster(MembersRequest(), std::move(done)));
  };
  deps_.resolver.FetchMembers(MembersRequest(), timeout, lifetime_.Guard(std::move(on_reply)));
}

void ReplicaGroup::QueryNameserver(const Endpoint& nameserver, Duration timeout,
                                   Completion<proto::BrokerMemberGroup> done) {
  using Body = proto::GetBrokerMemberGroupResponseBody;
  auto on_reply = [this, nameserver, timeout, done = std::move(done)](Result<Body> body) mutable {
    if (body.ok()) return done(body->broker_member_group.value_or(proto::BrokerMemberGroup{}));
    if (!LacksMemberRequest(body.status())) return done(body.status());
    net::NamesrvStub(deps_.rpc).GetClusterInfo(nameserver, timeout,
                                               MembersInCluster(MembersRequest(), std::move(done)));
  };
  deps_.rpc.Call(nameserver, proto::MakeRequest(proto::RequestCode::kGetBrokerMemberGroup, MembersRequest()),
                 timeout, net::ExpectBody<Body>(lifetime_.Guard(std::move(on_reply))));
}

void ReplicaGroup::ApplyMemberGroup(const proto::BrokerMemberGroup& group) {
  // A NameServer that has just started knows no brokers yet.
  if (group.broker_addrs.empty()) return;
  ReplicaView next = *view_.Get();
  next.members = group.broker_addrs;
  // The NameServer may not list this broker yet, or may still list it under its old id.
  std::erase_if(next.members, [&](const auto& member) { return member.second == deps_.identity.address; });
  next.members.emplace(deps_.options.Get()->broker_id, deps_.identity.address);
  next.min_id = next.members.begin()->first;
  const std::string master = next.master_alive() ? next.members.begin()->second : std::string();
  // The master's replication address arrives with the next registration response or notification.
  if (master != next.master) next.master_ha.clear();
  next.master = master;
  Set(std::move(next));
}

void ReplicaGroup::OnRegistrationResponse(const MasterAddresses& master) {
  CHECK_ON(deps_.loop);
  // The addresses are empty if the NameServer knows no master, and in every response to a master. The next
  // poll then updates the view.
  if (!polling_ || master.remoting.empty() || master.remoting == deps_.identity.address) return;
  ReplicaView next = *view_.Get();
  next.min_id = kMasterId;
  next.members[kMasterId] = master.remoting;
  next.master = master.remoting;
  next.master_ha = master.ha;
  Set(std::move(next));
}

void ReplicaGroup::MinIdChanged(const proto::NotifyMinBrokerIdChangeRequestHeader& header) {
  CHECK_ON(deps_.loop);
  if (!polling_ || !header.min_broker_id || header.broker_name != deps_.identity.name) return;
  ReplicaView next = *view_.Get();
  next.min_id = std::min<BrokerId>(*header.min_broker_id, deps_.options.Get()->broker_id);
  std::erase_if(next.members, [&](const auto& member) {
    return member.first < next.min_id || member.second == header.offline_broker_addr;
  });
  if (!header.min_broker_addr.empty()) next.members[*header.min_broker_id] = header.min_broker_addr;
  if (next.master_alive()) {
    next.master = header.min_broker_addr;
    if (!header.ha_broker_addr.empty()) next.master_ha = header.ha_broker_addr;
  } else {
    next.master.clear();
    next.master_ha.clear();
  }
  Set(std::move(next));
}

void ReplicaGroup::Set(ReplicaView next) {
  const std::shared_ptr<const ReplicaView> before = view_.Get();
  if (*before == next) return;
  const bool changed = before->min_id != next.min_id || before->master != next.master;
  if (changed && !deps_.options.Get()->enable_controller_mode) {
    deps_.env.log().Info("the replica group's smallest live broker id or master changed",
                         {{"broker", deps_.identity.name},
                          {"old_min_id", before->min_id},
                          {"new_min_id", next.min_id},
                          {"master", next.master.empty() ? "none" : next.master}});
  }
  view_.Set(next);
  for (Listener& listener : listeners_) listener(*before, next);
}

}  // namespace orbitmq::broker
