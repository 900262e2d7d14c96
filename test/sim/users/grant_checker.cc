// SPDX-License-Identifier: Apache-2.0
#include "test/sim/users/grant_checker.h"

#include <algorithm>

#include "remoting/access/cluster_key.h"
#include "remoting/rpc/request_signature.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {

GrantChecker::GrantChecker(GroupCluster& cluster) : cluster_(cluster), probe_(cluster.world(), "10.0.9.1") {
  for (NamesrvNode* namesrv : cluster_.namesrvs()) {
    servers_.push_back({namesrv, namesrv->address()});
    servers_.push_back({namesrv, {namesrv->host().ip, GroupCluster::kControllerPort}});
  }
  for (const ElectedGroup& group : cluster_.groups()) Watch(group);
  Sample();
}

Grant& GrantChecker::AddPassword(const std::string& user, const std::string& password) {
  Grant& grant = Add(
      {StrCat("password ", password, " of ", user), net::BareRequest(proto::RequestCode::kGetTableCopies)});
  net::SignRequest(grant.query, user, password);
  return grant;
}

Grant& GrantChecker::AddKey(const std::string& key) {
  Grant& grant =
      Add({StrCat("cluster key ", key.substr(0, 4)), net::BareRequest(proto::RequestCode::kGetTableCopies)});
  net::ClusterKey(key).Sign(grant.query);
  return grant;
}

// Even a broker that has never had a copy must not accept what was revoked long ago.
void GrantChecker::Watch(const ElectedGroup& group) {
  for (BrokerNode* replica : group.replicas)
    servers_.push_back(
        {.node = replica, .address = replica->address(), .informed_until = cluster_.now() - kBound});
}

void GrantChecker::Disconnect(const Node& node) {
  for (Server& server : servers_) {
    if (server.node != &node) continue;
    if (HasCaughtUp(server)) server.informed_until = cluster_.now() - kBound;
    server.connected_at = MonoTime::max();
  }
}

void GrantChecker::Connect(const Node& node) {
  for (Server& server : servers_) {
    if (server.node == &node) server.connected_at = std::min(server.connected_at, cluster_.now());
  }
}

void GrantChecker::ExcuseOldCopy(const Node& node) {
  for (Server& server : servers_) {
    if (server.node == &node) server.informed_until = {};
  }
}

// Prefers the servers that a fault affects, and the first grant, which is in their configuration.
void GrantChecker::Sample() {
  cluster_.time().After(cluster_.time().Between(50, 450), lifetime_.Guard([this] { Sample(); }));
  Random& random = cluster_.random();
  for (const Server& server : servers_) {
    if (grants_.empty() || !server.node->up() || (HasCaughtUp(server) && random.Chance(3, 4))) continue;
    Check(server, grants_[random.Chance(1, 4) ? 0 : random.Below(grants_.size())]);
  }
}

void GrantChecker::Check(const Server& server, const Grant& grant) {
  if (!grant.evidence.empty() && server.node->kind() != NodeKind::kBroker) return;
  const bool caught_up = HasCaughtUp(server);
  const MonoTime informed_until = caught_up ? cluster_.now() - kBound : server.informed_until;
  const bool revoked = grant.revoked_at <= informed_until;
  if (!revoked && (!caught_up || grant.revocation_sent || grant.given_at > informed_until)) return;
  auto on_reply = [this, &server, &grant, caught_up, revoked,
                   process = server.node->incarnation()](const Result<proto::Command>& reply) {
    awaited_count_ -= caught_up ? 1 : 0;
    // A revocation closes the connections that the user has used.
    if (!reply.ok() && HasCaughtUp(server)) return Check(server, grant);
    if (!reply.ok() || process != server.node->incarnation()) return;
    ++check_count_;
    const bool in_effect = reply->code == proto::ResponseCode::kSuccess &&
                           reply->JoinedBody().view().find(grant.evidence) != std::string_view::npos;
    const std::string where = StrCat(server.node->name(), " (", server.address.ToString(), ")");
    if (revoked && in_effect) {
      cluster_.Report("revocation", StrCat("the revoked ", grant.name, " is in effect on ", where));
    } else if (!in_effect && !grant.revocation_sent && HasCaughtUp(server)) {
      cluster_.Report("grant", StrCat("the ", grant.name, " is not in effect on ", where, ": code ",
                                      reply->code, " ", reply->remark));
    }
  };
  awaited_count_ += caught_up ? 1 : 0;
  probe_.Call(server.address, grant.query, lifetime_.Guard(on_reply));
}

void GrantChecker::CheckAll() {
  const MonoTime last_connected_at = std::ranges::max(servers_, {}, &Server::connected_at).connected_at;
  cluster_.RunFor(last_connected_at + kBound - cluster_.now());
  // The newest first, because their bound has just passed.
  for (size_t count = grants_.size(); count > 0; --count) {
    for (const Server& server : servers_) Check(server, grants_[count - 1]);
    if (!cluster_.Await(kBound, [this] { return awaited_count_ == 0; }))
      cluster_.Report("liveness", "a server does not respond to queries");
  }
}

}  // namespace orbitmq::sim
