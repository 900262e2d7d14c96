// SPDX-License-Identifier: Apache-2.0
// Lists and changes quotas.
#include "common/base/strings.h"
#include "tools/admin/actions/quotas.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/query/security/quota_queries.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

// One row for each limit on each master: of the quota that the path names, or else of all.
Result<std::vector<Row>> QuotaRows(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const auto masters = call.cluster().AllMasters();
  if (!masters.ok()) return masters.status();
  call.cluster().ReportOmittedGroups();
  std::vector<Row> rows;
  for (const auto& [broker, list] : ListQuotas(call.cluster(), *masters)) {
    if (!list.ok() && !AdminConnection::Unreachable(list.status())) return list.status();
    if (!list.ok()) {
      call.report().ReportServerFailure(list.status());
      continue;
    }
    if (list->omitted > 0 && !parameters.Has("name")) {
      call.report().Warn(StrCat(broker.ToString(), " omits ", list->omitted,
                                " users and addresses that are under a default quota"));
    }
    for (const proto::QuotaStatus& status : list->quotas) {
      const proto::Quota& quota = status.quota;
      if (quota.kind != parameters.Text("kind", quota.kind) ||
          quota.name != parameters.Text("name", quota.name))
        continue;
      for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
        if (quota.limits.*limit.value != 0) rows.push_back(ToJson(broker, status, limit));
      }
    }
  }
  return rows;
}

ApiResult GetQuotas(ApiCall& call) {
  const auto rows = QuotaRows(call);
  if (!rows.ok()) return rows.status();
  return PageOf(call.parameters(), *rows, {"kind", "name", "limit", "broker"});
}

ApiResult GetQuota(ApiCall& call) {
  const auto rows = QuotaRows(call);
  if (!rows.ok()) return rows.status();
  return Json::Members{{"items", Json::ArrayOf(*rows, Json::Object)}};
}

ApiResult PutQuota(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  proto::UpdateQuotaRequestHeader update{.kind = parameters.Text("kind"), .name = parameters.Text("name")};
  const auto cluster = call.ClusterName();
  if (!cluster.ok()) return cluster.status();
  CommandOptions options = {{"clusterName", *cluster}, {update.kind, update.name}};
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
    if (!parameters.Has(limit.name)) continue;
    const auto value = ParseQuotaValue(limit, parameters.Text(limit.name));
    if (!value.ok()) return value.status();
    update.*limit.update = *value;
    options.emplace_back(limit.name, parameters.Text(limit.name));
  }
  if (Status valid = CheckQuotaUpdate(update); !valid.ok()) return valid;
  const auto masters = call.cluster().MastersOf(*cluster);
  if (!masters.ok()) return masters.status();
  call.Describe(StrCat("change the quota of ", update.kind, " ", update.name, " on each broker"));
  call.AddCommand("updateQuota", options);
  const auto apply = [&](const Endpoint& master) { return UpdateQuota(call.cluster(), master, update); };
  const auto targets = BrokersToChange(call.cluster(), *masters, proto::kQuotasTable);
  if (Status changed = call.cluster().ApplyToEach(targets, apply).status(); !changed.ok()) return changed;
  return Json::Members();
}

}  // namespace

std::vector<Route> QuotaRoutes() {
  using enum Route::Kind;
  std::vector<Parameter> quota = {TextParameter("cluster")};
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) quota.push_back(TextParameter(limit.name));
  return {{"GET", "/quotas", kQuery, GetQuotas, ListParameters("kind|name|used|delayed|rejected"), "Quotas"},
          {"GET", "/quotas/{kind}/{name}", kQuery, GetQuota, {}, "Quotas"},
          {"PUT", "/quotas/{kind}/{name}", kChange, PutQuota, quota, "Quotas"}};
}

}  // namespace orbitmq::tools::console
