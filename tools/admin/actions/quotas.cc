// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/quotas.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/stubs/stub_call.h"
#include "tools/admin/client/name_checks.h"
#include "tools/admin/query/security/quota_queries.h"

namespace orbitmq::tools {

proto::UpdateQuotaRequestHeader QuotaDeletion(std::string kind, std::string name) {
  proto::UpdateQuotaRequestHeader update{.kind = std::move(kind), .name = std::move(name)};
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) update.*limit.update = 0;
  return update;
}

std::vector<Endpoint> BrokersWithQuota(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                       const proto::UpdateQuotaRequestHeader& update) {
  const auto matches = [&update](const proto::QuotaStatus& status) {
    return !status.inherited && status.quota.kind == update.kind && status.quota.name == update.name;
  };
  std::vector<Endpoint> holders;
  for (const auto& [broker, list] : ListQuotas(cluster, brokers)) {
    if (!list.ok() || std::ranges::any_of(list->quotas, matches)) holders.push_back(broker);
  }
  return holders;
}

Status CheckQuotaUpdate(const proto::UpdateQuotaRequestHeader& update) {
  proto::Quota quota{.kind = update.kind, .limits = {}, .name = update.name};
  bool has_limit = false;
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
    has_limit = has_limit || (update.*limit.update).has_value();
    quota.limits.*limit.value = (update.*limit.update).value_or(0);
  }
  if (has_limit) return proto::CheckQuota(quota);
  return {
      StatusCode::kInvalidArgument,
      "specify at least one limit: sendMessages, sendBytes, consumeMessages, consumeBytes or connections"};
}

void WarnIfQuotaNameIsUnknown(Cluster& cluster, const std::vector<Endpoint>& masters,
                              const proto::UpdateQuotaRequestHeader& update) {
  const auto is_kind = [&update](proto::QuotaKind kind) {
    return update.kind == proto::kQuotaKindNames[static_cast<size_t>(kind)];
  };
  Status known;
  if (is_kind(proto::QuotaKind::kTopic)) known = CheckTopicIsKnown(cluster, masters, update.name);
  if (is_kind(proto::QuotaKind::kGroup)) known = CheckGroupIsKnown(cluster, masters, update.name);
  if (!known.ok()) cluster.observer().Warn(StrCat(known.text(), "; the quota applies once it exists"));
}

Status UpdateQuota(Cluster& cluster, const Endpoint& master, const proto::UpdateQuotaRequestHeader& update) {
  const bool deletes = std::ranges::all_of(
      proto::kQuotaLimits, [&update](const proto::QuotaLimit& limit) { return update.*limit.update == 0; });
  const std::string what =
      StrCat(deletes ? "delete" : "update", " the quota of ", update.kind, " ", update.name);
  return cluster.Apply(what, master, [&] {
    client::BlockingWait<Done> wait;
    net::Invoke<Done>(cluster.admin().rpc(), master,
                      proto::MakeRequest(proto::RequestCode::kUpdateQuota, update), cluster.admin().timeout(),
                      wait.done());
    const Result<Done> updated = wait.Wait();
    return updated.ok() ? Status() : QuotaCallError(master, updated.status());
  });
}

}  // namespace orbitmq::tools
