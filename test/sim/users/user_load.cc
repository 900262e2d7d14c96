// SPDX-License-Identifier: Apache-2.0
#include "test/sim/users/user_load.h"

#include <algorithm>
#include <chrono>

#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

using proto::RequestCode;

constexpr std::chrono::seconds kUserChangeTimeMax{30};

proto::Command SendQuotaRequest(const std::string& topic, int64_t messages) {
  return proto::MakeRequest(RequestCode::kUpdateQuota,
                            proto::UpdateQuotaRequestHeader{"topic", topic, messages});
}

}  // namespace

proto::Command PutUserRequest(int32_t code, const proto::UserInfo& user) {
  proto::Command request = proto::MakeRequest(code, proto::UserRequestHeader{user.username});
  request.body.emplace_back(proto::EncodeBody(user));
  return request;
}

proto::Command AllowRequest(const std::string& user, const std::string& resource) {
  proto::AclInfo acl{.subject = StrCat("User:", user)};
  acl.policies.emplace_back().entries.push_back({{"Pub", "Sub", "Get"}, "Allow", resource});
  proto::Command request =
      proto::MakeRequest(RequestCode::kAuthCreateAcl, proto::AclRequestHeader{acl.subject});
  request.body.emplace_back(proto::EncodeBody(acl));
  return request;
}

UserLoad::UserLoad(GroupCluster& cluster, GrantChecker& checker) : cluster_(cluster), checker_(checker) {
  ReplaceInitialPassword();
  AddUser();
}

void UserLoad::ReplaceInitialPassword() {
  const proto::SessionCredentials& user = *cluster_.world().access.initial_user;
  Script& script = scripts_.emplace_back();
  Grant* previous = &checker_.AddPassword(user.access_key, user.secret_key);
  for (int i = 1; i <= 6; ++i) {
    const std::string password = StrCat("changed-", i);
    Grant* next = &checker_.AddPassword(user.access_key, password);
    script.rounds.push_back({Change{
        PutUserRequest(RequestCode::kAuthUpdateUser, {.password = password, .username = user.access_key}),
        next,
        {previous}}});
    previous = next;
  }
  BeginRound(script);
}

UserLoad::Change UserLoad::AllowTopic(const std::string& user, const std::string& topic) {
  const std::string resource = StrCat("Topic:", topic);
  const proto::Command query =
      proto::MakeRequest(RequestCode::kAuthGetAcl, proto::AclRequestHeader{StrCat("User:", user)});
  return {AllowRequest(user, resource),
          &checker_.Add({StrCat("right of ", user, " on ", resource), query, resource})};
}

void UserLoad::AddUser() {
  if (finishing_) return;
  cluster_.time().After(cluster_.time().Between(1000, 7000), lifetime_.Guard([this] { AddUser(); }));
  const std::string user = StrCat("user", scripts_.size());
  const std::string topic = StrCat(user, "-events");
  const Change create{PutUserRequest(RequestCode::kAuthCreateUser,
                                     {.password = "first", .user_type = "Super", .username = user}),
                      &checker_.AddPassword(user, "first")};
  const Change limit{
      SendQuotaRequest(topic, 100),
      &checker_.Add({StrCat("quota of ", topic), net::BareRequest(RequestCode::kGetQuotas), topic})};
  const Change update{PutUserRequest(RequestCode::kAuthUpdateUser, {.password = "second", .username = user}),
                      &checker_.AddPassword(user, "second"),
                      {create.gives}};
  const Change allow_a = AllowTopic(user, "a");
  const Change allow_b = AllowTopic(user, "b");
  const proto::AclRequestHeader entry{StrCat("User:", user), "Custom", "Topic:a"};
  const Change forbid_a{proto::MakeRequest(RequestCode::kAuthDeleteAcl, entry), nullptr, {allow_a.gives}};
  const Change unlimit{SendQuotaRequest(topic, 0), nullptr, {limit.gives}};
  const Change remove{proto::MakeRequest(RequestCode::kAuthDeleteUser, proto::UserRequestHeader{user}),
                      nullptr,
                      {update.gives, allow_b.gives}};
  const Change race_with_removal{AllowRequest(user, "Topic:c")};
  Script& script = scripts_.emplace_back();
  script.rounds = {
      {create, limit}, {update, allow_a}, {forbid_a, allow_b, unlimit}, {remove, race_with_removal}};
  if (cluster_.random().Chance(1, 2)) script.rounds.resize(1 + cluster_.random().Below(3));
  BeginRound(script);
}

void UserLoad::BeginRound(Script& script) {
  if (finishing_ || script.rounds.empty()) return;
  script.outstanding_count = script.rounds.front().size();
  for (const Change& change : script.rounds.front()) {
    for (Grant* grant : change.revokes) grant->revocation_sent = true;
    Send(script, change);
  }
}

void UserLoad::Send(Script& script, const Change& change) {
  if (idle_probes_.empty())
    idle_probes_.push_back(&probes_.emplace_back(cluster_.world(), StrCat("10.0.8.", probes_.size() + 1),
                                                 std::chrono::seconds(3)));
  Probe* probe = idle_probes_.back();
  idle_probes_.pop_back();
  const ElectedGroup& group = cluster_.groups()[cluster_.random().Below(cluster_.groups().size())];
  const Endpoint broker = group.replicas[cluster_.random().Below(group.replicas.size())]->address();
  auto on_reply = [this, &script, &change, probe, broker](const Result<proto::Command>& reply) {
    probe->CloseConnection(broker);
    idle_probes_.push_back(probe);
    const Status outcome = reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
    acked_count_ += outcome.ok() ? 1 : 0;
    if (change.gives == nullptr && change.revokes.empty()) return EndChange(script, change);
    cluster_.world().log.Add(StrCat(
        change.gives != nullptr ? "give " + change.gives->name : "revoke " + change.revokes.front()->name,
        " at ", broker.ToString(), ": ", outcome.ToString()));
    if (outcome.ok()) return EndChange(script, change);
    last_error_ = outcome;
    cluster_.time().After(cluster_.time().Between(50, 500),
                          lifetime_.Guard([this, &script, &change] { Send(script, change); }));
  };
  probe->Call(broker, change.request, lifetime_.Guard(on_reply));
}

void UserLoad::EndChange(Script& script, const Change& change) {
  if (change.gives != nullptr) change.gives->given_at = cluster_.now();
  for (Grant* grant : change.revokes) grant->revoked_at = cluster_.now();
  if (--script.outstanding_count > 0) return;
  script.rounds.pop_front();
  // A short pause lets the next round overtake failed attempts. A long one lets the checker see the result.
  const Duration pause = cluster_.time().Between(0, cluster_.random().Chance(1, 2) ? 500 : 25'000);
  cluster_.time().After(pause, lifetime_.Guard([this, &script] { BeginRound(script); }));
}

void UserLoad::AwaitChange() {
  if (cluster_.Await(kUserChangeTimeMax, [this, before = acked_count_] { return acked_count_ > before; }))
    return;
  cluster_.Report("liveness", StrCat("no change succeeds: ", last_error_.text()));
}

void UserLoad::Finish() {
  finishing_ = true;
  const auto idle = [](const Script& script) { return script.outstanding_count == 0; };
  if (cluster_.Await(kUserChangeTimeMax, [&] { return std::ranges::all_of(scripts_, idle); })) return;
  cluster_.Report("liveness", StrCat("a change keeps failing: ", last_error_.text()));
}

}  // namespace orbitmq::sim
