// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/apply/change.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/access/user.h"
#include "remoting/protocol/bodies/groups/retry_policy.h"
#include "remoting/stubs/scale_out_stub.h"
#include "tools/admin/actions/group_change.h"
#include "tools/admin/actions/quotas.h"
#include "tools/admin/actions/topic_change.h"
#include "tools/admin/preview/change_checks.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/admin/text/durations.h"

namespace orbitmq::tools::apply {
namespace {

template <class T>
T NumberAfter(const Change& change, const Path& path) {
  return ParseInt<T>(change.After(path)).value_or(0);
}

int64_t MillisOfValue(const std::string& text) {
  const auto ms = ParseDurationIn(kInMillis, text);
  return ms.ok() ? *ms : 0;
}

// The keys that follow `field` in the paths that the change alters.
std::set<std::string> AlteredKeys(const Change& change, std::string_view field) {
  std::set<std::string> keys;
  for (const Path& path : DifferingPaths(change.before, change.after)) {
    if (path.front() == field) keys.insert(path[1]);
  }
  return keys;
}

proto::GroupRetryPolicy RetryPolicyAfter(const Change& change) {
  proto::GroupRetryPolicy policy;
  if (change.after.contains({"retryBackoff", "initial"})) {
    policy.type = proto::GroupRetryPolicyType::kExponential;
    policy.exponential_retry_policy = {
        .initial = MillisOfValue(change.After({"retryBackoff", "initial"})),
        .max = MillisOfValue(change.After({"retryBackoff", "max"})),
        .multiplier = NumberAfter<int64_t>(change, {"retryBackoff", "multiplier"})};
  }
  for (const std::string& delay : ItemsOf(change.After({"retryDelays"}))) {
    if (!policy.customized_retry_policy) policy.customized_retry_policy.emplace();
    policy.customized_retry_policy->next.push_back(MillisOfValue(delay));
  }
  return policy;
}

// Sets every limit, so it deletes a quota that has none.
proto::UpdateQuotaRequestHeader QuotaAfter(const Change& change) {
  const size_t colon = change.name.find(':');
  auto update = QuotaDeletion(change.name.substr(0, colon), change.name.substr(colon + 1));
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
    if (const auto value = ParseQuotaValue(limit, change.After({std::string(limit.name)})); value.ok())
      update.*limit.update = *value;
  }
  return update;
}

std::optional<Objection> ObjectionAt(Path path, const Status& status) {
  if (status.ok()) return std::nullopt;
  return Objection{std::move(path), std::string(status.text())};
}

// Calls check(attribute changes) with one attribute at a time, to find the line of a wrong one.
template <class Check>
std::optional<Objection> CheckEachAttribute(const Change& change, Check check) {
  if (auto objection = ObjectionAt({}, check(AttributeChanges()))) return objection;
  for (const auto& edit : change.AttributeEdits()) {
    if (auto objection = ObjectionAt({"attributes", edit.first.substr(1)}, check(AttributeChanges{edit})))
      return objection;
  }
  return std::nullopt;
}

std::optional<Objection> CheckTopicChange(Cluster& dry_run, const Change& change) {
  const proto::TopicConfig topic{.perm = NumberAfter<int32_t>(change, {"perm"}),
                                 .read_queue_nums = NumberAfter<int32_t>(change, {"readQueues"}),
                                 .topic_name = change.name,
                                 .write_queue_nums = NumberAfter<int32_t>(change, {"queues"})};
  if (topic.write_queue_nums < 0) return Objection{{"queues"}, "queues must not be negative"};
  if (topic.read_queue_nums < topic.write_queue_nums)
    return Objection{{"readQueues"}, "readQueues must be at least queues; omit it to keep them equal"};
  return CheckEachAttribute(change, [&](const AttributeChanges& edit) {
    return PrecheckTopic(dry_run, change.brokers.front(), topic, edit);
  });
}

std::optional<Objection> CheckGroupChange(Cluster& dry_run, const Change& change) {
  const proto::GroupRetryPolicy policy = RetryPolicyAfter(change);
  if (policy.customized_retry_policy && policy.exponential_retry_policy)
    return Objection{{"retryBackoff"}, "a group has either retryDelays or retryBackoff"};
  if (auto objection = ObjectionAt({policy.customized_retry_policy ? "retryDelays" : "retryBackoff"},
                                   proto::CheckRetryPolicy(policy)))
    return objection;
  for (const std::string& topic : AlteredKeys(change, "consumeModes")) {
    if (auto objection = ObjectionAt({"consumeModes", topic}, CheckTopicName(topic))) return objection;
    if (change.After({"consumeModes", topic, "mode"}).empty())
      return Objection{{"consumeModes", topic}, "a consume mode needs the field mode"};
  }
  if (change.Alters({"consumeFromMinEnable"})) {
    // A broker at a lower level would ignore it, and the difference would remain forever.
    for (const auto& version : dry_run.admin().CallAll(&net::AdminStub::GetVersion, change.brokers)) {
      if (!version.ok() || version->format_level >= proto::kGroupStartFormatLevel) continue;
      return Objection{{"consumeFromMinEnable"},
                       StrCat("consumeFromMinEnable needs format level ", proto::kGroupStartFormatLevel,
                              "; see mqadmin formatLevel")};
    }
  }
  return CheckEachAttribute(change, [&](const AttributeChanges& edit) {
    return PrecheckGroup(dry_run, change.brokers.front(), change.name, edit);
  });
}

std::optional<Objection> CheckUserChange(Cluster& cluster, const Change& change) {
  if (change.operation == Operation::kCreate) {
    if (auto objection = ObjectionAt({}, net::CheckNewUserName(change.name))) return objection;
    if (!change.password) return Objection{{}, "a new user needs passwordFile or passwordEnv"};
  }
  if (change.name == cluster.admin().options().credentials.access_key &&
      (change.After({"status"}) == "disable" ||
       (change.Alters({"type"}) && change.After({"type"}) != "Super")))
    return Objection{{}, "this command signs in as this user, so it must keep type: Super and stay enabled"};
  for (const char* policy : {"acl", "defaultAcl"}) {
    for (const std::string& resource : AlteredKeys(change, policy)) {
      const auto has = [&](const char* key) { return change.after.contains({policy, resource, key}); };
      if (!has("allow") && !has("deny") && !has("sourceIps")) continue;
      if (has("allow") == has("deny"))
        return Objection{{policy, resource}, "an entry needs either allow or deny"};
      if (auto objection = ObjectionAt({policy, resource}, CheckGrantable(resource))) return objection;
    }
  }
  const auto acl = AclOfValues(change.after);
  if (!acl.ok()) return ObjectionAt({}, acl.status());
  return ObjectionAt(
      {},
      net::EncodeUser({.name = change.name, .password = change.password.value_or(""), .acl = *acl}).status());
}

Status SetTopic(Cluster& cluster, const Change& change) {
  TopicUpdate update{.topic = change.name,
                     .read_queues = NumberAfter<int32_t>(change, {"readQueues"}),
                     .perm = NumberAfter<int32_t>(change, {"perm"}),
                     .attributes = change.AttributeEdits()};
  // Either of these also rewrites the orderConf of an ordered topic.
  if (change.Alters({"queues"})) update.write_queues = NumberAfter<int32_t>(change, {"queues"});
  if (change.Alters({"order"})) update.order = change.After({"order"}) == "true";
  for (const Endpoint& broker : change.brokers) {
    update.broker_address = broker.ToString();
    if (const auto set = ApplyTopicUpdate(cluster, {broker}, update); !set.ok()) return set.status();
  }
  return {};
}

Status SetGroup(Cluster& cluster, const Change& change) {
  const auto flag = [&change](const char* field) { return change.After({field}) == "true"; };
  GroupUpdate update{
      .group = change.name,
      .consume_enable = flag("consumeEnable"),
      .consume_from_min_enable = flag("consumeFromMinEnable"),
      .consume_broadcast_enable = flag("consumeBroadcastEnable"),
      .consume_message_orderly = flag("consumeMessageOrderly"),
      .retry_queue_nums = NumberAfter<int32_t>(change, {"retryQueueNums"}),
      .retry_max_times = NumberAfter<int32_t>(change, {"retryMaxTimes"}),
      .broker_id = NumberAfter<int64_t>(change, {"brokerId"}),
      .which_broker_when_consume_slowly = NumberAfter<int64_t>(change, {"whichBrokerWhenConsumeSlowly"}),
      .notify_consumer_ids_changed_enable = flag("notifyConsumerIdsChanged"),
      .retry_policy = RetryPolicyAfter(change),
      .attributes = change.AttributeEdits()};
  if (const auto set = ApplyGroupUpdate(cluster, change.brokers, update); !set.ok()) return set.status();
  for (const std::string& topic : AlteredKeys(change, "consumeModes")) {
    const bool pop = change.After({"consumeModes", topic, "mode"}) == "POP";
    const proto::SetMessageRequestModeRequestBody mode{
        .consumer_group = change.name,
        .mode = pop ? proto::MessageRequestMode::kPop : proto::MessageRequestMode::kPull,
        .pop_share_queue_num = NumberAfter<int32_t>(change, {"consumeModes", topic, "popShareQueueNum"}),
        .topic = topic};
    for (const auto& set : cluster.admin().CallAll(&net::ScaleOutStub::PresetMode, change.brokers, mode)) {
      if (!set.ok()) return set.status();
    }
  }
  return {};
}

// No request replaces a whole ACL. Entries are added first, so that clients keep working, and those that deny
// are removed last, so that they do not uncover an old one that allows.
Status SetAcl(AdminConnection& admin, const Endpoint& broker, const Change& change) {
  const auto acl = AclOfValues(change.after);
  if (!acl.ok()) return acl.status();
  const proto::AclInfo info = acl->ToInfo(change.name);
  if (!acl->empty()) {
    if (const auto set = admin.Call(&net::AuthStub::CreateAcl, broker, info); !set.ok()) return set.status();
  }
  for (const char* decision : {"allow", "deny"}) {
    for (const auto& [path, actions] : change.before) {
      if (path.back() != decision || change.after.contains({path[0], path[1], "allow"}) ||
          change.after.contains({path[0], path[1], "deny"}))
        continue;
      const proto::AclRequestHeader entry{info.subject, path[0] == "acl" ? "Custom" : "Default", path[1]};
      if (const auto gone = admin.Call(&net::AuthStub::DeleteAcl, broker, entry); !gone.ok())
        return gone.status();
    }
  }
  return {};
}

Status ChangeUserAt(AdminConnection& admin, const Endpoint& broker, const Change& change) {
  if (change.operation == Operation::kDelete)
    return admin.Call(&net::AuthStub::DeleteUser, broker, change.name).status();
  const proto::UserInfo user{change.password, change.After({"status"}), change.After({"type"}), change.name};
  if (change.operation == Operation::kCreate) {
    const Status created = admin.Call(&net::AuthStub::CreateUser, broker, user).status();
    return created.ok() ? SetAcl(admin, broker, change) : created;
  }
  // The ACL comes first, because a former super user needs it, and a new password may be the caller's.
  if (!AlteredKeys(change, "acl").empty() || !AlteredKeys(change, "defaultAcl").empty()) {
    if (Status set = SetAcl(admin, broker, change); !set.ok()) return set;
  }
  if (!change.password && !change.Alters({"status"}) && !change.Alters({"type"})) return {};
  return admin.Call(&net::AuthStub::UpdateUser, broker, user).status();
}

Status ChangeUser(Cluster& cluster, const LiveSettings& live, const Change& change) {
  AdminConnection& admin = cluster.admin();
  const bool own_password = change.password && change.name == admin.options().credentials.access_key;
  for (const Endpoint& broker : change.brokers) {
    const Status changed = ChangeUserAt(admin, broker, change);
    // A slave that rejects the caller's old password has copied the change from its master.
    if (own_password && changed.code() == StatusCode::kPermissionDenied && broker != change.brokers.front() &&
        !std::ranges::contains(live.masters, broker))
      continue;
    if (!changed.ok()) return changed;
  }
  return {};
}

}  // namespace

std::map<std::string, std::string> Change::AttributeEdits() const {
  std::map<std::string, std::string> edits;
  for (const std::string& key : AlteredKeys(*this, "attributes")) {
    const std::string value = After({"attributes", key});
    edits[StrCat(value.empty() ? "-" : "+", key)] = value;
  }
  return edits;
}

Result<net::Acl> AclOfValues(const Values& values) {
  proto::AclInfo info;
  for (const auto& [path, actions] : values) {
    if (path.back() != "allow" && path.back() != "deny") continue;
    const std::string sources = ValueAt(Kind::kUser, values, {path[0], path[1], "sourceIps"});
    info.policies.push_back({.entries = {{ItemsOf(actions), path.back(), path[1], ItemsOf(sources)}},
                             .policy_type = path[0] == "acl" ? "Custom" : "Default"});
  }
  net::Acl acl;
  if (Status merged = acl.Merge(info); !merged.ok()) return merged;
  return acl;
}

std::optional<Objection> CheckChange(Cluster& cluster, const Change& change) {
  Cluster dry_run(cluster.admin(), cluster.observer(), ChangeMode::kDryRun);
  switch (change.kind) {
    case Kind::kTopic:
      return CheckTopicChange(dry_run, change);
    case Kind::kGroup:
      return CheckGroupChange(dry_run, change);
    case Kind::kUser:
      return CheckUserChange(cluster, change);
    case Kind::kQuota:
      break;
  }
  if (!change.name.contains(':'))
    return Objection{{}, "name a quota topic:NAME, group:NAME, user:NAME or address:IP"};
  if (change.after.empty()) return Objection{{}, "a quota needs at least one limit"};
  return ObjectionAt({}, CheckQuotaUpdate(QuotaAfter(change)));
}

Status MakeChange(Cluster& cluster, const LiveSettings& live, const Change& change) {
  const bool deletes = change.operation == Operation::kDelete;
  switch (change.kind) {
    case Kind::kTopic:
      return deletes ? ApplyTopicDeletion(cluster, change.brokers, {change.name, live.cluster_name})
                     : SetTopic(cluster, change);
    case Kind::kGroup:
      return deletes ? ApplyGroupDeletion(cluster, change.brokers,
                                          {.group = change.name, .cluster_name = live.cluster_name})
                     : SetGroup(cluster, change);
    case Kind::kUser:
      return ChangeUser(cluster, live, change);
    case Kind::kQuota:
      break;
  }
  const auto update = [&](const Endpoint& broker) {
    return UpdateQuota(cluster, broker, QuotaAfter(change));
  };
  return cluster.ApplyToEach(change.brokers, update).status();
}

}  // namespace orbitmq::tools::apply
